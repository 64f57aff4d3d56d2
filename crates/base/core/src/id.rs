//! Identifiers: one newtype per kind of object, so that the compiler rejects a mix-up.

use std::fmt;
use std::str::FromStr;

use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

macro_rules! uuid_newtype {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        pub struct $name(pub Uuid);

        impl $name {
            /// A fresh time-ordered id (UUIDv7).
            pub fn generate() -> Self {
                Self(Uuid::now_v7())
            }

            /// The sixteen bytes of the id, big-endian.
            pub fn as_bytes(&self) -> &[u8; 16] {
                self.0.as_bytes()
            }

            /// The id made of these sixteen bytes.
            pub const fn from_bytes(bytes: [u8; 16]) -> Self {
                Self(Uuid::from_bytes(bytes))
            }

            /// The id in `bytes`, or `None` if there are not exactly sixteen.
            pub fn from_slice(bytes: &[u8]) -> Option<Self> {
                Uuid::from_slice(bytes).ok().map(Self)
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(&self.0, f)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!(stringify!($name), "({})"), self.0)
            }
        }

        impl FromStr for $name {
            type Err = uuid::Error;

            fn from_str(text: &str) -> Result<Self, Self::Err> {
                Uuid::parse_str(text).map(Self)
            }
        }
    };
}

uuid_newtype!(
    /// One `fleetd` with one data directory, created with the directory. Also the voter id in its site's group.
    NodeId
);
uuid_newtype!(
    /// All nodes that share one trust root.
    FleetId
);
uuid_newtype!(
    /// One execution of a workflow. Created by the client before its first attempt (UUIDv7), or hashed from an
    /// idempotency key.
    JobId
);
uuid_newtype!(
    /// The voters that agree on one site's log. Created by the node that founds the site.
    GroupId
);

impl JobId {
    /// The id for `idempotency_key` in (`site`, `namespace`): the first sixteen bytes of a SHA-256, marked as a UUIDv8
    /// (RFC 9562 §5.8). Every entry point derives the same id.
    pub fn from_idempotency_key(site: &SiteName, namespace: &str, idempotency_key: &str) -> Self {
        Self::hashed(&[site.as_str().as_bytes(), namespace.as_bytes(), idempotency_key.as_bytes()])
    }

    /// The id of the child job that the effect at `path` of `parent` starts. A repeated effect gives the same id.
    pub fn of_child(parent: Self, path: &str) -> Self {
        Self::hashed(&[parent.as_bytes(), path.as_bytes()])
    }

    /// The id of the job for the item in `line` of the data that `series` stands for.
    ///
    /// Its first six bytes count the lines, from a start that is a digest of the series. So the jobs of a file are neighbors in
    /// every table, and a commit changes a few pages of the store instead of one for each job. Those bytes also tell the jobs apart
    /// where a page shows only the beginning of an id. The rest is a digest of both.
    pub fn of_line(series: Self, line: u64) -> Self {
        let (start, _) = Self::hashed(&[series.as_bytes()]).0.as_u64_pair();
        let place = start.wrapping_add(line << 16).to_be_bytes();

        let mut bytes = *Self::hashed(&[series.as_bytes(), b"line", &line.to_be_bytes()]).as_bytes();
        bytes[..6].copy_from_slice(&place[..6]);
        Self::from_bytes(bytes)
    }

    /// The id of the job that a tick or event of a schedule starts. `schedule` is the id of the schedule's creation, `tick`
    /// the time in milliseconds or the place of the event.
    pub fn of_tick(schedule: u128, tick: u64) -> Self {
        Self::hashed(&[&schedule.to_be_bytes(), &tick.to_be_bytes()])
    }

    fn hashed(parts: &[&[u8]]) -> Self {
        let mut context = aws_lc_rs::digest::Context::new(&aws_lc_rs::digest::SHA256);
        for part in parts {
            context.update(&(part.len() as u64).to_be_bytes());
            context.update(part);
        }
        let mut bytes = [0; 16];
        bytes.copy_from_slice(&context.finish().as_ref()[..16]);
        Self(uuid::Builder::from_custom_bytes(bytes).into_uuid())
    }
}

/// SHA-256 of some content; identifies a blob or a definition.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Digest(pub [u8; 32]);

impl Digest {
    /// The digest of `content`.
    pub fn of(content: &[u8]) -> Self {
        let mut bytes = [0; 32];
        bytes.copy_from_slice(aws_lc_rs::digest::digest(&aws_lc_rs::digest::SHA256, content).as_ref());
        Self(bytes)
    }

    /// The digest in `bytes`, or `None` if there are not exactly thirty-two.
    pub fn from_slice(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok().map(Self)
    }

