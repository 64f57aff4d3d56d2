//! A schedule for clients: its row, its jobs, and the releases of its workflow.

use fleet_core::{Clock, Error, WorkflowName, site_clock};
use fleet_events::withheld::withheld;
use fleet_model::jobs::record::JobState;
use fleet_model::schedules::record::backlog::Obstacle;
use fleet_model::schedules::record::{Occurrence, OccurrenceResult, Schedule, Timing};
use fleet_model::{jobs, schedules, triggers};
use fleet_node::catalog::WorkflowRow;
use fleet_node::decisions::schedules::waiting_ticks;
use fleet_protocol::pb::v1;
use fleet_site_access::{not_found, read_failed};
use fleet_store::StateReader;

use crate::{Schedules, backfill, following, plan};

/// Most unfinished jobs in the description of a schedule.
const RUNNING_SHOWN_MAX: usize = 100;

impl Schedules {
    /// The schedule as applied here, after this node has changed it.
    pub(super) async fn schedule_now(&self, name: String) -> Result<v1::Schedule, Error> {
        let reader = self.site.reader()?;
        let schedule = schedules::schedule(&reader, &name).map_err(read_failed)?;
        self.one_schedule(&reader, name.clone(), &schedule.ok_or_else(|| not_found("schedule", &name))?).await
    }

    /// The message for a schedule, with the parts that take too long for a list.
    pub(super) async fn one_schedule(
        &self,
        reader: &StateReader,
        name: String,
        schedule: &Schedule,
    ) -> Result<v1::Schedule, Error> {
        let WorkflowName { namespace, name: workflow, .. } = &schedule.plan.spec.workflow;
        let rows = self.submissions.deployed_versions(namespace, workflow);
        let mut message = self.schedule_message(reader, &rows, name, schedule)?;
        if message.plan.as_ref().is_some_and(v1::SchedulePlan::follow_latest) {
            message.follow_error = self.follow_error(&rows, &schedule.plan).await?;
        }
        // The schedule of a trigger takes only the events of that trigger, and needs no grant for them.
        if !message.of_trigger {
            let types = schedule.awaited_types(fleet_site_access::gate(reader)?);
            let withheld = Box::pin(withheld(&self.site, reader, &schedule.plan.spec, &types, schedule.created_at));
            message.withheld = withheld.await?.unwrap_or_default();
        }
        Ok(message)
    }

    /// The id and the state of the latest job of `schedule` that has ended.
    pub fn last_ended(
        reader: &StateReader,
        schedule: &Schedule,
    ) -> Result<Option<(Vec<u8>, String)>, fleet_store::Error> {
        for occurrence in schedule.recent.iter().rev() {
            if let OccurrenceResult::Started(id) = occurrence.result
                && let Some(job) = jobs::job(reader, id)?.filter(|job| job.state.is_ended())
            {
                return Ok(Some((id.as_bytes().to_vec(), job.state.as_str().to_owned())));
            }
        }
        Ok(None)
    }

    /// The number of failed jobs among the latest ones of `schedule`.
    pub fn recent_failures(reader: &StateReader, schedule: &Schedule) -> Result<u32, Error> {
        let mut failures = 0;
        for occurrence in &schedule.recent {
            if let OccurrenceResult::Started(id) = occurrence.result
                && let Some(job) = jobs::job(reader, id).map_err(read_failed)?
            {
                failures +=
                    u32::from(matches!(job.state, JobState::Failed | JobState::TimedOut | JobState::DeadLettered));
            }
        }
        Ok(failures)
    }

    /// The number of events and times that wait for their jobs, and the reason.
    pub fn waiting(reader: &StateReader, name: &str, schedule: &Schedule) -> Result<(u64, String), Error> {
        let now = site_clock().now();
        let ticks = waiting_ticks(schedule, now)?;
        let Some(backlog) = schedules::backlog(reader, name).map_err(read_failed)? else {
            return Ok((ticks, if ticks == 0 { String::new() } else { Obstacle::EarlierJob.to_string() }));
        };

        let reason = match schedules::obstacle(reader, name, schedule, now).map_err(read_failed)? {
            Some(obstacle) => obstacle.to_string(),
            None if backlog.due_ms == Some(0) => "their jobs are being created".to_owned(),
            None => "the site has too many queued jobs".to_owned(),
        };
        let limit = if backlog.is_full() { ", and further events are refused" } else { "" };
        Ok((ticks + backlog.count, format!("{reason}{limit}")))
    }

