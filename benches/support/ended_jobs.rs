//! Writes ended jobs into the store of a stopped node, without running them.
//!
//! The state machine applies the commands of a real job again and again, thousands in each transaction. So all rows,
//! indexes and counters are those of a site that ran the jobs. They need no entries in the log, because a node
//! continues with the entry after the last applied one.

use std::time::Duration;

use fleet_core::limits::PRIORITY_NORMAL;
use fleet_core::{Clock, Fence, GroupId, JobId, NodeId, SessionId, SystemClock};
use fleet_model::command::{Action, Command};
use fleet_model::fsm::{EntryPosition, apply};
use fleet_model::jobs::command::{Next, Records, Submission};
use fleet_model::jobs::record::{CommandId, Ending, JobSpec, JournalRecord};
use fleet_model::members::command::NodeAdmission;
use fleet_model::members::record::NodeProfile;
use fleet_model::queues::command::QueueCommand;
use fleet_model::queues::record::Terms;
use fleet_model::{jobs, members};
use fleet_protocol::pb::v1;
use fleet_store::{Content, Store};

use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::jobs::{submit, until_state};
use crate::harness::node::TestNode;
use crate::harness::wait::until;
use crate::support::load::probe;

/// The queue of the jobs. It must exist.
pub(crate) const QUEUE: &str = "history";
/// One job of this many has failed. The others have completed.
pub(crate) const JOBS_PER_FAILURE: usize = 10;

/// The slots of the node.
pub(crate) const SLOTS: u32 = 128;

const STOP_BOUND: Duration = Duration::from_secs(60);
const JOBS_PER_ENTRY: usize = 2_000;
const COMMANDS_PER_JOB: usize = 3;
const JOURNAL_RECORDS_MAX: usize = 100;
/// Enough for the pages that a transaction changes.
const CACHE_BYTES: usize = 1 << 30;

/// The content of a job that has run.
struct Example {
    spec: JobSpec,
    input: Content,
    records: Vec<JournalRecord>,
    output: Content,
    session: SessionId,
}

impl Example {
    fn read(store: &Store, group: GroupId, job: JobId) -> Self {
        let reader = store.reader(group).expect("the state can be read");
        let Some(Ending::Output(output)) = jobs::ending(&reader, job).expect("the result can be read") else {
            panic!("job {job} has not completed");
        };
        Self {
            spec: jobs::spec(&reader, job).expect("the specification can be read").expect("every job has one"),
            input: jobs::input(&reader, job).expect("the input can be read").expect("every job has one"),
            records: jobs::journal(&reader, job, 0, JOURNAL_RECORDS_MAX).expect("the journal can be read"),
            output,
            session: SessionId { node: store.node_id(), boot: 1, number: 1 },
        }
    }

    /// The commands that accept, assign and end a new job with the reference `number`. The second one creates `fence`.
    fn commands(&self, number: usize, fence: Fence) -> [Command; COMMANDS_PER_JOB] {
        let job = JobId::generate();
        let submission = Submission {
            job,
            spec: self.spec.clone(),
            priority: PRIORITY_NORMAL,
            input: self.input.clone(),
            definition: None,
        };
        let terms = Terms { queue: QUEUE.to_owned(), reference: Some(number.to_string()), ..Terms::default() };
        let next = if number.is_multiple_of(JOBS_PER_FAILURE) {
            Next::Fail { error: Content::inline(r#"{"type":"about:blank","status":500,"title":"Server down"}"#) }
        } else {
            Next::Complete { output: self.output.clone() }
        };
        let records = Records { job, fence, from: 0, records: self.records.clone(), next };
        let at = SystemClock.now();
        let actions = [
            Action::Queue(Box::new(QueueCommand::Submit { submission, terms, kept_records: None })),
            Action::Assign { job, attempt: 0, session: self.session },
            Action::Record(Box::new(records)),
        ];
        actions.map(|action| Command { id: CommandId::default(), at, action })
    }
}

/// The group in the identity of `node`.
fn group_of(node: &TestNode) -> GroupId {
    let identity = std::fs::read(node.data_dir.join("identity.json")).expect("a node has an identity");
    let identity: serde_json::Value = serde_json::from_slice(&identity).expect("the identity is JSON");
    identity["groupId"].as_str().and_then(|group| group.parse().ok()).expect("the identity names the group")
}

/// Writes `count` jobs with the content of `example`, a completed job, into the store of the stopped `node`. Their
/// references are the numbers below `count`.
async fn write(node: &TestNode, example: JobId, count: usize, other_nodes: usize) {
    let store = Store::open_with_cache(&node.data_dir.join("fleet.redb"), CACHE_BYTES).expect("the node has stopped");
    let group = group_of(node);
    let example = Example::read(&store, group, example);
    for (index, first) in (1..).zip((0..count).step_by(JOBS_PER_ENTRY)) {
        let entry = EntryPosition { epoch: 1, term: 1, index };
        let positions = (0_u32..).step_by(COMMANDS_PER_JOB);
        let commands: Vec<Command> = (first..count.min(first + JOBS_PER_ENTRY))
            .zip(positions)
            .flat_map(|(number, position)| {
                example.commands(number, Fence::mint(entry.epoch, entry.index, position + 1))
            })
            .collect();
        let refused = store.apply(group, move |state| {
            let applied = apply(state, entry, &commands)?;
            Ok(applied.into_iter().find_map(|one| one.outcome.accepted().err()))
        });
        let refused = refused.await.expect("the store can be written");
        assert!(refused.is_none(), "a command was refused: {refused:?}");
    }
    let own = members::node(&store.reader(group).expect("the state can be read"), store.node_id());
    let own = own.expect("the nodes can be read").expect("the node is a member").profile;
    let admissions: Vec<Command> = (0..other_nodes).map(|number| admission(&own, number)).collect();
    let entry = EntryPosition { epoch: 1, term: 1, index: 1 };
    store.apply(group, move |state| apply(state, entry, &admissions)).await.expect("the store can be written");
    store.close();
}

/// The command that admits a node like `own`, at a loopback port on which nothing listens.
fn admission(own: &NodeProfile, number: usize) -> Command {
    let profile = NodeProfile { name: format!("robot-{number}"), address: "127.0.0.1:1".to_owned(), ..own.clone() };
    let admission = NodeAdmission { node: NodeId::generate(), profile, certificate: None, replaces: None };
    Command { id: CommandId::default(), at: SystemClock.now(), action: Action::PutNode(Box::new(admission)) }
}

pub(crate) async fn stop(cluster: &mut Cluster) {
    let code = cluster.nodes[0].terminate(STOP_BOUND).await;
    assert_eq!(code, Some(0), "{}", cluster.nodes[0].log_tail());
}

/// A stopped node with `jobs` ended jobs. Its site has also admitted `other_nodes`, which never run.
pub(crate) async fn node_with_history(jobs: usize, other_nodes: usize) -> Cluster {
    let mut cluster = Cluster::start("history", 1, SLOTS).await;
    let client = cluster.client();
    let queue = v1::PutQueueRequest { name: QUEUE.to_owned(), create: true, ..v1::PutQueueRequest::default() };
    until("the queue", START_BOUND, || async {
        client.put_queue(queue.clone()).await.map_err(|error| error.to_string())
    })
    .await;
    let example = submit(&client, probe().workflow).await;
    until_state(&client, &example, "completed").await;
    stop(&mut cluster).await;
    write(&cluster.nodes[0], example.parse().expect("an id"), jobs, other_nodes).await;
    cluster
}
