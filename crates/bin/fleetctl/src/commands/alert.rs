//! `alert`: alerts, their rules, silences and receivers.

use std::time::Duration;

use clap::{Args, Subcommand};
use fleet_core::ErrorKind;
use fleet_operations::views::{AlertRules, Alerts, Silence, TestedReceivers};
use fleet_protocol::client::Repeat;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::alerts_client::AlertsClient;
use uuid::Uuid;

use crate::error::Failure;
use crate::input::{milliseconds, parse_duration, parse_moment};
use crate::render;
use crate::session::Session;
use crate::table::Column;

/// Digits in the id of a silence.
const SILENCE_ID_DIGITS: usize = 12;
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
    Unsilence {
        /// Id of the silence, as `alert list` shows it
        silence: String,
    },
    /// Send a test to the receivers; exit code 1 if one does not accept it
    Test {
        /// Name of one receiver [default: all]
        receiver: Option<String>,
    },
}

pub(crate) async fn run(session: &Session, flags: Flags) -> Result<(), Failure> {
    let client = session.client_at(flags.site.as_deref())?;
    match flags.command {
        Command::List => {
            let request = v1::ListAlertsRequest::default();
            let response = session.call(client.ask(Repeat::Safe, AlertsClient::list_alerts, request)).await?;
            render::data(session.format, &Alerts::from(&response), || overview(&response))?;
            if !response.is_current {
                render::say("No leader has responded. This is the last state that the called node knows.");
            }
        }
        Command::Rules => {
            let request = v1::ListAlertRulesRequest {};
            let response = session.call(client.ask(Repeat::Safe, AlertsClient::list_alert_rules, request)).await?;
            let rows = response
                .rules
                .iter()
                .cloned()
                .map(|rule| vec![rule.name, rule.expr, render::duration(rule.for_ms), rule.severity, rule.source]);
            render::data(session.format, &AlertRules::from(&response), || render::columns(&RULE_COLUMNS, rows))?;
        }
        Command::Silence { matchers, duration, until, comment } => {
            let request = v1::SilenceAlertsRequest {
                silence_id: fleet_core::text::cut(&Uuid::new_v4().simple().to_string(), SILENCE_ID_DIGITS).to_owned(),
                matchers,
                until_ms: until.unwrap_or_default(),
                duration_ms: duration.map_or(0, |duration| milliseconds(duration).max(1)),
                comment: comment.unwrap_or_default(),
                by: String::new(),
            };
            let silence = session.call(client.ask(Repeat::Safe, AlertsClient::silence_alerts, request)).await?;
            render::data(session.format, &Silence::from(&silence), || silences(std::slice::from_ref(&silence)))?;
            let request = v1::ListAlertRulesRequest {};
            // The silence exists, so the command succeeds even if this call fails.
            if let Ok(known) = session.call(client.ask(Repeat::Safe, AlertsClient::list_alert_rules, request)).await {
                warn_of_unknown_names(&silence.matchers, &known.rules);
            }
        }
        Command::Unsilence { silence } => {
            let request = v1::UnsilenceAlertsRequest { silence_id: silence };
            let silence = session.call(client.ask(Repeat::Safe, AlertsClient::unsilence_alerts, request)).await?;
            render::data(session.format, &Silence::from(&silence), || "The silence has ended.".to_owned())?;
        }
        Command::Test { receiver } => {
            let request = v1::TestAlertReceiversRequest { receiver: receiver.unwrap_or_default() };
            let call = client.ask(Repeat::OnlyIfRefused, AlertsClient::test_alert_receivers, request);
            let response = session.call(call).await?;
            let rows = response.receivers.iter().cloned().map(|one| {
                vec![one.name, one.r#type, if one.error.is_empty() { "accepted".to_owned() } else { one.error }]
            });
            let table = || render::table(&["RECEIVER", "TYPE", "RESULT"], rows);
            render::data(session.format, &TestedReceivers::from(&response), table)?;
            if response.receivers.iter().any(|receiver| !receiver.error.is_empty()) {
                render::say("Check `alerts.receivers` in the node's fleetd.yaml.");
                return Err(Failure::Printed(ErrorKind::Internal));
            }
        }
    }
    Ok(())
}

/// A misspelled name would silence nothing. It is no error, because its rule may be added later.
fn warn_of_unknown_names(matchers: &[String], rules: &[v1::AlertRule]) {
    let is_known = |name: &str| name == NO_LEADER || rules.iter().any(|rule| rule.name == name);
    for name in matchers.iter().filter(|matcher| !matcher.contains(['=', '!']) && !is_known(matcher)) {
        render::say(&format!("warning: no rule is named `{name}`. `fleetctl alert rules` lists the names."));
    }
}

fn overview(response: &v1::ListAlertsResponse) -> String {
    let alerts = response.alerts.iter().cloned().map(|alert| {
        let node = alert.labels.get("node").cloned().unwrap_or_default();
        vec![alert.name, alert.state, alert.severity, node, render::minute(alert.since_ms), alert.summary]
    });
    let receivers = response.receivers.iter().cloned();
    let receivers = receivers.map(|one| vec![one.name, one.r#type, one.waiting.to_string(), one.error]);
    let parts = [
        Some(if response.alerts.is_empty() {
            "No alerts.".to_owned()
        } else {
            render::columns(&ALERT_COLUMNS, alerts)
        }),
        (!response.silences.is_empty()).then(|| silences(&response.silences)),
        (!response.receivers.is_empty()).then(|| render::table(&["RECEIVER", "TYPE", "WAITING", "ERROR"], receivers)),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join("\n\n")
}

fn silences(silences: &[v1::AlertSilence]) -> String {
    let rows = silences.iter().cloned().map(|silence| {
        let until = render::minute(silence.until_ms);
        vec![silence.silence_id, silence.matchers.join(" "), until, silence.by, silence.comment]
    });
    render::columns(&SILENCE_COLUMNS, rows)
}
