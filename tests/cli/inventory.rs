//! `skep inventory` on the command line.

use std::fs;
use std::net::TcpListener;
use std::path::Path;

use assert_cmd::Command;

struct Ran {
    code: i32,
    stdout: String,
    stderr: String,
}

fn skep(folder: &Path, arguments: &[&str]) -> Ran {
    let mut command = Command::new(env!("CARGO_BIN_EXE_skep"));
    command.current_dir(folder).env("XDG_STATE_HOME", folder.join("state")).args(arguments);
    let output = command.output().unwrap();
    Ran {
        code: output.status.code().unwrap(),
        stdout: String::from_utf8(output.stdout).unwrap(),
        stderr: String::from_utf8(output.stderr).unwrap(),
    }
}

const GOOD: &str = "nodes: {n1: {address: 192.168.2.1, role: manager}, n2: {address: 192.168.2.2, role: worker}}\n\
                    shares: {s: {server: n1, path: /srv/s, clients: [n2]}}\n";

#[test]
fn dashes_at_the_end_change_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let shown = ["", "---\n"].map(|end| {
        fs::write(folder.path().join("a.yml"), format!("---\n{GOOD}{end}")).unwrap();
        skep(folder.path(), &["-i", "a.yml", "inventory", "show"]).stdout
    });
    assert!(shown[0].contains("n2") && shown[0] == shown[1], "{shown:?}");
}

#[test]
fn check_says_good_or_what_is_wrong() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("good.yml"), GOOD).unwrap();
    let ran = skep(folder.path(), &["-i", "good.yml", "inventory", "check"]);
    assert_eq!(
        (ran.code, ran.stdout.as_str()),
        (0, "good.yml: 2 nodes (1 manager), 1 share: good\n"),
        "{}",
        ran.stderr
    );

    let warned = GOOD.replace("192.168.2.1", "10.1.2.3");
    fs::write(folder.path().join("warned.yml"), warned).unwrap();
    let ran = skep(folder.path(), &["-i", "warned.yml", "inventory", "check"]);
    assert!(ran.code == 0 && ran.stdout.ends_with("usable, with 1 warning\n"), "{}", ran.stdout);
    assert!(ran.stderr.contains("warning: "), "{}", ran.stderr);

    fs::write(folder.path().join("bad.yml"), GOOD.replace("role: manager", "rule: manager")).unwrap();
    let ran = skep(folder.path(), &["-i", "bad.yml", "inventory", "check"]);
    assert!(
        (ran.code, ran.stdout.as_str()) == (2, "") && ran.stderr.contains("bad.yml:1:"),
        "{}",
        ran.stderr
    );
    let ran = skep(folder.path(), &["-i", "bad.yml", "--json", "inventory", "check"]);
    let answer: serde_json::Value = serde_json::from_str(&ran.stdout).unwrap();
    assert_eq!((ran.code, &answer["good"], &answer["diagnostics"][0]["line"]), (2, &false.into(), &1.into()));
}

/// Two managers: the first one's address has a listener, which sees whether skep connects.
fn two_managers(folder: &Path) -> TcpListener {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let port = listener.local_addr().unwrap().port();
    let text = format!(
        "defaults: {{role: manager, port: {port}}}\nnodes:\n  n1: {{address: 127.0.0.1}}\n  n2: {{address: 127.0.0.2}}\n"
    );
    fs::write(folder.join("two.yml"), text).unwrap();
    listener
}

