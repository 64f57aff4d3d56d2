//! Issues and verifies API keys and sessions. The fleet's root signs them for the whole fleet, the authority of another site
//! signs them for that site only.

use std::sync::Arc;

use data_encoding::HEXLOWER;
use fleet_core::{Digest, Error, ErrorKind, Timestamp};
use fleet_protocol::api_key::{Allowed, ApiKey, Grant};
use fleet_protocol::chain::Signer;
use fleet_protocol::roles::{Rights, Role};
use fleet_protocol::tls::CertificateCell;
use rustls_pki_types::CertificateDer;
use tonic::codegen::http::HeaderMap;

use crate::authority::Authority;
use crate::caller::{KeyHolder, PeerIdentity, Policy};
use crate::principal::Principal;
use crate::verification::FleetTrust;

/// Random bytes of a serial number.
const SERIAL_BYTES: usize = 16;

/// A new key for `name`, signed by `authority` and valid between these `times`.
///
/// # Errors
/// If signing fails.
pub fn issue(
    authority: &Authority,
    name: &str,
    allowed: Allowed,
    times: (Timestamp, Timestamp),
) -> Result<ApiKey, Error> {
    let mut bytes = [0; SERIAL_BYTES];
    aws_lc_rs::rand::fill(&mut bytes)
        .map_err(|source| Error::new(ErrorKind::Internal, "draw a serial number").with_source(source))?;
    let serial = HEXLOWER.encode(&bytes);
    let grant = Grant::new(Digest::of(authority.root()), serial, name.to_owned(), allowed, times);
    ApiKey::issue(grant, &authority.key())
}

/// The users of the site, for their sessions.
pub trait Users: Send + Sync + 'static {
    /// What the user `name` may do with a session that began after this number of password changes, or without a session.
    /// `None`: the session has ended, or the user is disabled.
    ///
    /// # Errors
    /// If the users cannot be read.
    fn rights(&self, name: &str, changes: Option<u32>) -> Result<Option<Rights>, Error>;
}

/// A site where nobody signs in.
#[derive(Clone, Copy, Debug)]
pub struct NoUsers;

impl Users for NoUsers {
    fn rights(&self, _name: &str, _changes: Option<u32>) -> Result<Option<Rights>, Error> {
        Ok(None)
    }
}

/// Verifies the keys of callers. A cheap handle.
#[derive(Clone)]
pub struct KeyVerifier {
    trust: Arc<FleetTrust>,
    /// The node's own certificate; the chain below it has the authority of its site.
    certificate: CertificateCell,
    users: Arc<dyn Users>,
    policy: Policy,
}

impl KeyVerifier {
    /// The verifier of the node with this `certificate`.
    pub fn new(trust: FleetTrust, certificate: CertificateCell, users: Arc<dyn Users>, policy: Policy) -> Self {
        Self { trust: Arc::new(trust), certificate, users, policy }
    }

    /// The caller of a request with `headers` on a connection of `identity`: the holder of an API key, if the connection has no
    /// identity and the request has a key.
    ///
    /// # Errors
    /// `Unauthenticated` for an invalid key.
    pub fn caller(&self, identity: &PeerIdentity, headers: &HeaderMap) -> Result<PeerIdentity, Error> {
        match key_in(headers) {
            Some(key) if *identity == PeerIdentity::Anonymous => self.holder(key),
            _ => Ok(identity.clone()),
        }
    }

    /// The client for whom another node or site forwards a call, from the key that it passes on.
    ///
    /// # Errors
    /// `PermissionDenied` without a key, except in a development fleet.
    pub fn client(&self, key: Option<&str>) -> Result<PeerIdentity, Error> {
        match (key, self.policy) {
            (Some(key), _) => self.holder(key),
            (None, Policy::Development) => Ok(PeerIdentity::Development),
            (None, Policy::Certified) => {
                let message = "a node may not do this for a client without an API key";
                Err(Error::new(ErrorKind::PermissionDenied, message)
                    .with_next_step("Use an API key, or call the leader of the site directly."))
            }
        }
    }

    /// The holder of the key with this `text`.
    ///
    /// # Errors
    /// `Unauthenticated` if the key is invalid, of another fleet or site, expired or revoked.
    pub fn holder(&self, text: &str) -> Result<PeerIdentity, Error> {
        let key: ApiKey = text.parse()?;
        if key.grant.root()? != Digest::of(&self.trust.root) {
            return Err(refused("the API key belongs to another fleet"));
        }
        // First what costs little: anybody can send an invented key.
        self.check_time(&key)?;
        let signer = self.signer(&key)?.ok_or_else(|| refused("the API key is not valid at this site"))?;
        let (rights, is_user) = self.rights(&key, signer)?;
        Ok(PeerIdentity::Key(Arc::new(KeyHolder { key, rights, is_user, signer })))
    }

