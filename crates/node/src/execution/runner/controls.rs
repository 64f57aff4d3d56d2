//! The control messages of an execution. While its interpreter works, it reads ahead to learn of a cancellation.

use std::collections::VecDeque;

use fleet_model::jobs::record::StopCause;
use tokio::sync::mpsc;

use super::Control;

pub(super) struct Controls {
    pub(super) receiver: mpsc::Receiver<Control>,
    read_ahead: VecDeque<Control>,
}

impl Controls {
    pub(super) fn new(receiver: mpsc::Receiver<Control>) -> Self {
        Self { receiver, read_ahead: VecDeque::new() }
    }

    /// The next message. A closed channel aborts the job.
    pub(super) async fn next(&mut self) -> Control {
        match self.read_ahead.pop_front() {
            Some(control) => control,
            None => self.receiver.recv().await.unwrap_or(Control::Abort),
        }
    }

    /// Waits for a message that ends the job without a cleanup, and returns its cause. All messages stay for [`Self::next`].
    pub(super) async fn until_ended(&mut self) -> StopCause {
        loop {
            for control in &self.read_ahead {
                if let Control::Stop(cause @ (StopCause::Cancel | StopCause::TimeOut)) = control {
                    return *cause;
                }
            }
            let Some(control) = self.receiver.recv().await else { return std::future::pending().await };
            self.read_ahead.push_back(control);
        }
    }
}
