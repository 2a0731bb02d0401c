//! The images that updates have replaced, and that no rollback needs.

use std::collections::BTreeSet;

use skep_agent::server::old_images::OldImages;
use skep_docker::{Service, Task};

use super::image::{Image, without_digest};
use super::observed::Observed;
use super::pushed;
use super::tasks::name;

/// Compares the swarm `before` and `after` these services were updated. Their old tasks name the images that an
/// earlier update could not remove, for example from a node that was off.
pub fn find(updated: &[&str], before: &Observed, after: &Observed) -> OldImages {
    let digests = |images: Vec<&str>| -> BTreeSet<_> {
        images.into_iter().filter_map(OldImages::digits).map(str::to_owned).collect()
    };
    let earlier = earlier(updated, before);
    let pushed: Vec<_> = pushed::all(after).iter().map(pushed::Pushed::local_name).collect();
    let current = after.services.iter().flat_map(|service| versions(Service(service)));
    let mut needed: Vec<_> = current.chain(pushed.iter().map(String::as_str)).collect();
    // A service without a digest takes the image that has its tag.
    let names: BTreeSet<_> = needed.iter().map(|image| Image::read(image).familiar()).collect();
    needed.extend(earlier.iter().filter(|image| names.contains(&without_digest(image))));
    let needed = digests(needed);
    OldImages { replaced: &digests(earlier) - &needed, needed }
}

/// The images that these services, their rollbacks and their old tasks have.
pub(super) fn earlier<'s>(updated: &[&str], swarm: &'s Observed) -> Vec<&'s str> {
    let services = || swarm.services.iter().filter(|service| updated.contains(&name(service)));
    let tasks = services().flat_map(|service| swarm.tasks_of(service));
    let of_services = services().flat_map(|service| versions(Service(service)));
    of_services.chain(tasks.map(|task| Task(task).template().image())).collect()
}

fn versions(service: Service<'_>) -> impl Iterator<Item = &str> {
    [Some(service.spec()), service.previous()].into_iter().flatten().map(|spec| spec.image())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn template(digit: &str) -> Value {
        json!({ "ContainerSpec": { "Image": format!("app:1@sha256:{}", digit.repeat(64)) } })
    }

    fn service(name: &str, now: &str, before: &str) -> Value {
        let spec = |digit| json!({ "Name": name, "TaskTemplate": template(digit) });
        json!({ "ID": name, "Spec": spec(now), "PreviousSpec": spec(before) })
    }

    #[test]
    fn images_of_other_services_and_of_rollbacks_stay() {
        let task = |service, digit| json!({ "ServiceID": service, "Spec": template(digit) });
        let before = Observed {
            services: vec![service("app", "4", "3"), service("other", "9", "2")],
            tasks: vec![task("app", "1"), task("app", "2"), task("other", "8")],
            ..Observed::default()
        };
        let services = vec![service("app", "5", "4"), service("other", "9", "2")];
        let found = find(&["app"], &before, &Observed { services, ..Observed::default() });
        assert_eq!(found.replaced, ["1", "3"].map(|digit| digit.repeat(64)).into());
        let by_tag = json!({ "Spec": { "TaskTemplate": { "ContainerSpec": { "Image": "app:1" } } } });
        let found = find(&["app"], &before, &Observed { services: vec![by_tag], ..Observed::default() });
        assert_eq!(found.replaced, BTreeSet::new());
    }
}
