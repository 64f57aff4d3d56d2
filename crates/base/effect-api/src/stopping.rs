//! The two ways to stop a running effect: at once, or after a grace period in which its result still counts.

use fleet_core::Timestamp;
use tokio::sync::watch;

/// Stops one effect.
#[derive(Debug)]
pub struct Stopper {
    cancelled: watch::Sender<bool>,
    grace_end: watch::Sender<Option<Timestamp>>,
}

impl Stopper {
    /// A stopper, with `cancelled` and `grace` for the context of its effect.
    #[must_use]
    pub fn channels() -> (Self, watch::Receiver<bool>, Grace) {
        let (cancelled, is_cancelled) = watch::channel(false);
        let (grace_end, grace) = watch::channel(None);
        (Self { cancelled, grace_end }, is_cancelled, Grace(Some(grace)))
    }

    /// Stops the effect at once, without a result.
    pub fn cancel(&self) {
        self.cancelled.send_replace(true);
    }

    /// Asks the effect to stop. At `due`, it ends with an error.
    pub fn interrupt(&self, due: Timestamp) {
        self.grace_end.send_replace(Some(due));
    }
}

/// Tells an effect that it should stop, and how much time it has.
#[derive(Clone, Debug)]
pub struct Grace(Option<watch::Receiver<Option<Timestamp>>>);

impl Grace {
    /// For an effect that nobody asks to stop.
    pub const NEVER: Self = Self(None);

    /// The end of the grace period, if that has begun.
    #[must_use]
    pub fn end(&self) -> Option<Timestamp> {
        *self.0.as_ref()?.borrow()
    }

    /// Completes when the grace period has begun. Cancel safe.
    pub async fn begun(&mut self) {
        let has_begun = match &mut self.0 {
            Some(end) => end.wait_for(Option::is_some).await.is_ok(),
            None => false,
        };
        if !has_begun {
            std::future::pending::<()>().await;
        }
    }
}
