//! Reads site events for the jobs on this robot, from the state applied on this node, or on the leader if this node has
//! no copy.
//!
//! A job reads no events before its own assignment is applied here. From then on the state contains every event
//! committed before the assignment, so a job that was queued by an event finds it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use fleet_core::{Error, ErrorKind, JobId, Timestamp};
use fleet_journal::lifecycle::TaskMilestone;
use fleet_model::events::reach::Reach;
use fleet_model::events::record::{Envelope, EventOrigin, KeptEvent, Milestone};
use fleet_model::jobs::chains;
use fleet_model::jobs::record::{Job, JobSpec};
use fleet_model::{events, jobs};
use fleet_replication::Attention;
use fleet_store::{Content, StateReader};
use fleet_workflow::cloud_event::CloudEvent;
use fleet_workflow::machine::Listener;
use serde::de::DeserializeOwned;
use tokio::sync::watch;

use crate::decisions::session::HeldJob;
use crate::ports::Group;
use crate::watch::Watchers;

/// Most events of a page: at most 4 MiB.
const PAGE: usize = 64;

/// Reads site events.
#[derive(Clone, Default)]
pub(crate) struct SiteEvents {
    /// The site's group; without one there are no events.
    pub(crate) group: Option<Arc<dyn Group>>,
    pub(crate) watchers: Watchers,
}

/// A point in the common order of events and requests, whose positions are counted separately.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Arrival {
    /// The position of the latest event.
    event: u64,
    /// The position of a request after that event, or 0 for the event itself.
    request: u64,
}

impl Arrival {
    /// The last point before this one.
    pub(crate) fn previous(self) -> Self {
        match self.request.checked_sub(1) {
            Some(request) => Self { request, ..self },
            None => Self { event: self.event.saturating_sub(1), request: u64::MAX },
        }
    }
}

/// Events or requests in their order.
#[derive(Debug)]
pub(crate) struct Page {
    /// Each with its position.
    pub(crate) events: Vec<(u64, CloudEvent)>,
    /// The page covers all matching events up to this position.
    pub(crate) upto: u64,
    /// Whether more events may follow.
    pub(crate) has_more: bool,
    /// Whether matching events were skipped: those about the job itself or other teams, or those that its chain has read.
    pub(crate) has_skipped: bool,
    /// The position up to which the site has deleted events, if the listener should have read some of them.
    pub(crate) gap_until: Option<u64>,
    /// The listener's types that the site stores only on demand, if it has not asked for them yet.
    pub(crate) demanded: Vec<String>,
    /// For the position of each request, that of the latest event before it.
    after_events: BTreeMap<u64, u64>,
    /// For the position of each event or request, the site's time of its commit.
    times: BTreeMap<u64, Timestamp>,
    /// The page lacks nothing that has arrived up to this point.
    pub(crate) end: Arrival,
}

impl Page {
    /// Its first event or request that has arrived after `due`.
    pub(crate) fn first_after(&self, due: Timestamp) -> Option<Arrival> {
        self.times.iter().find(|(_, at)| **at > due).map(|(position, _)| self.arrival(*position))
    }

    /// The time of its first event or request after `time`.
    pub(crate) fn time_after(&self, time: Timestamp) -> Option<Timestamp> {
        self.times.values().copied().find(|at| *at > time)
    }

    /// When its event or request at `position` has arrived.
    pub(crate) fn arrival(&self, position: u64) -> Arrival {
        match self.after_events.get(&position) {
            Some(&event) => Arrival { event, request: position },
            None => Arrival { event: position, request: 0 },
        }
    }
}

/// Events as stored, in their order.
pub(crate) struct StoredPage {
    /// Each with its position, and its origin if the state has it.
    pub(crate) events: Vec<(u64, KeptEvent, Option<EventOrigin>)>,
    /// The page covers all matching events up to this position.
    pub(crate) upto: u64,
    /// Whether more events may follow.
    pub(crate) has_more: bool,
}

