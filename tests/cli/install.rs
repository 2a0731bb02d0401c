//! `install.sh` against a server on loopback. The releases there have scripts in the place of programs.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

use sha2::{Digest, Sha256};

const PLATFORMS: [&str; 3] = ["x86_64-linux", "aarch64-linux", "aarch64-macos"];

/// All programs that the script may need, except those that have alternatives.
const BASICS: [&str; 11] = ["cat", "chmod", "cmp", "cp", "gzip", "mkdir", "mktemp", "mv", "rm", "sed", "tar"];

/// A user's computer, and a server with a release.
struct Computer {
    root: tempfile::TempDir,
    url: String,
}

/// How a run of the script has ended.
#[derive(Debug)]
struct Ended {
    code: Option<i32>,
    output: String,
}

impl Ended {
    #[track_caller]
    fn assert(&self, code: i32, text: &str) {
        assert!(
            self.code == Some(code) && self.output.contains(text),
            "expected {code}, {text:?}: {self:#?}"
        );
    }
}

impl Computer {
    fn new() -> Option<Self> {
        Self::with(&["curl", if find("sha256sum").is_some() { "sha256sum" } else { "shasum" }])
    }

    /// A Linux on x86_64 with only these programs besides the basic ones.
    fn with(programs: &[&'static str]) -> Option<Self> {
        let root = tempfile::tempdir().unwrap();
        for folder in ["tools", "tmp", "my home", "served"] {
            fs::create_dir(root.path().join(folder)).unwrap();
        }
        for &program in BASICS.iter().chain(programs) {
            let package = if program == "shasum" { "perl" } else { program };
            if !crate::support::packages::has(package, || find(program).is_some()) {
                return None;
            }
            let path = find(program).unwrap();
            // macOS chooses the version of a Perl script by the path under which it was started.
            write_program(
                &root.path().join("tools").join(program),
                &format!("exec '{}' \"$@\"", path.display()),
            );
        }
        let computer = Self { url: serve(root.path().join("served")), root };
        computer.pretend("Linux", "x86_64");
        computer.publish("1.0.0", "");
        Some(computer)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.root.path().join(name)
    }

    fn pretend(&self, system: &str, machine: &str) {
        write_program(&self.path("tools/uname"), &format!("[ $1 = -s ] && echo {system} || echo {machine}"));
    }

    /// Serves a release. Its `skep` runs `first`, and then prints its version and platform.
    fn publish(&self, version: &str, first: &str) {
        let mut sums = format!("{}  skep_{version}_amd64.deb\n", "0".repeat(64));
        for platform in PLATFORMS {
            let name = format!("skep-{version}-{platform}");
            let program = format!("#!/bin/sh\n{first}\necho skep {version} {platform}\n");
            let mut archive =
                tar::Builder::new(flate2::write::GzEncoder::new(Vec::new(), Default::default()));
            let others = ["lib/skep/skep-other", "man/skep.1", "completions/skep", "completions/_skep"];
            for (file, content) in others.map(|file| (file, version)).into_iter().chain([("skep", &*program)])
            {
                let mut header = tar::Header::new_ustar();
                header.set_size(content.len() as u64);
                header.set_mode(0o644);
                header.set_uid(0);
                header.set_gid(0);
                header.set_mtime(1_000_000_000);
                archive.append_data(&mut header, format!("{name}/{file}"), content.as_bytes()).unwrap();
            }
            let bytes = archive.into_inner().unwrap().finish().unwrap();
            let sum: String = Sha256::digest(&bytes).iter().map(|byte| format!("{byte:02x}")).collect();
            sums += &format!("{sum}  {name}.tar.gz\n");
            fs::write(self.path(&format!("served/{name}.tar.gz")), bytes).unwrap();
        }
        fs::write(self.path("served/SHA256SUMS"), sums).unwrap();
    }

    fn install(&self) -> Ended {
        self.run(&[&self.url], &[])
    }

    /// Runs the script as `curl … | sh -s -- ARGUMENTS` does, with more folders at the end of the PATH.
    fn run(&self, arguments: &[&str], more_path: &[&str]) -> Ended {
        let path =
            std::env::join_paths(["tools"].iter().chain(more_path).map(|name| self.path(name))).unwrap();
        let mut shell = Command::new("/bin/sh");
        shell.args(["-s", "--"]).args(arguments).current_dir(self.root.path());
        shell.stdin(File::open(Path::new(env!("CARGO_MANIFEST_DIR")).join("install.sh")).unwrap());
        shell.env_clear().env("PATH", path).env("no_proxy", "127.0.0.1");
        let ended = shell.env("HOME", self.path("my home")).env("TMPDIR", self.path("tmp")).output().unwrap();
        assert_eq!(fs::read_dir(self.path("tmp")).unwrap().count(), 0, "temporary files are left");
        Ended {
            code: ended.status.code(),
            output: String::from_utf8([ended.stdout, ended.stderr].concat()).unwrap(),
        }
    }

    /// The files below the default prefix, each with its mode and its last line.
    fn installed(&self) -> Vec<String> {
        let prefix = self.path("my home/.local");
        let (mut folders, mut files) = (vec![prefix.clone()], Vec::new());
        while let Some(folder) = folders.pop() {
            for path in fs::read_dir(folder).into_iter().flatten().map(|entry| entry.unwrap().path()) {
                if path.is_dir() {
                    folders.push(path);
                    continue;
                }
                let mode = path.metadata().unwrap().permissions().mode() & 0o777;
                let (name, text) = (path.strip_prefix(&prefix).unwrap(), fs::read_to_string(&path).unwrap());
                files.push(format!("{} {mode:o} {}", name.display(), text.lines().last().unwrap()));
            }
        }
        files.sort();
        files
    }
}

fn files_of(version: &str) -> [String; 5] {
    [
        format!("bin/skep 755 echo skep {version} x86_64-linux"),
        format!("lib/skep/skep-other 755 {version}"),
        format!("share/bash-completion/completions/skep 644 {version}"),
        format!("share/man/man1/skep.1 644 {version}"),
        format!("share/zsh/site-functions/_skep 644 {version}"),
    ]
}

fn find(program: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH")?;
    std::env::split_paths(&path).map(|folder| folder.join(program)).find(|path| path.is_file())
}

/// Another process writes it: a file that this one has open while a test forks could not be run.
fn write_program(path: &Path, text: &str) {
    let script = r#"printf '#!/bin/sh\n%s\n' "$1" >"$0" && chmod 755 "$0""#;
    assert!(Command::new("sh").args(["-c", script]).arg(path).arg(text).status().unwrap().success());
}

/// Serves the files of a folder until the tests end, behind a redirect as on GitHub. Returns the URL.
fn serve(folder: PathBuf) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/release", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
            let path = head.first().and_then(|line| line.split(' ').nth(1)).unwrap_or_default();
            let file = path.strip_prefix("/stored/").and_then(|name| fs::read(folder.join(name)).ok());
            let (status, body) = match (path.strip_prefix("/release/"), file) {
                (Some(name), _) => (format!("302 Found\r\nLocation: /stored/{name}"), Vec::new()),
                (None, Some(bytes)) => ("200 OK".to_owned(), bytes),
                (None, None) => ("404 Not Found".to_owned(), b"not found".to_vec()),
            };
            let head =
                format!("HTTP/1.1 {status}\r\nContent-Length: {}\r\nConnection: close\r\n\r\n", body.len());
            let _ = stream.write_all(&[head.as_bytes(), &body].concat());
        }
    });
    url
}

