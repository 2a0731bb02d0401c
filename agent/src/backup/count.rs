//! `skep-agent backup count`: measures a snapshot of which no state knows the size.

use std::time::Duration;

use serde_json::Value;

use super::places::PROGRAM;
use crate::host::{Fault, Host};

/// The input has the repository and the snapshot, on a line each. The output is the pair of its bytes and its files.
pub(super) fn print(host: &Host) -> Result<(), Fault> {
    let text =
        std::io::read_to_string(std::io::stdin()).map_err(|error| Fault::new("the question", error))?;
    let (repository, id) =
        text.split_once('\n').ok_or_else(|| Fault::new("the question", "it names no snapshot"))?;
    let mut bytes = 0;
    let mut files = 0;
    let mut add = |line: &str| {
        if let Ok(entry) = serde_json::from_slice::<Value>(line.as_bytes())
            && entry["type"] == "file"
        {
            files += 1_u64;
            bytes += entry["size"].as_u64().unwrap_or(0);
        }
    };
    let list = host.command(PROGRAM).args(["backup", "restic", repository, "--no-lock", "ls", "--json", id]);
    list.keep(64 << 10).limit(Duration::from_secs(600)).run_streaming(&mut add)?.expect_success(id)?;
    println!("[{bytes},{files}]");
    Ok(())
}
