//! Turns an HTTP response into the result of a call, or into an error of the workflow language. Pure.

use std::borrow::Cow;
use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use fleet_core::Timestamp;
use fleet_core::media::{charset, essence};
use fleet_text::{DecodeError, Encoding};
use fleet_workflow::expr::rounds_integer;
use fleet_workflow::http_date;
use fleet_workflow::machine::effect::HttpOutput;
use fleet_workflow::machine::event::{ErrorObject, ErrorResponse, ProcessWarning};
use reqwest::header::{CONTENT_ENCODING, CONTENT_TYPE, DATE, HeaderMap, HeaderName, HeaderValue, RANGE, RETRY_AFTER};
use reqwest::{Method, StatusCode, Url};
use serde_json::{Map, Value, json};

use super::json_body;
use super::request::Prepared;
use crate::result_size;
use crate::secrets::Mask;

/// Longest part of a response body in an error's detail, characters.
const DETAIL_CHARACTERS_MAX: usize = 512;

/// Headers of a response that an error contains, in addition to those that begin with one of [`ERROR_HEADER_PREFIXES`].
const ERROR_HEADERS: [&str; 8] = [
    "content-type",
    "date",
    "location",
    "request-id",
    "retry-after",
    "www-authenticate",
    "x-correlation-id",
    "x-request-id",
];
/// Beginnings of the headers that describe rate limits.
const ERROR_HEADER_PREFIXES: [&str; 2] = ["ratelimit", "x-ratelimit-"];

/// Beginnings of the media types that have no `charset`.
#[rustfmt::skip]
const BINARY_TYPES: [&str; 11] = [
    "application/gzip", "application/msword", "application/octet-stream", "application/pdf", "application/vnd.",
    "application/x-tar", "application/zip", "audio/", "font/", "image/", "video/",
];

/// A complete response.
#[derive(Clone, Debug)]
pub(crate) struct HttpResponse {
    /// Address of the last request, after redirects.
    pub(crate) url: Url,
    /// Status.
    pub(crate) status: StatusCode,
    /// Headers.
    pub(crate) headers: HeaderMap,
    /// Body bytes.
    pub(crate) body: Bytes,
    /// When the headers arrived.
    pub(crate) received: Timestamp,
    /// The description of the file that has received the body.
    pub(crate) saved: Option<Value>,
}

impl HttpResponse {
    /// The response without secrets.
    pub(crate) fn masked(mut self, mask: &Mask) -> Self {
        let mut body = Vec::from(self.body);
        mask.bytes(&mut body);
        self.body = body.into();
        for value in self.headers.values_mut() {
            let mut bytes = value.as_bytes().to_vec();
            mask.bytes(&mut bytes);
            if let Ok(masked) = HeaderValue::from_bytes(&bytes) {
                *value = masked;
            }
        }
        self
    }

    /// The body as text, in the encoding of its byte order mark, else in the one that it states, else in UTF-8.
    fn exact_text(&self) -> Result<Cow<'_, str>, DecodeError> {
        let content_type = self.headers.get(CONTENT_TYPE).map(header_text).unwrap_or_default();
        let stated = charset(&content_type, &self.body).and_then(|label| Encoding::named(&label));
        // Some servers add their default `charset` to every type.
        let stated = stated.filter(|_| !is_binary(&essence(&content_type)));
        fleet_text::decode(&self.body, stated).map(|(text, _)| text)
    }

    /// The body for a message, or for a parser that will refuse what is not text.
    pub(crate) fn text(&self) -> Cow<'_, str> {
        self.exact_text().unwrap_or_else(|_| String::from_utf8_lossy(&self.body))
    }

    fn has_json(&self) -> bool {
        self.headers.get(CONTENT_TYPE).is_some_and(|value| is_json(&essence(&header_text(value))))
    }

    /// Why its [`content`] differs from its body.
    pub(super) fn warning(&self) -> Option<ProcessWarning> {
        (self.has_json() && rounds_integer(&self.text())).then_some(ProcessWarning::RoundedInteger)
    }

    /// How long the server asks to wait before the next request, milliseconds.
    fn retry_after_ms(&self) -> Option<u64> {
        retry_after_ms(&self.headers, self.received.0)
    }
}

