//! Follows a job across interruptions. After a failure it opens the stream again and skips known changes.
//!
//! Invariants: the sequence ends only when the job has ended. A broken connection loses no change.

use std::time::Duration;

use fleet_core::{Error, ErrorKind};
use tokio::time::Instant;
use tonic::Streaming;

use crate::client::retry::backoff;
use crate::client::{Fleet, FleetConnection};
use crate::pb::v1;
use crate::status::error_of;

/// Maximum number of consecutive short streams.
const BREAKS_MAX: u32 = 16;
/// A stream that lasted this long resets the count of short streams.
const STABLE_AFTER: Duration = Duration::from_secs(10);
/// The states in which a job has ended.
const ENDED: [&str; 5] = ["completed", "failed", "cancelled", "timed_out", "dead_lettered"];

/// A job being followed. Dropping it ends the stream.
pub struct JobWatch {
    client: FleetConnection,
    request: v1::WatchJobRequest,
    stream: Option<Streaming<v1::JobChange>>,
    opened_at: Instant,
    /// The last known state of the job.
    last: Option<v1::Job>,
    breaks: Breaks,
}

/// Counts consecutive streams that broke early.
#[derive(Clone, Copy, Debug, Default)]
struct Breaks {
    count: u32,
}

impl Breaks {
    /// The delay after a stream that `lasted` this long, with `jitter` in 0..=1. `None` if the limit is exceeded.
    fn after(&mut self, lasted: Duration, jitter: f64) -> Option<Duration> {
        self.count = if lasted >= STABLE_AFTER { 1 } else { self.count + 1 };
        (self.count <= BREAKS_MAX).then(|| backoff(self.count - 1, jitter))
    }
}

impl JobWatch {
    pub(crate) fn new(client: FleetConnection, request: v1::WatchJobRequest, stream: Streaming<v1::JobChange>) -> Self {
        let (opened_at, breaks) = (Instant::now(), Breaks::default());
        Self { client, request, stream: Some(stream), opened_at, last: None, breaks }
    }

    /// The next change, or `None` after the job has ended. Changes of tasks may be repeated after a broken connection.
    pub async fn next(&mut self) -> Result<Option<v1::JobChange>, Error> {
        loop {
            if self.last.as_ref().is_some_and(has_ended) {
                return Ok(None);
            }
            let stream = match &mut self.stream {
                Some(stream) => stream,
                None => {
                    let opened = self.client.call(Fleet::watch_job, self.request.clone()).await?;
                    self.opened_at = Instant::now();
                    self.stream.insert(opened)
                }
            };
            match stream.message().await {
                Ok(Some(change)) if change.tasks.is_empty() && self.last == change.job => {}
                Ok(Some(change)) => {
                    self.breaks = Breaks::default();
                    if change.job.is_some() {
                        self.last.clone_from(&change.job);
                    }
                    return Ok(Some(change));
                }
                Ok(None) => {
                    self.broken(Error::new(ErrorKind::Unavailable, "the node ended the watch before the job ended"))
                        .await?;
                }
                Err(status) => self.broken(error_of(&status)).await?,
            }
        }
    }

    /// Waits before the next stream, or returns `error` if it is permanent.
    async fn broken(&mut self, error: Error) -> Result<(), Error> {
        self.stream = None;
        let pause = self.breaks.after(self.opened_at.elapsed(), rand::random());
        let Some(pause) = pause.filter(|_| error.kind.is_retryable()) else { return Err(error) };
        tokio::time::sleep(pause).await;
        Ok(())
    }
}

impl std::fmt::Debug for JobWatch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("JobWatch").field("job", &self.request.job).field("breaks", &self.breaks).finish_non_exhaustive()
    }
}

fn has_ended(job: &v1::Job) -> bool {
    ENDED.contains(&job.state.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_consecutive_short_streams_end_a_watch() {
        let mut breaks = Breaks::default();
        assert!(
            (0..1_000).all(|_| breaks.after(STABLE_AFTER, 0.5).is_some()),
            "a job may outlive any number of leaders"
        );
        let short = (0..1_000).take_while(|_| breaks.after(Duration::ZERO, 0.5).is_some()).count();
        assert_eq!(short, BREAKS_MAX as usize - 1);
        assert_eq!(breaks.after(STABLE_AFTER, 1.0), Some(backoff(0, 1.0)));
    }
}
