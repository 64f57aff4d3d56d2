//! The replicated state of a site's services. It is stored as JSON: later releases may only add optional fields.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};

use fleet_core::text::cut;
use fleet_core::{NodeId, Timestamp};
use fleet_service_spec::breaker::Rule;
use fleet_service_spec::host::{Failure, Health};
use fleet_service_spec::{Dependency, ImageIdentity, ReplicaId, Scaling, ServiceName, Spec};
use serde::{Deserialize, Serialize};

use crate::contacts::Leases;

/// Deployments that a service remembers. A rollback can reach their versions.
const HISTORY_MAX: usize = 10;
/// Failed deployments that keep their last lines of output. The document of a service has little room.
const LOGS_MAX: usize = 2;
/// Notes that a service remembers.
const NOTES_MAX: usize = 30;
const NOTE_BYTES_MAX: usize = 300;

/// All services of a site.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct State {
    /// What they share.
    pub ledger: Ledger,
    /// The services.
    pub services: BTreeMap<ServiceName, Service>,
    /// The content of their versions, by [`Version::spec`].
    pub specs: BTreeMap<String, Arc<Spec>>,
    /// The texts that a change adds, by [`Version::file`]. Those that are stored already are not here.
    pub new_files: BTreeMap<String, String>,
}

/// What the services of a site share. Every change of the state changes it, so two leaders never both build on one state.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Ledger {
    /// Counts the changes.
    pub revision: u64,
    /// The number of the latest replica.
    pub replicas: u64,
    /// The node of each volume, by `namespace/name`. The entry outlives the services, as the data does.
    pub volumes: BTreeMap<String, NodeId>,
    /// Short digests of the names of those volumes that a replica has used.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub filled: BTreeSet<String>,
    /// For those whose service had a [project](Service::project), a short digest of that.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub owners: BTreeMap<String, String>,
    /// Those that were forgotten last, the oldest first. Their nodes may still have their data.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub forgotten: Vec<String>,
    /// The breakers, by `namespace/name` of a service, by the host of workflows' requests, or `*` for all services.
    pub breakers: BTreeMap<String, Rule>,
    /// The length of the leases of exclusive replicas.
    #[serde(skip_serializing_if = "Leases::is_default")]
    pub leases: Leases,
    /// Set by every step. Without it, a node of release 0.5 opens the ports of its replicas to the network.
    #[serde(skip_serializing_if = "is_default")]
    pub has_current_hosts: bool,
    /// The thumbprint of the site's account for ACME.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub acme_thumbprint: Option<String>,
}

/// One service.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Service {
    /// Its name.
    pub name: ServiceName,
    /// The last part of its addresses.
    pub number: u16,
    /// The time of its first deployment.
    pub created_at: Timestamp,
    /// The wanted number of replicas. It belongs to no version, so deploying and scaling do not conflict.
    pub count: u32,
    /// The version that should run.
    pub current: u32,
    /// The last version whose deployment completed.
    pub stable: Option<u32>,
    /// The versions in its history, oldest first.
    pub versions: Vec<Version>,
    /// Its deployments, oldest first.
    pub history: Vec<Deployment>,
    /// The progress of the last one, until all replicas have one version.
    pub rollout: Option<Rollout>,
    /// Its replicas, oldest first.
    pub replicas: Vec<Replica>,
    /// Its policy for scaling.
    pub scaling: Option<Scaling>,
    /// The last change of `count`. It is replicated, so that a new leader keeps the cooldown.
    pub scaled_at: Timestamp,
    /// The last time that a replica was moved for balance, or because it kept failing.
    pub moved_at: Timestamp,
    /// The last change among the secrets of its current version that it has followed.
    pub secrets_at: Timestamp,
    /// The last revision that has changed where its traffic goes.
    pub routed_at: u64,
    /// Why a replica cannot be placed.
    pub obstacle: Option<String>,
    /// Its troubles, with their beginning and whether they have an incident.
    pub troubles: BTreeMap<Trouble, (Timestamp, bool)>,
    /// Entries that its incidents do not have yet.
    pub incident_notes: Vec<IncidentNote>,
    /// What happened to it, oldest first.
    pub notes: Vec<Note>,
    /// Whether it is deleted when its replicas have stopped.
    pub is_removed: bool,
    /// The node of each replica that has state. Its successor starts there.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub homes: Vec<NodeId>,
    /// Whether its replicas have reported anonymous volumes. Only a node sees those that an image declares.
    #[serde(default, skip_serializing_if = "is_default")]
    pub has_anonymous_volumes: bool,
    /// The folder from which its file was deployed, if that file has not named a namespace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project: Option<String>,
    /// The node of the last replica in each [slot](Replica::slot).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub slots: Vec<NodeId>,
}