/// How long a response with these `headers` asks to wait before the next request, milliseconds.
pub(crate) fn retry_after_ms(headers: &reqwest::header::HeaderMap, received_ms: u64) -> Option<u64> {
    let date = headers.get(DATE).map(header_text);
    http_date::retry_after_ms(&header_text(headers.get(RETRY_AFTER)?), date.as_deref(), received_ms)
}

/// The result in the requested shape, or a `communication` error. `mask` removes secrets from a body before it is
/// encoded.
pub(crate) fn shape(
    prepared: &Prepared,
    response: &HttpResponse,
    output: HttpOutput,
    redirect: bool,
    mask: &Mask,
) -> Result<Value, ErrorObject> {
    check_status(prepared, response, redirect, mask)?;
    Ok(match output {
        HttpOutput::Raw => {
            let mut body = response.body.to_vec();
            mask.bytes(&mut body);
            Value::String(STANDARD.encode(body))
        }
        HttpOutput::Content => content(prepared, response)?,
        HttpOutput::Response => {
            let mut result = json!({
                "request": {
                    "method": prepared.method.as_str(),
                    "uri": prepared.url.as_str(),
                    "headers": header_object(&prepared.headers),
                },
                "statusCode": response.status.as_u16(),
                "headers": header_object(&response.headers),
            });
            // The macro would copy it.
            result["content"] = content(prepared, response)?;
            result
        }
    })
}

/// An error unless the status is 200–299, or up to 399 if redirects are allowed.
/// Its detail has the beginning of the body without secrets. It also contains the response.
pub(crate) fn check_status(
    prepared: &Prepared,
    response: &HttpResponse,
    redirect: bool,
    mask: &Mask,
) -> Result<(), ErrorObject> {
    let (status, title) = (response.status.as_u16(), response.status.to_string());
    let end = if redirect { 400 } else { 300 };
    if (200..end).contains(&status) {
        return Ok(());
    }
    let mut detail = format!("{prepared} returned {}", response.status);
    let mut text = response.text().into_owned();
    mask.text(&mut text);
    let body = text.trim();
    if !body.is_empty() {
        detail.push_str(": ");
        detail.extend(body.chars().take(DETAIL_CHARACTERS_MAX));
    }
    let is_json = response.has_json();
    let shown = response.headers.keys().filter(|name| is_in_errors(name)).map(|name| {
        let mut text = joined(&response.headers, name);
        mask.text(&mut text);
        (name.to_string(), text)
    });
    let response = ErrorResponse {
        headers: shown.collect::<BTreeMap<_, _>>(),
        content: if is_json && result_size::check_text(body).is_ok() { json_body::parse(body).ok() } else { None },
        retry_after_ms: response.retry_after_ms(),
    };
    let error = ErrorObject::standard("communication", status, title, detail);
    Err(ErrorObject { response: Some(Box::new(response)), ..error }.bounded())
}

/// Whether errors contain the header `name`.
fn is_in_errors(name: &HeaderName) -> bool {
    let name = name.as_str();
    ERROR_HEADERS.contains(&name) || ERROR_HEADER_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}

/// The body as JSON if its content type is JSON, else as text; `null` if there is neither a body nor another content
/// type.
pub(super) fn content(prepared: &Prepared, response: &HttpResponse) -> Result<Value, ErrorObject> {
    if let Some(saved) = &response.saved {
        return Ok(saved.clone());
    }
    let media_type = response.headers.get(CONTENT_TYPE).map(|value| essence(&header_text(value)));
    let is_json = media_type.as_deref().is_some_and(is_json);
    if response.body.is_empty() && (is_json || media_type.is_none()) {
        return Ok(Value::Null);
    }
    check_encoding(prepared, &response.headers, ": set `output: raw` to get its bytes")?;
    let text = response.exact_text().map_err(|error| {
        invalid(format!(
            "the response to {prepared} is {}; keep it as a file with `saveTo`, in `metadata.fleet` of an HTTP call or in the \
             request of a connector; `sendFile` can send that, and `files.read` can read it with an `encoding`",
            error.cause
        ))
    })?;
    if !is_json {
        return Ok(Value::String(text.into_owned()));
    }
    if text.trim().is_empty() {
        return Ok(Value::Null);
    }
    result_size::check_text(&text)?;
    json_body::parse(&text).map_err(|error| {
        invalid(format!("the response to {prepared} is not JSON, although its content type is: {error}"))
    })
}

