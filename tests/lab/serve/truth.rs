//! `skep serve` says that a commit is deployed only if it is what runs. The user's folder is a checkout here.

use std::env::consts::ARCH;
use std::fs;
use std::io::Write;
use std::net::TcpStream;
use std::process::Command;
use std::time::Duration;

use age::secrecy::ExposeSecret;

use super::{HOST_NETWORK, House, IDLE, ON_HOST, PUSH, service};
use crate::support::{Bench, lasting};

const IMAGE: &str = "localhost:1/sh:1";

pub(super) fn truth() {
    let house = &install("truth");
    a_revert_is_deployed(house);
    changes_by_hand_are_listed(house);
    an_old_checkout_is_refused(house);
    what_git_lacks_is_not_deployed(house);
    a_newer_inventory_is_to_be_pushed(house);
    only_needed_files_are_written(house);
    stalled_clients_delay_no_webhook(house);
    inventory(house, &format!("{STACKS}\nnotify: ntfy+http://127.0.0.1:1/topic"), "files: [.env]");
    commit(house, "");
    house.skep("serve now").prints("notify");
    house.skep("serve status").prints("notify").never(" deployed ");
    inventory(house, "{}", "files: [.env]");
    commit(house, "");
    house.skep("serve now").exits(0).prints("web_app still runs, but its stack has left the inventory");
}

pub(super) fn own_work() {
    let house = &install("own-work");
    stack(house, IMAGE, "side", "ahead");
    house.skep("up --yes").exits(0);
    house.skep("serve status").exits(0).prints("changed by skep since the last poll").never("by hand");
    house.skep("serve now").exits(0).prints("commit and push").never("by hand");
    commit(house, "");
    house.skep("serve now").exits(0);
    house.skep("serve status").exits(0).prints(" deployed ");

    let with_data = service("side", IMAGE, &format!("volumes: ['data:/data'], {ON_HOST}"));
    house.write("web.yml", format!("services:\n{with_data}volumes: {{data: }}\n{HOST_NETWORK}"));
    commit(house, "");
    house.bench.on("n1", "systemctl kill -s USR1 --kill-whom main skep-serve");
    let ledger = "docker config inspect skep-serve -f '{{.Spec.Labels}}'";
    house.bench.succeeds_on("n1", &format!("{ledger} | grep -q '\"sent\":' && systemctl stop skep-serve"));
    house.skep("serve status").exits(1).prints("changed by skep").never("by hand");
    house.skep("up --yes").exits(0);
    house.skep("serve now").exits(0).never("by hand");

    house.bench.on("n1", "echo 1 >/var/lib/docker/volumes/web_data/_data/rows");
    house.skep("volume use web_data n1 --yes").exits(0);
    assert!(house.inspect("web_side", ".Spec.TaskTemplate.Placement").contains("skep.volume.web_data"));
    house.skep("serve status").exits(0).prints(" deployed ");

    inventory(house, &format!("{STACKS}\nswarm: {{task_history: 3}}"), "");
    house.skep("up --yes").exits(0);
    house.skep("undo last --yes").exits(0);
    commit(house, "");
    house.skep("serve now").exits(0).prints("hosts will change with the next `skep up`");
    house.skep("up --yes").exits(0);
    house.skep("serve status").exits(0).prints(" deployed ");

    house.skep("node drain n1 --yes").exits(0);
    house.skep("serve status").exits(1).prints("0/1 running");
    house.skep("node activate n1 --yes").exits(0);
}

/// `a` only gets healthy once the last stacks run, so stacks that go in turn would never end.
pub(super) fn together() {
    let house = &install("served-together");
    let write = |name: &str, image: &str, rest: &str| {
        // Stacks in the host's network keep their order.
        house.write(&format!("{name}.yml"), format!("services:\n{}", service("app", image, rest)));
    };
    write("slow", IMAGE, "healthcheck: {test: [CMD, cat, /go], interval: 1s, start_period: 10m}, ");
    write("broken", "localhost:1/sh:broken", "");
    write("plain", IMAGE, "");
    let stacks = "{web: {files: [web.yml]}, a: {files: [slow.yml]}, c: {files: [plain.yml], needs: [a]},
  d: {files: [broken.yml]}, e: {files: [plain.yml], needs: [d]}, f: {files: [plain.yml]}, g: {files: [plain.yml]}}";
    inventory(house, stacks, "");
    commit(house, "slow.yml broken.yml plain.yml");
    let running = "docker service ls --format '{{.Name}} {{.Replicas}}' | grep -v '^d_\\|^web_' | xargs";
    std::thread::scope(|threads| {
        let now = threads.spawn(|| house.skep("serve now"));
        house.bench.settles_within(Duration::from_secs(300), "n1", running, "a_app 0/1 f_app 1/1 g_app 1/1");
        house.bench.on("n1", "docker exec $(docker ps -qf name=a_app) sh -c ': >/go'");
        now.join().unwrap().exits(1).prints("e is not deployed, because d failed");
    });
    house.bench.settles_to("n1", running, "a_app 1/1 c_app 1/1 f_app 1/1 g_app 1/1");

    // No stack takes the update of another one for damage, and the ledger gets each of them.
    write("plain", IMAGE, "environment: {WORD: two}, ");
    inventory(house, &stacks.replace("broken.yml", "plain.yml"), "");
    commit(house, "");
    house.skep("serve now").exits(0).never("restarted by skep");
    house.skep("serve status").exits(0).prints(" deployed ");
    house.skep("plan --exit-code").exits(0);
}

