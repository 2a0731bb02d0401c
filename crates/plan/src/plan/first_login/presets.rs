//! Users that Armbian's wizard created before skep came. Their passwords may come from presets that skep never saw.

use skep_agent::resource::{Change, Problem, wizard};
use skep_inventory::model::{Login, Node, Sudo};

use crate::cluster::{ClusterView, Finding, Host};
use crate::plan::draft::Draft;
use crate::plan::{Action, PhaseName};

fn users(host: &Host) -> impl Iterator<Item = &String> {
    host.wizard().into_iter().flat_map(|wizard| &wizard.preset_users)
}

/// Whether skep can still log in and become root without the password of `user`.
fn is_replaceable(node: &Node, user: &str) -> bool {
    let Some(first) = &node.first_login else { return false };
    let Login { user: login, password, sudo_password, sudo, is_this_computer, .. } = &node.login;
    // If the inventory names no user, ssh's configuration may name this one.
    let may_be_login = *is_this_computer || login.as_deref().is_none_or(|login| login == user);
    let gets_rule = first.account.as_deref() == Some(user) && *sudo != Sudo::Doas;
    !may_be_login || (gets_rule && password.is_none() && sudo_password.is_none())
}

/// Adds the steps that replace these passwords. They follow the step that gives the account its rule for sudo.
pub(in crate::plan) fn replace_preset_passwords(view: &ClusterView<'_>, draft: &mut Draft) {
    for (node, host) in view.seen() {
        let passwords: Vec<_> = users(host).filter(|user| is_replaceable(node, user)).cloned().collect();
        if !passwords.is_empty() {
            let change = Change::Wizard(wizard::Change { passwords, ..Default::default() });
            draft.add(PhaseName::FirstLogin, &node.name, Action::Change(change));
        }
    }
}

/// Warns of these users. A person may have chosen the password, so the help says how to keep it.
pub(in crate::plan) fn preset_passwords(view: &ClusterView<'_>) -> Vec<Finding> {
    let finding = |node: &Node, user: &String| {
        let Problem { message, help } = wizard::preset_password(user);
        let help = match is_replaceable(node, user) {
            true => format!("`skep up` replaces it, unless you change it first: {help}"),
            false => help,
        };
        Finding::on_node(&node.name, message, help)
    };
    view.seen().flat_map(|(node, host)| users(host).map(move |user| finding(node, user))).collect()
}

#[cfg(test)]
mod tests {
    use skep_agent::resource::{Key, Observed};
    use skep_inventory::SecretSource;

    use super::super::tests::boards;
    use super::*;
    use crate::plan::make;
    use crate::plan::tests::titles;

    #[test]
    fn a_password_is_replaced_after_the_rule_for_sudo_unless_skep_may_need_it() {
        let source = || Some(SecretSource::Env("A".to_owned()));
        let as_user = |user: &str| Login { user: Some(user.to_owned()), ..Login::default() };
        // The account is pi.
        for (login, user, is_replaced) in [
            (as_user("root"), "bee", true),
            (Login { password: source(), ..as_user("root") }, "bee", true),
            (as_user("pi"), "pi", true),
            (Login { password: source(), ..as_user("pi") }, "pi", false),
            (Login { sudo_password: source(), ..as_user("pi") }, "pi", false),
            (Login { sudo: Sudo::Doas, ..as_user("pi") }, "pi", false),
            (as_user("bee"), "bee", false),
            (Login::default(), "bee", false),
            (Login::default(), "pi", true),
            (Login { is_this_computer: true, ..as_user("root") }, "bee", false),
        ] {
            let mut world = boards(true);
            world.inventory.nodes[0].login = login.clone();
            let preset_users = vec![user.to_owned()];
            let wizard = wizard::Observed { armbian: true, preset_users, ..Default::default() };
            world.host_mut("n1").observed.insert(Key::Wizard(()), Ok(Observed::Wizard(wizard)));
            let plan = make(&world.view());
            let place = |text: &str| titles(&plan).iter().position(|title| title.contains(text));
            let step = place(&format!("first login n1: replace the password of {user}, which may"));
            assert_eq!(step.is_some(), is_replaced, "{login:?} {user}");
            assert!(step.is_none_or(|step| step > place("let pi use sudo").unwrap()));
            let warnings = preset_passwords(&world.view());
            assert_eq!(format!("{warnings:?}").contains("`skep up` replaces it"), is_replaced);
            assert_eq!(warnings.len(), 1);
        }
    }
}
