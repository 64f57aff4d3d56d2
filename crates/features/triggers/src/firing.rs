//! Handles reports about triggers, on the leader.

use std::time::Duration;

use fleet_core::limits::{EVENT_BYTES_MAX, PURGED_ROWS_PER_ENTRY_MAX};
use fleet_core::{Clock, Digest, Error, ErrorKind, JobId, NodeId, site_clock};
use fleet_model::command::{Action, Outcome};
use fleet_model::events::command::Publication;
use fleet_model::events::record::{Envelope, EventOrigin, EventPlace, OriginKind};
use fleet_model::events::tables::EVENT_KEYS;
use fleet_model::jobs::listing::listed;
use fleet_model::jobs::record::Ending;
use fleet_model::schedules::record::backlog::Obstacle;
use fleet_model::schedules::record::{OccurrenceResult, Schedule, Timing};
use fleet_model::triggers::command::TriggerCommand;
use fleet_model::triggers::record::{AddedFiring, SeenFile, Trigger};
use fleet_model::{jobs, schedules, since, triggers};
use fleet_protocol::pb::v1;
use fleet_site_access::ending::until_ended;
use fleet_site_access::{check_reserve, not_found, read_failed};
use fleet_store::numbered::Added;
use fleet_store::{Content, StateRead, StateReader};
use fleet_workflow::cloud_event::CloudEvent;
use serde_json::{Map, Value, json};

use super::obstacle::disconnection;
use super::request::plain_input;
use super::{Hooks, deliveries};

/// The longest wait for a job in one request. It is shorter than the deadline of forwarded requests.
const JOB_WAIT_MAX: Duration = Duration::from_secs(8);
/// The pause after which a node repeats a report that the state did not allow yet.
const RETRY_AFTER: Duration = Duration::from_millis(100);
/// Longest cursor of a mail trigger, bytes.
const CURSOR_BYTES_MAX: usize = 128 * 1024;
/// Characters of an error that are stored.
pub(crate) const ERROR_CHARACTERS_MAX: usize = 500;

/// The event strategy of a schedule that was created with a trigger: JSON, as schedules store it.
pub fn own_strategy(event_type: &str) -> String {
    json!({ "one": { "with": { "type": event_type } } }).to_string()
}

/// The schedule that was created with the trigger, unless an operator has deleted or replaced it.
///
/// # Errors
/// If the store fails.
pub fn own_schedule(reader: &StateReader, name: &str, trigger: &Trigger) -> Result<Option<Schedule>, Error> {
    let schedule = schedules::schedule(reader, name).map_err(read_failed)?;
    Ok(schedule.filter(|schedule| trigger.schedule == Some(schedule.id)))
}

/// The key by which the site recognizes the event `id` again. A later trigger with the same name has other events.
pub(crate) fn event_key(trigger: &Trigger, id: &str) -> Digest {
    Digest::of(format!("{:032x}\n{id}", trigger.id).as_bytes())
}

fn refused(kind: ErrorKind, name: &str, reason: &str) -> Error {
    Error::new(kind, format!("fire trigger `{name}`: {reason}"))
}

impl Hooks {
    /// Handles a report, or only waits for the end of its job.
    pub async fn fire_here(self, request: v1::FireTriggerRequest) -> Result<v1::FireTriggerResponse, Error> {
        let wait = Duration::from_millis(request.wait_ms).min(JOB_WAIT_MAX);
        if let Some(job) = JobId::from_slice(&request.job_id) {
            return self.job_after(job, wait).await;
        }
        let reader = self.site.current_reader().await?;
        let trigger = triggers::trigger(&reader, &request.name).map_err(read_failed)?;
        let is_meant = |trigger: &Trigger| trigger.id.to_be_bytes().as_slice() == request.trigger_id.as_slice();
        let trigger = trigger.filter(is_meant).ok_or_else(|| not_found("trigger", &request.name))?;
        if request.event.is_empty() {
            drop(reader);
            return self.note_here(request, &trigger).await.map(|()| v1::FireTriggerResponse::default());
        }
        let schedule = own_schedule(&reader, &request.name, &trigger)?;
        let event = event_of(&request)?;
        let id = event.get("id").and_then(Value::as_str).unwrap_or_default();
        let key = event_key(&trigger, id);
        let known = reader.get(&EVENT_KEYS, &key).map_err(read_failed)?;
        drop(reader);

        let has_copy = names_copy(&request, &event);
        let place = match known {
            Some(place) => Some(place),
            None => self.fire(&request, &trigger, schedule.as_ref(), (event, key)).await?,
        };
        match (place, schedule.filter(|schedule| starts_directly(schedule, &trigger))) {
            (Some(place), Some(schedule)) => {
                let job = trigger.job_of_event(schedule.id, key, place.0, has_copy);
                self.check_started(&request, place, job)?;
                let response = self.job_after(job, wait).await?;
                Ok(v1::FireTriggerResponse { place: place.0, ..response })
            }
            (place, _) => {
                let place = place.map_or(0, |place| place.0);
                Ok(v1::FireTriggerResponse { place, ..v1::FireTriggerResponse::default() })
            }
        }
    }

