//! Creates, lists and controls schedules, on the leader. The state machine and the scheduler start their jobs.

use fleet_core::{Clock, Digest, Error, ErrorKind, JobId, SiteName, Timestamp, WorkflowName, limits, site_clock};
use fleet_gateway::ActingClient;
use fleet_model::command::Action;
use fleet_model::jobs::record::{Authorship, JobSpec};
use fleet_model::queues::record::DEFAULT_QUEUE;
use fleet_model::schedules::command::ScheduleCommand;
use fleet_model::schedules::record::{AddedScheduleChange, CatchUp, SCHEDULES_QUEUE, Schedule, SchedulePlan, Timing};
use fleet_model::{jobs, queues, schedules};
use fleet_node::decisions::schedules::next_tick;
use fleet_protocol::pages::limits::{PAGE_ITEMS_MAX, Room, page_items};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_rpc;
use fleet_protocol::scope::Scope;
use fleet_protocol::status::error_of;
use fleet_schedule::Recurrence;
use fleet_site_access::forward::answer_with_new_fields;
use fleet_site_access::{not_found, read_failed};
use fleet_store::numbered::Added;
use fleet_store::{Content, StateReader};
use fleet_submission::job_request;
use fleet_submission::playbooks::{check_change, take_over_mandate};
use prost::Message;
use tonic::{Request, Response};
use uuid::Uuid;

use crate::waiting_times::WaitingTimes;
use crate::{NEW_FIELDS, Schedules, WorkflowSchedule, backfill, input, plan, waiting_times};

/// Default number of ticks in a preview.
const TICKS_DEFAULT: u32 = 10;

/// The specification for settings that start no jobs: they are only checked or previewed.
pub fn no_jobs() -> JobSpec {
    JobSpec {
        workflow: WorkflowName { namespace: String::new(), name: String::new(), version: String::new() },
        definition: Digest::default(),
        interpreter: 1,
        site: SiteName::default(),
        tags: Vec::new(),
        capabilities: Vec::new(),
        lost_max: 0,
        finish_within_ms: None,
        retry_of: None,
        principal: Authorship::not_admitted(),
    }
}

/// `error` with the operation in front of its message.
fn during(operation: &str) -> impl Fn(Error) -> Error + '_ {
    move |mut error| {
        let message = error.reason();
        error.message = format!("{operation}: {message}");
        error
    }
}

pub(crate) fn check_name(name: &str) -> Result<(), Error> {
    let is_valid = !name.trim().is_empty() && !name.contains(char::is_control);
    if is_valid && name.len() <= limits::OBJECT_NAME_BYTES_MAX {
        return Ok(());
    }
    let message = format!(
        "the name of a schedule has 1 to {} bytes without line breaks, such as `nightly-report`",
        limits::OBJECT_NAME_BYTES_MAX
    );
    Err(Error::new(ErrorKind::InvalidInput, message))
}

impl Schedules {
    /// Has the leader of `site` act on the schedule of a deployed workflow.
    ///
    /// # Errors
    /// The leader's error; `Unavailable` if there is no leader, or no link to the site.
    pub async fn put_at(
        &self,
        client: &ActingClient,
        site: &SiteName,
        request: v1::PutScheduleRequest,
    ) -> Result<v1::PutScheduleResponse, Error> {
        if *site != self.submissions.own_site {
            return self.others.for_sender(client.sender.clone()).ask(site, "PutSchedule", &request).await;
        }

        let mut request = Request::new(request);
        client.name_in(&mut request);
        let put = |request| Box::pin(self.put(client, request));
        let answered = answer_with_new_fields(&self.site, request, put, fleet_rpc::PUT_SCHEDULE, NEW_FIELDS).await;
        answered.map(Response::into_inner).map_err(|status| error_of(&status))
    }

