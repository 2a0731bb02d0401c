use skep_inventory::Surroundings;

use super::*;
use crate::cluster::revisions::Revisions;

/// `node` has more keys of n1.
fn inventory(node: &str, rest: &str) -> Inventory {
    let text = format!("nodes: {{n1: {{address: 192.168.2.1, role: manager, {node}}}}}\n{rest}");
    let here = Surroundings { folder: "".into(), home: Some("/".into()), user: "root".into() };
    skep_inventory::read("cluster.yml".as_ref(), &text, &here).unwrap().inventory
}

fn stored() -> LastingEffects {
    let label = include_str!("../../../../../tests/fixtures/labels/inventory-v1.json");
    serde_json::from_str::<Revisions>(label).unwrap().lasting().clone()
}

/// What a plan with this inventory names as taken out.
fn named(inventory: &Inventory) -> Vec<String> {
    let warnings = stored().taken_out(inventory).into_iter().map(|(effect, nodes)| effect.warning(&nodes));
    let subject = |text: &str| {
        let (subject, _) =
            text.split_once(" has left").or(text.split_once(" is no longer exported")).unwrap();
        subject.to_owned()
    };
    warnings.map(|warning| subject(&warning.message)).collect()
}

#[test]
fn an_inventory_with_all_keys_has_the_stored_effects() {
    let all = inventory(
        "advertise: 192.168.2.1, disks: {/srv/data: {id: usb-1}}, \
         first_login: {account: pi, keys: [~/laptop.pub], time_zone: UTC, locale: en_GB.UTF-8}",
        "stacks: {web: {files: [web.yml]}}\nbackup: {to: 'sftp:pi@nas:/b', password: {file: b}}\n\
         swarm: {subnet_size: 25}\nengine: {source: docker}\nplugins: {fs: {image: demo/fs, settings: [DEBUG=1]}}\n\
         shares: {media: {server: n1, path: /srv/media, clients: [192.168.2.0/24], owner: '1:1', mode: '0770'}}",
    );
    assert_eq!(LastingEffects::of(&all), stored());
    assert_eq!(named(&all), [""; 0]);
}

#[test]
fn a_section_is_named_without_its_parts() {
    assert_eq!(
        named(&inventory("", "")),
        [
            "the stack web",
            "`backup`",
            "the pool of overlay networks",
            "`engine.source`",
            "the share /srv/media of n1",
            "the disk /srv/data of n1",
            "`advertise` of n1",
            "`first_login` of n1"
        ]
    );
}

#[test]
fn parts_are_named_but_not_what_the_plan_replaces() {
    let changed = inventory(
        "advertise: 192.168.2.9, disks: {/srv/data: {id: usb-2}}, first_login: {}",
        "stacks: {site: {files: [web.yml], was: web}}\nbackup: {to: 'sftp:pi@nas:/b', password: {file: b}}\n\
         swarm: {subnet_size: 25}\nengine: {source: distro}\nplugins: {fs: {image: demo/fs}}\n\
         shares: {films: {server: n1, path: /srv/media, clients: [192.168.2.0/24]}}",
    );
    assert_eq!(
        named(&changed),
        [
            "the setting DEBUG of the plugin fs",
            "the `owner` of /srv/media of n1",
            "the `mode` of /srv/media of n1",
            "the account pi of n1",
            "the key laptop.pub of n1",
            "`time_zone` of n1",
            "`locale` of n1"
        ]
    );
}
