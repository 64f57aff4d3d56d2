//! The persistent state of gossip: one row in the node's store, whose format only `fleet-membership` knows.

use fleet_membership::{Persistence, PersistenceError, SavedMembership};
use fleet_store::Store;

/// Name of the row.
const ROW: &str = "gossip";

/// Stores the persistent state of gossip.
#[derive(Clone)]
pub struct StoreMemory {
    store: Store,
}

impl StoreMemory {
    /// In `store`.
    pub fn new(store: Store) -> Self {
        Self { store }
    }
}

impl Persistence for StoreMemory {
    fn load(&self) -> Result<SavedMembership, PersistenceError> {
        match self.store.meta(ROW)? {
            Some(bytes) => Ok(SavedMembership::decode(&bytes)?),
            None => Ok(SavedMembership::default()),
        }
    }

    fn save(&self, remembered: &SavedMembership) -> Result<(), PersistenceError> {
        Ok(self.store.put_meta(ROW, remembered.encode()?).wait()?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_saved_is_loaded() {
        let memory = StoreMemory::new(Store::in_memory().expect("a store in memory opens"));
        assert_eq!(memory.load().expect("readable"), SavedMembership::default());
        let remembered = SavedMembership { incarnation: 7 << 32, members: Vec::new() };
        memory.save(&remembered).expect("writable");
        assert_eq!(memory.load().expect("readable"), remembered);
    }
}
