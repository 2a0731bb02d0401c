//! The resources that skep manages on a host, one file for each kind.
//!
//! Each kind has three separate functions: [`Kind::observe`] only reads, [`Kind::diff`] is pure, and [`Kind::apply`]
//! only writes, atomically, and records the former state. Without a difference, the host has converged.
//! [`Kind::undo`] turns a receipt into the change that restores the former state. It never removes what skep did not
//! create.
//!
//! The agent observes and applies, the controller computes the difference. Both share these types, so the agent
//! executes exactly the value that the plan shows.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

pub mod account;
pub mod basics;
pub mod boot;
pub mod clock;
pub mod containerd_root;
pub mod daemon;
pub mod devices;
pub mod directory;
pub mod disk;
pub mod dropin;
mod effect;
pub mod exports;
pub mod file;
pub mod footprint;
pub mod hold;
pub mod hook;
pub mod iptables;
pub mod member;
pub mod module;
pub mod mount;
pub mod networkd;
pub mod own_unit;
pub mod packages;
pub mod reboot;
pub mod repository;
pub mod resize;
mod rest;
pub mod sshd;
pub mod swarm_addresses;
pub mod sysctl;
mod text;
pub mod tree;
pub mod unit;
pub mod wizard;

pub use effect::Effect;
pub use rest::Remainder;

use crate::host::{Fault, Host};

/// A kind of resource, such as a file, a package or a mount.
pub trait Kind {
    /// Identifies a resource of this kind on a host.
    type Key;
    /// The state that the user wants.
    type Desired;
    /// The state that the host has.
    type Observed;
    /// How to get from the observed to the desired state.
    type Change;
    /// What was done, and what was there before.
    type Receipt;

    /// The key of the desired resource.
    fn key(desired: &Self::Desired) -> Self::Key;

    /// Reads the state of one resource. A kind must implement either this or [`Kind::observe`].
    ///
    /// # Errors
    /// Fails if the state cannot be read. An absent resource is a state, not a failure.
    fn observe_one(key: &Self::Key, host: &Host) -> Result<Self::Observed, Fault> {
        Ok(Self::observe(std::slice::from_ref(key), host)?.remove(0))
    }

    /// Reads the states of all `keys`, in their order. A kind implements this if one command or one file can answer for
    /// several of them.
    ///
    /// # Errors
    /// Like [`Kind::observe_one`].
    fn observe(keys: &[Self::Key], host: &Host) -> Result<Vec<Self::Observed>, Fault> {
        keys.iter().map(|key| Self::observe_one(key, host)).collect()
    }

    /// The change from the observed to the desired state. None if they agree already.
    ///
    /// # Errors
    /// Fails if no change can do this safely.
    fn diff(desired: &Self::Desired, observed: &Self::Observed) -> Result<Option<Self::Change>, Problem>;

    /// Makes the change. If it was interrupted at any point, a second call finishes it.
    ///
    /// # Errors
    /// Fails if the change cannot be made. The former state is then still there, or restored.
    fn apply(
        change: &Self::Change,
        host: &Host,
        progress: &mut dyn FnMut(Progress),
    ) -> Result<Self::Receipt, Fault>;

    /// The change that restores the former state. None if there is nothing to restore, or if the kind has no undo.
    fn undo(_receipt: &Self::Receipt) -> Option<Self::Change> {
        None
    }

    /// The key of the resource that a change is about. None if nothing can be observed, for example if systemd only has
    /// to read its files again.
    fn key_of(change: &Self::Change) -> Option<Self::Key>;

    /// Compares a change with the observed state and returns the part that is still to be done. An undo can come days
    /// after the change that it reverts, and skep must not overwrite what somebody else has changed since.
    fn rest(change: &Self::Change, observed: &Self::Observed) -> Remainder<Self::Change>;

    /// Describes the change for the user.
    fn describe(change: &Self::Change) -> Description;
}

