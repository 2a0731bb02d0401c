//! The user's own commands, which run before or after a phase.
//!
//! skep cannot see on a host whether such a command is needed, so the plan alone decides that it runs. The host only
//! records which run started the command last, and how it ended. So a run never starts a command twice.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::host::{CommandOutput, Fault, Host, last_lines};
use crate::mask::masked_output;
use crate::resource::{Description, Kind, Problem, Progress, Remainder};

/// A command that a host should have run. skep does not know what it did, so only the user can undo it.
pub enum Hook {}

/// Where hosts record how hooks ended. The records are on disk, so that a run still knows after a reboot which hooks it
/// has started.
const NOTES: &str = "/var/lib/skep/hooks";
/// Version of a record. Records of other versions are ignored.
const NOTE_VERSION: u32 = 1;

/// How many lines of a hook's output are shown while it runs.
const MOST_LINES: usize = 500;
/// How much of a line is shown, in characters.
const LONGEST_LINE: usize = 300;
/// How much of a hook's output is kept, in bytes: the end, which has the cause of a failure.
const KEPT: usize = 16 * 1024;

/// Which hook of which run.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Id {
    /// The run's ID.
    pub run: String,
    /// The hook's name.
    pub name: String,
    /// `before` or `after`.
    pub when: String,
    /// The phase: `packages`; `all` for the run as a whole.
    pub phase: String,
}

/// A hook to run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The hook and its run.
    pub id: Id,
    /// The node that it runs on, as the inventory calls it.
    pub node: String,
    /// The script. The program that its first line names runs it, or else `sh`.
    pub text: String,
    /// The file with the script, if it comes from a file.
    pub script: Option<PathBuf>,
    /// How long it may take, in seconds.
    pub limit: u64,
}

/// What the host has recorded.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observed {
    /// The last start of the hook.
    pub last: Option<Note>,
}

/// The record of a hook.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Note {
    version: u32,
    /// The run that started the hook.
    pub run: String,
    /// How the hook ended. None while it runs, or if the hook or the host was killed.
    pub end: Option<Receipt>,
}

/// How a hook ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    /// Its exit code. If a signal ended the hook, 128 + the number of the signal.
    pub status: i32,
    /// The end of its output.
    pub output: String,
}

impl Kind for Hook {
    type Key = Id;
    type Desired = Change;
    type Observed = Observed;
    type Change = Change;
    type Receipt = Receipt;

    fn key(desired: &Change) -> Id {
        desired.id.clone()
    }

    fn observe_one(id: &Id, host: &Host) -> Result<Observed, Fault> {
        let text = host.read_text(host.note(note_file(id)))?;
        let note = text.and_then(|text| serde_json::from_str::<Note>(&text).ok());
        Ok(Observed { last: note.filter(|note| note.version == NOTE_VERSION) })
    }

    fn diff(desired: &Change, observed: &Observed) -> Result<Option<Change>, Problem> {
        let ours = observed.last.as_ref().filter(|note| note.run == desired.id.run);
        let fault = match ours.map(|note| &note.end) {
            None => return Ok(Some(desired.clone())),
            Some(Some(Receipt { status: 0, .. })) => return Ok(None),
            Some(Some(end)) => failed(&desired.id, end),
            Some(None) => interrupted(&desired.id),
        };
        Err(Problem::new(fault.to_string(), fault.help.unwrap_or_default()))
    }

    fn apply(change: &Change, host: &Host, progress: &mut dyn FnMut(Progress)) -> Result<Receipt, Fault> {
        let Observed { last } = Self::observe_one(&change.id, host)?;
        if let Some(note) = last.filter(|note| note.run == change.id.run) {
            let end = note.end.ok_or_else(|| interrupted(&change.id))?;
            return ended(&change.id, end);
        }
        write_record(&change.id, None, host)?;
        let end = run(change, host, &[], progress)?;
        write_record(&change.id, Some(end.clone()), host)?;
        ended(&change.id, end)
    }

    fn key_of(change: &Change) -> Option<Id> {
        Some(change.id.clone())
    }