impl StoredPage {
    /// The first events after the position `after`; only those of `types` if given.
    pub(crate) fn read(
        reader: &StateReader,
        types: Option<&BTreeSet<String>>,
        after: u64,
    ) -> Result<Self, fleet_store::Error> {
        let last = events::log(reader)?.last;
        let events = events::after(reader, types, after, PAGE)?;
        let has_more = events.len() == PAGE;
        let upto = if has_more { events.last().map_or(last, |(position, _)| *position) } else { last };
        let with_origin = |(position, event)| Ok((position, event, events::origin(reader, position)?));
        let events = events.into_iter().map(with_origin).collect::<Result<_, fleet_store::Error>>()?;
        Ok(Self { events, upto, has_more })
    }
}

impl SiteEvents {
    /// Changes when there may be new events.
    pub(crate) fn revision(&self) -> watch::Receiver<u64> {
        self.watchers.revision()
    }

    /// Makes [`Self::revision`] change also on a node without a copy, as long as the result exists.
    pub(crate) fn attend(&self) -> Option<Attention> {
        self.group.as_ref()?.attend()
    }

    /// Lets `job` use the robot's own secrets while it is disconnected, as long as the result exists. `None` without a group.
    pub(crate) async fn hold_spec(&self, job: JobId) -> Result<Option<Arc<JobSpec>>, Error> {
        let Some(group) = &self.group else { return Ok(None) };
        let behind = || Error::new(ErrorKind::Unavailable, "this node has not received the job from the leader");
        group.hold_spec(job).await?.ok_or_else(behind).map(Some)
    }

    /// Runs `query` on a state that has the assignment of `held_job`, with the job's row. `None` if there is none yet.
    pub(crate) async fn read_assigned<T>(
        &self,
        held_job: HeldJob,
        query: impl Fn(&StateReader, &Job) -> Result<T, Error>,
    ) -> Result<Option<T>, Error> {
        let Some(group) = &self.group else { return Ok(None) };
        let state = group.whole_state()?;
        state.read(|state| assigned(state, held_job)?.map(|job| query(state, &job)).transpose()).await
    }

    /// The unread events for `listener`, a task of `held_job`. `None` if the assignment is not applied here yet.
    /// `first_number` is that of the first job, if `held_job` continues it.
    pub(crate) async fn read(
        &self,
        held_job: HeldJob,
        listener: &Listener,
        first_number: Option<u64>,
    ) -> Result<Option<Page>, Error> {
        if listener.takes_requests() {
            return Box::pin(self.read_requests(held_job, listener.read)).await;
        }

        let reading = self.read_assigned(held_job, |state, job| {
            Unread::read(state, held_job.job, listener, first_number.unwrap_or(job.number)).map_err(failed)
        });
        let Some((unread, group)) = reading.await?.zip(self.group.as_ref()) else { return Ok(None) };
        let Unread { stored, consumed, gap_until, demanded, mut reach } = unread;

        let mut events = Vec::with_capacity(stored.events.len());
        let mut times = BTreeMap::new();
        let mut has_skipped = false;
        for (position, event, noted) in stored.events {
            if consumed.binary_search(&position).is_ok() {
                has_skipped = true;
                continue;
            }
            let at = event.at;
            let Envelope { cloud_event: event, origin, .. } =
                read_json(&**group, event.content, "read a site event").await?;
            let is_received =
                reach.receives(&group.reader()?, event.type_name(), noted.or(origin).as_ref()).map_err(failed)?;
            if is_about(&event, held_job.job) || !is_received {
                has_skipped = true;
            } else {
                events.push((position, event));
                times.insert(position, at);
            }
        }

        Ok(Some(Page {
            events,
            upto: stored.upto,
            has_more: stored.has_more,
            has_skipped,
            gap_until,
            demanded,
            after_events: BTreeMap::new(),
            times,
            end: Arrival { event: stored.upto, request: u64::MAX },
        }))
    }