/// Refuses a successful response whose body is not the file that `prepared` asks for.
pub(super) fn check_whole(prepared: &Prepared, status: StatusCode, headers: &HeaderMap) -> Result<(), ErrorObject> {
    let is_part = status == StatusCode::PARTIAL_CONTENT && !prepared.headers.contains_key(RANGE);
    let is_absent =
        prepared.method == Method::HEAD || matches!(status, StatusCode::NO_CONTENT | StatusCode::RESET_CONTENT);
    if is_part || is_absent {
        return Err(invalid(format!("{prepared} returned {status} without the whole file, so nothing was saved")));
    }
    check_encoding(prepared, headers, "")
}

/// Refuses a body that the client has not decoded. The message ends with `advice`.
fn check_encoding(prepared: &Prepared, headers: &HeaderMap, advice: &str) -> Result<(), ErrorObject> {
    // The client removes the header when it decodes the body.
    let encoding = headers.get(CONTENT_ENCODING).map(header_text).unwrap_or_default();
    if matches!(encoding.trim().to_ascii_lowercase().as_str(), "" | "identity") {
        return Ok(());
    }
    Err(invalid(format!(
        "the response to {prepared} has the content encoding `{encoding}`; only gzip is supported{advice}"
    )))
}

fn invalid(detail: String) -> ErrorObject {
    ErrorObject::standard("communication", 500, "invalid response", detail)
}

/// The value of a header. Bytes that are not UTF-8 are Latin-1, the original encoding of headers.
pub(super) fn header_text(value: &HeaderValue) -> Cow<'_, str> {
    match std::str::from_utf8(value.as_bytes()) {
        Ok(text) => Cow::Borrowed(text),
        Err(_) => encoding_rs::mem::decode_latin1(value.as_bytes()),
    }
}

fn is_binary(media_type: &str) -> bool {
    let is_structured_text = media_type.ends_with("+xml") || media_type.ends_with("+json");
    !is_structured_text && BINARY_TYPES.iter().any(|start| media_type.starts_with(start))
}

fn is_json(media_type: &str) -> bool {
    media_type == "application/json" || media_type == "text/json" || media_type.ends_with("+json")
}

/// Headers as an object. Values of a repeated name are joined (RFC 9110 §5.3).
pub(super) fn header_object(headers: &HeaderMap) -> Value {
    let mut object = Map::new();
    for name in headers.keys() {
        object.insert(name.as_str().to_owned(), Value::String(joined(headers, name)));
    }
    Value::Object(object)
}