    fn rest(change: &Change, observed: &Observed) -> Remainder<Change> {
        match Self::diff(change, observed) {
            Ok(left) => Remainder::of(left),
            Err(problem) => Remainder::foreign(problem.message),
        }
    }

    fn describe(change: &Change) -> Description {
        // The first line of skep's own script says what it does.
        if change.id.phase == "repair"
            && let Some((title, _)) = change.text.strip_prefix("# ").and_then(|text| text.split_once('\n'))
        {
            return Description::line(title);
        }
        let what = match &change.script {
            Some(script) => script.file_name().unwrap_or_default().to_string_lossy().into_owned(),
            None => first_line(&change.text),
        };
        Description::line(format!("{}: {what}", title(&change.id)))
    }
}

fn title(id: &Id) -> String {
    match id.phase.as_str() {
        "all" => format!("hook {}, {} all else", id.name, id.when),
        phase => format!("hook {}, {} {phase}", id.name, id.when),
    }
}

fn first_line(text: &str) -> String {
    let mut lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    let first = lines.next().unwrap_or_default();
    let more = if lines.next().is_some() { " …" } else { "" };
    format!("{first}{more}")
}

fn ended(id: &Id, end: Receipt) -> Result<Receipt, Fault> {
    if end.status == 0 { Ok(end) } else { Err(failed(id, &end)) }
}

fn failed(id: &Id, end: &Receipt) -> Fault {
    let said = match end.output.trim() {
        "" => String::new(),
        said => format!("; last output: {}", last_lines(said)),
    };
    Fault::new(title(id), format!("ended with exit code {}{said}", end.status)).help(
        "fix the cause, or change the hook under `hooks` in the inventory, then run `skep up` again: it runs \
         the hook again",
    )
}

fn interrupted(id: &Id) -> Fault {
    Fault::new(
        title(id),
        "was started in this run, but how it ended is not known; skep does not run it twice",
    )
    .help(
        "check on the host what the hook has done; `skep up` runs it again if its phase still has something \
         to do there",
    )
}

fn note_file(id: &Id) -> PathBuf {
    Path::new(NOTES).join(format!("{}-{}-{}.json", id.name, id.when, id.phase))
}

fn write_record(id: &Id, end: Option<Receipt>, host: &Host) -> Result<(), Fault> {
    let note = Note { version: NOTE_VERSION, run: id.run.clone(), end };
    let text = serde_json::to_vec(&note).map_err(|error| Fault::new(title(id), error))?;
    // The output may be secret, so only root can read the record.
    host.write_note(note_file(id), &text)
}

