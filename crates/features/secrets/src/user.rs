//! Which namespaces may use a secret.
//!
//! A stored secret that names namespaces is for them. Any other secret is for the callers without a scope and the workflows
//! that they deploy. Everybody else needs a grant.

use fleet_core::{Error, ErrorKind};
use fleet_model::accounts::grants;
use fleet_model::accounts::record::{Grant, GrantKind, Grantee};
use fleet_site_access::read_failed;
use fleet_store::StateReader;

use crate::keeper::namespaces_of;
use crate::rules::ALL_NAMESPACES;

/// A job or a service that needs a secret.
#[derive(Clone, Debug)]
pub struct SecretUser {
    /// Its namespace.
    pub namespace: String,
    /// Whether a caller with a scope has written it.
    pub is_team: bool,
}

impl SecretUser {
    /// Whether it needs no grant for a secret with these `namespaces`.
    pub fn is_meant_by(&self, namespaces: &[String]) -> bool {
        match namespaces {
            [] => !self.is_team,
            _ => namespaces.iter().any(|name| name == ALL_NAMESPACES || *name == self.namespace),
        }
    }

    /// Checks that it may use the secret `name`, by the `state` of the site called `site`.
    pub(crate) fn check(&self, state: &StateReader, site: &str, name: &str) -> Result<(), Error> {
        let grant = Grant::new(GrantKind::Secret, name, Grantee::Namespace(self.namespace.clone()));
        if self.is_meant_by(&namespaces_of(state, name)?) || grants::includes(state, &grant).map_err(read_failed)? {
            return Ok(());
        }
        let message = format!("the namespace `{}` may not use the secret `{name}`", self.namespace);
        Err(Error::new(ErrorKind::PermissionDenied, message).with_next_step(grant.advice(site)))
    }
}
