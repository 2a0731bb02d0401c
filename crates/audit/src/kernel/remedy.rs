//! How to install missing modules, or a kernel with the missing options.

use skep_agent::facts::kernel_options::module_of;
use skep_agent::facts::{Support, System};
use skep_plan::rules::InspectedHost;
use skep_plan::rules::on_host;

use super::item::{Item, Need};
use super::target::Target;

/// What to do if a kernel lacks options or their modules.
pub(super) fn of_options(target: &Target<'_>, items: &[&Item]) -> Vec<String> {
    let Some(host) = &target.host else { return vec![rebuild(items)] };
    let uninstalled = |item: &&Item| target.support(item.option) == Support::ModuleMissing;
    let modules = items.iter().any(uninstalled).then(|| modules_of(host, target.release));
    let kernel = (!items.iter().all(uninstalled)).then(|| kernel_of(&host.facts().system, target.release));
    modules.into_iter().chain(kernel).collect()
}

/// The command that sets options in the sources of a kernel. `scripts/config` is part of these sources.
fn rebuild(items: &[&Item]) -> String {
    let word = |item: &&Item| match module_of(item.option) {
        _ if item.need == Need::Unwanted => format!("-d {}", item.option),
        Some(_) => format!("-m {}", item.option),
        None => format!("-e {}", item.option),
    };
    let words: Vec<_> = items.iter().map(word).collect();
    format!(
        "run `scripts/config {} && make olddefconfig` in the kernel's sources, and build the kernel again",
        words.join(" ")
    )
}

/// How to install the modules of the running kernel.
fn modules_of(host: &InspectedHost<'_>, release: &str) -> String {
    let system = &host.facts().system;
    match () {
        () if !host.inspection.kernel.modules_installed => {
            format!("reboot: /lib/modules/{release} is gone, so a newer kernel has been installed")
        }
        () if has_ubuntus_kernels(system) => {
            on_host(&format!("apt-get install linux-modules-extra-{release}"))
        }
        () => on_host(&format!("apt-get install --reinstall {}", image_of(system, release))),
    }
}

/// Whether the system has Ubuntu's kernels, as systems made from Ubuntu do. Armbian has its own kernels.
fn has_ubuntus_kernels(system: &System) -> bool {
    system.variant.as_deref() != Some("Armbian")
        && (system.id == "ubuntu" || system.ubuntu_codename.is_some())
}

/// The package of the running kernel.
fn image_of(system: &System, release: &str) -> String {
    match release.split_once('-') {
        // Armbian names its packages after branch and family: linux-image-current-rockchip64.
        Some((_, kind)) if system.variant.as_deref() == Some("Armbian") => format!("linux-image-{kind}"),
        _ => format!("linux-image-{release}"),
    }
}

/// How to install another kernel.
fn kernel_of(system: &System, release: &str) -> String {
    let newest = match system.variant.as_deref() {
        Some("Armbian") => {
            return "install another of Armbian's kernels (`armbian-config`, System, Kernel) and reboot"
                .to_owned();
        }
        Some("Raspberry Pi OS" | "DietPi") => {
            return on_host("apt-get update && apt-get full-upgrade && reboot");
        }
        _ if release.contains("raspi") => "linux-raspi".to_owned(),
        _ if has_ubuntus_kernels(system) => "linux-generic".to_owned(),
        _ => format!("linux-image-{}", system.architecture),
    };
    on_host(&format!("apt-get install {newest} && reboot"))
}

/// What to do if no configuration can be read.
pub(super) fn of_no_configuration(target: &Target<'_>) -> Vec<String> {
    let release = target.release;
    vec![
        format!(
            "run `modprobe configs` for /proc/config.gz, or copy the kernel's configuration to /boot/config-{release}"
        ),
        format!(
            "or check the configuration from a file: `skep audit --kernel-config FILE --kernel-version \
             {release}`"
        ),
    ]
}
