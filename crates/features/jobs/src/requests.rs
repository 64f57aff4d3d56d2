//! Requests to running jobs. A caller waits for a response by repeating its call, so the wait survives elections.

use std::time::Duration;

use fleet_core::{Digest, Error, ErrorKind, JobId};
use fleet_gateway::ActingClient;
use fleet_model::command::Action;
use fleet_model::jobs;
use fleet_model::jobs::chains;
use fleet_model::jobs::record::chain::SentRequest;
use fleet_model::jobs::record::{JobSpec, JobState};
use fleet_node::Interest;
use fleet_operations::jobs::states::RequestState;
use fleet_operations::output::document;
use fleet_protocol::pb::v1;
use fleet_site_access::{not_found, read_failed};
use fleet_store::{Payload, StateReader};
use fleet_submission::playbooks::check_change;
use fleet_workflow::cloud_event::CloudEvent;
use fleet_workflow::explain::Code;
use fleet_workflow::machine::event::Notice;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::{JobService, retries_of};

/// The longest wait of one call. It is below the deadlines of calls to the leader and to other sites.
const WAIT_MAX: Duration = Duration::from_secs(2);
const MAY_BE_RETRIED: &str =
    "; a retry of the job may still process it, so repeat it only with the same idempotency key";

impl JobService {
    pub(super) async fn send(
        &self,
        client: &ActingClient,
        request: v1::SendToJobRequest,
    ) -> Result<v1::JobReply, Error> {
        let until = Instant::now() + Duration::from_millis(u64::from(request.wait_ms)).min(WAIT_MAX);
        let (reader, job, elsewhere) = self.find(&request.job).await?;
        if let Some(site) = elsewhere {
            let there = v1::SendToJobRequest { job: job.to_string(), ..request };
            return self.others.for_sender(client.sender.clone()).ask(&site, "SendToJob", &there).await;
        }

        let spec = self.jobs.rows(&reader, chains::receiver(&reader, job).map_err(read_failed)?)?.spec;
        check_change(client, &spec)?;
        if chains::of(&reader, job).map_err(read_failed)?.is_none() {
            self.check_code(&reader, &spec).await?;
        }

        let id = Digest::of(request.idempotency_key.as_bytes());
        let sender = Some(client.sender.name.clone());
        let payload = Payload::from(event_of(id, &request, sender)?.to_json().to_string().into_bytes());
        let mut event = event_of(id, &request, None)?.to_json();
        event.sort_all_objects();
        let digest = Digest::of(event.to_string().as_bytes());
        let is_repeat =
            chains::receipt(&reader, job, id).map_err(read_failed)?.is_some_and(|known| known.digest == digest);
        if !is_repeat {
            check_not_retried(&reader, job)?;
        }
        drop(reader);

        if !is_repeat {
            self.submissions.check_reserve()?;
            let content = self.site.store_content(payload).await?;
            self.site.propose(Action::Send { job, request: Box::new(SentRequest { id, digest, content }) }).await?;
        }
        self.reply_until(job, id, until).await
    }

    /// Refuses a job that can never read a request.
    async fn check_code(&self, reader: &StateReader, spec: &JobSpec) -> Result<(), Error> {
        let stored = jobs::definition(reader, spec.definition).map_err(read_failed)?;
        let stored = stored.ok_or_else(|| not_found("workflow", &spec.workflow.to_string()))?;
        let definition = document(&self.site.read(stored).await?);
        if Code::of(&definition).is_some() {
            return Ok(());
        }

        let message = format!("send a request: {} is not written in Python or TypeScript", spec.workflow);
        Err(Error::new(ErrorKind::FailedPrecondition, message).with_next_step("Use `fleetctl event publish`."))
    }

    /// The reply to the request `id` as soon as it is final, or at the time `until`.
    async fn reply_until(&self, job: JobId, id: Digest, until: Instant) -> Result<v1::JobReply, Error> {
        let mut watched = job;
        loop {
            // Subscribed before the read, so that no change is missed.
            let mut changes = self.node.watch(watched, Interest::All);
            let (receiver, reply) = self.reply(job, id).await?;
            if reply.state != RequestState::Pending.as_str() || Instant::now() >= until {
                return Ok(reply);
            }
            if receiver == watched && !tokio::time::timeout_at(until, changes.changed()).await.unwrap_or(false) {
                return Ok(reply);
            }
            watched = receiver;
        }
    }

    /// The job that must answer the request `id`, and the reply so far.
    async fn reply(&self, job: JobId, id: Digest) -> Result<(JobId, v1::JobReply), Error> {
        let reader = self.site.reader()?;
        let receipt = chains::receipt(&reader, job, id).map_err(read_failed)?;
        let receipt = receipt.ok_or_else(|| not_found("request", &id.to_string()))?;
        let current = chains::receiver(&reader, job).map_err(read_failed)?;
        let receiver = retries_of(&reader, receipt.taken_by.unwrap_or(current))?.pop().unwrap_or(current);
        let job_state = self.jobs.rows(&reader, receiver)?.job.state;
        drop(reader);

        let (state, response, reason) = match self.jobs.notice(receipt.response).await? {
            Some(Notice::Response { value, .. }) => (RequestState::Responded, value.to_string(), String::new()),
            Some(Notice::Rejection { message, .. }) => (RequestState::Rejected, String::new(), message),
            _ if job_state.is_ended() => {
                let omitted = if receipt.taken_by.is_some() { "responding to" } else { "reading" };
                let warning = if job_state == JobState::Completed { "" } else { MAY_BE_RETRIED };
                (
                    RequestState::Unanswered,
                    String::new(),
                    format!("job {receiver} has ended as {job_state} without {omitted} the request{warning}"),
                )
            }
            _ => (RequestState::Pending, String::new(), String::new()),
        };
        let job_id = receiver.as_bytes().to_vec();
        Ok((receiver, v1::JobReply { job_id, state: state.to_string(), response: response.into_bytes(), reason }))
    }
}

/// Refuses a new request that would go to a retry, which no other command reaches by the id `job`.
fn check_not_retried(reader: &StateReader, job: JobId) -> Result<(), Error> {
    let receiver = chains::receiver(reader, job).map_err(read_failed)?;
    if receiver == chains::current(reader, job).map_err(read_failed)? {
        return Ok(());
    }

    let retry = chains::known_as(reader, receiver).map_err(read_failed)?;
    let message = format!("send a request: job {job} has ended, and was retried as job {retry}");
    Err(Error::new(ErrorKind::FailedPrecondition, message).with_next_step("Send it to that job."))
}

/// `request` in the form in which a listener reads it. So it has the limits of an event. The journal shows its `sender`.
fn event_of(id: Digest, request: &v1::SendToJobRequest, sender: Option<String>) -> Result<CloudEvent, Error> {
    let refused = |why: String| Error::new(ErrorKind::InvalidInput, format!("send a request: {why}"));
    if request.idempotency_key.is_empty() {
        return Err(refused("it has no idempotency key".to_owned()));
    }

    let data: Value =
        serde_json::from_slice(&request.data).map_err(|error| refused(format!("its data is not JSON: {error}")))?;
    let members = [
        ("specversion", json!("1.0")),
        ("id", json!(id.to_string())),
        ("source", json!("/requests")),
        ("type", json!(request.r#type)),
        ("data", data),
    ];
    let members = members.into_iter().chain(sender.map(|name| ("authid", Value::String(name))));
    CloudEvent::new(members.map(|(name, value)| (name.to_owned(), value)).collect())
        .map_err(|error| refused(error.to_string()))
}
