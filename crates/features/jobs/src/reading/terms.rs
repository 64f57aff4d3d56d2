//! The parts of a job's view that come from its queue, its schedule, its approvals and its failed attempts.

use fleet_core::{Error, JobId};
use fleet_model::jobs::record::JobState;
use fleet_model::queues::batches;
use fleet_model::queues::record::{DEFAULT_QUEUE, Resolution, ResolutionKind};
use fleet_model::{approvals, queues, schedules};
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;
use fleet_store::StateReader;

use super::{Jobs, millis};

/// The state that a job shows while it waits and has an open approval.
pub(super) const AWAITING_APPROVAL: &str = "awaiting_approval";
/// Total size of the errors of failed attempts in one view, bytes. Earlier attempts are omitted.
const ATTEMPTS_BYTES_MAX: usize = 256 * 1024;

/// Adds these parts to `view`, the view of the job `id` in the state `now`.
pub(super) fn add(
    reader: &StateReader,
    id: JobId,
    now: JobState,
    view: &mut v1::Job,
) -> Result<(), fleet_store::Error> {
    DEFAULT_QUEUE.clone_into(&mut view.queue);
    if let Some(terms) = queues::terms(reader, id)? {
        view.queue = terms.queue;
        view.reference = terms.reference.unwrap_or_default();
        view.not_before_ms = millis(terms.not_before);
        view.deadline_ms = millis(terms.end_by);
        view.schedule = terms.schedule.map(|by| by.schedule).unwrap_or_default();
        view.scheduled_ms = millis(schedules::time_of(reader, id)?);
        view.failures = queues::terms_use(reader, id)?.failures;
        view.row = batches::origin_of(reader, id)?.map(|(place, file)| v1::JobRow {
            batch_id: place.batch.as_bytes().to_vec(),
            file,
            line: place.line,
        });
    }
    if now.is_ended() {
        view.resolution = queues::resolution(reader, id)?.map(resolution);
        return Ok(());
    }
    view.open_approvals = approvals::open_of_job(reader, id)?;
    if view.open_approvals > 0 && now == JobState::Waiting {
        AWAITING_APPROVAL.clone_into(&mut view.state);
        let open = approvals::of_job(reader, id)?.into_iter().find(|(_, approval)| approval.decision.is_none());
        if let Some((id, approval)) = open {
            view.reason = format!("waits for approval {id}: {}", approval.request.title);
            (view.approval_title, view.continues_ms) = (approval.request.title, 0);
        }
    }
    Ok(())
}

fn resolution(resolution: Resolution) -> v1::Resolution {
    let (kind, retried_as) = match resolution.kind {
        ResolutionKind::Resolved => ("resolved", Vec::new()),
        ResolutionKind::Discarded => ("discarded", Vec::new()),
        ResolutionKind::Retried(job) => ("retried", job.as_bytes().to_vec()),
    };
    let Resolution { by, at, note, .. } = resolution;
    v1::Resolution { kind: kind.to_owned(), by, at_ms: at.0, note, retried_as }
}

impl Jobs {
    /// The latest failed attempts of a job, oldest first.
    pub(super) async fn failed_attempts(
        &self,
        reader: &StateReader,
        id: JobId,
    ) -> Result<Vec<v1::FailedAttempt>, Error> {
        let attempts = queues::failed_attempts(reader, id).map_err(read_failed)?;
        if attempts.is_empty() {
            return Ok(Vec::new());
        }
        let names = self.names()?;
        let numbered: Vec<_> = (1_u32..).zip(attempts).collect();
        let (mut shown, mut bytes) = (Vec::new(), 0);
        for (number, attempt) in numbered.into_iter().rev() {
            let error = self.contents.read(attempt.error).await?;
            bytes += error.len();
            if bytes > ATTEMPTS_BYTES_MAX && !shown.is_empty() {
                break;
            }
            let node = names.of_some(attempt.node);
            shown.push(v1::FailedAttempt { number, node, at_ms: attempt.at.0, error });
        }
        shown.reverse();
        Ok(shown)
    }
}
