//! Determines the address of a message from its channel.

use std::collections::BTreeMap;

use serde_json::Value;

use super::{Channel, Parameter, Protocol};
use crate::expr::uri::encode;
use crate::machine::secret::MARKS;
use crate::openapi::AddressTooLong;
use crate::openapi::fill::fill;

/// Why a message has no address.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AddressError {
    /// Nothing gives this parameter a value.
    #[error("`{{{0}}}` in its address has no value: neither a default nor a place in the message")]
    NoValue(String),
    /// A value would select another address, or several.
    #[error("`{value}` cannot stand for `{{{name}}}` in its address")]
    OtherAddress {
        /// The name of the parameter.
        name: String,
        /// Its value in the message.
        value: String,
    },
    /// The address is above its limit.
    #[error(transparent)]
    TooLong(#[from] AddressTooLong),
}

/// The message, for callers that only show it.
impl From<AddressError> for String {
    fn from(error: AddressError) -> Self {
        error.to_string()
    }
}

impl Channel {
    /// The destination of a message with this payload and these headers, or without a message, the source of messages.
    /// For HTTP and WebSocket it is a complete URI, otherwise the name that the server uses.
    ///
    /// # Errors
    /// If a parameter has no value, or a value that would select another address.
    pub fn address(&self, message: Option<(&Value, &[(String, String)])>) -> Result<String, AddressError> {
        let mut values = BTreeMap::new();
        for parameter in &self.parameters {
            values.insert(parameter.name.as_str(), self.value(parameter, message)?);
        }
        let address = fill(&self.address, |name| values.get(name).map(String::as_str))?;
        if !self.protocol.has_paths() {
            return Ok(address);
        }
        match address.trim_start_matches('/') {
            "" => Ok(self.server.clone()),
            path => Ok(format!("{}/{path}", self.server.trim_end_matches('/'))),
        }
    }

    fn value(
        &self,
        parameter: &Parameter,
        message: Option<(&Value, &[(String, String)])>,
    ) -> Result<String, AddressError> {
        let name = &parameter.name;
        let found = message.and_then(|message| within(message, parameter.location.as_deref()?));
        if let Some(found) = found {
            return self.plain(&found).ok_or_else(|| AddressError::OtherAddress { name: name.clone(), value: found });
        }
        match (&parameter.default, self.protocol) {
            (Some(default), _) => Ok(default.clone()),
            (None, Protocol::Mqtt) if message.is_none() => Ok("+".to_owned()),
            (None, Protocol::Nats | Protocol::JetStream) if message.is_none() => Ok("*".to_owned()),
            _ => Err(AddressError::NoValue(name.clone())),
        }
    }

    /// Converts a value of a message to a part of an address. `None` if it would span several parts or be a pattern.
    fn plain(&self, value: &str) -> Option<String> {
        let leads_away = match self.protocol {
            Protocol::Amqp => false,
            Protocol::Kafka => {
                value.contains(|part: char| !part.is_ascii_alphanumeric() && !matches!(part, '.' | '_' | '-'))
            }
            Protocol::Http | Protocol::WebSocket => matches!(value, "." | ".."),
            Protocol::Mqtt => value.contains(['/', '+', '#', '\0']),
            Protocol::Nats | Protocol::JetStream => {
                value.contains(|part: char| matches!(part, '.' | '*' | '>') || part.is_whitespace())
            }
        };
        // Placeholders of secrets contain one of these marks. Their value is not known here and is not allowed in an
        // address.
        if value.is_empty() || leads_away || value.contains(|part| MARKS.contains(&part)) {
            return None;
        }
        let mut plain = String::new();
        match self.protocol.has_paths() {
            true => encode(value, &mut plain),
            false => plain.push_str(value),
        }
        Some(plain)
    }
}

/// The value of a message at a location given by the document.
fn within((payload, headers): (&Value, &[(String, String)]), location: &str) -> Option<String> {
    let (part, pointer) = location.split_once('#')?;
    match part {
        "$message.payload" => match payload.pointer(pointer)? {
            Value::String(text) => Some(text.clone()),
            value @ (Value::Number(_) | Value::Bool(_)) => Some(value.to_string()),
            _ => None,
        },
        "$message.header" => {
            let name = pointer.strip_prefix('/')?;
            headers.iter().find(|(header, _)| header == name).map(|(_, value)| value.clone())
        }
        _ => None,
    }
}
