//! Turns a request of the workflow language into an HTTP request. Pure.

use std::fmt;
use std::path::Path;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use fleet_core::limits::EARLY_RESULT_BYTES_MAX;
use fleet_core::media::{charset, essence};
use fleet_text::Encoding;
use fleet_tool_api::media_type;
use fleet_workflow::machine::effect::{Authentication, HttpFiles, HttpRequest, Redacted, Uri};
use fleet_workflow::machine::event::ErrorObject;
use reqwest::header::{
    ACCEPT, AUTHORIZATION, CONTENT_TYPE, COOKIE, HeaderMap, HeaderName, HeaderValue, LOCATION, PROXY_AUTHORIZATION,
};
use reqwest::{Method, StatusCode, Url};
use serde_json::Value;

use super::memory::CallMemory;
use super::response::{HttpResponse, header_text};
use crate::secrets::Mask;

/// Header with the effect's key.
pub(crate) const IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");
/// Headers about the connection or the framing. Only the client may set them.
const RESERVED: [&str; 5] = ["connection", "content-length", "te", "transfer-encoding", "upgrade"];

/// A valid request that is ready to send, without its authorization.
#[derive(Clone, Debug)]
pub(crate) struct Prepared {
    /// Method.
    pub(crate) method: Method,
    /// URL with query.
    pub(crate) url: Url,
    /// The author's headers, the effect's key, and a content type if there is a body.
    pub(crate) headers: HeaderMap,
    /// Body bytes.
    pub(crate) body: Option<Bytes>,
    /// Id of the JSON-RPC request in it. The client stops reading after the response to this request.
    pub(crate) awaits: Option<u64>,
    /// Files that take the place of the bodies.
    pub(crate) files: HttpFiles,
    /// The bytes of the body before and after its file.
    pub(super) around_file: [Bytes; 2],
    /// Largest body of the response to a call, bytes.
    pub(super) result_bytes_max: usize,
    /// The memory that its response must fit into.
    pub(super) memory: Option<Arc<CallMemory>>,
    /// Its name in messages.
    name: String,
}

impl Prepared {
    pub(crate) fn new(method: Method, url: Url, headers: HeaderMap, body: Option<Bytes>) -> Self {
        // Without user, password and query, which may be secret.
        let mut plain = url.clone();
        plain.set_query(None);
        plain.set_fragment(None);
        // Only URLs without a host refuse this, and `http` URLs have one.
        let _ = plain.set_username("");
        let _ = plain.set_password(None);
        let name = format!("{method} {plain}");
        Self {
            method,
            url,
            headers,
            body,
            awaits: None,
            files: HttpFiles::default(),
            around_file: Default::default(),
            result_bytes_max: EARLY_RESULT_BYTES_MAX,
            memory: None,
            name,
        }
    }

    /// The same request with another limit for its response.
    pub(super) fn receiving(self, result_bytes_max: usize) -> Self {
        Self { result_bytes_max, ..self }
    }

    /// The same request, whose response waits for room in `memory`.
    pub(super) fn within(self, memory: &Arc<CallMemory>) -> Self {
        Self { memory: Some(Arc::clone(memory)), ..self }
    }

    /// The same request with the name of another one.
    pub(crate) fn named_as(self, other: &Self) -> Self {
        Self { name: other.name.clone(), ..self }
    }

    /// The request to which `response` redirects this one; `None` if it is no redirect. Credentials in headers of the
    /// author stay within the origin.
    pub(super) fn redirected(&self, response: &HttpResponse) -> Option<Self> {
        let becomes_get = match response.status {
            StatusCode::MOVED_PERMANENTLY | StatusCode::FOUND => self.method == Method::POST,
            StatusCode::SEE_OTHER => self.method != Method::HEAD,
            StatusCode::TEMPORARY_REDIRECT | StatusCode::PERMANENT_REDIRECT => false,
            _ => return None,
        };
        let url = self.url.join(&header_text(response.headers.get(LOCATION)?)).ok()?;
        let mut next = self.clone();
        if becomes_get {
            (next.method, next.body, next.files.send) = (Method::GET, None, None);
            next.headers.remove(CONTENT_TYPE);
        }
        if url.origin() != self.url.origin() {
            for name in [AUTHORIZATION, COOKIE, PROXY_AUTHORIZATION] {
                next.headers.remove(name);
            }
        }
        next.url = url;
        Some(next)
    }

