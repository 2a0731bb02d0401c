//! Made-up results of looks at a cluster of five nodes.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use skep_agent::host::Fault;
use skep_docker::{Availability, MemberState, Reachability};
use skep_inventory::model::{NodeName, Role};
use skep_plan::cluster::Finding;
use skep_plan::cluster::health::{Health, Missing, NodeHealth, NodeRef};
use skep_plan::cluster::quorum::Managers;
use skep_stack::health::{Condition, ServiceHealth};
use skep_view::report::{Overview, Status};
use skep_watch::details::{
    DatedProblem, Deployment, NodeDetails, Point, ServiceDetails, TaskDetails, VOLUME_BACKUP, Watcher,
    WatcherNote,
};
use skep_watch::usage::{Disk, NodeUsage, Portion};
use skep_watch::{Problem, ProblemKind, Subject};

/// Markup, quotes, an escape sequence and a mark of writing direction.
pub(crate) const MARKUP: &str = "\"'><img src=x onerror=window.isOwned=1></script>\u{1b}[31m\u{202e}`<u>`";

/// The name of a service, its image, the nodes of its tasks, and its address.
const SERVICES: [(&str, &str, &[usize], &str); 7] = [
    ("cloud_app", "nextcloud:31-apache", &[4], "https://cloud.home.example"),
    ("cloud_db", "postgres:17", &[5], ""),
    ("dns_pihole", "pihole/pihole:2026.11", &[1, 2], "192.0.2.1:53/udp"),
    ("media_jellyfin", "jellyfin/jellyfin:10.11", &[5], "http://192.0.2.1:8096"),
    ("web_app", "registry.home.example/web/app:2.4", &[3, 4, 5], "https://www.home.example"),
    ("web_cache", "valkey/valkey:8", &[4], ""),
    ("web_proxy", "traefik:3.6", &[1, 2, 3], ""),
];

pub(crate) fn ago(minutes: i64) -> Timestamp {
    Timestamp::now() - SignedDuration::from_mins(minutes)
}

pub(crate) fn name(number: usize) -> NodeName {
    NodeName(format!("n{number}"))
}

fn by_node<T>(value: fn(usize) -> T) -> BTreeMap<NodeName, T> {
    (1..=5).map(|number| (name(number), value(number))).collect()
}

fn member(number: usize) -> NodeHealth {
    NodeHealth {
        name: Some(name(number)),
        node_id: format!("id{number}"),
        hostname: format!("host{number}"),
        role: if number <= 3 { Role::Manager } else { Role::Worker },
        availability: Availability::Active,
        state: MemberState::Ready,
        addr: format!("192.0.2.{number}"),
        leader: number == 1,
        reachability: (number <= 3).then_some(Reachability::Reachable),
        labels: BTreeMap::new(),
        engine_version: "28.5.2".into(),
        architecture: if number == 5 { "x86_64" } else { "aarch64" }.into(),
    }
}

fn usage(number: usize) -> NodeUsage {
    let number = number as u64;
    let portion = |percent, total: u64| Portion { used: total / 100 * percent, total };
    let disk =
        Disk { path: "/".into(), bytes: portion(20 + 9 * number, 58 << 30), inodes: portion(9, 1 << 20) };
    let (memory, processor) = (portion(22 + 8 * number, 3800 << 20), Some(3 * number as u8));
    NodeUsage { memory, disks: vec![disk], processor, heat: Some(44 + 2 * number), under_voltage: false }
}

fn details(number: usize) -> NodeDetails {
    let task = |(service, image, nodes, _): (&str, &str, &[usize], &str)| {
        let slot = nodes.iter().position(|node| *node == number)? + 1;
        let (memory, processor) = (Some((image.len() as u64 * 9) << 20), Some(slot as u32));
        let name = format!("{service}.{slot}");
        Some(TaskDetails { name, state: "running".into(), memory, is_uncounted: false, processor })
    };
    let point = |step: usize| Point {
        at: ago(5 * (288 - step as i64)),
        memory: (16 + 8 * number + step % 97 / 16) as u8,
        processor: (2 * number + step * step * number % 7 + usize::from(step / 9 == 5 + number) * 60) as u8,
    };
    let history = (0..=288).filter(|step| number != 2 || !(150..170).contains(step)).map(point).collect();
    let certificate = Some(ago(-1440 * (60 + number as i64)));
    NodeDetails { tasks: SERVICES.into_iter().filter_map(task).collect(), history, certificate }
}

