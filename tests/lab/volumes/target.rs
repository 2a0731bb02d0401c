//! The target loses its backups, or is off. skep says only what it knows about them.

use super::store::{self, flash_again, shows};
use super::{NAS, listed, skep};
use crate::support::Bench;

/// n2 has the volume `web_db`, which has a backup.
fn with_backup(test: &str) -> Bench {
    let bench = store::lab(test, 3, None);
    bench.on("n2", "docker volume create web_db; echo rows >/var/lib/docker/volumes/web_db/_data/page");
    store::write(&bench, "web.yml", "services: {db: {<<: *store, volumes: [db:/data]}}\nvolumes: {db: }\n");
    store::inventory(&bench, &["n1", "n2"], "{web: {files: [web.yml]}}", "");
    skep(&bench, "up").exits(0);
    skep(&bench, "volume backup").exits(0);
    bench
}

pub(super) fn emptied() {
    let bench = &with_backup("emptied");
    bench.on(NAS, "rm -r /srv/backup/*");
    skep(bench, "volume ls").exits(0).says("the target no longer has the newest backup of web_db");
    assert!(listed(bench)[0]["backup"].is_null());
    bench.skep(&["node", "rm", "n2"]).prints("web_db (no backup)");

    skep(bench, "volume backup --limit n1").exits(1).says("the repository is gone");
    skep(bench, "up").exits(0);
    assert_eq!(bench.on(NAS, "cd /srv/backup; echo */config"), "n1/config n2/config\n");
    skep(bench, "plan --exit-code").exits(0);
    skep(bench, "volume backup").exits(0);
    assert_eq!(listed(bench)[0]["backup"]["files"], 1);
}

pub(super) fn off() {
    let bench = &with_backup("target-off");
    bench.lab().stop_node("n2").expect("the node is lost");
    flash_again(bench, "n2");
    bench.on(NAS, "iptables -I INPUT -p tcp --dport 22 -j REJECT --reject-with tcp-reset");
    skep(bench, "up").never("no backup").prints("web_db (backup unknown").exits(1);

    bench.on(NAS, "iptables -D INPUT 1");
    skep(bench, "up").exits(0).says("n2 has web_db from a backup that is ");
    shows(bench, "n2", "web_db", "rows");
    skep(bench, "volume restore web_db --as copy").exits(0).prints(" old, snapshot ");
}
