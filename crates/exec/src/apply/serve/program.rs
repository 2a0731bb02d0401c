//! Finds the build of skep that can run `skep serve` on a node.

use std::collections::BTreeMap;
use std::env::consts::ARCH;
use std::fmt;
use std::fs;
use std::path::{Path, PathBuf};

use elf::ElfBytes;
use elf::abi::VER_FLG_WEAK;
use elf::endian::AnyEndian;
use serde::{Deserialize, Serialize};
use skep_agent::host::Fault;
use skep_agent::resource::file::sha256;
use skep_inventory::model::NodeName;
use skep_plan::plan::serve::Content;

use crate::fleet::HostSession;
use crate::fleet::this_computer::IS_LINUX;
use crate::noted::Note;

/// A version of the C library.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Glibc(u32, u32);

impl Glibc {
    /// The version of a host. None if the host does not say it.
    pub async fn of(session: &HostSession) -> Option<Self> {
        let printed = session.output_of("getconf GNU_LIBC_VERSION", 100).await.ok()?;
        Self::parse(String::from_utf8_lossy(&printed).trim().strip_prefix("glibc ")?)
    }

    /// The oldest version with which a program starts. None if it needs no glibc.
    fn needed_by(program: &[u8]) -> Option<Self> {
        let file = ElfBytes::<AnyEndian>::minimal_parse(program).ok()?;
        let (symbols, versions) = (file.dynamic_symbol_table().ok()??.0, file.symbol_version_table().ok()??);
        let needs = (0..symbols.len()).filter_map(|symbol| versions.get_requirement(symbol).ok()?);
        let needs = needs.filter(|need| need.flags & VER_FLG_WEAK == 0);
        needs.filter_map(|need| Self::parse(need.name.strip_prefix("GLIBC_")?)).max()
    }

    fn parse(version: &str) -> Option<Self> {
        let mut numbers = version.split('.').map(str::parse);
        Some(Self(numbers.next()?.ok()?, numbers.next()?.ok()?))
    }
}

impl fmt::Display for Glibc {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "glibc {}.{}", self.0, self.1)
    }
}

/// The builds of skep on this computer. Each is read once, however many nodes get it.
pub struct Programs<'a> {
    /// The folder in which the user keeps programs for other architectures.
    folder: Option<&'a Path>,
    read: BTreeMap<PathBuf, Program>,
}

impl<'a> Programs<'a> {
    /// Searches in `folder` first, if the user has named one.
    pub fn new(folder: Option<&'a Path>) -> Self {
        Self { folder, read: BTreeMap::new() }
    }

    /// The first build that starts on a node with this architecture and this C library.
    pub fn for_node(&mut self, node: &NodeName, machine: &str, has: Option<Glibc>) -> Result<Content, Fault> {
        // macOS names the link by which a program was started, for example that of Homebrew.
        let own = std::env::current_exe().and_then(fs::canonicalize);
        let own = own.map_err(|error| Fault::new("skep", error))?;
        self.first_fit(node, machine, has, places(self.folder, &own, machine))
    }

    fn first_fit(
        &mut self,
        node: &NodeName,
        machine: &str,
        has: Option<Glibc>,
        places: Vec<PathBuf>,
    ) -> Result<Content, Fault> {
        let mut cause = format!("it needs skep for {machine} to run `skep serve`");
        for path in places.into_iter().filter(|path| path.is_file()) {
            let program = self.read(&path)?;
            match has.zip(program.needs).filter(|(has, needs)| has < needs) {
                None => return Ok(program.content),
                Some((has, needs)) => {
                    let path = path.display();
                    cause = format!("it cannot run `skep serve`: it has {has}, and {path} needs {needs}");
                }
            }
        }
        let help = format!(
            "run `cargo setup --serve {machine}` in a clone of skep's source, or install a release of skep"
        );
        Err(Fault::new(node, cause).help(help))
    }

    fn read(&mut self, path: &Path) -> Result<Program, Fault> {
        if let Some(program) = self.read.get(path) {
            return Ok(program.clone());
        }
        let program = Program::at(path)?;
        Ok(self.read.entry(path.to_owned()).or_insert(program).clone())
    }
}

#[derive(Clone)]
struct Program {
    content: Content,
    needs: Option<Glibc>,
}