/// Describes a change for the user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Description {
    /// One line in the imperative: `install docker.io`.
    pub title: String,
    /// The text before and after, if the change is one of text.
    pub text: Option<TextChange>,
    /// What the change does to containers.
    pub effect: Effect,
}

impl Description {
    /// A description that needs only one line.
    pub fn line(title: impl Into<String>) -> Self {
        Self { title: title.into(), text: None, effect: Effect::None }
    }
}

/// A file's text before and after a change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TextChange {
    /// Its path.
    pub path: PathBuf,
    /// Its text now. None if the file does not exist.
    pub before: Option<String>,
    /// Its text afterwards. None if the file is removed.
    pub after: Option<String>,
}

/// How far a long change has come.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// What is going on: `unpacking docker.io`.
    pub text: String,
    /// Amount done, in `total`'s unit.
    pub done: u64,
    /// The whole amount; 0 if unknown.
    pub total: u64,
}

impl Progress {
    /// Progress of unknown amount.
    pub fn text(text: impl Into<String>) -> Self {
        Self { text: text.into(), done: 0, total: 0 }
    }
}

/// Why no change can bring a resource into its desired state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{message}")]
pub struct Problem {
    /// The resource and the cause.
    pub message: String,
    /// What to do about it.
    pub help: String,
}

impl Problem {
    /// A problem and what to do about it.
    pub fn new(message: impl Into<String>, help: impl Into<String>) -> Self {
        Self { message: message.into(), help: help.into() }
    }
}

