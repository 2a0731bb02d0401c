//! Renders the files that skep writes as a whole, from the templates in `templates/`. A user's template with the same
//! name replaces skep's.
//!
//! Rendering is strict: an undefined name is an error, and every error is found before anything is changed. A user's
//! template may change how a file is written, but not what it says: see [`guard`].

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use minijinja::syntax::SyntaxConfig;
use minijinja::value::Serde;
use minijinja::{Environment, UndefinedBehavior};
use serde_json::Value;

mod error;
mod guard;
mod origin;
#[cfg(test)]
mod tests;

use skep_inventory::model::{Inventory, Node, OwnTemplate, Templates};

pub use error::TemplateError;

use super::desire;

/// A template that is built into skep.
#[derive(Debug, Clone, Copy)]
pub struct Template {
    /// Its file name. A user's template with this name replaces it.
    pub name: &'static str,
    /// The file that is written from it.
    pub about: &'static str,
    /// Its text.
    pub text: &'static str,
    /// The variables that it may use, with `[]` for the items of a list. docs/inventory.md explains them.
    pub variables: &'static [&'static str],
}

/// Every template.
pub const TEMPLATES: &[Template] = &[
    Template {
        name: "exports.j2",
        about: "NFS exports of a server: /etc/exports.d/skep.exports",
        text: include_str!("../../../../templates/exports.j2"),
        variables: &["node", "shares", "shares[].name", "shares[].path", "shares[].entries"],
    },
    Template {
        name: "nfs.mount.j2",
        about: "a mounted share: its systemd mount unit",
        text: include_str!("../../../../templates/nfs.mount.j2"),
        variables: &["node", "name", "server", "source", "at", "type", "options"],
    },
    Template {
        name: "cifs.mount.j2",
        about: "a mounted SMB share: its systemd mount unit",
        text: include_str!("../../../../templates/cifs.mount.j2"),
        variables: &["node", "name", "server", "source", "at", "type", "options"],
    },
    Template {
        name: "docker-after-mounts.conf.j2",
        about: "the engine's start after its mounts: a drop-in of docker.service",
        text: include_str!("../../../../templates/docker-after-mounts.conf.j2"),
        variables: &["node", "mounts", "clear", "again"],
    },
    Template {
        name: "docker.sources.j2",
        about: "the source of Docker's packages: /etc/apt/sources.list.d/docker.sources",
        text: include_str!("../../../../templates/docker.sources.j2"),
        variables: &["node", "url", "suite", "components", "architecture", "key"],
    },
    Template {
        name: "docker-proxy.conf.j2",
        about: "the engine's proxy for registries: a drop-in of docker.service",
        text: include_str!("../../../../templates/docker-proxy.conf.j2"),
        variables: &["node", "http", "https", "no_proxy"],
    },
    Template {
        name: "apt-proxy.conf.j2",
        about: "apt's proxy for repositories: /etc/apt/apt.conf.d/95skep-proxy",
        text: include_str!("../../../../templates/apt-proxy.conf.j2"),
        variables: &["node", "http", "https", "direct"],
    },
    Template {
        name: "engine-not-unattended.conf.j2",
        about: "no unattended upgrades of the engine: /etc/apt/apt.conf.d/51skep-engine",
        text: include_str!("../../../../templates/engine-not-unattended.conf.j2"),
        variables: &["node", "packages"],
    },
    Template {
        name: "keepalived.conf.j2",
        about: "the floating addresses of a node: /etc/skep-floating/keepalived.conf",
        text: include_str!("../../../../templates/keepalived.conf.j2"),
        variables: &[
            "node",
            "addresses",
            "addresses[].name",
            "addresses[].address",
            "addresses[].interface",
            "addresses[].id",
            "addresses[].priority",
            "addresses[].check",
        ],
    },
];

impl Template {
    /// The template with this name.
    pub fn named(name: &str) -> Option<&'static Self> {
        TEMPLATES.iter().find(|template| template.name == name)
    }

    /// The names of its variables, without the fields in them.
    fn names(&self) -> impl Iterator<Item = &'static str> {
        self.variables.iter().copied().filter(|name| !name.contains("[]"))
    }
}

/// Renders the texts of one node, and collects the errors in them.
#[derive(Debug)]
pub(super) struct Texts<'a> {
    own: &'a Templates,
    node: &'a str,
    errors: RefCell<Vec<TemplateError>>,
    /// The template lines of each text, by the text.
    origins: RefCell<BTreeMap<String, Vec<String>>>,
}

impl<'a> Texts<'a> {
    pub(super) fn new(own: &'a Templates, node: &'a Node) -> Self {
        Self { own, node: &node.name.0, errors: RefCell::default(), origins: RefCell::default() }
    }

