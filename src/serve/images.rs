//! Gives services the image that their tag stands for now.

mod projects;
mod tags;

use std::collections::BTreeMap;
use std::sync::Arc;

use skep_base::fetch::FetchError;
use skep_base::words::{list, shortened};
use skep_docker::{Member, Service, Spec, SwarmSnapshot, UpdateState};
use skep_event::Sink;
use skep_exec::apply::stack::change::StackExecutor;
use skep_exec::apply::stack::{self, Waiting};
use skep_exec::download::{limited, versions};
use skep_exec::fleet::agent_commands::AgentCommands;
use skep_gate::{Allowed, Decision, GateInput, StackChange};
use skep_http::Repository;
use skep_inventory::serve::{ImageRule, ServePolicy, least_age};
use skep_plan::cluster::placement::eligible;
use skep_plan::plan::layout::Layout;
use skep_plan::project_rules;
use skep_stack::image::Image;
use skep_stack::ledger::{ImageRecord, ImageState, Ledger};
use skep_stack::login::Logins;
use skep_stack::plan::Resolved;
use skep_stack::{replaced_images, stopped_update};
use skep_view::report;
use skep_wait::stop::Stop;

use self::tags::Followed;
use super::lease;
use super::reconcile::Reconciler;
use crate::run::gate::LimitedNodes;
use crate::run::stack::compose::images::Deployed;
use crate::run::stack::newer_tags::Versioned;
use crate::run::volume::{before_update, standby};

use crate::run::console::shared_reporter::SharedReporter;
use crate::run::exit;
use crate::run::failure::Failure;
use crate::run::image::replaced;
use crate::run::stack::START_LIMIT;
use crate::run::stack::outdated::{self, Running, followed_tag};

use crate::run::image::resolve::complete_platforms;

pub(super) async fn follow(reconciler: &Reconciler) -> Result<u8, Failure> {
    let policy = &reconciler.installation.settings.policy;
    let ledger = reconciler.ledger().await?;
    if policy.images.is_empty()
        && ledger.images.is_empty()
        && ledger.tags.is_empty()
        && ledger.unchecked.is_none()
    {
        return Ok(exit::OK);
    }
    let mut observed = reconciler.manager.snapshot().await?;
    let unpinned =
        observed.services.iter().filter_map(|service| unpinned(policy, service)).collect::<Vec<_>>();
    let whole = observed.clone();
    observed.services.retain(|service| rule(policy, service) != ImageRule::Ignore);
    observed.services.sort_by(|one, other| one.name().cmp(other.name()));
    let found = outdated::find(&reconciler.manager, None, &observed, &Running::of_swarm(&observed)).await;
    let printer = reconciler.common.printer();
    found
        .unknown
        .iter()
        .for_each(|unknown| printer.note(&report::error(&unknown.message, None, printer.stderr())));
    let is_open = policy.is_open(jiff::ZonedDateTime::now().time());

    let now = jiff::Timestamp::now();
    let mut records = ledger.images.clone();
    records.retain(|service, _| projects::is_followed(policy, &observed, service));
    let mut due = Vec::new();
    for service in &observed.services {
        let Some((image, runs)) = followed_tag(service.spec()) else { continue };
        let known = ledger.images.get(service.name()).filter(|known| known.image == image);
        // While the swarm replaces tasks, nothing is known about how that ends.
        let digest = if service.update().is_underway() { None } else { found.digests.get(&image) };
        let Some(digest) = digest else {
            records.extend(known.map(|known| (service.name().to_owned(), known.clone())));
            continue;
        };
        let (stack, key) = stack_and_key(service);
        let least_age = least_age::of(policy, stack, key);
        let newest = ImageRecord::of(&image, digest, known, least_age, now);
        let record = |state| ImageRecord { state, ..newest.clone() };
        let tried = known.filter(|known| known.digest == *digest).map(|known| &known.state);
        let case = Case {
            rule: rule(policy, service),
            may_change: is_open
                && newest.has_age(least_age, now)
                && !ledger.is_paused(stack, key)
                && !service.has_open_run(),
            again: reconciler.scope.again,
        };
        // The list of a tag also changes if only the image for another architecture is new.
        let is_new = tried.is_none() && *digest != runs;
        let is_alike = is_new
            && versions::are_alike(&found.repositories[&image], [&runs, digest], &observed.members).await;
        if is_alike || is_taken_back(&ledger, service.name(), &newest) {
            records.insert(service.name().to_owned(), record(ImageState::Deployed));
            continue;
        }
        match case.state(service, digest, tried) {
            Some(state) => drop(records.insert(service.name().to_owned(), record(state))),
            None => due.push((service, record(ImageState::Deployed))),
        }
    }
    for (service, record) in
        records.iter().filter(|(service, record)| ledger.images.get(*service) != Some(record))
    {
        if matches!(record.state, ImageState::Available | ImageState::Waiting) {
            reconciler.say(&format!("{service}: {} has a newer image", record.image));
        }
    }
    reconciler.note(|ledger| ledger.images = records.clone()).await?;
    let mut code = exit::of(found.unknown.is_empty());
    if reconciler.scope.again {
        code = code.max(name_stopped_updates(reconciler, &observed, &records));
    }
    unpinned.iter().for_each(|why| reconciler.say(why));
    let mut delays: Vec<_> =
        found.unknown.iter().map(|unknown| unknown.message.clone()).chain(unpinned).collect();
    if !due.is_empty() {
        let updated: Vec<_> = due.iter().map(|(service, _)| service.name()).collect();
        let update = update_all(reconciler, due, &observed, &found.repositories, &mut delays);
        code = code.max(lease::holding(&reconciler.installation.node, update).await?);
        let mut tried = reconciler.ledger().await?.images;
        tried.retain(|name, _| updated.contains(&name.as_str()));
        let after = reconciler.manager.snapshot().await?;
        code = code.max(name_stopped_updates(reconciler, &after, &tried));
        remove_replaced(reconciler, &tried, &observed, &after).await;
        prepare_standbys(reconciler).await?;
    }
    let (of_projects, projects) = Box::pin(projects::follow(reconciler, is_open, &mut delays)).await?;
    code = code.max(of_projects);
    tags::follow(reconciler, followed(policy, &whole, &projects)).await?;
    let why = delays.first().map(|why| shortened(why, 300));
    if why.is_some() != ledger.unchecked.is_some() {
        reconciler.note(|ledger| ledger.unchecked = why.clone().map(|why| (now, why))).await?;
    }
    Ok(code)
}

