//! Commands about queues, and the acceptance of jobs with terms.
//!
//! Invariants: every unfinished job with terms is in an existing queue, and every schedule names one. A reference
//! belongs to at most one job of a queue and namespace, until that job is deleted or an operator frees it. Ended jobs keep
//! the name of their queue, also after its deletion. A queue accepts the namespaces of all its schedules.

pub(crate) mod batches;
pub(crate) mod leases;
pub(crate) mod terms;

use std::mem::discriminant;

use fleet_core::JobId;
use fleet_core::limits::{QUEUES_MAX, SCHEDULES_MAX};

use crate::command::{ManagedObject, Outcome, Refusal};
use crate::fsm::Event;
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::command::Submission;
use crate::jobs::fsm::cleanup;
use crate::jobs::fsm::submit::{check_room, create, is_known, submit};
use crate::jobs::fsm::transition::Transition;
use crate::jobs::record::JobState;
use crate::queues::command::QueueCommand;
use crate::queues::fsm::terms::free_reference;
use crate::queues::record::{
    DEFAULT_QUEUE, NoRetryStatuses, Queue, QueueNamespaces, QueueRules, Resolution, ResolutionKind, Terms,
};
use crate::queues::tables::{KEY_HOLDING_QUEUES, NO_RETRY_STATUSES, QUEUE_NAMESPACES, QUEUES, RESOLUTIONS, TERMS};
use crate::retries::fsm::continuation;
use crate::schedules::record::{SCHEDULES_QUEUE, SchedulePlan};
use crate::{jobs, queues, retries, schedules, since};

/// Applies a command about queues and their jobs.
pub(crate) fn apply(scope: &mut Scope<'_, '_>, command: &QueueCommand) -> Result<Outcome, Halt> {
    match command {
        QueueCommand::Put { name, rules, is_new } => put(scope, name, rules, *is_new),
        QueueCommand::Pause { name, is_paused } => pause(scope, name, *is_paused),
        QueueCommand::Delete { name } => delete(scope, name),
        QueueCommand::Submit { submission, terms, kept_records } => accept(scope, submission, terms, *kept_records),
        QueueCommand::Resolve { job, resolution } => resolve(scope, *job, resolution),
        QueueCommand::ResolveAndFree { job, resolution } => resolve_and_free(scope, *job, resolution),
        QueueCommand::SetKeys(keys) => set_keys(scope, keys),
        QueueCommand::PutLimited { name, rules, is_new, namespaces, holds_keys } => {
            put_limited(scope, name, rules, *is_new, namespaces, *holds_keys)
        }
        QueueCommand::PutWithStatuses { name, rules, is_new, namespaces, holds_keys, statuses } => {
            if *is_new
                && known(scope, name)?.is_some()
                && queues::no_retry_statuses(scope.transaction, name)? != *statuses
            {
                return Err(ManagedObject::Queue.exists(name).into());
            }
            put_limited(scope, name, rules, *is_new, namespaces, *holds_keys)?;
            set_statuses(scope, name, statuses)
        }
        QueueCommand::EndAttempts { job, attempt } => retries::fsm::end_attempts(scope, *job, *attempt),
        QueueCommand::ForceCancel { job } => cleanup::force(scope, *job),
        QueueCommand::OpenBatch { id, file, rows } => batches::open(scope, *id, file, rows),
        QueueCommand::SubmitRow { submission, terms, place, cells } => {
            batches::submit(scope, submission, terms, *place, cells.as_ref())
        }
        QueueCommand::LeaveOutRow { place, row } => batches::leave_out(scope, *place, row),
    }
}

/// The queue `name`. The default queue exists without a row.
fn known(scope: &Scope<'_, '_>, name: &str) -> Result<Option<Queue>, Halt> {
    let row = queues::queue(scope.transaction, name)?;
    Ok(row.or_else(|| (name == DEFAULT_QUEUE).then(|| Queue { created_at: scope.now, ..Queue::default() })))
}