/// A version of a service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version {
    /// Its number, from 1.
    pub number: u32,
    /// The digest of its content.
    pub spec: String,
    /// Its image, and the node that has found it under its name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<(ImageIdentity, NodeId)>,
    /// Whether that must still be recorded. A version from release 0.4 never has one.
    #[serde(default, rename = "awaitsImage", skip_serializing_if = "is_default")]
    pub awaits_image: bool,
    /// The digest of the file that declares it, if the site keeps that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
    /// Whether a caller with a scope has written it. It then gets a secret only while its namespace may use that.
    #[serde(default, rename = "isOfTeam", skip_serializing_if = "is_default")]
    pub is_of_team: bool,
}

/// An attempt to bring a service to a version.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Deployment {
    /// Its number in the service, from 1.
    pub number: u32,
    /// The version.
    pub version: u32,
    /// `deploy`, `emergency`, `restart`, `rollback` or `secret`.
    pub cause: String,
    /// The principal that asked for it.
    pub by: String,
    /// The id of that request, by which a repeat is recognized.
    pub request: String,
    /// Its start.
    pub started_at: Timestamp,
    /// Its end.
    pub ended_at: Option<Timestamp>,
    /// Its state.
    pub outcome: Outcome,
    /// Why it has failed.
    pub failure: Option<Failure>,
}

/// The state of a deployment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// It waits for other services.
    Pending,
    /// Replicas are replaced.
    InProgress,
    /// All replicas have its version and are healthy.
    Completed,
    /// It has failed, and the previous version comes back.
    RollingBack,
    /// The previous version is back.
    RolledBack,
    /// It has failed, and nothing was restored.
    Failed,
    /// A later request took its place.
    Superseded,
}

impl Outcome {
    /// Its name in JSON.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::InProgress => "in_progress",
            Self::Completed => "completed",
            Self::RollingBack => "rolling_back",
            Self::RolledBack => "rolled_back",
            Self::Failed => "failed",
            Self::Superseded => "superseded",
        }
    }
}

/// The progress of a deployment.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Rollout {
    /// Its stage.
    pub stage: Stage,
    /// Whether it skips the canary and all waits, and replaces all replicas at once.
    pub is_hurried: bool,
    /// The last time that it came closer to its end.
    pub progress_at: Timestamp,
    /// The earliest start of the next replacement.
    pub next_at: Timestamp,
    /// The services that it waits for, each with the number of its deployment that was requested together with this one.
    pub waits: Vec<(Dependency, Option<u32>)>,
    /// The number of replicas that the deployment has asked for. It applies when the wait is over.
    pub count: Option<u32>,
    /// The number that a rollback restores.
    pub count_before: Option<u32>,
    /// Whether most requests failed before its first replica started. Failures are no evidence against its version then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub was_failing: Option<bool>,
}

