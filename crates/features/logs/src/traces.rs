//! Exports one trace per job. The leader builds it from the journal when the job ends.
//!
//! The journal has the steps of all robots that ran the job, so robots need no trace context. A job that ends during a change of
//! the leader may have no trace. While traces are off, nothing here runs.

mod spans;

use std::sync::Arc;

use fleet_core::error::chain;
use fleet_core::{Error, ErrorKind, JobId};
use fleet_model::fsm::Event;
use fleet_model::{jobs, members};
use fleet_site_access::{Site, read_failed};
use fleet_store::Content;
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::mpsc;

use crate::Logs;

pub use spans::{Span, SpanId, Trace};

/// Ended jobs that wait for their trace.
const WAITING_JOBS_MAX: usize = 4_096;
/// Records of a journal that its trace covers. The spans of one job must fit into the queue of the output.
const RECORDS_MAX: u32 = 2_048;
/// Records per read.
const RECORDS_PER_READ: usize = 64;

/// Exports the traces of the jobs of `site` while the settings ask for it. Ends with the group.
pub async fn run(site: Site, logs: Logs) {
    let mut setup = logs.setup();
    while setup.wait_for(|setup| setup.outputs.otlp_traces.is_some()).await.is_ok() {
        let (ended, waiting) = mpsc::channel(WAITING_JOBS_MAX);
        let turned_off = async { setup.wait_for(|setup| setup.outputs.otlp_traces.is_none()).await.is_ok() };
        tokio::select! {
            () = watch_jobs(&site, &logs, ended) => return,
            () = export(&site, &logs, waiting) => return,
            _ = turned_off => {}
        }
    }
}

/// Passes on the jobs that end while this node leads.
async fn watch_jobs(site: &Site, logs: &Logs, ended: mpsc::Sender<JobId>) {
    let (mut applied, health) = (site.group().applied(), logs.traces().outbox().health());
    loop {
        let entry = applied.recv().await;
        match entry.as_ref().map(Arc::as_ref) {
            Err(RecvError::Closed) => return,
            _ if site.group().serving_term().is_none() => {}
            Err(RecvError::Lagged(_)) => health.count_dropped(1),
            Ok(entry) => {
                for event in &entry.events {
                    if let Event::JobChanged { job, from, to, .. } = event
                        && to.is_ended()
                        && !from.is_some_and(|from| from.is_ended())
                        && ended.try_send(*job).is_err()
                    {
                        health.count_dropped(1);
                    }
                }
            }
        }
    }
}

async fn export(site: &Site, logs: &Logs, mut waiting: mpsc::Receiver<JobId>) {
    while let Some(job) = waiting.recv().await {
        match read_trace(site, job).await {
            Ok(spans) => {
                for span in spans {
                    let bytes = span.bytes();
                    logs.traces().push(span, bytes);
                }
            }
            Err(error) => {
                logs.traces().outbox().health().count_dropped(1);
                tracing::warn!(%job, error = chain(&error), "the trace of a job was not exported");
            }
        }
    }
}

async fn read_trace(site: &Site, id: JobId) -> Result<Vec<Span>, Error> {
    let state = site.reader()?;
    let (job, spec) = (jobs::job(&state, id).map_err(read_failed)?, jobs::spec(&state, id).map_err(read_failed)?);
    let (Some(job), Some(spec)) = (job, spec) else { return Ok(Vec::new()) };
    let nodes = members::nodes(&state).map_err(read_failed)?;
    let mut trace = Trace::new(id, &job, &spec.workflow);
    for from in (0..job.journal_length.min(RECORDS_MAX)).step_by(RECORDS_PER_READ) {
        for record in jobs::journal(&state, id, from, RECORDS_PER_READ).map_err(read_failed)? {
            let event = match record.event {
                Content::Inline(payload) => payload.0,
                Content::Blob { digest, .. } => {
                    site.group().blob(digest).await.map_err(|error| site.explain(error))?.unwrap_or_default()
                }
            };
            let event = serde_json::from_slice(&event)
                .map_err(|source| Error::new(ErrorKind::Internal, "read a record of a journal").with_source(source))?;
            let node = nodes.iter().find(|node| Some(node.id) == record.node);
            trace.add(&event, node.map(|node| node.profile.name.as_str()));
        }
        tokio::task::yield_now().await;
    }
    Ok(trace.finish())
}
