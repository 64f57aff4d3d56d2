//! The site's patience: the factor by which it lengthens the times of elections and leases.

use serde::{Deserialize, Serialize};

/// The row of the setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Patience {
    /// The factor for new leases.
    pub factor: u32,
    /// The largest factor of a lease that may still run. A new leader waits for such a lease.
    pub longest: u32,
    /// Number of changes of the factor.
    pub changes: u64,
}

impl Default for Patience {
    fn default() -> Self {
        Self { factor: 1, longest: 1, changes: 0 }
    }
}

impl Patience {
    /// The row after a change to `factor`.
    #[must_use]
    pub fn changed_to(self, factor: u32) -> Self {
        Self { factor, longest: self.longest.max(factor), changes: self.changes + 1 }
    }

    /// The row after all leases from before the change number `changes` have ended. A later change has longer ones again.
    #[must_use]
    pub fn without_longer_leases(self, changes: u64) -> Self {
        if changes == self.changes { Self { longest: self.factor, ..self } } else { self }
    }
}
