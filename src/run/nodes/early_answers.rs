//! Answers that a run has read before its plans need them, so that all questions share one round trip.

use std::any::{Any, TypeId};
use std::cell::RefCell;
use std::collections::BTreeMap;

/// The subject of an answer that is not about one stack.
pub(crate) const CLUSTER: &str = "";

/// One answer of each type for each subject. A plan takes its own out, or asks itself if there is none.
#[derive(Default)]
pub(crate) struct EarlyAnswers(RefCell<BTreeMap<Key, Box<dyn Any>>>);

type Key = (TypeId, String);

impl EarlyAnswers {
    pub(crate) fn put<T: Any>(&self, subject: &str, answer: T) {
        self.0.borrow_mut().insert(key::<T>(subject), Box::new(answer));
    }

    pub(crate) fn take<T: Any>(&self, subject: &str) -> Option<T> {
        let answer = self.0.borrow_mut().remove(&key::<T>(subject))?;
        answer.downcast().ok().map(|answer| *answer)
    }

    /// For an answer that several plans need.
    pub(crate) fn get<T: Any + Clone>(&self, subject: &str) -> Option<T> {
        self.0.borrow().get(&key::<T>(subject))?.downcast_ref().cloned()
    }

    /// Each change outdates all answers.
    pub(crate) fn forget(&self) {
        self.0.take();
    }
}

fn key<T: Any>(subject: &str) -> Key {
    (TypeId::of::<T>(), subject.to_owned())
}
