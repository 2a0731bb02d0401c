//! A home during its life: it takes the steps, and runs skep as its user would.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::Write;
use std::process::Child;
use std::thread;
use std::time::{Duration, Instant};

use super::faults::Disturbance;
use super::files::{Compose, PLANTED};
use super::life::{Feature, Life};
use super::machines::{BOARDS, Machines, SERVER};
use super::rows::Store;
use super::stopwatch::Stopwatch;
use super::{others, project};
use crate::common::checker::view::{Member, Service};
use crate::common::checker::{self, Broken, Rule};
use crate::common::random::Random;
use crate::support::Run;

/// No command of these small homes has a reason to take longer.
const LIMIT: Duration = Duration::from_secs(300);

pub(super) struct Failure {
    /// From 1. The set-up is 0, and the end follows the last step.
    pub(super) step: usize,
    pub(super) broken: Broken,
}

pub(super) struct Home<'m> {
    pub(super) machines: &'m mut Machines,
    pub(super) features: Vec<Feature>,
    pub(super) compose: Compose,
    /// The stack's name and file at the head of the branch.
    pub(super) pushed: Option<(String, Compose)>,
    pub(super) edits: u64,
    /// Whether `up` has succeeded since the last edit of the inventory, and nothing has taken its work back.
    pub(super) is_applied: bool,
    /// A word for each job that has failed on a node and may be reported until it succeeds.
    pub(super) failed_jobs: BTreeSet<&'static str>,
    pub(super) stores: Vec<Store>,
    pub(super) secrets: Vec<String>,
    /// As the last leader has listed them.
    pub(super) last_members: Vec<Member>,
    pub(super) last_services: Vec<Service>,
    pub(super) stuck: BTreeSet<String>,
    pub(super) lacks_sshd: bool,
    /// The commands that the user owes after an unfinished day. They need a swarm.
    pub(super) chores: Vec<String>,
    /// What happens during the next command.
    pub(super) disturbance: Option<Disturbance>,
    pub(super) failures: Vec<Failure>,
    pub(super) stopwatch: Stopwatch,
    step: usize,
    done: Vec<String>,
    log: File,
    began: Instant,
}

impl<'m> Home<'m> {
    /// Returns the life with what its steps have done. It ends early after so many failures.
    pub(super) fn live(machines: &'m mut Machines, life: &Life, most: usize) -> (Life, Vec<Failure>) {
        println!("life {}", life.head());
        let (mut home, mut life) = (Self::set_up(machines, life), life.clone());
        life.steps.iter_mut().for_each(|step| step.done.clear());
        let has_begun = !home.last_members.is_empty();
        home.stopwatch = Stopwatch::default();
        for step in &mut life.steps {
            if !has_begun || home.failures.len() >= most {
                break;
            }
            let began = Instant::now();
            home.begin(step.kind.name);
            if (step.kind.action)(&mut home, &mut Random(step.number)).is_some() {
                home.check();
                step.done = home.done.join("; ");
                home.stopwatch.steps += 1;
                home.stopwatch.whole += began.elapsed();
                let (seed, took) = (life.seed, began.elapsed().as_secs());
                println!("{seed}.{:<2} {took:3} s  {:10} {}", home.step, step.kind.name, step.done);
            }
        }
        println!("life {}: {}", life.seed, home.stopwatch);
        if has_begun && home.failures.len() < most {
            home.begin("the end");
            home.recover();
        }
        let leak = checker::stored_leak(&home.machines.bench, &home.machines.hosts(), &home.secrets);
        home.report(leak);
        (life, home.failures)
    }

