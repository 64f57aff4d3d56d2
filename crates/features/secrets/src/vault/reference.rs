//! The place of a secret in Vault, and how both versions of the KV engine return it. Pure.

use std::fmt;
use std::str::FromStr;

use fleet_core::{Error, ErrorKind};
use serde_json::Value;

use crate::rules::VALUE_BYTES_MAX;

/// `path#key`, or `path` for all keys as one JSON object. The path begins with the mount, as for `vault kv get`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reference {
    path: String,
    key: Option<String>,
}

/// The engine that has a path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Mount {
    /// KV version 1.
    Unversioned,
    /// KV version 2 at this path, which ends with `/`.
    Versioned(String),
}

impl Mount {
    /// The engine in a response of `sys/internal/ui/mounts`.
    pub fn described_by(response: &Value) -> Self {
        let data = &response["data"];
        match data["path"].as_str() {
            Some(path) if data["options"]["version"] == "2" => Self::Versioned(path.to_owned()),
            _ => Self::Unversioned,
        }
    }
}

impl Reference {
    pub(super) fn path(&self) -> &str {
        &self.path
    }

    /// The path of the request that reads the latest version.
    pub fn data_path(&self, mount: &Mount) -> String {
        let Mount::Versioned(mount) = mount else { return self.path.clone() };
        // The mount's path may begin with a namespace of Vault that the reference lacks.
        let mut endings = std::iter::successors(Some(mount.as_str()), |mount| Some(mount.split_once('/')?.1));
        let split = endings.find_map(|mount| Some((mount, self.path.strip_prefix(mount)?)));
        split.map_or_else(|| self.path.clone(), |(mount, rest)| format!("{mount}data/{rest}"))
    }

    /// The secret's text in the `response` to that request. Other values than texts are written as JSON.
    ///
    /// # Errors
    /// `NotFound` if the key is missing, `FailedPrecondition` if the text is too large.
    pub fn value_in(&self, mount: &Mount, response: &Value) -> Result<String, Error> {
        let data = match mount {
            Mount::Unversioned => &response["data"],
            Mount::Versioned(_) => &response["data"]["data"],
        };
        let text = match self.key.as_ref().map_or(data, |key| &data[key]) {
            Value::Null => return Err(Error::new(ErrorKind::NotFound, "it has no such key")),
            Value::String(text) => text.clone(),
            other => other.to_string(),
        };
        if text.len() > VALUE_BYTES_MAX {
            return Err(Error::new(ErrorKind::FailedPrecondition, format!("it has more than {VALUE_BYTES_MAX} bytes")));
        }
        Ok(text)
    }
}

impl FromStr for Reference {
    type Err = &'static str;

    /// Also accepts `vault://path#key`.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim().trim_start_matches("vault://");
        let (path, key) = text.split_once('#').map_or((text, None), |(path, key)| (path, Some(key)));
        let path = path.trim_matches('/');
        let is_segment = |segment: &str| !matches!(segment, "" | "." | "..") && !segment.contains(char::is_control);
        if !path.contains('/') || !path.split('/').all(is_segment) || key == Some("") {
            return Err("expected MOUNT/PATH#KEY or MOUNT/PATH, such as secret/shop/db#password");
        }
        Ok(Self { path: path.to_owned(), key: key.map(str::to_owned) })
    }
}

impl fmt::Display for Reference {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.path)?;
        self.key.iter().try_for_each(|key| write!(formatter, "#{key}"))
    }
}
