//! A few threads with a large stack for the interpreter, so that nested definitions cannot overflow the stack of an
//! async worker.
//!
//! The threads share one queue, so a slow job only blocks its own thread. Work reports the start of each step. If a
//! step takes too long, the work is abandoned: its caller gets an error, its expressions are interrupted, and a new thread
//! replaces the blocked one, which exits when it returns.
//!
//! Threads cannot be killed, so at most [`INTERPRETER_THREADS_STUCK_MAX`] are replaced.
//! Beyond that, a blocked thread continues with the queue when it returns.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use fleet_core::limits::INTERPRETER_THREADS_STUCK_MAX;
use fleet_workflow::expr::InterruptOnDrop;
use parking_lot::{Condvar, Mutex, MutexGuard};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

/// Stack size of a thread, bytes. Only the used part takes memory.
const STACK_BYTES: usize = 64 * 1024 * 1024;
/// Most queued work items.
const WAITING_MAX: usize = 1_024;

/// Result of a work item.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum PoolResult<T> {
    /// It returned this value.
    Done(T),
    /// It panicked.
    Panicked,
    /// A step took too long.
    Overran,
}

/// Reports the progress of a work item.
#[derive(Debug, Default)]
pub struct StepProgress {
    /// Number of started steps; 0 before a thread takes the work.
    steps: AtomicU64,
    status: Mutex<WorkStatus>,
}

/// Status of a work item.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum WorkStatus {
    #[default]
    Running,
    /// Abandoned; a new thread replaced its thread.
    Replaced,
    /// Abandoned; its thread continues afterwards.
    Abandoned,
    Ended,
}

impl StepProgress {
    /// Reports that the next step starts.
    pub fn next_step(&self) {
        self.steps.fetch_add(1, Ordering::Relaxed);
    }

    fn status(&self) -> MutexGuard<'_, WorkStatus> {
        self.status.lock()
    }
}

struct Work {
    run: Box<dyn FnOnce() + Send>,
    progress: Arc<StepProgress>,
    /// Its place in the queue.
    permit: OwnedSemaphorePermit,
}

/// The pool. Its threads end when it is dropped.
#[derive(Debug)]
pub(crate) struct InterpreterPool {
    /// `None`: work runs on the caller's stack without a time limit.
    pool: Option<Arc<PoolState>>,
    step_timeout: Duration,
}

impl InterpreterPool {
    /// Starts `count` threads; a step may take at most `step_timeout`. With 0 threads, work runs on the caller's stack
    /// without a time limit.
    pub(crate) fn start(count: usize, step_timeout: Duration) -> std::io::Result<Self> {
        let pool = Arc::new(PoolState::default());
        let interpreter_pool = Self { pool: (count > 0).then(|| Arc::clone(&pool)), step_timeout };
        (0..count).try_for_each(|_| pool.add_thread())?;
        Ok(interpreter_pool)
    }

    /// Runs `work` on a thread and returns its result. Dropping the future interrupts its expressions.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&StepProgress) -> T + Send + 'static,
    ) -> PoolResult<T> {
        let progress = Arc::new(StepProgress::default());
        let Some(pool) = &self.pool else {
            return catch_unwind(AssertUnwindSafe(|| work(&progress))).map_or(PoolResult::Panicked, PoolResult::Done);
        };
        let (sender, mut receiver) = oneshot::channel();
        let reporter = Arc::clone(&progress);
        let waiter = InterruptOnDrop::default();
        let signal = waiter.signal();
        let run = Box::new(move || {
            // Fails if the caller is gone: the execution was aborted, or the work abandoned.
            let _ = sender.send(signal.watch(|| work(&reporter)));
        });
        let Ok(permit) = Arc::clone(&pool.room).acquire_owned().await else { return PoolResult::Panicked };
        pool.push(Work { run, progress: Arc::clone(&progress), permit });
        loop {
            let before = progress.steps.load(Ordering::Relaxed);
            match tokio::time::timeout(self.step_timeout, &mut receiver).await {
                Ok(answer) => return answer.map_or(PoolResult::Panicked, PoolResult::Done),
                // Work in the queue waits for other work, which is abandoned if necessary.
                Err(_) if before == 0 || progress.steps.load(Ordering::Relaxed) != before => {}
                Err(_) if pool.abandon(&progress) => return PoolResult::Overran,
                Err(_) => {}
            }
        }
    }
}

impl Drop for InterpreterPool {
    fn drop(&mut self) {
        if let Some(pool) = &self.pool {
            pool.queue().is_closed = true;
            pool.has_work.notify_all();
        }
    }
}

/// State shared by the threads.
#[derive(Debug)]
struct PoolState {
    queue: Mutex<WorkQueue>,
    has_work: Condvar,
    room: Arc<Semaphore>,
    /// Number of blocked threads that were replaced.
    blocked: AtomicUsize,
}

#[derive(Default)]
struct WorkQueue {
    waiting: VecDeque<Work>,
    /// Threads that sleep, and were not notified yet. A notification is a system call even without one.
    sleepers: usize,
    is_closed: bool,
}

impl std::fmt::Debug for WorkQueue {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("WorkQueue").field("waiting", &self.waiting.len()).finish_non_exhaustive()
    }
}

impl Default for PoolState {
    fn default() -> Self {
        Self {
            queue: Mutex::default(),
            has_work: Condvar::new(),
            room: Arc::new(Semaphore::new(WAITING_MAX)),
            blocked: AtomicUsize::new(0),
        }
    }
}

