//! The table of a plan that says what happens to services.

use skep_plan::plan::task_effect::Interruption;

use super::surface::Surface;
use super::table::Table;

/// None if no task stops.
pub(super) fn table(interruptions: &[Interruption], surface: &Surface) -> Option<String> {
    let mut table = Table::new(&["service", "what happens", "downtime"]);
    for Interruption { service, what, downtime } in interruptions {
        table.row([service, what, downtime].map(Into::into).into());
    }
    (!interruptions.is_empty()).then(|| table.render(surface))
}
