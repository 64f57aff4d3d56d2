//! Renews the certificates of sites' authorities in time. A site sends the registry a request over a link, which proves that
//! it has the authority's key. The registry signs the new certificate, and records it before the site receives it.
//!
//! Invariants: the key stays the same, so nodes accept signatures under either certificate while both are valid. Only
//! the owner of the recorded authority's key receives a new certificate, whichever node of the site has the link. The only
//! exception is an operator at the registry, who carries it to a site that can no longer connect.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::encoding::Format;
use fleet_core::{Digest, Error, ErrorKind, SiteName};
use fleet_model::command::Action;
use fleet_model::moves::record::PeerSite;
use fleet_model::sites;
use fleet_model::sites::command::SiteRenewal;
use fleet_model::sites::record::SiteRecord;
use fleet_node::ports::{SiteServer, SiteTopic, Sites};
use fleet_protocol::SiteFacts;
use fleet_site_access::keeper::{TrustKeeper, site_certificate};
use fleet_site_access::{Site, not_found, read_failed};
use fleet_store::Payload;
use fleet_trust::authority::SigningRequest;
use fleet_trust::renewal::{is_authority_due, retry_in};
use fleet_trust::site_key::SiteKey;
use futures_util::future::BoxFuture;
use rustls_pki_types::CertificateDer;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::vouching::AuthoritySignatures;

/// Version of the format, the first byte of a message. Messages of the site directory, which use the same topic, have other
/// versions.
pub const VERSION: u8 = 2;
const FORMAT: Format = Format::extensible("a message about an authority", VERSION);
/// The interval of the check whether the certificate is due for renewal.
const LOOK_EVERY: Duration = Duration::from_secs(60);

/// A site's request to the registry.
#[derive(Debug, Serialize, Deserialize)]
enum Question {
    /// For a new certificate of its authority: a PKCS #10 request, signed by the authority's key.
    Renew(Payload),
}

/// The registry's response.
#[derive(Debug, Serialize, Deserialize)]
enum Answer {
    /// The certificate, DER. It is the current one if that is not due by the registry's clock.
    Certificate(Payload),
}

/// Requests certificates, and issues them. A cheap handle.
#[derive(Clone)]
pub struct Authorities {
    site: Site,
    trust: TrustKeeper,
    first_site: SiteName,
}

impl Authorities {
    /// For `site`, whose key `trust` opens, in a fleet whose first site is `first_site`.
    pub fn new(site: Site, trust: TrustKeeper, first_site: SiteName) -> Self {
        Self { site, trust, first_site }
    }

    /// Renews the site's own certificate for as long as the node runs. Only the leader does this, and only over a link.
    pub async fn run(self, links: Arc<dyn Sites>) {
        let known = links.known();
        let mut failures = 0;
        loop {
            tokio::time::sleep(if failures > 0 { retry_in(failures) } else { LOOK_EVERY }).await;
            let is_linked = known.borrow().get(&self.first_site).is_some_and(|site| site.is_linked);
            if !is_linked || self.site.group().serving_term().is_none() {
                failures = 0;
                continue;
            }
            match self.renew(links.as_ref()).await {
                Ok(is_renewed) => {
                    failures = 0;
                    if is_renewed {
                        tracing::info!("certificate of the site's authority renewed");
                    }
                }
                Err(error) => {
                    failures += 1;
                    let error = fleet_core::error::chain(&error);
                    tracing::warn!(error, failures, "cannot renew the certificate of the site's authority");
                }
            }
        }
    }

    /// Renews the certificate of the site's own authority if it is due. Returns whether it was.
    ///
    /// # Errors
    /// If the registry is unreachable, or issues no later certificate.
    pub async fn renew(&self, links: &dyn Sites) -> Result<bool, Error> {
        let state = self.site.reader()?;
        let current = site_certificate(&state)?;
        if current.as_slice().is_empty() {
            return Ok(false);
        }
        let facts = facts_of(&current)?;
        if !is_authority_due(facts.not_after, self.trust.now()) {
            return Ok(false);
        }
        let authority = self.trust.authority(&state)?;
        let csr = SiteKey::from_bytes(&authority.key())?.signing_request()?;
        let question = encode(&Question::Renew(Payload::from(csr)))?;
        let answer = links.ask(self.first_site.clone(), SiteTopic::Registry, question).await?;
        let Answer::Certificate(later) = decode(&answer)?;
        let told = facts_of(&later)?;
        let is_ours = told.public_key == facts.public_key
            && AuthoritySignatures::of(authority.root())?.is_authority(&later, &facts.site);
        if !is_ours || told.not_after <= facts.not_after {
            let message = "renew the site's authority: the registry returned no later certificate";
            return Err(Error::new(ErrorKind::Unavailable, message)
                .with_next_step("Check the clocks here and at the first site: `fleetctl doctor`."));
        }
        let replaces = Digest::of(current.as_slice());
        self.site.propose(Action::RenewAuthority { replaces, certificate: later }).await?;
        Ok(true)
    }

