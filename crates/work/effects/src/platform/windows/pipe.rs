//! Pipes that never block their user. The anonymous pipes of Windows can only block, so a thread serves each one.
//!
//! Both types have the methods that the guard uses of tokio's pipes for Unix.

use std::collections::VecDeque;
use std::io::{self, Read, Write};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use tokio::sync::Notify;

/// The most bytes that wait between a thread and its user.
const BUFFER_BYTES: usize = 64 * 1024;
/// How long [`read_now`] waits for the thread. The wait is that long only if an unknown process keeps the pipe open.
const LAST_READ_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
struct PipeBuffer {
    buffer: Mutex<Buffer>,
    /// Both tell of a change of the buffer: one to a thread, and one to a task.
    changed: Condvar,
    changed_for_task: Notify,
}

#[derive(Debug, Default)]
struct Buffer {
    bytes: VecDeque<u8>,
    /// Whether the thread or its user has left.
    is_closed: bool,
}

impl PipeBuffer {
    fn serve(work: impl FnOnce(&Self) + Send + 'static) -> io::Result<Arc<Self>> {
        let shared = Arc::new(Self::default());
        let of_thread = shared.clone();
        std::thread::Builder::new().name("pipe".to_owned()).spawn(move || {
            work(&of_thread);
            of_thread.close();
        })?;
        Ok(shared)
    }

    fn change<T>(&self, change: impl FnOnce(&mut Buffer) -> T) -> T {
        let result = change(&mut self.buffer.lock());
        self.changed.notify_all();
        self.changed_for_task.notify_one();
        result
    }

    fn close(&self) {
        self.change(|buffer| buffer.is_closed = true);
    }

    /// Blocks until the buffer is empty, if `wants_empty`, or else has bytes. Returns false if it was closed instead.
    fn block_until(&self, wants_empty: bool) -> bool {
        let mut buffer = self.buffer.lock();
        self.changed.wait_while(&mut buffer, |buffer| buffer.bytes.is_empty() != wants_empty && !buffer.is_closed);
        buffer.bytes.is_empty() == wants_empty
    }

    /// As [`Self::block_until`], for a task.
    async fn wait_until(&self, wants_empty: bool) {
        let is_ready = || {
            let buffer = self.buffer.lock();
            buffer.bytes.is_empty() == wants_empty || buffer.is_closed
        };
        while !is_ready() {
            self.changed_for_task.notified().await;
        }
    }
}

/// The reading end of a pipe.
#[derive(Debug)]
pub(crate) struct Receiver(Arc<PipeBuffer>);

impl Receiver {
    pub(super) fn of(mut pipe: impl Read + Send + 'static) -> io::Result<Self> {
        let read = move |shared: &PipeBuffer| {
            let mut bytes = vec![0; BUFFER_BYTES];
            while shared.block_until(true)
                && let Ok(count @ 1..) = pipe.read(&mut bytes)
            {
                shared.change(|buffer| buffer.bytes.extend(&bytes[..count]));
            }
        };
        PipeBuffer::serve(read).map(Self)
    }

    pub(crate) async fn readable(&self) -> io::Result<()> {
        self.0.wait_until(false).await;
        Ok(())
    }

    pub(crate) fn try_read(&self, bytes: &mut [u8]) -> io::Result<usize> {
        self.0.change(|buffer| match buffer.bytes.is_empty() && !buffer.is_closed {
            true => Err(io::ErrorKind::WouldBlock.into()),
            false => buffer.bytes.read(bytes),
        })
    }
}

impl Drop for Receiver {
    fn drop(&mut self) {
        self.0.close();
    }
}

/// Reads from a pipe whose writers have exited, also what its thread has not seen yet.
pub(crate) fn read_now(pipe: &Receiver, bytes: &mut [u8]) -> io::Result<usize> {
    let is_awaited = |buffer: &mut Buffer| buffer.bytes.is_empty() && !buffer.is_closed;
    pipe.0.changed.wait_while_for(&mut pipe.0.buffer.lock(), is_awaited, LAST_READ_TIMEOUT);
    pipe.try_read(bytes)
}

/// The writing end of a pipe. After it is dropped, the thread writes the rest, and closes the pipe.
#[derive(Debug)]
pub(crate) struct Sender(Arc<PipeBuffer>);

impl Sender {
    pub(super) fn of(mut pipe: impl Write + Send + 'static) -> io::Result<Self> {
        let write = move |shared: &PipeBuffer| {
            while shared.block_until(false) {
                // The bytes stay in the buffer until they are written.
                let bytes = Vec::from(shared.buffer.lock().bytes.clone());
                if pipe.write_all(&bytes).is_err() {
                    return;
                }
                shared.change(|buffer| buffer.bytes.clear());
            }
        };
        PipeBuffer::serve(write).map(Self)
    }

    pub(crate) async fn writable(&self) -> io::Result<()> {
        delivered(self).await;
        Ok(())
    }

    pub(crate) fn try_write(&self, bytes: &[u8]) -> io::Result<usize> {
        self.0.change(|buffer| match (buffer.is_closed, buffer.bytes.is_empty()) {
            (true, _) => Err(io::ErrorKind::BrokenPipe.into()),
            (false, false) => Err(io::ErrorKind::WouldBlock.into()),
            (false, true) => buffer.bytes.write(&bytes[..bytes.len().min(BUFFER_BYTES)]),
        })
    }
}

impl Drop for Sender {
    fn drop(&mut self) {
        self.0.close();
    }
}

/// Completes when this process may exit without losing what it has written to `pipe`.
pub(crate) async fn delivered(pipe: &Sender) {
    pipe.0.wait_until(true).await;
}