    /// Creates or changes the schedule of `request`, on the leader. Unlike a client's request, this counts as no edit.
    pub async fn store(
        &self,
        client: &ActingClient,
        mut request: v1::PutScheduleRequest,
    ) -> Result<v1::PutScheduleResponse, Error> {
        let operation = format!("set schedule `{}`", request.name);
        let file = self.accept_request(client, &mut request, &operation).await?;
        let other_site =
            file.as_ref().and_then(|file| file.site.clone()).filter(|site| *site != self.submissions.own_site);
        if let Some(site) = other_site.as_ref().filter(|_| !request.deployed) {
            return self.others.for_sender(client.sender.clone()).ask(site, "PutSchedule", &request).await;
        }

        let reader = self.site.current_reader().await?;
        let existing = schedules::schedule(&reader, &request.name).map_err(read_failed)?;
        existing.iter().try_for_each(|existing| check_change(client, &existing.plan.spec))?;
        let is_here = other_site.is_none() && file.as_ref().is_some_and(WorkflowSchedule::has_timing);
        if request.deployed && !is_here {
            return self.remove_deployed(request.name, existing.as_ref(), &operation).await;
        }
        if existing.is_none() && !request.create && !request.deployed {
            return Err(not_found("schedule", &request.name)
                .with_next_step("Run `fleetctl schedule create` to create it, or `fleetctl schedule list` for all."));
        }

        let (plan, definition) =
            self.new_plan(client, &reader, &request, file, existing.as_ref()).await.map_err(during(&operation))?;
        let followed = schedules::follows(&reader, &request.name).map_err(read_failed)?;
        let asked = request.plan.as_ref().and_then(|plan| plan.follow_latest);
        let follows = asked.unwrap_or(followed);
        if follows && existing.as_ref().is_some_and(|existing| existing.is_deployed) {
            let message = format!("{operation}: each deployment of its workflow updates it already");
            return Err(Error::new(ErrorKind::InvalidInput, message));
        }
        if follows && !(followed && request.workflow.is_empty()) {
            self.check_follower(&plan, !request.workflow.is_empty()).await.map_err(during(&operation))?;
        }

        self.settle_before_change(&request.name, existing.as_ref(), &plan).await?;
        let waiting = WaitingTimes::of_change(&reader, &request.name, existing.as_ref(), &plan)?;
        let command = put_command(&reader, &request, existing.as_ref(), plan, definition, &waiting)
            .map_err(during(&operation))?;
        let follow = (follows != followed).then(|| ScheduleCommand::Follow { name: request.name.clone(), follows });
        let result = match existing {
            None => "created",
            Some(_) if command.is_none() && follow.is_none() => "unchanged",
            Some(_) => "changed",
        };

        let mut commands = [command, follow];
        // Otherwise the leader could replace the version that the schedule is meant to keep.
        if !follows && !request.create {
            commands.reverse();
        }
        for command in commands.into_iter().flatten() {
            self.propose_schedule(command, &operation).await?;
        }

        waiting.check_all_kept(&request.name)?;
        if follows {
            self.update_follower(&self.submissions.catalog.workflows(None), &request.name).await?;
        }
        let schedule = Some(self.schedule_now(request.name).await?);
        Ok(v1::PutScheduleResponse { schedule, result: result.to_owned(), was_paused: false })
    }

    /// Checks what needs no stored schedule, and converts the workflow of `request` to the standard language. Returns the schedule
    /// in that workflow, if the request has a workflow.
    async fn accept_request(
        &self,
        client: &ActingClient,
        request: &mut v1::PutScheduleRequest,
        operation: &str,
    ) -> Result<Option<WorkflowSchedule>, Error> {
        check_name(&request.name).map_err(during(operation))?;
        if request.deployed {
            self.submissions.check_deployed_schedule(client, &request.name)?;
        }
        self.submissions.check_reserve()?;
        if request.create && !request.deployed {
            self.submissions.preferences.check_workflow(&request.workflow).map_err(during(operation))?;
        }
        if request.workflow.is_empty() {
            return Ok(None);
        }

        let workflow = std::mem::take(&mut request.workflow);
        request.workflow = self.submissions.intake.standard(workflow).await.map_err(during(operation))?;
        WorkflowSchedule::read(&request.workflow).await.map(Some).map_err(during(operation))
    }

