//! AppArmor: whether the kernel has it enabled, and whether the engine can load its profile.

use super::target::Target;
use crate::audit::{Check, Family};
use crate::cluster::Finding;

pub(in crate::audit) const APPARMOR: Check = Check {
    id: "apparmor",
    family: Family::Kernel,
    title: "confinement by AppArmor",
    explanation: "\
The engine confines containers by an AppArmor profile, which /sbin/apparmor_parser loads. If AppArmor is \
enabled but this program is missing, as on images without recommended packages, the engine runs containers \
unconfined without saying so: a warning, or a note if the host has no engine yet, because `skep up` installs \
the package. A kernel with AppArmor switched off is a note. The check reads \
/sys/module/apparmor/parameters/enabled.",
    examine: |case| case.each(|subject| examine(&Target::of(subject))),
};

fn examine(target: &Target<'_>) -> Option<Finding> {
    const ENABLED: &str = "/sys/module/apparmor/parameters/enabled";
    const PARSER: &str = "/sbin/apparmor_parser";
    let running = target.running?;
    let installed = running.engine.is_installed();
    if !running.apparmor {
        // If the kernel has no AppArmor at all, kernel-optional reports that.
        let there = target.has("SECURITY_APPARMOR");
        let finding = || Finding::note("AppArmor is switched off, so it does not confine containers");
        return there.then(|| finding().seen(ENABLED, "is not `Y`"));
    }
    Some(match (running.kernel.apparmor_parser, installed) {
        (true, _) => Finding::ok("AppArmor confines containers").seen(ENABLED, "Y").seen(PARSER, "is there"),
        (false, true) => Finding::warning("apparmor_parser is missing, so containers run unconfined")
            .seen(ENABLED, "Y")
            .seen(PARSER, "is not there")
            .remedy("`skep up`, or on the host: `apt-get install apparmor && systemctl restart docker`"),
        (false, false) => Finding::note("apparmor_parser is missing; `skep up` installs it")
            .seen(ENABLED, "Y")
            .seen(PARSER, "is not there"),
    })
}
