//! The client behind a request that may create jobs: its name, and the definitions that it may bring. Pure.
//!
//! Nodes and sites pass it on as JSON: later releases may only add optional fields.

use fleet_core::SiteName;
use fleet_protocol::methods::Method;
use fleet_protocol::roles::{DEPLOYED_ONLY, Rights};
use serde::{Deserialize, Serialize};
use tonic::Extensions;
use tonic::metadata::{BinaryMetadataValue, MetadataMap};

use crate::caller::PeerIdentity;

/// The header in which a node names the sender of a call that it forwards.
const HEADER: &str = "fleet-sender-bin";
/// Stands for all namespaces.
const ALL: &str = "*";

/// The client behind a request. The default may deploy nowhere.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Sender {
    /// Its name, as in the audit log.
    pub name: String,
    /// The namespaces to which it may deploy.
    deploys_to: Vec<String>,
    /// Whether its role allows only deployed workflows.
    pub is_deployed_only: bool,
    /// Whether it is known only by the word of a site that this site does not trust.
    pub is_untrusted: bool,
    /// Whether its scope names namespaces or queues.
    pub is_team: bool,
}

impl Sender {
    /// The sender of a request, or the client for whom a node of this site or another site sends it.
    pub fn of(extensions: &Extensions, metadata: &MetadataMap) -> Self {
        if let Some(known) = extensions.get::<Self>() {
            return known.clone();
        }
        let identity = PeerIdentity::of_request(extensions);
        let named = metadata.get_bin(HEADER).filter(|_| matches!(identity, PeerIdentity::Node(_)));
        let named = named.and_then(|value| Self::from_json(&value.to_bytes().ok()?));
        named.unwrap_or_else(|| Self::of_identity(&identity))
    }

    /// The client with `identity`.
    pub fn of_identity(identity: &PeerIdentity) -> Self {
        let name = identity.to_string();
        match identity {
            PeerIdentity::Key(holder) => Self::with(name, &holder.rights),
            PeerIdentity::Job(acting) => Self::with(name, &acting.rights),
            PeerIdentity::Admin(_) | PeerIdentity::Development => Self::unlimited(name),
            _ => Self { name, ..Self::default() },
        }
    }

    fn unlimited(name: String) -> Self {
        Self { name, deploys_to: vec![ALL.to_owned()], ..Self::default() }
    }

    fn with(name: String, rights: &Rights) -> Self {
        let deploys_to = match rights.allow(Method::CatalogDeploy.rules()) {
            true if rights.scope.is_unlimited() => vec![ALL.to_owned()],
            // All queues and sites share a namespace, so only a scope that names it may deploy there.
            true => rights.scope.namespaces.clone(),
            false => Vec::new(),
        };
        let is_deployed_only = rights.actions.iter().any(|word| word == DEPLOYED_ONLY);
        Self { name, deploys_to, is_deployed_only, is_untrusted: false, is_team: !rights.scope.has_whole_sites() }
    }

    /// The client that `site` has `named`. Earlier releases name none, and did not limit their clients.
    pub fn of_site(named: Option<Self>, site: &SiteName, is_trusted: bool) -> Self {
        let named = named.unwrap_or_else(|| Self::unlimited("a client".to_owned()));
        let name = site.name_of_client(&named.name);
        match is_trusted {
            true => Self { name, ..named },
            false => Self { name, deploys_to: Vec::new(), is_untrusted: true, ..named },
        }
    }

    /// Whether it may deploy workflows to `namespace`.
    pub fn may_deploy(&self, namespace: &str) -> bool {
        self.deploys_to.iter().any(|own| own == ALL || own == namespace)
    }

    /// Its form in messages.
    pub fn to_json(&self) -> Vec<u8> {
        // Texts and flags always have a JSON form.
        serde_json::to_vec(self).unwrap_or_default()
    }

    /// The sender in `json`; `None` if that is malformed.
    pub fn from_json(json: &[u8]) -> Option<Self> {
        serde_json::from_slice(json).ok()
    }

    /// Names the sender in the `metadata` of a call to another node of this site.
    pub fn pass_on(&self, metadata: &mut MetadataMap) {
        metadata.insert_bin(HEADER, BinaryMetadataValue::from_bytes(&self.to_json()));
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::NodeId;
    use fleet_protocol::scope::Scope;

    use super::*;

    #[test]
    fn deploying_needs_the_action_and_the_namespace() {
        let names = |name: &str| vec![name.to_owned()];
        for (role, scope, expected) in [
            ("developer", Scope::default(), true),
            ("developer", Scope { namespaces: names("shop"), ..Scope::default() }, true),
            ("developer", Scope { namespaces: names("other"), ..Scope::default() }, false),
            ("operator", Scope { queues: names("shop"), ..Scope::default() }, false),
            ("robot", Scope::default(), false),
        ] {
            let rights = Rights { role: role.to_owned(), scope, ..Rights::default() };
            assert_eq!(Sender::with(String::new(), &rights).may_deploy("shop"), expected, "{rights:?}");
        }
    }

    #[test]
    fn only_nodes_of_the_site_can_name_a_sender() {
        let mut metadata = MetadataMap::new();
        Sender::unlimited("ann".to_owned()).pass_on(&mut metadata);
        let node = NodeId::generate();
        for (identity, expected) in [
            (PeerIdentity::Node(node), true),
            (PeerIdentity::OtherSite(node, SiteName::default()), false),
            (PeerIdentity::Anonymous, false),
        ] {
            let mut extensions = Extensions::new();
            extensions.insert(identity);
            assert_eq!(Sender::of(&extensions, &metadata).may_deploy("shop"), expected);
        }
    }
}
