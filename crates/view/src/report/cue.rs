//! What a command tells the reporter for people. Unlike an event, it is neither in the journal nor in JSON.

use std::collections::BTreeSet;

use skep_event::part::Part;
use skep_plan::cluster::Finding;

/// A hint about how to show the events of a run.
#[derive(Debug, Clone)]
pub enum Cue {
    /// The plans that follow are parts of one. They wait for [`Self::Present`], for the first step, or for the end.
    Gather,
    /// A later part, as far as it is known now.
    Foresee(Part),
    /// Show the waiting parts in full, because a question follows.
    Present,
    /// Warnings about the user's files. They are shown with the next plan that changes something.
    Warn(Vec<Finding>),
    /// The IDs of the findings that the inventory accepts.
    Accept(Vec<String>),
    /// Texts that skep itself has written to hosts. Nobody's change is lost with them.
    OwnTexts(BTreeSet<String>),
    /// If this run goes well, the command continues with another one, and that has the summary of both.
    Continues,
    /// A line for the summary of a run that has not done everything.
    Remark(String),
    /// What to do next, in place of the commands in the summary.
    Next(Vec<String>),
    /// The run was stopped, and may end without a summary.
    Stopped,
    /// A second has passed.
    Tick,
}
