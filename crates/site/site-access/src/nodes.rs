//! Calls to single nodes of the site, for data that only that node has, such as its logs.
//!
//! The called node runs the same method. [`is_for_this_node`] tells it to respond for itself alone.

use std::time::Duration;

use fleet_core::{Error, ErrorKind, NodeId};
use fleet_model::members::record::NodeRecord;
use fleet_protocol::rpc::{Reply, Stub};
use fleet_protocol::status::error_of;
use futures_util::{StreamExt, stream};
use tonic::metadata::MetadataValue;
use tonic::{Request, Response};

use crate::{Purpose, Site};

/// Marks a request that the called node must not pass on.
const THIS_NODE: &str = "fleet-this-node";
/// Marks a request for the status whose caller reads only the time and the version.
pub const ONLY_CLOCK: &str = "fleet-only-clock";
/// Nodes that are called concurrently.
const CALLED_AT_ONCE_MAX: usize = 16;

/// Whether another node asks for the data of this node alone.
pub fn is_for_this_node<T>(request: &Request<T>) -> bool {
    request.metadata().contains_key(THIS_NODE)
}

/// A request that the called node must not pass on.
pub fn for_called_node<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.metadata_mut().insert(THIS_NODE, MetadataValue::from_static("1"));
    request
}

/// Calls `method` at another `node`. The method's row needs `by_nodes`.
///
/// # Errors
/// The node's error; `Unsupported` if its program is too old; `DeadlineExceeded` after `time_limit`.
pub async fn ask<Client: Stub, Req, Res>(
    site: &Site,
    node: NodeId,
    time_limit: Duration,
    method: fn(&mut Client, Request<Req>) -> Reply<Res>,
    message: Req,
) -> Result<Res, Error> {
    let mut client = Client::over(site.peers().channel(node, Purpose::Forward)?);
    let mut request = for_called_node(message);
    request.set_timeout(time_limit);
    match tokio::time::timeout(time_limit, method(&mut client, request)).await {
        Ok(response) => response.map(Response::into_inner).map_err(|status| error_of(&status)),
        Err(_) => Err(Error::new(ErrorKind::DeadlineExceeded, format!("no response within {time_limit:?}"))),
    }
}

/// Runs `call` for each of `nodes`, several at once, and returns the results in the same order.
pub async fn each<Node, Res, Call: Future<Output = Res>>(nodes: Vec<Node>, call: impl Fn(Node) -> Call) -> Vec<Res> {
    let calls: Vec<Call> = nodes.into_iter().map(call).collect();
    stream::iter(calls).buffered(CALLED_AT_ONCE_MAX).collect().await
}

/// The name of `node`, or its id if it is not among `nodes`.
pub fn name_of(nodes: &[NodeRecord], node: NodeId) -> String {
    let record = nodes.iter().find(|record| record.id == node);
    record.map_or_else(|| node.to_string(), |record| record.profile.name.clone())
}
