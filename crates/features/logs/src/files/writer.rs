//! The thread that writes the log files. A slow or failing disk only loses lines.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::time::{Duration, Instant};

use fleet_core::{Clock, SystemClock, site_clock};
use tokio::sync::watch;

use super::{Folder, Log};
use crate::settings::Setup;
use crate::{Health, Line};

/// Lines that wait for the thread. Further lines are dropped.
const WAITING_LINES_MAX: usize = 8_192;
/// How long the first line of a batch waits for more.
const GATHER: Duration = Duration::from_millis(10);
/// Interval of the cleanup.
const CLEAN_EVERY: Duration = Duration::from_secs(3_600);
/// The output counts as failing for this time after a failure. Then the thread tries again, also without a new line.
const RETRY_AFTER: Duration = Duration::from_secs(5);

/// Accepts lines without blocking. The thread ends when this value is dropped.
pub(crate) struct FileWriter {
    messages: SyncSender<Message>,
    health: Arc<Health>,
}

enum Message {
    Line(Log, Arc<Line>),
    /// Dropped once all earlier lines were written or lost.
    Flush(SyncSender<()>),
}

impl FileWriter {
    pub(crate) fn start(setup: watch::Receiver<Setup>) -> io::Result<Self> {
        let (messages, waiting) = sync_channel(WAITING_LINES_MAX);
        let health = Arc::new(Health::new("file"));
        let thread = Thread { setup, health: Arc::clone(&health), folder: None, cleaned: None, failed: None };
        std::thread::Builder::new().name("fleet-log-files".to_owned()).spawn(move || thread.run(&waiting))?;
        Ok(Self { messages, health })
    }

    pub(crate) fn health(&self) -> &Health {
        &self.health
    }

    pub(crate) fn push(&self, log: Log, line: Arc<Line>) {
        if self.messages.try_send(Message::Line(log, line)).is_err() {
            self.health.count_dropped(1);
        }
    }

    pub(crate) fn flush(&self, timeout: Duration) {
        let (done, flushed) = sync_channel(1);
        // A full queue means that the disk is stuck.
        if self.messages.try_send(Message::Flush(done)).is_ok() {
            let _ended = flushed.recv_timeout(timeout);
        }
    }
}

struct Thread {
    setup: watch::Receiver<Setup>,
    health: Arc<Health>,
    folder: Option<Folder>,
    /// Time of the last cleanup of `folder`, and whether the node knew its site's time then.
    cleaned: Option<(Instant, bool)>,
    /// Time of the last failure.
    failed: Option<Instant>,
}

impl Thread {
    fn run(mut self, waiting: &Receiver<Message>) {
        loop {
            let first = match waiting.recv_timeout(if self.health.is_failing() { RETRY_AFTER } else { CLEAN_EVERY }) {
                Err(RecvTimeoutError::Disconnected) => return,
                first => first.ok(),
            };
            std::thread::sleep(GATHER);
            let (mut batch, mut flushes) = (BTreeMap::<Log, Vec<Arc<Line>>>::new(), Vec::new());
            for message in first.into_iter().chain(waiting.try_iter().take(WAITING_LINES_MAX)) {
                match message {
                    Message::Line(log, line) => batch.entry(log).or_default().push(line),
                    Message::Flush(done) => flushes.push(done),
                }
            }
            let setup = self.setup.borrow().clone();
            if setup.outputs.has_files {
                self.write(&setup, batch);
            } else {
                self.folder = None;
            }
            drop(flushes);
        }
    }

    fn write(&mut self, setup: &Setup, mut batch: BTreeMap<Log, Vec<Arc<Line>>>) {
        if batch.is_empty() {
            // Tests whether the folder can be written.
            batch.insert(Log::Application, Vec::new());
        }
        let mut failure = None;
        for (log, lines) in batch {
            if let Err(error) = self.open(setup).and_then(|folder| folder.append(log, &lines, SystemClock.now())) {
                self.health.count_dropped(lines.len());
                failure = Some(error);
            }
        }
        match failure {
            Some(error) => {
                self.failed = Some(Instant::now());
                self.health.fail(&format!("write to {}: {error}", setup.folder().display()));
            }
            None if self.failed.is_some_and(|at| at.elapsed() < RETRY_AFTER) => {}
            None => self.health.succeed(),
        }
    }

    /// The folder of `setup`, after its cleanup if that is due.
    fn open(&mut self, setup: &Setup) -> io::Result<&mut Folder> {
        let folder = match self.folder.take().filter(|folder| folder.has(setup)) {
            Some(folder) => folder,
            None => {
                self.cleaned = None;
                Folder::open(setup.clone(), SystemClock.now())?
            }
        };
        let folder = self.folder.insert(folder);
        // No file has an age until the node knows its site's time.
        let has_time = site_clock().is_set();
        if self.cleaned.is_none_or(|(at, had_time)| at.elapsed() >= CLEAN_EVERY || has_time && !had_time) {
            self.cleaned = Some((Instant::now(), has_time));
            if let Err(error) = folder.clean(SystemClock.now()) {
                tracing::warn!(%error, "old log files were not deleted");
            }
        }
        Ok(folder)
    }
}
