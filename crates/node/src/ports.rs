//! The interfaces that the actors need, as traits. The daemon implements them with its clients; tests implement them
//! with queues.

mod catalog_rows;
mod group;
mod own_journal;
mod sites;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use fleet_core::{Error, JobId, NodeId, Timestamp};
use fleet_journal::folder::FolderState;
use fleet_model::jobs::record::ChildJob;
use fleet_workflow::cloud_event::CloudEvent;
use fleet_workflow::machine::Listener;
use fleet_workflow::machine::command::{Command, EffectPath};
use fleet_workflow::machine::effect::{Effect, WorkflowRequest};
use fleet_workflow::machine::event::{ErrorObject, Event};
use fleet_workflow::machine::kept::Inherited;
use fleet_workflow::machine::retrying::RetryFrom;
use futures_util::future::BoxFuture;

use crate::robot_stream::RobotStreams;

pub use catalog_rows::CatalogRows;
pub use fleet_effect_api::{EffectContext, EffectReport, Interruption, Lease};
pub use group::{Group, LeaderStatus};
pub use own_journal::OwnJournal;
pub use sites::{KnownSite, KnownSites, RobotOffer, SiteObstacle, SiteServer, SiteTopic, Sites};

/// Runs effects.
pub trait Effects: Send + Sync + 'static {
    /// Runs `effect` once. Returns after all its processes have exited: by themselves, at the deadline, after a cancel
    /// or with the lease.
    fn run(&self, effect: Effect, context: EffectContext) -> BoxFuture<'static, EffectReport>;

    /// The folder of `job` for one execution. `recorded` is its state in the journal. `None` if this robot has no folders.
    fn folder(&self, _job: JobId, _namespace: &str, _recorded: Option<FolderState>) -> Option<Arc<dyn JobFolder>> {
        None
    }

    /// How many programs of one job run at once.
    fn programs_per_job(&self) -> u32 {
        u32::MAX
    }

    /// A new job with the id `job` for the workflow in `request`, with its current definition in the fleet's catalog.
    ///
    /// # Errors
    /// If the catalog does not have the workflow, this site cannot run it, or it is too large.
    fn find_workflow(
        &self,
        _job: JobId,
        request: WorkflowRequest,
    ) -> BoxFuture<'static, Result<ChildJob, ErrorObject>> {
        let WorkflowRequest { namespace, name, .. } = request;
        let detail = format!("cannot find workflow `{namespace}/{name}`: this node has no catalog");
        Box::pin(async move { Err(ErrorObject::standard("configuration", 404, "workflow not found", detail)) })
    }

    /// Ends the detached processes of `job` (`await: false`) and returns after they have exited. Called when this robot
    /// stops running a job that has not ended.
    fn end_job(&self, job: JobId) -> BoxFuture<'static, ()>;

    /// Stops the tool servers of `job`, which has ended or was parked. Its detached processes continue.
    fn end_tools(&self, _job: JobId) -> BoxFuture<'static, ()> {
        Box::pin(async {})
    }
}

/// The folder of a job during one execution.
pub trait JobFolder: Send + Sync {
    /// Like [`Effects::run`], in the folder. It first gets the recorded files, and afterwards stores what has changed.
    fn run(&self, effect: Effect, context: EffectContext, journal: JournalStanding)
    -> BoxFuture<'static, EffectReport>;

    /// Deletes what this robot no longer needs. Called when no effect of the execution runs any more.
    fn close(&self, leaving: Leaving) -> BoxFuture<'static, ()>;
}

/// What a folder must know about the journal of its job.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct JournalStanding {
    /// The number of a state of the folder that is committed, or 0. No robot will ask for an earlier one.
    pub committed_number: u64,
    /// Whether the robot is disconnected, so that no other node can get a copy.
    pub is_disconnected: bool,
}

/// Why an execution has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Leaving {
    /// The job has completed, so nothing needs its files.
    Completed,
    /// The job waits, and probably continues on this robot.
    Parked,
    /// The job has failed or was stopped. A step may have changed files without a record.
    Stopped,
}

/// Interprets workflow definitions. Pure. Callers use threads with a large stack.
pub trait Interpreter: Send + Sync + 'static {
    /// A new machine for `job`, which has these `rules`. Its first event must be [`Event::Started`].
    fn begin(
        &self,
        job: JobId,
        definition: &[u8],
        rules: fleet_core::JobRules,
        input: &[u8],
    ) -> Result<Box<dyn JobMachine>, ErrorObject>;
}

/// The machine of one job.
pub trait JobMachine: Send {
    /// Applies `event` and returns the commands that follow from it.
    fn apply(&mut self, event: &Event) -> Vec<Command>;
    /// Whether the workflow ended by its own timeout.
    fn is_timed_out(&self) -> bool;
    /// Name of its workflow for messages.
    fn workflow(&self) -> String;
    /// The namespace of its workflow.
    fn namespace(&self) -> &str {
        ""
    }
    /// The job's folder after the latest step that has changed it.
    fn folder(&self) -> Option<&FolderState> {
        None
    }
    /// Where another attempt can avoid the error with which `last` has just ended the workflow; `None` if it cannot.
    fn retry_from(&self, _last: &Event) -> Option<RetryFrom> {
        None
    }
    /// Starts or stops recording changes of tasks.
    fn watch_tasks(&mut self, _is_wanted: bool) {}
    /// The changes of tasks since the previous call, as events from `source`.
    fn task_events(&mut self, _source: &str) -> Vec<CloudEvent> {
        Vec::new()
    }
    /// The tasks that wait for events of the site.
    fn listeners(&self) -> Vec<Listener> {
        Vec::new()
    }
    /// What the effect at `path` takes over from an earlier run, after the `earlier_runs` of the job's failed attempts.
    fn inherited(&self, _path: &EffectPath, _earlier_runs: &BTreeMap<EffectPath, u32>) -> Option<Inherited> {
        None
    }
    /// The number of the job since whose acceptance its listeners receive events, if that is an earlier job.
    fn first_number(&self) -> Option<u64> {
        None
    }
    /// If the workflow continues as new, with its output as the input: the places of the events that it has read.
    fn succession(&self) -> Option<&BTreeSet<u64>> {
        None
    }

    /// Until when its tool servers hold state that it would lose if it left this robot.
    fn sessions_until(&self) -> Option<Timestamp> {
        None
    }
    /// Applies an event that causes no commands, and that the execution has journaled on its own.
    fn note(&mut self, _event: &Event) {}
    /// Whether the running child job at `path` has a cleanup.
    fn child_has_cleanup(&self, _path: &EffectPath) -> bool {
        false
    }
    /// The steps that its expressions have taken since the last call.
    fn take_expression_steps(&mut self) -> u64 {
        0
    }
    /// Its state, if it can be saved now.
    fn snapshot(&self) -> Option<Vec<u8>> {
        None
    }
    /// Takes the state in `snapshot`. Returns the outstanding commands, each with whether its start is journaled. `None` if
    /// it cannot read the snapshot; then it is unchanged.
    fn restore(&mut self, _snapshot: &[u8]) -> Option<Vec<(Command, bool)>> {
        None
    }
    /// Whether the listener at `path` accepts the event at `place`.
    fn wants(&self, _path: &EffectPath, _place: u64, _event: &CloudEvent) -> bool {
        false
    }
}

/// Connects this node's robot to the leader of the site's group.
pub trait RobotLink: Send + Sync + 'static {
    /// Opens two streams to `leader`, each on its own connection. If one fails, both close.
    fn connect(&self, leader: NodeId) -> BoxFuture<'static, Result<RobotStreams, Error>>;
}
