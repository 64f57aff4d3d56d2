//! `announce` and `notify`: texts for people.

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use fleet_core::Timestamp;
use fleet_operations::input::Moment;
use fleet_operations::{Nothing, alerts};

use crate::error::Failure;
use crate::input::parse_moment;
use crate::render::{self, minute};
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
    let (site, until) = (flags.site.as_deref(), flags.until.map(Timestamp).map(Moment));
    let current = match flags.text {
        Some(text) => session.run(alerts::ANNOUNCE, site, alerts::NewAnnouncement { text, until }).await?,
        None if flags.clear => session.run(alerts::ANNOUNCEMENT_CLEAR, site, Nothing {}).await?,
        None => session.run(alerts::ANNOUNCEMENT_GET, site, Nothing {}).await?,
    };
    Ok(render::data(session.format, &current, || {
        let Some(text) = current.text.clone() else { return "There is no announcement.".to_owned() };
        let until = format!("{} UTC", minute(current.until.as_deref()));
        render::list(&[("text", text), ("until", until), ("by", current.by.clone().unwrap_or_default())])
    })?)
}

pub(crate) async fn notify(session: &Session, flags: NotifyFlags) -> Result<(), Failure> {
    let message = alerts::Message { text: flags.text, severity: Some(flags.severity) };
    let notified = session.run(alerts::NOTIFY, flags.site.as_deref(), message).await?;
    let table = || match notified.receivers.join(", ") {
        names if names.is_empty() => {
            "No receiver takes this message.\n`fleetctl alert receiver create` adds one.".to_owned()
        }
        names => format!("The message goes to {}.", render::one_line(&names)),
    };
    Ok(render::data(session.format, &notified, table)?)
}
