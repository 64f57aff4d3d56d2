//! Creates, lists and controls triggers, on the leader. Other modules create their events.
//!
//! A trigger with a workflow has its own schedule with the same name. The schedule is created first, so that each event
//! starts a job. If the trigger itself is then refused, the schedule stays, and a repeated command uses it.

mod form;
mod mail;
mod polling;
mod preview;
mod settings;
mod webhook;

use fleet_core::error::chain;
use fleet_core::{Clock, Error, ErrorKind, JobId, site_clock};
use fleet_gateway::ActingClient;
use fleet_model::command::Action;
use fleet_model::triggers::command::TriggerCommand;
use fleet_model::triggers::record::{Trigger, TriggerSource};
use fleet_model::{schedules, triggers};
use fleet_protocol::pb::v1;
use fleet_schedules::{Schedules, WorkflowSchedule};
use fleet_site_access::{not_found, read_failed};
use fleet_store::StateReader;
use fleet_submission::playbooks::check_change;
use uuid::Uuid;

use crate::{Triggers, deliveries, own_schedule, own_strategy, shown_error, shown_warning};

impl Triggers {
    pub(super) async fn put(
        &self,
        client: &ActingClient,
        request: v1::PutTriggerRequest,
    ) -> Result<v1::Trigger, Error> {
        let operation = format!("set trigger `{}`", request.name);
        let edit = self.site.edits().begin(&format!("trigger/{}", request.name));
        let trigger = self.store(client, request).await.map_err(|mut error| {
            error.message = format!("{operation}: {}", error.message);
            error
        })?;
        edit.succeed();
        Ok(trigger)
    }

    async fn store(&self, client: &ActingClient, request: v1::PutTriggerRequest) -> Result<v1::Trigger, Error> {
        let v1::PutTriggerRequest { name, settings, create, workflow, schedule: plan, disabled, schedule_paused } =
            request;
        let first = first_schedule(plan, schedule_paused, create && !workflow.is_empty())?;
        settings::check_name(&name)?;
        self.submissions.check_reserve()?;
        let reader = self.site.current_reader().await?;
        let known = triggers::trigger(&reader, &name).map_err(read_failed)?;
        if known.is_none() && !create {
            return Err(unknown(&name));
        }
        let changes = settings.unwrap_or_default();
        let mut wanted =
            settings::stored(Uuid::new_v4().as_u128(), &name, known.as_ref().filter(|_| !create), &changes)?;
        wanted.is_disabled = disabled;
        if let TriggerSource::Mail(mail) = &mut wanted.source {
            if !workflow.is_empty() {
                mail.namespace = WorkflowSchedule::read(&workflow).await?.namespace;
            }
            mail::check_author(mail, &client.sender.name, client.sender.may_deploy(&mail.namespace))?;
        }
        // The source chooses the input of the workflow.
        if let Some(known) = known.as_ref().filter(|_| workflow.is_empty() && changes.poll_file.is_some())
            && let Some(schedule) = own_schedule(&reader, &name, known)?
        {
            self.submissions.admit_input(client, &schedule.plan.spec).await?;
        }
        let definition = match &mut wanted.source {
            TriggerSource::Poll(poll) => self.admit_source(client, poll, changes.poll_file).await?,
            _ => None,
        };
        if let Some(known) = known.as_ref().filter(|_| create) {
            self.check_repeated(client, &reader, &name, (known, &wanted), workflow, first).await?;
            return self.trigger_message(&reader, &name, known);
        }
        let schedule = match &known {
            Some(known) => changed_schedule(client, &reader, &name, known)?,
            None => None,
        };
        if schedule.is_none() && workflow.is_empty() {
            check_without_workflow(&wanted)?;
        }
        if wanted.form().is_some() && !workflow.is_empty() {
            form::check_workflow(workflow.clone()).await?;
        }
        // A refusal must come before the schedule gets another workflow.
        let put = |trigger: Trigger| match trigger.poll() {
            Some(_) => TriggerCommand::PutPolling {
                name: name.clone(),
                trigger,
                is_new: create,
                definition: definition.clone(),
            },
            None => TriggerCommand::Put { name: name.clone(), trigger, is_new: create },
        };
        // A trigger whose schedule was deleted still refuses its events, until it gets a workflow.
        let deleted_schedule = known.as_ref().and_then(|known| known.schedule);
        let is_renamed = known.is_some_and(|known| known.event_type != wanted.event_type);
        let schedule = match schedule {
            Some(id) if workflow.is_empty() && !is_renamed => Some(id),
            None if workflow.is_empty() => deleted_schedule,
            known => {
                Some(self.put_own_schedule(client, &name, workflow, first, &wanted.event_type, known.is_none()).await?)
            }
        };
        self.propose_trigger(put(Trigger { schedule, ..wanted })).await?;
        self.trigger_now(&name)
    }

