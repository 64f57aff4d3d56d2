//! All decisions about services: placement, rollouts, rollbacks, scaling and responses to trouble. Pure.
//!
//! [`State`] is replicated. Commands such as [`State::deploy`] change what is wanted, and [`step`] moves the replicas one step
//! towards it, from what the nodes have reported. The leader commits each changed state, and every node derives its
//! [orders](orders::orders) from its own copy. So a new leader continues where the previous one stopped.
//!
//! Invariants:
//! - A healthy replica stops only after its replacement is healthy, unless the service stops first.
//! - It stops only after every node that reports has confirmed that it has no request for it, or after its time for draining.
//! - A replica with state starts on the node of its predecessor, unless new constraints exclude that node.
//! - An exclusive replica starts only after its predecessor has certainly ended; see [`contacts`].

pub mod autoscale;
mod commands;
pub mod contacts;
mod deploying;
mod images;
mod observe;
pub mod orders;
mod outcome;
mod placement;
mod reconcile;
mod rollout;
mod routing;
mod state;
mod storage;
mod trouble;
mod warnings;
mod world;

use std::time::Duration;

pub use commands::Request;
pub use deploying::{Change, Planned};
pub use outcome::{Awaited, Verdict};
pub use reconcile::Departure;
pub use state::{
    Deployment, IncidentNote, Ledger, Note, Outcome, Phase, Replica, Rollout, Service, Stage, State, Trouble, Version,
};
pub use trouble::FAILURES_MAX;
pub use world::{Node, NodeReport, World};

/// The longest wait for the requests of a replica that must stop, unless its version has another one.
pub const DRAIN_MAX: Duration = Duration::from_secs(30);

/// Moves every service of `state` one step towards what is wanted.
///
/// The caller raises [`Ledger::revision`] first, and discards the result if nothing else has changed.
pub fn step(state: &mut State, world: &World) {
    state.ledger.leases.follow(world.patience, state.ledger.revision, world.settled);
    state.ledger.has_current_hosts = true;

    let mut usage = placement::Usage::of(state);
    for name in state.services.keys().cloned().collect::<Vec<_>>() {
        let Some(mut service) = state.services.remove(&name) else { continue };
        observe::observe(&mut service, state, world);
        images::record(&mut service, world);
        rollout::advance(&mut service, state, world);
        storage::remember(&mut service, state, world);
        trouble::respond(&mut service, state, world);
        reconcile::reconcile(&mut service, state, world, &mut usage);
        rollout::complete(&mut service, state, world);
        if !(service.is_removed && service.replicas.is_empty() && service.incident_notes.is_empty()) {
            state.services.insert(name, service);
        }
    }
}
