//! The server's side of the Model Context Protocol: one response for each request. It knows no transport.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use fleet_tool_api::protocol::OMITS_TEXT;
pub use fleet_tool_api::protocol::{ERROR, FILE_URI, HAS_STATE, IDEMPOTENCY_KEY, REQUEST_BYTES_MAX, agreed_version};
use serde_json::{Value, json};

use crate::{Call, FILE_BYTES_MAX, Failure, File, Reply, Server};

/// The response of the server `name` to `message`; `None` for notifications and responses.
pub fn respond(name: &str, server: &mut dyn Server, message: &[u8]) -> Option<Value> {
    let mut request = match serde_json::from_slice::<Value>(message) {
        Ok(request) if request.is_object() => request,
        Ok(_) => return Some(error(&Value::Null, -32600, "a message must be a JSON object")),
        Err(cause) => return Some(error(&Value::Null, -32700, &format!("the message is not JSON: {cause}"))),
    };
    let parameters = request["params"].take();
    let (id, method) = (request.get("id")?, request.get("method")?.as_str().unwrap_or_default());
    let result = match method {
        "initialize" => json!({
            "protocolVersion": agreed_version(&parameters["protocolVersion"]),
            "capabilities": {"tools": {}},
            "serverInfo": {"name": format!("fleet-tools {name}"), "version": env!("CARGO_PKG_VERSION")},
        }),
        "ping" => json!({}),
        "tools/list" => {
            json!({"tools": server.tools().into_iter().filter(|tool| tool.obstacle.is_none()).collect::<Vec<_>>()})
        }
        "tools/call" => call(server, parameters),
        _ => return Some(error(id, -32601, &format!("there is no method `{method}`"))),
    };
    Some(Value::from_iter([("jsonrpc", "2.0".into()), ("id", id.clone()), ("result", result)]))
}

/// An error of JSON-RPC.
pub fn error(id: &Value, code: i32, message: &str) -> Value {
    json!({"jsonrpc": "2.0", "id": id, "error": {"code": code, "message": message}})
}

fn call(server: &mut dyn Server, mut parameters: Value) -> Value {
    let arguments = parameters.get_mut("arguments").map(Value::take).unwrap_or_default();
    let call = Call { idempotency_key: parameters["_meta"][IDEMPOTENCY_KEY].as_str().map(str::to_owned) };
    let tool = parameters["name"].as_str().unwrap_or_default();
    let outcome = server.call(tool, arguments, &call).and_then(within_limit);
    let mut result = match outcome {
        Ok(Reply { value, files }) => {
            // A client takes `null` for a missing `structuredContent`.
            let needs_text = parameters["_meta"][OMITS_TEXT] != true || value.is_null();
            let text = needs_text.then(|| value.to_string());
            // Without the macro `json`, which would copy them.
            Value::from_iter([("content", content(text, &files).into()), ("structuredContent", value)])
        }
        Err(Failure { kind, message, files }) => {
            let (kind, status) = kind.error();
            let meta = json!({ERROR: {"type": kind, "status": status}});
            json!({"content": content(Some(message), &files), "isError": true, "_meta": meta})
        }
    };
    result["_meta"][HAS_STATE] = server.has_state().into();
    result
}

fn within_limit(reply: Reply) -> Result<Reply, Failure> {
    match reply.files.iter().map(|file| file.bytes.len()).sum::<usize>() {
        0..=FILE_BYTES_MAX => Ok(reply),
        size => {
            Err(Failure::invalid(format!("the files of the result have {size} bytes; the limit is {FILE_BYTES_MAX}")))
        }
    }
}

fn content(text: Option<String>, files: &[File]) -> Vec<Value> {
    let resources = files.iter().map(|File { name, media_type, bytes }| {
        let uri = format!("{FILE_URI}{}", escaped(name));
        json!({"type": "resource", "resource": {"uri": uri, "mimeType": media_type, "blob": STANDARD.encode(bytes)}})
    });
    text.map(|text| json!({"type": "text", "text": text})).into_iter().chain(resources).collect()
}

/// `name` as a part of a URI.
fn escaped(name: &str) -> String {
    let escape = |byte: u8| match byte.is_ascii_alphanumeric() || b"-._".contains(&byte) {
        true => char::from(byte).to_string(),
        false => format!("%{byte:02X}"),
    };
    name.bytes().map(escape).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Description;

    struct Echo;

    impl Server for Echo {
        fn tools(&self) -> Vec<Description> {
            Vec::new()
        }

        fn call(&mut self, _: &str, arguments: Value, _: &Call) -> Result<Reply, Failure> {
            Ok(Reply { value: arguments, files: Vec::new() })
        }

        fn has_state(&self) -> bool {
            false
        }
    }

    #[test]
    fn result_is_repeated_as_text_unless_the_client_declines() {
        let text = |text: &str| json!([{"type": "text", "text": text}]);
        for (value, meta, content) in [
            (json!({"a": 1}), json!({}), text(r#"{"a":1}"#)),
            (json!({"a": 1}), json!({OMITS_TEXT: true}), json!([])),
            (Value::Null, json!({OMITS_TEXT: true}), text("null")),
        ] {
            let request = json!({"id": 1, "method": "tools/call", "params": {"arguments": value, "_meta": meta}});
            let response = respond("echo", &mut Echo, request.to_string().as_bytes()).unwrap();
            assert_eq!([&response["result"]["content"], &response["result"]["structuredContent"]], [&content, &value]);
        }
    }
}
