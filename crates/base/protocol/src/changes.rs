//! The jobs that a change of many jobs applies to. Pure.

use fleet_core::{Error, ErrorKind};

use crate::pb::v1;

/// The names of an action, and the states of the jobs that it can change.
#[derive(Clone, Copy, Debug)]
pub struct Rules {
    /// The action, such as `cancel`.
    pub verb: &'static str,
    /// Its result, such as `cancelled`.
    pub done: &'static str,
    /// The states if the caller names none.
    usual: &'static [&'static str],
    /// Further states that the caller can name.
    others: &'static [&'static str],
}

impl Rules {
    /// The rules for `action`.
    pub fn of(action: v1::JobsAction) -> Self {
        let rules = |verb, done, usual, others| Self { verb, done, usual, others };
        let failed: &[&str] = &["failed", "timed_out", "dead_lettered"];
        let (running, stopping): (&[&str], &[&str]) =
            (&["queued", "assigned", "running", "waiting"], &["awaiting_approval", "stopping"]);
        match action {
            v1::JobsAction::Cancel => rules(
                "cancel",
                "cancelled",
                &["queued", "assigned", "running", "waiting", "suspended", "transferring"],
                stopping,
            ),
            v1::JobsAction::ForceCancel => rules(
                "cancel",
                "cancelled",
                &["queued", "assigned", "running", "waiting", "suspended", "transferring", "stopping"],
                &["awaiting_approval"],
            ),
            v1::JobsAction::Pause => rules("pause", "paused", running, &["awaiting_approval"]),
            v1::JobsAction::Resume => rules("resume", "resumed", &["suspended"], &[]),
            v1::JobsAction::Retry => rules("retry", "retried", failed, &["cancelled", "completed"]),
            v1::JobsAction::Resolve => rules("resolve", "resolved", &["dead_lettered"], failed),
            v1::JobsAction::Discard | v1::JobsAction::DiscardAndFree => {
                rules("discard", "discarded", &["dead_lettered"], failed)
            }
            v1::JobsAction::Count | v1::JobsAction::Unspecified => rules("count", "counted", &[], &[]),
        }
    }

    /// `filter` with the states of jobs that can change.
    ///
    /// # Errors
    /// `InvalidInput` if it names other states.
    pub fn narrow(&self, mut filter: v1::JobFilter) -> Result<v1::JobFilter, Error> {
        // Any jobs can be counted.
        let can_change = |state: &String| {
            self.usual.is_empty() || self.usual.contains(&state.as_str()) || self.others.contains(&state.as_str())
        };
        if let Some(state) = filter.states.iter().find(|state| !can_change(state)) {
            let message = format!("cannot {} jobs that are {}", self.verb, state.replace('_', " "));
            return Err(Error::new(ErrorKind::InvalidInput, message));
        }
        if filter.states.is_empty() {
            filter.states = self.usual.iter().map(|state| (*state).to_owned()).collect();
        }
        // A job is retried or resolved once.
        filter.unresolved |= matches!(self.verb, "retry" | "resolve" | "discard");
        Ok(filter)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_jobs_that_can_change_are_selected() {
        let states = |action, states: &[&str]| {
            let states = states.iter().map(|state| (*state).to_owned()).collect();
            Rules::of(action).narrow(v1::JobFilter { states, ..v1::JobFilter::default() })
        };
        let all = states(v1::JobsAction::Cancel, &[]).unwrap();
        assert!(all.states.contains(&"waiting".to_owned()) && !all.states.contains(&"completed".to_owned()));
        assert!(!all.unresolved);
        let retried = states(v1::JobsAction::Retry, &["completed"]).unwrap();
        assert_eq!((retried.states.as_slice(), retried.unresolved), (["completed".to_owned()].as_slice(), true));
        assert_eq!(states(v1::JobsAction::Count, &["failed", "running"]).unwrap().states, ["failed", "running"]);
        let error = states(v1::JobsAction::Cancel, &["queued", "timed_out"]).unwrap_err();
        assert_eq!(error.message, "cannot cancel jobs that are timed out");
    }
}
