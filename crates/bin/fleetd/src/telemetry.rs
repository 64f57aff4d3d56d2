//! Logs and metrics of the process: one subscriber, one recorder.

mod console;
mod descriptions;
mod filter;
mod log_writer;
mod reference;

use std::backtrace::{Backtrace, BacktraceStatus};
use std::convert::Infallible;
use std::io;
use std::time::Duration;

use fleet_core::error::chain;
use fleet_core::{Clock, Error, ErrorKind, SystemClock};
use fleet_logs::settings::Setup;
use fleet_logs::{Level, Line, Logs, capture};
use metrics_exporter_prometheus::{Matcher, PrometheusBuilder, PrometheusHandle};
use tokio::sync::watch;
use tracing_subscriber::filter::{FilterExt, LevelFilter, filter_fn};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{EnvFilter, Layer, Registry, reload};

use crate::config::{LogFormat, Settings};
use crate::daemon::Process;
use console::Stream;
use log_writer::LogWriter;
pub use reference::reference;

/// Buckets for durations, seconds: from a fast commit to a job that runs for a day.
const DURATION_BUCKETS_SECONDS: &[f64] = &[
    0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0, 60.0, 300.0, 900.0,
    3_600.0, 14_400.0, 86_400.0,
];

/// Time limit for writing the remaining log lines when the process ends.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// The log of this process. Dropping it writes the queued lines.
pub struct Log {
    console: LogWriter,
    outputs: Logs,
    filter: reload::Handle<EnvFilter, Registry>,
}

impl Log {
    /// The files and the remote outputs.
    pub fn outputs(&self) -> Logs {
        self.outputs.clone()
    }

    /// Runs `node`. Meanwhile it sends lines to the remote outputs, and follows the settings of `process`.
    ///
    /// # Errors
    /// That of `node`.
    pub async fn accompany(
        &self,
        process: &Process,
        node: impl Future<Output = Result<(), Error>>,
    ) -> Result<(), Error> {
        let (outputs, exporting) = (self.outputs(), process.clone());
        let export = tokio::spawn(async move { outputs.export(|| exporting.http_client()).await });
        let ended = tokio::select! {
            ended = node => ended,
            never = self.follow(process.settings.subscribe()) => match never {},
        };
        if let Err(error) = &ended {
            // The command line prints the error on the console.
            let (at, target, message) = (SystemClock.now(), "fleetd".to_owned(), chain(error));
            self.outputs.write(Line { at, level: Level::Error, target, message, ..Line::default() });
        }
        let _timed_out = tokio::time::timeout(FLUSH_TIMEOUT, self.outputs.exported()).await;
        export.abort();
        ended
    }

    async fn follow(&self, mut settings: watch::Receiver<Settings>) -> Infallible {
        while settings.changed().await.is_ok() {
            let settings = settings.borrow_and_update().clone();
            self.outputs.configure(setup(&settings));
            match filter_of(&settings) {
                // This fails only if another subscriber was started first.
                Ok(filter) => drop(self.filter.reload(filter)),
                Err(error) => tracing::warn!(%error, "the log level stays as it was"),
            }
        }
        std::future::pending().await
    }
}

impl Drop for Log {
    fn drop(&mut self) {
        self.outputs.flush(FLUSH_TIMEOUT);
        self.console.flush(FLUSH_TIMEOUT);
    }
}