fn status() -> Status {
    let health = Health {
        name: "home".into(),
        cluster: Some("id".into()),
        leader: Some(NodeRef { name: Some(name(1)), node_id: "id1".into(), hostname: "host1".into() }),
        managers: Managers { total: 3, reachable: 3 },
        quorum: 2,
        tolerance: 1,
        nodes: (1..=5).map(member).collect(),
        missing: Vec::new(),
    };
    let mut status = Status { usage: by_node(usage), ..Status::new(health, BTreeMap::new(), Vec::new()) };
    for (service, _, nodes, address) in SERVICES {
        status.services.push(ServiceHealth {
            service: service.into(),
            stack: service.split('_').next().map(str::to_owned),
            condition: Condition::Running,
            running: nodes.len(),
            wanted: nodes.len(),
            reason: String::new(),
        });
        status.addresses.extend((!address.is_empty()).then(|| (service.into(), vec![address.into()])));
    }
    status
}

fn deployment(minutes: i64, service: &str, result: &'static str, differences: &[&str]) -> Deployment {
    Deployment {
        at: ago(minutes),
        service: service.into(),
        commit: Some(format!("{:x}", minutes * 0x9e37_79b9_7f4a)),
        condition: if result == "rolled back" { Condition::Failed } else { Condition::Running },
        result,
        differences: differences.iter().map(|&line| line.into()).collect(),
    }
}

pub(crate) fn well() -> Overview {
    let service = |(service, image, ..): (&str, &str, &[usize], &str)| {
        let newer_image = (service == "cloud_db").then(|| "sha256:4f2a".into());
        (service.into(), ServiceDetails { image: image.into(), newer_image, standby: None })
    };
    let note = |name, minutes, text: &str| WatcherNote {
        name,
        at: Some(ago(minutes)),
        text: text.into(),
        is_well: true,
    };
    let changes = ["image app:2.3 → app:2.4", "environment DB_URL", "replicas 2 → 3", "config web_settings"];
    Overview {
        at: Timestamp::now(),
        status: status(),
        outdated: None,
        problems: Vec::new(),
        nodes: by_node(details),
        services: SERVICES.map(service).into(),
        deployments: vec![
            deployment(42, "web_app", "updated", &changes),
            deployment(
                1500,
                "cloud_app",
                "rolled back",
                &["image nextcloud:31-apache → nextcloud:32-apache"],
            ),
            deployment(9000, "media_jellyfin", "created", &[]),
        ],
        backup: Some(ago(3000)),
        watcher: Watcher {
            node: Some(name(1)),
            notes: vec![
                note("last message", 310, "n4 is up again"),
                note("heartbeat", 2, ""),
                note(VOLUME_BACKUP, 400, "cloud_files on n4"),
                note(VOLUME_BACKUP, 12, "cloud_db on n5"),
            ],
        },
    }
}

fn problem(minutes: i64, kind: ProblemKind, subject: Subject, finding: Finding) -> DatedProblem {
    DatedProblem { problem: Problem { kind, subject, finding }, since: ago(minutes), ended: None }
}

