//! Passes on the output of processes while they run, as text without secrets.

use std::fmt;
use std::sync::Arc;

use fleet_code::Progress;
use fleet_core::text::cut;
use fleet_core::{Clock, JobId, SystemClock, Timestamp};
use fleet_effect_api::EffectContext;
use fleet_workflow::machine::command::EffectPath;

use crate::guard::protocol::Stream;
use crate::secrets::{Mask, MaskedStream};

/// The part of the message of a progress that is shown, bytes.
const MESSAGE_BYTES_MAX: usize = 500;

/// A run of a process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProcessRun {
    /// The job.
    pub job: JobId,
    /// The effect.
    pub path: EffectPath,
    /// The start of the process.
    pub started_at: Timestamp,
}

/// Receives the output of processes while they run.
pub trait OutputReceiver: fmt::Debug + Send + Sync {
    /// Adds `text` that `run` wrote to `stream`, `stdout` or `stderr`. Must not block.
    fn add(&self, run: &ProcessRun, stream: &'static str, text: String);

    /// Replaces the progress of `run`, or removes it. Must not block.
    fn set_progress(&self, _run: &ProcessRun, _progress: Option<Progress>) {}
}

/// The output of one process. Passes on the rest when dropped.
pub(crate) struct LiveOutput {
    receiver: Arc<dyn OutputReceiver>,
    run: ProcessRun,
    /// `None` if it is not output for people.
    stdout: Option<MaskedStream>,
    stderr: MaskedStream,
    has_progress: bool,
}

impl LiveOutput {
    /// The output of a process that begins now, for `receiver` if there is one.
    pub(crate) fn begin(
        receiver: Option<&Arc<dyn OutputReceiver>>,
        context: &EffectContext,
        mask: &Mask,
    ) -> Option<Self> {
        let receiver = Arc::clone(receiver?);
        let run = ProcessRun { job: context.job, path: context.path.clone(), started_at: SystemClock.now() };
        let (stdout, stderr) = (Some(MaskedStream::new(mask)), MaskedStream::new(mask));
        Some(Self { receiver, run, stdout, stderr, has_progress: false })
    }

    /// The same without standard output.
    pub(crate) fn only_stderr(mut self) -> Self {
        self.stdout = None;
        self
    }

    /// Passes on `bytes` that the process wrote to `stream`.
    pub(crate) fn add(&mut self, stream: Stream, bytes: &[u8]) {
        self.pass_on(stream, |masked| masked.push(bytes));
    }

    /// Passes on `progress`, whose message has no secrets.
    pub(crate) fn set_progress(&mut self, mut progress: Progress) {
        if progress.message.len() > MESSAGE_BYTES_MAX {
            progress.message = format!("{}…", cut(&progress.message, MESSAGE_BYTES_MAX));
        }
        self.has_progress = true;
        self.receiver.set_progress(&self.run, Some(progress));
    }

    fn pass_on(&mut self, stream: Stream, read: impl FnOnce(&mut MaskedStream) -> String) {
        let (name, masked) = match stream {
            Stream::Stdout => ("stdout", self.stdout.as_mut()),
            Stream::Stderr => ("stderr", Some(&mut self.stderr)),
        };
        let text = masked.map(read).unwrap_or_default();
        if !text.is_empty() {
            self.receiver.add(&self.run, name, text);
        }
    }
}

impl Drop for LiveOutput {
    fn drop(&mut self) {
        self.pass_on(Stream::Stdout, MaskedStream::finish);
        self.pass_on(Stream::Stderr, MaskedStream::finish);
        if self.has_progress {
            self.receiver.set_progress(&self.run, None);
        }
    }
}

impl fmt::Debug for LiveOutput {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("LiveOutput").field("run", &self.run).finish_non_exhaustive()
    }
}