impl PoolState {
    fn queue(&self) -> MutexGuard<'_, WorkQueue> {
        self.queue.lock()
    }

    fn push(&self, work: Work) {
        let mut queue = self.queue();
        queue.waiting.push_back(work);
        if queue.sleepers > 0 {
            queue.sleepers -= 1;
            drop(queue);
            self.has_work.notify_one();
        }
    }

    /// The next work item; `None` after the pool was closed.
    fn next(&self) -> Option<Work> {
        let mut queue = self.queue();
        loop {
            if queue.is_closed {
                return None;
            }
            if let Some(work) = queue.waiting.pop_front() {
                return Some(work);
            }
            queue.sleepers += 1;
            self.has_work.wait(&mut queue);
        }
    }

    fn add_thread(self: &Arc<Self>) -> std::io::Result<()> {
        let pool = Arc::clone(self);
        let serve = move || {
            while let Some(Work { run, progress, permit }) = pool.next() {
                drop(permit);
                progress.next_step();
                if catch_unwind(AssertUnwindSafe(run)).is_err() {
                    tracing::error!("an interpreter panicked");
                }
                if std::mem::replace(&mut *progress.status(), WorkStatus::Ended) == WorkStatus::Replaced {
                    pool.blocked.fetch_sub(1, Ordering::Relaxed);
                    return tracing::warn!("a blocked interpreter thread has returned and exits");
                }
            }
        };
        std::thread::Builder::new().name("workflow".to_owned()).stack_size(STACK_BYTES).spawn(serve).map(drop)
    }

    /// Abandons a work item and replaces its thread. `false` if it has just ended.
    fn abandon(self: &Arc<Self>, progress: &StepProgress) -> bool {
        let mut status = progress.status();
        if *status == WorkStatus::Ended {
            return false;
        }
        let one_more = |blocked| (blocked < INTERPRETER_THREADS_STUCK_MAX).then_some(blocked + 1);
        *status = WorkStatus::Abandoned;
        if self.blocked.try_update(Ordering::Relaxed, Ordering::Relaxed, one_more).is_err() {
            tracing::error!("an interpreter thread is blocked and not replaced: too many threads are blocked");
            return true;
        }
        match self.add_thread() {
            Ok(()) => {
                tracing::error!("an interpreter thread is blocked and was replaced");
                *status = WorkStatus::Replaced;
            }
            Err(error) => {
                tracing::error!(%error, "an interpreter thread is blocked, and no replacement can be started");
                self.blocked.fetch_sub(1, Ordering::Relaxed);
            }
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONG: Duration = Duration::from_secs(60);

    #[tokio::test]
    async fn panic_does_not_end_the_thread() {
        let interpreter_pool = InterpreterPool::start(1, LONG).unwrap();
        assert_eq!(interpreter_pool.run(|_| -> u8 { panic!("planned by the test") }).await, PoolResult::Panicked);
        assert_eq!(interpreter_pool.run(|_| 7).await, PoolResult::Done(7));
    }

    #[tokio::test]
    async fn slow_work_does_not_block_other_threads() {
        let interpreter_pool = Arc::new(InterpreterPool::start(2, LONG).unwrap());
        let (release, released) = std::sync::mpsc::sync_channel::<()>(1);
        let slow = tokio::spawn({
            let interpreter_pool = Arc::clone(&interpreter_pool);
            async move { interpreter_pool.run(move |_| released.recv().is_ok()).await }
        });
        for number in 0..10 {
            let quick = tokio::time::timeout(LONG, interpreter_pool.run(move |_| number)).await;
            assert_eq!(quick.unwrap(), PoolResult::Done(number), "it does not wait for the slow work");
        }
        release.send(()).unwrap();
        assert_eq!(slow.await.unwrap(), PoolResult::Done(true));
    }

    #[tokio::test]
    async fn blocked_work_is_abandoned_and_its_thread_replaced() {
        let interpreter_pool = InterpreterPool::start(1, Duration::from_millis(40)).unwrap();
        let (release, released) = std::sync::mpsc::sync_channel::<()>(1);
        assert_eq!(interpreter_pool.run(move |_| released.recv().is_ok()).await, PoolResult::Overran);
        assert_eq!(interpreter_pool.run(|_| 7).await, PoolResult::Done(7), "it runs on the replacement thread");
        let blocked = || interpreter_pool.pool.as_ref().unwrap().blocked.load(Ordering::Relaxed);
        assert_eq!(blocked(), 1);
        release.send(()).unwrap();
        while blocked() > 0 {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        assert_eq!(interpreter_pool.run(|_| 8).await, PoolResult::Done(8));
    }

    #[tokio::test]
    async fn expressions_of_abandoned_work_are_interrupted() {
        use fleet_workflow::expr::{Program, Val, begin_event};

        let interpreter_pool = InterpreterPool::start(1, Duration::from_millis(40)).unwrap();
        let (sender, error) = oneshot::channel();
        let endless = move |_: &StepProgress| {
            let program = Program::compile("[range(1000)] | add", &[]).unwrap();
            let evaluate = || {
                begin_event();
                program.evaluate(&Val::Null, &|_| Val::Null, 0)
            };
            let _ = sender.send(std::iter::repeat_with(evaluate).find_map(Result::err));
        };
        assert_eq!(interpreter_pool.run(endless).await, PoolResult::Overran);
        let error = tokio::time::timeout(LONG, error).await.unwrap().unwrap();
        assert_eq!(error.unwrap().to_string(), "the expression was interrupted");
    }

    #[tokio::test]
    async fn work_with_progress_may_take_long() {
        let interpreter_pool = InterpreterPool::start(1, Duration::from_millis(400)).unwrap();
        let steps = |progress: &StepProgress| {
            for _ in 0..20 {
                progress.next_step();
                std::thread::sleep(Duration::from_millis(50));
            }
            7
        };
        assert_eq!(interpreter_pool.run(steps).await, PoolResult::Done(7));
    }
}
