//! The identity of the node that owns a data directory: fleet, site, group and name.
//!
//! The file is written as the last step of founding or joining, and again only when the gossip keys rotate. A directory
//! without it belongs to no fleet yet. It holds secrets: mode 0600.

use std::fs;
use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};

use aws_lc_rs::hmac;
use fleet_core::{Error, ErrorKind, FleetId, GroupId, NodeId, SiteName};
use fleet_model::members::record::{GossipKey, Keyring};
use fleet_os::{disk, private};
use fleet_store::Payload;
use serde::{Deserialize, Serialize};

/// Version of the file's format.
pub const FORMAT_VERSION: u32 = 1;
/// The file in the data directory of a node that belongs to a fleet.
pub const FILE_NAME: &str = "identity.json";

/// A node's identity.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Identity {
    /// The version of the format: [`FORMAT_VERSION`].
    pub version: u32,
    /// The fleet.
    pub fleet_id: FleetId,
    /// The node. The store has the same id; a directory where they differ is refused.
    pub node_id: NodeId,
    /// Its name.
    pub name: String,
    /// Its site.
    pub site: SiteName,
    /// Its site's group.
    pub group_id: GroupId,
    /// Epoch of the group when this was written.
    pub epoch: u64,
    /// Whether the fleet is a development fleet.
    pub dev: bool,
    /// `host:port` that other nodes use.
    pub advertise: String,
    /// The address of founding or joining, while the machine does not have it and `advertise` replaces it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub home_address: Option<String>,
    /// Gossip keys; the first is the one to seal with.
    pub gossip_keys: Vec<StoredGossipKey>,
    /// Generation of the gossip keys; 0 if unknown.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub keyring_generation: u64,
    /// The secret of the actor links, if it is not the first gossip key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link_secret: Option<[u8; 32]>,
    /// `host:port` of nodes known at the time of writing; they are contacted first.
    pub contacts: Vec<String>,
    /// The fleet's first site, whose authority is the root; `None`: this site.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_site: Option<SiteName>,
}

/// A gossip key at rest.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct StoredGossipKey {
    /// Number of the key within its ring.
    pub key_id: u8,
    /// The key.
    pub key: [u8; 32],
}

impl std::fmt::Debug for StoredGossipKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "StoredGossipKey({})", self.key_id)
    }
}

impl Identity {
    /// The permanent secret of the actor links within the site. At the first site it is the original gossip key, which
    /// a node that never saw a rotation still has; at any other site it is [`Self::secret_between_sites`].
    pub fn link_secret(&self) -> Option<[u8; 32]> {
        self.link_secret.or_else(|| self.gossip_keys.first().map(|stored| stored.key))
    }

    /// The permanent key of gossip between sites, the same on every node of the fleet. The gossip key within the first
    /// site cannot be derived from it.
    pub fn secret_between_sites(&self) -> Option<[u8; 32]> {
        let secret = self.link_secret()?;
        if !self.keeps_registry() {
            return Some(secret);
        }
        let key = hmac::Key::new(hmac::HMAC_SHA256, &secret);
        let mut purpose = b"fleet between sites 1".to_vec();
        purpose.extend(self.fleet_id.as_bytes());
        hmac::sign(&key, &purpose).as_ref().try_into().ok()
    }

    /// The site whose nodes are certified by the fleet's root itself.
    pub fn first_site(&self) -> &SiteName {
        self.first_site.as_ref().unwrap_or(&self.site)
    }

    /// Whether this site's group keeps the fleet's registry of sites.
    pub fn keeps_registry(&self) -> bool {
        *self.first_site() == self.site
    }

    /// The gossip keys in the group's format.
    pub fn keyring(&self) -> Keyring {
        let keys = self.gossip_keys.iter();
        let keys = keys.map(|stored| GossipKey { key_id: stored.key_id, key: Payload::from(stored.key.to_vec()) });
        Keyring { generation: self.keyring_generation, keys: keys.collect() }
    }