    /// Renders the template with this name. The node's name is added to `context`. Returns an empty text if the
    /// template has an error, which [`Texts::errors`] then returns.
    ///
    /// # Panics
    /// If a built-in template does not fit its context, or has no entry in [`TEMPLATES`]. The tests rule out both.
    pub(super) fn render(&self, name: &str, mut context: Value) -> String {
        context["node"] = self.node.into();
        let context = &context;
        let template = Template::named(name).expect("every template has an entry");
        // The message does not print the context, because a value may be a secret.
        assert!(fits(template, context), "{name} is given other names than {:?}", template.variables);
        match self.own.get(name) {
            None => {
                let (text, origin) =
                    render(name, template.text, context).expect("built-in templates fit their contexts");
                self.origins.borrow_mut().insert(text.clone(), origin);
                text
            }
            Some(own) => self.render_own(template, own, context),
        }
    }

    fn render_own(&self, template: &Template, own: &OwnTemplate, context: &Value) -> String {
        let rendered = render(&own.path.display().to_string(), &own.text, context);
        let (text, origin) = match rendered {
            Ok(rendered) => rendered,
            Err(error) => {
                self.errors.borrow_mut().push(TemplateError::failed(template, own, &error));
                return String::new();
            }
        };
        if let Some(flaw) = guard::flaw(template, context, &text) {
            let line = flaw.line.and_then(|line| origin::line(origin.get(line - 1)?));
            self.errors.borrow_mut().push(TemplateError::contradicts(own, line, flaw.cause));
        }
        self.origins.borrow_mut().insert(text.clone(), origin);
        text
    }

    /// Whether the user has replaced this template.
    pub(super) fn is_users(&self, name: &str) -> bool {
        self.own.get(name).is_some()
    }

    /// The errors that were found so far.
    pub(super) fn errors(self) -> Vec<TemplateError> {
        self.errors.into_inner()
    }

    /// The template line for each line of a text, such as `exports.j2:7`. None if the text was not rendered here.
    pub(super) fn origin(&self, text: &str) -> Option<Vec<String>> {
        self.origins.borrow().get(text).cloned()
    }
}

/// Renders a text, and returns it with the template line for each of its lines. `name` is the name of the template in
/// these.
pub(super) fn render(
    name: &str,
    template: &str,
    context: &Value,
) -> Result<(String, Vec<String>), minijinja::Error> {
    let environment = environment();
    let template = environment.template_from_named_str(name, template)?;
    let (text, spans) = template.render_with_spans(Serde(context))?;
    let origin = origin::lines(name, template.source(), &text, &spans);
    Ok((text, origin))
}

fn environment() -> Environment<'static> {
    let mut environment = Environment::new();
    environment.set_undefined_behavior(UndefinedBehavior::Strict);
    environment.set_syntax(keep_last_newline());
    environment.set_auto_escape_callback(|_| minijinja::AutoEscape::None);
    // With this, errors know which bytes of the template they are about.
    environment.set_debug(true);
    environment
}

/// Keeps the newline at the end of a template, because a file ends with one.
fn keep_last_newline() -> SyntaxConfig {
    SyntaxConfig::builder().keep_trailing_newline(true).build().expect("the usual delimiters are valid")
}

/// Whether a context has exactly the variables that the template lists.
fn fits(template: &Template, context: &Value) -> bool {
    let given = context.as_object().into_iter().flat_map(|names| names.keys().map(String::as_str));
    given.collect::<BTreeSet<_>>() == template.names().collect()
}

/// Finds the errors in the user's templates that do not depend on the hosts, before skep connects to any. Checks the
/// templates for all nodes, and returns each error once.
pub fn check(inventory: &Inventory) -> Vec<TemplateError> {
    let mut errors: Vec<TemplateError> = inventory.templates.own.iter().flat_map(check_one).collect();
    let broken: Vec<_> =
        errors.iter().filter(|error| error.is_fatal()).map(|error| error.file().to_owned()).collect();
    for node in &inventory.nodes {
        for error in desire::template_errors(inventory, node) {
            let reported = broken.iter().any(|file| Path::new(file) == error.file());
            if !reported && !errors.contains(&error) {
                errors.push(error);
            }
        }
    }
    errors
}

/// Finds the errors in a template that do not depend on the values of its variables.
fn check_one(own: &OwnTemplate) -> Vec<TemplateError> {
    let Some(template) = Template::named(&own.name) else { return vec![TemplateError::unknown(own)] };
    let environment = environment();
    let name = own.path.display().to_string();
    let parsed = match environment.template_from_named_str(&name, &own.text) {
        Ok(parsed) => parsed,
        Err(error) => return vec![TemplateError::failed(template, own, &error)],
    };
    let globals: Vec<_> = environment.globals().map(|(name, _)| name.to_owned()).collect();
    let undeclared = parsed.undeclared_variables(false);
    let unknown = undeclared
        .iter()
        .filter(|name| !globals.contains(name) && !template.names().any(|known| known == name.as_str()));
    let mut unknown: Vec<_> = unknown.collect();
    unknown.sort_unstable();
    unknown.into_iter().map(|name| TemplateError::undefined(template, own, name)).collect()
}
