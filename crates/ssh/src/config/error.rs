//! Why ssh's configuration cannot be used.

use skep_agent::resource::Problem;

use super::HostQuery;

/// `ssh` itself refuses its configuration. Its `words` usually name file and line.
pub(super) fn refused(host: &str, words: &str) -> Problem {
    let help = match words.contains("jumphost loop") {
        true => {
            "leave the jump host out of its own ProxyJump: `Host * !JUMPHOST`, or set `ProxyJump none` \
                 for it further up"
        }
        false => &format!("correct it until `ssh -G {host}` reports no error"),
    };
    Problem::new(format!("ssh cannot use its configuration: {words}"), help)
}

/// `ssh` cannot be run, or does not end.
pub(super) fn failed(host: &str, why: &str) -> Problem {
    let help = format!("check what `ssh -G {host}` waits for: a `Match exec` command or a name server");
    Problem::new(format!("`ssh -G {host}` {why}"), help)
}

pub(super) fn needs_ssh(why: &str) -> Problem {
    let help = "install OpenSSH's client: `apt-get install openssh-client`";
    Problem::new(format!("ssh's configuration cannot be read without `ssh` itself: {why}"), help)
}

pub(super) fn bad_value(host: &str, option: &str, why: &str) -> Problem {
    let help = format!("correct {option}; `ssh -G {host}` shows it");
    Problem::new(format!("{option} in ssh's configuration of {host} cannot be used: {why}"), help)
}

pub(super) fn circle(before: &[HostQuery], last: &str) -> Problem {
    let hosts: Vec<_> = before.iter().map(|question| question.host.as_str()).chain([last]).collect();
    let help = "write `ProxyJump none` for the host that is reached directly";
    Problem::new(format!("the jump hosts form a loop: {}", hosts.join(" through ")), help)
}
