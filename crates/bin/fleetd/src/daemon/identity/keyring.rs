//! The gossip keys of this node: from the site's state, or from another node if this one missed a rotation. The leader
//! rotates the keys after a node was removed.
//!
//! Invariant: an older keyring replaces a newer one only if a group with a leader keeps it. A new keyring is on the
//! disk before it is used.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use fleet_core::{BootInstant, Clock, Error, ErrorKind, NodeId, SystemClock};
use fleet_membership::{GossipKey, KEY_BYTES, KEYS_MAX, Membership};
use fleet_model::command::Action;
use fleet_model::members;
use fleet_model::members::command::TrustEntry;
use fleet_model::members::record::{Keyring, NodeStanding, TrustKind};
use fleet_protocol::pb::peer::peer_client::PeerClient;
use fleet_protocol::pb::peer::{GetKeyringRequest, GetKeyringResponse};
use fleet_protocol::status::error_of;
use fleet_replication::Status;
use fleet_site_access::{Purpose, Site, next_beat, read_failed};
use fleet_store::{Payload, StateReader};
use fleet_trust::identity::{Identity, StoredGossipKey};
use tokio::sync::watch;

use super::key_rotation::{Step, carry_out, decide};
use super::peer_calls::{ANSWER_TIMEOUT, ASKED_MAX, ask_in_turn, candidates};
use crate::daemon::health::leader_silence::{Silence, has_leader};
use crate::daemon::start::parts::Parts;

/// Check interval.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Pause after a failed check, and between requests of a node that cannot open packets.
const RETRY_AFTER: Duration = Duration::from_secs(5);
/// Time without a leader before keys are requested: a leader contacts every node within seconds after a start or an
/// election.
const SILENCE_MIN: Duration = Duration::from_secs(5);
/// Request interval of a node without a leader.
const ASK_EVERY: Duration = Duration::from_secs(30);
/// Longest time that this node's keys may be newer than its group's. Its copy of the state may be behind, but a node
/// that hands out a wrong, high generation must not override the group permanently.
const AHEAD_MAX: Duration = Duration::from_secs(60);

/// Follows and rotates the keys as long as the node runs.
pub(crate) async fn run(parts: Parts, data_dir: PathBuf) {
    let in_use = parts.gossip_keys.clone();
    let identity = parts.identity.clone();
    let mut follower =
        Follower { identity, membership: parts.membership.clone(), data_dir, in_use, ahead: Silence::default() };
    let mut rotator = Rotator::default();
    let mut hearing = Hearing::default();
    loop {
        next_beat(LOOK_EVERY).await;
        let followed = follow(&parts, &mut follower, &mut hearing).await;
        let rotated = if parts.site.group().serving_term().is_some() {
            rotator.look(&parts.site, SystemClock.boot_now()).await
        } else {
            Ok(())
        };
        if let Err(error) = followed.and(rotated) {
            tracing::warn!(error = fleet_core::error::chain(&error), "gossip keys were not checked");
            tokio::time::sleep(RETRY_AFTER).await;
        }
    }
}

/// Applies the keys of the state; requests keys from other nodes if this node may have missed a rotation.
async fn follow(parts: &Parts, follower: &mut Follower, hearing: &mut Hearing) -> Result<(), Error> {
    let (mut status, now) = (parts.site.group().status(), SystemClock.boot_now());
    let (is_led, serves) = {
        let status = status.borrow();
        (has_leader(&status), status.serving_term.is_some())
    };
    follower.follow(&parts.site.roster()?.keyring, is_led, now)?;
    let is_keyring_stale = *parts.membership.is_keyring_stale().borrow();
    if serves || !hearing.is_due(is_keyring_stale, is_led, now) {
        return Ok(());
    }
    // A leader has the current keys, and a node with a leader receives them; further requests would only delay that.
    let is_needless =
        |status: &Status| status.serving_term.is_some() || (!is_keyring_stale && !is_led && has_leader(status));
    let fetched = tokio::select! {
        fetched = fetch(parts, follower.identity.keyring_generation) => fetched,
        _ = status.wait_for(is_needless) => return Ok(()),
    };
    match fetched {
        Ok(fetched) => {
            if follower.adopt(&fetched)? {
                tracing::info!(generation = fetched.generation, "gossip keys fetched after a missed rotation");
            }
            Ok(())
        }
        Err(error) if is_keyring_stale => Err(error),
        Err(error) => {
            tracing::debug!(%error, "no newer gossip keys found");
            Ok(())
        }
    }
}

