//! The section `health`: the thresholds of `/health`, and its second port.

use std::net::SocketAddr;

use fleet_monitor::machine::checks::{Threshold, Thresholds};

use super::Section;

/// The settings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HealthSettings {
    /// A second address with only `/health`, `/ready` and `/metrics`.
    pub listen: Option<SocketAddr>,
    /// The thresholds for memory, disk and processors.
    pub thresholds: Thresholds,
}

pub(super) fn read(mut health: Section<'_>) -> HealthSettings {
    let listen = health.string("listen").map(|text| text.parse::<SocketAddr>());
    if matches!(listen, Some(Err(_))) {
        health.problems.push("health.listen: expected address:port, such as 0.0.0.0:8001".to_owned());
    }
    let default = Thresholds::default();
    let thresholds = Thresholds {
        memory: read_threshold(health.section("memory"), default.memory),
        disk: read_threshold(health.section("disk"), default.disk),
        cpu: read_threshold(health.section("cpu"), default.cpu),
    };
    health.finish();
    HealthSettings { listen: listen.and_then(Result::ok), thresholds }
}

/// A default gives way to the other threshold, so that each can be set alone.
fn read_threshold(mut section: Section<'_>, default: Threshold) -> Threshold {
    let (warning, critical) = (section.number("warning", 0, 100), section.number("critical", 0, 100));
    let warning = warning.unwrap_or(default.warning.min(critical.unwrap_or(default.critical)));
    let critical = critical.unwrap_or(default.critical.max(warning));
    if warning > critical {
        section.problems.push(format!("{}: `warning` must not be above `critical`", section.path));
    }
    section.finish();
    Threshold { warning, critical }
}
