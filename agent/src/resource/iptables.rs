//! Which program `iptables` runs. The engine writes its rules with this program, and the kernel has to support it.

use std::collections::BTreeMap;
use std::fs;

use serde::{Deserialize, Serialize};

use super::Effect;
use super::daemon::engine::{self, UNIT};
use crate::host::{Fault, Host, Support, engine_data, processes};
use crate::resource::{Description, Kind, Problem, Progress, Remainder};

/// The programs that `iptables` and `ip6tables` run, as update-alternatives(1) selects them.
pub enum Iptables {}

/// The variants of iptables.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Backend {
    /// iptables-nft, which uses nftables.
    Nft,
    /// iptables-legacy, which uses the kernel's older tables.
    Legacy,
}

impl Backend {
    /// Both variants.
    pub const ALL: [Self; 2] = [Self::Nft, Self::Legacy];

    /// The name of the program.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Nft => "iptables-nft",
            Self::Legacy => "iptables-legacy",
        }
    }

    /// The name of this variant of `iptables` or `ip6tables`.
    fn of(self, program: &str) -> String {
        self.name().replacen("iptables", program, 1)
    }

    /// The other variant.
    pub const fn other(self) -> Self {
        match self {
            Self::Nft => Self::Legacy,
            Self::Legacy => Self::Nft,
        }
    }

    /// The kernel options that this variant needs, without `CONFIG_`.
    pub const fn options(self) -> [&'static str; 2] {
        match self {
            Self::Nft => ["NF_TABLES", "NFT_COMPAT"],
            Self::Legacy => ["IP_NF_FILTER", "IP_NF_NAT"],
        }
    }
}

/// Which variants the kernel supports.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Desired {
    /// Variants for which the kernel has all options.
    pub works: Vec<Backend>,
    /// Variants for which the kernel certainly lacks an option.
    pub fails: Vec<Backend>,
}

impl Desired {
    /// Reads the supported variants from the kernel's options. Both lists are empty if the kernel's configuration
    /// cannot be read.
    pub fn of(options: &BTreeMap<String, Support>) -> Self {
        let support = |option: &str| options.get(option).copied().unwrap_or(Support::Unknown);
        let has = |option: &&str| matches!(support(option), Support::BuiltIn | Support::Module);
        let lacks = |option: &&str| matches!(support(option), Support::Missing | Support::ModuleMissing);
        let all = Backend::ALL.into_iter();
        Self {
            works: all.clone().filter(|backend| backend.options().iter().all(has)).collect(),
            fails: all.filter(|backend| backend.options().iter().any(lacks)).collect(),
        }
    }
}

/// The variant that somebody chose for a program. None if the distribution decides.
type Choice = Option<Backend>;

/// The state of `iptables` or `ip6tables`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Program {
    /// The variant that the program runs. None if it is not installed.
    pub backend: Option<Backend>,
    /// Whether somebody chose this variant, so that upgrades do not change it.
    pub chosen: bool,
}

impl Program {
    fn choice(self) -> Choice {
        self.backend.filter(|_| self.chosen)
    }
}

/// The observed state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observed {
    /// `iptables`.
    pub iptables: Program,
    /// `ip6tables`.
    pub ip6tables: Program,
    /// Whether an engine runs. Its rules are in the tables of these programs.
    pub running: bool,
    /// Whether one of these programs was changed after the engine started. The engine's rules may then be in tables
    /// that no program uses.
    #[serde(default)]
    pub stale: bool,
}

/// A change of the chosen variant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// What was chosen before. None if the distribution decided.
    pub before: Choice,
    /// What is chosen afterwards. None if the distribution decides.
    pub after: Choice,
    /// The choice for `ip6tables` before and afterwards, if it differs from that for `iptables`.
    pub ip6tables: Option<(Choice, Choice)>,
    /// Whether a running engine is restarted.
    pub restart: bool,
}

