//! Reads the site's events for one schedule, and proposes its jobs.
//!
//! The schedule's row has the read position. It stays before events that are not sufficient for a start yet, so a new
//! leader reads them again.

use std::sync::Arc;

use fleet_core::limits::CHILD_DEPTH_MAX;
use fleet_core::{Error, ErrorKind, JobId, Timestamp};
use fleet_journal::lifecycle::TaskMilestone;
use fleet_model::approvals::record::ApprovalStep;
use fleet_model::command::{Action, Outcome, Refusal};
use fleet_model::events::reach::Reach;
use fleet_model::events::record::{Envelope, EventOrigin, EventPlace, Milestone, OriginKind};
use fleet_model::jobs::children;
use fleet_model::schedules::command::ScheduleCommand;
use fleet_model::schedules::record::{Schedule, Timing};
use fleet_model::{events, jobs, queues, schedules, triggers};
use fleet_store::{Content, Payload, StateReader};
use fleet_workflow::cloud_event::CloudEvent;
use fleet_workflow::consumption::Consumption;
use fleet_workflow::machine::on_big_stack;
use tokio::sync::Notify;

use super::RETRY_AFTER;
use crate::execution::site_events::StoredPage;
use crate::ports::Group;

/// A proposal ends with the page of events, or with the job that exceeds this size, bytes.
const PROPOSAL_BYTES: u64 = 32 * 1024;
/// The position is stored after this many events without a job, so that a new leader need not read them all again.
const READ_MAX: u64 = 1_000;

/// The position of a reader.
struct Position {
    /// Id and last change of the schedule.
    version: (u128, Timestamp),
    consumption: Consumption,
    /// The committed position.
    committed: EventPlace,
    /// The last event after which no selected event waited for others.
    settled: u64,
    /// The last event that was read.
    read: u64,
}

/// The state of a reader after a page.
enum Progress {
    MayHaveMore,
    CaughtUp,
    /// The schedule is gone, or does not wait for events.
    AwaitsNoEvents,
}

/// The events of a page that a schedule may receive.
struct Receivable {
    /// The events with their places.
    events: Vec<(u64, CloudEvent)>,
    /// Whether the page has an event with the type of the schedule's trigger, but from another source.
    has_foreign: bool,
}

/// Starts the jobs of the schedule `name` until it no longer waits for events, and returns its name.
pub(super) async fn follow(group: Arc<dyn Group>, name: String, wake: Arc<Notify>) -> String {
    let mut position = None;
    loop {
        match advance(&*group, &name, &mut position).await {
            Ok(Progress::MayHaveMore) => {}
            Ok(Progress::CaughtUp) => wake.notified().await,
            Ok(Progress::AwaitsNoEvents) => return name,
            Err(error) => {
                let error = fleet_core::error::chain(&error);
                tracing::warn!(schedule = %name, %error, "cannot read events for a schedule");
                position = None;
                tokio::time::sleep(RETRY_AFTER).await;
            }
        }
    }
}

/// Starts the jobs for all events that the site has stored so far, or lets their starts wait. It may run beside [`follow`], because
/// only one proposal for a position is accepted.
pub(crate) async fn catch_up(group: &dyn Group, name: &str) -> Result<(), Error> {
    let last = events::log(&group.reader()?).map_err(failed)?.last;
    let mut position = None;
    while let Progress::MayHaveMore = advance(group, name, &mut position).await? {
        let stored = schedules::schedule(&group.reader()?, name).map_err(failed)?.map_or(last, |own| own.read.0);
        if position.as_ref().map_or(stored, |position| position.read) >= last {
            break;
        }
    }
    Ok(())
}

