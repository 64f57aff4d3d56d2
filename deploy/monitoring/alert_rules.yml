# Alert rules for Prometheus. fleetd has the same alerts built in, so these are for teams that use Alertmanager.
# Every node has the figures of its whole site. `fleet_leader == 1` selects one node per site, so each alert fires once.
groups:
  - name: fleet-nodes
    rules:
      - alert: ContainerDown
        expr: up{job="fleet"} == 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "Node {{ $labels.instance }} does not respond" }
      - alert: ServiceDown
        expr: fleet_up == 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "Node {{ $labels.instance }} fails its health check" }
      - alert: NoLeader
        expr: fleet_leader_known == 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "Node {{ $labels.instance }} knows no leader of its site" }
      - alert: RobotOffline
        expr: casare_robots_total{status="offline"} > 0 and on (instance) fleet_leader == 1
        for: 2m
        labels: { severity: warning }
        annotations: { summary: "Robots without heartbeats: {{ $value }}" }
      - alert: LowRobotAvailability
        expr: robot_availability < 80 and on (instance) fleet_leader == 1
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "Only {{ $value }} % of the robots are online" }
      - alert: SiteSilent
        expr: fleet_site_link_up == 0 and on (instance) fleet_leader == 1
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "Site {{ $labels.site }} is disconnected" }
      - alert: SiteBlocked
        expr: fleet_site_others_blocked > 0 and on (instance) fleet_leader == 1
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "Another site is on hold or has a full disk" }
      - alert: SiteOnHold
        expr: fleet_site_on_hold == 1 and on (instance) fleet_leader == 1
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "The site starts no jobs after a restore or recovery" }
  - name: fleet-machines
    rules:
      - alert: HighCPUUsage
        expr: cpu_usage_percent{job="fleet"} > 85
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "Node {{ $labels.instance }} uses {{ $value }} % of its processors" }
      - alert: ClockNotBelieved
        expr: abs(fleet_clock_error_seconds) > 0
        labels: { severity: warning }
        annotations: { summary: "The site does not believe the clock of node {{ $labels.instance }}" }
      - alert: ClockOnProbation
        expr: fleet_clock_probation == 1 and on (instance) fleet_leader == 1
        for: 1m
        labels: { severity: warning }
        annotations: { summary: "Timers and schedules wait, because nothing has confirmed the leader's clock" }
      - alert: LeasesLost
        expr: fleet_robot_leases_lost >= 3
        labels: { severity: warning }
        annotations: { summary: "The robot of node {{ $labels.instance }} loses its leases; see `fleetctl site patience`" }
      - alert: TooManyDeadLetters
        expr: fleet_dead_letters_open >= 80000 and on (instance) fleet_leader == 1
        labels: { severity: critical }
        annotations: { summary: "The site has {{ $value }} open dead letters" }
      - alert: HighMemoryUsage
        expr: memory_usage_percent{job="fleet"} > 90
        for: 3m
        labels: { severity: critical }
        annotations: { summary: "Node {{ $labels.instance }} uses {{ $value }} % of its memory" }
      - alert: DiskSpaceLow
        expr: casare_disk_usage_percent > 90
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "The disk of node {{ $labels.instance }} is {{ $value }} % full" }
      - alert: CertificateExpiring
        expr: fleet_certificate_expiry_seconds < 3 * 86400
        for: 1h
        labels: { severity: warning }
        annotations: { summary: "The certificate of node {{ $labels.instance }} expires within three days" }
      - alert: CredentialExpiring
        expr: max by (kind) (fleet_credentials_expiring) > 0
        labels: { severity: warning }
        annotations: { summary: "A credential of the kind {{ $labels.kind }} expires soon or has expired" }
  - name: fleet-jobs
    rules:
      - alert: HighErrorRate
        expr: error_rate > 10 and on (instance) fleet_leader == 1
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $value }} jobs fail per minute" }
      - alert: LowSuccessRate
        expr: workflow_success_rate < 95 and on (instance) fleet_leader == 1
        for: 15m
        labels: { severity: warning }
        annotations: { summary: "Only {{ $value }} % of the jobs complete" }
      - alert: SlowWorkflows
        expr: workflow_duration_p95 > 300 and on (instance) fleet_leader == 1
        for: 15m
        labels: { severity: warning }
        annotations: { summary: "One job in twenty takes {{ $value }} s or longer" }
      - alert: QueueBackup
        expr: job_queue_depth > 100 and on (instance) fleet_leader == 1
        for: 15m
        labels: { severity: warning }
        annotations: { summary: "{{ $value }} jobs wait for a robot" }
      - alert: StreamLag
        expr: fleet_stream_lag > 1000 and on (instance) fleet_leader == 1
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "{{ $value }} events wait for a schedule" }
      - alert: ApprovalTimeouts
        expr: increase(fleet_approvals_expired_total[15m]) > 5
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "More than five approvals have expired within 15 minutes" }
  - name: fleet-services
    rules:
      - alert: ReplicasMissing
        expr: fleet_service_replicas_missing > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "Service {{ $labels.service }} lacks {{ $value }} of its replicas" }
      - alert: ServiceErrors
        expr: fleet_service_failed_percent > 5
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $value }} % of the requests to service {{ $labels.service }} fail" }
  - name: fleet-operations
    rules:
      - alert: BackupFailed
        expr: fleet_backup_failed == 1 and on (instance) fleet_leader == 1
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "The last backup has failed" }
      - alert: BackupTooOld
        expr: fleet_backup_age_seconds > 86400 and on (instance) fleet_leader == 1
        for: 1h
        labels: { severity: warning }
        annotations: { summary: "The last backup is older than a day" }
      - alert: ConnectionRefused
        expr: fleet_connections_refused > 0 and on (instance) fleet_leader == 1
        labels: { severity: critical }
        annotations: { summary: "A connection needs a new sign-in or secret; run `fleetctl connection list`" }
      - alert: PollFailing
        expr: fleet_polls_failing > 0 and on (instance) fleet_leader == 1
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "A polling trigger fails or may miss items; run `fleetctl trigger list`" }
      - alert: LogOutputFailing
        expr: fleet_log_output_failing == 1
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "Node {{ $labels.instance }} cannot write to the log output {{ $labels.output }}" }
