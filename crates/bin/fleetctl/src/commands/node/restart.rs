//! `node restart` and `store compact`: restart one node, or all nodes of a site one at a time.

use std::time::Duration;

use clap::Args;
use fleet_core::{Error, ErrorKind};
use fleet_operations::maintenance::nodes::{Restart, Wait};
use fleet_operations::maintenance::views::NamedNode;
use fleet_operations::members::nodes;
use fleet_operations::members::nodes::views::NodeState;
use fleet_operations::services::views::Service;
use fleet_operations::shortlist::Shortlist;
use fleet_operations::{Operation, maintenance, services};
use serde_json::json;
use tokio::time::Instant;

use super::Target;
use crate::error::Failure;
use crate::input::{milliseconds, parse_duration};
use crate::render;
use crate::session::Session;

pub(super) const EXAMPLES: &str = "\
Examples:
  fleetctl node restart node-2
  fleetctl node restart --all --site plant-07   Complete an upgrade, after the program files were replaced
  fleetctl node restart --all --services        Then give the services the new program too";

/// Flags of a restart.
#[derive(Args, Debug)]
pub(crate) struct Flags {
    /// Name or id of the node
    #[arg(required_unless_present = "all")]
    node: Option<String>,
    /// Restart all nodes of the site, one at a time and the leader last; stops at the first failure
    #[arg(long, conflicts_with = "node")]
    all: bool,
    /// Site of the node [default: the site of the endpoint]
    #[arg(long)]
    site: Option<String>,
    /// Restart even if the site is then unavailable until the node is back
    #[arg(long)]
    force: bool,
    /// Time for each node to finish its running steps and come back
    #[arg(long, value_parser = parse_duration, value_name = "DURATION", default_value = "10m")]
    timeout: Duration,
}

/// Restarts the nodes that `flags` select, with `operation`.
pub(in crate::commands) async fn run(
    session: &Session,
    operation: Operation<Restart, NamedNode>,
    flags: &Flags,
    only_services: bool,
) -> Result<(), Failure> {
    let target = |node: &str| Target { node: node.to_owned(), site: flags.site.clone() };
    let one = async |node: &str| match only_services {
        true => restart_services(session, operation, &target(node), flags.timeout).await,
        false => restart(session, operation, &target(node), flags.force, flags.timeout).await,
    };
    if let Some(node) = &flags.node {
        let restarted = one(node).await?;
        return Ok(render::data(session.format, &restarted, String::new)?);
    }
    let mut restarted: Vec<NamedNode> = Vec::new();
    loop {
        // The leader may have changed.
        let mut left = session.run(nodes::LIST, flags.site.as_deref(), Shortlist::default()).await?.nodes;
        left.retain(|node| restarted.iter().all(|done| done.node != node.name));
        left.sort_by_key(|node| node.leader);
        let Some(next) = left.first() else { break };
        let result = one(&next.name).await;
        let names = || left.iter().map(|node| node.name.as_str()).collect::<Vec<_>>().join(", ");
        restarted.push(result.inspect_err(|_| render::say(&format!("Stopped. Not finished: {}.", names())))?);
    }
    Ok(render::data(session.format, &json!({ "nodes": restarted }), String::new)?)
}

/// Restarts one node, and waits for `timeout` until it passes its checks.
pub(in crate::commands) async fn restart(
    session: &Session,
    operation: Operation<Restart, NamedNode>,
    target: &Target,
    force: bool,
    timeout: Duration,
) -> Result<NamedNode, Error> {
    let began = Instant::now();
    let named = target.run(session, operation, Restart { node: target.node.clone(), force, services: false }).await?;
    render::say(&format!("Node {} is restarting. Its running steps finish first.", named.node));
    target.verify(session, timeout).await?;
    render::say(&format!("Node {} is back after {:.1} s.", named.node, began.elapsed().as_secs_f64()));
    Ok(named)
}

/// Restarts the process for the services of one node, after its replicas have moved away.
async fn restart_services(
    session: &Session,
    operation: Operation<Restart, NamedNode>,
    target: &Target,
    timeout: Duration,
) -> Result<NamedNode, Error> {
    let listed = target.run(session, nodes::LIST, Shortlist::default()).await?.nodes;
    let before = target.run(session, services::LIST, services::Listing::default()).await?.services;
    let was_drained = matches!(super::find(listed, &target.node)?.state, NodeState::Draining | NodeState::Isolated);
    if !was_drained {
        target.run(session, nodes::DRAIN, nodes::Drain { node: target.node.clone(), deadline_ms: None }).await?;
    }

    let restarting = async {
        let wait = Wait { node: target.node.clone(), timeout_ms: Some(milliseconds(timeout)) };
        let idle = target.run(session, maintenance::WAIT, wait).await?;
        for staying in &idle.warnings {
            render::say(&restart_warning(staying, &idle.node));
        }

        let restart = Restart { node: target.node.clone(), force: false, services: true };
        let named = target.run(session, operation, restart).await?;
        target.verify(session, timeout).await.map(|_| named)
    };
    let restarted = restarting.await;
    if !was_drained {
        target.run(session, nodes::RESUME, target.which()).await?;
    }
    let named = restarted?;

    if !was_drained {
        wait_for_replicas(session, target, &before, timeout).await?;
    }
    render::say(&format!("The services of node {} have a new process.", named.node));
    Ok(named)
}

/// The warning about a replica that the drain of `node` reports as `staying`.
fn restart_warning(staying: &str, node: &str) -> String {
    format!("warning: {}", staying.replacen(" stays,", &format!(" restarts on {node},"), 1))
}

/// Waits until each service has as many healthy replicas as `before`, so that the next node does not take its last one.
async fn wait_for_replicas(
    session: &Session,
    target: &Target,
    before: &[Service],
    timeout: Duration,
) -> Result<(), Error> {
    let deadline = Instant::now() + timeout;
    let mut after_revision = None;
    loop {
        let now = target.run(session, services::LIST, services::Listing { namespace: None, after_revision }).await?;
        let is_short = |service: &&Service| {
            let had = before.iter().find(|known| known.service == service.service).map_or(0, |known| known.healthy);
            service.healthy < had.min(service.wanted)
        };
        let Some(short) = now.services.iter().find(is_short) else { return Ok(()) };
        if Instant::now() >= deadline {
            let message = format!("{} has only {} of {} healthy replicas", short.service, short.healthy, short.wanted);
            return Err(Error::new(ErrorKind::DeadlineExceeded, message)
                .with_next_step(format!("Run `fleetctl service get {}`.", short.service)));
        }
        after_revision = Some(now.revision);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replica_that_cannot_move_is_said_to_restart() {
        let warning = restart_warning("replica db.1 stays, because no node fits", "n3");
        assert_eq!(warning, "warning: replica db.1 restarts on n3, because no node fits");
    }

    #[test]
    fn restart_of_services_accepts_force() {
        let line = ["fleetctl", "node", "restart", "--all", "--services", "--force"];
        assert!(<crate::cli::Cli as clap::Parser>::try_parse_from(line).is_ok());
    }
}
