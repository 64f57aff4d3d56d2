//! The output of jobs' processes while they run: of one job, or of all that the caller may read.
//!
//! The next output is read only after the client has received the last one. So a slow client needs no further memory.

use std::collections::VecDeque;
use std::time::Duration;

use axum::body::Bytes;
use fleet_core::{Clock, Error, ErrorKind, SystemClock};
use fleet_http_server::feed::{Feed, Kind};
use fleet_operations::jobs::views::LogChunk;
use fleet_protocol::output::Selection;
use fleet_protocol::pages;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::text::job_id;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use serde_json::{Value, json};
use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::socket::{NORMAL, closing, code, parts};
use fleet_operations::Calls;

/// The pause after all followed jobs were read.
const PAUSE: Duration = Duration::from_millis(500);
/// Jobs of one client that run, or have ended and are not read yet. One more fits into a page of a list.
const FOLLOWED_MAX: u32 = 999;
/// Jobs whose output is not read now. A client remembers so many, to repeat no output.
const RESTING_MAX: usize = 2_048;
/// Reads of all clients at the same time.
static READS: Semaphore = Semaphore::const_new(4);
/// The states in which a job may print.
const ACTIVE: [&str; 3] = ["assigned", "running", "stopping"];

/// The output of `job` from its start, or the new output of all jobs if `job` is empty, as server-sent events.
pub(crate) fn follow(feed: &Feed, calls: Calls, job: String) -> BoxStream<'static, Bytes> {
    let changes = job.is_empty().then(|| feed.follow(vec![Kind::Job], calls.scope(), None).boxed());
    let since_ms = if job.is_empty() { SystemClock.now().0 } else { 0 };
    let jobs =
        (!job.is_empty()).then(|| Followed { job, is_active: true, ..Followed::default() }).into_iter().collect();
    let reader = Reader { calls, changes, since_ms, jobs, resting: VecDeque::new(), turns: 0 };
    let read = |mut reader: Reader| async move {
        let events = reader.next().await.unwrap_or_else(|error| vec![closing(code(error.kind), &error.message)]);
        Some((stream::iter(events), reader))
    };
    stream::unfold(reader, read).flatten().boxed()
}

#[derive(Default)]
struct Followed {
    job: String,
    is_active: bool,
    from: Option<v1::LogPosition>,
    selection: Selection,
}

struct Reader {
    calls: Calls,
    /// The changes of all jobs; `None` if the client follows one job.
    changes: Option<BoxStream<'static, Bytes>>,
    since_ms: u64,
    /// The jobs to read, the next one first.
    jobs: VecDeque<Followed>,
    resting: VecDeque<Followed>,
    /// Reads until the next pause.
    turns: usize,
}

impl Reader {
    /// The new output of the next job.
    async fn next(&mut self) -> Result<Vec<Bytes>, Error> {
        if self.turns == 0 {
            let pause_end = Instant::now() + PAUSE;
            self.read_changes(pause_end).await?;
            tokio::time::sleep_until(pause_end).await;
            self.turns = self.jobs.len();
        }
        let Some(mut followed) = self.jobs.pop_front() else { return Ok(Vec::new()) };
        let request = v1::GetLiveLogsRequest { job: followed.job.clone(), from: followed.from.clone() };
        let _turn = READS.acquire().await;
        let mut response = match self.calls.fleet_once(FleetClient::get_live_logs, request).await {
            Err(error) if error.kind == ErrorKind::NotFound && self.changes.is_some() => {
                v1::GetLiveLogsResponse { has_ended: true, ..Default::default() }
            }
            // The leader or the job's site may be back at the next turn.
            Err(error) if error.kind.is_retryable() => {
                self.turns -= 1;
                self.jobs.push_back(followed);
                return Ok(Vec::new());
            }
            response => response?,
        };
        followed.from = response.next.take();
        let (has_more, has_ended) = (response.has_more, response.has_ended && !response.has_more);
        let unanswered = followed.selection.newly_unanswered(&response);
        let mut chunks = followed.selection.new_output(response);
        if has_ended {
            chunks.extend(followed.selection.missing_ends());
        }
        let described = |chunk: &v1::LogChunk| log_event(&followed.job, json!(LogChunk::from(chunk)));
        let mut events: Vec<Bytes> =
            chunks.iter().filter(|chunk| chunk.at_ms >= self.since_ms).map(described).collect();
        events.extend(unanswered.iter().map(|node| gap(&followed.job, node)));

        self.turns -= usize::from(!has_more);
        if has_more || followed.is_active && !has_ended {
            self.jobs.push_back(followed);
        } else if self.changes.is_none() {
            events.push(closing(NORMAL, "the job has ended"));
        } else {
            self.resting.push_front(followed);
            self.resting.truncate(RESTING_MAX);
        }
        Ok(events)
    }

