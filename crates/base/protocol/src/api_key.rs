//! API keys and sessions as text: JSON Web Tokens (RFC 7519) that an authority of the fleet signs with ES256.
//!
//! A key needs no entry on the nodes: every node checks the signature of the authority that issued it. So keys work at
//! disconnected sites, and only revocations must be distributed. This module reads keys and does not verify them.
//!
//! Invariants: `Debug` never prints a key; a key with an unknown claim is refused, because it may be a restriction.

use std::fmt;
use std::str::FromStr;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use fleet_core::{Digest, Error, ErrorKind, Timestamp};
use serde::{Deserialize, Serialize};
use tonic::metadata::AsciiMetadataValue;

use crate::roles::Rights;
use crate::scope::Scope;

/// The header of every key. Its type tells keys from other tokens.
const HEADER: &str = r#"{"typ":"fleet","alg":"ES256"}"#;
/// Longest text that is read. A role can have many actions.
const TEXT_BYTES_MAX: usize = 8 * 1_024;

/// What a key allows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Allowed {
    /// These actions.
    Rights(Rights),
    /// What the user may do now, until the next change of the password. The number counts earlier changes.
    Session(u32),
}

/// The claims of a key: what it allows, and to whom it was given.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Grant {
    /// SHA-256 of the fleet's root certificate, hexadecimal. Clients send the key only to nodes below this root.
    iss: String,
    /// Serial number, lower-case hexadecimal. Revocations name it.
    #[serde(rename = "jti")]
    pub serial: String,
    /// Name of the key or of the user.
    #[serde(rename = "sub")]
    pub name: String,
    /// Name of the role. A session has none: the user's current role applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    role: Option<String>,
    /// The actions of a role that only the site has.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    actions: Vec<String>,
    /// The objects to which the role applies.
    #[serde(default, skip_serializing_if = "Scope::is_unlimited")]
    scope: Scope,
    /// For a session: how often the user's password had been changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    session: Option<u32>,
    /// Start of validity, seconds.
    iat: u64,
    /// End of validity, seconds.
    exp: u64,
}

impl Grant {
    /// A grant to `name` by the fleet whose root certificate has the digest `root`.
    pub fn new(
        root: Digest,
        serial: String,
        name: String,
        allowed: Allowed,
        (from, until): (Timestamp, Timestamp),
    ) -> Self {
        let (role, actions, scope, session) = match allowed {
            Allowed::Rights(rights) => (Some(rights.role), rights.actions, rights.scope, None),
            Allowed::Session(changes) => (None, Vec::new(), Scope::default(), Some(changes)),
        };
        let (iss, iat, exp) = (root.to_string(), from.0 / 1_000, until.0.div_ceil(1_000));
        Self { iss, serial, name, role, actions, scope, session, iat, exp }
    }

    /// SHA-256 of the fleet's root certificate.
    ///
    /// # Errors
    /// `Unauthenticated` if the claim is malformed.
    pub fn root(&self) -> Result<Digest, Error> {
        Digest::from_hex(&self.iss).ok_or_else(invalid)
    }

    /// What the key allows.
    ///
    /// # Errors
    /// `Unauthenticated` if it has neither a role nor a session.
    pub fn allowed(&self) -> Result<Allowed, Error> {
        match (&self.role, self.session) {
            (Some(role), None) => Ok(Allowed::Rights(Rights {
                role: role.clone(),
                actions: self.actions.clone(),
                scope: self.scope.clone(),
            })),
            (None, Some(changes)) => Ok(Allowed::Session(changes)),
            _ => Err(invalid()),
        }
    }

    /// End of validity.
    pub fn not_after(&self) -> Timestamp {
        Timestamp(self.exp.saturating_mul(1_000))
    }
}

/// An API key or a session.
#[derive(Clone, PartialEq, Eq)]
pub struct ApiKey {
    /// What it allows. Not verified.
    pub grant: Grant,
    /// The whole text.
    text: String,
    signature: Vec<u8>,
}

impl ApiKey {
    /// The key for `grant`, signed by `sign`.
    ///
    /// # Errors
    /// That of `sign`.
    pub fn issue(grant: Grant, sign: impl FnOnce(&[u8]) -> Result<Vec<u8>, Error>) -> Result<Self, Error> {
        let claims = serde_json::to_vec(&grant)
            .map_err(|source| Error::new(ErrorKind::Internal, "encode an API key").with_source(source))?;
        let signed = format!("{}.{}", URL_SAFE_NO_PAD.encode(HEADER), URL_SAFE_NO_PAD.encode(claims));
        let signature = sign(signed.as_bytes())?;
        let text = format!("{signed}.{}", URL_SAFE_NO_PAD.encode(&signature));
        Ok(Self { grant, text, signature })
    }

