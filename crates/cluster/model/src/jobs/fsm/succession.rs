//! Continuing as new: one command ends a job and creates its successor.
//!
//! The successor is saved first, so a schedule or the key of a queue is never free in between. Every member writes the texts of
//! this module into its state, so they must never change.

use fleet_core::JobId;
use fleet_store::{Content, Error};

use super::release::let_go;
use super::transition::Transition;
use super::{chains, cleanup, namespace_index, submit, trees};
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::children;
use crate::jobs::command::{Submission, Succession};
use crate::jobs::record::chain::{Chain, ChainLink};
use crate::jobs::record::journal::standard_error;
use crate::jobs::record::{Ending, Job, JobSpec, JobState, Reason, StopCause};
use crate::jobs::tables::{CHAIN_LINKS, CONSUMED_EVENTS, PARENTS};
use crate::queues::batches;
use crate::queues::fsm::terms;
use crate::queues::record::Terms;
use crate::schedules::tables::SCHEDULED_TIMES;
use crate::{events, jobs, moves, queues, retries, schedules};

/// The successor's id derives from this path, which no task has.
const PATH: &str = "/~successor";
/// Most notes about deleted events that one command removes. No job adds more.
const FORGOTTEN_EVENTS_MAX: usize = 10_000;

/// Ends the job of `ending`, whose workflow has asked for a successor.
pub(crate) fn continue_as_new(
    scope: &mut Scope<'_, '_>,
    ending: &mut Transition,
    succession: &Succession,
) -> Result<(), Halt> {
    if ending.job.stop >= Some(StopCause::TimeOut) {
        return let_go(scope, ending);
    }
    let id = JobId::of_child(ending.id, PATH);
    if let Some(obstacle) = obstacle(scope, ending.id, id)? {
        let error = standard_error("Not continued", format!("the job cannot continue as new, because {obstacle}"))?;
        return retries::fsm::fail(scope, ending, &error, None);
    }

    let mut successor = create(scope, ending, id, &succession.input)?;
    link(scope, ending, id, succession)?;
    if let Some(requested) = jobs::cleanup(scope.transaction, ending.id)? {
        cleanup::begin(scope, &mut successor, requested.end, &requested.cause)?;
    } else if ending.job.stop == Some(StopCause::Pause) {
        successor.rest(JobState::Suspended, Some(Reason::PausedByOperator));
    }
    successor.save(scope)?;

    let output = format!(r#"{{"continuedAs":"{id}"}}"#);
    ending.leave(scope, &Ending::Output(Content::inline(output.into_bytes())))?;
    ending.end(scope, JobState::Completed, Some(Reason::Text(format!("continued as job {id}"))));
    Ok(())
}

/// Why `job` cannot have this `successor`.
fn obstacle(scope: &Scope<'_, '_>, job: JobId, successor: JobId) -> Result<Option<&'static str>, Halt> {
    Ok(if !moves::origins(scope.transaction, job)?.is_empty() {
        Some("it came from another site; submit it at the site that runs it")
    } else if batches::place_of(scope.transaction, job)?.is_some() {
        Some("it runs a row of a file; let it start a child job that continues")
    } else if submit::is_known(scope, successor)? || jobs::draft(scope.transaction, successor)?.is_some() {
        Some("another job has the id of its successor")
    } else {
        None
    })
}

/// Writes all that the successor `id` inherits, and returns its unsaved row.
fn create(scope: &mut Scope<'_, '_>, ending: &Transition, id: JobId, input: &Content) -> Result<Transition, Halt> {
    let spec = jobs::spec(scope.transaction, ending.id)?;
    let spec = spec.ok_or_else(|| Error::corrupt("jobs", format!("job {} has no specification", ending.id)))?;
    let spec = JobSpec { retry_of: None, ..spec };
    let submission =
        Submission { job: id, spec, priority: ending.job.priority, input: input.clone(), definition: None };
    submit::store_contents(scope, &submission, &submission.spec)?;
    let number = namespace_index::number_job(scope, id, &submission.spec)?;

    // With earlier assignments, it counts as started: it holds its key, stays at this site, and may clean up.
    let mut job = Job {
        attempt: ending.job.attempt,
        handled: ending.job.handled.clone(),
        ..Job::queued(number, submission.priority, scope.now)
    };
    if let Some(inherited) = queues::terms(scope.transaction, ending.id)? {
        terms::begin(scope, id, &mut job, &Terms { not_before: None, start_by: None, ..inherited })?;
    }
    if let Some(time) = schedules::time_of(scope.transaction, ending.id)? {
        scope.transaction.put(&SCHEDULED_TIMES, &id, &time)?;
    }
    if let Some(parent) = children::parent(scope.transaction, ending.id)? {
        scope.transaction.put(&PARENTS, &id, &parent)?;
    }
    trees::pass_on(scope, ending.id, id)?;
    chains::inherit_state(scope, ending.id, id)?;
    Ok(Transition::create(id, job))
}

/// Adds the successor `id` to the chain, and notes the events that it must not receive.
fn link(scope: &mut Scope<'_, '_>, ending: &Transition, id: JobId, succession: &Succession) -> Result<(), Error> {
    let (own, chain) = chains::load(scope, ending.id)?;
    let first_number = chain.first_number.or(succession.first_number).or(Some(ending.job.number));
    scope.transaction.put(&CHAIN_LINKS, &ending.id, &ChainLink { next: Some(id), ..own })?;
    chains::extend(scope, id, &ChainLink { previous: Some(ending.id), ..own }, &Chain { first_number, ..chain })?;

    let oldest = events::log(scope.transaction)?.first;
    chains::forget_events(scope, own.chain, oldest, FORGOTTEN_EVENTS_MAX)?;
    for place in succession.consumed().filter(|place| *place >= oldest) {
        scope.transaction.put(&CONSUMED_EVENTS, &(own.chain, place), &())?;
    }
    Ok(())
}
