//! What the site knows about the start of a draft, and the input that the designer shows if the author has entered none.
//!
//! The site is searched only while the start is selected, and for a run that has no delivery yet. The browser then remembers the
//! delivery, so the data of a task does not change while somebody fills in its form.

use fleet_core::Error;
use fleet_editor::form::start::{SCHEMA, kind};
use fleet_operations::input::Text;
use fleet_operations::jobs::filter::Conditions;
use fleet_operations::jobs::states::JobState;
use fleet_operations::jobs::views::Job;
use fleet_operations::triggers::views::Trigger;
use fleet_operations::workflows::start::{if_present, is_version_of, kind_of};
use fleet_operations::{Calls, jobs, queues, triggers};
use fleet_workflow::dsl::start::LIST;
use serde_json::{Map, Value, json};

use crate::designer::JOBS_MAX;
use crate::designer::draft::{EditedWorkflow, Origin};
use crate::designer::request::{Command, DRY_RUN};
use crate::visit::Visit;

#[derive(Default)]
pub(in crate::designer) struct Arrivals {
    /// The trigger of the start, if it is deployed.
    pub(super) trigger: Option<Trigger>,
    pub(super) has_queue: bool,
    /// Why these two are not known.
    pub(super) error: Option<String>,
    /// The latest job that a trigger, schedule or queue has started.
    pub(in crate::designer) delivery: Option<Job>,
    /// For a run: the input of the job that the author has selected.
    selected_input: Option<Value>,
    /// The test run of the source of a poll.
    pub(super) probe: Option<Job>,
    /// Its items, when it has completed.
    pub(super) items: Option<Result<Vec<Value>, String>>,
}

async fn job(visit: &Visit, id: &str) -> Option<Job> {
    if id.is_empty() { None } else { visit.glance(jobs::GET, jobs::Which { job: id.to_owned() }).await }
}

impl Arrivals {
    pub(in crate::designer) async fn read(visit: &Visit, draft: &EditedWorkflow) -> Self {
        let mut arrivals = Self::default();
        let kind = kind::of(&draft.file);
        let mut delivery = draft.request.delivery.clone();
        let is_run = matches!(draft.request.command, Some(Command::Run | Command::RunTask));
        let lacks_data = delivery.is_empty() && draft.request.probe.is_empty() && draft.start_name().is_some();
        let must_search = draft.selected().is_none() || (is_run && lacks_data);
        if let Some(workflow) = draft.name.as_ref().filter(|_| must_search).map(ToString::to_string) {
            let found = visit.in_time(arrivals.find_start(visit, draft, &workflow)).await;
            arrivals.error = found.err().map(|error| error.message);
            delivery = arrivals.latest_delivery(visit, draft, workflow).await.unwrap_or_default();
        }

        arrivals.delivery = job(visit, &delivery).await;
        if matches!(draft.request.command, Some(Command::Run)) && draft.request.data != DRY_RUN {
            arrivals.selected_input = job(visit, &draft.request.data).await.map(|job| job.input);
        }
        if kind == "poll" {
            arrivals.probe = job(visit, &draft.request.probe).await;
        }
        arrivals
    }

    async fn find_start(&mut self, visit: &Visit, draft: &EditedWorkflow, workflow: &str) -> Result<(), Error> {
        let Some(name) = draft.start_name() else { return Ok(()) };
        let calls = draft.site().into_iter().try_fold(visit.calls().clone(), Calls::at_site)?;
        let kind = kind::of(&draft.file);
        if kind == "queue" {
            visit.check(&queues::GET)?;
            let queue = if_present(queues::GET.call(calls.with_shared_counts(), queues::Which { queue: name }).await)?;
            self.has_queue = queue.is_some_and(|queue| is_version_of(queue.rules.workflow.as_deref(), workflow));
        } else {
            visit.check(&triggers::GET)?;
            let trigger = if_present(triggers::GET.call(calls, triggers::Which { trigger: name }).await)?;
            self.trigger =
                trigger.filter(|one| kind_of(one) == kind && is_version_of(one.workflow.as_deref(), workflow));
        }
        Ok(())
    }

    /// The id of the latest job of the start. A workflow without one may have triggers that were created by hand.
    async fn latest_delivery(&self, visit: &Visit, draft: &EditedWorkflow, workflow: String) -> Option<String> {
        let mut conditions = Conditions { workflow: Text(workflow), ..Conditions::default() };
        match draft.start_name() {
            Some(name) if self.has_queue => conditions.queue = Text(name),
            Some(name) if self.trigger.is_some() => conditions.schedule = Text(name),
            Some(_) => return None,
            None => {}
        }

        let latest = visit.glance(jobs::LIST, jobs::Page::latest(conditions, JOBS_MAX)).await?.jobs;
        let is_delivered =
            |job: &Job| job.schedule.is_some() || job.queue.as_deref().is_some_and(|queue| queue != "default");
        // An earlier trigger with this name may have been of another kind.
        let is_current = |job: &Job| self.trigger.as_ref().is_none_or(|trigger| trigger.created_at <= job.created_at);
        latest.into_iter().filter(is_current).find(is_delivered)?.job_id
    }

