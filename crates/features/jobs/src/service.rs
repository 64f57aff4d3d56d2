//! The methods for jobs. For a job at another site, the response has the last reported state, and a cancel is accepted here.
//! Other requests are sent to that site, if it is reachable.
//!
//! Requests cannot loop, because a job moves to another site at most once.

use fleet_core::{Clock, Error, ErrorKind, JobId, SiteName, Timestamp, site_clock};
use fleet_events::withheld::withheld_from_job;
use fleet_gateway::ActingClient;
use fleet_gateway::remote_site::other_site_of;
use fleet_model::jobs::chains;
use fleet_model::jobs::record::{CommandId, JobState};
use fleet_model::{jobs, moves};
use fleet_node::{JobAction, Node};
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::rpc::{Messages, Stub};
use fleet_protocol::status::{error_of, status_of};
use fleet_site_access::forward::{Place, TIMEOUT_HEADER, passed_on, place};
use fleet_site_access::read_failed;
use fleet_store::StateReader;
use futures_util::TryStreamExt;
use tonic::{Request, Response, Status};
use uuid::Uuid;

use crate::queue_reasons::with_reasons;
use crate::{JobService, deletion, moving, watch};

/// The note in the reason of a job whose replay is late.
const TASKS_PENDING: &str = "its tasks are still being computed, so read it again for them";

/// The stream of a job's changes.
pub(super) type Changes = Messages<v1::JobChange>;

impl JobService {
    pub(super) async fn get(&self, request: v1::GetJobRequest) -> Result<v1::Job, Error> {
        let reader = self.site.current_reader().await?;
        let id = self.jobs.id(&reader, &request.job)?;
        let id = if request.current { chains::current(&reader, id).map_err(read_failed)? } else { id };
        let mut job = self.jobs.view(&reader, id, &request).await?;
        if !request.brief && request.tasks_from.is_none() {
            job.progress = Box::pin(self.progress(&reader, id, &job)).await?;
        }
        if job.state == JobState::Waiting.as_str()
            && let Some(note) = withheld_from_job(&self.site, &reader, id, Timestamp(job.created_ms)).await?
        {
            job.reason = format!("{}; {note}", job.reason);
        }
        let mut job = self.explained(&reader, job, id).await?;
        if job.tasks_pending {
            job.reason = if job.reason.is_empty() {
                TASKS_PENDING.to_owned()
            } else {
                format!("{}; {TASKS_PENDING}", job.reason)
            };
        }
        Ok(job)
    }

    /// The progress of the job `id` or its latest successor. Its robot is asked only if `view` may have a running function.
    async fn progress(&self, reader: &StateReader, id: JobId, view: &v1::Job) -> Result<Vec<v1::StepProgress>, Error> {
        let successor = JobId::from_slice(&view.current_job);
        let may_run =
            |task: &v1::Task| task.task.contains("/steps/") && (task.state == "running" || view.tasks_next.is_some());
        if successor.is_none() && !view.tasks.iter().any(may_run) {
            return Ok(Vec::new());
        }

        let current = successor.unwrap_or(id);
        let assignment = jobs::job(reader, current).map_err(read_failed)?.and_then(|job| job.assignment);
        let Some(assignment) = assignment else { return Ok(Vec::new()) };
        Ok(self.output.progress(assignment.session.node, current).await)
    }

    pub(super) async fn list(&self, request: v1::ListJobsRequest) -> Result<v1::ListJobsResponse, Error> {
        let reader = self.site.current_reader().await?;
        let mut page = self.jobs.list(&reader, &request).await?;
        for job in &mut page.jobs {
            if let Some(id) = JobId::from_slice(&job.job_id).filter(|_| job.reason.is_empty()) {
                *job = self.explained(&reader, std::mem::take(job), id).await?;
            }
        }
        Ok(page)
    }

    /// The reason for the state of a job that went to another site. `None` for a local job.
    fn explain_move(&self, reader: &StateReader, job: &v1::Job, id: JobId) -> Result<Option<String>, Error> {
        let moved = moves::of_job(reader, id).map_err(read_failed)?;
        let known = self.other_sites.known().borrow().clone();
        Ok(moved.map(|moved| moving::why(id, &moved, known.get(&moved.to.site), &job.reason, site_clock().now())))
    }

