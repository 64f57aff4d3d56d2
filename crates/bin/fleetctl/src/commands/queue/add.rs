//! `queue add`: adds one job for each item of the data, in as many requests as needed.
//!
//! The id of a job is derived from the idempotency key and the line of its item. So an interrupted command can be
//! repeated.

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use fleet_core::limits::INPUT_BYTES_MAX;
use fleet_core::{Error, ErrorKind, JobId, SiteName};
use fleet_operations::views::{self, AddedJobs};
use fleet_protocol::FleetClient;
use fleet_protocol::pb::v1;
use serde_json::Value;

use super::items::{Item, Items};
use crate::commands::selection::quoted;
use crate::commands::workflow::file_of;
use crate::error::Failure;
use crate::input::{parse_moment, parse_priority};
use crate::render::{self, Format};
use crate::session::Session;
use crate::{interruption, progress};

/// Most items in one request.
const ITEMS_MAX: usize = 500;
/// Bytes of input after which a request is sent. With the largest item, it stays below the limit of 2 MiB.
const ITEMS_BYTES: usize = 1024 * 1024;
/// Most refused items that are printed.
const REFUSED_SHOWN_MAX: usize = 20;

/// Examples below the help.
const AFTER_HELP: &str = "\
Examples:
  fleetctl queue add orders --data '{\"order\": 7}'
  fleetctl queue add orders --data @orders.jsonl --reference-field order
  cat orders.csv | fleetctl queue add orders --data - --not-before 18:00";

/// Flags of `queue add`.
#[derive(Args, Debug)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct AddFlags {
    /// Name of the queue
    queue: String,
    /// Items: JSON, `@FILE`, or `-` for standard input. A file has one JSON value per line, a JSON array, or CSV with a
    /// header line
    #[arg(long, value_name = "JSON|@FILE|-")]
    data: String,
    /// Field of the items with a reference, which is unique in the queue; an item with a known one adds no job
    #[arg(long, value_name = "FIELD")]
    reference_field: Option<String>,
    /// Workflow for these items: a file or a deployed workflow [default: the workflow of the queue]
    #[arg(long, value_name = "FILE|NAMESPACE/NAME[:VERSION]")]
    workflow: Option<String>,
    /// Priority: 0 to 20, or low, normal, high, critical [default: the priority of the queue, else of the workflow]
    #[arg(long, value_parser = parse_priority)]
    priority: Option<u32>,
    /// Start the jobs not before this time, such as "2026-12-24 18:00", or after a delay, such as 2h
    #[arg(long, value_parser = parse_moment, value_name = "TIME|DURATION")]
    not_before: Option<u64>,
    /// Time until which the jobs must have ended; after it, they are stopped
    #[arg(long, value_parser = parse_moment, value_name = "TIME|DURATION")]
    deadline: Option<u64>,
    /// Add the items only once: a repeated command with the same key and data adds no more jobs
    #[arg(long, value_name = "KEY", value_parser = NonEmptyStringValueParser::new())]
    idempotency_key: Option<String>,
    /// Site of the queue [default: the site of the endpoint]
    #[arg(long)]
    site: Option<String>,
}

pub(super) async fn run(session: &Session, flags: AddFlags) -> Result<(), Failure> {
    let client = session.patient_client();
    let client = match &flags.site {
        Some(site) => client.at_site(site)?,
        None => client,
    };
    let workflow = match &flags.workflow {
        Some(given) => file_of(session, given).await?,
        None => Vec::new(),
    };
    let key = flags.idempotency_key.clone().unwrap_or_else(|| JobId::generate().to_string());
    let mut report = Report { keeps_all: session.format != Format::Table, ..Report::default() };
    let sent = send_all(session, &client, &flags, workflow, &key, &mut report).await;
    progress::show("");
    sent.map_err(|error| interrupted(error, &report, &key))?;
    report.print(session, &flags.queue)
}

async fn send_all(
    session: &Session,
    client: &FleetClient,
    flags: &AddFlags,
    workflow: Vec<u8>,
    key: &str,
    report: &mut Report,
) -> Result<(), Error> {
    let (mut items, run) = (Items::open(&flags.data)?, run_id(flags, key));
    let mut batch = Batch::new(&flags.queue, workflow);
    while let Some(Item { line, input }) = items.next()? {
        match input.and_then(|input| job_item(flags, run, line, &input)) {
            Ok(item) => batch.push(line, item),
            Err(reason) => report.add(line, v1::AddedJob { error: reason, ..v1::AddedJob::default() }),
        }
        if batch.is_full() {
            batch.send(session, client, key, report).await?;
        }
    }
    batch.send(session, client, key, report).await
}

