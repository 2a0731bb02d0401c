//! Updates of `skep serve` that have stopped, and have left their service with the new image.

use skep_docker::{Service, UpdateState};

use crate::image::Image;
use crate::ledger::ImageRecord;

/// The ways out. The update before may have failed too, and the swarm does not say so.
/// None unless the service has the image of this record, and its update has stopped.
pub fn help(service: &Service, record: &ImageRecord) -> Option<String> {
    let has_image = Image::read(service.spec().image()).exact_digest().as_ref() == Some(&record.digest);
    (has_image && service.update() == UpdateState::Paused).then(|| {
        format!(
            "`skep stack rollback {}` goes back by one update, and `--data` takes its data back too; \
             if you have fixed the cause, `skep up` goes on",
            service.name()
        )
    })
}
