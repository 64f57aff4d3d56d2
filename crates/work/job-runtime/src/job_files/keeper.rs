//! Stores the files of an effect before its result goes to the journal.
//!
//! Invariants: the report lists only files that are on this node's disk, and calls a file replicated only if a majority of
//! the voters has it. A file that cannot be stored fails a successful effect, but never replaces the error of a failed one.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::error::chain;
use fleet_core::{Clock, Digest, Error, ErrorKind, site_clock};
use fleet_node::ports::{EffectContext, EffectReport, Interruption};
use fleet_workflow::machine::event::{ErrorObject, JobFile, Outcome};
use futures_util::future::BoxFuture;

use super::{JobFiles, NewFile, on_disk};

/// The voters of the site, as a place for copies of files.
pub trait Replicas: Send + Sync {
    /// Completes when a majority of the voters has `file` durably. This node has it already.
    fn replicate(&self, file: NewFile) -> BoxFuture<'_, Result<(), Error>>;
}

/// Stores the files of this robot's effects. A cheap handle.
#[derive(Clone)]
pub struct FileKeeper {
    files: JobFiles,
    replicas: Arc<dyn Replicas>,
}

impl FileKeeper {
    /// Stores files in `files`, and also in `replicas` if their workflow requests it.
    pub fn new(files: JobFiles, replicas: Arc<dyn Replicas>) -> Self {
        Self { files, replicas }
    }

    /// The files on this node.
    pub fn files(&self) -> &JobFiles {
        &self.files
    }

    /// Stores the files in `report`, and returns the report for the journal, without their content.
    pub async fn keep(&self, context: EffectContext, mut report: EffectReport) -> EffectReport {
        let produced = std::mem::take(&mut report.files);
        if produced.is_empty() || report.outcome.is_err() {
            return report;
        }
        let left = context.deadline.map_or(Duration::MAX, |deadline| deadline.saturating_since(site_clock().now()));
        let (mut cancelled, mut lease) = (context.cancelled.clone(), context.lease.clone());
        let stored = tokio::select! {
            biased;
            stored = self.store_all(&context, produced, &mut report.files) => stored,
            true = async { cancelled.wait_for(|is| *is).await.is_ok() } => {
                return EffectReport::interrupted(Interruption::Cancelled);
            }
            () = lease.ended() => return EffectReport::interrupted(Interruption::LeaseEnded),
            () = tokio::time::sleep(left) => {
                Err(Box::new(ErrorObject::standard("timeout", 408, "Timeout", "the task's files were not stored in time")))
            }
        };
        match (stored, &report.outcome) {
            (Ok(()), _) => {}
            (Err(error), Ok(Outcome::Ok(_))) => report.outcome = Ok(Outcome::Err(*error)),
            (Err(error), _) => {
                tracing::warn!(job = %context.job, error = error.detail, "a file of a failed task was not stored");
            }
        }
        report
    }

    /// Stores `produced`, and adds each file that is on the disk to `kept`. Returns the first error.
    async fn store_all(
        &self,
        context: &EffectContext,
        produced: Vec<(JobFile, Vec<u8>)>,
        kept: &mut Vec<(JobFile, Vec<u8>)>,
    ) -> Result<(), Box<ErrorObject>> {
        let (mut first_error, mut copies) = (None, Vec::new());
        for (file, content) in produced {
            let digest = Digest::from_hex(&file.sha256).unwrap_or_default();
            let new = NewFile { job: context.job, digest, keep_ms: file.keep_ms, content: Arc::new(content) };
            let (files, local) = (self.files.clone(), new.clone());
            match on_disk(move || files.put(&local, site_clock().now())).await {
                Ok(()) => {
                    copies.push(file.replicated.then_some(new));
                    kept.push((JobFile { replicated: false, ..file }, Vec::new()));
                }
                Err(error) => first_error = first_error.or_else(|| Some(not_stored(&file, &context.node_name, &error))),
            }
        }
        for ((file, _), copy) in kept.iter_mut().zip(copies) {
            let Some(copy) = copy else { continue };
            if let Err(error) = self.replicas.replicate(copy).await {
                let detail = format!("replicate the file `{}`: {}", file.name, chain(&error));
                let error = ErrorObject::standard("communication", 503, "File Not Replicated", detail);
                return Err(Box::new(first_error.unwrap_or(error)));
            }
            file.replicated = true;
        }
        first_error.map_or(Ok(()), |error| Err(Box::new(error)))
    }
}

fn not_stored(file: &JobFile, node: &str, error: &Error) -> ErrorObject {
    let detail = format!("store the file `{}` ({} bytes) on node {node}: {}", file.name, file.size, chain(error));
    let status = if error.kind == ErrorKind::ResourceExhausted { 507 } else { 500 };
    ErrorObject::standard("runtime", status, "File Not Stored", detail)
}
