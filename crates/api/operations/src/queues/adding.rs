//! Adds items to a queue. The items of a file form a batch, and downloaded rows go back to the batch that they came from.

use std::collections::HashSet;

use fleet_core::limits::INLINE_BYTES_MAX;
use fleet_core::{Error, ErrorKind, JobId, SiteName};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::text::job_id;
use fleet_tables::annotations::{Annotations, ROW, ROW_PREFIX};
use fleet_tables::batch_rows::{self, BadRow};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;

use super::views::{AddedJob, AddedJobs};
use crate::calls::Calls;
use crate::input::{Moment, Text};
use crate::submission::Source;

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Items {
    /// Name of the queue.
    pub queue: String,
    #[serde(flatten)]
    pub source: Source,
    /// The items.
    pub items: Vec<Item>,
    /// Add the items only once: a repeated request with the same key and items adds no more jobs. Also the header
    /// `Idempotency-Key`.
    pub idempotency_key: Option<Text>,
    /// If a failed job has the reference of an item but other data, continue that job with the new data. Each item needs a
    /// reference, and the caller the action `job.correct`.
    #[serde(default)]
    pub replace_failed: bool,
    /// For items that continue failed jobs: ids of choices whose steps count as done.
    #[serde(default)]
    pub keep: Vec<String>,
    /// Ids of choices whose steps may run again. `file:again` adds a `batch` whose rows were added before.
    #[serde(default)]
    pub again: Vec<String>,
    /// The file that the items come from. Its rows can then be downloaded with their results. Requests with the same
    /// `idempotencyKey` add to the same batch.
    pub batch: Option<AddedFile>,
    /// The rows of that file that are not valid.
    #[serde(skip)]
    pub bad_rows: Vec<BadRow>,
}

/// The file that items come from.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct AddedFile {
    /// Name of the file.
    pub file: String,
    /// Number of its rows, if they take several requests.
    pub total: Option<u64>,
    /// The columns, if it is a table.
    #[serde(default)]
    pub columns: Vec<String>,
    /// The separator, if it is CSV.
    pub separator: Option<char>,
    /// The field with the references, from which corrected rows get theirs.
    #[serde(default)]
    pub reference_field: String,
    /// Stands for all its valid rows, until its batch exists. The default stands for those of this request.
    #[serde(skip)]
    pub sample: Option<v1::RowSample>,
}

/// A job to add.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Item {
    /// Input of the workflow. A downloaded row, which has `fleet_row`, continues the job of its original if that has failed;
    /// this needs the action `job.correct`.
    #[serde(default)]
    pub input: Option<Value>,
    /// Unique name of the job in the queue.
    #[serde(default)]
    pub reference: String,
    /// Start the job not before this time.
    #[serde(default)]
    pub not_before: Moment,
    /// Time until which the job must have ended.
    #[serde(default)]
    pub deadline: Moment,
    /// Priority, 0 to 20.
    pub priority: Option<u32>,
    /// Its line in the data, from 1. The default is its position in this request.
    pub line: Option<u64>,
    /// Its values as the file has them, if they differ from the input.
    #[serde(skip)]
    pub cells: Option<Value>,
    /// Its `fleet_row`, if the caller has removed that from the input.
    #[serde(skip)]
    pub corrects: String,
}

impl From<batch_rows::Item> for Item {
    fn from(item: batch_rows::Item) -> Self {
        let batch_rows::Item { line, input, reference, cells, corrects } = item;
        Self { input: Some(input), reference, line: Some(line), cells, corrects, ..Self::default() }
    }
}

/// The id from which those of the jobs are derived, so that a repeated request adds no more jobs.
fn run_id(site: Option<&str>, queue: &str, key: &str) -> JobId {
    JobId::from_idempotency_key(&SiteName::default(), &format!("{}/{queue}", site.unwrap_or_default()), key)
}

fn batch_id_of(run: JobId) -> Vec<u8> {
    JobId::of_child(run, "batch").as_bytes().to_vec()
}

