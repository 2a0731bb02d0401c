//! Reads the webhooks of git servers and registries. Of each, only the repository and the branch or tag are kept, and
//! these are only compared and shown.

use std::fmt;

use hyper::HeaderMap;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::shortened;
use super::signature::header;
use crate::inventory::serve::{GitAddress, ServePolicy};
use crate::stack::tasks::text;

/// The header of a hint that another `skep serve` passes on.
pub(super) const PASSED_ON: &str = "x-skep-event";
/// How many hints of one request count.
const MOST: usize = 16;
/// The headers that name an event. Forgejo also sends those of Gitea and GitHub.
const EVENTS: [(&str, &str); 5] = [
    ("x-forgejo-event", "Forgejo"),
    ("x-gitea-event", "Gitea"),
    ("x-gitlab-event", "GitLab"),
    ("x-event-key", "Bitbucket"),
    ("x-github-event", "GitHub"),
];

/// A sign that something may have changed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Hint {
    pub(crate) subject: Subject,
    pub(crate) source: String,
    pub(crate) repository: String,
    /// The whole name of a branch or tag in git, or the tag of an image.
    pub(crate) name: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Subject {
    Push,
    Image,
    /// A request without a body, for example from a hook of git.
    Anything,
}

impl fmt::Display for Hint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { subject, source, repository, name } = self;
        match subject {
            Subject::Push => write!(f, "{source} reports a push to {name} of {repository}"),
            Subject::Image => write!(f, "{source} reports the image {repository}:{name}"),
            Subject::Anything => write!(f, "{source} asks for a look"),
        }
    }
}

impl Hint {
    fn new(subject: Subject, source: &str, repository: &str, name: &str) -> Self {
        let [source, repository, name] = [source, repository, name].map(shown);
        Self { subject, source, repository, name }
    }

    /// Why it does not lead to a look. A registry may name only one of several new tags, so every image counts.
    pub(crate) fn why_ignored(&self, policy: &ServePolicy) -> Option<String> {
        match (self.subject, &policy.repository) {
            (Subject::Anything, _) => None,
            (Subject::Image, _) => policy.images.is_empty().then(|| "`serve` has no `images`".to_owned()),
            (Subject::Push, None) => Some("`serve` has no `repository`".to_owned()),
            (Subject::Push, Some(followed)) => {
                let path = GitAddress::read(&followed.url).map_or("", |address| address.path);
                let is_it = format!("/{path}")
                    .to_lowercase()
                    .ends_with(&format!("/{}", self.repository).to_lowercase());
                let is_branch = self.name.strip_prefix("refs/heads/") == Some(&followed.branch);
                (!is_it || !is_branch)
                    .then(|| format!("skep follows the branch {} of {path}", followed.branch))
            }
        }
    }
}

fn shown(text: &str) -> String {
    shortened(text, 255).replace(char::is_control, "?")
}

/// The hints of a webhook. Fails with what the request is, if it has none.
pub(crate) fn read(headers: &HeaderMap, payload: &[u8]) -> Result<Vec<Hint>, String> {
    if payload.trim_ascii().is_empty() {
        return Ok(vec![Hint::new(Subject::Anything, "a request", "", "")]);
    }
    let body: Value = serde_json::from_slice(payload).map_err(|_| "its body is not JSON")?;
    let named = EVENTS.into_iter().map(|(name, source)| (source, header(headers, name)));
    let mut hints = match named.into_iter().find(|(_, event)| !event.is_empty()) {
        _ if headers.contains_key(PASSED_ON) => passed_on(body),
        Some((source, event)) => of_git_server(source, event, &body)?,
        None => of_registry(&body)?,
    };
    hints.sort();
    hints.dedup();
    hints.truncate(MOST);
    Ok(hints)
}

fn passed_on(body: Value) -> Vec<Hint> {
    let hint = serde_json::from_value::<Hint>(body).ok();
    Vec::from_iter(hint.map(|hint| Hint::new(hint.subject, &hint.source, &hint.repository, &hint.name)))
}

fn of_git_server(source: &str, event: &str, body: &Value) -> Result<Vec<Hint>, String> {
    let repository =
        body["project"]["path_with_namespace"].as_str().unwrap_or(text(&body["repository"]["full_name"]));
    let push = |name: &str| Hint::new(Subject::Push, source, repository, name);
    let deletes = || Err(format!("{source} reports that a branch or tag was deleted"));
    match event {
        "push" | "Push Hook" | "Tag Push Hook" => match text(&body["after"]).trim_matches('0') {
            "" => deletes(),
            _ => Ok(vec![push(text(&body["ref"]))]),
        },
        "repo:push" => {
            let changes = body["push"]["changes"].as_array().into_iter().flatten();
            let hints = changes.filter_map(|change| {
                let kind = if change["new"]["type"].as_str()? == "branch" { "heads" } else { "tags" };
                Some(push(&format!("refs/{kind}/{}", text(&change["new"]["name"]))))
            });
            Some(hints.collect::<Vec<_>>()).filter(|hints| !hints.is_empty()).map_or_else(deletes, Ok)
        }
        "package" | "registry_package" => {
            let package = &body[event];
            let tag = package["package_version"]["container_metadata"]["tag"]["name"].as_str();
            let tag = tag.unwrap_or(text(&package["version"]));
            match tag.is_empty() || tag.starts_with("sha256:") || body["action"] == "deleted" {
                true => Ok(Vec::new()),
                false => Ok(vec![Hint::new(Subject::Image, source, text(&package["name"]), tag)]),
            }
        }
        _ => Err(format!("{source} reports the event `{}`", shown(event))),
    }
}