/// The id from which those of the jobs are derived.
fn run_id(flags: &AddFlags, key: &str) -> JobId {
    let queue = format!("{}/{}", flags.site.as_deref().unwrap_or_default(), flags.queue);
    JobId::from_idempotency_key(&SiteName::default(), &queue, key)
}

/// The item in `line` for a request, or the reason why it cannot be one.
fn job_item(flags: &AddFlags, run: JobId, line: u64, input: &Value) -> Result<v1::JobItem, String> {
    let reference = match &flags.reference_field {
        None => String::new(),
        Some(field) => match &input[field.as_str()] {
            Value::String(text) if !text.is_empty() => text.clone(),
            Value::Number(number) => number.to_string(),
            _ => return Err(format!("the field `{field}` has no text or number for the reference")),
        },
    };
    let input = input.to_string().into_bytes();
    if input.len() > INPUT_BYTES_MAX {
        return Err(format!("the item has {} bytes, at most {INPUT_BYTES_MAX} are allowed", input.len()));
    }
    Ok(v1::JobItem {
        job_id: JobId::of_child(run, &line.to_string()).as_bytes().to_vec(),
        input,
        reference,
        not_before_ms: flags.not_before.unwrap_or_default(),
        deadline_ms: flags.deadline.unwrap_or_default(),
        priority: flags.priority,
    })
}

/// Adds to `error` how to continue, if some of the items may have been added.
fn interrupted(error: Error, report: &Report, key: &str) -> Error {
    if report.added == 0 && !error.kind.is_retryable() {
        return error;
    }
    error.with_next_step(how_to_continue(report, key))
}

fn how_to_continue(report: &Report, key: &str) -> String {
    let (added, key) = (report.added, quoted(key));
    format!("{added} jobs were added. Repeat the command with `--idempotency-key {key}` to add only the others.")
}

/// The items of the next request.
struct Batch {
    request: v1::AddJobsRequest,
    /// The lines of the items.
    lines: Vec<u64>,
    bytes: usize,
}

impl Batch {
    fn new(queue: &str, workflow: Vec<u8>) -> Self {
        let request = v1::AddJobsRequest { queue: queue.to_owned(), workflow, items: Vec::new() };
        Self { request, lines: Vec::new(), bytes: 0 }
    }

    fn push(&mut self, line: u64, item: v1::JobItem) {
        self.bytes += item.input.len();
        self.lines.push(line);
        self.request.items.push(item);
    }

    fn is_full(&self) -> bool {
        self.lines.len() >= ITEMS_MAX || self.bytes >= ITEMS_BYTES
    }

    /// Sends the items, if there are any, and adds the results to `report`.
    async fn send(
        &mut self,
        session: &Session,
        client: &FleetClient,
        key: &str,
        report: &mut Report,
    ) -> Result<(), Error> {
        if self.lines.is_empty() {
            return Ok(());
        }
        let items = std::mem::take(&mut self.request.items);
        let request = v1::AddJobsRequest { items, ..self.request.clone() };
        interruption::advise(how_to_continue(report, key))?;
        let response = session.call(client.add_jobs(request)).await?;
        self.bytes = 0;
        for (line, added) in self.lines.drain(..).zip(response.jobs) {
            report.add(line, added);
        }
        progress::show(&format!("{} …", report.summary()));
        interruption::advise(how_to_continue(report, key))
    }
}

/// The results so far.
#[derive(Debug, Default)]
struct Report {
    added: u64,
    existing: u64,
    refused: u64,
    /// The results with their lines: all of them, or only the first one and some refused ones.
    results: Vec<(u64, v1::AddedJob)>,
    keeps_all: bool,
}

impl Report {
    fn add(&mut self, line: u64, result: v1::AddedJob) {
        let (is_first, is_refused) = (self.count() == 0, !result.error.is_empty());
        let count = match (is_refused, result.existing) {
            (true, _) => &mut self.refused,
            (false, true) => &mut self.existing,
            (false, false) => &mut self.added,
        };
        *count += 1;
        if self.keeps_all || is_first || (is_refused && self.results.len() < REFUSED_SHOWN_MAX) {
            self.results.push((line, result));
        }
    }

    fn count(&self) -> u64 {
        self.added + self.existing + self.refused
    }

    fn summary(&self) -> String {
        let jobs = if self.added == 1 { "job" } else { "jobs" };
        let mut text = format!("{} {jobs} added", self.added);
        for (count, what) in [(self.existing, "already in the queue"), (self.refused, "refused")] {
            if count > 0 {
                text.push_str(&format!(", {count} {what}"));
            }
        }
        text
    }

