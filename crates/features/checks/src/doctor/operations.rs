//! The checks of `doctor` about configuration, logs, backups and alerts. Pure. A healthy new fleet has no warning.

use std::time::Duration;

use fleet_core::Error;
use fleet_core::time::age;
use fleet_protocol::check::Check;
use fleet_protocol::pb::v1;

/// Most keys or outputs that a check names.
const NAMED_MAX: usize = 8;
/// Age of the newest backup above which there is a warning: a day, and two hours for the next daily backup to finish.
const BACKUP_AGE_MAX: Duration = Duration::from_secs(26 * 60 * 60);

/// Whether a node runs with the settings in its files.
pub fn configuration(pending: &v1::ConfigChanges) -> Check {
    let keys = |reloadable: bool| {
        let changes = pending.changes.iter().filter(|change| change.reloadable == reloadable);
        named(changes.map(|change| change.key.clone()))
    };
    let finding = if let Some(problem) = pending.problems.first() {
        let next_step = "Correct the file before the node restarts. `fleetctl config diff` lists all errors.";
        Some((format!("the file has become invalid: {problem}"), next_step))
    } else if let Some(keys) = keys(false) {
        Some((format!("changes need a restart: {keys}"), "Restart fleetd on this node."))
    } else {
        keys(true).map(|keys| (format!("changes are not applied yet: {keys}"), "Run `fleetctl config reload`."))
    };
    check("configuration", "the node runs with the settings in its files", finding)
}

/// Whether the nodes of a site agree where they must.
pub fn equal_settings(differences: &[v1::ConfigDifference]) -> Check {
    let keys =
        differences.iter().filter(|difference| difference.must_be_equal).map(|difference| difference.key.clone());
    let next_step = "Use the same values on all nodes of the site. `fleetctl config diff` shows them.";
    let finding = named(keys).map(|keys| (format!("nodes differ in {keys}"), next_step));
    check("equal settings", "the nodes agree on the settings of the site", finding)
}

/// Whether all log outputs accept lines, from the `metrics` of a node.
pub fn log_outputs(metrics: &str) -> Check {
    let outputs = failing(metrics, "fleet_log_output_failing");
    let next_step =
        "Check the disk, pipe or server of the output. For files and servers, `fleetctl logs` shows the cause.";
    check("log outputs", "all outputs accept lines", outputs.map(|outputs| (format!("failing: {outputs}"), next_step)))
}

/// Whether Vault has served the last request for each secret, from the `metrics` of a node. No check before the first one.
pub fn vault(metrics: &str) -> Option<Check> {
    samples(metrics, "fleet_vault_failing").next()?;
    let next_step = "The error of the failed job has the cause. Check the server, its seal and the node's login.";
    let finding = failing(metrics, "fleet_vault_failing").map(|names| (format!("cannot read: {names}"), next_step));
    Some(check("vault", "the last requests were served", finding))
}

/// Whether the last backup has succeeded and is recent, from the `metrics` of the leader. No check without backups.
pub fn backups(metrics: &str) -> Option<Check> {
    let gauge = |name| samples(metrics, name).next().map(|(_, value)| value);
    if gauge("fleet_backup_failed").is_some_and(|failed| failed > 0.0) {
        let next_step = "Run `fleetctl backup create` to see the cause.";
        return Some(Check::warn("backups", "the last backup failed, or could not delete the old ones", next_step));
    }
    let since = Duration::try_from_secs_f64(gauge("fleet_backup_age_seconds")?).ok()?;
    let detail = format!("the age of the newest backup is {}", age(since));
    let next_step = "Run `fleetctl backup create`, and check the schedule with `fleetctl backup plan show`.";
    Some(Check::warn_if(since > BACKUP_AGE_MAX, "backups", detail, next_step))
}

/// Whether alerts fire or notifications fail, from the `metrics` of the leader.
pub fn alerts(metrics: &str) -> Check {
    let firing: f64 = samples(metrics, "fleet_alerts_firing").map(|(_, count)| count).sum();
    let finding = match failing(metrics, "fleet_notification_failing") {
        Some(receivers) => Some((format!("notifications fail: {receivers}"), "`fleetctl alert list` shows the cause.")),
        None => (firing > 0.0).then(|| (format!("firing alerts: {firing}"), "Run `fleetctl alert list`.")),
    };
    check("alerts", "no alert fires", finding)
}

/// The values of the only label of those gauges called `name` that are not 0.
fn failing(metrics: &str, name: &str) -> Option<String> {
    let failing = samples(metrics, name).filter(|(_, value)| *value > 0.0);
    named(failing.map(|(labels, _)| labels.split('"').nth(1).unwrap_or_default().to_owned()))
}

/// The result in place of the checks that could not run because of `error`.
pub fn not_run(error: &Error) -> Check {
    let detail = format!("configuration, log outputs, alerts and backups were not checked: {error}");
    Check::warn("configuration", detail, "Run `fleetctl doctor` again, and check the node's log.")
}

/// A warning with the `finding` and its next step, otherwise `ok` with the text `fine`.
fn check(name: &str, fine: &str, finding: Option<(String, &str)>) -> Check {
    finding.map_or_else(|| Check::ok(name, fine), |(detail, next_step)| Check::warn(name, detail, next_step))
}

/// The first `names` with commas; `None` if there are none.
fn named(names: impl Iterator<Item = String>) -> Option<String> {
    let mut names: Vec<String> = names.collect();
    if names.len() > NAMED_MAX {
        let more = names.split_off(NAMED_MAX).len();
        names.push(format!("and {more} more"));
    }
    (!names.is_empty()).then(|| names.join(", "))
}

/// The labels and values of the metric `name`, in the text format of Prometheus.
fn samples<'a>(metrics: &'a str, name: &'a str) -> impl Iterator<Item = (&'a str, f64)> {
    metrics.lines().filter_map(move |line| {
        let (labels, value) = line.strip_prefix(name)?.rsplit_once(' ')?;
        (labels.is_empty() || labels.starts_with('{')).then_some((labels, value.parse().ok()?))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gauges_decide_about_backups_and_log_outputs() {
        let backup = |metrics: &str| backups(metrics).map(|check| check.verdict.as_str());
        assert_eq!(backup("fleet_backup_failed 0\n"), None, "a new fleet has no backup");
        assert_eq!(backup("fleet_backup_failed 0\nfleet_backup_age_seconds 86400\n"), Some("ok"));
        assert_eq!(backup("fleet_backup_age_seconds 200000\n"), Some("warn"));
        assert_eq!(backup("fleet_backup_failed 1\nfleet_backup_age_seconds 5\n"), Some("warn"));
        let check =
            log_outputs("fleet_log_output_failing{output=\"file\"} 0\nfleet_log_output_failing{output=\"http\"} 1\n");
        assert_eq!((check.verdict.as_str(), check.detail.as_str()), ("warn", "failing: http"));
        assert_eq!(log_outputs("").verdict.as_str(), "ok");
    }
}