impl Change {
    /// Each program, with its choice before and afterwards.
    fn programs(&self) -> [(&'static str, Choice, Choice); 2] {
        let (before, after) = self.ip6tables.unwrap_or((self.before, self.after));
        [("ip6tables", before, after), ("iptables", self.before, self.after)]
    }

    /// Whether this is more than a restart of the engine.
    fn changes_choice(&self) -> bool {
        self.programs().iter().any(|(_, before, after)| before != after)
    }
}

impl Kind for Iptables {
    type Key = ();
    type Desired = Desired;
    type Observed = Observed;
    type Change = Change;
    type Receipt = Change;

    fn key(_: &Desired) {}

    fn observe_one((): &(), host: &Host) -> Result<Observed, Fault> {
        let engine = processes::find(host);
        let stale = |program| {
            engine.as_ref().map_or(Ok(false), |engine| engine::is_stale(host, link(program), engine))
        };
        Ok(Observed {
            iptables: look("iptables", host)?,
            ip6tables: look("ip6tables", host)?,
            running: engine.is_some(),
            stale: stale("iptables")? || stale("ip6tables")?,
        })
    }

    fn diff(desired: &Desired, observed: &Observed) -> Result<Option<Change>, Problem> {
        let wanted = desired.works.iter().copied().find(|works| desired.fails.contains(&works.other()));
        let Some(wanted) = wanted else { return Ok(None) };
        let programs = [observed.iptables, observed.ip6tables];
        // A program that is not installed yet will run the distribution's default, iptables-nft.
        let fails = programs.iter().any(|program| program.backend.unwrap_or(Backend::Nft) != wanted);
        // The variant was changed, but the run ended before the engine had restarted.
        let unknown_to_engine =
            observed.stale && programs.iter().all(|program| program.choice() == Some(wanted));
        if !fails && !unknown_to_engine {
            return Ok(None);
        }
        let (before, before6) = (observed.iptables.choice(), observed.ip6tables.choice());
        Ok(Some(Change {
            before,
            after: Some(wanted),
            ip6tables: (before6 != before).then_some((before6, Some(wanted))),
            restart: observed.running,
        }))
    }

    fn apply(change: &Change, host: &Host, progress: &mut dyn FnMut(Progress)) -> Result<Change, Fault> {
        // The engine of a swarm member is restarted only if the plan says so, because only the plan has checked that
        // the swarm can do without this node. An engine without a swarm has just been installed, and is not needed
        // yet.
        let running = processes::find(host).is_some();
        if running && !change.restart && engine_data::has_swarm_state(host) {
            let cause = "it was started since the plan was made, so iptables is left as it is";
            return Err(Fault::new(UNIT, cause).help("run the same command again"));
        }
        let programs = change.programs();
        programs.iter().try_for_each(|(program, _, after)| choose(program, *after, host)).inspect_err(
            |_| {
                // Errors do not matter here: a program that cannot be changed back was not changed.
                let _ = programs.iter().try_for_each(|(program, before, _)| choose(program, *before, host));
            },
        )?;
        if running || change.restart {
            progress(Progress::text("restarting docker"));
            engine::restart(host)?;
        }
        Ok(change.clone())
    }

    fn undo(receipt: &Change) -> Option<Change> {
        receipt.changes_choice().then(|| Change {
            before: receipt.after,
            after: receipt.before,
            ip6tables: receipt.ip6tables.map(|(before, after)| (after, before)),
            restart: receipt.restart,
        })
    }

    fn key_of(_: &Change) -> Option<()> {
        Some(())
    }

    fn rest(change: &Change, observed: &Observed) -> Remainder<Change> {
        let now = [observed.ip6tables, observed.iptables].map(Program::choice);
        let each = || change.programs().into_iter().zip(now);
        let foreign = each().find(|((_, before, after), now)| now != before && now != after);
        if let Some(((program, ..), now)) = foreign {
            let now = now.map_or("the default", Backend::name);
            return Remainder::foreign(format!("{program} was set to {now} since"));
        }
        let done = each().all(|((_, _, after), now)| now == after);
        let left = !done || observed.stale;
        Remainder::of(left.then(|| Change { restart: observed.running, ..change.clone() }))
    }

