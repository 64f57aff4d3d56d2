//! Creates, changes, lists and controls queues, on the leader.

use fleet_core::{Error, ErrorKind, limits};
use fleet_jobs::team_counts::narrow_queues;
use fleet_model::command::Action;
use fleet_model::jobs::record::JobState;
use fleet_model::queues::command::QueueCommand;
use fleet_model::queues::record::{DEFAULT_QUEUE, Queue};
use fleet_model::schedules::record::SCHEDULES_QUEUE;
use fleet_model::{jobs as state, queues, schedules};
use fleet_protocol::pb::v1;
use fleet_protocol::scope::Scope;
use fleet_site_access::{Site, read_failed};
use fleet_store::StateReader;
use fleet_submission::enqueuing::queue;

use crate::{Queues, rules, teams};

impl Queues {
    pub(super) async fn put(&self, request: v1::PutQueueRequest) -> Result<v1::Queue, Error> {
        let v1::PutQueueRequest { name, rules: asked, clear, create } = request;
        let edit = self.site.edits().begin(&format!("queue/{name}"));
        let reader = self.site.current_reader().await?;
        let known = if create {
            rules::check_name(&name)?;
            rules::of_new_queue(&name)
        } else {
            queue(&reader, &name)?.rules
        };
        let asked = asked.unwrap_or_default();
        let rules = rules::changed(known, &asked, &clear)?;
        let limited_to = queues::namespaces(&reader, &name).map_err(read_failed)?;
        // A new queue has no namespaces unless the request names some, also if a queue with its name exists.
        let namespaces = rules::namespaces(&name, &asked.namespaces, &clear)?.or_else(|| create.then(Vec::new));
        let namespaces = namespaces.unwrap_or_else(|| limited_to.clone());
        rules::check_workflow(&rules, &namespaces)?;
        let held_keys = queues::holds_keys(&reader, &name).map_err(read_failed)?;
        let holds_keys = rules::holds_keys(&rules, asked.hold_key, held_keys && !create)?;
        let known_statuses = queues::no_retry_statuses(&reader, &name).map_err(read_failed)?;
        let statuses = rules::no_retry_statuses(&asked.no_retry_statuses, &clear)?.or_else(|| create.then(Vec::new));
        let command = match (
            statuses.filter(|new| *new != known_statuses),
            namespaces != limited_to || holds_keys != held_keys,
        ) {
            (Some(statuses), _) => QueueCommand::PutWithStatuses {
                name: name.clone(),
                rules,
                is_new: create,
                namespaces,
                holds_keys,
                statuses,
            },
            (None, true) => {
                QueueCommand::PutLimited { name: name.clone(), rules, is_new: create, namespaces, holds_keys }
            }
            (None, false) => QueueCommand::Put { name: name.clone(), rules, is_new: create },
        };
        drop(reader);
        self.site.propose(Action::Queue(Box::new(command))).await.map_err(|error| match error.kind {
            ErrorKind::Conflict => error.with_next_step(format!("Change it with `fleetctl queue set {name}`.")),
            _ => error,
        })?;
        edit.succeed();

        let reader = self.site.reader()?;
        let all = schedules::list(&reader, None, limits::SCHEDULES_MAX as usize).map_err(read_failed)?;
        let has_schedules = name == SCHEDULES_QUEUE || all.iter().any(|(_, schedule)| schedule.plan.queue == name);
        Ok(v1::Queue { has_schedules, ..queue_view(&self.site, &reader, &name)? })
    }

