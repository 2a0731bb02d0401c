//! Lets the program `skep` embed the agents, so that one file is all there is to carry.
//!
//! `SKEP_AGENTS` names the folder that `cargo setup` or `cargo dist` fills. Only `src/main.rs` reads it, so the library
//! can be compiled while the agents are. Without the variable, skep looks for agents beside its executable.

fn main() {
    println!("cargo::rerun-if-env-changed=SKEP_AGENTS");
    println!("cargo::rustc-check-cfg=cfg(has_agents)");
    if let Some(folder) = std::env::var_os("SKEP_AGENTS").and_then(|it| std::path::absolute(it).ok()) {
        println!("cargo::rustc-cfg=has_agents");
        println!("cargo::rustc-env=SKEP_AGENTS_LIST={}", folder.join("agents.rs").display());
    }
}
