//! A secret goes only to a host that the workflow or a connection names. Otherwise whoever may start a job could send it anywhere.
//!
//! An API document at a named host names its servers too. The interpreter cannot know where a program, code or a web page sends a secret.

use fleet_semantics::Semantics;

use super::SecretEffect;
use crate::hosts::Destination;
use crate::machine::Machine;
use crate::machine::effect::call::{Agent, McpTransport};
use crate::machine::effect::tool::ToolRequest;
use crate::machine::effect::{Authentication, Effect, ProcessRequest, Program, ScriptSource, TokenSource};
use crate::machine::event::ErrorObject;
use crate::machine::state::ActivationId;

/// The arguments in which a standard tool server gets an address.
const ADDRESS_ARGUMENTS: [(&str, &str); 6] = [
    ("browser", "proxy"),
    ("browser", "url"),
    ("email", "server"),
    ("ftp", "server"),
    ("sftp", "server"),
    ("sql", "url"),
];
/// The beginnings of addresses that have no host.
const LOCAL_SCHEMES: [&str; 2] = ["file:", "sqlite:"];

impl Machine {
    fn checks_hosts(&self) -> bool {
        Semantics::of(self.workflow.interpreter()).secrets_need_named_hosts
            && self.has_secrets()
            && !self.workflow.has_code()
    }

    /// The task `id` is about to read an API document with `effect`, and will call the server in it.
    pub(in crate::machine) fn note_document(&mut self, id: ActivationId, effect: &Effect) {
        let Effect::Resource(request) = effect.without_secrets() else { return };
        let is_named =
            self.checks_hosts() && self.workflow.named_hosts().contains(&Destination::of(request.uri.public()));
        if let Ok(activation) = self.activation_mut(id) {
            activation.has_named_document = is_named;
        }
    }

    /// Refuses an `effect` of the task `id` that would send a secret to another host.
    pub(in crate::machine) fn check_hosts(&self, id: ActivationId, effect: &Effect) -> Result<(), ErrorObject> {
        let Effect::Secret(sealed) = effect else { return Ok(()) };
        // The robot sends the calls of a connection only to its hosts.
        if sealed.connection.is_some() || !self.checks_hosts() {
            return Ok(());
        }

        let has_named_document = self.activation(id).is_ok_and(|activation| activation.has_named_document);
        let remote = sealed.addresses(has_named_document).into_iter().filter(|address| !is_local(address));
        match remote.map(Destination::of).find(|destination| !self.workflow.named_hosts().contains(destination)) {
            Some(destination) => Err(sealed.refusal(&destination)),
            None => Ok(()),
        }
    }
}

impl SecretEffect {
    /// The addresses that receive its secrets or a token for them, or that supply the code which does.
    fn addresses(&self, has_named_document: bool) -> Vec<&str> {
        let of_document = |address| (!has_named_document).then_some(address);
        let (address, authentication) = match &self.effect {
            Effect::Http(request) => (of_document(&**request.uri.public()), &request.authentication),
            Effect::Message(request) => (of_document(&request.server), &request.authentication),
            Effect::Resource(request) => (Some(&**request.uri.public()), &request.authentication),
            Effect::A2a(request) => {
                let (Agent::Card(agent) | Agent::Server(agent)) = &request.agent;
                (Some(&**agent.uri.public()), &agent.authentication)
            }
            Effect::Process(ProcessRequest {
                program: Program::Script { source: ScriptSource::Uri { uri, authentication }, .. },
                ..
            }) => (Some(&**uri.public()), authentication),
            Effect::Grpc(request) => {
                // The host of the service is never computed.
                let has_secret = self.secrets.iter().any(|place| place.within("/Grpc/proto").is_some());
                let of_proto =
                    has_secret.then(|| with_issuer(Some(request.proto.uri.public()), &request.proto.authentication));
                return [of_proto.unwrap_or_default(), with_issuer(None, &request.authentication)].concat();
            }
            Effect::Mcp(request) => return of_transport(&request.transport),
            Effect::Tool(request) => {
                return request.transport.as_ref().map_or_else(|| self.of_arguments(request), of_transport);
            }
            Effect::Process(_) | Effect::Code(_) | Effect::Emit(_) | Effect::Log(_) => return Vec::new(),
            Effect::Approval(_) | Effect::Secret(_) | Effect::Workflow(_) => return Vec::new(),
        };
        with_issuer(address, authentication)
    }

    /// The addresses in the arguments of a standard tool, except those whose host is in a secret.
    fn of_arguments<'a>(&self, request: &'a ToolRequest) -> Vec<&'a str> {
        let address_in = |argument: &str| {
            let address = request.arguments.public()[argument].as_str()?;
            let destination = Destination::of(address);
            let pointer = format!("/Tool/arguments/{argument}");
            let is_secret = destination.host.is_empty()
                && self.secrets.iter().any(|place| place.pointer == pointer && place.at <= destination.path_at);
            let is_path = request.server == "sql" && !address.contains(':');
            (!is_secret && !is_path).then_some(address)
        };
        let own = ADDRESS_ARGUMENTS.iter().filter(|(server, _)| *server == request.server);
        own.filter_map(|(_, argument)| address_in(argument)).collect()
    }

    fn refusal(&self, destination: &Destination<'_>) -> ErrorObject {
        let names: Vec<&str> = self.names().into_iter().collect();
        let host = crate::text::cut(&destination.host, 253);
        let scheme = if destination.is_plain_http() { " with `http`" } else { "" };
        let detail = format!(
            "the secret `{}` was not sent, because the workflow does not name the host `{host}`{scheme}; if that host may receive \
             it, add the host to `document.metadata.fleet.hosts`, or use a connection",
            names.join("`, `")
        );
        ErrorObject::standard("authorization", 403, "host not named", detail)
    }
}

fn of_transport(transport: &McpTransport) -> Vec<&str> {
    match transport {
        McpTransport::Http { endpoint, .. } => with_issuer(Some(endpoint.uri.public()), &endpoint.authentication),
        McpTransport::Stdio { .. } => Vec::new(),
    }
}

/// `address`, and that of the server which issues the token for it. Settings in a secret name that server themselves.
fn with_issuer<'a>(address: Option<&'a String>, authentication: &'a Option<Authentication>) -> Vec<&'a str> {
    let issuer = match authentication {
        Some(Authentication::Token(request)) => match &request.source {
            TokenSource::Endpoint(issuer) | TokenSource::Authority(issuer) => Some(issuer),
            TokenSource::Settings { .. } => None,
        },
        _ => None,
    };
    address.into_iter().chain(issuer).map(String::as_str).collect()
}

fn is_local(address: &str) -> bool {
    LOCAL_SCHEMES.iter().any(|scheme| address.starts_with(scheme))
}
