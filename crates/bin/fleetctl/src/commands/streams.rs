//! `streams`: shows the stored events by type, and their consumers.

use std::time::Duration;

use clap::{Args, Subcommand};
use fleet_core::{Error, ErrorKind};
use fleet_operations::monitor;
use fleet_operations::monitor::views::{EventStream, StreamConsumer};
use fleet_protocol::text::size;

use crate::error::Failure;
use crate::render::{self, minute};
use crate::sections::{paragraphs, table_if_any};
use crate::session::Session;
use crate::table::Column;

const EXAMPLES: &str = "\
Examples:
  fleetctl streams                               All streams and consumers
  fleetctl streams count com.example.order.paid  The number of stored events of one type
  fleetctl streams read GRAPH_COMMITS --from 7   Its events from position 7, one in each line
  fleetctl streams consumer events invoices      The position of the schedule `invoices`";

/// The pause before the next look at a stream that has no further events.
const FOLLOW_EVERY: Duration = Duration::from_millis(250);

const STREAMS: [Column; 7] = [
    Column::text("STREAM"),
    Column::whole("MESSAGES"),
    Column::whole("SIZE").hidden(3),
    Column::whole("FIRST").hidden(2),
    Column::whole("LAST"),
    Column::whole("LAST UTC").hidden(1),
    Column::whole("CONSUMERS"),
];
const CONSUMERS: [Column; 6] = [
    Column::whole("CONSUMER"),
    Column::whole("KIND"),
    Column::whole("STATE"),
    Column::whole("POSITION").hidden(2),
    Column::whole("PENDING"),
    Column::text("TYPES").hidden(1),
];

/// Flags of `streams`.
#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Flags {
    #[command(subcommand)]
    command: Option<Command>,
    /// Site of the events [default: the site of the endpoint]
    #[arg(long, global = true)]
    site: Option<String>,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List all streams and consumers (the default)
    List,
    /// Show one stream and its consumers
    Info {
        /// `events`, a type of events, RITUAL_EVENTS, GRAPH_COMMITS or GRAPH_TAGS
        stream: String,
    },
    /// Print the number of stored events of a stream
    Count {
        /// `events`, a type of events, RITUAL_EVENTS, GRAPH_COMMITS or GRAPH_TAGS
        stream: String,
    },
    /// Print the events of a stream from any position, oldest first
    Read {
        /// `events`, a type of events, RITUAL_EVENTS, GRAPH_COMMITS or GRAPH_TAGS
        stream: String,
        /// The first position
        #[arg(long, default_value_t = 1)]
        from: u64,
        /// Most events [default: all]
        #[arg(long)]
        limit: Option<u64>,
        /// Wait for further events
        #[arg(short, long)]
        follow: bool,
    },
    /// Show one consumer of a stream
    Consumer {
        /// `events`, a type of events, RITUAL_EVENTS, GRAPH_COMMITS or GRAPH_TAGS
        stream: String,
        /// Name of the schedule, id of the job, or `ttl-worker`
        name: String,
    },
}

pub(crate) async fn run(session: &Session, flags: Flags) -> Result<(), Failure> {
    let command = flags.command.unwrap_or(Command::List);
    let name = match &command {
        Command::List => String::new(),
        Command::Read { stream, from, limit, follow } => {
            return Ok(read(session, flags.site.as_deref(), stream, (*from, limit.unwrap_or(u64::MAX)), *follow).await?);
        }
        Command::Info { stream } | Command::Count { stream } | Command::Consumer { stream, .. } => stream.clone(),
    };
    let found = session.run(monitor::STREAMS, flags.site.as_deref(), monitor::Stream { name }).await?;
    Ok(match command {
        Command::List | Command::Info { .. } | Command::Read { .. } => render::data(session.format, &found, || {
            let streams = render::columns(&STREAMS, found.streams.iter().map(stream));
            paragraphs([streams, table_if_any(&CONSUMERS, found.consumers.iter().map(consumer))])
        }),
        Command::Count { .. } => {
            let count = found.streams.first().map_or(0, |stream| stream.messages);
            render::data(session.format, &count, || count.to_string())
        }
        Command::Consumer { stream, name } => {
            let one = found.consumers.iter().find(|consumer| consumer.name == name).ok_or_else(|| {
                Error::new(ErrorKind::NotFound, format!("stream `{stream}` has no consumer `{name}`"))
                    .with_next_step("`fleetctl streams` lists all consumers.")
            })?;
            render::data(session.format, one, || render::columns(&CONSUMERS, [consumer(one)]))
        }
    }?)
}

/// Prints up to `left` events of the stream `name`, beginning at the position `from`.
async fn read(
    session: &Session,
    site: Option<&str>,
    name: &str,
    (from, mut left): (u64, u64),
    follows: bool,
) -> Result<(), Error> {
    let mut after = from.saturating_sub(1);
    while left > 0 {
        let reading = monitor::Reading { name: name.to_owned(), after, limit: left.min(1_000) as u32 };
        let page = session.run(monitor::READ_STREAM, site, reading).await?;
        for one in &page.events {
            if !render::item(session.format, one, || format!("{}  {}", one.position, one.event))? {
                return Ok(());
            }
        }
        (after, left) = (page.next, left.saturating_sub(page.events.len() as u64));
        match (page.more, follows) {
            (true, _) => {}
            (false, true) => tokio::time::sleep(FOLLOW_EVERY).await,
            (false, false) => break,
        }
    }
    Ok(())
}

fn stream(stream: &EventStream) -> Vec<String> {
    vec![
        stream.name.clone(),
        stream.messages.to_string(),
        stream.bytes.map(size).unwrap_or_default(),
        stream.first.to_string(),
        stream.last.to_string(),
        minute(stream.last_at.as_deref()),
        stream.consumers.to_string(),
    ]
}

fn consumer(consumer: &StreamConsumer) -> Vec<String> {
    let StreamConsumer { name, kind, state, types, position, pending } = consumer.clone();
    let types = if types.is_empty() { "all".to_owned() } else { types.join(", ") };
    vec![name, kind, state.to_string(), position.to_string(), pending.to_string(), types]
}
