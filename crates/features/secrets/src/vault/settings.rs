//! The address of Vault, the node's credentials, and the secrets that jobs may read there.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

use fleet_core::{Error, ErrorKind, text};

use super::Reference;

/// The settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VaultSettings {
    /// The address, such as `https://vault.example:8200`.
    pub address: String,
    /// The namespace in Vault Enterprise.
    pub namespace: Option<String>,
    /// A further certificate authority to trust.
    pub ca_file: Option<PathBuf>,
    /// How the node authenticates.
    pub login: Login,
    /// The place in Vault for each name that workflows use.
    pub secrets: BTreeMap<String, Reference>,
}

/// How the node authenticates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Login {
    /// With a token, which it does not renew.
    Token(Credential),
    /// With an AppRole. The node renews its token, and logs in again only after the token has expired.
    AppRole {
        /// Path of the method below `auth/`.
        mount: String,
        /// The role.
        role_id: Credential,
        /// Absent for a role that needs none.
        secret_id: Option<Credential>,
    },
}

impl Login {
    /// The files with its credentials.
    pub fn files(&self) -> impl Iterator<Item = &Path> {
        let credentials = match self {
            Self::Token(token) => [Some(token), None],
            Self::AppRole { role_id, secret_id, .. } => [Some(role_id), secret_id.as_ref()],
        };
        credentials.into_iter().flatten().filter_map(|credential| match credential {
            Credential::File(path) => Some(path.as_path()),
            Credential::Text(_) => None,
        })
    }
}

/// A text that no log may contain.
#[derive(Clone, PartialEq, Eq)]
pub enum Credential {
    /// The text itself.
    Text(String),
    /// A file that is read for each use, so that another program can replace it.
    File(PathBuf),
}

impl Credential {
    /// The text, without surrounding white space.
    pub(super) async fn read(&self) -> Result<String, Error> {
        let path = match self {
            Self::Text(text) => return Ok(text.trim().to_owned()),
            Self::File(path) => path,
        };
        let failed = || Error::new(ErrorKind::FailedPrecondition, format!("read {}", path.display()));
        let bytes = tokio::fs::read(path).await.map_err(|source| failed().with_source(source))?;
        Ok(text::decode(&bytes).map_err(|source| failed().with_source(source))?.trim().to_owned())
    }
}

impl fmt::Debug for Credential {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(_) => formatter.write_str("***"),
            Self::File(path) => path.fmt(formatter),
        }
    }
}
