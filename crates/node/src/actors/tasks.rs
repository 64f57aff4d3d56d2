//! Helper tasks of actors: periodic messages, forwarding of watched values, and background work.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::Clock;
use futures_util::FutureExt;
use parking_lot::RwLock;
use ractor::{ActorRef, Message};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::MissedTickBehavior;

use crate::ports::LeaderStatus;

/// Sends `message` to `actor` every `period` while this node leads, until the actor or the group has stopped.
pub(crate) async fn tick_while_leading<M: Message>(
    actor: ActorRef<M>,
    mut status: watch::Receiver<LeaderStatus>,
    period: Duration,
    message: impl Fn() -> M,
) {
    let mut ticks = tokio::time::interval(period);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    while status.wait_for(|status| status.serving.is_some()).await.is_ok() {
        ticks.tick().await;
        if actor.cast(message()).is_err() {
            return;
        }
    }
}

/// Sends `message` to `actor` when the wall clock reaches a multiple of `period`, with the number of the multiple,
/// until the actor has stopped. Nodes with equal clocks do this simultaneously. A clock change costs at most one
/// period. It wakes only at the multiples of the current `stride`, but a late tick has the number of its own time.
pub(crate) async fn tick_by_clock<M: Message>(
    actor: ActorRef<M>,
    clock: Arc<dyn Clock>,
    period: Duration,
    mut stride: watch::Receiver<u32>,
    message: impl Fn(u64) -> M,
) {
    let period_ms = u64::try_from(period.as_millis()).unwrap_or(u64::MAX).max(1);
    loop {
        let stride_ms = period_ms.saturating_mul(u64::from(*stride.borrow_and_update()));
        tokio::select! {
            biased;
            () = tokio::time::sleep(Duration::from_millis(stride_ms - clock.now().0 % stride_ms)) => {}
            Ok(()) = stride.changed() => continue,
        }

        // The nearest multiple, because sleeps end slightly late and use another clock.
        let number = clock.now().0.saturating_add(period_ms / 2) / period_ms;
        if actor.cast(message(number)).is_err() {
            return;
        }
    }
}

/// Sends the current value and each later one to `actor`, until either side has stopped.
pub(crate) async fn follow<M: Message, T: Clone>(
    actor: ActorRef<M>,
    mut value: watch::Receiver<T>,
    message: impl Fn(T) -> M,
) {
    loop {
        let current = value.borrow_and_update().clone();
        if actor.cast(message(current)).is_err() || value.changed().await.is_err() {
            return;
        }
    }
}

/// Background tasks of an actor. Each sends a message to it at the end.
///
/// If a task panics, the actor gets the message for that case. Dropping this cancels all running tasks.
#[derive(Debug, Default)]
pub(crate) struct BackgroundTasks {
    tasks: JoinSet<()>,
}

impl BackgroundTasks {
    /// Runs `work` and sends its message to `actor`, or `panicked` after a panic.
    pub(crate) fn begin<M: Message>(
        &mut self,
        actor: &ActorRef<M>,
        panicked: M,
        work: impl Future<Output = M> + Send + 'static,
    ) {
        while self.tasks.try_join_next().is_some() {}
        let actor = actor.clone();
        self.tasks.spawn(async move {
            let message = AssertUnwindSafe(work).catch_unwind().await.unwrap_or(panicked);
            if actor.cast(message).is_err() {
                tracing::debug!("a background task ended after its actor");
            }
        });
    }
}

/// A reference to the current instance of an actor, which its supervisor may restart.
#[derive(Debug)]
pub(crate) struct Slot<M> {
    actor: Arc<RwLock<Option<ActorRef<M>>>>,
}

impl<M> Clone for Slot<M> {
    fn clone(&self) -> Self {
        Self { actor: Arc::clone(&self.actor) }
    }
}

impl<M> Default for Slot<M> {
    fn default() -> Self {
        Self { actor: Arc::default() }
    }
}

impl<M: Message> Slot<M> {
    /// Sets the current instance.
    pub(crate) fn set(&self, actor: ActorRef<M>) {
        *self.actor.write() = Some(actor);
    }

    /// The current instance, if any.
    pub(crate) fn get(&self) -> Option<ActorRef<M>> {
        self.actor.read().clone()
    }

    /// Sends `message` to the current instance; `false` if there is none.
    pub(crate) fn tell(&self, message: M) -> bool {
        self.get().is_some_and(|actor| actor.cast(message).is_ok())
    }
}
