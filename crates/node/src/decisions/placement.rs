//! Assigns queued jobs to robots. Pure.
//!
//! Order: strictly by priority; within a priority, the workflow that was served least; within a workflow, the oldest
//! job. A queue can raise the priority of its jobs while they wait. A job without a suitable robot does not block others,
//! nor does a job that must wait because of a rule of its queue. Each job goes to the suitable robot with the most free
//! slots; among equals, to the one that had it last. The cost depends on the number of assignments and classes, not on
//! the number of queued jobs.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::fmt;
use std::sync::Arc;

use fleet_core::{JobId, NodeId, SessionId, Timestamp};
use fleet_model::jobs::record::EXTERNAL_TAG;
use fleet_workflow::dsl::call::state::STATE;
use fleet_workflow::dsl::tools::STANDARD_SERVERS;
use fleet_workflow::platform::{Interpreter, Platform, SH_WORD, WINDOWS_SHELL_WORD, is_free_of_sh};
use fleet_workflow::{ANY_HOST_WORD, FILE_WORD, GRAPH_WORD, SECRET_WORD, hosts};
use serde::Serialize;

use crate::decisions::queue::{ClassKey, Queue, QueuedJob};
use crate::decisions::quotas::{Quotas, StartRule};

/// Prefix of a capability that names a version of the interpreter: `interpreter:1`.
pub const INTERPRETER_CAPABILITY: &str = "interpreter:";

/// The capability for containers.
pub const CONTAINER_CAPABILITY: &str = "container";

/// Among the capabilities of a robot that may run containers, but does not reach its engine. Its node keeps the capability, so
/// that a restart of the engine moves no service and refuses no job.
pub const NO_ENGINE: &str = "no-engine";

/// Prefix of a capability that names a host: `http:api.example` for a job, `http:*.example` for a robot.
pub const HOST_CAPABILITY: &str = "http:";

/// The sorted `tags` of the robot of the node `name`, with the tag `node:NAME` that selects only this node.
pub fn tags_of_node(name: &str, tags: &[String]) -> Arc<[String]> {
    let mut tags = [tags, &[format!("node:{name}")]].concat();
    tags.sort_unstable();
    tags.into()
}

/// Requirements of a job. Both lists are sorted.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
pub struct Needs {
    /// Required tags.
    pub tags: Vec<String>,
    /// Required capabilities.
    pub capabilities: Vec<String>,
}

/// A robot as the leader sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RobotView {
    /// Its live session.
    pub session: SessionId,
    /// Its tags, sorted.
    pub tags: Arc<[String]>,
    /// Its capabilities, sorted.
    pub capabilities: Arc<[String]>,
    /// Number of free slots.
    pub slots_free: u32,
    /// Whether it accepts no new jobs.
    pub is_draining: bool,
}

/// An assignment to propose.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct PlannedAssignment {
    /// The job.
    pub job: JobId,
    /// Number of earlier assignments.
    pub attempt: u32,
    /// The robot's session.
    pub session: SessionId,
}

/// Why a queued job is waiting.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum UnplacedReason {
    /// No robot is connected.
    NoRobot,
    /// The site has a suitable robot, but none is connected.
    Disconnected,
    /// No robot has this tag.
    TagMissing(String),
    /// No robot allows this capability.
    NotAllowed(String),
    /// No robot that allows containers reaches its engine.
    NoEngine,
    /// Only Windows robots may run shell commands, and those of the job may be written for `sh`.
    OnlyWindowsShells,
    /// No robot has this version of the interpreter.
    InterpreterMissing(String),
    /// No single robot has all required tags and capabilities.
    NoSingleRobot,
    /// Every suitable robot is draining.
    Draining,
    /// Every suitable robot is full.
    Full,
    /// It may have crashed its robots, and every suitable robot is full or runs another such job.
    Suspect,
    /// It may have crashed its robots, and must run alone.
    NoIdleRobot,
    /// The job is assigned next.
    Next,
    /// A rule of its queue keeps it from starting.
    QueueRule {
        /// The queue.
        queue: String,
        /// The rule.
        rule: StartRule,
    },
}

/// The end of each message that names a setting which needs a restart.
const IN_SETTINGS: &str = "in a node's fleetd.yaml and restart it";

