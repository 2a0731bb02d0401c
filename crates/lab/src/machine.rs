//! Machines: nodes with their own kernel. Each runs in an emulator, which is a process of this computer.
//!
//! A machine boots the kernel of its image. Its initial RAM disk has a program that mounts the machine's disk, and the
//! machine's own files, which that program copies to the disk at the first boot. The disk is a layer on the image's
//! disk. The network device is a tap on the lab's bridge. For amd64, the emulator loads the kernel. Machines with arm64
//! have a boot loader, as boards do, which loads the kernel from the disk.

mod accelerator;
mod cpio;
pub(super) mod image;
mod loader;

use std::fs;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use skep_base::words::shell_word;

use super::arch::Arch;
use super::command::short;
use super::error::{LabError, at};
use super::network::{self, gateway, resolvers, veth};
use super::node::{self, Unit};
use super::state::{remove_file, with_suffix, write_atomically};
use super::{cgroup, lock, process};

/// How long a machine may take until its sshd answers. On an idle computer, it takes a minute.
pub(super) const BOOT_LIMIT: Duration = Duration::from_mins(15);
/// Memory in MiB. It is enough for Docker and a few services.
const MEMORY: &str = "1024";
/// The kernel's name for the only network device. With `net.ifnames=0`, it does not depend on the slot.
const DEVICE: &str = "eth0";
/// Options of every machine's kernel. Protection against the processor's flaws would cost nine tenths of the speed.
/// With random addresses, the emulator translates each program again whenever it starts, a third of all its work. The
/// other options leave out self-tests and precautions that a throwaway machine does not need.
const FOR_EMULATORS: &str = "net.ifnames=0 mitigations=off norandmaps init_on_alloc=0 cryptomgr.notests \
    nowatchdog preempt=none randomize_kstack_offset=off hardened_usercopy=off lsm=apparmor audit=0";

/// Gives the control group of a lab four times the usual share of a busy processor, so that its machines boot
/// within their own time limits. One of the files exists, depending on the version of cgroups.
fn prefer(group: &Path) {
    for (name, usual) in [("cpu.weight", 100), ("cpu.shares", 1024)] {
        let file = group.join(name);
        if fs::read_to_string(&file).is_ok_and(|now| now.trim() == usual.to_string()) {
            let _ = fs::write(file, (4 * usual).to_string());
        }
    }
}

