//! API keys and sessions as text: JSON Web Tokens (RFC 7519) that an authority of the fleet signs with ES256.
//!
//! A key needs no entry on the nodes: every node checks the signature of the authority that issued it. So keys work at
//! disconnected sites, and only revocations must be distributed. The crate `trust` knows which authorities may sign.
//!
//! Invariants: `Debug` never prints a key; a key with an unknown claim is refused, because it may be a restriction.

use std::fmt;
use std::str::FromStr;

use fleet_core::{Digest, Error, ErrorKind, Timestamp};
use jsonwebtoken::{Algorithm, DecodingKey, EncodingKey, Header, Validation, dangerous};
use serde::{Deserialize, Serialize};
use tonic::metadata::AsciiMetadataValue;

use crate::roles::Rights;
use crate::scope::Scope;

/// `{"typ":"fleet","alg":"ES256"}` in Base64, the header of every key. Its type tells keys from other tokens. Released programs
/// accept no other spelling.
const HEADER: &str = "eyJ0eXAiOiJmbGVldCIsImFsZyI6IkVTMjU2In0";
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
}

impl ApiKey {
    /// The key for `grant`, signed with `private_key`, which is a key on P-256 in PKCS #8.
    ///
    /// # Errors
    /// `Internal` if signing fails.
    pub fn issue(grant: Grant, private_key: &[u8]) -> Result<Self, Error> {
        let header = Header { typ: Some("fleet".to_owned()), ..Header::new(Algorithm::ES256) };
        let text = jsonwebtoken::encode(&header, &grant, &EncodingKey::from_ec_der(private_key))
            .map_err(|source| Error::new(ErrorKind::Internal, "sign an API key").with_source(source))?;
        Ok(Self { grant, text })
    }

    /// Whether `text` is a key of a fleet, if perhaps an invalid one, and not another secret.
    pub fn is_meant(text: &str) -> bool {
        text.trim_start().split('.').next() == Some(HEADER)
    }

    /// Whether the owner of `public_key`, a point on P-256, has signed it. The caller checks the time with the fleet's clock.
    pub fn is_signed_by(&self, public_key: &[u8]) -> bool {
        let mut rules = Validation::new(Algorithm::ES256);
        rules.validate_exp = false;
        jsonwebtoken::decode::<Grant>(&self.text, &DecodingKey::from_ec_der(public_key), &rules).is_ok()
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
        let token = dangerous::insecure_decode(text).map_err(|source| invalid().with_source(source))?;
        Ok(Self { grant: token.claims, text: text.to_owned() })
    }
}

impl fmt::Debug for ApiKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ApiKey").field("grant", &self.grant).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use base64::Engine;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;
    use rcgen::KeyPair;

    use super::*;

    fn grant() -> Grant {
        let rights = Rights { role: "operator".to_owned(), ..Rights::default() };
        let times = (Timestamp(1_000), Timestamp(5_001));
        Grant::new(Digest::of(b"root"), "0a1b".to_owned(), "ci".to_owned(), Allowed::Rights(rights), times)
    }

    #[test]
    fn keys_survive_a_round_trip() {
        let [signer, other] = [(); 2].map(|()| KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a pair"));
        let key = ApiKey::issue(grant(), &signer.serialize_der()).expect("a key");
        assert!(key.as_str().starts_with(&URL_SAFE_NO_PAD.encode(r#"{"typ":"fleet","alg":"ES256"}"#)));
        let read: ApiKey = format!(" {}\n", key.as_str()).parse().expect("it is a key");
        assert_eq!(read, key);
        assert_eq!(read.grant.root().expect("a digest"), Digest::of(b"root"));
        assert_eq!(read.grant.not_after(), Timestamp(6_000));
        assert!(matches!(read.grant.allowed(), Ok(Allowed::Rights(rights)) if rights.role == "operator"));
        assert!(read.is_signed_by(signer.public_key_raw()) && !read.is_signed_by(other.public_key_raw()));
        assert!(!format!("{key:?}").contains(key.as_str()), "a log must not contain a key");
    }

    #[test]
    fn damaged_and_foreign_tokens_are_refused() {
        let key = ApiKey::issue(
            grant(),
            &KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a pair").serialize_der(),
        )
        .expect("a key");
        let text = key.as_str();
        for damaged in ["", "x", &text[..60], &text.replace('.', ""), &format!("{text}.AA"), &"e".repeat(9_000)] {
            assert_eq!(damaged.parse::<ApiKey>().expect_err(damaged).kind, ErrorKind::Unauthenticated);
        }
        let foreign = format!("{}.e30.AA", URL_SAFE_NO_PAD.encode(r#"{"alg":"HS256","typ":"JWT"}"#));
        assert!(!ApiKey::is_meant(&foreign) && ApiKey::is_meant(text));
        let claims = serde_json::to_string(&grant()).expect("JSON").replace("\"sub\"", "\"only\":1,\"sub\"");
        let restricted = format!("{HEADER}.{}.AA", URL_SAFE_NO_PAD.encode(claims));
        assert!(restricted.parse::<ApiKey>().is_err(), "an unknown claim may be a restriction");
    }
}
