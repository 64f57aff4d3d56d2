//! `alert`: alerts, their rules, silences and receivers.

mod notification;
mod receiver;

use std::time::Duration;

use clap::{Args, Subcommand};
use fleet_core::{ErrorKind, Timestamp};
use fleet_operations::alerts::views::{AlertRule, Alerts, Silence};
use fleet_operations::input::Moment;
use fleet_operations::{Nothing, alerts};

use crate::error::Failure;
use crate::input::{milliseconds, parse_duration, parse_moment};
use crate::render::{self, minute};
use crate::session::Session;
use crate::table::Column;

/// The only alert without a rule.
const NO_LEADER: &str = "NoLeader";

const SILENCE_EXAMPLES: &str = "Examples:
  fleetctl alert silence DiskSpaceLow --for 2h --comment 'A new disk is ordered'
  fleetctl alert silence node=plant-3 --until 2026-12-27T06:00:00+01:00
  fleetctl alert silence 'alertname=~High.*' severity!=critical";

const ALERT_COLUMNS: [Column; 6] = [
    Column::whole("ALERT"),
    Column::whole("STATE"),
    Column::whole("SEVERITY").hidden(1),
    Column::name("NODE").hidden(3),
    Column::whole("SINCE UTC").hidden(2),
    Column::text("SUMMARY"),
];
const SILENCE_COLUMNS: [Column; 5] = [
    Column::whole("SILENCE"),
    Column::text("MATCHERS"),
    Column::whole("UNTIL UTC"),
    Column::name("BY").hidden(2),
    Column::text("COMMENT").hidden(1),
];
const RULE_COLUMNS: [Column; 5] = [
    Column::whole("RULE"),
    Column::text("EXPRESSION"),
    Column::whole("FOR"),
    Column::whole("SEVERITY").hidden(1),
    Column::name("SOURCE").hidden(2),
];

/// Flags of `alert`.
#[derive(Args, Debug)]
pub(crate) struct Flags {
    #[command(subcommand)]
    command: Command,
    /// Site of the alerts [default: the site of the endpoint]
    #[arg(long, global = true)]
    site: Option<String>,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List firing and pending alerts, silences and receivers
    List,
    /// List the rules
    Rules,
    /// Keep matching alerts from firing for some time
    #[command(after_help = SILENCE_EXAMPLES)]
    Silence {
        /// The name of an alert, or LABEL=VALUE; also !=, =~ and !~. All must match
        #[arg(required = true, value_name = "MATCHER")]
        matchers: Vec<String>,
        /// Length of the silence [default: 1h]
        #[arg(long = "for", value_parser = parse_duration, value_name = "DURATION")]
        duration: Option<Duration>,
        /// End of the silence
        #[arg(long, value_parser = parse_moment, value_name = "TIME", conflicts_with = "duration")]
        until: Option<u64>,
        /// The reason
        #[arg(long)]
        comment: Option<String>,
    },
    /// End a silence
    Unsilence(alerts::WhichSilence),
    /// Send a test to the receivers; exit code 1 if one does not accept it
    Test(alerts::Test),
    /// Add, change and delete receivers: webhooks, Slack, email and PagerDuty
    #[command(subcommand, after_help = receiver::EXAMPLES)]
    Receiver(Box<receiver::Command>),
    /// Notify a receiver when a job of a workflow, queue or schedule fails
    #[command(subcommand, after_help = notification::EXAMPLES)]
    Notification(notification::Command),
}

