//! Finds services that write to a share as one user on its server, and as another user on the other nodes.
//!
//! The server binds its own directory, so `all_squash` and `root_squash` do not apply there. Volumes are not affected:
//! they use NFS on every node.

use std::path::Path;

use skep_agent::resource::exports::options::{Effective, effective, is_on};
use skep_docker::{Member, Spec};
use skep_inventory::model::Share;
use skep_plan::cluster::Finding;
use skep_plan::cluster::local_files::written_paths;
use skep_plan::cluster::placement::may_run_on;
use skep_plan::rules::nfs::export::anonymous;

use super::plan::ServiceChange;

/// A share to which a service writes as two users.
#[derive(Debug)]
pub struct TwoUsers<'s> {
    /// The share.
    pub share: &'s Share,
    /// What follows from it.
    pub message: String,
    /// How to avoid it.
    pub help: String,
}

/// The shares to which a service may write as two users.
pub fn two_users<'s>(spec: &Spec, nodes: &[Member], shares: &'s [Share]) -> Vec<TwoUsers<'s>> {
    let nodes = may_run_on(spec, nodes);
    let is_on_both_sides = |share: &&Share| {
        let Some(mount) = share.mount.as_ref().filter(|_| share.elsewhere.is_none()) else { return false };
        let names = || nodes.iter().filter_map(|node| node.inventory_name());
        written_paths(spec).any(|path| Path::new(path).starts_with(&mount.at))
            && names().any(|name| name == share.server.0)
            && names().any(|name| mount.on.iter().any(|client| client.0 == name))
    };
    shares.iter().filter(is_on_both_sides).filter_map(|share| judge(spec, share)).collect()
}

/// Warnings for a deploy. It does not repeat what is true of the running service already.
pub fn warnings(work: &[ServiceChange], nodes: &[Member], shares: &[Share]) -> Vec<Finding> {
    let mut warnings = Vec::new();
    for work in work {
        let running = work.running.iter().flat_map(|service| two_users(service.spec(), nodes, shares));
        let known: Vec<_> = running.map(|found| &found.share.name).collect();
        let found = two_users(&work.spec, nodes, shares).into_iter();
        let new = found.filter(|found| !known.contains(&&found.share.name));
        warnings.extend(new.map(|found| Finding::of_service(work.name(), found.message, found.help)));
    }
    warnings
}

fn judge<'s>(spec: &Spec, share: &'s Share) -> Option<TwoUsers<'s>> {
    let options = effective(&share.options);
    if !is_on(&options, "rw") || !may_be_squashed(spec, &options) {
        return None;
    }
    let (Share { name, server, .. }, (uid, gid)) = (share, anonymous(&options));
    let message = format!(
        "files that tasks create in the share `{name}` on {server} may be read-only on other nodes, where tasks \
         write as {uid}:{gid}"
    );
    let user = match is_on(&options, "all_squash") {
        true => format!("`user: \"{uid}:{gid}\"`"),
        false => "a `user` other than root".to_owned(),
    };
    let help = format!(
        "use a volume (`share: {name}/FOLDER`) instead of the path, or set {user}; add `:ro` if tasks only read"
    );
    Some(TwoUsers { share, message, help })
}

/// Whether the server may map the user of a service to another one. The user of an image is not known; it is mostly root.
fn may_be_squashed(spec: &Spec, options: &Effective) -> bool {
    let user = spec.template().user().split(':').next().unwrap_or_default();
    let uid = if ["", "root"].contains(&user) { Some(0) } else { user.parse().ok() };
    let is_mapped = is_on(options, "all_squash") || (is_on(options, "root_squash") && uid == Some(0));
    is_mapped && uid != Some(anonymous(options).0)
}

#[cfg(test)]
mod tests {
    use serde_json::Value;
    use serde_json::json;
    use skep_docker::NODE_LABEL;
    use skep_inventory::{Surroundings, read};

    use super::*;

    const ALL_SQUASH: &str = "rw, all_squash, anonuid=1000, anongid=1000";