    /// The latest release of `workflow`, if that is newer.
    pub fn newer_version(&self, workflow: &WorkflowName) -> Option<String> {
        let rows = self.submissions.deployed_versions(&workflow.namespace, &workflow.name);
        following::newer(&rows, workflow).map(|name| name.version.clone())
    }

    /// The message for a schedule in a list. `rows` include the versions of its workflow.
    pub(super) fn schedule_message(
        &self,
        reader: &StateReader,
        rows: &[WorkflowRow],
        name: String,
        schedule: &Schedule,
    ) -> Result<v1::Schedule, Error> {
        let running = schedules::running(reader, &name, RUNNING_SHOWN_MAX).map_err(read_failed)?;
        let (last_job_id, last_result) = Self::last_ended(reader, schedule).map_err(read_failed)?.unwrap_or_default();
        let follow_latest = Some(schedules::follows(reader, &name).map_err(read_failed)?);
        let newer = following::newer(rows, &schedule.plan.spec.workflow);
        let trigger = triggers::trigger(reader, &name).map_err(read_failed)?;
        let dropped = schedules::dropped_times(reader, &name).map_err(read_failed)?;
        let follow_error =
            following::missing(rows, &schedule.plan.spec.workflow).filter(|_| follow_latest == Some(true));
        let (waiting, waiting_reason) = Self::waiting(reader, &name, schedule)?;
        Ok(v1::Schedule {
            waiting,
            waiting_reason,
            of_trigger: trigger.is_some_and(|trigger| trigger.schedule == Some(schedule.id)),
            newer_version: newer.map(|name| name.version.clone()).unwrap_or_default(),
            follow_error: follow_error.unwrap_or_default(),
            withheld: String::new(),
            last_job_id,
            last_result,
            plan: Some(v1::SchedulePlan { follow_latest, ..plan::message(&schedule.plan) }),
            workflow: schedule.plan.spec.workflow.to_string(),
            principal: schedule.plan.spec.principal_name(),
            deployed: schedule.is_deployed,
            paused: schedule.is_paused,
            created_ms: schedule.created_at.0,
            changed_ms: schedule.changed_at.0,
            next_ms: schedule.next.map_or(0, |next| next.0),
            recent: schedule.recent.iter().rev().map(|one| occurrence(one, &schedule.plan.timing)).collect(),
            started: schedule.counts.started,
            skipped: schedule.counts.skipped,
            missed: schedule.counts.missed,
            running: running.iter().map(|job| job.as_bytes().to_vec()).collect(),
            site: self.site.name().to_owned(),
            backfill: schedules::backfill(reader, &name)
                .map_err(read_failed)?
                .map(|known| backfill::message(&known, dropped)),
            name,
        })
    }
}

fn occurrence(occurrence: &Occurrence, timing: &Timing) -> v1::Occurrence {
    let (result, job_id, missed) = match &occurrence.result {
        OccurrenceResult::Started(job) => ("started", job.as_bytes().to_vec(), 0),
        OccurrenceResult::Pending => ("pending", Vec::new(), 0),
        OccurrenceResult::Overlapped => ("overlapped", Vec::new(), 0),
        OccurrenceResult::Missed { count } => ("missed", Vec::new(), *count),
        OccurrenceResult::LimitReached => ("limit-reached", Vec::new(), 0),
        OccurrenceResult::Refused => ("refused", Vec::new(), 0),
        OccurrenceResult::FiredEarly => ("fired-early", Vec::new(), 0),
    };
    // For an event, `tick` is its place.
    let tick_ms = if matches!(timing, Timing::On { .. }) { 0 } else { occurrence.tick };
    v1::Occurrence { tick_ms, at_ms: occurrence.at.0, result: result.to_owned(), job_id, missed }
}