fn write(scope: &mut Scope<'_, '_>, name: &str, queue: &Queue) -> Result<Outcome, Halt> {
    scope.transaction.put(&QUEUES, &name.to_owned(), queue)?;
    scope.emit(Event::QueueChanged { name: name.to_owned() });
    Ok(Outcome::Done)
}

/// Creates a queue or replaces its rules. The same rules again change nothing.
fn put(scope: &mut Scope<'_, '_>, name: &str, rules: &QueueRules, is_new: bool) -> Result<Outcome, Halt> {
    let queue = match known(scope, name)? {
        Some(queue) if queue.rules == *rules => return Ok(Outcome::Unchanged),
        Some(_) if is_new => return Err(ManagedObject::Queue.exists(name).into()),
        Some(queue) => queue,
        None if queues::all(scope.transaction)?.len() as u64 >= QUEUES_MAX => {
            return Err(Refusal::TooManyObjects { object: ManagedObject::Queue, max: QUEUES_MAX }.into());
        }
        None => Queue { created_at: scope.now, ..Queue::default() },
    };
    write(scope, name, &Queue { rules: rules.clone(), changed_at: scope.now, ..queue })
}

/// Like [`put`], and replaces the namespaces of the queue and whether it holds keys. Jobs that it has already accepted stay.
fn put_limited(
    scope: &mut Scope<'_, '_>,
    name: &str,
    rules: &QueueRules,
    is_new: bool,
    namespaces: &[String],
    holds_keys: bool,
) -> Result<Outcome, Halt> {
    if queues::namespaces(scope.transaction, name)? == namespaces
        && queues::holds_keys(scope.transaction, name)? == holds_keys
    {
        return put(scope, name, rules, is_new);
    }
    if is_new && known(scope, name)?.is_some() {
        return Err(ManagedObject::Queue.exists(name).into());
    }
    let max = usize::try_from(SCHEDULES_MAX).unwrap_or(usize::MAX);
    let is_shut_out = |plan: &SchedulePlan| plan.queue == name && !accepts(namespaces, &plan.spec.workflow.namespace);
    let all = schedules::list(scope.transaction, None, max)?;
    if let Some((schedule, _)) = all.into_iter().find(|(_, schedule)| is_shut_out(&schedule.plan)) {
        return Err(Refusal::ScheduleShutOut { queue: name.to_owned(), schedule }.into());
    }
    put(scope, name, rules, is_new)?;
    match namespaces {
        [] => drop(scope.transaction.remove(&QUEUE_NAMESPACES, &name.to_owned())?),
        _ => scope.transaction.put(&QUEUE_NAMESPACES, &name.to_owned(), &QueueNamespaces(namespaces.to_vec()))?,
    }
    match holds_keys {
        true => scope.transaction.put(&KEY_HOLDING_QUEUES, &name.to_owned(), &())?,
        false => drop(scope.transaction.remove(&KEY_HOLDING_QUEUES, &name.to_owned())?),
    }
    let queue = known(scope, name)?.unwrap_or_default();
    write(scope, name, &Queue { changed_at: scope.now, ..queue })
}

/// Replaces the statuses that the queue `name` does not retry.
fn set_statuses(scope: &mut Scope<'_, '_>, name: &str, statuses: &[u32]) -> Result<Outcome, Halt> {
    match statuses {
        [] => drop(scope.transaction.remove(&NO_RETRY_STATUSES, &name.to_owned())?),
        _ => scope.transaction.put(&NO_RETRY_STATUSES, &name.to_owned(), &NoRetryStatuses(statuses.to_vec()))?,
    }
    let queue = known(scope, name)?.unwrap_or_default();
    write(scope, name, &Queue { changed_at: scope.now, ..queue })
}

fn accepts(namespaces: &[String], namespace: &str) -> bool {
    namespaces.is_empty() || namespaces.iter().any(|one| one == namespace)
}