/// The stage of a rollout.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Stage {
    /// It waits for other services.
    Waiting,
    /// Extra replicas of the new version start.
    Canary,
    /// They are healthy, and wait for their promotion.
    AwaitingPromotion,
    /// Replicas are replaced.
    Rolling,
    /// Replicas of a failed version are replaced.
    RollingBack,
    /// It has failed, and no replica is replaced until somebody deploys or rolls back.
    Paused,
}

impl Stage {
    /// Its name in JSON.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Waiting => "waiting",
            Self::Canary => "canary",
            Self::AwaitingPromotion => "awaiting_promotion",
            Self::Rolling => "rolling",
            Self::RollingBack => "rolling_back",
            Self::Paused => "paused",
        }
    }
}

/// One replica.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Replica {
    /// Its number in the site.
    pub id: ReplicaId,
    /// Its version.
    pub version: u32,
    /// Its node.
    pub node: NodeId,
    /// What its node must do with it.
    pub phase: Phase,
    /// The revision in which it entered that phase.
    pub revision: u64,
    /// Its health, as last reported.
    pub health: Health,
    /// The last change of its phase or health, or its last restart.
    pub since: Timestamp,
    /// The port of its node for each of its ports.
    pub ports: BTreeMap<u16, u16>,
    /// Its restarts, as last reported.
    #[serde(default, skip_serializing_if = "is_default")]
    pub restarts: u32,
    /// Whether it was healthy for the watch time once.
    #[serde(default, rename = "proven", skip_serializing_if = "is_default")]
    pub is_proven: bool,
    /// Whether it must be replaced although its version and node are right.
    #[serde(default, rename = "moving", skip_serializing_if = "is_default")]
    pub is_moving: bool,
    /// The port of the gateway of its host.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gateway: Option<u16>,
    /// Its number among the replicas of its version, from 1; 0 if that version does not use it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub slot: u32,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// What a node must do with a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Phase {
    /// Fetch its image.
    Prepare,
    /// Run it. It receives traffic while it is healthy.
    Run,
    /// Run it, without new traffic.
    Drain,
    /// Stop it.
    Stop,
}

/// A situation that opens an incident.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Trouble {
    /// A replica fails again and again.
    CrashLoop,
    /// The replicas use nearly all of their processor time or memory.
    HighLoad,
    /// No replica is healthy.
    Unavailable,
    /// A deployment has failed.
    FailedDeployment,
}

/// An entry for the incident of a trouble.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IncidentNote {
    /// Identifies the entry, so that a repeated delivery adds nothing.
    pub id: String,
    /// The trouble.
    pub trouble: Trouble,
    /// What happened, or the action that was taken.
    pub text: String,
    /// Whether the trouble is over.
    pub is_recovery: bool,
}

/// Something that happened to a service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Note {
    /// Its number in the service, from 1.
    pub number: u64,
    /// Its time.
    pub at: Timestamp,
    /// One or two sentences.
    pub text: String,
}

impl State {
    /// The content of a `version` of `service`. The state has it for every version that a replica or the history names.
    pub fn spec(&self, service: &Service, version: u32) -> Arc<Spec> {
        static NONE: LazyLock<Arc<Spec>> = LazyLock::new(Arc::default);
        Arc::clone(service.version(version).and_then(|version| self.specs.get(&version.spec)).unwrap_or(&NONE))
    }

    /// The content of the current version of `service`.
    pub fn current_spec(&self, service: &Service) -> Arc<Spec> {
        self.spec(service, service.current)
    }
}

impl Service {
    /// The stage of its rollout.
    pub fn stage(&self) -> Option<Stage> {
        self.rollout.as_ref().map(|rollout| rollout.stage)
    }

    /// The number of its replicas that do their work.
    pub fn healthy(&self) -> usize {
        self.replicas.iter().filter(|replica| replica.phase == Phase::Run && replica.health.is_good()).count()
    }

    /// The versions that run or should run, the current one first.
    pub fn versions_in_use(&self) -> Vec<u32> {
        let mut versions = vec![self.current];
        for version in self.stable.into_iter().chain(self.replicas.iter().map(|replica| replica.version)) {
            if !versions.contains(&version) {
                versions.push(version);
            }
        }
        versions
    }