    /// Stores the event, with its job or its waiting start if possible. `None` if its file or message was already reported.
    async fn fire(
        &self,
        request: &v1::FireTriggerRequest,
        trigger: &Trigger,
        schedule: Option<&Schedule>,
        (event, key): (Map<String, Value>, Digest),
    ) -> Result<Option<EventPlace>, Error> {
        let name = &request.name;
        check_reserve(&self.site, self.reserve_bytes)?;
        check(&self.site.reader()?, name, trigger, schedule)?;
        let starts_can_wait = starts_can_wait(&self.site.reader()?)?;
        let is_direct = schedule.is_some_and(|schedule| starts_directly(schedule, trigger));
        let input = is_direct.then(|| job_input(request, trigger, &event));
        let has_copy = names_copy(request, &event);
        let event = published(name, event, request.event.len(), is_direct)?;
        let content = self.store_event(name, schedule, event).await?;
        let input = match input {
            Some(input) => Some(self.site.store_content(input.into()).await?),
            None => None,
        };
        let node = NodeId::from_slice(&request.node_id).unwrap_or_default();
        let file = request.file.as_ref().and_then(|file| {
            let seen = SeenFile { bytes: file.size_bytes, modified_ms: file.modified_ms };
            Some((node, Digest::from_slice(&file.path)?, seen))
        });
        let fingerprint = request.file.as_ref().map(|file| &file.fingerprint).filter(|_| starts_can_wait);
        let fingerprint = fingerprint.and_then(|bytes| Digest::from_slice(bytes)).map(|digest| digest.0.to_vec());
        let added = Added(AddedFiring { fingerprint: fingerprint.unwrap_or_default(), has_copy });
        let publication = Publication { type_name: trigger.event_type.clone(), key, content };
        let command = match &request.cursor {
            Some(step) => advance(name, trigger, step, Some((publication, input)))?,
            None => TriggerCommand::Fire { name: name.clone(), id: trigger.id, publication, input, file, added },
        };
        match self.site.propose(Action::Trigger(Box::new(command))).await {
            Ok(Outcome::Published { place }) => Ok(Some(place)),
            Ok(_) => Ok(None),
            // The state has changed since it was read, or the schedule has not read all earlier events yet.
            Err(error) if error.kind == ErrorKind::FailedPrecondition => {
                let retry = Error::new(ErrorKind::Unavailable, error.message.clone()).with_retry_after(RETRY_AFTER);
                Err(retry.with_source(error))
            }
            Err(error) => Err(error),
        }
    }

    /// Stores `event` with its origin: the trigger `name`, which has this `schedule`.
    pub(crate) async fn store_event(
        &self,
        name: &str,
        schedule: Option<&Schedule>,
        event: CloudEvent,
    ) -> Result<Content, Error> {
        let namespace = schedule.map(|schedule| schedule.plan.spec.workflow.namespace.clone()).unwrap_or_default();
        let origin = Some(EventOrigin { kind: OriginKind::Trigger, name: name.to_owned(), namespace });
        let envelope = json!(Envelope { cloud_event: event, site: None, origin });
        self.site.store_content(envelope.to_string().into_bytes().into()).await
    }

    /// Reports an event for which `job` neither exists nor waits. Until all nodes are upgraded, a schedule can skip events.
    pub(crate) fn check_started(
        &self,
        request: &v1::FireTriggerRequest,
        place: EventPlace,
        job: JobId,
    ) -> Result<(), Error> {
        let (name, reader) = (request.name.as_str(), self.site.reader()?);
        let schedule = schedules::schedule(&reader, name).map_err(read_failed)?;
        if let Some(schedule) = &schedule
            && schedules::waiting_start(&reader, name, schedule.id, place).map_err(read_failed)?.is_some()
        {
            return Ok(());
        }
        let recent = schedule.map(|schedule| schedule.recent).unwrap_or_default();
        let is_passed = recent.iter().any(|one| one.tick > place.0);
        let reason = match recent.iter().rev().find(|one| one.tick == place.0).map(|one| &one.result) {
            None if is_passed && listed(&reader, job).map_err(read_failed)?.is_none() => {
                "this event arrived before, and its job was skipped, discarded or deleted"
            }
            None | Some(OccurrenceResult::Started(_)) => return Ok(()),
            // A mail has no sender that waits for the reason, and an error would delay the next mail.
            Some(OccurrenceResult::Overlapped) if request.cursor.is_some() => return Ok(()),
            Some(OccurrenceResult::Overlapped) => "its schedule skips events while an earlier job runs",
            Some(_) => "its schedule could not start a job",
        };
        let error = refused(ErrorKind::FailedPrecondition, name, reason);
        Err(error.with_next_step(format!("Run `fleetctl schedule get {name}` for its latest events.")))
    }

