//! The switch for planned downtime that runbooks call at a load balancer. Here it pauses all sites.

use fleet_operations::maintenance::{DISABLE, ENABLE};
use serde_json::json;

use super::request::{Reply, Request, ok};

/// The length of a pause whose request names no end, milliseconds: runbooks send no body.
const DURATION_DEFAULT_MS: usize = 3_600_000;

pub(super) async fn enable(request: Request) -> Reply {
    let (until, reason) = (request.optional("until")?, request.optional("reason")?);
    let duration = request.number("durationMs", 1..=usize::MAX)?.or(until.is_none().then_some(DURATION_DEFAULT_MS));
    ok(request.run(ENABLE, json!({ "until": until, "durationMs": duration, "reason": reason })).await?)
}

pub(super) async fn disable(request: Request) -> Reply {
    ok(request.run(DISABLE, json!({})).await?)
}
