//! Tests the advice for the ways in which real images start.

use skep_inventory::Surroundings;

use super::*;

const ALL_SQUASH: &str = "options: [rw, all_squash, anonuid=1000, anongid=1000]";
const CHOWN: &str = "chown: changing ownership of '/data/a': Operation not permitted";
const WRITE: &str = "touch: cannot touch '/data/a': Permission denied";
const OFFICIAL: &str = "if [ \"$(id -u)\" = 0 ]; then chown -R app /data; exec gosu app \"$0\"; fi";

fn explained(share: &str, line: &str, container: FailedContainer) -> Option<String> {
    with_owner(share, line, container, share.starts_with("from").then_some((1024, 100)))
}

fn inventory(share: &str) -> Inventory {
    let text = format!(
        "nodes: {{n1: {{address: 10.0.0.1, role: manager}}}}\nshares: {{s: {{{share}, mount: {{at: /mnt/s}}}}}}"
    );
    skep_inventory::read("c.yml".as_ref(), &text, &Surroundings::of("c.yml".as_ref())).unwrap().inventory
}

fn with_owner(share: &str, line: &str, container: FailedContainer, owner: Option<Ids>) -> Option<String> {
    let inventory = inventory(share);
    let folder = SharedFolder::of_bind("/mnt/s/app", "/data", &inventory)?;
    let Explanation { cause, help } =
        Refusal::find(&[line.to_owned()], &[folder])?.explain(&container, owner);
    Some(format!("{cause}; {help}"))
}

fn of_node(keys: &str) -> String {
    format!("server: n1, path: /srv/s, clients: [10.0.0.0/24], {keys}")
}

fn container(user: &str, variable: Option<(&str, &str)>, start_script: &str) -> FailedContainer {
    FailedContainer {
        image: "localhost/app:1".to_owned(),
        user: user.to_owned(),
        variables: BTreeMap::from_iter(variable.map(|(name, value)| (name.to_owned(), value.to_owned()))),
        start_script: start_script.to_owned(),
    }
}

#[test]
fn the_cause_names_the_squashed_user_and_the_container() {
    assert_eq!(
        explained(&of_node(ALL_SQUASH), CHOWN, container("", Some(("PUID", "911")), "")).unwrap(),
        "its container runs as root with PUID=911, and may not change the owner of /data: the share `s` squashes all users to \
         1000:1000; write `PUID: 1000` and `PGID: 1000` under its `environment`, and deploy it again"
    );
}

#[test]
fn the_line_follows_from_the_start_script() {
    let postgres = "FATAL:  data directory \"/data\" has wrong ownership";
    for (line, container, help) in [
        (CHOWN, container("", None, OFFICIAL), "`user: \"1000:1000\"`"),
        (
            "chown: changing ownership of '.': Operation not permitted",
            container("", None, ""),
            "`user: \"1000:1000\"`",
        ),
        (CHOWN, container("", None, "chown ${PUID:-911} /data"), "`PUID: 1000`"),
        (CHOWN, container("", Some(("USER_UID", "5")), ""), "`USER_GID: 1000`"),
        (CHOWN, container("", None, "chown -R 999 /data"), "no line helps"),
        (CHOWN, container("1000:1000", None, OFFICIAL), "no line helps"),
        (CHOWN, container("", Some(("PUID", "1000")), ""), "no line helps"),
        (postgres, container("999", Some(("PGDATA", "/data")), OFFICIAL), "a local volume"),
        (WRITE, container("33", None, ""), "on n1, run `chown -R 1000:1000 /srv/s/app`"),
    ] {
        let said = explained(&of_node(ALL_SQUASH), line, container).unwrap();
        assert!(said.contains(help), "{said}");
    }
}

#[test]
fn other_servers_have_other_fixes() {
    for (share, words) in [
        (of_node("owner: '500:500'"), "squashes root to 65534:65534; write `user: \"500:500\"`"),
        (of_node("options: [rw]"), "`rw, all_squash, anonuid=1000, anongid=1000`"),
        (of_node("options: [all_squash]"), "write `rw` in the `options`"),
        ("from: 'nas:/s'".to_owned(), "the folder belongs to 1024:100; write `user: \"1024:100\"`"),
    ] {
        let said = explained(&share, WRITE, container("", None, "")).unwrap();
        assert!(said.contains(words), "{said}");
    }
}

#[test]
fn a_refusal_elsewhere_is_not_blamed_on_the_share() {
    for line in [
        "bind() to 0.0.0.0:80 failed (13: Permission denied)",
        "chown: changing ownership of '/database': Operation not permitted",
        "cannot open /data/a: No such file or directory",
    ] {
        assert_eq!(explained(&of_node(ALL_SQUASH), line, container("", None, "")), None, "{line}");
    }
}

#[test]
fn a_folder_of_another_user_is_not_blamed_on_the_image() {
    let said =
        with_owner(&of_node(ALL_SQUASH), CHOWN, container("", Some(("PUID", "1000")), ""), Some((0, 0)))
            .unwrap();
    assert!(said.ends_with("on n1, run `chown -R 1000:1000 /srv/s/app`"), "{said}");
}

#[test]
fn nobody_is_told_to_change_the_owner_of_a_whole_share() {
    let inventory = inventory(&of_node(ALL_SQUASH));
    let folder = SharedFolder::of_bind("/mnt/s/", "/data", &inventory).unwrap();
    let refusal = Refusal::find(&[WRITE.to_owned()], &[folder]).unwrap();
    let help = refusal.explain(&container("33", None, ""), None).help;
    assert!(
        help.contains("the files in /srv/s that this service writes") && !help.contains("chown"),
        "{help}"
    );
}
