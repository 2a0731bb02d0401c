//! Why apt has failed, and what helps.

use crate::host::Fault;

/// A cause that apt's own words show.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Cause {
    /// Two sources have the same address and different keys.
    TwoKeys,
    MalformedSource,
    MissingKey,
    Clock,
    DiskFull,
    /// dpkg cannot read the list of the files of a package.
    FileList,
    /// dpkg cannot read its file with the owners and modes that were chosen by hand.
    Overrides,
}

impl Cause {
    pub(super) fn of(words: &str) -> Option<Self> {
        const SIGNS: [(&str, Cause); 10] = [
            ("files list file for package", Cause::FileList),
            ("statoverride file", Cause::Overrides),
            ("Conflicting values set for option Signed-By", Cause::TwoKeys),
            ("The list of sources could not be read", Cause::MalformedSource),
            ("No space left on device", Cause::DiskFull),
            ("You don't have enough free space", Cause::DiskFull),
            ("is not valid yet", Cause::Clock),
            ("Not live until", Cause::Clock),
            ("NO_PUBKEY", Cause::MissingKey),
            ("Missing key", Cause::MissingKey),
        ];
        SIGNS.iter().find(|(sign, _)| words.contains(sign)).map(|(_, cause)| *cause)
    }

    /// Whether apt can do nothing at all.
    pub(super) fn stops_apt(self) -> bool {
        matches!(self, Self::TwoKeys | Self::MalformedSource)
    }

    fn help(self) -> &'static str {
        match self {
            Self::TwoKeys => {
                "two files in /etc/apt have this source with different keys: keep one of the entries; `skep audit` \
                 names the files"
            }
            Self::MalformedSource => "correct or remove the entry that apt names",
            Self::MissingKey => "download the key of that source again, or remove the source",
            Self::FileList => {
                "dpkg's list of that package is damaged: on the host, remove /var/lib/dpkg/info/PACKAGE.list and run \
     `apt-get install --reinstall PACKAGE`"
            }
            Self::Overrides => {
                "/var/lib/dpkg/statoverride on the host is damaged: take out the lines that dpkg cannot read"
            }
            Self::Clock => "set the clock of the host: `timedatectl set-ntp true`",
            Self::DiskFull => "make room on the host: `apt-get clean`; `df -h` shows what is full",
        }
    }
}

/// The fault with the help for its cause. If the cause is not known, the help stays as it is.
pub(super) fn explained(fault: Fault) -> Fault {
    match Cause::of(&fault.cause) {
        Some(cause) => fault.help(cause.help()),
        None => fault,
    }
}
