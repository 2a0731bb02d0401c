//! How to enable missing cgroup controllers in the boot files of a board.

use skep_agent::facts::inspection::kernel::{BootFile, Kernel};
use skep_agent::facts::kernel_options::built_without;
use skep_agent::resource::boot::switch::{DISABLE, arguments, disables, in_force};
use skep_agent::resource::boot::{BootSettings, Loader, SWITCHED};
use skep_base::file_edits::add_line;
use skep_plan::rules::InspectedHost;

/// How to enable these controllers: with skep, if it can change the boot file, and by hand with the exact command for
/// this board.
pub(super) fn remedy(subject: &InspectedHost<'_>, controllers: &[&str]) -> Vec<String> {
    let (kernel, built) = (&subject.inspection.kernel, &subject.facts().kernel);
    // A boot file helps only with the controllers in `SWITCHED`, and only if the kernel was built with them and its
    // command line does not already ask for them. Everything else needs another kernel.
    let by_boot = |name: &&str| {
        SWITCHED.contains(name)
            && built_without(&built.options, name).is_none()
            && !in_force(&kernel.command_line, name)
    };
    let booted: Vec<_> = controllers.iter().copied().filter(by_boot).collect();
    if booted.is_empty() {
        return vec!["boot a kernel that has them, see kernel-necessary and kernel-optional".to_owned()];
    }
    let model = kernel.model.as_deref();
    let place = BootSettings::of(|path| file(kernel, path).is_some(), model);
    let words = kernel.boot_files.iter().flat_map(boot_arguments);
    let by_firmware = place
        .as_ref()
        .is_some_and(|place| place.is_overruled(&booted, &kernel.command_line, words, &built.release));
    let through_skep = place.as_ref().filter(|_| !by_firmware).map(|place| {
        format!("`skep up --reboot` changes {} and reboots, one node after another", place.shown())
    });
    through_skep.into_iter().chain(by_hand(kernel, place.as_ref(), &booted, by_firmware)).collect()
}

fn by_hand(kernel: &Kernel, place: Option<&BootSettings>, booted: &[&str], by_firmware: bool) -> Vec<String> {
    if let Some(switched_off) = kernel.boot_files.iter().find(|file| disables(boot_arguments(file), booted)) {
        let path = &switched_off.path;
        return vec![then_reboot(path, format!("sed -i 's/ *{DISABLE}[a-z,]*//g' {path}"))];
    }
    let arguments = arguments(booted);
    let Some(BootSettings { loader, path }) = place else {
        return vec![format!("add `{arguments}` to the kernel's command line, and reboot")];
    };
    match loader {
        Loader::Environment => {
            file(kernel, path).map(|file| in_environment(file, &arguments)).into_iter().collect()
        }
        Loader::Pi if by_firmware => in_device_tree(),
        Loader::Pi => vec![format!("sed -i '/{arguments}/b; 1s/$/ {arguments}/' {path} && reboot")],
        Loader::UbootMenu => {
            let line = format!(r#"U_BOOT_PARAMETERS="$U_BOOT_PARAMETERS {arguments}""#);
            vec![format!("{} && u-boot-update && reboot", add_line(path, &line))]
        }
        Loader::Extlinux => {
            vec![format!(
                r"sed -i '/{arguments}/b; s/^[[:space:]]*append .*/& {arguments}/I' {path} && reboot"
            )]
        }
        Loader::Grub => vec![format!(
            r#"sed -i '/{arguments}/b; s/^GRUB_CMDLINE_LINUX="/&{arguments} /' {path} && update-grub && reboot"#
        )],
    }
}

fn file<'a>(kernel: &'a Kernel, path: &str) -> Option<&'a BootFile> {
    kernel.boot_files.iter().find(|file| file.path == path)
}

fn boot_arguments(file: &BootFile) -> impl Iterator<Item = &str> {
    file.lines.iter().flat_map(|line| line.split_whitespace())
}

fn then_reboot(path: &str, line: String) -> String {
    match path {
        "/etc/default/grub" => format!("{line} && update-grub && reboot"),
        "/etc/default/u-boot" => format!("{line} && u-boot-update && reboot"),
        _ => format!("{line} && reboot"),
    }
}

/// Armbian's boot scripts enable the controllers, unless `docker_optimizations` is off.
fn in_environment(file: &BootFile, arguments: &str) -> String {
    let path = &file.path;
    if file.lines.iter().any(|line| line == "docker_optimizations=off") {
        return format!("sed -i 's/^docker_optimizations=off/docker_optimizations=on/' {path} && reboot");
    }
    format!(
        "grep -q ^extraargs= {path} && sed -i '/{arguments}/b; s/^extraargs=.*/& {arguments}/' {path} || \
         printf '\\nextraargs={arguments}\\n' >> {path}; reboot"
    )
}

/// Raspberry Pi's firmware switches the controller off, and this kernel does not let `cmdline.txt` undo it.
fn in_device_tree() -> Vec<String> {
    vec![
        format!(
            "the firmware's device tree passes `{DISABLE}memory`, and only with Raspberry Pi's own kernel \
             can cmdline.txt undo that: boot Raspberry Pi OS"
        ),
        format!(
            "or remove it from the device tree, again after each upgrade of the firmware: `for DTB in \
             /boot/firmware/bcm27*.dtb; do fdtput -t s $DTB /chosen bootargs \"$(fdtget $DTB /chosen \
             bootargs | sed 's/{DISABLE}memory *//')\"; done; reboot`"
        ),
    ]
}
