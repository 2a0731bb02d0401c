//! Shows only results that the user asked for, errors and final failures. A successful `skep up` prints nothing.

use skep_event::Event;

use super::errors::{Level, findings};
use super::plain::Line;
use super::plan::PlanText;
use super::seen::Nodes;
use super::surface::Surface;
use super::{stack, summary};

/// The lines for an event with `--quiet`.
pub(super) fn lines(event: &Event, nodes: &Nodes, out: &Surface, err: &Surface) -> Vec<Line> {
    let (errors, result) = match event {
        Event::Planned { plan } if nodes.plan_is_result => {
            (summary::causes(nodes, err), Some(PlanText::of(plan.clone()).whole(nodes, out)))
        }
        Event::Planned { plan } => {
            let found = findings(Level::Error, &[&plan.problems[..], &plan.refusals].concat(), err);
            ([summary::causes(nodes, err), found].concat(), None)
        }
        Event::Verified { findings: found } => (findings(Level::Error, found, err), None),
        Event::StackPlanned { plan } if nodes.plan_is_result => {
            (vec![], Some(PlanText::of(plan.clone()).whole(nodes, out)))
        }
        Event::StackPlanned { plan } => (findings(Level::Error, &plan.problems, err), None),
        Event::ServiceFailed { service, cause, log } => (vec![stack::failed(service, cause, log, err)], None),
        Event::Finished { summary } if summary.exit_code != 0 => {
            (summary::failures(summary, nodes, err), None)
        }
        _ => return vec![],
    };
    errors.into_iter().map(Line::Err).chain(result.map(Line::Out)).collect()
}

#[cfg(test)]
mod tests {
    use skep_plan::cluster::health::Health;
    use skep_plan::cluster::quorum::Managers;
    use skep_plan::plan::Plan;

    use super::*;
    use crate::report::plain::{Plain, Streams};
    use crate::report::samples::{
        SharedBuffer, begun, calm_run, eventful_run, finding, no_route, swarm_plan,
    };
    use crate::report::{Printer, Reporter, Status, Verbosity, status};

    /// What goes to stdout and to stderr.
    fn tell(act: impl Fn(&mut Plain)) -> (String, String) {
        let (out, err) = (SharedBuffer::default(), SharedBuffer::default());
        let streams = Streams { out: Box::new(out.clone()), err: Box::new(err.clone()) };
        act(&mut Plain::new(&Printer::plain(Verbosity::Quiet), false, streams));
        (out.text(), err.text())
    }

    fn run(events: &[Event]) -> (String, String) {
        tell(|quiet| events.iter().for_each(|event| quiet.event(event)))
    }

    fn started(command: &str) -> Event {
        let Event::Started { run, version, nodes, inventory, cluster, undoes, .. } = begun(1) else {
            panic!("a run begins with its start")
        };
        Event::Started {
            run,
            command: serde_json::from_value(command.into()).unwrap(),
            version,
            nodes,
            inventory,
            cluster,
            undoes,
        }
    }

    #[test]
    fn a_run_that_goes_well_prints_nothing() {
        assert_eq!(run(&calm_run()), Default::default());
    }

    #[test]
    fn the_plan_is_printed_where_it_was_asked_for() {
        let planned =
            Event::Planned { plan: Plan { problems: vec![finding(&["n1"], "no NFS", "")], ..swarm_plan() } };
        let (out, err) = run(&[started("plan"), planned]);
        assert!(out.contains("Plan: 6 changes on 3 nodes") && out.contains("no NFS"), "{out}");
        assert_eq!(err, "");
    }

    #[test]
    fn the_status_is_printed() {
        let health = Health {
            name: "home".to_owned(),
            cluster: None,
            leader: None,
            managers: Managers { total: 0, reachable: 0 },
            quorum: 1,
            tolerance: 0,
            nodes: vec![],
            missing: vec![],
        };
        let unreachable = [("n1".into(), no_route())].into();
        let findings = vec![finding(&["n1"], "is not reached", "")];
        let status = Status::new(health, unreachable, findings);
        let (out, err) = tell(|quiet| quiet.status(&status));
        assert_eq!(out.trim_end(), status::status(&status, &Surface::PLAIN).trim_end());
        assert!(out.contains("is not reached"), "{out}");
        assert_eq!(err, "");
    }

    #[test]
    fn failures_are_told() {
        insta::assert_snapshot!(run(&eventful_run()).1);
    }

    #[test]
    fn refusals_are_told() {
        let plan = Plan { refusals: vec![finding(&["n2"], "is in a foreign swarm", "")], ..swarm_plan() };
        let told = run(&[started("up"), Event::Planned { plan }]);
        assert_eq!(told, (String::new(), "error: n2: is in a foreign swarm\n".to_owned()));
    }
}