    /// The id of the only job, or the numbers of several items.
    fn text(&self) -> String {
        match self.results.first() {
            Some((_, only)) if self.added == 1 && self.count() == 1 => views::job_id(&only.job_id).unwrap_or_default(),
            _ => self.summary(),
        }
    }

    /// Prints the results. Fails if an item was refused.
    fn print(&self, session: &Session, queue: &str) -> Result<(), Failure> {
        render::data(session.format, &AddedJobs::new(queue, &self.results), || self.text())?;
        if self.refused == 0 {
            return Ok(());
        }
        let refused = self.results.iter().filter(|(_, result)| !result.error.is_empty()).take(REFUSED_SHOWN_MAX);
        for (line, result) in refused {
            render::say(&render::one_line(&format!("line {line}: {}", result.error)));
        }
        let more = self.refused.saturating_sub(REFUSED_SHOWN_MAX as u64);
        if more > 0 {
            render::say(&format!("and {more} more"));
        }
        Err(Failure::Printed(ErrorKind::InvalidInput))
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use serde_json::json;

    use super::*;

    /// A command with only these flags.
    #[derive(Debug, Parser)]
    struct Line {
        #[command(flatten)]
        flags: AddFlags,
    }

    fn flags(more: &[&str]) -> AddFlags {
        let line = [["add", "orders", "--data", "-"].as_slice(), more].concat();
        Line::try_parse_from(line).expect("the flags are valid").flags
    }

    #[test]
    fn repeated_command_gives_the_same_ids() {
        let (plain, plant) = (flags(&[]), flags(&["--site", "plant"]));
        let id = |flags: &AddFlags, key: &str, line| {
            job_item(flags, run_id(flags, key), line, &json!({})).expect("it is valid").job_id
        };
        assert_eq!(id(&plain, "a", 1), id(&plain, "a", 1));
        for other in [id(&plain, "a", 2), id(&plain, "b", 1), id(&plant, "a", 1)] {
            assert_ne!(id(&plain, "a", 1), other);
        }
    }

    #[test]
    fn reference_is_a_text_or_number_of_the_item() {
        let flags = flags(&["--reference-field", "order"]);
        let reference = |input: Value| job_item(&flags, JobId::default(), 1, &input).map(|item| item.reference);
        assert_eq!(reference(json!({"order": "o-1"})), Ok("o-1".to_owned()));
        assert_eq!(reference(json!({"order": 7})), Ok("7".to_owned()));
        for input in [json!({}), json!({"order": null}), json!({"order": ""}), json!({"order": [1]}), json!(7)] {
            assert!(reference(input.clone()).is_err(), "{input}");
        }
    }

    #[test]
    fn requests_are_limited_in_number_and_size() {
        let mut batch = Batch::new("orders", Vec::new());
        for line in 1..ITEMS_MAX as u64 {
            batch.push(line, v1::JobItem::default());
        }
        assert!(!batch.is_full());
        batch.push(ITEMS_MAX as u64, v1::JobItem::default());
        assert!(batch.is_full());
        let mut batch = Batch::new("orders", Vec::new());
        batch.push(1, v1::JobItem { input: vec![b' '; ITEMS_BYTES], ..v1::JobItem::default() });
        assert!(batch.is_full());
    }

    #[test]
    fn report_counts_every_item_and_keeps_few() {
        let added = || v1::AddedJob { job_id: vec![1; 16], ..v1::AddedJob::default() };
        let refused = || v1::AddedJob { error: "not JSON".to_owned(), ..v1::AddedJob::default() };
        let mut report = Report::default();
        report.add(1, added());
        assert_eq!(report.text(), "01010101-0101-0101-0101-010101010101");
        report.add(2, v1::AddedJob { existing: true, ..added() });
        for line in 3..100 {
            report.add(line, refused());
        }
        assert_eq!(report.text(), "1 job added, 1 already in the queue, 97 refused");
        assert_eq!(report.results.len(), REFUSED_SHOWN_MAX);
    }

    #[test]
    fn interrupted_command_can_be_continued() {
        let lost = || Error::new(ErrorKind::Unavailable, "no connection");
        let next_step = interrupted(lost(), &Report { added: 500, ..Report::default() }, "k").next_step;
        let expected = "500 jobs were added. Repeat the command with `--idempotency-key k` to add only the others.";
        assert_eq!(next_step.as_deref(), Some(expected));
        let unknown = Error::new(ErrorKind::NotFound, "queue `a` does not exist");
        assert_eq!(interrupted(unknown, &Report::default(), "k").next_step, None);
    }
}
