//! What the code of a job tells its callers, and the positions of their requests.

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Requests to jobs are read like events, at positions after this one. No event gets that far, and JavaScript reads these numbers
/// exactly.
pub const BEFORE_REQUESTS: u64 = 1 << 52;

/// Whether `position` belongs to the requests to a job, and not to the site's events.
#[must_use]
pub const fn is_of_requests(position: u64) -> bool {
    position >= BEFORE_REQUESTS
}

/// News from a turn of the workflow function. A repeat changes nothing.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Notice {
    /// It has set its state.
    State(Value),
    /// It has read the request with this id.
    Taken(String),
    /// It has responded to a request.
    Response {
        /// The request's id.
        id: String,
        /// The response.
        value: Value,
    },
    /// It has rejected a request.
    Rejection {
        /// The request's id.
        id: String,
        /// The reason.
        message: String,
    },
}
