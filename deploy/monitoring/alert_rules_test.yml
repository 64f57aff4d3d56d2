# Run with `promtool test rules alert_rules_test.yml`. Node `a` leads its site and is just beyond each threshold. Node `b` leads
# another site and is exactly at it. Node `c` follows `a`. Each alert fires for `a` alone, and only after its duration.
rule_files: [alert_rules.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - { series: 'fleet_leader{instance="a"}', values: 1x70 }
      - { series: 'fleet_leader{instance="b"}', values: 1x70 }
      - { series: 'fleet_leader{instance="c"}', values: 0x70 }
      - { series: 'up{instance="a",job="fleet"}', values: 0x70 }
      - { series: 'up{instance="b",job="fleet"}', values: 1x70 }
      - { series: 'fleet_up{instance="a"}', values: 0x70 }
      - { series: 'fleet_up{instance="b"}', values: 1x70 }
      - { series: 'fleet_leader_known{instance="a"}', values: 0x70 }
      - { series: 'fleet_leader_known{instance="b"}', values: 1x70 }
      - { series: 'casare_robots_total{instance="a",status="offline"}', values: 1x70 }
      - { series: 'casare_robots_total{instance="b",status="offline"}', values: 0x70 }
      - { series: 'casare_robots_total{instance="c",status="offline"}', values: 1x70 }
      - { series: 'robot_availability{instance="a"}', values: 79x70 }
      - { series: 'robot_availability{instance="b"}', values: 80x70 }
      - { series: 'robot_availability{instance="c"}', values: 79x70 }
      - { series: 'fleet_site_link_up{instance="a",site="north"}', values: 0x70 }
      - { series: 'fleet_site_link_up{instance="b",site="north"}', values: 1x70 }
      - { series: 'fleet_site_link_up{instance="c",site="north"}', values: 0x70 }
      - { series: 'cpu_usage_percent{instance="a",job="fleet"}', values: 86x70 }
      - { series: 'cpu_usage_percent{instance="b",job="fleet"}', values: 85x70 }
      - { series: 'memory_usage_percent{instance="a",job="fleet"}', values: 91x70 }
      - { series: 'memory_usage_percent{instance="b",job="fleet"}', values: 90x70 }
      - { series: 'casare_disk_usage_percent{instance="a"}', values: 91x70 }
      - { series: 'casare_disk_usage_percent{instance="b"}', values: 90x70 }
      - { series: 'fleet_certificate_expiry_seconds{instance="a"}', values: 259199x70 }
      - { series: 'fleet_certificate_expiry_seconds{instance="b"}', values: 259200x70 }
      - { series: 'fleet_clock_error_seconds{instance="a"}', values: -31x70 }
      - { series: 'fleet_clock_error_seconds{instance="b"}', values: 0x70 }
      - { series: 'fleet_clock_probation{instance="a"}', values: 1x70 }
      - { series: 'fleet_clock_probation{instance="b"}', values: 0x70 }
      - { series: 'fleet_clock_probation{instance="c"}', values: 1x70 }
      - { series: 'fleet_robot_leases_lost{instance="a"}', values: 3x70 }
      - { series: 'fleet_robot_leases_lost{instance="b"}', values: 2x70 }
      - { series: 'fleet_dead_letters_open{instance="a"}', values: 80000x70 }
      - { series: 'fleet_dead_letters_open{instance="b"}', values: 79999x70 }
      - { series: 'fleet_dead_letters_open{instance="c"}', values: 80000x70 }
      - { series: 'fleet_credentials_expiring{instance="a",kind="admin"}', values: 1x70 }
      - { series: 'fleet_credentials_expiring{instance="a",kind="root"}', values: 0x70 }
      - { series: 'error_rate{instance="a"}', values: 11x70 }
      - { series: 'error_rate{instance="b"}', values: 10x70 }
      - { series: 'error_rate{instance="c"}', values: 11x70 }
      - { series: 'workflow_success_rate{instance="a"}', values: 94x70 }
      - { series: 'workflow_success_rate{instance="b"}', values: 95x70 }
      - { series: 'workflow_success_rate{instance="c"}', values: 94x70 }
      - { series: 'workflow_duration_p95{instance="a"}', values: 301x70 }
      - { series: 'workflow_duration_p95{instance="b"}', values: 300x70 }
      - { series: 'workflow_duration_p95{instance="c"}', values: 301x70 }
      - { series: 'job_queue_depth{instance="a"}', values: 101x70 }
      - { series: 'job_queue_depth{instance="b"}', values: 100x70 }
      - { series: 'job_queue_depth{instance="c"}', values: 101x70 }
      - { series: 'fleet_stream_lag{instance="a"}', values: 1001x70 }
      - { series: 'fleet_stream_lag{instance="b"}', values: 1000x70 }
      - { series: 'fleet_stream_lag{instance="c"}', values: 1001x70 }
      - { series: 'fleet_approvals_expired_total{instance="a"}', values: 0+10x70 }
      - { series: 'fleet_approvals_expired_total{instance="b"}', values: 7x70 }
      - { series: 'fleet_site_others_blocked{instance="a"}', values: 1x70 }
      - { series: 'fleet_site_others_blocked{instance="b"}', values: 0x70 }
      - { series: 'fleet_site_others_blocked{instance="c"}', values: 1x70 }
      - { series: 'fleet_site_on_hold{instance="a"}', values: 1x70 }
      - { series: 'fleet_site_on_hold{instance="b"}', values: 0x70 }
      - { series: 'fleet_site_on_hold{instance="c"}', values: 1x70 }
      - { series: 'fleet_polls_failing{instance="a"}', values: 1x70 }
      - { series: 'fleet_polls_failing{instance="b"}', values: 0x70 }
      - { series: 'fleet_connections_refused{instance="a"}', values: 1x70 }
      - { series: 'fleet_connections_refused{instance="b"}', values: 0x70 }
      - { series: 'fleet_backup_failed{instance="a"}', values: 1x70 }
      - { series: 'fleet_backup_failed{instance="b"}', values: 0x70 }
      - { series: 'fleet_backup_failed{instance="c"}', values: 1x70 }
      - { series: 'fleet_backup_age_seconds{instance="a"}', values: 86401x70 }
      - { series: 'fleet_backup_age_seconds{instance="b"}', values: 86400x70 }
      - { series: 'fleet_backup_age_seconds{instance="c"}', values: 86401x70 }
      - { series: 'fleet_log_output_failing{instance="a",output="file"}', values: 1x70 }
      - { series: 'fleet_log_output_failing{instance="b",output="file"}', values: 0x70 }
      - { series: 'fleet_service_replicas_missing{instance="a",service="shop/web"}', values: 1x70 }
      - { series: 'fleet_service_replicas_missing{instance="b",service="shop/web"}', values: 0x70 }
      - { series: 'fleet_service_failed_percent{instance="a",service="shop/web"}', values: 6x70 }
      - { series: 'fleet_service_failed_percent{instance="b",service="shop/web"}', values: 5x70 }
    alert_rule_test:
      - { alertname: ContainerDown, eval_time: 0m }
      - alertname: ContainerDown
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, job: fleet }
            exp_annotations: { summary: "Node a does not respond" }
      - { alertname: ServiceDown, eval_time: 0m }
      - alertname: ServiceDown
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations: { summary: "Node a fails its health check" }
      - { alertname: NoLeader, eval_time: 0m }
      - alertname: NoLeader
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations: { summary: "Node a knows no leader of its site" }
      - { alertname: RobotOffline, eval_time: 1m }
      - alertname: RobotOffline
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, status: offline }
            exp_annotations: { summary: "Robots without heartbeats: 1" }
      - { alertname: LowRobotAvailability, eval_time: 4m }
      - alertname: LowRobotAvailability
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "Only 79 % of the robots are online" }
      - { alertname: SiteSilent, eval_time: 4m }
      - alertname: SiteSilent
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, site: north }
            exp_annotations: { summary: "Site north is disconnected" }
      - { alertname: SiteBlocked, eval_time: 4m }
      - alertname: SiteBlocked
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "Another site is on hold or has a full disk" }
      - { alertname: SiteOnHold, eval_time: 4m }
      - alertname: SiteOnHold
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "The site starts no jobs after a restore or recovery" }
      - { alertname: HighCPUUsage, eval_time: 4m }
      - alertname: HighCPUUsage
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, job: fleet }
            exp_annotations: { summary: "Node a uses 86 % of its processors" }
      - { alertname: HighMemoryUsage, eval_time: 2m }
      - alertname: HighMemoryUsage
        eval_time: 3m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, job: fleet }
            exp_annotations: { summary: "Node a uses 91 % of its memory" }
      - { alertname: DiskSpaceLow, eval_time: 4m }
      - alertname: DiskSpaceLow
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "The disk of node a is 91 % full" }
      - { alertname: CertificateExpiring, eval_time: 59m }
      - alertname: CertificateExpiring
        eval_time: 60m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "The certificate of node a expires within three days" }
      - alertname: CredentialExpiring
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: warning, kind: admin }
            exp_annotations: { summary: "A credential of the kind admin expires soon or has expired" }
      - { alertname: HighErrorRate, eval_time: 4m }
      - alertname: HighErrorRate
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "11 jobs fail per minute" }
      - { alertname: LowSuccessRate, eval_time: 14m }
      - alertname: LowSuccessRate
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "Only 94 % of the jobs complete" }
      - { alertname: SlowWorkflows, eval_time: 14m }
      - alertname: SlowWorkflows
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "One job in twenty takes 301 s or longer" }
      - { alertname: QueueBackup, eval_time: 14m }
      - alertname: QueueBackup
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "101 jobs wait for a robot" }
      - { alertname: StreamLag, eval_time: 9m }
      - alertname: StreamLag
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "1001 events wait for a schedule" }
      - { alertname: ApprovalTimeouts, eval_time: 5m }
      - alertname: ApprovalTimeouts
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "More than five approvals have expired within 15 minutes" }
      - alertname: PollFailing
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "A polling trigger fails or may miss items; run `fleetctl trigger list`" }
      - alertname: ConnectionRefused
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations: { summary: "A connection needs a new sign-in or secret; run `fleetctl connection list`" }
      - { alertname: BackupFailed, eval_time: 0m }
      - alertname: BackupFailed
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations: { summary: "The last backup has failed" }
      - { alertname: BackupTooOld, eval_time: 59m }
      - alertname: BackupTooOld
        eval_time: 60m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "The last backup is older than a day" }
      - { alertname: LogOutputFailing, eval_time: 4m }
      - alertname: LogOutputFailing
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, output: file }
            exp_annotations: { summary: "Node a cannot write to the log output file" }
      - { alertname: ReplicasMissing, eval_time: 4m }
      - alertname: ReplicasMissing
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, service: shop/web }
            exp_annotations: { summary: "Service shop/web lacks 1 of its replicas" }
      - { alertname: ServiceErrors, eval_time: 4m }
      - alertname: ServiceErrors
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, service: shop/web }
            exp_annotations: { summary: "6 % of the requests to service shop/web fail" }
      - alertname: ClockNotBelieved
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "The site does not believe the clock of node a" }
      - alertname: ClockOnProbation
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "Timers and schedules wait, because nothing has confirmed the leader's clock" }
      - alertname: LeasesLost
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "The robot of node a loses its leases; see `fleetctl site patience`" }
      - alertname: TooManyDeadLetters
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations: { summary: "The site has 80000 open dead letters" }
