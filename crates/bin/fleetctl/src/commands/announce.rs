//! `announce` and `notify`: texts for people.

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use fleet_operations::views::{Announcement, NotifiedReceivers};
use fleet_protocol::client::Repeat;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::alerts_client::AlertsClient;
use uuid::Uuid;

use crate::error::Failure;
use crate::input::parse_moment;
use crate::render;
use crate::session::Session;

const EXAMPLES: &str = "Examples:
  fleetctl announce 'Maintenance today from 18:00 to 19:00' --until 8h
  fleetctl announce --clear";

/// Flags of `announce`.
#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Flags {
    /// The text; it replaces an earlier one [default: show the current one]
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    text: Option<String>,
    /// When the banner disappears [default: 1d]
    #[arg(long, value_parser = parse_moment, value_name = "TIME|DURATION", requires = "text")]
    until: Option<u64>,
    /// Remove the announcement
    #[arg(long, conflicts_with = "text")]
    clear: bool,
    /// Site of the announcement [default: the site of the endpoint]
    #[arg(long)]
    site: Option<String>,
}

/// Flags of `notify`.
#[derive(Args, Debug)]
pub(crate) struct NotifyFlags {
    /// The message; its first line is the title
    text: String,
    /// info, warning or critical
    #[arg(long, default_value = "info")]
    severity: String,
    /// Site of the receivers [default: the site of the endpoint]
    #[arg(long)]
    site: Option<String>,
}

pub(crate) async fn run(session: &Session, flags: Flags) -> Result<(), Failure> {
    let client = session.client_at(flags.site.as_deref())?;
    let current = if flags.text.is_none() && !flags.clear {
        session.call(client.ask(Repeat::Safe, AlertsClient::get_announcement, v1::GetAnnouncementRequest {})).await?
    } else {
        let (text, until_ms) = (flags.text.unwrap_or_default(), flags.until.unwrap_or_default());
        let request = v1::AnnounceRequest { request_id: Uuid::new_v4().to_string(), text, until_ms, by: String::new() };
        session.call(client.ask(Repeat::Safe, AlertsClient::announce, request)).await?
    };
    let table = || match current.clone() {
        v1::Announcement { text, .. } if text.is_empty() => "There is no announcement.".to_owned(),
        v1::Announcement { text, until_ms, by } => {
            render::list(&[("text", text), ("until", format!("{} UTC", render::minute(until_ms))), ("by", by)])
        }
    };
    Ok(render::data(session.format, &Announcement::from(&current), table)?)
}

pub(crate) async fn notify(
    session: &Session,
    NotifyFlags { text, severity, site }: NotifyFlags,
) -> Result<(), Failure> {
    let client = session.client_at(site.as_deref())?;
    let request = v1::NotifyRequest { request_id: Uuid::new_v4().to_string(), text, severity };
    let response = session.call(client.ask(Repeat::Safe, AlertsClient::notify, request)).await?;
    let table = || match response.receivers.join(", ") {
        names if names.is_empty() => {
            "No receiver takes this message.\nSee `alerts.receivers` in fleetd.yaml.".to_owned()
        }
        names => format!("The message goes to {}.", render::one_line(&names)),
    };
    Ok(render::data(session.format, &NotifiedReceivers::from(&response), table)?)
}
