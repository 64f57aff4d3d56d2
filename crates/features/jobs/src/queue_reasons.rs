//! Reports to a watch why its job is still queued. The scheduler knows the reason, but it can change without a change of
//! the job, so the watch requests it repeatedly.

use std::future::Future;
use std::time::Duration;

use fleet_model::jobs::record::JobState;
use fleet_protocol::pb::v1;
use futures_util::{Stream, StreamExt, stream};
use tonic::Status;

/// The time until the first reason, and between two requests. Most jobs start earlier and need no reason.
const EVERY: Duration = Duration::from_secs(1);

/// `changes`, and a change for each new reason of the queued job. `explain` returns the job with its current reason, or
/// `None` if it is unknown.
pub(super) fn with_reasons<Explained>(
    changes: impl Stream<Item = Result<v1::JobChange, Status>> + Send + Unpin,
    explain: impl Fn(v1::Job) -> Explained + Send,
) -> impl Stream<Item = Result<v1::JobChange, Status>> + Send
where
    Explained: Future<Output = Option<v1::Job>> + Send,
{
    let begin = (changes, explain, Queued::default());
    stream::unfold(begin, |(mut changes, explain, mut queued)| async move {
        loop {
            tokio::select! {
                change = changes.next() => {
                    let change = change?;
                    if let Some(job) = change.as_ref().ok().and_then(|change| change.job.as_ref()) {
                        queued = Queued::after(job);
                    }
                    return Some((change, (changes, explain, queued)));
                }
                () = tokio::time::sleep(EVERY), if queued.job.is_some() => {
                    let Some(job) = queued.job.clone() else { continue };
                    let explained = explain(job);
                    if let Some(job) = explained.await.and_then(|job| queued.news(job)) {
                        let change = v1::JobChange { job: Some(job), tasks: Vec::new() };
                        return Some((Ok(change), (changes, explain, queued)));
                    }
                }
            }
        }
    })
}

/// The queued job, and the reasons that were reported. Each is reported once, because a busy site may alternate between
/// two of them.
#[derive(Debug, Default)]
struct Queued {
    job: Option<v1::Job>,
    reasons: Vec<String>,
}

impl Queued {
    /// After the change to `job` was reported.
    fn after(job: &v1::Job) -> Self {
        let is_queued = job.state == JobState::Queued.as_str();
        Self { job: is_queued.then(|| job.clone()), reasons: vec![job.reason.clone()] }
    }

    /// The job, if its reason was not reported yet.
    fn news(&mut self, job: v1::Job) -> Option<v1::Job> {
        if self.reasons.contains(&job.reason) {
            return None;
        }
        self.reasons.push(job.reason.clone());
        Some(job)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use tokio::sync::mpsc;
    use tokio_stream::wrappers::ReceiverStream;

    use super::*;

    fn job(state: &str, reason: &str) -> v1::Job {
        v1::Job { state: state.to_owned(), reason: reason.to_owned(), ..v1::Job::default() }
    }

    #[tokio::test(start_paused = true)]
    async fn each_reason_is_reported_once_while_queued() {
        let (sender, changes) = mpsc::channel(4);
        let reasons = Mutex::new(vec!["running", "full", "no robot", "full", "full", ""]);
        let explain = |job: v1::Job| {
            let reason = reasons.lock().unwrap().pop().expect("a job that runs is not explained");
            std::future::ready((!reason.is_empty()).then(|| v1::Job { reason: reason.to_owned(), ..job }))
        };
        let mut seen = Box::pin(with_reasons(ReceiverStream::new(changes), explain));
        let send = |job| sender.try_send(Ok(v1::JobChange { job: Some(job), tasks: Vec::new() })).unwrap();
        send(job("queued", ""));
        for reason in ["", "full", "no robot"] {
            let change = seen.next().await.unwrap().unwrap();
            assert_eq!(change.job, Some(job("queued", reason)));
        }
        send(job("running", ""));
        assert_eq!(seen.next().await.unwrap().unwrap().job, Some(job("running", "")));
        let more = tokio::time::timeout(EVERY * 10, seen.next()).await;
        assert!(more.is_err(), "a running job has no queue reason: {more:?}");
        assert_eq!(reasons.lock().unwrap().len(), 2);
        drop(sender);
        assert!(seen.next().await.is_none(), "the watch ends with its changes");
    }
}
