//! The outbox: jobs that go to other sites. The leader responds.

use fleet_core::{Clock, Error, ErrorKind, JobId, SiteName, SystemClock};
use fleet_model::jobs::record::JobState;
use fleet_model::moves::record::{Move, MoveWish};
use fleet_model::{jobs as state, moves};
use fleet_node::Node;
use fleet_node::ports::KnownSites;
use fleet_protocol::pages::limits::page_items;
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;
use fleet_store::{StateRead, StateReader};

use crate::{JobService, moving};

/// Default number of jobs per page.
const PAGE_DEFAULT: u32 = 50;
/// Largest number of rows that are read for a page.
const ROWS_PER_PAGE_MAX: usize = 10_000;

impl JobService {
    pub(crate) async fn list_outbox(&self, request: v1::ListOutboxRequest) -> Result<v1::ListOutboxResponse, Error> {
        let refused = |message: String| Error::new(ErrorKind::InvalidInput, format!("list the outbox: {message}"));
        let limit = page_items(request.limit, PAGE_DEFAULT, "jobs").map_err(|error| refused(error.to_string()))?;
        let site = match request.site.as_str() {
            "" => None,
            name => Some(name.parse::<SiteName>().map_err(|error| refused(error.to_string()))?),
        };
        let after = match request.after.as_slice() {
            [] => None,
            bytes => Some(JobId::from_slice(bytes).ok_or_else(|| refused("`after` is not a page".to_owned()))?),
        };
        let reader = self.site.current_reader().await?;
        let known = self.other_sites.known().borrow().clone();
        page(&reader, &known, site.as_ref(), after, limit)
    }

    /// Runs `act` on the job that `text` names, and returns the job's new state.
    async fn act<Acted>(&self, text: &str, act: impl FnOnce(Node, JobId) -> Acted) -> Result<(JobId, JobState), Error>
    where
        Acted: Future<Output = Result<(), fleet_node::Error>>,
    {
        let id = self.jobs.id(&self.site.current_reader().await?, text)?;
        act(self.node.clone(), id).await.map_err(|error| self.site.node_failed(error))?;
        Ok((id, self.jobs.rows(&self.site.reader()?, id)?.job.state))
    }

    pub(crate) async fn abandon(&self, request: v1::AbandonRequest) -> Result<v1::AbandonResponse, Error> {
        let (job, state) = self.act(&request.job, |node, job| async move { node.abandon_move(job).await }).await?;
        Ok(v1::AbandonResponse { job_id: job.as_bytes().to_vec(), state: state.to_string() })
    }

    pub(crate) async fn recall(&self, request: v1::RecallRequest) -> Result<v1::RecallResponse, Error> {
        let (job, state) = match request.resend {
            true => self.act(&request.job, |node, job| async move { node.resend(job).await }).await?,
            false => self.act(&request.job, |node, job| async move { node.recall(job).await }).await?,
        };
        Ok(v1::RecallResponse { job_id: job.as_bytes().to_vec(), state: state.to_string() })
    }
}

/// At most `limit` unfinished jobs after `after` that went to `site`, or to any site.
fn page(
    reader: &StateReader,
    known: &KnownSites,
    site: Option<&SiteName>,
    after: Option<JobId>,
    limit: usize,
) -> Result<v1::ListOutboxResponse, Error> {
    let rows = moves::after(reader, after, ROWS_PER_PAGE_MAX).map_err(read_failed)?;
    let is_last = rows.len() < ROWS_PER_PAGE_MAX;
    let (mut jobs, mut next) = (Vec::new(), None);
    for (id, moved) in rows {
        if jobs.len() == limit {
            let next = next.map_or_else(Vec::new, |id: JobId| id.as_bytes().to_vec());
            return Ok(v1::ListOutboxResponse { jobs, next, waiting: waiting(reader)? });
        }
        next = Some(id);
        let has_ended = moved.mirror.as_ref().is_some_and(|mirror| mirror.standing.state.is_ended());
        if !has_ended && site.is_none_or(|site| *site == moved.to.site) {
            jobs.push(view(reader, known, id, &moved)?);
        }
    }
    let next = next.filter(|_| !is_last).map_or_else(Vec::new, |id| id.as_bytes().to_vec());
    Ok(v1::ListOutboxResponse { jobs, next, waiting: waiting(reader)? })
}

fn waiting(reader: &impl StateRead) -> Result<u64, Error> {
    Ok(state::site(reader).map_err(read_failed)?.counters.jobs_in(JobState::Transferring))
}

fn view(reader: &StateReader, known: &KnownSites, id: JobId, moved: &Move) -> Result<v1::OutboxJob, Error> {
    let spec = state::spec(reader, id).map_err(read_failed)?;
    let state = moved.mirror.as_ref().map_or(JobState::Transferring, |mirror| mirror.standing.state);
    let wish = match moved.wish {
        Some(MoveWish::Recall) => "recall",
        Some(MoveWish::Cancel) => "cancel",
        None => "",
    };
    let said = match &moved.mirror {
        None => {
            state::job(reader, id).map_err(read_failed)?.and_then(|job| job.reason).map(|reason| reason.to_string())
        }
        Some(mirror) => Some(mirror.standing.reason.clone()).filter(|told| !told.is_empty()),
    };
    let said = said.unwrap_or_else(|| format!("at site {}", moved.to.site));
    Ok(v1::OutboxJob {
        reason: moving::why(id, moved, known.get(&moved.to.site), &said, SystemClock.now()),
        job_id: id.as_bytes().to_vec(),
        workflow: spec.map(|spec| spec.workflow.to_string()).unwrap_or_default(),
        site: moved.to.site.to_string(),
        state: state.to_string(),
        accepted: moved.mirror.is_some(),
        generation: moved.generation,
        since_ms: moved.since.0,
        wish: wish.to_owned(),
    })
}
