//! `incident`: opens incidents and records their steps.

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};
use fleet_operations::views::{Incident, Incidents};
use fleet_protocol::client::Repeat;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::alerts_client::AlertsClient;
use uuid::Uuid;

use crate::error::Failure;
use crate::render;
use crate::session::Session;
use crate::table::Column;

const AFTER_HELP: &str = "Severities, and the time in which somebody must acknowledge the incident:
  SEV1  critical  P1  15 min  a complete outage, or lost data
  SEV2  high      P2  1 h     a major feature fails
  SEV3  medium    P3  4 h     a minor feature fails
  SEV4  low       P4  24 h    little impact

To find the cause, start with `fleetctl doctor`, then read the logs. Send `fleetctl support-bundle` to the developers.

Examples:
  fleetctl incident open 'Invoices are not sent' --severity high
  fleetctl incident ack INC-7
  fleetctl incident resolve INC-7 'Renewed the certificate of the mail server'";

const COLUMNS: [Column; 7] = [
    Column::whole("INCIDENT"),
    Column::whole("SEVERITY"),
    Column::whole("STATE"),
    Column::name("OWNER").hidden(1),
    Column::whole("OPENED UTC").hidden(3),
    Column::whole("RESPOND BY").hidden(2),
    Column::text("TITLE"),
];

/// Flags of `incident`.
#[derive(Args, Debug)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct Flags {
    #[command(subcommand)]
    command: Command,
    /// Site of the incidents [default: the site of the endpoint]
    #[arg(long, global = true)]
    site: Option<String>,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Open an incident and notify the receivers
    Open {
        /// What is wrong, in one line
        title: String,
        /// SEV1 to SEV4, P1 to P4, or critical, high, medium, low
        #[arg(long, default_value = "SEV3")]
        severity: String,
        /// The responsible person or team
        #[arg(long)]
        owner: Option<String>,
        /// More text
        #[arg(long, alias = "desc")]
        description: Option<String>,
    },
    /// List unresolved incidents, the newest first
    List {
        /// Also list resolved ones
        #[arg(long)]
        all: bool,
    },
    /// Show an incident with its timeline
    #[command(alias = "get")]
    Show {
        /// Id of the incident, such as INC-7 or 7
        #[arg(value_parser = NonEmptyStringValueParser::new())]
        incident: String,
    },
    /// Take an incident, which stops its escalation
    Ack(Step),
    /// Add a note, or change the owner or severity
    Note(Step),
    /// Record that the impact is contained
    Mitigate(Step),
    /// Record that the cause is removed
    Resolve(Step),
    /// Record the lessons of a resolved incident
    Review(Step),
}

#[derive(Args, Debug)]
struct Step {
    /// Id of the incident, such as INC-7 or 7
    incident: String,
    /// The text for the timeline
    text: Option<String>,
    /// A new owner
    #[arg(long)]
    owner: Option<String>,
    /// A new severity
    #[arg(long)]
    severity: Option<String>,
}

pub(crate) async fn run(session: &Session, flags: Flags) -> Result<(), Failure> {
    let client = session.client_at(flags.site.as_deref())?;
    let (request_id, by) = (Uuid::new_v4().to_string(), String::new());
    let (step, Step { incident, text, owner, severity }) = match flags.command {
        Command::Open { title, severity, owner, description } => {
            let (owner, description) = (owner.unwrap_or_default(), description.unwrap_or_default());
            let request = v1::OpenIncidentRequest { title, severity, owner, description, request_id, by };
            return show(session, &session.call(client.ask(Repeat::Safe, AlertsClient::open_incident, request)).await?);
        }
        Command::List { all } => {
            let request = v1::ListIncidentsRequest { incident: String::new(), all };
            let response = session.call(client.ask(Repeat::Safe, AlertsClient::list_incidents, request)).await?;
            return Ok(render::data(session.format, &Incidents::from(&response), || table(&response.incidents))?);
        }
        Command::Show { incident } => {
            let request = v1::ListIncidentsRequest { incident, all: true };
            let response = session.call(client.ask(Repeat::Safe, AlertsClient::list_incidents, request)).await?;
            return response.incidents.iter().try_for_each(|incident| show(session, incident));
        }
        Command::Ack(step) => ("ack", step),
        Command::Note(step) => ("note", step),
        Command::Mitigate(step) => ("mitigate", step),
        Command::Resolve(step) => ("resolve", step),
        Command::Review(step) => ("review", step),
    };
    let [text, owner, severity] = [text, owner, severity].map(Option::unwrap_or_default);
    let request = v1::ChangeIncidentRequest { incident, step: step.to_owned(), text, owner, severity, request_id, by };
    show(session, &session.call(client.ask(Repeat::Safe, AlertsClient::change_incident, request)).await?)
}

fn table(incidents: &[v1::Incident]) -> String {
    let rows = incidents.iter().cloned().map(|one| {
        let (opened, due) = (render::minute(one.opened_ms), render::minute(one.respond_by_ms));
        vec![one.incident_id, one.severity, one.state, one.owner, opened, due, one.title]
    });
    if incidents.is_empty() { "No incidents.".to_owned() } else { render::columns(&COLUMNS, rows) }
}

fn show(session: &Session, incident: &v1::Incident) -> Result<(), Failure> {
    let due = (incident.respond_by_ms > 0).then(|| format!("{} UTC", render::minute(incident.respond_by_ms)));
    let mut facts = vec![
        ("incident", format!("{}: {}", incident.incident_id, incident.title)),
        ("severity", format!("{} ({})", incident.severity, incident.severity_name)),
        ("state", incident.state.clone()),
        ("owner", incident.owner.clone()),
        ("respond by", due.unwrap_or_default()),
        ("next step", incident.next_step.clone()),
    ];
    facts.retain(|(_, value)| !value.is_empty());
    let entries =
        incident.timeline.iter().cloned().map(|one| vec![render::minute(one.at_ms), one.kind, one.by, one.text]);
    let text = || format!("{}\n\n{}", render::list(&facts), render::wrapped(&["UTC", "ENTRY", "BY", "TEXT"], entries));
    Ok(render::data(session.format, &Incident::from(incident), text)?)
}
