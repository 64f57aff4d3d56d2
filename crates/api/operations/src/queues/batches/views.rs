//! Batches: the files that were added to a queue, and their rows.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use fleet_protocol::pb::v1;
use fleet_protocol::text::job_id;
use schemars::JsonSchema;
use serde::{Serialize, Serializer};
use serde_json::Value;

use crate::output::descriptions::described_by;
use crate::output::states::states;
use crate::output::{all, document, text, time};

/// A file that was added to a queue, with the number of its rows in each state.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::Batch>)]
pub struct Batch {
    pub batch_id: String,
    pub queue: String,
    pub workflow: String,
    pub file: String,
    pub created_at: Option<String>,
    pub columns: Vec<String>,
    pub separator: Option<String>,
    pub total: u64,
    pub unfinished: u64,
    pub completed: u64,
    pub failed: u64,
    pub refused: u64,
    pub skipped: u64,
    pub dismissed: u64,
    pub missing: u64,
    pub deleted: u64,
    pub deleted_failures: u64,
}

impl From<&v1::Batch> for Batch {
    fn from(batch: &v1::Batch) -> Self {
        Self {
            batch_id: job_id(&batch.batch_id).unwrap_or_default(),
            queue: batch.queue.clone(),
            workflow: batch.workflow.clone(),
            file: batch.file.clone(),
            created_at: time(batch.created_ms),
            columns: batch.columns.clone(),
            separator: text(&batch.separator),
            total: batch.total,
            unfinished: batch.unfinished,
            completed: batch.completed,
            failed: batch.failed,
            refused: batch.refused,
            skipped: batch.skipped,
            dismissed: batch.dismissed,
            missing: batch.missing,
            deleted: batch.deleted,
            deleted_failures: batch.deleted_failures,
        }
    }
}

impl Batch {
    /// The number of rows that wait for a correction.
    pub fn failures(&self) -> u64 {
        self.failed + self.refused
    }

    /// Such as `17 completed, 3 failed`.
    pub fn summary(&self) -> String {
        let counts = [
            (self.completed, "completed"),
            (self.unfinished, "unfinished"),
            (self.failed, "failed"),
            (self.refused, "refused"),
            (self.skipped, "already in the queue"),
            (self.dismissed, "cancelled, resolved or discarded"),
            (self.missing, "not received"),
            (self.deleted, "expired"),
        ];
        let parts = counts.into_iter().filter(|(count, _)| *count > 0).map(|(count, words)| format!("{count} {words}"));
        parts.collect::<Vec<_>>().join(", ")
    }

    /// Why a file with all rows, or with the failed ones, would not be whole.
    pub fn gap(&self, only_failed: bool) -> Option<String> {
        let gaps = [
            (self.missing, "not been received"),
            (if only_failed { self.deleted_failures } else { self.deleted }, "expired"),
            (self.unfinished, "not ended yet"),
        ];
        let (count, words) = gaps.into_iter().find(|(count, _)| *count > 0)?;
        Some(format!("{count} of {} rows {} {words}", self.total, if count == 1 { "has" } else { "have" }))
    }
}

/// The batches of a queue.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListBatchesResponse>)]
pub struct Batches {
    pub batches: Vec<Batch>,
    pub next: Option<String>,
}

impl From<&v1::ListBatchesResponse> for Batches {
    fn from(response: &v1::ListBatchesResponse) -> Self {
        Self { batches: all(&response.batches), next: text(&response.next) }
    }
}

/// A row of a batch.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::BatchRow>)]
pub struct BatchRow {
    pub line: u64,
    pub state: RowState,
    pub job_id: Option<String>,
    pub cells: Value,
    pub output: Value,
    pub error: Option<String>,
}

impl From<&v1::BatchRow> for BatchRow {
    fn from(row: &v1::BatchRow) -> Self {
        Self {
            line: row.line,
            state: row.state.as_str().into(),
            job_id: job_id(&row.job_id),
            cells: document(&row.cells),
            output: document(&row.output),
            error: text(&row.error),
        }
    }
}

