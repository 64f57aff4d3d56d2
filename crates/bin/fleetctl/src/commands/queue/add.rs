//! `queue add`: adds one job for each item of the data, in as many requests as needed.
//!
//! All data is read before the first item is sent, so a file that cannot be read adds nothing. The exception is a
//! stream of JSON Lines, which may never end.
//!
//! The id of a job is derived from the idempotency key and the line of its item. So an interrupted command can be
//! repeated.

mod data;
mod dry_run;
mod report;
mod spool;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use fleet_batch::{Batch, Entry, Item, Items, Schema, unchecked};
use fleet_core::{Error, ErrorKind, JobId, Timestamp};
use fleet_operations::input::{Moment, Text};
use fleet_operations::queues;
use fleet_operations::submission::Source;
use fleet_protocol::row_digests::{FILE_AGAIN, Sampler};

use self::data::{Data, DataFlags};
use self::report::Report;
use self::spool::Spool;
use crate::commands::selection::quoted;
use crate::commands::workflow::{deployed_file, source_of};
use crate::error::Failure;
use crate::input::{parse_moment, parse_priority};
use crate::render::{self, Format};
use crate::session::Session;
use crate::{interruption, progress};

/// Examples below the help.
const AFTER_HELP: &str = "\
Examples:
  fleetctl queue add orders --data '{\"order\": 7}'
  fleetctl queue add orders --data @orders.xlsx --reference-field order --dry-run
  cat orders.csv | fleetctl queue add orders --data - --not-before 18:00
  fleetctl queue download orders --failed
  fleetctl queue add orders --data @orders-failed.xlsx";

/// Flags of `queue add`.
#[derive(Args, Debug)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct AddFlags {
    /// Name of the queue
    queue: String,
    #[command(flatten)]
    data: DataFlags,
    /// Show the first items and all problems, and add nothing
    #[arg(long)]
    dry_run: bool,
    /// Add nothing if an item is bad [default: report the bad items, and add the others]
    #[arg(long)]
    all_or_nothing: bool,
    /// If a failed job has the reference of an item but other data, continue that job with the new data
    #[arg(long)]
    replace_failed: bool,
    /// For items that continue failed jobs, answer a choice: its steps have happened, and count as done
    #[arg(long, value_name = "CHOICE")]
    keep: Vec<String>,
    /// Answer such a choice: its steps may run again. Without a choice: add a file whose rows were added before
    #[arg(long, value_name = "CHOICE", num_args = 0..=1, default_missing_value = FILE_AGAIN)]
    again: Vec<String>,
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
    let source = source_of(session, flags.workflow.as_deref(), flags.site.as_deref()).await?;
    let Data { reader, options, is_stream, name } = flags.data.open()?;
    let (schema, warning) = match schema_of(session, &flags, &source).await? {
        Ok(schema) => (schema, None),
        Err(reason) => (None, Some(unchecked(&reason))),
    };
    let mut items = Items::read(reader, &options, schema.as_ref())?;
    let warnings: Vec<String> = warning.into_iter().chain(items.layout().warning.clone()).collect();
    render::warn(&warnings);
    if flags.dry_run {
        return dry_run::run(session.format, &flags.queue, items, &warnings);
    }
    let key = flags.idempotency_key.clone().unwrap_or_else(|| JobId::generate().to_string());
    let mut sender = Sender { session, flags: &flags, source, key, file: None };
    let mut report = Report::new(items.layout().unit, session.format != Format::Table);
    let sent = if is_stream && items.layout().is_json_lines && !flags.all_or_nothing {
        sender.send_all(items.endless(), &mut report).await
    } else {
        let mut sampler = Sampler::default();
        let checked = check_all(&mut items, &mut report, &mut sampler)?;
        if report.refused > 0 && flags.all_or_nothing {
            let printed = report.print(session.format, &flags.queue);
            render::say("No job was added. Correct the data, and repeat the command.");
            return printed;
        }
        sender.file = name.map(|file| queues::AddedFile {
            file,
            total: Some(items.new_rows()),
            columns: items.layout().columns.clone().unwrap_or_default(),
            separator: items.layout().separator,
            reference_field: options.reference_field.clone().unwrap_or_default(),
            sample: Some(sampler.sample()),
        });
        // The report has the bad items already.
        let has_file = sender.file.is_some();
        let is_needed = |entry: &Result<Entry, Error>| has_file || !matches!(entry, Ok(Err(_)));
        sender.send_all(checked.items()?.filter(is_needed), &mut report).await
    };
    progress::show("");
    sent.map_err(|error| interrupted(error, &report, &sender.key))?;
    report.print(session.format, &flags.queue)
}

/// The input schema of the workflow that the items will run, or the reason why it is unknown.
async fn schema_of(
    session: &Session,
    flags: &AddFlags,
    source: &Source,
) -> Result<Result<Option<Schema>, String>, Error> {
    match workflow_file(session, flags, source).await {
        // A caller may be allowed to add jobs only.
        Err(error) if error.kind == ErrorKind::PermissionDenied && flags.workflow.is_none() => {
            let calls = session.calls_at(flags.site.as_deref(), true)?;
            let document = session.call(Box::pin(queues::item_schema(calls, flags.queue.clone()))).await?;
            Ok(document.map_err(String::from).and_then(|document| Ok(document.map(Schema::of_document).transpose()?)))
        }
        file => Ok(file?.and_then(|file| Ok(Schema::of_workflow(&file)?))),
    }
}

