//! The small sections with defaults and limits: `access`, `schedules`, `workflows` and `robot.browser`.

use std::time::Duration;

use fleet_effects::BrowserDefaults;
use fleet_submission::Preferences;

use super::Section;
use super::backup::read_zone;

/// Longest sign-in, hours: a year.
const SESSION_HOURS_MAX: u64 = 8_784;
/// A lower limit for workflow files would refuse nearly all of them.
const WORKFLOW_BYTES_MIN: u64 = 1_024;

pub(super) fn read(top: &mut Section<'_>) -> Preferences {
    let default = Preferences::default();
    let mut access = top.section("access");
    let hours = access.number("session-hours", 1, SESSION_HOURS_MAX);
    access.finish();
    let mut schedules = top.section("schedules");
    let zone = read_zone(&mut schedules).filter(|zone| zone != "UTC");
    schedules.finish();
    let mut workflows = top.section("workflows");
    let bytes = workflows.number("file-bytes", WORKFLOW_BYTES_MIN, default.workflow_bytes as u64);
    workflows.finish();
    Preferences {
        session: hours.map_or(default.session, |hours| Duration::from_secs(hours * 3_600)),
        zone,
        workflow_bytes: bytes.and_then(|bytes| bytes.try_into().ok()).unwrap_or(default.workflow_bytes),
    }
}

pub(super) fn read_browser(mut browser: Section<'_>) -> BrowserDefaults {
    let default = BrowserDefaults::default();
    let defaults = BrowserDefaults {
        headless: browser.boolean("headless").unwrap_or(default.headless),
        timeout_ms: browser.number("timeout-ms", 1, 3_600_000).unwrap_or(default.timeout_ms),
    };
    browser.finish();
    defaults
}