#[test]
fn an_even_number_of_managers_is_refused_before_skep_connects() {
    let folder = tempfile::tempdir().unwrap();
    let listener = two_managers(folder.path());
    for (arguments, place) in [
        (&["inventory", "check"][..], "--> two.yml:4:3"),
        (&["plan"], "(two.yml:4:3)"),
        (&["plan", "--limit", "n1"], "(two.yml:4:3)"),
        (&["plan", "--repair-clones"], "(two.yml:4:3)"),
        (&["up", "--yes"], "(two.yml:4:3)"),
    ] {
        let ran = skep(folder.path(), &[&["-i", "two.yml"], arguments].concat());
        let shown = format!("{}{}", ran.stdout, ran.stderr);
        assert_eq!(ran.code, 6, "{arguments:?}: {shown}");
        for part in
            ["2 managers tolerate no failure, like 1", "write `role: worker` at two.yml:4 (n2)", place]
        {
            assert!(shown.contains(part), "{part} is not in what {arguments:?} prints: {shown}");
        }
        assert!(!shown.contains("connecting"), "{shown}");
    }
    assert!(listener.accept().is_err(), "skep connected to a host");

    let ran = skep(folder.path(), &["-i", "two.yml", "--json", "inventory", "check"]);
    let answer: serde_json::Value = serde_json::from_str(&ran.stdout).unwrap();
    let place = &answer["diagnostics"][0];
    assert_eq!((&answer["good"], &place["line"], &place["column"]), (&false.into(), &4.into(), &3.into()));

    let ran = skep(folder.path(), &["-i", "two.yml", "--json", "plan"]);
    let events: Vec<serde_json::Value> =
        ran.stdout.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let names: Vec<_> = events.iter().map(|event| event["event"].as_str().unwrap()).collect();
    assert_eq!((ran.code, names), (6, vec!["started", "planned", "finished"]), "{}", ran.stdout);
}

#[test]
fn commands_that_plan_no_swarm_work_with_an_even_number_of_managers() {
    let folder = tempfile::tempdir().unwrap();
    let listener = two_managers(folder.path());
    assert_eq!(skep(folder.path(), &["-i", "two.yml", "inventory", "show"]).code, 0);
    for command in ["status", "audit"] {
        let ran = skep(folder.path(), &["-i", "two.yml", "--connect-timeout", "1", command]);
        assert!(listener.accept().is_ok(), "{command} did not connect: {}{}", ran.stdout, ran.stderr);
        while listener.accept().is_ok() {}
    }
}

#[test]
fn check_takes_the_file_as_an_argument() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("good.yml"), GOOD).unwrap();
    let ran = skep(folder.path(), &["-i", "missing.yml", "inventory", "check", "good.yml"]);
    assert!(ran.code == 0 && ran.stdout.starts_with("good.yml: 2 nodes"), "{}{}", ran.stdout, ran.stderr);
    assert_eq!(skep(folder.path(), &["inventory", "check", "missing.yml"]).code, 2);
}

#[test]
fn a_file_of_another_tool_leads_to_the_import() {
    let folder = tempfile::tempdir().unwrap();
    for (name, text, what) in [
        ("hosts", "[managers]\nn1 ansible_host=192.168.2.1\n", "an Ansible inventory, INI"),
        ("hosts.yml", "all:\n  hosts:\n    n1: {ansible_host: 192.168.2.1}\n", "an Ansible inventory, YAML"),
        (
            "k0sctl.yaml",
            "apiVersion: k0sctl.k0sproject.io/v1beta1\nspec:\n  hosts: [{role: single, ssh: {address: 192.168.2.1}}]\n",
            "a configuration of k0sctl",
        ),
        (
            "launchpad.yaml",
            "apiVersion: launchpad.mirantis.com/mke/v1.4\nspec:\n  hosts: [{role: manager, ssh: {address: 192.168.2.1}}]\n",
            "a configuration of launchpad",
        ),
    ] {
        fs::write(folder.path().join(name), text).unwrap();
        for command in [&["plan"][..], &["status"], &["inventory", "check"], &["inventory", "show"]] {
            let ran = skep(folder.path(), &[&["-i", name], command].concat());
            let lead = format!("`skep inventory import {name}`");
            assert!(
                ran.code == 2 && ran.stderr.contains(what) && ran.stderr.contains(&lead),
                "{command:?}: {}",
                ran.stderr
            );
        }
        let ran = skep(folder.path(), &["inventory", "import", name, "-o", "-"]);
        assert!(ran.code == 0 && ran.stdout.contains("192.168.2.1"), "{name}: {}", ran.stderr);
    }
}

