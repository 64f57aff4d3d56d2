//! `site time`, `site confirm-time` and `site patience`.

use std::time::Duration;

use clap::{Args, Subcommand};
use fleet_core::time::age;
use fleet_operations::maintenance::timing::Patience;
use fleet_operations::maintenance::views::{SiteTiming, WrongClock};
use fleet_operations::{Nothing, maintenance};

use crate::commands::confirm_or_refuse;
use crate::error::Failure;
use crate::render;
use crate::session::Session;

/// The commands of `site` about time.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Show the time that the site believes, the clocks that it does not, and its patience
    Time(Which),
    /// Make the site believe the clock of its leader
    ///
    /// A site needs this after a large jump of a clock that neither other voters nor the system's time synchronization
    /// confirm. Timers and schedules that are due by that clock fire at once.
    ConfirmTime {
        #[command(flatten)]
        which: Which,
        /// Do not ask for confirmation
        #[arg(long, short)]
        yes: bool,
    },
    /// Lengthen the times of elections and leases, for slow machines or links
    ///
    /// With a factor of 5, a robot keeps its jobs through 10 s of silence instead of 2 s. The jobs of a dead node wait as
    /// long.
    Patience {
        /// The factor, from 1 to 30; a site starts with 1
        factor: u32,
        #[command(flatten)]
        which: Which,
    },
}

/// The site of a command.
#[derive(Args, Debug)]
pub(crate) struct Which {
    /// Name of the site [default: the site of the endpoint]
    #[arg(long)]
    site: Option<String>,
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    let timing = match command {
        Command::Time(which) => session.run(maintenance::TIME, which.site.as_deref(), Nothing {}).await?,
        Command::ConfirmTime { which, yes } => {
            let site = which.site.as_deref();
            if !yes {
                render::say(&details(&session.run(maintenance::TIME, site, Nothing {}).await?));
            }
            let question = "Is the leader's clock right? Timers and schedules that are due by it fire at once.";
            confirm_or_refuse(yes, question, "can fire timers and schedules", "--yes")?;
            session.run(maintenance::CONFIRM_TIME, site, Nothing {}).await?
        }
        Command::Patience { factor, which } => {
            session.run(maintenance::PATIENCE, which.site.as_deref(), Patience { factor }).await?
        }
    };
    Ok(render::data(session.format, &timing, || details(&timing))?)
}

fn details(timing: &SiteTiming) -> String {
    let mut rows = vec![("site", timing.site.clone()), ("time", timing.time.clone().unwrap_or_default())];
    if let Some(from) = &timing.probation_from {
        rows.push(("probation", format!("nothing that is due after {from} fires yet")));
    }
    rows.extend(timing.wrong_clocks.iter().map(|clock| ("wrong clock", describe(clock))));
    rows.push(("counted", age(Duration::from_millis(timing.counted_ms))));
    rows.push(("patience", format!("{} (leases last {} s)", timing.patience, timing.lease_ms / 1_000)));
    render::list(&rows)
}

fn describe(clock: &WrongClock) -> String {
    let direction = if clock.ahead_ms > 0 { "ahead" } else { "behind" };
    format!("{} is {} {direction}", clock.node, age(Duration::from_millis(clock.ahead_ms.unsigned_abs())))
}
