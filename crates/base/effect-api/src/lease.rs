//! The robot's right to act, as its effects see it: a time on the lease clock, which renewals move forward.
//!
//! The protocol that grants leases is part of `fleet-node`.

use std::fmt;
use std::sync::Arc;

use fleet_core::{BootInstant, Clock, SystemClock};
use tokio::sync::watch;

/// The reading end of a lease. Effects begin only while it is live, and end with it. Cheap to clone.
#[derive(Clone)]
pub struct Lease {
    end: watch::Receiver<BootInstant>,
    clock: Arc<dyn Clock>,
}

/// The writing end of a lease. If it is dropped, the lease ends at its last known end.
#[derive(Debug)]
pub struct LeaseKeeper {
    end: watch::Sender<BootInstant>,
}

impl Lease {
    /// A lease that ends at the time in `end`, measured by `clock`.
    pub fn new(end: watch::Receiver<BootInstant>, clock: Arc<dyn Clock>) -> Self {
        Self { end, clock }
    }

    /// A lease that ends at `end` unless its keeper renews it.
    pub fn until(end: BootInstant) -> (LeaseKeeper, Self) {
        let (sender, receiver) = watch::channel(end);
        (LeaseKeeper { end: sender }, Self::new(receiver, Arc::new(SystemClock)))
    }

    /// A lease that never ends, for a run without a fleet.
    pub fn unlimited() -> Self {
        Self::until(BootInstant::NEVER).1
    }

    /// The end as currently known.
    pub fn end(&self) -> BootInstant {
        *self.end.borrow()
    }

    /// Whether the robot may still act. Call it right before each action that others can observe.
    pub fn is_live(&self) -> bool {
        self.clock.boot_now() < self.end()
    }

    /// Whether `other` is the same lease, with the same renewals.
    pub fn is_same(&self, other: &Self) -> bool {
        self.end.same_channel(&other.end)
    }

    /// Completes once the lease has ended.
    pub async fn ended(&mut self) {
        loop {
            let remaining = self.end.borrow_and_update().saturating_since(self.clock.boot_now());
            if remaining.is_zero() {
                return;
            }
            // A dropped keeper renews no more, so only the clock matters then.
            tokio::select! {
                () = tokio::time::sleep(remaining) => {}
                Ok(()) = self.end.changed() => {}
            }
        }
    }

    /// Completes with the new end after each renewal; never, if the keeper was dropped.
    pub async fn renewed(&mut self) -> BootInstant {
        if self.end.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
        *self.end.borrow_and_update()
    }
}

impl fmt::Debug for Lease {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Lease").field("end", &self.end()).finish_non_exhaustive()
    }
}

impl LeaseKeeper {
    /// Moves the end to `end` if that is later. A lease that has ended cannot be renewed.
    pub fn renew(&self, end: BootInstant) {
        let now = SystemClock.boot_now();
        self.end.send_if_modified(|current| {
            let renews = *current > now && end > *current;
            if renews {
                *current = end;
            }
            renews
        });
    }

    /// Ends the lease now.
    pub fn end_now(&self) {
        self.end.send_replace(BootInstant::default());
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn in_future(duration: Duration) -> BootInstant {
        SystemClock.boot_now().saturating_add(duration)
    }

    #[tokio::test]
    async fn renewed_lease_ends_at_its_new_end() {
        let start = SystemClock.boot_now();
        let (keeper, mut lease) = Lease::until(in_future(Duration::from_millis(50)));
        keeper.renew(in_future(Duration::from_millis(150)));
        lease.ended().await;
        assert!(SystemClock.boot_now().saturating_since(start) >= Duration::from_millis(150));
        assert!(!lease.is_live());
    }

    #[tokio::test]
    async fn ended_lease_cannot_be_renewed() {
        let (keeper, mut lease) = Lease::until(in_future(Duration::from_secs(60)));
        assert!(lease.is_live());
        keeper.end_now();
        keeper.renew(in_future(Duration::from_secs(60)));
        lease.ended().await;
        assert!(!lease.is_live());
    }

    #[tokio::test]
    async fn lease_without_keeper_ends_in_time() {
        let (keeper, mut lease) = Lease::until(in_future(Duration::from_millis(30)));
        drop(keeper);
        lease.ended().await;
        assert!(Lease::unlimited().is_live());
    }
}
