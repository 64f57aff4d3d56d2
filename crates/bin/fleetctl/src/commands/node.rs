//! `node`: lists, drains, restarts, stops, isolates and removes nodes.

pub(super) mod restart;
pub(super) mod verify;

use std::time::Duration;

use clap::{Args, Subcommand};
use fleet_core::{Error, ErrorKind};
use fleet_operations::maintenance::nodes::{Verify, Wait};
use fleet_operations::maintenance::views::{NamedNode, VerifiedNode};
use fleet_operations::members::nodes::views::{Node, NodeState};
use fleet_operations::members::nodes::{self, Drain, Which};
use fleet_operations::shortlist::{Shortlist, problems_first};
use fleet_operations::{Operation, maintenance};

use super::shortlist;
use crate::error::Failure;
use crate::input::{milliseconds, parse_duration};
use crate::session::Session;
use crate::table::Column;
use crate::{progress, render};

/// Columns of a list of nodes.
const COLUMNS: [Column; 7] = [
    Column::name("NAME"),
    Column::name("SITE").hidden(3),
    Column::whole("STATE"),
    Column::whole("ROLE"),
    Column::whole("SLOTS"),
    Column::name("TAGS").hidden(1),
    Column::name("VERSION").hidden(2),
];

/// Commands of `node`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// List the nodes of a site
    List {
        /// Site to list [default: the site of the endpoint]
        #[arg(long)]
        site: Option<String>,
        #[command(flatten)]
        shortlist: shortlist::Flags,
    },
    /// Show a node
    Get {
        /// Name or id of the node, or a unique prefix of the id
        node: String,
        /// Site of the node [default: the site of the endpoint]
        #[arg(long)]
        site: Option<String>,
    },
    /// Stop placing jobs on a node, and move its jobs when their running steps have ended
    Drain {
        #[command(flatten)]
        target: Target,
        /// Interrupt the steps that still run after this time, such as 10m [default: let them finish]
        #[arg(long, value_parser = parse_duration, value_name = "DURATION")]
        deadline: Option<Duration>,
        /// Has no effect, because the command asks for no confirmation
        #[arg(long, short)]
        yes: bool,
    },
    /// Place jobs on a drained or isolated node again
    Resume(Target),
    /// Wait until a node runs no jobs; drain it first
    Wait {
        #[command(flatten)]
        target: Target,
        /// Stop waiting after this time, with exit code 4
        #[arg(long, value_parser = parse_duration, value_name = "DURATION", default_value = "10m")]
        timeout: Duration,
    },
    /// Restart a node gracefully, and wait until it is back
    ///
    /// The node hands over its leadership, finishes its running steps, hands over its jobs, and executes its program file
    /// again. That loads an upgraded file and changed settings.
    #[command(after_help = restart::EXAMPLES)]
    Restart {
        #[command(flatten)]
        flags: restart::Flags,
        /// Drain the node, and restart only the process for its services; replicas that cannot move restart too
        #[arg(long)]
        services: bool,
    },
    /// Stop a node gracefully; only its machine can start it again
    ///
    /// The node finishes its running steps, hands over its leadership and its jobs, and ends with exit code 0. The command returns
    /// when the node has accepted that. Replicas of services keep running there; drain the node first to move them.
    Stop {
        #[command(flatten)]
        target: Target,
        /// Stop it even if the site is then unavailable until the node is back
        #[arg(long)]
        force: bool,
    },
    /// Check that a node is up, healthy, caught up with the log and connected; exit code 1 if not
    Verify(verify::Flags),
    /// Move the jobs of a node at once, and take leadership and vote from it; `node resume` ends that
    ///
    /// The node keeps its certificate and its copy of the data, and still responds. Use `node remove` for a machine that
    /// you no longer trust.
    Isolate {
        #[command(flatten)]
        target: Target,
        /// Has no effect, because the command asks for no confirmation
        #[arg(long, short)]
        yes: bool,
    },
    /// Remove a node from the fleet permanently and revoke its certificate
    Remove {
        #[command(flatten)]
        which: Which,
        /// Do not ask for confirmation; required without a terminal if the node works and is not drained
        #[arg(long, short)]
        yes: bool,
    },
}

