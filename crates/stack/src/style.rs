//! Advice about services that work now, but may cause trouble later. `skep stack check` gives it, and a plan with `-v`.

use skep_base::words::list;
use skep_plan::cluster::{Cause, Finding};

use crate::convert::Service;
use crate::image::Image;

struct Rule {
    applies: fn(&Service) -> bool,
    statement: &'static str,
    help: &'static str,
}

const RULES: [Rule; 2] = [
    Rule {
        applies: |service| Image::read(&service.image).floats(),
        statement: "the image has no fixed version, so `skep stack deploy` and `skep up --pull` may change it",
        help: "name a version, such as `nginx:1.29`, to decide yourself when the image changes",
    },
    Rule {
        applies: |service| !service.spec().has_update_config() && service.spec().is_replicated(),
        statement: "a failed update stops halfway, because `update_config` is missing",
        help: "with `deploy: {update_config: {failure_action: rollback}}`, the swarm undoes a failed update",
    },
];

/// One finding for each rule that applies to some of these services.
pub fn advice(services: &[&Service]) -> Vec<Finding> {
    let finding = |rule: &Rule| {
        let names = Vec::from_iter(services.iter().filter(|it| (rule.applies)(it)).map(|it| &it.name));
        (!names.is_empty())
            .then(|| Finding::of_subject(&list(&names), rule.statement, rule.help).caused_by(Cause::Style))
    };
    RULES.iter().filter_map(finding).collect()
}
