//! A lab of its own for each test, and skep run against it as a user would.

use std::fs;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use serde_json::Value;
use skep_lab::{self as lab, Arch, Lab, LabError, Spec};
use tempfile::TempDir;

/// Labs of tests are named after the test process, so that those of a killed one can be told.
const PREFIX: &str = "test-";

/// The release of the nodes, unless a test has a reason for another: Debian 13, which most boards run.
const USUAL: &str = "trixie";

/// Debian 12, with engine 20.10 and restic 0.14.
pub(crate) const OLDER: &str = "bookworm";

/// Debian's next release.
pub(crate) const NEWEST: &str = "forky";

/// A test, by name.
pub(crate) type Test = (&'static str, fn());

/// Labs whose test process is gone: it was killed, and could not remove them.
pub(crate) fn remove_leftovers() {
    for lab in lab::list().unwrap_or_default() {
        let owner = lab.name().strip_prefix(PREFIX).and_then(|rest| rest.split('-').next());
        let gone = owner.is_some_and(|pid| !Path::new("/proc").join(pid).exists());
        if gone {
            lab.down().expect("a lab that was left behind goes down");
        }
    }
}

/// A lab, a folder for the controller's state, and an inventory to write to.
pub(crate) struct Bench {
    lab: Option<Lab>,
    folder: TempDir,
}

impl Bench {
    /// Bare nodes, as freshly flashed.
    pub(crate) fn bare(test: &str, nodes: usize) -> Self {
        Self::boot(test, nodes, Vec::new(), false)
    }

    /// Nodes with Docker installed, in no swarm.
    pub(crate) fn with_engine(test: &str, nodes: usize) -> Self {
        Self::boot(test, nodes, Vec::new(), true)
    }

    /// Nodes with Docker, Python, and a registry that is not started.
    pub(crate) fn with_registry(test: &str, nodes: usize, release: Option<&str>) -> Self {
        Self::up(test, with_registry(nodes, release))
    }

    /// Nodes, then machines, with or without Docker.
    pub(crate) fn boot(test: &str, nodes: usize, machines: Vec<Arch>, engine: bool) -> Self {
        Self::up(test, Spec { nodes, machines, engine, ..Spec::default() })
    }

    /// A lab with a name that no other test has.
    pub(crate) fn up(test: &str, spec: Spec) -> Self {
        static LABS: AtomicUsize = AtomicUsize::new(1);
        let name = format!("{PREFIX}{}-{test}-{}", std::process::id(), LABS.fetch_add(1, Ordering::Relaxed));
        let spec = Spec { name, ..spec };
        let lab = start_lab(&spec).expect("the lab comes up");
        let bench = Self { lab: Some(lab), folder: TempDir::new().expect("a folder for the test") };
        // A lab is up when its nodes answer SSH. On a busy computer, their engines need longer.
        for number in (1..=spec.nodes).filter(|_| spec.engine) {
            bench.on(&format!("n{number}"), "systemctl start docker");
        }
        bench.use_other_engine(0);
        bench.put_off_nights(1..=spec.nodes);
        bench
    }

    /// Keeps the clock from starting a nightly backup in a test that happens to run at 03:00. Tests start their own.
    fn put_off_nights(&self, numbers: RangeInclusive<usize>) {
        let script = r"for timer in skep-backup skep-backup-again; do
            folder=/usr/local/lib/systemd/system/$timer.timer.d
            mkdir -p $folder && printf '[Timer]\nOnCalendar=\nOnCalendar=2100-01-01\n' >$folder/test.conf
        done";
        for number in numbers {
            self.on(&format!("n{number}"), script);
        }
    }

    /// Gives the nodes after the first `known` ones the programs of [`other_engine`].
    fn use_other_engine(&self, known: usize) {
        let Some(folder) = other_engine() else { return };
        for node in self.lab().nodes().iter().skip(known) {
            self.on(&node.name, "mkdir -p /opt/engine");
            for file in fs::read_dir(&folder).expect("SKEP_TEST_ENGINE names a folder") {
                let file = file.expect("the folder is read");
                self.copy(&file.path(), &node.name, &format!("/opt/engine/{}", file.file_name().display()));
            }
            self.on(&node.name, include_str!("common/other_engine.sh"));
        }
    }

    /// Asserts that the engines that run are those of [`other_engine`].
    fn assert_other_engine(&self) {
        let Some(folder) = other_engine() else { return };
        let wanted = sh("./dockerd --version", &folder);
        for node in self.lab().nodes() {
            if let Some(version) = self.try_on(
                &node.name,
                "pgrep -x dockerd >/dev/null && timeout 20 docker version -f '{{.Server.Version}}'",
            ) {
                assert!(wanted.contains(version.trim()), "{} runs {version}", node.name);
                eprint!("{} has run engine {version}", node.name);
            }
        }
    }

    /// Adds nodes to the lab.
    pub(crate) fn grow(&mut self, nodes: usize, engine: bool) {
        self.grow_to(Spec { nodes, engine, ..Spec::default() });
    }

    /// Adds bare nodes of a release to the lab.
    pub(crate) fn grow_with(&mut self, nodes: usize, release: &str) {
        self.grow_to(Spec { nodes, release: Some(release.to_owned()), ..Spec::default() });
    }

    /// Adds nodes like those of [`Bench::with_registry`].
    pub(crate) fn grow_with_registry(&mut self, nodes: usize, release: Option<&str>) {
        self.grow_to(with_registry(nodes, release));
    }

    /// Adds the nodes that the lab lacks of `spec`.
    pub(crate) fn grow_to(&mut self, spec: Spec) {
        let spec = Spec { name: self.lab().name().to_owned(), ..spec };
        let known = self.lab().nodes().len();
        self.lab = Some(start_lab(&spec).expect("the lab grows"));
        self.use_other_engine(known);
        self.put_off_nights(known + 1..=spec.nodes);
    }

    pub(crate) fn lab(&self) -> &Lab {
        self.lab.as_ref().expect("the lab is there until the bench is dropped")
    }

    /// A file of the test's own.
    pub(crate) fn file(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Writes the inventory: nodes with their roles, in order, then whatever else.
    pub(crate) fn inventory(&self, nodes: &[(&str, &str)], rest: &str) {
        let lab = self.lab();
        let (key, known_hosts) = (lab.key(), lab.known_hosts());
        let mut text = format!(
            "name: test\ndefaults:\n  user: root\n  key: {}\n  known_hosts: {}\nnodes:\n",
            key.display(),
            known_hosts.display()
        );
        for (name, role) in nodes {
            text += &format!("  {name}: {{address: {}, role: {role}}}\n", self.address(name));
        }
        fs::write(self.inventory_path(), text + rest).expect("the inventory is written");
    }

    /// A test can fail because an engine has crashed, which only its log shows.
    fn show_crashes(&self) {
        let script = "journalctl -u docker -o cat | grep -m2 -A16 -E '^(panic|fatal error):|panic serving'";
        for node in self.lab().nodes() {
            let output = self.lab().enter_within(&node.name, &["sh", "-c", script], Duration::from_secs(20));
            if let Some(output) = output.ok().filter(|output| output.status.success()) {
                eprintln!(
                    "the engine of {} has crashed:\n{}",
                    node.name,
                    String::from_utf8_lossy(&output.stdout)
                );
            }
        }
    }

    pub(crate) fn inventory_path(&self) -> PathBuf {
        self.file("cluster.yml")
    }

    pub(crate) fn address(&self, node: &str) -> String {
        let nodes = self.lab().nodes();
        nodes.iter().find(|own| own.name == node).expect("the lab has the node").address.to_string()
    }

    /// The address with this number in the lab's network.
    pub(crate) fn ip(&self, number: u8) -> String {
        std::net::Ipv4Addr::from(self.lab().subnet().network().to_bits() + u32::from(number)).to_string()
    }

    /// Runs skep to its end.
    pub(crate) fn skep(&self, arguments: &[&str]) -> Run {
        let run = Run::of(&self.command(arguments).stdin(Stdio::null()).output().expect("skep runs"));
        assert!(
            !run.repeats_refused(arguments),
            "`next:` repeats a refused command:\n{}{}",
            run.stdout,
            run.stderr
        );
        run
    }

    /// Runs skep as on another computer: with another inventory file, which has this text, and with other journals.
    pub(crate) fn skep_elsewhere(&self, inventory: &str, arguments: &[&str]) -> Run {
        let file = self.file("copy.yml");
        fs::write(&file, inventory).expect("the inventory is written");
        let mut command = skep(&file, &self.file("other-state"));
        Run::of(&command.args(arguments).stdin(Stdio::null()).output().expect("skep runs"))
    }

    /// Starts skep, its events on the child's standard output. What it says besides shows, since nobody reads it.
    pub(crate) fn start(&self, arguments: &[&str]) -> Child {
        let mut command = self.command(arguments);
        command.stdin(Stdio::null()).stdout(Stdio::piped());
        command.spawn().expect("skep starts")
    }

    /// skep with this bench's inventory and state.
    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        let mut command = skep(&self.inventory_path(), &self.state());
        command.args(arguments);
        command
    }

    /// Where the runs' journals are.
    pub(crate) fn state(&self) -> PathBuf {
        self.folder.path().join("state")
    }

    /// How many runs have a journal. A run that changes nothing has none.
    pub(crate) fn journals(&self) -> usize {
        let files = fs::read_dir(self.state().join("skep/runs")).expect("the folder of the journals");
        let is_journal = |path: PathBuf| path.extension().is_some_and(|extension| extension == "jsonl");
        files.filter(|file| is_journal(file.as_ref().expect("a file").path())).count()
    }

    /// What a shell command prints on a node, reached without SSH; it has to succeed.
    pub(crate) fn on(&self, node: &str, script: &str) -> String {
        let output = self.lab().enter(node, &["sh", "-c", script]).expect("the node is entered");
        let (out, err) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        assert!(output.status.success(), "{script:?} on {node}: {}\n{out}{err}", output.status);
        out.into_owned()
    }

    /// The same for a node that may be off. Returns None unless the script succeeds.
    pub(crate) fn try_on(&self, node: &str, script: &str) -> Option<String> {
        let output = self.lab().enter(node, &["sh", "-c", script]).ok().filter(|it| it.status.success())?;
        Some(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    /// Waits two minutes until a script succeeds on a node that may be booting.
    #[track_caller]
    pub(crate) fn succeeds_on(&self, node: &str, script: &str) {
        let has_failed = lasting(120, || self.try_on(node, script).is_none().then_some(()));
        assert!(has_failed.is_none(), "{script:?} keeps failing on {node}");
    }

    /// The path under which this computer finds a file of a node that is not a machine.
    pub(crate) fn path_on(&self, node: &str, path: &str) -> PathBuf {
        let init = self.lab().nodes().iter().find(|own| own.name == node).and_then(|own| own.pid);
        format!("/proc/{}/root{path}", init.expect("the node runs")).into()
    }

    /// Copies a file of this computer to a node.
    pub(crate) fn copy(&self, from: &Path, node: &str, to: &str) {
        let mut words = self.lab().ssh_command(node).expect("the node is in the lab");
        words.push(format!("cat >{to}"));
        let input = fs::File::open(from).expect("the file opens");
        let status = Command::new(&words[0]).args(&words[1..]).stdin(Stdio::from(input)).status();
        assert!(status.expect("ssh runs").success(), "{} is copied", from.display());
    }

    /// `docker node ls` as a manager tells it: hostname, status, manager status. While the managers choose a leader it
    /// fails or lists nobody, and is asked again for a minute.
    pub(crate) fn members(&self, manager: &str) -> Vec<String> {
        let format = "{{.Hostname}} {{.Status}} {{.ManagerStatus}}";
        let script = format!(
            "for i in $(seq 60); do listed=$(docker node ls --format '{format}') && [ \"$listed\" ] && break; sleep 1; done
            echo \"$listed\"; [ \"$listed\" ]"
        );
        let mut members: Vec<_> =
            self.on(manager, &script).lines().map(|line| line.trim().to_owned()).collect();
        members.sort();
        members
    }

    /// Waits a minute until a shell command prints what is wanted.
    pub(crate) fn settles_to(&self, node: &str, script: &str, wanted: &str) {
        self.settles_within(Duration::from_secs(60), node, script, wanted);
    }

    /// Waits until a shell command prints what is wanted.
    pub(crate) fn settles_within(&self, limit: Duration, node: &str, script: &str, wanted: &str) {
        let deadline = Instant::now() + limit;
        let mut asked = Instant::now();
        while self.on(node, script).trim() != wanted {
            assert!(
                Instant::now() < deadline,
                "{script:?} prints {:?}, not {wanted:?}",
                self.on(node, script)
            );
            // On an emulated machine, the question itself takes the time that the awaited work needs.
            thread::sleep((asked.elapsed() * 4).clamp(Duration::from_secs(1), Duration::from_secs(8)));
            asked = Instant::now();
        }
    }

    /// Gives nodes an image that sleeps, and that needs no registry. Like a real one, it has a `/data` of its own user.
    pub(crate) fn give_sleeper(&self, nodes: &[&str]) {
        for node in nodes {
            self.on(
                node,
                "cd / && install -d -o 999 -g 999 /run/image/data &&
                 tar -ch bin/sleep $(ldd bin/sleep | grep -o '/lib[^ ]*') -C /run/image data 2>/dev/null |
                 docker import --change 'CMD [\"/bin/sleep\", \"infinity\"]' - sleeper",
            );
        }
    }

    /// Waits until nodes that were rebooted are up, their engines included.
    pub(crate) fn awake(&self, nodes: &[&str]) {
        nodes.iter().for_each(|node| self.succeeds_on(node, "timeout 20 docker version"));
    }

    /// Waits until the members are as wanted: after an election the new leader takes a while to hear of everybody.
    pub(crate) fn settles(&self, manager: &str, wanted: impl Fn(&[String]) -> bool) {
        assert_eq!(lasting(60, || Some(self.members(manager)).filter(|members| !wanted(members))), None);
    }
}

/// Asks until it returns None. Returns the last complaint if the time is up.
pub(crate) fn lasting<T>(seconds: u64, mut complaint: impl FnMut() -> Option<T>) -> Option<T> {
    let deadline = Instant::now() + Duration::from_secs(seconds);
    loop {
        let is_last = Instant::now() > deadline;
        let found = complaint()?;
        if is_last {
            return Some(found);
        }
        thread::sleep(Duration::from_secs(1));
    }
}

/// Runs a script on this computer. It has to succeed.
#[track_caller]
pub(crate) fn sh(script: &str, folder: &Path) -> String {
    let output = Command::new("sh").args(["-ec", script]).current_dir(folder).output();
    Run::of(&output.expect("a shell runs")).exits(0).stdout
}

/// Runs skep with these words, and without questions.
pub(crate) fn confirmed(bench: &Bench, words: &str) -> Run {
    bench.skep(&Vec::from_iter(words.split(' ').chain(["--yes"])))
}

/// The same, without waiting for nodes that may be booting.
pub(crate) fn at_once(bench: &Bench, words: &str) -> Run {
    confirmed(bench, &format!("{words} --wait=0"))
}

/// Nodes without a release run the usual one. If this computer has no sources for it, they run its own.
fn start_lab(spec: &Spec) -> Result<Lab, LabError> {
    let release = spec.release.clone().or_else(|| Some(USUAL.to_owned()));
    match lab::up(&Spec { release, ..spec.clone() }, &mut |_| {}) {
        Err(error @ LabError::NotCarried { .. }) if spec.release.is_none() => {
            eprintln!("the nodes run this computer's release: {error}");
            lab::up(spec, &mut |_| {})
        }
        result => result,
    }
}

fn with_registry(nodes: usize, release: Option<&str>) -> Spec {
    let (release, packages) = (release.map(str::to_owned), &["docker-registry", "python3"]);
    Spec { nodes, engine: true, release, packages, ..Spec::default() }
}

/// `SKEP_TEST_ENGINE` names a folder with `dockerd` and other programs, which all nodes run in place of their own.
fn other_engine() -> Option<PathBuf> {
    std::env::var_os("SKEP_TEST_ENGINE").map(PathBuf::from)
}

/// `SKEP_TEST_CONTROLLER` names another build, for example to see that a new test fails with the last release.
pub(crate) fn controller() -> PathBuf {
    std::env::var_os("SKEP_TEST_CONTROLLER").unwrap_or_else(|| env!("CARGO_BIN_EXE_skep").into()).into()
}

fn skep(inventory: &Path, state: &Path) -> Command {
    let mut command = Command::new(controller());
    command.arg("--inventory").arg(inventory).env("XDG_STATE_HOME", state);
    command.env("XDG_CACHE_HOME", state.with_file_name("cache"));
    // In another locale, skep prints `->` for `→`.
    command.env("LC_ALL", "C.UTF-8");
    command
}

impl Drop for Bench {
    fn drop(&mut self) {
        if thread::panicking() {
            self.show_crashes();
        } else {
            self.assert_other_engine();
        }
        let broken = (!thread::panicking()).then(|| crate::broken_at_the_end(self)).flatten();
        if let Some(lab) = self.lab.take()
            && let Err(error) = lab.down()
        {
            eprintln!("the lab did not go down: {error}");
        }
        assert_eq!(broken, None, "at the end of the test");
    }
}

/// How a run of skep ended.
#[derive(Debug)]
pub(crate) struct Run {
    pub(crate) code: i32,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl Run {
    pub(crate) fn of(output: &Output) -> Self {
        Self {
            code: output.status.code().unwrap_or(-1),
            stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
            stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
        }
    }

    /// Whether the run has refused the command with these arguments, and `next:` has nothing but that command.
    pub(crate) fn repeats_refused(&self, arguments: &[&str]) -> bool {
        let is_refused = [2, 6].contains(&self.code)
            || ["Refused:", "Nothing can be done;"].iter().any(|words| self.stdout.contains(words));
        let is_typed = |line: &str| match &Vec::from_iter(line.split_whitespace())[..] {
            ["skep", "-i", _, words @ ..] | ["skep", words @ ..] => {
                words.iter().all(|word| arguments.contains(word))
            }
            _ => false,
        };
        is_refused && self.stderr.lines().skip_while(|line| *line != "next:").any(is_typed)
    }

    /// Asserts the exit code, showing everything where it differs.
    #[track_caller]
    pub(crate) fn exits(self, code: i32) -> Self {
        assert_eq!(self.code, code, "stdout:\n{}\nstderr:\n{}", self.stdout, self.stderr);
        self
    }

    /// Asserts that something was said on standard error.
    #[track_caller]
    pub(crate) fn says(self, text: &str) -> Self {
        assert!(self.stderr.contains(text), "{text:?} is not in:\n{}", self.stderr);
        self
    }

    /// Asserts that something was printed on standard output.
    #[track_caller]
    pub(crate) fn prints(self, text: &str) -> Self {
        assert!(self.stdout.contains(text), "{text:?} is not in:\n{}", self.stdout);
        self
    }

    /// Asserts that a text is in neither stream.
    #[track_caller]
    pub(crate) fn never(self, text: &str) -> Self {
        let all = format!("{}\n{}", self.stdout, self.stderr);
        assert!(!all.contains(text), "{text:?} is in:\n{all}");
        self
    }

    /// The events of a run with `--json`.
    pub(crate) fn events(&self) -> Vec<Value> {
        let parse = |line| serde_json::from_str(line).unwrap_or_else(|error| panic!("{error}: {line}"));
        self.stdout.lines().map(parse).collect()
    }
}