    /// The error of a request that is invalid with its secrets.
    pub(crate) fn unfit(&self) -> ErrorObject {
        wrong("invalid request", format!("a secret in {self} has characters that are not valid there"))
    }
}

impl fmt::Display for Prepared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

fn wrong(title: &str, detail: String) -> ErrorObject {
    ErrorObject::standard("configuration", 400, title, detail)
}

/// Selects a value of the [`Redacted`] parts of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Form {
    /// Without secrets, for messages and reports.
    Public,
    /// With secrets, for sending.
    Exposed,
}

impl Form {
    fn of<T>(self, part: &Redacted<T>) -> &T {
        match self {
            Self::Public => part.public(),
            Self::Exposed => part.expose(),
        }
    }
}

/// Checks `request` in this form and adds the effect's `key`, unless the author set a key.
pub(crate) fn prepare(key: &str, request: &HttpRequest, form: Form) -> Result<Prepared, ErrorObject> {
    let method = Method::from_bytes(request.method.as_bytes())
        .map_err(|_| wrong("invalid method", format!("`{}` is not an HTTP method", request.method)))?;
    let uri: &Uri = form.of(&request.uri);
    let mut url = parse_url(uri)?;
    let query = form.of(&request.query);
    if !query.is_empty() {
        url.query_pairs_mut().extend_pairs(query);
    }
    let mut headers = HeaderMap::new();
    for (name, value) in form.of(&request.headers) {
        let (name, value) = header(name, value)?;
        headers.append(name, value);
    }
    insert_key(&mut headers, key)?;
    let body = form.of(&request.body).as_ref().map(|body| encode_body(body, &mut headers)).transpose()?;
    if let Some(path) = &request.files.send {
        headers.entry(CONTENT_TYPE).or_insert(HeaderValue::from_static(media_type(Path::new(path))));
    }
    Ok(Prepared { files: request.files.clone(), ..Prepared::new(method, url, headers, body) })
}

/// The bytes of `body` for the content type in `headers`. Without one, they get the type that suits it.
fn encode_body(body: &Value, headers: &mut HeaderMap) -> Result<Bytes, ErrorObject> {
    let default = if body.is_string() { "text/plain; charset=utf-8" } else { "application/json" };
    let content_type = headers.entry(CONTENT_TYPE).or_insert(HeaderValue::from_static(default));
    let invalid = |detail: &str| Err(wrong("invalid body", detail.to_owned()));
    match (body, essence(content_type.to_str().unwrap_or_default()).as_str()) {
        (Value::String(text), _) => {
            let stated = charset(&header_text(content_type), &[]).and_then(|label| Encoding::named(&label));
            let bytes = stated.unwrap_or(Encoding::UTF_8).encode(text).map(Bytes::from);
            bytes.map_or_else(|| invalid("its `charset` lacks a character of the body: use `charset=utf-8`"), Ok)
        }
        (Value::Object(fields), "application/x-www-form-urlencoded") => {
            let mut form = Vec::new();
            for (name, field) in fields {
                for value in field.as_array().map_or(std::slice::from_ref(field), Vec::as_slice) {
                    let text = match value {
                        Value::String(text) => text.clone(),
                        Value::Number(_) | Value::Bool(_) => value.to_string(),
                        _ => {
                            return invalid(
                                "a form has no null and no nested values: give a default, or a name such as `a[b]`",
                            );
                        }
                    };
                    form.push([name, &text].map(|part| percent_encoded(part)).join("="));
                }
            }
            Ok(form.join("&").into())
        }
        (_, "multipart/form-data") => {
            invalid("Fleet writes no multipart body: send a form or JSON, or a file with `sendFile`")
        }
        (other, _) => Ok(other.to_string().into()),
    }
}

fn percent_encoded(text: &str) -> String {
    let mut encoded = String::with_capacity(text.len());
    fleet_workflow::expr::uri::encode(text, &mut encoded);
    encoded
}

/// A `GET` request for `uri` with the effect's `key`.
pub(crate) fn prepare_get(key: &str, uri: &str) -> Result<Prepared, ErrorObject> {
    let mut headers = HeaderMap::new();
    insert_key(&mut headers, key)?;
    Ok(Prepared::new(Method::GET, parse_url(uri)?, headers, None))
}

/// The `Authorization` header for `authentication`, if it does not depend on a challenge or a token.
pub(crate) fn authorization(authentication: &Authentication) -> Result<Option<HeaderValue>, ErrorObject> {
    match authentication {
        Authentication::Basic { username, password } => basic(username.expose(), password.expose()).map(Some),
        Authentication::Bearer { token } => bearer(token.expose()).map(Some),
        Authentication::Digest { .. } | Authentication::Token(_) => Ok(None),
    }
}

