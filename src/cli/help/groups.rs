//! The list of commands in `skep --help`, grouped by job.

use std::fmt::Write;

use clap::Command;

use super::Detail;

const GROUPS: [(&str, &[&str]); 4] = [
    ("Set up", &["init", "plan", "up", "node"]),
    ("Run applications", &["stack", "volume", "image", "outdated", "serve"]),
    ("Check", &["status", "audit", "runs", "ssh"]),
    ("Maintain", &["upgrade", "swarm", "shutdown", "start", "undo"]),
];

/// Replaces clap's list of commands. `-h` has only the names of those that are in no group.
pub(super) fn listed(skep: Command, detail: Detail) -> Command {
    let styles = skep.get_styles();
    let (header, literal) = (styles.get_header(), styles.get_literal());
    let line = |name: &&str| {
        let about = skep.find_subcommand(name).and_then(Command::get_about).expect("a command with a text");
        format!("  {literal}{name:11}{literal:#}  {about}\n")
    };
    let mut list = String::new();
    for (title, names) in GROUPS {
        let _ = writeln!(list, "{header}{title}:{header:#}\n{}", String::from_iter(names.iter().map(line)));
    }
    let mut others =
        Vec::from_iter(skep.get_subcommands().filter(|it| !it.is_hide_set()).map(Command::get_name));
    others.retain(|name| GROUPS.iter().all(|(_, names)| !names.contains(name)));
    let others = match detail {
        Detail::Usual => format!("  {}\n", others.join(", ")),
        Detail::Full => others.iter().map(line).collect(),
    };
    let template = format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{list}{header}More:{header:#}\n{others}\n\
         {header}Options:{header:#}\n{{options}}{}",
        if detail == Detail::Full { "{after-help}" } else { "" }
    );
    skep.help_template(template)
}
