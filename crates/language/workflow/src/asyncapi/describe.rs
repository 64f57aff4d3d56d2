//! Extracts a channel from a document.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use super::bindings::{Bindings, binding};
use super::{Channel, Parameter, Protocol, Query, Target};
use crate::dsl::suggest::suggestion;
use crate::openapi::DocumentError;
use crate::openapi::fill::fill;
use crate::openapi::source::{Source, items, text};

/// A channel and its position in the document.
pub(super) struct Found<'a> {
    pub(super) channel: &'a Value,
    pub(super) operation: &'a Value,
    address: &'a str,
    /// Names of its servers. If empty, all servers of the document.
    servers: Vec<&'a str>,
}

/// Finds the channel that `query` selects.
///
/// # Errors
/// The problem of the document, the channel or the query.
pub fn describe(document: &[u8], query: &Query) -> Result<Channel, DocumentError> {
    let source = Source::read(document)?;
    let version = source.get("asyncapi").and_then(Value::as_str).unwrap_or_default();
    let found = match (version.split('.').next(), &query.target) {
        (Some("2"), Target::Channel(name)) => find_channel(&source, name, query.sends)?,
        (Some("3"), Target::Operation(name)) => find_operation(&source, name)?,
        (Some("2"), Target::Operation(_)) => {
            return Err(DocumentError::WrongCall("it is AsyncAPI 2, where a call names a `channel`".to_owned()));
        }
        (Some("3"), Target::Channel(_)) => {
            return Err(DocumentError::WrongCall("it is AsyncAPI 3, where a call names an `operation`".to_owned()));
        }
        _ => return Err(DocumentError::Unsupported("it is neither AsyncAPI 2 nor 3".to_owned())),
    };
    let (server, protocol, is_secure) = choose_server(&source, &found, query)?;
    let (address, exchange) = match protocol {
        Protocol::Amqp => amqp_address(&source, &found, query.sends),
        Protocol::Kafka => {
            let topic = binding(&source, found.channel, "kafka").and_then(|binding| text(binding, "topic"));
            (topic.unwrap_or(found.address), None)
        }
        _ => (found.address, None),
    };
    if address.is_empty() && !protocol.has_paths() {
        return Err(DocumentError::Incomplete("the channel has no `address`".to_owned()));
    }
    let http = binding(&source, found.operation, "http").filter(|_| protocol == Protocol::Http && query.sends);
    Ok(Channel {
        protocol,
        server: server_address(&source, server, query, protocol, is_secure)?,
        parameters: parameters(&source, &found, address)?,
        address: address.to_owned(),
        method: http.and_then(|http| text(http, "method")).map(str::to_ascii_uppercase),
        exchange: exchange.map(str::to_owned),
        bindings: Bindings::read(&source, &found, server, protocol),
    })
}

/// A member of `members` by name. The error suggests the closest name.
fn member<'a>(members: Option<&'a Value>, what: &'static str, name: &str) -> Result<&'a Value, DocumentError> {
    let members = members.and_then(Value::as_object);
    members.and_then(|members| members.get(name)).ok_or_else(|| {
        let known = members.into_iter().flat_map(Map::keys).map(String::as_str);
        let similar = suggestion(name, known).map(|close| close.to_string());
        DocumentError::NotFound { what, name: name.to_owned(), similar }
    })
}

fn find_channel<'a>(source: &'a Source, name: &str, sends: bool) -> Result<Found<'a>, DocumentError> {
    let channels = source.get("channels");
    let channel = source.follow(member(channels, "channel", name)?)?;
    let address = channels.and_then(Value::as_object).and_then(|channels| channels.get_key_value(name));
    let key = if sends { "publish" } else { "subscribe" };
    let operation =
        channel.get(key).ok_or_else(|| DocumentError::Incomplete(format!("its channel `{name}` has no `{key}`")))?;
    let servers = items(channel.get("servers")).iter().filter_map(Value::as_str).collect();
    Ok(Found { channel, operation, address: address.map_or("", |(name, _)| name), servers })
}

fn find_operation<'a>(source: &'a Source, name: &str) -> Result<Found<'a>, DocumentError> {
    let operation = source.follow(member(source.get("operations"), "operation", name)?)?;
    let channel = operation
        .get("channel")
        .ok_or_else(|| DocumentError::Incomplete(format!("its operation `{name}` has no `channel`")))?;
    let channel = source.follow(channel)?;
    let server = |server: &'a Value| text(server, "$ref")?.strip_prefix("#/servers/");
    let servers = items(channel.get("servers")).iter().filter_map(server).collect();
    Ok(Found { channel, operation, address: text(channel, "address").unwrap_or_default(), servers })
}

