//! `breaker`: circuit breakers for services, and for the hosts that workflows call.

use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};
use fleet_operations::Nothing;
use fleet_operations::services::breakers::{self, Automatic, Target};
use fleet_operations::services::views::Breaker;

use crate::error::Failure;
use crate::input::{milliseconds, parse_duration};
use crate::render;
use crate::session::Session;

const EXAMPLES: &str = "\
An open breaker refuses requests at once, with status 503.

Examples:
  fleetctl breaker open web
  fleetctl breaker set --host api.example.com --failures 5 --open-for 30s
  fleetctl breaker close --all";

/// Flags of `breaker`.
#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Flags {
    #[command(subcommand)]
    command: Command,
    /// Site of the breakers [default: the site of the endpoint]
    #[arg(long, global = true)]
    site: Option<String>,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List the breakers
    #[command(alias = "status")]
    List,
    /// Let a breaker open by itself after failures in a row
    Set {
        #[command(flatten)]
        target: TargetFlags,
        /// Failures in a row that open it [default: 5]
        #[arg(long)]
        failures: Option<u32>,
        /// Time until one request may try again [default: 30s]
        #[arg(long, value_parser = parse_duration, value_name = "DURATION")]
        open_for: Option<Duration>,
    },
    /// Refuse all requests until the breaker is closed
    Open(TargetFlags),
    /// Let requests pass again
    Close(TargetFlags),
    /// Delete a breaker
    Delete(TargetFlags),
}

#[derive(Args, Debug)]
#[group(required = true, multiple = false)]
struct TargetFlags {
    /// Name of a service
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    service: Option<String>,
    /// The breaker for all services
    #[arg(long)]
    all: bool,
    /// A host that workflows call with HTTP
    #[arg(long, value_name = "HOST[:PORT]")]
    host: Option<String>,
}

impl From<TargetFlags> for Target {
    fn from(TargetFlags { service, all, host }: TargetFlags) -> Self {
        Self { service: if all { Some("*".to_owned()) } else { service }, host }
    }
}

pub(crate) async fn run(session: &Session, Flags { command, site }: Flags) -> Result<(), Failure> {
    let site = site.as_deref();
    let breaker = match command {
        Command::List => {
            let found = session.run(breakers::LIST, site, Nothing {}).await?;
            return Ok(render::data(session.format, &found, || table(&found.breakers))?);
        }
        Command::Set { target, failures, open_for } => {
            let automatic = Automatic { target: target.into(), failures, open_ms: open_for.map(milliseconds) };
            session.run(breakers::SET, site, automatic).await?
        }
        Command::Open(target) => session.run(breakers::OPEN, site, target.into()).await?,
        Command::Close(target) => session.run(breakers::CLOSE, site, target.into()).await?,
        Command::Delete(target) => session.run(breakers::DELETE, site, target.into()).await?,
    };
    Ok(render::data(session.format, &breaker, || table(std::slice::from_ref(&breaker)))?)
}

fn table(breakers: &[Breaker]) -> String {
    let row = |breaker: &Breaker| {
        let rule = |failures| format!("after {failures} failures, for {}", render::duration(breaker.open_ms));
        let rule = breaker.failures.map_or_else(|| "by hand".to_owned(), rule);
        vec![
            breaker.target.clone(),
            breaker.kind.clone(),
            breaker.state.to_string(),
            rule,
            breaker.tripped_on.join(", "),
        ]
    };
    render::table(&["TARGET", "KIND", "STATE", "OPENS", "TRIPPED ON"], breakers.iter().map(row))
}
