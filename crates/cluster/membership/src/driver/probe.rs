//! Connectivity probes for operators: whether packets reach a node and return, independent of the failure detector.

use std::time::Duration;

use fleet_core::NodeId;
use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::payload::Payload;

/// Most concurrent probes.
const PROBES_MAX: usize = 1_024;

/// A probe without a reply.
struct Probe {
    node: NodeId,
    started: Instant,
    answered: oneshot::Sender<Duration>,
}

/// The probes without a reply.
#[derive(Default)]
pub(super) struct Probes {
    waiting: Vec<Probe>,
}

impl Probes {
    /// Registers a probe of `node` and returns the packet to send, or `None` if too many are pending. The caller has
    /// its own timeout.
    pub(super) fn start(&mut self, node: NodeId, answered: oneshot::Sender<Duration>) -> Option<Vec<u8>> {
        self.waiting.retain(|probe| !probe.answered.is_closed());
        if self.waiting.len() >= PROBES_MAX {
            return None;
        }
        let question = Payload::IdentityRequest.encode()?;
        self.waiting.push(Probe { node, started: Instant::now(), answered });
        Some(question)
    }

    /// Completes the probes of the node that identifies itself in `payload`.
    pub(super) fn complete(&mut self, payload: &[u8]) {
        if self.waiting.is_empty() {
            return;
        }
        let Ok(Payload::Identity(identity)) = Payload::decode(payload) else { return };
        let (answered, waiting) =
            std::mem::take(&mut self.waiting).into_iter().partition(|probe| probe.node == identity.node);
        self.waiting = waiting;
        for probe in answered {
            // The caller may have timed out.
            let _sent = probe.answered.send(probe.started.elapsed());
        }
    }
}