    /// Refuses to create a trigger that exists, unless the request repeats the first one.
    async fn check_repeated(
        &self,
        client: &ActingClient,
        reader: &StateReader,
        name: &str,
        (known, wanted): (&Trigger, &Trigger),
        workflow: Vec<u8>,
        first: Box<v1::PutScheduleRequest>,
    ) -> Result<(), Error> {
        let has_schedule = own_schedule(reader, name, known)?.is_some();
        let mut is_repeat = settings::are_same(known, wanted) && has_schedule != workflow.is_empty();
        if is_repeat && has_schedule {
            // The schedule exists. With the same workflow, it stays unchanged; another workflow is a conflict.
            match self.put_own_schedule(client, name, workflow, first, &wanted.event_type, true).await {
                Ok(_) => {}
                Err(error) if error.kind == ErrorKind::Conflict => is_repeat = false,
                Err(error) => return Err(error),
            }
        }
        if is_repeat {
            return Ok(());
        }
        let error = Error::new(ErrorKind::Conflict, "it already exists with other settings");
        Err(error.with_next_step(format!("Change it with `fleetctl trigger set {name}`.")))
    }

    /// Creates the schedule that starts a job for each event, or changes it. Returns its id.
    async fn put_own_schedule(
        &self,
        client: &ActingClient,
        name: &str,
        workflow: Vec<u8>,
        first: Box<v1::PutScheduleRequest>,
        event_type: &str,
        create: bool,
    ) -> Result<u128, Error> {
        if !workflow.is_empty() {
            let site = WorkflowSchedule::read(&workflow).await?.site;
            if let Some(site) = site.filter(|site| *site != self.submissions.own_site) {
                let error = Error::new(ErrorKind::InvalidInput, format!("its workflow belongs to site {site}"));
                return Err(error.with_next_step(format!("Create the trigger there: add `--site {site}`.")));
            }
        }
        let plan = v1::SchedulePlan { on: Some(own_strategy(event_type)), ..first.plan.unwrap_or_default() };
        let request = v1::PutScheduleRequest {
            name: name.to_owned(),
            workflow,
            plan: Some(plan),
            create,
            deployed: false,
            paused: first.paused,
        };
        self.schedules.store(client, request).await?;
        let schedule = schedules::schedule(&self.site.reader()?, name).map_err(read_failed)?;
        schedule.map(|schedule| schedule.id).ok_or_else(|| not_found("schedule", name))
    }

    async fn propose_trigger(&self, command: TriggerCommand) -> Result<(), Error> {
        let action = Action::Trigger(Box::new(command));
        self.site.propose(action).await.map(drop)
    }

    /// The trigger as applied here, after this node has changed it.
    fn trigger_now(&self, name: &str) -> Result<v1::Trigger, Error> {
        let reader = self.site.reader()?;
        let trigger = triggers::trigger(&reader, name).map_err(read_failed)?.ok_or_else(|| unknown(name))?;
        self.trigger_message(&reader, name, &trigger)
    }

    fn trigger_message(&self, reader: &StateReader, name: &str, trigger: &Trigger) -> Result<v1::Trigger, Error> {
        let schedule = own_schedule(reader, name, trigger)?;
        let progress = triggers::poll_progress(reader, trigger.id).map_err(read_failed)?;
        let poll_job = (progress.number > 0).then(|| JobId::of_tick(trigger.id, progress.number));
        let ended = schedule
            .as_ref()
            .map(|schedule| Schedules::last_ended(reader, schedule))
            .transpose()
            .map_err(read_failed)?;
        let (last_job_id, last_result) = ended.flatten().unwrap_or_default();
        let newer_version =
            schedule.as_ref().and_then(|schedule| self.schedules.newer_version(&schedule.plan.spec.workflow));
        let section = trigger.webhook().map(|_| "hooks").or(trigger.form().map(|_| "forms"));
        let waiting = schedule.as_ref().map(|schedule| Schedules::waiting(reader, name, schedule)).transpose()?;
        let (waiting, waiting_reason) = waiting.unwrap_or_default();
        let recent_failures =
            schedule.as_ref().map_or(Ok(0), |schedule| Schedules::recent_failures(reader, schedule))?;
        Ok(v1::Trigger {
            waiting,
            waiting_reason,
            recent_failures,
            name: name.to_owned(),
            settings: Some(settings::message(trigger)),
            enabled: !trigger.is_disabled,
            created_ms: trigger.created_at.0,
            changed_ms: trigger.changed_at.0,
            fired: trigger.stats.fired,
            last_ms: trigger.stats.last_at.map_or(0, |last| last.0),
            error: shown_error(name, trigger, schedule.as_ref(), site_clock().now()),
            warning: shown_warning(trigger).unwrap_or_default(),
            principal: schedule.as_ref().map(|schedule| schedule.plan.spec.principal_name()).unwrap_or_default(),
            workflow: schedule.map(|schedule| schedule.plan.spec.workflow.to_string()).unwrap_or_default(),
            site: self.site.name().to_owned(),
            url: section
                .zip(self.public_url.as_ref())
                .map(|(section, base)| format!("{base}/{section}/{name}"))
                .unwrap_or_default(),
            deliveries: Vec::new(),
            poll_job_id: poll_job.map(|job| job.to_string()).unwrap_or_default(),
            remembered_items: progress.items,
            last_job_id,
            last_result,
            newer_version: newer_version.unwrap_or_default(),
        })
    }