/// Refuses jobs of `namespace` if `queue` is limited to other ones.
pub(crate) fn check_namespace(scope: &Scope<'_, '_>, queue: &str, namespace: &str) -> Result<(), Halt> {
    match accepts(&queues::namespaces(scope.transaction, queue)?, namespace) {
        true => Ok(()),
        false => Err(Refusal::QueueLimited { queue: queue.to_owned(), namespace: namespace.to_owned() }.into()),
    }
}

fn pause(scope: &mut Scope<'_, '_>, name: &str, is_paused: bool) -> Result<Outcome, Halt> {
    let queue = known(scope, name)?.ok_or_else(|| ManagedObject::Queue.unknown(name))?;
    if queue.is_paused == is_paused {
        return Ok(Outcome::Unchanged);
    }
    write(scope, name, &Queue { is_paused, ..queue })
}

/// Deletes a queue. The default queue only loses its rules, and is no longer paused.
fn delete(scope: &mut Scope<'_, '_>, name: &str) -> Result<Outcome, Halt> {
    known(scope, name)?.ok_or_else(|| ManagedObject::Queue.unknown(name))?;
    if name != DEFAULT_QUEUE {
        let counters = queues::counters(scope.transaction, name)?;
        let unfinished = JobState::ALL.into_iter().filter(|state| !state.is_ended());
        let jobs: u64 = unfinished.map(|state| counters.jobs[usize::from(state.number())]).sum();
        if jobs > 0 {
            return Err(Refusal::QueueInUse { name: name.to_owned(), jobs }.into());
        }
    }
    if ![DEFAULT_QUEUE, SCHEDULES_QUEUE].contains(&name) {
        check_no_schedule(scope, name)?;
    }
    scope.transaction.remove(&QUEUE_NAMESPACES, &name.to_owned())?;
    scope.transaction.remove(&KEY_HOLDING_QUEUES, &name.to_owned())?;
    scope.transaction.remove(&NO_RETRY_STATUSES, &name.to_owned())?;
    // Schedules that name no queue need theirs. So it only loses the changes of operators, like the default queue.
    if name == SCHEDULES_QUEUE && !schedules::list(scope.transaction, None, 1)?.is_empty() {
        let (rules, created_at) = (schedules::fsm::first_queue_rules(), scope.now);
        return write(scope, name, &Queue { rules, is_paused: false, created_at, changed_at: created_at });
    }
    if !scope.transaction.remove(&QUEUES, &name.to_owned())? {
        return Ok(Outcome::Unchanged);
    }
    scope.emit(Event::QueueChanged { name: name.to_owned() });
    Ok(Outcome::Done)
}

/// Refuses to delete the queue of a schedule: no later tick or event could start a job.
fn check_no_schedule(scope: &Scope<'_, '_>, name: &str) -> Result<(), Halt> {
    let max = usize::try_from(SCHEDULES_MAX).unwrap_or(usize::MAX);
    let all = schedules::list(scope.transaction, None, max)?;
    match all.into_iter().find(|(_, schedule)| schedule.plan.queue == name) {
        Some((schedule, _)) => Err(Refusal::QueueOfSchedule { name: name.to_owned(), schedule }.into()),
        None => Ok(()),
    }
}

/// Accepts a job with `terms`. With `kept_records`, it continues the ended job that it retries. A repeat has the same
/// outcome.
pub(crate) fn accept(
    scope: &mut Scope<'_, '_>,
    submission: &Submission,
    terms: &Terms,
    kept_records: Option<u32>,
) -> Result<Outcome, Halt> {
    if is_known(scope, submission.job)? {
        // Times may be relative to the submission, so a repeat may have other ones.
        let known = queues::terms(scope.transaction, submission.job)?.unwrap_or_default();
        return match (&known.queue, &known.reference) == (&terms.queue, &terms.reference) {
            true => submit(scope, submission),
            false => Err(Refusal::JobConflict(submission.job).into()),
        };
    }
    known(scope, &terms.queue)?.ok_or_else(|| ManagedObject::Queue.unknown(&terms.queue))?;
    check_namespace(scope, &terms.queue, &submission.spec.workflow.namespace)?;
    check_reference(scope, submission, terms)?;
    if let Some(length) = kept_records {
        continuation::check(scope, submission, length)?;
    }
    check_room(scope, submission)?;
    let submitted = create(scope, submission, Some(terms))?;
    schedules::fsm::inherit_time(scope, submission)?;
    batches::inherit_row(scope, submission)?;
    if let Some(length) = kept_records {
        continuation::copy_records(scope, submission, length)?;
    }
    Ok(submitted)
}

