//! The states of the home, and the commands that plan in each. `tests/fixtures/recorded` has their files.

use std::fs;
use std::path::{Path, PathBuf};

pub(crate) struct Scene {
    pub(crate) name: &'static str,
    pub(crate) off: &'static [&'static str],
}

/// The script of each begins where the last one has ended.
pub(crate) const SCENES: &[Scene] = &[
    Scene { name: "whole", off: &[] },
    Scene { name: "lacking", off: &[] },
    Scene { name: "lost", off: &["n3"] },
    Scene { name: "no-quorum", off: &["n2", "n3"] },
];

/// A line of a scene's list, and the indented lines below it.
pub(crate) struct Case {
    /// `@n4` stands for the address of that machine.
    pub(crate) command: &'static str,
    /// What its plan says if no read fails.
    pub(crate) says: Vec<&'static str>,
    /// Whether its refusal rests on what a node lacks. A node that cannot be read must not block all plans, so they may go on
    /// with a warning.
    pub(crate) may_only_warn: bool,
}

impl Scene {
    pub(crate) fn folder() -> &'static Path {
        Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/recorded"))
    }

    pub(crate) fn recording(&self) -> PathBuf {
        Self::folder().join(format!("{}.json.gz", self.name))
    }

    pub(crate) fn cases(&self) -> impl Iterator<Item = Case> {
        let mut cases: Vec<Case> = Vec::new();
        for line in
            fs::read_to_string(Self::folder().join(format!("{}.txt", self.name))).unwrap().leak().lines()
        {
            match line.strip_prefix("    ") {
                Some("(or only warns)") => cases.last_mut().unwrap().may_only_warn = true,
                Some(text) => cases.last_mut().unwrap().says.push(text),
                None => cases.push(Case { command: line, says: Vec::new(), may_only_warn: false }),
            }
        }
        cases.into_iter()
    }
}

#[test]
fn each_command_with_a_plan_has_a_case() {
    use skep_event::Command::*;
    macro_rules! planning {
        ($($planning:ident)*; $($other:ident)*) => {{
            // A new command does not compile until it is in one of the two lists.
            let _ = |command| match command { $($planning |)* $($other |)* Other(_) => {} };
            [$($planning),*]
        }};
    }
    let commands = planning!(
        Up Plan Status Undo Upgrade Shutdown Start
        NodeAdd NodeRm NodeReplace NodePromote NodeDemote NodeDrain NodeActivate NodeReboot NodeAway NodeLost
        SwarmLeave SwarmLock SwarmRotateTokens SwarmRotateCa SwarmBackup SwarmRestore SwarmRecover
        StackDeploy StackRm StackRestart StackRollback StackSpread StackStart StackStop
        VolumeBackup VolumeRepair VolumeMove VolumeRestore VolumeUse;
        UndoPlan UpgradePlan StackDiff Audit Ssh SwarmUnlock ImagePush ImageRm ImagePrune ImageLs Bundle Outdated Serve
        StackLs StackPs StackLogs StackExec StackRecreateVolumes VolumeLs VolumeRm
    );
    for command in commands.iter().map(ToString::to_string) {
        assert!(
            SCENES.iter().flat_map(Scene::cases).any(|case| case.command.starts_with(&command)),
            "{command}"
        );
    }
}