/// Says which failed updates get no other try. Returns the exit code.
fn name_stopped_updates(
    reconciler: &Reconciler,
    swarm: &SwarmSnapshot,
    records: &BTreeMap<String, ImageRecord>,
) -> u8 {
    let mut code = exit::OK;
    for (name, record) in records.iter().filter(|(_, record)| matches!(record.state, ImageState::Failed(_))) {
        if let Some(help) = swarm.service(name).and_then(|service| stopped_update::help(service, record)) {
            reconciler.say(&format!("{name}: its update has stopped; {help}"));
            code = exit::FAILED;
        }
    }
    code
}

/// The services with a rule whose tags have a version.
fn followed<'s>(policy: &ServePolicy, swarm: &'s SwarmSnapshot, projects: &[Deployed]) -> Vec<Followed<'s>> {
    let mut rules = BTreeMap::new();
    for service in &swarm.services {
        let (stack, key) = stack_and_key(service);
        rules.insert(service.name().to_owned(), policy.rule(stack, key));
    }
    for Deployed { version, .. } in projects {
        rules.extend(
            version.services().map(|it| (it.name(), project_rules::rule(policy, version.name(), it.key))),
        );
    }
    let mut all = Versioned::all(swarm, projects);
    all.retain(|one| rules[&one.service] != ImageRule::Ignore);
    all.into_iter()
        .map(|versioned| Followed { tells: rules[&versioned.service] == ImageRule::Tell, versioned })
        .collect()
}

async fn remove_replaced(
    reconciler: &Reconciler,
    tried: &BTreeMap<String, ImageRecord>,
    before: &SwarmSnapshot,
    after: &SwarmSnapshot,
) {
    let deployed = tried.iter().filter(|(_, record)| record.state == ImageState::Deployed);
    let old = replaced_images::find(&Vec::from_iter(deployed.map(|(name, _)| name.as_str())), before, after);
    if !old.replaced.is_empty() && !reconciler.installation.settings.keep_images {
        let answers = reconciler.nodes.run(&|node| replaced::is_on(after, node), &old.arguments(), "").await;
        replaced::report(&reconciler.common, &answers);
    }
}

/// The stack of a service, and its name in the files.
pub(crate) fn stack_and_key(service: &Service) -> (&str, &str) {
    let stack = service.labels().stack().unwrap_or_default();
    (stack, service.name().strip_prefix(stack).and_then(|rest| rest.strip_prefix('_')).unwrap_or_default())
}

