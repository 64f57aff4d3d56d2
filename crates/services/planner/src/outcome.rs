//! Decides whether a change of a service has succeeded. Every client waits for this verdict.

use fleet_service_spec::host::{Failure, Health};

use crate::{Change, FAILURES_MAX, Outcome, Phase, Replica, Service, Stage, State, World};

/// The time for which a replica may lack a node before a change without a deployment has failed, milliseconds.
const PLACEMENT_TIMEOUT_MS: u64 = 5_000;

/// A change that a client waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Awaited {
    /// The deployment with this number.
    Deployment(u32),
    /// One that has begun no deployment.
    Other(Change),
    /// The removal. It has succeeded when the service is gone.
    Removal,
}

/// What has become of a change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// It is under way.
    Running,
    /// Its canary is healthy, and waits for a person.
    AwaitingPromotion,
    /// It waits for such a canary of another service.
    Pending,
    /// It has ended.
    Ended(Outcome, Option<Failure>),
}

impl Verdict {
    /// Its name in JSON.
    pub const fn as_str(&self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::AwaitingPromotion => "awaiting_promotion",
            Self::Pending => "pending",
            Self::Ended(outcome, _) => outcome.as_str(),
        }
    }

    fn failed(reason: String) -> Self {
        Self::Ended(Outcome::Failed, Some(Failure { reason, ..Failure::default() }))
    }
}

const SUPERSEDED: Verdict = Verdict::Ended(Outcome::Superseded, None);

impl State {
    /// Whether the canary of `service` waits for a person.
    pub fn needs_promotion(&self, service: &Service) -> bool {
        let is_manual = self.current_spec(service).update.canary.is_some_and(|one| one.promote_after_ms.is_none());
        is_manual && service.stage() == Some(Stage::AwaitingPromotion)
    }

    /// What has become of the `awaited` change of `service`.
    pub fn verdict(&self, service: &Service, awaited: Awaited, world: &World) -> Verdict {
        match awaited {
            Awaited::Deployment(number) => self.of_deployment(service, number),
            Awaited::Removal if service.is_removed => Verdict::Running,
            Awaited::Removal => SUPERSEDED,
            Awaited::Other(_) if service.is_removed => SUPERSEDED,
            Awaited::Other(change) if change != Change::Scale && service.stage() == Some(Stage::Paused) => {
                Verdict::failed("its rollout is paused; deploy a version that works, or roll back".to_owned())
            }
            Awaited::Other(_) => self.of_replicas(service, world),
        }
    }

    fn of_deployment(&self, service: &Service, number: u32) -> Verdict {
        match service.history.iter().find(|deployment| deployment.number == number) {
            None => SUPERSEDED,
            Some(ended) if ended.ended_at.is_some() => Verdict::Ended(ended.outcome, ended.failure.clone()),
            Some(_) if self.needs_promotion(service) => Verdict::AwaitingPromotion,
            Some(_) if self.waits_for_promotion(service) => Verdict::Pending,
            Some(_) => Verdict::Running,
        }
    }

    /// Whether `service` waits, also through others, for a service whose canary waits for a person.
    fn waits_for_promotion(&self, service: &Service) -> bool {
        let mut reached = vec![service];
        let mut next = 0;
        while let Some(waiting) = reached.get(next).copied() {
            let waits = waiting.rollout.iter().flat_map(|rollout| &rollout.waits);
            for other in waits.filter_map(|(dependency, _)| self.services.get(&dependency.service)) {
                if reached.iter().all(|known| known.name != other.name) {
                    reached.push(other);
                }
            }
            next += 1;
        }
        reached.into_iter().any(|other| self.needs_promotion(other))
    }

    /// Whether `service` has the replicas that it should have.
    fn of_replicas(&self, service: &Service, world: &World) -> Verdict {
        let wanted = self.wanted(service, world);
        let is_quiet = service.notes.last().is_none_or(|note| world.ms_since(note.at) >= PLACEMENT_TIMEOUT_MS);
        let obstacle = service.obstacle.as_ref().filter(|_| is_quiet);
        if self.needs_promotion(service) && wanted > 0 && service.healthy() <= wanted && obstacle.is_none() {
            return Verdict::Running;
        }
        // A change of the number during a rollout ends with that rollout.
        if let Some(running) = service.history.last().filter(|last| last.ended_at.is_none() && wanted > 0) {
            return self.of_deployment(service, running.number);
        }
        if service.healthy() == wanted && service.replicas.len() == wanted {
            return Verdict::Ended(Outcome::Completed, None);
        }

        for replica in service.replicas.iter().filter(|one| one.phase == Phase::Run && one.health != Health::Healthy) {
            let status = world.status(replica).filter(|_| replica.health != Health::Lost);
            let status = status.filter(|status| status.failures >= FAILURES_MAX || status.health == Health::Failed);
            if let Some(failure) = status.and_then(|status| status.failure.clone()) {
                let place = format!("{} on {}", replica.id.name(&service.name), world.name(replica.node));
                let reason = format!("replica {place} keeps failing: {}", failure.reason);
                return Verdict::Ended(Outcome::Failed, Some(Failure { reason, ..failure }));
            }
            // Only its node knew the reason.
            if replica.health == Health::Failed && replica.is_finished(&self.spec(service, replica.version)) {
                return Verdict::failed(format!("replica {} has failed", replica.id.name(&service.name)));
            }
        }
        let deadline_ms = self.current_spec(service).update.deadline_ms;
        let is_stuck =
            |replica: &&Replica| replica.health == Health::Pending && world.ms_since(replica.since) >= deadline_ms;
        if let Some(status) = service.replicas.iter().filter(is_stuck).find_map(|replica| world.status(replica)) {
            return Verdict::failed(format!("a replica does not start: {}", status.detail));
        }

        match obstacle {
            Some(obstacle) => Verdict::failed(format!("a replica waits, because {obstacle}")),
            None if service.stage() == Some(Stage::Waiting) => {
                Verdict::failed("it waits for its next deployment".to_owned())
            }
            None => Verdict::Running,
        }
    }
}
