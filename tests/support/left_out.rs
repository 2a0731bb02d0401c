//! Collects what the programs of one `cargo test` have left out. The last program sums it up.

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

/// It has a line for each test. All test programs of a run have the same parent.
pub(crate) fn list() -> PathBuf {
    Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("left-out-{}", std::os::unix::process::parent_id()))
}

/// Notes that a test leaves something out because this computer lacks `what`. With `SKEP_REQUIRE=all`, it fails instead.
pub(crate) fn left_out(what: &str) {
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    assert!(
        std::env::var_os("SKEP_REQUIRE").is_none_or(|required| required != "all"),
        "SKEP_REQUIRE=all, but this computer lacks {what}"
    );
    let _turn = ONE_AT_A_TIME.lock();
    let line = what.replace('\n', " ") + "\n";
    // A run of one program has no summary. The harness would swallow the output of a macro.
    if !fs::read_to_string(list()).is_ok_and(|known| known.contains(&line)) {
        let _ = write!(std::io::stderr(), "left out: this computer lacks {line}");
    }
    let file = File::options().create(true).append(true).open(list());
    file.and_then(|mut file| file.write_all(line.as_bytes())).expect("the list is written");
}