    /// Whether a verified `holder` still has the same rights, for streams. It checks no signature, so it costs little.
    ///
    /// # Errors
    /// As [`Self::holder`].
    pub fn confirm(&self, holder: &KeyHolder) -> Result<(), Error> {
        self.check_time(&holder.key)?;
        let is_same = self.rights(&holder.key, holder.signer)?.0 == holder.rights;
        if is_same { Ok(()) } else { Err(refused("your role or scope has changed").with_next_step("Connect again.")) }
    }

    /// What `principal` may do here and now.
    ///
    /// # Errors
    /// `Unauthenticated` with the reason why it may do nothing.
    pub fn rights_of(&self, principal: &Principal) -> Result<Rights, Error> {
        let ended = |why: &str| refused(&format!("{principal} {why}"));
        let of_role = |role: &str| Rights { role: role.to_owned(), ..Rights::default() };
        let (role, serial, until) = match principal {
            Principal::Key { role, serial, until, .. } => (role.as_str(), serial, until),
            Principal::Certificate { serial, until, .. } => (Role::Admin.as_str(), serial, until),
            Principal::User { name } => {
                let rights = self.users.rights(name, None)?.ok_or_else(|| ended("is disabled"))?;
                let is_here = rights.scope.has_site(self.trust.own_site.as_str());
                return if is_here { Ok(rights) } else { Err(ended("is limited to other sites")) };
            }
            Principal::Development if self.policy == Policy::Development => return Ok(of_role(Role::Admin.as_str())),
            Principal::Workflow { .. } => return Err(ended("has no role")),
            Principal::Development => return Err(ended("has no rights outside a development fleet")),
        };
        let signers = [Signer::Root, self.certificate.voucher(&self.trust.root)?.signer()];
        if signers.into_iter().any(|signer| self.trust.revocations.cover_serial(signer, serial)) {
            return Err(ended("was revoked").revoked());
        }
        if self.trust.validity.now() > *until { Err(ended("has expired")) } else { Ok(of_role(role)) }
    }

    fn check_time(&self, key: &ApiKey) -> Result<(), Error> {
        if self.trust.validity.now() > key.grant.not_after() {
            return Err(refused("the API key or the session has expired")
                .with_next_step("Sign in again, or create a new key: `fleetctl key create`."));
        }
        Ok(())
    }

    /// What the holder of a key of `signer` may do here and now, and whether it is a user.
    fn rights(&self, key: &ApiKey, signer: Signer) -> Result<(Rights, bool), Error> {
        if self.trust.revocations.cover_serial(signer, &key.grant.serial) {
            return Err(refused("the API key was revoked").revoked());
        }
        let (rights, is_user) = match key.grant.allowed()? {
            Allowed::Rights(rights) => (Some(rights), false),
            // Another site may have a user with the same name.
            Allowed::Session(_) if signer != self.certificate.voucher(&self.trust.root)?.signer() => {
                return Err(refused("a session is valid only at the site of its user")
                    .with_next_step("Use an API key of the first site."));
            }
            Allowed::Session(changes) => (self.users.rights(&key.grant.name, Some(changes))?, true),
        };
        let rights = rights.ok_or_else(|| refused("the session has ended").with_next_step("Sign in again."))?;
        if !rights.scope.has_site(self.trust.own_site.as_str()) {
            return Err(rights.scope.refusal(format_args!("site {}", self.trust.own_site)));
        }
        Ok((rights, is_user))
    }

    /// The authority that signed `key`; `None` if it is unknown at this site.
    fn signer(&self, key: &ApiKey) -> Result<Option<Signer>, Error> {
        if is_signed_by(&self.trust.root, key) {
            return Ok(Some(Signer::Root));
        }
        let current = self.certificate.current();
        let own = current.cert.get(1).filter(|authority| **authority != self.trust.root);
        if !own.is_some_and(|authority| is_signed_by(authority, key)) {
            return Ok(None);
        }
        Ok(Some(self.certificate.voucher(&self.trust.root)?.signer()))
    }
}

impl std::fmt::Debug for KeyVerifier {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("KeyVerifier").field("policy", &self.policy).finish_non_exhaustive()
    }
}

fn refused(message: &str) -> Error {
    Error::new(ErrorKind::Unauthenticated, message)
}

/// The API key in `headers`. Either header can have a secret for something else, such as a webhook.
pub fn key_in(headers: &HeaderMap) -> Option<&str> {
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    let bearer = text("authorization").and_then(|value| {
        let (scheme, key) = value.split_once(' ')?;
        scheme.eq_ignore_ascii_case("bearer").then_some(key)
    });
    [bearer, text("x-api-key")].into_iter().flatten().find(|text| ApiKey::is_meant(text))
}

/// Whether the holder of `certificate` signed `key`.
fn is_signed_by(certificate: &CertificateDer<'_>, key: &ApiKey) -> bool {
    let Ok((_, parsed)) = x509_parser::parse_x509_certificate(certificate) else { return false };
    key.is_signed_by(&parsed.public_key().subject_public_key.data)
}