/// Generates the enums over all kinds, and the functions that call the right kind.
macro_rules! kinds {
    ($($(#[$doc:meta])* $variant:ident = $module:ident),+ $(,)?) => {
        /// Identifies a resource on a host.
        #[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub enum Key { $($(#[$doc])* $variant(<$module::$variant as Kind>::Key)),+ }

        /// A resource that a host should have.
        #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub enum Resource { $($(#[$doc])* $variant(<$module::$variant as Kind>::Desired)),+ }

        /// The observed state of a resource.
        #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub enum Observed { $($(#[$doc])* $variant(<$module::$variant as Kind>::Observed)),+ }

        /// How to get from the observed to the desired state.
        #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub enum Change { $($(#[$doc])* $variant(<$module::$variant as Kind>::Change)),+ }

        /// What was done, and what was there before.
        #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub enum Receipt { $($(#[$doc])* $variant(<$module::$variant as Kind>::Receipt)),+ }

        /// Reads the state of all `keys` and returns it in their order. Calls each kind once, with all keys of that
        /// kind.
        pub fn observe(keys: &[Key], host: &Host) -> Vec<Result<Observed, Fault>> {
            let mut answers: Vec<Option<Result<Observed, Fault>>> = vec![None; keys.len()];
            $({
                let (places, own): (Vec<usize>, Vec<_>) = keys.iter().enumerate()
                    .filter_map(|(place, key)| match key { Key::$variant(key) => Some((place, key.clone())), _ => None })
                    .unzip();
                if !own.is_empty() {
                    match <$module::$variant as Kind>::observe(&own, host) {
                        Ok(observed) => for (place, observed) in places.into_iter().zip(observed) {
                            answers[place] = Some(Ok(Observed::$variant(observed)));
                        },
                        Err(fault) => for place in places { answers[place] = Some(Err(fault.clone())); },
                    }
                }
            })+
            answers.into_iter().map(|answer| answer.expect("each key is of one kind, and each kind answers all of its keys")).collect()
        }

        impl Resource {
            /// The key of this resource.
            pub fn key(&self) -> Key {
                match self { $(Self::$variant(desired) => Key::$variant(<$module::$variant as Kind>::key(desired))),+ }
            }

            /// The change from the observed to the desired state. None if they agree already.
            ///
            /// # Errors
            /// Fails if no change can do this safely.
            ///
            /// # Panics
            /// Panics if `observed` is of another kind, which is a bug in the caller.
            pub fn diff(&self, observed: &Observed) -> Result<Option<Change>, Problem> {
                match (self, observed) {
                    $((Self::$variant(desired), Observed::$variant(observed)) =>
                        Ok(<$module::$variant as Kind>::diff(desired, observed)?.map(Change::$variant)),)+
                    (desired, observed) => panic!("bug: {desired:?} was compared with {observed:?}"),
                }
            }
        }

        impl Change {
            /// Makes the change.
            ///
            /// # Errors
            /// Like [`Kind::apply`].
            pub fn apply(&self, host: &Host, progress: &mut dyn FnMut(Progress)) -> Result<Receipt, Fault> {
                match self { $(Self::$variant(change) =>
                    <$module::$variant as Kind>::apply(change, host, progress).map(Receipt::$variant)),+ }
            }

            /// The key of the resource that the change is about; see [`Kind::key_of`].
            pub fn key(&self) -> Option<Key> {
                match self { $(Self::$variant(change) => <$module::$variant as Kind>::key_of(change).map(Key::$variant)),+ }
            }

            /// The part of the change that is still to be done; see [`Kind::rest`].
            ///
            /// # Panics
            /// Panics if `observed` is of another kind, which is a bug in the caller.
            pub fn rest(&self, observed: &Observed) -> Remainder<Change> {
                match (self, observed) {
                    $((Self::$variant(change), Observed::$variant(observed)) =>
                        <$module::$variant as Kind>::rest(change, observed).map(Change::$variant),)+
                    (change, observed) => panic!("bug: {change:?} was compared with {observed:?}"),
                }
            }

            /// Describes the change for the user.
            pub fn describe(&self) -> Description {
                match self { $(Self::$variant(change) => <$module::$variant as Kind>::describe(change)),+ }
            }
        }

        impl Receipt {
            /// The change that restores the former state. None if there is nothing to restore.
            pub fn undo(&self) -> Option<Change> {
                match self { $(Self::$variant(receipt) => <$module::$variant as Kind>::undo(receipt).map(Change::$variant)),+ }
            }
        }
    };
}

kinds! {
    /// Packages of the distribution.
    Packages = packages,
    /// A directory.
    Directory = directory,
    /// A file with its whole text.
    File = file,
    /// A drop-in of a systemd unit.
    Dropin = dropin,
    /// A systemd unit's state.
    Unit = unit,
    /// A kernel module.
    Module = module,
    /// A kernel parameter.
    Sysctl = sysctl,
    /// The engine's options.
    Daemon = daemon,
    /// The NFS exports that skep manages on a host.
    Exports = exports,
    /// A mounted share.
    Mount = mount,
    /// An apt repository.
    Repository = repository,
    /// Packages that apt must not change.
    Hold = hold,
    /// Users in a group.
    Member = member,
    /// The clock.
    Clock = clock,
    /// A command from the inventory.
    Hook = hook,
    /// The kernel's command line.
    Boot = boot,
    /// A reboot.
    Reboot = reboot,
    /// Which program `iptables` runs.
    Iptables = iptables,
    /// A user who may become root.
    Account = account,
    /// Host name, time zone and locale.
    Basics = basics,
    /// Settings of the SSH server.
    Sshd = sshd,
    /// The setup steps of Armbian's first-login wizard.
    Wizard = wizard,
    /// The size of the root file system of an Armbian image.
    Resize = resize,
    /// What systemd-networkd does with the interfaces of containers.
    Networkd = networkd,
    /// Files and folders from the user's computer.
    Tree = tree,
    /// A unit of skep with its files.
    OwnUnit = own_unit,
    /// A data disk.
    Disk = disk,
    /// The folder of containerd.
    ContainerdRoot = containerd_root,
    /// The devices that tasks may get.
    Devices = devices,
    /// The addresses in the files of a member.
    SwarmAddresses = swarm_addresses,
    /// What else skep has left on a host.
    Footprint = footprint,
}
