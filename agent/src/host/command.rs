//! Runs programs of the host, each with a time limit.

use std::io::{Read, Write};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::{Path, PathBuf};
use std::process::{Child, ExitStatus, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread;
use std::time::{Duration, Instant};

use nix::sys::signal::{SigSet, Signal, killpg};
use nix::unistd::Pid;

use crate::host::{Fault, Host};

/// Where programs are looked for. `PATH` is not used, because it differs between sudo and plain SSH sessions.
pub(crate) const DIRECTORIES: &[&str] = &["/usr/sbin", "/usr/bin", "/sbin", "/bin"];

/// How long a program may take by default.
pub(crate) const LIMIT: Duration = Duration::from_secs(120);

/// How often a running program is checked.
const TICK: Duration = Duration::from_millis(20);

/// How soon to check again if a program has closed its output. Most programs end at that very moment.
const FIRST_TICK: Duration = Duration::from_micros(100);

/// How long to wait for output after the program has ended. A daemon that it started may hold the pipe open.
const LINGER: Duration = Duration::from_millis(500);

/// The exit code and the output of a program.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommandOutput {
    /// Exit code. If a signal ended the program: 128 plus the signal's number.
    pub status: i32,
    /// Standard output; invalid UTF-8 replaced.
    pub stdout: String,
    /// Standard error; invalid UTF-8 replaced.
    pub stderr: String,
}

impl CommandOutput {
    /// Whether the exit code is 0.
    pub fn success(&self) -> bool {
        self.status == 0
    }

    /// What the program printed last: the end of its errors, else of its output, else its exit code.
    pub fn last_words(&self) -> String {
        self.end().unwrap_or_else(|| format!("exit code {}", self.status))
    }

    fn end(&self) -> Option<String> {
        [self.stderr.trim(), self.stdout.trim()].into_iter().find(|text| !text.is_empty()).map(last_lines)
    }

    /// Returns standard output if the exit code is 0.
    ///
    /// # Errors
    /// Fails if the exit code is not 0. The fault is about `what` and holds the program's last words.
    pub fn expect_success(self, what: impl ToString) -> Result<String, Fault> {
        if self.success() { Ok(self.stdout) } else { Err(Fault::new(what, self.last_words())) }
    }
}

/// The last few lines of a text, because the cause of a failure is at its end.
pub(crate) fn last_lines(text: &str) -> String {
    const KEPT: usize = 8;
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(KEPT)..].join("\n")
}

/// A program to run on the host. It gets no input, the C locale and a process group of its own, so that a signal to the
/// agent does not interrupt it.
#[derive(Debug)]
pub struct Command<'h> {
    host: &'h Host,
    /// The program, then its arguments.
    words: Vec<String>,
    env: Vec<(&'static str, String)>,
    limit: Duration,
    keep: usize,
    folder: Option<PathBuf>,
    input: Option<Vec<u8>>,
    is_hopeless: Option<fn(&str) -> bool>,
}

impl Host {
    /// A program to run on the host. It is searched for in the system's own directories only, whatever `PATH` says,
    /// unless its full path is given.
    pub fn command(&self, program: &str) -> Command<'_> {
        Command {
            host: self,
            words: vec![program.to_owned()],
            env: Vec::new(),
            limit: LIMIT,
            keep: usize::MAX,
            folder: None,
            input: None,
            is_hopeless: None,
        }
    }
}