    /// The job, with its state and output if it ends within `wait`.
    async fn job_after(&self, job: JobId, wait: Duration) -> Result<v1::FireTriggerResponse, Error> {
        let mut response =
            v1::FireTriggerResponse { job_id: job.as_bytes().to_vec(), ..v1::FireTriggerResponse::default() };
        if wait.is_zero() {
            return Ok(response);
        }
        until_ended(&self.site, &self.node, job, wait).await?;
        let (row, ending) = {
            let reader = self.site.reader()?;
            let job = fleet_model::jobs::chains::current(&reader, job).map_err(read_failed)?;
            (listed(&reader, job).map_err(read_failed)?, jobs::ending(&reader, job).map_err(read_failed)?)
        };
        if let Some(state) = row.map(|row| row.state()).filter(|state| state.is_ended()) {
            response.state = state.as_str().to_owned();
            if let Some(Ending::Output(output)) = ending {
                response.output = self.site.read(output).await?;
            }
        }
        Ok(response)
    }

    /// Forgets removed files, moves a cursor, and records deliveries and an error.
    async fn note_here(&self, request: v1::FireTriggerRequest, trigger: &Trigger) -> Result<(), Error> {
        let (name, id) = (request.name, trigger.id);
        if request.removed.len() > PURGED_ROWS_PER_ENTRY_MAX {
            let reason = format!("a report may name at most {PURGED_ROWS_PER_ENTRY_MAX} files");
            return Err(refused(ErrorKind::InvalidInput, &name, &reason));
        }
        if !request.removed.is_empty() {
            let node = NodeId::from_slice(&request.node_id).unwrap_or_default();
            let files = request.removed.iter().filter_map(|path| Digest::from_slice(path)).collect();
            let command = TriggerCommand::ForgetFiles { name: name.clone(), id, node, files };
            self.site.propose(Action::Trigger(Box::new(command))).await?;
        }
        if let Some(step) = &request.cursor {
            self.site.propose(Action::Trigger(Box::new(advance(&name, trigger, step, None)?))).await?;
        }
        if !request.deliveries.is_empty() {
            deliveries::store(&self.site, &name, id, request.deliveries).await?;
        }
        if let Some(error) = request.error.filter(|error| *error != trigger.stats.error) {
            let error = error.chars().take(ERROR_CHARACTERS_MAX).collect();
            let command = TriggerCommand::NoteError { name, id, error };
            self.site.propose(Action::Trigger(Box::new(command))).await?;
        }
        Ok(())
    }
}

/// The command that moves the cursor of a mail trigger, with its `event`.
fn advance(
    name: &str,
    trigger: &Trigger,
    step: &v1::CursorStep,
    event: Option<(Publication, Option<Content>)>,
) -> Result<TriggerCommand, Error> {
    // Only a site whose nodes all know this command has mail triggers.
    let from = Digest::from_slice(&step.from).filter(|_| trigger.mail().is_some() && step.to.len() <= CURSOR_BYTES_MAX);
    let from = from.ok_or_else(|| refused(ErrorKind::InvalidInput, name, "the cursor is not one of this trigger"))?;
    Ok(TriggerCommand::Advance { name: name.to_owned(), id: trigger.id, from, to: step.to.clone(), event })
}

/// Whether `schedule` starts a job for each event of its trigger, so that the leader need not read the events again. An
/// operator may have changed its strategy.
pub(crate) fn starts_directly(schedule: &Schedule, trigger: &Trigger) -> bool {
    let strategy = own_strategy(&trigger.event_type);
    schedule.plan.timing == Timing::On { types: vec![trigger.event_type.clone()], strategy }
}

/// Whether the jobs of `trigger` get the body of a request instead of its event.
pub(crate) fn passes_body(trigger: &Trigger) -> bool {
    trigger.form().is_some() || trigger.webhook().is_some_and(|webhook| webhook.options.passes_body)
}

/// The input of the job that `event` starts directly, JSON.
fn job_input(request: &v1::FireTriggerRequest, trigger: &Trigger, event: &Map<String, Value>) -> Vec<u8> {
    match passes_body(trigger) {
        true => plain_input(event.get("data").unwrap_or(&Value::Null)).to_string().into_bytes(),
        false => [b"[".as_slice(), &request.event, b"]"].concat(),
    }
}