/// Registries also report each pull and each layer. These are not hints, and too many for the log.
fn of_registry(body: &Value) -> Result<Vec<Hint>, String> {
    let image = |source, repository: &Value, tag: &Value| {
        (!text(tag).is_empty()).then(|| Hint::new(Subject::Image, source, text(repository), text(tag)))
    };
    if let Some(events) = body["events"].as_array() {
        let pushes = events.iter().filter(|event| event["action"] == "push").map(|event| &event["target"]);
        return Ok(pushes
            .filter_map(|target| image("a registry", &target["repository"], &target["tag"]))
            .collect());
    }
    if body["push_data"].is_object() {
        return Ok(Vec::from_iter(image(
            "Docker Hub",
            &body["repository"]["repo_name"],
            &body["push_data"]["tag"],
        )));
    }
    let data = match text(&body["type"]) {
        "PUSH_ARTIFACT" => &body["event_data"],
        "harbor.artifact.pushed" => &body["data"],
        "" => return Err("skep does not know its sender".to_owned()),
        _ => return Ok(Vec::new()),
    };
    let resources = data["resources"].as_array().into_iter().flatten();
    Ok(resources
        .filter_map(|one| image("Harbor", &data["repository"]["repo_full_name"], &one["tag"]))
        .collect())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::inventory::serve::tests::policy;
    use crate::serve::signature::tests::headers;

    fn said(pairs: &[(&'static str, &str)], body: &Value) -> String {
        match read(&headers(pairs), body.to_string().as_bytes()) {
            Ok(hints) => hints.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "),
            Err(why) => format!("ignored: {why}"),
        }
    }

    #[test]
    fn pushes_of_all_git_servers_are_read() {
        let push =
            json!({"ref": "refs/heads/main", "after": "1a", "repository": {"full_name": "home/stacks"}});
        let gitlab = json!({"ref": "refs/heads/main", "after": "1a", "project": {"path_with_namespace": "home/stacks"}});
        let changes = json!([{"new": null}, {"new": {"type": "branch", "name": "main"}}]);
        let bitbucket = json!({"push": {"changes": changes}, "repository": {"full_name": "home/stacks"}});
        let forgejo = [("x-github-event", "push"), ("x-gitea-event", "push"), ("x-forgejo-event", "push")];
        for (source, pairs, body) in [
            ("GitHub", &forgejo[..1], &push),
            ("Gitea", &forgejo[..2], &push),
            ("Forgejo", &forgejo[..], &push),
            ("GitLab", &[("x-gitlab-event", "Push Hook")], &gitlab),
            ("Bitbucket", &[("x-event-key", "repo:push")], &bitbucket),
        ] {
            assert_eq!(
                said(pairs, body),
                format!("{source} reports a push to refs/heads/main of home/stacks")
            );
        }
        let deleted = json!({"ref": "refs/heads/main", "after": "0".repeat(40)});
        assert_eq!(said(&forgejo[..1], &deleted), "ignored: GitHub reports that a branch or tag was deleted");
        assert_eq!(said(&[("x-github-event", "ping")], &push), "ignored: GitHub reports the event `ping`");
    }

    #[test]
    fn only_pushed_tags_of_registries_are_hints() {
        let event = |action, tag| json!({"action": action, "target": {"repository": "me/app", "tag": tag}});
        let events = json!({"events": [event("push", ""), event("pull", "2"), event("push", "1"), event("push", "1")]});
        assert_eq!(said(&[], &events), "a registry reports the image me/app:1");
        let hub =
            json!({"push_data": {"tag": "1"}, "repository": {"repo_name": "me/app"}, "callback_url": "x"});
        assert_eq!(said(&[], &hub), "Docker Hub reports the image me/app:1");
        let data = json!({"resources": [{"tag": "1"}], "repository": {"repo_full_name": "me/app"}});
        for harbor in [
            json!({"type": "PUSH_ARTIFACT", "event_data": data}),
            json!({"type": "harbor.artifact.pushed", "data": data}),
        ] {
            assert_eq!(said(&[], &harbor), "Harbor reports the image me/app:1");
        }
        let package = |tag| json!({"package": {"name": "app", "package_version": {"container_metadata": {"tag": {"name": tag}}}}});
        let said = |tag| said(&[("x-github-event", "package")], &package(tag));
        assert_eq!(["", "", "1"].map(said), ["", "", "GitHub reports the image app:1"]);
    }

    #[test]
    fn only_the_branch_of_the_repository_counts() {
        let counts = |(repository, name)| {
            Hint::new(Subject::Push, "x", repository, name).why_ignored(&policy()).is_none()
        };
        assert!(counts(("Home/Stacks", "refs/heads/main")));
        let others = [
            ("home/stacks", "refs/tags/main"),
            ("home/stacks", "refs/heads/main2"),
            ("me/stacks", "refs/heads/main"),
            ("", "refs/heads/main"),
        ];
        assert_eq!(others.map(counts), [false; 4]);
    }

    proptest::proptest! {
        #[test]
        fn a_hint_is_short_text_whatever_was_sent(name in ".{0,400}", repository in "[\\x00-\\x7f]{0,20}") {
            let body = json!({"ref": name, "after": "1", "repository": {"full_name": repository}}).to_string();
            let hints = read(&headers(&[("x-github-event", "push")]), body.as_bytes()).unwrap();
            let text = hints[0].to_string();
            assert!(text.chars().count() < 320 && !text.contains(char::is_control));
        }
    }
}