/// The node of a command.
#[derive(Args, Clone, Debug)]
pub(crate) struct Target {
    /// Name or id of the node
    pub(super) node: String,
    /// Site of the node [default: the site of the endpoint]
    #[arg(long)]
    pub(super) site: Option<String>,
}

impl Target {
    /// The input that names the node.
    pub(super) fn which(&self) -> Which {
        Which { node: self.node.clone() }
    }

    /// Runs `operation` at the site of the node. It may take minutes, so the progress line has its name.
    pub(super) async fn run<Input, Output: 'static>(
        &self,
        session: &Session,
        operation: Operation<Input, Output>,
        input: Input,
    ) -> Result<Output, Error> {
        let calls = session.calls_at(self.site.as_deref(), true)?;
        progress::during(operation.name, operation.call(calls, input)).await
    }

    /// Waits until the node runs no jobs.
    pub(super) async fn wait(&self, session: &Session, timeout: Duration) -> Result<NamedNode, Error> {
        let wait = Wait { node: self.node.clone(), timeout_ms: Some(milliseconds(timeout)) };
        let idle = self.run(session, maintenance::WAIT, wait).await?;
        idle.warnings.iter().for_each(|warning| render::say(&format!("warning: {warning}")));
        Ok(idle)
    }

    /// Waits until the node passes its checks.
    pub(super) async fn verify(&self, session: &Session, timeout: Duration) -> Result<VerifiedNode, Error> {
        let verify = Verify { node: self.node.clone(), timeout_ms: milliseconds(timeout) };
        self.run(session, maintenance::VERIFY, verify).await
    }
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    let show = |node: Node| Ok(render::data(session.format, &node, || details(&node))?);
    match command {
        Command::List { site, shortlist } => {
            let found = session.run(nodes::LIST, site.as_deref(), shortlist.into()).await?;
            Ok(render::data(session.format, &found, || table(&found.nodes))?)
        }
        Command::Get { node, site } => {
            show(find(session.run(nodes::LIST, site.as_deref(), Shortlist::default()).await?.nodes, &node)?)
        }
        Command::Drain { target, deadline, .. } => {
            let Target { node, site } = target;
            let drain = Drain { node, deadline_ms: deadline.map(milliseconds) };
            show(session.run(nodes::DRAIN, site.as_deref(), drain).await?)
        }
        Command::Resume(target) => show(session.run(nodes::RESUME, target.site.as_deref(), target.which()).await?),
        Command::Wait { target, timeout } => {
            let idle = target.wait(session, timeout).await?;
            Ok(render::data(session.format, &idle, || format!("Node {} runs no jobs.", idle.node))?)
        }
        Command::Restart { flags, services } => restart::run(session, maintenance::RESTART, &flags, services).await,
        Command::Stop { target, force } => {
            let stop = maintenance::nodes::Stop { node: target.node.clone(), force };
            let named = target.run(session, maintenance::STOP, stop).await?;
            Ok(render::data(session.format, &named, || format!("Node {} is stopping.", named.node))?)
        }
        Command::Verify(flags) => verify::run(session, &flags).await,
        Command::Isolate { target, .. } => {
            let isolated = target.run(session, maintenance::ISOLATE, target.which()).await?;
            let node = &isolated.node;
            let text = || format!("Node {node} is isolated.\nTo end that, run `fleetctl node resume {node}`.");
            Ok(render::data(session.format, &isolated, text)?)
        }
        Command::Remove { which, yes } => {
            if !yes {
                confirm_removal(&session.run(nodes::LIST, None, Shortlist::default()).await?.nodes, &which.node)?;
            }
            let removed = session.run(nodes::REMOVE, None, which).await?;
            render::data(session.format, &removed, String::new)?;
            render::say(&format!("Removed node {}.", removed.node));
            Ok(())
        }
    }
}

/// Asks for confirmation at a terminal. A script needs `--yes` for a node that works; to remove a dead or drained node,
/// it does not.
fn confirm_removal(nodes: &[Node], wanted: &str) -> Result<(), Failure> {
    let question = |state: &str| format!("Remove node {wanted}{state} permanently and revoke its certificate?");
    if !is_working(nodes, wanted) {
        return super::confirm(false, &question(""));
    }
    let risk = format!("removes node {wanted} permanently, although it works");
    super::confirm_or_refuse(false, &question(", which works,"), &risk, &format!("fleetctl node remove {wanted} --yes"))
}