    /// Follows the jobs that have changed since the last pause, or that change before `pause_end`.
    async fn read_changes(&mut self, pause_end: Instant) -> Result<(), Error> {
        while let Some(changes) = &mut self.changes
            && let Ok(change) = tokio::time::timeout_at(pause_end, tokio::task::unconstrained(changes.next())).await
        {
            match parts(&change.ok_or_else(|| Error::new(ErrorKind::Unavailable, "this node is stopping"))?) {
                Some(("job", job)) => {
                    let job: Value = serde_json::from_str(job).unwrap_or_default();
                    if job["attempt"] != 0 {
                        self.add(
                            job["jobId"].as_str().unwrap_or_default(),
                            ACTIVE.iter().any(|state| job["state"] == *state),
                        )?;
                    }
                }
                Some(("reset", _)) => {
                    let states = ACTIVE.map(str::to_owned).to_vec();
                    let request = v1::ListJobsRequest { states, limit: FOLLOWED_MAX + 1, ..Default::default() };
                    let calls = &self.calls;
                    for job in pages::jobs(request, |request| calls.fleet(FleetClient::list_jobs, request)).await?.jobs
                    {
                        self.add(&job_id(&job.job_id).unwrap_or_default(), true)?;
                    }
                }
                Some(_) => return Err(too_many()),
                None => {}
            }
        }
        Ok(())
    }

    fn add(&mut self, job: &str, is_active: bool) -> Result<(), Error> {
        let take = |jobs: &mut VecDeque<Followed>| jobs.remove(jobs.iter().position(|followed| followed.job == job)?);
        let known = take(&mut self.jobs).or_else(|| take(&mut self.resting)).unwrap_or_default();
        self.jobs.push_back(Followed { job: job.to_owned(), is_active, ..known });
        if self.jobs.len() > FOLLOWED_MAX as usize { Err(too_many()) } else { Ok(()) }
    }
}

fn log_event(job: &str, mut chunk: Value) -> Bytes {
    chunk["jobId"] = json!(job);
    Bytes::from(format!("event: log\ndata: {chunk}\n\n"))
}

/// Says that output of `node` may be missing. It is a chunk without text, because released clients know no other message.
fn gap(job: &str, node: &str) -> Bytes {
    let chunk = v1::LogChunk {
        node: node.to_owned(),
        stream: "stderr".to_owned(),
        at_ms: SystemClock.now().0,
        ..v1::LogChunk::default()
    };
    let mut view = json!(LogChunk::from(&chunk));
    view["unanswered"] = json!(true);
    log_event(job, view)
}

fn too_many() -> Error {
    Error::new(ErrorKind::ResourceExhausted, "too slow, or too many jobs: follow one with `?job=ID`")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gap_is_an_ordinary_chunk_without_text() {
        let event = gap("0193", "robot");
        let (name, data) = parts(&event).unwrap();
        let chunk: Value = serde_json::from_str(data).unwrap();
        assert_eq!(name, "log");
        assert_eq!(["jobId", "node", "text"].map(|key| chunk[key].as_str().unwrap()), ["0193", "robot", ""]);
        assert_eq!(chunk["unanswered"], json!(true));
    }
}
