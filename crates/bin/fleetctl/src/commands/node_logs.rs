//! `logs`: searches and follows the logs of all nodes. `job logs` is in `logs.rs`.

mod archive;
mod printing;
mod stats;

use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};
use fleet_core::{Clock, Error, SystemClock};
use fleet_operations::jobs::views::LogChunk;
use fleet_operations::logs::views::NodeLogs;
use fleet_protocol::node_logs::{LINES_DEFAULT, LINES_MAX, Search, only_site};
use fleet_protocol::output::last_lines;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::logs_client::LogsClient;
use serde::Serialize;

use crate::commands::logs as output;
use crate::error::Failure;
use crate::input::{parse_duration, parse_moment};
use crate::render::{self, Format};
use crate::session::Session;
use printing::Printer;

/// The pause after a response with all lines so far.
const PAUSE: Duration = Duration::from_millis(500);

const AFTER_HELP: &str = "\
Examples:
  fleetctl logs --level warn --since 1h    Warnings and errors of all nodes and sites
  fleetctl logs --node robot-3 -f          Follow one node
  fleetctl logs --job 0192f3a1             The lines about a job, and the output of its processes
  fleetctl logs stats --since 1d           Count the errors by type
  fleetctl logs archive --older-than 30d   Compress old files";

/// Arguments of `logs`.
#[derive(Args, Debug)]
#[command(args_conflicts_with_subcommands = true, after_help = AFTER_HELP)]
pub(crate) struct Flags {
    #[command(subcommand)]
    command: Option<Command>,
    /// Only this node
    #[arg(long, value_parser = NonEmptyStringValueParser::new())]
    node: Option<String>,
    /// Only this job: its id, or a unique prefix. Without further conditions, also the output of its processes
    #[arg(long, value_parser = NonEmptyStringValueParser::new())]
    job: Option<String>,
    /// Only this level and more severe ones: trace, debug, info, warn (warning) or error (critical)
    #[arg(long)]
    level: Option<String>,
    /// Only lines of the last period, such as 15m, or since a time, such as "2026-12-24 18:00"
    #[arg(long, value_parser = parse_since, value_name = "DURATION|TIME")]
    since: Option<u64>,
    /// Only lines that match this regular expression; case does not matter
    #[arg(long, value_name = "PATTERN", allow_hyphen_values = true)]
    grep: Option<String>,
    /// Print the last N lines, up to 5000 [default: 100; with --since or --job 5000]
    #[arg(short = 'n', long, value_name = "N", value_parser = clap::value_parser!(u32).range(..=i64::from(LINES_MAX)))]
    tail: Option<u32>,
    /// Print new lines until Ctrl-C, or until the job ends if its output is shown
    #[arg(short, long)]
    follow: bool,
    /// Only this site [default: all sites]
    #[arg(long)]
    site: Option<String>,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Move old log files into a tar.gz archive on each node of a site
    Archive(archive::Flags),
    /// Count errors, by their type or otherwise
    Stats(stats::Flags),
}

/// The result with `-o json`.
#[derive(Serialize)]
struct Found {
    #[serde(flatten)]
    logs: NodeLogs,
    /// The output of the job's processes.
    #[serde(skip_serializing_if = "Option::is_none")]
    output: Option<Vec<LogChunk>>,
}

impl Flags {
    fn request(&self) -> v1::ListNodeLogsRequest {
        let default = if self.since.is_some() || self.job.is_some() { LINES_MAX } else { LINES_DEFAULT };
        let [node, job, level, grep] =
            [&self.node, &self.job, &self.level, &self.grep].map(|text| text.clone().unwrap_or_default());
        let (since_ms, limit) = (self.since.unwrap_or_default(), self.tail.unwrap_or(default).max(1));
        v1::ListNodeLogsRequest { node, job, level, grep, since_ms, limit, ..Default::default() }
    }

    /// The job whose output is shown too. The other conditions apply only to the lines of nodes.
    fn job_with_output(&self) -> Option<&str> {
        let has_conditions = self.node.is_some() || self.level.is_some() || self.since.is_some() || self.grep.is_some();
        self.job.as_deref().filter(|_| !has_conditions)
    }
}

