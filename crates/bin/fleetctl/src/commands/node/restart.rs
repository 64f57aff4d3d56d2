//! `node restart` and `store compact`: restart one node, or all nodes of a site one at a time.

use std::time::Duration;

use clap::Args;
use fleet_core::Error;
use fleet_operations::maintenance::nodes::Restart;
use fleet_operations::views::maintenance::NamedNode;
use fleet_operations::{Nothing, Operation, nodes};
use serde_json::json;
use tokio::time::Instant;

use super::Target;
use crate::error::Failure;
use crate::input::parse_duration;
use crate::render;
use crate::session::Session;

pub(super) const EXAMPLES: &str = "\
Examples:
  fleetctl node restart node-2
  fleetctl node restart --all --site plant-07   Complete an upgrade, after the program files were replaced";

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
    /// Time for each node to come back
    #[arg(long, value_parser = parse_duration, value_name = "DURATION", default_value = "5m")]
    timeout: Duration,
}

/// Restarts the nodes that `flags` select, with `operation`.
pub(in crate::commands) async fn run(
    session: &Session,
    operation: Operation<Restart, NamedNode>,
    flags: &Flags,
) -> Result<(), Failure> {
    let target = |node: &str| Target { node: node.to_owned(), site: flags.site.clone() };
    if let Some(node) = &flags.node {
        let restarted = restart(session, operation, &target(node), flags.force, flags.timeout).await?;
        return Ok(render::data(session.format, &restarted, String::new)?);
    }
    let mut restarted: Vec<NamedNode> = Vec::new();
    loop {
        // The leader may have changed.
        let mut left = session.run(nodes::LIST, flags.site.as_deref(), Nothing {}).await?.nodes;
        left.retain(|node| restarted.iter().all(|done| done.node != node.name));
        left.sort_by_key(|node| node.leader);
        let Some(next) = left.first() else { break };
        let result = restart(session, operation, &target(&next.name), flags.force, flags.timeout).await;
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
    let named = target.run(session, operation, Restart { node: target.node.clone(), force }).await?;
    render::say(&format!("Node {} is restarting.", named.node));
    target.verify(session, timeout).await?;
    render::say(&format!("Node {} is back after {:.1} s.", named.node, began.elapsed().as_secs_f64()));
    Ok(named)
}
