//! The leader's heartbeats, and the site's patience on every member.
//!
//! openraft cannot change its times while it runs, and its heartbeat interval is also its deadline for replies. So that
//! interval is long enough for every patience, this task triggers the heartbeats, and the network applies the current deadline.

use std::sync::Arc;

use fleet_model::time;
use fleet_store::Store;
use tokio::sync::watch;
use tokio::time::MissedTickBehavior;

use crate::consensus::Raft;
use crate::member::Member;
use crate::remembered::Remembered;
use crate::status::{Role, Status};

/// The task.
pub(crate) struct Pace {
    pub(crate) member: Arc<Member>,
    pub(crate) raft: Raft,
    pub(crate) store: Store,
    pub(crate) status: watch::Receiver<Status>,
}

impl Pace {
    pub(crate) async fn run(self) {
        // A patient site waits longer, but sends as often: each heartbeat is another chance to be heard in time.
        let mut tick = tokio::time::interval(self.member.base_timing.group_heartbeat * 3 / 2);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut remembered = Remembered::default();
        let mut excerpt = self.member.holding.excerpt.subscribe();
        loop {
            if self.member.holding.has_copy() {
                tick.tick().await;
            } else if excerpt.changed().await.is_err() {
                return;
            }

            let role = self.status.borrow().role;
            if role == Role::Stopped || role == Role::Leader && self.raft.trigger().heartbeat().await.is_err() {
                return;
            }

            let read = || time::patience(&self.store.reader(self.member.group)?);
            match remembered.get(self.member.applied_index(&self.raft), read) {
                Ok(patience) => self.member.set_patience(patience.factor),
                Err(error) => tracing::debug!(%error, "the site's patience cannot be read"),
            }
        }
    }
}
