//! `maintenance run`: the eight steps of a node's maintenance.
//!
//! Each step calls the operation that `config/playbooks/maintenance.yaml` calls for it.
//!
//! Invariant: after a failure of a step that follows the drain, the node is drained.

use std::process::Stdio;
use std::time::Duration;

use clap::Args;
use fleet_core::{Clock, Error, ErrorKind, SystemClock};
use fleet_operations::alerts::{self, NewAnnouncement};
use fleet_operations::input::Moment;
use fleet_operations::members::nodes::views::NodeState;
use fleet_operations::members::nodes::{self, Drain};
use fleet_operations::{backup, maintenance};
use serde_json::json;
use tokio::time::Instant;

use crate::commands::node::Target;
use crate::commands::node::restart::restart;
use crate::error::{Failure, internal};
use crate::input::{milliseconds, parse_duration};
use crate::session::Session;
use crate::{progress, render};

pub(super) const EXAMPLES: &str = "\
Examples:
  fleetctl maintenance run --node node-2 --restart
  fleetctl maintenance run --node node-2 --backup --exec 'ssh node-2 sudo apt-get -y upgrade' --monitor 10m";

/// Interval of the checks in the last step.
const MONITOR_EVERY: Duration = Duration::from_secs(2);
/// How long a check may fail in the last step. A change of the leader is no fault of the node.
const MONITOR_TOLERANCE: Duration = Duration::from_secs(5);

/// Time for which pages show that the maintenance is complete.
const END_SHOWN: Duration = Duration::from_secs(60);

/// Flags of `maintenance run`.
#[derive(Args, Debug)]
pub(crate) struct Flags {
    /// Name or id of the node
    #[arg(long)]
    node: String,
    /// Site of the node [default: the site of the endpoint]
    #[arg(long)]
    site: Option<String>,
    /// Back up the site of the endpoint first, to `backup.to` or else as its backup plan says; needs the role admin
    #[arg(long, conflicts_with = "site")]
    backup: bool,
    /// Shell command that does the work; it runs on this machine, with the node's name in MAINTENANCE_NODE
    #[arg(long, value_name = "COMMAND")]
    exec: Option<String>,
    /// Restart the node, after the command
    #[arg(long)]
    restart: bool,
    /// Restart even if the site is then unavailable until the node is back
    #[arg(long, requires = "restart")]
    force: bool,
    /// Has no effect, because the command asks for no confirmation
    #[arg(long, short)]
    yes: bool,
    /// Time for the node's jobs to end, and for the node to pass its checks
    #[arg(long, value_parser = parse_duration, value_name = "DURATION", default_value = "10m")]
    timeout: Duration,
    /// Keep checking the node for this time after it is resumed
    #[arg(long, value_parser = parse_duration, value_name = "DURATION", default_value = "1m")]
    monitor: Duration,
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Announce,
    Drain,
    Wait,
    Backup,
    Execute,
    Verify,
    Resume,
    Monitor,
}

const STEPS: [(Step, &str); 8] = [
    (Step::Announce, "announce"),
    (Step::Drain, "drain"),
    (Step::Wait, "wait"),
    (Step::Backup, "backup"),
    (Step::Execute, "execute"),
    (Step::Verify, "verify"),
    (Step::Resume, "resume"),
    (Step::Monitor, "monitor"),
];

struct Procedure<'a> {
    session: &'a Session,
    flags: &'a Flags,
    /// The node, by name.
    target: Target,
}

pub(super) async fn run(session: &Session, flags: &Flags) -> Result<(), Failure> {
    let mut target = Target { node: flags.node.clone(), site: flags.site.clone() };
    let node = target.run(session, nodes::GET, target.which()).await?;
    target.node = node.name;
    if node.state == NodeState::Isolated {
        let message = format!("cannot maintain node {}: that would end its isolation", target.node);
        let next_step = format!("Run `fleetctl node resume {}` first.", target.node);
        return Err(Error::new(ErrorKind::FailedPrecondition, message).with_next_step(next_step).into());
    }

    let procedure = Procedure { session, flags, target };
    let mut steps = Vec::new();
    for (number, (step, name)) in (1..).zip(STEPS) {
        let (began, is_wanted) = (Instant::now(), procedure.wants(step));
        render::say(&format!("[{number}/{}] {name}{}", STEPS.len(), if is_wanted { "" } else { ": skipped" }));
        crate::interruption::advise(procedure.after_interruption(name))?;
        if is_wanted && let Err(error) = Box::pin(procedure.take(step)).await {
            return Err(procedure.give_up(step, name, error).await.into());
        }
        steps.push(json!({ "step": name, "skipped": !is_wanted, "durationMs": milliseconds(began.elapsed()) }));
    }
    if let Err(error) = procedure.announce("is complete", END_SHOWN).await {
        render::say(&format!("The end was not announced: {error}"));
    }
    let node = &procedure.target.node;
    let text = || format!("The maintenance of node {node} is complete.");
    Ok(render::data(session.format, &json!({ "node": node, "steps": steps }), text)?)
}