/// A service that the user has given another image than its file names is left alone.
fn rule(policy: &ServePolicy, service: &Service) -> ImageRule {
    let written = Image::read(service.spec().written_image().unwrap_or_default()).familiar();
    let (stack, key) = stack_and_key(service);
    match followed_tag(service.spec()) {
        Some((running, _)) if running == written => policy.rule(stack, key),
        _ => ImageRule::Ignore,
    }
}

/// Why a service with a rule cannot be checked, if it has no digest.
fn unpinned(policy: &ServePolicy, service: &Service) -> Option<String> {
    let (spec, (stack, key)) = (service.spec(), stack_and_key(service));
    let lacks_digest = spec.written_image().is_some() && Image::read(spec.image()).exact_digest().is_none();
    (lacks_digest && policy.rule(stack, key) != ImageRule::Ignore).then(|| {
        format!(
            "cannot look for a newer image of {}, which runs without a digest; deploy its stack while the registry \
             answers, or set its rule in `serve.images` to `ignore`",
            service.name()
        )
    })
}

fn is_taken_back(ledger: &Ledger, service: &str, newest: &ImageRecord) -> bool {
    let rejected = ledger.rejected.get(service).and_then(|image| Image::read(image).exact_digest());
    rejected.as_ref() == Some(&newest.digest)
}

#[derive(Clone, Copy)]
struct Case {
    rule: ImageRule,
    may_change: bool,
    /// Whether the user wants another try of what has failed.
    again: bool,
}

impl Case {
    /// How a service stands with the newest digest. None if it has to be updated now.
    fn state(self, service: &Service, digest: &str, tried: Option<&ImageState>) -> Option<ImageState> {
        let has = |spec: &Spec| followed_tag(spec).is_some_and(|(_, own)| own == digest);
        let has_failed = if has(service.spec()) {
            service.update() == UpdateState::Paused
        } else {
            service.previous().is_some_and(has) && service.rollback().is_some()
        };
        // Another update would make the failing version the previous one too, and leave no way back.
        let again = self.again && !has(service.spec());
        match tried {
            // The update was over and well, so a rollback is the choice of the user.
            Some(ImageState::Deployed) if !has_failed || !has(service.spec()) => Some(ImageState::Deployed),
            _ if has(service.spec()) && !has_failed => Some(ImageState::Deployed),
            _ if self.rule == ImageRule::Tell => Some(ImageState::Available),
            Some(failed @ ImageState::Failed(_)) if !again => Some(failed.clone()),
            // A look was killed before it could record this, or the update was not one of `skep serve`.
            _ if has_failed && !again => {
                Some(ImageState::Failed("its update was rolled back or stopped".to_owned()))
            }
            _ => (!self.may_change).then_some(ImageState::Waiting),
        }
    }
}

/// A service that cannot be updated does not hold up the others. `delays` gets why some wait for a later look.
async fn update_all(
    reconciler: &Reconciler,
    due: Vec<(&Service, ImageRecord)>,
    swarm: &SwarmSnapshot,
    repositories: &BTreeMap<String, Repository>,
    delays: &mut Vec<String>,
) -> Result<u8, Failure> {
    let logins = Logins::of_environment();
    let mut code = exit::OK;
    let mut resolved = BTreeMap::new();
    for (service, mut record) in due {
        let pinned = Image::read(&record.image).pinned(&record.digest);
        // The engine downloads the manifest, with the login that the nodes will get.
        if !resolved.contains_key(&pinned) {
            let mut found = stack::image(reconciler.manager.api(), &pinned, &logins).await;
            if let Ok(found) = &mut found {
                complete_platforms(found, &repositories[&record.image]).await;
            }
            resolved.insert(pinned.clone(), found);
        }
        let ready = match &resolved[&pinned] {
            Ok(found) => unchanged(reconciler, service).await.map(|()| found),
            Err(why) => Err(format!("cannot look up {}: {why}", record.image)),
        };
        let mut delay = |why: String| {
            delays.push(format!("{}: {why}", service.name()));
            reconciler.say(&delays[delays.len() - 1]);
            code = exit::UNREACHABLE;
        };
        let Ok(found) = ready.map_err(&mut delay) else { continue };
        reconciler.say(&format!("{}: updating to {} ({:.19})", service.name(), record.image, record.digest));
        let change = match with_image(service, &pinned, found, &swarm.members) {
            Ok(spec) => match decide(reconciler, service, spec).await? {
                Decision::Allowed(change) => Ok(change),
                Decision::Refused(refused) => {
                    for refusal in refused.plan().planned.shown.problems.iter().take(1) {
                        delay(format!("{}; {}", refusal.message, refusal.help()));
                    }
                    continue;
                }
            },
            Err(why) => Err(why),
        };
        let updated = match change {
            Ok(change) => match pull(reconciler, &change, &logins).await {
                Ok(()) => {
                    if let Err(failure) = back_up(reconciler, &change, swarm).await {
                        failure.print(&reconciler.common.printer());
                        delay("its update waits for a backup".to_owned());
                        continue;
                    }
                    update(reconciler, &change, logins.to(&Image::read(&pinned).registry)).await
                }
                Err(why) if why.cause.may_pass() => {
                    delay(format!("{why}; {}", limited::help(&why)));
                    continue;
                }
                Err(why) => Err(format!("its update failed before a task stopped: {why}")),
            },
            Err(why) => Err(why),
        };
        if let Err(why) = updated {
            reconciler.say(&format!("{}: {why}; later polls do not try this image again", service.name()));
            (record.state, code) = (ImageState::Failed(why), code.max(exit::FAILED));
        }
        reconciler
            .note(|ledger| drop(ledger.images.insert(service.name().to_owned(), record.clone())))
            .await?;
    }
    Ok(code)
}