    pub(super) fn set_up(machines: &'m mut Machines, life: &Life) -> Self {
        machines.reset();
        let has = |feature| life.features.contains(&feature);
        machines.disk.1 = has(Feature::Disk).then_some(BOARDS[life.nodes - 1]);
        machines.switch_on(&BOARDS[..life.nodes]);
        let stores = [
            ("web_rows", true),
            ("/srv/notes", has(Feature::Folder)),
            ("/mnt/disk/films", has(Feature::Disk)),
            (project::VOLUME, has(Feature::Project)),
        ];
        let mut home = Self {
            machines,
            features: life.features.clone(),
            compose: Compose { shapes: [0, 1, 2].map(|place| 3 * life.seed + place), ..Compose::default() },
            pushed: None,
            edits: 0,
            is_applied: false,
            failed_jobs: BTreeSet::new(),
            stores: stores.into_iter().filter(|it| it.1).map(|it| Store::new(it.0)).collect(),
            secrets: PLANTED.map(str::to_owned).to_vec(),
            last_members: Vec::new(),
            last_services: Vec::new(),
            stuck: BTreeSet::new(),
            lacks_sshd: false,
            chores: Vec::new(),
            disturbance: None,
            failures: Vec::new(),
            stopwatch: Stopwatch::default(),
            step: 0,
            done: Vec::new(),
            log: File::create(super::folder().join(format!("{}.log", life.name()))).expect("a log"),
            began: Instant::now(),
        };
        home.write_first_files(life.nodes, life.managers);
        if home.machines.disk.1.is_some() {
            let format = format!("d=$(mktemp -d); mkdir $d/films; mkfs.ext4 -qd $d {}", home.machines.disk.0);
            home.machines.bench.on(SERVER, &format);
        }
        if has(Feature::Serve) {
            home.commit("");
        }
        if home.skep("up").code != 0 {
            home.report(Some(Rule::Truth.broken("`skep up` fails on new boards")));
            home.last_members.clear();
            return home;
        }
        home.check();
        if has(Feature::Backup) && !life.seed.is_multiple_of(3) {
            home.skep("volume backup");
        }
        home
    }

    fn register_deploy_key(&mut self) {
        let answer = self.ask("serve webhook").stdout;
        self.failed_jobs.insert("skep serve");
        if let Some(key) = answer.find("ssh-ed25519").and_then(|at| answer[at..].lines().next()) {
            self.machines.bench.on(SERVER, &format!("echo 'restrict {key}' >>/root/.ssh/authorized_keys"));
        }
    }

    fn begin(&mut self, name: &str) {
        self.step += 1;
        self.done.clear();
        self.log(&format!("======== step {}: {name}", self.step));
    }

    pub(super) fn log(&self, text: &str) {
        writeln!(&self.log, "[{:6.1} s] {text}", self.began.elapsed().as_secs_f32())
            .expect("the log is written");
    }

    /// Says what the step does, for its line in the script.
    pub(super) fn note(&mut self, what: &str) {
        self.log(what);
        self.done.push(what.to_owned());
    }

    pub(super) fn report(&mut self, broken: Option<Broken>) {
        if let Some(broken) = broken.filter(|new| self.failures.iter().all(|old| old.broken != *new)) {
            self.log(&format!("!!!!!!!! {broken}"));
            self.failures.push(Failure { step: self.step, broken });
        }
    }

    pub(super) fn report_of(&mut self, command: &str, broken: Option<Broken>) {
        self.report(broken.map(|broken| broken.rule.broken(format!("`skep {command}` {}", broken.what))));
    }

    /// For the loss of all cards and of the user's journals.
    pub(super) fn forget_the_swarm(&mut self) {
        fs::remove_dir_all(self.machines.bench.state()).expect("the journals are lost");
        self.last_members.clear();
        self.last_services.clear();
    }

