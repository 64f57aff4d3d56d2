//! Reads the body and the query of a request to a webhook. Pure.
//!
//! Text is decoded exactly, or refused: no character is replaced.

use std::borrow::Cow;
use std::convert::Infallible;
use std::io::Read;

use axum::http::{HeaderMap, StatusCode, header};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use flate2::read::{MultiGzDecoder, ZlibDecoder};
use fleet_core::media::{charset, essence};
use fleet_http_server::hooks::HookRefusal;
use fleet_text::Encoding;
use futures_util::{FutureExt, stream};
use percent_encoding::percent_decode;
use serde_json::{Map, Value, json};

/// The type of HTML forms. `curl -d` sends it with any data.
pub(super) const FORM: &str = "application/x-www-form-urlencoded";
/// The fields in which browsers and PayPal name the encoding of a form.
const CHARSET_FIELDS: [&[u8]; 2] = [b"_charset_", b"charset"];

/// A name and a value of a form, as bytes.
pub(super) type Pair = (Vec<u8>, Vec<u8>);

pub(super) fn refused(status: StatusCode, message: impl Into<String>) -> HookRefusal {
    HookRefusal::Content { status, message: message.into() }
}

fn invalid(message: impl Into<String>) -> HookRefusal {
    refused(StatusCode::BAD_REQUEST, message)
}

/// The value of a header; empty if the request lacks it.
pub(super) fn header_text(headers: &HeaderMap, name: impl header::AsHeaderName) -> &str {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default().trim()
}

/// The body as JSON, as the fields of a form, or as text. Without its compression, it may have `bytes_max` bytes.
pub(super) fn read(headers: &HeaderMap, body: &[u8], bytes_max: u64) -> Result<Value, HookRefusal> {
    let body = decompressed(header_text(headers, header::CONTENT_ENCODING), body, bytes_max)?;
    let content_type = header_text(headers, header::CONTENT_TYPE);
    if body.len() as u64 > bytes_max {
        let message = format!("the body has more than {bytes_max} bytes");
        return Err(refused(StatusCode::PAYLOAD_TOO_LARGE, message));
    }
    if body.is_empty() {
        return Ok(Value::Null);
    }
    let label = charset(content_type, &body);
    let text = || text("the body", &body, label.as_deref());
    match essence(content_type).as_str() {
        kind if is_json(kind) => json_value("the body", &body, label.as_deref()),
        FORM => match json_value("the body", &body, label.as_deref()) {
            Ok(json @ (Value::Object(_) | Value::Array(_))) => Ok(json),
            _ => fields("the form", &body, label).map(Value::Object),
        },
        "multipart/form-data" => {
            // All bytes are there, so nothing waits.
            let parts = parts(content_type, Bytes::copy_from_slice(&body)).now_or_never();
            parts.unwrap_or_else(|| Err(invalid("the multipart body is incomplete"))).map(Value::Object)
        }
        "" => json_value("the body", &body, None).or_else(|_| text().map(Value::from)),
        _ => text().map(Value::from),
    }
}

/// `body` without the compression `coding`. Reading ends one byte after `bytes_max`.
fn decompressed<'a>(coding: &str, body: &'a [u8], bytes_max: u64) -> Result<Cow<'a, [u8]>, HookRefusal> {
    let decoder: Box<dyn Read> = match (coding.to_ascii_lowercase().as_str(), body) {
        ("gzip" | "x-gzip", [0x1f, 0x8b, ..]) => Box::new(MultiGzDecoder::new(body)),
        ("deflate", [_, ..]) => Box::new(ZlibDecoder::new(body)),
        // Some gateways decompress a body and leave the header. Some senders put a charset there.
        ("" | "identity" | "gzip" | "x-gzip", _) | (_, []) => return Ok(Cow::Borrowed(body)),
        (other, _) if Encoding::named(other).is_some() => return Ok(Cow::Borrowed(body)),
        _ => {
            let message = "the `Content-Encoding` must be gzip or deflate";
            return Err(refused(StatusCode::UNSUPPORTED_MEDIA_TYPE, message));
        }
    };
    let mut bytes = Vec::new();
    let read = decoder.take(bytes_max + 1).read_to_end(&mut bytes);
    read.map(|_| Cow::Owned(bytes)).map_err(|error| invalid(format!("the compressed body is damaged: {error}")))
}

