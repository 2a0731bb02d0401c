//! Reads arguments for `ssh` from a variable. Carries over those for which skep has a key, and reports the others.

use super::draft::Candidate;
use super::findings::Findings;
use super::word::{Word, shown};
use super::words::split;

/// The help for an option of ssh that the inventory has no key for.
pub(super) const IN_SSH_CONFIG: &str = "write it into ~/.ssh/config for these hosts";

/// Options of ssh_config(5) that skep does not need. For example, it always keeps one connection per host.
const NEEDLESS: &[&str] = &[
    "addkeystoagent",
    "batchmode",
    "compression",
    "connectionattempts",
    "connecttimeout",
    "controlmaster",
    "controlpath",
    "controlpersist",
    "loglevel",
    "preferredauthentications",
    "requesttty",
    "serveralivecountmax",
    "serveraliveinterval",
    "tcpkeepalive",
];

/// Adds the arguments to the candidate, and reports those that are not carried over. Does not replace values that the
/// candidate already has.
pub(super) fn apply(arguments: &Word, candidate: &mut Candidate, findings: &mut Findings) {
    let Ok(words) = split(arguments, 0) else {
        let message = "these arguments for ssh are not carried over";
        return findings.note(arguments, message, "a quote in them is not closed");
    };
    let mut words = words.into_iter().map(|word| word.value);
    while let Some(word) = words.next() {
        match flag(&word) {
            None => findings.skipped(arguments, "an argument for ssh", IN_SSH_CONFIG),
            Some((letter, _)) if "46ACkqTtvxXY".contains(letter) => {}
            Some((letter, joined)) => {
                let is_next = joined.is_empty() && "BbcDEeFIiJLlmOopQRSWw".contains(letter);
                let value = if is_next { words.next().unwrap_or_default() } else { joined.to_owned() };
                option(letter, &value, arguments, candidate, findings);
            }
        }
    }
}

/// The letter of `-i` or `-iFILE`, and the text that follows it in the same word.
fn flag(word: &str) -> Option<(char, &str)> {
    let mut rest = word.strip_prefix('-')?.chars();
    let letter = rest.next().filter(|letter| letter.is_ascii_alphanumeric())?;
    Some((letter, rest.as_str()))
}

fn option(letter: char, value: &str, at: &Word, candidate: &mut Candidate, findings: &mut Findings) {
    let (name, value) = match letter {
        'J' => ("ProxyJump", value),
        'i' => ("IdentityFile", value),
        'l' => ("User", value),
        'p' => ("Port", value),
        'o' => value.split_once(['=', ' ']).map_or((value, ""), |(name, value)| (name.trim(), value.trim())),
        other => return findings.skipped(at, format!("`-{other}`"), IN_SSH_CONFIG),
    };
    named(name, value, at, candidate, findings);
}

fn named(name: &str, value: &str, at: &Word, candidate: &mut Candidate, findings: &mut Findings) {
    match name.to_ascii_lowercase().as_str() {
        "proxyjump" => set(&mut candidate.node.jump, at.with(value)),
        "proxycommand" => match jump_of(value) {
            Some(jump) => set(&mut candidate.node.jump, at.with(jump)),
            None if may_hold_a_secret(value) => findings.secret(at, "this `ProxyCommand` may contain a password and is not carried over", "write `proxy_command` into the result, without the password in it"),
            None => set(&mut candidate.node.proxy_command, at.with(value)),
        },
        "user" => set(&mut candidate.node.user, at.with(value)),
        "port" => set(&mut candidate.port, at.with(value)),
        "identityfile" => candidate.keys.push(at.with(value)),
        "userknownhostsfile" if value != "/dev/null" && !value.contains(' ') => {
            set(&mut candidate.known_hosts, at.with(value));
        }
        "stricthostkeychecking" | "userknownhostsfile" => findings.skipped(at, format!("`{}`", shown(name)), "skep always checks host keys: it asks about new ones once, or takes them with `--accept-new-host-keys`"),
        needless if NEEDLESS.contains(&needless) => {}
        _ => findings.skipped(at, format!("the option `{}` of ssh", shown(name)), IN_SSH_CONFIG),
    }
}

fn set(place: &mut Option<Word>, value: Word) {
    if place.is_none() && !value.value.is_empty() {
        *place = Some(value);
    }
}

