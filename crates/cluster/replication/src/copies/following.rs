//! Brings the events of applied entries to a node without a copy, but only while somebody there waits for them.
//!
//! Whenever the node may have missed entries, its watchers get [`Event::StateReplaced`], as they do after a snapshot.
//! They then read the state again.

use std::sync::Arc;
use std::time::Duration;

use fleet_model::fsm::Event;
use serde::{Deserialize, Serialize};
use tokio::sync::{Notify, broadcast, watch};

use crate::member::Member;
use crate::network::{ExchangeError, ask_leader};
use crate::state_machine::AppliedEntry;
use crate::wire::{Request, Response};

/// How long the leader waits for an entry before it responds with none.
const HELD_FOR: Duration = Duration::from_secs(1);
/// The pause between two requests, so that the entries of a busy site travel together.
const PAUSE: Duration = Duration::from_millis(20);
/// The pause after a failure.
const RETRY_AFTER: Duration = Duration::from_millis(100);
/// How long the node continues after the last watcher has left, because another one often follows.
const CONTINUED_FOR: Duration = Duration::from_secs(1);
/// Most entries in a response.
const ENTRIES_MAX: usize = 256;

/// While this value exists, [`Group::applied`](crate::Group::applied) delivers entries even on a node without a copy.
#[derive(Debug)]
pub struct Attention(#[expect(dead_code, reason = "the member counts the receivers")] watch::Receiver<()>);

/// Counts the [`Attention`]s.
#[derive(Debug, Default)]
pub(crate) struct Demand {
    holders: watch::Sender<()>,
    raised: Notify,
}

impl Demand {
    pub(crate) fn attend(&self) -> Attention {
        let attention = Attention(self.holders.subscribe());
        self.raised.notify_one();
        attention
    }

    async fn exists(&self) {
        while self.holders.receiver_count() == 0 {
            self.raised.notified().await;
        }
    }
}

/// The leader's response.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Entries(Vec<Arc<AppliedEntry>>);

/// The leader's response to a node that asks for the entries with events after the index `after`. If there are none, it
/// waits for one. The caller subscribes `applied` beforehand, so that no entry is missed.
pub(crate) async fn answer(
    member: &Member,
    mut applied: broadcast::Receiver<Arc<AppliedEntry>>,
    after: Option<u64>,
) -> Entries {
    let read = || {
        let history = &member.holding.recent.lock().entries;
        match after.and_then(|after| history.after(after)) {
            Some(entries) => Entries(entries.take(ENTRIES_MAX).cloned().collect()),
            None => Entries(vec![Arc::new(AppliedEntry { index: history.end(), events: vec![Event::StateReplaced] })]),
        }
    };

    let entries = read();
    let has_waited = entries.0.is_empty() && tokio::time::timeout(HELD_FOR, applied.recv()).await.is_ok();
    if has_waited { read() } else { entries }
}

/// Passes the leader's entries to `watchers`, as long as the group runs.
pub(crate) async fn run(member: Arc<Member>, watchers: broadcast::Sender<Arc<AppliedEntry>>) {
    loop {
        member.holding.until_excerpt().await;
        member.demand.exists().await;
        tokio::select! {
            biased;
            () = member.holding.until_copy() => {}
            () = follow(&member, &watchers) => {}
        }
    }
}

async fn follow(member: &Member, watchers: &broadcast::Sender<Arc<AppliedEntry>>) {
    let mut after = None;
    while tokio::time::timeout(CONTINUED_FOR, member.demand.exists()).await.is_ok() {
        let deadline = HELD_FOR + member.timing().group_lease;
        match ask_leader(member, Request::Entries { after }, deadline).await {
            Ok(Response::Entries(Entries(entries))) => {
                for entry in entries {
                    after = Some(entry.index);
                    // There may be no watchers.
                    let _ = watchers.send(entry);
                }
                tokio::time::sleep(PAUSE).await;
            }
            failed => {
                tracing::debug!(?failed, "the leader has not sent the changes of jobs");
                // A newer leader may have events that this program does not know.
                if matches!(failed, Err(ExchangeError::Codec(_))) {
                    after = None;
                }
                tokio::time::sleep(RETRY_AFTER).await;
            }
        }
    }
}
