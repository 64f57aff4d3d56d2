//! The constants and rules of the Model Context Protocol that its servers and clients in Fleet share.
//!
//! Robots and tool servers exchange additional values in `_meta`. Other clients ignore them.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

/// In a request: the same text for all runs of one task.
pub const IDEMPOTENCY_KEY: &str = "fleet/idempotencyKey";
/// In a request: `true` if the client reads `structuredContent`, so that a result need not repeat it as text.
pub const OMITS_TEXT: &str = "fleet/omitsText";
/// In a result: `false` if no later call depends on this session.
pub const HAS_STATE: &str = "fleet/hasState";
/// In a failed result: `type` and `status` of the workflow's error.
pub const ERROR: &str = "fleet/error";
/// The beginning of the URI of a file in a result. Its name follows.
pub const FILE_URI: &str = "fleet-file:";

/// Largest request, in bytes.
pub const REQUEST_BYTES_MAX: usize = 16 << 20;

/// The versions of the protocol in which a session begins with `initialize`, the latest first.
pub const VERSIONS_WITH_SESSIONS: [&str; 4] = ["2025-11-25", "2025-06-18", "2025-03-26", "2024-11-05"];
/// The version in which each request names its version. Tool servers have state, so they do not offer it.
pub const SESSIONLESS: &str = "2026-07-28";

/// The version of a session whose client asks for `wanted`.
pub fn agreed_version(wanted: &Value) -> &'static str {
    VERSIONS_WITH_SESSIONS.into_iter().find(|version| wanted == version).unwrap_or(VERSIONS_WITH_SESSIONS[0])
}

/// `text` as the value of a header. It is encoded only if it is no valid header, or if it looks like encoded text.
pub fn header_text(text: &str) -> String {
    let is_valid = text.bytes().all(|byte| matches!(byte, b' '..=b'~')) && text.trim() == text;
    let looks_encoded = text.starts_with("=?base64?") && text.ends_with("?=");
    if is_valid && !looks_encoded { text.to_owned() } else { encoded_header(text) }
}

/// `text` in the form with Base64, which a client may choose for any value of a header.
pub fn encoded_header(text: &str) -> String {
    format!("=?base64?{}?=", STANDARD.encode(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn header_text_is_encoded_only_if_necessary() {
        for (text, expected) in [
            ("file:///a b", "file:///a b"),
            (" padded ", "=?base64?IHBhZGRlZCA=?="),
            ("line1\nline2", "=?base64?bGluZTEKbGluZTI=?="),
            ("=?base64?literal?=", "=?base64?PT9iYXNlNjQ/bGl0ZXJhbD89?="),
        ] {
            assert_eq!(header_text(text), expected);
        }
    }
}
