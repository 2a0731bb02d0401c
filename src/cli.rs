//! The command line, with one module per command. A module only reads the arguments and files, calls the code that does
//! the work, and passes its events to a reporter.

mod args;
mod audit;
mod bundle;
mod complete;
mod demo;
mod habits;
mod help;
mod image;
mod init;
mod inventory;
mod lab;
mod limit;
mod man;
mod node;
mod outdated;
mod runs;
mod scan;
mod serve;
mod ssh;
mod stack;
mod status;
mod swarm;
mod templates;
mod undo;
mod up;
mod upgrade;
mod volume;

use std::ffi::OsString;
use std::process::ExitCode;
use std::time::Duration;

use args::{Arguments, Command};
use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{ArgMatches, CommandFactory, FromArgMatches};
use help::Detail;
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use skep_exec::fleet::locks_released;
use skep_exec::fleet::this_computer::IS_LINUX;
use skep_view::report::Printer;
use skep_wait::stop::{Stop, Stopped};

use crate::run::commands::power;
use crate::run::console::{hidden_input, log};
use crate::run::driver::Goal;
use crate::run::exit;
use crate::run::failure::Failure;

/// Parses the command line, runs the command, and prints at most one error.
pub fn main() -> ExitCode {
    skep_agent::host::forbid_core_dumps();
    allow_open_files();
    complete::answer();
    // clap's own exit code for usage errors is the same as [`exit::USAGE`].
    let arguments = arguments();
    let printer = arguments.common.printer();
    // This thread may wait for the user. All connections share one other thread, because skep mostly waits for hosts.
    // With more threads, the tasks of one connection would wake each other's threads all the time.
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
    let runtime = runtime.map_err(|error| Failure::failed(format!("cannot start: {error}")));
    let ended = runtime.and_then(|runtime| {
        let stop = Stop::default();
        let ended = runtime.block_on(stop.scope(run(arguments)));
        // After a stop, a silent host is not waited for. Its agent releases the lock when the connection ends.
        let limit = if stop.is_asked() { Duration::from_millis(500) } else { Duration::MAX };
        let _ = runtime.block_on(async { tokio::time::timeout(limit, locks_released()).await });
        // Tasks that wait for a prompt or a dead host must not keep the process running.
        runtime.shutdown_background();
        // An open question must not leave the terminal without echo.
        hidden_input::call_off();
        ended.unwrap_or_else(|Stopped| {
            Err(Failure::failed("stopped").help("run the command again to continue"))
        })
    });
    ExitCode::from(
        ended.inspect_err(|failure| failure.print(&printer)).unwrap_or_else(|failure| failure.code),
    )
}

/// Raises the limit of open files to the usual one of Linux. With the 256 of macOS, a scan would miss hosts.
fn allow_open_files() {
    const USUAL: u64 = 1024;
    if let Ok((..USUAL, hard)) = getrlimit(Resource::RLIMIT_NOFILE) {
        let _ = setrlimit(Resource::RLIMIT_NOFILE, USUAL.min(hard), hard);
    }
}

/// Fails on macOS. `what` is the subject of the message.
fn require_linux(what: &str, help: &str) -> Result<(), Failure> {
    if IS_LINUX { Ok(()) } else { Err(Failure::failed(format!("{what} needs Linux")).help(help)) }
}

/// Parses the command line. Commands that read an inventory look for it in the folders above too.
fn arguments() -> Arguments {
    let words = habits::without_terminal_options(std::env::args_os().collect());
    let typed = Arguments::command().try_get_matches_from(&words);
    let typed = typed.unwrap_or_else(|error| help_or_exit(&error, &words));
    let mut arguments = Arguments::from_arg_matches(&typed).unwrap_or_else(|error| error.exit());
    let writes_new = typed
        .subcommand()
        .is_some_and(|(name, rest)| name == "init" || rest.subcommand_name() == Some("import"));
    if !writes_new && typed.value_source("inventory") == Some(ValueSource::DefaultValue) {
        arguments.common.inventory = skep_inventory::nearest();
    }
    arguments
}

/// Prints the help or the error, and ends the process.
fn help_or_exit(error: &clap::Error, words: &[OsString]) -> ArgMatches {
    if let Some(failure) = habits::answer(error, words) {
        failure.print(&Printer::new(false, false, false));
        std::process::exit(failure.code.into());
    }
    match error.kind() {
        ErrorKind::DisplayHelp if words.iter().all(|word| word != "-h") => {
            help::commands(Detail::Full).get_matches_from(words)
        }
        ErrorKind::DisplayHelp | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
            help::commands(Detail::Usual).get_matches_from(words)
        }
        _ => error.exit(),
    }
}

async fn run(arguments: Arguments) -> Result<u8, Failure> {
    let Arguments { common, command } = arguments;
    log::begin(common.logs())?;
    limit::check(&common, &command)?;
    let print = |text: &str| {
        common.printer().result(text);
        Ok(exit::OK)
    };
    match command {
        Command::Init(command) => init::run(&common, &command).await,
        Command::Plan(command) => up::plan(&common, command).await,
        Command::Up(command) => up::run(&common, command, Goal::Apply).await,
        Command::Audit(command) => audit::run(&common, &command).await,
        Command::Status(command) => status::run(&common, &command).await,
        Command::Swarm(command) => swarm::run(&common, command).await,
        Command::Upgrade(command) => upgrade::run(&common, command).await,
        Command::Shutdown => power::shut_down(&common).await,
        Command::Start => power::start(&common).await,
        Command::Scan(command) => scan::run(&common, &command).await,
        Command::Runs(command) => runs::run(&common, &command),
        Command::Undo(command) => undo::run(&common, &command).await,
        Command::Inventory(command) => inventory::run(&common, command),
        Command::Node(command) => node::run(&common, command).await,
        Command::Ssh(command) => ssh::run(&common, &command).await,
        Command::Stack(command) => stack::run(&common, command).await,
        Command::Volume(command) => volume::run(&common, command).await,
        Command::Image(command) => image::run(&common, command).await,
        Command::Bundle(command) => bundle::run(&common, &command).await,
        Command::Serve(command) => serve::run(&common, command).await,
        Command::Outdated(command) => outdated::run(&common, &command).await,
        Command::Lab(command) => lab::run(&common, command).await,
        Command::Templates(command) => templates::run(&common, &command),
        Command::Schema => print(&skep_inventory::schema::schema()),
        Command::Completions { shell } => print(&complete::script(shell)?),
        Command::Man { folder } => man::run(&folder),
        Command::ExitCodes => print(&exit::table()),
    }
}