    /// Writes the identity into `directory`. A crash leaves either the old or the new file.
    ///
    /// # Errors
    /// `Internal` if the directory cannot be written.
    pub fn save(&self, directory: &Path) -> Result<(), Error> {
        let failed = |source: Box<dyn std::error::Error + Send + Sync>| {
            Error::new(ErrorKind::Internal, format!("write {}", directory.join(FILE_NAME).display()))
                .with_source(source)
        };
        let text = serde_json::to_vec_pretty(self).map_err(|error| failed(error.into()))?;
        write_secret(directory, FILE_NAME, &text).map_err(|error| failed(error.into()))
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde asks for a reference")]
fn is_zero(number: &u64) -> bool {
    *number == 0
}

/// A node's data directory, locked by this process.
#[derive(Debug)]
pub struct DataDir {
    path: PathBuf,
    _lock: File,
}

impl DataDir {
    /// Opens `path`, creates it if absent, makes it private, and locks it.
    ///
    /// # Errors
    /// `Conflict` if another process uses it; `Internal` if it cannot be created or read.
    pub fn open(path: &Path) -> Result<Self, Error> {
        let failed = |source: std::io::Error| {
            Error::new(ErrorKind::Internal, format!("open data directory {}", path.display()))
                .with_next_step("Check that the directory can be written, or choose another with --data-dir.")
                .with_source(source)
        };
        private::create_dir(path).and_then(|()| private::restrict_dir(path)).map_err(failed)?;
        let lock = private::open(&path.join("lock"), File::options().write(true)).map_err(failed)?;
        lock.try_lock().map_err(|source| {
            Error::new(ErrorKind::Conflict, format!("data directory {} is used by another fleetd", path.display()))
                .with_next_step("Stop that process, or choose another directory with --data-dir.")
                .with_source(source)
        })?;
        Ok(Self { path: path.to_owned(), _lock: lock })
    }

    /// Its path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The file of the store.
    pub fn store_file(&self) -> PathBuf {
        self.path.join("fleet.redb")
    }

    /// The stored identity, or `None` in a directory that belongs to no fleet.
    ///
    /// # Errors
    /// `Internal` if the file exists but cannot be parsed.
    pub fn load_identity(&self) -> Result<Option<Identity>, Error> {
        let file = self.path.join(FILE_NAME);
        let text = match fs::read(&file) {
            Ok(text) => text,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
            Err(error) => {
                return Err(Error::new(ErrorKind::Internal, format!("read {}", file.display())).with_source(error));
            }
        };
        let identity: Identity = serde_json::from_slice(&text).map_err(|source| {
            Error::new(ErrorKind::Internal, format!("read {}", file.display()))
                .with_next_step("The file is damaged. Restore it, or join again with an empty data directory.")
                .with_source(source)
        })?;
        if identity.version != FORMAT_VERSION {
            let message =
                format!("read {}: format {} is not supported by this version", file.display(), identity.version);
            return Err(Error::new(ErrorKind::Unsupported, message));
        }
        Ok(Some(identity))
    }

    /// Writes the identity. A crash leaves either the old or the new file.
    ///
    /// # Errors
    /// `Internal` if the directory cannot be written.
    pub fn save_identity(&self, identity: &Identity) -> Result<(), Error> {
        identity.save(&self.path)
    }
}

/// Writes `content` to `name` in `directory`, for this user only: a temporary file, fsync, rename, fsync of the directory.
///
/// # Errors
/// If the directory cannot be written.
pub fn write_secret(directory: &Path, name: &str, content: &[u8]) -> std::io::Result<()> {
    let temporary = directory.join(format!(".{name}.new"));
    let mut file = private::open(&temporary, File::options().write(true).truncate(true))?;
    file.write_all(content)?;
    file.sync_all()?;
    disk::rename(&temporary, &directory.join(name))?;
    disk::sync_dir(directory)
}

/// Whether `text` has 1 to `bytes_max` bytes and fits in one line of a table or a log.
pub fn is_plain(text: &str, bytes_max: usize) -> bool {
    !text.is_empty() && text.len() <= bytes_max && !text.contains(char::is_control)
}

/// Whether `text` is `host:port` with a port from 1.
pub fn is_host_port(text: &str) -> bool {
    text.rsplit_once(':').is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok_and(|port| port > 0))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    /// A node of its own fleet, with one gossip key and no rotation.
    fn identity() -> Identity {
        Identity {
            version: FORMAT_VERSION,
            fleet_id: FleetId::generate(),
            node_id: NodeId::generate(),
            name: "alpha".to_owned(),
            site: SiteName::default(),
            group_id: GroupId::generate(),
            epoch: 1,
            dev: false,
            advertise: "alpha:7000".to_owned(),
            gossip_keys: vec![StoredGossipKey { key_id: 1, key: [7; 32] }],
            keyring_generation: 0,
            link_secret: None,
            contacts: Vec::new(),
            first_site: None,
            home_address: None,
        }
    }

    #[test]
    fn identity_survives_a_restart_and_is_secret() {
        let root = tempfile::tempdir().expect("a temporary directory");
        let directory = DataDir::open(&root.path().join("a")).expect("it can be made");
        assert_eq!(directory.load_identity().expect("readable"), None);
        let identity = identity();
        directory.save_identity(&identity).expect("it can be written");
        assert_eq!(directory.load_identity().expect("readable"), Some(identity));
        let mode = fs::metadata(directory.path().join(FILE_NAME)).expect("it is there").permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
    }

    #[test]
    fn directory_is_made_private_and_a_shared_one_refused() {
        let root = tempfile::tempdir().expect("a temporary directory");
        let mode = |mode| fs::set_permissions(root.path(), fs::Permissions::from_mode(mode)).expect("it is ours");
        mode(0o755);
        drop(DataDir::open(root.path()).expect("it is free"));
        assert_eq!(fs::metadata(root.path()).expect("it is there").permissions().mode() & 0o777, 0o700);
        mode(0o1777);
        DataDir::open(root.path()).expect_err("the directory is shared by all users");
        mode(0o700);
    }

    #[test]
    fn directory_is_locked_by_one_process() {
        let root = tempfile::tempdir().expect("a temporary directory");
        let _held = DataDir::open(root.path()).expect("it is free");
        let error = DataDir::open(root.path()).expect_err("it is taken");
        assert_eq!(error.kind, ErrorKind::Conflict);
    }

    #[test]
    fn first_version_file_is_read_and_written_unchanged() {
        let text = serde_json::to_string(&identity()).expect("it can be written");
        for later in ["keyringGeneration", "linkSecret", "firstSite"] {
            assert!(!text.contains(later), "{text}");
        }
        let read: Identity = serde_json::from_str(&text).expect("it can be read");
        assert_eq!(read.link_secret(), Some([7; 32]), "the first gossip key, before any rotation");
        let rotated = Identity {
            gossip_keys: vec![StoredGossipKey { key_id: 2, key: [8; 32] }],
            link_secret: read.link_secret(),
            keyring_generation: 4,
            ..read
        };
        let again: Identity = serde_json::from_slice(&serde_json::to_vec(&rotated).expect("written")).expect("read");
        assert_eq!((again.link_secret(), again.keyring_generation), (Some([7; 32]), 4));
    }

    #[test]
    fn key_between_sites_differs_from_first_sites_gossip_key() {
        let first = identity();
        let told = first.secret_between_sites();
        assert_ne!(told, first.link_secret());
        let plant = Identity {
            first_site: Some(SiteName::default()),
            site: "plant".parse().expect("a name"),
            gossip_keys: vec![StoredGossipKey { key_id: 1, key: [9; 32] }],
            link_secret: told,
            ..first
        };
        assert_eq!(plant.secret_between_sites(), told, "both sites gossip with the same");
    }

    #[test]
    fn a_damaged_file_is_refused() {
        let root = tempfile::tempdir().expect("a temporary directory");
        let directory = DataDir::open(root.path()).expect("it is free");
        fs::write(root.path().join(FILE_NAME), b"{\"version\":1}").expect("it can be written");
        assert_eq!(directory.load_identity().expect_err("damaged").kind, ErrorKind::Internal);
    }
}