impl Unit<'_> {
    /// Creates the machine's files. Its key and its disk stay if they exist.
    pub(super) fn prepare_machine(&self, arch: Arch, authorized_key: &str) -> Result<(), LabError> {
        let base = image::disk(self.base());
        at(fs::metadata(&base).map(drop), "find the image of this machine,", &base)?;
        at(fs::create_dir_all(self.dir()), "make", self.dir())?;
        node::make_key(&self.machine_key(), &format!("root@{}", self.name()))?;
        self.make_disk(&base)?;
        let archive = self.ram_disk(authorized_key)?;
        let archive = if arch.firmware().is_some() { loader::pad(archive) } else { archive };
        let (path, new) = (self.dir().join("initrd"), self.dir().join("initrd.new"));
        at(fs::write(&new, archive), "write", &new)?;
        at(fs::rename(&new, &path), "rename", &new)
    }

    /// Creates the machine's disk: a layer on the image's disk. It takes what the machine writes, so the image never
    /// changes.
    fn make_disk(&self, base: &Path) -> Result<(), LabError> {
        let disk = self.disk();
        if disk.exists() {
            return Ok(());
        }
        let new = with_suffix(&disk, ".new");
        remove_file(&new)?;
        let (base, target) = (base.display().to_string(), new.display().to_string());
        short("qemu-img", &["create", "-q", "-f", "qcow2", "-F", "raw", "-b", &base, &target])?;
        at(fs::rename(&new, &disk), "rename", &new)
    }

    fn ram_disk(&self, authorized_key: &str) -> Result<Vec<u8>, LabError> {
        let read = |path: PathBuf| at(fs::read(&path), "read", &path);
        let (key, public) = (self.machine_key(), self.host_key());
        let name = self.name();
        let servers: String = resolvers().iter().map(|ip| format!("nameserver {ip}\n")).collect();
        let network = node::interfaces(DEVICE, self.address(), gateway(self.subnet()));
        let mut archive = cpio::Archive::default();
        ["proc", "dev", "disk"].into_iter().for_each(|folder| archive.folder(folder));
        archive.file("init", 0o755, include_bytes!("machine/init.sh"));
        archive.file("bin/busybox", 0o755, &read(image::busybox(self.base()))?);
        let mut own = |path: &str, mode, content: &[u8]| archive.file(&format!("own/{path}"), mode, content);
        own("etc/hostname", 0o644, format!("{name}\n").as_bytes());
        own("etc/hosts", 0o644, node::hosts(&name).as_bytes());
        own("etc/network/interfaces", 0o644, network.as_bytes());
        // On a busy computer, the boot may give up waiting for the network card.
        own(
            "etc/systemd/system/networking.service.d/lab.conf",
            0o644,
            b"[Service]\nRestart=on-failure\nRestartSec=5\n",
        );
        own("etc/environment", 0o644, b"GOGC=400\n");
        own("etc/resolv.conf", 0o644, servers.as_bytes());
        own("etc/ssh/ssh_host_ed25519_key", 0o600, &read(key)?);
        own("etc/ssh/ssh_host_ed25519_key.pub", 0o644, &read(public)?);
        own("root/.ssh/authorized_keys", 0o600, authorized_key.as_bytes());
        own("home/pi/.ssh/authorized_keys", 0o600, authorized_key.as_bytes());
        Ok(archive.finish())
    }

    /// Switches the machine on. It keeps running when skep ends.
    pub(super) fn start_machine(&self, arch: Arch) -> Result<(), LabError> {
        let groups = cgroup::create(&self.state().id, &self.name())?;
        let tap = veth(&self.state().id.machine(&self.name()));
        network::remove_device(&tap)?;
        short("ip", &["tuntap", "add", "dev", &tap, "mode", "tap"])?;
        short("ip", &["link", "set", &tap, "master", &self.state().id.bridge(), "up"])?;
        let accelerator = accelerator::best(arch, self.base())?;
        let mut script =
            String::from("#!/bin/sh\n# Starts a lab machine; written by `skep lab up`.\nset -eu\n");
        for group in groups {
            prefer(&group);
            script += &format!("echo 0 >{}/{}/cgroup.procs\n", group.display(), cgroup::LAUNCH);
        }
        let emulator = self.emulator(arch, accelerator, &tap).join(" \\\n    ");
        script += &format!("exec setsid --fork {emulator}\n");
        write_atomically(&self.launcher(), &script, 0o755)?;
        self.spawn_launcher()
    }

    /// The emulator with its arguments, ready for a shell script.
    fn emulator(&self, arch: Arch, accelerator: &str, tap: &str) -> Vec<String> {
        let file = |name: &str| self.dir().join(name).display().to_string();
        let mut words = vec![arch.emulator().to_owned()];
        let mut option = |name: &str, value: String| words.extend([name.to_owned(), value]);
        option("-name", self.state().id.machine(&self.name()));
        option("-pidfile", self.pid_file().display().to_string());
        option("-machine", arch.board().into());
        option("-cpu", accelerator::processor(arch, accelerator).into());
        option("-accel", accelerator.into());
        option("-smp", accelerator::processors(accelerator).into());
        option("-m", MEMORY.into());
        if let Some(firmware) = arch.firmware() {
            option("-bios", firmware.into());
            option("-device", loader::device(&file("initrd")));
        } else {
            option("-kernel", image::kernel(self.base()).display().to_string());
            option("-initrd", file("initrd"));
            // The processor's counter is this computer's own, and much faster to read than the other clocks.
            option("-append", format!("'console={} {FOR_EMULATORS} tsc=reliable'", arch.console()));
        }
        // With `unsafe`, the emulator writes to this computer's kernel, but does not wait for the disk. Such data
        // survive every end of the emulator.
        option(
            "-drive",
            format!("file={},if=none,id=disk,format=qcow2,cache=unsafe,discard=unmap", file("disk.qcow2")),
        );
        option("-device", "nvme,drive=disk,serial=skep".into());
        option("-netdev", format!("tap,id=net,ifname={tap},script=no,downscript=no"));
        option("-device", format!("virtio-net-pci,netdev=net,romfile=,mac={}", self.mac()));
        option("-chardev", format!("file,id=console,append=on,path={}", self.console().display()));
        option("-serial", "chardev:console".into());
        words.extend(["-nodefaults", "-no-user-config", "-display", "none"].map(str::to_owned));
        words
    }

    /// A locally administered hardware address. No machine of another lab has it.
    fn mac(&self) -> String {
        let [_, a, b, c] = self.state().id.number().to_be_bytes();
        format!("02:5c:{a:02x}:{b:02x}:{c:02x}:{:02x}", self.number() & 0xff)
    }

    fn disk(&self) -> PathBuf {
        self.dir().join("disk.qcow2")
    }

    /// Its host key, which it gets at its first boot.
    pub(super) fn machine_key(&self) -> PathBuf {
        self.dir().join("ssh_host_ed25519_key")
    }

    /// The socket of the connection to the machine that `ssh` keeps open; see [`remote`].
    pub(super) fn kept_connection(&self) -> PathBuf {
        Path::new(lock::RUN).join(self.state().id.machine(&self.name()))
    }

    /// The emulator's PID file. The emulator has this path as an argument.
    pub(super) fn pid_file(&self) -> PathBuf {
        self.dir().join("machine.pid")
    }

    /// The emulator's process ID on this computer.
    pub(super) fn emulator_pid(&self) -> Option<u32> {
        process::marked(&self.marks_with(vec![self.pid_file().display().to_string()])).first().copied()
    }
}