/// Starts logging. Call it once per process, after [`start_metrics`].
///
/// # Errors
/// `InvalidInput` if the level is neither a level nor directives; `Internal` if a thread that writes cannot be started.
pub fn start_logs(settings: &Settings) -> Result<Log, Error> {
    let (filter, handle) = reload::Layer::new(filter_of(settings)?);
    let failed = |source: io::Error| Error::new(ErrorKind::Internal, "start the log thread").with_source(source);
    let outputs = Logs::start(&settings.name, setup(settings)).map_err(failed)?;
    let (stream, format) = (Stream(outputs.setup()), settings.log_format);
    let is_terminal = stream.is_terminal();
    let writer = LogWriter::start(stream, move |lines| dropped_lines_report(format, lines)).map_err(failed)?;
    let log = Log { console: writer.clone(), outputs: outputs.clone(), filter: handle };
    let console = tracing_subscriber::fmt::layer()
        .with_writer(move || writer.clone())
        .with_ansi(is_terminal)
        // The subscriber reports its own errors with `eprintln!`, which panics where standard error cannot be written.
        .log_internal_errors(false);
    let console = match format {
        LogFormat::Text => console.boxed(),
        LogFormat::Json => console.json().boxed(),
    };
    let without_audit = filter_fn(|metadata| metadata.target() != capture::AUDIT_TARGET);
    let filter = FilterExt::and(filter, without_audit.with_max_level_hint(LevelFilter::TRACE));
    let application = console.and_then(capture::application(outputs.clone())).with_filter(filter);
    // A second start in one process (tests) keeps the first subscriber; `try_init` then fails.
    let _already_started = Registry::default().with(application).with(capture::records(outputs)).try_init();
    // The default hook writes to standard error itself, and blocks if the reader is stuck.
    std::panic::set_hook(Box::new(|panic| {
        let backtrace = Backtrace::capture();
        let trace =
            if backtrace.status() == BacktraceStatus::Captured { format!("\n{backtrace}") } else { String::new() };
        tracing::error!("{panic}{trace}");
    }));
    Ok(log)
}

/// The filter for the level of `settings`. The optional lines depend only on their own keys.
fn filter_of(settings: &Settings) -> Result<EnvFilter, Error> {
    let optional = [
        (fleet_http_server::ACCESS_TARGET, settings.log.has_access),
        (fleet_monitor::PERFORMANCE_TARGET, settings.log.has_performance),
    ];
    optional.into_iter().try_fold(level_filter(&settings.log_level)?, |filter, (target, is_on)| {
        let directive = format!("{target}={}", if is_on { "info" } else { "off" }).parse();
        let failed = |source| Error::new(ErrorKind::Internal, "set the log level").with_source(source);
        Ok(filter.add_directive(directive.map_err(failed)?))
    })
}

/// The filter for `level`.
pub(crate) fn level_filter(level: &str) -> Result<EnvFilter, Error> {
    filter::directives(level).and_then(|directives| EnvFilter::try_new(directives).ok()).ok_or_else(|| {
        Error::new(ErrorKind::InvalidInput, format!("invalid log level `{}`", level.escape_debug()))
            .with_next_step("Use error, warn, info, debug or trace, or directives such as info,fleet_node=debug.")
    })
}

fn setup(settings: &Settings) -> Setup {
    Setup {
        outputs: settings.log.clone(),
        is_json: settings.log_format == LogFormat::Json,
        data_dir: settings.data_dir.clone(),
        reserve_bytes: settings.reserve_bytes,
    }
}

/// The log line that reports `lines` lost lines, in the subscriber's format.
fn dropped_lines_report(format: LogFormat, lines: u64) -> String {
    let (now, message) = (SystemClock.now(), "log lines were lost: standard error could not be written");
    match format {
        LogFormat::Text => format!("{now}  WARN fleetd::telemetry: {message} lines={lines}\n"),
        LogFormat::Json => {
            let fields = serde_json::json!({"message": message, "lines": lines});
            let line = serde_json::json!({
                "timestamp": now.to_string(), "level": "WARN", "fields": fields, "target": "fleetd::telemetry"
            });
            format!("{line}\n")
        }
    }
}

/// Installs the process's metrics recorder and returns the handle that renders it. The caller must run `run_upkeep`
/// periodically, or histograms grow.
///
/// # Errors
/// `Internal` if a recorder is already installed.
pub fn start_metrics() -> Result<PrometheusHandle, Error> {
    PrometheusBuilder::new()
        .set_buckets_for_metric(Matcher::Suffix("_seconds".to_owned()), DURATION_BUCKETS_SECONDS)
        .and_then(PrometheusBuilder::install_recorder)
        .inspect(|_| descriptions::register())
        .map_err(|source| Error::new(ErrorKind::Internal, "install the metrics recorder").with_source(source))
}