    /// Removes the schedule that an earlier version of a workflow created.
    async fn remove_deployed(
        &self,
        name: String,
        existing: Option<&Schedule>,
        operation: &str,
    ) -> Result<v1::PutScheduleResponse, Error> {
        if !existing.is_some_and(|existing| existing.is_deployed) {
            return Ok(v1::PutScheduleResponse { result: "none".to_owned(), ..v1::PutScheduleResponse::default() });
        }
        self.settle_events(&name).await?;
        let next_step = format!("Run `fleetctl schedule delete {name}` when no starts wait, or add `--discard` to it.");
        let checked =
            existing.map_or(Ok(()), |existing| waiting_times::check_deletion(&self.site.reader()?, &name, existing, 0));
        let deleted = match checked {
            Ok(()) => self.propose_schedule(ScheduleCommand::Delete { name, only_deployed: true }, operation).await,
            refused => refused,
        };
        deleted.map_err(|error| match error.kind {
            ErrorKind::FailedPrecondition => error.with_next_step(next_step),
            _ => error,
        })?;
        let was_paused = existing.is_some_and(|existing| existing.is_paused);
        Ok(v1::PutScheduleResponse { schedule: None, result: "removed".to_owned(), was_paused })
    }

    /// The settings after `request`, and the definition of the jobs.
    async fn new_plan(
        &self,
        client: &ActingClient,
        reader: &StateReader,
        request: &v1::PutScheduleRequest,
        file: Option<WorkflowSchedule>,
        existing: Option<&Schedule>,
    ) -> Result<(SchedulePlan, Content), Error> {
        let changed = existing.filter(|_| !request.create && !request.deployed);
        let reads_time = changed.is_none() && file.as_ref().is_some_and(|file| file.reads_time);
        let base = match (changed, file) {
            (Some(existing), _) => plan::message(&existing.plan),
            (None, Some(file)) => file.settings,
            (None, None) => {
                let error = Error::new(ErrorKind::InvalidInput, "a new schedule needs a workflow");
                return Err(error.with_next_step("Name a workflow file or a deployed workflow."));
            }
        };
        let changes = request.plan.clone().unwrap_or_default();
        let has_new_times = changed.is_none() || changes.cron.is_some();
        let zone = self.submissions.preferences.zone.as_deref().filter(|_| has_new_times);
        let settings = plan::for_periods(plan::in_zone(plan::merged(base, changes), zone), reads_time);
        let queue = settings.queue.as_deref().filter(|queue| !queue.is_empty()).unwrap_or(SCHEDULES_QUEUE);
        let can_be_missing = [DEFAULT_QUEUE, SCHEDULES_QUEUE].contains(&queue);
        if !can_be_missing && queues::queue(reader, queue).map_err(read_failed)?.is_none() {
            let next_step = format!("Run `fleetctl queue create {queue}` first.");
            return Err(not_found("queue", queue).with_next_step(next_step));
        }
        let (mut spec, definition) = match changed.filter(|_| request.workflow.is_empty()) {
            Some(existing) => {
                if settings.input.is_some() {
                    self.submissions.admit_input(client, &existing.plan.spec).await?;
                }
                (existing.plan.spec.clone(), definition_of(reader, &existing.plan.spec)?)
            }
            None => self.job_of(client, request.workflow.clone()).await?,
        };
        take_over_mandate(client, &mut spec)?;
        if let Some(known) =
            existing.map(|existing| &existing.plan.spec).filter(|known| is_repeat(request, known, &spec))
        {
            spec.principal.clone_from(&known.principal);
        }
        let input = match (&settings.input, changed) {
            (Some(input), _) => self.site.store_content(input::checked(input)?).await?,
            (None, Some(existing)) => existing.plan.input.clone(),
            (None, None) => Content::inline("{}"),
        };
        let plan = plan::stored(&settings, spec, input)?;
        // A schedule from before this check can still get other settings.
        let is_checked = |known: &&Schedule| known.plan.has_same_jobs(&plan);
        if existing.filter(is_checked).is_none() {
            self.check_plan_input(&plan, definition.clone()).await?;
        }
        Ok((plan, definition))
    }

