//! Reads the files of a stack, and reports errors in them.

use skep_inventory::Diagnostic;
use skep_inventory::{Inventory, Severity};
use skep_stack::convert::Stack;
use skep_stack::load::Project;
use skep_view::report::{Cue, Printer};

use crate::run::console::file_warnings;
use crate::run::exit;
use crate::run::failure::Failure;
use crate::run::options::Common;
use crate::run::stack_files::Sources;
pub(crate) use crate::run::stack_files::{converted, converted_for, request};

/// Reads a stack's files, and prints what is wrong with them.
pub(crate) fn read(
    common: &Common,
    inventory: Option<&Inventory>,
    name: Option<&str>,
    sources: &Sources,
) -> Result<(Project, Stack), Failure> {
    let (project, stack) = converted(&request(inventory, name, sources)?, inventory);
    if !file_warnings::wait_for_plan(common) || project.problems.iter().any(Diagnostic::is_error) {
        told(&project, &project.problems.iter().collect::<Vec<_>>(), &common.printer())?;
    }
    Ok((project, stack))
}

/// Adds the warnings that [`read`] has held back to the plan. The caller knows that the stack changes.
pub(super) fn add_warnings_to_plan(common: &Common, project: &Project) {
    if file_warnings::wait_for_plan(common) {
        let finding = |problem| file_warnings::finding(&project.sources.diagnostic(problem));
        common.cue(Cue::Warn(project.problems.iter().map(finding).collect()));
    }
}

/// Prints warnings, and ends with the errors if there are any.
pub(crate) fn told(project: &Project, problems: &[&Diagnostic], printer: &Printer) -> Result<(), Failure> {
    let colour = printer.stderr().colour;
    let of = |severity| {
        project
            .sources
            .render(problems.iter().copied().filter(|problem| problem.severity == severity), colour)
    };
    printer.note(&of(Severity::Warning));
    let errors = of(Severity::Error);
    if errors.is_empty() { Ok(()) } else { Err(Failure::told(exit::USAGE, errors)) }
}
