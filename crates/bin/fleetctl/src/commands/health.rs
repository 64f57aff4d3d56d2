//! `health`: shows the checks and resources of nodes.

use clap::Args;
use fleet_core::ErrorKind;
use fleet_operations::checks::views::{CheckResult, HealthStatus};
use fleet_operations::monitor;
use fleet_operations::monitor::views::reports::percent;
use fleet_protocol::text::size;

use crate::error::Failure;
use crate::render;
use crate::sections::{findings, paragraphs};
use crate::session::Session;

const EXAMPLES: &str = "\
Examples:
  fleetctl health                        All checks of the node that responds
  fleetctl health --all --site plant-07  All nodes of another site, and their problems";

/// Flags of `health`.
#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Flags {
    /// Show all nodes of the site
    #[arg(long)]
    all: bool,
    /// Site to check [default: the site of the endpoint]
    #[arg(long)]
    site: Option<String>,
}

pub(crate) async fn run(session: &Session, flags: Flags) -> Result<(), Failure> {
    let health = session.run(monitor::HEALTH, flags.site.as_deref(), monitor::Nodes { all: flags.all }).await?;
    render::data(session.format, &health, || {
        let rows = health.nodes.iter().map(|node| {
            let free = node.disk_free_bytes.map(size).unwrap_or_default();
            let [cpu, memory, disk] = [node.cpu_percent, node.memory_percent, node.disk_percent].map(percent);
            vec![node.node.clone(), node.status.to_string(), cpu, memory, disk, free]
        });
        let checks = health.nodes.iter().flat_map(|node| &node.checks);
        let nodes = render::table(&["NODE", "HEALTH", "CPU", "MEMORY", "DISK", "DISK FREE"], rows);
        paragraphs([nodes, findings(checks.filter(|check| !flags.all || check.result != CheckResult::Ok))])
    })?;
    if health.nodes.iter().any(|node| matches!(node.status, HealthStatus::Unhealthy | HealthStatus::Down)) {
        return Err(Failure::Printed(ErrorKind::FailedPrecondition));
    }
    Ok(())
}
