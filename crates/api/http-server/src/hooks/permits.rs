//! Limits the requests to webhooks or forms that are in progress.
//!
//! A request counts before its secret is checked, because the check needs its body. So callers with a credential have a share of
//! their own, and each address of a stranger has one: a caller that sends slowly locks out only itself.

use std::collections::BTreeMap;
use std::net::IpAddr;

use fleet_core::limits::WEBHOOKS_IN_PROGRESS_MAX;
use parking_lot::Mutex;

/// The requests of all strangers together.
const OF_STRANGERS_MAX: usize = 4 * WEBHOOKS_IN_PROGRESS_MAX;

/// Who has a share.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Holder {
    /// All callers with a credential, or on this machine.
    Known,
    /// The callers without one at this address, if it is known.
    Stranger(Option<IpAddr>),
}

/// The number of requests of each holder.
pub struct Permits {
    taken: Mutex<BTreeMap<Holder, usize>>,
    share_max: usize,
    strangers_max: usize,
}

/// The limits of webhooks.
impl Default for Permits {
    fn default() -> Self {
        Self::new(WEBHOOKS_IN_PROGRESS_MAX, OF_STRANGERS_MAX)
    }
}

/// Counts a request until it is dropped.
pub struct Permit<'a>(&'a Permits, Holder);

impl Permits {
    /// Allows `share_max` requests for each holder, and `strangers_max` for all strangers together.
    pub fn new(share_max: usize, strangers_max: usize) -> Self {
        Self { taken: Mutex::default(), share_max, strangers_max }
    }

    /// Counts a request. `None` at a limit.
    pub fn take(&self, holder: Holder) -> Option<Permit<'_>> {
        let mut taken = self.taken.lock();
        let of_strangers: usize = taken.range(Holder::Stranger(None)..).map(|(_, count)| count).sum();
        let is_full = holder != Holder::Known && of_strangers >= self.strangers_max;
        if is_full || taken.get(&holder).is_some_and(|count| *count >= self.share_max) {
            return None;
        }
        *taken.entry(holder).or_default() += 1;
        Some(Permit(self, holder))
    }
}

impl Drop for Permit<'_> {
    fn drop(&mut self) {
        let mut taken = self.0.taken.lock();
        taken.entry(self.1).and_modify(|count| *count -= 1);
        taken.retain(|_, count| *count > 0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stranger_locks_out_only_itself() {
        let (permits, at) = (Permits::default(), |last: u8| Holder::Stranger(Some([192, 0, 2, last].into())));
        let all_of = |holder| std::iter::from_fn(|| permits.take(holder)).collect::<Vec<_>>();
        let mut held: Vec<_> = (1..=5).map(at).chain([Holder::Known]).map(all_of).collect();
        let share = WEBHOOKS_IN_PROGRESS_MAX;
        assert_eq!(held.iter().map(Vec::len).collect::<Vec<_>>(), [share, share, share, share, 0, share]);
        held[0].pop();
        assert_eq!(all_of(at(5)).len(), 1);
    }
}