    /// The specification and the definition of the jobs that run `workflow`, with the same checks as a submit.
    pub async fn job_of(&self, client: &ActingClient, workflow: Vec<u8>) -> Result<(JobSpec, Content), Error> {
        let mut job = self.submissions.intake.take(job_request(workflow)).await?;
        self.submissions.admit(client, &mut job).await?;
        Ok((job.spec, self.site.store_content(job.definition).await?))
    }

    /// Drops the waiting starts of the schedule `name`, unless there are more than `count`. A count of 0 drops none.
    pub async fn discard_starts(&self, name: &str, count: u64) -> Result<(), Error> {
        if count == 0 {
            return Ok(());
        }
        let command = ScheduleCommand::Discard { name: name.to_owned(), count };
        self.propose_schedule(command, "discard the waiting starts").await
    }

    /// Gives each event that the site has accepted its job or its waiting start, before the schedule stops reading such events.
    pub async fn settle_events(&self, name: &str) -> Result<(), Error> {
        match Box::pin(self.node.read_events_for(name)).await {
            // A full or broken schedule cannot read on, and an operator must still be able to remove it.
            Err(error) if matches!(error.kind, ErrorKind::ResourceExhausted | ErrorKind::InvalidInput) => Ok(()),
            settled => settled,
        }
    }

    /// Settles the events if the `existing` schedule gets a `plan` with other conditions.
    async fn settle_before_change(
        &self,
        name: &str,
        existing: Option<&Schedule>,
        plan: &SchedulePlan,
    ) -> Result<(), Error> {
        if existing.is_some_and(|existing| existing.plan.timing != plan.timing) {
            self.settle_events(name).await
        } else {
            Ok(())
        }
    }

    async fn propose_schedule(&self, command: ScheduleCommand, operation: &str) -> Result<(), Error> {
        let action = Action::Schedule(Box::new(command));
        self.site.propose(action).await.map(drop).map_err(|error| {
            let error = during(operation)(error);
            match error.kind {
                ErrorKind::Conflict => error.with_next_step("Run `fleetctl schedule set` to change it."),
                _ => error,
            }
        })
    }

    pub(super) async fn list(&self, request: v1::ListSchedulesRequest) -> Result<v1::ListSchedulesResponse, Error> {
        let reader = self.site.current_reader().await?;
        if !request.name.is_empty() {
            let schedule = find(&reader, &request.name)?;
            let mut message = self.one_schedule(&reader, request.name, &schedule).await?;
            // Only here, because inputs may be large.
            let definition = match request.definition {
                true => self.site.read(definition_of(&reader, &schedule.plan.spec)?).await?,
                false => Vec::new(),
            };
            let input = self.site.read(schedule.plan.input).await?;
            message.plan.get_or_insert_default().input = Some(input);
            return Ok(v1::ListSchedulesResponse { schedules: vec![message], next: String::new(), definition });
        }
        let refused = |message| Error::new(ErrorKind::InvalidInput, format!("list schedules: {message}"));
        let limit = page_items(request.limit, PAGE_ITEMS_MAX, "schedules").map_err(refused)?;
        let after = Some(request.page.as_str()).filter(|page| !page.is_empty());

        let mut found = Vec::<v1::Schedule>::new();
        let mut room = Room::beside(0);
        let rows = self.submissions.catalog.workflows(None);
        let scope = Scope::from(request.within);
        // One more shows whether there is another page.
        let count = if scope.has_whole_sites() { limit + 1 } else { usize::MAX };
        for (name, schedule) in schedules::list(&reader, after, count).map_err(read_failed)? {
            if !scope.has_namespace(&schedule.plan.spec.workflow.namespace) || !scope.has_queue(&schedule.plan.queue) {
                continue;
            }
            let message = self.schedule_message(&reader, &rows, name, &schedule)?;
            if found.len() == limit || !room.takes(message.encoded_len()) {
                let next = found.last().map(|last| last.name.clone()).unwrap_or_default();
                return Ok(v1::ListSchedulesResponse { schedules: found, next, definition: Vec::new() });
            }
            found.push(message);
        }
        Ok(v1::ListSchedulesResponse { schedules: found, ..v1::ListSchedulesResponse::default() })
    }