/// `serve` has no `hosts`, so only the user can switch.
pub(super) fn imports() {
    let house = &install("served-import");
    let on = |script: &str| house.bench.on("n1", script);
    let writers = || on("docker ps -f volume=rows --format '{{.Names}}' | cut -d. -f1 | xargs");
    let edit = |name: &str, old: &str, new: &str| {
        house.write(name, fs::read_to_string(house.bench.file(name)).unwrap().replacen(old, new, 1));
    };
    // Unlike `serve now`, a poll does not try again what has failed.
    let a_poll_finds_it_deployed = || {
        let other = lasting(90, || {
            on("systemctl restart skep-serve; sleep 8");
            Some(house.skep("serve status")).filter(|it| it.code != 0 || !it.stdout.contains(" deployed "))
        });
        assert!(other.is_none(), "{other:?}");
    };
    on(&format!(
        "docker run -d --name solo --restart always --network host -v rows:/data -e WORD=one -e API_TOKEN=sesame {IMAGE} '{IDLE}'"
    ));
    house.skep("stack import solo").exits(0).says("add stacks/solo/.env to `serve.files`");
    edit("cluster.yml", "age.key, ", "age.key, files: [stacks/solo/.env]");
    house.skep("up --yes").exits(0);
    commit(house, "stacks");
    house.skep("serve now").exits(0);
    house.skep("stack switch-back solo --yes").exits(0).never("stays stopped");
    house.skep("serve now --all --yes").exits(0).prints("waiting for `skep up`: solo_solo");
    assert_eq!(writers(), "solo\n");
    house.skep("up --yes").exits(0);
    a_poll_finds_it_deployed();

    on("docker start solo");
    edit("stacks/solo/compose.yml", "WORD: one", "WORD: two");
    commit(house, "");
    house.skep("serve now").exits(1).prints("solo runs on n1 beside solo_solo");
    on("docker stop solo");
    house.skep("stack deploy solo --yes").exits(0);
    a_poll_finds_it_deployed();

    edit("cluster.yml", "solo: {", "alone: {");
    commit(house, "");
    house.skep("serve now").exits(1).prints("write `was: solo`");
    assert_eq!(writers(), "solo_solo\n");
    edit("cluster.yml", "alone: {", "alone: {was: solo, ");
    commit(house, "");
    house.skep("serve now").exits(0).never("stays stopped");
    assert_eq!(writers(), "alone_solo\n");

    inventory(house, STACKS, "files: [stacks/solo/.env]");
    commit(house, "");
    house.skep("serve now").exits(0);
    house.skep("status").prints("skep stack switch-back");
    house.skep("stack switch-back alone --yes").exits(0);
    assert_eq!(writers(), "solo\n");
}

fn install(name: &str) -> House {
    let house = House { bench: Bench::with_registry(name, 1, None) };
    house.image("n1", IMAGE, "1");
    house.image("n1", "localhost:1/sh:broken", "broken");
    house.put_skep("n1");
    house.write(&format!("skep-{ARCH}"), "#!/bin/sh\nexec /usr/bin/skep \"$@\"\n");
    #[expect(deprecated, reason = "the age of Debian 12 knows no other kind of key")]
    let key = age::x25519::Identity::generate();
    house.write("age.key", key.to_string().expose_secret());
    house.write("greeting", "one\n");
    stack(&house, IMAGE, "side", "good");
    inventory(&house, STACKS, "");
    house.skep("up --yes").exits(0);
    house.repository();
    house.bench.on(
        "n1",
        &format!(
            "mkdir /srv/git/.ssh; echo '{}' >/srv/git/.ssh/authorized_keys",
            house.webhook("ssh-ed25519")
        ),
    );
    git(&house, "init -q -b main");
    commit(&house, "cluster.yml web.yml greeting");
    git(&house, "tag start");
    house.skep("serve now").exits(0);
    stack(&house, IMAGE, "side", "fine");
    commit(&house, "");
    house.skep("serve status").exits(0).prints("is new");
    house.skep("serve now").exits(0);
    house
}