    fn describe(change: &Change) -> Description {
        let title = match change.after {
            _ if !change.changes_choice() => {
                "restart docker: its rules may be in the tables of another iptables".to_owned()
            }
            Some(backend) => format!("switch iptables to {}, which the kernel supports", backend.name()),
            None => "switch iptables back to the distribution's default".to_owned(),
        };
        Description { effect: Effect::restart_if(change.restart), ..Description::line(title) }
    }
}

/// The link that decides what a program runs.
fn link(program: &str) -> String {
    format!("/etc/alternatives/{program}")
}

fn look(program: &str, host: &Host) -> Result<Program, Fault> {
    let link = fs::read_link(host.path(link(program))).ok();
    let link = link.map(|link| link.to_string_lossy().into_owned()).unwrap_or_default();
    let is = |backend: &Backend| link.ends_with(&backend.of(program));
    // The first line of this file is `manual` if somebody chose the variant.
    let state = host.read_text(format!("/var/lib/dpkg/alternatives/{program}"))?.unwrap_or_default();
    Ok(Program { backend: Backend::ALL.into_iter().find(is), chosen: state.lines().next() == Some("manual") })
}

fn choose(program: &str, choice: Choice, host: &Host) -> Result<(), Fault> {
    let path = choice.map(|backend| format!("/usr/sbin/{}", backend.of(program)));
    let args = [if path.is_some() { "--set" } else { "--auto" }, program];
    host.command("update-alternatives").args(args).args(path).run()?.expect_success(program).map(drop)
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};
    use std::os::unix::net::UnixListener;

    use super::*;
    use crate::host::tests::program;

    #[test]
    fn a_kernel_goes_with_what_it_has_all_options_for() {
        use Backend::{Legacy, Nft};
        let of = |built_in: &[&str], missing: &[&str]| {
            let each = |names: &[&str], support| {
                names.iter().map(|name| ((*name).to_owned(), support)).collect::<Vec<_>>()
            };
            let options = [each(built_in, Support::BuiltIn), each(missing, Support::Missing)].concat();
            let Desired { works, fails } = Desired::of(&options.into_iter().collect());
            (works, fails)
        };
        let all = ["NF_TABLES", "NFT_COMPAT", "IP_NF_FILTER", "IP_NF_NAT"];
        assert_eq!(of(&all, &[]), (vec![Nft, Legacy], vec![]));
        assert_eq!(of(&all[..2], &all[2..]), (vec![Nft], vec![Legacy]));
        assert_eq!(of(&all[..3], &all[3..]), (vec![Nft], vec![Legacy]));
        assert_eq!(of(&[], &all), (vec![], vec![Nft, Legacy]));
        assert_eq!(of(&[], &[]), (vec![], vec![]), "what is not known is neither");
        assert_eq!(of(&all[..1], &[]), (vec![], vec![]));
    }

    /// A host with a script in place of update-alternatives. It sets links as the real program does, and records its
    /// calls in `/done`.
    fn host() -> (tempfile::TempDir, Host) {
        let root = tempfile::tempdir().unwrap();
        let host = Host::at(root.path());
        let script = "mkdir -p etc/alternatives var/lib/dpkg/alternatives\n\
                      case $1 in --set) to=$3 mode=manual ;; --auto) to=/usr/sbin/$2-nft mode=auto ;; *) exit 2 ;; esac\n\
                      ln -sfn $to etc/alternatives/$2; echo $mode >var/lib/dpkg/alternatives/$2; echo $2 >>done";
        program(&host, "update-alternatives", script);
        (root, host)
    }

