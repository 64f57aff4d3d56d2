//! The outputs of a process. They outlive a restart of the node.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::Error;
use parking_lot::Mutex;
use reqwest::Client;
use tokio::sync::watch;

use crate::export::{Origin, Protocol, Remote, otlp};
use crate::files::{FileWriter, Log};
use crate::settings::Setup;
use crate::traces::Span;
use crate::{Health, Level, Line};

/// Accepts lines without blocking. A cheap handle.
#[derive(Clone)]
pub struct Logs(Arc<Inner>);

struct Inner {
    setup: watch::Sender<Setup>,
    origin: Mutex<Origin>,
    files: FileWriter,
    http: Remote<Arc<Line>>,
    otlp: Remote<Arc<Line>>,
    traces: Remote<Span>,
}

impl Logs {
    /// Starts the thread that writes the files of `node`. The remote outputs also need [`Self::export`].
    ///
    /// # Errors
    /// If the thread cannot be started.
    pub fn start(node: &str, setup: Setup) -> io::Result<Self> {
        let sender = watch::Sender::new(setup.clone());
        let logs = Self(Arc::new(Inner {
            files: FileWriter::start(sender.subscribe())?,
            setup: sender,
            origin: Mutex::new(Origin {
                node: node.to_owned(),
                site: String::new(),
                service: setup.outputs.service.clone(),
            }),
            http: Remote::new("http", Protocol::Json, Origin::lines),
            otlp: Remote::new("otlp", Protocol::Otlp, otlp::logs),
            traces: Remote::new("traces", Protocol::Otlp, otlp::traces),
        }));
        logs.configure(setup);
        Ok(logs)
    }

    /// Applies `setup` to the following lines.
    pub fn configure(&self, setup: Setup) {
        self.0.http.set_target(setup.outputs.http.clone());
        self.0.otlp.set_target(setup.outputs.otlp_logs.clone());
        self.0.traces.set_target(setup.outputs.otlp_traces.clone());
        if !setup.outputs.has_files {
            self.0.files.health().reset();
        }
        self.0.setup.send_replace(setup);
    }

    /// Sets the names that the remote outputs send. A node learns its site only when it joins.
    pub fn identify(&self, origin: Origin) {
        *self.0.origin.lock() = origin;
    }

    /// The current settings.
    pub fn setup(&self) -> watch::Receiver<Setup> {
        self.0.setup.subscribe()
    }

    /// Passes a line of the application to all its outputs.
    pub fn write(&self, line: Line) {
        let (bytes, line) = (line.bytes(), Arc::new(line));
        self.0.http.push(Arc::clone(&line), bytes);
        self.0.otlp.push(Arc::clone(&line), bytes);
        if line.level == Level::Error {
            self.0.files.push(Log::Errors, Arc::clone(&line));
        }
        self.0.files.push(Log::Application, line);
    }

    /// Writes a line only to the file of `log`.
    pub(crate) fn record(&self, log: Log, line: Line) {
        self.0.files.push(log, Arc::new(line));
    }

    pub(crate) fn traces(&self) -> &Remote<Span> {
        &self.0.traces
    }

    /// A text for each failing output.
    pub fn warnings(&self) -> Vec<String> {
        let Inner { files, http, otlp, traces, .. } = &*self.0;
        let all = [files.health(), http.outbox().health(), otlp.outbox().health(), traces.outbox().health()];
        all.into_iter().filter_map(Health::warning).collect()
    }

    /// Sends lines and traces to their servers, forever. `client` is called for each request.
    pub async fn export(&self, client: impl Fn() -> Result<Client, Error>) {
        let origin = || self.0.origin.lock().clone();
        let Inner { http, otlp, traces, .. } = &*self.0;
        tokio::join!(http.run(&client, &origin), otlp.run(&client, &origin), traces.run(&client, &origin));
    }

    /// Completes when each remote output has sent everything, or fails.
    pub async fn exported(&self) {
        self.0.http.outbox().drained().await;
        self.0.otlp.outbox().drained().await;
        self.0.traces.outbox().drained().await;
    }

    /// Waits until the files have all earlier lines, but no longer than `timeout`.
    pub fn flush(&self, timeout: Duration) {
        self.0.files.flush(timeout);
    }
}