/// Lets the gate judge an update, and logs its warnings.
async fn decide(
    reconciler: &Reconciler,
    service: &Service,
    spec: Spec,
) -> Result<Decision<StackChange>, Failure> {
    let swarm = reconciler.manager.snapshot().await?;
    let change = StackChange::replace([(service, spec)], &swarm);
    let no_hosts = BTreeMap::new();
    let input = GateInput::new(&swarm, layout(reconciler), &no_hosts);
    let decision = skep_gate::decide(&change, input, &LimitedNodes(&*reconciler.nodes)).await;
    for warning in &decision.plan().planned.shown.warnings {
        reconciler.say(&format!("{}; {}", warning.message, warning.help()));
    }
    Ok(decision)
}

/// Lets the nodes pull the new image, while the old tasks still run.
async fn pull(
    reconciler: &Reconciler,
    change: &Allowed<StackChange>,
    logins: &Logins,
) -> Result<(), FetchError> {
    for (image, need) in &change.verdict().needs {
        limited::ensure(&*reconciler.nodes, image, need, logins).await?;
    }
    Ok(())
}

fn layout(reconciler: &Reconciler) -> Layout {
    reconciler.installation.settings.layout.clone().unwrap_or_default()
}

async fn back_up(
    reconciler: &Reconciler,
    change: &StackChange,
    swarm: &SwarmSnapshot,
) -> Result<(), Failure> {
    let layout = &layout(reconciler);
    if !layout.has_backups() {
        return Ok(());
    }
    before_update::back_up(&*reconciler.nodes, &before_update::of_change(change, swarm, layout)).await
}

async fn prepare_standbys(reconciler: &Reconciler) -> Result<(), Failure> {
    let layout = layout(reconciler);
    if !layout.has_backups() {
        return Ok(());
    }
    let nodes = &*reconciler.nodes;
    for (image, need) in standby::needs(nodes, |_| true, reconciler.manager.snapshot().await?, layout).await {
        if let Err(why) = limited::ensure(nodes, &image, &need, &Logins::of_environment()).await {
            reconciler.say(&format!("{why}, so it cannot stand by"));
        }
    }
    Ok(())
}

/// Fails if the service has changed since the look began.
async fn unchanged(reconciler: &Reconciler, service: &Service) -> Result<(), String> {
    let now = reconciler.manager.api().get("read a service", &format!("/services/{}", service.id())).await;
    let is_same = Service::from(now.map_err(|error| error.to_string())?).spec() == service.spec();
    if is_same { Ok(()) } else { Err("somebody has just changed it".to_owned()) }
}

/// The specification with another image. Fails if that lacks the architecture of a node that may run the service.
fn with_image(service: &Service, pinned: &str, found: &Resolved, nodes: &[Member]) -> Result<Spec, String> {
    let mut spec = service.spec().clone();
    spec.set_image(pinned, found.platforms.clone().into());
    let after = eligible(&spec, nodes);
    let before = eligible(service.spec(), nodes).into_iter().filter(|node| !node.is_down());
    let lost: Vec<_> = before.filter(|node| !after.contains(node)).map(Member::name).collect();
    if lost.is_empty() {
        Ok(spec)
    } else {
        Err(format!("the new image lacks the architecture of {}", list(&lost)))
    }
}

