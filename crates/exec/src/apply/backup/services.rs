//! Stops and starts the services of volumes by the labels of nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use skep_agent::backup::folders::label_key;
use skep_agent::host::Fault;
use skep_agent::resource::Progress;
use skep_inventory::model::NodeName;
use skep_stack::pins;
use skep_volumes::{Start, StartWatch, before_update};
use skep_wait::Wait;
use tokio::time::sleep;

use crate::apply::Executor;
use crate::apply::engine_steps::StepError;
use crate::apply::stack::{Manager, START_LIMIT};

impl Executor<'_> {
    pub(super) async fn label_volumes(
        &self,
        node: &NodeName,
        node_id: &str,
        volumes: &[String],
        value: Option<&str>,
    ) -> Result<(), Fault> {
        let keys = || volumes.iter().map(|volume| label_key(volume));
        let set: BTreeMap<_, _> = keys().filter_map(|key| Some((key, value?.to_owned()))).collect();
        let remove: BTreeSet<_> = keys().filter(|_| value.is_none()).collect();
        let label = async |again| {
            let (_, manager) = self.swarm.manager(node, again).await?;
            Ok(manager.set_labels(node_id, &set, &remove).await.map(drop)?)
        };
        Box::pin(self.through(node, label)).await
    }

    pub(super) async fn pin(&self, node: &NodeName, service: &str, volumes: &[String]) -> Result<(), Fault> {
        let pin =
            async |manager: &Manager| Ok(manager.pin(service, |spec| _ = pins::add(spec, volumes)).await?);
        self.on_manager(node, pin).await?;
        // The swarm must see that the tasks fit their pin before the next step changes a label. It gives no sign of that.
        sleep(Duration::from_secs(1)).await;
        Ok(())
    }

    /// Returns when no task with another image waits for the data.
    pub(super) async fn set_image(&self, node: &NodeName, service: &str, image: &str) -> Result<(), Fault> {
        let set = async |manager: &Manager| {
            manager.change_spec(service, |running| before_update::with_earlier_image(running, image)).await?;
            let mut wait =
                Wait::new(format!("{service} to give up its newer image"), Duration::from_secs(90));
            while before_update::may_start_another(&manager.task_snapshot().await?, service, image) {
                if !wait.goes_on().await {
                    let fault = Fault::new(service, "the swarm keeps a task with the newer image");
                    return Err(fault
                        .help(format!("run `docker service scale {service}=0`, and the same command again"))
                        .into());
                }
            }
            Ok(())
        };
        self.on_manager(node, set).await
    }

    pub(super) async fn await_services(&self, node: &NodeName, services: &[String]) -> Result<(), Fault> {
        let wait = async |manager: &Manager| {
            for service in services {
                self.await_service(manager, node, service).await?;
            }
            Ok(())
        };
        self.on_manager(node, wait).await
    }

    async fn await_service(
        &self,
        manager: &Manager,
        node: &NodeName,
        service: &str,
    ) -> Result<(), StepError> {
        let mut wait = Wait::new(format!("{service} to run"), START_LIMIT).shown_by_caller();
        let mut watch = StartWatch::new(service, node);
        let mut reported = String::new();
        let fault = |cause: &str| {
            Fault::new(service, format!("it does not run on {node}: {cause}")).help(format!(
                "`docker service ps --no-trunc {service}` shows more; no copy of its data was removed"
            ))
        };
        loop {
            let observed = manager.task_snapshot().await?;
            self.baseline.sightings.note(&observed);
            match (watch.look(&observed, wait.elapsed()), observed.service(service)) {
                (Start::Runs, _) | (_, None) => return Ok(()),
                (Start::Fails(cause), _) => return Err(fault(&cause).into()),
                (Start::NeedsRestart, Some(running)) => drop(manager.force(running).await?),
                (Start::Waits(_), _) if self.stop.is_asked() => {
                    let fault = Fault::new(service, "skep was stopped while it waited for this service");
                    return Err(fault
                        .help("`skep status` shows whether it runs, and what is not finished")
                        .into());
                }
                (Start::Waits(cause), _) if cause != reported => {
                    self.reporter(node)(Progress::text(format!("{wait}: {cause}")));
                    reported = cause;
                }
                (Start::Waits(_), _) => {}
            }
            if !wait.goes_on().await {
                return Err(fault(&reported).into());
            }
        }
    }

    pub(in crate::apply) async fn stack_manager(
        &self,
        node: &NodeName,
        again: bool,
    ) -> Result<Manager, StepError> {
        let (via, _) = self.swarm.manager(node, again).await?;
        Ok(Manager::new(self.session(&via)?))
    }
}