    /// Adds a systemd, and an engine that runs and answers. The engine has run since 2001, and after a restart since
    /// 2128.
    fn with_engine(host: &Host) {
        let stat = |ticks: u64| format!("77 (dockerd) S{} {ticks} 0", " 0".repeat(18));
        let script = format!(
            "case $1 in\n\
             show) echo LoadState=loaded; echo ActiveState=active ;;\n\
             restart) echo '{}' >proc/77/stat; echo restart >>done ;;\n\
             esac",
            stat(400_000_000_000)
        );
        program(host, "systemctl", &script);
        fs::create_dir_all(host.path("/run/systemd/system")).unwrap();
        host.write_system_file("/run/docker.pid", "77").unwrap();
        for (path, text) in [("comm", "dockerd\n"), ("stat", &stat(1)), ("../stat", "btime 1000000000\n")] {
            host.write_system_file(format!("/proc/77/{path}"), text).unwrap();
        }
        let listener = UnixListener::bind(host.path("/run/docker.sock")).unwrap();
        std::thread::spawn(move || {
            for mut stream in listener.incoming().map_while(Result::ok) {
                let _ = stream.read(&mut [0; 256]);
                let _ = stream.write_all(b"HTTP/1.0 200 OK\r\n\r\n");
            }
        });
    }

    fn now(host: &Host) -> Observed {
        Iptables::observe(&[()], host).unwrap().remove(0)
    }

    fn both(backend: Backend, chosen: bool, running: bool) -> Observed {
        let program = Program { backend: Some(backend), chosen };
        Observed { iptables: program, ip6tables: program, running, stale: false }
    }

    fn legacy_only() -> Desired {
        Desired { works: vec![Backend::Legacy], fails: vec![Backend::Nft] }
    }

    fn apply(change: &Change, host: &Host) -> Result<Change, Fault> {
        Iptables::apply(change, host, &mut |_| ())
    }

    #[test]
    fn both_programs_are_changed_and_left_to_the_distribution_again() {
        let (_root, host) = host();
        assert_eq!(now(&host), Observed::default());
        let change = Iptables::diff(&legacy_only(), &now(&host)).unwrap().unwrap();
        let receipt = apply(&change, &host).unwrap();
        assert_eq!(now(&host), both(Backend::Legacy, true, false));
        let link = fs::read_link(host.path("/etc/alternatives/ip6tables")).unwrap();
        assert_eq!(link.to_str(), Some("/usr/sbin/ip6tables-legacy"));
        assert_eq!(Iptables::diff(&legacy_only(), &now(&host)), Ok(None));
        assert_eq!(Iptables::rest(&change, &now(&host)), Remainder::of(None));
        let undo = Iptables::undo(&receipt).unwrap();
        assert_eq!(Iptables::rest(&undo, &now(&host)), Remainder::of(Some(undo.clone())));
        apply(&undo, &host).unwrap();
        assert_eq!(now(&host), both(Backend::Nft, false, false));
        program(&host, "update-alternatives", "echo 'error: no alternatives for iptables' >&2; exit 2");
        let fault = apply(&change, &host).unwrap_err();
        assert!(fault.cause.contains("no alternatives"), "{fault}");
        // Somebody has chosen another variant since.
        let mut theirs = both(Backend::Nft, true, false);
        assert_eq!(Iptables::rest(&undo, &theirs).foreign, ["ip6tables was set to iptables-nft since"]);
        theirs.ip6tables = now(&host).ip6tables;
        assert_eq!(Iptables::rest(&undo, &theirs).foreign, ["iptables was set to iptables-nft since"]);
    }

    #[test]
    fn ip6tables_alone_is_changed_and_put_back_as_it_was() {
        let (_root, host) = host();
        choose("iptables", Some(Backend::Legacy), &host).unwrap();
        choose("ip6tables", None, &host).unwrap();
        let before = now(&host);
        let change = Iptables::diff(&legacy_only(), &before).unwrap().unwrap();
        assert_eq!(change.ip6tables, Some((None, Some(Backend::Legacy))));
        let receipt = apply(&change, &host).unwrap();
        assert_eq!(
            (now(&host), Iptables::diff(&legacy_only(), &now(&host))),
            (both(Backend::Legacy, true, false), Ok(None))
        );
        apply(&Iptables::undo(&receipt).unwrap(), &host).unwrap();
        assert_eq!(now(&host), before);
        // Older journals have no entry for ip6tables.
        let old = r#"{"before": null, "after": "legacy", "restart": false}"#;
        let old: Change = serde_json::from_str(old).unwrap();
        assert_eq!(
            old.programs().map(|(_, before, after)| (before, after)),
            [(None, Some(Backend::Legacy)); 2]
        );
    }

