//! Position within the pending rows of one kind for another site. Pure.
//!
//! A scan goes from the oldest row to the newest, batch by batch. It skips rows that the other site rejects; the next
//! scan sends them again. So a rejected job does not block later ones.

use fleet_model::moves::outgoing::Lane;
use fleet_model::moves::record::Serial;

/// Where the next batch starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ScanPosition {
    /// The kind of its rows.
    pub lane: Lane,
    /// The last row covered by this scan; `None` before the first.
    pub after: Option<Serial>,
}
