//! What the owner's commands do with the authority's key. They change files of the data directory, but never the state.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, ErrorKind, Timestamp};
use fleet_model::members;
use fleet_model::members::record::NodeStanding;
use fleet_protocol::api_key::Allowed;
use fleet_protocol::roles::{Rights, Role};
use fleet_protocol::validity::REVIVAL;
use fleet_site_access::keeper::{TrustKeeper, sealed_for};
use fleet_site_access::read_failed;
use fleet_sites::vouching::AuthoritySignatures;
use fleet_store::{Payload, StateReader};
use fleet_trust::api_key;
use fleet_trust::authority::{Authority, site_end_advice};
use fleet_trust::identity::Identity;
use fleet_trust::node_key::NodeKey;
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;

use super::Outcome;
use crate::daemon::identity::{founding_clock, revival, unrecorded_credentials};
use crate::daemon::start::parts::ADMIN_FILE;

/// The lifetime of the API key of a later site. It is short, because the site's list of keys lacks it.
const SITE_KEY_LIFETIME: Duration = Duration::from_secs(86_400);

/// A node that should hold the key of its site's authority.
pub(super) struct Voter<'a> {
    pub(super) data_dir: &'a Path,
    pub(super) identity: &'a Identity,
    pub(super) state: StateReader,
    pub(super) trust: &'a TrustKeeper,
}

impl Voter<'_> {
    /// Replaces `admin.json`. A later site cannot sign for operators, so it issues an API key.
    pub(super) fn issue_credential(&self) -> Result<Outcome, Error> {
        if self.identity.dev {
            let message = "cannot issue a credential: a development fleet needs none";
            return Err(Error::new(ErrorKind::FailedPrecondition, message));
        }

        let authority = self.authority("issue a credential")?;
        let now = self.trust.now();
        authority.check_unexpired(now)?;
        if !self.identity.keeps_registry() {
            return site_key(&authority, now);
        }

        let (credential, facts) = authority.issue_credential(self.endpoints()?, now)?;
        let file = self.data_dir.join(ADMIN_FILE);
        unrecorded_credentials::keep(self.data_dir, &facts.serial, &credential)?;
        credential.write(&file)?;
        Ok(Outcome::Credential { file, key_id: facts.serial, expires_at: facts.not_after.to_string() })
    }

    /// Stores a new certificate of this node, under the `later_authority` in PEM if there is one, and begins a revival.
    pub(super) fn revive(&self, later_authority: Option<&str>) -> Result<Outcome, Error> {
        let authority = self.authority("revive the site")?;
        if let Some(pem) = later_authority {
            self.trust.note_shown_authority(self.checked_certificate(&authority, pem)?);
        }

        let key = NodeKey::load_or_generate(self.data_dir)?;
        let issued = self.trust.issue_unrecorded(&self.state, self.identity.node_id, &key.signing_request()?)?;
        let until = self.trust.now().saturating_add(REVIVAL);
        revival::save(self.data_dir, until)?;
        key.with_chain(issued.chain)?.save(self.data_dir)?;
        Ok(Outcome::Revival { site: self.identity.site.clone(), until: until.to_string() })
    }

    /// The certificate in `pem`, if the root has signed it for the key of `current`, and it does not end earlier.
    fn checked_certificate(&self, current: &Authority, pem: &str) -> Result<Payload, Error> {
        let site = &self.identity.site;
        let refused = |reason: &str| {
            let error = Error::new(ErrorKind::InvalidInput, format!("cannot use the file of --authority: {reason}"));
            let advice = if self.identity.keeps_registry() {
                "The first site needs none.".to_owned()
            } else {
                site_end_advice(site)
            };
            error.with_next_step(advice)
        };
        let der = CertificateDer::from_pem_slice(pem.as_bytes()).map_err(|_| refused("it has no certificate"))?;
        let certificate = Payload::from(der.to_vec());
        if !AuthoritySignatures::of(current.root())?.is_authority(&certificate, site) {
            return Err(refused(&format!("this fleet has not issued it for site `{site}`")));
        }

        let later = Authority::from_parts(vec![der, current.root().clone()], &current.key())
            .map_err(|source| refused("it belongs to another site of this name").with_source(source))?;
        if later.not_after() < current.not_after() {
            return Err(refused("the site has a later certificate"));
        }
        Ok(certificate)
    }

    /// The site's authority, if this node may sign with it for `operation`.
    fn authority(&self, operation: &str) -> Result<Arc<Authority>, Error> {
        founding_clock::check(operation, self.trust.now())?;

        let sealed = sealed_for(&self.state)?;
        let mut holders = members::nodes(&self.state).map_err(read_failed)?;
        holders.retain(|node| sealed.contains(&node.id) && node.standing != NodeStanding::Removed);
        if holders.iter().any(|node| node.id == self.identity.node_id) {
            return self.trust.authority(&self.state);
        }

        let names: Vec<&str> = holders.iter().map(|node| node.profile.name.as_str()).collect();
        let known = if names.is_empty() { String::new() } else { format!(": {}", names.join(", ")) };
        let message = format!("cannot {operation}: node {} is no voter, and lacks the site's key", self.identity.name);
        Err(Error::new(ErrorKind::FailedPrecondition, message)
            .with_next_step(format!("Run the command on a voter of site {}{known}.", self.identity.site)))
    }

    /// The addresses of this node and of some others.
    fn endpoints(&self) -> Result<Vec<String>, Error> {
        let mut nodes = members::nodes(&self.state).map_err(read_failed)?;
        // The log may still have an earlier address of this node.
        for own in nodes.iter_mut().filter(|node| node.id == self.identity.node_id) {
            own.profile.address.clone_from(&self.identity.advertise);
        }
        Ok(fleet_site_access::endpoints::for_credential(nodes, self.identity.node_id))
    }
}

fn site_key(authority: &Authority, now: Timestamp) -> Result<Outcome, Error> {
    let rights = Rights { role: Role::Admin.as_str().to_owned(), ..Rights::default() };
    let times = (now, now.saturating_add(SITE_KEY_LIFETIME));
    let key = api_key::issue(authority, "fleetd issue-credential", Allowed::Rights(rights), times)?;

    let expires_at = key.grant.not_after().to_string();
    Ok(Outcome::ApiKey { key: key.as_str().to_owned(), key_id: key.grant.serial.clone(), expires_at })
}