#[test]
fn what_is_shown_can_be_used_again() {
    let folder = tempfile::tempdir().unwrap();
    fs::create_dir(folder.path().join("inventory")).unwrap();
    let text = GOOD.replace("role: manager", "role: manager, key: keys/id");
    fs::write(folder.path().join("inventory/cluster.yml"), text).unwrap();
    let ran = skep(folder.path(), &["inventory", "show"]);
    assert_eq!(ran.code, 0, "{}", ran.stderr);
    let key = folder.path().canonicalize().unwrap().join("inventory/keys/id");
    assert!(ran.stdout.contains(&format!("{}", key.display())), "{}", ran.stdout);
    fs::write(folder.path().join("again.yml"), &ran.stdout).unwrap();
    assert_eq!(skep(folder.path(), &["-i", "again.yml", "inventory", "check"]).code, 0);

    let json = skep(folder.path(), &["inventory", "show", "--json", "n2"]);
    let node: serde_json::Value = serde_json::from_str(&json.stdout).unwrap();
    assert_eq!((&node["n2"]["sudo"], node.as_object().unwrap().len()), (&"auto".into(), 1));
    let unknown = skep(folder.path(), &["inventory", "show", "n9"]);
    assert!(unknown.code == 2 && unknown.stderr.contains("n1, n2"), "{}", unknown.stderr);
}

#[test]
fn import_writes_once_and_tells_what_is_left() {
    let folder = tempfile::tempdir().unwrap();
    let hosts =
        "[managers]\nn1 ansible_host=192.168.2.1 ansible_password=hunter2 http_port=80\n[workers]\nn2\n";
    fs::write(folder.path().join("hosts.ini"), hosts).unwrap();
    let ran = skep(folder.path(), &["inventory", "import", "hosts.ini"]);
    assert_eq!((ran.code, ran.stdout.as_str()), (0, ""), "{}", ran.stderr);
    for part in [
        "hosts.ini:2:",
        "`http_port` is not carried over",
        "an Ansible inventory, INI",
        "(guessed; `--format` names another)",
        "2 nodes (1 manager); 2 findings",
    ] {
        assert!(ran.stderr.contains(part), "{part} is not in {}", ran.stderr);
    }
    let path = folder.path().join("inventory/cluster.yml");
    let written = fs::read_to_string(&path).unwrap();
    assert!(written.contains("password: {env: SSH_PASSWORD}"), "{written}");
    assert!(!format!("{written}{}", ran.stderr).contains("hunter2"), "{written}{}", ran.stderr);
    assert!(folder.path().join("inventory/schema.json").exists());
    assert_eq!(skep(folder.path(), &["inventory", "check"]).code, 0);

    let again = skep(folder.path(), &["inventory", "import", "hosts.ini"]);
    assert!(again.code == 2 && again.stderr.contains("--force"), "{}", again.stderr);
    assert_eq!(fs::read_to_string(&path).unwrap(), written);
    assert_eq!(skep(folder.path(), &["inventory", "import", "hosts.ini", "--force"]).code, 0);
}

