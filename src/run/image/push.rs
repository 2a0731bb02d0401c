//! `skep image push` and `skep image rm`: an image of this computer on all nodes, without a registry.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::process::{Command as Program, Stdio};

use skep_base::words::list;
use skep_docker::{Config, Member, Platform, Spec, SwarmSnapshot};
use skep_engine::Error;
use skep_event::Command;
use skep_exec::apply::stack::{Manager, platform};
use skep_inventory::model::NodeName;
use skep_plan::cluster::placement::eligible;
use skep_stack::image::Image;
use skep_stack::image_needs::Need;
use skep_stack::plan::NewImage;
use skep_stack::pushed::{self, Pushed};
use skep_view::report::Activity;

use super::transfer::Transfer;
use super::{ask_engines, pull, stored};
use crate::run::Run;
use crate::run::exit;
use crate::run::failure::Failure;
use crate::run::inputs::load_without_files;
use crate::run::nodes::connections::Connections;
use crate::run::options::Common;
use crate::run::workflow::Workflow;

/// The programs that may have an image, each with the arguments that print it.
const ENGINES: [(&str, &[&str]); 2] =
    [("docker", &["save"]), ("podman", &["save", "--format", "oci-archive"])];

pub(crate) async fn push(common: &Common, name: &str, archive: Option<&Path>) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let image = checked(name)?;
    let (flow, manager, observed) = Workflow::begin_on_swarm(common, &inventory, Command::ImagePush).await?;
    let pushed =
        flow.run.unless_stopped(read(&flow.run, &image, archive)).await.ok_or_else(Failure::stopped)??;
    let (transfer, code) = plan(flow.connections(), &pushed, &observed).await?;
    let is_known = pushed::find(&observed, name).is_some_and(|(_, known)| known == pushed);
    let printer = common.printer();
    let nodes = &transfer.shown.nodes;
    if is_known && nodes.is_empty() {
        printer.note(&format!("Nothing to do: the nodes that answer have this version of {}.", pushed.name));
        return Ok(flow.end_on_swarm(code, None));
    }
    if !nodes.is_empty() {
        printer.note(&format!("Plan: give {} to {}.", transfer.delivery.image.short(), list(nodes)));
    }
    if !flow.confirm(&format!("Use it for {} in all deploys from now on?", pushed.name)) {
        return Ok(flow.end_on_swarm(exit::FAILED, None));
    }
    pull::carry_out(flow.connections(), &[transfer], false).await.map_err(pull::before_any_change)?;
    record(&manager, &observed, &pushed).await?;
    flow.run.note(&format!(
        "The next `skep stack deploy` or `skep up --pull` gives this image to the services with {}.",
        pushed.name
    ));
    Ok(flow.end_on_swarm(code, None))
}

/// Makes deploys ask the registry again.
pub(crate) async fn forget(common: &Common, name: &str) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let (flow, manager, observed) = Workflow::begin_on_swarm(common, &inventory, Command::ImageRm).await?;
    let Some((config, pushed)) = pushed::find(&observed, name) else {
        flow.run.note(&format!("Nothing to do: `skep image push` has given the swarm no image `{name}`."));
        return Ok(flow.end_on_swarm(exit::OK, None));
    };
    let agreed = flow.confirm(&format!("Take {} from its registry in all deploys from now on?", pushed.name));
    if agreed {
        manager.api().delete("remove a config", &format!("/configs/{}", config.id())).await?;
        flow.run.note("Services keep the image until their next deploy. `skep image prune` removes it when no rollback needs it.");
    }
    Ok(flow.end_on_swarm(exit::of(agreed), None))
}

fn checked(name: &str) -> Result<Image, Failure> {
    let image = Image::read(name);
    match image.mistake().or(image.exact_digest().map(|_| "it must have a plain tag, and no digest")) {
        Some(why) => Err(Failure::usage(format!("`{name}` cannot be the name of an image: {why}"))),
        None => Ok(Image::read(&image.familiar())),
    }
}

/// Reads the image into the cache.
async fn read(run: &Run<'_>, image: &Image, archive: Option<&Path>) -> Result<Pushed, Failure> {
    let printer = run.common.printer();
    let name = image.familiar();
    let _activity = Activity::begin(&printer, &format!("reading {name}"));
    let digest = match archive {
        Some(path) => {
            let unreadable = |why: String| Failure::usage(format!("cannot read {}: {why}", path.display()));
            let read = if path == Path::new("-") {
                run.downloads.import(io::stdin(), image).await
            } else {
                run.downloads
                    .import(File::open(path).map_err(|error| unreadable(error.to_string()))?, image)
                    .await
            };
            read.map_err(unreadable)?
        }
        None => from_engine(run, image).await?,
    };
    let platforms = run.downloads.platforms(&None, &digest).await.map_err(Failure::failed)?;
    Ok(Pushed { name, digest, platforms: platforms.iter().map(platform).collect() })
}

