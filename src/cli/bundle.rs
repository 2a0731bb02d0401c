//! `skep bundle`: writes the packages and images of an inventory into one file.

use std::path::PathBuf;

use clap::Args;
use skep_exec::download::Mode;

use crate::run::commands::bundle;
use crate::run::failure::Failure;
use crate::run::options::Common;

#[derive(Debug, Args)]
pub(super) struct Bundle {
    /// The file to write
    #[arg(default_value = "skep-bundle.tar")]
    file: PathBuf,
}

pub(super) async fn run(common: &Common, Bundle { file }: &Bundle) -> Result<u8, Failure> {
    if common.bundle.is_some() {
        return Err(Failure::usage("`--bundle` names a bundle to read").help("write `skep bundle FILE`"));
    }
    bundle::write(&Common { download: Mode::Shared, ..common.clone() }, file).await
}
