//! The program `skep`, which runs on the controller: the user's computer.

use std::process::ExitCode;

fn main() -> ExitCode {
    #[cfg(has_agents)]
    skep_exec::fleet::Agents::embed(include!(env!("SKEP_AGENTS_LIST")));
    skep::cli::main()
}
