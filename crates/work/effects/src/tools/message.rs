//! The messages of a tool call. Their arguments and results may be large tables, which are neither copied nor parsed here. Pure.

use fleet_workflow::machine::event::Json;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Map, Value};

/// A message of a server.
#[derive(Debug, Default)]
pub(crate) struct Received {
    /// The message, without the `structuredContent` of its result if that is in `structured`.
    pub(crate) message: Value,
    pub(crate) structured: Option<Json>,
}

/// A response whose result is an object.
#[derive(Deserialize)]
struct Response<'a> {
    #[serde(borrow)]
    result: ToolResult<'a>,
    #[serde(flatten)]
    rest: Map<String, Value>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ToolResult<'a> {
    #[serde(borrow)]
    structured_content: &'a RawValue,
    #[serde(flatten)]
    rest: Map<String, Value>,
}

impl Received {
    /// The message in `line`; `None` if that is no JSON.
    pub(crate) fn read(line: &[u8]) -> Option<Self> {
        let Ok(Response { result, mut rest }) = serde_json::from_slice(line) else {
            return serde_json::from_slice::<Value>(line).ok().map(Self::from);
        };

        let structured = Json::parse(result.structured_content.get()).ok()?;
        rest.insert("result".to_owned(), result.rest.into());
        Some(Self { message: rest.into(), structured: Some(structured).filter(|json| json.text() != Some("null")) })
    }
}

impl From<Value> for Received {
    fn from(message: Value) -> Self {
        Self { message, structured: None }
    }
}

/// The line for the request `call`, with these `arguments` in its parameters.
pub(super) fn call_line(call: &Value, arguments: &Value) -> String {
    #[derive(Serialize)]
    struct Request<'a> {
        #[serde(flatten)]
        rest: Map<String, Value>,
        params: Parameters<'a>,
    }

    #[derive(Serialize)]
    struct Parameters<'a> {
        #[serde(flatten)]
        rest: Map<String, Value>,
        arguments: &'a Value,
    }

    let without = |object: &Value, name: &str| {
        let members = object.as_object().into_iter().flatten();
        members.filter(|(key, _)| *key != name).map(|(key, value)| (key.clone(), value.clone())).collect()
    };
    let params = Parameters { rest: without(&call["params"], "arguments"), arguments };
    let line = serde_json::to_string(&Request { rest: without(call, "params"), params });
    line.expect("all keys are texts") + "\n"
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn structured_result_stays_text() {
        let line = br#"{"id":7,"result":{"content":[],"structuredContent":{"rows":[1.50]},"isError":false}}"#;
        let Received { message, structured } = Received::read(line).unwrap();
        assert_eq!(message, json!({"id": 7, "result": {"content": [], "isError": false}}));
        assert_eq!(structured.unwrap().text(), Some(r#"{"rows":[1.50]}"#));
    }

    #[test]
    fn other_messages_are_parsed_whole() {
        for message in [json!({"id": 7, "result": 3}), json!({"id": 7, "result": {}}), json!({"method": "ping"})] {
            let read = Received::read(message.to_string().as_bytes()).unwrap();
            assert_eq!((read.message, read.structured), (message, None));
        }
        assert_eq!(Received::read(br#"{"id":7,"result":{"structuredContent":null}}"#).unwrap().structured, None);
        assert!(Received::read(b"Welcome!").is_none());
    }

    #[test]
    fn call_gets_its_arguments() {
        let line = call_line(&json!({"id": 7, "params": {"name": "write", "arguments": null}}), &json!({"rows": [1]}));
        assert_eq!(line, "{\"id\":7,\"params\":{\"name\":\"write\",\"arguments\":{\"rows\":[1]}}}\n");
    }
}
