//! The data for founding a site, above all the key of the site's authority. A file in the data directory holds it until
//! the group has sealed the key and the founder was greeted; then the file is removed.
//!
//! A later site has a second file before that: the new authority's key and the new group's id. It is written before the
//! registry is called, so that a retry sends the same request.

use fleet_core::{Error, ErrorKind, GroupId, SiteName};
use fleet_model::sites::command::SiteNote;
use fleet_model::sites::record::FoundingToken;
use fleet_trust::authority::Authority;
use fleet_trust::identity::{DataDir, write_secret};
use fleet_trust::site_key::SiteKey;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

const FOUNDATION_FILE: &str = "founding.json";
const PENDING_FILE: &str = "founding-asked.json";
/// Format version of the files.
const FORMAT_VERSION: u32 = 1;

/// The data for founding a site.
#[derive(Debug)]
pub(crate) struct Foundation {
    /// The site's authority.
    pub(crate) authority: Authority,
    /// The rest of the token that the founder sent to the registry.
    pub(crate) token: Option<FoundingToken>,
    /// The other sites of the fleet, from the registry.
    pub(crate) sites: Vec<SiteNote>,
}

#[derive(Serialize, Deserialize)]
struct FoundationFile {
    version: u32,
    root: Vec<u8>,
    key: Vec<u8>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    site: Option<LaterSite>,
}

/// Data for every site but the first.
#[derive(Serialize, Deserialize)]
struct LaterSite {
    authority: Vec<u8>,
    /// Token and other sites in the log's format, because they contain bytes.
    told: Vec<u8>,
}

impl Foundation {
    /// Stores the data in the data directory.
    ///
    /// # Errors
    /// `Internal` if the directory cannot be written.
    pub(crate) fn save(&self, directory: &DataDir) -> Result<(), Error> {
        let failed = |source| Error::new(ErrorKind::Internal, "store the registry's response").with_source(source);
        let site = match self.authority.chain() {
            [own, _root] => {
                let told = postcard::to_vec(&(&self.token, &self.sites)).map_err(failed)?;
                Some(LaterSite { authority: own.to_vec(), told })
            }
            _ => None,
        };
        let (root, key) = (self.authority.root().to_vec(), self.authority.key().to_vec());
        save(directory, FOUNDATION_FILE, &FoundationFile { version: FORMAT_VERSION, root, key, site })
    }

    /// The data stored in the data directory, if any.
    ///
    /// # Errors
    /// `Internal` if the file exists and cannot be read, `InvalidInput` if its parts do not belong together.
    pub(crate) fn load(directory: &DataDir) -> Result<Option<Self>, Error> {
        let Some(file) = load::<FoundationFile>(directory, FOUNDATION_FILE)? else { return Ok(None) };
        let root = file.root.into();
        let Some(site) = file.site else {
            let authority = Authority::from_parts(vec![root], &file.key)?;
            return Ok(Some(Self { authority, token: None, sites: Vec::new() }));
        };
        let authority = Authority::from_parts(vec![site.authority.into(), root], &file.key)?;
        let failed =
            |source| Error::new(ErrorKind::Internal, "read the registry's stored response").with_source(source);
        let (token, sites) = postcard::from_bytes(&site.told).map_err(failed)?;
        Ok(Some(Self { authority, token, sites }))
    }

    /// Whether the data directory has such a file: the site is not founded yet, or its founder was not greeted.
    pub(crate) fn is_kept(directory: &DataDir) -> bool {
        directory.path().join(FOUNDATION_FILE).exists()
    }

    /// Removes the file from the data directory, after the group has the key and the founder was greeted.
    ///
    /// # Errors
    /// `Internal` if it cannot be removed.
    pub(crate) fn forget(directory: &DataDir) -> Result<(), Error> {
        remove(directory, FOUNDATION_FILE)
    }
}

/// The request to the registry: record a site whose key this node holds.
#[derive(Serialize, Deserialize)]
pub(crate) struct PendingSite {
    version: u32,
    /// The site.
    pub(crate) site: SiteName,
    /// The group of the new site.
    pub(crate) group: GroupId,
    key: Vec<u8>,
}

impl PendingSite {
    /// Creates the request and stores it in the data directory before it is sent.
    ///
    /// # Errors
    /// `Internal` if the directory cannot be written.
    pub(crate) fn begin(directory: &DataDir, site: SiteName) -> Result<Self, Error> {
        let key = SiteKey::generate()?.to_bytes().to_vec();
        let pending = Self { version: FORMAT_VERSION, site, group: GroupId::generate(), key };
        save(directory, PENDING_FILE, &pending)?;
        Ok(pending)
    }

    /// The stored request of an earlier attempt for `site`.
    ///
    /// # Errors
    /// `Internal` if the file exists and cannot be read.
    pub(crate) fn load(directory: &DataDir, site: Option<&SiteName>) -> Result<Option<Self>, Error> {
        let pending = load::<Self>(directory, PENDING_FILE)?;
        Ok(pending.filter(|pending| Some(&pending.site) == site))
    }

    /// The key of the site's authority.
    ///
    /// # Errors
    /// `InvalidInput` if it is damaged.
    pub(crate) fn key(&self) -> Result<SiteKey, Error> {
        SiteKey::from_bytes(&self.key)
    }

