//! The check in `status` and `doctor` while the site is paused for maintenance.

use fleet_core::{Clock, site_clock};
use fleet_model::maintenance::pause;
use fleet_protocol::check::Check;
use fleet_site_access::Site;

/// The warning of the node `own`; `None` without a pause. Other checks report a store that cannot be read.
pub(super) fn check(site: &Site, own: &str) -> Option<Check> {
    let pause = pause::at(&site.reader().ok()?, site_clock().due_until()).ok()??;
    let separator = if pause.reason.is_empty() { "" } else { ": " };
    let detail = format!("no job starts until {}{separator}{}", pause.until, pause.reason);
    Some(Check::warn("maintenance", detail, "To end the pause earlier, run `fleetctl maintenance disable`.").at(own))
}
