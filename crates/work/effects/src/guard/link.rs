//! The messages on a guard's two pipes to its starter. Writing never blocks: pending output stays in a buffer.

use std::io;

use fleet_core::limits::LOG_TAIL_BYTES_MAX;

use super::protocol::{Decoder, FromGuard, ToGuard, encode_from_guard};
use crate::platform::{self, pipe};

/// Stop reading the child's output above this number of pending bytes.
const PENDING_BYTES_MAX: usize = 4 * LOG_TAIL_BYTES_MAX;

/// Orders from the starter.
#[derive(Debug)]
pub(crate) struct Orders {
    pipe: pipe::Receiver,
    decoder: Decoder,
}

/// Reports to the starter.
#[derive(Debug)]
pub(crate) struct Reports {
    pipe: pipe::Sender,
    pending: Vec<u8>,
    broken: bool,
}

/// Opens both directions.
pub(crate) fn open() -> io::Result<(Orders, Reports)> {
    let (receiver, sender) = platform::guard_pipes()?;
    let orders = Orders { pipe: receiver, decoder: Decoder::default() };
    Ok((orders, Reports { pipe: sender, pending: Vec::new(), broken: false }))
}

impl Orders {
    /// The next order; `None` if the starter has exited or sent an invalid frame. Cancel safe.
    pub(crate) async fn next(&mut self) -> Option<ToGuard> {
        let mut bytes = [0; 4096];
        loop {
            match self.decoder.next_to_guard() {
                Ok(Some(order)) => return Some(order),
                Ok(None) => {}
                Err(_) => return None,
            }
            match self.pipe.readable().await.and_then(|()| self.pipe.try_read(&mut bytes)) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Ok(0) | Err(_) => return None,
                Ok(count) => self.decoder.push(&bytes[..count]),
            }
        }
    }
}

impl Reports {
    /// Queues `message`.
    pub(crate) fn queue(&mut self, message: &FromGuard) {
        match encode_from_guard(message) {
            Ok(frame) if !self.broken => self.pending.extend_from_slice(&frame),
            _ => {}
        }
    }

    /// Whether the buffer has room for more output of the child.
    pub(crate) fn has_room(&self) -> bool {
        self.pending.len() < PENDING_BYTES_MAX
    }

    /// Whether the buffer has pending bytes.
    pub(crate) fn is_pending(&self) -> bool {
        !self.pending.is_empty()
    }

    /// Writes some pending bytes. Cancel safe.
    pub(crate) async fn write_some(&mut self) {
        let written = match self.pipe.writable().await {
            Ok(()) => self.pipe.try_write(&self.pending),
            Err(error) => Err(error),
        };
        match written {
            Ok(count) => drop(self.pending.drain(..count)),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            Err(_) => {
                self.broken = true;
                self.pending.clear();
            }
        }
    }

    /// Writes all pending bytes, as long as the starter reads.
    pub(crate) async fn write_all(&mut self) {
        while self.is_pending() {
            self.write_some().await;
        }
        platform::delivered(&self.pipe).await;
    }
}
