//! The log filter for a level or for directives. Pure.
//!
//! Invariant: errors are hidden only by `off`. A misspelled level is refused: the subscriber would read it as the name of
//! the only module that may log.

use tracing_subscriber::filter::LevelFilter;

/// The directives for `text`, with verbose libraries turned down unless `text` names them. `None` if it is neither a
/// level nor directives.
pub(super) fn directives(text: &str) -> Option<String> {
    let parts: Vec<&str> = text.split(',').map(str::trim).filter(|part| !part.is_empty()).collect();
    let has_default = parts.iter().any(|part| level(part).is_some());
    let read: Vec<String> = parts.iter().map(|part| directive(part, has_default)).collect::<Option<_>>()?;
    let all = if has_default { read.join(",") } else { format!("error,{}", read.join(",")) };
    Some(if all.contains('=') { all } else { format!("{all},openraft=off,ractor_cluster=error") })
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

#[cfg(test)]
mod tests {
    use super::*;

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
