//! `skep bundle`: downloads what an inventory and its stacks need, for a place without a line.

use std::collections::BTreeSet;
use std::path::Path;

use futures_util::future::join_all;
use serde_json::json;
use skep_base::fetch::FetchError;
use skep_base::words::{count, list, size, typed_word};
use skep_event::Command;
use skep_exec::download::bundle::{self, Contents};
use skep_exec::download::{Registries, clean_up};
use skep_plan::cluster::Finding;
use skep_plan::cluster::obstacle::why_unread;
use skep_plan::plan::desire;
use skep_stack::image::Image;
use skep_stack::login::Logins;
use skep_stack::plan::advice;
use skep_stack::pushed;
use skep_view::report::{Activity, Level, finding};

use crate::run::failure::Failure;
use crate::run::inputs::{choices, load};
use crate::run::nodes::connections::Connections;
use crate::run::options::Common;
use crate::run::stack::{self, Stacks};
use crate::run::workflow::Workflow;
use crate::run::{Run, exit};

pub(crate) async fn write(common: &Common, path: &Path) -> Result<u8, Failure> {
    let inventory = load(common)?;
    let printer = common.printer();
    bundle::check_place(path).map_err(Failure::usage)?;
    let stacks = stack::read_wanted(&Common { limit: Vec::new(), ..common.clone() }, &inventory)?;
    let run = Run::quietly(common, &inventory, choices(common, &Default::default()), Command::Bundle)?;
    let flow = Workflow::open(run, true).await?;
    let written = flow.run.unless_stopped(collect(flow.connections(), &stacks, path)).await;
    let written = written.unwrap_or_else(|| Err(Failure::failed("stopped; no bundle was written")));
    // Without the run locks, the folders are those of another run.
    if !flow.fleet.busy {
        join_all(flow.fleet.sessions.values().map(clean_up)).await;
    }
    for warning in written? {
        printer.note(&finding(Level::Warning, &warning, printer.stderr()));
    }
    printer.note(&format!("Use it with `skep up --bundle {}`.", typed_word(&path.to_string_lossy())));
    Ok(exit::OK)
}

/// Returns the warnings.
async fn collect(
    connections: Connections<'_>,
    stacks: &Stacks,
    path: &Path,
) -> Result<Vec<Finding>, Failure> {
    let printer = connections.run.common.printer();
    let mut contents = Contents::default();
    let (architectures, mut warnings) = packages(connections).await?;
    images(connections, stacks, &Vec::from_iter(architectures), &mut contents).await?;
    if !connections.run.inventory.plugins.is_empty() {
        warnings.push(advice(
            "the bundle has no volume plugins",
            "install `plugins` while the nodes have an internet connection",
        ));
    }
    let images = contents.images.len();
    let written = connections.run.downloads.write_bundle(path, contents).await;
    let (packages, bytes) =
        written.map_err(|error| Failure::failed(format!("cannot write {}: {error}", path.display())))?;
    printer.result(&match printer.json() {
        true => {
            json!({ "file": path.to_string_lossy(), "packages": packages, "images": images, "bytes": bytes })
                .to_string()
        }
        false => format!(
            "{}: {}, {}, {}",
            path.display(),
            count(packages, "package"),
            count(images, "image"),
            size(bytes)
        ),
    });
    Ok(warnings)
}

/// Downloads the packages for the systems of the nodes that answer. Returns their architectures, and warnings.
async fn packages<'f>(connections: Connections<'f>) -> Result<(BTreeSet<&'f str>, Vec<Finding>), Failure> {
    let Connections { run, fleet, .. } = connections;
    let view = connections.view();
    let (present, absent): (Vec<_>, Vec<_>) =
        view.chosen().partition(|node| fleet.sessions.contains_key(&node.name));
    if fleet.busy {
        return Err(
            Failure::refused("another run of skep works on the nodes").help("wait until it has ended")
        );
    }
    if present.is_empty() {
        let cause = fleet.unreachable.values().next().map(|fault| format!(": {fault}")).unwrap_or_default();
        return Err(Failure::unreachable(format!("skep needs a node to choose the packages{cause}"))
            .help("one node of each system and architecture is enough; it needs no internet connection"));
    }
    let names: Vec<_> = present.iter().map(|node| &node.name).collect();
    let title = format!("downloading the packages of {}", list(&names));
    let downloads = names.iter().map(async |&name| {
        let wanted = desire::downloads(&view, &fleet.hosts[name])
            .map_err(|problem| Failure::usage(format!("{name}: {}", problem.message)).help(problem.help))?;
        Ok::<_, Failure>(run.downloads.collect_packages(&fleet.sessions[name], &wanted).await?)
    });
    let complaints: Vec<_> =
        with_bytes(run, &title, join_all(downloads)).await.into_iter().collect::<Result<_, _>>()?;
    let complaints = BTreeSet::from_iter(complaints.concat());
    let lacks =
        |line| advice(format!("the bundle lacks a package list: {line}"), "check the node's package sources");
    let mut warnings: Vec<_> = complaints.iter().map(lacks).collect();
    if !absent.is_empty() {
        let absent = Vec::from_iter(absent.iter().map(|node| node.name.clone()));
        let absent = why_unread(&absent, view.obstacles, "did not answer");
        let message =
            format!("{absent}; the bundle fits only nodes with the same system as {}", list(&names));
        warnings.push(advice(
            message,
            "if they differ, make the bundle again when skep can read one of each kind",
        ));
    }
    Ok((names.iter().map(|name| fleet.hosts[*name].facts.system.architecture.as_str()).collect(), warnings))
}

/// Downloads the images of the stacks, except those of `skep image push`, which needs no line.
async fn images(
    connections: Connections<'_>,
    stacks: &Stacks,
    architectures: &[&str],
    contents: &mut Contents,
) -> Result<(), Failure> {
    let run = connections.run;
    let logins = Logins::of_environment();
    let swarm = match connections.manager() {
        Some(manager) => manager.snapshot().await?,
        None => Default::default(),
    };
    let registries = Registries::of_options(&run.inventory.engine.options)
        .with_certificates_of(connections.fleet.sessions.values().next())
        .await;
    let names: BTreeSet<_> = stacks.images().map(|name| Image::read(name).familiar()).collect();
    for name in names.iter().filter(|name| pushed::find(&swarm, name).is_none()) {
        let download = async {
            let (repository, digest) = registries.locate(&Image::read(name), &logins).await?;
            let collected = run
                .downloads
                .collect_image((name, &digest), &Some(repository), architectures, contents)
                .await;
            collected.map_err(FetchError::from)
        };
        with_bytes(connections.run, &format!("downloading {name}"), download).await.map_err(|why| {
            Failure::failed(format!("cannot download the image {name}: {why}; no bundle was written"))
                .help(why.help())
        })?;
    }
    Ok(())
}

/// Shows how many bytes a download has brought: on a live line, or else every 15 seconds.
async fn with_bytes<T>(run: &Run<'_>, title: &str, download: impl Future<Output = T>) -> T {
    let printer = run.common.printer();
    let downloads = &run.downloads;
    let activity = Activity::begin(&printer, title);
    let before = downloads.received();
    let mut download = std::pin::pin!(download);
    let pause = std::time::Duration::from_secs(if printer.live() { 1 } else { 15 });
    loop {
        if let Ok(done) = tokio::time::timeout(pause, &mut download).await {
            return done;
        }
        let bytes = size(downloads.received() - before);
        if printer.live() { activity.show(&bytes) } else { printer.note(&format!("{title}: {bytes}")) }
    }
}