    /// Whether the rollout of a secret that has changed at `changed_at` was undone, so that its replicas may have an older value.
    #[must_use]
    pub fn has_rejected_secret(&self, changed_at: Timestamp) -> bool {
        let later = || self.history.iter().filter(move |one| one.started_at >= changed_at);
        let is_adopted = later().any(|one| one.outcome == Outcome::Completed && one.cause != "rollback");
        !is_adopted && later().any(|one| one.cause == "secret" && one.ended_at.is_some())
    }

    /// Records what happened.
    pub(crate) fn note(&mut self, at: Timestamp, text: impl AsRef<str>) {
        let number = self.notes.last().map_or(1, |last| last.number + 1);
        self.notes.push(Note { number, at, text: cut(text.as_ref(), NOTE_BYTES_MAX).to_owned() });
        self.notes.drain(..self.notes.len().saturating_sub(NOTES_MAX));
    }

    /// Ends its last deployment.
    pub(crate) fn end_deployment(&mut self, outcome: Outcome, at: Timestamp) {
        if let Some(deployment) = self.history.last_mut().filter(|deployment| deployment.ended_at.is_none()) {
            (deployment.outcome, deployment.ended_at) = (outcome, Some(at));
        }
    }

    /// Forgets its oldest note, and then the output in its failures. Returns `false` if nothing is left to forget.
    pub fn forget_detail(&mut self) -> bool {
        if self.notes.len() > 1 {
            self.notes.remove(0);
            return true;
        }
        let mut failures = self.history.iter_mut().filter_map(|deployment| deployment.failure.as_mut());
        let with_output = failures.find(|failure| !failure.log.is_empty() || !failure.check.is_empty());
        with_output.map(|failure| (failure.log, failure.check) = Default::default()).is_some()
    }

    /// Forgets old deployments, and the versions that nothing needs any more.
    pub(crate) fn shorten_history(&mut self) {
        self.history.drain(..self.history.len().saturating_sub(HISTORY_MAX));
        let failures = self.history.iter_mut().rev().filter_map(|deployment| deployment.failure.as_mut());
        failures.skip(LOGS_MAX).for_each(|failure| failure.log.clear());
        let mut needed = self.versions_in_use();
        needed.extend(self.history.iter().map(|deployment| deployment.version));
        // The latest one keeps the next number unique.
        needed.extend(self.versions.last().map(|version| version.number));
        self.versions.retain(|version| needed.contains(&version.number));
    }
}

/// Whether replicas with `spec` do one piece of work. A server or worker that has failed gets another chance instead.
pub(crate) fn is_single_run(spec: &Spec) -> bool {
    let never_restarts = !spec.restart.after_success && spec.restart.failures_max == Some(0);
    spec.is_task || (never_restarts && spec.ports.is_empty())
}

impl Replica {
    /// Whether its run with `spec` is over, so that no other node may repeat it.
    pub(crate) fn is_finished(&self, spec: &Spec) -> bool {
        self.health == Health::Exited
            || (self.health == Health::Failed && is_single_run(spec) && !spec.placement.is_global)
    }

    /// Whether it is neither draining nor stopping.
    pub fn is_active(&self) -> bool {
        self.phase <= Phase::Run
    }

    pub(crate) fn enter(&mut self, phase: Phase, revision: u64, now: Timestamp) {
        (self.phase, self.revision, self.since) = (phase, revision, now);
    }

    /// Begins its end. A replica that never was started has no requests to wait for.
    pub(crate) fn retire(&mut self, revision: u64, now: Timestamp) {
        let may_have_requests = self.phase == Phase::Run && !self.ports.is_empty() && self.health != Health::Lost;
        self.enter(if may_have_requests { Phase::Drain } else { Phase::Stop }, revision, now);
    }
}
