//! Takes the reports of the nodes into the state, and moves retired replicas to their end.

use std::time::Duration;

use fleet_service_spec::host::{Health, ReplicaStatus};
use fleet_service_spec::{Protocol, ServiceName, Spec};

use crate::contacts::LEASE;
use crate::rollout::must_serve;
use crate::state::is_single_run;
use crate::{DRAIN_MAX, Phase, Replica, Service, State, World};

/// The default drain of the only replica of a service that stops first, and whose traffic is balanced by connection.
const DRAIN_BEFORE_GAP: Duration = Duration::from_secs(2);

/// Updates the replicas of `service`.
pub(crate) fn observe(service: &mut Service, state: &State, world: &World) {
    let mut notes = Vec::new();
    let is_unavailable = service.healthy() == 0;
    for mut replica in std::mem::take(&mut service.replicas) {
        let spec = state.spec(service, replica.version);
        let health = replica.health;
        notes.extend(follow_report(&mut replica, &service.name, &spec, world));
        if replica.health != health {
            service.routed_at = state.ledger.revision;
        }
        if replica.is_active() && !replica.is_finished(&spec) && !world.nodes.contains_key(&replica.node) {
            replica.enter(Phase::Stop, state.ledger.revision, world.now);
        }
        if replica.phase == Phase::Drain
            && is_drained(&replica, drain_time(service, &spec, is_unavailable, state), world)
        {
            replica.enter(Phase::Stop, state.ledger.revision, world.now);
        }
        if replica.phase != Phase::Stop || !has_ended(&replica, &spec, world) {
            service.replicas.push(replica);
        }
    }
    notes.iter().for_each(|text| service.note(world.now, text));
}

/// Copies the report about `replica`. Returns a note if it is worth one.
fn follow_report(replica: &mut Replica, service: &ServiceName, spec: &Spec, world: &World) -> Option<String> {
    // The rollout judges a replica that is not proven yet. One that may never restart must not repeat its work.
    let must_run = replica.is_proven && must_serve(spec) && spec.restart.failures_max != Some(0);

    // Its work is done, whatever happens to its node.
    if replica.health == Health::Exited && replica.is_active() && !must_run {
        return None;
    }

    let health_before = replica.health;
    let restarts_before = replica.restarts;
    let status = world.status(replica);

    // An exclusive replica has stopped by itself before its node counts as lost.
    let is_silent = |node: &crate::Node| node.is_lost() || (spec.is_exclusive && node.silence >= LEASE);
    let is_lost = world.nodes.get(&replica.node).is_none_or(is_silent);

    // A failed single run stays failed, unless its host has really started it again.
    let is_unknown = is_lost || status.is_none_or(|status| status.health == Health::Pending);
    if is_unknown && replica.is_active() && replica.is_finished(spec) && !must_run {
        return None;
    }

    if is_lost {
        replica.health = Health::Lost;
    } else if let Some(status) = status {
        copy_status(replica, status);
    }

    let has_quit = must_run && replica.health == Health::Exited;
    if has_quit {
        replica.health = Health::Failed;
    }

    let has_restarted = replica.restarts != restarts_before;
    let has_changed = replica.health != health_before || has_restarted;
    if !replica.is_active() || !has_changed {
        return None;
    }
    replica.since = world.now;

    let place = format!("Replica {} on {}", replica.id.name(service), world.name(replica.node));
    let failure = status.and_then(|status| status.failure.as_ref());
    match (replica.health, failure) {
        _ if has_quit => Some(format!(
            "{place} has exited with code 0, although it has a published port. Run `fleetctl service restart {service}`."
        )),
        (Health::Lost, _) if is_single_run(spec) => {
            Some(format!("{place} is lost: its node does not report. A replacement may repeat its work."))
        }
        (Health::Lost, _) => Some(format!("{place} is lost: its node does not report.")),
        (Health::Failed, Some(failure)) => Some(format!("{place} has failed: {}.", failure.reason)),
        (Health::Pending | Health::Starting, _) if health_before == Health::Failed => {
            Some(format!("{place} had failed, and may run again because its host has restarted."))
        }
        (_, Some(failure)) if has_restarted => Some(format!("{place} was restarted: {}.", failure.reason)),
        (Health::Healthy, _) => Some(format!("{place} is healthy.")),
        (Health::Exited, _) => Some(format!("{place} has exited with code 0.")),
        (Health::Unhealthy, None) => Some(format!("{place} is unhealthy: {}", status?.detail)),
        _ => None,
    }
}

/// Copies `status` into `replica`, which keeps its ports and gateway if the status has none.
fn copy_status(replica: &mut Replica, status: &ReplicaStatus) {
    replica.health = status.health;
    replica.restarts = status.restarts;
    if !status.ports.is_empty() && status.ports != replica.ports {
        replica.ports.clone_from(&status.ports);
    }
    replica.gateway = status.gateway.or(replica.gateway);
}

/// The longest drain of a replica of `service` with `spec`.
fn drain_time(service: &Service, spec: &Spec, is_unavailable: bool, state: &State) -> Duration {
    // An idle connection of a pool looks like a busy one, and new connections fail until the successor has started.
    let is_tcp = spec.ports.iter().all(|port| port.protocol != Protocol::Http);
    let default = if is_unavailable && is_tcp && service.stops_first(spec) { DRAIN_BEFORE_GAP } else { DRAIN_MAX };
    let declared = state.current_spec(service).update.drain_ms.or(spec.update.drain_ms);
    declared.map_or(default, Duration::from_millis)
}

/// Whether no balancer can have a request for `replica` any more, or its time is over.
fn is_drained(replica: &Replica, longest: Duration, world: &World) -> bool {
    let mut nodes = world.nodes.values().filter(|node| !node.is_lost());
    replica.health == Health::Lost
        || world.now.saturating_since(replica.since) >= longest
        || nodes.all(|node| node.drains.0 >= replica.revision && !node.drains.1.contains(&replica.id))
}

/// Whether a stopped replica can be forgotten. A node that returns stops every replica that it has no order for.
fn has_ended(replica: &Replica, spec: &Spec, world: &World) -> bool {
    let report = world.nodes.get(&replica.node).and_then(|node| node.report.as_ref());
    if report.is_some_and(|report| report.revision >= replica.revision && !report.replicas.contains_key(&replica.id)) {
        return true;
    }
    replica.health == Health::Lost && (!spec.is_exclusive || replica.revision <= world.settled)
}