#[test]
fn it_installs_with_either_tool_and_notices_a_wrong_sum_and_missing_files() {
    for programs in [["curl", "shasum"], ["wget", "sha256sum"]] {
        let Some(computer) = Computer::with(&programs) else { continue };
        computer.install().assert(0, "installed skep 1.0.0 x86_64-linux as ");
        assert_eq!(computer.installed(), files_of("1.0.0"));

        computer.publish("2.0.0", "");
        let archive = computer.path("served/skep-2.0.0-x86_64-linux.tar.gz");
        fs::copy(computer.path("served/skep-1.0.0-x86_64-linux.tar.gz"), &archive).unwrap();
        computer.install().assert(1, "but SHA256SUMS lists");
        for file in [archive, computer.path("served/SHA256SUMS")] {
            fs::remove_file(&file).unwrap();
            let name = file.file_name().unwrap().display();
            computer.install().assert(1, &format!("cannot download {}/{name}", computer.url));
        }
        assert_eq!(computer.installed(), files_of("1.0.0"));
    }
}

#[test]
fn a_second_run_replaces_the_files_without_writing_into_them() {
    let Some(computer) = Computer::new() else { return };
    for _ in 0..2 {
        computer.install().assert(0, "installed skep 1.0.0");
        assert_eq!(computer.installed(), files_of("1.0.0"));
    }
    let open = |name| File::open(computer.path("my home/.local").join(name)).unwrap();
    let in_use = ["bin/skep", "lib/skep/skep-other"].map(open);
    computer.publish("1.1.0-rc.1", "");
    computer.install().assert(0, "installed skep 1.1.0-rc.1");
    assert_eq!(computer.installed(), files_of("1.1.0-rc.1"));
    assert!(in_use.into_iter().all(|file| std::io::read_to_string(file).unwrap().contains("1.0.0")));
}

