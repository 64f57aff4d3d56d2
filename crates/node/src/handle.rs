//! The handle of a node for the daemon. Cheap to clone; it hides all channels and actors.
//!
//! Only the leader accepts changes; other nodes return [`Error::NotLeader`]. Reads use the state applied on this node.

mod claims;
mod managing;
mod moving;
mod publishing;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;

use fleet_core::limits::INTERPRETER_TIMEOUT;
use fleet_core::timing::Timing;
use fleet_core::{Clock, JobId, NodeId, SiteName, Timestamp};
use fleet_model::command::{Action, Outcome};
use fleet_model::jobs;
use fleet_model::jobs::command::Submission;
use fleet_model::jobs::record::{CommandId, JobSpec, JobState, StopCause};
use fleet_model::queues::command::QueueCommand;
use fleet_store::Payload;
use fleet_workflow::cloud_event::CloudEvent;
use futures_util::future::BoxFuture;
use ractor::{Actor, ActorRef, RpcReplyPort};
use serde::Serialize;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinHandle;
use tokio::time::Instant;
use uuid::Uuid;

use crate::Error;
use crate::actors::courier::CourierServer;
use crate::actors::courier::actor::CourierArguments;
use crate::actors::robot::actor::{OBSERVE_EVERY, RobotArguments, RobotMessage, RobotObservation};
use crate::actors::scheduler::LinkServer;
use crate::actors::scheduler::actor::{SchedulerArguments, SchedulerMessage, SchedulerObservation};
use crate::actors::supervisor::{Supervisor, SupervisorArguments, SupervisorMessage};
use crate::actors::tasks::Slot;
use crate::execution::Departure;
use crate::execution::interpreter_pool::InterpreterPool;
use crate::execution::runner::ExecutionDeps;
use crate::execution::site_events::SiteEvents;
use crate::execution::task_events::TaskEventPublisher;
use crate::ports::{Effects, Group, Interpreter, OwnJournal, RobotLink, Sites};
use crate::robot_stream::RobotReport;
use crate::watch::{Interest, JobChanges, Watchers};

/// Timeout of a request to an actor.
const OBSERVE_TIMEOUT_MS: u64 = 1_000;
/// Time for a stopping node to hand back the jobs whose steps it has interrupted, and again for its actors to stop.
const HAND_BACK_MAX: Duration = Duration::from_secs(5);

/// Configuration of a node.
#[derive(Clone, Debug)]
pub struct NodeConfig {
    /// The node.
    pub node: NodeId,
    /// Its boot number, already stored.
    pub boot: u64,
    /// The timing of a site without patience.
    pub timing: Timing,
    /// Name, slots, tags and capabilities of its robot.
    pub robot: RobotReport,
    /// Whether no guard of the previous boot can be alive. Otherwise the robot first waits for one lease.
    pub guards_gone: bool,
    /// Minimum retention of ended jobs.
    pub ended_jobs_kept: Duration,
    /// Most ended jobs to keep. The oldest are deleted earlier than [`Self::ended_jobs_kept`], but not in their first
    /// hour.
    pub ended_jobs_max: Option<u64>,
    /// Most unfinished jobs below one root job.
    pub descendants_max: u64,
    /// Number of interpreter threads; 0 runs interpreters on the caller's stack.
    pub interpreter_threads: usize,
}

/// Dependencies of a node.
#[derive(Clone)]
pub struct NodePorts {
    /// The clocks.
    pub clock: Arc<dyn Clock>,
    /// The site's group.
    pub group: Arc<dyn Group>,
    /// Runs effects.
    pub effects: Arc<dyn Effects>,
    /// Connects the robot to the leader.
    pub robot_link: Arc<dyn RobotLink>,
    /// Runs workflow definitions.
    pub interpreter: Arc<dyn Interpreter>,
    /// Connects to other sites.
    pub sites: Arc<dyn Sites>,
    /// Journal on this robot's disk, for jobs that continue while the robot is disconnected.
    pub own_journal: Arc<dyn OwnJournal>,
    /// Receives task events for the site. Events are dropped if it is full.
    pub task_events: mpsc::Sender<CloudEvent>,
}

/// A job to accept. The caller has checked everything that does not require the state.
#[derive(Clone, Debug)]
pub struct JobRequest {
    /// Its id.
    pub job: JobId,
    /// The specification, with the digest of `definition`.
    pub spec: JobSpec,
    /// The requested site. `None` selects this site, or another one if only that has a suitable robot.
    pub site: Option<SiteName>,
    /// Priority from 0 to 20; higher runs first.
    pub priority: u8,
    /// Input, JSON.
    pub input: Payload,
    /// Definition, JSON.
    pub definition: Payload,
}

