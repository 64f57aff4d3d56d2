//! Continues an ended job without repeating its finished work. Pure.
//!
//! # The problem
//!
//! A job has charged a card, and then failed to ship the parcel. The operator retries it, perhaps with a corrected
//! workflow or input. The new job must not charge the card again. But it cannot resume at a position in the old
//! workflow, because tasks may have been inserted, moved or changed.
//!
//! So the new job runs its workflow from the start. Before a request leaves the interpreter, it looks for an equal
//! request of the ended job, and takes that result instead. Where Fleet cannot tell whether old work still counts, it
//! asks the operator and does not guess.
//!
//! # Terms
//!
//! - A *request* is anything for which a task waits: a call, a child job, an approval, an event or a timer. Requests
//!   are *equal* if they have the same kind and content. The job's id, deadlines and sessions are not compared.
//! - A *step* is a request of the ended job with its *fate*, which says how the request ended. A task in a loop has one
//!   step for each item.
//! - A step *matters* if repeating it could do harm. Timers, log lines, resources that were read and certain failures
//!   do not matter.
//! - A request *claims* the step that it matches. No other request can then use that step.
//! - A *question* names steps that matter, and that the new job cannot simply use. The operator answers with a
//!   [`Choice`]: `keep` counts the work as done, and `again` lets it run.
//!
//! | fate | the old request | an equal new request |
//! |---|---|---|
//! | `Ended` | has a result, or an error that the job has handled | gets that result, and is not sent |
//! | `Failed` | has certainly failed, for example with the status 404 | is sent with a new idempotency key |
//! | `Unsent` | has not reached its server | is sent with the old key |
//! | `Unknown` | may have had its effect | is sent with the old key |
//! | `Child` | has started a child job that did not complete | continues that child job |
//!
//! A call is `Unknown` if it got no response, or the status 502 or 504. So is a call that was still running when the
//! job ended. Its key survives further retries, even if these cannot connect. Up to interpreter version 10, any other
//! status, such as 500, is a certain failure. From version 11 on, every status from 500 is unknown, and a call that
//! only reads, such as GET, may change without a question. A workflow that is not pinned to a version gets the oldest
//! one that knows its features.
//!
//! # A worked case
//!
//! A workflow has the tasks `pay` and `ship`. `pay` has charged 100, and `ship` has got the status 504. So `pay` is
//! `Ended`, and `ship` is `Unknown`.
//!
//! | the operator retries with | question | the new job |
//! |---|---|---|
//! | no change | none | keeps `pay`, and sends `ship` with its old key |
//! | a new task `check` before `pay` | none | runs `check`, keeps `pay`, and sends `ship` with its old key |
//! | the amount 120 | `pay` | with `keep`, charges nothing; with `again`, charges 120; then it sends `ship` |
//! | another address for `ship` | `ship:unknown` | with `keep`, completes `ship` with `null`; with `again`, sends it with a new key |
//!
//! If `ship` had got 404, the last row would have no question, because a certain failure does not matter.
//!
//! # The three phases
//!
//! 1. [`History::read`] replays the journal of the ended job, and lists the steps of its latest attempt.
//! 2. [`History::plan`] runs the new workflow with these steps until it needs a real effect. The [`Preview`] of this
//!    *trial* lists the results that are `kept` so far, those that are `kept_later`, the tasks that run first, and the
//!    questions. The results that the trial has used begin the new journal. The *unused steps* are stored in
//!    `Event::Kept` records.
//! 3. The running job takes further results from the unused steps. If one of its requests needs a choice, the job fails
//!    with "Choice needed" before it sends the request. No `try` catches that error. The operator continues this job in
//!    turn, and its unused steps pass on.
//!
//! # Which step a request takes
//!
//! A request takes a step by itself if the task name, the content and the loop items are equal, wherever the task is
//! now. An item may also be *corrected*: it is new, but has the same index in a loop of the same length. An item that
//! the ended job also had, even one that it did not reach, never takes the step of another item.
//!
//! Other matches need the choice `keep`: a changed request of the same task, an equal request for a new item at another
//! index, and an equal request of a renamed task. `keep` with the id `OLD=NEW` covers a task that was both renamed and
//! changed. A changed approval is always asked again. For the question `TASK`, `again` only lets *changed* requests
//! run: an equal request for the same item still gets its result.
//!
//! Sometimes `keep` cannot tell which request a result belongs to: data has moved between items, items were corrected
//! and their number has changed, or a new task has the name of an old one. Then the question returns, and only `again`
//! answers it. If the operator has removed some of several equal items, the remaining one may be the unfinished one, so
//! it needs a choice too.
//!
//! Results are applied in the order of the old journal. So the same branch of a fork wins, and the same timeout fires.
//! `$workflow.id` stays that of the first job, and `now` repeats its old values, so requests that contain them stay
//! equal. Timeouts that are still running, and that of the workflow, start anew. If the ended job's time is more than a
//! minute ahead of the site's, the new job's time goes back to the site's.
//!
//! # What runs again
//!
//! - The call whose error has ended the job.
//! - A call whose error was caught, if the job then failed without a further step that matters. After such a step, for
//!   example a refund, the error is kept. The new job would then fail at once, which [`Plan::error`] reports, as it
//!   does for a failing expression. [`Preview::last_task`] names the last task with an error, or else with a result.
//! - After [`History::repeat_from`], the latest run of the selected task and all later steps. In a loop, that is the
//!   latest iteration. Other branches of a fork keep their results.
//! - The steps that a saga has undone, with new keys.
//!
//! # Questions
//!
//! | id | is asked if | `keep` | `again` |
//! |---|---|---|---|
//! | `TASK` | the new job does not make the request of a finished step, for example for a removed item | a changed request gets the old result | a changed request is sent |
//! | `TASK:unknown` | an `Unknown` request has changed or is gone, or its task has `onLost: fail` and its start was recorded | the result is `null` | the call is sent, with the old key if it is equal |
//! | `APPROVAL` | the input or the workflow has changed since it was granted | an equal approval stays granted | the approvers are asked again |
//! | `TASK:index` | the input has changed, and a loop over 0, 1, 2 and so on may now mean other items; the task has made only one request, or equal ones, so they cannot show that | each result stays at its index | all requests of the task are sent |
//! | `TASK:undone` | the retry repeats or avoids an error that further effects have followed | the earlier results stay | all steps run again |
//! | `SERVER:session` | a tool session was open, and the new job may call its server | the next call starts a new session | the session's calls run again, and other steps stay |
//!
//! The id `*` answers all plain `TASK` questions, but it never keeps an approval. `keep` for `TASK:unknown` is ignored
//! unless that question is asked. [`Subject`] lists the further questions about code and sagas.
//!
//! # Invariants
//!
//! - A request that could do harm never leaves the interpreter while its task has an unclaimed step that matters and
//!   has no choice.
//! - A call that may have had its effect gets a new key only by the operator's choice, or after a saga has undone it.
//! - Journals store steps and their digests, so later releases must find the same step for the same request.

