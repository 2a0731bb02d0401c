//! The program `skep`, which runs on the controller: the user's computer.

use std::process::ExitCode;

fn main() -> ExitCode {
    // Releases do not unwind. A panic still ends with Rust's usual exit code, and not with a signal.
    if cfg!(panic = "abort") {
        let report = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            report(panic);
            std::process::exit(101);
        }));
    }
    #[cfg(has_agents)]
    skep_exec::fleet::Agents::embed(include!(env!("SKEP_AGENTS_LIST")));
    skep::cli::main()
}
