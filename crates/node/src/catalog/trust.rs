//! Signs the deployments of this site, and examines the workflows that other sites send. `replica/admission` decides about
//! them.
//!
//! Signatures are verified once, when a row arrives from an untrusted site. Nodes of this site and trusted sites could sign
//! any file themselves.

use std::sync::Arc;

use fleet_core::{Digest, Error, SiteName, WorkflowName};
use fleet_store::{CatalogContent, CatalogKey, Payload};

use super::replica::Claim;
use super::row::Row;
use super::signatures::Signature;
use super::{row, signatures};
use crate::decisions::site_rules::SiteRules;

/// Makes and verifies the signatures of deployments.
pub trait DeploymentKeys: Send + Sync + 'static {
    /// The proof that a node of this site has signed `bytes`.
    ///
    /// # Errors
    /// If signing fails.
    fn sign(&self, bytes: &[u8]) -> Result<Payload, Error>;

    /// Whether `proof` shows that a node of `site` has signed `bytes`.
    fn is_signed(&self, site: &SiteName, bytes: &[u8], proof: &Payload) -> bool;
}

/// What a workflow file declares.
#[derive(Clone, Debug)]
pub struct FileFacts {
    /// Its name.
    pub name: WorkflowName,
    /// Whether it uses secrets or built-in functions.
    pub needs_trust: bool,
}

/// What a catalog needs to tell trusted workflows from others.
pub struct CatalogTrust {
    /// The rules of the site.
    pub rules: SiteRules,
    /// The keys of the node and the fleet.
    pub keys: Arc<dyn DeploymentKeys>,
    /// Reads a workflow file; `None` if it is invalid.
    pub describe: fn(&[u8]) -> Option<FileFacts>,
}

impl CatalogTrust {
    /// The content with which this site deploys the unsigned `content` under `key`, where the catalog has `known`.
    pub(super) fn sign(
        &self,
        key: &CatalogKey,
        (content, digest): (CatalogContent, Digest),
        known: Option<CatalogContent>,
    ) -> Result<CatalogContent, Error> {
        let SiteRules { own, first, .. } = &self.rules;
        let known = known.filter(|known| matches!(known, CatalogContent::Workflow { digest: of, .. } if *of == digest));
        // A deployment at the first site ends an adoption: somebody has reviewed the file.
        let known = known.filter(|known| own != first || !signatures::is_adopted(known));
        let mut all = known.as_ref().map(signatures::read).unwrap_or_default();
        // All sites trust an unsigned workflow. With the signature of another site than the first, they would not.
        let stays = if all.is_empty() { own != first } else { all.iter().any(|one| self.rules.trusts(&one.site)) };
        if let Some(known) = known.filter(|_| stays) {
            return Ok(known);
        }
        all.push(Signature { site: own.clone(), proof: self.keys.sign(&signatures::signed_bytes(key, digest, own))? });
        signatures::append(content, &all)
    }

    /// What a valid row of the site `source` proves. This may take long.
    pub(super) fn claim(&self, source: &SiteName, (key, entry): &Row) -> Claim {
        let (CatalogKey::Workflow(name), CatalogContent::Workflow { digest, deflated, .. }) = (key, &entry.content)
        else {
            return Claim::Sound;
        };
        if self.rules.trusts(source) {
            return Claim::Sound;
        }
        let all = signatures::read(&entry.content);
        let is_valid = |Signature { site, proof }: &Signature| {
            self.keys.is_signed(site, &signatures::signed_bytes(key, *digest, site), proof)
        };
        if !all.iter().all(is_valid) {
            return Claim::Unproven;
        }
        match row::inflate(deflated).ok().and_then(|file| (self.describe)(&file)) {
            // Under another name, a job of this file would not be recognized as that of an untrusted site.
            Some(facts) if facts.name != *name => Claim::Unproven,
            facts if all.is_empty() && facts.as_ref().is_none_or(|facts| facts.needs_trust) => Claim::Unproven,
            _ => Claim::Sound,
        }
    }
}
