//! The comparison of nodes, and the checks of `doctor`.

use fleet_diagnostics::checks::{backups, equal_settings, log_outputs};
use fleet_diagnostics::comparison::differences;

use crate::parse;

#[test]
fn comparison_finds_differences_in_hidden_values() {
    let node = |name: &str, secret: &str, slots: &str| {
        let text = format!("node: {{name: {name}}}\noidc: {{client-secret: {secret}}}\nrobot: {{slots: {slots}}}");
        (name.to_owned(), parse(&text, &[]).with_defaults().entries())
    };
    let found = differences(&[node("a", "one", "4"), node("b", "two", "'4'"), node("c", "one", "4")]);
    assert_eq!(found.iter().map(|difference| &difference.key).collect::<Vec<_>>(), ["oidc.client-secret"]);
    let variants: Vec<_> =
        found[0].variants.iter().map(|one| format!("{} {}", one.value, one.nodes.join(","))).collect();
    assert_eq!(variants, ["\"(hidden)\" a,c", "\"(hidden)\" b"]);
    assert_eq!(equal_settings(&found).result, "warn");
    assert_eq!(equal_settings(&differences(&[node("a", "one", "4"), node("b", "one", "5")])).result, "ok");
}

#[test]
fn gauges_decide_about_backups_and_log_outputs() {
    let backup = |metrics: &str| backups(metrics).map(|check| check.result);
    assert_eq!(backup("fleet_backup_failed 0\n"), None, "a new fleet has no backup");
    assert_eq!(backup("fleet_backup_failed 0\nfleet_backup_age_seconds 86400\n").as_deref(), Some("ok"));
    assert_eq!(backup("fleet_backup_age_seconds 200000\n").as_deref(), Some("warn"));
    assert_eq!(backup("fleet_backup_failed 1\nfleet_backup_age_seconds 5\n").as_deref(), Some("warn"));
    let check =
        log_outputs("fleet_log_output_failing{output=\"file\"} 0\nfleet_log_output_failing{output=\"http\"} 1\n");
    assert_eq!((check.result.as_str(), check.detail.as_str()), ("warn", "failing: http"));
    assert_eq!(log_outputs("").result, "ok");
}