/// Decides when to request the keyring from other nodes.
#[derive(Debug, Default)]
struct Hearing {
    silence: Silence,
    asked: Option<BootInstant>,
}

impl Hearing {
    /// Whether to request keys. A node that receives packets it cannot open has missed a rotation. A node without a
    /// leader may have missed one without receiving packets: its address changed, or it was off before other nodes knew
    /// it.
    fn is_due(&mut self, is_keyring_stale: bool, is_led: bool, now: BootInstant) -> bool {
        let silent = self.silence.note(is_led, now);
        let every = match (is_keyring_stale, silent) {
            (true, _) => RETRY_AFTER,
            (false, Some(silent)) if silent >= SILENCE_MIN => ASK_EVERY,
            (false, _) => return false,
        };
        let is_due = self.asked.is_none_or(|asked| now.saturating_since(asked) >= every);
        if is_due {
            self.asked = Some(now);
        }
        is_due
    }
}

/// Requests keys newer than generation `own` from all reachable nodes, at their last known addresses, because gossip
/// may know none. If no node responds, it tries the original seeds: a node that was switched off early knows only
/// those.
async fn fetch(parts: &Parts, own: u64) -> Result<Keyring, Error> {
    let site = &parts.site;
    let queue =
        candidates(parts.identity.node_id, site.other_leader(), &parts.membership.current_view(), &site.nodes()?);
    let answered = AtomicBool::new(false);
    let ask = async |node| {
        let answer = keyring_of(site.peers().client(node, Purpose::Forward)?).await?;
        answered.store(true, Ordering::Relaxed);
        newer(answer, own)
    };
    let mut fetched = ask_in_turn(queue, |address| site.peers().node_at(address), ask).await;
    for contact in parts.identity.contacts.iter().take(ASKED_MAX) {
        if fetched.is_ok() || answered.load(Ordering::Relaxed) {
            break;
        }
        let answer = async { newer(keyring_of(site.peers().client_at(contact)?).await?, own) };
        if let Ok(answer) = tokio::time::timeout(ANSWER_TIMEOUT, answer).await {
            fetched = answer;
        }
    }
    fetched
}

async fn keyring_of(mut client: PeerClient) -> Result<GetKeyringResponse, Error> {
    let answer = client.get_keyring(GetKeyringRequest {}).await.map_err(|status| error_of(&status))?;
    Ok(answer.into_inner())
}

/// The keys in `answer`. Fails if they are not newer than `own` or not usable; the next node is then called.
fn newer(answer: GetKeyringResponse, own: u64) -> Result<Keyring, Error> {
    if answer.generation <= own {
        let message = format!("use gossip keys: generation {} is not newer", answer.generation);
        return Err(Error::new(ErrorKind::Unavailable, message));
    }
    if answer.keys.is_empty() || answer.keys.len() > KEYS_MAX {
        return Err(malformed());
    }
    let keys = answer.keys.into_iter().map(|key| {
        if key.key.len() != KEY_BYTES {
            return Err(malformed());
        }
        let key_id = u8::try_from(key.key_id).map_err(|_| malformed())?;
        Ok(fleet_model::members::record::GossipKey { key_id, key: Payload::from(key.key) })
    });
    Ok(Keyring { generation: answer.generation, keys: keys.collect::<Result<_, Error>>()? })
}

fn malformed() -> Error {
    Error::new(ErrorKind::Internal, "use gossip keys: one is malformed")
}