async fn update(
    reconciler: &Reconciler,
    change: &Allowed<StackChange>,
    login: Option<secrecy::SecretString>,
) -> Result<(), String> {
    let reporter = SharedReporter::new(report::reporter(&reconciler.common.printer()));
    let sink: Sink = Arc::new(move |event| reporter.event(event));
    let waiting = Waiting { limit: START_LIMIT, sink: &sink, stop: &Stop::default() };
    let executor = StackExecutor { manager: &reconciler.manager, nodes: &*reconciler.nodes, change, waiting };
    let runs = executor.replace(login.as_ref()).await.map_err(|error| error.to_string())?;
    if runs { Ok(()) } else { Err("its update failed".to_owned()) }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use skep_stack::plan::ImageSource;

    use skep_docker::{IMAGE, NAMESPACE};
    use skep_world::policy;

    use super::ImageState::*;
    use super::*;

    fn service(runs: &str, before: &str, update: &str) -> Value {
        let spec = |image: &str| {
            let labels = json!({ IMAGE: "app:1", NAMESPACE: "web" });
            json!({ "Name": "web_app", "Labels": labels, "TaskTemplate": { "ContainerSpec": { "Image": image } } })
        };
        json!({ "Spec": spec(runs), "PreviousSpec": spec(before), "UpdateStatus": { "State": update } })
    }

    #[test]
    fn a_digest_is_tried_once() {
        let case = Case { rule: ImageRule::Update, may_change: true, again: false };
        let (old, new) = (service("app:1@old", "", ""), service("app:1@new", "app:1@old", "completed"));
        let back = service("app:1@old", "app:1@new", "rollback_completed");
        let failed = Failed("why".to_owned());
        assert_eq!(case.state(&old.clone().into(), "new", None), None);
        assert_eq!(case.state(&new.clone().into(), "new", Some(&failed)), Some(Deployed));
        assert_eq!(
            case.state(&old.clone().into(), "new", Some(&Deployed)),
            Some(Deployed),
            "the user has pinned the old one"
        );
        assert_eq!(case.state(&old.clone().into(), "new", Some(&failed)), Some(failed.clone()));
        assert!(matches!(case.state(&back.clone().into(), "new", None), Some(Failed(_))));
        assert!(matches!(
            case.state(&service("app:1@new", "", "paused").into(), "new", None),
            Some(Failed(_))
        ));
        assert_eq!(Case { again: true, ..case }.state(&back.clone().into(), "new", Some(&failed)), None);
        let stopped = service("app:1@new", "app:1@old", "paused").into();
        assert_eq!(Case { again: true, ..case }.state(&stopped, "new", Some(&failed)), Some(failed.clone()));
        assert_eq!(
            Case { again: true, ..case }.state(&back.clone().into(), "new", Some(&Deployed)),
            Some(Deployed)
        );
        assert_eq!(Case { may_change: false, ..case }.state(&old.clone().into(), "new", None), Some(Waiting));
        assert_eq!(case.state(&old.clone().into(), "new", Some(&Waiting)), None);
        assert_eq!(
            Case { rule: ImageRule::Tell, ..case }.state(&old.clone().into(), "new", None),
            Some(Available)
        );
    }

    #[test]
    fn only_the_tag_of_the_file_is_followed() {
        let rules = ["app:1@old", "app:10@old", "app@old", "app:1"]
            .map(|runs| rule(&policy(), &service(runs, "", "").into()));
        assert_eq!(rules, [ImageRule::Update, ImageRule::Ignore, ImageRule::Ignore, ImageRule::Ignore]);
    }

    #[test]
    fn a_new_image_must_have_the_architectures_of_the_old_one() {
        let node = |name, arch| {
            let description =
                json!({ "Hostname": name, "Platform": { "Architecture": arch, "OS": "linux" } });
            json!({ "Description": description, "Status": { "State": "ready" } })
        };
        let nodes = [node("n1", "x86_64"), node("n2", "aarch64")].map(Member::from);
        let service = Service::from(service("app:1@old", "", ""));
        let both = ["amd64", "arm64"].map(|arch| json!({ "Architecture": arch, "OS": "linux" }));
        let found = |platforms: &[Value]| Resolved {
            digest: String::new(),
            platforms: platforms.to_vec(),
            source: ImageSource::Registry,
        };
        assert!(with_image(&service, "app:1@new", &found(&both), &nodes).is_ok());
        let refused = with_image(&service, "app:1@new", &found(&both[..1]), &nodes);
        assert_eq!(refused.unwrap_err(), "the new image lacks the architecture of n2");
    }
}
