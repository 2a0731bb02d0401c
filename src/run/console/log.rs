//! The debug log: each login, and each request to an agent or an engine, with the time. It shows where a run waits.
//!
//! Nothing secret is written: skep logs names, addresses and the kinds of requests, never their content. Other crates log
//! whole requests, so their lines are left out.

use std::fs::OpenOptions;
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::sync::Mutex;

use skep_agent::host::locked;
use skep_agent::mask::masked;
use tracing::level_filters::LevelFilter;
use tracing_subscriber::Layer;
use tracing_subscriber::filter::filter_fn;
use tracing_subscriber::fmt::layer;
use tracing_subscriber::layer::SubscriberExt;

use crate::run::failure::Failure;

/// The variable that names a file for the log.
const VARIABLE: &str = "SKEP_LOG";

/// Where the lines go.
static OUTPUTS: Mutex<Vec<Box<dyn Write + Send>>> = Mutex::new(Vec::new());

/// Starts the log if the user wants it: on standard error, or in the file that `SKEP_LOG` names.
pub(crate) fn begin(stderr: bool) -> Result<(), Failure> {
    if stderr {
        add_output(io::stderr());
    }
    let Some(path) = std::env::var_os(VARIABLE).filter(|path| !path.is_empty()) else { return Ok(()) };
    write_to(Path::new(&path)).map_err(|error| {
        Failure::usage(format!("cannot write the log to {}: {error}", Path::new(&path).display()))
            .help(format!("set {VARIABLE} to a file that you can write to"))
    })
}

/// Also writes the log to this file, which only its owner can read.
pub(crate) fn write_to(path: &Path) -> io::Result<()> {
    OpenOptions::new().create(true).append(true).mode(0o600).open(path).map(add_output)
}

fn add_output(output: impl Write + Send + 'static) {
    locked(&OUTPUTS).push(Box::new(output));
    let own = filter_fn(|line| line.target().starts_with("skep")).with_max_level_hint(LevelFilter::DEBUG);
    let lines = layer().with_writer(|| Lines).with_ansi(false).with_target(false).with_filter(own);
    // Fails if this was done before, for another output.
    let _ = tracing::subscriber::set_global_default(tracing_subscriber::registry().with(lines));
}

/// Writes each line to all outputs.
struct Lines;

impl Write for Lines {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let text = masked(&String::from_utf8_lossy(line));
        // A full disk must not stop a run.
        for output in locked(&OUTPUTS).iter_mut() {
            let _ = output.write_all(text.as_bytes());
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