const STACKS: &str = "{web: {files: [web.yml]}}";

fn inventory(house: &House, stacks: &str, serve: &str) {
    let url = format!("git@{}:home/stacks.git", house.bench.address("n1"));
    let serve =
        format!("serve: {{on: n1, repository: {{url: '{url}'}}, every: 1h, age_key: age.key, {serve}}}");
    house.bench.inventory(&[("n1", "manager")], &format!("stacks: {stacks}\n{serve}\n"));
}

fn stack(house: &House, image: &str, side: &str, word: &str) {
    let app = service("app", image, &format!("configs: [greeting], {ON_HOST}"));
    let side = service(side, IMAGE, &format!("environment: {{WORD: '{word}'}}, {ON_HOST}"));
    house.write(
        "web.yml",
        format!("services:\n{app}{side}configs: {{greeting: {{file: greeting}}}}\n{HOST_NETWORK}"),
    );
}

fn git(house: &House, words: &str) {
    let mut git = Command::new("git");
    git.current_dir(house.bench.file("")).args(["-c", "user.name=skep", "-c", "user.email=skep@example.net"]);
    let output = git.args(words.split_whitespace()).output().unwrap();
    assert!(output.status.success(), "git {words}: {}", String::from_utf8_lossy(&output.stderr));
}

/// Commits all changes and these new files, and pushes.
fn commit(house: &House, new: &str) {
    git(house, &format!("add {new}"));
    git(house, "commit -qam change --allow-empty");
    git(house, "bundle create -q pushed main");
    house.put(&house.bench.file("pushed"), "n1", "/srv/pushed");
    house
        .bench
        .on("n1", "git -C /srv/git/home/stacks.git fetch -q /srv/pushed +main:main && chown -R git /srv/git");
}

fn revert(house: &House) {
    git(house, "revert --no-commit HEAD");
    commit(house, "");
}

fn word(house: &House) -> String {
    house.inspect("web_side", ".Spec.TaskTemplate.ContainerSpec.Env")
}

fn a_revert_is_deployed(house: &House) {
    stack(house, "localhost:1/sh:broken", "side", "bad");
    commit(house, "");
    house.skep("serve now").exits(1);
    house.skep("serve status").exits(1).prints("the stack web failed: web_app: ").never("web_side");
    house.skep("status").prints("has failed");
    assert_eq!(word(house), "[WORD=bad]");
    revert(house);
    house.skep("serve now").exits(0);
    assert_eq!(word(house), "[WORD=fine]");
    house.skep("serve status").exits(0).prints("deployed").never("web_");
    house.skep("status").exits(0).never("rolled back");

    for greeting in ["two\n", "one\n"] {
        house.write("greeting", greeting);
        commit(house, "");
        house.skep("serve now").exits(0);
    }
    house.write("greeting", "three\n");
    house
        .skep("stack diff web")
        .prints("-one")
        .never("-two")
        .prints("web: `skep serve` reports a difference");
    git(house, "checkout greeting");
}

fn changes_by_hand_are_listed(house: &House) {
    house.skep("stack restart web_side --yes").exits(0);
    house.skep("serve status").exits(0).prints("deployed");
    house.image("n1", "localhost:1/sh:2", "2");
    house
        .bench
        .on("n1", "docker service update -q --image localhost:1/sh:2 web_app; docker service rm web_side");
    for _ in 0..2 {
        let status = house.skep("serve status --json").exits(0).events().remove(0);
        assert_eq!(
            status["differences"].to_string(),
            r#"{"web_app":"changed_by_hand","web_side":"changed_by_hand"}"#
        );
        house.skep("serve status").exits(0).never("deployed");
        house.skep("serve now").exits(0).prints("web_side was changed by hand");
    }
    house.skep("status").prints("web_side was changed by hand");
    house.skep("serve diff --exit-code").exits(3).prints("web_side").prints("sh:2");
    house.skep("serve pause web/app").exits(0);
    house.skep("serve now --all").exits(0).prints("web_app is paused").never("by hand");
    house.skep("serve status").exits(0).never("deployed");
    house.skep("serve resume").exits(0);
    house.skep("serve now --all").exits(0);
    house.shows("web_app", "/version", "1");
    house.skep("serve diff --exit-code").exits(0);
}

fn a_newer_inventory_is_to_be_pushed(house: &House) {
    commit(house, "");
    house.skep("serve now").exits(0);
    inventory(house, &format!("{STACKS}\nswarm: {{task_history: 3}}"), "files: [.env]");
    house.skep("up --yes").exits(0);
    house.skep("serve now").exits(0).prints("waiting for a push of the inventory: swarm");
    house.skep("serve status").prints("not pushed yet");
    house.skep("status --json").prints("commit the inventory, and push it").never("git pull");
    commit(house, "");
    house.skep("serve now").exits(0).never("waiting");
}