/// All values of the header `name`.
fn joined(headers: &HeaderMap, name: &HeaderName) -> String {
    headers.get_all(name).iter().map(header_text).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn prepared() -> Prepared {
        Prepared::new(Method::GET, Url::parse("http://h/p").unwrap(), HeaderMap::new(), None)
    }

    fn response(
        status: u16,
        content_type: Option<&'static str>,
        body: &'static (impl AsRef<[u8]> + ?Sized),
    ) -> HttpResponse {
        let mut headers = HeaderMap::new();
        if let Some(content_type) = content_type {
            headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
        }
        let status = StatusCode::from_u16(status).unwrap();
        let (url, body) = (Url::parse("http://h/p").unwrap(), Bytes::from_static(body.as_ref()));
        HttpResponse { url, status, headers, body, received: Timestamp(1_000_000), saved: None }
    }

    fn read(content_type: Option<&'static str>, body: &'static [u8]) -> Result<Value, ErrorObject> {
        shape(&prepared(), &response(200, content_type, body), HttpOutput::Content, false, &Mask::default())
    }

    #[test]
    fn content_type_decides_between_json_and_text() {
        for (content_type, body, expected) in [
            (Some("application/json; charset=utf-8"), "[1]", json!([1])),
            (Some("application/problem+JSON"), "{}", json!({})),
            (Some("text/plain"), "[1]", json!("[1]")),
            (Some("text/plain"), "", json!("")),
            (Some("application/json"), "", json!(null)),
            (None, "x", json!("x")),
            (None, "", json!(null)),
        ] {
            assert_eq!(
                shape(&prepared(), &response(200, content_type, body), HttpOutput::Content, false, &Mask::default())
                    .unwrap(),
                expected
            );
        }
    }

    #[test]
    fn status_outside_the_range_is_a_communication_error() {
        for (status, redirect, fails) in
            [(204, false, false), (301, false, true), (304, true, false), (399, true, false), (400, true, true)]
        {
            let result =
                shape(&prepared(), &response(status, None, "why"), HttpOutput::Raw, redirect, &Mask::default());
            assert_eq!(result.is_err(), fails, "{status}");
        }
        let error = check_status(&prepared(), &response(503, None, " busy "), false, &Mask::default()).unwrap_err();
        assert_eq!(
            (error.status, error.detail.as_deref()),
            (503, Some("GET http://h/p returned 503 Service Unavailable: busy"))
        );
    }

    #[test]
    fn body_is_decoded_from_the_encoding_of_the_server() {
        let utf16 = b"\xff\xfe{\0\"\0a\0\"\0:\x001\0}\0";
        for (content_type, body, expected) in [
            (Some("application/json"), &b"\xef\xbb\xbf{\"a\": 1}"[..], json!({"a": 1})),
            (Some("application/json"), utf16, json!({"a": 1})),
            (Some("application/json; charset=utf-8"), utf16, json!({"a": 1})),
            (Some("application/json; charset=ISO-8859-1"), b"\"\xe9\"", json!("é")),
            (Some("application/json"), b"\xef\xbb\xbf\r\n", json!(null)),
            (Some("text/plain;CharSet=\"shift_jis\""), b"\x93\xfa\x96\x7b", json!("日本")),
            (Some("text/html"), b"<meta charset=windows-1250>\xf2", json!("<meta charset=windows-1250>ň")),
            (Some("text/csv"), "Müller;5€".as_bytes(), json!("Müller;5€")),
            (Some("text/plain; charset=unknown"), b"a", json!("a")),
            (
                Some("application/xml"),
                b"<?xml version='1.0' encoding='windows-1251'?><a>\xcf</a>",
                json!("<?xml version='1.0' encoding='windows-1251'?><a>П</a>"),
            ),
        ] {
            assert_eq!(read(content_type, body), Ok(expected), "{content_type:?} {body:?}");
        }
    }

    #[test]
    fn body_that_is_not_text_is_an_error() {
        for (content_type, body) in [
            (Some("application/pdf"), &b"%PDF-1.7\n%\xe2\xe3\xcf\xd3"[..]),
            (Some("application/pdf;charset=ISO-8859-1"), b"%PDF\xe2"),
            (Some("application/json"), b"\"\xe9\""),
            (Some("text/csv"), b"M\xfcller"),
            (Some("text/plain; charset=utf-8"), b"\xff"),
            (None, b"a\0"),
        ] {
            let response = response(200, content_type, body);
            let error = shape(&prepared(), &response, HttpOutput::Content, false, &Mask::default()).unwrap_err();
            assert!(error.detail.unwrap().contains("`saveTo`"), "{content_type:?}");
        }
    }

    #[test]
    fn body_in_an_unknown_content_encoding_is_an_error() {
        let mut brotli = response(200, Some("text/plain"), b"\x0b\x02\x80hello\x03");
        brotli.headers.insert(CONTENT_ENCODING, HeaderValue::from_static("br"));
        let shaped = |output| shape(&prepared(), &brotli, output, false, &Mask::default());
        let error = shaped(HttpOutput::Content).unwrap_err();
        assert!(error.detail.unwrap().contains("the content encoding `br`; only gzip"));
        assert_eq!(shaped(HttpOutput::Raw), Ok(json!(STANDARD.encode(&brotli.body))));
    }

    #[test]
    fn error_contains_selected_headers_and_json() {
        let body = r#"{"title": "Out of credit", "balance": 30, "key": "hunter2"}"#;
        let mut refused = response(403, Some("application/problem+json"), body);
        for (name, value) in
            [("x-request-id", &b"caf\xe9 hunter2"[..]), ("x-ratelimit-limit", b"9"), ("set-cookie", b"a=b")]
        {
            refused.headers.insert(name, HeaderValue::from_bytes(value).unwrap());
        }
        let mask = Mask::of([json!("hunter2")].iter());
        let found = check_status(&prepared(), &refused, false, &mask).unwrap_err().response.unwrap();
        assert_eq!(found.content, Some(json!({"title": "Out of credit", "balance": 30, "key": "***"})));
        let expected =
            [("content-type", "application/problem+json"), ("x-ratelimit-limit", "9"), ("x-request-id", "café ***")];
        let expected = expected.map(|(name, text)| (name.to_owned(), text.to_owned())).into();
        assert_eq!((found.headers, found.retry_after_ms), (expected, None));
    }

    #[test]
    fn retry_after_is_read_as_seconds_or_date() {
        let asked = |headers: &[(HeaderName, &'static str)]| {
            let mut busy = response(503, None, "");
            busy.headers.extend(headers.iter().map(|(name, text)| (name.clone(), HeaderValue::from_static(text))));
            check_status(&prepared(), &busy, false, &Mask::default()).unwrap_err().response.unwrap().retry_after_ms
        };
        let date = (RETRY_AFTER, "Thu, 01 Jan 1970 00:20:00 GMT");
        assert_eq!(asked(&[(RETRY_AFTER, "120")]), Some(120_000));
        assert_eq!(asked(&[(RETRY_AFTER, "2.5")]), Some(3_000));
        assert_eq!(asked(&[(RETRY_AFTER, "2.0")]), Some(2_000));
        assert_eq!(asked(&[(RETRY_AFTER, "2.1.2027")]), None);
        assert_eq!(asked(&[(RETRY_AFTER, "99999999999999999999")]), None);
        assert_eq!(asked(&[(RETRY_AFTER, "soon")]), None);
        assert_eq!(asked(std::slice::from_ref(&date)), Some(200_000), "from the time at which the response arrived");
        assert_eq!(asked(&[date.clone(), (DATE, "Thu, 01 Jan 1970 00:19:00 GMT")]), Some(60_000));
        assert_eq!(asked(&[date, (DATE, "Thu, 01 Jan 1970 00:21:00 GMT")]), Some(0));
    }

    #[test]
    fn half_of_an_emoji_is_replaced() {
        let content = read(Some("application/json"), br#"["cut \ud83d", "\ud83d\ude00", "\\ud83d"]"#);
        assert_eq!(content, Ok(json!(["cut \u{FFFD}", "\u{1F600}", "\\ud83d"])));
    }

    #[test]
    fn invalid_json_is_an_error() {
        let response = response(200, Some("application/json"), "{");
        let error = shape(&prepared(), &response, HttpOutput::Content, false, &Mask::default()).unwrap_err();
        assert_eq!(error.title.as_deref(), Some("invalid response"));
    }

    #[test]
    fn secrets_are_masked_before_the_body_is_cut_or_encoded() {
        let secret = Mask::of([json!("hunter2")].iter());
        let raw = shape(&prepared(), &response(200, None, "a hunter2"), HttpOutput::Raw, false, &secret).unwrap();
        assert_eq!(raw, json!(STANDARD.encode("a ***")));
        let body = format!("{}hunter2", "x".repeat(DETAIL_CHARACTERS_MAX - 4));
        let response = HttpResponse { body: body.into(), ..response(500, None, "") };
        let detail = check_status(&prepared(), &response, false, &secret).unwrap_err().detail.unwrap();
        assert!(detail.ends_with("x***"), "{detail}");
    }
}
