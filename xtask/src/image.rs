//! Makes the container image for `skep serve --forward`, as an archive for `docker load`. It has skep, the C library
//! and the certificates that this computer trusts, and no shell.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::json;

use crate::arch::{self, Arch};
use crate::build::{output, run};
use crate::dist::copy;
use crate::failure::{Failure, Result};
use crate::release::{VERSION, empty, pack, tar};
use crate::toolchain::in_path;

/// The libraries that skep needs, apart from their loader. A build for old versions of glibc names the last three.
const LIBRARIES: [&str; 6] =
    ["libc.so.6", "libm.so.6", "libgcc_s.so.1", "libpthread.so.0", "libdl.so.2", "libutil.so.1"];
/// Files that have the same path on this computer and in the image.
const SAME: [&str; 3] = [
    "etc/ssl/certs/ca-certificates.crt",
    "usr/share/doc/libc6/copyright",
    "usr/share/doc/libgcc-s1/copyright",
];
/// The user `nobody`.
const USER: u32 = 65534;

/// The packages that this computer lacks for the images. The compilers say where their libraries are.
pub(crate) fn missing_packages() -> Vec<String> {
    let missing = arch::ALL.into_iter().filter(|arch| !in_path(arch.gcc));
    missing
        .flat_map(|arch| [arch.gcc_package.to_owned(), format!("libc6-dev-{}-cross", arch.debian)])
        .collect()
}

pub(crate) fn archive(dist: &Path, arch: &Arch, binary: &Path, date: &str) -> Result<PathBuf> {
    let folder = empty(&dist.join("image"))?;
    let (root, layer) = (folder.join("root"), folder.join("layer.tar"));
    for (from, to) in files(arch, binary)? {
        let to = root.join(to);
        fs::create_dir_all(to.parent().unwrap_or(&root)).map_err(Failure::io(to.display()))?;
        copy(&from, &to)?;
    }
    run(
        tar(date, 0).arg("--create").arg("--file").arg(&layer).arg("--directory").arg(&root).arg("."),
        "tar",
    )?;
    empty(&root.join("state"))?;
    run(
        tar(date, USER)
            .arg("--append")
            .arg("--file")
            .arg(&layer)
            .arg("--directory")
            .arg(&root)
            .arg("./state"),
        "tar",
    )?;
    let sum = output(Command::new("sha256sum").arg(&layer), "sha256sum")?;
    let config = json!({
        "architecture": arch.debian,
        "os": "linux",
        "config": {
            "Entrypoint": ["/skep"],
            "User": format!("{USER}:{USER}"),
            "Env": ["XDG_STATE_HOME=/state"],
            "Volumes": { "/state": {} },
            "ExposedPorts": { "9327/tcp": {} },
            // The first process of a container would ignore the usual signal. Every hint is on the disk already.
            "StopSignal": "SIGKILL",
        },
        "rootfs": { "type": "layers", "diff_ids": [format!("sha256:{}", String::from_utf8_lossy(&sum[..64]))] },
    });
    let manifest = json!([{ "Config": "config.json", "RepoTags": [format!("skep:{VERSION}")], "Layers": ["layer.tar"] }]);
    for (name, content) in [("config.json", config), ("manifest.json", manifest)] {
        fs::write(folder.join(name), content.to_string()).map_err(Failure::io(name))?;
    }
    let archive = dist.join(format!("skep-{VERSION}-{}-image.tar.gz", arch.name));
    pack(&archive, &folder, &["config.json", "layer.tar", "manifest.json"], date)?;
    fs::remove_dir_all(&folder).map_err(Failure::io(folder.display()))?;
    Ok(archive)
}

/// The files of the image: where each is on this computer, and its path there.
fn files(arch: &Arch, binary: &Path) -> Result<Vec<(PathBuf, String)>> {
    let library = |name: &str| {
        let path = output(Command::new(arch.gcc).arg(format!("-print-file-name={name}")), arch.gcc)?;
        Ok(PathBuf::from(String::from_utf8_lossy(&path).trim()))
    };
    let loader =
        if arch.name == "x86_64" { "lib64/ld-linux-x86-64.so.2" } else { "lib/ld-linux-aarch64.so.1" };
    let mut files = vec![(binary.to_owned(), "skep".to_owned())];
    for path in LIBRARIES.map(|name| format!("lib/{name}")).into_iter().chain([loader.to_owned()]) {
        files.push((library(path.rsplit('/').next().unwrap_or_default())?, path));
    }
    files.extend(SAME.map(|path| (Path::new("/").join(path), path.to_owned())));
    Ok(files)
}