/// A manager is down, a service crashes, a disk fills up, and an earlier problem has ended.
pub(crate) fn troubled() -> Overview {
    let mut overview = well();
    let status = &mut overview.status;
    (status.health.managers.reachable, status.health.tolerance) = (2, 0);
    status.health.nodes[2].state = MemberState::Down;
    status.usage.remove(&name(3));
    status.unreachable.insert(name(3), Fault::new("192.0.2.3", "no route to host"));
    status.usage.get_mut(&name(5)).unwrap().disks[0].bytes.used = 53 << 30;
    status.usage.get_mut(&name(2)).unwrap().under_voltage = true;
    let (app, starting) = (&mut status.services[0], "preparing".to_owned());
    (app.condition, app.running, app.reason) = (Condition::Failed, 0, "non-zero exit (1)".into());
    let stack = app.stack.as_deref().unwrap();
    let help = format!("see `skep stack ps {stack}` and `skep stack logs {}`", app.service);
    let crash = Finding::of_service(&app.service, app.summary(), help);
    let web = &mut status.services[4];
    (web.condition, web.running, web.reason) = (Condition::Starting, 2, starting.clone());
    overview.nodes.get_mut(&name(3)).unwrap().tasks.clear();
    let tasks = &mut overview.nodes.get_mut(&name(2)).unwrap().tasks;
    tasks.push(TaskDetails { name: "web_app.1".into(), state: starting, ..TaskDetails::default() });
    tasks.iter_mut().for_each(|task| (task.memory, task.is_uncounted) = (None, true));

    let down = Finding::of(
        &name(3),
        "n3 is down: no route to host",
        "check its power and cable, then run `skep up`",
    );
    let disk =
        Finding::warning_of(&name(5), "the disk / of n5 is 92 % full", "`skep audit` shows what fills it");
    let ended = Finding::warning("the kernel of n4 has killed a process for lack of memory");
    let ended = problem(50, ProblemKind::OutOfMemory, Subject::Node(name(4)), ended);
    overview.problems = vec![
        problem(12, ProblemKind::NodeDown, Subject::Node(name(3)), down),
        problem(4, ProblemKind::NoTask, Subject::Service("cloud_app".into()), crash),
        problem(190, ProblemKind::DiskNearlyFull, Subject::Node(name(5)), disk),
        DatedProblem { ended: Some(ago(38)), ..ended },
    ];
    overview
}

/// Every text that comes from elsewhere has markup, a secret, and a word that is wider than any screen.
pub(crate) fn marked_up() -> Overview {
    let mut overview = troubled();
    let text = || format!("{MARKUP} password=hunter2 {}", "w".repeat(150));
    let (status, stranger) = (&mut overview.status, NodeName(text()));
    status.health.name = text();
    let [node_id, hostname, addr, architecture] = [(); 4].map(|()| text());
    let node = NodeHealth { name: None, node_id, hostname, addr, architecture, ..member(6) };
    status.health.nodes.push(node);
    status.health.missing.push(Missing { name: name(7), why: text() });
    status.unreachable.insert(name(7), Fault::new(text(), text()));
    status.usage.insert(stranger.clone(), usage(1));
    status.usage.get_mut(&stranger).unwrap().disks[0].path = text().into();
    let service =
        ServiceHealth { service: text(), stack: Some(text()), reason: text(), ..status.services[0].clone() };
    status.services.push(service);
    let addresses = [
        "javascript:window.isOwned=1//http://".into(),
        "data:text/html,x".into(),
        format!("http://{}", text()),
    ];
    status.addresses.insert(text(), addresses.into());
    overview
        .services
        .insert(text(), ServiceDetails { standby: Some(text()), image: text(), newer_image: Some(text()) });
    let tasks = vec![TaskDetails { name: text(), state: text(), ..TaskDetails::default() }];
    overview.nodes.insert(stranger.clone(), NodeDetails { tasks, certificate: Some(ago(-90)), ..details(1) });
    overview
        .deployments
        .push(Deployment { commit: Some(text()), ..deployment(9999, &text(), "updated", &[&text()]) });
    let finding = Finding::of(&stranger, text(), text()).seen(text(), text());
    overview.problems.push(problem(1, ProblemKind::Differs, Subject::Service(text()), finding));
    overview.watcher.notes.push(WatcherNote { name: "last commit", at: None, text: text(), is_well: false });
    overview
}
