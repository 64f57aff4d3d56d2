//! Reads site events for the jobs on this robot, from the state applied on this node.
//!
//! A job reads no events before its own assignment is applied here. From then on the state contains every event
//! committed before the assignment, so a job that was queued by an event finds it.

use std::collections::BTreeSet;
use std::sync::Arc;

use fleet_core::{Error, ErrorKind, JobId};
use fleet_replication::command::TIME_VERSION;
use fleet_store::StateReader;
use fleet_store::record::{Content, Envelope, EventOrigin, KeptEvent, Milestone, TaskMilestone};
use fleet_store::state::{events, jobs};
use fleet_workflow::cloud_event::CloudEvent;
use fleet_workflow::machine::Listener;
use serde::de::DeserializeOwned;
use tokio::sync::watch;

use crate::decisions::reach::Reach;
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

/// Events in their order.
#[derive(Debug)]
pub(crate) struct Page {
    /// Each with its position.
    pub(crate) events: Vec<(u64, CloudEvent)>,
    /// The page covers all matching events up to this position.
    pub(crate) upto: u64,
    /// Whether more events may follow.
    pub(crate) has_more: bool,
    /// Whether matching events were skipped: those about the job itself, or about other teams.
    pub(crate) has_skipped: bool,
    /// The position up to which the site has deleted events, if the listener should have read some of them.
    pub(crate) gap_until: Option<u64>,
    /// The listener's types that the site stores only on demand, if it has not asked for them yet.
    pub(crate) demanded: Vec<String>,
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

    /// A reader of the state after the assignment of `held_job` was applied.
    pub(crate) fn reader_for(&self, held_job: HeldJob) -> Result<Option<StateReader>, Error> {
        let Some(group) = &self.group else { return Ok(None) };
        let reader = group.reader()?;
        let job = jobs::job(&reader, held_job.job).map_err(failed)?;
        let assignment = job.and_then(|job| job.assignment);
        Ok(assignment.is_some_and(|assignment| assignment.fence == held_job.fence).then_some(reader))
    }

    /// The unread events for `listener`, a task of `held_job`. `None` if the assignment is not applied here yet.
    /// `first_number` is that of the first job, if `held_job` continues it.
    pub(crate) async fn read(
        &self,
        held_job: HeldJob,
        listener: &Listener,
        first_number: Option<u64>,
    ) -> Result<Option<Page>, Error> {
        let Some((group, reader)) = self.group.as_ref().zip(self.reader_for(held_job)?) else { return Ok(None) };
        let Some(job) = jobs::job(&reader, held_job.job).map_err(failed)? else { return Ok(None) };
        // A job sees no events from before it was accepted.
        let number = first_number.unwrap_or(job.number);
        let from = match listener.read {
            0 => events::before_job(&reader, number).map_err(failed)?,
            read => read,
        };
        let deleted = events::deleted(&reader, listener.types.as_ref()).map_err(failed)?;
        let missed = deleted.iter().filter(|event| event.place > listener.read && event.jobs >= number);
        let gap_until = missed.map(|event| event.place).max();
        let may_demand = listener.read == 0 && jobs::site(&reader).map_err(failed)?.gate >= TIME_VERSION;
        let demanded =
            listener.types.iter().flatten().filter(|name| may_demand && is_lifecycle(name)).cloned().collect();

        let StoredPage { events: stored, upto, has_more } =
            StoredPage::read(&reader, listener.types.as_ref(), from).map_err(failed)?;
        let spec = jobs::spec(&reader, held_job.job).map_err(failed)?;
        let mut reach = spec.as_ref().map(Reach::of).unwrap_or_default();
        drop(reader);
        let mut events = Vec::with_capacity(stored.len());
        let mut has_skipped = false;
        for (position, event, noted) in stored {
            let Envelope { cloud_event: event, origin, .. } =
                read_json(&**group, event.content, "read a site event").await?;
            let is_received = reach.receives(&group.reader()?, noted.or(origin).as_ref()).map_err(failed)?;
            if is_about(&event, held_job.job) || !is_received {
                has_skipped = true;
            } else {
                events.push((position, event));
            }
        }
        Ok(Some(Page { events, upto, has_more, has_skipped, gap_until, demanded }))
    }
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