#[test]
fn a_program_that_does_not_start_replaces_nothing() {
    let Some(computer) = Computer::new() else { return };
    computer.install().assert(0, "installed");
    computer.publish("2.0.0", "echo 'GLIBC_2.99 not found' >&2; exit 1");
    computer.install().assert(1, "does not start on this computer");
    assert_eq!(computer.installed(), files_of("1.0.0"));
}

#[test]
fn each_system_gets_its_archive_or_a_refusal() {
    let Some(computer) = Computer::new() else { return };
    for (system, machine, code, text) in [
        ("Linux", "aarch64", 0, "1.0.0 aarch64-linux"),
        ("Darwin", "arm64", 0, "1.0.0 aarch64-macos"),
        ("Darwin", "x86_64", 1, "no release for Darwin on x86_64"),
        ("Linux", "armv7l", 1, "no release for Linux on armv7l"),
        ("FreeBSD", "arm64", 1, "no release for FreeBSD on arm64"),
        ("MINGW64_NT-10.0", "x86_64", 1, "run this script in WSL"),
    ] {
        computer.pretend(system, machine);
        computer.install().assert(code, text);
    }
    computer.pretend("Darwin", "x86_64");
    write_program(&computer.path("tools/sysctl"), "[ $2 = sysctl.proc_translated ] && echo 1");
    computer.install().assert(0, "1.0.0 aarch64-macos");
}

#[test]
fn the_sums_must_list_one_archive() {
    let Some(computer) = Computer::new() else { return };
    let path = computer.path("served/SHA256SUMS");
    let sums = fs::read_to_string(&path).unwrap();
    for (text, error) in [
        ("<html>Log in</html>".to_owned(), "lists no archive for x86_64-linux"),
        (sums.replace("skep-1.0.0", "skep-/../1.0.0"), "lists no archive"),
        (sums.replace("1.0.0", "0.9.0") + &sums, "lists several archives"),
    ] {
        fs::write(&path, text).unwrap();
        computer.install().assert(1, error);
    }
    assert_eq!(computer.installed(), [""; 0]);
}

#[test]
fn it_says_if_a_shell_will_not_find_the_program() {
    let Some(computer) = Computer::new() else { return };
    let bin = "my home/.local/bin";
    computer.install().assert(0, &format!("export PATH=\"{}:$PATH\"", computer.path(bin).display()));
    let found = computer.run(&[&computer.url], &[bin]);
    assert!(found.code == Some(0) && !found.output.contains("PATH"), "{found:?}");
    symlink(computer.path("tools/uname"), computer.path("tools/skep")).unwrap();
    computer.run(&[&computer.url], &[bin]).assert(0, "another skep comes first in your PATH");
}

#[test]
fn a_prefix_is_used_or_refused() {
    let Some(computer) = Computer::new() else { return };
    computer.run(&[&format!("{}/", computer.url), "--prefix", "opt/"], &[]).assert(0, "/opt/bin/skep");
    assert!(computer.path("opt/lib/skep/skep-other").is_file());
    computer.run(&["--prefix=opt/bin/skep", &computer.url], &[]).assert(1, "cannot write to");
    fs::create_dir_all(computer.path("taken/bin/skep")).unwrap();
    computer.run(&["--prefix=taken", &computer.url], &[]).assert(1, "is a folder");
    assert_eq!(computer.installed(), [""; 0]);
}

#[test]
fn it_names_what_it_lacks() {
    let Some(computer) = Computer::with(&[]) else { return };
    let without_url = computer.run(&[], &[]);
    without_url.assert(2, "name the URL of a release");
    assert!(!without_url.output.contains("://"), "{without_url:?}");
    computer.run(&["--prefix"], &[]).assert(2, "--prefix needs a folder");
    computer.run(&["--prefix=", &computer.url], &[]).assert(2, "name a folder");
    computer.run(&["--root"], &[]).assert(2, "no option --root");
    computer.run(&[&computer.url, &computer.url], &[]).assert(2, "only one URL");
    computer.install().assert(1, "neither curl nor wget");
    write_program(&computer.path("tools/curl"), "exit 1");
    computer.install().assert(1, "neither sha256sum nor shasum");
}
