//! `site`: lists, removes and recovers sites.

mod timing;

use clap::Subcommand;
use fleet_core::time::ago;
use fleet_core::{Clock, Error, ErrorKind, SystemClock, Timestamp};
use fleet_operations::members::sites::views::{Recovery, Site, SiteState};
use fleet_operations::members::sites::{self, Recover, Which};
use fleet_operations::members::status;
use fleet_operations::shortlist::{Shortlist, problems_first};
use fleet_operations::{Nothing, words};

use super::shortlist;
use crate::error::Failure;
use crate::render;
use crate::session::Session;
use crate::table::Column;

/// Columns of the list.
const COLUMNS: [Column; 7] = [
    Column::name("NAME"),
    Column::whole("STATE"),
    Column::whole("NODES").hidden(2),
    Column::whole("EPOCH").hidden(3),
    Column::name("LEADER"),
    Column::text("VOTERS").hidden(1),
    Column::whole("HOLD"),
];

/// Commands of `site`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// List all sites
    List(shortlist::Flags),
    /// Show a site
    Get {
        /// Name of the site
        name: String,
    },
    /// Remove a site from the fleet permanently, for example after it was lost or stolen
    ///
    /// If a lost site has an encrypted backup, use `fleetd restore` instead. A removed site cannot return.
    ///
    /// All nodes of the site lose access to the fleet, and its name can be used again. Jobs that it has not accepted
    /// are queued again at the sites that sent them, and may run twice. For jobs that it has accepted, use `fleetctl
    /// outbox abandon --site`.
    Remove {
        #[command(flatten)]
        which: Which,
        /// Do not ask for confirmation
        #[arg(long, short)]
        yes: bool,
    },
    /// Rebuild a site from the data of one node, after a majority of its voters was lost permanently
    ///
    /// The site gets the data of the node at `--endpoint`. Data that only the lost voters had is lost, and jobs that
    /// ran there may run twice. The command lists these jobs and asks for confirmation before it changes anything. The
    /// site then starts no jobs until every remaining node has reported, or until `--release-hold`.
    Recover {
        /// Site to recover; it must be the site of the endpoint [default: the site of the endpoint]
        #[arg(long)]
        site: Option<String>,
        /// Accept the loss of data without confirmation
        #[arg(long)]
        accept_loss: bool,
        /// Let the site start jobs again after an earlier recovery; begins no new recovery
        #[arg(long, conflicts_with = "accept_loss")]
        release_hold: bool,
    },
    #[command(flatten)]
    Timing(timing::Command),
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    match command {
        Command::List(shortlist) => {
            let found = session.run(sites::LIST, None, shortlist.into()).await?;
            Ok(render::data(session.format, &found, || table(&found.sites))?)
        }
        Command::Get { name } => {
            let site = named(session, &name).await?;
            Ok(render::data(session.format, &site, || details(&site))?)
        }
        Command::Remove { which, yes } => {
            let name = which.name.clone();
            let question = format!(
                "Remove site {name} and all its nodes permanently? Jobs that are being sent to it are queued again and may run twice."
            );
            super::confirm_or_refuse(yes, &question, "removes a site permanently", "--yes")?;
            let removed = session.run(sites::REMOVE, None, which).await?;
            render::data(session.format, &removed, String::new)?;
            render::say(&format!("Removed site {name}. Other sites are notified as soon as they are connected."));
            Ok(())
        }
        Command::Recover { site, accept_loss, release_hold } => {
            let name = match site {
                Some(site) => site,
                None => session.run(status::STATUS, None, Nothing {}).await?.site.unwrap_or_default().name,
            };
            recover(session, Recover { name, accept_loss, release_hold }).await
        }
        Command::Timing(command) => timing::run(session, command).await,
    }
}

/// Without `accept_loss` in the request, shows a preview and asks for confirmation first.
async fn recover(session: &Session, request: Recover) -> Result<(), Failure> {
    let response = session.run(sites::RECOVER, None, request.clone()).await?;
    if request.accept_loss || request.release_hold {
        return Ok(show_recovery(session, &response)?);
    }
    if super::is_interactive() {
        render::say(&recovery(&response));
    } else {
        show_recovery(session, &response)?;
    }
    let question = "Recover the site? Data that only the lost voters had is lost, and the jobs above may run twice.";
    super::confirm_or_refuse(false, question, "deletes data", "--accept-loss")?;
    let response = session.run(sites::RECOVER, None, Recover { accept_loss: true, ..request }).await?;
    Ok(show_recovery(session, &response)?)
}

