//! Writes log lines on a separate thread, so that a blocked log never stops or delays the node.
//!
//! A closed pipe, a full disk or a stalled reader only loses log lines. Lost lines are counted and reported when the
//! log is writable again.

use std::io::{self, Write};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};
use std::time::{Duration, Instant};

use fleet_logs::Health;
use metrics::counter;

/// Log lines waiting to be written. Further lines are dropped.
const WAITING_LINES_MAX: usize = 4_096;
/// Retry interval for a full queue at the end of the process.
const RETRY_EVERY: Duration = Duration::from_millis(10);
/// Counter of log lines that were not written.
pub(super) const DROPPED_LINES: &str = "fleet_log_lines_dropped_total";

/// Accepts log lines without blocking. A cheap handle.
#[derive(Clone, Debug)]
pub(super) struct LogWriter {
    messages: SyncSender<Message>,
    health: Arc<Health>,
}

enum Message {
    Line(Vec<u8>),
    /// Answered once all earlier lines were written or dropped.
    Flush(SyncSender<()>),
}

impl LogWriter {
    /// Starts the thread that writes to `output`. `report` formats the line with the number of lost lines.
    pub(super) fn start(
        output: impl Write + Send + 'static,
        report: impl Fn(u64) -> String + Send + 'static,
    ) -> io::Result<Self> {
        let (messages, waiting) = sync_channel(WAITING_LINES_MAX);
        let health = Arc::new(Health::new("console"));
        let mut writing = Writing { output, report, health: Arc::clone(&health), is_mid_line: false };
        // The thread ends with the last handle.
        std::thread::Builder::new().name("fleet-log".to_owned()).spawn(move || writing.run(&waiting))?;
        Ok(Self { messages, health })
    }

    /// Waits until all earlier lines were written, but no longer than `timeout`.
    pub(super) fn flush(&self, timeout: Duration) {
        let deadline = Instant::now() + timeout;
        let (done, flushed) = sync_channel(1);
        // The queue may be full for a moment, or forever if the output is stuck.
        while let Err(TrySendError::Full(_)) = self.messages.try_send(Message::Flush(done.clone())) {
            if Instant::now() >= deadline {
                return;
            }
            std::thread::sleep(RETRY_EVERY);
        }
        let _flushed = flushed.recv_timeout(deadline.saturating_duration_since(Instant::now()));
    }
}

/// The subscriber passes each line in one call.
impl Write for LogWriter {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        match self.messages.try_send(Message::Line(line.to_vec())) {
            Ok(()) => {}
            Err(TrySendError::Full(_) | TrySendError::Disconnected(_)) => count_dropped(&self.health),
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn count_dropped(health: &Health) {
    health.lose_line();
    counter!(DROPPED_LINES).increment(1);
}

/// The thread's side.
struct Writing<Output, Report> {
    output: Output,
    report: Report,
    health: Arc<Health>,
    /// Whether the last line was written only in part.
    is_mid_line: bool,
}

impl<Output: Write, Report: Fn(u64) -> String> Writing<Output, Report> {
    fn run(&mut self, waiting: &Receiver<Message>) {
        while let Ok(message) = waiting.recv() {
            match message {
                Message::Line(line) => {
                    if !(self.report_dropped() && self.write(&line)) {
                        count_dropped(&self.health);
                    }
                }
                Message::Flush(done) => {
                    self.report_dropped();
                    // The caller may have stopped waiting.
                    let _received = done.try_send(());
                }
            }
        }
    }

    /// Reports the number of lost lines, if any. Returns whether the log is writable.
    fn report_dropped(&mut self) -> bool {
        let dropped = self.health.dropped();
        if dropped == 0 {
            return true;
        }
        let report = (self.report)(dropped);
        let is_written = self.write(report.as_bytes());
        if is_written {
            self.health.mark_reported(dropped);
        }
        is_written
    }

    fn write(&mut self, line: &[u8]) -> bool {
        if self.is_mid_line && !self.write_bytes(b"\n") {
            return false;
        }
        self.write_bytes(line)
    }

    fn write_bytes(&mut self, mut bytes: &[u8]) -> bool {
        while !bytes.is_empty() {
            match self.output.write(bytes) {
                Ok(0) => return false,
                Ok(written) => {
                    bytes = bytes.get(written..).unwrap_or_default();
                    self.is_mid_line = !bytes.is_empty();
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(_) => return false,
            }
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Mutex, MutexGuard};

    use super::*;

    const FLUSH_TIMEOUT: Duration = Duration::from_secs(10);

    /// An output that takes `room` more bytes and then fails, as a full disk does.
    #[derive(Clone, Default)]
    struct Disk(Arc<Mutex<(Vec<u8>, usize)>>);

    impl Disk {
        fn lock(&self) -> MutexGuard<'_, (Vec<u8>, usize)> {
            self.0.lock().expect("no test panics while it writes")
        }

        fn text(&self) -> String {
            String::from_utf8(self.lock().0.clone()).expect("log lines are text")
        }
    }

    impl Write for Disk {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            let mut disk = self.lock();
            let taken = bytes.len().min(disk.1);
            if taken == 0 {
                return Err(io::ErrorKind::StorageFull.into());
            }
            disk.0.extend(&bytes[..taken]);
            disk.1 -= taken;
            Ok(taken)
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn lost_lines_are_reported_when_the_disk_has_room_again() {
        let disk = Disk::default();
        let mut log = LogWriter::start(disk.clone(), |lines| format!("lost {lines}\n")).unwrap();
        disk.lock().1 = 8;
        for line in ["one\n", "two two\n", "three\n"] {
            log.write_all(line.as_bytes()).expect("a node never sees a failing log");
        }
        log.flush(FLUSH_TIMEOUT);
        assert_eq!(disk.text(), "one\ntwo ");
        disk.lock().1 = 1_000;
        log.write_all(b"four\n").unwrap();
        log.flush(FLUSH_TIMEOUT);
        assert_eq!(disk.text(), "one\ntwo \nlost 2\nfour\n");
    }

    #[test]
    fn stalled_reader_loses_lines_and_never_blocks() {
        let (reader, writer) = io::pipe().unwrap();
        let mut log = LogWriter::start(writer, |lines| format!("lost {lines}\n")).unwrap();
        let line = [b'x'; 1_024];
        for _ in 0..2 * WAITING_LINES_MAX {
            log.write_all(&line).unwrap();
        }
        assert!(log.health.dropped() > 0, "the queue is bounded");
        drop(reader);
    }
}
