//! The debug log: each login, and each request to an agent or an engine, with the time. It shows where a run waits.
//!
//! Nothing secret is written: skep logs names, addresses and the kinds of requests, never their content. Other crates log
//! whole requests, so their lines are left out.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use skep_agent::mask::masked;
use tracing::level_filters::LevelFilter;
use tracing_subscriber::Layer;
use tracing_subscriber::filter::filter_fn;
use tracing_subscriber::fmt::{MakeWriter, layer};
use tracing_subscriber::layer::SubscriberExt;

use crate::run::failure::Failure;

/// The variable that names a file for the log.
const VARIABLE: &str = "SKEP_LOG";

/// Where the lines go.
static OUTPUTS: Mutex<Outputs> = Mutex::new(Outputs { stderr: false, files: Vec::new() });

struct Outputs {
    stderr: bool,
    files: Vec<File>,
}

/// Starts the log if the user wants it: on standard error, or in the file that `SKEP_LOG` names.
pub(crate) fn begin(stderr: bool) -> Result<(), Failure> {
    if stderr {
        OUTPUTS.lock().unwrap_or_else(PoisonError::into_inner).stderr = true;
        install();
    }
    let Some(path) = std::env::var_os(VARIABLE).filter(|path| !path.is_empty()) else { return Ok(()) };
    write_to(Path::new(&path)).map_err(|error| {
        Failure::usage(format!("cannot write the log to {}: {error}", Path::new(&path).display()))
            .help(format!("set {VARIABLE} to a file that you can write to"))
    })
}

/// Also writes the log to this file, which only its owner can read.
pub(crate) fn write_to(path: &Path) -> io::Result<()> {
    let file = OpenOptions::new().create(true).append(true).mode(0o600).open(path)?;
    OUTPUTS.lock().unwrap_or_else(PoisonError::into_inner).files.push(file);
    install();
    Ok(())
}

fn install() {
    let own = filter_fn(|line| line.target().starts_with("skep")).with_max_level_hint(LevelFilter::DEBUG);
    let lines = layer().with_writer(Lines).with_ansi(false).with_target(false).with_filter(own);
    // Fails if this was done before, for another output.
    let _ = tracing::subscriber::set_global_default(tracing_subscriber::registry().with(lines));
}

/// Writes each line to all outputs.
struct Lines;

impl<'a> MakeWriter<'a> for Lines {
    type Writer = Self;

    fn make_writer(&'a self) -> Self {
        Self
    }
}

impl Write for Lines {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let text = masked(&String::from_utf8_lossy(line));
        let mut outputs = OUTPUTS.lock().unwrap_or_else(PoisonError::into_inner);
        // A full disk must not stop a run.
        for file in &mut outputs.files {
            let _ = file.write_all(text.as_bytes());
        }
        if outputs.stderr {
            let _ = io::stderr().write_all(text.as_bytes());
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
