//! The client for whom a node handles a request.

use fleet_trust::principal::Requester;
use fleet_trust::sender::Sender;
use tonic::Request;

/// The client behind a request, also after another node has forwarded it. The default has no rights.
#[derive(Clone, Debug, Default)]
pub struct ActingClient {
    /// Whether it is an operator, for methods that can concern playbooks.
    pub requester: Requester,
    /// Its name and the definitions that it may bring, for methods that create jobs or call other sites.
    pub sender: Sender,
}

impl ActingClient {
    /// The client of `request`. If the request is forwarded afterwards, the leader learns who that is.
    pub fn of<Message>(request: &mut Request<Message>) -> Self {
        let requester = Requester::of(request);
        let sender = Sender::of(request.extensions(), request.metadata());

        let client = Self { requester, sender };
        client.name_in(request);
        client
    }

    /// Names this client in a `request` that may be forwarded to the leader.
    pub fn name_in<Message>(&self, request: &mut Request<Message>) {
        request.extensions_mut().insert(self.requester.clone());
        request.extensions_mut().insert(self.sender.clone());
    }
}