#[test]
fn import_prints_where_it_is_asked_to() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("hosts"), "n1\n").unwrap();
    let ran = skep(folder.path(), &["inventory", "import", "hosts", "-o", "-", "--format", "ansible-ini"]);
    assert!(ran.code == 0 && ran.stdout.contains("n1: {address: n1, role: manager}"), "{}", ran.stderr);
    assert!(
        !folder.path().join("inventory").exists()
            && !ran.stderr.contains("(guessed; `--format` names another)"),
        "{}",
        ran.stderr
    );
    let json = skep(folder.path(), &["--json", "inventory", "import", "hosts", "-o", "-"]);
    let answer: serde_json::Value = serde_json::from_str(&json.stdout).unwrap();
    assert_eq!(
        (&answer["format"], &answer["nodes"], &answer["findings"][0]["line"]),
        (&"ansible-ini".into(), &1.into(), &1.into())
    );

    for (text, arguments, wanted) in [
        ("n1 'x\n", vec!["hosts"], "hosts:1:4"),
        ("n1 'x\n", vec!["hosts"], "was read as an Ansible inventory, INI, because nothing in it suggests"),
        ("n1 'x\n", vec!["hosts"], "`--format`: ansible-yaml, k0sctl, launchpad"),
        ("n1 x=1\n", vec!["hosts", "--format", "k0sctl"], "because `--format` names it"),
        ("n1\n", vec!["hosts", "--format", "toml"], "ansible-ini, ansible-yaml, k0sctl, launchpad"),
        ("n1\n", vec!["nowhere"], "nowhere"),
    ] {
        fs::write(folder.path().join("hosts"), text).unwrap();
        let ran = skep(folder.path(), &[&["inventory", "import", "-o", "-"], arguments.as_slice()].concat());
        assert!(
            (ran.code, ran.stdout.as_str()) == (2, "") && ran.stderr.contains(wanted),
            "{wanted}: {}",
            ran.stderr
        );
    }
}

#[test]
fn the_inventory_is_found_from_below_but_not_replaced_from_there() {
    let folder = tempfile::tempdir().unwrap();
    let below = folder.path().join("inventory/stacks");
    fs::create_dir_all(&below).unwrap();
    fs::write(folder.path().join("inventory/cluster.yml"), GOOD).unwrap();
    assert_eq!(skep(&below, &["inventory", "check"]).code, 0);
    assert_eq!(skep(&below, &["inventory", "check", "-i", "inventory/cluster.yml"]).code, 2);

    fs::write(below.join("hosts.ini"), "[managers]\nn1 ansible_host=192.168.2.1\n").unwrap();
    fs::write(below.join("ansible.cfg"), "[defaults]\nremote_user = pi\n").unwrap();
    let import = skep(&below, &["inventory", "import", "hosts.ini"]);
    assert!(import.stderr.contains("ansible.cfg was not read"), "{}", import.stderr);
    assert!(below.join("inventory/cluster.yml").exists());
}

#[test]
fn one_anchor_serves_many_nodes_and_the_limit_is_named() {
    let folder = tempfile::tempdir().unwrap();
    let check = |nodes: usize, rest: &str| {
        let more: String = (1..nodes).map(|n| format!("  n{n}: {{address: h{n}, {rest}}}\n")).collect();
        let text = format!("nodes:\n  n0: {{address: h0, role: manager, labels: &all {{a: b}}}}\n{more}");
        fs::write(folder.path().join("many.yml"), text).unwrap();
        skep(folder.path(), &["inventory", "check", "many.yml"])
    };
    assert_eq!(check(200, "role: worker, labels: *all").code, 0);
    assert!(check(10_000, "role: worker").stderr.contains("50,000 keys and values"));
}

#[test]
fn a_failed_connection_comes_before_what_follows_from_it() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("one.yml"), "nodes: {n1: {address: 127.0.0.1, port: 1, role: manager}}")
        .unwrap();
    let ran = skep(folder.path(), &["up", "-q", "-i", "one.yml"]);
    let errors: Vec<&str> = ran.stderr.lines().filter(|line| line.starts_with("error:")).collect();
    assert!(matches!(errors[..], [cause, _] if cause.contains("127.0.0.1")), "{}", ran.stderr);
}

/// `skep inventory check` for an inventory with these sections, beside these files.
fn check_with(sections: &str, files: &[(&str, &str)]) -> Ran {
    let folder = tempfile::tempdir().unwrap();
    let inventory = format!("{GOOD}{sections}\n");
    for (name, text) in files.iter().chain(&[("cluster.yml", &*inventory)]) {
        fs::write(folder.path().join(name), text).unwrap();
    }
    skep(folder.path(), &["inventory", "check", "cluster.yml"])
}

