//! Passes to the machine what a job waits for: events, requests, the results of child jobs, and timers.
//!
//! A job that resumes late takes them in the order of their times. Within a millisecond, events precede results.

use std::time::Duration;

use fleet_core::{Error, Timestamp};
use fleet_model::jobs::record::cleanup::FORCED;
use fleet_semantics::Semantics;
use fleet_workflow::machine::Listener;
use fleet_workflow::machine::event::{CHILD_CANCELLED, Event, Outcome};

use super::{Execution, ExitReason};
use crate::execution::beside::beside;
use crate::execution::children::ChildEnd;
use crate::execution::delivery;
use crate::execution::delivery::Reading;
use crate::execution::state::NextInput;

/// Retry interval for reading events.
const READ_RETRY: Duration = Duration::from_millis(200);
/// How long due timers are delayed while events cannot be read.
const TIMERS_WAIT_MAX: Duration = Duration::from_secs(5);

impl Execution<'_> {
    /// Timeout until the next check; `None` waits for an event.
    pub(super) fn wait(&self) -> Option<Duration> {
        let wait = self.state.next_check().map(|due| due.saturating_since(self.deps.clock.now()));
        if self.unreadable_since.is_some() {
            // Due timers already wait for the events.
            let later = wait.filter(|wait| !wait.is_zero());
            return Some(later.map_or(READ_RETRY, |wait| wait.min(READ_RETRY)));
        }
        if self.state.is_behind(*self.revision.borrow()) { Some(Duration::ZERO) } else { wait }
    }

    /// Processes the next events, results or timers. `false` if there are none.
    pub(super) async fn process_input(&mut self, revision: u64) -> Result<bool, ExitReason> {
        self.attention = self.state.is_waiting_for_site().then(|| self.deps.site_events.attend()).flatten();

        let now = self.deps.clock.now();
        let is_read = match self.state.next_input(now, revision) {
            NextInput::Events(listeners) => Some(self.read_events(&listeners, revision, now).await?),
            NextInput::Children => Some(self.read_children(revision, now, None).await?),
            NextInput::Timers(_) => None,
        };
        let due = match is_read {
            Some(true) => {
                self.unreadable_since = None;
                return Ok(true);
            }
            Some(false) => {
                let tried = self.deps.clock.boot_now();
                let since = *self.unreadable_since.get_or_insert(tried);
                let waits = tried.saturating_since(since) < TIMERS_WAIT_MAX;
                if waits { Vec::new() } else { self.state.due_timers(now) }
            }
            None => {
                self.unreadable_since = None;
                self.state.due_timers(now)
            }
        };
        if due.is_empty() {
            return Ok(false);
        }
        let events = due.into_iter().map(|path| Event::TimerFired { path, at_ms: now.0 }).collect();
        self.apply_events(events).await?;
        Ok(true)
    }

    /// The time after which input must wait for an overdue timer.
    fn input_deadline(&self, now: Timestamp) -> Option<Timestamp> {
        self.state.overdue_since(now).filter(|_| Semantics::of(self.interpreter).overdue_timers_first)
    }

    /// The time of the earliest unread result, if it could precede an event in `readings`.
    async fn first_result(&mut self, readings: &[Reading]) -> Result<Option<Timestamp>, Error> {
        if self.state.children().is_empty() || readings.iter().all(|reading| reading.page.events.is_empty()) {
            return Ok(None);
        }
        let reading = self.deps.site_events.first_end(self.held_job, self.state.children());
        beside(&mut self.effects, Box::pin(reading)).await
    }

    /// Processes a page of unread site events for all `listeners`, up to the first results among them. `false` if they
    /// cannot be read yet.
    async fn read_events(&mut self, listeners: &[Listener], revision: u64, now: Timestamp) -> Result<bool, ExitReason> {
        let first_number = self.machine.as_ref().and_then(|machine| machine.first_number());
        let mut readings = Vec::new();
        for listeners in delivery::sharing_pages(listeners) {
            let reading = self.deps.site_events.read(self.held_job, &listeners[0], first_number);
            match beside(&mut self.effects, Box::pin(reading)).await {
                Ok(Some(page)) => readings.push(Reading { listeners, page }),
                Ok(None) => return Ok(false),
                Err(error) => {
                    tracing::warn!(error = %fleet_core::error::chain(&error), "cannot read site events; retrying");
                    return Ok(false);
                }
            }
        }

        let due = self.input_deadline(now);
        let result_at = match self.first_result(&readings).await {
            Ok(first) => first.filter(|at| due.is_none_or(|due| *at <= due)),
            Err(error) => {
                let error = fleet_core::error::chain(&error);
                tracing::warn!(error, "cannot read the ends of child jobs; retrying");
                return Ok(false);
            }
        };
        let next_event =
            result_at.and_then(|at| readings.iter().filter_map(|reading| reading.page.time_after(at)).min());
        let late = result_at.or(due).and_then(|limit| delivery::first_late(&readings, limit));

        let node = self.deps.node;
        let delivered =
            self.run_machine(move |machine, progress| delivery::deliver(machine, node, &readings, late, now, progress));
        let current = delivered.await?.unwrap_or_default();
        for listener in listeners {
            self.state.set_partly_read(&listener.path);
        }

        // The listeners stay unread, and go on after the results.
        if next_event.is_some() {
            if current.is_empty() || self.state.unread(revision).is_none() {
                return Ok(true);
            }
            return Box::pin(self.read_children(revision, now, next_event)).await;
        }

        for path in current {
            self.state.has_read(&path, revision);
        }
        if late.is_some() {
            self.state.withhold_after(due);
        }
        Ok(true)
    }

    /// Processes the results of the child jobs that ended before `next_event`. `false` if they cannot be read yet.
    async fn read_children(
        &mut self,
        revision: u64,
        now: Timestamp,
        next_event: Option<Timestamp>,
    ) -> Result<bool, ExitReason> {
        let due = self.input_deadline(now);
        let deadlines = due.map(|due| self.state.result_deadlines(due)).unwrap_or_default();
        let reading = self.deps.site_events.results(self.held_job, self.state.children(), &deadlines, next_event);
        let mut ended = match beside(&mut self.effects, Box::pin(reading)).await {
            Ok(Some(ended)) => ended,
            Ok(None) => return Ok(false),
            Err(error) => {
                let error = fleet_core::error::chain(&error);
                tracing::warn!(error, "cannot read the result of a child job; retrying");
                return Ok(false);
            }
        };

        // The end of a hold frees timers and events that may precede the other results, so those are read again.
        if ended.results.iter().any(|(end, _)| self.state.has_stopped_child(&end.path)) {
            ended.results.retain(|(end, _)| self.state.has_stopped_child(&end.path));
        } else if !ended.has_more {
            self.state.set_children_read(revision);
        }
        if ended.has_late {
            self.state.withhold_after(due);
        }

        let at_ms = now.0;
        let mut events = Vec::new();
        for (ChildEnd { path, job, at, .. }, outcome) in ended.results {
            // An earlier result may stop this child.
            if !events.is_empty() && self.machine.as_ref().is_some_and(|machine| machine.child_has_cleanup(&path)) {
                self.apply_events(std::mem::take(&mut events)).await?;
            }

            events.push(if self.state.has_stopped_child(&path) {
                let warning = remaining_work(&job, &outcome);
                Event::ChildLeft { path, at_ms, job, warning }
            } else {
                Event::ChildEnded { path, at_ms, job, outcome, is_late: due.is_some_and(|due| at > due) }
            });
        }
        if !events.is_empty() {
            self.apply_events(events).await?;
        }
        Ok(true)
    }
}

/// The warning about a stopped `child` that may have left work behind. The workflow does not receive its `outcome`.
fn remaining_work(child: &str, outcome: &Outcome) -> Option<String> {
    let ending = match outcome {
        Outcome::Err(error) if error.detail.as_ref().is_some_and(|detail| detail.contains(FORCED)) => {
            "was cancelled by force, so its work may not be undone"
        }
        Outcome::Err(error) if error.title.as_deref() == Some(CHILD_CANCELLED) => return None,
        Outcome::Err(_) => "has failed, so its work may not be undone",
        Outcome::Ok(_) => "has completed, so its work is not undone",
    };
    Some(format!("the stopped child job {child} {ending}"))
}