impl fmt::Display for UnplacedReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoRobot => f.write_str("no robot is connected"),
            Self::Disconnected => f.write_str("every suitable robot is down or disconnected; see `fleetctl node list`"),
            Self::TagMissing(tag) if tag == EXTERNAL_TAG => f.write_str("waits for an external worker to claim it"),
            Self::TagMissing(tag) => write!(f, "no robot has the tag `{tag}`"),
            Self::NotAllowed(capability) => explain_missing(capability, f),
            Self::InterpreterMissing(version) => {
                write!(
                    f,
                    "the site cannot use version {version} of the interpreter yet; upgrade all nodes, and check \
                     `fleetctl version --all`"
                )
            }
            Self::NoEngine => {
                f.write_str("no node that may run containers reaches Docker or podman; run `fleetctl doctor`")
            }
            Self::OnlyWindowsShells => f.write_str(
                "only Windows nodes may run programs; if the workflow is written for them, set `platform: windows` in its \
                 `metadata.fleet`, and `shell: cmd` or `shell: powershell` in that of each command",
            ),
            Self::NoSingleRobot => f.write_str("no single node has all required tags and capabilities"),
            Self::Draining => f.write_str("every suitable robot is draining"),
            Self::Full => f.write_str("every suitable robot is full"),
            Self::Suspect => f.write_str("its robot crashed repeatedly; the jobs that it had now start one at a time"),
            Self::NoIdleRobot => f.write_str("its robot crashed repeatedly; it waits for an idle robot to run alone"),
            Self::Next => f.write_str("about to be assigned"),
            Self::QueueRule { queue, rule } => rule.explain(queue, f),
        }
    }
}

/// Writes that no robot has `capability`, and how one gets it.
fn explain_missing(capability: &str, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    match capability.split_once(':') {
        Some(("http", host)) => {
            write!(f, "no node may call {host}; add `{host}` to `robot.allow.http` {IN_SETTINGS}")
        }
        Some(("secret", name)) => {
            let reload = "in a node's fleetd.yaml and run `fleetctl config reload`";
            write!(f, "no node provides the secret `{name}`; add `{name}` to `robot.allow.secrets` {reload}")
        }
        Some(("tool", name)) if STANDARD_SERVERS.contains(&name) => {
            let install = if name == "files" { "" } else { "install `fleet-tools`, " };
            let allow = format!("add `{name}` to `robot.allow.tools` {IN_SETTINGS}");
            write!(f, "no node has the tool server `{name}`; {install}{allow}")
        }
        Some(("tool", name)) => {
            write!(f, "no node has the tool server `{name}`; add it to `robot.tools` {IN_SETTINGS}")
        }
        Some(("folder", name)) => {
            write!(f, "no node has the folder `{name}`; add it to `robot.folders` {IN_SETTINGS}")
        }
        Some(("platform", name)) => write!(f, "no node has the platform `{name}`; add such a node"),
        Some(("program", "sh")) => f.write_str(
            "no node runs on Linux, and the job's commands, code or libraries may need `sh`; if they work on \
                     Windows, set `platform: windows` in `metadata.fleet`, or in the `settings` of code",
        ),
        Some(("program", name)) => write!(f, "no node has `{name}` in its PATH; install it on a node"),
        Some((key, value)) => {
            write!(f, "no node may run a {key} in {value}; add `{value}` to `robot.allow.{key}` {IN_SETTINGS}")
        }
        None if capability == "http" => {
            write!(f, "no node may call other hosts; add them to `robot.allow.http` {IN_SETTINGS}")
        }
        None if capability == "kafka" => {
            f.write_str("no node supports Kafka; start a node whose fleetd is built with the feature `kafka`")
        }
        None => {
            let activity = match capability {
                "shell" => "shell commands",
                "container" => "containers",
                other => other,
            };
            write!(f, "no node may run {activity}; set `robot.allow.{capability}: true` {IN_SETTINGS}")?;
            f.write_str(if capability == "shell" { ". If that is set, run `fleetctl doctor`" } else { "" })
        }
    }
}

impl RobotView {
    /// Whether it has all required tags and capabilities, regardless of its load.
    pub fn fits(&self, needs: &Needs) -> bool {
        let has_tag = |tag: &String| self.tags.binary_search(tag).is_ok();
        needs.tags.iter().all(has_tag) && needs.capabilities.iter().all(|word| self.allows(word, needs))
    }

    fn has(&self, word: &str) -> bool {
        self.capabilities.binary_search_by(|has| has.as_str().cmp(word)).is_ok()
    }

