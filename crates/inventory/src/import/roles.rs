//! Decides which hosts become managers: by their groups, by their roles, or by a rule that is then reported.

use super::draft::Candidate;
use super::findings::Findings;
use super::groups::ResolvedHost;
use super::word::Word;
use crate::model::Role;

/// Other words that may be in the name of a group with a role: `docker_swarm_managers`, `worker-nodes`.
const OTHER_WORDS: &[&str] = &["docker", "dockerswarm", "swarm", "cluster", "host", "hosts", "servers"];

/// Words in the names of groups that k3s, RKE2 and Kubernetes use.
const KUBERNETES: &[&str] = &["k3s", "k8s", "kube", "kubernetes", "rke2"];

/// Whether the groups are those of a Kubernetes cluster: one is named after it, or there are servers and agents.
pub(super) fn is_kubernetes<'a>(groups: impl Iterator<Item = &'a Word>) -> bool {
    let names: Vec<String> = groups.map(|group| group.value.to_ascii_lowercase()).collect();
    let has = |wanted: &[&str]| names.iter().any(|name| parts(name).any(|part| wanted.contains(&part)));
    has(KUBERNETES) || (has(&["server", "servers"]) && has(&["agent", "agents"]))
}

fn parts(name: &str) -> impl Iterator<Item = &str> {
    name.split(['_', '-', '.', ' ']).filter(|part| !part.is_empty())
}

/// The role that the name of a group means. Also works for the names of roles in other tools. In a Kubernetes cluster,
/// servers are managers, and agents and nodes are workers.
pub(super) fn of_group(name: &str, is_kubernetes: bool) -> Option<Role> {
    let name = name.to_ascii_lowercase();
    let (mut found, mut are_nodes) = (None, false);
    for part in parts(&name) {
        let role = match part {
            "manager" | "managers" | "master" | "masters" | "leader" | "leaders" => Role::Manager,
            "worker" | "workers" => Role::Worker,
            "server" | "servers" | "control" | "controlplane" | "controller" | "controllers"
                if is_kubernetes =>
            {
                Role::Manager
            }
            "agent" | "agents" if is_kubernetes => Role::Worker,
            "node" | "nodes" => {
                are_nodes = true;
                continue;
            }
            "plane" if is_kubernetes => continue,
            part if OTHER_WORDS.contains(&part) || (is_kubernetes && KUBERNETES.contains(&part)) => continue,
            _ => return None,
        };
        if found.is_some_and(|found| found != role) {
            return None;
        }
        found = Some(role);
    }
    found.or((is_kubernetes && are_nodes).then_some(Role::Worker))
}

/// Whether a group is named after this word alone: `swarm`, `swarm_nodes`.
fn is_named_after(group: &Word, word: &str) -> bool {
    let name = group.value.to_ascii_lowercase();
    let is_filler = |part| OTHER_WORDS.contains(&part) || ["node", "nodes"].contains(&part);
    parts(&name).any(|part| part.ends_with(word)) && parts(&name).all(is_filler)
}

