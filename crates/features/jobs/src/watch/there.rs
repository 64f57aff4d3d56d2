//! Watches a job at another site by repeated requests. A stream would occupy one of the few concurrent calls of the link.
//! Each request is small, and unchanged parts are not fetched.
//!
//! Invariant: after it has started, the watch ends with the job, the client's stream or a refusal, but not because the site
//! is unreachable.

use std::time::Duration;

use fleet_core::{Error, JobId, SiteName};
use fleet_gateway::remote_site::OtherSites;
use fleet_model::jobs::record::JobState;
use fleet_protocol::pb::v1;
use fleet_protocol::status::status_of;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_stream::Stream;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use super::{CHANGES_WAITING_MAX, TaskFollower, pages};

/// The shortest time between two requests. A slow response delays the next request.
pub(super) const ASKED_EVERY: Duration = Duration::from_secs(1);
/// Largest number of pages of tasks per job: more than the largest definition has.
const TASK_PAGES_MAX: usize = 16;

/// Watches the job of `site` that `request` names.
///
/// # Errors
/// `NotFound` if there is no such job; `Unavailable` with the time of the last contact with `site`.
pub(crate) async fn follow(
    others: OtherSites,
    site: SiteName,
    request: v1::WatchJobRequest,
) -> Result<impl Stream<Item = Result<v1::JobChange, Status>> + Send + use<>, Error> {
    let brief = v1::GetJobRequest { job: request.job, brief: true, current: true, ..v1::GetJobRequest::default() };
    let first: v1::Job = others.ask(&site, "GetJob", &brief).await?;
    let job = JobId::from_slice(&first.job_id).map_or(brief.job, |id| id.to_string());
    let (sender, receiver) = mpsc::channel(CHANGES_WAITING_MAX);
    let tasks = request.tasks.then(TaskFollower::default);
    let mut follower = Follower { others, site, job, sender, told: None, is_away: false, tasks };
    // The task ends with the job or the client's stream.
    tokio::spawn(async move {
        let mut seen = Ok(first);
        loop {
            let asked_at = Instant::now();
            match follower.tell(seen).await {
                Ok(true) => {}
                Ok(false) => return,
                Err(error) if error.kind.is_retryable() => follower.tell_away(&error).await,
                Err(error) => {
                    // An error means that the client has disconnected.
                    let _gone = follower.sender.send(Err(status_of(&error))).await;
                    return;
                }
            }
            tokio::select! {
                () = tokio::time::sleep(asked_at.elapsed().max(ASKED_EVERY)) => {}
                () = follower.sender.closed() => return,
            }
            seen = follower.look().await;
        }
    });
    Ok(ReceiverStream::new(receiver))
}

/// All tasks of `job` at `site`, without input and output.
pub(super) async fn tasks(others: &OtherSites, site: &SiteName, job: &str) -> Result<Vec<v1::Task>, Error> {
    let (mut tasks, mut next) = (Vec::new(), Some(0));
    for _ in 0..TASK_PAGES_MAX {
        let Some(from) = next else { break };
        let request =
            v1::GetJobRequest { job: job.to_owned(), tasks_from: Some(from), outline: true, ..Default::default() };
        let page: v1::Job = others.ask(site, "GetJob", &request).await?;
        // Every page has a task, or else the loop would not end.
        next = page.tasks_next.filter(|next| *next > from);
        tasks.extend(page.tasks);
    }
    Ok(tasks)
}

struct Follower {
    others: OtherSites,
    site: SiteName,
    job: String,
    sender: mpsc::Sender<Result<v1::JobChange, Status>>,
    /// The job as last sent.
    told: Option<v1::Job>,
    /// Whether the last request to the site failed.
    is_away: bool,
    /// The job's tasks, if requested.
    tasks: Option<TaskFollower>,
}

impl Follower {
    /// Requests the job's current state.
    async fn look(&self) -> Result<v1::Job, Error> {
        let brief =
            v1::GetJobRequest { job: self.job.clone(), brief: true, current: true, ..v1::GetJobRequest::default() };
        self.others.ask(&self.site, "GetJob", &brief).await
    }

