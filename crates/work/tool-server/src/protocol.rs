//! The server's side of the Model Context Protocol: one response for each request. It knows no transport.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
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
        "tools/call" => call(server, &parameters),
        _ => return Some(error(id, -32601, &format!("there is no method `{method}`"))),
    };
    Some(Value::from_iter([("jsonrpc", "2.0".into()), ("id", id.clone()), ("result", result)]))
}

/// An error of JSON-RPC.
pub fn error(id: &Value, code: i32, message: &str) -> Value {
    json!({"jsonrpc": "2.0", "id": id, "error": {"code": code, "message": message}})
}

fn call(server: &mut dyn Server, parameters: &Value) -> Value {
    let call = Call { idempotency_key: parameters["_meta"][IDEMPOTENCY_KEY].as_str().map(str::to_owned) };
    let tool = parameters["name"].as_str().unwrap_or_default();
    let outcome = server.call(tool, parameters["arguments"].clone(), &call).and_then(within_limit);
    let mut result = match outcome {
        Ok(Reply { value, files }) => {
            // Without the macro `json`, which would copy them.
            Value::from_iter([("content", content(value.to_string(), &files).into()), ("structuredContent", value)])
        }
        Err(Failure { kind, message, files }) => {
            let (kind, status) = kind.error();
            let meta = json!({ERROR: {"type": kind, "status": status}});
            json!({"content": content(message, &files), "isError": true, "_meta": meta})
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

fn content(text: String, files: &[File]) -> Vec<Value> {
    let resources = files.iter().map(|File { name, media_type, bytes }| {
        let uri = format!("{FILE_URI}{}", escaped(name));
        json!({"type": "resource", "resource": {"uri": uri, "mimeType": media_type, "blob": STANDARD.encode(bytes)}})
    });
    std::iter::once(json!({"type": "text", "text": text})).chain(resources).collect()
}

/// `name` as a part of a URI.
fn escaped(name: &str) -> String {
    let escape = |byte: u8| match byte.is_ascii_alphanumeric() || b"-._".contains(&byte) {
        true => char::from(byte).to_string(),
        false => format!("%{byte:02X}"),
    };
    name.bytes().map(escape).collect()
}
