//! The reference page of all metrics, from their descriptions. Pure.

use std::fmt::Write;

use super::descriptions::DESCRIPTIONS;

const INTRODUCTION: &str = "\
# Metrics

<!-- Generated. Change crates/bin/fleetd/src/telemetry/descriptions.rs, then run: fleetd metrics > docs/operations/metrics.md -->

Each node serves Prometheus metrics at `http://NODE:8000/metrics`. Counters start at 0 when the process starts. Some metrics appear
with their first value. [Monitoring](monitoring.md) has a dashboard and alert rules.
";

/// Titles, and the beginnings of the names below them. A metric belongs to the first section that fits.
const SECTIONS: [(&str, &[&str]); 7] = [
    ("Machine", &["cpu_", "memory_", "casare_cpu_", "casare_memory_", "casare_disk_", "fleet_disk_"]),
    (
        "Jobs and robots",
        &[
            "workflow_",
            "job_",
            "robot_",
            "error_",
            "casare_",
            "fleet_job",
            "fleet_robot_",
            "fleet_slots",
            "fleet_schedule_",
            "fleet_approval",
            "fleet_events_",
            "fleet_stream_",
            "fleet_task_",
            "fleet_webhook_",
            "fleet_kept_",
            "fleet_maintenance_",
            "fleet_refused_",
            "fleet_dropped_",
        ],
    ),
    ("Jobs between sites", &["fleet_outbox_", "fleet_reports_", "fleet_courier_"]),
    ("Links between sites", &["fleet_site_"]),
    ("Catalog", &["fleet_catalog_"]),
    ("Internals", &["fleet_membership_", "fleet_group_", "fleet_store_", "fleet_listener_"]),
    ("Operations", &[""]),
];

/// The metrics whose type differs from what their name suggests: `_total` is a counter, anything else a gauge.
const OTHER_TYPES: [(&str, &[&str]); 4] = [
    ("gauge", &["casare_robots_total"]),
    ("counter", &["fleet_group_elections_started"]),
    ("summary", &["fleet_group_entry_commands", "fleet_store_commit_operations"]),
    (
        "histogram",
        &[
            "casare_job_duration_seconds",
            "casare_node_duration_seconds",
            "casare_workflow_duration_seconds",
            "fleet_approval_response_seconds",
            "fleet_membership_late_seconds",
            "fleet_membership_turn_seconds",
            "fleet_schedule_lateness_seconds",
            "fleet_store_commit_seconds",
        ],
    ),
];

/// The page as Markdown.
pub fn reference() -> String {
    let section_of =
        |name: &str| SECTIONS.iter().position(|(_, starts)| starts.iter().any(|start| name.starts_with(start)));
    let mut metrics = DESCRIPTIONS.to_vec();
    metrics.sort_unstable();
    let mut page = INTRODUCTION.to_owned();
    // Writing to a string cannot fail.
    for (position, (title, _)) in SECTIONS.iter().enumerate() {
        let _ = write!(page, "\n## {title}\n\n| metric | type | meaning |\n|---|---|---|\n");
        for (name, text) in metrics.iter().filter(|(name, _)| section_of(name) == Some(position)) {
            let _ = writeln!(page, "| `{name}` | {} | {text} |", type_of(name));
        }
    }
    page
}

fn type_of(name: &str) -> &'static str {
    let usual = if name.ends_with("_total") { "counter" } else { "gauge" };
    OTHER_TYPES.iter().find(|(_, names)| names.contains(&name)).map_or(usual, |(kind, _)| kind)
}
