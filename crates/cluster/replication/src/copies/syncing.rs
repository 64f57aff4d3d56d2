//! The leader's side of syncs. One task for each node without a copy keeps the node's excerpt current, and sends it a
//! snapshot once it has become a member.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::NodeId;
use fleet_core::error::chain;
use fleet_core::timing::doubled;
use fleet_model::tables::LAYOUTS;
use fleet_store::{ExcerptMark, ExcerptUpdate, StateChunk, StateReader, Store};
use openraft::Vote;
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::Instant;

use super::EXCERPT_SYNC_EVERY;
use crate::consensus::{Raft, StoredError, VoterId, applied_index};
use crate::member::Member;
use crate::network::{ExchangeError, INSTALL_TIMEOUT, exchange, send_pieces, send_snapshot};
use crate::site_view::SiteView;
use crate::snapshot;
use crate::status::Status;
use crate::wire::{Request, Response};

/// Time between two checks of which nodes need syncs.
const TICK: Duration = Duration::from_millis(250);
/// The shortest time between two syncs of one node is this time, multiplied by the number of nodes without a copy. That
/// limits the total rate of syncs.
const PAUSE_PER_NODE: Duration = Duration::from_millis(4);
/// A new leader first only announces itself, for this time multiplied by the number of nodes. Each update causes a
/// write on its node, and renewing the robots' leases is more urgent.
const ANNOUNCING_PER_NODE: Duration = Duration::from_millis(10);
/// The pause after the first failure. A robot must find a new leader before its lease ends.
const FIRST_RETRY: Duration = Duration::from_millis(50);
/// The deadline of a sync.
const SYNC_TIMEOUT: Duration = Duration::from_secs(2);
/// The largest update, bytes. A node that needs more gets the whole excerpt in pieces.
const UPDATE_BYTES_MAX: usize = 2 * 1024 * 1024;

/// The leader's lists of the nodes without a copy.
#[derive(Debug, Default)]
pub(crate) struct Recipients {
    /// The nodes that are not members, and that the autopilot is not about to add.
    pub(crate) without_copy: BTreeSet<NodeId>,
    /// The members that have refused entries, because they still have an excerpt.
    pub(crate) awaiting_copy: BTreeSet<NodeId>,
}

/// Syncs the nodes without a copy while this node leads.
#[derive(Clone)]
pub(crate) struct ExcerptSyncer {
    pub(crate) member: Arc<Member>,
    pub(crate) raft: Raft,
    pub(crate) store: Store,
    pub(crate) status: watch::Receiver<Status>,
    pub(crate) site: watch::Receiver<Option<SiteView>>,
}

impl ExcerptSyncer {
    pub(crate) async fn run(self) {
        let mut status = self.status.clone();
        loop {
            let serving = status.wait_for(|now| now.serving_term.is_some()).await.map(|now| now.serving_term);
            let Ok(Some(term)) = serving else { return };
            tokio::select! {
                () = self.lead(term) => {}
                _ = status.wait_for(|now| now.serving_term != Some(term)) => {}
            }
            *self.member.recipients.lock() = Recipients::default();
        }
    }

    /// Runs one task for each node that needs syncs. Dropping this future ends the tasks.
    async fn lead(&self, term: u64) {
        let mut tasks = JoinSet::new();
        let mut running: BTreeMap<NodeId, AbortHandle> = BTreeMap::new();
        let nodes = u32::try_from(self.nodes_to_sync().len()).unwrap_or(u32::MAX);
        let updates_from = Instant::now() + (ANNOUNCING_PER_NODE * nodes).min(EXCERPT_SYNC_EVERY);

        loop {
            let wanted = self.nodes_to_sync();
            while tasks.try_join_next().is_some() {}
            running.retain(|node, task| {
                if !wanted.contains(node) {
                    task.abort();
                }
                !task.is_finished()
            });

            for node in wanted {
                running.entry(node).or_insert_with(|| tasks.spawn(self.clone().serve(node, term, updates_from)));
            }
            tokio::time::sleep(TICK).await;
        }
    }

    /// The admitted nodes that are not members, and the members that still wait for their copy.
    fn nodes_to_sync(&self) -> BTreeSet<NodeId> {
        let status = self.status.borrow().clone();
        let mut recipients = self.member.recipients.lock();
        recipients.awaiting_copy.retain(|node| status.has_copy(*node));

        let site = self.site.borrow();
        let admitted = site.iter().flat_map(|site| &site.nodes).filter(|node| !node.is_removed).map(|node| node.node);
        admitted.filter(|node| !status.has_copy(*node) || recipients.awaiting_copy.contains(node)).collect()
    }

    /// Syncs `node` until the task is aborted. It sends no rows before `updates_from`.
    async fn serve(self, node: NodeId, term: u64, updates_from: Instant) {
        let mut news = self.member.holding.news.subscribe();
        let mut index = None;
        let mut failures = 0;
        loop {
            news.mark_unchanged();
            let sent = tokio::select! {
                sent = self.sync(node, term, updates_from, &mut index) => sent,
                never = self.remind(node, term) => match never {},
            };
            if let Err(error) = sent {
                tracing::debug!(%node, error = %chain(&error), "a node without a copy was not reached");
                tokio::time::sleep(doubled(FIRST_RETRY, failures, EXCERPT_SYNC_EVERY)).await;
                index = None;
                failures = failures.saturating_add(1);
                continue;
            }
            failures = 0;

            let nodes = u32::try_from(self.member.recipients.lock().without_copy.len()).unwrap_or(u32::MAX);
            let longest_pause = if index.is_some() { EXCERPT_SYNC_EVERY } else { TICK };
            let earliest_sync = Instant::now() + (PAUSE_PER_NODE * nodes).min(longest_pause);
            let has_news = tokio::time::timeout(longest_pause, news.changed()).await.is_ok();
            if has_news {
                tokio::time::sleep_until(earliest_sync).await;
            }
        }
    }