    /// Removes the request from the data directory after the node belongs to a site.
    ///
    /// # Errors
    /// `Internal` if it cannot be removed.
    pub(crate) fn forget(directory: &DataDir) -> Result<(), Error> {
        remove(directory, PENDING_FILE)
    }
}

fn save(directory: &DataDir, name: &str, content: &impl Serialize) -> Result<(), Error> {
    let failed = || Error::new(ErrorKind::Internal, format!("write {}", directory.path().join(name).display()));
    let text = serde_json::to_vec(content).map_err(|source| failed().with_source(source))?;
    write_secret(directory.path(), name, &text).map_err(|source| failed().with_source(source))
}

fn load<T: DeserializeOwned>(directory: &DataDir, name: &str) -> Result<Option<T>, Error> {
    let file = directory.path().join(name);
    let failed = || Error::new(ErrorKind::Internal, format!("read {}", file.display()));
    match std::fs::read(&file) {
        Ok(text) => serde_json::from_slice(&text).map(Some).map_err(|source| failed().with_source(source)),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(failed().with_source(error)),
    }
}

fn remove(directory: &DataDir, name: &str) -> Result<(), Error> {
    let file = directory.path().join(name);
    match std::fs::remove_file(&file) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(Error::new(ErrorKind::Internal, format!("remove {}", file.display())).with_source(error))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use fleet_core::{Digest, FleetId, NodeId, Timestamp};
    use fleet_model::members::record::TokenId;
    use fleet_model::sites::record::SiteRecord;
    use fleet_store::Payload;
    use fleet_trust::authority::SigningRequest;

    use super::*;

    fn site() -> SiteName {
        "plant".parse().unwrap()
    }

    fn note() -> SiteNote {
        let record = SiteRecord {
            group: GroupId::generate(),
            founder: NodeId::generate(),
            public_key: Digest([0; 32]),
            authority: Payload::default(),
            contacts: vec!["alpha:7000".to_owned()],
            contacts_at: Timestamp(5),
            founded_at: Timestamp(0),
            token: None,
        };
        SiteNote { site: SiteName::default(), record }
    }

    #[test]
    fn founding_data_survives_a_restart_and_is_secret() {
        let root = tempfile::tempdir().unwrap();
        let directory = DataDir::open(root.path()).unwrap();
        assert!(Foundation::load(&directory).unwrap().is_none() && !Foundation::is_kept(&directory));
        let first = Authority::found(FleetId::generate(), Timestamp(1_800_000_000_000)).unwrap();
        let pending = PendingSite::begin(&directory, site()).unwrap();
        let request = SigningRequest::parse(&pending.key().unwrap().signing_request().unwrap()).unwrap();
        let certificate = first.issue_site(&request, &site(), Timestamp(1_800_000_000_000)).unwrap();
        let again = PendingSite::load(&directory, Some(&site())).unwrap().unwrap();
        assert_eq!((again.group, again.key), (pending.group, pending.key.clone()), "a retry sends the same request");
        assert!(PendingSite::load(&directory, Some(&SiteName::default())).unwrap().is_none());
        assert!(PendingSite::load(&directory, None).unwrap().is_none());
        let authority = pending.key().unwrap().into_authority(vec![certificate, first.root().clone()]).unwrap();
        let secret = Digest::of(b"secret");
        let token = FoundingToken { id: TokenId(7), secret, uses_left: 2, expires_at: Timestamp(9) };
        let later = Foundation { authority, token: Some(token.clone()), sites: vec![note()] };
        let first = Foundation { authority: first, token: None, sites: Vec::new() };
        for foundation in [&first, &later] {
            foundation.save(&directory).unwrap();
            let loaded = Foundation::load(&directory).unwrap().unwrap();
            assert_eq!(loaded.authority.chain(), foundation.authority.chain());
            assert_eq!(loaded.authority.key(), foundation.authority.key());
            assert_eq!((&loaded.token, &loaded.sites), (&foundation.token, &foundation.sites));
        }
        for name in [FOUNDATION_FILE, PENDING_FILE] {
            let mode = std::fs::metadata(root.path().join(name)).unwrap().permissions().mode();
            assert_eq!(mode & 0o777, 0o600, "{name}");
        }
        Foundation::forget(&directory).unwrap();
        PendingSite::forget(&directory).unwrap();
        PendingSite::forget(&directory).unwrap();
        assert!(Foundation::load(&directory).unwrap().is_none());
    }

    #[test]
    fn file_without_site_data_is_read() {
        let root = tempfile::tempdir().unwrap();
        let directory = DataDir::open(root.path()).unwrap();
        let authority = Authority::found(FleetId::generate(), Timestamp(1_800_000_000_000)).unwrap();
        let file = serde_json::json!({
            "version": 1, "root": authority.root().to_vec(), "key": authority.key().to_vec(),
        });
        std::fs::write(root.path().join(FOUNDATION_FILE), file.to_string()).unwrap();
        let loaded = Foundation::load(&directory).unwrap().unwrap();
        assert_eq!((loaded.authority.root(), loaded.authority.site()), (authority.root(), None));
    }
}