    /// Runs a command that may change something, and judges it by the state before and after.
    pub(super) fn skep(&mut self, command: &str) -> Run {
        let (before, inventory) = (self.calm(), self.inventory_text());
        let must_leave_nothing =
            super::judge::keeps_plan_empty(command) && self.ask("plan --exit-code").code == 0;
        self.note(&format!("skep {command}"));
        let disturbance = self.disturbance.take();
        let planted = self.plant(&before);
        let began = Instant::now();
        let run = self.start_and_wait(command, disturbance);
        self.stopwatch.changing += began.elapsed();
        if command.starts_with("node reboot") {
            self.machines.find_boards();
        }
        let lost = others::lost(&planted, &self.machines.view(), &run.stdout);
        self.report_of(command, lost);
        self.hear_of_data(command, &run);
        self.outlast_demoted_leader(&run);
        self.judge(command, &run, (&before, &inventory), disturbance);
        if must_leave_nothing && run.code == 0 && disturbance.is_none() {
            let left = self.left_to_do("plan");
            self.report_of(command, left);
        }
        // A manager with a new card has a new deploy key.
        if self.features.contains(&Feature::Serve)
            && [&run.stdout, &run.stderr].iter().any(|it| it.contains("ssh-ed25519"))
        {
            self.register_deploy_key();
            // Otherwise `serve` would try again by itself, in the middle of a later command.
            if !command.starts_with("serve") {
                self.serve_now("");
            }
        }
        run
    }

    /// Runs a command that only reads.
    pub(super) fn ask(&mut self, command: &str) -> Run {
        let began = Instant::now();
        let run = self.start_and_wait(command, None);
        self.stopwatch.reading += began.elapsed();
        run
    }

    fn start_and_wait(&mut self, command: &str, disturbance: Option<Disturbance>) -> Run {
        let bench = &self.machines.bench;
        let files = ["stdout", "stderr"].map(|name| bench.file(name));
        let [stdout, stderr] =
            files.each_ref().map(|file| File::create(file).expect("a file for the output"));
        let mut skep = bench.command(&["--yes", "--connect-timeout=4", "--reconnect=40"]);
        // A board that is off, or has lost its sshd, is not booting.
        skep.args((self.lacks_sshd || !self.machines.faults.is_empty()).then_some("--wait=0"));
        skep.args(command.split(' ')).env("DOCKER_CONFIG", bench.file("")).current_dir(bench.file(""));
        let stdin = File::open(bench.file("stdin")).expect("a file with the input");
        let mut child = skep.stdin(stdin).stdout(stdout).stderr(stderr).spawn().expect("skep starts");
        if let Some(disturbance) = disturbance {
            let has_no_plan = || fs::metadata(&files[0]).is_ok_and(|file| file.len() == 0);
            while has_no_plan() && child.try_wait().is_ok_and(|end| end.is_none()) {
                thread::sleep(Duration::from_millis(50));
            }
            disturbance.happen(self, &mut child);
        }
        let code = self.wait_for(command, child);
        let [stdout, stderr] = files.map(|file| fs::read_to_string(file).expect("the output"));
        self.log(&format!("$ skep {command}: exit code {code}\n{stderr}--\n{stdout}"));
        let place = format!("the output of `skep {command}`");
        self.report(checker::leak(&place, &format!("{stdout}{stderr}"), &self.secrets));
        self.check_advice(&stdout);
        if stdout.contains("to `--limit`") && !command.contains("--limit") {
            self.report(Some(
                Rule::Advice.broken(format!("`skep {command}` blames a limit that it was not given")),
            ));
        }
        let run = Run { code, stdout, stderr };
        let repeats = run.repeats_refused(&Vec::from_iter(command.split(' ')));
        self.report_of(command, repeats.then(|| Rule::Advice.broken("is refused, and advises itself")));
        run
    }

    fn wait_for(&mut self, command: &str, mut child: Child) -> i32 {
        let began = Instant::now();
        for round in 1.. {
            if let Some(end) = child.try_wait().expect("skep is a child") {
                return end.code().unwrap_or(-1);
            }
            if began.elapsed() > LIMIT {
                self.report(Some(Rule::Truth.broken(format!("`skep {command}` does not end"))));
                child.kill().expect("skep is killed");
            }
            if round % 20 == 0 {
                self.check_writers(&self.machines.hosts());
            }
            thread::sleep(Duration::from_millis(50));
        }
        unreachable!("the rounds have no end")
    }
}
