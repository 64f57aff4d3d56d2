//! How a node gets its identity: it founds a fleet, joins one, or resumes the identity in its data directory.
//!
//! Invariant: the identity file is written last. After a crash the directory can retry with the same keys, and a
//! repeated join gets the same response.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use fleet_core::{Clock, Digest, Error, ErrorKind, GroupId, NodeId, SystemClock};
use fleet_trust::authority::SigningRequest;
use fleet_trust::identity::{DataDir, FORMAT_VERSION, Identity, StoredGossipKey};
use fleet_trust::joining::seed_of_other_fleet;
use fleet_trust::node_key::{NodeKey, load_or_generate_sealing_key};
use fleet_trust::sealing::SealingKey;
use fleet_trust::token::JoinToken;
use fleet_workflow::text;

use super::founding_data::Foundation;
use super::{founding_clock, joining};
use crate::cli::Secret;
use crate::config::Settings;
use crate::daemon::tasks::own_address::{self, advertised, receives, source_address};
use crate::daemon::tasks::seeds;

/// The action of a node whose directory belongs to no fleet yet.
#[derive(Clone, Debug)]
pub enum Beginning {
    /// Found a fleet.
    Found,
    /// Join through these seeds, with a token unless it is a development fleet.
    Join {
        /// Nodes to contact, `host:port`.
        seeds: Vec<String>,
        /// The join token.
        token: Token,
    },
}

impl Beginning {
    /// Nodes to contact, `host:port`; empty if a fleet is founded.
    pub(crate) fn seeds(&self) -> &[String] {
        match self {
            Self::Found => &[],
            Self::Join { seeds, .. } => seeds,
        }
    }
}

/// The source of the join token. It is never logged. The file is read only when a node joins: a node that resumes needs
/// no token, and the file may be gone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Token {
    /// No token: the seed belongs to a development fleet.
    None,
    /// The token itself.
    Text(Secret),
    /// In this file.
    File(PathBuf),
}

impl Token {
    /// The token's text, if there is one.
    ///
    /// # Errors
    /// `InvalidInput` if the file cannot be read.
    pub fn read(&self) -> Result<Option<Secret>, Error> {
        match self {
            Self::None => Ok(None),
            Self::Text(text) => Ok(Some(text.clone())),
            Self::File(path) => {
                let failed = |source: std::io::Error| {
                    Error::new(ErrorKind::InvalidInput, format!("read token file {}", path.display()))
                        .with_source(source)
                };
                let bytes = std::fs::read(path).map_err(failed)?;
                let text = text::decode(&bytes).map_err(|source| failed(source.into()))?;
                Ok(Some(Secret(text.trim().to_owned())))
            }
        }
    }
}

/// A node with an identity.
pub(crate) struct Enrolled {
    pub(crate) identity: Identity,
    pub(crate) key: NodeKey,
    pub(crate) sealing_key: SealingKey,
    /// The data for founding this node's site, until that is done.
    pub(crate) foundation: Option<Foundation>,
    /// The nodes of its site, if it has just joined them.
    pub(crate) introduced: Vec<fleet_protocol::pb::v1::Node>,
}

/// This node's identity; founds or joins if the directory has none. After a restart within the process, the machine may
/// have another address, and the seeds were checked before.
///
/// # Errors
/// Any failure of founding or joining; `Conflict` if directory and store disagree.
pub(crate) async fn enroll(
    settings: &Settings,
    beginning: &Beginning,
    directory: &DataDir,
    node: NodeId,
    is_restart: bool,
) -> Result<Enrolled, Error> {
    let key = NodeKey::load_or_generate(directory.path())?;
    let sealing_key = load_or_generate_sealing_key(directory.path())?;
    if let Some(identity) = directory.load_identity()? {
        if !is_restart {
            refuse_other_fleet(beginning, &key, &identity).await?;
        }
        warn_of_other_site(settings, &identity);
        let advertise = if is_restart {
            let places = seeds::places(&identity, settings, beginning);
            own_address::current(settings, &identity, &places).await
        } else {
            own_address::at_start(settings, &identity)
        };
        let identity = readdressed(directory, identity, advertise, is_restart)?;
        if identity.node_id != node {
            let message = format!("resume node {}: the store belongs to node {node}", identity.node_id);
            return Err(Error::new(ErrorKind::Conflict, message)
                .with_next_step("The directory mixes the data of two nodes. Join again with an empty directory."));
        }
        tracing::info!(%node, fleet = %identity.fleet_id, site = %identity.site, "resuming");
        return Ok(Enrolled {
            identity,
            key,
            sealing_key,
            foundation: Foundation::load(directory)?,
            introduced: Vec::new(),
        });
    }
    match beginning {
        Beginning::Found => found(settings, directory, node, key, sealing_key),
        Beginning::Join { seeds, token } => {
            joining::join_by(settings, directory, node, (key, sealing_key), seeds, token.read()?).await
        }
    }
}