/// Leaves out the hosts without a role that are not in the swarm's group, such as a hypervisor or a NAS. If no group is named
/// after the swarm, one for Docker counts.
fn keep_to_swarm_group(hosts: &mut Vec<Candidate>, resolved: &[&ResolvedHost<'_>], findings: &mut Findings) {
    let is_in = |host: &ResolvedHost<'_>, word| host.groups().any(|group| is_named_after(group, word));
    let Some(word) =
        ["swarm", "docker"].into_iter().find(|word| resolved.iter().any(|host| is_in(host, word)))
    else {
        return;
    };
    for (candidate, host) in std::mem::take(hosts).into_iter().zip(resolved) {
        if candidate.node.role.is_some() || is_in(host, word) {
            hosts.push(candidate);
        } else {
            note_left_out(&candidate, &format!("it is not in the {word} group"), findings);
        }
    }
}

fn note_left_out(host: &Candidate, why: &str, findings: &mut Findings) {
    let message = format!("`{}` is left out: {why}", host.name.shown());
    findings.note(&host.name, message, "`skep node add USER@HOST` adds it to the result");
}

/// Gives each candidate the role of its groups. If the file has groups of managers and of workers, other hosts are left
/// out. If it has only one of the two, the other hosts of the swarm's group get the other role.
pub(super) fn from_groups(
    hosts: &mut Vec<Candidate>,
    resolved: &[&ResolvedHost<'_>],
    is_kubernetes: bool,
    findings: &mut Findings,
) {
    for (candidate, host) in hosts.iter_mut().zip(resolved) {
        let roles: Vec<Role> =
            host.groups().filter_map(|group| of_group(&group.value, is_kubernetes)).collect();
        if roles.contains(&Role::Manager) && roles.contains(&Role::Worker) {
            let message =
                format!("`{}` is in a group of managers and in a group of workers", candidate.name.shown());
            findings.note(&candidate.name, message, "it becomes a manager, and managers also run tasks");
        }
        // Managers sort first.
        candidate.node.role = candidate.node.role.or(roles.into_iter().min());
    }
    let has = |role| hosts.iter().any(|host| host.node.role == Some(role));
    let role_of_others = match (has(Role::Manager), has(Role::Worker)) {
        (true, true) => return leave_out_others(hosts, findings),
        (true, false) => Some(Role::Worker),
        (false, true) => Some(Role::Manager),
        (false, false) => None,
    };
    keep_to_swarm_group(hosts, resolved, findings);
    if let Some(role) = role_of_others {
        others_become(role, hosts, findings);
    }
}

fn leave_out_others(hosts: &mut Vec<Candidate>, findings: &mut Findings) {
    for host in hosts.iter().filter(|host| host.node.role.is_none()) {
        note_left_out(host, "it is in no group of managers or workers", findings);
    }
    hosts.retain(|host| host.node.role.is_some());
}

fn others_become(role: Role, hosts: &mut [Candidate], findings: &mut Findings) {
    let Some(first) = hosts.iter().find(|host| host.node.role.is_none()).map(|host| host.name.span.clone())
    else {
        return;
    };
    let other = if role == Role::Worker { "managers" } else { "workers" };
    let message =
        format!("there is a group of {other} but no group of {role}s: all other hosts become {role}s");
    let help = format!("remove hosts that do not belong to the swarm; the {other} are as in the file");
    findings.note(&first, message, help);
    hosts.iter_mut().filter(|host| host.node.role.is_none()).for_each(|host| host.node.role = Some(role));
}

/// If the file has no roles, the first host becomes a manager, or the first three, as with `skep init`. There is always
/// at least one manager.
pub(super) fn decide(hosts: &mut [Candidate], findings: &mut Findings) {
    if hosts.iter().all(|host| host.node.role.is_none())
        && let Some(first) = hosts.first().map(|host| host.name.span.clone())
    {
        let managers = if hosts.len() < 3 { 1 } else { 3 };
        for (index, host) in hosts.iter_mut().enumerate() {
            host.node.role = Some(if index < managers { Role::Manager } else { Role::Worker });
        }
        let who = if managers == 1 {
            "the first host becomes the manager"
        } else {
            "the first three hosts become managers"
        };
        let message = format!("the file does not say which hosts are managers: {who}");
        findings.note(&first, message, "change each `role` in the result to what you want");
    }
    if hosts.iter().all(|host| host.node.role != Some(Role::Manager))
        && let Some(first) = hosts.first_mut()
    {
        let message = format!("no node is a manager: `{}` becomes one", first.name.shown());
        findings.note(&first.name, message, "a swarm needs at least one; change `role` in the result");
        first.node.role = Some(Role::Manager);
    }
}

/// Warns if the number of managers is even.
pub(super) fn quorum(hosts: &[Candidate], findings: &mut Findings) {
    let managers: Vec<_> = hosts.iter().filter(|host| host.node.role == Some(Role::Manager)).collect();
    if let Some(last) = managers.last().filter(|_| managers.len() % 2 == 0) {
        let count = managers.len();
        let message = skep_base::words::even_managers(count);
        findings.note(
            &last.name,
            message,
            format!("use {} or {} managers: change one `role` in the result", count - 1, count + 1),
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_that_tell_a_role() {
        for (name, role) in [
            ("managers", Some(Role::Manager)),
            ("docker_swarm_manager", Some(Role::Manager)),
            ("Swarm-Workers", Some(Role::Worker)),
            ("worker_nodes", Some(Role::Worker)),
            ("docker_swarm", None),
            ("manager_worker", None),
            ("project_managers", None),
            ("nodes", None),
            ("", None),
        ] {
            assert_eq!(of_group(name, false), role, "{name}");
        }
    }

    #[test]
    fn groups_of_kubernetes() {
        let word = |name: &&str| Word::new((*name).to_owned(), 0..1);
        let of = |names: &[&str]| {
            let words: Vec<Word> = names.iter().map(word).collect();
            let is_kubernetes = is_kubernetes(words.iter());
            let short = |name: &&str| match of_group(name, is_kubernetes) {
                Some(Role::Manager) => 'm',
                Some(Role::Worker) => 'w',
                None => '-',
            };
            names.iter().map(short).collect::<String>()
        };
        assert_eq!(of(&["server", "agent", "k3s_cluster"]), "mw-");
        assert_eq!(of(&["servers", "agents"]), "mw");
        assert_eq!(of(&["kube_control_plane", "kube_node", "etcd", "k8s_cluster"]), "mw--");
        assert_eq!(of(&["k3s-master", "k3s-node"]), "mw");
        assert_eq!(of(&["rke2_servers", "rke2_agents"]), "mw");
        assert_eq!(of(&["servers", "nodes"]), "--", "they may be any hosts");
    }
}
