//! The help texts of metrics that are recorded by name in several crates.

use metrics::{counter, describe_gauge};

use super::log_writer::DROPPED_LINES;

const DESCRIPTIONS: &[(&str, &str)] = &[
    ("casare_api_requests_total", "HTTP requests"),
    ("casare_jobs_queue_depth", "Queued jobs"),
    ("casare_robots_active", "Live nodes"),
    ("casare_workflows_total", "Ended jobs by status; add up all nodes"),
    ("fleet_backup_age_seconds", "Age of the site's newest good backup; on the leader"),
    ("fleet_backup_failed", "1 if the last backup to `backup.to` failed; on the leader"),
    ("fleet_catalog_bytes", "Size of the catalog"),
    ("fleet_catalog_conflicts_total", "Versions for which two files were deployed at the same time"),
    ("fleet_catalog_deletions", "Stored deletions of workflows"),
    ("fleet_catalog_entries", "Deployed workflows"),
    ("fleet_catalog_revocations", "Stored revocations of certificates"),
    ("fleet_catalog_rows_held_back_total", "Received catalog entries that wait because their clock is ahead"),
    ("fleet_catalog_rows_received_total", "Received catalog entries"),
    ("fleet_catalog_rows_refused_total", "Received catalog entries that were invalid"),
    ("fleet_catalog_site_bytes_sent_total", "Bytes sent to other sites to compare catalogs"),
    ("fleet_catalog_site_syncs_total", "Comparisons of the catalog with other sites, by result"),
    ("fleet_catalog_syncs_total", "Comparisons of the catalog with nodes of this site, by result"),
    ("fleet_courier_letters_under_way", "Messages to another site without a reply"),
    ("fleet_courier_moves_under_way", "Jobs in messages to another site without a reply"),
    ("fleet_courier_sent_bytes_total", "Bytes of messages that another site acknowledged"),
    ("fleet_dropped_journals", "Refused journals that were deleted to save space"),
    ("fleet_function_calls_total", "Calls of built-in functions by playbooks, by outcome"),
    ("fleet_group_blobs_missing", "Large inputs and results that this node still has to fetch"),
    ("fleet_group_elections_started", "Elections that this node requested"),
    ("fleet_group_entry_commands", "Commands per log entry"),
    ("fleet_job_files", "Files of jobs on this node"),
    ("fleet_job_files_bytes", "Disk space of the files of jobs on this node"),
    ("fleet_jobs", "Jobs of the site by state"),
    ("fleet_kept_journals", "Results from work while disconnected that still have to be delivered"),
    (DROPPED_LINES, "Log lines that could not be written"),
    ("fleet_log_output_dropped_total", "Log lines or spans that an output has lost"),
    ("fleet_log_output_failing", "Whether a log output fails: 0 or 1"),
    ("fleet_log_output_waiting_bytes", "Memory of the log lines or spans that wait for a server"),
    ("fleet_refused_records", "Results of a disconnected robot that were refused because the job was reassigned"),
    ("fleet_schedule_lateness_seconds", "Time between a tick of a schedule and the acceptance of its job"),
    ("fleet_schedule_ticks_total", "Processed ticks of schedules, by result"),
    ("fleet_secret_reads_total", "Requests of the robot for secrets of the site or of Vault, by source and result"),
    ("fleet_store_commit_operations", "Operations per commit to disk"),
    ("fleet_store_commit_seconds", "Duration of commits to disk"),
    ("fleet_store_reads_total", "Read transactions"),
    ("fleet_task_events_dropped_total", "Events about tasks that the site did not accept in time"),
    ("fleet_webhook_requests_total", "Requests to webhooks, by HTTP status"),
];

/// Registers the texts. The counter of lost log lines starts at 0, so that an alert also sees the first increase.
pub(super) fn register() {
    for (name, text) in DESCRIPTIONS {
        // The exporter takes the type from the metric itself.
        describe_gauge!(*name, *text);
    }
    counter!(DROPPED_LINES).increment(0);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counter_of_lost_log_lines_starts_at_zero() {
        let recorder = metrics_exporter_prometheus::PrometheusBuilder::new().build_recorder();
        metrics::with_local_recorder(&recorder, register);
        let text = recorder.handle().render();
        assert!(text.lines().any(|line| line == "fleet_log_lines_dropped_total 0"), "{text}");
    }
}