/// An operation on a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobAction {
    /// Cancels it.
    Cancel,
    /// Cancels it without a cleanup.
    ForceCancel,
    /// Cancels it, unless it has ended, and all jobs below it.
    CancelTree {
        /// Whether cleanups are skipped.
        is_forced: bool,
    },
    /// Stops it before its next effect; it becomes suspended.
    Pause,
    /// Queues a suspended job again.
    Resume,
}

/// Status of the node's actors.
#[derive(Clone, Debug, Default, Serialize)]
pub struct NodeObservation {
    /// The scheduler; `None` if it does not respond.
    pub scheduler: Option<SchedulerObservation>,
    /// The robot; `None` if it does not respond.
    pub robot: Option<RobotObservation>,
}

/// A running node.
#[derive(Clone)]
pub struct Node {
    shared: Arc<RunningNode>,
}

struct RunningNode {
    config: NodeConfig,
    ports: NodePorts,
    server: LinkServer,
    courier_server: CourierServer,
    scheduler: Slot<SchedulerMessage>,
    robot: Slot<RobotMessage>,
    capabilities: watch::Sender<Vec<String>>,
    supervisor: ActorRef<SupervisorMessage>,
    failed: watch::Receiver<bool>,
    watchers: Watchers,
    /// Forwards applied entries to the watchers.
    follower: JoinHandle<()>,
}

impl Drop for RunningNode {
    fn drop(&mut self) {
        self.follower.abort();
    }
}