impl Command<'_> {
    /// Adds arguments. Never secrets: every user of a host can read them.
    #[must_use]
    pub fn args<A: AsRef<str>>(mut self, args: impl IntoIterator<Item = A>) -> Self {
        self.words.extend(args.into_iter().map(|arg| arg.as_ref().to_owned()));
        self
    }

    /// Sets an environment variable. Never a secret.
    #[must_use]
    pub fn env(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.env.push((name, value.into()));
        self
    }

    /// Keeps only the end of standard output, but at least this many bytes. By default, all of it is kept.
    #[must_use]
    pub fn keep(mut self, bytes: usize) -> Self {
        self.keep = bytes;
        self
    }

    /// Sets the folder in which the program runs.
    #[must_use]
    pub fn folder(mut self, folder: &Path) -> Self {
        self.folder = Some(self.host.path(folder));
        self
    }

    /// Sets its standard input, which may have secrets. By default, the input is empty.
    #[must_use]
    pub(crate) fn input(mut self, bytes: impl Into<Vec<u8>>) -> Self {
        self.input = Some(bytes.into());
        self
    }

    /// How long the program may run before it is ended.
    #[must_use]
    pub fn limit(mut self, limit: Duration) -> Self {
        self.limit = limit;
        self
    }

    /// Ends the program as soon as `is_hopeless` holds for its standard error.
    #[must_use]
    pub(crate) fn until(mut self, is_hopeless: fn(&str) -> bool) -> Self {
        self.is_hopeless = Some(is_hopeless);
        self
    }

    /// Runs the program and waits until it ends.
    ///
    /// # Errors
    /// Fails if the program does not exist, or if it does not end in time.
    pub fn run(self) -> Result<CommandOutput, Fault> {
        self.run_streaming(&mut |_| ())
    }

    /// Like [`Command::run`]. Also passes on each line of standard output as it comes, without its line end.
    ///
    /// # Errors
    /// Like [`Command::run`].
    pub fn run_streaming(self, on_line: &mut dyn FnMut(&str)) -> Result<CommandOutput, Fault> {
        let mut child = self.spawn()?;
        let group = Pid::from_raw(i32::try_from(child.id()).expect("process ids fit pid_t, which is an i32"));
        if let Some((mut pipe, bytes)) = child.stdin.take().zip(self.input.clone()) {
            // How the program ends says more than a broken pipe.
            thread::spawn(move || pipe.write_all(&bytes));
        }
        let (sender, receiver) = mpsc::channel();
        pump(child.stdout.take(), Stream::Out, sender.clone());
        pump(child.stderr.take(), Stream::Err, sender);
        let mut output = Captured { keep: self.keep, ..Captured::default() };
        let deadline = Instant::now() + self.limit;
        let mut pause = FIRST_TICK;
        let status = loop {
            let open = output.take(&receiver, TICK, on_line);
            match child.try_wait() {
                Ok(Some(status)) => break status,
                Ok(None)
                    if self.is_hopeless.is_some_and(|test| test(&String::from_utf8_lossy(&output.err))) =>
                {
                    end(group, &mut child);
                    return Ok(output.with(ExitStatus::from_raw(1 << 8)));
                }
                Ok(None) if Instant::now() < deadline => {}
                Ok(None) => {
                    end(group, &mut child);
                    return Err(self.overdue(&output));
                }
                Err(error) => return Err(Fault::new(self.words.join(" "), error)),
            }
            if !open {
                thread::sleep(pause);
                pause = (pause * 2).min(TICK);
            }
        };
        let linger = Instant::now() + LINGER;
        while Instant::now() < linger && output.take(&receiver, TICK, on_line) {}
        output.finish(on_line);
        Ok(output.with(status))
    }

    fn spawn(&self) -> Result<Child, Fault> {
        let path = self.host.program(&self.words[0]).ok_or_else(|| {
            Fault::new(&self.words[0], "there is no such program on the host")
                .help("run `skep plan`: it shows which packages are missing")
        })?;
        let mut command = std::process::Command::new(path);
        if let Some(folder) = &self.folder {
            command.current_dir(folder);
        }
        // The agent blocks the signals that end a program, and its children would inherit that.
        #[expect(
            unsafe_code,
            reason = "between fork and exec, this only sets the mask of signals, which is safe there"
        )]
        unsafe {
            command.pre_exec(|| Ok(SigSet::empty().thread_set_mask()?));
        }
        command
            .args(&self.words[1..])
            .env("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin")
            .env("LC_ALL", "C")
            .env_remove("LANGUAGE")
            .envs(self.env.iter().map(|(name, value)| (name, value)))
            .stdin(if self.input.is_some() { Stdio::piped() } else { Stdio::null() })
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .process_group(0)
            .spawn()
            .map_err(|error| Fault::new(self.words.join(" "), error))
    }

    fn overdue(&self, output: &Captured) -> Fault {
        let words = output.with(ExitStatus::default()).end();
        let said = words.map(|words| format!("; last output: {words}")).unwrap_or_default();
        Fault::new(self.words.join(" "), format!("did not end within {} s{said}", self.limit.as_secs()))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stream {
    Out,
    Err,
}

/// Reads a pipe to its end in a thread of its own, so that neither stream can block the other.
fn pump(pipe: Option<impl Read + Send + 'static>, stream: Stream, sender: Sender<(Stream, Vec<u8>)>) {
    let Some(mut pipe) = pipe else { return };
    thread::spawn(move || {
        let mut buffer = [0; 8192];
        while let Ok(size @ 1..) = pipe.read(&mut buffer) {
            if sender.send((stream, buffer[..size].to_vec())).is_err() {
                break;
            }
        }
    });
}

/// Ends the whole process group, first with SIGTERM, then with SIGKILL. A process that waits in the kernel for a disk
/// or a file server may survive even that, and is left alone.
fn end(group: Pid, child: &mut Child) {
    for signal in [Signal::SIGTERM, Signal::SIGKILL] {
        // An error means that the group is already gone.
        let _ = killpg(group, signal);
        for _ in 0..100 {
            if matches!(child.try_wait(), Ok(Some(_))) {
                return;
            }
            thread::sleep(TICK);
        }
    }
}

#[derive(Default)]
struct Captured {
    out: Vec<u8>,
    err: Vec<u8>,
    /// How many bytes of `out` were passed on as lines.
    told: usize,
    /// How many bytes of `out` to keep at least.
    keep: usize,
}

impl Captured {
    /// Takes the output that has arrived. Waits at most `patience` for more. Returns false once both streams have
    /// ended.
    fn take(
        &mut self,
        receiver: &Receiver<(Stream, Vec<u8>)>,
        patience: Duration,
        on_line: &mut dyn FnMut(&str),
    ) -> bool {
        let mut next = receiver.recv_timeout(patience);
        loop {
            match next {
                Ok((Stream::Out, bytes)) => {
                    self.out.extend(bytes);
                    self.tell(on_line);
                }
                Ok((Stream::Err, bytes)) => self.err.extend(bytes),
                Err(RecvTimeoutError::Timeout) => return true,
                Err(RecvTimeoutError::Disconnected) => return false,
            }
            next = receiver.recv_timeout(Duration::ZERO);
        }
    }

    fn tell(&mut self, on_line: &mut dyn FnMut(&str)) {
        while let Some(length) = self.out[self.told..].iter().position(|byte| *byte == b'\n') {
            on_line(&String::from_utf8_lossy(&self.out[self.told..self.told + length]));
            self.told += length + 1;
        }
        // Up to twice as much is kept, so that the text is not moved for each line.
        if self.out.len() / 2 > self.keep {
            // A line that is too long loses its beginning.
            let dropped = self.out.len() - self.keep;
            self.out.drain(..dropped);
            self.told = self.told.saturating_sub(dropped);
        }
    }

    fn finish(&mut self, on_line: &mut dyn FnMut(&str)) {
        if self.told < self.out.len() {
            on_line(&String::from_utf8_lossy(&self.out[self.told..]));
            self.told = self.out.len();
        }
    }

    fn with(&self, status: ExitStatus) -> CommandOutput {
        CommandOutput {
            status: status.code().unwrap_or_else(|| 128 + status.signal().unwrap_or_default()),
            stdout: String::from_utf8_lossy(&self.out).into_owned(),
            stderr: String::from_utf8_lossy(&self.err).into_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sh(script: &str) -> Command<'static> {
        static REAL: std::sync::OnceLock<Host> = std::sync::OnceLock::new();
        REAL.get_or_init(Host::real).command("sh").args(["-c", script])
    }

    #[test]
    fn both_streams_and_the_exit_code_are_kept() {
        let output = sh("echo out; echo err >&2; exit 3").run().unwrap();
        assert_eq!(output, CommandOutput { status: 3, stdout: "out\n".into(), stderr: "err\n".into() });
        assert_eq!(output.expect_success("it").unwrap_err(), Fault::new("it", "err"));
    }

    #[test]
    fn a_program_gets_the_signals_that_the_agent_blocks() {
        SigSet::from(Signal::SIGTERM).thread_block().unwrap();
        assert_eq!(sh("kill $$").run().unwrap().status, 143);
    }

    #[test]
    fn a_signal_becomes_128_and_its_number() {
        assert_eq!(sh("kill -9 $$").run().unwrap().status, 137);
    }

    #[test]
    fn lines_are_told_whole_the_last_one_without_its_end_too() {
        let mut lines = Vec::new();
        sh("printf 'one\\ntw'; sleep 0.1; printf 'o\\nthree'")
            .run_streaming(&mut |line| lines.push(line.to_owned()))
            .unwrap();
        assert_eq!(lines, ["one", "two", "three"]);
    }

    #[test]
    fn more_than_a_pipe_holds_on_both_streams_does_not_block() {
        let output = sh("head -c 300000 /dev/zero >&2; head -c 300000 /dev/zero").run().unwrap();
        assert_eq!((output.stdout.len(), output.stderr.len()), (300_000, 300_000));
    }

    #[test]
    fn a_program_over_its_limit_is_ended_and_named() {
        let fault = sh("echo last words; exec sleep 600").limit(Duration::from_secs(2)).run().unwrap_err();
        assert!(fault.what.starts_with("sh -c"), "{fault}");
        assert!(fault.cause.contains("did not end within") && fault.cause.contains("last words"), "{fault}");
    }

    #[test]
    fn a_daemon_that_keeps_the_pipe_open_does_not_hold_us() {
        let output = sh("sleep 600 & echo $!").run().unwrap();
        let pid: i32 = output.stdout.trim().parse().unwrap();
        nix::sys::signal::kill(Pid::from_raw(pid), Signal::SIGKILL).unwrap();
    }

    #[test]
    fn a_missing_program_is_named() {
        let root = tempfile::tempdir().unwrap();
        let fault = Host::at(root.path()).run("exportfs", &["-s"]).unwrap_err();
        assert_eq!(fault.what, "exportfs");
        assert!(!Host::at(root.path()).has_program("exportfs"));
    }

    #[test]
    fn a_fault_holds_the_last_lines_only() {
        let many: String = (0..100).map(|line| format!("{line}\n")).collect();
        assert_eq!(last_lines(many.trim()), "92\n93\n94\n95\n96\n97\n98\n99");
    }
}
