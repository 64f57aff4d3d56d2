//! Reads a journal from the state in pages, so that its length does not matter for the memory.
//!
//! A replay begins after the last checkpoint. If another attempt has begun since then, not all earlier records count, and the
//! replay begins with the first one.

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::{Error, ErrorKind, JobId, NodeId};
use fleet_journal::event::is_retried;
use fleet_model::jobs;
use fleet_model::jobs::record::{JournalMark, JournalRecord};
use fleet_replication::WholeState;
use fleet_store::{Content, Payload};
use fleet_workflow::machine::command::EffectPath;
use fleet_workflow::machine::event::Event;
use fleet_workflow::machine::retrying;
use fleet_workflow::machine::retrying::Effective;
use futures_util::future::BoxFuture;

use super::checkpoint::Checkpoint;

/// Most records of a page.
const PAGE_RECORDS_MAX: u32 = 256;
/// A page ends with the record that reaches this many bytes.
const PAGE_BYTES: u64 = 4 * 1024 * 1024;

/// Stands for a checkpoint in a page.
const EMPTY_CHECKPOINT: &str = r#"{"event":"checkpoint","atMs":0,"state":""}"#;

/// Reads a blob, if necessary from another node.
pub type ReadBlob<'a> = &'a (dyn Fn(Content) -> BoxFuture<'static, Result<Payload, Error>> + Send + Sync);

/// The first records of a job's journal.
#[derive(Clone, Copy)]
pub struct StoredJournal<'a> {
    /// The state with the records.
    pub state: &'a WholeState,
    /// Reads large records.
    pub read_blob: ReadBlob<'a>,
    /// The job.
    pub job: JobId,
    /// The number of records.
    pub length: u32,
}

/// A record with its content.
#[derive(Clone, Debug)]
pub struct ReadRecord {
    /// Its position in the journal.
    pub position: u32,
    /// The node that wrote it.
    pub node: Option<NodeId>,
    /// The event, JSON.
    pub json: Payload,
}

impl ReadRecord {
    /// Whether another attempt of the job follows it.
    pub fn ends_attempt(&self) -> bool {
        is_retried(self.json.as_slice())
    }

    /// Its event.
    pub fn event(&self) -> Result<Event, Error> {
        serde_json::from_slice(self.json.as_slice())
            .map_err(|source| Error::new(ErrorKind::Internal, "read a record of a journal").with_source(source))
    }
}

/// The records that count for the latest attempt of a job.
#[derive(Debug, Default)]
pub struct Attempt {
    /// Their positions; `None` if all count.
    positions: Option<BTreeSet<u32>>,
    /// See [`Effective::earlier_runs`].
    pub earlier_runs: BTreeMap<EffectPath, u32>,
}

impl Attempt {
    /// Whether the record at `position` counts.
    pub fn counts(&self, position: u32) -> bool {
        self.positions.as_ref().is_none_or(|positions| positions.contains(&position))
    }
}

impl StoredJournal<'_> {
    /// The checkpoint with which a replay may begin, and its position.
    pub async fn checkpoint(&self) -> Result<Option<(u32, Checkpoint)>, Error> {
        let Some((position, record)) =
            self.last(|record| record.mark == JournalMark::Checkpoint || ends_attempt(record)).await?
        else {
            return Ok(None);
        };
        match self.read(position, record).await.and_then(|record| record.event()) {
            Ok(event) => Ok(Checkpoint::of(&event).map(|checkpoint| (position, checkpoint))),
            Err(error) => {
                tracing::warn!(job = %self.job, error = %fleet_core::error::chain(&error), "cannot read a checkpoint");
                Ok(None)
            }
        }
    }

    /// What counts in a replay from the first record, for a job with the version `interpreter`.
    pub async fn attempt(&self, interpreter: u32) -> Result<Attempt, Error> {
        if self.last(ends_attempt).await?.is_none() {
            return Ok(Attempt::default());
        }
        let (mut outlines, mut from) = (Vec::new(), 0);
        while from < self.length {
            for record in self.page(&mut from).await? {
                outlines.push(retrying::outline(record.event()?));
            }
            tokio::task::yield_now().await;
        }
        let Effective { events, earlier_runs, .. } = retrying::effective(outlines, interpreter);
        Ok(Attempt { positions: Some(events.into_iter().map(|(position, _)| position).collect()), earlier_runs })
    }

    /// The next records from the position `from`, which it advances.
    pub async fn page(&self, from: &mut u32) -> Result<Vec<ReadRecord>, Error> {
        let (mut page, mut bytes) = (Vec::new(), 0);
        for record in self.rows(*from, self.length).await? {
            bytes += record.event.length();
            // Only its position matters here, so a replay does not depend on its blob.
            let record = match record.mark {
                JournalMark::Checkpoint => JournalRecord { event: Content::inline(EMPTY_CHECKPOINT), ..record },
                _ => record,
            };
            page.push(self.read(*from, record).await?);
            *from += 1;
            if bytes >= PAGE_BYTES {
                break;
            }
        }
        Ok(page)
    }

    /// The last record that `is_wanted`, with its position.
    async fn last(&self, is_wanted: fn(&JournalRecord) -> bool) -> Result<Option<(u32, JournalRecord)>, Error> {
        let mut end = self.length;
        while end > 0 {
            let from = end.saturating_sub(PAGE_RECORDS_MAX);
            if let Some(found) = (from..end).zip(self.rows(from, end).await?).rfind(|(_, record)| is_wanted(record)) {
                return Ok(Some(found));
            }
            end = from;
            tokio::task::yield_now().await;
        }
        Ok(None)
    }

    /// The first rows from `from` and before `end`.
    async fn rows(&self, from: u32, end: u32) -> Result<Vec<JournalRecord>, Error> {
        let count = end.saturating_sub(from).min(PAGE_RECORDS_MAX) as usize;
        let failed = |source: fleet_store::Error| Error::new(source.kind(), "read a journal").with_source(source);
        let rows = self.state.read(|state| jobs::journal(state, self.job, from, count).map_err(failed)).await?;
        if rows.len() < count {
            return Err(Error::new(
                ErrorKind::Internal,
                format!("read job {}: a part of its journal is missing", self.job),
            ));
        }
        Ok(rows)
    }

    async fn read(&self, position: u32, record: JournalRecord) -> Result<ReadRecord, Error> {
        let json = match record.event {
            Content::Inline(payload) => payload,
            blob => (self.read_blob)(blob).await?,
        };
        Ok(ReadRecord { position, node: record.node, json })
    }
}

fn ends_attempt(record: &JournalRecord) -> bool {
    matches!(&record.event, Content::Inline(json) if is_retried(json.as_slice()))
}