fn show_recovery(session: &Session, response: &Recovery) -> Result<(), Error> {
    if response.recovered {
        render::say(
            "warning: any site that subscribes to this site's events can miss those from the failure until it \
             reconnects. Compare `fleetctl event list` on both sites, and publish the missing events there.",
        );
    }
    render::data(session.format, response, || recovery(response))
}

fn recovery(response: &Recovery) -> String {
    let mut text = format!("epoch {}", response.epoch);
    if response.applied_index > 0 {
        text.push_str(&format!(", data up to log entry {}", response.applied_index));
    }
    for job in &response.doubtful_jobs {
        text.push_str("\nmay run twice: ");
        text.push_str(job);
    }
    let more = response.doubtful_count.saturating_sub(response.doubtful_jobs.len() as u64);
    if more > 0 {
        text.push_str(&format!("\n…and {more} more"));
    }
    text
}

/// The site `name`, also if it was removed.
pub(super) async fn named(session: &Session, name: &str) -> Result<Site, Error> {
    let site =
        session.run(sites::LIST, None, Shortlist::default()).await?.sites.into_iter().find(|site| site.name == name);
    site.ok_or_else(|| {
        Error::new(ErrorKind::NotFound, format!("no site `{name}`")).with_next_step("Run `fleetctl site list`.")
    })
}

fn table(sites: &[Site]) -> String {
    let rows = problems_first(sites).into_iter().map(|site| {
        let held = if site.held { "held" } else { "" };
        vec![
            site.name.clone(),
            state(site, now()),
            number(site.nodes),
            number(site.epoch),
            site.leader.clone().unwrap_or_default(),
            site.voters.join(", "),
            held.to_owned(),
        ]
    });
    render::columns(&COLUMNS, rows)
}

fn details(site: &Site) -> String {
    let mut lines = vec![("site", site.name.clone()), ("state", state(site, now())), ("nodes", number(site.nodes))];
    if site.own {
        lines.extend([
            ("epoch", number(site.epoch)),
            ("leader", site.leader.clone().unwrap_or_default()),
            ("voters", site.voters.join(", ")),
            ("learners", site.learners.join(", ")),
            ("held", site.held.to_string()),
        ]);
    } else if site.held {
        lines.push(("held", site.held.to_string()));
    }
    lines.extend(site.through.clone().map(|hub| ("through", hub)));
    lines.push(("contacts", site.contacts.join(", ")));
    render::list(&lines)
}

fn number(number: Option<impl ToString>) -> String {
    number.map(|number| number.to_string()).unwrap_or_default()
}

fn now() -> Timestamp {
    SystemClock.now()
}

/// The state of a site, for people.
pub(super) fn state(site: &Site, now: Timestamp) -> String {
    match &site.state {
        SiteState::Silent => {
            format!("last contact {}", ago(Timestamp(site.heard_ms.unwrap_or_default()), now))
        }
        state if site.disk_full => format!("{}, disk full", words::state(state)),
        state => words::state(state),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disconnected_site_shows_its_last_contact() {
        let now = Timestamp(20_000_000);
        let site = |state: &str, heard_ms| Site { state: state.into(), heard_ms: Some(heard_ms), ..Site::default() };
        assert_eq!(state(&site("alive", 1), now), "alive");
        assert_eq!(state(&site("silent", 20_000_000 - 3 * 3_600_000 - 5), now), "last contact 3 h ago");
        assert_eq!(state(&site("silent", 20_000_001), now), "last contact 0 s ago", "after the clock was set back");
        assert_eq!(state(&site("unheard", 0), now), "no contact");
    }

    #[test]
    fn recovery_lists_doubtful_jobs_and_counts_the_rest() {
        let response = Recovery {
            epoch: 2,
            doubtful_jobs: vec!["a".to_owned(), "b".to_owned()],
            doubtful_count: 12,
            recovered: false,
            applied_index: 40,
        };
        assert_eq!(
            recovery(&response),
            "epoch 2, data up to log entry 40\nmay run twice: a\nmay run twice: b\n…and 10 more"
        );
        let few = Recovery { doubtful_count: 2, ..response };
        assert_eq!(recovery(&few), "epoch 2, data up to log entry 40\nmay run twice: a\nmay run twice: b");
    }
}