fn is_json(media_type: &str) -> bool {
    media_type.ends_with("/json") || media_type.ends_with("+json")
}

/// JSON is UTF-8, whatever the sender declares, unless it cannot be.
fn json_value(what: &str, bytes: &[u8], label: Option<&str>) -> Result<Value, HookRefusal> {
    serde_json::from_slice(bytes).or_else(|error| {
        let not_json = |error: serde_json::Error| invalid(format!("{what} is not JSON: {error}"));
        serde_json::from_str(&text(what, bytes, label).map_err(|_| not_json(error))?).map_err(not_json)
    })
}

/// `bytes` in the encoding of their byte-order mark, or else in that of `label`, or else in UTF-8.
fn text(what: &str, bytes: &[u8], label: Option<&str>) -> Result<String, HookRefusal> {
    let named = label.and_then(Encoding::named);
    // The field of a form may have a zero byte.
    let decoded = fleet_text::decode(bytes, Some(named.unwrap_or(Encoding::UTF_8)));
    decoded.map(|(text, _)| text.into_owned()).map_err(|_| {
        let encoding = Encoding::of_mark(bytes).map(|(marked, _)| marked).or(named).unwrap_or(Encoding::UTF_8);
        let advice =
            if named.is_none() { "; name its `charset`, or send it as a file of a multipart form" } else { "" };
        let message = format!("{what} is not text in {}{advice}", encoding.name().to_uppercase());
        refused(StatusCode::UNSUPPORTED_MEDIA_TYPE, message)
    })
}

/// The names and values of a form or a query.
pub(super) fn pairs(encoded: &[u8]) -> Vec<Pair> {
    let decode = |part: &[u8]| {
        let spaced: Vec<u8> = part.iter().map(|byte| if *byte == b'+' { b' ' } else { *byte }).collect();
        percent_decode(&spaced).collect()
    };
    let pair = |field: &[u8]| {
        let mut parts = field.splitn(2, |byte| *byte == b'=');
        (decode(parts.next().unwrap_or_default()), decode(parts.next().unwrap_or_default()))
    };
    encoded.split(|byte| *byte == b'&').filter(|field| !field.is_empty()).map(pair).collect()
}

/// The fields of a form or a query, in the encoding `label`.
pub(super) fn fields(what: &str, encoded: &[u8], label: Option<String>) -> Result<Map<String, Value>, HookRefusal> {
    let (pairs, mut fields) = (pairs(encoded), Map::new());
    // An ordinary field can have such a name, so it counts only where UTF-8 does not fit.
    let is_utf_8 = pairs.iter().flat_map(|(name, value)| [name, value]).all(|part| std::str::from_utf8(part).is_ok());
    let own = pairs.iter().find(|(name, _)| !is_utf_8 && CHARSET_FIELDS.contains(&name.as_slice()));
    let label = label.or_else(|| own.map(|(_, label)| String::from_utf8_lossy(label).into_owned()));
    // Names and values are ASCII with escapes, so browsers use UTF-8 in place of UTF-16.
    let label = label.as_deref().filter(|label| Encoding::named(label).is_some_and(|named| !named.is_utf16()));
    for (name, value) in &pairs {
        add(&mut fields, text(what, name, label)?, text(what, value, label)?.into());
    }
    Ok(finished(fields))
}

