//! The check in `status` and `doctor` while the site is paused for maintenance.

use fleet_core::{Clock, SystemClock};
use fleet_protocol::pb::v1;
use fleet_site_access::Site;
use fleet_store::state::pause;

/// The warning of the node `own`; `None` without a pause. Other checks report a store that cannot be read.
pub(super) fn check(site: &Site, own: &str) -> Option<v1::Check> {
    let pause = pause::at(&site.reader().ok()?, SystemClock.now()).ok()??;
    let separator = if pause.reason.is_empty() { "" } else { ": " };
    Some(v1::Check {
        name: "maintenance".to_owned(),
        node: own.to_owned(),
        result: "warn".to_owned(),
        detail: format!("no job starts until {}{separator}{}", pause.until, pause.reason),
        next_step: "To end the pause earlier, run `fleetctl maintenance disable`.".to_owned(),
    })
}
