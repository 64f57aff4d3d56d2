//! The log filter for a level or for directives. Pure.
//!
//! Invariant: errors are hidden only by `off`. A misspelled level is refused: the subscriber would read it as the name of
//! the only module that may log.

use tracing_subscriber::filter::LevelFilter;

/// Public names for parts of the daemon, and the modules that log for them.
const ALIASES: &[(&str, &str)] = &[
    ("fleetd::authorities", "fleet_sites::authorities"),
    ("fleetd::daemon::custody", "fleet_gateway::custody"),
    ("fleetd::grpc", "fleet_gateway"),
    ("fleetd::grpc", "fleet_services"),
    ("fleetd::http", "fleet_http"),
    ("fleetd::listener", "fleet_listener"),
    ("fleetd::notes", "fleet_sites::notes"),
    ("fleetd::ports", "fleet_gateway"),
    ("fleetd::ports", "fleet_runtime"),
    ("fleetd::sites", "fleet_sites"),
    ("fleetd::trust", "fleet_sites::vouching"),
    ("fleetd::trust", "fleet_trust"),
];

/// The directives for `text`, with verbose libraries turned down unless `text` names them. `None` if it is neither a
/// level nor directives.
pub(super) fn directives(text: &str) -> Option<String> {
    let parts: Vec<&str> = text.split(',').map(str::trim).filter(|part| !part.is_empty()).collect();
    let has_default = parts.iter().any(|part| level(part).is_some());
    let read: Vec<String> = parts.iter().map(|part| directive(part, has_default)).collect::<Option<_>>()?;
    let all = if has_default { read.join(",") } else { format!("error,{}", read.join(",")) };
    Some(if all.contains('=') { with_own_crates(&all) } else { format!("{all},openraft=off,ractor_cluster=warn") })
}

/// One directive with the usual spelling of its level. Beside a level for everything, a single word is a module.
fn directive(part: &str, has_default: bool) -> Option<String> {
    // Filters for spans have their own syntax, which the subscriber checks.
    if part.contains('[') {
        return Some(part.to_owned());
    }
    match part.split_once('=') {
        Some((module, word)) => Some(format!("{module}={}", level(word)?)),
        None if part.starts_with("fleet") || (has_default && level(part).is_none()) => Some(format!("{part}=trace")),
        None => Some(level(part)?.to_string()),
    }
}

fn level(word: &str) -> Option<LevelFilter> {
    match word.to_ascii_lowercase().as_str() {
        "warning" => Some(LevelFilter::WARN),
        "err" | "critical" | "fatal" => Some(LevelFilter::ERROR),
        other => other.parse().ok(),
    }
}

/// `directives`, with those for `fleetd` copied to the crates behind it. Explicit directives for a crate win.
fn with_own_crates(directives: &str) -> String {
    let mut all = Vec::new();
    for (target, level) in directives.split(',').filter_map(|directive| directive.trim().split_once('=')) {
        for (alias, module) in ALIASES {
            if target.starts_with("fleetd") && alias.starts_with(target) {
                all.push(format!("{module}={level}"));
            } else if let Some(rest) = target.strip_prefix(alias) {
                all.push(format!("{module}{rest}={level}"));
            }
        }
    }
    all.push(directives.to_owned());
    all.join(",")
}

#[cfg(test)]
mod tests {
    use tracing_subscriber::EnvFilter;

    use super::*;

    #[test]
    fn directives_for_fleetd_reach_its_crates() {
        let all = with_own_crates("info,fleetd=debug,fleet_http=warn");
        assert!(all.contains("fleet_services=debug") && all.ends_with("info,fleetd=debug,fleet_http=warn"), "{all}");
        assert_eq!(with_own_crates("fleetd::sites::hub=trace"), "fleet_sites::hub=trace,fleetd::sites::hub=trace");
        assert_eq!(with_own_crates("info,fleet_node=debug"), "info,fleet_node=debug");
        assert!(EnvFilter::try_new(all).is_ok());
    }

    #[test]
    fn no_spelling_of_a_level_hides_errors() {
        for (text, expected) in [
            ("WARNING", Some("warn,openraft=off,ractor_cluster=warn")),
            ("Error", Some("error,openraft=off,ractor_cluster=warn")),
            (" info ", Some("info,openraft=off,ractor_cluster=warn")),
            ("critical", Some("error,openraft=off,ractor_cluster=warn")),
            ("info,fleet_node=DEBUG", Some("info,fleet_node=debug")),
            ("fleet_node=debug", Some("error,fleet_node=debug")),
            ("fleet_node", Some("error,fleet_node=trace")),
            ("warn,fleet_node[job]=debug", Some("warn,fleet_node[job]=debug")),
            ("info,hyper", Some("info,hyper=trace")),
            ("verbose", None),
            ("information overload", None),
            ("info,fleet_node=verbose", None),
        ] {
            let read = directives(text);
            assert_eq!(read.as_deref(), expected, "{text}");
            assert!(read.is_none_or(|read| EnvFilter::try_new(read).is_ok()), "{text}");
        }
    }
}