mod answers;
mod doubts;
mod error;
mod history;
mod numbered;
mod passed_on;
mod plan;
mod preview;
mod request;
mod reuse;
mod undone;
mod unused_steps;

use std::collections::BTreeMap;

pub(super) use fleet_journal::kept::Rule;
use fleet_journal::kept::{Fate, SessionUse};

use super::command::EffectPath;
use super::path::LANE;

pub use fleet_journal::kept::{Choice, EffectKey, Inherited, KeptStep};

pub use self::error::RepeatError;
pub use self::history::History;
pub use self::plan::{Plan, UnfinishedChild};
pub use self::preview::{Preview, Question, Subject};
pub(super) use self::request::item_digest;
pub(super) use self::unused_steps::UnusedSteps;

/// Replaces the version in the record of a kept child job, so that later child jobs are not bound to that version.
/// Journals store this text, so it never changes.
pub(super) const EARLIER_VERSION: &str = "earlier";

/// Choices by the id of their question. The id `*` stands for all finished steps, and `OLD=NEW` for a renamed task.
pub type Choices = BTreeMap<String, Choice>;

/// Whether two effect paths are in different branches of the same run of a fork, or iterations of a parallel loop.
fn are_concurrent(one: &EffectPath, other: &EffectPath) -> bool {
    let mut shared = ["", ""];
    for (segment, other_segment) in one.0.split('/').zip(other.0.split('/')) {
        if segment != other_segment {
            let are_branches = shared == ["fork", "branches"];
            let are_iterations = segment.ends_with(LANE) && other_segment.ends_with(LANE);
            return are_branches || are_iterations;
        }
        shared = [shared[1], segment];
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_branches_and_parallel_iterations_are_concurrent() {
        let concurrent = |one: &str, other: &str| are_concurrent(&EffectPath(one.into()), &EffectPath(other.into()));
        assert!(concurrent("/do/0/f/fork/branches/0/a", "/do/0/f/fork/branches/1/b/do/0/c"));
        assert!(!concurrent("/do/0/f/fork/branches/0/a/do/0/x", "/do/0/f/fork/branches/0/a/do/1/y"));
        assert!(!concurrent("/do/0/l/0/do/0/f/fork/branches/0/a", "/do/0/l/1/do/0/f/fork/branches/1/b"));
        assert!(!concurrent("/do/0/f/fork/branches/0/a", "/do/0/f/timeout"));
        assert!(concurrent("/do/0/l/0~lane/do/1/pay", "/do/0/l/1~lane/do/0/fetch"));
        assert!(!concurrent("/do/0/l/0~lane/do/1/pay", "/do/0/l/0~lane/do/0/fetch"));
    }
}