    /// Whether `text` is a key of a fleet, if perhaps an invalid one, and not another secret.
    pub fn is_meant(text: &str) -> bool {
        let header = text.trim_start().split('.').next().unwrap_or_default();
        URL_SAFE_NO_PAD.decode(header).is_ok_and(|header| header == HEADER.as_bytes())
    }

    /// The bytes that the signature covers.
    pub fn signed(&self) -> &[u8] {
        self.text.rsplit_once('.').unwrap_or_default().0.as_bytes()
    }

    /// The signature: ECDSA on P-256 with SHA-256, two numbers of 32 bytes.
    pub fn signature(&self) -> &[u8] {
        &self.signature
    }

    /// The key as text, for its holder.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// The value of the header `authorization` with the key.
    ///
    /// # Errors
    /// Never for a key that was issued or read.
    pub fn header(&self) -> Result<AsciiMetadataValue, Error> {
        let mut value = AsciiMetadataValue::try_from(format!("Bearer {}", self.text))
            .map_err(|source| Error::new(ErrorKind::Internal, "send the API key").with_source(source))?;
        value.set_sensitive(true);
        Ok(value)
    }
}

fn invalid() -> Error {
    Error::new(ErrorKind::Unauthenticated, "the API key is not valid")
        .with_next_step("Copy the complete key again: one word that begins with `eyJ`.")
}

impl FromStr for ApiKey {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let text = text.trim();
        if text.len() > TEXT_BYTES_MAX || !Self::is_meant(text) {
            return Err(invalid());
        }
        let mut parts = text.split('.').skip(1).map(|part| URL_SAFE_NO_PAD.decode(part).ok());
        let (Some(Some(claims)), Some(Some(signature)), None) = (parts.next(), parts.next(), parts.next()) else {
            return Err(invalid());
        };
        let grant = serde_json::from_slice(&claims).map_err(|source| invalid().with_source(source))?;
        Ok(Self { grant, text: text.to_owned(), signature })
    }
}

impl fmt::Debug for ApiKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ApiKey").field("grant", &self.grant).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn grant() -> Grant {
        let rights = Rights { role: "operator".to_owned(), ..Rights::default() };
        let times = (Timestamp(1_000), Timestamp(5_001));
        Grant::new(Digest::of(b"root"), "0a1b".to_owned(), "ci".to_owned(), Allowed::Rights(rights), times)
    }

    #[test]
    fn keys_survive_a_round_trip() {
        let key = ApiKey::issue(grant(), |signed| Ok(signed.iter().rev().copied().take(4).collect())).expect("a key");
        let read: ApiKey = format!(" {}\n", key.as_str()).parse().expect("it is a key");
        assert_eq!(read, key);
        assert_eq!(read.grant.root().expect("a digest"), Digest::of(b"root"));
        assert_eq!(read.grant.not_after(), Timestamp(6_000));
        assert!(matches!(read.grant.allowed(), Ok(Allowed::Rights(rights)) if rights.role == "operator"));
        assert_eq!(read.signed().iter().rev().copied().take(4).collect::<Vec<u8>>(), read.signature());
        assert!(!format!("{key:?}").contains(key.as_str()), "a log must not contain a key");
    }

    #[test]
    fn damaged_and_foreign_tokens_are_refused() {
        let key = ApiKey::issue(grant(), |_| Ok(vec![1, 2, 3])).expect("a key");
        let text = key.as_str();
        for damaged in ["", "x", &text[..60], &text.replace('.', ""), &format!("{text}.AA"), &"e".repeat(9_000)] {
            assert_eq!(damaged.parse::<ApiKey>().expect_err(damaged).kind, ErrorKind::Unauthenticated);
        }
        let foreign = format!("{}.e30.AA", URL_SAFE_NO_PAD.encode(r#"{"alg":"HS256","typ":"JWT"}"#));
        assert!(!ApiKey::is_meant(&foreign) && ApiKey::is_meant(text));
        let claims = serde_json::to_string(&grant()).expect("JSON").replace("\"sub\"", "\"only\":1,\"sub\"");
        let restricted = format!("{}.{}.AA", URL_SAFE_NO_PAD.encode(HEADER), URL_SAFE_NO_PAD.encode(claims));
        assert!(restricted.parse::<ApiKey>().is_err(), "an unknown claim may be a restriction");
    }
}
