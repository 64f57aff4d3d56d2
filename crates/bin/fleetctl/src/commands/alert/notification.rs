//! `alert notification`: who is notified when the jobs of a workflow, queue or schedule fail.

use clap::{Args, Subcommand};
use fleet_operations::alerts::notifications::{self, Listing, Rule};
use fleet_operations::alerts::views::FailureRule;

use crate::error::Failure;
use crate::render;
use crate::session::Session;

pub(super) const EXAMPLES: &str = "\
Examples:
  fleetctl alert notification add workflow finance/book-invoice --receiver team
  fleetctl alert notification add queue invoices --receiver team

`fleetctl alert receiver create` adds a receiver. A notification covers the jobs that its site runs or sends to other sites.";

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Notify a receiver about each job that fails from now on and is not retried
    Add(RuleFlags),
    /// List who is notified about which failures
    List,
    /// Stop notifying a receiver
    Remove(RuleFlags),
}

#[derive(Args, Debug)]
pub(super) struct RuleFlags {
    /// The kind of object whose jobs count
    #[arg(value_parser = ["workflow", "queue", "schedule"])]
    kind: String,
    /// Name of the queue or schedule, or NAMESPACE/NAME of a deployed workflow
    name: String,
    /// Name of the receiver, as `alert list` shows it
    #[arg(long, value_name = "NAME")]
    receiver: String,
}

pub(super) async fn run(session: &Session, site: Option<&str>, command: Command) -> Result<(), Failure> {
    let (operation, RuleFlags { kind, name, receiver }, verb) = match command {
        Command::List => return list(session, site).await,
        Command::Add(flags) => (notifications::ADD, flags, "is notified"),
        Command::Remove(flags) => (notifications::REMOVE, flags, "is no longer notified"),
    };
    let rule = session.run(operation, site, Rule { kind, name, receiver }).await?;
    let FailureRule { kind, name, receiver, .. } = &rule;
    let place = site.map_or_else(|| "this site".to_owned(), |site| format!("site {site}"));
    let sentence = format!("The receiver {receiver} {verb} when a job of {kind} {name} from {place} fails.");
    Ok(render::data(session.format, &rule, || render::one_line(&sentence))?)
}

async fn list(session: &Session, site: Option<&str>) -> Result<(), Failure> {
    let found = session.run(notifications::LIST, site, Listing::default()).await?;
    let rows = found.notifications.iter().cloned().map(|rule| {
        let notified = render::minute(rule.notified_at.as_deref());
        vec![rule.kind, rule.name, rule.receiver, notified, rule.problem.unwrap_or_default()]
    });
    render::data(session.format, &found, || {
        render::table(&["KIND", "NAME", "RECEIVER", "NOTIFIED UTC", "PROBLEM"], rows)
    })?;
    if found.notifications.is_empty() {
        render::say("Nobody is notified about failed jobs. Use `fleetctl alert notification add`.");
    } else if !found.links {
        render::say("The messages have no links. Set `alerts.link` in fleetd.yaml, and run `fleetctl config reload`.");
    }
    Ok(())
}
