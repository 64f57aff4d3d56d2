//! What a balancer does with the requests at a published port besides balancing them: TLS, paths, passwords and cookies.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The highest cost of bcrypt that a balancer computes. Each step doubles the time.
const BCRYPT_COST_MAX: u32 = 14;

/// The rules for the requests at one port.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Web {
    /// The paths of its requests; all if empty.
    pub paths: Vec<PathRule>,
    /// The certificate for its host names.
    pub certificate: Option<CertificateSource>,
    /// The port with HTTPS to which it sends every client.
    pub redirect: Option<u16>,
    /// A replica gets the path without the first of these that it begins with.
    pub strips: Vec<String>,
    /// Those who may send requests.
    pub users: Option<Users>,
    /// The name of the cookie that keeps a client at its replica.
    pub sticky_cookie: Option<String>,
    /// Headers for the replica. An empty value removes one.
    pub request_headers: BTreeMap<String, String>,
    /// The same for the client.
    pub response_headers: BTreeMap<String, String>,
    /// The longest wait for the beginning of a response, milliseconds.
    pub timeout_ms: Option<u64>,
}

impl Web {
    /// Whether it has no rule.
    pub fn is_plain(&self) -> bool {
        *self == Self::default()
    }

    /// Whether clients connect with TLS.
    pub fn is_tls(&self) -> bool {
        self.certificate.is_some() && self.redirect.is_none()
    }

    /// Whether its certificates come from ACME.
    pub fn has_acme(&self) -> bool {
        self.certificate == Some(CertificateSource::Acme)
    }

    /// The names of the stored secrets that it needs.
    pub fn secrets(&self) -> Vec<&str> {
        let mut names = Vec::from_iter(self.users.as_ref().and_then(|users| users.secret.as_deref()));
        if let Some(CertificateSource::Secrets { certificate, key }) = &self.certificate {
            names.extend([certificate.as_str(), key]);
        }
        names
    }

    /// Whether a request can match both with the same length.
    pub fn has_paths_of(&self, other: &Self) -> bool {
        self.paths.is_empty() && other.paths.is_empty() || self.paths.iter().any(|rule| other.paths.contains(rule))
    }
}

/// Selects requests by their path.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum PathRule {
    /// Only this path.
    Exact(String),
    /// Every path that begins with this text.
    Prefix(String),
}

impl PathRule {
    /// How closely it matches `path`, if at all.
    pub fn closeness(&self, path: &str) -> Option<usize> {
        match self {
            Self::Exact(own) => (own == path).then_some(usize::MAX),
            Self::Prefix(own) => path.starts_with(own.as_str()).then_some(own.len()),
        }
    }
}

impl std::fmt::Display for PathRule {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Exact(path) => f.write_str(path),
            Self::Prefix(path) => write!(f, "{path}*"),
        }
    }
}

/// How closely the best of `patterns` matches `host`: by its name, else by `*.name`, else because there is none.
pub fn host_closeness(patterns: &[String], host: &str) -> Option<usize> {
    let of_pattern = |pattern: &String| {
        if pattern.eq_ignore_ascii_case(host) {
            return Some(usize::MAX);
        }
        let suffix = pattern.strip_prefix('*')?;
        let end = host.get(host.len().checked_sub(suffix.len())?..)?;
        end.eq_ignore_ascii_case(suffix).then_some(suffix.len())
    };
    patterns.iter().filter_map(of_pattern).max().or(patterns.is_empty().then_some(0))
}

/// Where a certificate comes from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum CertificateSource {
    /// The leader orders one for each host name.
    Acme,
    /// Stored secrets with PEM. One secret may have both parts.
    Secrets {
        /// The name of that with the chain.
        certificate: String,
        /// The name of that with the private key.
        key: String,
    },
}

/// The name under which a balancer gets the chain and the key from ACME for `host`. No stored secret has a `/` in its name.
pub fn acme_name(host: &str) -> String {
    format!("acme/{host}")
}

/// The users of basic authentication, as lines of `htpasswd`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Users {
    /// The lines in the file of the service.
    pub lines: String,
    /// The stored secret that has further lines.
    pub secret: Option<String>,
    /// Whether a replica gets no `Authorization` header.
    pub hides_password: bool,
}

/// The hash of a password.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PasswordHash {
    /// That of `htpasswd -B`, as a whole.
    Bcrypt(String),
    /// That of `htpasswd -m`.
    Apr1 {
        /// Its salt.
        salt: String,
        /// Its result.
        digest: String,
    },
    /// That of `htpasswd -s`, in base64.
    Sha1(String),
}

impl PasswordHash {
    fn parse(text: &str) -> Option<Self> {
        if let Some(digest) = text.strip_prefix("{SHA}") {
            return (digest.len() == 28).then(|| Self::Sha1(digest.to_owned()));
        }
        match text.split('$').collect::<Vec<_>>()[..] {
            ["", "apr1", salt, digest] if salt.len() <= 8 && digest.len() == 22 => {
                Some(Self::Apr1 { salt: salt.to_owned(), digest: digest.to_owned() })
            }
            ["", "2a" | "2b" | "2y", cost, rest] if rest.len() == 53 => {
                (4..=BCRYPT_COST_MAX).contains(&cost.parse().ok()?).then(|| Self::Bcrypt(text.to_owned()))
            }
            _ => None,
        }
    }
}

/// Lines that name no users. It has no part of their text, which is secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "expected lines NAME:HASH from `htpasswd`, with MD5, SHA-1, or bcrypt with a cost of at most \
     {BCRYPT_COST_MAX}"
)]
pub struct InvalidUsers;

/// The message, for callers that only show it.
impl From<InvalidUsers> for String {
    fn from(error: InvalidUsers) -> Self {
        error.to_string()
    }
}

/// The users in the `lines` of `htpasswd`.
///
/// # Errors
/// If there is none, or a line has another form.
pub fn parse_users(lines: &str) -> Result<BTreeMap<String, PasswordHash>, InvalidUsers> {
    let lines = lines.trim_start_matches('\u{feff}').lines().map(str::trim);
    let user = |line: &str| {
        let (name, hash) = line.split_once(':')?;
        Some((name.to_owned(), PasswordHash::parse(hash)?))
    };
    let users: Option<BTreeMap<_, _>> =
        lines.filter(|line| !line.is_empty() && !line.starts_with('#')).map(user).collect();
    users.filter(|users| !users.is_empty()).ok_or(InvalidUsers)
}
