//! Reads the JSON of a response. Pure.

use fleet_tool_api::without_lone_surrogates;
use fleet_workflow::machine::event::Json;

/// The value of `json`. Half of a UTF-16 pair, such as a cut emoji, becomes U+FFFD.
pub(super) fn parse(json: &str) -> serde_json::Result<Json> {
    Json::parse(json).or_else(|_| Json::parse(&without_lone_surrogates(json)))
}
