//! The images that updates have replaced, and that no rollback needs.

use std::collections::BTreeSet;

use skep_agent::server::old_images::OldImages;
use skep_docker::{Service, SwarmSnapshot};

use super::image::{Image, without_digest};
use super::pushed;

/// Compares the swarm `before` and `after` these services were updated. Their old tasks name the images that an
/// earlier update could not remove, for example from a node that was off.
pub fn find(updated: &[&str], before: &SwarmSnapshot, after: &SwarmSnapshot) -> OldImages {
    let digests = |images: Vec<&str>| -> BTreeSet<_> {
        images.into_iter().filter_map(OldImages::digits).map(str::to_owned).collect()
    };
    let earlier = earlier(updated, before);
    let pushed: Vec<_> = pushed::all(after).iter().map(pushed::Pushed::local_name).collect();
    let current = after.services.iter().flat_map(versions);
    let mut needed: Vec<_> = current.chain(pushed.iter().map(String::as_str)).collect();
    // A service without a digest takes the image that has its tag.
    let names: BTreeSet<_> = needed.iter().map(|image| Image::read(image).familiar()).collect();
    needed.extend(earlier.iter().filter(|image| names.contains(&without_digest(image))));
    let needed = digests(needed);
    OldImages { replaced: &digests(earlier) - &needed, needed }
}

/// The images that these services, their rollbacks and their old tasks have.
pub(super) fn earlier<'s>(updated: &[&str], swarm: &'s SwarmSnapshot) -> Vec<&'s str> {
    let services = || swarm.services.iter().filter(|service| updated.contains(&service.name()));
    let tasks = services().flat_map(|service| swarm.tasks_of(service));
    let of_services = services().flat_map(versions);
    of_services.chain(tasks.map(|task| task.template().image())).collect()
}

fn versions(service: &Service) -> impl Iterator<Item = &str> {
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
        let before = SwarmSnapshot {
            services: vec![service("app", "4", "3").into(), service("other", "9", "2").into()],
            tasks: vec![task("app", "1").into(), task("app", "2").into(), task("other", "8").into()],
            ..SwarmSnapshot::default()
        };
        let services = vec![service("app", "5", "4"), service("other", "9", "2")];
        let found = find(
            &["app"],
            &before,
            &SwarmSnapshot { services: skep_docker::read_all(services), ..SwarmSnapshot::default() },
        );
        assert_eq!(found.replaced, ["1", "3"].map(|digit| digit.repeat(64)).into());
        let by_tag = json!({ "Spec": { "TaskTemplate": { "ContainerSpec": { "Image": "app:1" } } } });
        let found = find(
            &["app"],
            &before,
            &SwarmSnapshot { services: vec![by_tag.into()], ..SwarmSnapshot::default() },
        );
        assert_eq!(found.replaced, BTreeSet::new());
    }
}
