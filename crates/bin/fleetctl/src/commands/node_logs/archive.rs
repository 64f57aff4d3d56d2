//! `logs archive`: moves old log files into an archive on each node.

use std::time::Duration;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use fleet_core::ErrorKind;
use fleet_operations::input::Text;
use fleet_operations::logs;
use fleet_protocol::text::size;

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
    let (node, older_than_ms) = (Text(flags.node.unwrap_or_default()), Some(milliseconds(flags.older_than)));
    let new = session.run(logs::ARCHIVE, flags.site.as_deref(), logs::Old { node, older_than_ms }).await?;
    render::data(session.format, &new, || {
        let rows = new.archives.iter().map(|archive| {
            let result = match &archive.problem {
                Some(problem) => format!("failed: {problem}"),
                None => archive.file.as_deref().unwrap_or("no file is old enough").to_owned(),
            };
            vec![archive.node.clone(), archive.files.to_string(), size(archive.bytes), result]
        });
        render::wrapped(&["NODE", "FILES", "SIZE", "ARCHIVE"], rows)
    })?;
    if new.archives.iter().any(|archive| archive.has_more) {
        render::say("More old files remain. Run the command again.");
    }
    if new.archives.iter().any(|archive| archive.problem.is_some()) {
        return Err(Failure::Printed(ErrorKind::FailedPrecondition));
    }
    Ok(())
}