    pub(super) async fn list(&self, request: v1::ListTriggersRequest) -> Result<v1::ListTriggersResponse, Error> {
        let reader = self.site.current_reader().await?;
        let name = request.name;
        if !name.is_empty() {
            let trigger = triggers::trigger(&reader, &name).map_err(read_failed)?.ok_or_else(|| unknown(&name))?;
            let deliveries = deliveries::latest(&reader, &name, &trigger)?;
            let trigger = v1::Trigger { deliveries, ..self.trigger_message(&reader, &name, &trigger)? };
            return Ok(v1::ListTriggersResponse { triggers: vec![trigger] });
        }
        let rows = triggers::all(&reader).map_err(read_failed)?;
        let triggers = rows.iter().map(|(name, trigger)| self.trigger_message(&reader, name, trigger));
        Ok(v1::ListTriggersResponse { triggers: triggers.collect::<Result<_, Error>>()? })
    }

    pub(super) async fn control(
        &self,
        client: &ActingClient,
        request: v1::ControlTriggerRequest,
    ) -> Result<v1::Trigger, Error> {
        let reader = self.site.current_reader().await?;
        let action = request.action();
        let name = request.name;
        let known = triggers::trigger(&reader, &name).map_err(read_failed)?.ok_or_else(|| unknown(&name))?;
        let schedule = changed_schedule(client, &reader, &name, &known)?;
        let command = match action {
            v1::TriggerAction::Enable => TriggerCommand::Enable { name: name.clone(), is_enabled: true },
            v1::TriggerAction::Disable => TriggerCommand::Enable { name: name.clone(), is_enabled: false },
            v1::TriggerAction::Delete => {
                let deleted = self.trigger_message(&reader, &name, &known)?;
                if schedule.is_some() {
                    self.schedules.settle_events(&name).await?;
                    self.schedules.discard_starts(&name, request.discard).await?;
                }
                self.propose_trigger(TriggerCommand::Delete { name: name.clone() }).await?;
                if let Err(error) = deliveries::delete(&self.site, &name).await {
                    tracing::warn!(trigger = name, error = %chain(&error), "the deliveries of a deleted trigger remain stored");
                }
                return Ok(deleted);
            }
            v1::TriggerAction::Unspecified => {
                return Err(Error::new(ErrorKind::InvalidInput, "control a trigger: no action given"));
            }
        };
        self.propose_trigger(command).await?;
        self.trigger_now(&name)
    }
}

/// The id of the schedule of a trigger that the requester changes. Only operators change the trigger of a playbook.
fn changed_schedule(
    client: &ActingClient,
    reader: &StateReader,
    name: &str,
    trigger: &Trigger,
) -> Result<Option<u128>, Error> {
    trigger.poll().map_or(Ok(()), |poll| check_change(client, &poll.source))?;
    let schedule = own_schedule(reader, name, trigger)?;
    schedule.map(|schedule| check_change(client, &schedule.plan.spec).map(|()| schedule.id)).transpose()
}

/// The settings with which the schedule of a new trigger begins, so that they apply to its first event too.
fn first_schedule(
    plan: Option<v1::SchedulePlan>,
    paused: bool,
    is_new: bool,
) -> Result<Box<v1::PutScheduleRequest>, Error> {
    if (plan.is_some() || paused) && !is_new {
        return Err(settings::refused("only a new trigger with a workflow takes the settings of its schedule"));
    }
    Ok(Box::new(v1::PutScheduleRequest { plan, paused, ..v1::PutScheduleRequest::default() }))
}

/// Refuses settings that only work with a workflow.
fn check_without_workflow(trigger: &Trigger) -> Result<(), Error> {
    Err(settings::refused(match &trigger.source {
        TriggerSource::Webhook(webhook) if webhook.waits || webhook.options.passes_body => {
            "only a trigger with a workflow can wait for its job, or pass it the body"
        }
        TriggerSource::Poll(_) => "a polling trigger needs `--workflow`, which runs for each new item",
        TriggerSource::Form(_) => "a form needs `--workflow`, whose input schema gives it its fields",
        TriggerSource::Webhook(_) | TriggerSource::Files(_) | TriggerSource::Mail(_) => return Ok(()),
    }))
}

fn unknown(name: &str) -> Error {
    not_found("trigger", name).with_next_step("Run `fleetctl trigger list` for all triggers.")
}