    pub(super) async fn control(
        &self,
        client: &ActingClient,
        request: v1::ControlScheduleRequest,
    ) -> Result<v1::ControlScheduleResponse, Error> {
        let reader = self.site.current_reader().await?;
        let schedule = find(&reader, &request.name)?;
        check_change(client, &schedule.plan.spec)?;
        let action = request.action();
        let name = request.name.clone();
        let mut waiting = WaitingTimes::default();
        let (word, command) = match action {
            v1::ScheduleAction::Pause => {
                waiting = WaitingTimes::of_pause(&reader, &name, &schedule)?;
                let added = Added(AddedScheduleChange { waiting_ms: waiting.kept_ms.clone(), is_paused: false });
                ("pause", ScheduleCommand::Pause { name: name.clone(), is_paused: true, next: None, added })
            }
            v1::ScheduleAction::Resume => {
                self.discard_starts(&name, request.discard).await?;
                let next = next_after(&reader, &name, &schedule.plan, schedule.created_at, site_clock().now())?;
                ("resume", ScheduleCommand::resume(name.clone(), next))
            }
            v1::ScheduleAction::Trigger => {
                self.submissions.check_reserve()?;
                let job = JobId::from_slice(&request.job_id).ok_or_else(|| {
                    Error::new(ErrorKind::InvalidInput, "trigger a schedule: the job id is not 16 bytes")
                })?;
                ("trigger", ScheduleCommand::Trigger { name: name.clone(), job })
            }
            v1::ScheduleAction::Delete => {
                waiting_times::check_deletion(&reader, &name, &schedule, request.discard)?;
                self.settle_events(&name).await?;
                self.discard_starts(&name, request.discard).await?;
                ("delete", ScheduleCommand::Delete { name: name.clone(), only_deployed: false })
            }
            v1::ScheduleAction::Backfill => {
                self.submissions.check_reserve()?;
                let command = backfill::command(&reader, &request, &schedule, site_clock().now());
                ("backfill", command.map_err(during(&format!("backfill schedule `{name}`")))?)
            }
            v1::ScheduleAction::CancelBackfill => {
                ("cancel the backfill of", ScheduleCommand::CancelBackfill { name: name.clone() })
            }
            v1::ScheduleAction::Unspecified => {
                return Err(Error::new(ErrorKind::InvalidInput, "control a schedule: no action given"));
            }
        };
        self.propose_schedule(command, &format!("{word} schedule `{name}`")).await?;
        waiting.check_all_kept(&name)?;
        let is_deleted = action == v1::ScheduleAction::Delete;
        let schedule = if is_deleted { None } else { Some(self.schedule_now(name).await?) };
        let job_id = if action == v1::ScheduleAction::Backfill { Vec::new() } else { request.job_id };
        Ok(v1::ControlScheduleResponse { schedule, job_id })
    }

    pub(super) async fn list_ticks(&self, request: v1::ListTicksRequest) -> Result<v1::ListTicksResponse, Error> {
        let refused = |message| Error::new(ErrorKind::InvalidInput, format!("preview a schedule: {message}"));
        let count = page_items(request.count, TICKS_DEFAULT, "ticks").map_err(refused)?;
        let from = if request.from_ms == 0 { site_clock().now() } else { Timestamp(request.from_ms) };
        let changes = request.plan.unwrap_or_default();
        if request.schedule.is_empty() {
            let plan = plan::stored(
                &plan::in_zone(changes, self.submissions.preferences.zone.as_deref()),
                no_jobs(),
                Content::inline("{}"),
            )?;
            return preview(&plan, &ticks(&plan, from, from, count)?, &request.local_zone);
        }
        let reader = self.site.current_reader().await?;
        let schedule = find(&reader, &request.schedule)?;
        let settings = plan::merged(plan::message(&schedule.plan), changes);
        let plan = plan::stored(&settings, schedule.plan.spec, schedule.plan.input)?;
        let ticks = match plan.timing {
            Timing::After(_) => schedule.next.into_iter().collect(),
            _ => ticks(&plan, schedule.created_at, from, count)?,
        };
        preview(&plan, &ticks, &request.local_zone)
    }
}