/// Reads a page of events, and starts the jobs for it.
async fn advance(group: &dyn Group, name: &str, position: &mut Option<Position>) -> Result<Progress, Error> {
    let schedule = schedules::schedule(&group.reader()?, name).map_err(failed)?;
    let gate = jobs::site(&group.reader()?).map_err(failed)?.gate;
    let Some(schedule) = schedule.filter(|schedule| !schedule.awaited_types(gate).is_empty()) else {
        return Ok(Progress::AwaitsNoEvents);
    };

    let version = (schedule.id, schedule.changed_at);
    let known = position.take().filter(|known| known.version == version && known.committed == schedule.read);
    let mut current = match known {
        Some(known) => known,
        None => open(&schedule).await?,
    };

    let page = StoredPage::read(&group.reader()?, current.consumption.types(), current.read).map_err(failed)?;
    let StoredPage { upto, has_more, .. } = page;
    let Receivable { events, has_foreign } = receivable(group, name, &schedule, page).await?;
    let (mut current, inputs, is_cut) = on_thread(move || {
        let (inputs, is_cut) = current.select(events, upto);
        (current, inputs, is_cut)
    })
    .await?;

    // A trigger starts no job while its schedule has unread events of its type.
    let blocks_trigger = has_foreign && current.settled > current.committed.0;
    if !inputs.is_empty() || blocks_trigger || current.settled - current.committed.0 >= READ_MAX {
        let mut jobs = Vec::with_capacity(inputs.len());
        for (place, input) in inputs {
            let content = group.put_content(Payload::from(input)).await?;
            jobs.push((EventPlace(place), content));
        }

        let is_committed = commit(group, name, &mut current, jobs).await?;
        if !is_committed {
            // `position` stays empty, so the next page begins at the stored position.
            return Ok(Progress::MayHaveMore);
        }
    }

    *position = Some(current);
    Ok(if has_more || is_cut { Progress::MayHaveMore } else { Progress::CaughtUp })
}

/// Loads the events of `page`, and keeps those that the schedule `name` may receive.
async fn receivable(group: &dyn Group, name: &str, schedule: &Schedule, page: StoredPage) -> Result<Receivable, Error> {
    let mut reach = Reach::of(&schedule.plan.spec);
    let trigger = triggers::trigger(&group.reader()?, name).map_err(failed)?;
    let own_type = trigger.filter(|trigger| trigger.schedule == Some(schedule.id)).map(|trigger| trigger.event_type);

    let mut events = Vec::with_capacity(page.events.len());
    let mut has_foreign = false;
    for (place, kept, noted_origin) in page.events {
        let envelope = read_event(group.read_content(kept.content).await?.as_slice())?;
        let Envelope { cloud_event: event, site, origin } = envelope;
        let origin = noted_origin.or(origin);
        let is_caused = match subject_of(&event) {
            Some(job) => has_caused(&group.reader()?, name, job)?,
            None => false,
        };

        if own_type.as_ref() == Some(&kept.type_name) {
            if site.is_none() && is_from_trigger(name, origin.as_ref(), &event, kept.key.is_some()) {
                events.push((place, event));
            } else {
                has_foreign = true;
            }
        } else if !is_caused && reach.receives(&group.reader()?, &kept.type_name, origin.as_ref()).map_err(failed)? {
            events.push((place, event));
        }
    }

    Ok(Receivable { events, has_foreign })
}

/// Proposes the jobs and the new position. Returns false if the schedule has changed; then it must be read again. While
/// the schedule has no room for their starts, the events stay unread.
async fn commit(
    group: &dyn Group,
    name: &str,
    current: &mut Position,
    jobs: Vec<(EventPlace, Content)>,
) -> Result<bool, Error> {
    let (id, from, upto) = (current.version.0, current.committed, EventPlace(current.settled));
    let command = ScheduleCommand::Events { name: name.to_owned(), id, from, upto, jobs };
    match group.propose(Action::Schedule(Box::new(command))).await? {
        Outcome::Refused(refusal @ (Refusal::QueueFull(_) | Refusal::BacklogFull(_))) => {
            Err(Error::new(refusal.kind(), "start jobs for events").with_source(refusal))
        }
        Outcome::Refused(_) => Ok(false),
        _ => {
            current.committed = upto;
            Ok(true)
        }
    }
}

async fn open(schedule: &Schedule) -> Result<Position, Error> {
    let Timing::On { strategy, .. } = &schedule.plan.timing else {
        return Err(Error::new(ErrorKind::Internal, "the schedule does not wait for events"));
    };
    let strategy = strategy.clone();
    let consumption = on_thread(move || Consumption::new(&strategy)).await?;
    Ok(Position {
        version: (schedule.id, schedule.changed_at),
        consumption: consumption.map_err(|mistake| Error::new(ErrorKind::InvalidInput, mistake))?,
        committed: schedule.read,
        settled: schedule.read.0,
        read: schedule.read.0,
    })
}

