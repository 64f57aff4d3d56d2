//! Observes the site: counts what the log applies, and samples the load.
//!
//! All nodes with a copy keep the minutes. Only the leader increases counters, so their sum over all nodes is correct.

pub(crate) mod ends;

use std::collections::HashSet;
use std::time::Duration;

use fleet_core::error::chain;
use fleet_core::{Clock, Error, JobId, Timestamp, site_clock};
use fleet_model::approvals::record::{ApprovalStep, ApprovalVerdict};
use fleet_model::events::tables::EVENTS;
use fleet_model::fsm::Event;
use fleet_model::jobs::listing::{Filter, Listed};
use fleet_model::jobs::record::{Job, JobSpec, JobState};
use fleet_model::jobs::{children, listing, runs};
use fleet_model::site::record::Counters;
use fleet_model::{approvals, jobs, queues};
use fleet_site_access::{blocking, read_failed};
use fleet_store::{Content, StateRead, StateReader};
use metrics::{counter, gauge, histogram};
use serde_json::Value;
use tokio::sync::broadcast::error::RecvError;
use tokio::time::{Instant, MissedTickBehavior};

use crate::history::{JOBS_RECOVERED_MAX, Minutes};
use crate::{Monitor, gauges};

const SAMPLE_EVERY: Duration = Duration::from_secs(5);
/// After reading all schedules, the next reading waits this many times as long. It matters with thousands of schedules.
const SCHEDULES_REST_FACTOR: u32 = 200;

pub(crate) struct Observer {
    monitor: Monitor,
    /// The jobs that were counted at the start. The log may report their end once more.
    recovered: HashSet<JobId>,
    /// The counters, and the applied index at which they were read. An idle node does not read them again.
    counters: (Counters, Option<u64>),
    /// The next tick of a schedule, and the same index.
    next_tick: (Option<Timestamp>, Option<u64>),
    schedules_rest_until: Instant,
    /// Whether the node has been without a copy since it last counted a job.
    has_missed_jobs: bool,
    may_have_new_marks: bool,
}

impl Observer {
    pub(crate) fn new(monitor: Monitor) -> Self {
        let (recovered, counters, next_tick) = Default::default();
        Self {
            monitor,
            recovered,
            counters,
            next_tick,
            schedules_rest_until: Instant::now(),
            has_missed_jobs: false,
            may_have_new_marks: false,
        }
    }

    /// Observes until the group ends.
    pub(crate) async fn run(mut self) {
        start_counters();
        let mut applied = self.monitor.site.group().applied();
        let mut samples = tokio::time::interval(SAMPLE_EVERY);
        samples.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut result = self.recover();
        loop {
            let counted = self.count_marks().await;
            if let Err(error) = result.and(counted) {
                tracing::debug!(error = %chain(&error), "the history misses an observation");
            }
            result = tokio::select! {
                _ = samples.tick() => self.sample(),
                entry = applied.recv() => match entry {
                    Ok(entry) => self.count(&entry.events),
                    Err(RecvError::Lagged(missed)) => {
                        tracing::warn!(missed, "the metrics miss the jobs of some log entries");
                        Ok(())
                    }
                    Err(RecvError::Closed) => return,
                },
            };
        }
    }

    fn recover(&mut self) -> Result<(), Error> {
        self.has_missed_jobs = !self.monitor.site.group().has_copy();
        if self.has_missed_jobs {
            return Ok(());
        }

        self.may_have_new_marks = true;
        let state = self.monitor.site.reader()?;
        let page = listing::list(&state, &ended_jobs(), None, JOBS_RECOVERED_MAX).map_err(read_failed)?;
        for (id, listed, spec) in page.jobs {
            if let Listed::Here(job) = listed {
                let is_test = children::belongs_to_test_run(&state, id, &spec).map_err(read_failed)?;
                ends::tally(&mut self.monitor.minutes(), &job, Some(&spec), is_test);
                self.recovered.insert(id);
            }
        }
        Ok(())
    }

