//! Opens the private key of the site's authority from the group's state, which contains it sealed for each voter. The leader
//! signs certificates with it. At the first site the authority is the fleet's root; every other site has its own.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::sync::Arc;

use fleet_core::{Error, ErrorKind, NodeId, Timestamp};
use fleet_model::command::Action;
use fleet_model::members::command::TrustEntry;
use fleet_model::members::record::{NodeStanding, TrustKind, TrustRow};
use fleet_model::sites::SITE_AUTHORITY;
use fleet_model::{members, sites};
use fleet_protocol::{SiteFacts, ValidityClock};
use fleet_store::{Payload, StateReader};
use fleet_trust::authority::{Authority, Issued, SigningRequest};
use fleet_trust::sealing::{PUBLIC_KEY_BYTES, SealingKey, seal};
use parking_lot::Mutex;

use crate::{not_found, read_failed};

/// Name of the root among authorities.
const ROOT: &str = "root";
/// Rows per read.
const ROWS_PER_READ: usize = 1_000;
/// The context in which the root's key is sealed.
const ROOT_CONTEXT: &[u8] = b"fleet root key";
/// The context in which the key of a site's authority is sealed.
const SITE_CONTEXT: &[u8] = b"fleet site key";

/// Opens and keeps the authority's key. A cheap handle.
#[derive(Clone)]
pub struct TrustKeeper {
    shared: Arc<NodeKeys>,
}

struct NodeKeys {
    node: NodeId,
    sealing_key: SealingKey,
    validity: ValidityClock,
    authority: Mutex<Option<Arc<Authority>>>,
    /// The certificate of the site's authority in this node's own chain.
    shown: Mutex<Option<Payload>>,
}

impl TrustKeeper {
    /// The keeper of `node`, which opens with `sealing_key` and signs by the time of `validity`.
    pub fn new(node: NodeId, sealing_key: SealingKey, validity: ValidityClock) -> Self {
        Self {
            shared: Arc::new(NodeKeys {
                node,
                sealing_key,
                validity,
                authority: Mutex::default(),
                shown: Mutex::default(),
            }),
        }
    }

    /// The start of validity of certificates that are signed now, by the same clock that checks certificates.
    pub fn now(&self) -> Timestamp {
        self.shared.validity.now()
    }

    /// Whether this node revives its site.
    pub fn is_reviving(&self) -> bool {
        self.shared.validity.is_reviving()
    }

    /// Notes the `certificate` of the site's authority that this node shows to others. After a revival it is later than that of the
    /// state, which only a leader can replace.
    pub fn note_shown_authority(&self, certificate: Payload) {
        *self.shared.shown.lock() = Some(certificate);
    }

    /// The certificate that this node shows for its site's authority, if it is for the key of `stored` and ends later.
    pub fn later_authority(&self, stored: &Payload) -> Option<Payload> {
        let shown = self.shared.shown.lock().clone();
        let shown = shown.filter(|shown| shown != stored)?;

        let facts = |certificate: &Payload| SiteFacts::read(&certificate.as_slice().into()).ok();
        let (old, new) = (facts(stored)?, facts(&shown)?);
        (new.public_key == old.public_key && new.not_after > old.not_after).then_some(shown)
    }

    /// A certificate for the member `node` that the log does not record. It is for a site that cannot elect a leader, because its
    /// certificates have expired. The node gets a recorded one later.
    ///
    /// # Errors
    /// `FailedPrecondition` for a removed node or an expired authority; otherwise as [`Self::authority`].
    pub fn issue_unrecorded(&self, state: &StateReader, node: NodeId, csr: &[u8]) -> Result<Issued, Error> {
        let record = members::node(state, node).map_err(read_failed)?;
        if record.ok_or_else(|| not_found("node", &node.to_string()))?.standing == NodeStanding::Removed {
            let message = format!("renew a certificate: node {node} was removed from the fleet");
            return Err(Error::new(ErrorKind::FailedPrecondition, message));
        }

        let authority = self.authority(state)?;
        authority.check_unexpired(self.now())?;
        authority.issue_node(&SigningRequest::parse(csr)?, node, self.now())
    }

    /// The site's authority, opened from `state` unless it is open already.
    ///
    /// # Errors
    /// `Unavailable` if the state has no key sealed for this node.
    pub fn authority(&self, state: &StateReader) -> Result<Arc<Authority>, Error> {
        let certificate = |name| members::trust(state, TrustKind::Authority, name).map_err(read_failed);
        let own = certificate(SITE_AUTHORITY)?.map(|row| self.later_authority(&row.value).unwrap_or(row.value));
        let mut opened = self.shared.authority.lock();
        if let Some(authority) = &*opened {
            // A renewed certificate of the authority replaces the open one.
            let is_same = |own: &Payload| own.as_slice() == authority.chain()[0].as_ref();
            if own.as_ref().is_none_or(is_same) {
                return Ok(Arc::clone(authority));
            }
        }
        let missing = || {
            Error::new(ErrorKind::Unavailable, "open the key of the site's authority: it is not sealed for this node")
                .with_next_step("Call another node of the site, or wait until this one has caught up.")
        };
        let (authority, context) = if own.is_some() { (SITE_AUTHORITY, SITE_CONTEXT) } else { (ROOT, ROOT_CONTEXT) };
        let root = certificate(ROOT)?.ok_or_else(missing)?;
        let sealed = members::trust(state, TrustKind::SealedKey, &sealed_name(authority, self.shared.node));
        let sealed = sealed.map_err(read_failed)?.filter(|row| !row.value.as_slice().is_empty()).ok_or_else(missing)?;
        let key = self.shared.sealing_key.open(sealed.value.as_slice(), context)?;
        let chain = own.into_iter().chain([root.value]).map(|der| der.as_slice().to_vec().into()).collect();
        let authority = Arc::new(Authority::from_parts(chain, &key)?);
        *opened = Some(Arc::clone(&authority));
        Ok(authority)
    }

