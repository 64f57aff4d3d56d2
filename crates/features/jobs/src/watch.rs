//! Watches a job: sends its current state, and then each change until the job or its last successor has ended.
//!
//! A change only wakes the watch, which then compares the state with the last sent one. So one message may cover
//! several changes. A reassigned job shows another node and attempt.
//!
//! A job at another site is watched through its reports here. Only its tasks are requested from that site.

pub(super) mod there;

use std::sync::Arc;

use fleet_core::{Error, ErrorKind, JobId, NodeId};
use fleet_gateway::remote_site::OtherSites;
use fleet_model::jobs::record::{Job, JobState, Reason};
use fleet_node::{Interest, Node};
use fleet_protocol::pages::limits::Room;
use fleet_protocol::pb::v1;
use fleet_protocol::status::status_of;
use fleet_site_access::Site;
use fleet_store::StateReader;
use prost::Message;
use tokio::sync::mpsc;
use tokio_stream::Stream;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use crate::reading::{Jobs, Rows};
use crate::tasks::SharedReplay;

/// Changes in the queue for a slow client. When it is full, the watch waits, and later reads the current state.
const CHANGES_WAITING_MAX: usize = 16;

/// Watches the job that `request` names.
///
/// # Errors
/// `NotFound` if it does not exist.
pub(super) async fn follow(
    site: Site,
    node: &Node,
    jobs: Jobs,
    others: OtherSites,
    request: v1::WatchJobRequest,
) -> Result<impl Stream<Item = Result<v1::JobChange, Status>> + Send + use<>, Error> {
    let id = jobs.id(&site.current_reader().await?, &request.job)?;
    // Subscribed before the first read, so that no change is missed.
    let mut changes = node.watch(id, Interest::All);
    let (sender, receiver) = mpsc::channel(CHANGES_WAITING_MAX);
    let tasks = request.tasks.then(TaskFollower::default);
    let mut follower = Follower { site, jobs, others, id, sender, told: None, tasks, asks_again: false };
    let node = node.clone();
    // The task ends with the job or the client's stream.
    tokio::spawn(async move {
        loop {
            let watched = follower.id;
            match follower.tell().await {
                Ok(true) if follower.id != watched => {
                    changes = node.watch(follower.id, Interest::All);
                    continue;
                }
                Ok(true) => {}
                Ok(false) => return,
                Err(error) => return follower.give_up(&error).await,
            }
            tokio::select! {
                more = changes.changed() => if !more { return },
                () = tokio::time::sleep(there::ASKED_EVERY), if follower.asks_again => {}
                () = deposed(&follower.site) => {
                    let error = no_longer_leading(&follower.site);
                    return follower.give_up(&error).await;
                }
                () = follower.sender.closed() => return,
            }
        }
    });
    Ok(ReceiverStream::new(receiver))
}

/// Completes when this node is no longer the leader: its state may then be old.
async fn deposed(site: &Site) {
    let mut status = site.group().status();
    // An error means that the group has stopped.
    let _gone = status.wait_for(|status| status.serving_term.is_none()).await;
}

/// The error that ends a watch early. The client reopens it at the new leader.
fn no_longer_leading(site: &Site) -> Error {
    Error::new(ErrorKind::Unavailable, format!("watch a job: this node no longer leads site {}", site.name()))
}

/// A watch.
struct Follower {
    site: Site,
    jobs: Jobs,
    others: OtherSites,
    id: JobId,
    sender: mpsc::Sender<Result<v1::JobChange, Status>>,
    /// The parts of the job's row that were last sent.
    told: Option<JobLook>,
    /// The job's tasks, if requested.
    tasks: Option<TaskFollower>,
    /// Whether the tasks are at another site, which does not report their changes by itself.
    asks_again: bool,
}

/// The tasks of a job as last sent.
#[derive(Default)]
struct TaskFollower {
    replay: Option<Arc<SharedReplay>>,
    /// By their position in the workflow.
    told: Vec<TaskLook>,
}

/// The parts of a job's row that show a change.
#[derive(Clone, Debug, PartialEq, Eq)]
struct JobLook {
    state: JobState,
    node: Option<NodeId>,
    attempt: u32,
    reason: Option<Reason>,
}

/// The parts of a task that show a change.
#[derive(Clone, Debug, PartialEq, Eq)]
struct TaskLook {
    state: String,
    runs: u32,
    attempt: u32,
    node: String,
    started_ms: u64,
}

impl Follower {
    /// Sends the changes. Returns whether more can follow.
    async fn tell(&mut self) -> Result<bool, Error> {
        let reader = self.site.reader()?;
        let rows = self.jobs.current_rows(&reader, self.id)?;
        if rows.id != self.id {
            self.id = rows.id;
            self.told = None;
            self.tasks = self.tasks.take().map(|_| TaskFollower::default());
        }

        let has_ended = rows.job.state.is_ended();
        let changed = self.changed_tasks(&reader, &rows).await?;
        let look = job_look(&rows.job);
        if !has_ended && self.told.as_ref() != Some(&look) {
            self.told = Some(look);
            let job = self.jobs.brief(&reader, &rows).await?;
            if !self.send(v1::JobChange { job: Some(job), tasks: Vec::new() }).await {
                return Ok(false);
            }
        }
        for tasks in pages(changed) {
            if !self.send(v1::JobChange { job: None, tasks }).await {
                return Ok(false);
            }
        }
        if has_ended {
            // Sent last, because the client stops reading after it.
            let job = self.jobs.result(&reader, &rows).await?;
            self.send(v1::JobChange { job: Some(job), tasks: Vec::new() }).await;
        }
        Ok(!has_ended)
    }

