//! The calls on Linux.

use std::fs::File;
use std::io;
use std::net::{IpAddr, UdpSocket};
use std::os::fd::OwnedFd;
use std::path::Path;

use nix::fcntl::OFlag;
use nix::mount::{MsFlags, mount};
use nix::sys::statvfs::FsFlags;
use nix::time::ClockId;
use rustix::net::sockopt::{
    Ipv4PathMtuDiscovery, Ipv6PathMtuDiscovery, set_ip_mtu_discover, set_ipv6_mtu_discover,
    set_socket_recv_buffer_size_force,
};
use rustix::net::{AddressFamily, Protocol, SocketFlags, SocketType, socket_with};

/// The time since the boot, with the time in which the computer slept.
pub(crate) const BOOT_CLOCK: ClockId = ClockId::CLOCK_BOOTTIME;

/// Opens any kind of file only for its metadata. With a link, it opens the link itself.
pub(crate) const ONLY_METADATA: OFlag = OFlag::O_PATH.union(OFlag::O_NOFOLLOW);

/// The flag of a file system on which programs cannot run.
pub(crate) const NO_PROGRAMS: FsFlags = FsFlags::ST_NOEXEC;

/// An argument of mount(2) that a call does not need.
const NOTHING: Option<&Path> = None;

/// Hides the memory of this process from programs that collect core dumps, which may ignore the limit of their size.
pub(crate) fn hide_memory() {
    let _ = nix::sys::prctl::set_dumpable(false);
}

/// Writes all that waits in memory to the file system of an open file.
pub(crate) fn sync_file_system(file: File) -> io::Result<()> {
    Ok(nix::unistd::syncfs(file)?)
}

/// A socket that does not block, and that child processes do not get.
pub(crate) fn socket(family: AddressFamily, kind: SocketType, protocol: Protocol) -> io::Result<OwnedFd> {
    Ok(socket_with(family, kind, SocketFlags::CLOEXEC | SocketFlags::NONBLOCK, Some(protocol))?)
}

/// Sets the size of the receive buffer, even above the system's limit.
pub(crate) fn force_receive_buffer(socket: &OwnedFd, bytes: usize) -> io::Result<()> {
    Ok(set_socket_recv_buffer_size_force(socket, bytes)?)
}

/// Makes the kernel send packets in one piece or not at all, whatever path MTU it knows (ip(7), IP_PMTUDISC_PROBE).
pub(crate) fn forbid_fragments(socket: &UdpSocket, to: IpAddr) -> io::Result<()> {
    match to {
        IpAddr::V4(_) => set_ip_mtu_discover(socket, Ipv4PathMtuDiscovery::PROBE)?,
        IpAddr::V6(_) => set_ipv6_mtu_discover(socket, Ipv6PathMtuDiscovery::PROBE)?,
    }
    Ok(())
}

/// Moves this thread, and those that it starts later, to a network namespace.
pub(crate) fn enter_network(namespace: &File) -> io::Result<()> {
    Ok(nix::sched::setns(namespace, nix::sched::CloneFlags::CLONE_NEWNET)?)
}

/// Gives this thread mounts of its own, in which a folder is a mount point. The host sees no change of them.
pub(crate) fn mount_privately(folder: &Path) -> io::Result<()> {
    nix::sched::unshare(nix::sched::CloneFlags::CLONE_NEWNS)?;
    mount(NOTHING, "/", NOTHING, MsFlags::MS_SLAVE | MsFlags::MS_REC, NOTHING)?;
    Ok(mount(Some(folder), folder, NOTHING, MsFlags::MS_BIND | MsFlags::MS_REC, NOTHING)?)
}

/// Adds `nosymfollow` to the options of a mount.
pub(crate) fn follow_no_links(at: &Path, options: &[String]) -> io::Result<()> {
    const NO_LINKS: MsFlags = MsFlags::from_bits_retain(256);
    let mut flags = MsFlags::MS_REMOUNT | MsFlags::MS_BIND | NO_LINKS;
    for (name, flag) in [
        ("ro", MsFlags::MS_RDONLY),
        ("nodev", MsFlags::MS_NODEV),
        ("noexec", MsFlags::MS_NOEXEC),
        ("nosuid", MsFlags::MS_NOSUID),
    ] {
        flags.set(flag, options.iter().any(|option| option == name));
    }
    Ok(mount(NOTHING, at, NOTHING, flags, NOTHING)?)
}
