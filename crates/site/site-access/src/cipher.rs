//! Encrypts the confidential values in the site's documents: secrets, receivers, and the credentials of the backup plan.
//!
//! Format, in base64: version (1 byte) | random nonce (12) | AES-256-GCM ciphertext and tag (16). The key is HKDF-SHA-256 over
//! the private key of the site's authority. That key never changes, every voter has it, and no other site does.
//!
//! Invariant: a value opens only with the name and the namespaces that it was encrypted with. The names of other
//! values than secrets have a `/`, so no job can read one as a secret.

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use aws_lc_rs::error::Unspecified;
use aws_lc_rs::hkdf::{HKDF_SHA256, Salt};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use fleet_core::{Error, ErrorKind};
use fleet_store::StateReader;
use zeroize::Zeroizing;

use crate::keeper::TrustKeeper;

const FORMAT_VERSION: u8 = 1;
const PURPOSE: &[u8] = b"fleet stored secret 1";

/// The key for the secrets of one site.
pub struct Cipher(LessSafeKey);

impl Cipher {
    /// The cipher of the site whose authority has this private key.
    ///
    /// # Errors
    /// `Internal` if the library fails.
    pub fn new(authority_key: &[u8]) -> Result<Self, Error> {
        let extracted = Salt::new(HKDF_SHA256, &[]).extract(authority_key);
        let key = extracted.expand(&[PURPOSE], &AES_256_GCM).map_err(failed)?;
        Ok(Self(LessSafeKey::new(UnboundKey::from(key))))
    }

    /// The cipher of the site with this `state`.
    ///
    /// # Errors
    /// `Unavailable` if this node does not have the key.
    pub fn of_site(trust: &TrustKeeper, state: &StateReader) -> Result<Self, Error> {
        Self::new(&trust.authority(state)?.key())
    }

    /// Encrypts the `value` called `name`.
    ///
    /// # Errors
    /// `Internal` if the library fails.
    pub fn encrypt(&self, name: &str, namespaces: &[String], value: &str) -> Result<String, Error> {
        let mut nonce = [0; NONCE_LEN];
        aws_lc_rs::rand::fill(&mut nonce).map_err(failed)?;
        let mut buffer = Zeroizing::new(value.as_bytes().to_vec());
        let tag = self
            .0
            .seal_in_place_separate_tag(Nonce::assume_unique_for_key(nonce), bound_to(name, namespaces), &mut buffer)
            .map_err(failed)?;
        Ok(STANDARD.encode([&[FORMAT_VERSION], nonce.as_slice(), buffer.as_slice(), tag.as_ref()].concat()))
    }

    /// The value in `encrypted`.
    ///
    /// # Errors
    /// `FailedPrecondition` if it has another key, name, namespaces or format, or was changed.
    pub fn decrypt(&self, name: &str, namespaces: &[String], encrypted: &str) -> Result<String, Error> {
        let open = || {
            let mut bytes = Zeroizing::new(STANDARD.decode(encrypted).ok()?);
            let (_, rest) = bytes.split_first_mut().filter(|(version, _)| **version == FORMAT_VERSION)?;
            let (nonce, ciphertext) = rest.split_first_chunk_mut::<NONCE_LEN>()?;
            let nonce = Nonce::assume_unique_for_key(*nonce);
            let value = self.0.open_in_place(nonce, bound_to(name, namespaces), ciphertext).ok()?;
            String::from_utf8(value.to_vec()).ok()
        };
        open().ok_or_else(|| {
            Error::new(ErrorKind::FailedPrecondition, "its stored value is damaged, or belongs to another site")
        })
    }
}

/// The authenticated data. Names contain no spaces, so it is unambiguous.
fn bound_to(name: &str, namespaces: &[String]) -> Aad<String> {
    Aad::from(format!("{name} {}", namespaces.join(" ")))
}

fn failed(source: Unspecified) -> Error {
    Error::new(ErrorKind::Internal, "use the key for secrets").with_source(source)
}