/// A mask for the encoded name and password in this `Authorization` header, which a server may repeat.
pub(crate) fn mask_of(authorization: Option<&HeaderValue>) -> Mask {
    let text = authorization.and_then(|header| header.to_str().ok()?.strip_prefix("Basic "));
    Mask::of(text.map(Value::from).iter())
}

/// The `Authorization` header with a bearer token.
pub(crate) fn bearer(token: &str) -> Result<HeaderValue, ErrorObject> {
    credentials(format!("Bearer {token}"))
}

/// The `Authorization` header with a name and a password.
pub(crate) fn basic(name: &str, password: &str) -> Result<HeaderValue, ErrorObject> {
    credentials(format!("Basic {}", STANDARD.encode(format!("{name}:{password}"))))
}

/// Fields in the encoding of a form.
pub(crate) fn form(fields: &[(impl AsRef<str>, impl AsRef<str>)]) -> String {
    // A query has the same encoding. The address is not sent.
    let Ok(mut form) = Url::parse("http://form") else { return String::new() };
    form.query_pairs_mut().extend_pairs(fields);
    form.query().unwrap_or_default().to_owned()
}

/// An `Authorization` header, marked as sensitive.
pub(super) fn credentials(text: String) -> Result<HeaderValue, ErrorObject> {
    let mut value = HeaderValue::from_bytes(text.as_bytes()).map_err(|_| {
        wrong("invalid credentials", "the credentials have characters that are not valid in a header".to_owned())
    })?;
    value.set_sensitive(true);
    Ok(value)
}

/// A `POST` request with fields, as a form or as JSON. It has no idempotency key, because each request for a token must
/// give a new one.
pub(crate) fn prepare_fields(uri: &str, fields: &[(String, String)], is_json: bool) -> Result<Prepared, ErrorObject> {
    let url = parse_url(uri)?;
    let (body, content_type) = if is_json {
        let object: serde_json::Map<String, Value> =
            fields.iter().map(|(name, value)| (name.clone(), Value::String(value.clone()))).collect();
        (Value::Object(object).to_string(), "application/json")
    } else {
        (form(fields), "application/x-www-form-urlencoded")
    };
    let mut headers = HeaderMap::new();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    headers.insert(ACCEPT, HeaderValue::from_static("application/json"));
    Ok(Prepared::new(Method::POST, url, headers, Some(Bytes::from(body))))
}

fn parse_url(uri: &str) -> Result<Url, ErrorObject> {
    let url = Url::parse(uri).map_err(|error| wrong("invalid uri", format!("`{uri}` is not a URI: {error}")))?;
    if matches!(url.scheme(), "http" | "https") {
        Ok(url)
    } else {
        Err(wrong("invalid uri", format!("`{uri}` is not an http or https URI")))
    }
}

fn header(name: &str, value: &str) -> Result<(HeaderName, HeaderValue), ErrorObject> {
    let parsed_name =
        HeaderName::try_from(name).map_err(|_| wrong("invalid header", format!("`{name}` is not a header name")))?;
    if RESERVED.contains(&parsed_name.as_str()) {
        return Err(wrong("invalid header", format!("`{name}` cannot be set: the client sets it")));
    }
    let value = HeaderValue::from_bytes(value.as_bytes()).map_err(|_| {
        wrong("invalid header", format!("the value of `{name}` has characters that are not valid in a header"))
    })?;
    Ok((parsed_name, value))
}

