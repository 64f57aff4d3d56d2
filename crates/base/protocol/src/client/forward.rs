//! Passes on the requests of browsers, with the credential of this client.

use std::sync::atomic::Ordering;

use fleet_core::{Error, ErrorKind};
use tonic::codegen::http::HeaderMap;

use super::FleetConnection;
use crate::connect::NodeStream;
use crate::pb::v1::ListNodesRequest;

impl FleetConnection {
    /// Adds the API key of this client to `headers`, if it has one.
    pub fn add_key(&self, headers: &mut HeaderMap) {
        if let Some(key) = self.shared.api_key.as_ref().and_then(|key| key.to_str().ok()?.parse().ok()) {
            headers.insert("authorization", key);
        }
    }

    /// A connection for HTTP/1.1 to the first node that responds. With `to_leader`, a client without an API key tries the leader first.
    pub async fn connect_http(&self, to_leader: bool) -> Result<NodeStream, Error> {
        let (connector, endpoints) = (self.shared.connector.for_http()?, &self.shared.endpoints);
        if to_leader
            && self.shared.api_key.is_none()
            && let Some(leader) = self.list_nodes(ListNodesRequest {}).await?.nodes.iter().find(|node| node.leader)
            && let Ok(stream) = connector.dial(&leader.address).await
        {
            return Ok(stream);
        }
        let preferred = self.shared.preferred.load(Ordering::Relaxed);
        let mut result = Err(Error::new(ErrorKind::InvalidInput, "the client has no endpoint"));
        for (position, address) in endpoints.iter().enumerate().cycle().skip(preferred).take(endpoints.len()) {
            result = connector.dial(address).await;
            if result.is_ok() {
                self.shared.preferred.store(position, Ordering::Relaxed);
                break;
            }
        }
        result
    }
}