/// The keys that this node uses.
pub(crate) struct Follower {
    pub(crate) identity: Identity,
    pub(crate) membership: Membership,
    pub(crate) data_dir: PathBuf,
    /// Publishes the keys in use.
    pub(crate) in_use: watch::Sender<Keyring>,
    /// Start of the time in which they were newer than those of a group with a leader.
    pub(crate) ahead: Silence,
}

impl Follower {
    /// Uses the `keyring` of the group's state if it is newer than the one in use, or if a group that `is_led` has kept
    /// an older one for `AHEAD_MAX`.
    pub(crate) fn follow(&mut self, keyring: &Keyring, is_led: bool, now: BootInstant) -> Result<bool, Error> {
        let is_ahead = is_led && keyring.generation < self.identity.keyring_generation;
        let ahead_for = self.ahead.note(!is_ahead, now);
        if !keyring.keys.is_empty() && ahead_for.is_some_and(|long| long >= AHEAD_MAX) {
            tracing::warn!(generation = keyring.generation, "gossip keys unknown to the group are dropped");
            return self.take(keyring);
        }
        self.adopt(keyring)
    }

    /// Uses `keyring` if it is newer than the one in use.
    pub(crate) fn adopt(&mut self, keyring: &Keyring) -> Result<bool, Error> {
        if keyring.keys.is_empty() || keyring.generation <= self.identity.keyring_generation {
            return Ok(false);
        }
        self.take(keyring)
    }

    fn take(&mut self, keyring: &Keyring) -> Result<bool, Error> {
        let stored = keyring.keys.iter().map(|key| {
            let bytes = key.key.as_slice().try_into().map_err(|_| malformed())?;
            Ok(StoredGossipKey { key_id: key.key_id, key: bytes })
        });
        let stored = stored.collect::<Result<Vec<StoredGossipKey>, Error>>()?;
        let is_news = stored != self.identity.gossip_keys;
        let mut identity = self.identity.clone();
        if is_news {
            identity.link_secret = identity.link_secret();
            identity.gossip_keys = stored;
        }
        identity.keyring_generation = keyring.generation;
        if is_news {
            let ring = ring(&identity)?;
            identity.save(&self.data_dir)?;
            self.membership.set_keyring(ring);
        }
        self.identity = identity;
        self.in_use.send_replace(self.identity.keyring());
        Ok(is_news)
    }
}

/// The keys in `identity` in gossip's format.
///
/// # Errors
/// If there are no keys or too many.
pub(crate) fn ring(identity: &Identity) -> Result<fleet_membership::Keyring, Error> {
    let keys: BTreeMap<u8, GossipKey> =
        identity.gossip_keys.iter().map(|stored| (stored.key_id, GossipKey::new(stored.key))).collect();
    let primary = identity.gossip_keys.first().map_or(0, |stored| stored.key_id);
    fleet_membership::Keyring::new(0, primary, keys)
        .map_err(|source| Error::new(source.kind(), "read the gossip keys").with_source(source))
}

/// The key of gossip between sites: the same on every node of the fleet, and never rotated, because sites may be
/// disconnected for any time. A holder can only mislead others: all decisions use links and logs.
pub(crate) fn wan_ring(identity: &Identity) -> Option<fleet_membership::Keyring> {
    identity.secret_between_sites().map(|secret| fleet_membership::Keyring::single(GossipKey::new(secret)))
}

/// The leader's memory of the keyring between two checks.
#[derive(Default)]
pub(crate) struct Rotator {
    /// The keyring's generation, and the time when this node first saw it.
    seen: Option<(u64, BootInstant)>,
    /// Removed nodes that still knew all keys at the last check. A new key is made only at the second check: by then
    /// these nodes are disconnected and do not receive it with the log.
    excluding: Vec<NodeId>,
    /// The applied index at which no step was due and no wait was running.
    at_rest: Option<u64>,
}

