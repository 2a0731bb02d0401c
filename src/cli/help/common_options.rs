//! The common options that act on each command, by the names of their fields.

type Options = &'static [&'static str];

const INVENTORY: Options = &["inventory"];
const JSON: Options = &["json"];
const VERBOSE: Options = &["verbose"];
const QUIET: Options = &["quiet"];
const YES: Options = &["yes"];
const LIMIT: Options = &["limit"];
const TEMPLATES: Options = &["templates"];
const DOWNLOADS: Options = &["download", "bundle"];
/// To log in to a host.
const LOGIN: Options = &["accept_new_host_keys", "agent_dir", "connect_timeout", "wait"];
/// To read the nodes of an inventory.
const READ: [Options; 4] = [INVENTORY, LOGIN, JSON, VERBOSE];
/// To read all of them at once.
const FORKS: Options = &["forks"];
/// To show a plan, ask, and carry it out.
const CHANGE: Options = &["yes", "quiet", "reconnect", "trust_inventory"];
const TRUST: Options = &["trust_inventory"];
/// To take the run locks of the hosts.
const LOCK: Options = &["forks", "take_over"];

/// None for a command that only has other commands below it.
pub(super) fn of(command: &str) -> Option<Vec<&'static str>> {
    let on_nodes = |more: &[Options]| Some([&READ[..], more].concat().concat());
    let here = |all: &[Options]| Some(all.concat());
    match command {
        "up" | "node replace" | "upgrade" => on_nodes(&[CHANGE, LOCK, TEMPLATES, DOWNLOADS, LIMIT]),
        "node add" | "node lost" | "node promote" | "node demote" | "swarm restore" => {
            on_nodes(&[CHANGE, LOCK, TEMPLATES, DOWNLOADS])
        }
        "node rm" | "node drain" | "node away" | "node activate" | "node reboot" | "swarm leave"
        | "start" | "swarm recover" | "volume restore" | "volume use" | "volume move" => {
            on_nodes(&[CHANGE, LOCK, DOWNLOADS])
        }
        "undo" | "stack recreate-volumes" => on_nodes(&[CHANGE, LOCK, DOWNLOADS, LIMIT]),
        "swarm unlock" | "swarm backup" | "volume backup" | "volume repair" | "volume rm" | "image push"
        | "image prune" => on_nodes(&[CHANGE, LOCK, LIMIT]),
        "shutdown" | "swarm rotate-tokens" | "swarm rotate-ca" | "swarm lock" => on_nodes(&[CHANGE, LOCK]),
        "stack deploy" | "stack restart" | "stack start" | "stack rollback" | "stack spread" => {
            on_nodes(&[CHANGE, DOWNLOADS])
        }
        "stack stop" | "stack rm" | "stack switch-back" | "image rm" => on_nodes(&[CHANGE]),
        "plan" => on_nodes(&[TRUST, QUIET, FORKS, TEMPLATES, DOWNLOADS, LIMIT]),
        "status" | "audit" | "bundle" => on_nodes(&[QUIET, FORKS, LIMIT]),
        "node ls" | "node hardware" | "image ls" => on_nodes(&[FORKS, LIMIT]),
        "stack diff" => on_nodes(&[QUIET, DOWNLOADS]),
        "serve now" | "serve webhook" => on_nodes(&[YES]),
        "stack exec" => here(&[INVENTORY, LOGIN, VERBOSE, LIMIT, TRUST]),
        "init" | "ssh" => here(&[INVENTORY, LOGIN, VERBOSE]),
        "stack import" | "stack ls" | "stack ps" | "stack logs" | "outdated" | "volume ls" | "volume get"
        | "serve" | "serve status" | "serve log" | "serve diff" | "serve pause" | "serve resume" => {
            on_nodes(&[])
        }
        "inventory check" => here(&[INVENTORY, JSON, QUIET, VERBOSE, TEMPLATES]),
        "stack check" | "stack config" => here(&[INVENTORY, JSON, VERBOSE]),
        "inventory show" | "inventory import" | "scan" => here(&[INVENTORY, JSON]),
        "templates ls" => here(&[INVENTORY, TEMPLATES, JSON]),
        "templates eject" => here(&[INVENTORY, TEMPLATES]),
        "runs" | "runs show" => here(&[JSON, VERBOSE]),
        "lab up" | "lab demo" => here(&[YES, JSON, QUIET, VERBOSE]),
        "lab ls" => here(&[JSON, QUIET]),
        "lab down" => here(&[QUIET]),
        "lab ssh" | "templates show" | "schema" | "completions" | "exit-codes" => here(&[]),
        _ => None,
    }
}
