//! The queue of a remote output, and the loop that sends it in batches.
//!
//! Invariants: items are sent in order. A full queue drops its oldest items, and counts them. A batch is repeated until the
//! server accepts or refuses it, so the server may receive it twice.

use std::collections::VecDeque;
use std::time::Duration;

use metrics::{Gauge, gauge};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;
use tokio::time::sleep;

use crate::Health;

/// Memory of the items that wait for one output, besides the current batch.
pub const WAITING_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Memory of the items at which a batch is full.
const BATCH_BYTES: usize = 256 * 1024;
/// How long a batch that is not full waits for more items.
const GATHER: Duration = Duration::from_millis(500);
/// The first pause after a failure. It doubles up to [`PAUSE_MAX`].
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(30);
/// Longest pause that a server can request.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(300);

/// Why a batch was not delivered.
#[derive(Debug)]
pub enum Failure {
    /// A later attempt may succeed.
    Temporary {
        /// The cause, for operators.
        reason: String,
        /// The pause that the server requests.
        retry_after: Option<Duration>,
    },
    /// The server will never accept the batch.
    Refused(String),
}

/// Items that wait for a server.
pub struct Outbox<Item> {
    queue: Mutex<Queue<Item>>,
    pushed: Notify,
    attempted: Notify,
    health: Health,
    waiting_bytes: Gauge,
}

struct Queue<Item> {
    /// Each item with its memory.
    items: VecDeque<(Item, usize)>,
    bytes: usize,
    is_sending: bool,
}

impl<Item> Queue<Item> {
    fn pop(&mut self) -> Option<Item> {
        let (item, bytes) = self.items.pop_front()?;
        self.bytes -= bytes;
        Some(item)
    }
}

impl<Item> Outbox<Item> {
    /// The empty queue of `output`.
    pub fn new(output: &'static str) -> Self {
        Self {
            queue: Mutex::new(Queue { items: VecDeque::new(), bytes: 0, is_sending: false }),
            pushed: Notify::new(),
            attempted: Notify::new(),
            health: Health::new(output),
            waiting_bytes: gauge!("fleet_log_output_waiting_bytes", "output" => output),
        }
    }

    /// The state of the output.
    pub fn health(&self) -> &Health {
        &self.health
    }

    /// Adds an item that takes `bytes` of memory.
    pub fn push(&self, item: Item, bytes: usize) {
        let mut queue = self.queue();
        queue.items.push_back((item, bytes));
        queue.bytes += bytes;
        while queue.bytes > WAITING_BYTES_MAX && queue.pop().is_some() {
            self.health.count_dropped(1);
        }
        self.waiting_bytes.set(queue.bytes as f64);
        self.pushed.notify_one();
    }

    /// Sends batches with `post`, forever.
    pub async fn send_all<Posted>(&self, post: impl Fn(&[Item]) -> Posted)
    where
        Posted: Future<Output = Result<(), Failure>>,
    {
        loop {
            let batch = self.next_batch().await;
            let mut pause = PAUSE_MIN;
            loop {
                match post(&batch).await {
                    Ok(()) => break self.health.succeed(),
                    Err(Failure::Refused(reason)) => {
                        self.health.count_dropped(batch.len());
                        break self.health.fail(&reason);
                    }
                    Err(Failure::Temporary { reason, retry_after }) => {
                        self.health.fail(&reason);
                        self.attempted.notify_waiters();
                        sleep(pause.max(retry_after.unwrap_or_default().min(RETRY_AFTER_MAX))).await;
                        pause = PAUSE_MAX.min(pause * 2);
                    }
                }
            }
            self.queue().is_sending = false;
            self.attempted.notify_waiters();
        }
    }

    /// Completes when all items were sent, or the output fails.
    pub(crate) async fn drained(&self) {
        loop {
            let attempted = self.attempted.notified();
            if self.is_idle() || self.health.is_failing() {
                return;
            }
            attempted.await;
        }
    }

    /// Forgets the waiting items and a failure.
    pub(crate) fn clear(&self) {
        let mut queue = self.queue();
        (queue.items, queue.bytes) = (VecDeque::new(), 0);
        self.waiting_bytes.set(0.0);
        self.health.reset();
    }

    async fn next_batch(&self) -> Vec<Item> {
        loop {
            let bytes = self.queue().bytes;
            if bytes == 0 {
                self.pushed.notified().await;
                continue;
            }
            if bytes < BATCH_BYTES {
                sleep(GATHER).await;
            }
            let batch = self.take();
            if !batch.is_empty() {
                return batch;
            }
        }
    }

    fn take(&self) -> Vec<Item> {
        let mut queue = self.queue();
        let (rest, mut batch) = (queue.bytes.saturating_sub(BATCH_BYTES), Vec::new());
        while queue.bytes > rest
            && let Some(item) = queue.pop()
        {
            batch.push(item);
        }
        queue.is_sending = !batch.is_empty();
        self.waiting_bytes.set(queue.bytes as f64);
        batch
    }

    fn is_idle(&self) -> bool {
        let queue = self.queue();
        queue.items.is_empty() && !queue.is_sending
    }

    fn queue(&self) -> MutexGuard<'_, Queue<Item>> {
        self.queue.lock()
    }
}
