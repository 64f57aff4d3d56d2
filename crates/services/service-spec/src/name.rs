//! The names of services and replicas.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// The namespace of a service whose file and command name none.
pub const DEFAULT_NAMESPACE: &str = "default";
const NAME_BYTES_MAX: usize = 63;

/// A text that is no name of a service, namespace or volume.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{}` is not a valid name: use up to {NAME_BYTES_MAX} letters, digits, `-`, `_` and `.`, and begin with a letter \
     or digit",
    .excerpt.escape_debug()
)]
pub struct InvalidName {
    excerpt: String,
}

/// The message, for callers that only show it.
impl From<InvalidName> for String {
    fn from(error: InvalidName) -> Self {
        error.to_string()
    }
}

/// Checks the name of a service, namespace or volume.
///
/// # Errors
/// If it is too long, or has other characters than a name may have.
pub fn check_name(name: &str) -> Result<(), InvalidName> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    let begins_well = name.starts_with(|first: char| first.is_ascii_alphanumeric());
    if begins_well && name.len() <= NAME_BYTES_MAX && name.bytes().all(is_allowed) {
        return Ok(());
    }
    Err(InvalidName { excerpt: fleet_core::text::cut(name, 2 * NAME_BYTES_MAX).to_owned() })
}

/// `namespace/name`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct ServiceName(String);

impl ServiceName {
    /// The service `name` in `namespace`.
    ///
    /// # Errors
    /// As [`check_name`].
    pub fn new(namespace: &str, name: &str) -> Result<Self, InvalidName> {
        check_name(namespace).and_then(|()| check_name(name)).map(|()| Self(format!("{namespace}/{name}")))
    }

    /// The part before the slash.
    pub fn namespace(&self) -> &str {
        self.0.split_once('/').unwrap_or_default().0
    }

    /// The part after the slash.
    pub fn short(&self) -> &str {
        self.0.split_once('/').unwrap_or_default().1
    }

    /// Both parts.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for ServiceName {
    type Err = InvalidName;

    fn from_str(text: &str) -> Result<Self, InvalidName> {
        let (namespace, name) = text.split_once('/').unwrap_or((DEFAULT_NAMESPACE, text));
        Self::new(namespace, name)
    }
}

impl TryFrom<String> for ServiceName {
    type Error = InvalidName;

    fn try_from(text: String) -> Result<Self, InvalidName> {
        text.parse()
    }
}

impl fmt::Display for ServiceName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The number of a replica in its site. No two replicas ever have the same one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ReplicaId(pub u64);

impl ReplicaId {
    /// Its name for people, such as `web.7`.
    pub fn name(self, service: &ServiceName) -> String {
        format!("{}.{}", service.short(), self.0)
    }
}
