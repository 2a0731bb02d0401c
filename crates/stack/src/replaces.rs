//! The label that names the containers whose place a service takes. It is in the compose file, so a run that was killed
//! needs no notes to go on or to go back.

use skep_docker::Spec;

/// Its value is such as `blog-db-1=unless-stopped,blog-db-2=on-failure:3`.
pub const LABEL: &str = "skep.replaces";

/// A container in the label.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Replaced<'a> {
    /// Its name.
    pub name: &'a str,
    /// The restart policy that it gets back.
    pub restart: &'a str,
}

/// The containers that a service replaces.
pub fn of(spec: Spec<'_>) -> impl Iterator<Item = Replaced<'_>> {
    let items = spec.labels().get(LABEL).unwrap_or_default().split(',');
    let pairs = items.map(|item| item.split_once('=').unwrap_or((item, "no")));
    pairs
        .map(|(name, restart)| Replaced { name: name.trim(), restart: restart.trim() })
        .filter(|it| !it.name.is_empty())
}

/// The value of the label.
pub fn label<'a>(containers: impl Iterator<Item = Replaced<'a>>) -> String {
    Vec::from_iter(containers.map(|Replaced { name, restart }| format!("{name}={restart}"))).join(",")
}