/// A directory belongs to one fleet. A token or a seed of another fleet is a mistake and must be reported.
async fn refuse_other_fleet(beginning: &Beginning, key: &NodeKey, identity: &Identity) -> Result<(), Error> {
    let (Beginning::Join { seeds, token }, Some(root)) = (beginning, key.root()) else { return Ok(()) };
    let refused = |with: &str| {
        let message = format!("join with {with}: the data directory already belongs to fleet {}", identity.fleet_id);
        Error::new(ErrorKind::Conflict, message).with_next_step("Use an empty data directory to join another fleet.")
    };
    if let Token::Text(Secret(text)) = token {
        return if Digest::of(root) == text.parse::<JoinToken>()?.root { Ok(()) } else { Err(refused("this token")) };
    }
    match seed_of_other_fleet(seeds, root).await {
        Some(seed) => Err(refused(&format!("seed {seed}"))),
        None => Ok(()),
    }
}

/// A node stays at the site it joined, even if the settings change.
fn warn_of_other_site(settings: &Settings, identity: &Identity) {
    if let Some(site) = settings.site.as_ref().filter(|site| **site != identity.site) {
        tracing::warn!(told = %site, site = %identity.site, "ignoring the site setting: this node already has a site");
    }
}

/// The identity with the address `advertise`; saved if the address changed. One that the machine lost is remembered.
fn readdressed(
    directory: &DataDir,
    identity: Identity,
    advertise: String,
    is_restart: bool,
) -> Result<Identity, Error> {
    if advertise == identity.advertise {
        return Ok(identity);
    }
    tracing::info!(before = identity.advertise, now = advertise, "this node's address changed");
    let mut identity = identity;
    let before = std::mem::replace(&mut identity.advertise, advertise);
    let home = identity.home_address.take().unwrap_or(before);
    identity.home_address = Some(home).filter(|home| is_restart && *home != identity.advertise);
    directory.save_identity(&identity)?;
    Ok(identity)
}

fn found(
    settings: &Settings,
    directory: &DataDir,
    node: NodeId,
    key: NodeKey,
    sealing_key: SealingKey,
) -> Result<Enrolled, Error> {
    let now = SystemClock.now();
    let authority = founding_clock::found_root(now)?;
    let fleet_id = authority.fleet();
    let request = SigningRequest::parse(&key.signing_request()?)?;
    let key = key.with_chain(authority.issue_node(&request, node, now)?.chain)?;
    key.save(directory.path())?;
    let foundation = Foundation { authority, token: None, sites: Vec::new() };
    foundation.save(directory)?;
    let identity = Identity {
        version: FORMAT_VERSION,
        fleet_id,
        node_id: node,
        name: settings.name.clone(),
        site: settings.site.clone().unwrap_or_default(),
        group_id: GroupId::generate(),
        epoch: 1,
        dev: settings.dev,
        advertise: advertised(settings, own_address::of_machine(settings.listen)),
        gossip_keys: vec![StoredGossipKey { key_id: 1, key: random_key()? }],
        keyring_generation: 0,
        link_secret: None,
        contacts: Vec::new(),
        first_site: None,
        home_address: None,
    };
    directory.save_identity(&identity)?;
    tracing::info!(%node, fleet = %fleet_id, site = %identity.site, "founded a fleet");
    Ok(Enrolled { identity, key, sealing_key, foundation: Some(foundation), introduced: Vec::new() })
}

/// The local address that the kernel would use towards `seed`, or that of the machine if the seed cannot be
/// resolved.
pub(crate) async fn address_towards(seed: &str, listen: SocketAddr) -> IpAddr {
    let found = tokio::net::lookup_host(seed).await.into_iter().flatten();
    found.filter_map(source_address).find(|ip| receives(listen, *ip)).unwrap_or_else(|| own_address::of_machine(listen))
}

pub(crate) fn random_key() -> Result<[u8; 32], Error> {
    let mut key = [0; 32];
    aws_lc_rs::rand::fill(&mut key)
        .map_err(|_| Error::new(ErrorKind::Internal, "make a gossip key: no random bytes"))?;
    Ok(key)
}
