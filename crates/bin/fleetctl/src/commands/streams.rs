//! `streams`: shows the stored events by type, and their consumers.

use clap::{Args, Subcommand};
use fleet_core::{Error, ErrorKind};
use fleet_operations::views::monitor::{EventStream, StreamConsumer};
use fleet_operations::{monitor, views};

use crate::error::Failure;
use crate::render::{self, minute};
use crate::sections::{paragraphs, table_if_any};
use crate::session::Session;
use crate::table::Column;

const EXAMPLES: &str = "\
Examples:
  fleetctl streams                               All streams and consumers
  fleetctl streams count com.example.order.paid  The number of stored events of one type
  fleetctl streams consumer events invoices      The position of the schedule `invoices`";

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
        /// `events` for all events, or a type of events
        stream: String,
    },
    /// Print the number of stored events of a stream
    Count {
        /// `events` for all events, or a type of events
        stream: String,
    },
    /// Show one consumer of a stream
    Consumer {
        /// `events` for all events, or a type of events
        stream: String,
        /// Name of the schedule, or id of the job
        name: String,
    },
}

pub(crate) async fn run(session: &Session, flags: Flags) -> Result<(), Failure> {
    let command = flags.command.unwrap_or(Command::List);
    let name = match &command {
        Command::List => String::new(),
        Command::Info { stream } | Command::Count { stream } | Command::Consumer { stream, .. } => stream.clone(),
    };
    let found = session.run(monitor::STREAMS, flags.site.as_deref(), monitor::Stream { name }).await?;
    Ok(match command {
        Command::List | Command::Info { .. } => render::data(session.format, &found, || {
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

fn stream(stream: &EventStream) -> Vec<String> {
    vec![
        stream.name.clone(),
        stream.messages.to_string(),
        stream.bytes.map(views::size).unwrap_or_default(),
        stream.first.to_string(),
        stream.last.to_string(),
        minute(stream.last_at.as_deref()),
        stream.consumers.to_string(),
    ]
}

fn consumer(consumer: &StreamConsumer) -> Vec<String> {
    let StreamConsumer { name, kind, state, types, position, pending } = consumer.clone();
    let types = if types.is_empty() { "all".to_owned() } else { types.join(", ") };
    vec![name, kind, state, position.to_string(), pending.to_string(), types]
}