/// The workflow that the items will run, or the reason why it is unknown.
async fn workflow_file(session: &Session, flags: &AddFlags, source: &Source) -> Result<Result<Vec<u8>, String>, Error> {
    if let Some(file) = &source.bytes {
        return Ok(Ok(file.clone()));
    }
    if let Some(name) = source.name() {
        return deployed_file(session, name).await.map(Ok);
    }
    let which = queues::Which { queue: flags.queue.clone() };
    let queue = session.call(queues::GET.call(session.calls_at(flags.site.as_deref(), true)?, which)).await?;
    let Some(workflow) = queue.rules.workflow else {
        return Ok(Err("the queue names no workflow that you can see".to_owned()));
    };
    match deployed_file(session, &workflow).await {
        Err(error) if error.kind == ErrorKind::NotFound => {
            Ok(Err(format!("cannot read {workflow}: {}", error.message)))
        }
        file => file.map(Ok),
    }
}

/// Reads all data, and adds the bad items to `report` and the new valid ones to `sampler`. Returns all items, or none if none
/// is valid.
fn check_all(items: &mut Items<'_>, report: &mut Report, sampler: &mut Sampler) -> Result<Spool, Error> {
    let mut checked = Spool::new();
    let mut has_valid = false;
    for entry in &mut *items {
        let entry = entry?;
        checked.push(&entry)?;
        match entry {
            Ok(item) => {
                has_valid = true;
                if item.corrects.is_empty() {
                    sampler.add(&item.input, &item.reference);
                }
            }
            Err(refusal) => report.refuse(&refusal),
        }
    }
    render::warn(items.late_warnings());
    Ok(if has_valid { checked } else { Spool::new() })
}

/// Sends the requests of one command.
struct Sender<'a> {
    session: &'a Session,
    flags: &'a AddFlags,
    source: Source,
    key: String,
    /// With a file, the bad items are sent too, so that its batch has all rows.
    file: Option<queues::AddedFile>,
}

impl Sender<'_> {
    async fn send_all(
        &mut self,
        entries: impl Iterator<Item = Result<Entry, Error>>,
        report: &mut Report,
    ) -> Result<(), Error> {
        let mut batch = Batch::default();
        for entry in entries {
            match entry? {
                Err(refusal) if self.file.is_none() => report.refuse(&refusal),
                entry => {
                    if let Some(entries) = batch.push(entry) {
                        self.send(entries, report).await?;
                    }
                }
            }
        }
        match batch.finish() {
            Some(items) => self.send(items, report).await,
            None => Ok(()),
        }
    }

    async fn send(&mut self, entries: Vec<Entry>, report: &mut Report) -> Result<(), Error> {
        let Self { session, flags, source, key, file } = self;
        let moment = |ms: Option<u64>| Moment(Timestamp(ms.unwrap_or_default()));
        let job = |item: Item| queues::Item {
            not_before: moment(flags.not_before),
            deadline: moment(flags.deadline),
            priority: flags.priority,
            ..queues::Item::from(item)
        };
        let bad_rows = fleet_batch::bad_rows(&entries);
        report.has_corrections |= entries.iter().flatten().any(|item| !item.corrects.is_empty());
        let request = queues::Items {
            queue: flags.queue.clone(),
            source: source.clone(),
            items: entries.into_iter().flatten().map(job).collect(),
            idempotency_key: Some(Text(key.clone())),
            batch: file.clone(),
            bad_rows,
            replace_failed: flags.replace_failed,
            keep: flags.keep.clone(),
            again: flags.again.clone(),
        };
        interruption::advise(how_to_continue(report, key))?;
        let added = session.run(queues::ADD, flags.site.as_deref(), request).await?;
        if let Some(file) = file.as_mut().filter(|_| added.batch_id.is_some()) {
            file.sample = None;
        }
        report.batch_id = added.batch_id.or(report.batch_id.take());
        report.warning = added.warning.or(report.warning.take());
        added.jobs.into_iter().for_each(|job| report.add(job));
        progress::show(&format!("{} …", report.summary()));
        interruption::advise(how_to_continue(report, key))
    }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn interrupted_command_can_be_continued() {
        let lost = || Error::new(ErrorKind::Unavailable, "no connection");
        let mut report = Report::default();
        report.added = 500;
        let next_step = interrupted(lost(), &report, "k").next_step;
        let expected = "500 jobs were added. Repeat the command with `--idempotency-key k` to add only the others.";
        assert_eq!(next_step.as_deref(), Some(expected));
        let unknown = Error::new(ErrorKind::NotFound, "queue `a` does not exist");
        assert_eq!(interrupted(unknown, &Report::default(), "k").next_step, None);
    }
}
