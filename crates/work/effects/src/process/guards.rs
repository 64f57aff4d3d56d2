//! Starts guards, and keeps those whose child has ended.
//!
//! A guard is a start of this large binary, which takes several times as long as a short command. So the next child gets a guard
//! that waits already. Such a guard holds no lock, and exits when its pipe is closed.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::process::{Child, ChildStdin, ChildStdout};

use crate::guard::protocol::{Decoder, FromGuard, ToGuard, encode_to_guard};
use crate::{guard, platform};

/// Most guards that wait for a child.
const IDLE_MAX: usize = 8;
/// A guard keeps the memory for its largest order. So one that has received a larger order than this is not kept.
const KEPT_ORDER_BYTES_MAX: usize = 1024 * 1024;
/// Largest single read from a guard, bytes.
const READ_BYTES: usize = 64 * 1024;

/// The guards that share one lock. Clones share those that wait.
#[derive(Clone, Debug)]
pub(crate) struct Guards {
    dir: Option<PathBuf>,
    idle: Arc<Mutex<Vec<Guard>>>,
}

impl Guards {
    /// No guards yet. Their lock and their pending removals are in `dir`.
    pub(crate) fn new(dir: Option<PathBuf>) -> Self {
        Self { dir, idle: Arc::default() }
    }

    pub(super) fn dir(&self) -> Option<&Path> {
        self.dir.as_deref()
    }

    /// A guard that holds its lock, and waits for the order to start a child.
    pub(super) async fn take(&self) -> io::Result<Guard> {
        // Somebody may have killed a guard while it waited.
        while let Some(mut guard) = self.take_idle() {
            if guard.prepare().await.is_ok() {
                return Ok(guard);
            }
        }

        let mut guard = Guard::start(self.dir())?;
        guard.prepare().await?;
        Ok(guard)
    }

    fn take_idle(&self) -> Option<Guard> {
        self.idle.lock().pop()
    }

    /// Takes back a guard that has reported the end of its child.
    pub(super) fn keep(&self, guard: Guard) {
        let mut idle = self.idle.lock();
        if platform::REUSES_GUARDS && idle.len() < IDLE_MAX && guard.largest_order_bytes <= KEPT_ORDER_BYTES_MAX {
            idle.push(guard);
        }
    }
}

/// The process of a guard and its pipes. Dropping it closes them, which ends the child and the guard.
#[derive(Debug)]
pub(super) struct Guard {
    pub(super) process: Child,
    orders: ChildStdin,
    /// The rest of orders whose writing was cancelled. Without it, the guard would misread the next order.
    unsent: Vec<u8>,
    largest_order_bytes: usize,
    reports: ChildStdout,
    buffer: Box<[u8]>,
    decoder: Decoder,
}

impl Guard {
    fn start(dir: Option<&Path>) -> io::Result<Self> {
        let mut process = platform::start_guard(&guard::arguments(dir))?;
        let (Some(orders), Some(reports)) = (process.stdin.take(), process.stdout.take()) else {
            return Err(io::Error::other("the guard has no pipes"));
        };
        Ok(Self {
            process,
            orders,
            unsent: Vec::new(),
            largest_order_bytes: 0,
            reports,
            buffer: vec![0; READ_BYTES].into_boxed_slice(),
            decoder: Decoder::default(),
        })
    }

    async fn prepare(&mut self) -> io::Result<()> {
        self.order(&ToGuard::Prepare).await?;
        match self.receive().await? {
            Some(FromGuard::Ready) => Ok(()),
            _ => Err(io::Error::other("the guard could not take its lock")),
        }
    }

    /// Sends `order`. If this is cancelled, the next order completes it.
    pub(super) async fn order(&mut self, order: &ToGuard) -> io::Result<()> {
        let frame = encode_to_guard(order).map_err(io::Error::other)?;
        self.largest_order_bytes = self.largest_order_bytes.max(frame.len());
        self.unsent.extend(frame);

        while !self.unsent.is_empty() {
            let written = self.orders.write(&self.unsent).await.inspect_err(|_| self.unsent.clear())?;
            self.unsent.drain(..written);
        }
        Ok(())
    }

    /// The next message; `None` if the guard has exited. Cancel safe.
    pub(super) async fn receive(&mut self) -> io::Result<Option<FromGuard>> {
        loop {
            if let Some(message) = self.decoder.next_from_guard().map_err(io::Error::other)? {
                return Ok(Some(message));
            }
            match self.reports.read(&mut self.buffer).await? {
                0 => return Ok(None),
                count => self.decoder.push(&self.buffer[..count]),
            }
        }
    }
}
