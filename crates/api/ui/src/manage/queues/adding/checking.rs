//! Reads a draft by the input schema of its workflow.

use fleet_batch::{Batch, Entry, Items, Layout, Options, Preview, Schema, unchecked};
use fleet_core::{Error, ErrorKind};
use fleet_operations::workflow_names::without_version;
use fleet_operations::workflows::views::Workflow;
use fleet_operations::{Calls, queues, workflows};
use fleet_protocol::row_digests::Sampler;
use serde_json::Value;

use super::draft::{RowsForm, WORKFLOW};
use super::existing::Existing;
use crate::heavy;
use crate::parts::text;
use crate::visit::Visit;

/// Most items of a draft. Each step reads all of them again.
const ITEMS_MAX: u64 = 100_000;
/// Requests of one step.
const REQUESTS_MAX: usize = 4;
/// Bad items that a page lists.
const REFUSALS_MAX: usize = 200;
/// The next step for data beyond the limits of this page.
pub(super) const USE_COMMAND: &str = "Split it, or add it with `fleetctl queue add`.";

pub(super) struct Checked {
    pub(super) layout: Layout,
    pub(super) preview: Preview,
    pub(super) warnings: Vec<String>,
    /// The items of the next step.
    pub(super) requests: Vec<Vec<Entry>>,
    /// The number of items that are no downloaded rows.
    pub(super) new_rows: u64,
    /// The line of the last item to send.
    pub(super) last_line: u64,
    /// `namespace/name` of the workflow, if the visitor may read it.
    pub(super) workflow: Option<String>,
    /// Only a preview looks for these.
    pub(super) existing: Existing,
    /// Has seen the valid items that are no downloaded rows.
    pub(super) sampler: Sampler,
}

/// The next step begins after the line `added_until`.
pub(super) async fn check(visit: &Visit, draft: &RowsForm, added_until: u64) -> Result<Checked, Error> {
    let data = draft.data()?;
    let options = draft.options()?;
    let source = schema_source(visit, draft).await?;
    heavy::run(move || {
        let (name, schema) = match source {
            SchemaSource::Workflow(found) => {
                let name = without_version(&found.workflow).to_owned();
                (Some(name), Schema::of_workflow(found.file.unwrap_or_default().as_bytes()).map_err(String::from))
            }
            SchemaSource::Queue(Ok(found)) => (None, found.map(Schema::of_document).transpose().map_err(String::from)),
            SchemaSource::Queue(Err(reason)) => (None, Err(reason.to_string())),
        };
        let mut checked = read(&data, &options, schema.as_ref().ok().and_then(Option::as_ref), added_until)?;
        checked.warnings.extend(schema.err().map(|reason| unchecked(&reason)));
        Ok(Checked { workflow: name, ..checked })
    })
    .await?
}

/// What the visitor may know about the schema of the items.
enum SchemaSource {
    Workflow(Box<Workflow>),
    /// The result of [`queues::item_schema`].
    Queue(Result<Option<Value>, queues::NoItemSchema>),
}

async fn schema_source(visit: &Visit, draft: &RowsForm) -> Result<SchemaSource, Error> {
    match workflow_of(visit, draft).await {
        Err(error) if error.kind == ErrorKind::PermissionDenied && draft.setting(WORKFLOW).is_none() => {
            let calls = visit.selected_site().into_iter().try_fold(visit.calls().clone(), Calls::at_site)?;
            let reading = queues::item_schema(calls, visit.segment("name").to_owned());
            visit.in_time(reading).await.map(SchemaSource::Queue)
        }
        found => Ok(SchemaSource::Workflow(Box::new(found?))),
    }
}

/// The workflow that the items will run.
async fn workflow_of(visit: &Visit, draft: &RowsForm) -> Result<Workflow, Error> {
    let workflow = match draft.setting(WORKFLOW) {
        Some(given) => Some(given),
        None => {
            visit.read(queues::GET, queues::Which { queue: visit.segment("name").to_owned() }).await?.rules.workflow
        }
    };
    let Some(workflow) = workflow else {
        let error = Error::new(ErrorKind::FailedPrecondition, "the queue has no workflow for its items");
        return Err(error.with_next_step("Enter one under `More settings`, or change the queue."));
    };
    let (path, version) = workflow.split_once(':').unwrap_or((&workflow, ""));
    let wrong = || Error::new(ErrorKind::InvalidInput, "name the workflow as `namespace/name`");
    let (namespace, name) = path.split_once('/').ok_or_else(wrong)?;
    let [namespace, name, version] = [namespace, name, version].map(str::to_owned);
    visit.read(workflows::GET, workflows::Which { namespace, name, version }).await
}

pub(super) fn line_of(entry: &Entry) -> u64 {
    entry.as_ref().map_or_else(|refusal| refusal.line, |item| item.line)
}

fn read(data: &[u8], options: &Options, schema: Option<&Schema>, added_until: u64) -> Result<Checked, Error> {
    let mut items = Items::read(data, options, schema)?;
    let (layout, mut preview) = (items.layout().clone(), Preview::new(REFUSALS_MAX));
    let (mut requests, mut batch, mut last_line) = (Vec::new(), Batch::default(), 0);
    let mut sampler = Sampler::default();
    for entry in &mut items {
        let entry = entry?;
        preview.add(&entry);
        if let Some(item) = entry.as_ref().ok().filter(|item| item.corrects.is_empty()) {
            sampler.add(&item.input, &item.reference);
        }
        if preview.valid + preview.refused > ITEMS_MAX {
            let message = format!("the data has more than {}", text::count(ITEMS_MAX, "item"));
            return Err(Error::new(ErrorKind::InvalidInput, message).with_next_step(USE_COMMAND));
        }
        if entry.as_ref().is_err_and(|refusal| refusal.cells.is_none()) {
            continue;
        }
        last_line = line_of(&entry);
        if last_line > added_until && requests.len() < REQUESTS_MAX {
            requests.extend(batch.push(entry));
        }
    }
    requests.extend(batch.finish());
    let warnings = layout.warning.iter().chain(items.late_warnings()).cloned().collect();
    Ok(Checked {
        warnings,
        layout,
        preview,
        requests,
        new_rows: items.new_rows(),
        last_line,
        workflow: None,
        existing: Existing::default(),
        sampler,
    })
}