impl Program {
    /// Reading it would take longer than all else in an idle run, so the cache keeps what a plan has to know.
    fn at(path: &Path) -> Result<Self, Fault> {
        let note = Note::about("program", &[path]);
        let (sum, needs): (String, _) = match note.read().and_then(|text| serde_json::from_str(&text).ok()) {
            Some(known) => known,
            None => {
                let bytes = fs::read(path).map_err(|error| Fault::new(path.display(), error))?;
                let found = (sha256(&bytes), Glibc::needed_by(&bytes));
                note.write(&serde_json::json!(found).to_string());
                found
            }
        };
        let path = path.to_owned();
        Ok(Self { content: Content::on_demand(sum.clone(), move || read_unchanged(&path, &sum)), needs })
    }
}

fn read_unchanged(path: &Path, sum: &str) -> Result<Vec<u8>, Fault> {
    let bytes = fs::read(path).map_err(|error| Fault::new(path.display(), error))?;
    if sha256(&bytes) != sum {
        return Err(Fault::new(path.display(), "it has changed since the plan").help("run `skep up` again"));
    }
    Ok(bytes)
}

/// Where a build for an architecture may be: in the user's folder, in `lib/skep` of an installation or of an unpacked
/// archive, and beside skep. skep itself comes last.
fn places(folder: Option<&Path>, own: &Path, machine: &str) -> Vec<PathBuf> {
    let beside = own.parent().unwrap_or(own);
    let installed = beside.parent().unwrap_or(beside).join("lib/skep");
    let folders = [installed, beside.join("lib/skep"), beside.to_owned()];
    let folders = folder.map(Path::to_owned).into_iter().chain(folders);
    let is_alike = IS_LINUX && machine == ARCH;
    folders.map(|folder| folder.join(format!("skep-{machine}"))).chain(is_alike.then(|| own.into())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_compared_as_numbers() {
        let versions = ["2.2.5", "2.4", "2.31", "3.0"].map(|version| Glibc::parse(version).unwrap());
        assert!(versions.is_sorted() && versions[1] < versions[2], "{versions:?}");
        assert_eq!(["PRIVATE", "2", "", "2.x"].map(Glibc::parse), [None; 4]);
    }

    #[test]
    fn an_installation_comes_before_what_lies_beside_skep() {
        let found = places(Some(Path::new("/mine")), Path::new("/usr/bin/skep"), "riscv64");
        let folders = ["/mine", "/usr/lib/skep", "/usr/bin/lib/skep", "/usr/bin"];
        assert_eq!(found, folders.map(|folder| Path::new(folder).join("skep-riscv64")));
        let own = places(None, Path::new("/usr/bin/skep"), ARCH);
        assert_eq!(own.contains(&"/usr/bin/skep".into()), IS_LINUX);
    }

    #[test]
    fn a_program_that_has_changed_since_the_plan_is_not_sent() {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, "planned").unwrap();
        let program = Program::at(file.path()).unwrap();
        fs::write(&file, "another").unwrap();
        assert_eq!(program.content.load().unwrap_err().cause, "it has changed since the plan");
    }

    #[test]
    fn a_missing_build_names_the_command_that_builds_it() {
        let fault = Programs::new(None).for_node(&"n1".into(), "riscv64", None).unwrap_err();
        assert_eq!(fault.cause, "it needs skep for riscv64 to run `skep serve`");
        assert!(fault.help.unwrap().starts_with("run `cargo setup --serve riscv64` "));
    }

    #[cfg(all(target_os = "linux", target_env = "gnu", not(target_feature = "crt-static")))]
    #[test]
    fn a_build_that_needs_a_newer_c_library_is_passed_over() {
        let (own, other) = (std::env::current_exe().unwrap(), tempfile::NamedTempFile::new().unwrap());
        fs::write(&other, "needs no library").unwrap();
        let mut programs = Programs::new(None);
        let mut find = |has, places: &[&Path]| {
            programs.first_fit(&"n1".into(), ARCH, has, places.iter().map(PathBuf::from).collect())
        };
        let needs = Glibc::needed_by(find(None, &[&own]).unwrap().load().unwrap()).unwrap();
        // Rust's standard library needs at least this one.
        assert!(needs >= Glibc(2, 17), "{needs}");
        let older = Glibc(needs.0, needs.1 - 1);
        assert!(find(Some(needs), &[&own, other.path()]).unwrap().load().unwrap().starts_with(b"\x7fELF"));
        assert_eq!(find(Some(older), &[&own, other.path()]).unwrap().load().unwrap(), b"needs no library");
        let cause = find(Some(older), &[&own]).unwrap_err().cause;
        assert!(cause.ends_with(&format!("it has {older}, and {} needs {needs}", own.display())));
    }
}