/// Uses the programs and not their sockets, so that the user's contexts and virtual machines count.
async fn from_engine(run: &Run<'_>, image: &Image) -> Result<String, Failure> {
    let mut causes = Vec::new();
    for (program, arguments) in ENGINES {
        let mut command = Program::new(program);
        command
            .args(arguments)
            .arg(image.familiar())
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let mut child = match command.spawn() {
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            child => child.map_err(|error| Failure::failed(format!("cannot start {program}: {error}")))?,
        };
        let output = child.stdout.take().expect("it has a pipe");
        let (read, ended) = tokio::join!(
            run.downloads.import(output, image),
            tokio::task::spawn_blocking(|| child.wait_with_output())
        );
        let ended = ended.map_err(Failure::failed)?.map_err(Failure::failed)?;
        let printed = String::from_utf8_lossy(&ended.stderr);
        match (read, printed.lines().last().filter(|_| ended.status.code() > Some(0))) {
            (Ok(digest), _) if ended.status.success() => return Ok(digest),
            (_, Some(cause)) => causes.push(format!("{program}: {cause}")),
            (read, None) => {
                causes.push(format!("{program}: {}", read.err().unwrap_or(ended.status.to_string())))
            }
        }
    }
    let cause = if causes.is_empty() {
        "this computer has neither docker nor podman".to_owned()
    } else {
        causes.join("; ")
    };
    Err(Failure::usage(format!("cannot read the image {}: {cause}", image.familiar()))
        .help("build it first, or name an archive with `--from FILE`"))
}

/// The transfer to the nodes that can run the image and lack it. Also returns the exit code if all goes well.
async fn plan(
    connections: Connections<'_>,
    pushed: &Pushed,
    swarm: &SwarmSnapshot,
) -> Result<(Transfer, u8), Failure> {
    let spec = Spec::for_platforms(&pushed.platforms);
    let fitting: Vec<NodeName> = eligible(&spec, &swarm.members)
        .into_iter()
        .filter_map(Member::inventory_name)
        .map(NodeName::from)
        .collect();
    let architectures =
        list(&pushed.platforms.iter().map(|one| Platform(one).architecture()).collect::<Vec<_>>());
    if fitting.is_empty() {
        return Err(Failure::failed(format!(
            "{} is made for {architectures}, and no node has that architecture",
            pushed.name
        ))
        .help("build it for the nodes, for example with `docker build --platform linux/arm64`"));
    }
    let others: Vec<_> = swarm
        .members
        .iter()
        .filter_map(Member::inventory_name)
        .filter(|node| !fitting.contains(&(*node).into()))
        .collect();
    if !others.is_empty() {
        connections.run.note(&format!(
            "{} cannot run {}, which is made for {architectures}.",
            list(&others),
            pushed.name
        ));
    }
    let (chosen, left_out): (Vec<_>, Vec<_>) =
        fitting.iter().partition(|node| connections.run.choices.includes(node));
    if !left_out.is_empty() {
        connections.run.note(&format!(
            "`--limit` leaves out {}; a later push or deploy brings the image there.",
            list(&left_out)
        ));
    }
    let name = pushed.local_name();
    let mut nodes = Vec::new();
    let mut code = exit::OK;
    for (node, images) in
        ask_engines(connections, |node| chosen.contains(&node), async |_, api| stored(api).await).await
    {
        match images {
            Ok(images) => nodes.extend((!images.iter().any(|image| image.is(&name))).then_some(node)),
            Err(fault) => {
                connections.run.note(&format!("{node} gets the image with a later push or deploy: {fault}"));
                code = exit::UNREACHABLE;
            }
        }
    }
    let need =
        Need { digest: pushed.digest.clone(), replacing: nodes.iter().cloned().collect(), ..Need::default() };
    let shown = NewImage { image: name.clone(), nodes, shared: true };
    Ok((Transfer { shown, may_pull: false, ..Transfer::unseen(name, need) }, code))
}

async fn record(manager: &Manager, swarm: &SwarmSnapshot, pushed: &Pushed) -> Result<(), Error> {
    let path = Config::write_path(pushed::find(swarm, &pushed.name).map(|(old, _)| old));
    manager.api().post("record the image", &path, &pushed.config(), None).await.map(drop)
}
