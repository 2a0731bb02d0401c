//! Writes the files that install a release: the install script, and the formula for Homebrew.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use crate::build::output;
use crate::failure::{Failure, Result};
use crate::release::VERSION;

const SCRIPT: &str = include_str!("../../install.sh");

/// The line of [`SCRIPT`] that gets the address.
const NO_ADDRESS: &str = "\nbase=''\n";

/// Writes `install.sh` beside the archives in `dist`, and `skep.rb` if the project has an address. Returns their paths.
pub(crate) fn installers(dist: &Path) -> Result<Vec<PathBuf>> {
    let setting = env::var("SKEP_REPOSITORY").unwrap_or_else(|_| env!("CARGO_PKG_REPOSITORY").to_owned());
    write_installers(dist, Address::parse(&setting)?.as_ref())
}

fn write_installers(dist: &Path, address: Option<&Address>) -> Result<Vec<PathBuf>> {
    let (script_path, formula_path) = (dist.join("install.sh"), dist.join("skep.rb"));
    write(&script_path, &script(address), 0o755)?;
    let Some(address) = address else {
        // The formula of an earlier build has other sums.
        if formula_path.exists() {
            fs::remove_file(&formula_path).map_err(Failure::io(formula_path.display()))?;
        }
        return Ok(vec![script_path]);
    };
    write(&formula_path, &formula(dist, address)?, 0o644)?;
    Ok(vec![script_path, formula_path])
}

fn write(path: &Path, text: &str, mode: u32) -> Result<()> {
    let written =
        fs::write(path, text).and_then(|()| fs::set_permissions(path, fs::Permissions::from_mode(mode)));
    written.map_err(Failure::io(path.display()))
}

/// The project's repository. It has no character that a shell or Ruby would interpret in a string.
#[derive(Debug, PartialEq, Eq)]
struct Address(String);

impl Address {
    /// None if the setting is empty.
    fn parse(setting: &str) -> Result<Option<Self>> {
        let is_plain = |character: char| character.is_ascii_alphanumeric() || "-._~:/".contains(character);
        let address = setting.trim_end_matches('/').trim_end_matches(".git");
        match address.strip_prefix("https://") {
            _ if setting.is_empty() => Ok(None),
            Some(rest) if rest.chars().all(is_plain) => Ok(Some(Self(address.to_owned()))),
            _ => Err(Failure::Format {
                file: "`repository` in Cargo.toml, or SKEP_REPOSITORY",
                problem: "write it as https://HOST/OWNER/NAME".to_owned(),
            }),
        }
    }

    /// The folder with the files of this version.
    fn release(&self) -> String {
        format!("{}/releases/download/v{VERSION}", self.0)
    }
}

fn script(address: Option<&Address>) -> String {
    let release = address.map(Address::release).unwrap_or_default();
    SCRIPT.replacen(NO_ADDRESS, &format!("\nbase='{release}'\n"), 1)
}

fn formula(dist: &Path, address: &Address) -> Result<String> {
    let source = |platform: &str, indent: &str| -> Result<String> {
        let name = format!("skep-{VERSION}-{platform}.tar.gz");
        let sum = sha256(dist, &name)?;
        Ok(format!("url \"{}/{name}\"\n{indent}sha256 \"{sum}\"", address.release()))
    };
    let homepage = &address.0;
    let macos = source("aarch64-macos", "    ")?;
    let (arm, intel) = (source("aarch64-linux", "      ")?, source("x86_64-linux", "      ")?);
    Ok(format!(
        r##"# Written by `cargo dist`.
class Skep < Formula
  desc "Turns freshly flashed boards and PCs into a Docker Swarm, over SSH"
  homepage "{homepage}"
  version "{VERSION}"
  license any_of: ["MIT", "Apache-2.0"]

  on_macos do
    depends_on arch: :arm64
    {macos}
  end

  on_linux do
    on_arm do
      {arm}
    end
    on_intel do
      {intel}
    end
  end

  # These programs run on managers, not on this computer.
  skip_clean "lib/skep"

  def install
    bin.install "skep"
    lib.install "lib/skep"
    man1.install Dir["man/*.1"]
    bash_completion.install "completions/skep"
    zsh_completion.install "completions/_skep"
    fish_completion.install "completions/skep.fish"
    doc.install "README.md", "docs"
  end

  test do
    assert_match version.to_s, shell_output("#{{bin}}/skep --version")
  end
end
"##
    ))
}

fn sha256(folder: &Path, name: &str) -> Result<String> {
    let line = output(Command::new("sha256sum").current_dir(folder).arg(name), "sha256sum")?;
    Ok(String::from_utf8_lossy(&line).split(' ').next().unwrap_or_default().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::release::empty;

    const REPOSITORY: &str = "https://git.example/bees/skep";

    /// Each platform with the content of its archive, and the SHA-256 of that.
    const ARCHIVES: [(&str, &str, &str); 3] = [
        ("aarch64-macos", "", "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"),
        ("aarch64-linux", "a", "ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb"),
        ("x86_64-linux", "abc", "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"),
    ];

    #[test]
    fn only_a_plain_address_is_taken() {
        assert_eq!(Address::parse("").unwrap(), None);
        for end in ["", "/", ".git"] {
            assert_eq!(
                Address::parse(&format!("{REPOSITORY}{end}")).unwrap(),
                Some(Address(REPOSITORY.into()))
            );
        }
        for wrong in
            ["https://", "http://git.example/a", "git@git.example:a", "https://a/'b", "https://a/#{b}"]
        {
            assert!(Address::parse(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn the_installers_name_the_release_only_if_it_has_an_address() {
        let dist = empty(&env::temp_dir().join(format!("skep-installers-{}", std::process::id()))).unwrap();
        let (script, formula) = (dist.join("install.sh"), dist.join("skep.rb"));
        let address = Address(REPOSITORY.into());
        assert!(write_installers(&dist, Some(&address)).is_err(), "there are no archives");
        for (platform, content, _) in ARCHIVES {
            fs::write(dist.join(format!("skep-{VERSION}-{platform}.tar.gz")), content).unwrap();
        }
        let help = || {
            String::from_utf8(output(Command::new("sh").arg(&script).arg("--help"), "sh").unwrap()).unwrap()
        };

        assert_eq!(write_installers(&dist, Some(&address)).unwrap(), [script.as_path(), &formula]);
        let release = format!("{REPOSITORY}/releases/download/v{VERSION}");
        assert!(help().contains(&format!("[default: {release}]")), "{}", help());
        let words = fs::read_to_string(&formula).unwrap().split_whitespace().collect::<Vec<_>>().join(" ");
        for ((platform, _, sum), block) in ARCHIVES.iter().zip([":arm64", "on_arm do", "on_intel do"]) {
            let source =
                format!("{block} url \"{release}/skep-{VERSION}-{platform}.tar.gz\" sha256 \"{sum}\"");
            assert!(words.contains(&source), "{source} is not in {words}");
        }

        assert_eq!(write_installers(&dist, None).unwrap(), [script.as_path()]);
        assert!(!help().contains("://") && !formula.exists(), "{}", help());
        fs::remove_dir_all(dist).unwrap();
    }
}
