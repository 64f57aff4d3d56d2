//! Messages of JSON-RPC 2.0, and the lines that carry them. Pure.

use fleet_workflow::machine::event::ErrorObject;
use serde_json::{Value, json};

/// A request.
pub(crate) fn request(id: u64, method: &str, parameters: Option<&Value>) -> Value {
    let mut message = json!({"jsonrpc": "2.0", "id": id, "method": method});
    if let Some(parameters) = parameters {
        message["params"] = parameters.clone();
    }
    message
}

/// A notification, which has no response.
pub(crate) fn notification(method: &str) -> Value {
    json!({"jsonrpc": "2.0", "method": method})
}

/// Whether `message` is the response to the request `id`. An error without an id is the response to any request.
pub(crate) fn is_response(message: &Value, id: u64) -> bool {
    let number = message.get("id").filter(|number| !number.is_null());
    match number {
        Some(number) => message.get("method").is_none() && number.as_u64() == Some(id),
        None => error_in(message).is_some(),
    }
}

/// The result in a response.
///
/// # Errors
/// The error in the response, or that it has neither a result nor an error.
pub(crate) fn result(response: &Value) -> Result<Value, String> {
    if let Some(error) = error_in(response) {
        let message = error.get("message").and_then(Value::as_str).unwrap_or("no message");
        let code = error.get("code").unwrap_or(&Value::Null);
        let data = error.get("data").filter(|data| !data.is_null()).map(|data| format!(": {data}"));
        return Err(format!("error {code}: {message}{}", data.unwrap_or_default()));
    }
    response.get("result").cloned().ok_or_else(|| "the response has neither a result nor an error".to_owned())
}

fn error_in(message: &Value) -> Option<&Value> {
    message.get("error").filter(|error| !error.is_null())
}

/// Whether the status of a server's response means that it does not know the method or version. An error without a
/// response is from this client.
pub(crate) fn is_unsupported(error: &ErrorObject) -> bool {
    matches!(error.status, 400 | 404) && error.response.is_some()
}

/// The workflow language defines all failures of tool servers and agents as `runtime` errors.
pub(crate) fn as_runtime(error: ErrorObject) -> ErrorObject {
    let is_communication = error.type_uri.ends_with("/communication");
    let type_uri = if is_communication { format!("{}runtime", ErrorObject::TYPE_BASE) } else { error.type_uri };
    ErrorObject { type_uri, ..error }
}

/// Splits a growing buffer into lines. It examines each byte once.
#[derive(Debug, Default)]
pub(crate) struct Lines {
    /// Start of the next line.
    start: usize,
    /// Length of the part that was already searched for a line break.
    searched: usize,
}

impl Lines {
    /// The next complete line of `bytes`, which must begin with the bytes of the previous call.
    pub(crate) fn next<'a>(&mut self, bytes: &'a [u8]) -> Option<&'a [u8]> {
        let Some(length) = bytes[self.searched..].iter().position(|byte| *byte == b'\n') else {
            self.searched = bytes.len();
            return None;
        };
        let end = self.searched + length;
        let line = &bytes[self.start..end];
        (self.start, self.searched) = (end + 1, end + 1);
        Some(line.strip_suffix(b"\r").unwrap_or(line))
    }

    /// The length of the part that was examined. After a complete line, this is the start of the next one.
    pub(crate) fn position(&self) -> usize {
        self.searched
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn response_has_the_id_of_its_request() {
        for (message, expected) in [
            (json!({"id": 2, "result": 1}), true),
            (json!({"id": 1, "result": 1}), false),
            (json!({"id": 2, "method": "ping"}), false),
            (json!({"method": "notifications/message"}), false),
            (json!({"id": null, "error": {"code": -32700}}), true),
        ] {
            assert_eq!(is_response(&message, 2), expected, "{message}");
        }
        let error = json!({"id": 2, "error": {"code": -32602, "message": "no such tool", "data": {"name": "x"}}});
        assert_eq!(result(&error).unwrap_err(), r#"error -32602: no such tool: {"name":"x"}"#);
        assert_eq!(result(&json!({"id": 2, "result": null, "error": null})), Ok(Value::Null));
    }
}