pub(crate) async fn run(session: &Session, flags: Flags) -> Result<(), Failure> {
    let site = flags.site.as_deref();
    match flags.command {
        Command::Receiver(command) => Box::pin(receiver::run(session, site, *command)).await?,
        Command::Notification(command) => notification::run(session, site, command).await?,
        Command::List => {
            let found = session.run(alerts::LIST, site, alerts::Listing { local: false }).await?;
            render::data(session.format, &found, || overview(&found))?;
            if !found.current {
                render::say("No leader has responded. This is the last state that the called node knows.");
            }
        }
        Command::Rules => {
            let found = session.run(alerts::RULES, site, Nothing {}).await?;
            let row = |rule: AlertRule| {
                vec![rule.name, rule.expr, render::duration(rule.for_ms), rule.severity.to_string(), rule.source]
            };
            render::data(session.format, &found, || {
                render::columns(&RULE_COLUMNS, found.rules.iter().cloned().map(row))
            })?;
        }
        Command::Silence { matchers, duration, until, comment } => {
            let duration_ms = duration.map(|duration| milliseconds(duration).max(1));
            let new = alerts::NewSilence { matchers, duration_ms, until: until.map(Timestamp).map(Moment), comment };
            let silence = session.run(alerts::SILENCE, site, new).await?;
            render::data(session.format, &silence, || silences(std::slice::from_ref(&silence)))?;
            // The silence exists, so the command succeeds even if this call fails.
            if let Ok(known) = session.run(alerts::RULES, site, Nothing {}).await {
                warn_of_unknown_names(&silence.matchers, &known.rules);
            }
        }
        Command::Unsilence(which) => {
            let silence = session.run(alerts::UNSILENCE, site, which).await?;
            render::data(session.format, &silence, || "The silence has ended.".to_owned())?;
        }
        Command::Test(test) => {
            let tested = session.run(alerts::TEST, site, test).await?;
            let rows = tested.receivers.iter().cloned();
            let rows =
                rows.map(|one| vec![one.name, one.type_name, one.error.unwrap_or_else(|| "accepted".to_owned())]);
            render::data(session.format, &tested, || render::table(&["RECEIVER", "TYPE", "RESULT"], rows))?;
            if tested.receivers.iter().any(|receiver| receiver.error.is_some()) {
                render::say("Correct it with `fleetctl alert receiver set`, or in `alerts.receivers` of fleetd.yaml.");
                return Err(Failure::Printed(ErrorKind::Internal));
            }
        }
    }
    Ok(())
}

/// A misspelled name would silence nothing. It is no error, because its rule may be added later.
fn warn_of_unknown_names(matchers: &[String], rules: &[AlertRule]) {
    let is_known = |name: &str| name == NO_LEADER || rules.iter().any(|rule| rule.name == name);
    for name in matchers.iter().filter(|matcher| !matcher.contains(['=', '!']) && !is_known(matcher)) {
        render::say(&format!("warning: no rule is named `{name}`. `fleetctl alert rules` lists the names."));
    }
}

fn overview(found: &Alerts) -> String {
    let alerts = found.alerts.iter().cloned().map(|alert| {
        let (node, since) = (alert.node.unwrap_or_default(), minute(alert.since.as_deref()));
        vec![alert.name, alert.state.to_string(), alert.severity.to_string(), node, since, alert.summary]
    });
    let receivers = found.receivers.iter().cloned();
    let receivers = receivers.map(|one| {
        let source = if one.stored { "site" } else { "fleetd.yaml" }.to_owned();
        let to = one.to.map(|to| format!(" to {}", to.join(", "))).unwrap_or_default();
        vec![one.name, one.type_name + &to, source, one.waiting.to_string(), one.error.unwrap_or_default()]
    });
    let parts = [
        Some(if found.alerts.is_empty() { "No alerts.".to_owned() } else { render::columns(&ALERT_COLUMNS, alerts) }),
        (!found.silences.is_empty()).then(|| silences(&found.silences)),
        (!found.receivers.is_empty())
            .then(|| render::table(&["RECEIVER", "TYPE", "SOURCE", "WAITING", "ERROR"], receivers)),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join("\n\n")
}

fn silences(silences: &[Silence]) -> String {
    let rows = silences.iter().cloned().map(|silence| {
        let [by, comment] = [silence.by, silence.comment].map(Option::unwrap_or_default);
        vec![silence.silence_id, silence.matchers.join(" "), minute(silence.until.as_deref()), by, comment]
    });
    render::columns(&SILENCE_COLUMNS, rows)
}
