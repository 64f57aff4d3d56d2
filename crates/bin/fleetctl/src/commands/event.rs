//! `event`: publishes and lists events, and manages subscriptions.

use std::path::Path;

use clap::Subcommand;
use fleet_core::Error;
use fleet_operations::Nothing;
use fleet_operations::events::views::{EventOrigin, Subscriptions};
use fleet_operations::events::{self, Other, Page, Publication, Subscription};
use fleet_workflow::cloud_event::CloudEvent;
use fleet_workflow::machine::{TaskMilestone, event_type};
use serde_json::{Map, Value, json};

use crate::error::{Failure, invalid};
use crate::input::{STDIN, read_event, read_input};
use crate::render;
use crate::session::Session;
use crate::table::Column;

/// The default source of events.
const SOURCE: &str = "/fleetctl";

/// The last part of the types of events about jobs.
const ABOUT_JOBS: [&str; 6] = ["started", "suspended", "resumed", "cancelled", "faulted", "completed"];

/// Columns of the list.
const COLUMNS: [Column; 8] = [
    Column::whole("#"),
    Column::whole("AT").hidden(2),
    Column::name("FROM SITE").hidden(4),
    Column::name("ORIGIN").hidden(5),
    Column::text("TYPE"),
    Column::name("SOURCE").hidden(3),
    Column::name("SUBJECT").hidden(1),
    Column::text("DATA"),
];

/// Commands of `event`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Publish an event to the site's jobs that listen for it, now or within a day
    ///
    /// Publishing the same source and id again has no further effect.
    Publish {
        /// Type of the event, or a file with a CloudEvents JSON object; `-` reads it from standard input. Missing
        /// `specversion`, `id`, `source` and `time` are added
        #[arg(value_name = "TYPE|FILE|-")]
        event: String,
        /// Data of the event: JSON, `@FILE`, or `-` for standard input [default: none]
        #[arg(long, value_name = "JSON|@FILE|-")]
        data: Option<String>,
        /// Source of the event, a URI [default: /fleetctl]
        #[arg(long, value_name = "URI")]
        source: Option<String>,
        /// Subject of the event within its source [default: none]
        #[arg(long)]
        subject: Option<String>,
        /// Id of the event, unique for its source [default: a new UUID]
        #[arg(long)]
        id: Option<String>,
    },
    /// List the events that the site keeps, oldest first
    ///
    /// A site keeps events for a day. It keeps events about jobs and tasks only after `--jobs` or `--tasks` was first
    /// used, and until a day after the last use.
    List {
        /// Only events of this type; can be repeated [default: all types]
        #[arg(long = "type", value_name = "TYPE")]
        types: Vec<String>,
        /// Events about jobs: started, suspended, resumed, cancelled, faulted, completed
        #[arg(long)]
        jobs: bool,
        /// Events about tasks: created, started, retried, cancelled, faulted, completed
        #[arg(long)]
        tasks: bool,
        /// Only events after this number, as in the first column
        #[arg(long, default_value_t = 0, value_name = "NEXT")]
        after: u64,
        /// Maximum number of events, 1 to 1000
        #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=1000))]
        limit: u32,
    },
    /// Receive events of another site here, starting now
    Subscribe {
        /// Name of the other site
        site: String,
        /// Type of the events; can be repeated. Replaces the types of an earlier subscription
        #[arg(long = "type", value_name = "TYPE", required = true)]
        types: Vec<String>,
    },
    /// Stop receiving events of another site
    Unsubscribe {
        /// Name of the other site
        site: String,
    },
    /// List the subscriptions to events of other sites
    Subscriptions,
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    match command {
        Command::Publish { event, data, source, subject, id } => {
            publish(session, &event, data.as_deref(), [("source", source), ("subject", subject), ("id", id)]).await
        }
        Command::List { mut types, jobs, tasks, after, limit } => {
            if jobs {
                types.extend(ABOUT_JOBS.map(|word| event_type("workflow", word)));
            }
            if tasks {
                types.extend(TaskMilestone::ALL.map(TaskMilestone::type_name));
            }
            list(session, Page { types, after, limit }).await
        }
        Command::Subscribe { site, types } => {
            subscriptions(session, &session.run(events::SUBSCRIBE, None, Subscription { from: site, types }).await?)
        }
        Command::Unsubscribe { site } => {
            subscriptions(session, &session.run(events::UNSUBSCRIBE, None, Other { from: site }).await?)
        }
        Command::Subscriptions => subscriptions(session, &session.run(events::SUBSCRIPTIONS, None, Nothing {}).await?),
    }
}