    /// Whether it has the capability `word`. Hosts are matched by patterns. A robot without patterns runs an older
    /// version that did not report them, so it may allow the host. Such a robot also reads files without reporting it.
    fn allows(&self, word: &str, needs: &Needs) -> bool {
        let has = |word: &str| self.has(word);
        if word == CONTAINER_CAPABILITY && has(NO_ENGINE) {
            return false;
        }
        if word == Platform::Linux.word() || word == SH_WORD {
            return !has(Platform::Windows.word());
        }
        if word == "shell" && has(WINDOWS_SHELL_WORD) {
            return is_free_of_sh(&needs.capabilities);
        }
        if let Some(interpreter) = Interpreter::ALL.into_iter().find(|interpreter| interpreter.word() == word) {
            return !has(interpreter.missing_word());
        }

        let allows_host = |host: &str| {
            let mut patterns =
                self.capabilities.iter().filter_map(|word| word.strip_prefix(HOST_CAPABILITY)).peekable();
            let names_none = patterns.peek().is_none() && has("http");
            names_none || patterns.any(|pattern| hosts::matches(pattern, host))
        };
        let allows_secrets = || has(&format!("{SECRET_WORD}*"));
        has(word)
            || [FILE_WORD, GRAPH_WORD, STATE, ANY_HOST_WORD].contains(&word)
            || word.strip_prefix(HOST_CAPABILITY).is_some_and(allows_host)
            || (word.starts_with(SECRET_WORD) && allows_secrets())
    }
}

/// Plans at most `limit` assignments of jobs in `queue` to `robots`. Takes these jobs from the queue and counts them in
/// `quotas`.
pub fn placement(
    queue: &mut Queue,
    quotas: &mut Quotas,
    robots: &[RobotView],
    now: Timestamp,
    limit: usize,
) -> Vec<PlannedAssignment> {
    let mut slots = FreeSlots::new(robots);
    let mut assignments = Vec::new();
    if slots.total == 0 {
        return assignments;
    }
    let mut fronts = ready_jobs(queue, quotas, now).collect::<BinaryHeap<_>>();
    while assignments.len() < limit && slots.total > 0 {
        let Some(ready) = fronts.pop() else { break };
        let ReadyJob { number: Reverse(number), class, job, .. } = &ready;
        // Later assignments of this run may have changed its turn, or reached a limit.
        let current = ReadyJob::find(queue, quotas, class, *number, now);
        if current.as_ref() != Some(&ready) {
            fronts.extend(current);
            continue;
        }
        // A class without a free robot is skipped for the rest of the run.
        let Some(robot) = slots.take(&class.needs, job.last) else { continue };
        assignments.push(PlannedAssignment { job: job.job, attempt: job.attempt, session: robots[robot].session });
        quotas.begin(class, job);
        queue.take(job.job);
        fronts.extend(ReadyJob::find(queue, quotas, class, *number, now));
    }
    assignments
}

/// Whether a job in `queue` waits only for a robot.
pub fn has_ready_job(queue: &Queue, quotas: &Quotas, now: Timestamp) -> bool {
    ready_jobs(queue, quotas, now).next().is_some()
}

/// The first job of each class that may start.
fn ready_jobs(queue: &Queue, quotas: &Quotas, now: Timestamp) -> impl Iterator<Item = ReadyJob> {
    queue.classes().filter_map(move |class| ReadyJob::find(queue, quotas, class, 0, now))
}

/// The first job of a class that no rule of its queue keeps from starting. The greatest has the next turn.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct ReadyJob {
    priority: u8,
    /// Number of assignments of its workflow.
    served: Reverse<u64>,
    /// Its submission number, different for each job.
    number: Reverse<u64>,
    class: Arc<ClassKey>,
    job: QueuedJob,
}

impl ReadyJob {
    /// Looks at the jobs of `class` from `number` on.
    fn find(queue: &Queue, quotas: &Quotas, class: &Arc<ClassKey>, number: u64, now: Timestamp) -> Option<Self> {
        for (number, job) in queue.fronts(class, number) {
            match quotas.rule_against(class, job, now) {
                // The next job has another key.
                Some(StartRule::PerKey(_)) => {}
                Some(_) => return None,
                None => {
                    return Some(Self {
                        priority: quotas.priority(class, job, now),
                        served: Reverse(queue.served(&class.workflow)),
                        number: Reverse(number),
                        class: Arc::clone(class),
                        job: job.clone(),
                    });
                }
            }
        }
        None
    }
}