    /// n1 serves the share, n2 and n3 mount it.
    fn shares(options: &str) -> Vec<Share> {
        let text = format!(
            "defaults: {{user: root, role: manager}}\n\
             nodes: {{n1: {{address: 10.0.0.1}}, n2: {{address: 10.0.0.2}}, n3: {{address: 10.0.0.3}}}}\nshares:\n  \
             shared: {{server: n1, path: /srv/x, clients: [10.0.0.0/24], options: [{options}], mount: {{at: /mnt/x}}}}\n  \
             nas: {{from: '10.0.0.9:/media', mount: {{at: /mnt/nas}}}}\n"
        );
        let path = Path::new("cluster.yml");
        read(path, &text, &Surroundings::of(path)).expect("valid").inventory.shares
    }

    fn nodes() -> Vec<Member> {
        ["n1", "n2", "n3"]
            .map(|name| json!({"ID": name, "Spec": {"Labels": {NODE_LABEL: name}}}).into())
            .into()
    }

    fn spec(user: &str, mount: Value, constraints: &[&str]) -> Spec {
        let container = json!({"User": user, "Mounts": [mount]});
        let template = json!({"ContainerSpec": container, "Placement": {"Constraints": constraints}});
        json!({"Name": "s_web", "TaskTemplate": template}).into()
    }

    fn bind(path: &str) -> Value {
        json!({"Type": "bind", "Source": path})
    }

    #[test]
    fn only_users_that_the_server_maps_to_another_one_are_named() {
        for (options, named, fine) in [
            (ALL_SQUASH, &["", "root", "0:1000", "999", "www-data"][..], &["1000", "1000:1000"][..]),
            ("rw", &["", "root:root", "0"], &["1000", "www-data"]),
            ("rw, all_squash, anonuid=0", &["1000"], &["", "root"]),
            ("rw, no_root_squash", &[], &["", "1000"]),
            ("ro, all_squash", &[], &[""]),
        ] {
            let shares = shares(options);
            for user in named.iter().chain(fine) {
                let found = two_users(&spec(user, bind("/mnt/x/web"), &[]), &nodes(), &shares);
                assert_eq!(found.len(), usize::from(named.contains(user)), "{user:?} with {options}");
            }
        }
    }

    #[test]
    fn only_paths_that_are_written_on_the_server_and_elsewhere_are_named() {
        let shares = shares(ALL_SQUASH);
        let is_named =
            |mount, constraints| !two_users(&spec("", mount, constraints), &nodes(), &shares).is_empty();
        assert!(is_named(bind("/mnt/x"), &["node.id != n3"]));
        assert!(!is_named(bind("/mnt/x"), &["node.id == n1"]));
        assert!(!is_named(bind("/mnt/x"), &["node.id != n1"]));
        assert!(!is_named(bind("/mnt/xy"), &[]) && !is_named(bind("/mnt/nas"), &[]));
        assert!(!is_named(json!({"Type": "bind", "Source": "/mnt/x", "ReadOnly": true}), &[]));
    }

    #[test]
    fn a_deploy_warns_once_and_names_a_user_that_works() {
        let root = spec("", bind("/mnt/x"), &[]);
        let deploy = |options: &str, running: Option<&Spec>| {
            let running = running.map(|spec| skep_docker::Service::with_specs(spec, None));
            let work = [ServiceChange { spec: root.clone(), running, ..ServiceChange::default() }];
            warnings(&work, &nodes(), &shares(options))
        };
        let [warning] = &deploy(ALL_SQUASH, None)[..] else { panic!("one warning") };
        assert_eq!(
            warning.message,
            "s_web: files that tasks create in the share `shared` on n1 may be read-only on other nodes, \
             where tasks write as 1000:1000"
        );
        assert!(warning.remedy[0].contains("`user: \"1000:1000\"`"), "{warning:?}");
        assert!(deploy("rw", None)[0].remedy[0].contains("other than root"));
        assert_eq!(deploy(ALL_SQUASH, Some(&root)), []);
        assert_eq!(deploy(ALL_SQUASH, Some(&spec("1000", bind("/mnt/x"), &[]))).len(), 1);
    }
}
