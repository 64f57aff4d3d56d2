//! Reads the JSON of a response. Pure.

use fleet_tool_api::without_lone_surrogates;
use serde_json::Value;

/// The value of `json`. Half of a UTF-16 pair, such as a cut emoji, becomes U+FFFD.
pub(super) fn parse(json: &str) -> serde_json::Result<Value> {
    serde_json::from_str(json).or_else(|_| serde_json::from_str(&without_lone_surrogates(json)))
}