/// As [`unplaced`], but it does not call a requirement missing that one of the `registered` robots meets while it is away.
pub fn unplaced_at_site(needs: &Needs, connected: &[RobotView], registered: Vec<RobotView>) -> UnplacedReason {
    let reason = unplaced(needs, connected);
    let present: BTreeSet<NodeId> = connected.iter().map(|robot| robot.session.node).collect();
    let is_absent = |robot: &RobotView| robot.slots_free > 0 && !present.contains(&robot.session.node);
    let absent: Vec<RobotView> = registered.into_iter().filter(is_absent).collect();

    // Only a connection tells the versions of the interpreter.
    let mut needs = needs.clone();
    needs.capabilities.retain(|word| !word.starts_with(INTERPRETER_CAPABILITY));
    let has_suitable = |robots: &[RobotView]| robots.iter().any(|robot| robot.fits(&needs));
    if absent.is_empty() || reason == UnplacedReason::NoEngine || has_suitable(connected) {
        reason
    } else if has_suitable(&absent) {
        UnplacedReason::Disconnected
    } else {
        unplaced(&needs, &[connected, absent.as_slice()].concat())
    }
}

/// Why no robot runs a job with these requirements.
pub fn unplaced(needs: &Needs, robots: &[RobotView]) -> UnplacedReason {
    if robots.is_empty() {
        return UnplacedReason::NoRobot;
    }

    for tag in needs.tags.iter() {
        if !robots.iter().any(|robot| robot.tags.binary_search(tag).is_ok()) {
            return UnplacedReason::TagMissing(tag.clone());
        }
    }

    for capability in needs.capabilities.iter() {
        if !robots.iter().any(|robot| robot.allows(capability, needs)) {
            return match capability.strip_prefix(INTERPRETER_CAPABILITY) {
                Some(version) => UnplacedReason::InterpreterMissing(version.to_owned()),
                None if robots.iter().any(|robot| robot.has(capability)) => UnplacedReason::NoEngine,
                None if capability == "shell" && robots.iter().any(|robot| robot.has(WINDOWS_SHELL_WORD)) => {
                    UnplacedReason::OnlyWindowsShells
                }
                None => UnplacedReason::NotAllowed(capability.clone()),
            };
        }
    }

    // Each requirement is met by some robot, but one robot must meet them all.
    let fitting: Vec<&RobotView> = robots.iter().filter(|robot| robot.fits(needs)).collect();
    if fitting.is_empty() {
        return UnplacedReason::NoSingleRobot;
    }
    if fitting.iter().all(|robot| robot.is_draining) {
        return UnplacedReason::Draining;
    }

    let has_room = fitting.iter().any(|robot| !robot.is_draining && robot.slots_free > 0);
    if has_room { UnplacedReason::Next } else { UnplacedReason::Full }
}

/// The free slots of the robots during one run.
struct FreeSlots<'a> {
    robots: &'a [RobotView],
    free: Vec<u32>,
    total: u64,
    /// For each set of requirements the suitable robots by free slots; entries may be outdated.
    fitting: BTreeMap<Arc<Needs>, BinaryHeap<(u32, Reverse<usize>)>>,
}

impl<'a> FreeSlots<'a> {
    fn new(robots: &'a [RobotView]) -> Self {
        let free: Vec<u32> = robots.iter().map(|robot| if robot.is_draining { 0 } else { robot.slots_free }).collect();
        let total = free.iter().map(|slots| u64::from(*slots)).sum();
        Self { robots, free, total, fitting: BTreeMap::new() }
    }

    /// Takes a slot of the suitable robot with the most free slots; among equals prefers the node `last`.
    fn take(&mut self, needs: &Arc<Needs>, last: Option<NodeId>) -> Option<usize> {
        let (robots, free) = (self.robots, &mut self.free);
        let heap = self.fitting.entry(Arc::clone(needs)).or_insert_with(|| {
            let fits = robots.iter().enumerate().filter(|(index, robot)| free[*index] > 0 && robot.fits(needs));
            fits.map(|(index, _)| (free[index], Reverse(index))).collect()
        });
        while let Some((slots, Reverse(index))) = heap.pop() {
            if slots != free[index] {
                if free[index] > 0 {
                    heap.push((free[index], Reverse(index)));
                }
                continue;
            }
            let at_last = last.and_then(|node| robots.iter().position(|robot| robot.session.node == node));
            let chosen = at_last.filter(|at| free[*at] == slots && robots[*at].fits(needs)).unwrap_or(index);
            free[chosen] -= 1;
            self.total -= 1;
            // The entry of `chosen`, if it is another robot, stays in the heap and is outdated.
            if free[index] > 0 {
                heap.push((free[index], Reverse(index)));
            }
            return Some(chosen);
        }
        None
    }
}

#[cfg(test)]
#[path = "placement_tests.rs"]
mod tests;
