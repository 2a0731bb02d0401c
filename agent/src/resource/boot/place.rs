//! Finds the files that hold the next boot's command line.

use serde::{Deserialize, Serialize};

use super::switch::{disables, in_force};

/// What boots a host. This decides where the kernel's command line comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Loader {
    /// U-Boot with a script that adds the value of `extraargs`, as on Armbian.
    Environment,
    /// A Raspberry Pi's firmware.
    Pi,
    /// U-Boot with a list of kernels that `u-boot-update` generates.
    UbootMenu,
    /// U-Boot with a list of kernels from elsewhere.
    Extlinux,
    /// GRUB, with a list of kernels that `update-grub` generates.
    Grub,
}

/// Where the command line of the next boot is.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct BootSettings {
    /// What reads the file.
    pub loader: Loader,
    /// The file that identifies the boot loader.
    pub path: String,
}

/// The files that identify each boot loader. The first one that exists counts. A source file comes before the file that
/// is generated from it. If a file has moved, the new path comes first, because the old file then only names the new
/// one.
pub(crate) const FILES: [(Loader, &str); 9] = [
    (Loader::Environment, "/boot/armbianEnv.txt"),
    (Loader::Environment, "/boot/dietpiEnv.txt"),
    (Loader::Environment, "/boot/orangepiEnv.txt"),
    // Ubuntu, from 25.10 on.
    (Loader::Pi, "/boot/firmware/current/cmdline.txt"),
    (Loader::Pi, "/boot/firmware/cmdline.txt"),
    (Loader::Pi, "/boot/cmdline.txt"),
    (Loader::UbootMenu, "/etc/default/u-boot"),
    (Loader::Extlinux, "/boot/extlinux/extlinux.conf"),
    (Loader::Grub, "/etc/default/grub"),
];

impl BootSettings {
    /// The first known file that exists and fits the machine. Only a Raspberry Pi reads `cmdline.txt`. It reads nothing
    /// else, unless it runs a U-Boot with an environment file.
    pub fn of(there: impl Fn(&str) -> bool, model: Option<&str>) -> Option<Self> {
        let pi = is_pi(model);
        let may = |loader: Loader| match loader {
            Loader::Environment => true,
            Loader::Pi => pi,
            Loader::UbootMenu | Loader::Extlinux | Loader::Grub => !pi,
        };
        let found = FILES.into_iter().find(|(loader, path)| may(*loader) && there(path));
        found.map(|(loader, path)| Self { loader, path: path.to_owned() })
    }

    /// The files that skep reads and may change. skep's own drop-in comes last.
    pub fn files(&self) -> Vec<String> {
        [Some(self.path.as_str()), self.dropin()].into_iter().flatten().map(str::to_owned).collect()
    }

    /// skep's own file. None if the boot loader's program does not read drop-ins.
    pub(super) fn dropin(&self) -> Option<&'static str> {
        match self.loader {
            Loader::Grub => Some("/etc/default/grub.d/90-skep.cfg"),
            Loader::UbootMenu => Some("/etc/u-boot-menu/conf.d/90-skep.conf"),
            Loader::Environment | Loader::Pi | Loader::Extlinux => None,
        }
    }

    /// The program that tells the boot loader about a change. None if the boot loader reads the files itself.
    pub fn program(&self) -> Option<&'static str> {
        match self.loader {
            Loader::Grub => Some("update-grub"),
            Loader::UbootMenu => Some("u-boot-update"),
            Loader::Environment | Loader::Pi | Loader::Extlinux => None,
        }
    }

    /// The file that this program generates.
    pub(super) fn made(&self) -> Option<&'static str> {
        match self.loader {
            Loader::Grub => Some("/boot/grub/grub.cfg"),
            Loader::UbootMenu => Some("/boot/extlinux/extlinux.conf"),
            Loader::Environment | Loader::Pi | Loader::Extlinux => None,
        }
    }

    /// Whether the generated file enables the controllers. `made` has its words about cgroups. True if no file is
    /// generated.
    pub(super) fn knows(&self, made: &[String], controllers: &[String]) -> bool {
        self.made().is_none() || controllers.iter().all(|name| in_force(made, name))
    }

    /// Whether a Raspberry Pi's firmware disables one of the controllers, and no boot file can undo that. This is the
    /// case if the running kernel's command line disables the controller, but `words`, those of the boot file, do not,
    /// and if the kernel of this release is not Raspberry Pi's own.
    pub fn is_overruled<'w>(
        &self,
        controllers: &[impl AsRef<str>],
        command_line: &[String],
        words: impl IntoIterator<Item = &'w str>,
        release: &str,
    ) -> bool {
        self.loader == Loader::Pi
            && disables(command_line.iter().map(String::as_str), controllers)
            && !disables(words, controllers)
            && !is_downstream(release)
    }

    /// The file to name in messages.
    pub fn shown(&self) -> &str {
        self.dropin().unwrap_or(&self.path)
    }
}

/// Whether the machine is a Raspberry Pi, according to its firmware.
fn is_pi(model: Option<&str>) -> bool {
    model.is_some_and(|model| model.starts_with("Raspberry Pi"))
}

/// Whether a kernel is Raspberry Pi's own: `6.6.31+rpt-rpi-v8`, `6.1.21-v8+`. Armbian's kernel for these boards is
/// built from it, and counts too.
fn is_downstream(release: &str) -> bool {
    ["rpi", "-v6", "-v7", "-v8", "bcm27"].iter().any(|part| release.contains(part))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_ubuntu_on_a_pi_boots_from_its_current_folder() {
        let found =
            BootSettings::of(|path| path.starts_with("/boot/firmware/"), Some("Raspberry Pi 5 Model B"));
        assert_eq!(found.unwrap().path, "/boot/firmware/current/cmdline.txt");
    }
}
