//! Reads the journals of recent jobs for their durations. Nothing is recorded for this beforehand.

use fleet_core::{Error, ErrorKind, JobId, Timestamp};
use fleet_journal::event::Event;
use fleet_model::jobs;
use fleet_model::jobs::listing::{Filter, Listed};
use fleet_model::jobs::record::{Job, JobState, JournalMark};
use fleet_model::jobs::{children, listing};
use fleet_protocol::pb::v1;
use fleet_site_access::{Site, read_failed};
use fleet_store::{Content, StateReader};

use crate::history::DAY_MS;
use crate::observer::{duration_ms, ended_jobs, workflow_of};
use crate::performance::Timings;

/// The latest ended jobs that are read.
const JOBS_MAX: usize = 2_000;
/// Bytes of journals that are read.
const JOURNAL_BYTES_MAX: u64 = 32 * 1024 * 1024;
const RECORDS_PER_READ: usize = 256;
const SLOWER_THAN_MS_DEFAULT: u64 = 1_000;
const ROWS_DEFAULT: u32 = 20;
const ROWS_MAX: u32 = 1_000;

/// The report, without the processing rate.
pub(super) fn read(
    site: &Site,
    request: &v1::GetPerformanceRequest,
    now: Timestamp,
) -> Result<v1::PerformanceReport, Error> {
    if request.limit > ROWS_MAX {
        return Err(Error::new(ErrorKind::InvalidInput, format!("limit: it must be at most {ROWS_MAX}")));
    }
    if !request.workflow.is_empty() && !request.workflow.contains('/') {
        return Err(Error::new(
            ErrorKind::InvalidInput,
            "workflow: it must be NAMESPACE/NAME or NAMESPACE/NAME:VERSION",
        ));
    }
    let rows_max = if request.limit == 0 { ROWS_DEFAULT } else { request.limit };
    let timings = Timings::new(request.slower_than_ms.unwrap_or(SLOWER_THAN_MS_DEFAULT), rows_max as usize);
    let since = Timestamp(now.0.saturating_sub(request.within_ms.unwrap_or(DAY_MS)));
    let filter = Filter { workflow: Some(request.workflow.clone()).filter(|name| !name.is_empty()), ..ended_jobs() };
    let reading = Reading { site, state: site.reader()?, timings, bytes_left: JOURNAL_BYTES_MAX };
    reading.jobs(&filter, since).map_err(read_failed)
}

struct Reading<'a> {
    site: &'a Site,
    state: StateReader,
    timings: Timings,
    bytes_left: u64,
}

impl Reading<'_> {
    fn jobs(mut self, filter: &Filter, since: Timestamp) -> Result<v1::PerformanceReport, fleet_store::Error> {
        let page = listing::list(&self.state, filter, None, JOBS_MAX)?;
        let mut partial = page.next.is_some() && page.jobs.last().is_none_or(|(_, job, _)| job.created_at() >= since);
        let names_version = filter.workflow.as_ref().is_some_and(|workflow| workflow.contains(':'));
        for (id, listed, spec) in &page.jobs {
            let is_named_test = names_version && spec.is_test_run();
            if !is_named_test && children::belongs_to_test_run(&self.state, *id, spec)? {
                continue;
            }

            let Listed::Here(job) = listed else { continue };
            let Some(duration_ms) = duration_ms(job).filter(|_| job.ended_at >= Some(since)) else { continue };
            if self.bytes_left == 0 {
                partial = true;
                break;
            }
            let workflow = workflow_of(spec);
            // A job counts as started when the log has its first record, which may be after its first step.
            let (of_steps_ms, is_whole) = self.steps(*id, job, &workflow)?;
            partial |= !is_whole;
            self.timings.add_job(&workflow, duration_ms.max(of_steps_ms));
        }
        let queue_depth = jobs::site(&self.state)?.counters.jobs_in(JobState::Queued);
        Ok(v1::PerformanceReport { queue_depth, partial, ..self.timings.report() })
    }

    /// Adds the steps of a job. Returns the time from the start of the first to the end of the last, milliseconds, and
    /// whether the bytes that were left sufficed for all steps.
    fn steps(&mut self, id: JobId, job: &Job, workflow: &str) -> Result<(u64, bool), fleet_store::Error> {
        let (mut first, mut last) = (u64::MAX, 0_u64);
        for from in (0..job.journal_length).step_by(RECORDS_PER_READ) {
            for record in jobs::journal(&self.state, id, from, RECORDS_PER_READ)? {
                if self.bytes_left == 0 {
                    return Ok((last.saturating_sub(first), false));
                }
                self.bytes_left = self.bytes_left.saturating_sub(record.event.length());
                if !matches!(record.mark, JournalMark::EffectEnded(_)) {
                    continue;
                }
                let event = match record.event {
                    Content::Inline(payload) => serde_json::from_slice(payload.as_slice()),
                    Content::Blob { digest, .. } => {
                        serde_json::from_slice(&self.site.store().blob(digest)?.unwrap_or_default())
                    }
                };
                // A job that continues another one begins with copies of its records.
                if let Ok(Event::EffectEnded { path, started_ms, at_ms, .. }) = event
                    && !is_copy(&self.state, id, job, at_ms)?
                {
                    self.timings.add_step(id, workflow, &path.0, started_ms, at_ms.saturating_sub(started_ms));
                    (first, last) = (first.min(started_ms), last.max(at_ms));
                }
            }
        }
        Ok((last.saturating_sub(first), true))
    }
}

/// Whether the record from `at_ms` belongs to an earlier job. The time alone would depend on the clocks of two nodes.
fn is_copy(state: &StateReader, id: JobId, job: &Job, at_ms: u64) -> Result<bool, fleet_store::Error> {
    Ok(at_ms < job.created_at.0 && jobs::spec(state, id)?.is_some_and(|spec| spec.retry_of.is_some()))
}