impl Node {
    /// Starts the actors of a node.
    pub fn start(config: NodeConfig, ports: NodePorts) -> BoxFuture<'static, Result<Self, Error>> {
        // Boxed, or each caller's crate would compile the actors again.
        Box::pin(Self::start_actors(config, ports))
    }

    async fn start_actors(config: NodeConfig, ports: NodePorts) -> Result<Self, Error> {
        let interpreter_pool = InterpreterPool::start(config.interpreter_threads, INTERPRETER_TIMEOUT)
            .map_err(|error| Error::Actor(format!("start the interpreter's threads: {error}")))?;

        // The supervisor may restart an actor, so others reach it through a slot.
        let scheduler = Slot::default();
        let robot = Slot::default();
        let server = LinkServer::new(scheduler.clone(), Arc::clone(&ports.group));
        let courier_server = CourierServer::new(Arc::clone(&ports.group), Arc::clone(&ports.sites));

        let (capabilities, offered) = watch::channel(config.robot.capabilities.clone());
        let (failed, has_failed) = watch::channel(false);
        let watchers = Watchers::of(config.node);
        let deps = Arc::new(execution_deps(&config, &ports, interpreter_pool, watchers.clone()));
        let follower = tokio::spawn(watchers.clone().follow(ports.group.applied()));

        let arguments = SupervisorArguments {
            clock: Arc::clone(&ports.clock),
            scheduler: Arc::new(scheduler_arguments(&config, &ports, scheduler.clone())),
            robot: Arc::new(robot_arguments(&config, &ports, server.clone(), deps, offered)),
            robot_slot: robot.clone(),
            courier: Arc::new(courier_arguments(&ports)),
            failed,
        };
        let (supervisor, _) = Actor::spawn(None, Supervisor, arguments)
            .await
            .map_err(|error| Error::Actor(format!("start the supervisor: {error}")))?;

        let shared = RunningNode {
            config,
            ports,
            server,
            courier_server,
            scheduler,
            robot,
            capabilities,
            supervisor,
            failed: has_failed,
            watchers,
            follower,
        };
        Ok(Self { shared: Arc::new(shared) })
    }

    /// Replaces the sorted capabilities of the robot. The leader gets them with the next heartbeat.
    pub fn set_capabilities(&self, capabilities: Vec<String>) {
        self.shared.capabilities.send_replace(capabilities);
    }

    /// Accepts the streams of robots while this node leads.
    pub fn link_server(&self) -> LinkServer {
        self.shared.server.clone()
    }

    /// Set to true when an actor failed too often and the process must be restarted.
    pub fn failed(&self) -> watch::Receiver<bool> {
        self.shared.failed.clone()
    }

    fn group(&self) -> &Arc<dyn Group> {
        &self.shared.ports.group
    }

    /// Notifies about changes of `job`.
    pub fn watch(&self, job: JobId, interest: Interest) -> JobChanges {
        self.shared.watchers.watch(job, interest)
    }

    /// Submits a job. Returns when a majority has stored it.
    pub async fn submit(&self, request: JobRequest) -> Result<JobId, Error> {
        self.check_leading("submit a job")?;
        let route = self.route(&request)?;
        let submission = self.store_contents(request).await?;
        self.dispatch(submission, route).await
    }

    /// Stores the input and the definition of a job. Returns its submission.
    async fn store_contents(&self, request: JobRequest) -> Result<Submission, Error> {
        let JobRequest { job, spec, priority, input, definition, .. } = request;
        let input = self.group().put_content(input).await?;
        let definition = self.group().put_content(definition).await?;
        Ok(Submission { job, spec, priority, input, definition: Some(definition) })
    }

    async fn hand_to_scheduler(&self, submission: Submission) -> Result<JobId, Error> {
        let operation = "submit a job";
        self.check_leading(operation)?;
        // The scheduler proposes the job, because it may assign a free robot in the same commit.
        let (reply, answer) = oneshot::channel();
        self.shared.scheduler.tell(SchedulerMessage::Submit { submission: Box::new(submission), reply });
        let outcome = answer.await.map_err(|_| Error::Actor(format!("{operation}: the scheduler is restarting")))??;
        match outcome.accepted().map_err(|refusal| Error::Refused { operation, refusal })? {
            Outcome::Submitted { job, .. } | Outcome::Assigned { job, .. } => Ok(job),
            outcome => Err(unexpected(operation, &outcome)),
        }
    }

    /// Cancels, pauses or resumes a job. Returns its new state.
    pub async fn control(&self, job: JobId, action: JobAction) -> Result<JobState, Error> {
        self.control_as(CommandId(Uuid::now_v7().as_u128()), job, action).await
    }

    /// Like [`Self::control`] with an id chosen by the sender. A repeated call changes nothing and returns the state
    /// again.
    pub async fn control_as(&self, id: CommandId, job: JobId, action: JobAction) -> Result<JobState, Error> {
        let (operation, action) = match action {
            JobAction::Cancel => ("cancel a job", Action::Stop { job, cause: StopCause::Cancel }),
            JobAction::ForceCancel => ("cancel a job", Action::Queue(Box::new(QueueCommand::ForceCancel { job }))),
            JobAction::CancelTree { is_forced } => ("cancel a tree of jobs", Action::CancelTree { job, is_forced }),
            JobAction::Pause => ("pause a job", Action::Stop { job, cause: StopCause::Pause }),
            JobAction::Resume => ("resume a job", Action::Resume { job }),
        };
        self.check_leading(operation)?;
        let outcome = self.group().propose_as(id, action).await?;
        match outcome.accepted().map_err(|refusal| Error::Refused { operation, refusal })? {
            Outcome::Changed { state } => Ok(state),
            Outcome::Done | Outcome::Unchanged => {
                let reader = self.group().reader()?;
                let row = jobs::job(&reader, job).map_err(Error::store("read a job"))?;
                row.map(|row| row.state).ok_or_else(|| Error::JobUnknown(job.to_string()))
            }
            outcome => Err(unexpected(operation, &outcome)),
        }
    }

    /// Stops assigning jobs to a node. Its jobs move between their steps; steps that still run at `deadline` are interrupted.
    pub async fn drain(&self, node: NodeId, deadline: Option<Timestamp>) -> Result<(), Error> {
        self.propose("drain a node", Action::DrainNode { node, deadline }).await.map(drop)
    }

    /// Assigns jobs to a drained node again.
    pub async fn undrain(&self, node: NodeId) -> Result<(), Error> {
        self.propose("resume a node", Action::UndrainNode { node }).await.map(drop)
    }

    /// Commits `action`; a rejection is an error. For actions without a method here: nodes, tokens, trust.
    pub async fn propose(&self, operation: &'static str, action: Action) -> Result<Outcome, Error> {
        self.check_leading(operation)?;
        let outcome = self.group().propose(action).await?;
        outcome.accepted().map_err(|refusal| Error::Refused { operation, refusal })
    }

    fn check_leading(&self, operation: &'static str) -> Result<(), Error> {
        let leader_status = *self.group().leader_status().borrow();
        if leader_status.serving.is_some() {
            return Ok(());
        }
        let leader = leader_status.leader.filter(|leader| *leader != self.shared.config.node);
        Err(Error::NotLeader { operation, leader })
    }

    /// Why a queued job is waiting. `None` if it is not queued or this node does not lead.
    pub async fn explain(&self, job: JobId) -> Option<String> {
        let scheduler = self.shared.scheduler.get()?;
        request(&scheduler, |reply| SchedulerMessage::Explain(job, reply)).await.flatten()
    }

    /// The status of the actors.
    pub async fn observe(&self) -> NodeObservation {
        NodeObservation { scheduler: self.observe_scheduler().await, robot: self.observe_robot().await }
    }

    /// The status of the scheduler alone.
    pub async fn observe_scheduler(&self) -> Option<SchedulerObservation> {
        request(&self.shared.scheduler.get()?, SchedulerMessage::Observe).await
    }

    async fn observe_robot(&self) -> Option<RobotObservation> {
        request(&self.shared.robot.get()?, RobotMessage::Observe).await
    }

    /// Stops the node: starts no further step, and hands each job back when its running steps have ended. Steps that outlast
    /// `grace` are interrupted. Returns the number of jobs that could not be handed back.
    pub async fn stop(&self, grace: Duration) -> usize {
        self.stop_unless_hurried(grace, std::future::pending()).await
    }

    /// Like [`Self::stop`], but the grace period also ends when `hurried` completes.
    pub async fn stop_unless_hurried(&self, grace: Duration, hurried: impl Future<Output = ()>) -> usize {
        self.shared.robot.tell(RobotMessage::Stop(Departure::BetweenSteps));
        tokio::select! {
            _ = self.wait_for_jobs(grace) => {}
            () = hurried => {}
        }

        let bound = grace.min(HAND_BACK_MAX);
        self.shared.robot.tell(RobotMessage::Stop(Departure::Now));
        let left = self.wait_for_jobs(bound).await;

        let stopped = self.shared.supervisor.stop_and_wait(None, Some(bound.max(OBSERVE_EVERY))).await;
        if let Err(error) = stopped {
            tracing::warn!(%error, "the supervisor did not stop in time");
        }
        self.shared.watchers.close();
        left
    }

    /// Kills the actors like a crash: no job is handed back, and effects end with their executions.
    pub fn abandon(&self) {
        self.shared.supervisor.kill();
        self.shared.watchers.close();
    }

    async fn wait_for_jobs(&self, bound: Duration) -> usize {
        let until = self.shared.ports.clock.boot_now().saturating_add(bound);
        loop {
            let asked_at = Instant::now();
            let observed = self.observe_robot().await;

            // A robot that is too busy to respond in time may have jobs. One that has ended has none.
            let is_busy = observed.is_none() && asked_at.elapsed() >= Duration::from_millis(OBSERVE_TIMEOUT_MS);
            let left = observed.map_or(0, |robot| robot.jobs);
            if left == 0 && !is_busy || self.shared.ports.clock.boot_now() >= until {
                return left;
            }
            tokio::time::sleep(OBSERVE_EVERY).await;
        }
    }
}