impl Item {
    /// The item for a node, or the reason why it is refused.
    fn message(mut self, run: JobId, line: u64) -> Result<v1::JobItem, String> {
        let annotations = self.input.as_mut().map(Annotations::take_from_item).unwrap_or_default();
        if let Some(problem) = annotations.problem {
            return Err(problem);
        }
        let json = |value: Option<Value>| value.map(|value| value.to_string().into_bytes()).unwrap_or_default();
        let item = v1::JobItem {
            job_id: JobId::of_child(run, &line.to_string()).as_bytes().to_vec(),
            input: json(self.input),
            reference: self.reference,
            not_before_ms: self.not_before.ms(),
            deadline_ms: self.deadline.ms(),
            priority: self.priority,
            line,
            cells: json(self.cells),
            batch_id: Vec::new(),
        };

        let Some(original) = [self.corrects, annotations.row].into_iter().find(|row| !row.is_empty()) else {
            return Ok(item);
        };
        let (batch, line) = original.trim_start_matches(ROW_PREFIX).split_once(':').unwrap_or_default();
        match (batch.parse::<JobId>(), line.parse::<u64>()) {
            (Ok(batch), Ok(line @ 1..)) => Ok(v1::JobItem { batch_id: batch.as_bytes().to_vec(), line, ..item }),
            _ => Err(format!("field `{ROW}`: it is damaged; restore it, or empty it to add a new row")),
        }
    }
}

pub(super) async fn add(calls: Calls, request: Items) -> Result<AddedJobs, Error> {
    let Items { queue, source, items, idempotency_key, replace_failed, keep, again, batch, bad_rows } = request;
    let run = idempotency_key.map_or_else(|| calls.change_id(), |Text(key)| run_id(calls.site(), &queue, &key));
    // The leader of another site may not have a new version yet.
    let deployed = source.name().filter(|_| calls.site().is_none()).unwrap_or_default().to_owned();
    let workflow = source.optional(&calls).await?;
    let mut new = v1::AddJobsRequest {
        queue: queue.clone(),
        workflow,
        deployed,
        keep,
        again,
        replace_failed,
        ..Default::default()
    };
    let mut corrections = new.clone();

    let mut results = Vec::new();
    let mut lines = HashSet::new();
    let mut corrected_lines = Vec::new();
    for (item, position) in items.into_iter().zip(1..) {
        let line = item.line.unwrap_or(position);
        if !lines.insert(line) {
            return Err(Error::new(ErrorKind::InvalidInput, format!("add jobs: two items have line {line}")));
        }
        match item.message(run, line) {
            Ok(item) if item.batch_id.is_empty() => new.items.push(item),
            Ok(item) => {
                corrections.items.push(item);
                corrected_lines.push(line);
            }
            Err(error) => results.push(AddedJob { line, error: Some(error), ..AddedJob::default() }),
        }
    }
    if let Some(file) = batch {
        describe_file(&mut new, run, file, bad_rows);
    } else {
        new.earlier_batch_id = batch_id_of(run);
    }

    if replace_failed && let Some(item) = new.items.iter().find(|item| item.reference.is_empty()) {
        return Err(unmatched(&queue, item.line));
    }

    // The new items come first, because their file may be refused as a whole.
    let mut batch_id = None;
    let mut warning = None;
    if !new.items.is_empty() || !new.bad_rows.is_empty() || results.is_empty() && corrections.items.is_empty() {
        let added = add_new(&calls, &new).await?;
        results.extend(new.items.iter().zip(&added.jobs).map(|(item, job)| AddedJob::new(item.line, job)));
        batch_id = job_id(&added.batch_id);
        warning = (new.file.is_some() && batch_id.is_none()).then(|| NOT_KEPT.to_owned());
    }
    if !corrections.items.is_empty() {
        let added = calls.reworded_items(calls.fleet(FleetClient::correct_rows, corrections).await?.jobs);
        results.extend(corrected_lines.into_iter().zip(&added).map(|(line, job)| AddedJob::new(line, job)));
    }
    results.sort_by_key(|result| result.line);
    Ok(AddedJobs { batch_id, warning, ..AddedJobs::new(&queue, results) })
}

