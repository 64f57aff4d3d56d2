//! How a workflow ends after a cancellation, and the words for the result of its cleanup.

use std::collections::BTreeSet;

use fleet_journal::cleanup::OUT_OF_TIME;

use crate::machine::command::Command;
use crate::machine::event::ErrorObject;
use crate::machine::{Machine, fault};

const TIMED_OUT: &str = "the workflow took longer than its timeout";

/// Why a workflow cleans up.
#[derive(Clone, Copy, Debug)]
pub(in crate::machine) enum Cause {
    /// Its driver has asked for that.
    Cancelled,
    /// Its own timeout has expired.
    TimedOut,
}

/// What the result of a cleanup must tell.
#[derive(Clone, Debug, Default)]
pub(in crate::machine) struct Findings {
    /// Whether a protected task has run.
    pub(in crate::machine) has_cleanup_step: bool,
    /// The interrupted tasks that have no result, and that no saga has undone.
    pub(in crate::machine) unfinished: BTreeSet<String>,
    /// The number of unprotected steps that code has requested after it had received the cancellation.
    pub(in crate::machine) refused_steps: usize,
    /// The first reason why the cleanup is incomplete.
    problem: Option<String>,
    is_out_of_time: bool,
}

impl Findings {
    /// The result of a cleanup whose workflow has ended with `error`, or with an output.
    fn words(&self, error: Option<&ErrorObject>) -> String {
        let failure = error.filter(|error| !error.is_cancellation());
        let problem =
            self.problem.clone().or_else(|| failure.map(|error| format!("the cleanup failed: {}", error.brief())));
        let mut parts: Vec<String> =
            self.is_out_of_time.then(|| OUT_OF_TIME.to_owned()).into_iter().chain(problem).collect();
        if parts.is_empty() {
            parts.push(String::from(if self.has_cleanup_step {
                "the cleanup finished"
            } else {
                "no cleanup step ran"
            }));
        }

        parts.extend(self.unfinished.first().map(|name| match self.unfinished.len() - 1 {
            0 => format!("`{name}` was interrupted, and may have had its effect"),
            more => format!("`{name}` and {more} more were interrupted, and may have had their effects"),
        }));
        parts.join("; ")
    }
}

impl Machine {
    /// Changes the findings, if the job cleans up.
    pub(in crate::machine) fn note_finding(&mut self, change: impl FnOnce(&mut Findings)) {
        if let Some(cancellation) = &mut self.state.cancellation {
            change(&mut cancellation.findings);
        }
    }

    pub(in crate::machine) fn note_cleanup_problem(&mut self, problem: String) {
        self.note_finding(|findings| {
            findings.problem.get_or_insert(problem);
        });
    }

    /// The timeout of the workflow or of its cleanup has expired.
    pub(in crate::machine) fn workflow_timed_out(&mut self) {
        if self.can_begin_cleanup() {
            self.begin_cleanup(Cause::TimedOut);
        } else if self.has_cleanup() {
            self.note_finding(|findings| findings.is_out_of_time = true);
            self.fail(fault::cancelled());
        } else {
            self.fail(ErrorObject { instance: Some("/".to_owned()), ..fault::timeout(TIMED_OUT) });
        }
    }

    /// The last command in place of `end`. A workflow that the cancellation has not reached completes as usual.
    pub(in crate::machine) fn end_after_cleanup(&self, end: Command) -> Command {
        let Some(cancellation) = &self.state.cancellation else { return end };
        let result = match &end {
            Command::Fail { error } => cancellation.findings.words(Some(error)),
            _ if cancellation.first_task.is_some() => cancellation.findings.words(None),
            _ => return end,
        };

        let error = match cancellation.cause {
            Cause::Cancelled => ErrorObject::cancellation(result),
            Cause::TimedOut => fault::timeout(format!("{TIMED_OUT}; {result}")),
        };
        Command::Fail { error: ErrorObject { instance: Some("/".to_owned()), ..error } }
    }
}
