//! Starts the group of an unpacked site, and runs a test job through its log. The copy is useless afterwards.
//!
//! Invariant: the trial has no scheduler, no robot, no effects and no socket. So no job of the backup can run.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use fleet_core::site_clock::SiteClock;
use fleet_core::timing::Timing;
use fleet_core::{Clock, Error, ErrorKind, JobId, NodeId, SessionId, SystemClock};
use fleet_job_runtime::{Intake, InterpreterPort};
use fleet_model::accounts::tables::POLICIES;
use fleet_model::command::{Action, Outcome};
use fleet_model::documents::tables::DOCUMENTS;
use fleet_model::jobs;
use fleet_model::jobs::command::{Next, Records, Submission};
use fleet_model::jobs::record::{Ending, JournalRecord};
use fleet_model::members::command::NodeAdmission;
use fleet_model::members::record::NodeProfile;
use fleet_node::JobRequest;
use fleet_protocol::pb::v1;
use fleet_replication::{CallError, CallFuture, Group, GroupConfig, GroupNetwork, TimeConfig};
use fleet_store::{Content, Record, StateKey, StateRead, StateTable, StateTransaction};
use fleet_workflow::machine::command::Command;
use fleet_workflow::machine::event::Event;

use crate::Unpacked;
use crate::refound::command;

/// Time limit for the election and for each command.
const STEP_TIMEOUT: Duration = Duration::from_secs(60);
/// The test job, its input, and its output.
const WORKFLOW: &str = r#"{"document": {"dsl": "1.0.3", "namespace": "fleet", "name": "verify-backup", "version": "1.0.0"},
  "do": [{"multiply": {"set": {"product": "${ .factor * 7 }"}}}]}"#;
const INPUT: &str = r#"{"factor":6}"#;
const OUTPUT: &str = r#"{"product":42}"#;

/// A network without other nodes.
struct Isolation;

impl GroupNetwork for Isolation {
    fn call(&self, _: NodeId, _: Bytes, _: Duration) -> CallFuture<'_> {
        Box::pin(async { Err(CallError::Unreachable("a trial has no network".to_owned())) })
    }
}

impl Unpacked {
    /// Restores the site and runs the test job. Returns when the restored node began to lead.
    ///
    /// # Errors
    /// If a step fails.
    pub async fn try_out(&self) -> Result<Instant, Error> {
        let epoch = self.refound(self.manifest.founding.fleet).await?.epoch;
        // Policies and maintenance could forbid the test job.
        let cleared = self.store.apply(self.group(), |state| clear(state, &POLICIES).and(clear(state, &DOCUMENTS)));
        cleared.await.map_err(failed)?;
        let config = GroupConfig {
            store: self.store.clone(),
            group: self.group(),
            epoch,
            timing: Timing::LAN,
            clock: SiteClock::on(Arc::new(SystemClock)),
            time: TimeConfig::default(),
            network: Arc::new(Isolation),
            apply_commands: fleet_model::fsm::apply,
        };
        let group = Box::pin(Group::open(config)).await.map_err(failed)?;
        let result = Box::pin(self.run_on(&group)).await;
        group.shutdown().await;
        result
    }

    async fn run_on(&self, group: &Group) -> Result<Instant, Error> {
        let mut status = group.status();
        let serving = async { status.wait_for(|status| status.serving_term.is_some()).await.is_ok() };
        if tokio::time::timeout(STEP_TIMEOUT, serving).await != Ok(true) {
            return Err(failed("it did not become the leader"));
        }
        let (node, site, led_at) = (group.node(), self.manifest.founding.site.clone(), Instant::now());
        let profile = NodeProfile {
            name: "trial".to_owned(),
            site: site.clone(),
            address: String::new(),
            http_address: String::new(),
            tags: Vec::new(),
            slots: 1,
            capabilities: Vec::new(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
        };
        let admission = NodeAdmission { node, profile, certificate: None, replaces: None };
        propose(group, Action::PutNode(Box::new(admission))).await?;
        if propose(group, Action::EndHold).await? != Outcome::Done {
            return Err(failed("it was not held"));
        }
        let request = v1::SubmitRequest {
            job_id: JobId::generate().as_bytes().to_vec(),
            workflow: WORKFLOW.into(),
            input: INPUT.into(),
            ..v1::SubmitRequest::default()
        };
        run_job(group, Intake::new(site, InterpreterPort::default()).take(request).await?).await?;
        Ok(led_at)
    }
}

/// Submits the job, interprets it as a robot would, and reads its output from the state.
async fn run_job(group: &Group, request: JobRequest) -> Result<(), Error> {
    let JobRequest { job, spec, priority, input, definition, .. } = request;
    let started = Event::started(SystemClock.now().0);
    let commands = InterpreterPort::default()
        .machine(job, definition.as_slice(), spec.rules(), input.as_slice())
        .map(|mut machine| machine.apply(&started));
    let Ok([Command::Complete { output }]) = commands.as_deref() else {
        return Err(failed("the test job did not complete"));
    };
    let (input, definition) = (Content::Inline(input), Some(Content::Inline(definition)));
    let submission = Box::new(Submission { job, spec, priority, input, definition });
    let session = SessionId { node: group.node(), boot: 1, number: 1 };
    let Outcome::Assigned { fence, .. } = propose(group, Action::SubmitAssigned { submission, session }).await? else {
        return Err(failed("the test job was not assigned"));
    };
    let records = vec![JournalRecord::of_event(Some(session.node), &started).map_err(failed)?];
    let next = Next::Complete { output: Content::inline(output.to_string().into_bytes()) };
    propose(group, Action::Record(Box::new(Records { job, fence, from: 0, records, next }))).await?;
    let ending = jobs::ending(&group.reader().map_err(failed)?, job).map_err(failed)?;
    if ending == Some(Ending::Output(Content::inline(OUTPUT))) {
        Ok(())
    } else {
        Err(failed("the test job has a wrong output"))
    }
}

async fn propose(group: &Group, action: Action) -> Result<Outcome, Error> {
    let outcome = group.propose(command(action), STEP_TIMEOUT).await.map_err(failed)?;
    outcome.accepted().map_err(|refusal| failed(refusal.to_string()))
}

fn clear<K: StateKey, V: Record>(
    state: &mut StateTransaction<'_>,
    table: &StateTable<K, V>,
) -> Result<(), fleet_store::Error> {
    while let Some((key, _)) = state.scan(table, &(), None, 1)?.pop() {
        state.remove(table, &key)?;
    }
    Ok(())
}

fn failed(source: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Error {
    Error::new(ErrorKind::Internal, "run the restored node").with_source(source)
}
