//! The life of a [Compose project](crate::compose) in its folder: its files, its images, and its way back.

pub mod earlier;
pub mod folder_file;
pub mod health;
pub mod images;
pub mod local;
mod memory;
pub mod parts;
pub mod patience;
pub mod revisions;
pub mod saved;
pub mod secrets;
pub mod share_volumes;
#[cfg(test)]
mod tests;

pub use self::memory::Memory;

/// The key of the change that stands for all files of a service.
pub const REVISION: &str = "files";
