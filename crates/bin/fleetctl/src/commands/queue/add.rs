//! `queue add`: adds one job for each item of the data, in as many requests as needed.
//!
//! The id of a job is derived from the idempotency key and the line of its item. So an interrupted command can be
//! repeated.

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use fleet_core::limits::INPUT_BYTES_MAX;
use fleet_core::{Error, ErrorKind, JobId, Timestamp};
use fleet_operations::input::{Moment, Text};
use fleet_operations::queues;
use fleet_operations::views::AddedJobs;
use fleet_operations::views::queue::AddedJob;
use serde_json::Value;

use super::items::{Item, Items};
use crate::commands::selection::quoted;
use crate::commands::workflow::source_of;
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
    // Also without items, a wrong name of a site is refused.
    session.client_at(flags.site.as_deref())?;
    let source = source_of(session, flags.workflow.as_deref()).await?;
    let key = flags.idempotency_key.clone().unwrap_or_else(|| JobId::generate().to_string());
    let mut report = Report { keeps_all: session.format != Format::Table, ..Report::default() };
    let send = async |items, report: &mut Report| {
        let (queue, idempotency_key) = (flags.queue.clone(), Some(Text(key.clone())));
        let items = queues::Items { queue, source: source.clone(), items, idempotency_key };
        interruption::advise(how_to_continue(report, &key))?;
        let added = session.run(queues::ADD, flags.site.as_deref(), items).await?;
        added.jobs.into_iter().for_each(|job| report.add(job));
        progress::show(&format!("{} …", report.summary()));
        interruption::advise(how_to_continue(report, &key))
    };
    let sent = send_all(&flags, &mut report, send).await;
    progress::show("");
    sent.map_err(|error| interrupted(error, &report, &key))?;
    report.print(session, &flags.queue)
}

/// Reads the data, and gives its items to `send` in batches.
async fn send_all(
    flags: &AddFlags,
    report: &mut Report,
    send: impl AsyncFn(Vec<queues::Item>, &mut Report) -> Result<(), Error>,
) -> Result<(), Error> {
    let (mut items, mut batch) = (Items::open(&flags.data)?, Batch::default());
    while let Some(Item { line, input }) = items.next()? {
        match input.and_then(|input| job_item(flags, line, input)) {
            Ok((item, bytes)) => batch.push(item, bytes),
            Err(reason) => report.add(AddedJob { line, error: Some(reason), ..AddedJob::default() }),
        }
        if batch.is_full() {
            send(std::mem::take(&mut batch).items, report).await?;
        }
    }
    if batch.items.is_empty() { Ok(()) } else { send(batch.items, report).await }
}

/// The item in `line` with the size of its input, or the reason why it cannot be one.
fn job_item(flags: &AddFlags, line: u64, input: Value) -> Result<(queues::Item, usize), String> {
    let reference = match &flags.reference_field {
        None => String::new(),
        Some(field) => match &input[field.as_str()] {
            Value::String(text) if !text.is_empty() => text.clone(),
            Value::Number(number) => number.to_string(),
            _ => return Err(format!("the field `{field}` has no text or number for the reference")),
        },
    };
    let bytes = input.to_string().len();
    if bytes > INPUT_BYTES_MAX {
        return Err(format!("the item has {bytes} bytes, at most {INPUT_BYTES_MAX} are allowed"));
    }
    let [not_before, deadline] = [flags.not_before, flags.deadline].map(|ms| Moment(Timestamp(ms.unwrap_or_default())));
    let (input, line) = (Some(input), Some(line));
    Ok((queues::Item { input, reference, not_before, deadline, priority: flags.priority, line }, bytes))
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
#[derive(Default)]
struct Batch {
    items: Vec<queues::Item>,
    bytes: usize,
}

impl Batch {
    fn push(&mut self, item: queues::Item, bytes: usize) {
        self.bytes += bytes;
        self.items.push(item);
    }

    fn is_full(&self) -> bool {
        self.items.len() >= ITEMS_MAX || self.bytes >= ITEMS_BYTES
    }
}

/// The results so far.
#[derive(Debug, Default)]
struct Report {
    added: u64,
    existing: u64,
    refused: u64,
    /// All results, or only the first one and some refused ones.
    results: Vec<AddedJob>,
    keeps_all: bool,
}

impl Report {
    fn add(&mut self, result: AddedJob) {
        let (is_first, is_refused) = (self.count() == 0, result.error.is_some());
        let count = match (is_refused, result.existing) {
            (true, _) => &mut self.refused,
            (false, true) => &mut self.existing,
            (false, false) => &mut self.added,
        };
        *count += 1;
        if self.keeps_all || is_first || (is_refused && self.results.len() < REFUSED_SHOWN_MAX) {
            self.results.push(result);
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
            Some(only) if self.added == 1 && self.count() == 1 => only.job_id.clone().unwrap_or_default(),
            _ => self.summary(),
        }
    }

    /// Prints the results. Fails if an item was refused.
    fn print(&self, session: &Session, queue: &str) -> Result<(), Failure> {
        render::data(session.format, &AddedJobs::new(queue, self.results.clone()), || self.text())?;
        if self.refused == 0 {
            return Ok(());
        }
        let refused = self
            .results
            .iter()
            .filter_map(|result| Some((result.line, result.error.as_ref()?)))
            .take(REFUSED_SHOWN_MAX);
        for (line, error) in refused {
            render::say(&render::one_line(&format!("line {line}: {error}")));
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
    fn reference_is_a_text_or_number_of_the_item() {
        let flags = flags(&["--reference-field", "order"]);
        let reference = |input: Value| job_item(&flags, 1, input).map(|(item, _)| item.reference);
        assert_eq!(reference(json!({"order": "o-1"})), Ok("o-1".to_owned()));
        assert_eq!(reference(json!({"order": 7})), Ok("7".to_owned()));
        for input in [json!({}), json!({"order": null}), json!({"order": ""}), json!({"order": [1]}), json!(7)] {
            assert!(reference(input.clone()).is_err(), "{input}");
        }
    }

    #[test]
    fn requests_are_limited_in_number_and_size() {
        let mut batch = Batch::default();
        for _ in 1..ITEMS_MAX {
            batch.push(queues::Item::default(), 0);
        }
        assert!(!batch.is_full());
        batch.push(queues::Item::default(), 0);
        assert!(batch.is_full());
        let mut batch = Batch::default();
        batch.push(queues::Item::default(), ITEMS_BYTES);
        assert!(batch.is_full());
    }

    #[test]
    fn report_counts_every_item_and_keeps_few() {
        let added = || AddedJob { job_id: fleet_operations::views::job_id(&[1; 16]), ..AddedJob::default() };
        let refused = |line| AddedJob { line, error: Some("not JSON".to_owned()), ..AddedJob::default() };
        let mut report = Report::default();
        report.add(added());
        assert_eq!(report.text(), "01010101-0101-0101-0101-010101010101");
        report.add(AddedJob { existing: true, ..added() });
        for line in 3..100 {
            report.add(refused(line));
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