fn subscriptions(session: &Session, all: &Subscriptions) -> Result<(), Failure> {
    render::warn(&Vec::from_iter(all.subscriptions.iter().filter_map(|one| one.refusal.clone())));
    Ok(render::data(session.format, all, || {
        let rows = all.subscriptions.iter().map(|one| {
            let read = one.read.map_or_else(|| "not connected yet".to_owned(), |read| read.to_string());
            vec![one.site.clone(), one.types.join(", "), read]
        });
        render::table(&["SITE", "TYPES", "READ UP TO"], rows)
    })?)
}

async fn list(session: &Session, page: Page) -> Result<(), Failure> {
    let response = session.run(events::LIST, None, page).await?;
    render::warn(&response.warnings);
    render::data(session.format, &response, || {
        let rows = response.events.iter().map(|kept| {
            let event = &kept.event;
            let text = |name: &str| event[name].as_str().unwrap_or_default().to_owned();
            let data = if event["data"].is_null() { String::new() } else { event["data"].to_string() };
            let (at, site) = (kept.at.clone().unwrap_or_default(), kept.site.clone().unwrap_or_default());
            let origin = kept.origin.as_ref().map(origin_in_words).unwrap_or_default();
            vec![kept.place.to_string(), at, site, origin, text("type"), text("source"), text("subject"), data]
        });
        render::columns(&COLUMNS, rows)
    })?;
    if session.format == render::Format::Table && response.next < response.last {
        render::say(&format!("Later events may match: add `--after {}`", response.next));
    }
    Ok(())
}

/// An origin in a few words, such as `job of shop`.
fn origin_in_words(origin: &EventOrigin) -> String {
    match (origin.kind.as_str(), origin.name.as_deref().unwrap_or_default()) {
        ("job", _) => format!("job of {}", origin.namespace.as_deref().unwrap_or_default()),
        ("trigger", name) => format!("trigger {name}"),
        ("client", name) if !name.is_empty() => name.to_owned(),
        (kind, _) => kind.to_owned(),
    }
}

async fn publish(
    session: &Session,
    event: &str,
    data: Option<&str>,
    given: [(&str, Option<String>); 3],
) -> Result<(), Failure> {
    let mut members = if is_file(event, data.is_some()) {
        if looks_like_type(event) {
            render::say(&format!(
                "warning: `{event}` is a file here, so the event and its type are read from it. Write `./{event}` for \
                 the file, or run the command in another directory for the type."
            ));
        }
        read_event(event)?
    } else {
        Map::from_iter([("type".to_owned(), json!(event))])
    };
    if let Some(data) = data {
        members.insert("data".to_owned(), read_input(event, Some(data))?);
    }
    for (name, given) in given {
        if let Some(text) = given {
            members.insert(name.to_owned(), Value::from(text));
        }
    }
    let event = complete(members)?.to_json().as_object().cloned().unwrap_or_default();
    let published = session.run(events::PUBLISH, None, Publication { event }).await?;
    Ok(render::data(session.format, &published, || published.id.clone())?)
}

/// Whether `event` names a file rather than a type. A mistyped file name must not become the type of an empty event.
fn is_file(event: &str, has_data: bool) -> bool {
    let has_form = event == STDIN || event.starts_with("./") || (event.ends_with(".json") && !has_data);
    // A pipe counts, as in `<(…)`.
    has_form || Path::new(event).metadata().is_ok_and(|facts| !facts.is_dir())
}

/// Whether the name of `file` could as well be meant as a type.
fn looks_like_type(file: &str) -> bool {
    let is_json = Path::new(file).extension().is_some_and(|extension| extension.eq_ignore_ascii_case("json"));
    file != STDIN && !is_json && !file.contains(std::path::is_separator)
}

/// The event, with defaults for missing attributes.
fn complete(mut members: Map<String, Value>) -> Result<CloudEvent, Error> {
    events::complete(&mut members, SOURCE);
    CloudEvent::new(members).map_err(|what| invalid(format!("invalid event: {what}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_bare_file_name_looks_like_a_type() {
        assert_eq!(["order.paid", "go"].map(looks_like_type), [true; 2]);
        assert_eq!(["-", "./go", "paid.json", "events/paid"].map(looks_like_type), [false; 4]);
    }

    #[test]
    fn missing_event_attributes_get_defaults() {
        let given = |value: Value| value.as_object().cloned().expect("an object");
        let event = complete(given(json!({"type": "a", "id": "7"}))).expect("it is complete");
        assert_eq!((event.id(), event.source(), event.type_name()), ("7", SOURCE, "a"));
        assert!(event.to_json()["time"].as_str().is_some_and(|time| time.ends_with('Z')));
        let refusal = complete(given(json!({"data": 1}))).expect_err("it has no type");
        assert!(refusal.message.contains("`type` is missing"), "{refusal}");
    }
}
