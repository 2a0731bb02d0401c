//! Installs the Debian packages that a test needs, if it runs as root.

use std::collections::BTreeSet;
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};

/// Whether `is_there` holds, after an installation of the package if that is needed. If not, the test is left out.
pub(crate) fn has(package: &'static str, is_there: impl Fn() -> bool) -> bool {
    // The other tests must wait until the package is whole.
    static TRIED: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());
    let mut tried = TRIED.lock().unwrap_or_else(PoisonError::into_inner);
    let may_install = nix::unistd::geteuid().is_root() && Path::new("/usr/bin/apt-get").exists();
    if !is_there() && may_install && tried.insert(package) {
        let _ = writeln!(std::io::stderr(), "installing what these tests need: {package}");
        let mut script = Command::new("sh");
        script
            .args(["-c", include_str!("install.sh"), "install", package])
            .stdin(Stdio::null())
            .stdout(Stdio::null());
        script.status().expect("a shell runs");
    }
    if !is_there() {
        super::left_out(&format!("the Debian package {package}"));
    }
    is_there()
}
