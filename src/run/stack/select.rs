//! Finds the services that a command line names.

use serde_json::Value;
use skep_base::words::list;
use skep_docker::Labels;
use skep_stack::plan::{Observed, of_stack};
use skep_stack::tasks::name;

use crate::run::failure::Failure;

/// A stack, a stack and some of its services, or services of any stacks.
pub(super) fn services<'o>(
    observed: &'o Observed,
    first: &str,
    more: &[String],
) -> Result<Vec<&'o Value>, Failure> {
    let (stack, more): (Vec<_>, _) =
        (of_stack(&observed.services, first).collect(), more.iter().map(String::as_str));
    let mut found: Vec<_> = match (stack.len(), more.len()) {
        (0, _) => [first]
            .into_iter()
            .chain(more)
            .map(|word| service(observed.services.iter().collect(), word))
            .collect::<Result<_, _>>()?,
        (_, 0) => stack,
        _ => more.map(|word| service(stack.clone(), word)).collect::<Result<_, _>>()?,
    };
    found.sort_by_key(|service| name(service));
    found.dedup();
    Ok(found)
}

/// The service `web_app` or `web/app`, or `app` if only one stack has it.
pub(super) fn service<'o>(all: Vec<&'o Value>, word: &str) -> Result<&'o Value, Failure> {
    if let Some(exact) = all.iter().find(|service| name(service) == word.replace('/', "_")) {
        return Ok(exact);
    }
    let has_key = |service: &&Value| {
        name(service) == format!("{}_{word}", Labels::of(service).stack().unwrap_or_default())
    };
    match all.into_iter().filter(has_key).collect::<Vec<_>>()[..] {
        [only] => Ok(only),
        [] => Err(Failure::failed(format!("there is no `{word}` in the swarm"))
            .help("`skep status` lists the services")),
        ref several => {
            let names: Vec<_> = several.iter().copied().map(name).collect();
            Err(Failure::failed(format!("several stacks have `{word}`"))
                .help(format!("name one of {}", list(&names))))
        }
    }
}