impl Procedure<'_> {
    fn wants(&self, step: Step) -> bool {
        match step {
            Step::Backup => self.flags.backup,
            Step::Execute => self.flags.exec.is_some() || self.flags.restart,
            _ => true,
        }
    }

    async fn take(&self, step: Step) -> Result<(), Error> {
        let Self { session, flags, target } = self;
        match step {
            Step::Announce => self.announce("has begun", flags.timeout.saturating_add(flags.monitor)).await,
            Step::Drain => self.drain().await,
            Step::Wait => target.wait(session, flags.timeout).await.map(drop),
            Step::Backup => target.run(session, backup::CREATE, backup::New { to: None, wait: None }).await.map(drop),
            Step::Execute => {
                if let Some(command) = &flags.exec {
                    execute(command, &target.node).await?;
                }
                if flags.restart {
                    restart(session, maintenance::RESTART, target, flags.force, flags.timeout).await?;
                }
                Ok(())
            }
            Step::Verify => target.verify(session, flags.timeout).await.map(drop),
            Step::Resume => target.run(session, nodes::RESUME, target.which()).await.map(drop),
            Step::Monitor => progress::during("monitoring", self.monitor()).await,
        }
    }

    async fn announce(&self, state: &str, shown: Duration) -> Result<(), Error> {
        let text = format!("The maintenance of node {} {state}.", self.target.node);
        let until = Some(Moment(SystemClock.now().saturating_add(shown)));
        self.target.run(self.session, alerts::ANNOUNCE, NewAnnouncement { text, until }).await.map(drop)
    }

    async fn drain(&self) -> Result<(), Error> {
        let drain = Drain { node: self.target.node.clone(), deadline_ms: None };
        self.target.run(self.session, nodes::DRAIN, drain).await.map(drop)
    }

    async fn monitor(&self) -> Result<(), Error> {
        let began = Instant::now();
        loop {
            self.target.verify(self.session, MONITOR_TOLERANCE).await?;
            let Some(left) = self.flags.monitor.checked_sub(began.elapsed()) else { return Ok(()) };
            tokio::time::sleep(left.min(MONITOR_EVERY)).await;
        }
    }

    /// The next step if a signal ends the command at the step `name`.
    fn after_interruption(&self, name: &str) -> String {
        format!(
            "The maintenance stopped at the step `{name}`, so the node may be drained. Repeat this command, or run \
             `fleetctl node resume {}{}`.",
            self.target.node,
            self.site_flag()
        )
    }

    fn site_flag(&self) -> String {
        self.target.site.as_ref().map(|site| format!(" --site {site}")).unwrap_or_default()
    }

    /// Leaves the node drained after `step` has failed with `error`. Returns the error with the state of the node.
    async fn give_up(&self, step: Step, name: &str, error: Error) -> Error {
        let node = &self.target.node;
        let site = self.site_flag();
        let state = match step {
            Step::Announce => "The node is unchanged.".to_owned(),
            Step::Drain | Step::Resume | Step::Monitor if self.drain().await.is_err() => {
                format!("The node may still get jobs: run `fleetctl node drain {node}{site}`.")
            }
            _ => format!("The node is drained. Repeat this command, or run `fleetctl node resume {node}{site}`."),
        };
        let next_step = error.next_step.iter().cloned().chain([state]).collect::<Vec<_>>().join(" ");
        Error::new(error.kind, format!("the maintenance of node {node} stopped at the step `{name}`"))
            .with_next_step(next_step)
            .with_source(error)
    }
}

/// Runs `command` in a shell. Its output goes to standard error, because standard output has the result.
async fn execute(command: &str, node: &str) -> Result<(), Error> {
    let mut shell = tokio::process::Command::new("sh");
    shell.args(["-c", command]).env("MAINTENANCE_NODE", node).stdout(Stdio::from(std::io::stderr()));
    let status = shell.status().await.map_err(|source| internal("start `sh`", source))?;
    if status.success() {
        return Ok(());
    }
    Err(Error::new(ErrorKind::FailedPrecondition, format!("the command failed ({status})")))
}