    /// The digest in `text`, which has sixty-four hexadecimal digits.
    pub fn from_hex(text: &str) -> Option<Self> {
        let byte = |at: usize| u8::from_str_radix(text.get(at..at + 2)?, 16).ok();
        let bytes: Option<Vec<u8>> = (0..text.len()).step_by(2).map(byte).collect();
        Self::from_slice(&bytes?)
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        HEXLOWER.encode_write(&self.0, f)
    }
}

impl fmt::Debug for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Digest({self})")
    }
}

/// The name of a site: a DNS label (RFC 1123), 1 to 63 characters.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct SiteName(String);

impl SiteName {
    /// The site of a node that configures none.
    pub const DEFAULT: &'static str = "default";

    /// The name at other sites of a client that this site calls `name`. It is a short text of one line.
    pub fn name_of_client(&self, name: &str) -> String {
        const BYTES_MAX: usize = 200;
        format!("{} of site {self}", crate::text::cut(name, BYTES_MAX).replace(char::is_control, " "))
    }

    /// The name as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Default for SiteName {
    fn default() -> Self {
        Self(Self::DEFAULT.to_owned())
    }
}

impl fmt::Display for SiteName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A text that is no [`SiteName`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not a site name: use 1 to 63 of a-z, 0-9 and -, not starting or ending with -")]
pub struct InvalidSiteName(String);

/// The message, for callers that only show it.
impl From<InvalidSiteName> for String {
    fn from(error: InvalidSiteName) -> Self {
        error.to_string()
    }
}

impl FromStr for SiteName {
    type Err = InvalidSiteName;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Self::try_from(text.to_owned())
    }
}

impl TryFrom<String> for SiteName {
    type Error = InvalidSiteName;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        if is_dns_label(&text) { Ok(Self(text)) } else { Err(InvalidSiteName(text)) }
    }
}

impl From<SiteName> for String {
    fn from(name: SiteName) -> Self {
        name.0
    }
}

/// Whether `text` is a DNS label: 1 to 63 of `a-z`, `0-9` and `-`, not starting or ending with `-` (RFC 1123 §2.1).
pub fn is_dns_label(text: &str) -> bool {
    let bytes = text.as_bytes();
    (1..=63).contains(&bytes.len())
        && bytes.iter().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || *byte == b'-')
        && bytes[0] != b'-'
        && bytes[bytes.len() - 1] != b'-'
}

/// Name of a workflow, from its document.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct WorkflowName {
    /// `document.namespace`.
    pub namespace: String,
    /// `document.name`.
    pub name: String,
    /// `document.version`.
    pub version: String,
}

impl fmt::Display for WorkflowName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}:{}", self.namespace, self.name, self.version)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn same_idempotency_key_gives_same_job_id() {
        let site = SiteName::default();
        let one = JobId::from_idempotency_key(&site, "orders", "42");
        assert_eq!(one, JobId::from_idempotency_key(&site, "orders", "42"));
        assert_ne!(one, JobId::from_idempotency_key(&site, "order", "s42"), "part boundaries must count");
        assert_eq!(one.0.get_version_num(), 8);
    }

    #[test]
    fn jobs_of_a_series_are_in_the_order_of_their_lines() {
        let series = |key: &str| JobId::from_idempotency_key(&SiteName::default(), "orders", key);
        let ids: Vec<JobId> = (1..=70_000).step_by(7).map(|line| JobId::of_line(series("a"), line)).collect();
        assert!(ids.is_sorted_by(|one, next| one.as_bytes()[..6] < next.as_bytes()[..6]));

        let other = JobId::of_line(series("b"), 1);
        assert!(!(ids[0]..=ids[ids.len() - 1]).contains(&other));
        assert_eq!((JobId::of_line(series("a"), 1), other.0.get_version_num()), (ids[0], 8));
    }

    #[test]
    fn digests_are_read_as_they_are_written() {
        let (digest, text) = (Digest::of(b"a"), Digest::of(b"a").to_string());
        assert_eq!((Digest::from_hex(&text), Digest::from_hex(&text.to_uppercase())), (Some(digest), Some(digest)));
        for wrong in ["", "0a", &text[1..], &format!("{text}00"), &text.replace('a', "é")] {
            assert_eq!(Digest::from_hex(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn site_names_are_dns_labels() {
        for good in ["a", "plant-7", "0"] {
            assert_eq!(good.parse::<SiteName>().map(|name| name.to_string()), Ok(good.to_owned()));
        }
        for bad in ["", "-a", "a-", "Plant", "a.b", &"a".repeat(64)] {
            assert!(bad.parse::<SiteName>().is_err(), "{bad:?} must be rejected");
        }
    }
}