fn an_old_checkout_is_refused(house: &House) {
    stack(house, IMAGE, "newer", "fine");
    commit(house, "");
    house.skep("serve now").exits(0);
    git(house, "checkout -q main~");
    for command in ["plan", "up --yes", "stack deploy web --prune --yes"] {
        let run = house.skep(command).exits(6);
        assert!((run.stdout + &run.stderr).contains("your checkout lacks the commit"));
    }
    house.inspect("web_newer", ".ID");
    house.skep("up --yes --trust-inventory").exits(0);
    house.skep("serve status").exits(0).prints("web_newer").never("deployed");
    git(house, "checkout -q main");
    house.skep("up --yes").exits(0);
    house.skep("serve now").exits(0).never("by hand");
    git(house, "commit -q --amend --allow-empty -m reworded");
    house.skep("plan").exits(0).never("lacks the commit");
}

fn what_git_lacks_is_not_deployed(house: &House) {
    stack(house, IMAGE, "side", "${PASSWORD}");
    commit(house, "");
    house.skep("serve now").exits(1).prints("the variable `PASSWORD` is not set").prints("serve.files");
    stack(house, IMAGE, "side", "${SITE:-test}");
    house.write(".env", "SITE=home\n");
    house.skep("up --yes").exits(0).prints("git does not track .env").prints("`files: [.env]`");
    commit(house, "");
    house.skep("serve now").exits(1).prints("the commit does not have .env");
    assert_eq!(word(house), "[WORD=home]");
    inventory(house, STACKS, "files: [.env]");
    house.skep("up --yes").exits(0).never("does not track");
    stack(house, IMAGE, "side", "at-${SITE:-test}");
    commit(house, "");
    house.skep("serve now").exits(0);
    assert_eq!(word(house), "[WORD=at-home]");

    house.write("greeting", "version https://git-lfs.github.com/spec/v1\noid sha256:0\nsize 9\n");
    commit(house, "");
    house.skep("serve now").exits(1).prints("greeting is a pointer of Git LFS");
    revert(house);
    let text = fs::read_to_string(house.bench.file("web.yml")).unwrap();
    house.write("web.yml", text.replace("file: greeting", "file: theme/greeting"));
    fs::create_dir(house.bench.file("theme")).unwrap();
    git(house, &format!("update-index --add --cacheinfo 160000,{},theme", "1".repeat(40)));
    commit(house, "");
    house.skep("serve now").exits(1).prints("theme is a submodule");
    house.write("web.yml", text);
}

/// The config is a link to a file in another folder.
fn only_needed_files_are_written(house: &House) {
    house.bench.on("n1", "mount -o remount,size=$(($(df -k --output=used /run | tail -1) + 10000))k /run");
    house.write("texts/film", vec![0; 15 << 20]);
    house.write("texts/linked", "linked");
    let link = |target| {
        fs::remove_file(house.bench.file("greeting")).unwrap();
        std::os::unix::fs::symlink(target, house.bench.file("greeting")).unwrap();
        commit(house, "texts");
    };
    link("texts/linked");
    house.skep("serve now").exits(0);
    house.shows("web_app", "/greeting", "linked");
    link("texts/film");
    house.skep("serve now").exits(1).prints("the largest file is texts/film with 15 MiB");
    assert_eq!(house.skep("serve status --json").events()[0]["commit"]["tries_left"], 0);
    link("texts/linked");
}

/// The webhook gets its answer while they are still connected.
fn stalled_clients_delay_no_webhook(house: &House) {
    let settings = house.skep("serve webhook --json").exits(0).events().remove(0);
    assert_eq!(settings["urls"][0], format!("http://{}:9327/hook", house.bench.address("n1")));
    let stall = |_| {
        let mut stream = TcpStream::connect((house.bench.address("n1"), 9327)).unwrap();
        stream.write_all(b"POST /hook HTTP/1.1\r\nhost: skep\r\ncontent-length: 1048576\r\n\r\n{").unwrap();
        stream
    };
    let mut stalled: Vec<_> = (0..8).map(stall).collect();
    assert_eq!(house.hook("n1", settings["secret"].as_str().unwrap(), PUSH), Some(202));
    for stream in &mut stalled {
        stream.set_nonblocking(true).unwrap();
        assert_eq!(
            stream.peek(&mut [0]).unwrap_err().kind(),
            std::io::ErrorKind::WouldBlock,
            "it is closed already"
        );
    }
}