    pub(in crate::designer) fn is_probing(&self) -> bool {
        self.probe.as_ref().is_some_and(|job| job.ended_at.is_none())
    }

    /// Whether the start is deployed, and waits for its first delivery.
    pub(in crate::designer) fn is_listening(&self) -> bool {
        (self.trigger.is_some() || self.has_queue) && self.delivery.is_none()
    }

    /// A row with the columns of the polled sheet, which may have no rows yet.
    pub(super) fn example_row(&self) -> Option<Value> {
        let columns = self.probe.as_ref()?.output["columns"].as_array().filter(|columns| !columns.is_empty())?;
        Some(columns.iter().filter_map(Value::as_str).map(|column| (column, "example")).collect())
    }

    /// Gives `draft` the best input that is known, unless its author has entered one. Call it on a big stack.
    pub(in crate::designer) fn provide_input(&mut self, draft: &mut EditedWorkflow, now_ms: u64) {
        let list = draft.file.pointer(LIST).and_then(Value::as_str).unwrap_or(".");
        let completed = self.probe.as_ref().filter(|job| job.state == JobState::Completed);
        self.items = completed.map(|job| match fleet_editor::evaluate(list, &job.output, &Map::new(), now_ms) {
            Ok(Value::Array(items)) => Ok(items),
            Ok(_) => Err("this part of the result is no list; choose another one under “List”".to_owned()),
            Err(error) => Err(error.to_string()),
        });

        // A refused run has left this text for the author to change.
        let is_template =
            |example: Value| kind::of(&draft.file) != "form" && format!("{example:#}") == draft.request.input;
        if self.delivery.is_some() && example(&draft.file).is_some_and(is_template) {
            draft.request.input.clear();
        }
        if !draft.request.input.trim().is_empty() {
            return;
        }

        let item = self.items.iter().flatten().find_map(|items| items.last());
        let known = match (&self.delivery, item) {
            (Some(job), _) if self.probe.as_ref().is_none_or(|probe| probe.created_at < job.created_at) => {
                Some((job.input.clone(), Origin::Delivery))
            }
            (_, Some(item)) => Some((item.clone(), Origin::Item)),
            _ => self.example_row().or_else(|| example(&draft.file)).map(|input| (input, Origin::Example)),
        };
        // A run has real effects, so it gets the input that the page shows.
        if let Some((input, origin)) = self.selected_input.take().map(|input| (input, Origin::Author)).or(known) {
            draft.input = Ok(input);
            draft.origin = origin;
        }
    }
}

/// An input with the members that the start of `file` will deliver.
fn example(file: &Value) -> Option<Value> {
    let time = "2030-01-31T08:00:00Z";
    let data = match kind::of(file) {
        kind::MANUAL | kind::SCHEDULE => return None,
        "folder" => {
            json!({ "path": "/example/a.csv", "name": "a.csv", "bytes": 1, "modifiedAt": time, "node": "example" })
        }
        "mail" => json!({
            "from": "ann@example.invalid", "fromName": "Ann", "subject": "Example", "receivedAt": time, "folder": "INBOX",
            "uid": 1, "uidValidity": 1,
        }),
        _ => {
            let members = file.pointer(SCHEMA)?["properties"].as_object()?;
            return Some(members.iter().map(|(name, schema)| (name.clone(), example_of(schema))).collect());
        }
    };
    Some(json!([{ "data": data }]))
}

fn example_of(schema: &Value) -> Value {
    let given = ["/examples/0", "/default", "/enum/0"].into_iter().find_map(|place| schema.pointer(place));
    given.cloned().unwrap_or_else(|| match (schema["type"].as_str(), schema["format"].as_str()) {
        (Some("number" | "integer"), _) => schema.get("minimum").cloned().unwrap_or_else(|| json!(1)),
        (Some("boolean"), _) => json!(true),
        (Some("array"), _) => json!([]),
        (Some("object"), _) => json!({}),
        (_, Some("email")) => json!("ann@example.invalid"),
        (_, Some("date")) => json!("2030-01-31"),
        (_, Some("file")) => json!("/example/file"),
        _ => json!("example"),
    })
}
