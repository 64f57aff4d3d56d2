//! `incident`: opens incidents and records their steps.

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};
use fleet_operations::alerts::incidents;
use fleet_operations::alerts::incidents::views::Incident;
use fleet_operations::input::Text;

use crate::error::Failure;
use crate::render::{self, minute};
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
    List(incidents::Listing),
    /// Show an incident with its timeline
    #[command(alias = "get")]
    Show {
        /// Id of the incident, such as INC-7 or 7
        #[arg(value_parser = NonEmptyStringValueParser::new())]
        incident: String,
    },
    /// Take an incident, which stops its escalation
    Ack(incidents::Change),
    /// Add a note, or change the owner or severity
    Note(incidents::Change),
    /// Record that the impact is contained
    Mitigate(incidents::Change),
    /// Record that the cause is removed
    Resolve(incidents::Change),
    /// Record the lessons of a resolved incident
    Review(incidents::Change),
}

pub(crate) async fn run(session: &Session, flags: Flags) -> Result<(), Failure> {
    let site = flags.site.as_deref();
    let (operation, change) = match flags.command {
        Command::Open { title, severity, owner, description } => {
            let new = incidents::New { title, severity: Some(severity), owner, description };
            return show(session, &session.run(incidents::OPEN, site, new).await?);
        }
        Command::List(listing) => {
            let found = session.run(incidents::LIST, site, listing).await?;
            return Ok(render::data(session.format, &found, || table(&found.incidents))?);
        }
        Command::Show { incident } => {
            let which = incidents::Which { incident: Text(incident) };
            return show(session, &session.run(incidents::SHOW, site, which).await?);
        }
        Command::Ack(change) => (incidents::ACK, change),
        Command::Note(change) => (incidents::NOTE, change),
        Command::Mitigate(change) => (incidents::MITIGATE, change),
        Command::Resolve(change) => (incidents::RESOLVE, change),
        Command::Review(change) => (incidents::REVIEW, change),
    };
    show(session, &session.run(operation, site, change).await?)
}

fn table(incidents: &[Incident]) -> String {
    let rows = incidents.iter().cloned().map(|one| {
        let (opened, due) = (minute(one.opened_at.as_deref()), minute(one.respond_by.as_deref()));
        vec![
            one.incident_id,
            one.severity.to_string(),
            one.state.to_string(),
            one.owner.unwrap_or_default(),
            opened,
            due,
            one.title,
        ]
    });
    if incidents.is_empty() { "No incidents.".to_owned() } else { render::columns(&COLUMNS, rows) }
}

fn show(session: &Session, incident: &Incident) -> Result<(), Failure> {
    let due = incident.respond_by.as_deref().map(|time| format!("{} UTC", minute(Some(time))));
    let mut facts = vec![
        ("incident", format!("{}: {}", incident.incident_id, incident.title)),
        ("severity", format!("{} ({})", incident.severity, incident.severity_name)),
        ("state", incident.state.to_string()),
        ("owner", incident.owner.clone().unwrap_or_default()),
        ("respond by", due.unwrap_or_default()),
        ("next step", incident.next_step.clone().unwrap_or_default()),
    ];
    facts.retain(|(_, value)| !value.is_empty());
    let entries = incident.timeline.iter().cloned();
    let entries = entries.map(|one| vec![minute(one.at.as_deref()), one.kind, one.by, one.text.unwrap_or_default()]);
    let text = || format!("{}\n\n{}", render::list(&facts), render::wrapped(&["UTC", "ENTRY", "BY", "TEXT"], entries));
    Ok(render::data(session.format, incident, text)?)
}