pub(crate) async fn run(session: &Session, flags: Flags) -> Result<(), Failure> {
    match flags.command {
        Some(Command::Archive(flags)) => return archive::run(session, flags).await,
        Some(Command::Stats(flags)) => return stats::run(session, flags).await,
        None => {}
    }
    let (began, mut search) = (SystemClock.now(), Search::new(flags.request()));
    let mut first = session.call(next(session, flags.site.as_deref(), &mut search)).await?;
    // The job may have been submitted at another site than that of the endpoint.
    let job_site = flags.site.clone().or_else(|| first.lines.last().map(|line| line.site.clone()));
    if flags.tail == Some(0) {
        first.lines.clear();
    }
    let mut printer = Printer::new(session.format, &first);
    if !flags.follow {
        return print_once(session, &flags, job_site.as_deref(), &first, &mut printer).await;
    }
    if !printer.print(&first)? {
        return Ok(());
    }
    // `since_ms` now applies only to nodes that have not responded yet.
    (search.request.follow, search.request.since_ms, search.request.limit) = (true, began.0, LINES_MAX);
    let mut follower = Follower { session, site: flags.site.as_deref(), search, printer };
    let Some(job) = flags.job_with_output() else { return follower.run().await };
    let (client, tail) = (session.client_at(job_site.as_deref())?, flags.tail.map(|lines| lines as usize));
    let ended = tokio::select! {
        closed = Box::pin(follower.run()) => return closed,
        ended = Box::pin(output::follow(session, &client, job.to_owned(), tail)) => ended,
    };
    follower.catch_up().await?;
    ended
}

async fn print_once(
    session: &Session,
    flags: &Flags,
    job_site: Option<&str>,
    found: &v1::ListNodeLogsResponse,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let mut chunks = None;
    if let Some(job) = flags.job_with_output() {
        match session.call(output::all(&session.client_at(job_site)?, job)).await {
            Ok((all, unanswered)) => {
                output::warn_about(&unanswered);
                chunks = Some(all);
            }
            Err(error) if found.lines.is_empty() => return Err(error.into()),
            Err(error) => render::say(&render::one_line(&format!("The output of the job is missing: {error}"))),
        }
    }
    if let (Some(chunks), Some(lines)) = (&mut chunks, flags.tail) {
        last_lines(chunks, lines as usize);
    }
    if session.format != Format::Table {
        let output = chunks.map(|chunks| chunks.iter().map(LogChunk::from).collect());
        return Ok(render::data(session.format, &Found { logs: NodeLogs::from(found), output }, String::new)?);
    }
    printer.print(found)?;
    let output: String = chunks.iter().flatten().map(output::section).collect();
    render::write(&output, "")?;
    if found.lines.is_empty() && output.is_empty() {
        render::say("No line matches.");
    } else if found.has_more && flags.tail.is_none() {
        render::say(&format!("Older lines match too. Add conditions, or use `--tail` with up to {LINES_MAX}."));
    }
    Ok(())
}

/// The lines after those of earlier calls, of `site` or of all current sites.
async fn next(session: &Session, site: Option<&str>, search: &mut Search) -> Result<v1::ListNodeLogsResponse, Error> {
    let sites = match site {
        Some(site) => only_site(site),
        None => session.client().list_sites(v1::ListSitesRequest {}).await?.sites,
    };
    let ask = |site: String, request| async move {
        session.client().at_site(&site)?.call(LogsClient::list_node_logs, request).await
    };
    Box::pin(search.next(&sites, ask)).await
}

/// Prints new lines.
struct Follower<'a> {
    session: &'a Session,
    site: Option<&'a str>,
    search: Search,
    printer: Printer,
}

impl Follower<'_> {
    /// Ends when the reader of the output has gone.
    async fn run(&mut self) -> Result<(), Failure> {
        while self.catch_up().await? {
            tokio::time::sleep(PAUSE).await;
        }
        Ok(())
    }

    /// Prints all lines so far. Returns whether the reader still reads.
    async fn catch_up(&mut self) -> Result<bool, Error> {
        loop {
            let response = match next(self.session, self.site, &mut self.search).await {
                Ok(response) => response,
                Err(error) if error.kind.is_retryable() => {
                    self.printer.note(vec![format!("Trying again: {error}")]);
                    return Ok(true);
                }
                Err(error) => return Err(error),
            };
            let is_read = self.printer.print(&response)?;
            if !is_read || !response.has_more {
                return Ok(is_read);
            }
        }
    }
}

/// A time in milliseconds since 1970: a period before now, a date with a time, or the last such time of day.
fn parse_since(text: &str) -> Result<u64, String> {
    let now = SystemClock.now();
    if let Some(period) = parse_duration(text.trim()).ok().filter(|_| !text.contains(':')) {
        return Ok(now.saturating_sub(period).0);
    }
    let at =
        parse_moment(text).map_err(|_| "use a period such as 15m or 7d, or a time such as \"2026-12-24 18:00\"")?;
    let is_time_of_day = !text.contains('-');
    Ok(if is_time_of_day { at.saturating_sub(24 * 3_600_000) } else { at })
}