    fn sample(&mut self) -> Result<(), Error> {
        let site = &self.monitor.site;
        let now = site_clock().now();
        if !site.group().has_copy() {
            self.has_missed_jobs = true;
            self.next_tick = (None, None);
        }

        let applied = site.group().applied_index();
        if self.counters.1 != applied {
            self.may_have_new_marks = true;
            self.counters = (jobs::site(&site.reader()?).map_err(read_failed)?.counters, applied);
        }
        let began = Instant::now();
        if self.next_tick.1 != applied && began >= self.schedules_rest_until && !self.has_missed_jobs {
            self.next_tick = (gauges::set_schedules(&site.reader()?).map_err(read_failed)?, applied);
            self.schedules_rest_until = began + began.elapsed() * SCHEDULES_REST_FACTOR;
        }
        let until_tick = self.next_tick.0.map_or(f64::NAN, |tick| tick.saturating_since(now).as_secs_f64());
        gauge!("casare_schedule_next_run_seconds").set(until_tick);
        if let Some(end) = self.monitor.surroundings.certificate_end() {
            gauge!("fleet_certificate_expiry_seconds").set(end.saturating_since(now).as_secs() as f64);
        }

        let mut members = self.monitor.surroundings.members()?;
        if site.group().has_copy() && members.iter().any(|member| member.is_busy.is_none()) {
            gauges::find_busy(&site.reader()?, &mut members).map_err(read_failed)?;
        }
        let mut load = gauges::load(&self.counters.0, &members);
        if !self.monitor.has_heard_of_all() {
            load.nodes = load.nodes_online;
        }
        gauges::set_load(load, &members);
        let mut minutes = self.monitor.minutes();
        minutes.forget_old(now);
        minutes.at(now).sample(load);
        if self.has_missed_jobs {
            gauges::set_jobs_unknown();
        } else {
            gauges::set_results(&minutes, now);
        }
        Ok(())
    }

    fn count(&mut self, events: &[Event]) -> Result<(), Error> {
        if !self.monitor.site.group().has_copy() {
            return Ok(());
        }
        if self.has_missed_jobs {
            // It begins again, as after a start.
            *self.monitor.minutes() = Minutes::default();
            self.recovered.clear();
            self.recover()?;
        }

        let leads = self.monitor.site.group().serving_term().is_some();
        let is_counted = |event: &&Event| match event {
            Event::JobChanged { from, to, .. } => has_ended(*from, *to) || (leads && from.is_none()),
            Event::EventKept { .. } => leads,
            _ => false,
        };
        let mut counted = events.iter().filter(is_counted).peekable();
        if counted.peek().is_none() {
            return Ok(());
        }
        let state = self.monitor.site.reader()?;
        let result = counted.try_for_each(|event| match event {
            Event::JobChanged { job, from, to, .. } if to.is_ended() => self.count_end(&state, *job, *from, leads),
            Event::JobChanged { job, .. } => count_start(&state, *job),
            Event::EventKept { place } => count_event(&state, *place),
            _ => Ok(()),
        });
        result.map_err(read_failed)
    }

    fn count_end(
        &mut self,
        state: &StateReader,
        id: JobId,
        from: Option<JobState>,
        leads: bool,
    ) -> Result<(), fleet_store::Error> {
        self.may_have_new_marks = true;
        // A site has no marks before command version 18. A job that ends at its creation never has one.
        let has_mark = from.is_some() && (self.last_mark() > 0 || runs::last(state)? > 0);
        if has_mark && !leads {
            return Ok(());
        }

        let Some(job) = jobs::job(state, id)?.filter(|job| job.state.is_ended()) else { return Ok(()) };
        let spec = jobs::spec(state, id)?;
        let is_test = spec.as_ref().map_or(Ok(false), |spec| children::belongs_to_test_run(state, id, spec))?;
        if !has_mark && !self.recovered.remove(&id) {
            ends::tally(&mut self.monitor.minutes(), &job, spec.as_ref(), is_test);
        }
        if leads && !is_test {
            counter!("casare_jobs_completed_total", "status" => job.state.as_str()).increment(1);
            if let Some(end) = job.ended_at {
                histogram!("casare_job_duration_seconds").record(end.saturating_since(job.created_at));
            }
            if let Some(ms) = duration_ms(&job) {
                histogram!("casare_workflow_duration_seconds").record(Duration::from_millis(ms));
            }
        }
        Ok(())
    }

