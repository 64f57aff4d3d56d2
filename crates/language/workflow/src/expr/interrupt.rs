//! Ends evaluations whose result nobody waits for any more.
//!
//! The moment of an interruption is not deterministic. So the machine that was interrupted must be dropped with all its commands.

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

thread_local! {
    static WATCHED: RefCell<Option<Interrupt>> = const { RefCell::new(None) };
}

/// A signal to the expressions that [`Self::watch`] runs.
#[derive(Clone, Debug, Default)]
pub struct Interrupt(Arc<AtomicBool>);

/// Interrupts when it is dropped. It belongs to whoever waits for the result.
#[derive(Debug, Default)]
pub struct InterruptOnDrop(Interrupt);

impl InterruptOnDrop {
    /// The signal for the thread that evaluates.
    pub fn signal(&self) -> Interrupt {
        self.0.clone()
    }
}

impl Drop for InterruptOnDrop {
    fn drop(&mut self) {
        self.0.0.store(true, Ordering::Relaxed);
    }
}

impl Interrupt {
    /// Runs `work`. After the signal, its expressions fail within a few thousand steps.
    pub fn watch<T>(self, work: impl FnOnce() -> T) -> T {
        /// A thread may outlive a panic of its work.
        struct Restore(Option<Interrupt>);
        impl Drop for Restore {
            fn drop(&mut self) {
                WATCHED.set(self.0.take());
            }
        }

        let _restore = Restore(WATCHED.replace(Some(self)));
        work()
    }

    /// The signal that this thread watches.
    pub(super) fn of_thread() -> Self {
        WATCHED.with_borrow(Clone::clone).unwrap_or_default()
    }
}

/// Whether the signal that this thread watches was given.
pub(super) fn is_raised() -> bool {
    WATCHED.with_borrow(|watched| watched.as_ref().is_some_and(|signal| signal.0.load(Ordering::Relaxed)))
}

#[cfg(test)]
mod tests {
    use super::super::meter::{self, Budget, Limit};
    use super::*;

    #[test]
    fn evaluation_ends_soon_after_the_signal_and_the_next_one_runs() {
        let count_steps = || (0..400_000).take_while(|_| meter::step(1).is_ok()).count();
        let waiter = InterruptOnDrop::default();
        waiter.signal().watch(|| {
            meter::begin(0, Budget::LEAST, true);
            drop(waiter);
            assert!(count_steps() <= 4_096);
            assert_eq!(meter::admit_evaluation(Budget::LEAST), Err(Limit::Interrupted));
        });

        meter::begin(0, Budget::LEAST, true);
        assert_eq!(count_steps(), 400_000);
    }
}
