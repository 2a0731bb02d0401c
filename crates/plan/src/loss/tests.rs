use std::path::Path;

use skep_inventory::Surroundings;

use super::Succession;

const BEFORE: &str = "name: home
defaults: {role: worker}
nodes:
  n1: {address: 10.0.0.1, role: manager}
  n2: {address: 10.0.0.2}
  n3: 10.0.0.3
shares:
  media:
    server: n1 # Größe
    path: /srv/media
    clients: [10.0.0.0/24]
    mount:
      at: /mnt/media
      on:
      - n2
      - n3
stacks:
  n1: {files: [n1], 'compose_on': \"n1\"}
serve: {on: n1}
hooks:
  - {name: both, when: after, phase: all, run: n1, on: [n1, n2]}
";

const AFTER: &str = "name: home
defaults: {role: worker}
nodes:
  n2: {address: 10.0.0.2, role: manager}
  n3: 10.0.0.3
shares:
  media:
    server: n3 # Größe
    path: /srv/media
    clients: [10.0.0.0/24]
    mount:
      at: /mnt/media
      on: [n2]
stacks:
  n1: {files: [n1], 'compose_on': \"n3\"}
serve: {on: n2}
hooks:
  - {name: both, when: after, phase: all, run: n1, on: [n2]}
";

#[test]
fn only_the_places_of_a_lost_node_change() {
    let succession = Succession { heirs: [("n1".into(), "n3".into())].into(), managers: vec!["n2".into()] };
    let path = Path::new("skep.yml");
    for (start, line_end) in [("", "\n"), ("\u{feff}", "\r\n")] {
        let saved = |text: &str| format!("{start}{}", text.replace('\n', line_end));
        let inventory =
            skep_inventory::read(path, &saved(BEFORE), &Surroundings::of(path)).unwrap().inventory;
        assert_eq!(succession.edit(&inventory, path, &saved(BEFORE)).unwrap(), saved(AFTER));
    }
}
