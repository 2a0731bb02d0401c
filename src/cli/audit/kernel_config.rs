//! `skep audit --kernel-config FILE`: checks a kernel's configuration, for example before the kernel is built.

use std::io::Read;
use std::path::Path;

use flate2::read::MultiGzDecoder;
use skep_audit::kernel::{ConfigError, judge_file};
use skep_audit::{AuditedNode, Report};
use skep_inventory::model::{NodeName, Role};
use skep_plan::cluster::Severity;
use skep_view::report;

use super::files::AuditFiles;
use crate::cli::audit::Audit;
use crate::run::console::shared_reporter::SharedReporter;
use crate::run::failure::Failure;
use crate::run::options::Common;
use crate::run::{exit, run_id};

/// Checks the configuration, and shows the result as an audit of one node with the file's name.
pub(super) fn run(common: &Common, command: &Audit, path: &Path) -> Result<u8, Failure> {
    let shown = path.display().to_string();
    let name = path.file_name().map_or_else(|| shown.clone(), |name| name.to_string_lossy().into_owned());
    let files = AuditFiles::of(command, &name)?;
    let text = read(path).map_err(|error| Failure::usage(format!("{shown}: {error}")))?;
    let version = command.kernel_version.as_deref();
    let node = NodeName(name.clone());
    let (release, verdicts) =
        judge_file(&text, version, &shown, &node).map_err(|error| refused(&shown, &error))?;
    let node = AuditedNode { kernel: release, ..AuditedNode::new(node, Role::Manager) };
    let report = Report::new(name, vec![node], verdicts);
    let printer = common.printer();
    let reporter = SharedReporter::new(report::reporter(&printer));
    let lines = files.tell(&reporter, &run_id(), &report)?;
    lines.iter().for_each(|line| printer.note(line));
    Ok(if report.worst() == Severity::Error { exit::FINDINGS } else { exit::OK })
}

/// The text of a file, which may be compressed like /proc/config.gz.
fn read(path: &Path) -> std::io::Result<String> {
    let mut bytes = skep_base::user_file::read(path)?;
    if bytes.starts_with(&[0x1f, 0x8b]) {
        MultiGzDecoder::new(std::mem::take(&mut bytes).as_slice()).read_to_end(&mut bytes)?;
    }
    // A configuration is ASCII. A line with other characters is reported later.
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

fn refused(path: &str, error: &ConfigError) -> Failure {
    let failure = Failure::usage(format!("{path}: {error}"));
    match error {
        ConfigError::NoVersion | ConfigError::BadVersion(_) => {
            failure.help("name the kernel's version, as in `uname -r`: --kernel-version 6.1.0")
        }
        ConfigError::Reduced => failure.help(
            "name a complete configuration: `/boot/config-$(uname -r)` or /proc/config.gz of the running kernel, or the \
             `.config` that `make olddefconfig` completes in the kernel's sources",
        ),
        _ => failure.help("name the kernel's .config, or a copy of /proc/config.gz or of /boot/config-*"),
    }
}
