//! `skep man`: writes the manual pages, one per command.

use std::path::Path;
use std::{fs, io};

use super::help::{self, Detail};
use crate::run::exit;
use crate::run::failure::Failure;

/// Writes all manual pages into a folder. Creates the folder if it does not exist.
pub(super) fn run(folder: &Path) -> Result<u8, Failure> {
    write(folder).map_err(|error| Failure::failed(format!("{}: {error}", folder.display())))?;
    Ok(exit::OK)
}

fn write(folder: &Path) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    // The folder may have the pages of other programs.
    let own = tempfile::tempdir()?;
    clap_mangen::generate_to(help::commands(Detail::Full), own.path())?;
    for entry in fs::read_dir(own.path())? {
        let page = entry?;
        // The help of a command ends with examples, but clap calls this section EXTRA.
        let text = fs::read_to_string(page.path())?.replace(".SH EXTRA\n", ".SH EXAMPLES\n");
        fs::write(folder.join(page.file_name()), text)?;
    }
    Ok(())
}
