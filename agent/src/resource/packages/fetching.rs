//! Decides whether a run of apt downloads through the controller or from the package servers.

use super::reach;
use crate::host::{CommandOutput, Detour, Fault, Host, Order};

/// Makes the controller download a file again that it has from an earlier run.
const NO_CACHE: [&str; 2] = ["-o", "Acquire::skep::No-Cache=true"];

/// Runs apt or its helper with more options, which choose the way. Tries the other way if a download fails and the
/// step allows it. `is_reachable` says whether the host can reach its servers.
pub(in super::super) fn fetch(
    host: &Host,
    is_reachable: &dyn Fn() -> bool,
    run: &mut dyn FnMut(&[&str]) -> Result<CommandOutput, Fault>,
) -> Result<CommandOutput, Fault> {
    let Some(detour) = host.detour().filter(|detour| detour.order != Order::DirectFirst || !is_reachable())
    else {
        return run(&[]);
    };
    let (uid, gid) = host.owner()?;
    host.write_atomically(Detour::METHOD, detour.method.as_bytes(), 0o700, uid, gid)?;
    let output = shared(detour, run);
    host.remove_file(Detour::METHOD)?;
    let output = output?;
    if detour.order == Order::SharedFirst && lacks_a_file(&output) && is_reachable() {
        return run(&[]);
    }
    Ok(output)
}

/// Why apt need not be tried: the host can reach no server of its sources, or of one file of them, and has no detour.
pub(super) fn obstacle(host: &Host, file: Option<&str>) -> Option<reach::Unreachable> {
    host.detour().is_none().then(|| reach::of_sources(host, file)).flatten()
}

fn shared(
    detour: &Detour,
    run: &mut dyn FnMut(&[&str]) -> Result<CommandOutput, Fault>,
) -> Result<CommandOutput, Fault> {
    let mut options: Vec<&str> = detour.options.iter().map(String::as_str).collect();
    let output = run(&options)?;
    // A repository may replace a package and keep its name.
    if !output.stderr.contains("Hash Sum mismatch") && !output.stderr.contains("has unexpected size") {
        return Ok(output);
    }
    options.extend(NO_CACHE);
    run(&options)
}

/// `apt-get update` only warns of this, and exits with 0. The method ends if the controller is silent.
fn lacks_a_file(output: &CommandOutput) -> bool {
    ["Failed to fetch", "have a Release file", "has died unexpectedly"]
        .iter()
        .any(|words| output.stderr.contains(words))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The last option of each run of apt, which prints `errors` in turn.
    fn ways(order: Option<Order>, is_reachable: bool, errors: &[&str]) -> Vec<String> {
        let root = tempfile::tempdir().unwrap();
        let detour = |order| Detour { method: "#!/bin/sh\n".into(), options: vec!["shared".into()], order };
        let host = Host::at(root.path()).with_detour(order.map(detour));
        let mut ways = Vec::new();
        let mut run = |options: &[&str]| {
            assert_eq!(host.path(Detour::METHOD).exists(), !options.is_empty());
            let stderr = errors.get(ways.len()).copied().unwrap_or_default().to_owned();
            ways.push(options.last().copied().unwrap_or("direct").to_owned());
            Ok(CommandOutput { status: 0, stdout: String::new(), stderr })
        };
        fetch(&host, &|| is_reachable, &mut run).unwrap();
        assert!(!host.path(Detour::METHOD).exists());
        ways
    }

    #[test]
    fn the_other_way_is_tried_only_if_it_is_allowed_and_can_work() {
        use Order::*;
        let failed = ["W: Failed to fetch http://m/InRelease  502"];
        assert_eq!(ways(None, false, &failed), ["direct"]);
        assert_eq!(ways(Some(SharedFirst), true, &[]), ["shared"]);
        assert_eq!(ways(Some(SharedFirst), true, &["E: dpkg returned an error"]), ["shared"]);
        assert_eq!(ways(Some(SharedFirst), true, &failed), ["shared", "direct"]);
        assert_eq!(ways(Some(SharedFirst), false, &failed), ["shared"]);
        assert_eq!(ways(Some(DirectFirst), true, &[]), ["direct"]);
        assert_eq!(ways(Some(DirectFirst), false, &[]), ["shared"]);
        assert_eq!(ways(Some(SharedOnly), true, &failed), ["shared"]);
        assert_eq!(ways(Some(Bundle), true, &failed), ["shared"]);
    }

    #[test]
    fn a_file_with_a_wrong_hash_is_fetched_once_more() {
        let wrong = ["E: Failed to fetch http://m/a.deb  Hash Sum mismatch"; 2];
        assert_eq!(ways(Some(Order::SharedOnly), true, &wrong), ["shared", NO_CACHE[1]]);
    }
}
