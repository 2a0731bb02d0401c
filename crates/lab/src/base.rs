//! Builds the trees below the nodes' own layers. A tree is the file system of a minimal Debian. Each recipe is built
//! once, and the result is cached.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

use super::arch::Arch;
use super::command::{checked, tool};
use super::error::{LabError, at};
use super::lock::Lock;
use super::recipe::Recipe;
use super::state::write_atomically;
use super::tree::remove;
use super::{Progress, machine::image};

/// The folder with the finished trees. They may be removed if no lab exists.
pub(super) const CACHE: &str = "/var/cache/skep/lab";
/// The path of [`unpacked`] in a node. It is not below /var, where people and tests search for the node's own files.
pub(super) const UNPACKED_IN_NODES: &str = "/skep-lab";

/// The folder with the packages that any node has decompressed; see `dpkg-deb.sh`.
pub(super) fn unpacked() -> PathBuf {
    Path::new(CACHE).join("unpacked")
}

pub(super) fn make_unpacked() -> Result<(), LabError> {
    at(fs::create_dir_all(unpacked()), "make", &unpacked())
}

/// Returns the tree of this recipe, and builds it if it is not in the cache.
pub(super) fn ensure(recipe: &Recipe, progress: &mut dyn FnMut(Progress)) -> Result<PathBuf, LabError> {
    let cache = Path::new(CACHE);
    let tree = cache.join(recipe.hash());
    if tree.is_dir() {
        return Ok(tree);
    }
    make_unpacked()?;
    let _lock = Lock::take(&cache.join(format!("{}.lock", recipe.hash())), recipe.build_limit())?;
    if !tree.is_dir() {
        build(recipe, &tree, progress)?;
    }
    Ok(tree)
}

/// Builds the tree under another name and then renames it, so that an unfinished tree is never used.
fn build(recipe: &Recipe, tree: &Path, progress: &mut dyn FnMut(Progress)) -> Result<(), LabError> {
    let partial = tree.with_extension("partial");
    let inputs = tree.with_extension("inputs");
    remove(&partial)?;
    remove(&inputs)?;
    at(fs::create_dir_all(&inputs), "make", &inputs)?;
    let smaller = recipe.smaller().map(|smaller| ensure(&smaller, progress)).transpose()?;
    let mut command = match &smaller {
        Some(smaller) => extender(recipe, smaller, &partial),
        None => builder(recipe, &inputs, &partial)?,
    };
    checked(&mut command, "", recipe.build_limit(), &mut |line| progress(Progress::Base(line.to_owned())))
        .map_err(|cause| recipe.failed(cause))?;
    customise(&partial)?;
    let whole = if let Some(arch) = recipe.machine {
        let image = tree.with_extension("image");
        remove(&image)?;
        progress(Progress::Base("creating a disk image".to_owned()));
        image::make(arch, &partial, &image)?;
        image
    } else {
        if smaller.is_none() {
            fit_for_namespaces(&partial)?;
        }
        partial
    };
    remove(&inputs)?;
    at(fs::rename(&whole, tree), "rename", &whole)
}

/// Runs a program in its own namespaces. The kernel ends them together with skep, so that a killed build leaves no
/// process and no mount behind.
fn in_namespaces() -> Command {
    let mut command = tool("setpriv");
    command.args(["--pdeathsig", "KILL", "unshare", "--mount", "--pid", "--fork", "--kill-child"]);
    command.arg("--mount-proc");
    command
}

/// The command that makes a tree from a copy of a smaller one.
fn extender(recipe: &Recipe, smaller: &Path, target: &Path) -> Command {
    let script = format!("{}set -- \"$tree\"\n{}", include_str!("extend.sh"), last_steps(recipe).join("\n"));
    let mut command = in_namespaces();
    command.args(["sh", "-c", &script, "extend.sh"]).args([smaller, target, &unpacked()]);
    command.arg(UNPACKED_IN_NODES).args(recipe.packages());
    command
}

