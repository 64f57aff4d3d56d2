//! `call: a2a`: sends one JSON-RPC request to an agent, whose address may come from its card.
//!
//! Workflows use version 0.3 of the protocol. For agents that support only version 1.0, `v1` translates.

mod v1;

use aws_lc_rs::digest::{SHA256, digest};
use fleet_core::limits::CALL_MESSAGES_MAX;
use fleet_workflow::machine::effect::call::{A2aRequest, Address, Agent};
use fleet_workflow::machine::effect::{Pairs, Redacted};
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use reqwest::Url;
use serde_json::{Value, json};

use crate::http::{HttpClient, Post};
use crate::rpc;
use crate::secrets::Mask;

/// Methods whose response is a stream.
const STREAMS: [&str; 2] = ["message/stream", "tasks/resubscribe"];
/// Methods that send a message.
const MESSAGES: [&str; 2] = ["message/send", "message/stream"];
/// The states of a task that has ended without its result.
const FAILURES: [&str; 3] = ["failed", "rejected", "canceled"];
/// Id of the request.
const CALL: u64 = 1;
/// Errors of an agent that does not support version 0.3: unknown method, unsupported version.
const VERSION_ERRORS: [i64; 2] = [-32601, -32009];

/// Runs `request` for the effect with this `key`. `mask` finds its secrets in the response.
pub(crate) async fn call(http: &HttpClient, key: &str, request: &A2aRequest, mask: &Mask) -> Outcome {
    let called = try_call(http, key, request, mask).await.and_then(|result| check_task(request, result));
    called.map_or_else(|error| Outcome::Err(rpc::as_runtime(error)), Outcome::Ok)
}

/// Refuses the `result` of a message whose task has ended without success. A question about a task may have such a result.
fn check_task(request: &A2aRequest, result: Value) -> Result<Value, ErrorObject> {
    let events = result.as_array().map_or(std::slice::from_ref(&result), Vec::as_slice);
    let status = events.iter().rev().find_map(|event| event.get("status")).unwrap_or(&Value::Null);
    let state = status["state"].as_str().unwrap_or_default();
    if !MESSAGES.contains(&request.method.as_str()) || !FAILURES.contains(&state) {
        return Ok(result);
    }

    let parts = status["message"]["parts"].as_array().into_iter().flatten();
    let reason: String = parts.filter_map(|part| part["text"].as_str()).flat_map(|text| [": ", text]).collect();
    Err(ErrorObject::standard(
        "runtime",
        500,
        "agent failed",
        format!("the agent's task has the state `{state}`{reason}"),
    ))
}

async fn try_call(http: &HttpClient, key: &str, request: &A2aRequest, mask: &Mask) -> Result<Value, ErrorObject> {
    let interface = match &request.agent {
        Agent::Server(address) => Interface { address: address.clone(), is_v1: false, tenant: None },
        Agent::Card(card) => {
            let text = http.fetch(key, &card.uri, card.authentication.as_ref(), mask).await?;
            interface_of(&text, card).map_err(|why| {
                let detail = format!("{}: {why}", card.uri.public().as_str());
                ErrorObject::standard("configuration", 400, "agent card not usable", detail)
            })?
        }
    };
    let agent =
        Client { http, address: &interface.address, is_stream: STREAMS.contains(&request.method.as_str()), mask };
    let parameters = parameters(request, key);
    let translated = || v1::request(&request.method, &parameters);
    if interface.is_v1 {
        let (method, mut parameters) = translated().ok_or_else(|| agent.cannot_translate(&request.method))?;
        if let (Some(tenant), Some(members)) = (interface.tenant, parameters.as_object_mut()) {
            members.entry("tenant").or_insert(tenant);
        }
        let responses = agent.send_v1(key, method, &parameters).await?;
        return agent.result(&responses, v1::result);
    }
    let responses = agent.send(key, &request.method, &parameters, Pairs::new()).await?;
    if has_version_error(&responses)
        && let Some((method, parameters)) = translated()
    {
        // The agent did not run the first request. If it does not know the second one either, the first error counts.
        match agent.send_v1(&format!("{key}/v1"), method, &parameters).await {
            Ok(second) if !has_version_error(&second) => return agent.result(&second, v1::result),
            Ok(_) => {}
            Err(error) if rpc::is_unsupported(&error) => {}
            // The agent may have run the second request.
            Err(error) => return Err(error),
        }
    }
    agent.result(&responses, std::convert::identity)
}