const NOT_KEPT: &str = "these rows cannot be downloaded later: the queue already keeps a million rows without a job";

fn describe_file(request: &mut v1::AddJobsRequest, run: JobId, file: AddedFile, bad_rows: Vec<BadRow>) {
    let message = |BadRow { line, cells, error }| v1::BadRow { line, cells: cells.to_string().into_bytes(), error };
    request.bad_rows = bad_rows.into_iter().map(message).collect();

    // Each row names its own columns, so the first ones of a very wide table are enough.
    let mut bytes = file.reference_field.len();
    let has_room = |name: &String| {
        bytes += name.len() + 1;
        bytes < INLINE_BYTES_MAX
    };
    request.file = Some(v1::AddedFile {
        sample: file.sample,
        batch_id: batch_id_of(run),
        name: file.file,
        total: file.total.unwrap_or((request.items.len() + request.bad_rows.len()) as u64),
        columns: file.columns.into_iter().take_while(has_room).collect(),
        separator: file.separator.map(String::from).unwrap_or_default(),
        reference_field: file.reference_field,
    });
}

/// The error for an item that is meant to replace a failed job, but has nothing by which to find it.
fn unmatched(queue: &str, line: u64) -> Error {
    let message = format!("add jobs: the item in line {line} has no reference, so its failed job cannot be found");
    Error::new(ErrorKind::InvalidInput, message).with_next_step(format!(
        "Give the items the references of their jobs, or edit and add the file of `fleetctl queue download {queue} --failed`."
    ))
}

/// Adds the items of `request`. With `replace_failed`, those with other data than their failed jobs continue these jobs.
async fn add_new(calls: &Calls, request: &v1::AddJobsRequest) -> Result<v1::AddJobsResponse, Error> {
    let mut added = calls.fleet(FleetClient::add_jobs, request.clone()).await?;
    let is_outdated = |job: &v1::AddedJob| request.replace_failed && job.differs && job.failed;
    let outdated = request.items.iter().zip(&added.jobs).filter(|(_, job)| is_outdated(job));
    let items: Vec<v1::JobItem> = outdated.map(|(item, _)| replacement(item)).collect();
    if items.is_empty() {
        return Ok(added);
    }

    let corrections = v1::AddJobsRequest { items, file: None, bad_rows: Vec::new(), ..request.clone() };
    let continued = calls.reworded_items(calls.fleet(FleetClient::correct_rows, corrections).await?.jobs);
    for (job, continued) in added.jobs.iter_mut().filter(|job| is_outdated(job)).zip(continued) {
        *job = continued;
    }
    // The new batch still has these rows as refused ones, until they are compared with their new jobs.
    if request.file.is_some() {
        calls.fleet(FleetClient::add_jobs, request.clone()).await?;
    }
    Ok(added)
}

/// `item` as the correction of a failed job. It needs another id, or a repeat of `item` would conflict with the new job.
fn replacement(item: &v1::JobItem) -> v1::JobItem {
    let id = JobId::from_slice(&item.job_id).map(|id| JobId::of_child(id, "replacement"));
    v1::JobItem { job_id: id.map(|id| id.as_bytes().to_vec()).unwrap_or_default(), ..item.clone() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_request_gives_the_same_ids() {
        let id = |site, key, line| Item::default().message(run_id(site, "orders", key), line).unwrap().job_id;
        assert_eq!(id(None, "a", 1), id(None, "a", 1));
        for other in [id(None, "a", 2), id(None, "b", 1), id(Some("plant"), "a", 1)] {
            assert_ne!(id(None, "a", 1), other);
        }
    }
}
