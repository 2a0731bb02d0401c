//! The calls on macOS; `linux.rs` describes them. Those that only an agent on a host makes fail.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, UdpSocket};
use std::os::fd::OwnedFd;
use std::path::Path;

use nix::fcntl::OFlag;
use nix::libc::O_SYMLINK;
use nix::sys::statvfs::FsFlags;
use nix::time::ClockId;
use rustix::net::{AddressFamily, Protocol, SocketType};

/// Unlike on Linux, this clock goes on during sleep.
pub(crate) const BOOT_CLOCK: ClockId = ClockId::CLOCK_MONOTONIC;

/// Without `O_NONBLOCK`, opening a pipe would wait for its other end.
pub(crate) const ONLY_METADATA: OFlag = OFlag::from_bits_retain(O_SYMLINK).union(OFlag::O_NONBLOCK);

/// statvfs(3) does not report it.
pub(crate) const NO_PROGRAMS: FsFlags = FsFlags::empty();

/// The kernel writes core dumps itself, and keeps to their limit.
pub(crate) fn hide_memory() {}

pub(crate) fn sync_file_system(_: File) -> io::Result<()> {
    needs_linux()
}

pub(crate) fn socket(_: AddressFamily, _: SocketType, _: Protocol) -> io::Result<OwnedFd> {
    needs_linux()
}

pub(crate) fn force_receive_buffer(_: &OwnedFd, _: usize) -> io::Result<()> {
    needs_linux()
}

pub(crate) fn forbid_fragments(_: &UdpSocket, _: IpAddr) -> io::Result<()> {
    needs_linux()
}

pub(crate) fn mount_privately(_: &Path) -> io::Result<()> {
    needs_linux()
}

pub(crate) fn follow_no_links(_: &Path, _: &[String]) -> io::Result<()> {
    needs_linux()
}

fn needs_linux<T>() -> io::Result<T> {
    Err(io::Error::new(ErrorKind::Unsupported, "skep's agent needs Linux"))
}

pub(crate) fn enter_network(_: &File) -> io::Result<()> {
    Err(ErrorKind::Unsupported.into())
}
