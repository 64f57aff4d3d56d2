# The alert rules that are built into fleetd, in the format of Prometheus. See docs/operations/alerts.md.
# A rule with the same name in a file of `alerts.rules` replaces the one here. `alerts.disabled` turns rules off.
groups:
  - name: nodes
    rules:
      - alert: ServiceDown
        expr: fleet_node_healthy == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Node {{ $labels.node }} fails its health check"
          description: "It does not respond, or its store has failed. Run `fleetctl doctor`."
      # ServiceDown already notifies about the same node.
      - alert: ContainerDown
        expr: up == 0
        for: 1m
        labels: { severity: critical, notify: "false" }
        annotations:
          summary: "Node {{ $labels.instance }} does not respond"
      - alert: RobotOffline
        expr: fleet_node_alive == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The robot of node {{ $labels.node }} sends no heartbeats"
          description: "Other robots continue its jobs. Start the node, or run `fleetctl node remove {{ $labels.node }}`."
      - alert: LowRobotAvailability
        expr: robot_availability < 80
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Only {{ $value }} % of the robots are online"
      - alert: SiteSilent
        expr: max by (site) (fleet_site_link_up) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Site {{ $labels.site }} is disconnected"
          description: "Jobs for it wait. Run `fleetctl site list`."
      - alert: SiteBlocked
        expr: fleet_site_others_blocked > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Another site is on hold or has a full disk"
          description: "Jobs for it wait. Run `fleetctl site list --problems`."
      - alert: SiteOnHold
        expr: fleet_site_on_hold == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The site starts no jobs after a restore or recovery"
          description: "After a restore, run `fleetctl backup release`. After `site recover`, see `fleetctl status`."

  - name: machines
    rules:
      - alert: HighCPUUsage
        expr: cpu_usage_percent > 85
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Node {{ $labels.node }} uses {{ $value }} % of its processors"
      - alert: HighMemoryUsage
        expr: memory_usage_percent > 90
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: "Node {{ $labels.node }} uses {{ $value }} % of its memory"
      - alert: DiskSpaceLow
        expr: casare_disk_usage_percent > 90
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The disk of node {{ $labels.node }} is {{ $value }} % full"
      - alert: CertificateExpiring
        expr: fleet_certificate_expiry_seconds < 3 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "The certificate of node {{ $labels.node }} expires in {{ $value | humanizeDuration }}"
          description: "The node could not renew it. Run `fleetctl doctor`."
      - alert: CredentialExpiring
        expr: max by (kind) (fleet_credentials_expiring) > 0
        labels: { severity: warning }
        annotations:
          summary: "A credential of the kind {{ $labels.kind }} expires soon or has expired, and does not renew itself"
          description: "`fleetctl doctor` shows the date and how to replace it."
      - alert: ClockJump
        expr: abs(fleet_clock_jump_seconds) > 0
        labels: { severity: warning }
        annotations:
          summary: "The clock of node {{ $labels.node }} has jumped by {{ $value | humanizeDuration }}"
          description: "Running jobs continue, but state keys may expire early or late. Check the time service, and run `fleetctl site time`."
      - alert: ClockNotBelieved
        expr: abs(fleet_clock_error_seconds) > 0
        labels: { severity: warning }
        annotations:
          summary: "The clock of node {{ $labels.node }} differs from the site's time by {{ $value | humanizeDuration }}"
          description: "The site keeps its own time. Set the clock, or run `fleetctl site confirm-time` if it is the leader's and right."
      - alert: ClockOnProbation
        expr: max(fleet_clock_probation) == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Timers and schedules wait, because nothing has confirmed the leader's clock"
          description: "They continue after some minutes. If the clock is wrong, set it now, or state keys may expire early. `fleetctl site time` shows it."
      - alert: LeasesLost
        expr: fleet_robot_leases_lost >= 3
        labels: { severity: warning }
        annotations:
          summary: "The robot of node {{ $labels.node }} has lost {{ $value }} leases within 15 minutes"
          description: "Its jobs start again each time. If machines or links are slow, run `fleetctl site patience 5`."

  - name: jobs
    rules:
      - alert: HighErrorRate
        expr: error_rate > 10
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} errors per minute"
          description: "Run `fleetctl job list --failed`."
      - alert: LowSuccessRate
        expr: workflow_success_rate < 95
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Only {{ $value }} % of the jobs complete"
      - alert: SlowWorkflows
        expr: workflow_duration_p95 > 300
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "One job in twenty takes more than {{ $value | humanizeDuration }}"
      - alert: QueueBackup
        expr: job_queue_depth > 100
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} jobs wait for a robot"
          description: "Run `fleetctl queue list`."
      - alert: TooManyDeadLetters
        expr: max(fleet_dead_letters_open) >= 80000
        labels: { severity: critical }
        annotations:
          summary: "The site has {{ $value }} open dead letters"
          description: "Beyond 100,000, the oldest are deleted without a decision. Run `fleetctl deadletter list`."
      - alert: StreamLag
        expr: fleet_stream_lag > 1000
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} events wait for a schedule"
      - alert: ApprovalTimeouts
        expr: sum(increase(fleet_approvals_expired_total[15m])) > 5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} approvals have expired within 15 minutes"

  - name: services
    rules:
      - alert: ReplicasMissing
        expr: max by (service) (fleet_service_replicas_missing) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Service {{ $labels.service }} lacks {{ $value }} of its replicas"
      - alert: ServiceErrors
        expr: max by (service) (fleet_service_failed_percent) > 5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} % of the requests to service {{ $labels.service }} fail"

  - name: operations
    rules:
      - alert: BackupFailed
        expr: fleet_backup_failed == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The last backup has failed"
      - alert: BackupTooOld
        expr: fleet_backup_age_seconds > 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "The last backup is {{ $value | humanizeDuration }} old"
      - alert: ConnectionRefused
        expr: fleet_connections_refused > 0
        labels: { severity: critical }
        annotations:
          summary: "A connection needs a new sign-in or secret; run `fleetctl connection list`"
      - alert: PollFailing
        expr: fleet_polls_failing > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A polling trigger fails or may miss items; run `fleetctl trigger list`"
      - alert: LogOutputFailing
        expr: fleet_log_output_failing == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Node {{ $labels.node }} cannot write to the log output {{ $labels.output }}"
      - alert: ReceiverFailing
        expr: max by (receiver) (fleet_notification_failing) == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The receiver {{ $labels.receiver }} fails to take notifications"
          description: "`fleetctl alert list` shows the cause."
