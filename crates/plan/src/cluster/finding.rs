//! Something to report about nodes. Plans, the status and audits all use this type.

use serde::{Deserialize, Serialize};
use skep_inventory::model::NodeName;

/// How bad a finding is, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// The host cannot do what the inventory wants, or data are in danger.
    Error,
    /// It works, but badly or not for long.
    Warning,
    /// It could not be read, so it may be good or bad.
    Unknown,
    /// Worth knowing, but nothing has to be done.
    Note,
    /// The check found no problem.
    Ok,
}

/// What was read, and where.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evidence {
    /// A file, a command or an address: `/proc/config.gz`.
    pub place: String,
    /// What was read there: `CONFIG_VXLAN is not set`.
    pub text: String,
}

/// What a rule says about some nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Stored", into = "Stored")]
pub struct Finding {
    /// The ID of the check that reports it. Empty outside of audits.
    pub check: String,
    /// The nodes that it is about. Empty if it is about the whole swarm.
    pub nodes: Vec<NodeName>,
    /// How bad it is. The JSON of a plan shows this by the list that has the finding.
    pub severity: Severity,
    /// What was found, and why.
    pub message: String,
    /// What was read.
    pub evidence: Vec<Evidence>,
    /// What to do: exact lines or commands. Empty if nothing has to be done.
    pub remedy: Vec<String>,
}

impl Finding {
    /// An error about these nodes, or about the whole swarm.
    pub fn new(nodes: &[NodeName], message: impl Into<String>, help: impl Into<String>) -> Self {
        Self::error(message).remedy(help).about(nodes.to_vec())
    }

    /// An error about one node.
    pub fn of(node: &NodeName, message: impl Into<String>, help: impl Into<String>) -> Self {
        Self::new(std::slice::from_ref(node), message, help)
    }

    /// A warning about one node.
    pub fn warning_of(node: &NodeName, message: impl Into<String>, help: impl Into<String>) -> Self {
        Self::of(node, message, help).counted_as(Severity::Warning)
    }

    /// A finding without nodes, evidence and remedies.
    pub fn rated(severity: Severity, message: impl Into<String>) -> Self {
        let (check, nodes, evidence, remedy) = Default::default();
        Self { check, nodes, severity, message: message.into(), evidence, remedy }
    }

    /// The check found no problem.
    pub fn ok(message: impl Into<String>) -> Self {
        Self::rated(Severity::Ok, message)
    }

    /// Worth knowing, but nothing has to be done.
    pub fn note(message: impl Into<String>) -> Self {
        Self::rated(Severity::Note, message)
    }

    /// It could not be read, so it may be good or bad.
    pub fn unknown(message: impl Into<String>) -> Self {
        Self::rated(Severity::Unknown, message)
    }

    /// It works, but badly or not for long.
    pub fn warning(message: impl Into<String>) -> Self {
        Self::rated(Severity::Warning, message)
    }

    /// The host cannot do what the inventory wants, or data are in danger.
    pub fn error(message: impl Into<String>) -> Self {
        Self::rated(Severity::Error, message)
    }

    /// Adds what was read at this place.
    #[must_use]
    pub fn seen(mut self, place: impl Into<String>, text: impl Into<String>) -> Self {
        self.evidence.push(Evidence { place: place.into(), text: text.into() });
        self
    }

    /// Adds a line or command that fixes the problem.
    #[must_use]
    pub fn remedy(mut self, remedy: impl Into<String>) -> Self {
        self.remedy.push(remedy.into());
        self
    }

    /// Sets its nodes.
    #[must_use]
    pub fn about(self, nodes: impl IntoIterator<Item = NodeName>) -> Self {
        Self { nodes: nodes.into_iter().collect(), ..self }
    }

    /// Sets its severity.
    #[must_use]
    pub fn counted_as(self, severity: Severity) -> Self {
        Self { severity, ..self }
    }

    /// Adds the finding to a list. If one there has the same message, that one gets its nodes instead.
    pub fn merge_into(mut self, findings: &mut Vec<Self>) {
        let Some(known) = findings.iter_mut().find(|known| known.message == self.message) else {
            return findings.push(self);
        };
        self.nodes.retain(|node| !known.nodes.contains(node));
        known.nodes.append(&mut self.nodes);
    }

    /// All remedies, one on each line.
    pub fn help(&self) -> String {
        self.remedy.join("\n")
    }
}

/// The two public JSON forms: that of audits, and that of everything else.
#[derive(Serialize, Deserialize)]
#[serde(untagged, expecting = "a finding is incomplete")]
enum Stored {
    Checked {
        check: String,
        nodes: Vec<NodeName>,
        severity: Severity,
        message: String,
        evidence: Vec<Evidence>,
        remedy: Vec<String>,
    },
    Plain {
        nodes: Vec<NodeName>,
        message: String,
        help: String,
    },
}

impl From<Finding> for Stored {
    fn from(finding: Finding) -> Self {
        let help = finding.help();
        let Finding { check, nodes, severity, message, evidence, remedy } = finding;
        match check.is_empty() {
            true => Self::Plain { nodes, message, help },
            false => Self::Checked { check, nodes, severity, message, evidence, remedy },
        }
    }
}

impl From<Stored> for Finding {
    fn from(stored: Stored) -> Self {
        match stored {
            Stored::Plain { nodes, message, help } => Self::new(&nodes, message, help),
            Stored::Checked { check, nodes, severity, message, evidence, remedy } => {
                Self { check, nodes, severity, message, evidence, remedy }
            }
        }
    }
}