    /// The new certificate for the authority of `from`, requested with `csr`.
    ///
    /// # Errors
    /// `FailedPrecondition` if this site does not have the registry, `PermissionDenied` for another key.
    pub async fn certify(&self, from: SiteName, csr: &[u8]) -> Result<Payload, Error> {
        self.later_certificate(from, Some(SigningRequest::parse(csr)?)).await
    }

    /// The same for a `site` that cannot ask, because its certificate has expired. It is useless without the site's key.
    ///
    /// # Errors
    /// `FailedPrecondition` if this site does not have the registry, `NotFound` for an unknown or removed site.
    pub async fn certify_absent(&self, site: SiteName) -> Result<Payload, Error> {
        self.later_certificate(site, None).await
    }

    async fn later_certificate(&self, from: SiteName, request: Option<SigningRequest>) -> Result<Payload, Error> {
        let operation = format!("renew the authority of site `{from}`");
        let state = self.site.current_reader().await?;
        if !sites::is_registry(&state).map_err(read_failed)? {
            let message = format!("{operation}: this site does not have the fleet's registry");
            return Err(Error::new(ErrorKind::FailedPrecondition, message));
        }
        let known = sites::site(&state, &from).map_err(read_failed)?;
        let SiteRecord { group, authority: current, .. } = known.ok_or_else(|| not_found("site", &from.to_string()))?;
        let facts = facts_of(&current)?;
        if request.is_some_and(|request| request.public_key_digest() != facts.public_key) {
            let message = format!("{operation}: the request is signed by another key");
            return Err(Error::new(ErrorKind::PermissionDenied, message));
        }
        if !is_authority_due(facts.not_after, self.trust.now()) {
            // An earlier response was lost, or the site's clock is ahead.
            return Ok(current);
        }
        let signed = self.trust.authority(&state)?.reissue_site(&current.as_slice().into(), self.trust.now())?;
        let later = Payload::from(signed.to_vec());
        let (replaces, serial) = (Digest::of(current.as_slice()), facts.serial);
        let site = PeerSite { group, site: from };
        let renewal = SiteRenewal { site, replaces, serial, authority: later.clone() };
        self.site.propose(Action::RenewSite(Box::new(renewal))).await?;
        Ok(later)
    }
}

impl SiteServer for Authorities {
    fn answer(&self, from: SiteName, message: Payload) -> BoxFuture<'static, Result<Payload, Error>> {
        let authorities = self.clone();
        Box::pin(async move {
            let Question::Renew(csr) = decode(&message)?;
            encode(&Answer::Certificate(authorities.certify(from, csr.as_slice()).await?))
        })
    }
}

fn facts_of(certificate: &Payload) -> Result<SiteFacts, Error> {
    SiteFacts::read(&CertificateDer::from(certificate.as_slice()))
}

fn encode(message: &impl Serialize) -> Result<Payload, Error> {
    Ok(Payload::from(FORMAT.encode(message)?))
}

fn decode<T: DeserializeOwned>(message: &Payload) -> Result<T, Error> {
    let refused = || Error::new(ErrorKind::InvalidInput, "read another site's message about an authority");
    FORMAT.decode(message.as_slice()).map_err(|source| refused().with_source(source))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_is_2_and_further_bytes_are_ignored() {
        assert_eq!(encode(&300_u32).unwrap().as_slice(), [2, 0xac, 0x02]);
        assert_eq!(decode::<u32>(&Payload::from(vec![2, 0xac, 0x02, 7])).unwrap(), 300);
        assert_eq!(decode::<u32>(&Payload::from(vec![1, 0])).unwrap_err().kind, ErrorKind::InvalidInput);
    }
}
