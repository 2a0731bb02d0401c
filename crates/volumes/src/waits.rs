//! What the user can do about a service that waits for its data.

use skep_base::words::typed_word;
use skep_docker::{Member, Service};
use skep_plan::cluster::placement::eligible;
use skep_plan::cluster::volume_labels::Place;
use skep_stack::pins;

use super::Catalog;
use super::way_back::Absence;

/// Why a service waits, and what helps. None unless it waits for a volume.
pub fn help_for_waiting(service: &Service, catalog: &Catalog) -> Option<(String, String)> {
    let spec = service.spec();
    let fitting = eligible(&pins::unpinned(spec), &catalog.swarm.members);
    let free = fitting.iter().copied().find(|node| node.takes_tasks());
    let other = free.map_or("NODE", Member::name);
    pins::of(spec).iter().find_map(|volume| {
        if let Some(Absence { awaited, help }) = catalog
            .absence(volume)
            .or_else(|| catalog.absence_on_failing_board(volume, &catalog.home(volume)?))
        {
            return Some((format!("it waits for {awaited}"), help));
        }
        let (word, home) = (typed_word(volume), catalog.home(volume)?);
        let node = catalog.member(&home).filter(|member| pins::place(member, volume) == Some(Place::Here))?;
        if !node.takes_tasks() {
            return Some((
                format!("it waits for {home}, which has {volume} and takes no tasks"),
                format!("run `skep node activate {home}`, or `skep volume move {word} {other}`"),
            ));
        }
        (free.is_some() && !fitting.contains(&node)).then(|| {
            (
                format!(
                    "it waits for {volume}, which is on {home}, but a device or a constraint needs {other}"
                ),
                format!("run `skep volume move {word} {other}`"),
            )
        })
    })
}