/// The fields of a multipart form. A file is an object with its bytes in Base64.
async fn parts(content_type: &str, body: Bytes) -> Result<Map<String, Value>, HookRefusal> {
    let damaged = |error: multer::Error| invalid(format!("cannot read the multipart body: {error}"));
    let boundary = multer::parse_boundary(content_type).map_err(damaged)?;
    let mut form = multer::Multipart::new(stream::iter([Ok::<_, Infallible>(body)]), boundary);
    let mut fields = Map::new();
    while let Some(part) = form.next_field().await.map_err(damaged)? {
        let name = part.name().ok_or_else(|| invalid("a part of the multipart body has no name in UTF-8"))?.to_owned();
        let (file, headers) = (part.file_name().map(unescaped), part.headers().clone());
        let (mut bytes, content_type) =
            (part.bytes().await.map_err(damaged)?, header_text(&headers, header::CONTENT_TYPE));
        match header_text(&headers, "content-transfer-encoding").to_ascii_lowercase().as_str() {
            "" | "7bit" | "8bit" | "binary" => {}
            "base64" => {
                let letters: Vec<u8> = bytes.iter().copied().filter(|byte| !byte.is_ascii_whitespace()).collect();
                bytes = STANDARD.decode(letters).map_err(|_| invalid("a part of the form is not Base64"))?.into();
            }
            _ => return Err(invalid("a part of the form has a `Content-Transfer-Encoding` other than base64")),
        }
        let (label, what) = (charset(content_type, &bytes), "a field of the form");
        let disposition =
            headers.get(header::CONTENT_DISPOSITION).map(|value| String::from_utf8_lossy(value.as_bytes()));
        let disposition = disposition.unwrap_or_default();
        let value = match essence(content_type).as_str() {
            // A browser sends this for a field without a chosen file.
            _ if file.as_deref() == Some("") && bytes.is_empty() => Value::Null,
            // The library returns no name of a file that is not in UTF-8.
            _ if file.is_some() || disposition.contains("; filename") => json!({
                "filename": extended_name(&disposition).or(file),
                "contentType": Some(content_type).filter(|text| !text.is_empty()),
                "bytes": bytes.len(),
                "base64": STANDARD.encode(&bytes),
            }),
            kind if is_json(kind) => json_value(what, &bytes, label.as_deref())?,
            _ => text(what, &bytes, label.as_deref())?.into(),
        };
        add(&mut fields, unescaped(&name), value);
    }
    Ok(finished(fields))
}

/// A name in a multipart form. The HTML standard escapes only these characters.
pub(super) fn unescaped(name: &str) -> String {
    name.replace("%22", "\"").replace("%0D", "\r").replace("%0A", "\n")
}

/// The name of a file in the parameter `filename*`, which .NET sends beside a garbled `filename`.
fn extended_name(disposition: &str) -> Option<String> {
    let value = disposition.split_once("; filename*=")?.1.split(';').next()?;
    let (label, rest) = value.split_once('\'')?;
    let bytes: Vec<u8> = percent_decode(rest.split_once('\'')?.1.as_bytes()).collect();
    text("the name", &bytes, Some(label)).ok()
}

/// Adds a value to the list of its field.
fn add(fields: &mut Map<String, Value>, name: String, value: Value) {
    if let Value::Array(values) = fields.entry(name).or_insert_with(|| json!([])) {
        values.push(value);
    }
}