/// A page of the rows of a batch.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListRowsResponse>)]
pub struct BatchRows {
    pub batch: Batch,
    pub rows: Vec<BatchRow>,
    pub next: Option<String>,
}

impl From<&v1::ListRowsResponse> for BatchRows {
    fn from(response: &v1::ListRowsResponse) -> Self {
        let batch = response.batch.as_ref().map(Batch::from).unwrap_or_default();
        Self { batch, rows: all(&response.rows), next: text(&response.next) }
    }
}

/// The rows of a batch as a file.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct DownloadedRows {
    /// A name for the file.
    pub name: String,
    /// Its media type.
    pub media_type: &'static str,
    /// The number of its rows.
    pub rows: usize,
    /// Why it is not whole; `null` if it is.
    pub gap: Option<String>,
    /// Its content in Base64.
    #[serde(serialize_with = "in_base64")]
    #[schemars(with = "String")]
    pub content: Vec<u8>,
}

fn in_base64<Target: Serializer>(bytes: &[u8], target: Target) -> Result<Target::Ok, Target::Error> {
    target.serialize_str(&STANDARD.encode(bytes))
}

/// The first values of an `item`, by which a person recognizes it in a list. Fields that are named like a credential are left out.
pub fn first_fields(item: &Value, is_credential: fn(&str) -> bool) -> Vec<String> {
    const FIELDS_MAX: usize = 3;
    const BYTES_MAX: usize = 60;

    let values: Vec<&Value> = match item {
        Value::Object(members) => {
            members.iter().filter(|(name, _)| !is_credential(name)).map(|(_, value)| value).collect()
        }
        other => vec![other],
    };
    let texts = values.into_iter().filter(|value| !value.is_object() && !value.is_array()).map(fleet_tables::cell_text);
    let shortened = |text: String| match fleet_core::text::cut(&text, BYTES_MAX) {
        start if start.len() < text.len() => format!("{start}…"),
        _ => text,
    };
    texts.filter(|text| !text.trim().is_empty()).take(FIELDS_MAX).map(shortened).collect()
}

states! {
    /// The state of a row of a batch. Until its job has ended, it is the state of that job.
    RowState {
        Queued = "queued",
        Assigned = "assigned",
        Running = "running",
        Waiting = "waiting",
        AwaitingApproval = "awaiting_approval",
        Suspended = "suspended",
        Stopping = "stopping",
        Completed = "completed",
        Failed = "failed",
        Cancelled = "cancelled",
        Refused = "refused",
        Skipped = "skipped",
        Resolved = "resolved",
        Discarded = "discarded",
        Retried = "retried",
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn rows_have_all_their_keys() {
        let response = v1::ListRowsResponse { rows: vec![v1::BatchRow::default()], ..Default::default() };
        let expected = r#"{"batch":{"batchId":"","queue":"","workflow":"","file":"","createdAt":null,"columns":[],"separator":null,"total":0,"unfinished":0,"completed":0,"failed":0,"refused":0,"skipped":0,"dismissed":0,"missing":0,"deleted":0,"deletedFailures":0},"rows":[{"line":0,"state":"","jobId":null,"cells":null,"output":null,"error":null}],"next":null}"#;
        assert_eq!(json!(BatchRows::from(&response)).to_string(), expected);
    }

    #[test]
    fn failed_rows_stay_whole_when_completed_ones_expire() {
        let batch = Batch { total: 3, failed: 1, deleted: 2, ..Batch::default() };
        assert_eq!((batch.gap(true), batch.gap(false).as_deref()), (None, Some("2 of 3 rows have expired")));
        assert!(Batch { deleted_failures: 1, ..batch }.gap(true).is_some());
    }

    #[test]
    fn lists_show_plain_values_but_no_password() {
        let item =
            json!({ "id": 7, "newPassword": "x", "tags": [], "note": "", "name": "Ann", "paid": true, "city": "Ulm" });
        assert_eq!(first_fields(&item, |name| name == "newPassword"), ["7", "Ann", "true"]);
    }
}