#[test]
fn check_reads_the_files_that_the_inventory_names() {
    let serve = |key| format!("serve: {{on: n1, repository: 'https://git.lan/a/b', {key}: f}}");
    let (notify, heartbeat) = ("notify: {file: f}".to_owned(), "heartbeat: {file: f}".to_owned());
    let s3 = "backup: {to: 's3:s3.lan/b', password: {env: A}, credentials: f}".to_owned();
    for (sections, text, code, said) in [
        (serve("age_key"), "# mine\nSOPS_AGE_KEY='AGE-SECRET-KEY-1hunter2'\n", 0, ""),
        (serve("age_key"), "age1hunter2\n", 0, "only a public key"),
        (serve("registry_logins"), r#"{"auths": {"r.lan": {"auth": "hunter2"}}}"#, 0, ""),
        (
            serve("registry_logins"),
            r#"{"auths": {"r.lan": {}}, "credsStore": "desktop"}"#,
            0,
            "in a store of this computer",
        ),
        (serve("git_credentials"), "https://a:b@other.lan\nhttps://me:hunter2@git.lan\n", 0, ""),
        (serve("git_credentials"), "https://me:hunter2@other.lan\n", 2, "no line `https://"),
        (notify.clone(), "# phone\nURL=\"https://ntfy.sh/hunter2\"\ngotify+https://g.lan/hunter2\n", 0, ""),
        (notify.clone(), "https://ntfy.lan/hunter2\n", 0, "put `ntfy+` before it"),
        (notify, "smtp://me:hunter2@mail.lan\n", 2, "`{command: COMMAND}`"),
        (heartbeat, "https://a.lan/hunter2\nhttps://b.lan/hunter2\n", 0, "only its first address"),
        (
            s3.clone(),
            "AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=hunter2\nAWS_SESSION_TOKEN=hunter2",
            0,
            "expires",
        ),
        (s3, "AWS_ACCESS_KEY_ID=hunter2", 2, "it needs a line"),
    ] {
        let ran = check_with(&sections, &[("f", text)]);
        let is_said = ran.stderr.contains(said) && ran.stderr.is_empty() == said.is_empty();
        assert!(
            ran.code == code && is_said && !ran.stderr.contains("hunter2"),
            "{text}: {}\n{}",
            ran.code,
            ran.stderr
        );
        let absent = check_with(&sections, &[]);
        assert_eq!((absent.code, &*absent.stderr), (0, "not checked, because this computer lacks them: f\n"));
    }
}

#[test]
fn check_names_rules_that_match_nothing() {
    let stack = "services: {db: {image: 'localhost/db:1', volumes: ['data:/db']}}\nvolumes: {data: }\n";
    let check = |pattern, volume| {
        let rules = format!(
            "stacks: {{web: {{files: [web.yml]}}}}\nserve: {{on: n1, images: {{{pattern}: update}}}}\n\
             backup: {{to: /mnt/nas, password: {{env: A}}, volumes: {{{volume}: skip}}}}"
        );
        check_with(&rules, &[("web.yml", stack)]).stderr
    };
    assert_eq!([check("web/db", "web_data"), check("web_db", "shares/s")], ["", ""]);
    let said = check("db", "data");
    assert!(said.contains("did you mean `web/db`?") && said.contains("did you mean `web_data`?"), "{said}");
}

#[test]
fn check_names_bad_floating_addresses_and_limits_with_their_place() {
    for (section, cause) in [
        ("floating: {a: {address: 192.168.2.1, port: 80}}", "is the address of a node"),
        ("floating: {a: {address: 192.168.2.50/24, port: 80}}", "without a prefix length"),
        ("floating: {a: {address: 'fd00::1', port: 80}}", "must be IPv4"),
        ("floating: {a: {address: 192.168.2.50}}", "names no service"),
        ("floating: {a: {address: 192.168.2.50, port: 53, dns: a.lan}}", "exclude each other"),
        ("floating: {a: {address: 192.168.2.50, dns: 'a; b'}}", "is not a name in DNS"),
        ("floating: {a: {address: 192.168.2.50, port: 80, on: []}}", "has no node"),
        (
            "floating: {a: {address: 192.168.2.50, port: 80}, b: {address: 192.168.3.50, port: 81}}",
            "the same number",
        ),
        ("firewall: {limit: {1-1024: []}}", "would limit SSH"),
        ("firewall: {limit: {80/sctp: []}}", "is not a port"),
        ("firewall: {limit: {2377: [10.1.0.7]}}", "a port of the swarm"),
        ("firewall: {limit: {80: [10.1.0.7/24]}}", "`10.1.0.7` for one machine"),
        ("firewall: {limit: {80: [], 70-90/UDP: []}}", "limited already"),
        ("firewall: {limit: {80: [lan]}}", "is not an address or a network"),
    ] {
        let ran = check_with(section, &[]);
        assert!(
            ran.code == 2 && ran.stderr.contains(cause) && ran.stderr.contains("cluster.yml:"),
            "{}",
            ran.stderr
        );
    }
}

#[test]
fn floating_addresses_and_limits_are_shown_as_they_can_be_written() {
    let folder = tempfile::tempdir().unwrap();
    let sections = "floating: {a: {address: 192.168.2.50, dns: Home.LAN.}}\nfirewall: {limit: {8080: [10.1.0.7], 22/UDP: []}}";
    fs::write(folder.path().join("a.yml"), format!("{GOOD}{sections}\n")).unwrap();
    let show = |file| skep(folder.path(), &["-i", file, "--json", "inventory", "show"]).stdout;
    fs::write(folder.path().join("b.yml"), skep(folder.path(), &["-i", "a.yml", "inventory", "show"]).stdout)
        .unwrap();
    for text in [show("a.yml"), show("b.yml")] {
        assert!(text.contains(r#""dns":"home.lan""#) && text.contains(r#""8080":["10.1.0.7/32"]"#), "{text}");
    }
}

#[test]
fn the_stacks_for_floating_addresses_have_no_warning() {
    for file in ["inventory/stacks/dns.yml", "inventory/stacks/proxy.yml"] {
        let ran = skep(
            Path::new(env!("CARGO_MANIFEST_DIR")),
            &["-i", "inventory/home.yml", "stack", "check", "-c", file],
        );
        assert!(ran.code == 0 && !ran.stderr.contains("warning"), "{}", ran.stderr);
    }
}

/// Runs skep beside an inventory whose only node has these keys, and a stack with these services.
fn with_hardware(keys: &str, services: &str, arguments: &[&str]) -> Ran {
    let folder = tempfile::tempdir().unwrap();
    let inventory = format!(
        "nodes: {{n1: {{address: 192.168.2.1, role: manager, {keys}}}}}\nstacks: {{web: {{files: [web.yml]}}}}\n"
    );
    fs::write(folder.path().join("cluster.yml"), inventory).unwrap();
    fs::write(folder.path().join("web.yml"), format!("services: {{{services}}}\n")).unwrap();
    skep(folder.path(), &[&["-i", "cluster.yml"], arguments].concat())
}

#[test]
fn check_names_bad_disks_and_devices() {
    for (keys, cause) in [
        ("disks: {/srv/a: {format: ext4}}", "names no disk"),
        ("disks: {/srv/a: {id: /dev/sda1}}", "another disk after each boot"),
        ("disks: {/var: {id: usb-a}}", "cover a part of the system"),
        ("disks: {/srv/a: {id: usb-a}, /srv/b: {id: usb-a}}", "two mount points"),
        ("disks: {/srv/a: {id: usb-a}, /srv/a/b: {id: usb-b}}", "mount point of another disk"),
        ("devices: {all: /dev/}", "is not a device"),
        ("devices: {gpu: /dev/dri, card: /dev/dri/card0}", "and `/dev/dri` overlap"),
        ("devices: {stick: '/dev/ttyUSB0:/dev/ttyACM0'}", "is not a device"),
    ] {
        let ran = with_hardware(keys, "a: {image: a}", &["inventory", "check"]);
        assert!(ran.code == 2 && ran.stderr.contains(cause), "{keys}: {}", ran.stderr);
    }
}

#[test]
fn a_stick_serves_one_task_and_a_gpu_many() {
    let service =
        |device: &str, deploy: &str| format!("{{image: a, devices: ['{device}'], deploy: {{{deploy}}}}}");
    let stick = |deploy| service("/dev/ttyUSB0:/dev/ttyACM0:rw", deploy);
    for (services, cause) in [
        (format!("a: {}", stick("")), ""),
        (
            format!(
                "a: {}",
                service("/dev/dri/renderD128", "replicas: 3, update_config: {order: start-first}")
            ),
            "",
        ),
        (format!("a: {}", stick("replicas: 2")), "`a` has 2 tasks"),
        (format!("a: {}", stick("rollback_config: {order: start-first}")), "starts a second one"),
        (format!("a: {0}, b: {0}", stick("")), "`a` has it too"),
    ] {
        let ran = with_hardware(
            "devices: {stick: /dev/ttyUSB0, gpu: /dev/dri}",
            &services,
            &["stack", "check", "web"],
        );
        assert!(
            (ran.code == 0) == cause.is_empty()
                && ran.stderr.contains(cause)
                && !ran.stderr.contains("only the devices"),
            "{}",
            ran.stderr
        );
    }
}

#[test]
fn an_endless_inventory_is_refused() {
    let ran = skep(Path::new("/"), &["inventory", "check", "/dev/zero"]);
    assert!(ran.code == 2 && ran.stderr.contains("larger than"), "{}", ran.stderr);
}

#[test]
fn show_hides_all_that_looks_secret() {
    let folder = tempfile::tempdir().unwrap();
    let text = "nodes: {n1: {address: 192.168.2.1, role: manager, labels: {api_key: hunter2}}}\n\
        engine: {options: {labels: [DB_PASS=hunter2, API_KEY=hunter2, AWS_SECRET_ACCESS_KEY=hunter2, 'password: hunter2']}}\n\
        backup: {to: /mnt/nas, password: {env: A}, volumes: {db: {before: SECRET_KEY=hunter2 dump}}}\n";
    fs::write(folder.path().join("a.yml"), text).unwrap();
    let ran = skep(folder.path(), &["-i", "a.yml", "inventory", "show"]);
    assert!(
        ran.code == 0 && ran.stdout.contains("API_KEY=***") && !ran.stdout.contains("hunter2"),
        "{}",
        ran.stdout
    );
}

#[test]
fn stack_check_refuses_two_writers() {
    let ran = skep(
        Path::new(env!("CARGO_MANIFEST_DIR")),
        &["stack", "check", "-c", "tests/fixtures/two_writers.yml"],
    );
    assert!(ran.code == 2 && ran.stderr.contains("two tasks can write to `fixtures_data`"), "{}", ran.stderr);
}

#[test]
fn check_refuses_a_secret_from_a_command_that_serve_would_refuse() {
    let stack = "services: {app: {image: x, secrets: [key]}}\nsecrets: {key: {command: pass show key}}\n";
    for (commands, code) in [(false, 2), (true, 0)] {
        let serve = format!(
            "serve: {{on: n1, repository: 'https://git.example.org/home.git', commands: {commands}}}"
        );
        let ran =
            check_with(&format!("stacks: {{web: {{files: [web.yml]}}}}\n{serve}"), &[("web.yml", stack)]);
        assert_eq!(ran.code, code, "{}", ran.stderr);
        assert_eq!(ran.stderr.contains("set `serve.commands: true`"), !commands);
    }
}