fn set_keys(scope: &mut Scope<'_, '_>, keys: &[(JobId, String)]) -> Result<Outcome, Halt> {
    for (job, key) in keys {
        let is_new = jobs::job(scope.transaction, *job)?.is_some_and(|row| row.attempt == 0);
        if let Some(terms) = queues::terms(scope.transaction, *job)?.filter(|terms| is_new && terms.key.is_none()) {
            scope.transaction.put(&TERMS, job, &Terms { key: Some(key.clone()), ..terms })?;
        }
    }
    Ok(Outcome::Done)
}

/// Refuses a reference that another job has. A retry takes over the reference of the ended job.
fn check_reference(scope: &Scope<'_, '_>, submission: &Submission, terms: &Terms) -> Result<(), Halt> {
    let Some(reference) = &terms.reference else { return Ok(()) };
    let holder = match scope.site.gate >= since::DRAFTS {
        true => queues::holder(scope.transaction, &terms.queue, &submission.spec.workflow.namespace, reference)?,
        false => queues::by_reference(scope.transaction, &terms.queue, reference)?,
    };
    let Some(job) = holder else { return Ok(()) };
    let has_ended = jobs::job(scope.transaction, job)?.is_none_or(|job| job.state.is_ended());
    if has_ended && submission.spec.retry_of == Some(job) {
        return Ok(());
    }
    Err(Refusal::ReferenceTaken { queue: terms.queue.clone(), reference: reference.clone(), job }.into())
}

/// Records a decision about a job that ended with an error. Only one is possible.
fn resolve(scope: &mut Scope<'_, '_>, job: JobId, resolution: &Resolution) -> Result<Outcome, Halt> {
    let state = Transition::load(scope, job)?.job.state;
    // An import brings the link from a cancelled job to its retry.
    let is_link = scope.site.gate >= since::CLEANUPS && matches!(resolution.kind, ResolutionKind::Retried(_));
    let has_failed = matches!(state, JobState::DeadLettered | JobState::Failed | JobState::TimedOut);
    if !(has_failed || is_link && state == JobState::Cancelled) {
        return Err(Refusal::WrongState { job, state, wanted: JobState::DeadLettered }.into());
    }
    match queues::resolution(scope.transaction, job)? {
        Some(known) if discriminant(&known.kind) == discriminant(&resolution.kind) => Ok(Outcome::Unchanged),
        Some(_) => Err(Refusal::JobResolved(job).into()),
        None => {
            scope.transaction.put(&RESOLUTIONS, &job, resolution)?;
            batches::job_changed(scope, job)?;
            if let Some(timeline) = scope.timeline.as_mut().filter(|_| state == JobState::DeadLettered) {
                timeline.decided_dead_letters += 1;
            }
            if resolution.kind != ResolutionKind::Discarded {
                retries::fsm::stop_attempts_above(scope, job)?;
            }
            Ok(Outcome::Done)
        }
    }
}

/// Records a decision and frees the reference of the job, also if the same decision was made before.
pub(crate) fn resolve_and_free(
    scope: &mut Scope<'_, '_>,
    job: JobId,
    resolution: &Resolution,
) -> Result<Outcome, Halt> {
    let resolved = resolve(scope, job, resolution)?;
    let is_freed = match queues::terms(scope.transaction, job)? {
        Some(Terms { queue, reference: Some(reference), .. }) => free_reference(scope, job, &queue, &reference)?,
        _ => false,
    };
    Ok(if is_freed { Outcome::Done } else { resolved })
}
