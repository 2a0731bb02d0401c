//! Follows the advice that skep prints, as a user would: by the letter.

use std::collections::BTreeSet;
use std::thread;
use std::time::{Duration, Instant};

use crate::support::{Bench, Run};

/// The programs whose commands fix something. Others in a help, such as `du`, only show more.
const PROGRAMS: [&str; 6] = ["skep ", "docker ", "systemctl ", "iptables ", "apt-get ", "mount "];

/// How long a fault may outlast its fix.
const LIMIT: Duration = Duration::from_secs(90);

/// Runs skep, which must report `fault`. Then runs the commands of its `help:`, or else of `next:`. Asserts that the first
/// command no longer reports the fault, that all services run that ran before, and that no file of a volume is gone.
/// Returns the last run of skep that the advice has led to.
#[track_caller]
pub(crate) fn follow(bench: &Bench, arguments: &[&str], fault: &str) -> Run {
    follow_with(bench, &|arguments| bench.skep(arguments), arguments, fault)
}

/// The same, for a test that has its own way to start skep.
#[track_caller]
pub(crate) fn follow_with(
    bench: &Bench,
    skep: &dyn Fn(&[&str]) -> Run,
    arguments: &[&str],
    fault: &str,
) -> Run {
    let text = |run: &Run| format!("{}\n{}", run.stdout, run.stderr);
    let printed = text(&skep(arguments));
    let report = report(&printed, fault).unwrap_or_else(|| panic!("{fault:?} is not in:\n{printed}"));
    let commands = Some(commands(&report)).filter(|all| !all.is_empty()).unwrap_or_else(|| next(&printed));
    assert!(!commands.is_empty(), "no command helps:\n{printed}");
    let (services, files) = (running_services(bench), files(bench));
    let mut advised = None;
    for command in &commands {
        let mut words: Vec<_> = command.split(' ').collect();
        match words[..] {
            ["skep", "-i", ..] => drop(words.drain(..3)),
            ["skep", ..] => drop(words.remove(0)),
            [option, ..] if option.starts_with("--") => drop(words.splice(..0, arguments.iter().copied())),
            _ => {
                bench.on(&place(bench, &report), command);
                continue;
            }
        }
        words.extend((!words.contains(&"--yes")).then_some("--yes"));
        advised = Some(skep(&words));
    }
    let deadline = Instant::now() + LIMIT;
    loop {
        let again = skep(arguments);
        let (is_gone, running) = (!text(&again).contains(fault), running_services(bench));
        if is_gone && services.is_subset(&running) {
            let lost: Vec<_> = files.difference(&self::files(bench)).cloned().collect();
            assert!(lost.is_empty(), "{commands:?} have cost {lost:?}");
            return advised.unwrap_or(again);
        }
        assert!(
            Instant::now() < deadline,
            "after {commands:?}, {running:?} of {services:?} run: {advised:?}\n{}",
            text(&again)
        );
        thread::sleep(Duration::from_secs(2));
    }
}

/// Each line that fits, with the indented lines below it.
pub(crate) fn reports(printed: &str, fits: impl Fn(&str) -> bool) -> Vec<String> {
    let lines: Vec<_> = printed.lines().collect();
    let report = |at: usize| {
        let below = lines[at + 1..].iter().take_while(|line| line.starts_with("  "));
        below.fold(lines[at].to_owned(), |all, line| all + "\n" + line)
    };
    (0..lines.len()).filter(|at| fits(lines[*at])).map(report).collect()
}

/// Lines of progress name the fault too, but have no help.
fn report(printed: &str, fault: &str) -> Option<String> {
    reports(printed, |line| line.contains(fault)).into_iter().min_by_key(|report| !report.contains("help:"))
}

/// The first command or option of a help, and those that it names after "then".
pub(crate) fn commands(report: &str) -> Vec<String> {
    let parts: Vec<_> = report.split_once("help:").map_or("", |(_, help)| help).split('`').collect();
    let is_command =
        |code: &str| code.starts_with("--") || PROGRAMS.iter().any(|start| code.starts_with(start));
    let named = parts.as_chunks::<2>().0.iter().filter(|pair| is_command(pair[1])).enumerate();
    named
        .take_while(|(place, pair)| *place == 0 || pair[0].contains("then"))
        .map(|(_, pair)| pair[1].to_owned())
        .collect()
}

pub(crate) fn next(printed: &str) -> Vec<String> {
    let lines = printed.lines().skip_while(|line| *line != "next:").skip(1);
    let steps = lines.map_while(|line| line.strip_prefix("  "));
    steps.map(|step| step.split('`').nth(1).unwrap_or(step).to_owned()).collect()
}

/// Where a command runs: on a manager if the report says so, else on the first node that it names.
fn place(bench: &Bench, report: &str) -> String {
    let is_node = |word: &&str| bench.lab().nodes().iter().any(|node| node.name == *word);
    let named =
        report.split(|c: char| !c.is_alphanumeric()).find(is_node).filter(|_| !report.contains("a manager"));
    let manager = || on_all(bench, "docker node ls -q").into_iter().next().expect("a manager").0;
    named.map_or_else(manager, str::to_owned)
}

/// What a script prints on each node that is on, if it succeeds. Asking a stopped engine would start it.
fn on_all(bench: &Bench, script: &str) -> Vec<(String, String)> {
    let script = format!("systemctl is-active --quiet docker && timeout 5 {script}");
    let ask = |node: &skep_lab::NodeStatus| Some((node.name.clone(), bench.try_on(&node.name, &script)?));
    bench.lab().nodes().iter().filter_map(ask).collect()
}

fn running_services(bench: &Bench) -> BTreeSet<String> {
    let runs = |line: &str| {
        let mut words = line.split([' ', '/']);
        let (name, running, wanted) = (words.next()?, words.next()?, words.next()?);
        (running == wanted && running != "0").then(|| name.to_owned())
    };
    let lists = on_all(bench, "docker service ls --format '{{.Name}} {{.Replicas}}'");
    lists.iter().flat_map(|(_, list)| list.lines()).filter_map(runs).collect()
}

/// The files of all volumes with the sums of their content, on whichever node they are.
fn files(bench: &Bench) -> BTreeSet<String> {
    let lists = on_all(bench, "find /var/lib/docker/volumes -path '*/_data/*' -type f -exec cksum {} +");
    lists.iter().flat_map(|(_, list)| list.lines()).map(str::to_owned).collect()
}
