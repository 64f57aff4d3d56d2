//! Reads from a certificate chain which authority issued the leaf. The fleet's root issues the certificates of the
//! first site and of operators. Each other site has an authority, whose certificate is between leaf and root.
//!
//! This module does not verify signatures. Its results are valid only after the chain was verified.
//!
//! Invariants: a chain has at most one certificate between leaf and root, so the verified path is the one read here. If
//! the leaf names the root as its issuer, the root issued it, even if the peer sent other certificates too.

use fleet_core::{Digest, Error, ErrorKind, FleetId, SiteName, Timestamp};
use rustls_pki_types::CertificateDer;
use x509_parser::certificate::X509Certificate;

use crate::identity::{self, fleet_uris, parse};

/// The issuer of a certificate.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Issuer {
    /// The fleet's root. The holder belongs to the first site or is an operator.
    Root,
    /// The authority of another site. The holder belongs to that site.
    Site(SiteName),
}

/// An issuer by its key. If a site was removed and its name used again, the new site has another key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Signer {
    /// The fleet's root.
    Root,
    /// The authority of another site, by the digest of its public key.
    Site(Digest),
}

/// Identifies the certificate of a site's authority.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuthorityMark {
    /// Serial number, lower-case hexadecimal.
    pub serial: String,
    /// SHA-256 of the public key.
    pub public_key: Digest,
}

/// The issuer of a certificate, with the issuer's own certificate, which can be revoked too.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Voucher {
    /// The issuer.
    pub issuer: Issuer,
    /// The certificate of the site's authority. None at the first site.
    pub authority: Option<AuthorityMark>,
}

impl Voucher {
    /// The fleet's root.
    pub const ROOT: Self = Self { issuer: Issuer::Root, authority: None };

    /// The issuer by its key.
    pub fn signer(&self) -> Signer {
        self.authority.as_ref().map_or(Signer::Root, |authority| Signer::Site(authority.public_key))
    }
}

/// The contents of the certificate of a site's authority, not verified.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SiteFacts {
    /// The fleet.
    pub fleet: FleetId,
    /// The site whose nodes it certifies.
    pub site: SiteName,
    /// Start of validity of this certificate and every certificate below it.
    pub not_before: Timestamp,
    /// End of validity.
    pub not_after: Timestamp,
    /// Serial number, lower-case hexadecimal.
    pub serial: String,
    /// SHA-256 of the public key (SubjectPublicKeyInfo). Renewed certificates of the authority have the same key.
    pub public_key: Digest,
}

impl SiteFacts {
    /// Reads `certificate`. Its only name must be `fleet://<fleet>/site/<site>`.
    ///
    /// # Errors
    /// `Unauthenticated` for any other certificate.
    pub fn read(certificate: &CertificateDer<'_>) -> Result<Self, Error> {
        let parsed = parse(certificate)?;
        let refused = || refused("the certificate does not belong to a site's authority");
        let named = match fleet_uris(&parsed)?.as_slice() {
            [uri] => identity::after_scheme(uri).and_then(|rest| rest.split_once("/site/")),
            _ => None,
        };
        let (fleet, site) = named.ok_or_else(refused)?;
        Ok(Self {
            fleet: fleet.parse().map_err(|source| refused().with_source(source))?,
            site: site.parse().map_err(|_| refused())?,
            not_before: identity::timestamp(&parsed.validity().not_before),
            not_after: identity::timestamp(&parsed.validity().not_after),
            serial: identity::serial(&parsed),
            public_key: Digest::of(parsed.public_key().raw),
        })
    }
}

/// The certificate name of the authority of `site`.
pub fn site_authority_name(fleet: FleetId, site: &SiteName) -> String {
    format!("{}/site/{site}", identity::root_name(fleet))
}

/// A certificate chain without leaf and root.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Chain<'a> {
    /// The issuer of the leaf, if the chain is valid.
    pub voucher: Voucher,
    /// The certificate between leaf and root. Verification must use only this one.
    pub authority: Option<CertificateDer<'a>>,
}

impl<'a> Chain<'a> {
    /// Reads the issuer of `leaf` from the other certificates that the peer sent, which may include the root.
    ///
    /// # Errors
    /// `Unauthenticated` if these are not a chain of this fleet.
    pub fn read(
        leaf: &CertificateDer<'_>,
        others: &'a [CertificateDer<'_>],
        root: &CertificateDer<'_>,
    ) -> Result<Self, Error> {
        let mut between = others.iter().filter(|certificate| certificate.as_ref() != root.as_ref());
        let authority = between.next();
        if between.next().is_some() {
            return Err(refused("the certificate chain has more than one authority below the root"));
        }
        let Some(authority) = authority else { return Ok(Self { voucher: Voucher::ROOT, authority: None }) };
        let (leaf, root_parsed, parsed) = (parse(leaf)?, parse(root)?, parse(authority)?);
        if is_issued_by(&leaf, &root_parsed) || !is_issued_by(&leaf, &parsed) {
            return Err(refused("the certificate chain has an authority that did not issue the certificate"));
        }
        let facts = SiteFacts::read(authority)?;
        if facts.fleet != identity::RootFacts::read(root)?.fleet {
            return Err(refused("the site's authority belongs to another fleet"));
        }
        let mark = AuthorityMark { serial: facts.serial, public_key: facts.public_key };
        let voucher = Voucher { issuer: Issuer::Site(facts.site), authority: Some(mark) };
        Ok(Self { voucher, authority: Some(CertificateDer::from(authority.as_ref())) })
    }

    /// The certificates between leaf and root, for verification.
    pub fn intermediates(&self) -> &[CertificateDer<'a>] {
        self.authority.as_slice()
    }
}

/// Whether `leaf` names the holder of `authority` as its issuer.
fn is_issued_by(leaf: &X509Certificate<'_>, authority: &X509Certificate<'_>) -> bool {
    leaf.issuer().as_raw() == authority.subject().as_raw()
}

fn refused(message: &str) -> Error {
    Error::new(ErrorKind::Unauthenticated, message)
}