fn insert_key(headers: &mut HeaderMap, key: &str) -> Result<(), ErrorObject> {
    if !headers.contains_key(&IDEMPOTENCY_KEY) {
        let value = HeaderValue::from_bytes(key.as_bytes()).map_err(|_| {
            wrong("invalid effect key", format!("`{key}` has characters that are not valid in a header"))
        })?;
        headers.insert(IDEMPOTENCY_KEY, value);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use fleet_workflow::machine::effect::HttpOutput;
    use serde_json::json;

    use super::*;

    #[test]
    fn object_is_sent_as_the_form_that_its_content_type_names() {
        let encoded = |content_type: &'static str, body: Value| {
            let mut headers = HeaderMap::from_iter([(CONTENT_TYPE, HeaderValue::from_static(content_type))]);
            encode_body(&body, &mut headers).ok()
        };
        let form = "application/x-www-form-urlencoded; charset=utf-8";
        let sent = encoded(form, serde_json::json!({"to": "A&B", "n[]": [1, true]}));
        assert_eq!(sent, Some("to=A%26B&n%5B%5D=1&n%5B%5D=true".into()));
        assert_eq!(encoded(form, serde_json::json!({"to": null})), None);
        assert_eq!(encoded("multipart/form-data", serde_json::json!({"to": "a"})), None);
    }

    fn request(headers: &[(&str, &str)], body: Option<Value>) -> HttpRequest {
        HttpRequest {
            method: "POST".to_owned(),
            uri: "http://u:p@example.test/a?x=1".to_owned().into(),
            headers: headers
                .iter()
                .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
                .collect::<Vec<_>>()
                .into(),
            query: vec![("q".to_owned(), "a b&c".to_owned())].into(),
            body: body.into(),
            output: HttpOutput::Content,
            redirect: false,
            authentication: None,
            files: Default::default(),
        }
    }

    #[test]
    fn request_gets_query_key_and_content_type() {
        let prepared = prepare("job/path", &request(&[], Some(json!({"a": 1}))), Form::Exposed).unwrap();
        assert_eq!(prepared.url.query(), Some("x=1&q=a+b%26c"));
        assert_eq!(prepared.headers[IDEMPOTENCY_KEY], "job/path");
        assert_eq!(prepared.headers[CONTENT_TYPE], "application/json");
        assert_eq!(prepared.body.as_deref(), Some(br#"{"a":1}"#.as_slice()));
        assert_eq!(prepared.to_string(), "POST http://example.test/a", "messages show no user, password or query");
    }

    #[test]
    fn headers_of_the_author_are_kept() {
        let author = [("Idempotency-Key", "mine"), ("content-type", "text/csv")];
        let prepared = prepare("job/path", &request(&author, Some(json!("a,b"))), Form::Exposed).unwrap();
        assert_eq!(prepared.headers[IDEMPOTENCY_KEY], "mine");
        assert_eq!(prepared.headers[CONTENT_TYPE], "text/csv");
        assert_eq!(prepared.body.as_deref(), Some(b"a,b".as_slice()));
    }

    #[test]
    fn header_and_key_may_have_any_letters() {
        let prepared = prepare("job/prüfen", &request(&[("x-city", "Köln")], None), Form::Exposed).unwrap();
        assert_eq!(prepared.headers["x-city"].as_bytes(), "Köln".as_bytes());
        assert_eq!(prepared.headers[IDEMPOTENCY_KEY].as_bytes(), "job/prüfen".as_bytes());
    }

    #[test]
    fn text_body_is_sent_in_its_charset() {
        let content_type = HeaderValue::from_static("text/xml; charset=iso-8859-1");
        let mut headers = HeaderMap::from_iter([(CONTENT_TYPE, content_type)]);
        assert_eq!(*encode_body(&"Köln".into(), &mut headers).unwrap(), *b"K\xf6ln");
        assert!(encode_body(&"日".into(), &mut headers).is_err());
    }

    #[test]
    fn error_names_the_invalid_part_of_a_request() {
        for (bad, word) in [
            (request(&[("a b", "c")], None), "a b"),
            (request(&[("x", "a\nb")], None), "x"),
            (request(&[("Transfer-Encoding", "chunked")], None), "Transfer-Encoding"),
            (HttpRequest { uri: "ftp://x/y".to_owned().into(), ..request(&[], None) }, "ftp://x/y"),
            (HttpRequest { uri: "/y".to_owned().into(), ..request(&[], None) }, "/y"),
            (HttpRequest { method: "G T".to_owned(), ..request(&[], None) }, "G T"),
        ] {
            let error = prepare("k", &bad, Form::Exposed).unwrap_err();
            assert!(error.type_uri.ends_with("/configuration") && error.status == 400);
            assert!(error.detail.unwrap().contains(word));
        }
    }

    #[test]
    fn basic_and_bearer_give_authorization_headers() {
        let basic =
            Authentication::Basic { username: "Aladdin".to_owned().into(), password: "open sesame".to_owned().into() };
        assert_eq!(authorization(&basic).unwrap().unwrap(), "Basic QWxhZGRpbjpvcGVuIHNlc2FtZQ==");
        let bearer = Authentication::Bearer { token: "t".to_owned().into() };
        assert_eq!(authorization(&bearer).unwrap().unwrap(), "Bearer t");
        assert!(authorization(&Authentication::Bearer { token: "a\nb".to_owned().into() }).is_err());
    }
}
