//! The log filter for a level or for directives. Pure.
//!
//! Invariant: errors are hidden only by `off`. A misspelled level is refused: the subscriber would read it as the name of
//! the only module that may log.

use tracing_subscriber::filter::LevelFilter;

use super::released_names;

/// The directives for `text`, with verbose libraries turned down unless `text` names them. `None` if it is neither a
/// level nor directives.
pub(super) fn directives(text: &str) -> Option<String> {
    let parts: Vec<&str> = text.split(',').map(str::trim).filter(|part| !part.is_empty()).collect();
    let has_default = parts.iter().any(|part| level(part).is_some());
    let read: Vec<String> = parts.iter().map(|part| directive(part, has_default)).collect::<Option<_>>()?;
    let all = if has_default { read.join(",") } else { format!("error,{}", read.join(",")) };
    Some(if all.contains('=') { with_moved_modules(&all) } else { format!("{all},openraft=off,ractor_cluster=error") })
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

/// `directives`, with copies for the modules that have moved since a release. Directives for a later name win.
fn with_moved_modules(directives: &str) -> String {
    [released_names::FIRST, released_names::SECOND, released_names::THIRD]
        .into_iter()
        .fold(directives.to_owned(), with_successors)
}

fn with_successors(directives: String, moves: &[(&str, &str)]) -> String {
    let mut all = Vec::new();
    for (target, level) in directives.split(',').filter_map(|directive| directive.trim().split_once('=')) {
        // A filter for spans follows the module, in brackets.
        let (named, spans) = target.split_at(target.find('[').unwrap_or(target.len()));
        for (old, new) in moves {
            // As for the subscriber, a name covers all modules whose names begin with it.
            if old.starts_with(named) && !new.starts_with(named) {
                all.push(format!("{new}{spans}={level}"));
            } else if let Some(rest) = named.strip_prefix(old).filter(|rest| rest.is_empty() || rest.starts_with("::"))
            {
                all.push(format!("{new}{rest}{spans}={level}"));
            }
        }
    }
    all.push(directives);
    all.join(",")
}

#[cfg(test)]
mod tests {
    use tracing::Level;
    use tracing_subscriber::filter::Targets;

    use super::*;

    #[test]
    fn released_filters_reach_the_moved_modules() {
        for (filter, module, logs) in [
            ("info,fleetd=debug,fleet_http=warn", "fleet_grpc_server::jobs", true),
            ("info,fleetd=debug,fleet_http=warn", "fleet_http_server::hooks", false),
            ("fleet_http=warn,fleetd=debug", "fleet_http_server::hooks", false),
            ("fleetd::sites::hub=trace", "fleet_sites::links", true),
            ("fleetd::sites::hub=trace", "fleet_sites::relay", false),
            ("fleetd::daemon::custody=debug", "fleet_site_access::custody", true),
            ("fleet_services::jobs=debug", "fleet_grpc_server::jobs", true),
            ("fleet_services=debug", "fleet_accounts::keys", true),
            ("fleet_grpc_server::hooks=debug", "fleet_triggers::door", true),
            ("fleetd=debug", "fleet_watchers::mail_triggers::check", true),
            ("fleet_node::robot::jobs=debug", "fleet_node::actors::robot::jobs", true),
            ("fleet_node::robot::jobs=debug", "fleet_node::actors::scheduler", false),
            ("fleet_node=debug,fleet_node::links=warn", "fleet_node::actor_mesh::manager", false),
            ("fleetd::daemon::rotation=debug", "fleetd::daemon::identity::key_rotation", true),
            ("fleet_node::actors::courier=debug", "fleet_node::actors::courier::actor", true),
        ] {
            let targets: Targets = directives(filter).unwrap().parse().unwrap();
            assert_eq!(targets.would_enable(module, &Level::DEBUG), logs, "{filter}: {module}");
        }
    }

    #[test]
    fn no_spelling_of_a_level_hides_errors() {
        for (text, expected) in [
            ("WARNING", Some("warn,openraft=off,ractor_cluster=error")),
            ("Error", Some("error,openraft=off,ractor_cluster=error")),
            (" info ", Some("info,openraft=off,ractor_cluster=error")),
            ("critical", Some("error,openraft=off,ractor_cluster=error")),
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
            assert!(read.is_none_or(|read| tracing_subscriber::EnvFilter::try_new(read).is_ok()), "{text}");
        }
    }
}
