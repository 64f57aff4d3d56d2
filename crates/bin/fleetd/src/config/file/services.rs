//! The section `services`, and `robot.limits`, which has the units of a service's limits.

use std::net::IpAddr;

use fleet_effects::Limits;
use serde_json::Value;

use super::Section;

pub(super) fn read_listen(mut services: Section<'_>) -> Option<IpAddr> {
    let listen = services.string("listen").map(|text| text.parse::<IpAddr>());
    if matches!(listen, Some(Err(_))) {
        services.problems.push("services.listen: expected an address without a port, such as 0.0.0.0".to_owned());
    }
    services.finish();
    listen.and_then(Result::ok)
}

pub(super) fn read_limits(mut section: Section<'_>) -> Limits {
    let mut read = |name: &str, parse: fn(&str) -> Result<u64, String>| {
        let text = section.take(name).map(|value| match value {
            Value::String(text) => text,
            other => other.to_string(),
        });
        let parsed = text.map_or(Ok(0), |text| parse(&text));
        parsed.map_err(|problem| section.problems.push(format!("{}: {problem}", section.key(name)))).unwrap_or(0)
    };
    let limits = Limits {
        millicores: read("cpus", fleet_compose::processors),
        memory_bytes: read("memory", fleet_compose::memory),
    };
    section.finish();
    limits
}