/// Whether the node with this name or id takes part in the fleet and was not drained.
fn is_working(nodes: &[Node], wanted: &str) -> bool {
    let node = nodes.iter().find(|node| node.name == wanted || id(node) == wanted);
    node.is_some_and(|node| matches!(node.state, NodeState::Alive | NodeState::Suspect))
}

/// The node with the name `wanted`, else the one whose id starts with it.
fn find(nodes: Vec<Node>, wanted: &str) -> Result<Node, Error> {
    if let Some(node) = nodes.iter().find(|node| node.name == wanted) {
        return Ok(node.clone());
    }
    let mut found = nodes.into_iter().filter(|node| !wanted.is_empty() && id(node).starts_with(wanted));
    match (found.next(), found.next()) {
        (Some(node), None) => Ok(node),
        (Some(_), Some(_)) => {
            Err(crate::error::invalid(format!("`{wanted}` is the prefix of several node ids; use a longer one")))
        }
        (None, _) => {
            let error = Error::new(ErrorKind::NotFound, format!("no node `{wanted}`"));
            Err(error.with_next_step("Run `fleetctl node list`; add `--site SITE` for another site."))
        }
    }
}

fn id(node: &Node) -> String {
    node.node_id.clone().unwrap_or_default()
}

/// A table of nodes, also for `top`.
pub(crate) fn table(nodes: &[Node]) -> String {
    let rows = problems_first(nodes).into_iter().map(|node| {
        vec![
            node.name.clone(),
            node.site.clone(),
            node.state.to_string(),
            node.role().to_owned(),
            format!("{}/{}", node.busy_text(), node.slots),
            node.tags.join(","),
            node.version.clone(),
        ]
    });
    render::columns(&COLUMNS, rows)
}

fn details(node: &Node) -> String {
    render::list(&[
        ("node", node.name.clone()),
        ("id", id(node)),
        ("site", node.site.clone()),
        ("state", node.state.to_string()),
        ("leader", node.leader.to_string()),
        ("voter", node.voter.to_string()),
        ("copy", (!node.without_copy).to_string()),
        ("slots", format!("{} of {} busy", node.busy_text(), node.slots)),
        ("tags", node.tags.join(", ")),
        ("platform", node.platform.clone()),
        ("version", node.version.clone()),
        ("address", node.address.clone().unwrap_or_default()),
        ("http", node.http_address.clone().unwrap_or_default()),
    ])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(name: &str, first_byte: u8) -> Node {
        let node_id = Some(format!("{first_byte:02x}000000-0000-0000-0000-000000000000"));
        Node { name: name.to_owned(), node_id, ..Node::default() }
    }

    #[test]
    fn nodes_are_found_by_name_or_unique_prefix() {
        let nodes = || vec![node("a", 0x11), node("b", 0x12), node("11", 0x33)];
        assert_eq!(find(nodes(), "b").unwrap().name, "b");
        assert_eq!(find(nodes(), "12").unwrap().name, "b");
        assert_eq!(find(nodes(), "11").unwrap().name, "11", "a name takes precedence over an id");
        assert_eq!(find(nodes(), "1").unwrap_err().kind, ErrorKind::InvalidInput);
        assert_eq!(find(nodes(), "zz").unwrap_err().kind, ErrorKind::NotFound);
    }

    #[test]
    fn only_working_nodes_need_a_confirmation() {
        let state = |state: &str| Node { state: state.into(), ..node("a", 0x11) };
        for (word, works) in [("alive", true), ("suspect", true), ("draining", false), ("down", false), ("left", false)]
        {
            let nodes = [node("b", 0x12), state(word)];
            assert_eq!((is_working(&nodes, "a"), is_working(&nodes, &id(&nodes[1]))), (works, works), "{word}");
        }
        assert!(!is_working(&[state("alive")], "c"), "the fleet reports an unknown node");
    }
}
