//! A host with seven Compose projects, among them Traefik and Postgres under load. Backups, `serve` and the firewall are on.

use std::collections::BTreeSet;

use skep_lab::Spec;

use crate::common::laptop::{self, Laptop, NODE, with_skep};
use crate::effect::upgrades::offer_on;
use crate::guides::https::INSTALL_TRAEFIK;
use crate::support::{Bench, sh};

const HOST: &str = "n2";
const SPARE: &str = "n3";

const PUSH: &str =
    "git add -f inventory/cluster.yml inventory/stacks && git commit -qm more && git push -qu origin main";
pub(crate) const STARTS: &str = "docker inspect -f '{{.Name}} {{.State.StartedAt}}' $(docker ps -q) | sort";
const LAST_ROW: &str = "tail -n 1 /srv/shop/notes/rows";

struct Home<'a> {
    bench: &'a Bench,
    laptop: Laptop<'a>,
}

pub(super) fn life() {
    let mut bench = Bench::up("compose-host", laptop::spec());
    bench.grow_to(Spec {
        nodes: 2,
        engine: true,
        packages: &["postgresql", "docker-compose"],
        ..Spec::default()
    });
    bench.grow(3, true);
    let home = Home { bench: &bench, laptop: with_skep(|files| Laptop::beside(&bench, files, &[])) };
    home.start_by_hand();
    home.import();
    home.edit_and_bad_push();
    home.upgrade_and_reboot();
    home.lose_the_host();
    home.switch_into_the_swarm();
}

