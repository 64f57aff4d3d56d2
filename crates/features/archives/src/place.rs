//! The address of an archive, or of a folder with archives.

use std::fmt;
use std::path::{Component, PathBuf};
use std::str::FromStr;

use crate::name::EXTENSION;

/// A file or folder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Place {
    /// On this machine.
    Local(PathBuf),
    /// In S3-compatible storage.
    S3 {
        /// The bucket.
        bucket: String,
        /// The segments of the key or prefix.
        path: Vec<String>,
    },
}

impl Place {
    /// The place `name` within this folder.
    #[must_use]
    pub fn join(&self, name: &str) -> Self {
        match self {
            Self::Local(path) => Self::Local(path.join(name)),
            Self::S3 { bucket, path } => {
                let more = name.split('/').filter(|segment| !matches!(*segment, "" | ".")).map(str::to_owned);
                Self::S3 { bucket: bucket.clone(), path: path.iter().cloned().chain(more).collect() }
            }
        }
    }

    /// `other` if it is this folder or below it. A relative path starts at this folder.
    pub fn enclose(&self, other: Self) -> Option<Self> {
        match (self, &other) {
            (_, Self::Local(path)) if path.components().any(|part| part == Component::ParentDir) => None,
            // On Windows, `\a` and `D:a` count as relative too, but do not start at this folder.
            (_, Self::Local(path))
                if !matches!(path.components().next(), Some(Component::Prefix(_) | Component::RootDir)) =>
            {
                Some(self.join(path.to_str()?))
            }
            (Self::Local(own), Self::Local(path)) => path.starts_with(own).then_some(other),
            (Self::S3 { bucket: own_bucket, path: own }, Self::S3 { bucket, path }) => {
                (bucket == own_bucket && path.starts_with(own)).then_some(other)
            }
            _ => None,
        }
    }

    /// The folder and the file name, if this is an archive. A local archive may have any name.
    pub fn as_archive(&self) -> Option<(Self, String)> {
        match self {
            Self::Local(path) => {
                let name = path.file_name()?.to_str().filter(|name| name.ends_with(EXTENSION) || path.is_file())?;
                Some((Self::Local(path.parent()?.to_owned()), name.to_owned()))
            }
            Self::S3 { bucket, path } => {
                let (name, folder) = path.split_last().filter(|(name, _)| name.ends_with(EXTENSION))?;
                Some((Self::S3 { bucket: bucket.clone(), path: folder.to_vec() }, name.clone()))
            }
        }
    }
}

/// Why a text is no [`Place`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PlaceError {
    /// It has no characters.
    #[error("the place is empty")]
    Empty,
    /// It is an address of another kind.
    #[error("expected a directory or s3://BUCKET/PREFIX; AWS_ENDPOINT_URL selects the server")]
    UnknownScheme,
    /// Its bucket has other characters.
    #[error("the name of a bucket has letters, digits, dots and hyphens")]
    InvalidBucket,
    /// Its prefix could lead out of its folder.
    #[error("a prefix cannot contain `..`")]
    ParentInPrefix,
    /// It is a relative path, but other processes must find it too.
    #[error("expected an absolute path or s3://BUCKET/PREFIX")]
    Relative,
}

/// The message, for callers that only show it.
impl From<PlaceError> for String {
    fn from(error: PlaceError) -> Self {
        error.to_string()
    }
}

impl FromStr for Place {
    type Err = PlaceError;

    fn from_str(text: &str) -> Result<Self, PlaceError> {
        let Some((scheme, rest)) = text.split_once("://") else {
            return if text.is_empty() { Err(PlaceError::Empty) } else { Ok(Self::Local(text.into())) };
        };
        if !scheme.eq_ignore_ascii_case("s3") {
            return Err(PlaceError::UnknownScheme);
        }
        let (bucket, path) = rest.split_once('/').unwrap_or((rest, ""));
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b".-_".contains(&byte);
        if !bucket.starts_with(|c: char| c.is_ascii_alphanumeric()) || !bucket.bytes().all(is_allowed) {
            return Err(PlaceError::InvalidBucket);
        }
        if path.split('/').any(|segment| segment == "..") {
            return Err(PlaceError::ParentInPrefix);
        }
        Ok(Self::S3 { bucket: bucket.to_owned(), path: Vec::new() }.join(path))
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Local(path) => write!(f, "{}", path.display()),
            Self::S3 { bucket, path } => {
                write!(f, "s3://{bucket}")?;
                path.iter().try_for_each(|segment| write!(f, "/{segment}"))
            }
        }
    }
}
