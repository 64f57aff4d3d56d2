//! `maintenance`: pauses the fleet, and takes a node through its maintenance.

mod procedure;

use std::time::Duration;

use clap::{ArgGroup, Args, Subcommand};
use fleet_core::{ErrorKind, Timestamp};
use fleet_operations::input::Moment;
use fleet_operations::maintenance::sites::Enable;
use fleet_operations::maintenance::views::Pause;
use fleet_operations::{Nothing, maintenance};

use crate::error::Failure;
use crate::input::{milliseconds, parse_duration, parse_moment};
use crate::render;
use crate::session::Session;

const ENABLE_EXAMPLES: &str = "\
Examples:
  fleetctl maintenance enable --for 2h --reason \"Upgrade of the ERP system\"
  fleetctl maintenance enable --until 06:00 --site plant-07";

/// Commands of `maintenance`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Start no jobs until a time; running jobs continue, and new ones wait
    #[command(after_help = ENABLE_EXAMPLES, group = ArgGroup::new("end").required(true))]
    Enable {
        /// Length of the pause, such as 2h
        #[arg(long = "for", group = "end", value_parser = parse_duration, value_name = "DURATION")]
        duration: Option<Duration>,
        /// End of the pause, such as 06:00 or 2026-12-24T18:00:00+01:00
        #[arg(long, group = "end", value_parser = parse_moment, value_name = "TIME")]
        until: Option<u64>,
        /// Reason, which the status and the web UI show
        #[arg(long)]
        reason: Option<String>,
        #[command(flatten)]
        sites: Sites,
    },
    /// End the pause now
    Disable(Sites),
    /// Show which sites are paused
    Status(Sites),
    /// Take a node through its maintenance: announce, drain, wait, backup, execute, verify, resume, monitor
    #[command(after_help = procedure::EXAMPLES)]
    Run(procedure::Flags),
}

/// The sites of a command.
#[derive(Args, Debug)]
pub(crate) struct Sites {
    /// Only this site [default: all sites]
    #[arg(long)]
    site: Option<String>,
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    let pauses = match command {
        Command::Run(flags) => return procedure::run(session, &flags).await,
        Command::Status(sites) => session.run(maintenance::STATUS, sites.site.as_deref(), Nothing {}).await?,
        Command::Disable(sites) => session.run(maintenance::DISABLE, sites.site.as_deref(), Nothing {}).await?,
        Command::Enable { duration, until, reason, sites } => {
            let (until, duration_ms) = (until.map(|until| Moment(Timestamp(until))), duration.map(milliseconds));
            let enable = Enable { until, duration_ms, reason: reason.unwrap_or_default() };
            session.run(maintenance::ENABLE, sites.site.as_deref(), enable).await?
        }
    };
    let table = || render::table(&["SITE", "STATE", "UNTIL", "REASON"], pauses.sites.iter().map(row));
    render::data(session.format, &pauses, table)?;
    let mut result = Ok(());
    for Pause { site, error, .. } in &pauses.sites {
        let Some(error) = error else { continue };
        render::say(&render::one_line(&format!("Site {site} did not confirm: {error}")));
        render::say(&format!("Repeat the command later with `--site {site}`, or at one of its nodes."));
        result = Err(Failure::Printed(ErrorKind::Unavailable));
    }
    result
}

fn row(pause: &Pause) -> Vec<String> {
    let [until, reason] = [&pause.until, &pause.reason].map(|text| text.clone().unwrap_or_default());
    vec![pause.site.clone(), pause.state.to_string(), until, reason]
}
