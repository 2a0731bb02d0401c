//! Reads the webhooks of git servers and registries. Of each, only the repository and the branch or tag are kept, and
//! these are only compared and shown.

use std::fmt;

use hyper::HeaderMap;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use skep_base::words::shortened;
use skep_docker::text;
use skep_inventory::serve::{GitAddress, ServePolicy};
use skep_view::notify::signature::header;

/// The header of a hint that another `skep serve` passes on.
pub(super) const PASSED_ON: &str = "x-skep-event";
/// How many hints of one request count.
const MOST: usize = 16;
/// The headers that name an event. Forgejo also sends those of Gitea, Gogs and GitHub.
const EVENTS: [(&str, &str); 6] = [
    ("x-forgejo-event", "Forgejo"),
    ("x-gitea-event", "Gitea"),
    ("x-gogs-event", "Gogs"),
    ("x-gitlab-event", "GitLab"),
    ("x-event-key", "Bitbucket"),
    ("x-github-event", "GitHub"),
];

/// A sign that something may have changed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Webhook {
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

impl fmt::Display for Webhook {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { subject, source, repository, name } = self;
        match subject {
            Subject::Push => write!(f, "{source} reports a push to {name} of {repository}"),
            Subject::Image => write!(f, "{source} reports the image {repository}:{name}"),
            Subject::Anything => write!(f, "{source} asks for a poll"),
        }
    }
}