/// The command that gives a schedule the `plan` of `request`; `None` if the `existing` one has it.
fn put_command(
    reader: &StateReader,
    request: &v1::PutScheduleRequest,
    existing: Option<&Schedule>,
    plan: SchedulePlan,
    definition: Content,
    dropped: &WaitingTimes,
) -> Result<Option<ScheduleCommand>, Error> {
    if existing.is_some_and(|existing| existing.plan == plan && (existing.is_deployed || !request.deployed)) {
        return Ok(None);
    }
    let now = site_clock().now();
    // The ticks that wait to be caught up exist only as a next tick in the past.
    let catches_up = |known: &&Schedule| plan.catch_up == CatchUp::All && known.plan.timing == plan.timing;
    let waiting = existing.filter(catches_up).and_then(|known| known.next).filter(|next| *next <= now);
    let next = match waiting.filter(|_| !matches!(plan.timing, Timing::After(_))) {
        Some(tick) => next_tick(&plan, tick, Timestamp(tick.0.saturating_sub(1)))?,
        None => next_after(reader, &request.name, &plan, existing.map_or(now, |existing| existing.created_at), now)?,
    };
    if existing.is_none_or(|existing| !existing.plan.has_same_ticks(&plan)) {
        check_has_tick(&plan, next)?;
    }
    Ok(Some(ScheduleCommand::Put {
        name: request.name.clone(),
        id: Uuid::new_v4().as_u128(),
        plan,
        definition,
        next: next.filter(|_| existing.is_none_or(|existing| !existing.is_paused)),
        is_new: request.create,
        is_deployed: request.deployed,
        added: Added(AddedScheduleChange { is_paused: request.paused, waiting_ms: dropped.kept_ms.clone() }),
    }))
}

/// Whether `request` with `spec` repeats the creation or deployment of a schedule with `known`, which then keeps its
/// principal.
fn is_repeat(request: &v1::PutScheduleRequest, known: &JobSpec, spec: &JobSpec) -> bool {
    let rights = |spec: &JobSpec| spec.principal.recorded().map(|_| spec.principal.author());
    known.definition == spec.definition && (request.create || request.deployed && rights(known) == rights(spec))
}

/// Refuses a plan whose times have all passed or never come. `next` is its first tick.
pub(crate) fn check_has_tick(plan: &SchedulePlan, next: Option<Timestamp>) -> Result<(), Error> {
    let has_times = matches!(plan.timing, Timing::Every(_) | Timing::Cron { .. } | Timing::At(_));
    if next.is_some() || !has_times {
        return Ok(());
    }
    let reason = "it would never start a job: its times have passed, do not exist, or are outside of its calendar";
    let error = Error::new(ErrorKind::InvalidInput, reason);
    Err(error.with_next_step("`fleetctl schedule preview` shows the times of settings such as `--cron '0 9 * * *'`."))
}

/// The first `count` ticks of `plan` after `from`.
fn ticks(plan: &SchedulePlan, created_at: Timestamp, from: Timestamp, count: usize) -> Result<Vec<Timestamp>, Error> {
    // Later ticks of `after` depend on the end of the next job.
    let count = if matches!(plan.timing, Timing::After(_)) { count.min(1) } else { count };
    let (mut ticks, mut last) = (Vec::new(), from);
    while ticks.len() < count {
        let Some(tick) = next_tick(plan, created_at, last)? else { break };
        ticks.push(tick);
        last = tick;
    }
    Ok(ticks)
}