    async fn changed_tasks(&mut self, reader: &StateReader, rows: &Rows) -> Result<Vec<v1::Task>, Error> {
        let Some(follower) = &mut self.tasks else { return Ok(Vec::new()) };
        if let Some(site) = rows.other_site() {
            self.asks_again = true;
            return Ok(match there::tasks(&self.others, site, &self.id.to_string()).await {
                Ok(tasks) => follower.news(tasks),
                Err(error) => {
                    tracing::debug!(job = %self.id, %error, "the tasks of a job at another site are not known now");
                    Vec::new()
                }
            });
        }
        self.asks_again = false;
        if rows.job.journal_length == 0 {
            // No task has started, and the first assignment may still change the interpreter version.
            return Ok(Vec::new());
        }
        let tasks = self.jobs.tasks(reader, rows, &mut follower.replay).await?;
        Ok(follower.news(tasks))
    }

    /// Whether the client still reads.
    async fn send(&self, change: v1::JobChange) -> bool {
        self.sender.send(Ok(change)).await.is_ok()
    }

    async fn give_up(&self, error: &Error) {
        // An error means that the client has disconnected.
        let _gone = self.sender.send(Err(status_of(error))).await;
    }
}

impl TaskFollower {
    /// The `tasks` that have changed since they were last sent. A task that has not started is no change.
    fn news(&mut self, tasks: Vec<v1::Task>) -> Vec<v1::Task> {
        let looks: Vec<TaskLook> = tasks.iter().map(look).collect();
        let is_news = |(position, look): (usize, &TaskLook)| match self.told.get(position) {
            Some(told) => told != look,
            None => look.state != "pending",
        };
        let news: Vec<bool> = looks.iter().enumerate().map(is_news).collect();
        self.told = looks;
        tasks.into_iter().zip(news).filter_map(|(task, is_news)| is_news.then_some(task)).collect()
    }
}

fn job_look(job: &Job) -> JobLook {
    JobLook { state: job.state, node: job.node, attempt: job.attempt, reason: job.reason.clone() }
}

fn look(task: &v1::Task) -> TaskLook {
    TaskLook {
        state: task.state.clone(),
        runs: task.runs,
        attempt: task.attempt,
        node: task.node.clone(),
        started_ms: task.started_ms,
    }
}

/// Splits `tasks` so that each part fits a message.
fn pages(tasks: Vec<v1::Task>) -> Vec<Vec<v1::Task>> {
    let (mut pages, mut room) = (Vec::<Vec<v1::Task>>::new(), Room::beside(0));
    for task in tasks {
        let bytes = task.encoded_len();
        match pages.last_mut().filter(|_| room.takes(bytes)) {
            Some(page) => page.push(task),
            None => {
                room = Room::beside(bytes);
                pages.push(vec![task]);
            }
        }
    }
    pages
}

#[cfg(test)]
mod tests {
    use fleet_core::Timestamp;

    use super::*;

    fn task(state: &str, node: &str, input_bytes: usize) -> v1::Task {
        let (state, node) = (state.to_owned(), node.to_owned());
        v1::Task { state, node, input: vec![b'1'; input_bytes], ..v1::Task::default() }
    }

    #[test]
    fn each_change_of_a_task_is_news_once() {
        let mut follower = TaskFollower::default();
        assert!(follower.news(vec![task("pending", "", 0), task("pending", "", 0)]).is_empty());
        assert_eq!(follower.news(vec![task("running", "a", 0), task("pending", "", 0)]), [task("running", "a", 0)]);
        assert!(follower.news(vec![task("running", "a", 0), task("pending", "", 0)]).is_empty());
        let moved = follower.news(vec![task("running", "b", 0), task("pending", "", 0)]);
        assert_eq!(moved, [task("running", "b", 0)], "a move to another node is a change");
        let both = follower.news(vec![task("completed", "b", 0), task("running", "b", 0)]);
        assert_eq!(both.len(), 2);
    }

    #[test]
    fn reassignment_between_two_reads_is_reported() {
        let node = Some(NodeId::from_bytes([1; 16]));
        let mut job = Job { state: JobState::Running, node, attempt: 1, ..Job::queued(1, 10, Timestamp(1)) };
        let before = job_look(&job);
        job.journal_length += 1;
        assert_eq!(before, job_look(&job), "a new record alone is no change of the job");
        job.attempt = 2;
        assert_ne!(before, job_look(&job), "another run on the same node is a change");
    }

    #[test]
    fn tasks_of_any_size_fit_into_messages() {
        let tasks = vec![task("completed", "a", 900 * 1024); 5];
        let pages = pages(tasks.clone());
        assert_eq!(pages.iter().map(Vec::len).collect::<Vec<_>>(), [2, 2, 1]);
        assert_eq!(pages.concat(), tasks);
    }
}
