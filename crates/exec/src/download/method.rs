//! The program and the options that send apt to the port of a tunnel. A proxy could not do this for https.

use skep_agent::host::{Detour, Order};
use skep_agent::server::lock;

/// The options with which apt asks the program in `method.sh` for each URL, and its own program for the new one.
/// Differences between lists would only help nodes that have the same old lists.
const OPTIONS: [&str; 4] = [
    "Dir::Bin::Methods::skep=/usr/lib/apt/methods/http",
    "Acquire::skep::Proxy=DIRECT",
    "Acquire::skep::Timeout=90",
    "Acquire::PDiffs=false",
];

/// Debian's security lists expire after a week, and a bundle must last longer.
const IGNORE_AGE: &str = "Acquire::Check-Valid-Until=false";

pub(super) fn detour(port: u16, secret: &str, order: Order) -> Detour {
    let methods = ["http", "https"].map(|scheme| format!("Dir::Bin::Methods::{scheme}={}", Detour::METHOD));
    let ignores_age = (order == Order::Bundle).then_some(IGNORE_AGE);
    let options = methods.iter().map(String::as_str).chain(OPTIONS).chain(ignores_age);
    let options = options.flat_map(|option| ["-o", option]).map(str::to_owned).collect();
    let method = include_str!("method.sh").replace("@PLACE@", &format!("127.0.0.1:{port}/{secret}"));
    Detour { method: method.replace("@LOCK@", lock::PATH), options, order }
}

#[cfg(target_os = "linux")]
#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn apt_is_redirected_until_the_controller_is_silent() {
        let method = detour(4000, "secret", Order::SharedFirst).method;
        let method = method.replace("sleep 5", "sleep 0.2").replace(lock::PATH, "/dev/null");
        let mut command = Command::new("sh");
        let mut child =
            command.args(["-c", &method]).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let (mut input, mut printed) = (child.stdin.take().unwrap(), String::new());
        let requests =
            "601 Configuration\nConfig-Item: a=b\n\n600 URI Acquire\nURI: https://m/a%s+$b\nFilename: f\n\n";
        input.write_all(requests.as_bytes()).unwrap();
        // The input stays open.
        child.stdout.take().unwrap().read_to_string(&mut printed).unwrap();
        child.wait().unwrap();
        let answer =
            "103 Redirect\nURI: https://m/a%s+$b\nNew-URI: skep://127.0.0.1:4000/secret/https/m/a%s+$b";
        assert_eq!(printed.split_terminator("\n\n").skip(1).collect::<Vec<_>>(), [answer]);
    }

    #[test]
    fn only_a_bundle_may_have_expired_lists() {
        let ignores_age = |order| detour(1, "", order).options.contains(&IGNORE_AGE.to_owned());
        assert_eq!([Order::SharedOnly, Order::Bundle].map(ignores_age), [false, true]);
    }
}
