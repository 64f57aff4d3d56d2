//! `logs archive`: moves old log files into an archive on each node.

use std::time::Duration;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use fleet_core::ErrorKind;
use fleet_operations::views::{self, LogArchives};
use fleet_protocol::client::Repeat;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::logs_client::LogsClient;

use crate::error::Failure;
use crate::input::{milliseconds, parse_duration};
use crate::render;
use crate::session::Session;

/// Arguments of `logs archive`.
#[derive(Args, Debug)]
#[group(id = "archive-flags")]
pub(super) struct Flags {
    /// Only rotated files and logs of jobs whose last change is this long ago
    #[arg(long, value_parser = parse_duration, default_value = "30d", value_name = "DURATION")]
    older_than: Duration,
    /// Only this node
    #[arg(long, value_parser = NonEmptyStringValueParser::new())]
    node: Option<String>,
    /// Site of the nodes [default: the site of the endpoint]
    #[arg(long)]
    site: Option<String>,
}

pub(super) async fn run(session: &Session, flags: Flags) -> Result<(), Failure> {
    let client = session.client_at(flags.site.as_deref())?;
    let request =
        v1::ArchiveLogsRequest { node: flags.node.unwrap_or_default(), older_than_ms: milliseconds(flags.older_than) };
    let response = session.call(client.ask(Repeat::Safe, LogsClient::archive_logs, request)).await?;
    render::data(session.format, &LogArchives::from(&response), || {
        let rows = response.archives.iter().map(|archive| {
            let result = match (archive.problem.as_str(), archive.file.as_str()) {
                ("", "") => "no file is old enough".to_owned(),
                ("", file) => file.to_owned(),
                (problem, _) => format!("failed: {problem}"),
            };
            vec![archive.node.clone(), archive.files.to_string(), views::size(archive.bytes), result]
        });
        render::wrapped(&["NODE", "FILES", "SIZE", "ARCHIVE"], rows)
    })?;
    if response.archives.iter().any(|archive| archive.has_more) {
        render::say("More old files remain. Run the command again.");
    }
    if response.archives.iter().any(|archive| !archive.problem.is_empty()) {
        return Err(Failure::Printed(ErrorKind::FailedPrecondition));
    }
    Ok(())
}