    pub(super) async fn list(&self, request: v1::ListQueuesRequest) -> Result<v1::ListQueuesResponse, Error> {
        let reader = self.site.current_reader().await?;
        let names: Vec<String> = if request.name.is_empty() {
            let all = queues::all(&reader).map_err(read_failed)?;
            let others = all.into_iter().map(|(name, _)| name).filter(|name| name != DEFAULT_QUEUE);
            std::iter::once(DEFAULT_QUEUE.to_owned()).chain(others).collect()
        } else {
            vec![request.name]
        };
        let scope = Scope { namespaces: request.namespaces.clone(), ..Scope::default() };

        // The oldest job of the default queue may stand in the middle of a large backlog.
        let site = self.site.clone();
        let read = move || -> Result<Vec<v1::Queue>, Error> {
            let mut views = names.iter().map(|name| queue_view(&site, &reader, name)).collect::<Result<Vec<_>, _>>()?;
            narrow_queues(&reader, &scope, &mut views)?;
            Ok(views)
        };
        let views = tokio::task::spawn_blocking(read).await;
        let views = views.map_err(|source| Error::new(ErrorKind::Internal, "list queues").with_source(source))?;
        Ok(v1::ListQueuesResponse { queues: views?, namespaces: request.namespaces })
    }

    pub(super) async fn control(&self, request: v1::ControlQueueRequest) -> Result<v1::Queue, Error> {
        let action = request.action();
        let name = request.name;
        let reader = self.site.current_reader().await?;
        let before = queue_view(&self.site, &reader, &name)?;
        let command = match action {
            v1::QueueAction::Pause => QueueCommand::Pause { name: name.clone(), is_paused: true },
            v1::QueueAction::Resume => QueueCommand::Pause { name: name.clone(), is_paused: false },
            v1::QueueAction::Delete => QueueCommand::Delete { name: name.clone() },
            v1::QueueAction::Unspecified => {
                return Err(Error::new(ErrorKind::InvalidInput, "control a queue: no action given"));
            }
        };
        drop(reader);
        let done = self.site.propose(Action::Queue(Box::new(command))).await;
        if action != v1::QueueAction::Delete {
            done?;
            return queue_view(&self.site, &self.site.reader()?, &name);
        }
        match done {
            // A queue that a schedule uses has another next step.
            Err(error) if error.kind == ErrorKind::FailedPrecondition && error.next_step.is_none() => {
                let next_step = format!(
                    "Wait for them, or cancel them with `fleetctl job cancel --queue {name}`. \
                     If you have a scope, ask an administrator to cancel the jobs outside it."
                );
                Err(error.with_next_step(next_step))
            }
            done => done.map(|_| before),
        }
    }
}

fn queue_view(site: &Site, reader: &StateReader, name: &str) -> Result<v1::Queue, Error> {
    let Queue { rules, is_paused, created_at, changed_at } = queue(reader, name)?;
    let counters = queues::counters(reader, name).map_err(read_failed)?;
    let count = |state: JobState| counters.jobs[usize::from(state.number())];
    let namespaces = queues::namespaces(reader, name).map_err(read_failed)?;
    let hold_key = queues::holds_keys(reader, name).map_err(read_failed)?.then_some(true);
    let no_retry_statuses = queues::no_retry_statuses(reader, name).map_err(read_failed)?;
    let oldest_ms = match count(JobState::Queued) {
        0 => None,
        _ => oldest(reader, name).map_err(read_failed)?,
    };

    let rules = v1::QueueRules { namespaces, hold_key, no_retry_statuses, ..rules::message(&rules) };
    Ok(v1::Queue {
        name: name.to_owned(),
        teams: teams::teams(reader, name, &rules).map_err(read_failed)?,
        rules: Some(rules),
        paused: is_paused,
        created_ms: created_at.0,
        changed_ms: changed_at.0,
        jobs: JobState::ALL.into_iter().map(|state| (state.as_str().to_owned(), count(state))).collect(),
        oldest_ms: oldest_ms.unwrap_or_default(),
        site: site.name().to_owned(),
        has_schedules: false,
        shared_counts: Vec::new(),
    })
}

/// When the oldest queued job of a queue was submitted, milliseconds.
fn oldest(reader: &StateReader, name: &str) -> Result<Option<u64>, fleet_store::Error> {
    let Some(job) = queues::oldest_queued(reader, name)? else { return Ok(None) };
    Ok(state::job(reader, job)?.map(|job| job.created_at.0))
}
