//! The help texts of all metrics.

use metrics::{counter, describe_gauge};

use super::log_writer::DROPPED_LINES;

/// Names and texts. The reference page is generated from them.
#[rustfmt::skip]
pub(super) const DESCRIPTIONS: &[(&str, &str)] = &[
    ("casare_active_jobs", "Slots of this node that are in use"),
    ("casare_api_requests_total", "HTTP requests by `method` and `endpoint`, the pattern of the route"),
    ("casare_cpu_usage_percent", "The same as `cpu_usage_percent`"),
    ("casare_disk_usage_percent", "Used share of the disk with the data directory"),
    ("casare_job_duration_seconds", "Time from the submission of a job to its end. Add up all nodes"),
    ("casare_jobs_completed_total", "Ended jobs by `status`, their final state, without the designer's test runs. Add up all nodes"),
    ("casare_jobs_pending", "Queued jobs of the site"),
    ("casare_jobs_queue_depth", "Queued jobs"),
    ("casare_jobs_running", "Jobs of the site that use a slot"),
    ("casare_memory_usage_bytes", "Resident memory of this process"),
    ("casare_node_duration_seconds", "Duration of the steps of this robot, by `type`"),
    ("casare_nodes_executed_total", "Steps of this robot by `type`: `http`, `grpc`, `tool`, `a2a`, `process`, `message` or `other`"),
    ("casare_robots_active", "Live nodes"),
    ("casare_robots_total", "Nodes of the site by `status`: `idle`, `busy`, `offline`, or `maintenance` while drained. Without a copy, the first two may be NaN"),
    ("casare_schedule_next_run_seconds", "Time until the next tick of any schedule; NaN if there is none"),
    ("casare_schedule_runs_total", "Jobs that schedules started. Add up all nodes"),
    ("casare_schedules_active", "Schedules that start jobs"),
    ("casare_workflow_duration_seconds", "Time from the first start of a job to its end. Add up all nodes"),
    ("casare_workflows_total", "Ended jobs by `status`: `success`, or `failed` for all others. Add up all nodes"),
    ("cpu_usage_percent", "Use of the machine's processors or of the container's quota in the last minute"),
    ("error_rate", "Failed jobs of the site per minute, averaged over five minutes"),
    ("fleet_alerts_firing", "Firing alerts of the site; 0 except on the leader"),
    ("fleet_approval_response_seconds", "Time from the request of an approval to a person's decision. Add up all nodes"),
    ("fleet_approvals_expired_total", "Approvals that nobody decided in time. Add up all nodes"),
    ("fleet_audit_entries_lost_total", "Entries that the audit log lacks"),
    ("fleet_backup_age_seconds", "Age of the site's newest good backup; on the leader"),
    ("fleet_backup_failed", "1 if the last backup to `backup.to` failed; on the leader"),
    ("fleet_catalog_bytes", "Size of the catalog; the limit is 256 MiB"),
    ("fleet_catalog_conflicts_total", "Versions for which two files were deployed at the same time"),
    ("fleet_catalog_deletions", "Stored deletions of workflows"),
    ("fleet_catalog_entries", "Deployed workflows"),
    ("fleet_catalog_revocations", "Stored revocations of certificates"),
    ("fleet_catalog_rows_held_back_total", "Received catalog entries that wait because their clock is ahead"),
    ("fleet_catalog_rows_received_total", "Received catalog entries"),
    ("fleet_catalog_rows_refused_total", "Received catalog entries that were invalid"),
    ("fleet_catalog_site_bytes_sent_total", "Bytes sent to other sites to compare catalogs"),
    ("fleet_catalog_site_syncs_total", "Comparisons of the catalog with other sites, by `result`"),
    ("fleet_catalog_syncs_total", "Comparisons of the catalog with nodes of this site, by `result`"),
    ("fleet_certificate_expiry_seconds", "Time until the certificate of this node expires"),
    ("fleet_clock_error_seconds", "How far the machine's clock is ahead of the site's time; 0 if the site believes it"),
    ("fleet_clock_jump_seconds", "Size of a jump of the clock in the last 15 minutes"),
    ("fleet_clock_probation", "1 while timers and schedules wait because nothing has confirmed the site's time"),
    ("fleet_config_reloads_total", "Reloads of the configuration, by `result`"),
    ("fleet_connections_refused", "Connections whose sign-in or secret is refused; on the leader"),
    ("fleet_connections_stored", "Connections of the site; on the leader. The limit is 1,000"),
    ("fleet_courier_letters_under_way", "Messages to another `site` without a reply"),
    ("fleet_courier_moves_under_way", "Jobs in messages to another `site` without a reply"),
    ("fleet_courier_sent_bytes_total", "Bytes of messages that another `site` acknowledged"),
    ("fleet_credentials_expiring", "Credentials that do not renew themselves and expire soon or have expired, by `kind`"),
    ("fleet_dead_letters_open", "Dead letters of the site that wait for a decision"),
    ("fleet_disk_free_bytes", "Free space on the disk with the data directory"),
    ("fleet_dropped_journals", "Refused journals that were deleted to save space"),
    ("fleet_events_total", "Events that the site stored. Add up all nodes"),
    ("fleet_function_calls_total", "Calls of built-in functions by playbooks, by outcome"),
    ("fleet_group_blobs_missing", "Large inputs and results that this node still has to fetch"),
    ("fleet_group_elections_started", "The same as `fleet_group_elections_started_total`"),
    ("fleet_group_elections_started_total", "Elections that this node requested among several voters"),
    ("fleet_group_entry_commands", "Commands per log entry"),
    ("fleet_history_writes_total", "Writes of the history for reports, on the leader"),
    ("fleet_job_files", "Files of jobs on this node"),
    ("fleet_job_files_bytes", "Disk space of the files of jobs on this node"),
    ("fleet_jobs", "Jobs of the site by `state`"),
    ("fleet_kept_journals", "Results from work while disconnected that still have to be delivered"),
    ("fleet_leader", "1 if this node leads its site, else 0"),
    ("fleet_leader_known", "1 if this node knows the leader of its site, else 0"),
    ("fleet_listener_connections", "Open connections by `protocol`"),
    ("fleet_listener_handshakes_pending", "TLS handshakes in progress"),
    ("fleet_listener_handshakes_total", "TLS handshakes by `outcome`: `admitted`, `refused`, `no_protocol`, `timed_out`, `evicted` or `full`"),
    (DROPPED_LINES, "Log lines that could not be written"),
    ("fleet_log_output_dropped_total", "Log lines or spans that an output has lost"),
    ("fleet_log_output_failing", "Whether a log output fails: 0 or 1"),
    ("fleet_log_output_waiting_bytes", "Memory of the log lines or spans that wait for a server"),
    ("fleet_maintenance_paused", "1 while the site is paused for maintenance"),
    ("fleet_membership_decrypt_fail_total", "Gossip packets that could not be decrypted, by `reason`"),
    ("fleet_membership_dropped_total", "Dropped gossip packets by `reason`"),
    ("fleet_membership_late_seconds", "Delay of the gossip loop"),
    ("fleet_membership_members", "Nodes of this site by `state`, as this node sees them"),
    ("fleet_membership_packets_received_total", "Received gossip packets"),
    ("fleet_membership_packets_sent_total", "Sent gossip packets"),
    ("fleet_membership_suspicion_percent", "Time before a silent node is marked as failed, relative to normal; above 100 on a busy machine"),
    ("fleet_membership_turn_seconds", "Duration of one turn of the gossip loop"),
    ("fleet_membership_wan_members", "Nodes that gossip between sites, by `state`"),
    ("fleet_notification_failing", "1 while a `receiver` does not accept notifications"),
    ("fleet_notifications_total", "Notifications by `receiver` and `result`: `sent`, `failed`, `rejected` or `dropped`"),
    ("fleet_notifications_waiting", "Notifications that this node has to send, by `receiver`"),
    ("fleet_outbox_bytes", "Estimated bytes of the inputs of jobs that wait for another `site`, on the leader"),
    ("fleet_outbox_jobs", "Jobs that wait for another `site`, on the leader; counted up to 10,000"),
    ("fleet_outbox_oldest_seconds", "Waiting time of the oldest job for another `site`, on the leader"),
    ("fleet_polls_failing", "Enabled polling triggers that show an error, on the leader"),
    ("fleet_read_replayed_records_total", "Journal records that were replayed to show the tasks of jobs"),
    ("fleet_read_replays_total", "Replays for readers of jobs and for plans of retries, by their turn: short, long or plan"),
    ("fleet_refused_records", "Results of a disconnected robot that were refused because the job was reassigned"),
    ("fleet_reports_waiting", "Jobs of another `site` with a newer state than it knows, on the leader; counted up to 10,000"),
    ("fleet_robot_leases_lost", "Leases that the robot of this node has lost in the last 15 minutes"),
    ("fleet_schedule_lateness_seconds", "Time between a tick of a schedule and the acceptance of its job"),
    ("fleet_schedule_ticks_total", "Processed ticks of schedules by `result`: `started`, `pending`, `overlapped`, `limit-reached`, `refused`, `fired-early` or `missed`"),
    ("fleet_secret_reads_total", "Requests of the robot for secrets of the site or of Vault, by source and result"),
    ("fleet_service_cpu_percent", "Average use of the processor by the healthy replicas of a `service`; 0 except on the leader"),
    ("fleet_service_failed_percent", "Share of the requests to a `service` that failed in the last 10 s; 0 except on the leader"),
    ("fleet_service_failed_requests_total", "Requests to a `service` through this node that reached no replica, or got a status from 500"),
    ("fleet_service_memory_percent", "Average use of memory by the healthy replicas of a `service`; 0 except on the leader"),
    ("fleet_service_questions_total", "Questions to other nodes for live data of services, `over` a `link` or `grpc`"),
    ("fleet_service_replicas_healthy", "Healthy replicas of a `service`; 0 except on the leader"),
    ("fleet_service_replicas_missing", "Replicas that a `service` should have beyond its healthy ones; 0 except on the leader"),
    ("fleet_service_replicas_wanted", "Replicas that a `service` should have; 0 except on the leader"),
    ("fleet_service_requests_total", "Requests and TCP connections to a `service` through this node"),
    ("fleet_site_dials_total", "Connection attempts to another `site` by `outcome`. Failures are normal if only the other side can connect"),
    ("fleet_site_link_held", "1 if this node has the link to another `site`"),
    ("fleet_site_link_received_bytes_total", "Received bytes by `site` and `topic`"),
    ("fleet_site_link_round_trip_seconds", "Latest round-trip time to another `site`"),
    ("fleet_site_link_sent_bytes_total", "Sent bytes by `site` and `topic`: `gossip`, `courier`, `client`, `tunnel`, `hub`, `registry` or `catalog`"),
    ("fleet_site_link_up", "1 if this site has a link to another `site`, also through a hub"),
    ("fleet_site_link_waiting", "Messages that wait for a link, by `site` and `topic`"),
    ("fleet_site_on_hold", "1 while the site starts no jobs after a restore or recovery"),
    ("fleet_site_others_blocked", "Other sites that report a hold or a full disk; beyond five sites, only the first site counts them"),
    ("fleet_site_silent_seconds", "Time since the last contact with another `site`; absent if there was none"),
    ("fleet_slots", "Slots of the site's nodes that are online"),
    ("fleet_state_used_percent", "Use of each `limit` of state and polling triggers, on the leader"),
    ("fleet_store_commit_operations", "Operations per commit to disk"),
    ("fleet_store_commit_seconds", "Duration of commits to disk"),
    ("fleet_store_reads_total", "Read transactions"),
    ("fleet_stream_lag", "Pending events of the active schedule that is furthest behind, counted up to 10,000"),
    ("fleet_task_events_dropped_total", "Events about tasks that the site did not accept in time"),
    ("fleet_up", "1 if the store and the group of this node run; 0 while `/health` reports `unhealthy`"),
    ("fleet_vault_failing", "1 if the last request to Vault for this `secret` was refused or got no response"),
    ("fleet_webhook_requests_total", "Requests to webhooks by HTTP `status`; 429 means that senders are too fast"),
    ("job_queue_depth", "Queued jobs of the site"),
    ("memory_usage_percent", "Used share of the machine's memory or of the container's limit, without the page cache"),
    ("robot_availability", "Share of the site's nodes that are online, in percent. Drained nodes that are down do not count"),
    ("workflow_duration_p95", "Seconds within which 95 % of the site's jobs of the last hour ended; 0 without jobs"),
    ("workflow_success_rate", "Share of the site's jobs of the last hour that completed, in percent; 100 without jobs. Cancelled jobs do not count"),
];

/// Registers the texts. The counter of lost log lines starts at 0, so that an alert also sees the first increase.
pub(super) fn register() {
    for (name, text) in DESCRIPTIONS {
        // The exporter takes the type from the metric itself.
        describe_gauge!(*name, *text);
    }
    for name in [DROPPED_LINES, "fleet_group_elections_started", "fleet_group_elections_started_total"] {
        counter!(name).increment(0);
    }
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