fn has_version_error(responses: &[Value]) -> bool {
    let code = responses.first().and_then(|response| response.pointer("/error/code")?.as_i64());
    code.is_some_and(|code| VERSION_ERRORS.contains(&code))
}

/// Sends the requests of one call.
struct Client<'a> {
    http: &'a HttpClient,
    address: &'a Address,
    is_stream: bool,
    mask: &'a Mask,
}

impl Client<'_> {
    /// The responses to a request.
    async fn send(
        &self,
        key: &str,
        method: &str,
        parameters: &Value,
        headers: Pairs,
    ) -> Result<Vec<Value>, ErrorObject> {
        let message = rpc::request(CALL, method, Some(parameters));
        let awaits = (!self.is_stream).then_some(CALL);
        let headers: Redacted<Pairs> = headers.into();
        let post = Post { key, address: self.address, headers: &headers, message: Some(&message), awaits };
        let reply = self.http.post(post, self.mask).await?;
        Ok(reply.messages.into_iter().filter(|message| rpc::is_response(message, CALL)).collect())
    }

    async fn send_v1(&self, key: &str, method: &str, parameters: &Value) -> Result<Vec<Value>, ErrorObject> {
        self.send(key, method, parameters, vec![("A2A-Version".to_owned(), "1.0".to_owned())]).await
    }

    /// The result in the `responses`, or an array of all results if they are a stream.
    fn result(&self, responses: &[Value], translate: fn(Value) -> Value) -> Result<Value, ErrorObject> {
        let result = |response: &Value| rpc::result(response).map(translate).map_err(|why| self.failed(&why));
        if !self.is_stream {
            return result(responses.first().ok_or_else(|| self.failed("the agent did not respond"))?);
        }
        let results = responses.iter().map(result).collect::<Result<Vec<_>, _>>()?;
        if results.len() > CALL_MESSAGES_MAX {
            return Err(self.failed(&format!("the agent sent more than {CALL_MESSAGES_MAX} messages")));
        }
        Ok(Value::Array(results))
    }

    fn failed(&self, why: &str) -> ErrorObject {
        let detail = format!("{}: {why}", self.address.uri.public().as_str());
        ErrorObject::standard("runtime", 500, "agent failed", detail)
    }

    fn cannot_translate(&self, method: &str) -> ErrorObject {
        let uri = self.address.uri.public().as_str();
        let why = format!("`{method}` with these parameters has no equivalent in A2A 1.0");
        let detail = format!("{uri}: the agent supports only A2A 1.0, and {why}");
        ErrorObject::standard("configuration", 400, "method not supported by the agent", detail)
    }
}

/// The parameters. A message without a role is from the user; one without an id gets the same id in every run of the
/// effect.
fn parameters(request: &A2aRequest, key: &str) -> Value {
    let mut parameters = request.parameters.expose().clone().unwrap_or_else(|| json!({}));
    if MESSAGES.contains(&request.method.as_str())
        && let Some(message) = parameters.get_mut("message").and_then(Value::as_object_mut)
    {
        message.entry("kind").or_insert_with(|| "message".into());
        message.entry("messageId").or_insert_with(|| message_id(key).into());
        message.entry("role").or_insert_with(|| "user".into());
    }
    parameters
}

/// A UUID derived from an effect's key.
fn message_id(key: &str) -> String {
    let mut bytes = [0; 16];
    bytes.copy_from_slice(&digest(&SHA256, key.as_bytes()).as_ref()[..16]);
    uuid::Builder::from_custom_bytes(bytes).into_uuid().to_string()
}

/// Where an agent accepts JSON-RPC.
struct Interface {
    address: Address,
    /// Whether it supports version 1.0 and not 0.3.
    is_v1: bool,
    /// The tenant that requests must name.
    tenant: Option<Value>,
}

