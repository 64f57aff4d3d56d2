//! Batches: the files that were added to a queue. Their rows can be listed, and downloaded with errors and results.

mod file;
pub mod views;

use fleet_core::{Error, ErrorKind};
use fleet_protocol::pages::limits::PAGE_BYTES_MAX;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use schemars::JsonSchema;
use serde::Deserialize;
use tokio::sync::Semaphore;

pub use self::file::FileFormat;
use self::views::{Batch, BatchRows, Batches, DownloadedRows};
use crate::calls::{Calls, LEADER_WAIT_MAX};
use crate::declaration::operations;
use crate::input::Text;

/// The name of the newest batch of a queue.
pub const LATEST: &str = "latest";
/// Rows in a response, unless the request says otherwise.
const LIMIT_DEFAULT: u32 = 50;
/// Most bytes of values, results and errors in a download. It needs several times as much memory.
const DOWNLOAD_BYTES_MAX: usize = 32 << 20;
/// What a row counts toward that limit besides its data.
const ROW_BYTES: usize = 64;
/// Downloads that are built at the same time.
static DOWNLOADS: Semaphore = Semaphore::const_new(2);

operations! {
    /// List the files that were added to a queue, newest first, with the number of their rows in each state
    LIST: Listing => Batches = "queue batches", FleetListBatches, Get "/queues/{queue}/batches", list;
    /// List the rows of a file that was added to a queue, with their results and errors
    ROWS: Rows => BatchRows = "queue rows", FleetListRows, Get "/queues/{queue}/batches/{batch}/rows", rows;
    /// Download the failed rows of a file that was added to a queue, or all its rows; the result can be added again
    DOWNLOAD: Download => DownloadedRows = "queue download", FleetListRows, Get "/queues/{queue}/batches/{batch}/file", download;
}

#[derive(Debug, Default, Deserialize, JsonSchema)]
pub struct Listing {
    /// Name of the queue.
    pub queue: String,
    /// `next` of the previous page. The default is the first page.
    #[serde(default)]
    pub page: Text,
}

async fn list(calls: Calls, listing: Listing) -> Result<Batches, Error> {
    let mut request = v1::ListBatchesRequest { queue: listing.queue, page: listing.page.0, within: None };
    loop {
        let page = calls.fleet(FleetClient::list_batches, request.clone()).await?;
        // A page may have only the batches of other teams.
        if !page.batches.is_empty() || page.next.is_empty() {
            return Ok(Batches::from(&page));
        }
        request.page = page.next;
    }
}

/// Selects rows of a batch.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
pub struct Selection {
    /// Name of the queue.
    pub queue: String,
    /// Id of the batch, or `latest`.
    pub batch: String,
    /// Only the rows that have failed or were refused.
    #[serde(default)]
    pub failed: bool,
}

impl Selection {
    async fn request(self, calls: &Calls) -> Result<v1::ListRowsRequest, Error> {
        let Self { queue, mut batch, failed } = self;
        if batch == LATEST {
            let none = || Error::new(ErrorKind::NotFound, format!("queue `{queue}` has no rows of a file"));
            let found = list(calls.clone(), Listing { queue: queue.clone(), ..Listing::default() }).await?;
            batch = found.batches.into_iter().next().ok_or_else(none)?.batch_id;
        }
        Ok(v1::ListRowsRequest { queue, batch, failed, ..Default::default() })
    }
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Rows {
    #[serde(flatten)]
    pub selection: Selection,
    /// Maximum number of rows, 1 to 1000. The default is 50.
    pub limit: Option<u32>,
    /// `next` of the previous page. The default is the first page.
    #[serde(default)]
    pub page: Text,
}

fn size_of_rows(rows: &[v1::BatchRow]) -> usize {
    rows.iter().map(|row| ROW_BYTES + row.cells.len() + row.output.len() + row.error.len()).sum()
}

async fn rows(calls: Calls, wanted: Rows) -> Result<BatchRows, Error> {
    let limit = wanted.limit.unwrap_or(LIMIT_DEFAULT);
    let mut request = v1::ListRowsRequest { limit, page: wanted.page.0, ..wanted.selection.request(&calls).await? };
    let mut rows = Vec::new();
    loop {
        let mut page = calls.fleet(FleetClient::list_rows, request.clone()).await?;
        request.limit = request.limit.saturating_sub(page.rows.len() as u32);
        rows.append(&mut page.rows);
        if request.limit == 0 || page.next.is_empty() || size_of_rows(&rows) > PAGE_BYTES_MAX {
            return Ok(BatchRows::from(&v1::ListRowsResponse { rows, ..page }));
        }
        request.page = page.next;
    }
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Download {
    #[serde(flatten)]
    pub selection: Selection,
    /// The default is `xlsx` for a table, and `jsonl` for JSON.
    pub format: Option<FileFormat>,
    /// Accept a file that is not whole, because rows have not ended, have expired or were not received.
    #[serde(default)]
    pub partial: bool,
}

async fn download(calls: Calls, wanted: Download) -> Result<DownloadedRows, Error> {
    let mut request = wanted.selection.request(&calls).await?;
    let busy = |_| {
        Error::new(ErrorKind::ResourceExhausted, "the node is busy with other downloads").with_next_step("Try again.")
    };
    let permit = tokio::time::timeout(LEADER_WAIT_MAX, DOWNLOADS.acquire()).await.map_err(busy)?;

    let only_failed = request.failed;
    let mut rows = Vec::new();
    let mut bytes = 0;
    let mut gap = None;
    let batch = loop {
        let mut page = calls.fleet(FleetClient::list_rows, request.clone()).await?;
        let batch = page.batch.as_ref().map(Batch::from).unwrap_or_default();
        bytes += size_of_rows(&page.rows);
        rows.append(&mut page.rows);

        let expected = if only_failed { batch.failures() } else { batch.total };
        let has_changed = page.next.is_empty() && rows.len() as u64 != expected;
        gap =
            gap.or(batch.gap(only_failed)).or(has_changed.then(|| "rows have changed during the download".to_owned()));
        if let Some(gap) = gap.as_ref().filter(|_| !wanted.partial) {
            let error = Error::new(ErrorKind::FailedPrecondition, format!("the file would not be whole: {gap}"));
            return Err(error.with_next_step("Add `--partial` to download what is there now."));
        }
        if bytes > DOWNLOAD_BYTES_MAX {
            return Err(too_large(&format!("{} MiB", DOWNLOAD_BYTES_MAX >> 20)));
        }
        if page.next.is_empty() {
            break batch;
        }
        request.page = page.next;
    };

    let format = wanted.format.unwrap_or(FileFormat::default_for(&batch));
    let write = move || {
        let _permit = permit;
        let name = file::name(&batch, only_failed, gap.is_some(), format);
        let content = file::content(&batch, &rows, format)?;
        Ok(DownloadedRows { name, media_type: format.media_type(), rows: rows.len(), gap, content })
    };
    let written = tokio::task::spawn_blocking(write).await;
    written.map_err(|source| Error::new(ErrorKind::Internal, "write the rows").with_source(source))?
}

fn too_large(limit: &str) -> Error {
    Error::new(ErrorKind::FailedPrecondition, format!("cannot download the rows: they have more than {limit}"))
        .with_next_step("Read them in pages with `fleetctl queue rows`.")
}
