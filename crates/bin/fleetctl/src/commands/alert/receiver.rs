//! `alert receiver`: the receivers that the site stores. Credentials are never arguments, because other users could see them.

use clap::{Args, Subcommand};
use fleet_core::Error;
use fleet_operations::alerts::receivers::{self, Change, New, Settings, Which};

use crate::commands::confirm;
use crate::commands::secret::value::read_optional;
use crate::error::Failure;
use crate::render;
use crate::session::Session;

pub(super) const EXAMPLES: &str = "\
Examples:
  fleetctl alert receiver create team --type slack --url-file -        Ask for the address
  fleetctl alert receiver create on-call --type pagerduty --routing-key-file key.txt
  fleetctl alert receiver create finance --type email --url smtp://mail.example.com:587 \\
      --from fleet@example.com --to finance@example.com --user fleet --password-file -
  fleetctl alert receiver set team --severity warning

`fleetctl alert list` shows the receivers, and `fleetctl alert test` tries them.";

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Add a receiver; its address and credentials are stored encrypted and never shown
    Create {
        /// Name of the receiver
        name: String,
        /// Its service
        #[arg(long = "type", value_name = "TYPE", value_parser = ["webhook", "slack", "email", "pagerduty"])]
        type_name: String,
        #[command(flatten)]
        flags: SettingFlags,
    },
    /// Change a receiver; other settings stay as they are
    Set {
        /// Name of the receiver
        name: String,
        #[command(flatten)]
        flags: SettingFlags,
        /// Remove an optional setting, such as `token`; can be repeated
        #[arg(long, value_delimiter = ',', value_name = "SETTING")]
        clear: Vec<String>,
    },
    /// Delete a receiver and its waiting notifications
    Delete {
        #[command(flatten)]
        which: Which,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
}

#[derive(Args, Debug)]
pub(super) struct SettingFlags {
    /// Address of the webhook, or smtp://HOST:PORT or smtps://HOST:PORT of the mail server
    #[arg(long)]
    url: Option<String>,
    /// File with that address, if it is confidential; - is a prompt or standard input
    #[arg(long, value_name = "FILE", conflicts_with = "url")]
    url_file: Option<String>,
    /// Webhook: file with a token for `Authorization: Bearer`, or -
    #[arg(long, value_name = "FILE")]
    token_file: Option<String>,
    /// Slack: another channel than that of a legacy webhook
    #[arg(long)]
    channel: Option<String>,
    /// PagerDuty: file with the integration key, or -
    #[arg(long, value_name = "FILE")]
    routing_key_file: Option<String>,
    /// Email: the sender
    #[arg(long, value_name = "ADDRESS")]
    from: Option<String>,
    /// Email: a recipient; can be repeated, and replaces those that `alert list` shows
    #[arg(long, value_name = "ADDRESS")]
    to: Option<Vec<String>>,
    /// Email: the user at the mail server
    #[arg(long)]
    user: Option<String>,
    /// Email: file with the password of that user, or -
    #[arg(long, value_name = "FILE")]
    password_file: Option<String>,
    /// Email: whether smtp:// requires STARTTLS [default: true]
    #[arg(long, value_name = "BOOL")]
    tls: Option<bool>,
    /// Lowest severity that it gets: info, warning or critical [default: info; for PagerDuty critical]
    #[arg(long)]
    severity: Option<String>,
    /// Which of alert, incident, approval, announcement and message it gets [default: all; for PagerDuty the first two]
    #[arg(long, value_delimiter = ',', value_name = "KIND")]
    kinds: Option<Vec<String>>,
    /// Only incidents that were escalated this often
    #[arg(long, value_name = "COUNT")]
    escalation: Option<u32>,
}

impl SettingFlags {
    fn read(self) -> Result<Settings, Error> {
        Ok(Settings {
            url: read_optional(self.url_file.as_deref(), "Address")?.or(self.url),
            token: read_optional(self.token_file.as_deref(), "Token")?,
            channel: self.channel,
            routing_key: read_optional(self.routing_key_file.as_deref(), "Integration key")?,
            from: self.from,
            to: self.to,
            user: self.user,
            password: read_optional(self.password_file.as_deref(), "Password")?,
            tls: self.tls,
            severity: self.severity,
            kinds: self.kinds,
            escalation: self.escalation,
        })
    }
}

pub(super) async fn run(session: &Session, site: Option<&str>, command: Command) -> Result<(), Failure> {
    let stored = match command {
        Command::Create { name, type_name, flags } => {
            session.run(receivers::CREATE, site, New { name, type_name, settings: flags.read()? }).await?
        }
        Command::Set { name, flags, clear } => {
            session.run(receivers::SET, site, Change { name, settings: flags.read()?, clear }).await?
        }
        Command::Delete { which, yes } => {
            let name = render::one_line(&which.name);
            confirm(yes, &format!("Delete the receiver {name} and its waiting notifications?"))?;
            let deleted = session.run(receivers::DELETE, site, which).await?;
            return Ok(render::data(session.format, &deleted, || format!("Deleted the receiver {}.", deleted.name))?);
        }
    };
    let to = stored.to.as_ref().map(|to| format!(" It sends to {}.", to.join(", "))).unwrap_or_default();
    render::data(session.format, &stored, || render::one_line(&format!("Stored the receiver {}.{to}", stored.name)))?;
    render::say(&format!("Try it with `fleetctl alert test {}`.", stored.name));
    Ok(())
}