    /// Adds the reason why a job is queued, or the time since its robot disconnected, if the scheduler knows more than
    /// the row.
    pub(super) async fn explained(&self, reader: &StateReader, mut job: v1::Job, id: JobId) -> Result<v1::Job, Error> {
        let is_held = JobState::from_word(&job.state).is_some_and(JobState::has_holder);
        if (is_held || job.state == JobState::Queued.as_str())
            && let Some(reason) = self.node.explain(id).await
        {
            job.reason = if job.cleanup_until_ms > 0 { format!("{}; {reason}", job.reason) } else { reason };
        }
        let is_restored = |site: fleet_model::site::record::Site| site.is_restored();
        if job.state == JobState::Queued.as_str() && jobs::site(reader).is_ok_and(is_restored) {
            "no jobs start after the restore until an admin runs `fleetctl backup release`".clone_into(&mut job.reason);
        }
        if let Some(reason) = self.explain_move(reader, &job, id)? {
            (job.reason, job.continues_ms) = (reason, 0);
        }
        Ok(job)
    }

    /// Cancels, pauses or resumes a job for `client`.
    pub async fn control(&self, client: &ActingClient, request: v1::ControlJobRequest) -> Result<v1::Job, Error> {
        let action = match request.action() {
            v1::JobAction::Cancel => JobAction::Cancel,
            v1::JobAction::ForceCancel => JobAction::ForceCancel,
            v1::JobAction::CancelTree => JobAction::CancelTree { is_forced: false },
            v1::JobAction::ForceCancelTree => JobAction::CancelTree { is_forced: true },
            v1::JobAction::Pause => JobAction::Pause,
            v1::JobAction::Resume => JobAction::Resume,
            v1::JobAction::Unspecified => {
                return Err(Error::new(ErrorKind::InvalidInput, "control a job: no action given"));
            }
        };
        let (_, id, elsewhere) = self.find(&request.job).await?;
        // A cancel is stored until there is a link. The other actions are useful only now.
        if let Some(site) = elsewhere.filter(|_| action != JobAction::Cancel) {
            if matches!(action, JobAction::ForceCancel | JobAction::CancelTree { .. }) {
                self.others.check_floor(&site, Method::FleetControlJob)?;
            }
            let there = v1::ControlJobRequest { job: id.to_string(), ..request };
            return self.others.for_sender(client.sender.clone()).ask(&site, "ControlJob", &there).await;
        }

        self.node
            .control_as(command_id(&request.request_id)?, id, action)
            .await
            .map_err(|error| self.site.node_failed(error))?;
        let reader = self.site.reader()?;
        self.jobs.brief(&reader, &self.jobs.current_rows(&reader, id)?).await
    }

    /// Deletes the journal of an ended job, at the site that has it. Each node then deletes the job's logs and files.
    pub(super) async fn delete(&self, client: &ActingClient, request: v1::DeleteJobRequest) -> Result<v1::Job, Error> {
        let (_, id, elsewhere) = self.find(&request.job).await?;
        if let Some(site) = elsewhere {
            let there = v1::DeleteJobRequest { job: id.to_string() };
            return self.others.for_sender(client.sender.clone()).ask(&site, "DeleteJob", &there).await;
        }

        deletion::delete_journal(&self.site, id).await?;
        let reader = self.site.reader()?;
        self.jobs.brief(&reader, &self.jobs.rows(&reader, id)?).await
    }

    /// The records of a job's journal, from the site that has the job.
    pub(super) async fn journal(&self, request: v1::GetJournalRequest) -> Result<v1::GetJournalResponse, Error> {
        match self.find(&request.job).await? {
            (reader, id, None) => self.jobs.journal(&reader, id, &request).await,
            (_, id, Some(site)) => {
                let there = v1::GetJournalRequest { job: id.to_string(), ..request };
                self.others.ask(&site, "GetJournal", &there).await
            }
        }
    }