    /// The position of the last mark that the minutes include.
    fn last_mark(&self) -> u64 {
        self.monitor.minutes().last_mark.unwrap_or(0)
    }

    /// Adds the jobs of the new marks to the minutes. It adds all at once, so that no partial minute is stored.
    async fn count_marks(&mut self) -> Result<(), Error> {
        if !self.may_have_new_marks || self.has_missed_jobs || !self.monitor.site.group().has_copy() {
            return Ok(());
        }

        let state = self.monitor.site.reader()?;
        let last_mark = runs::last(&state).map_err(read_failed)?;
        let counted = self.last_mark();
        let positions = (counted + 1)..(last_mark + 1);
        let ended = if last_mark.saturating_sub(counted) <= ends::MARKS_PER_READ as u64 {
            ends::read(&state, positions, &self.recovered)?
        } else {
            let recovered = self.recovered.clone();
            blocking("count the ended jobs", move || ends::read(&state, positions, &recovered)).await?
        };
        if last_mark > counted {
            self.recovered.clear();
        }

        let mut minutes = self.monitor.minutes();
        minutes.merge(&ended);
        minutes.last_mark = Some(last_mark);
        self.may_have_new_marks = false;
        Ok(())
    }
}

/// Counters start at 0, so that a rule also sees the first increase.
fn start_counters() {
    for state in ended_jobs().states {
        counter!("casare_jobs_completed_total", "status" => state.as_str()).increment(0);
    }
    for name in ["casare_schedule_runs_total", "fleet_events_total", "fleet_approvals_expired_total"] {
        counter!(name).increment(0);
    }
    for name in ["casare_job_duration_seconds", "casare_workflow_duration_seconds", "fleet_approval_response_seconds"] {
        drop(histogram!(name));
    }
}

fn has_ended(from: Option<JobState>, to: JobState) -> bool {
    to.is_ended() && !from.is_some_and(JobState::is_ended)
}

fn count_start(state: &StateReader, job: JobId) -> Result<(), fleet_store::Error> {
    if queues::terms(state, job)?.is_some_and(|terms| terms.schedule.is_some()) {
        counter!("casare_schedule_runs_total").increment(1);
    }
    Ok(())
}

fn count_event(state: &StateReader, place: u64) -> Result<(), fleet_store::Error> {
    counter!("fleet_events_total").increment(1);
    let Some(event) = state.get(&EVENTS, &place)? else { return Ok(()) };
    let Some(ApprovalStep::Granted | ApprovalStep::Denied | ApprovalStep::Expired) =
        ApprovalStep::of_type(&event.type_name)
    else {
        return Ok(());
    };
    let Content::Inline(content) = &event.content else { return Ok(()) };
    let content: Value = serde_json::from_slice(content.as_slice()).unwrap_or_default();
    let Some(id) = content["cloudEvent"]["data"]["approval"].as_str().and_then(|id| id.parse().ok()) else {
        return Ok(());
    };
    let Some(approval) = approvals::approval(state, id)? else { return Ok(()) };
    match approval.decision {
        Some(decision) if decision.verdict == ApprovalVerdict::Expired => {
            counter!("fleet_approvals_expired_total").increment(1);
        }
        Some(decision) => {
            histogram!("fleet_approval_response_seconds").record(decision.at.saturating_since(approval.opened_at));
        }
        None => {}
    }
    Ok(())
}

/// The filter for all ended jobs.
pub(crate) fn ended_jobs() -> Filter {
    Filter { states: JobState::ALL.into_iter().filter(|state| state.is_ended()).collect(), ..Filter::default() }
}

/// `namespace/name`: all versions of a workflow count together.
pub(crate) fn workflow_of(spec: &JobSpec) -> String {
    format!("{}/{}", spec.workflow.namespace, spec.workflow.name)
}

/// The time from the first start of a job to its end.
pub(crate) fn duration_ms(job: &Job) -> Option<u64> {
    Some(job.ended_at?.0.saturating_sub(job.started_at?.0))
}
