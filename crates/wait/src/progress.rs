//! Where the line of a long wait goes: to the step that waits, or else to the run.

use std::sync::{Arc, Mutex, PoisonError, Weak};

type Show = dyn Fn(String) + Send + Sync;

tokio::task_local! {
    static OF_STEP: Box<Show>;
}

static OF_RUNS: Mutex<Vec<Weak<Show>>> = Mutex::new(Vec::new());

/// Gets the lines of all waits outside of steps, until it is dropped.
pub struct Listener {
    _show: Arc<Show>,
}

impl Listener {
    /// Takes the place of earlier ones while it exists.
    pub fn new(show: impl Fn(String) + Send + Sync + 'static) -> Self {
        let show: Arc<Show> = Arc::new(show);
        let mut all = OF_RUNS.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|earlier| earlier.strong_count() > 0);
        all.push(Arc::downgrade(&show));
        Self { _show: show }
    }
}

/// Gives `show` the lines of the waits in `step`.
pub fn of_step<F: Future>(
    show: impl Fn(String) + Send + Sync + 'static,
    step: F,
) -> impl Future<Output = F::Output> {
    OF_STEP.scope(Box::new(show), Box::pin(step))
}

pub(super) fn show(line: String) {
    if OF_STEP.try_with(|show| show(line.clone())).is_ok() {
        return;
    }
    let of_run = OF_RUNS.lock().unwrap_or_else(PoisonError::into_inner).iter().rev().find_map(Weak::upgrade);
    if let Some(show) = of_run {
        show(line);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_line_goes_to_its_step_or_else_to_the_run() {
        let (send, lines) = std::sync::mpsc::channel();
        let to = |place: &'static str| {
            let send = send.clone();
            move |line| send.send(format!("{place} {line}")).unwrap()
        };
        let listener = Listener::new(to("run"));
        of_step(to("step"), async { show("1".to_owned()) }).await;
        drop(Listener::new(to("a shorter run")));
        show("2".to_owned());
        drop(listener);
        show("3".to_owned());
        assert_eq!(Vec::from_iter(lines.try_iter()), ["step 1", "run 2"]);
    }
}