    /// A job's process output, including that of running processes, from the site that has the job.
    pub(super) async fn live_logs(&self, request: v1::GetLiveLogsRequest) -> Result<v1::GetLiveLogsResponse, Error> {
        let (reader, id, elsewhere) = self.find(&request.job).await?;
        if let Some(site) = elsewhere {
            let there = v1::GetLiveLogsRequest { job: id.to_string(), ..request };
            return self.others.ask(&site, "GetLiveLogs", &there).await;
        }
        let v1::LogPosition { records, nodes } = request.from.unwrap_or_default();
        let job = self.jobs.rows(&reader, id)?.job;
        let page = self.jobs.logs(&reader, id, records).await?;
        drop(reader);
        let (records, has_more) = (page.next.unwrap_or(job.journal_length), page.next.is_some());
        let response = v1::GetLiveLogsResponse {
            recorded: page.chunks,
            live: Vec::new(),
            next: Some(v1::LogPosition { records, nodes: nodes.clone() }),
            has_more,
            has_ended: job.state.is_ended(),
            unanswered: Vec::new(),
        };
        let is_completed = job.state == JobState::Completed;
        // Clients must know all records first, to skip live output that they have already.
        if has_more {
            Ok(response)
        } else {
            self.output.read(id, job.node, is_completed, job.lost, &nodes, response).await
        }
    }

    /// A page of a job's files, from the site that has the job.
    pub(super) async fn list_files(&self, request: v1::ListJobFilesRequest) -> Result<v1::ListJobFilesResponse, Error> {
        match self.find(&request.job).await? {
            (reader, id, None) => self.files.list(reader, id, request.from).await,
            (_, id, Some(site)) => {
                let there = v1::ListJobFilesRequest { job: id.to_string(), ..request };
                self.others.ask(&site, "ListJobFiles", &there).await
            }
        }
    }

    /// A part of a job's file, from the site that has the job.
    pub(super) async fn read_file(&self, request: v1::GetJobFileRequest) -> Result<v1::GetJobFileResponse, Error> {
        match self.find(&request.job).await? {
            (reader, id, None) => self.files.read(reader, id, &request.file, request.offset).await,
            (_, id, Some(site)) => {
                let there = v1::GetJobFileRequest { job: id.to_string(), ..request };
                self.others.ask(&site, "GetJobFile", &there).await
            }
        }
    }

    /// The job that `named` names, the reader that found it, and the other site that has it, if any.
    pub(super) async fn find(&self, named: &str) -> Result<(StateReader, JobId, Option<SiteName>), Error> {
        let reader = self.site.current_reader().await?;
        let id = self.jobs.id(&reader, named)?;
        let elsewhere = self.jobs.rows(&reader, id)?.other_site().cloned();
        Ok((reader, id, elsewhere))
    }

    /// Watches a job: on this node if it leads, at the leader, or at the site in the request.
    pub(super) async fn watch(&self, request: Request<v1::WatchJobRequest>) -> Result<Response<Changes>, Status> {
        let refused = |error: Error| status_of(&error);
        if let Some(site) = other_site_of(&request, &self.submissions.own_site).map_err(refused)? {
            let changes = watch::there::follow(self.others.clone(), site, request.into_inner()).await;
            return Ok(Response::new(Box::pin(changes.map_err(refused)?)));
        }
        match place(&self.site, &request).map_err(refused)? {
            Place::Here => {
                let request = request.into_inner();
                let changes =
                    watch::follow(self.site.clone(), &self.node, self.jobs.clone(), self.others.clone(), request).await;
                let node = self.node.clone();
                let explain = move |job| queue_reason(node.clone(), job);
                Ok(Response::new(Box::pin(with_reasons(Box::pin(changes.map_err(refused)?), explain))))
            }
            Place::There(_, channel) => {
                let mut onward = passed_on(request);
                onward.metadata_mut().remove(TIMEOUT_HEADER);
                let changes = FleetClient::over(channel).watch_job(onward).await?.into_inner();
                // If the connection to the leader breaks, the client receives an error after which it tries again.
                let changes = changes.map_err(|status| status_of(&error_of(&status)));
                Ok(Response::new(Box::pin(changes)))
            }
        }
    }
}

/// The queued `job` with the scheduler's reason. `None` if it is no longer queued.
async fn queue_reason(node: Node, job: v1::Job) -> Option<v1::Job> {
    let reason = node.explain(JobId::from_slice(&job.job_id)?).await?;
    Some(v1::Job { reason, ..job })
}

/// The id of the command: the client's request id, which is the same for each attempt, or a new one.
fn command_id(request_id: &[u8]) -> Result<CommandId, Error> {
    if request_id.is_empty() {
        return Ok(CommandId(Uuid::now_v7().as_u128()));
    }
    Uuid::from_slice(request_id)
        .map(|id| CommandId(id.as_u128()))
        .map_err(|_| Error::new(ErrorKind::InvalidInput, "control a job: the request id is not 16 bytes"))
}