impl Home<'_> {
    fn start_by_hand(&self) {
        let bench = self.bench;
        let registry = format!("{}:5001", bench.address(NODE));
        sh(INSTALL_TRAEFIK, &bench.file(""));
        bench.copy(&bench.file("traefik/bin/traefik"), HOST, "/srv/traefik");
        bench.on(HOST, "systemctl disable --now postgresql; systemctl stop 'postgresql@*'");
        bench.on(HOST, &format!("REGISTRY={registry}\n{}", include_str!("host.sh")));
        let shop = include_str!("../import/shop.sh").replace("localhost/", &format!("{registry}/"));
        bench.on(
            HOST,
            &format!("{}docker push -q {registry}/postgres:1", shop.replace("sleep 0.05", "sleep 0.3")),
        );
        self.all_answer(HOST, "blog");

        give_git_and_key(bench, &self.laptop);
    }

    fn import(&self) {
        let bench = self.bench;
        let before = bench.on(HOST, STARTS);
        self.laptop.run(&format!("skep init --from root@{}", bench.address(HOST)));
        self.laptop.run(&format!("LAPTOP={}\n{}", bench.address(NODE), include_str!("laptop.sh")));
        let shown = self.laptop.run("skep stack import --all && skep up");
        assert_eq!(shown.matches("[y/N]").count(), 1);
        assert!(!shown.contains("sesame") && !shown.contains("se$ame"));
        assert_eq!(bench.on(HOST, STARTS), before);
        assert!(self.laptop.run("skep plan --exit-code").contains("7 stacks match their files"));

        let key = bench.on(HOST, "cat /etc/skep/serve/key.pub");
        self.laptop.run(&format!(
            "echo '{}' >>.ssh/authorized_keys; {PUSH}; skep serve now && skep status",
            key.trim()
        ));
        assert_eq!(bench.on(HOST, STARTS), before);
        self.all_answer(HOST, "blog");
    }

    fn edit_and_bad_push(&self) {
        let others = || self.bench.on(HOST, &format!("{STARTS} | grep -v blog"));
        let before = others();
        self.laptop.run(&format!("echo TEXT=news >inventory/stacks/blog/web.env; {PUSH}; skep serve now"));
        self.all_answer(HOST, "news");
        let bad = format!(
            "sed -i 's/exec httpd/exit 3;/' inventory/stacks/blog/compose.yaml; {PUSH}; ! skep serve now"
        );
        assert!(self.laptop.run(&bad).contains("the last one runs again"));
        self.all_answer(HOST, "news");
        assert!(self.laptop.run("! skep status").contains("the stack blog failed"));
        self.laptop.run("git revert --no-edit HEAD && git push -q && skep serve now && skep status");
        assert_eq!(others(), before);
    }

    fn upgrade_and_reboot(&self) {
        offer_on(self.bench, &[HOST], "+newer", "");
        for command in ["skep upgrade engine", "skep node reboot n2"] {
            let row = self.last_row(HOST);
            assert!(self.laptop.run(command).contains("torrent_client"));
            assert_eq!(self.bench.on(HOST, STARTS).lines().count(), 9);
            self.all_answer(HOST, "news");
            self.has_rows_up_to(HOST, row);
        }
    }

    /// The spare node becomes the manager first, so the swarm outlives the host.
    fn lose_the_host(&self) {
        let bench = self.bench;
        let spare = format!("  n3: {{address: {}, role: manager}}", bench.address(SPARE));
        let edit = format!("s/role: manager/role: worker/; s/{{on: n2/{{on: n3/; /^nodes:/a\\{spare}");
        self.laptop.run(&format!("sed -i '{edit}' inventory/cluster.yml && skep up && {PUSH}"));
        let row = self.last_row(HOST);
        self.laptop.run("skep volume backup");
        bench.lab().stop_node(HOST).unwrap();
        bench.settles(SPARE, |members| members[0].contains("Down"));
        let status = self.laptop.run("! skep status --wait 0");
        assert_eq!(status.matches("`skep node lost n2` starts them").count(), 1);

        let refused = self
            .laptop
            .run("sed -i 's/compose_on: n2/compose_on: n3/' inventory/cluster.yml; ! skep up --wait 0");
        assert_eq!(bench.on(SPARE, "docker ps -aqf name=shop; docker volume ls -q"), "");
        let refused = Vec::from_iter(refused.split_whitespace()).join(" ");
        for command in
            BTreeSet::from_iter(refused.split('`').filter(|part| part.starts_with("skep volume restore")))
        {
            self.laptop.run(&format!("{command} --wait 0"));
        }
        self.laptop.run("skep up --wait 0; test $? = 5");
        self.all_answer(SPARE, "news");
        self.has_rows_up_to(SPARE, row);

        bench.lab().start_node(HOST).unwrap();
        bench.succeeds_on(HOST, "docker ps | grep shop-db-1");
        assert!(self.laptop.run("! skep status").contains("n2 still has containers of assistant, blog"));
        self.laptop.run(&format!("skep up && {PUSH} && skep serve now"));
        assert_eq!(bench.on(HOST, "docker ps -aq"), "");
    }

    fn switch_into_the_swarm(&self) {
        let row = self.last_row(SPARE);
        let refused =
            self.laptop.run("sed -i '/^  shop:/s/ compose_on: n3,//' inventory/cluster.yml; ! skep up");
        assert!(refused.contains("`skep stack import shop`"));
        self.laptop.run(&format!(
            "skep stack import shop && skep up && {PUSH} && skep serve now && skep plan --exit-code"
        ));
        assert_eq!(self.bench.on(SPARE, "docker service ls --format '{{.Replicas}}' | xargs"), "1/1 1/1\n");
        self.all_answer(SPARE, "news");
        self.has_rows_up_to(SPARE, row);
        self.laptop.run("skep status");
    }

    /// Each project does its job, and the private port is closed to the laptop.
    fn all_answer(&self, node: &str, blog: &str) {
        let bench = self.bench;
        let address = bench.address(node);
        let requests = format!(
            "for at in '80 -HHost:blog' '80 -HHost:wiki' 8081 8082; do curl -sm 2 {address}:$at; done | xargs"
        );
        bench.settles_to(NODE, &requests, &format!("{blog} wiki torrent"));
        assert_eq!(
            bench.on(node, "docker exec assistant-core-1 busybox wget -qO- 127.0.0.1:8082"),
            "vault\n"
        );
        assert_eq!(bench.on(node, "docker exec vault busybox cat /run/secrets/key"), "open-sesame\n");
        assert_eq!(
            bench.on(node, "docker inspect -f '{{.HostConfig.Privileged}}' assistant-core-1"),
            "true\n"
        );
        bench.succeeds_on(node, &format!("test \"$({LAST_ROW})\" -gt {}", self.last_row(node)));
    }

    fn last_row(&self, node: &str) -> u64 {
        self.bench.on(node, LAST_ROW).trim().parse().unwrap_or_default()
    }

    /// The database has each row that was confirmed up to this one, and no number was given twice.
    fn has_rows_up_to(&self, node: &str, last: u64) {
        let query = format!(
            "PGPASSWORD=$PASSWORD psql -qAth /tmp postgres -c \"select n from log where n <= {last}\""
        );
        let stored =
            self.bench.on(node, &format!("docker exec $(docker ps -qf name=shop.db) sh -c '{query}'"));
        let confirmed = self
            .bench
            .on(node, &format!("cd /srv/shop/notes; test ! -e two-writers && awk '$1 <= {last}' rows"));
        let stored = Vec::from_iter(stored.lines());
        assert!(
            confirmed.lines().all(|row| stored.contains(&row)) && stored.contains(&last.to_string().as_str())
        );
        assert_eq!(self.bench.on(node, "sort /srv/shop/notes/rows | uniq -d"), "");
    }
}

/// The laptop can log in to all nodes, and to itself.
pub(crate) fn give_git_and_key(bench: &Bench, laptop: &Laptop<'_>) {
    bench.on(
        NODE,
        "apt-get update -q && apt-get install -qy --no-install-recommends git; install -d -o pi /backup",
    );
    let addresses = [NODE, HOST, SPARE].map(|node| bench.address(node)).join(" ");
    let key = laptop.run(&format!(
            "ssh-keygen -qt ed25519 -N '' -f .ssh/id_ed25519; ssh-keyscan {addresses} >.ssh/known_hosts 2>/dev/null
             tee -a .ssh/authorized_keys <.ssh/id_ed25519.pub"
        ));
    for node in [HOST, SPARE] {
        bench.on(node, &format!("echo '{}' >>/root/.ssh/authorized_keys", key.trim()));
    }
}
