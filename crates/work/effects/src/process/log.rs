//! The log of an effect that has no process of its own.

use std::sync::Arc;

use fleet_code::Progress;
use fleet_effect_api::{EffectContext, EffectReport};

use super::captured::Captured;
use super::live::{LiveOutput, OutputReceiver};
use crate::guard::protocol::Stream;
use crate::secrets::Mask;

/// The output of one effect so far. Those who follow the job receive it at once.
#[derive(Debug)]
pub(crate) struct EffectLog {
    live: Option<LiveOutput>,
    stdout: Captured,
    stderr: Captured,
}

impl EffectLog {
    pub(super) fn begin(receiver: Option<&Arc<dyn OutputReceiver>>, context: &EffectContext, mask: &Mask) -> Self {
        let live = LiveOutput::begin(receiver, context, mask);
        Self { live, stdout: Captured::default(), stderr: Captured::default() }
    }

    pub(crate) fn add(&mut self, stream: Stream, bytes: &[u8]) {
        if let Some(live) = &mut self.live {
            live.add(stream, bytes);
        }
        match stream {
            Stream::Stdout => self.stdout.add(bytes),
            Stream::Stderr => self.stderr.add(bytes),
        }
    }

    pub(crate) fn set_progress(&mut self, progress: Progress) {
        if let Some(live) = &mut self.live {
            live.set_progress(progress);
        }
    }

    /// `report` with this output, without the secrets of `mask`.
    pub(crate) fn finish(mut self, report: EffectReport, mask: &Mask) -> EffectReport {
        let (stdout, stderr) = (self.stdout.finish(mask), self.stderr.finish(mask));
        let (stdout_tail, stderr_tail) = (stdout.log_tail(), stderr.log_tail());
        EffectReport { stdout_tail, stderr_tail, stdout: stdout.into_log(), stderr: stderr.into_log(), ..report }
    }
}