impl Position {
    /// Selects the events for jobs. `upto` is the end of the page. Returns the place of the last event and the input of
    /// each job, and whether the proposal is full before the end of the page.
    fn select(&mut self, events: Vec<(u64, CloudEvent)>, upto: u64) -> (Vec<(u64, Vec<u8>)>, bool) {
        let (mut inputs, mut bytes) = (Vec::new(), 0);
        for (place, event) in events {
            let input = self.consumption.offer(place, &event);
            self.read_to(place);
            if let Some(input) = input {
                let input = input.to_string().into_bytes();
                bytes += input.len() as u64;
                inputs.push((place, input));
                if bytes > PROPOSAL_BYTES {
                    return (inputs, true);
                }
            }
        }
        self.read_to(upto);
        (inputs, false)
    }

    fn read_to(&mut self, place: u64) {
        self.read = self.read.max(place);
        if !self.consumption.is_partial() {
            self.settled = self.read;
        }
    }
}

/// Whether the schedule `name` caused `job`, itself or through other schedules. The events about such a job do not start
/// the schedule again, because that would never end. A chain of too many jobs ends too.
fn has_caused(reader: &StateReader, name: &str, job: JobId) -> Result<bool, Error> {
    let mut next = Some(job);
    for _ in 0..CHILD_DEPTH_MAX {
        let Some(job) = next else { return Ok(false) };
        let terms = queues::terms(reader, job).map_err(failed)?;
        next = match terms.and_then(|terms| terms.schedule) {
            Some(by) if by.schedule == name => return Ok(true),
            Some(by) => event_at(reader, by.tick)?.and_then(|event| subject_of(&event)),
            None => children::parent(reader, job).map_err(failed)?.map(|parent| parent.job),
        };
    }
    Ok(true)
}

/// The event at `place`, if it is stored and short, as all lifecycle events are.
fn event_at(reader: &StateReader, place: u64) -> Result<Option<CloudEvent>, Error> {
    let found = events::after(reader, None, place.saturating_sub(1), 1).map_err(failed)?;
    let event = found.into_iter().find(|(at, _)| *at == place).map(|(_, event)| event.content);
    let Some(Content::Inline(json)) = event else { return Ok(None) };
    read_event(json.as_slice()).map(|envelope| Some(envelope.cloud_event))
}

fn read_event(json: &[u8]) -> Result<Envelope, Error> {
    serde_json::from_slice(json).map_err(|source| Error::new(ErrorKind::Internal, "read an event").with_source(source))
}

/// Whether the trigger `name` created `event`. An older leader noted no `origin`; its events have the source of the trigger,
/// and a key, which those of `emit` lack.
fn is_from_trigger(name: &str, origin: Option<&EventOrigin>, event: &CloudEvent, has_key: bool) -> bool {
    match origin {
        Some(origin) => origin.kind == OriginKind::Trigger && origin.name == name,
        None => has_key && event.source().strip_prefix("/triggers/") == Some(name),
    }
}

/// The job of an event that the fleet created: about a job, its tasks or its approvals.
fn subject_of(event: &CloudEvent) -> Option<JobId> {
    let type_name = event.type_name();
    let is_about_job = Milestone::of_type(type_name).is_some()
        || TaskMilestone::of_type(type_name).is_some()
        || ApprovalStep::of_type(type_name).is_some();
    if !is_about_job {
        return None;
    }
    event.subject().parse().ok()
}

/// Runs `work` on a thread with a large stack, because the expressions in a strategy may be nested.
async fn on_thread<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, Error> {
    let failed = |source: Box<dyn std::error::Error + Send + Sync>| {
        Error::new(ErrorKind::Internal, "select events").with_source(source)
    };
    let done = tokio::task::spawn_blocking(move || on_big_stack(work)).await;
    done.map_err(|error| failed(error.into()))?.map_err(|error| failed(error.into()))
}

fn failed(error: fleet_store::Error) -> Error {
    Error::new(error.kind(), "read events for a schedule").with_source(error)
}
