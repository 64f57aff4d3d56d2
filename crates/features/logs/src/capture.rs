//! The layers of the subscriber that turn events into lines.
//!
//! The configured level applies to [`application`]. [`records`] does not depend on it: the audit log is complete at every
//! level, and the log of a job has its steps.

use std::fmt;

use fleet_core::text::cut;
use fleet_core::{Clock, SystemClock};
use parking_lot::Mutex;
use serde_json::{Map, Value};
use tracing::field::{Field, Visit};
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Metadata, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::filter_fn;
use tracing_subscriber::layer::Context;
use tracing_subscriber::registry::LookupSpan;

use crate::files::Log;
use crate::line::JOB;
use crate::{Level, Line, Logs};

/// The target of the events with entries of the audit log. Only administrators may read them, so they go to no other output.
pub const AUDIT_TARGET: &str = "fleet_audit";
/// The modules that log within the span of a job.
const JOB_MODULES: [&str; 4] =
    ["fleet_node::actors::robot::jobs", "fleet_node::execution", "fleet_job_runtime", "fleet_effects"];
/// Jobs per second whose steps are recorded. A file for each of thousands of short jobs would slow the node down.
const DETAILED_JOBS_PER_SECOND_MAX: u32 = 50;
/// Longest message or value. It fits a backtrace.
const TEXT_BYTES_MAX: usize = 16 * 1024;

/// The layer for `application.log`, `errors.log` and the remote outputs. Its filter must exclude [`AUDIT_TARGET`].
pub fn application<S: Subscriber + for<'a> LookupSpan<'a>>(logs: Logs) -> impl Layer<S> {
    Application(logs)
}

/// The layer for `audit.log` and the logs of jobs. It also stores the fields of spans for [`application`].
pub fn records<S: Subscriber + for<'a> LookupSpan<'a>>(logs: Logs) -> impl Layer<S> {
    let filter = filter_fn(|metadata| metadata.target() == AUDIT_TARGET || may_concern_job(metadata));
    Records { logs, detailed: Mutex::default() }.with_filter(filter.with_max_level_hint(LevelFilter::DEBUG))
}

fn may_concern_job(metadata: &Metadata<'_>) -> bool {
    let has_job = metadata.fields().field(JOB).is_some();
    level_of(metadata) >= Level::Info && has_job
        || level_of(metadata) >= Level::Debug && JOB_MODULES.iter().any(|module| metadata.target().starts_with(module))
}

struct Application(Logs);

impl<S: Subscriber + for<'a> LookupSpan<'a>> Layer<S> for Application {
    fn on_event(&self, event: &Event<'_>, context: Context<'_, S>) {
        self.0.write(line_of(event, &context));
    }
}

struct Records {
    logs: Logs,
    /// The current second, and the number of jobs that started in it.
    detailed: Mutex<(u64, u32)>,
}

/// Marks the span of a job whose steps are recorded.
struct Detailed;

impl Records {
    fn admits_job(&self) -> bool {
        let second = SystemClock.now().0 / 1_000;
        let mut detailed = self.detailed.lock();
        *detailed = (second, if detailed.0 == second { detailed.1.saturating_add(1) } else { 1 });
        detailed.1 <= DETAILED_JOBS_PER_SECOND_MAX
    }
}

impl<S: Subscriber + for<'a> LookupSpan<'a>> Layer<S> for Records {
    fn on_new_span(&self, attributes: &Attributes<'_>, id: &Id, context: Context<'_, S>) {
        let Some(span) = context.span(id) else { return };
        let mut fields = Fields::default();
        attributes.record(&mut fields);
        let mut extensions = span.extensions_mut();
        if fields.0.iter().any(|(name, _)| *name == JOB) && self.admits_job() {
            extensions.insert(Detailed);
        }
        extensions.insert(fields);
    }

    fn on_record(&self, id: &Id, values: &Record<'_>, context: Context<'_, S>) {
        if let Some(span) = context.span(id)
            && let Some(fields) = span.extensions_mut().get_mut::<Fields>()
        {
            values.record(fields);
        }
    }

    fn on_event(&self, event: &Event<'_>, context: Context<'_, S>) {
        if event.metadata().target() == AUDIT_TARGET {
            return self.logs.record(Log::Audit, line_of(event, &context));
        }
        let mut spans = context.event_scope(event).into_iter().flatten();
        if level_of(event.metadata()) >= Level::Info || spans.any(|span| span.extensions().get::<Detailed>().is_some())
        {
            let line = line_of(event, &context);
            if let Some(job) = line.job() {
                self.logs.record(Log::Job(job), line);
            }
        }
    }
}

fn line_of<S: Subscriber + for<'a> LookupSpan<'a>>(event: &Event<'_>, context: &Context<'_, S>) -> Line {
    let mut fields = Fields::default();
    event.record(&mut fields);
    let mut fields: Map<_, _> = fields.0.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
    let message = fields.shift_remove("message").as_ref().and_then(Value::as_str).unwrap_or_default().to_owned();
    for span in context.event_scope(event).into_iter().flatten() {
        for (name, value) in span.extensions().get::<Fields>().into_iter().flat_map(|fields| &fields.0) {
            fields.entry(*name).or_insert_with(|| value.clone());
        }
    }
    let metadata = event.metadata();
    Line { at: SystemClock.now(), level: level_of(metadata), target: metadata.target().to_owned(), message, fields }
}

fn level_of(metadata: &Metadata<'_>) -> Level {
    match *metadata.level() {
        tracing::Level::ERROR => Level::Error,
        tracing::Level::WARN => Level::Warn,
        tracing::Level::INFO => Level::Info,
        tracing::Level::DEBUG => Level::Debug,
        _ => Level::Trace,
    }
}

/// The fields of an event or a span. Most spans have no event, so only [`line_of`] builds a map.
#[derive(Default)]
struct Fields(Vec<(&'static str, Value)>);

impl Fields {
    fn set(&mut self, field: &Field, value: Value) {
        match self.0.iter_mut().find(|(name, _)| *name == field.name()) {
            Some((_, earlier)) => *earlier = value,
            None => self.0.push((field.name(), value)),
        }
    }
}

impl Visit for Fields {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.record_str(field, &format!("{value:?}"));
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.set(field, cut(value, TEXT_BYTES_MAX).into());
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.set(field, value.into());
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.set(field, value.into());
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.set(field, value.into());
    }
}
