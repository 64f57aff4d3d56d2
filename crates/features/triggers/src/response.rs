//! Responses that a workflow or a sender prescribes. Pure.

use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use fleet_http_server::hooks::HookResponse;
use serde::Deserialize;
use serde_json::Value;

pub(super) const TEXT: &str = "text/plain; charset=utf-8";
const JSON: &str = "application/json";

/// The output of a job whose webhook has a custom response.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Described {
    status: Option<u16>,
    content_type: Option<String>,
    #[serde(default)]
    body: Value,
}

/// A response without a body.
pub(super) fn empty(status: StatusCode, headers: HeaderMap) -> HookResponse {
    HookResponse::Custom { status, headers, body: Vec::new() }
}

/// A response with `body`.
pub(super) fn typed(status: StatusCode, content_type: HeaderValue, body: String) -> HookResponse {
    let headers = HeaderMap::from_iter([(header::CONTENT_TYPE, content_type)]);
    HookResponse::Custom { status, headers, body: body.into_bytes() }
}

/// The response that `output` describes: an object with `status`, `contentType` and `body`, or only a text.
///
/// # Errors
/// The reason.
pub(super) fn of_output(output: &[u8]) -> Result<HookResponse, String> {
    let Described { status, content_type, body } = match serde_json::from_slice(output) {
        Ok(body @ Value::String(_)) => Described { status: None, content_type: None, body },
        Ok(object @ Value::Object(_)) => serde_json::from_value(object).map_err(|error| error.to_string())?,
        _ => return Err("it must be a text, or an object with `status`, `contentType` and `body`".to_owned()),
    };
    let is_final = |status: &StatusCode| status.is_success() || status.is_client_error() || status.is_server_error();
    let status = StatusCode::from_u16(status.unwrap_or(200)).ok().filter(is_final);
    let status = status.ok_or("`status` must be 200 to 299, or 400 to 599")?;
    let is_json = |content_type: &str| fleet_core::media::essence(content_type).ends_with("json");
    let (default_type, body) = match body {
        Value::Null if content_type.is_none() => return Ok(empty(status, HeaderMap::new())),
        Value::Null => (TEXT, String::new()),
        _ if matches!(status, StatusCode::NO_CONTENT | StatusCode::RESET_CONTENT) => {
            return Err(format!("the status {} allows no `body`", status.as_u16()));
        }
        Value::String(text) => (TEXT, text),
        json if content_type.as_deref().is_none_or(is_json) => (JSON, json.to_string()),
        _ => return Err("`body` must be a text, unless `contentType` is JSON".to_owned()),
    };
    let content_type = with_charset(content_type.as_deref().unwrap_or(default_type))?;
    Ok(typed(status, content_type, body))
}

/// The header for a body in UTF-8. Clients read text without a `charset` as Latin-1.
fn with_charset(content_type: &str) -> Result<HeaderValue, String> {
    let content_type = match fleet_core::media::charset(content_type, b"") {
        Some(charset) if !charset.eq_ignore_ascii_case("utf-8") => return Err("the body is always UTF-8".to_owned()),
        None if content_type.starts_with("text/") => format!("{content_type}; charset=utf-8"),
        _ => content_type.to_owned(),
    };
    let value = HeaderValue::from_bytes(content_type.as_bytes()).ok().filter(|_| content_type.contains('/'));
    value.ok_or_else(|| "`contentType` must be a type such as text/plain".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_describes_status_type_and_body() {
        let response = |status: u16, content_type: &'static str, body: &str| {
            typed(status.try_into().unwrap(), HeaderValue::from_static(content_type), body.to_owned())
        };
        for (output, expected) in [
            (r#""abc""#, response(200, TEXT, "abc")),
            (r#"{"status": 422, "body": {"a": 1}}"#, response(422, JSON, r#"{"a":1}"#)),
            (r#"{"contentType": "text/xml", "body": "<ö/>"}"#, response(200, "text/xml; charset=utf-8", "<ö/>")),
            (r#"{"status": 204}"#, empty(StatusCode::NO_CONTENT, HeaderMap::new())),
        ] {
            assert_eq!(of_output(output.as_bytes()), Ok(expected), "{output}");
        }
        for (output, part) in [
            ("[200]", "must be a text"),
            (r#"{"price": 1}"#, "unknown field `price`"),
            (r#"{"status": 302}"#, "200 to 299"),
            (r#"{"status": 204, "body": "a"}"#, "allows no"),
            (r#"{"contentType": "text/csv", "body": [1]}"#, "must be a text"),
            (r#"{"contentType": "text/csv; charset=latin1", "body": "ö"}"#, "UTF-8"),
            (r#"{"contentType": "a/b\r\nSet-Cookie: x", "body": ""}"#, "such as"),
        ] {
            assert!(of_output(output.as_bytes()).unwrap_err().contains(part), "{output}");
        }
    }
}