/// The command that makes a tree with mmdebstrap.
fn builder(recipe: &Recipe, inputs: &Path, target: &Path) -> Result<Command, LabError> {
    write(&inputs.join("sources.list"), &(recipe.sources.join("\n") + "\n"))?;
    // As on Armbian, apt fetches no translations.
    let options = recipe.apt_options.join("\n") + "\nAcquire::Languages \"none\";\n";
    write(&inputs.join("apt.conf"), &options)?;
    let trim = inputs.join("trim-all.sh");
    write_atomically(&trim, include_str!("trim.sh"), 0o755)?;
    let mut command = in_namespaces();
    let scripts = recipe.machine.map(|arch| image::scripts(arch, inputs)).transpose()?;
    command.args(
        scripts.as_ref().and_then(|scripts| scripts.emulation.as_ref()).map(|emulation| &emulation.run),
    );
    command
        .args(["mmdebstrap", "--variant=minbase", "--mode=root", "--format=directory"])
        .arg("--skip=cleanup/apt/lists,cleanup/apt/cache")
        .arg("--dpkgopt=force-unsafe-io")
        .arg(format!("--aptopt={}", inputs.join("apt.conf").display()))
        .arg(format!("--include={}", recipe.packages().join(",")))
        .arg(r#"--customize-hook=chroot "$1" useradd --create-home --shell /bin/bash --groups sudo pi"#)
        .arg(format!("--customize-hook={}", trim.display()))
        .args(machine_options(recipe.machine, scripts.as_ref()))
        .args(last_steps(recipe).iter().map(|step| format!("--customize-hook={step}")))
        .args([recipe.release.as_str()])
        .args([target, &inputs.join("sources.list")]);
    Ok(command)
}

/// Shell commands that complete the tree `$1`. Without apt's index, each node would make its own, for seconds.
fn last_steps(recipe: &Recipe) -> Vec<String> {
    let disable = |package: &&str| {
        let units = format!(r#"chroot "$1" dpkg -L {package} | grep -o '[^/]*\.service$'"#);
        format!(r#"{units} | xargs -r chroot "$1" systemctl disable"#)
    };
    let index =
        r#"rm -f "$1"/var/cache/apt/archives/*.deb; env -u APT_CONFIG chroot "$1" apt-cache gencaches"#;
    recipe.more.iter().map(disable).chain([index.to_owned()]).collect()
}

/// The options of mmdebstrap for a machine. They skip its check for an emulator, because `emulate.sh` provides one.
fn machine_options(machine: Option<Arch>, scripts: Option<&image::Scripts>) -> Vec<String> {
    let (Some(arch), Some(scripts)) = (machine, scripts) else { return Vec::new() };
    let mut options = vec![
        format!("--architectures={arch}"),
        "--skip=check/qemu".into(),
        format!("--customize-hook={}", scripts.kernel.display()),
        format!("--customize-hook={}", scripts.trim.display()),
    ];
    if let Some(emulation) = &scripts.emulation {
        options.push(format!("--extract-hook={}", emulation.native.display()));
        options.push(r#"--aptopt=DPkg::Path "/skep-native:/usr/sbin:/usr/bin:/sbin:/bin""#.into());
    }
    options
}

/// Removes what must differ between nodes, and lets `pi` use sudo without a password.
fn customise(tree: &Path) -> Result<(), LabError> {
    for key in ["rsa", "ecdsa", "ed25519"] {
        for name in [format!("ssh_host_{key}_key"), format!("ssh_host_{key}_key.pub")] {
            remove(&tree.join("etc/ssh").join(name))?;
        }
    }
    for empty in ["etc/machine-id", "etc/fstab", "etc/hostname", "etc/resolv.conf"] {
        remove(&tree.join(empty))?;
        write(&tree.join(empty), "")?;
    }
    write(&tree.join("etc/sudoers.d/pi"), "pi ALL=(ALL) NOPASSWD: ALL\n")?;
    mode(&tree.join("etc/sudoers.d/pi"), 0o440)
}

/// Adds what a tree needs to run in a namespace.
fn fit_for_namespaces(tree: &Path) -> Result<(), LabError> {
    let units = tree.join("etc/systemd/system");
    let wants = units.join("sysinit.target.wants");
    write(&units.join("skep-lab-cgroup.service"), include_str!("cgroup.service"))?;
    at(fs::create_dir_all(&wants), "make", &wants)?;
    let link = |target: &str, link: PathBuf| at(symlink(target, &link), "link", &link);
    link("../skep-lab-cgroup.service", wants.join("skep-lab-cgroup.service"))?;
    write_atomically(&tree.join("usr/local/sbin/skep-lab-cgroup"), include_str!("cgroup.sh"), 0o755)?;
    let shared = tree.join(UNPACKED_IN_NODES.trim_start_matches('/'));
    at(fs::create_dir_all(&shared), "make", &shared)?;
    let unpacker = include_str!("dpkg-deb.sh").replace("@SHARED@", UNPACKED_IN_NODES);
    // apt gives dpkg a PATH without /usr/local.
    write_atomically(&tree.join("usr/sbin/dpkg-deb"), &unpacker, 0o755)
}

fn write(path: &Path, text: &str) -> Result<(), LabError> {
    if let Some(parent) = path.parent() {
        at(fs::create_dir_all(parent), "make", parent)?;
    }
    at(fs::write(path, text), "write", path)
}

fn mode(path: &Path, mode: u32) -> Result<(), LabError> {
    at(fs::set_permissions(path, Permissions::from_mode(mode)), "change the mode of", path)
}