    /// Keeps `node` from forgetting its leader during a long transfer or a slow write.
    async fn remind(&self, node: NodeId, term: u64) -> Infallible {
        loop {
            tokio::time::sleep(EXCERPT_SYNC_EVERY).await;
            if let Err(error) = self.ask(node, Request::ExcerptSync { term, update: None }, EXCERPT_SYNC_EVERY).await {
                tracing::debug!(%node, %error, "a node without a copy was not reminded of its leader");
            }
        }
    }

    /// Brings the excerpt of `node` up to date. `index` is the index of that excerpt, as the node has last reported it.
    async fn sync(
        &self,
        node: NodeId,
        term: u64,
        updates_from: Instant,
        index: &mut Option<u64>,
    ) -> Result<(), ExchangeError> {
        if self.member.recipients.lock().awaiting_copy.contains(&node) {
            return self.send_copy(node, term).await;
        }

        let is_current = |index: Option<u64>| {
            index >= applied_index(&self.raft) && index >= Some(self.member.holding.recent.lock().keys.end())
        };
        if index.is_none() || is_current(*index) {
            *index = self.ask(node, Request::ExcerptSync { term, update: None }, SYNC_TIMEOUT).await?;
            let may_become_member = index.is_none() && !self.member.recipients.lock().without_copy.contains(&node);
            if is_current(*index) || may_become_member {
                return Ok(());
            }
        }

        tokio::time::sleep_until(updates_from).await;
        let state = self.store.reader(self.member.group).map_err(StoredError::from)?;
        let mark = mark_of(&state)?;

        // Only a committed change of the membership may cost a node its copy.
        let is_member = mark.learners.contains(&node) || mark.voter_sets.iter().any(|voters| voters.contains(&node));
        if is_member {
            return Ok(());
        }

        if let Some(since) = *index
            && let Some(update) = self.update(&state, since, &mark)?
        {
            drop(state);
            *index = self.ask(node, Request::ExcerptSync { term, update: Some(update) }, SYNC_TIMEOUT).await?;
            return Ok(());
        }

        let transfer = self.member.next_transfer();
        let pieces = send_pieces(&self.member, node, transfer, state, excerpt_chunk).await?;
        *index = self.ask(node, Request::ExcerptEnd { transfer, pieces, term, mark }, INSTALL_TIMEOUT).await?;
        Ok(())
    }

    /// The changes in `state` for an excerpt at the index `since`. `None` if they are too old or too large.
    fn update(
        &self,
        state: &StateReader,
        since: u64,
        mark: &ExcerptMark,
    ) -> Result<Option<ExcerptUpdate>, StoredError> {
        let Some(keys) = self.member.holding.recent.lock().keys_after(since) else { return Ok(None) };
        let rows = state.changed_rows(&LAYOUTS, keys, UPDATE_BYTES_MAX)?;
        Ok(rows.map(|rows| ExcerptUpdate { since, mark: mark.clone(), rows }))
    }

    /// Sends `request` to `node`, and returns the index of its excerpt. `None` means that it has no excerpt.
    async fn ask(&self, node: NodeId, request: Request, timeout: Duration) -> Result<Option<u64>, ExchangeError> {
        match exchange(&self.member, node, request, timeout * self.member.patience()).await? {
            Response::Excerpt(index) => Ok(index),
            _ => Err(ExchangeError::OtherAnswer),
        }
    }

    /// Sends a snapshot to a new member that still has an excerpt. openraft would only send the missing entries, but
    /// the node cannot apply them, because an excerpt has no jobs.
    async fn send_copy(&self, node: NodeId, term: u64) -> Result<(), ExchangeError> {
        let vote = Vote::new_committed(term, VoterId(self.member.node));
        send_snapshot(&self.member, node, vote, snapshot::take(&self.store, self.member.group)?).await?;
        self.member.recipients.lock().awaiting_copy.remove(&node);
        Ok(())
    }
}

fn mark_of(state: &StateReader) -> Result<ExcerptMark, StoredError> {
    let applied = snapshot::applied_to(state)?;
    let membership = applied.membership.membership();
    Ok(ExcerptMark {
        index: applied.last.map_or(0, |last| last.index),
        voter_sets: membership.get_joint_config().iter().map(|set| set.iter().map(|voter| voter.0).collect()).collect(),
        learners: membership.learner_ids().map(|learner| learner.0).collect(),
    })
}

fn excerpt_chunk(
    state: &StateReader,
    after: Option<&[u8]>,
    bytes_max: usize,
) -> Result<StateChunk, fleet_store::Error> {
    state.excerpt_chunk(&LAYOUTS, after, bytes_max)
}