/// Describes `ticks` in the zone of `plan`, and in `local_zone` unless it is empty.
fn preview(plan: &SchedulePlan, ticks: &[Timestamp], local_zone: &str) -> Result<v1::ListTicksResponse, Error> {
    let (zone, recurrence) = match &plan.timing {
        Timing::Cron { expression, zone } => (zone.as_str(), Some(Recurrence::cron(expression, zone)?)),
        _ => ("UTC", None),
    };
    let describe = |tick: &Timestamp| -> Result<v1::Tick, Error> {
        let local = if local_zone.is_empty() { String::new() } else { fleet_schedule::format(*tick, local_zone)? };
        let note = recurrence.as_ref().map(|recurrence| recurrence.describe(*tick)).unwrap_or_default();
        Ok(v1::Tick { at_ms: tick.0, time: fleet_schedule::format(*tick, zone)?, local, note })
    };
    let ticks = ticks.iter().map(describe).collect::<Result<_, Error>>()?;
    Ok(v1::ListTicksResponse { ticks, zone: zone.to_owned() })
}

/// The next tick of a schedule that is created, changed or resumed at `now`.
fn next_after(
    reader: &StateReader,
    name: &str,
    plan: &SchedulePlan,
    created_at: Timestamp,
    now: Timestamp,
) -> Result<Option<Timestamp>, Error> {
    let Timing::After(delay_ms) = plan.timing else { return next_tick(plan, created_at, now) };
    // The end of a running job determines the next tick. Without one, the delay starts now.
    let is_running = !schedules::running(reader, name, 1).map_err(read_failed)?.is_empty();
    Ok((!is_running).then(|| Timestamp(now.0.saturating_add(delay_ms))))
}

fn definition_of(reader: &StateReader, spec: &JobSpec) -> Result<Content, Error> {
    let definition = jobs::definition(reader, spec.definition).map_err(read_failed)?;
    definition.ok_or_else(|| Error::new(ErrorKind::Internal, format!("definition {} is missing", spec.definition)))
}

pub(crate) fn find(reader: &StateReader, name: &str) -> Result<Schedule, Error> {
    let found = schedules::schedule(reader, name).map_err(read_failed)?;
    found.ok_or_else(|| not_found("schedule", name).with_next_step("Run `fleetctl schedule list` for all schedules."))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2026-12-20T12:00:00Z
    const NOW: Timestamp = Timestamp(1_797_768_000_000);

    fn stored(settings: &v1::SchedulePlan) -> SchedulePlan {
        plan::stored(settings, no_jobs(), Content::inline("{}")).expect("the settings are valid")
    }

    #[test]
    fn schedule_that_never_starts_a_job_is_refused() {
        let none = v1::SchedulePlan::default;
        let cron = |expression: &str| v1::SchedulePlan { cron: Some(expression.to_owned()), ..none() };
        let by_day = Some(r#"{"hours": "08:00-17:00"}"#.to_owned());
        let on = Some(r#"{"one": {"with": {"type": "paid"}}}"#.to_owned());
        for (settings, is_possible) in [
            (cron("0 9 * * *"), true),
            (cron("0 0 30 2 *"), false),
            (v1::SchedulePlan { calendar: by_day, ..cron("0 3 * * *") }, false),
            (v1::SchedulePlan { at_ms: Some(NOW.0 + 1), ..none() }, true),
            (v1::SchedulePlan { at_ms: Some(NOW.0), ..none() }, false),
            (v1::SchedulePlan { every_ms: Some(60_000), ends_ms: Some(NOW.0), ..none() }, false),
            (v1::SchedulePlan { after_ms: Some(60_000), ..none() }, true),
            (v1::SchedulePlan { on, ..none() }, true),
        ] {
            let plan = stored(&settings);
            let next = next_tick(&plan, NOW, NOW).expect("the settings are valid");
            assert_eq!(check_has_tick(&plan, next).is_ok(), is_possible, "{settings:?}");
        }
    }

    #[test]
    fn only_the_first_tick_after_a_job_is_known() {
        let count = |settings: v1::SchedulePlan| ticks(&stored(&settings), NOW, NOW, 5).expect("it is valid").len();
        assert_eq!(count(v1::SchedulePlan { every_ms: Some(60_000), ..v1::SchedulePlan::default() }), 5);
        assert_eq!(count(v1::SchedulePlan { after_ms: Some(60_000), ..v1::SchedulePlan::default() }), 1);
    }
}
