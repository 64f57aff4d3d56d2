//! The only actor that other nodes can reach. It receives and returns bytes; `message` decodes them and the daemon's
//! [`LinkRequestHandler`] handles them.

use std::sync::Arc;

use ractor::{Actor, ActorProcessingErr, ActorRef, RpcReplyPort};
use ractor_cluster::RactorClusterMessage;
use tokio::sync::Semaphore;

use fleet_core::{Error, ErrorKind, NodeId};

use super::LinkRequestHandler;
use super::message::{Request, encode_reply};

/// Scope of the process groups of responders.
const SCOPE: &str = "fleet.gateway";
/// Most concurrent requests; further ones are rejected.
const REQUESTS_MAX: usize = 64;

/// The group whose only member is the responder of `node`.
pub(super) fn group(node: NodeId) -> (String, String) {
    (SCOPE.to_owned(), node.to_string())
}

/// Messages to a responder. The variant's name is part of the wire format.
#[derive(RactorClusterMessage)]
pub(super) enum ResponderMessage {
    /// An encoded request with a port for the encoded response.
    #[rpc]
    Ask(Vec<u8>, RpcReplyPort<Vec<u8>>),
}

/// The responder of one node.
pub(super) struct Responder {
    pub(super) node: NodeId,
    pub(super) handler: Arc<dyn LinkRequestHandler>,
}

impl Actor for Responder {
    type Msg = ResponderMessage;
    type State = Arc<Semaphore>;
    type Arguments = ();

    async fn pre_start(
        &self,
        myself: ActorRef<ResponderMessage>,
        (): (),
    ) -> Result<Arc<Semaphore>, ActorProcessingErr> {
        let (scope, group) = group(self.node);
        ractor::pg::join_scoped(scope, group, vec![myself.get_cell()]);
        Ok(Arc::new(Semaphore::new(REQUESTS_MAX)))
    }

    async fn handle(
        &self,
        _myself: ActorRef<ResponderMessage>,
        message: ResponderMessage,
        limit: &mut Arc<Semaphore>,
    ) -> Result<(), ActorProcessingErr> {
        let ResponderMessage::Ask(bytes, reply) = message;
        let Ok(permit) = Arc::clone(limit).try_acquire_owned() else {
            let busy =
                Error::new(ErrorKind::ResourceExhausted, "respond to another node: too many concurrent requests");
            respond(reply, encode_reply(Err(busy)));
            return Ok(());
        };
        let handler = Arc::clone(&self.handler);
        // Runs outside of the mailbox, so that a slow request does not block others; the permits limit the number.
        tokio::spawn(async move {
            let outcome = match Request::decode(&bytes) {
                Ok(request) => handler.answer(request).await,
                Err(error) => Err(error),
            };
            respond(reply, encode_reply(outcome));
            drop(permit);
        });
        Ok(())
    }
}

fn respond(reply: RpcReplyPort<Vec<u8>>, bytes: Vec<u8>) {
    if reply.send(bytes).is_err() {
        tracing::debug!("the caller of a link request is gone");
    }
}