    /// The public key with which secrets are sealed for this node.
    pub fn public_key(&self) -> [u8; PUBLIC_KEY_BYTES] {
        self.shared.sealing_key.public_key()
    }

    /// Opens what was sealed for this node in `context`.
    ///
    /// # Errors
    /// If it was sealed for another node or context, or was changed.
    pub fn open(&self, sealed: &[u8], context: &[u8]) -> Result<impl Deref<Target = Vec<u8>> + use<>, Error> {
        self.shared.sealing_key.open(sealed, context)
    }

    /// The first rows of a site's trust: the certificates of the root and of the site's authority, and the authority's key,
    /// sealed for this node.
    ///
    /// # Errors
    /// If sealing fails.
    pub fn founding_rows(&self, authority: &Authority) -> Result<Action, Error> {
        let certificate = |name: &str, certificate: &[u8]| TrustEntry {
            kind: TrustKind::Authority,
            name: name.to_owned(),
            value: Payload::from(certificate.to_vec()),
        };
        let mut rows = vec![certificate(ROOT, authority.root())];
        if let [own, _root] = authority.chain() {
            rows.push(certificate(SITE_AUTHORITY, own));
        }
        rows.push(sealed_row(authority, self.shared.node, &self.shared.sealing_key.public_key())?);
        Ok(Action::PutTrust { rows })
    }
}

/// The row with the key of `authority` sealed for `node`, whose public sealing key is `recipient`.
///
/// # Errors
/// If sealing fails.
pub fn sealed_row(
    authority: &Authority,
    node: NodeId,
    recipient: &[u8; PUBLIC_KEY_BYTES],
) -> Result<TrustEntry, Error> {
    let (name, context) =
        if authority.site().is_some() { (SITE_AUTHORITY, SITE_CONTEXT) } else { (ROOT, ROOT_CONTEXT) };
    let sealed = seal(&authority.key(), recipient, context)?;
    Ok(TrustEntry { kind: TrustKind::SealedKey, name: sealed_name(name, node), value: Payload(sealed.into()) })
}

/// The row that deletes the key of the site's authority as sealed for `node`.
///
/// # Errors
/// If the store failed.
pub fn dropped_row(state: &StateReader, node: NodeId) -> Result<TrustEntry, Error> {
    let name = sealed_name(authority_name(state)?, node);
    Ok(TrustEntry { kind: TrustKind::SealedKey, name, value: Payload::default() })
}

/// The row with the public sealing key of `node`.
pub fn sealing_key_row(node: NodeId, key: &[u8; PUBLIC_KEY_BYTES]) -> TrustEntry {
    TrustEntry { kind: TrustKind::SealingKey, name: node.to_string(), value: Payload::from(key.to_vec()) }
}

/// The nodes for which `state` has the key of the site's authority sealed.
///
/// # Errors
/// If the store failed.
pub fn sealed_for(state: &StateReader) -> Result<BTreeSet<NodeId>, Error> {
    let authority = authority_name(state)?;
    let rows = rows_of(state, TrustKind::SealedKey)?.into_iter().filter(|(_, row)| !row.value.as_slice().is_empty());
    Ok(rows.filter_map(|(name, _)| name.strip_prefix(authority)?.strip_prefix('/')?.parse().ok()).collect())
}

/// The public sealing keys of the nodes, as known to `state`.
///
/// # Errors
/// If the store failed.
pub fn sealing_keys(state: &StateReader) -> Result<BTreeMap<NodeId, [u8; PUBLIC_KEY_BYTES]>, Error> {
    let rows = rows_of(state, TrustKind::SealingKey)?.into_iter();
    Ok(rows.filter_map(|(name, row)| Some((name.parse().ok()?, row.value.as_slice().try_into().ok()?))).collect())
}

/// Every row of `kind`.
///
/// # Errors
/// If the store failed.
pub fn rows_of(state: &StateReader, kind: TrustKind) -> Result<Vec<(String, TrustRow)>, Error> {
    let mut all: Vec<(String, TrustRow)> = Vec::new();
    loop {
        let after = all.last().map(|(name, _)| name.clone());
        let page = members::trust_of(state, kind, after.as_deref(), ROWS_PER_READ).map_err(read_failed)?;
        let is_last = page.len() < ROWS_PER_READ;
        all.extend(page);
        if is_last {
            return Ok(all);
        }
    }
}

/// The certificate of the site's own authority in `state`, DER; empty at the first site, where it is the root.
///
/// # Errors
/// If the store failed.
pub fn site_certificate(state: &StateReader) -> Result<Payload, Error> {
    let own = members::trust(state, TrustKind::Authority, SITE_AUTHORITY).map_err(read_failed)?;
    Ok(own.map(|row| row.value).unwrap_or_default())
}

/// The name of the site's authority in `state`.
fn authority_name(state: &StateReader) -> Result<&'static str, Error> {
    Ok(if sites::is_registry(state).map_err(read_failed)? { ROOT } else { SITE_AUTHORITY })
}

fn sealed_name(authority: &str, node: NodeId) -> String {
    format!("{authority}/{node}")
}