    /// The unread requests to `held_job` after the position `after`.
    async fn read_requests(&self, held_job: HeldJob, after: u64) -> Result<Option<Page>, Error> {
        let reading = self.read_assigned(held_job, |state, _| {
            let open = chains::open_requests(state, held_job.job, after, PAGE).map_err(failed)?;
            let mut after_events = BTreeMap::new();
            let mut times = BTreeMap::new();
            for (position, request) in &open {
                // A receipt is missing only while a node without a copy fetches it. Then this query runs again.
                let receipt = chains::receipt(state, held_job.job, request.id).map_err(failed)?;
                times.extend(receipt.as_ref().map(|receipt| (*position, receipt.at)));
                after_events.insert(*position, receipt.map_or(0, |receipt| receipt.after_event));
            }

            let event = events::log(state).map_err(failed)?.last;
            let request = chains::last_request(state).map_err(failed)?;
            Ok((open, after_events, times, Arrival { event, request }))
        });
        let Some(((open, after_events, times, latest), group)) = reading.await?.zip(self.group.as_ref()) else {
            return Ok(None);
        };

        let has_more = open.len() == PAGE;
        let last = after_events.last_key_value().filter(|_| has_more);
        let end = last.map_or(latest, |(&request, &event)| Arrival { event, request });

        let mut events = Vec::with_capacity(open.len());
        for (position, request) in open {
            events.push((position, read_json::<CloudEvent>(&**group, request.content, "read a request").await?));
        }
        Ok(Some(Page {
            events,
            upto: end.request,
            has_more,
            has_skipped: false,
            gap_until: None,
            demanded: Vec::new(),
            after_events,
            times,
            end,
        }))
    }
}

/// What the state has for a [`Page`].
struct Unread {
    stored: StoredPage,
    /// The places of its events that earlier jobs of the chain have read, sorted.
    consumed: Vec<u64>,
    gap_until: Option<u64>,
    demanded: Vec<String>,
    reach: Reach,
}

impl Unread {
    /// For `listener` of `job`, which sees no events from before the job with `number` was accepted.
    fn read(state: &StateReader, job: JobId, listener: &Listener, number: u64) -> Result<Self, fleet_store::Error> {
        let chain = chains::of(state, job)?;
        let number = chain.and_then(|(_, chain)| chain.first_number).unwrap_or(number);
        let from = match listener.read {
            0 => events::before_job(state, number)?,
            read => read,
        };
        let deleted = events::deleted(state, listener.types.as_ref())?;
        let missed = deleted.iter().filter(|event| event.place > listener.read && event.jobs >= number);
        let may_demand = listener.read == 0;

        let stored = StoredPage::read(state, listener.types.as_ref(), from)?;
        let consumed = match (chain, stored.events.first(), stored.events.last()) {
            (Some((link, _)), Some(first), Some(last)) => chains::consumed(state, link.chain, first.0, last.0)?,
            _ => Vec::new(),
        };
        Ok(Self {
            stored,
            consumed,
            gap_until: missed.map(|event| event.place).max(),
            demanded: listener
                .types
                .iter()
                .flatten()
                .filter(|name| may_demand && is_lifecycle(name))
                .cloned()
                .collect(),
            reach: jobs::spec(state, job)?.as_ref().map(Reach::of).unwrap_or_default(),
        })
    }
}

/// The row of `held_job`, if `state` has its assignment.
pub(super) fn assigned(state: &StateReader, held_job: HeldJob) -> Result<Option<Job>, Error> {
    let job = jobs::job(state, held_job.job).map_err(failed)?;
    Ok(job.filter(|job| job.assignment.is_some_and(|assignment| assignment.fence == held_job.fence)))
}

/// Whether the event is about `job` itself. A job only receives events about others; otherwise its own start could end
/// its wait.
fn is_about(event: &CloudEvent, job: JobId) -> bool {
    is_lifecycle(event.type_name()) && event.subject() == job.to_string()
}

fn is_lifecycle(type_name: &str) -> bool {
    Milestone::of_type(type_name).is_some() || TaskMilestone::of_type(type_name).is_some()
}

/// Reads the JSON in `content`; errors name `operation`.
pub(super) async fn read_json<T: DeserializeOwned>(
    group: &dyn Group,
    content: Content,
    operation: &'static str,
) -> Result<T, Error> {
    let bytes = match content {
        Content::Inline(payload) => payload,
        blob => group.read_content(blob).await?,
    };
    serde_json::from_slice(bytes.as_slice())
        .map_err(|source| Error::new(ErrorKind::Internal, operation).with_source(source))
}

fn failed(error: fleet_store::Error) -> Error {
    Error::new(error.kind(), "read site events").with_source(error)
}