/// The interface in the `text` of a card, preferably one of version 0.3. The credentials of the card are sent there only
/// if both have the same origin.
fn interface_of(text: &[u8], card: &Address) -> Result<Interface, String> {
    let found: Value = serde_json::from_slice(text).map_err(|error| format!("the card is not JSON: {error}"))?;
    let is_json_rpc = |transport: Option<&Value>| transport.is_none_or(|transport| transport == "JSONRPC");
    let main = found.get("url").filter(|_| is_json_rpc(found.get("preferredTransport")));
    let others = found.get("additionalInterfaces").and_then(Value::as_array).into_iter().flatten();
    let mut others = others.filter(|other| other.get("transport").is_some_and(|transport| transport == "JSONRPC"));
    let old = main.or_else(|| others.next()?.get("url")).or_else(|| supported(&found, "0.")?.get("url"));
    let v1 = supported(&found, "1.").filter(|_| old.is_none());
    let uri = old.or_else(|| v1?.get("url")).and_then(Value::as_str);
    let uri = uri.ok_or("the card has no address for JSON-RPC")?;
    let card_url = Url::parse(card.uri.expose()).map_err(|error| error.to_string())?;
    let url = card_url.join(uri).map_err(|error| format!("the address `{uri}` is invalid: {error}"))?;
    let authentication = card.authentication.clone().filter(|_| url.origin() == card_url.origin());
    let address = Address { uri: String::from(url).into(), authentication };
    Ok(Interface { address, is_v1: v1.is_some(), tenant: v1.and_then(|v1| v1.get("tenant")).cloned() })
}

/// The first interface for JSON-RPC in a card of version 1.0 whose version begins with `version`.
fn supported<'a>(card: &'a Value, version: &str) -> Option<&'a Value> {
    let mut interfaces = card.get("supportedInterfaces")?.as_array()?.iter();
    interfaces.find(|interface| {
        let own = interface.get("protocolVersion").and_then(Value::as_str);
        interface.get("protocolBinding").is_some_and(|binding| binding == "JSONRPC")
            && own.is_some_and(|own| own.starts_with(version))
    })
}

#[cfg(test)]
mod tests {
    use fleet_workflow::machine::effect::Authentication;

    use super::*;

    #[test]
    fn card_gives_the_address_and_credentials_of_its_origin() {
        let bearer = Some(Authentication::Bearer { token: "t".to_owned().into() });
        let uri = "https://a.example/.well-known/agent-card.json".to_owned().into();
        let card = Address { uri, authentication: bearer };
        let listed = |binding: &str, version: &str| {
            let url = format!("https://a.example/{version}");
            json!({"url": url, "protocolBinding": binding, "protocolVersion": version})
        };
        for (text, expected) in [
            (json!({"url": "https://a.example/rpc"}), Some(("https://a.example/rpc", true, false))),
            (json!({"url": "/rpc", "preferredTransport": "JSONRPC"}), Some(("https://a.example/rpc", true, false))),
            (json!({"url": "https://b.example/rpc"}), Some(("https://b.example/rpc", false, false))),
            (
                json!({"url": "https://a.example/grpc", "preferredTransport": "GRPC", "additionalInterfaces": [
                    {"url": "https://a.example/rest", "transport": "HTTP+JSON"},
                    {"url": "https://a.example/rpc", "transport": "JSONRPC"}]}),
                Some(("https://a.example/rpc", true, false)),
            ),
            (
                json!({"supportedInterfaces": [listed("GRPC", "0.3"), listed("JSONRPC", "1.0")]}),
                Some(("https://a.example/1.0", true, true)),
            ),
            (
                json!({"supportedInterfaces": [listed("JSONRPC", "1.0"), listed("JSONRPC", "0.3")]}),
                Some(("https://a.example/0.3", true, false)),
            ),
            (json!({"supportedInterfaces": [listed("JSONRPC", "2.0")]}), None),
            (json!({"url": "https://a.example/grpc", "preferredTransport": "GRPC"}), None),
            (json!({}), None),
        ] {
            let found = interface_of(text.to_string().as_bytes(), &card).ok();
            let found = found.as_ref().map(|found| {
                (found.address.uri.public().as_str(), found.address.authentication.is_some(), found.is_v1)
            });
            assert_eq!(found, expected, "{text}");
        }
    }

    #[test]
    fn message_id_is_the_same_in_every_run() {
        let with = |parameters: Value| A2aRequest {
            agent: Agent::Server(Address { uri: "http://h".to_owned().into(), authentication: None }),
            method: "message/send".to_owned(),
            parameters: Some(parameters).into(),
        };
        let request = with(json!({"message": {"parts": []}}));
        let sent = parameters(&request, "job/do/0/a");
        assert_eq!(sent["message"]["role"], "user");
        let id = sent["message"]["messageId"].as_str().unwrap();
        assert!(uuid::Uuid::parse_str(id).is_ok(), "{id}");
        assert_eq!(parameters(&request, "job/do/0/a"), sent);
        assert_ne!(parameters(&request, "job/do/1/a"), sent);
        let own = json!({"message": {"kind": "message", "messageId": "mine", "role": "agent"}});
        assert_eq!(parameters(&with(own.clone()), "key"), own);
    }
}