/// Says yes rather too often, because an inventory is likely in git.
fn may_hold_a_secret(command: &str) -> bool {
    let lower = command.to_ascii_lowercase();
    ["pass", "auth", "token", "secret", "://"].iter().any(|word| lower.contains(word))
}

/// The host that a ProxyCommand of the usual form goes through: `ssh -W %h:%p -q -p 2222 user@bastion`.
fn jump_of(command: &str) -> Option<String> {
    let words: Vec<String> = split(command, 0).ok()?.into_iter().map(|word| word.value).collect();
    let (program, arguments) = words.split_first()?;
    if program != "ssh" && !program.ends_with("/ssh") {
        return None;
    }
    let (mut host, mut user, mut port, mut forwards) = (None, None, None, false);
    let mut arguments = arguments.iter();
    while let Some(argument) = arguments.next() {
        match argument.as_str() {
            "-W" => forwards = arguments.next()? == "%h:%p",
            "-p" => port = Some(arguments.next()?.clone()),
            "-l" => user = Some(arguments.next()?.clone()),
            "-q" | "-A" | "-C" | "-T" => {}
            // skep has its own rules for the host keys of jump hosts.
            "-o" if arguments.next()?.to_ascii_lowercase().starts_with("stricthostkeychecking") => {}
            word if !word.starts_with('-') && host.is_none() => host = Some(word.to_owned()),
            _ => return None,
        }
    }
    let host = host.filter(|_| forwards)?;
    let user = user.map(|user| format!("{user}@")).unwrap_or_default();
    let port = port.map(|port| format!(":{port}")).unwrap_or_default();
    Some(format!("{user}{host}{port}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn applied(arguments: &str) -> (Candidate, usize) {
        let word = |text: &str| Word::new(text.into(), 0..1);
        let mut candidate = Candidate::default();
        let mut findings = Findings::default();
        apply(&word(arguments), &mut candidate, &mut findings);
        (candidate, findings.into_problems().len())
    }

    #[test]
    fn jump_hosts_are_found_in_each_form() {
        for (arguments, jump) in [
            ("-J bastion", "bastion"),
            ("-Jpi@bastion:2222", "pi@bastion:2222"),
            ("-o ProxyJump=a,b", "a,b"),
            ("-oProxyJump=a -J b", "a"),
            ("-o 'ProxyCommand=ssh -W %h:%p -q pi@bastion'", "pi@bastion"),
            ("-o ProxyCommand=\"ssh -p 2222 -l pi -W %h:%p bastion\"", "pi@bastion:2222"),
        ] {
            let (candidate, notes) = applied(arguments);
            assert_eq!(candidate.node.jump.map(|jump| jump.value).as_deref(), Some(jump), "{arguments}");
            assert_eq!(notes, 0, "{arguments}");
        }
    }

    #[test]
    fn what_has_a_key_is_taken_and_the_rest_is_told() {
        let (candidate, notes) = applied("-C -i ~/a -p 23 -l pi -o IdentityFile=~/b -o ControlMaster=auto");
        let keys: Vec<_> = candidate.keys.iter().map(|key| key.value.as_str()).collect();
        assert_eq!((keys, notes), (vec!["~/a", "~/b"], 0));
        assert_eq!(candidate.port.map(|port| port.value).as_deref(), Some("23"));
        let (candidate, notes) = applied("-o ProxyCommand='nc -x proxy %h %p'");
        assert_eq!(
            candidate.node.proxy_command.map(|command| command.value).as_deref(),
            Some("nc -x proxy %h %p")
        );
        assert_eq!(notes, 0);
        for (arguments, count) in [
            ("-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null", 2),
            ("-o ProxyCommand='nc --proxy-auth pi:x -x proxy %h %p'", 1),
            ("-o ProxyCommand='sshpass -p x ssh -W %h:%p b'", 1),
            ("-L 1:b:2 word", 2),
            ("-o ForwardAgent=yes -Z", 2),
            ("'", 1),
            ("-o", 1),
            ("-J", 0),
        ] {
            let (candidate, notes) = applied(arguments);
            assert_eq!((notes, candidate.node.jump), (count, None), "{arguments}");
        }
    }
}