impl Webhook {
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
pub(crate) fn read(headers: &HeaderMap, payload: &[u8]) -> Result<Vec<Webhook>, String> {
    if payload.trim_ascii().is_empty() {
        return Ok(vec![Webhook::new(Subject::Anything, "a request", "", "")]);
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

fn passed_on(body: Value) -> Vec<Webhook> {
    let hint = serde_json::from_value::<Webhook>(body).ok();
    Vec::from_iter(hint.map(|hint| Webhook::new(hint.subject, &hint.source, &hint.repository, &hint.name)))
}

fn of_git_server(source: &str, event: &str, body: &Value) -> Result<Vec<Webhook>, String> {
    // GitLab's hooks for a whole server name their event only in the body.
    let event = if event == "System Hook" { body["event_name"].as_str().unwrap_or(event) } else { event };
    let names = match event {
        "push" | "Push Hook" | "tag_push" | "Tag Push Hook" => {
            Vec::from_iter(is_commit(&body["after"]).then(|| text(&body["ref"]).to_owned()))
        }
        "repository_update" => {
            let changes = items(&body["changes"]).filter(|change| is_commit(&change["after"]));
            changes.map(|change| text(&change["ref"]).to_owned()).collect()
        }
        "repo:push" => {
            let name = |change: &Value| {
                let kind = if change["new"]["type"].as_str()? == "branch" { "heads" } else { "tags" };
                Some(format!("refs/{kind}/{}", text(&change["new"]["name"])))
            };
            items(&body["push"]["changes"]).filter_map(name).collect()
        }
        "repo:refs_changed" => {
            let changes = items(&body["changes"]).filter(|change| is_commit(&change["toHash"]));
            changes.map(|change| text(&change["ref"]["id"]).to_owned()).collect()
        }
        "package" | "registry_package" if body["action"] == "deleted" => return Ok(Vec::new()),
        "package" | "registry_package" => return Ok(Vec::from_iter(of_package(source, &body[event]))),
        _ => return Err(format!("{source} reports the event `{}`", shown(event))),
    };
    if names.is_empty() {
        return Err(format!("{source} reports that a branch or tag was deleted"));
    }
    Ok(names.iter().map(|name| Webhook::new(Subject::Push, source, &repository(body), name)).collect())
}

fn repository(body: &Value) -> String {
    let repository = &body["repository"];
    let whole = body["project"]["path_with_namespace"].as_str().or(repository["full_name"].as_str());
    // Bitbucket Data Center sends only the parts.
    let parts = || format!("{}/{}", text(&repository["project"]["key"]), text(&repository["slug"]));
    whole.map_or_else(parts, str::to_owned)
}

/// A deleted branch has an ID of zeros.
fn is_commit(id: &Value) -> bool {
    !text(id).trim_matches('0').is_empty()
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// The tag has one place at GHCR, another at GitHub's older registry, and a third at Gitea.
fn of_package(source: &str, package: &Value) -> Option<Webhook> {
    let version = &package["package_version"];
    let places = [&version["container_metadata"]["tag"]["name"], &version["version"], &package["version"]];
    let tag = places.into_iter().find(|tag| tag.is_string())?;
    image(source, &package["name"], tag).filter(|hint| !hint.name.starts_with("sha256:"))
}

/// None for a manifest without a tag.
fn image(source: &str, repository: &Value, tag: &Value) -> Option<Webhook> {
    (!text(tag).is_empty()).then(|| Webhook::new(Subject::Image, source, text(repository), text(tag)))
}

/// Registries also report each pull and each layer. These are not hints, and too many for the log.
fn of_registry(body: &Value) -> Result<Vec<Webhook>, String> {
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
        "PUSH_ARTIFACT" | "pushImage" => &body["event_data"],
        "harbor.artifact.pushed" => &body["data"],
        "" => return Err("skep does not know its sender".to_owned()),
        _ => return Ok(Vec::new()),
    };
    Ok(items(&data["resources"])
        .filter_map(|one| image("Harbor", &data["repository"]["repo_full_name"], &one["tag"]))
        .collect())
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use skep_world::policy;

    use super::*;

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
        let mut system = gitlab.clone();
        system["event_name"] = "push".into();
        let update = json!({
            "event_name": "repository_update", "project": gitlab["project"], "changes": [{"ref": "refs/heads/main", "after": "1a"}],
        });
        let change = |name, id| json!({"ref": {"id": name}, "toHash": id});
        let data_center = json!({
            "changes": [change("refs/heads/old", "000"), change("refs/heads/main", "1a")],
            "repository": {"slug": "stacks", "project": {"key": "home"}},
        });
        let forgejo = [("x-github-event", "push"), ("x-gitea-event", "push"), ("x-forgejo-event", "push")];
        for (source, pairs, body) in [
            ("GitHub", &forgejo[..1], &push),
            ("Gitea", &forgejo[..2], &push),
            ("Forgejo", &forgejo[..], &push),
            ("GitLab", &[("x-gitlab-event", "Push Hook")], &gitlab),
            ("GitLab", &[("x-gitlab-event", "System Hook")], &system),
            ("GitLab", &[("x-gitlab-event", "System Hook")], &update),
            ("Gogs", &[("x-gogs-event", "push")], &push),
            ("Bitbucket", &[("x-event-key", "repo:push")], &bitbucket),
            ("Bitbucket", &[("x-event-key", "repo:refs_changed")], &data_center),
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
            json!({"type": "pushImage", "event_data": data}),
            json!({"type": "harbor.artifact.pushed", "data": data}),
        ] {
            assert_eq!(said(&[], &harbor), "Harbor reports the image me/app:1");
        }
        let older = json!({"registry_package": {"name": "app", "package_version": {"version": "1"}}});
        assert_eq!(said(&[("x-github-event", "registry_package")], &older), "GitHub reports the image app:1");
        let gitea = json!({"package": {"name": "app", "version": "1"}});
        assert_eq!(said(&[("x-gitea-event", "package")], &gitea), "Gitea reports the image app:1");
        let package = |tag| json!({"package": {"name": "app", "package_version": {"container_metadata": {"tag": {"name": tag}}}}});
        let said = |tag| said(&[("x-github-event", "package")], &package(tag));
        assert_eq!(["", "", "1"].map(said), ["", "", "GitHub reports the image app:1"]);
    }

    #[test]
    fn only_the_branch_of_the_repository_counts() {
        let counts = |(repository, name)| {
            Webhook::new(Subject::Push, "x", repository, name).why_ignored(&policy()).is_none()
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

    fn headers(pairs: &[(&'static str, &str)]) -> HeaderMap {
        pairs.iter().map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())).collect()
    }
}
