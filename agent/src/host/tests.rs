//! Hosts for tests: a folder of their own, with the files and programs that they need.

use std::fs;

use super::*;

/// A host that has these files. It is gone with the folder.
pub(crate) fn host(files: &[(&str, &str)]) -> (tempfile::TempDir, Host) {
    let root = tempfile::tempdir().expect("a temporary directory");
    let host = Host::at(root.path());
    for (path, text) in files {
        let path = host.path(path);
        fs::create_dir_all(path.parent().expect("a parent")).expect("a directory");
        fs::write(path, text).expect("a file");
    }
    (root, host)
}

/// Writes a program.
///
/// Another process writes it. If this process did, the fork of another test could hold the file open for writing, and
/// the kernel would refuse to run it.
pub(crate) fn write_program(path: &Path, text: &str) {
    fs::create_dir_all(path.parent().expect("a parent")).expect("a directory");
    let write = "printf %s \"$2\" >\"$1\" && chmod 755 \"$1\"";
    let written = std::process::Command::new("sh").args(["-c", write, "sh"]).arg(path).arg(text).status();
    assert!(written.expect("a shell").success());
}

/// Gives the host a program in /usr/sbin, which runs in the host's root.
pub(crate) fn program(host: &Host, name: &str, script: &str) {
    let text = format!("#!/bin/sh\ncd '{}'\n{script}\n", host.path("/").display());
    write_program(&host.path(format!("/usr/sbin/{name}")), &text);
}

/// Gives the host a program in /usr/bin.
pub(crate) fn install(host: &Host, program: &str, text: &str) {
    write_program(&host.path(format!("/usr/bin/{program}")), text);
}

#[test]
fn paths_are_below_the_root() {
    assert_eq!(Host::real().path("/etc/exports"), Path::new("/etc/exports"));
    assert_eq!(Host::at("/tmp/x").path("/etc/exports"), Path::new("/tmp/x/etc/exports"));
    assert_eq!(Host::at("/tmp/x").path("etc/exports"), Path::new("/tmp/x/etc/exports"));
    assert_eq!(Host::at("/tmp/x").path("/"), Path::new("/tmp/x/"));
}