/// The command that runs `argv` in a machine with `ssh`, as root. Each word arrives unchanged. With an emulated
/// processor, a login takes two seconds. So `ssh` keeps the connection open for a while, with its socket at `kept`.
pub(super) fn remote(ssh: &[String], address: Ipv4Addr, kept: &Path, argv: &[&str]) -> Vec<String> {
    let command: Vec<String> = argv.iter().map(|word| shell_word(word)).collect();
    let mut words = ssh.to_vec();
    let options = ["ControlMaster=auto".to_owned(), format!("ControlPath={}", kept.display())];
    words.extend(
        options.into_iter().chain(["ControlPersist=60".to_owned()]).map(|option| format!("-o{option}")),
    );
    words.extend([format!("root@{address}"), "--".into(), command.join(" ")]);
    words
}

#[cfg(test)]
mod tests {
    use super::super::LabUser;
    use super::super::state::{Id, NodeState, State};
    use super::*;

    fn state(arch: Arch) -> State {
        let mut state =
            State::new("dev", Id::from_number(5), "172.16.5.0/24".parse().unwrap(), LabUser::Root);
        state.nodes.push(NodeState { number: 2, base: "/image".into(), machine: Some(arch) });
        state
    }

    #[test]
    fn the_emulator_gets_the_machines_own_disk_cable_and_console() {
        for arch in [Arch::Amd64, Arch::Arm64] {
            let state = state(arch);
            let unit = Unit::new(Path::new("/l/dev"), &state, &state.nodes[0]);
            let words = unit.emulator(arch, "tcg,thread=single", "vb-000005-n2").join("\n");
            insta::assert_snapshot!(format!("{arch}"), words);
        }
    }

    #[test]
    fn the_mark_is_an_argument_of_the_emulator() {
        let state = state(Arch::Arm64);
        let unit = Unit::new(Path::new("/l/dev"), &state, &state.nodes[0]);
        let words = unit.emulator(Arch::Arm64, "tcg", "tap");
        assert!(words.contains(&unit.pid_file().display().to_string()));
    }

    #[test]
    fn words_reach_a_machine_as_they_are() {
        let ssh = ["ssh", "-i", "k"].map(str::to_owned);
        let address = Ipv4Addr::new(172, 16, 5, 12);
        let words = remote(&ssh, address, Path::new("/run/n2"), &["sh", "-c", "echo 'a b' $x"]);
        assert_eq!(words[..3], ssh);
        assert_eq!(words[4], "-oControlPath=/run/n2");
        assert_eq!(words[6..], ["root@172.16.5.12", "--", r"'sh' '-c' 'echo '\''a b'\'' $x'"]);
    }
}