/// Runs a hook to its end and returns its exit code and output. The hook gets no input, and both its output streams are
/// read as one. `variables` are added to those that every hook gets.
///
/// # Errors
/// Fails if the hook cannot be started, or does not end in time.
pub fn run(
    change: &Change,
    host: &Host,
    variables: &[(&'static str, String)],
    progress: &mut dyn FnMut(Progress),
) -> Result<Receipt, Fault> {
    let file = script_file(change).map_err(|error| Fault::new(title(&change.id), error))?;
    let path = file.path().to_string_lossy().into_owned();
    // The interpreter reads the file, so the file may be on a file system that forbids running programs. The text of
    // the hook appears in no list of processes.
    let mut command = host
        .command("sh")
        .args(["-c", "exec \"$@\" 2>&1", "sh"])
        .args(interpreter(&change.text))
        .args([path])
        .limit(Duration::from_secs(change.limit))
        .keep(KEPT)
        .env("SKEP_NODE", &change.node)
        .env("SKEP_PHASE", &change.id.phase)
        .env("SKEP_RUN", &change.id.run);
    for (name, value) in variables {
        command = command.env(name, value);
    }
    let mut count = 0;
    let output = command.run_streaming(&mut |line| {
        count += 1;
        match count {
            ..=MOST_LINES => {
                progress(Progress::text(masked_output(line).chars().take(LONGEST_LINE).collect::<String>()))
            }
            _ if count == MOST_LINES + 1 => progress(Progress::text("the rest of the output is not shown")),
            _ => {}
        }
    });
    let help = "raise its `timeout`, or make it shorter";
    let CommandOutput { status, stdout, .. } =
        output.map_err(|fault| Fault { what: title(&change.id), ..fault }.help(help))?;
    Ok(Receipt { status, output: masked_output(&stdout) })
}

/// Like [`run`], but fails if the exit code is not 0.
///
/// # Errors
/// Like [`run`], and if the hook fails.
pub fn run_to_success(
    change: &Change,
    host: &Host,
    variables: &[(&'static str, String)],
    progress: &mut dyn FnMut(Progress),
) -> Result<(), Fault> {
    ended(&change.id, run(change, host, variables, progress)?).map(drop)
}

/// Writes the script into a file that only its owner can read. The file is deleted when it is dropped.
fn script_file(change: &Change) -> std::io::Result<tempfile::NamedTempFile> {
    let write = |folder: &Path| {
        let mut file = tempfile::NamedTempFile::with_prefix_in("skep-hook-", folder)?;
        file.write_all(change.text.as_bytes()).map(|()| file)
    };
    // The disk may be full or read-only.
    write(&std::env::temp_dir()).or_else(|error| write("/run".as_ref()).map_err(|_| error))
}

/// The program in the first line of a script, with its one argument, as the kernel reads it. `sh` if the line names
/// none.
fn interpreter(text: &str) -> Vec<String> {
    let line =
        text.strip_prefix("#!").and_then(|rest| rest.lines().next()).map(str::trim).unwrap_or_default();
    match line.split_once(char::is_whitespace) {
        _ if line.is_empty() => vec!["sh".to_owned()],
        None => vec![line.to_owned()],
        Some((program, argument)) => vec![program.to_owned(), argument.trim().to_owned()],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn change(text: &str) -> Change {
        let word = |word: &str| word.to_owned();
        let id = Id { run: word("r1"), name: word("backup"), when: word("before"), phase: word("packages") };
        Change { id, node: word("n1"), text: word(text), script: None, limit: 30 }
    }

    /// A host with the real programs, but with its own `/var/lib`.
    fn host() -> (tempfile::TempDir, Host) {
        let root = tempfile::tempdir().unwrap();
        for directory in ["usr", "bin", "sbin", "lib", "lib64"] {
            std::os::unix::fs::symlink(Path::new("/").join(directory), root.path().join(directory)).unwrap();
        }
        let host = Host::at(root.path());
        (root, host)
    }

    fn apply(change: &Change, host: &Host) -> (Result<Receipt, Fault>, Vec<String>) {
        let mut told = Vec::new();
        let result = Hook::apply(change, host, &mut |progress| told.push(progress.text));
        (result, told)
    }

    #[test]
    fn it_runs_with_its_variables_and_without_input() {
        let (_root, host) = host();
        let text = "echo $SKEP_NODE $SKEP_PHASE $SKEP_RUN; echo loud >&2; cat; exit 0";
        let (result, told) = apply(&change(text), &host);
        assert_eq!(result.unwrap(), Receipt { status: 0, output: "n1 packages r1\nloud\n".to_owned() });
        assert_eq!(told, ["n1 packages r1", "loud"]);
    }

    #[test]
    fn a_run_never_begins_it_twice_and_another_run_does() {
        let (root, host) = host();
        let counter = root.path().join("count");
        let hook = change(&format!("echo x >> {}", counter.display()));
        let count = || std::fs::read_to_string(&counter).unwrap().lines().count();
        assert_eq!(apply(&hook, &host).0.unwrap().status, 0);
        assert_eq!(apply(&hook, &host).0.unwrap().status, 0);
        assert_eq!(count(), 1);
        assert_eq!(Hook::diff(&hook, &Hook::observe_one(&hook.id, &host).unwrap()), Ok(None));

        // As after a kill: the hook has been started, and its end is not known.
        write_record(&hook.id, None, &host).unwrap();
        let fault = apply(&hook, &host).0.unwrap_err();
        assert!(fault.cause.contains("skep does not run it twice"), "{fault}");
        assert!(Hook::diff(&hook, &Hook::observe_one(&hook.id, &host).unwrap()).is_err());
        assert_eq!(count(), 1);

        let mut next = hook;
        next.id.run = "r2".to_owned();
        assert_eq!(Hook::diff(&next, &Hook::observe_one(&next.id, &host).unwrap()), Ok(Some(next.clone())));
        apply(&next, &host).0.unwrap();
        assert_eq!(count(), 2);
    }

    #[test]
    fn a_failure_is_told_with_its_last_words_and_stays_one() {
        let (_root, host) = host();
        let hook = change("echo one; echo no space >&2; exit 7");
        for _ in 0..2 {
            let fault = apply(&hook, &host).0.unwrap_err();
            assert_eq!(fault.what, "hook backup, before packages");
            assert_eq!(fault.cause, "ended with exit code 7; last output: one\nno space");
            assert!(fault.help.unwrap().contains("`hooks`"));
        }
    }

    #[test]
    fn one_that_does_not_end_is_ended() {
        let (_root, host) = host();
        let hook = Change { limit: 1, ..change("echo waiting; sleep 600") };
        let fault = apply(&hook, &host).0.unwrap_err();
        assert!(
            fault.what == "hook backup, before packages" && fault.cause.contains("within 1 s"),
            "{fault}"
        );
        assert!(fault.help.unwrap().contains("timeout"));
    }

    #[test]
    fn output_is_bounded_while_it_runs_and_after() {
        let (_root, host) = host();
        let (result, told) = apply(&change("seq 1 100000; echo the end"), &host);
        let output = result.unwrap().output;
        assert!(output.len() <= 2 * KEPT + 8192 && output.ends_with("100000\nthe end\n"), "{}", output.len());
        assert_eq!((told.len(), told[0].as_str()), (MOST_LINES + 1, "1"));
    }

    #[test]
    fn a_script_is_run_by_what_it_names() {
        for (text, expected) in [
            ("echo a", vec!["sh"]),
            ("#!/bin/bash\n", vec!["/bin/bash"]),
            ("#! /usr/bin/env python3 -u \nprint()", vec!["/usr/bin/env", "python3 -u"]),
            ("#!\n", vec!["sh"]),
            ("", vec!["sh"]),
        ] {
            assert_eq!(interpreter(text), expected, "{text:?}");
        }
        let (_root, host) = host();
        let (result, _) = apply(&change("#!/bin/bash\necho ${BASH_VERSION:+bash}"), &host);
        assert_eq!(result.unwrap().output, "bash\n");
    }

    #[test]
    fn people_see_which_and_what() {
        let line = |change: &Change| Hook::describe(change).title;
        assert_eq!(
            line(&change("\n apt-mark showhold\n")),
            "hook backup, before packages: apt-mark showhold"
        );
        assert_eq!(line(&change("a\nb")), "hook backup, before packages: a …");
        let mut script = Change { script: Some("/x/y/backup.sh".into()), ..change("") };
        script.id.phase = "all".to_owned();
        assert_eq!(line(&script), "hook backup, before all else: backup.sh");
        assert_eq!(Hook::undo(&Receipt { status: 0, output: String::new() }), None);
    }

    #[test]
    fn a_note_of_version_1_is_read() {
        let ((_root, host), hook) = (host(), change("false"));
        let sample = r#"{"version":1,"run":"r1","end":{"status":0,"output":"done"}}"#;
        host.write_system_file(note_file(&hook.id), sample).unwrap();
        assert_eq!(apply(&hook, &host).0.unwrap().output, "done");
    }

    #[test]
    fn secrets_in_the_output_are_not_shown_or_stored() {
        let (_root, host) = host();
        let (result, told) = apply(&change("echo API_KEY=hunter2; echo password: hunter2; exit 1"), &host);
        let note = host.read_text(note_file(&change("").id)).unwrap();
        let all = format!("{result:?} {told:?} {note:?}");
        assert!(all.contains("password: ***") && !all.contains("hunter2"), "{all}");
    }
}
