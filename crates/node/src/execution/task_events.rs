//! Publishes events about the tasks of running jobs while the site has listeners for them.
//!
//! Only robots know the tasks of a job, so they publish these events like external ones. The queue is bounded and never
//! delays the job. Only events of committed records are published. The robot that continues a job publishes the events
//! of the last journal record again with the same ids. So if a robot dies, only events that were still in its queue can
//! be missing.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::{BootInstant, Clock};
use fleet_model::{events, jobs};
use fleet_workflow::cloud_event::CloudEvent;
use metrics::counter;
use parking_lot::Mutex;
use tokio::sync::mpsc;

use crate::ports::{Group, JobMachine};

/// Most unpublished events of one job.
const UNPUBLISHED_MAX: usize = 4_096;

/// Interval at which a robot checks whether task events are wanted.
const CHECK_EVERY: Duration = Duration::from_millis(200);

/// Publishes task events. The default publishes nothing.
#[derive(Clone, Default)]
pub(crate) struct TaskEventPublisher(Option<Arc<Publisher>>);

struct Publisher {
    clock: Arc<dyn Clock>,
    group: Arc<dyn Group>,
    events: mpsc::Sender<CloudEvent>,
    demand: Mutex<Demand>,
}

#[derive(Clone, Default)]
struct Demand {
    check_at: BootInstant,
    /// The source of the site's events, if task events are wanted.
    source: Option<Arc<str>>,
}

impl TaskEventPublisher {
    /// Publishes through `events` while the state of `group` has listeners for task events.
    pub(crate) fn new(clock: Arc<dyn Clock>, group: Arc<dyn Group>, events: mpsc::Sender<CloudEvent>) -> Self {
        Self(Some(Arc::new(Publisher { clock, group, events, demand: Mutex::default() })))
    }

    /// The source of task events, if they are wanted.
    pub(crate) fn source(&self) -> Option<Arc<str>> {
        self.0.as_ref()?.source()
    }

    fn publish(&self, event: CloudEvent) {
        let is_sent = self.0.as_ref().is_none_or(|publisher| publisher.events.try_send(event).is_ok());
        if !is_sent {
            count_dropped();
        }
    }
}

fn count_dropped() {
    counter!("fleet_task_events_dropped_total").increment(1);
}

/// Unpublished events of one execution, each with the journal length that it depends on.
#[derive(Default)]
pub(crate) struct UnpublishedEvents(VecDeque<(u32, CloudEvent)>);

impl UnpublishedEvents {
    /// Adds the events recorded by `machine`, which depend on the first `journal_len` records. Without a `source` there
    /// are none.
    pub(crate) fn add(&mut self, source: Option<&str>, machine: &mut dyn JobMachine, journal_len: u32) {
        for event in source.map(|source| machine.task_events(source)).unwrap_or_default() {
            if self.0.len() < UNPUBLISHED_MAX { self.0.push_back((journal_len, event)) } else { count_dropped() }
        }
    }

    /// Publishes the events that depend on at most `journal_len` committed records.
    pub(crate) fn publish(&mut self, publisher: &TaskEventPublisher, journal_len: u32) {
        let count = self.0.partition_point(|(needed, _)| *needed <= journal_len);
        self.0.drain(..count).for_each(|(_, event)| publisher.publish(event));
    }
}

impl Publisher {
    fn source(&self) -> Option<Arc<str>> {
        let mut demand = self.demand.lock();
        let now = self.clock.boot_now();
        if now >= demand.check_at {
            *demand = Demand { check_at: now.saturating_add(CHECK_EVERY), source: self.read_demand() };
        }
        demand.source.clone()
    }

    /// An unreadable state counts as no listeners; it is checked again soon.
    fn read_demand(&self) -> Option<Arc<str>> {
        let reader = self.group.reader().ok()?;
        let is_wanted = events::wants_tasks(&reader, self.clock.now()).ok()?;
        let founding = jobs::site(&reader).ok()?.founding.filter(|_| is_wanted)?;
        Some(format!("/fleet/{}", founding.site).into())
    }
}