fn execution_deps(
    config: &NodeConfig,
    ports: &NodePorts,
    interpreter_pool: InterpreterPool,
    watchers: Watchers,
) -> ExecutionDeps {
    ExecutionDeps {
        node: config.node,
        node_name: Arc::from(config.robot.node_name.as_str()),
        clock: Arc::clone(&ports.clock),
        effects: Arc::clone(&ports.effects),
        interpreter: Arc::clone(&ports.interpreter),
        interpreter_pool,
        own_journal: Arc::clone(&ports.own_journal),
        site_events: SiteEvents { group: Some(Arc::clone(&ports.group)), watchers },
        descendants_max: config.descendants_max,
        task_events: TaskEventPublisher::new(
            Arc::clone(&ports.clock),
            Arc::clone(&ports.group),
            ports.task_events.clone(),
        ),
    }
}

fn robot_arguments(
    config: &NodeConfig,
    ports: &NodePorts,
    server: LinkServer,
    deps: Arc<ExecutionDeps>,
    capabilities: watch::Receiver<Vec<String>>,
) -> RobotArguments {
    RobotArguments {
        node: config.node,
        boot: config.boot,
        timing: config.timing,
        report: config.robot.clone(),
        capabilities,
        deps,
        port: Arc::clone(&ports.robot_link),
        server,
        group: Arc::clone(&ports.group),
        started_at: ports.clock.boot_now(),
        number_last: Arc::new(AtomicU64::new(0)),
        guards_gone: config.guards_gone,
    }
}

fn unexpected(operation: &'static str, outcome: &Outcome) -> Error {
    Error::Actor(format!("{operation}: unexpected outcome {outcome:?}"))
}

async fn request<M: ractor::Message, T: Send + 'static>(
    actor: &ActorRef<M>,
    message: impl FnOnce(RpcReplyPort<T>) -> M,
) -> Option<T> {
    match actor.call(message, Some(Duration::from_millis(OBSERVE_TIMEOUT_MS))).await {
        Ok(ractor::rpc::CallResult::Success(answer)) => Some(answer),
        _ => None,
    }
}

fn scheduler_arguments(config: &NodeConfig, ports: &NodePorts, slot: Slot<SchedulerMessage>) -> SchedulerArguments {
    SchedulerArguments {
        node: config.node,
        timing: config.timing,
        clock: Arc::clone(&ports.clock),
        group: Arc::clone(&ports.group),
        ended_jobs_kept: config.ended_jobs_kept,
        ended_jobs_max: config.ended_jobs_max,
        slot,
        has_started: AtomicBool::new(false),
    }
}

fn courier_arguments(ports: &NodePorts) -> CourierArguments {
    CourierArguments {
        clock: Arc::clone(&ports.clock),
        group: Arc::clone(&ports.group),
        sites: Arc::clone(&ports.sites),
    }
}