    /// Sends the changes of the job since `seen`. Returns whether more can follow.
    async fn tell(&mut self, seen: Result<v1::Job, Error>) -> Result<bool, Error> {
        let job = seen?;
        if let Some(successor) = JobId::from_slice(&job.job_id).map(|id| id.to_string()).filter(|id| *id != self.job) {
            self.job = successor;
            self.tasks = self.tasks.take().map(|_| TaskFollower::default());
        }

        let is_back = std::mem::take(&mut self.is_away);
        if self.told.as_ref() == Some(&job) && !is_back {
            return Ok(true);
        }
        let has_ended = JobState::from_word(&job.state).is_some_and(JobState::is_ended);
        if let Some(follower) = &mut self.tasks {
            let tasks = follower.news(tasks(&self.others, &self.site, &self.job).await?);
            for tasks in pages(tasks) {
                self.send(v1::JobChange { job: None, tasks }).await;
            }
        }
        if has_ended {
            let whole = v1::GetJobRequest { job: self.job.clone(), outline: true, ..v1::GetJobRequest::default() };
            let whole: v1::Job = self.others.ask(&self.site, "GetJob", &whole).await?;
            self.send(v1::JobChange { job: Some(brief(whole)), tasks: Vec::new() }).await;
            return Ok(false);
        }
        if is_back || self.told.as_ref().is_none_or(|told| !looks_alike(told, &job)) {
            self.send(v1::JobChange { job: Some(job.clone()), tasks: Vec::new() }).await;
        }
        self.told = Some(job);
        Ok(true)
    }

    /// Reports once that the job's state is unknown because of `error`.
    async fn tell_away(&mut self, error: &Error) {
        if std::mem::replace(&mut self.is_away, true) {
            return;
        }
        if let Some(told) = &self.told {
            let job = v1::Job { reason: error.message.clone(), ..told.clone() };
            self.send(v1::JobChange { job: Some(job), tasks: Vec::new() }).await;
        }
    }

    async fn send(&self, change: v1::JobChange) {
        // The client may have disconnected since the last request.
        let _gone = self.sender.send(Ok(change)).await;
    }
}

/// `job` without its tasks.
fn brief(job: v1::Job) -> v1::Job {
    v1::Job { tasks: Vec::new(), tasks_next: None, ..job }
}

