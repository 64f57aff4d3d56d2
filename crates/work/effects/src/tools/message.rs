//! The messages of a tool call. Their arguments and results may be large tables, which are neither copied nor parsed here. Pure.

use fleet_workflow::json_text::JsonText;
use fleet_workflow::machine::event::Json;
use serde::Serialize;
use serde_json::{Map, Value};

/// A shorter message is parsed whole, which is faster than finding its parts.
const LONG_BYTES_MIN: usize = 4096;

/// A message of a server.
#[derive(Debug, Default)]
pub(crate) struct Received {
    /// The message. The `structuredContent` of its result is `null` if that is in `structured`.
    pub(crate) message: Value,
    pub(crate) structured: Option<Json>,
}

impl Received {
    /// The message in `line`; `None` if that is no JSON.
    pub(crate) fn read(line: &[u8]) -> Option<Self> {
        let line = str::from_utf8(line).ok()?;
        let structured = (line.len() >= LONG_BYTES_MIN).then(|| structured_content(line)).flatten();
        let Some(structured) = structured else { return line.parse::<Value>().ok().map(Self::from) };

        let start = structured.as_ptr().addr() - line.as_ptr().addr();
        let rest = [&line[..start], "null", &line[start + structured.len()..]].concat();
        Some(Self { message: rest.parse().ok()?, structured: Some(Json::parse(structured).ok()?) })
    }
}

/// The part of `line` with the `structuredContent` of a result, unless that is `null`.
fn structured_content(line: &str) -> Option<&str> {
    let (_, result) = JsonText::new(line).ok()?.members().find(|(name, _)| name == "result")?;
    let (_, structured) = result.members().find(|(name, _)| name == "structuredContent")?;
    Some(structured.get()).filter(|text| *text != "null")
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
    // Writing cannot fail, because all keys are texts.
    line.unwrap_or_default() + "\n"
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn long_structured_result_stays_text() {
        let rows = format!(r#"{{"rows":[{}1.50]}}"#, "1,".repeat(LONG_BYTES_MIN));
        let line = format!(r#" {{"id":7,"result":{{"content":["é"],"structuredContent": {rows},"isError":false}}}}"#);
        let Received { message, structured } = Received::read(line.as_bytes()).unwrap();
        assert_eq!(
            message,
            json!({"id": 7, "result": {"content": ["é"], "structuredContent": null, "isError": false}})
        );
        assert_eq!(structured.unwrap().text(), Some(rows.as_str()));
    }

    #[test]
    fn other_messages_are_parsed_whole() {
        let long = "x".repeat(LONG_BYTES_MIN);
        for result in
            [json!({"structuredContent": 3}), json!(long), json!({"content": long, "structuredContent": null})]
        {
            let message = json!({"id": 7, "result": result});
            let read = Received::read(message.to_string().as_bytes()).unwrap();
            assert_eq!((read.message, read.structured), (message, None));
        }
        assert!(Received::read(long.as_bytes()).is_none());
    }

    #[test]
    fn call_gets_its_arguments() {
        let line = call_line(&json!({"id": 7, "params": {"name": "write", "arguments": null}}), &json!({"rows": [1]}));
        assert_eq!(line, "{\"id\":7,\"params\":{\"name\":\"write\",\"arguments\":{\"rows\":[1]}}}\n");
    }
}