/// Only a repeated field stays a list.
fn finished(mut fields: Map<String, Value>) -> Map<String, Value> {
    for field in fields.values_mut() {
        if let Some([only]) = field.as_array_mut().map(Vec::as_mut_slice) {
            *field = only.take();
        }
    }
    fields
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use flate2::Compression;
    use flate2::write::GzEncoder;

    use super::*;

    fn body(content_type: &str, coding: &str, bytes: &[u8]) -> Result<Value, u16> {
        let headers = [(header::CONTENT_TYPE, content_type), (header::CONTENT_ENCODING, coding)];
        let headers = headers.into_iter().map(|(name, value)| (name, value.parse().expect("a value")));
        read(&headers.collect(), bytes, 1_000).map_err(|refusal| refusal.status().as_u16())
    }

    fn gzip(bytes: &[u8]) -> Vec<u8> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        encoder.write_all(bytes).and_then(|()| encoder.finish()).expect("it is in memory")
    }

    #[test]
    fn body_is_read_by_its_type() {
        for (content_type, sent, expected) in [
            ("application/json; charset=utf-8", r#"{"a":1}"#, json!({ "a": 1 })),
            ("application/vnd.github+json", "7", json!(7)),
            (FORM, "a=1&b=&c=x+%2B&c", json!({ "a": "1", "b": "", "c": ["x +", ""] })),
            (FORM, r#"{"a":1}"#, json!({ "a": 1 })),
            ("text/csv", "a,b", json!("a,b")),
            ("text/plain", "7", json!("7")),
            ("", "[1]", json!([1])),
            ("", "hello", json!("hello")),
            ("application/json", "", Value::Null),
        ] {
            assert_eq!(body(content_type, "", sent.as_bytes()), Ok(expected), "{content_type}: {sent}");
        }
        assert_eq!(body("application/json", "", b"{a:1}"), Err(400));
        assert_eq!(body("image/png", "", b"\x89PNG\xff"), Err(415));
    }

    #[test]
    fn text_is_decoded_exactly_or_refused() {
        let (city, latin) = (json!({ "city": "Köln" }), format!("{FORM}; charset=ISO-8859-1"));
        let xml = b"<?xml version='1.0' encoding='ISO-8859-1'?><K\xf6ln/>";
        for (content_type, sent, expected) in [
            (latin.as_str(), b"city=K%F6ln".as_slice(), Ok(city.clone())),
            (&latin, b"city=K%C3%B6ln", Ok(json!({ "city": "KÃ¶ln" }))),
            (FORM, b"charset=windows-1252&a=%80", Ok(json!({ "charset": "windows-1252", "a": "€" }))),
            (FORM, b"charset=gbk&a=%C3%B6", Ok(json!({ "charset": "gbk", "a": "ö" }))),
            (FORM, b"city=K%F6ln", Err(415)),
            ("application/json", "\u{feff}{\"city\":\"Köln\"}".as_bytes(), Ok(city.clone())),
            ("application/json; charset=latin1", b"{\"city\":\"K\xf6ln\"}", Ok(city)),
            ("application/json", b"\xff\xfe7\0", Ok(json!(7))),
            ("application/json", br#""\ud83d""#, Err(400)),
            ("application/xml", xml, Ok(json!("<?xml version='1.0' encoding='ISO-8859-1'?><Köln/>"))),
            ("text/plain; charset=shift_jis", b"\x93\xfa\x96\x7b", Ok(json!("日本"))),
            ("text/plain; charset=shift_jis", b"\x93", Err(415)),
            ("text/xml", b"<?xml encoding='utf-16'?><ab/>", Ok(json!("<?xml encoding='utf-16'?><ab/>"))),
            ("text/plain; charset=utf-16", b"a\0", Ok(json!("a"))),
            ("text/plain; charset=unknown", b"a", Ok(json!("a"))),
        ] {
            assert_eq!(body(content_type, "", sent), expected, "{content_type}: {sent:?}");
        }
    }

    #[test]
    fn compression_is_removed_within_the_limit() {
        let (packed, form) = (gzip(b"a=1"), Ok(json!({ "a": "1" })));
        assert_eq!(
            [body(FORM, "GZIP", &packed), body(FORM, "gzip", b"a=1"), body(FORM, "UTF-8", b"a=1")],
            [(); 3].map(|()| form.clone())
        );
        assert_eq!(body(FORM, "gzip", &packed[..packed.len() - 1]), Err(400));
        assert_eq!(body(FORM, "gzip", &gzip(&[b'a'; 100_000])), Err(413));
        assert_eq!(body(FORM, "br", b"a=1"), Err(415));
    }

    #[test]
    fn multipart_form_has_fields_and_files() {
        let part = |head: &str, content: &[u8]| {
            [b"--b\r\nContent-Disposition: form-data; ", head.as_bytes(), b"\r\n\r\n", content, b"\r\n"].concat()
        };
        let parts = [
            part("name=\"n\"\r\nContent-Type: application/json", b"[1]"),
            part("name=\"n\"\r\nContent-Type: text/plain; charset=latin1", b"\xf6"),
            part("name=\"scan\"; filename=\"\u{e4}.jpg\"\r\nContent-Type: image/jpeg", b"\xff\xd8\r\n"),
        ];
        let (cut, content_type) = (parts.concat(), "multipart/form-data; boundary=b");
        let scan = json!({ "filename": "ä.jpg", "contentType": "image/jpeg", "bytes": 4, "base64": "/9gNCg==" });
        let whole = [cut.as_slice(), b"--b--\r\n"].concat();
        assert_eq!(body(content_type, "", &whole), Ok(json!({ "n": [[1], "ö"], "scan": scan })));
        assert_eq!(body(content_type, "", &cut), Err(400));
        let file = |head: &str, content: &[u8]| {
            let whole = [part(&format!("name=\"f\"; {head}"), content), b"--b--\r\n".to_vec()].concat();
            body(content_type, "", &whole).unwrap()["f"].take()
        };
        assert_eq!(file("filename=\"%22a%22 5%\"", b"1")["filename"], "\"a\" 5%");
        assert_eq!(file("filename=\"=?utf-8?B?w7Y=?=\"; filename*=utf-8''%C3%B6", b"1")["filename"], "ö");
        assert_eq!(file("filename=\"\"", b""), Value::Null);
    }
}
