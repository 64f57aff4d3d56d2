//! Pages for people: their frame, and the page with all operations.

use std::fmt::Write;

use axum::http::header;
use axum::response::{IntoResponse, Response};
use serde_json::Value;

use crate::openapi::{Place, is_required, parameters, verb};
use crate::router::PREFIX;
use fleet_operations::AnyOperation;

/// Only the style in the page itself.
const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'";
const STYLE: &str = "body{font:16px/1.5 system-ui,sans-serif;max-width:60rem;margin:2rem auto;padding:0 1rem}\
    code{font-family:ui-monospace,monospace}h2{font-size:1rem;margin:2.5rem 0 0}table{border-collapse:collapse}\
    td{padding:.2rem 1rem .2rem 0;vertical-align:top}:root{color-scheme:light dark}\
    body:has(form){max-width:22rem;margin-top:12vh}h1{font-size:1.4rem}label,input{display:block}\
    input,button{font:inherit;box-sizing:border-box;width:100%;padding:.5rem .7rem;margin:.2rem 0 1rem;\
    border:1px solid #848f9a;border-radius:6px}button{background:#0b6e75;border-color:#0b6e75;color:#fff}\
    [role=alert]{border-left:4px solid #d33;padding-left:1rem}";

/// The page, ready to be sent.
#[derive(Clone)]
pub(crate) struct Page(String);

impl Page {
    /// A page with `title` and the HTML in `body`.
    pub(crate) fn new(title: &'static str, body: &str) -> Self {
        Self(format!(
            "<!doctype html><html lang=en><meta charset=utf-8><meta name=viewport content=\"width=device-width\">\
             <title>{title}</title><style>{STYLE}</style><h1>{title}</h1>{body}"
        ))
    }
}

impl IntoResponse for Page {
    fn into_response(self) -> Response {
        let headers = [(header::CONTENT_TYPE, "text/html; charset=utf-8"), (header::CONTENT_SECURITY_POLICY, POLICY)];
        (headers, self.0).into_response()
    }
}

/// The page about `operations`.
pub(crate) fn page(operations: &[AnyOperation]) -> Page {
    let mut html = format!(
        "<p><a href=\"/\">Web UI</a> · <a href=\"{PREFIX}/auth/me\">Your role</a> · <a href=\"{PREFIX}/status\">Status</a> · \
         <a href=\"{PREFIX}/jobs\">Jobs</a> · For programs: <a href=\"{PREFIX}/openapi.json\">openapi.json</a>"
    );
    for operation in operations {
        let path = format!("{} {PREFIX}{}", verb(operation.verb).to_uppercase(), operation.path);
        write_all(&mut html, &["<h2 id=", &operation.id(), "><code>", &escaped(&path), "</code></h2>"]);
        write_all(&mut html, &["<p>", &escaped(operation.summary)]);
        if let Some(command) = operation.command() {
            write_all(&mut html, &[" (<code>", &command, "</code>)"]);
        }
        html.push_str("<table>");
        for (name, schema, place) in parameters(operation) {
            let place = match place {
                Place::Path => "address",
                Place::Query => "query",
                Place::Body => "body",
            };
            let required = if is_required(operation, name) { ", required" } else { "" };
            let description = schema.get("description").and_then(Value::as_str).unwrap_or_default();
            write_all(&mut html, &["<tr><td><code>", &escaped(name), "</code><td>", place, required]);
            write_all(&mut html, &["<td>", &escaped(description)]);
        }
        html.push_str("</table>");
    }
    Page::new("Fleet HTTP API", &html)
}

fn write_all(html: &mut String, parts: &[&str]) {
    parts.iter().for_each(|part| html.push_str(part));
}

/// `text` without characters that have a meaning in HTML.
pub(crate) fn escaped(text: &str) -> String {
    let mut safe = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '&' | '<' | '>' | '"' | '\'' => {
                // Writing to a string cannot fail.
                let _ = write!(safe, "&#{};", u32::from(character));
            }
            _ => safe.push(character),
        }
    }
    safe
}