/// Whether all nodes of the site know waiting starts.
pub(crate) fn starts_can_wait(reader: &StateReader) -> Result<bool, Error> {
    Ok(jobs::site(reader).map_err(read_failed)?.gate >= since::WAITING_STARTS)
}

/// Why `schedule` takes no event of `trigger` now. Nothing is stored for a refused event, so its source still has it.
fn schedule_refusal(
    reader: &StateReader,
    name: &str,
    trigger: &Trigger,
    schedule: &Schedule,
) -> Result<Option<Obstacle>, Error> {
    let can_wait = trigger.can_wait() && starts_can_wait(reader)?;
    let obstacle = schedules::obstacle(reader, name, schedule, site_clock().now()).map_err(read_failed)?;
    Ok(obstacle.filter(|obstacle| !(can_wait && matches!(obstacle, Obstacle::Paused | Obstacle::EarlierJob))))
}

/// Refuses an event that would be lost, or comes too early.
pub(crate) fn check(
    reader: &StateReader,
    name: &str,
    trigger: &Trigger,
    schedule: Option<&Schedule>,
) -> Result<(), Error> {
    if trigger.is_disabled {
        return Err(refused(ErrorKind::FailedPrecondition, name, "it is disabled"));
    }
    if let Some(reason) = disconnection(trigger, schedule) {
        let error = refused(ErrorKind::FailedPrecondition, name, reason);
        return Err(error.with_next_step(format!("Run `fleetctl trigger set {name} --workflow WORKFLOW`.")));
    }
    if let Some(schedule) = schedule
        && let Some(obstacle) = schedule_refusal(reader, name, trigger, schedule)?
    {
        let error =
            refused(ErrorKind::FailedPrecondition, name, &format!("its schedule starts no jobs now: {obstacle}"));
        return Err(error.with_next_step(format!("Run `fleetctl schedule get {name}`, and resume it if it is paused.")));
    }

    let now = site_clock().now();
    let wait_ms = trigger.cooldown_left_ms(now);
    if wait_ms > 0 {
        let reason = format!("the cooldown ends in {wait_ms} ms");
        let wait = Duration::from_secs(wait_ms.div_ceil(1_000));
        return Err(refused(ErrorKind::ResourceExhausted, name, &reason).with_retry_after(wait));
    }
    Ok(())
}

/// Whether `event` is about a file whose robot has stored a copy.
fn names_copy(request: &v1::FireTriggerRequest, event: &Map<String, Value>) -> bool {
    request.file.is_some() && event.get("data").is_some_and(|data| data.get("copyId").is_some())
}

fn event_of(request: &v1::FireTriggerRequest) -> Result<Map<String, Value>, Error> {
    serde_json::from_slice(&request.event).map_err(|source| {
        refused(ErrorKind::InvalidInput, &request.name, "the event is not a JSON object").with_source(source)
    })
}

/// The event for the jobs that listen. If it is too large for them, only the job that it starts directly gets the body.
pub(crate) fn published(
    name: &str,
    mut event: Map<String, Value>,
    bytes: usize,
    is_direct: bool,
) -> Result<CloudEvent, Error> {
    if bytes > EVENT_BYTES_MAX {
        if !is_direct {
            let reason = format!("the event has {bytes} bytes; without a workflow, at most {EVENT_BYTES_MAX} fit");
            return Err(refused(ErrorKind::InvalidInput, name, &reason));
        }
        if let Some(data) = event.get_mut("data").and_then(Value::as_object_mut) {
            data.insert("body".to_owned(), Value::Null);
            data.insert("error".to_owned(), format!("the body is left out: the event has {bytes} bytes").into());
        }
    }
    CloudEvent::new(event).map_err(|problem| refused(ErrorKind::InvalidInput, name, &problem.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(body: &str) -> (Map<String, Value>, usize) {
        let event = json!({
            "specversion": "1.0",
            "id": "1",
            "source": "/triggers/a",
            "type": "t",
            "data": { "method": "POST", "body": body },
        });
        (event.as_object().expect("an object").clone(), event.to_string().len())
    }

    #[test]
    fn large_body_is_only_in_the_input_of_the_job() {
        let body = |body: &str, is_direct| {
            let (event, bytes) = event(body);
            published("a", event, bytes, is_direct).map(|event| event.to_json()["data"]["body"].clone())
        };
        assert_eq!(body("small", false).expect("it fits"), "small");
        let large = "x".repeat(EVENT_BYTES_MAX);
        assert_eq!(body(&large, true).expect("the rest fits"), Value::Null);
        assert_eq!(body(&large, false).expect_err("listeners would miss it").kind, ErrorKind::InvalidInput);
    }
}