    #[test]
    fn wherever_it_is_killed_the_next_run_restarts_the_engine_once() {
        let done = ["ip6tables", "iptables", "restart"];
        for killed_after in 0..=done.len() {
            let (_root, host) = host();
            with_engine(&host);
            let plan = || Iptables::diff(&legacy_only(), &now(&host)).unwrap();
            let change = plan().unwrap();
            for step in &done[..killed_after] {
                match *step {
                    "restart" => engine::restart(&host).unwrap(),
                    program => choose(program, Some(Backend::Legacy), &host).unwrap(),
                }
            }
            let whole = killed_after == done.len();
            assert_eq!(
                (plan().is_some(), Iptables::rest(&change, &now(&host)).change.is_some()),
                (!whole, !whole)
            );
            let Some(next) = plan() else { continue };
            // If only the restart is left, there is nothing to restore.
            assert_eq!((next.restart, Iptables::undo(&next).is_some()), (true, killed_after < 2));
            assert_eq!(Iptables::describe(&next).title.starts_with("restart docker"), killed_after == 2);
            apply(&next, &host).unwrap();
            assert_eq!((now(&host), plan()), (both(Backend::Legacy, true, true), None));
            let made = host.read_text("/done").unwrap().unwrap();
            assert_eq!(made.lines().filter(|line| *line == "restart").count(), 1, "{made}");
            assert!(made.ends_with("restart\n"), "one restart takes along what depends on it: {made}");
        }
        // If no variant was chosen, or the kernel supports both, nothing is restarted.
        let stale = |chosen| Observed { stale: true, ..both(Backend::Legacy, chosen, true) };
        let either = Desired { works: Backend::ALL.to_vec(), fails: Vec::new() };
        assert_eq!(Iptables::diff(&legacy_only(), &stale(false)), Ok(None));
        assert_eq!(Iptables::diff(&either, &stale(true)), Ok(None));
    }

    #[test]
    fn an_engine_that_was_started_since_is_restarted_only_outside_a_swarm() {
        for swarm in [false, true] {
            let (_root, host) = host();
            let change = Iptables::diff(&legacy_only(), &now(&host)).unwrap().unwrap();
            assert!(!change.restart);
            with_engine(&host);
            if swarm {
                host.write_system_file("/var/lib/docker/swarm/docker-state.json", "{}").unwrap();
            }
            let applied = apply(&change, &host);
            if !swarm {
                applied.unwrap();
                assert_eq!(now(&host), both(Backend::Legacy, true, true), "a bare host's first run");
                // The undo says that it restarts the engine, although the first run did not restart it.
                let undo = Iptables::undo(&change).unwrap();
                assert!(Iptables::rest(&undo, &now(&host)).change.unwrap().restart);
                continue;
            }
            let fault = applied.unwrap_err();
            assert!(fault.cause.contains("started since"), "{fault}");
            assert_eq!(host.read_text("/done").unwrap(), None, "nothing is touched");
            apply(&Iptables::diff(&legacy_only(), &now(&host)).unwrap().unwrap(), &host).unwrap();
            assert_eq!(now(&host), both(Backend::Legacy, true, true), "the next plan says so");
        }
    }

    #[test]
    fn what_fails_half_way_is_taken_back_and_the_engine_runs_on() {
        let (_root, host) = host();
        with_engine(&host);
        let change = Iptables::diff(&legacy_only(), &now(&host)).unwrap().unwrap();
        let script = "mkdir -p etc/alternatives; [ \"$1 $2\" != '--set iptables' ] || { echo no such file >&2; exit 2; }\n\
                      ln -sfn ${3:-/usr/sbin/$2-nft} etc/alternatives/$2";
        program(&host, "update-alternatives", script);
        let fault = apply(&change, &host).unwrap_err();
        assert!(fault.cause.contains("no such file"), "{fault}");
        assert_eq!(Observed { stale: false, ..now(&host) }, both(Backend::Nft, false, true));
        assert_eq!(host.read_text("/done").unwrap(), None, "its rules are where they were");
    }
}
