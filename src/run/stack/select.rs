//! Finds the services that a command line names.

use skep_base::words::list;
use skep_docker::{Service, SwarmSnapshot};
use skep_stack::plan::of_stack;

use crate::run::failure::Failure;

/// A stack, a stack and some of its services, or services of any stacks.
pub(super) fn services<'o>(
    swarm: &'o SwarmSnapshot,
    first: &str,
    more: &[String],
) -> Result<Vec<&'o Service>, Failure> {
    let (stack, more): (Vec<_>, _) =
        (of_stack(&swarm.services, first).collect(), more.iter().map(String::as_str));
    let mut found: Vec<_> = match (stack.len(), more.len()) {
        (0, _) => [first]
            .into_iter()
            .chain(more)
            .map(|word| service(swarm.services.iter().collect(), word))
            .collect::<Result<_, _>>()?,
        (_, 0) => stack,
        _ => more.map(|word| service(stack.clone(), word)).collect::<Result<_, _>>()?,
    };
    found.sort_by_key(|service| service.name());
    found.dedup();
    Ok(found)
}

/// The service `web_app` or `web/app`, or `app` if only one stack has it.
pub(super) fn service<'o>(all: Vec<&'o Service>, word: &str) -> Result<&'o Service, Failure> {
    if let Some(exact) = all.iter().find(|service| service.name() == word.replace('/', "_")) {
        return Ok(exact);
    }
    let has_key = |service: &&Service| {
        service.name() == format!("{}_{word}", service.labels().stack().unwrap_or_default())
    };
    match all.into_iter().filter(has_key).collect::<Vec<_>>()[..] {
        [only] => Ok(only),
        [] => Err(Failure::failed(format!("there is no `{word}` in the swarm"))
            .help("`skep status` lists the services")),
        ref several => {
            let names: Vec<_> = several.iter().copied().map(Service::name).collect();
            Err(Failure::failed(format!("several stacks have `{word}`"))
                .help(format!("name one of {}", list(&names))))
        }
    }
}
