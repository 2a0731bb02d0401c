//! Turns the merged files into what each version of Compose reads as it reads the user's own.

use serde_json::{Value, json};
use skep_inventory::yaml::Yaml;

use super::document::{built_name, retain};
use crate::config::config;
use crate::load::Project;
use crate::long_form::{SHORT, written_key};
use crate::{scalar, units};

/// Keys that have had their effect, or that are about the user's computer.
const LEFT_OUT: [&str; 2] = ["develop", "profiles"];

/// Keys that skep does not read. Older versions of Compose take no text for their numbers and truth values.
const NOT_TEXTS: [&str; 13] = [
    "cpu_percent",
    "cpu_rt_period",
    "cpu_rt_runtime",
    "mem_swappiness",
    "memswap_limit",
    "mem_limit",
    "count",
    "no_cache",
    "pull",
    "provenance",
    "sbom",
    "weight",
    "rate",
];

/// The keys whose own keys the user chooses.
const NAMED: [&str; 9] = [
    "environment",
    "labels",
    "annotations",
    "sysctls",
    "args",
    "options",
    "driver_opts",
    "storage_opt",
    "ulimits",
];

pub(super) fn json(project: &Project) -> Value {
    let mut json = config(project);
    retain(&mut json, |key, _| !key.starts_with("x-"));
    let services = json["services"].clone();
    for (key, service) in
        json["services"].as_object_mut().into_iter().flatten().filter(|(_, it)| it.is_object())
    {
        if service["image"].is_null() && !service["build"].is_null() {
            service["image"] = built_name(&project.name, key).into();
        }
        retain(service, |key, _| !LEFT_OUT.contains(&key));
        restore_types("", service);
        if let Some(written) = project.root.nearest("services").get(key) {
            restore_texts(project, written, service);
            mark_short_binds(written, service);
        }
        if let Some(needed) = service.get_mut("depends_on") {
            retain(needed, |other, how| how["required"] != false || services.get(other).is_some());
        }
    }
    // Compose refuses what is used and not declared.
    for section in ["networks", "volumes", "configs", "secrets"] {
        let declared = project.root.get(section);
        if let Some(used) = json.get_mut(section) {
            retain(used, |key, _| key == "default" || declared.is_some_and(|all| all.entry(key).is_some()));
        }
    }
    json
}

fn restore_types(key: &str, value: &mut Value) {
    match value {
        Value::Object(map) if !NAMED.contains(&key) => {
            map.iter_mut().for_each(|(key, inner)| restore_types(key, inner));
            if ["configs", "secrets"].contains(&key)
                && let Some(mode) = map.get_mut("mode")
                && let Some(number) = mode.as_str().and_then(|octal| u32::from_str_radix(octal, 8).ok())
            {
                *mode = number.into();
            }
        }
        Value::Array(items) => items.iter_mut().for_each(|item| restore_types(key, item)),
        Value::String(text) if NOT_TEXTS.contains(&key) => {
            let size = || units::size(text.strip_suffix('i')?).map(Value::from);
            *value = serde_json::from_str(text).ok().or_else(size).unwrap_or_else(|| json!(text));
        }
        _ => {}
    }
}

/// Gives back the commands that skep would split in another way, and fills in the arguments of a build.
fn restore_texts(project: &Project, written: &Yaml, service: &mut Value) {
    for key in ["command", "entrypoint"] {
        if let Some(text) = written.get(&written_key(key)).and_then(scalar::text)
            && text.contains(['&', ';', '#', '|', '<', '>', '`', '(', '\\'])
            && service.get(key).is_some()
        {
            service[key] = text.replace('$', "$$").into();
        }
    }
    let arguments = service.pointer_mut("/build/args").and_then(Value::as_object_mut);
    for (name, value) in arguments.into_iter().flatten().filter(|(_, value)| value.is_null()) {
        *value = project.variables.get(name).map(|text| text.replace('$', "$$")).into();
    }
}

/// The short form of a bind makes its folder.
fn mark_short_binds(written: &Yaml, service: &mut Value) {
    let mounts = service.get_mut("volumes").and_then(Value::as_array_mut).into_iter().flatten();
    for (mount, written) in mounts.zip(written.nearest("volumes").items()) {
        if mount["type"] == "bind" && written.get(SHORT).is_some() {
            mount["bind"]["create_host_path"] = true.into();
        }
    }
}

/// The words that Compose makes of a command, as far as a comparison needs them. It knows no comments, and stops at an operator.
pub(super) fn words(command: &str) -> Option<Vec<String>> {
    // No compose file can have this sign.
    const STAND_IN: &str = "\0";
    let command = command.replace('#', STAND_IN);
    let operators = command.match_indices(['&', ';', '|', '<', '>']).map(|(at, _)| &command[..at]);
    let mut starts =
        operators.filter(|start| !start.contains(['`', '('])).take(100).chain([command.as_str()]);
    let words = starts.find_map(units::split_command)?;
    Some(words.iter().map(|word| word.replace(STAND_IN, "#")).collect())
}