impl Rotator {
    /// Takes the next step of a rotation if it is due.
    pub(crate) async fn look(&mut self, site: &Site, now: BootInstant) -> Result<(), Error> {
        let applied = site.group().applied_index();
        if applied.is_some() && self.at_rest == applied {
            return Ok(());
        }
        let state = site.reader()?;
        let keyring = members::keyring(&state).map_err(read_failed)?;
        let since = match self.seen {
            Some((generation, since)) if generation == keyring.generation => since,
            _ => now,
        };
        self.seen = Some((keyring.generation, since));
        let removed = removed_since(&state)?;
        let is_wanted = !removed.is_empty() && removed == self.excluding;
        self.excluding = removed;
        self.at_rest = applied.filter(|_| self.excluding.is_empty() && keyring.keys.len() == 1);
        let Some(step) = decide(&keyring, is_wanted, now.saturating_since(since)) else { return Ok(()) };
        let next = carry_out(&keyring, step, fresh_key()?);
        let generation = next.generation;
        site.propose(Action::PutKeyring(next)).await?;
        tracing::info!(?step, generation, "rotating gossip keys");
        if is_wanted && step == Step::Add {
            // The other steps only free space in a full ring and add no new key. A crash before this point only costs
            // one more rotation.
            let row = |node: &NodeId| TrustEntry {
                kind: TrustKind::Excluded,
                name: node.to_string(),
                value: Payload::default(),
            };
            site.propose(Action::PutTrust { rows: self.excluding.iter().map(row).collect() }).await?;
        }
        Ok(())
    }
}

/// The removed nodes that know every current gossip key.
fn removed_since(state: &StateReader) -> Result<Vec<NodeId>, Error> {
    let mut removed = Vec::new();
    for node in members::nodes(state).map_err(read_failed)? {
        let row = || members::trust(state, TrustKind::Excluded, &node.id.to_string()).map_err(read_failed);
        if node.standing == NodeStanding::Removed && row()?.is_none() {
            removed.push(node.id);
        }
    }
    Ok(removed)
}

fn fresh_key() -> Result<Payload, Error> {
    let key =
        GossipKey::generate().map_err(|source| Error::new(source.kind(), "make a gossip key").with_source(source))?;
    Ok(Payload::from(key.as_bytes().to_vec()))
}

#[cfg(test)]
mod tests {
    use fleet_protocol::pb::peer::PeerGossipKey;

    use super::*;

    #[test]
    fn node_without_leader_requests_keys() {
        let at = |secs| BootInstant::default().saturating_add(Duration::from_secs(secs));
        let mut hearing = Hearing::default();
        assert!(!hearing.is_due(false, false, at(1)), "after a start the leader needs time to connect");
        assert!(hearing.is_due(false, false, at(6)), "no packets arrive");
        assert!(!hearing.is_due(false, true, at(100)), "the leader sends what is new");
        assert!(!hearing.is_due(false, false, at(101)));
        assert!(hearing.is_due(false, false, at(106)));
        assert!(!hearing.is_due(false, false, at(135)));
        assert!(hearing.is_due(false, false, at(136)));
        assert!(!hearing.is_due(true, true, at(140)));
        assert!(hearing.is_due(true, true, at(141)), "it cannot open any packet");
    }

    #[test]
    fn response_without_newer_keys_is_refused() {
        let answer = |generation, key_id| GetKeyringResponse {
            keys: vec![PeerGossipKey { key_id, key: vec![1; 32] }],
            generation,
        };
        assert_eq!(newer(answer(4, 2), 3).unwrap().generation, 4);
        assert_eq!(newer(answer(3, 2), 3).unwrap_err().kind, ErrorKind::Unavailable);
        assert_eq!(newer(answer(4, 300), 3).unwrap_err().kind, ErrorKind::Internal);
        let none = GetKeyringResponse { keys: Vec::new(), generation: 4 };
        assert_eq!(newer(none, 3).unwrap_err().kind, ErrorKind::Internal);
        let short = PeerGossipKey { key_id: 1, key: vec![1; 31] };
        let short = GetKeyringResponse { keys: vec![short], generation: 4 };
        assert_eq!(newer(short, 3).unwrap_err().kind, ErrorKind::Internal);
    }
}