/// The named server, or the first server of the channel with the requested protocol.
fn choose_server<'a>(
    source: &'a Source,
    found: &Found<'_>,
    query: &Query,
) -> Result<(&'a Value, Protocol, bool), DocumentError> {
    let servers = source.get("servers");
    let speaks = |server: &'a Value| text(server, "protocol").unwrap_or_default();
    if let Some(name) = &query.server {
        let server = source.follow(member(servers, "server", name)?)?;
        return known(server, speaks(server), query);
    }
    let servers = servers
        .and_then(Value::as_object)
        .ok_or_else(|| DocumentError::Incomplete("it has no `servers`".to_owned()))?;
    let offered: Vec<&Value> = match found.servers.as_slice() {
        [] => servers.values().collect(),
        names => names.iter().filter_map(|name| servers.get(*name)).collect(),
    };
    let mut spoken = Vec::new();
    for server in offered {
        let server = source.follow(server)?;
        let protocol = speaks(server);
        if query.protocol.is_none_or(|wanted| Protocol::of(protocol).is_some_and(|(offered, _)| offered == wanted)) {
            return known(server, protocol, query);
        }
        spoken.push(protocol);
    }
    match spoken.is_empty() {
        true => Err(DocumentError::Incomplete("the channel has no server".to_owned())),
        false => Err(DocumentError::WrongCall(format!(
            "no server of the channel speaks the protocol asked for; they speak {}",
            spoken.join(", ")
        ))),
    }
}

fn known<'a>(server: &'a Value, word: &str, query: &Query) -> Result<(&'a Value, Protocol, bool), DocumentError> {
    let (protocol, is_secure) = Protocol::of(word).ok_or_else(|| {
        DocumentError::Unsupported(format!(
            "its server speaks `{word}`, which this version cannot; another one can be named by `server` or `protocol`"
        ))
    })?;
    if protocol == Protocol::Kafka && query.protocol != Some(Protocol::Kafka) {
        return Err(DocumentError::WrongCall(
            "its server speaks `kafka`, which not every robot does: the call must say `protocol: kafka`".to_owned(),
        ));
    }
    Ok((server, protocol, is_secure))
}

/// Scheme, host and path of a server, with its variables replaced.
fn server_address(
    source: &Source,
    server: &Value,
    query: &Query,
    protocol: Protocol,
    is_secure: bool,
) -> Result<String, DocumentError> {
    let written = match (text(server, "url"), text(server, "host")) {
        (Some(url), _) => url.to_owned(),
        (None, Some(host)) => format!("{host}{}", text(server, "pathname").unwrap_or_default()),
        _ => return Err(DocumentError::Incomplete("its server has no address".to_owned())),
    };
    let mut values = BTreeMap::new();
    for (name, variable) in server.get("variables").and_then(Value::as_object).into_iter().flatten() {
        let variable = source.follow(variable)?;
        let given = query.variables.get(name).map(String::as_str);
        let offered = items(variable.get("enum"));
        if let Some(given) = given
            && (!is_plain(given) || !(offered.is_empty() || offered.iter().any(|offer| offer == given)))
        {
            return Err(DocumentError::WrongCall(format!("`{given}` cannot be the variable `{name}` of its server")));
        }
        values.insert(name.as_str(), given.or_else(|| text(variable, "default")).unwrap_or_default());
    }
    if let Some(unknown) = query.variables.keys().find(|name| !values.contains_key(name.as_str())) {
        return Err(DocumentError::WrongCall(format!("its server has no variable `{unknown}`")));
    }
    let filled = fill(&written, |name| values.get(name).copied())?;
    let (scheme, rest) = filled.split_once("://").unwrap_or(("", &filled));
    let is_secure = is_secure || scheme == "tls" || Protocol::of(scheme).is_some_and(|(_, is_secure)| is_secure);
    // Ignore a user name and password in the URL: they are not the caller's.
    let end = rest.find(['/', '?', '#']).unwrap_or(rest.len());
    let host = rest[..end].rsplit('@').next().unwrap_or_default();
    Ok(format!("{}://{host}{}", protocol.scheme(is_secure), &rest[end..]))
}

/// Whether a value given by the caller is safe as a part of a host name.
fn is_plain(value: &str) -> bool {
    value.chars().all(|character| character.is_ascii_alphanumeric() || matches!(character, '-' | '.' | '_' | '~'))
}

/// The AMQP address: a queue, or a routing key with its exchange.
fn amqp_address<'a>(source: &'a Source, found: &Found<'a>, sends: bool) -> (&'a str, Option<&'a str>) {
    let binding = binding(source, found.channel, "amqp");
    let name = |pointer: &str| {
        let name = binding?.pointer(pointer).and_then(Value::as_str);
        name.filter(|name| !name.is_empty())
    };
    let is_queue = name("/is") == Some("queue");
    match (name("/queue/name"), name("/exchange/name")) {
        (Some(queue), _) if is_queue || !sends => (queue, None),
        (_, Some(exchange)) if !is_queue => (found.address, Some(exchange)),
        _ => (found.address, None),
    }
}

/// Every `{name}` in the address, with its description in the document.
fn parameters(source: &Source, found: &Found<'_>, address: &str) -> Result<Vec<Parameter>, DocumentError> {
    let mut parameters: Vec<Parameter> = Vec::new();
    for (name, _) in address.split('{').skip(1).filter_map(|part| part.split_once('}')) {
        if parameters.iter().any(|known| known.name == name) {
            continue;
        }
        let described = match found.channel.get("parameters").and_then(|parameters| parameters.get(name)) {
            Some(parameter) => source.follow(parameter)?,
            None => &Value::Null,
        };
        let default = text(described, "default").or_else(|| described.pointer("/schema/default")?.as_str());
        parameters.push(Parameter {
            name: name.to_owned(),
            default: default.map(str::to_owned),
            location: text(described, "location").map(str::to_owned),
        });
    }
    Ok(parameters)
}
