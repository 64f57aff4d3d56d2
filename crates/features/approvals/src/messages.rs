//! The built-in functions that the message about an approval needs.

use fleet_core::Error;
use fleet_gateway::functions::FunctionCall;
use serde_json::{Value, json};

use crate::Approvals;

/// The address for the link in the message.
pub(crate) async fn address(approvals: &Approvals, _: FunctionCall) -> Result<Value, Error> {
    Ok(match &approvals.ui_address {
        Some(url) => json!({ "url": url.trim_end_matches('/') }),
        None => warning("the message has no link; set `node.public-url` on the robots"),
    })
}

/// Reports that the message was not sent.
pub(crate) async fn warn_unsent(_: &Approvals, call: FunctionCall) -> Result<Value, Error> {
    let reason = call.arguments["reason"].as_str().unwrap_or_default();
    tracing::warn!(job = %call.job, reason, "approvers were not notified");
    Ok(warning(&format!("approvers were not notified, because {reason}")))
}

/// A result that gives its task the warning `text`.
fn warning(text: &str) -> Value {
    json!({ "warningDetails": [{ "kind": "incomplete", "text": text }] })
}