/// Whether only the job's journal changed.
fn looks_alike(told: &v1::Job, job: &v1::Job) -> bool {
    let look = |job: &v1::Job| v1::Job { journal_length: 0, ..job.clone() };
    look(told) == look(job)
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use fleet_core::ErrorKind;
    use fleet_node::ports::{KnownSites, SiteTopic, Sites};
    use fleet_store::Payload;
    use futures_util::future::BoxFuture;
    use futures_util::{FutureExt, StreamExt};
    use prost::Message;
    use tokio::sync::watch;

    use super::*;

    /// Responds to each request with the next given value, and records the request.
    struct Script {
        answers: Mutex<Vec<Result<v1::Job, Error>>>,
        asked: Mutex<Vec<v1::GetJobRequest>>,
    }

    impl Sites for Script {
        fn ask(&self, _: SiteName, _: SiteTopic, message: Payload) -> BoxFuture<'static, Result<Payload, Error>> {
            let request = v1::GetJobRequest::decode(&message.as_slice()[2 + "GetJob".len()..]).expect("a request");
            self.asked.lock().unwrap().push(request);
            let answer = self.answers.lock().unwrap().remove(0);
            async move { answer.map(|job| Payload::from(job.encode_to_vec())) }.boxed()
        }

        fn known(&self) -> watch::Receiver<Arc<KnownSites>> {
            watch::channel(Arc::default()).1
        }
    }

    fn job(state: &str, journal_length: u32, tasks: &[(&str, &str)]) -> v1::Job {
        let task = |(name, state): &(&str, &str)| v1::Task {
            name: (*name).to_owned(),
            state: (*state).to_owned(),
            ..v1::Task::default()
        };
        let tasks = tasks.iter().map(task).collect();
        v1::Job { job_id: vec![1; 16], state: state.to_owned(), journal_length, tasks, ..v1::Job::default() }
    }

    fn script(answers: Vec<Result<v1::Job, Error>>) -> (Arc<Script>, OtherSites) {
        let script = Arc::new(Script { answers: Mutex::new(answers), asked: Mutex::default() });
        (Arc::clone(&script), OtherSites::new(script))
    }

    fn request(tasks: bool) -> v1::WatchJobRequest {
        v1::WatchJobRequest { job: "0101".to_owned(), tasks }
    }

    fn told_of(change: Result<v1::JobChange, Status>) -> String {
        match change {
            Ok(v1::JobChange { job: Some(job), .. }) => job.state,
            Ok(v1::JobChange { tasks, .. }) => {
                tasks.iter().map(|task| format!("{}:{} ", task.name, task.state)).collect()
            }
            Err(status) => format!("{:?}", status.code()),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn each_change_is_sent_once_and_the_end_with_its_output() {
        let output = v1::Job { output: b"7".to_vec(), ..job("completed", 3, &[("a", "completed")]) };
        let (script, others) = script(vec![
            Ok(job("running", 1, &[])),
            Ok(job("", 0, &[("a", "running"), ("b", "pending")])),
            Ok(job("running", 1, &[])),
            Ok(job("running", 2, &[])),
            Ok(job("", 0, &[("a", "completed"), ("b", "running")])),
            Ok(job("completed", 3, &[])),
            Ok(job("", 0, &[("a", "completed"), ("b", "completed")])),
            Ok(output.clone()),
        ]);
        let changes = follow(others, "south".parse().unwrap(), request(true)).await.unwrap();
        let changes: Vec<_> = changes.collect().await;
        assert_eq!(changes.last().unwrap().as_ref().unwrap().job, Some(brief(output)));
        let told: Vec<String> = changes.into_iter().map(told_of).collect();
        assert_eq!(
            told,
            ["a:running ", "running", "a:completed b:running ", "b:completed ", "completed"],
            "an unchanged job sends no message, and its tasks are not fetched"
        );
        let asked = script.asked.lock().unwrap();
        assert_eq!(asked.len(), 8);
        let id = JobId::from_bytes([1; 16]).to_string();
        assert!(asked[1..].iter().all(|request| request.job == id), "by its whole id after the first response");
        assert!(asked.iter().all(|request| request.brief || request.outline), "only small responses cross the link");
    }

    #[tokio::test(start_paused = true)]
    async fn unreachable_site_refuses_a_new_watch_but_ends_no_open_one() {
        let gone = || Err(Error::new(ErrorKind::Unavailable, "no link to site south; last contact 3 h ago"));
        let (_, others) = script(vec![gone()]);
        let refused = follow(others, "south".parse().unwrap(), request(false)).await.err().expect("no link");
        assert!(refused.message.contains("last contact 3 h ago"), "{refused}");

        let running = || Ok(job("running", 1, &[]));
        let mut answers = vec![running()];
        answers.extend((0..50).map(|_| gone()));
        answers.extend([running(), Ok(job("completed", 2, &[])), Ok(job("completed", 2, &[]))]);
        let (_, others) = script(answers);
        let changes = follow(others, "south".parse().unwrap(), request(false)).await.unwrap();
        let jobs = changes.map(|change| change.unwrap().job.unwrap()).map(|job| (job.state, job.reason));
        let told: Vec<(String, String)> = jobs.collect().await;
        let told: Vec<_> = told.iter().map(|(state, reason)| (state.as_str(), reason.as_str())).collect();
        let away = "no link to site south; last contact 3 h ago";
        assert_eq!(told, [("running", ""), ("running", away), ("running", ""), ("completed", "")]);

        let unknown = Error::new(ErrorKind::NotFound, "job `0101` does not exist");
        let (_, others) = script(vec![running(), Err(unknown)]);
        let changes = follow(others, "south".parse().unwrap(), request(false)).await.unwrap();
        assert_eq!(changes.map(told_of).collect::<Vec<_>>().await, ["running", "NotFound"]);
    }

    #[tokio::test]
    async fn number_of_task_pages_is_limited() {
        let page = |from: u32| v1::Job { tasks_next: Some(from + 1), ..job("", 0, &[("a", "running")]) };
        let (script, others) = script((0..1_000).map(|from| Ok(page(from))).collect());
        let tasks = tasks(&others, &"south".parse().unwrap(), "0101").await.unwrap();
        assert_eq!((tasks.len(), script.asked.lock().unwrap().len()), (TASK_PAGES_MAX, TASK_PAGES_MAX));
    }
}
