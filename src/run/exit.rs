//! Exit codes: documented constants, the same for every command.

/// Done, or nothing to do.
pub(crate) const OK: u8 = 0;
/// Something failed; the last lines say what, and what to run.
pub(crate) const FAILED: u8 = 1;
/// The command line or the inventory is wrong; skep connected to no host.
pub(crate) const USAGE: u8 = 2;
/// Changes are pending (only with `--exit-code`).
pub(crate) const PENDING: u8 = 3;
/// The audit found errors.
pub(crate) const FINDINGS: u8 = 4;
/// Some hosts could not be reached; skep finished the others.
pub(crate) const UNREACHABLE: u8 = 5;
/// Refused for the cluster's safety; nothing was changed.
pub(crate) const REFUSED: u8 = 6;
/// Ended at once by a second Ctrl-C; the agents still finish their current steps.
pub(crate) const INTERRUPTED: u8 = 130;

/// Each code with what it means, for `skep help exit-codes`.
pub(crate) const ALL: &[(u8, &str)] = &[
    (OK, "done, or nothing to do"),
    (FAILED, "failed, or the plan of a stack was refused: the last lines say why, and what to run"),
    (USAGE, "the command line or the inventory is wrong; skep connected to no host"),
    (PENDING, "changes are pending (only with `--exit-code`, as in `skep plan --exit-code`)"),
    (FINDINGS, "the audit found errors"),
    (UNREACHABLE, "some hosts could not be reached; skep finished the others"),
    (
        REFUSED,
        "refused for the cluster's safety, or `skep plan` found a stack that cannot be deployed; nothing was changed",
    ),
    (INTERRUPTED, "ended at once by a second Ctrl-C; run the command again to continue"),
];

/// Why work has not begun or not ended well, apart from failed steps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Halt {
    Refused,
    /// The user has said no, or has pressed Ctrl-C.
    Declined,
    /// The cause is printed already.
    Failed,
    Unreachable,
    Usage,
}

impl Halt {
    pub(crate) fn code(self) -> u8 {
        match self {
            Self::Refused => REFUSED,
            Self::Declined | Self::Failed => FAILED,
            Self::Unreachable => UNREACHABLE,
            Self::Usage => USAGE,
        }
    }
}

/// The table of all codes.
pub(crate) fn table() -> String {
    ALL.iter().map(|(code, meaning)| format!("{code:>5}  {meaning}\n")).collect()
}

/// [`OK`] or [`FAILED`].
pub(crate) fn of(went_well: bool) -> u8 {
    if went_well { OK } else { FAILED }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_code_is_listed_once_and_in_order() {
        let codes: Vec<u8> = ALL.iter().map(|(code, _)| *code).collect();
        assert_eq!(codes, [OK, FAILED, USAGE, PENDING, FINDINGS, UNREACHABLE, REFUSED, INTERRUPTED]);
        assert!(codes.is_sorted(), "{codes:?}");
    }
}
