# All settings of fleetd with their defaults. Unknown keys are errors; all errors are reported together.
# Precedence: flags, FLEET_* variables, this file, defaults.
# `${NAME}` in a value is replaced by the environment variable NAME, which must be set; `${NAME:-DEFAULT}` has a default. `$${`
# stands for the text `${`. With FLEET_ENV=production, fleetd.production.yaml beside this file overrides its keys.

fleet:
  # Nodes to join, `host:port`. With seeds `fleetd start` joins a fleet, without them it founds one. After the first start, seeds
  # help to find the other nodes when their addresses have changed.
  seeds: []
  # File with a join token. Not needed after the node has joined. (--token-file, FLEET_TOKEN_FILE)
  token-file: null

node:
  # Name of the node, at most 63 bytes. Default: the host name. (--name, FLEET_NAME)
  name: null
  # Site of the node, a DNS label. Default: the site of the seed; `default` when founding a fleet. (--site, FLEET_SITE)
  site: null
  # Data directory. Default: /var/lib/fleet for root, otherwise ~/.local/share/fleet. (--data-dir, FLEET_DATA_DIR)
  data-dir: null
  # Address for gRPC (TCP) and gossip (UDP). (--listen, FLEET_LISTEN)
  listen: 0.0.0.0:7000
  # `host:port` at which other nodes reach this one. Default: `listen`, or the address towards the seed, of the default route,
  # or of a network interface. (--advertise, FLEET_ADVERTISE)
  advertise: null
  # Address for health, metrics and the HTTP API. (--http, FLEET_HTTP)
  http: 0.0.0.0:8000
  # Accept events (`POST /events`) on the `http` address without a credential, from programs on this machine only. Keep this off
  # behind a proxy on this machine: all requests would seem local. `listen` always accepts events with an operator's certificate.
  # Always on in a development fleet.
  http-events: false

  # Certificate (with its intermediate ones) and private key of the `http` address, PEM. With them, the address accepts TLS as well as plain
  # HTTP, and the HTTP API is available to other machines over TLS. Changed files are used from the next connection on.
  http-tls:
    certificate: null
    key: null
  # Addresses or networks of proxies that encrypt the requests of their clients, such as [10.0.0.5, 10.42.0.0/16]. Their plain HTTP requests
  # count as encrypted. They must send the client's address in `X-Forwarded-For` or `X-Real-IP`. With 127.0.0.1, programs on this machine
  # need an API key too.
  http-plain-from: []
  # The address under which other machines reach this site, such as https://example.com/fleet. Webhooks show it, and requests of proxies
  # count as sent to it. Use the same value on all nodes of a site.
  public-url: null
  # Requests to the HTTP API per minute for each API key or certificate. A fifth of them may arrive at once.
  http-rate: 60000
  # Let clients of admitted sites change jobs, queues, schedules, triggers and nodes here (`--site`) on the word of their site. With false, they
  # need an API key of the first site, and a machine stolen elsewhere cannot make such changes. Use the same value on all nodes of a site.
  trust-sites: true

# Rules for other sites. Use the same values on all nodes of a site.
sites:
  # Other sites whose workflows and jobs get the secrets of this site, and that may replace or delete its workflows, or ["*"] for all.
  # null: the first site.
  trusted: null
  # Other sites that may send any job here, and whose clients may read and change this site (`--site`), or ["*"] for all. The rest
  # need `fleetctl grant add`. null: the first site.
  admitted: null
  # Let other sites use this one as a hub, and send their jobs through it. Turn it off behind a slow or metered line.
  hub: true

health:
  # A second address with only /health, /ready and /metrics, such as 0.0.0.0:8001. (--robot-http, FLEET_ROBOT_HTTP)
  listen: null
  # Percentages above which a check of /health warns or fails. Both make the node `degraded`; it stays ready. 100 turns one off.
  # Memory, without the page cache. Limits of containers and services count.
  memory:
    warning: 75
    critical: 90
  # The disk with the data directory.
  disk:
    warning: 80
    critical: 90
  # Processors, averaged over five minutes.
  cpu:
    warning: 90
    critical: 100

# Use the same values of the next three sections on all nodes of a site.
access:
  # Hours for which a user stays signed in.
  session-hours: 24

schedules:
  # The time zone of new schedules that name none, such as Europe/Berlin. Existing schedules keep theirs.
  zone: UTC

workflows:
  # Largest workflow file that the node accepts, in bytes; from 1024 up to the default.
  file-bytes: 1048576

# The OpenID provider at which people sign in. Use the same section on all nodes of a site. `robot.tls` and `robot.proxy` apply to its requests.
oidc:
  # Address of the provider, with https.
  issuer: null
  # The client that the provider has for this site. Its redirect address is `/auth/callback` at the address that browsers use.
  client-id: null
  client-secret: null
  # Send the secret in the form, if the client is registered for `client_secret_post`.
  post-secret: false
  # Scopes to request besides `openid`. Some providers send groups only with the scope `groups`.
  scopes: [email, profile]
  # The claim with the groups of a person, or a path such as `realm_access.roles`.
  groups-claim: groups
  # The claim with the name of a person, such as `preferred_username`. Default: the verified email address, or else the subject.
  name-claim: null
  # The first entry with a group of the person applies, such as {group: shop-team, role: developer, namespaces: [shop]}.
  roles: []

# Secrets of jobs in HashiCorp Vault. The variable in parentheses applies if its key is not set.
vault:
  # The place in Vault for each name that workflows use: {db-password: "secret/shop/db#password"}. Without any, Vault is not used.
  secrets: {}
  # Address of Vault, with https (VAULT_ADDR).
  address: null
  # Namespace in Vault Enterprise (VAULT_NAMESPACE).
  namespace: null
  # Certificate of the authority of Vault's certificate (VAULT_CACERT).
  ca-file: null
  # A token (VAULT_TOKEN), or a file with it that is read for each request. The node does not renew it.
  token: null
  token-file: null
  # Instead of a token, an AppRole (VAULT_ROLE_ID, VAULT_SECRET_ID). The node renews its token, and logs in again if it expires.
  role-id: null
  role-id-file: null
  secret-id: null
  secret-id-file: null
  approle-mount: approle

# The workflow viewer (/ui/workflow) and the form renderer (/ui/form). Everybody who may list workflows can read these sources.
viewer:
  # Directory with workflow files, for `workflowPath`.
  workflows-dir: null
  # Directory with JSON Schemas (NAME.json), for `schemaName`.
  schemas-dir: null
  # Hosts that `workflowUrl` and `schemaUrl` may name although their addresses are not public: exact names or addresses, or `*.suffix`.
  private-hosts: []

robot:
  # Tags that workflows can require, at most 64. (--tag, FLEET_TAG)
  tags: []
  # Jobs that may run at the same time, 1 to 4096. Default: twice the number of cores. (--slots, FLEET_SLOTS)
  slots: null
  # Commands, scripts and containers that may run at the same time. One job gets half of them, and further ones wait. Default: one
  # for each 16 MiB of memory, but at most an eighth of the processes that the control group allows, and at least 4.
  programs: null
  # Permissions of jobs on this machine. Jobs that need more run on other nodes. Each missing key has its default.
  allow:
    # Hosts for HTTP calls, message brokers, and files that workflows refer to (scripts, API documents): exact names,
    # `*.suffix`, or `*` for all. Files from loopback and link-local addresses require the exact host name here.
    http: ["*"]
    # Allow `run: shell`, and workflows that are written in Python or TypeScript.
    shell: false
    # Languages for `run: script`: `python`, `js`. Scripts may come from any `file:` address that the job can read.
    script: []
    # Allow `run: container` with `docker` or `podman`. A container may mount its job's folder and those in
    # `robot.folders`.
    container: false
    # Names of secrets that jobs may use, or `*` for all. `fleetctl config reload` applies a change.
    secrets: []
    # Standard tool servers that jobs may use: `browser`, `desktop`, `email`, `files`, `ftp`, `ocr`, `pdf`, `sftp`, `sheet`, `sql`,
    # `word`, `xml`, or `*` for all. All but `files` need the program `fleet-tools`. Tools reach every host, and `desktop` controls
    # all programs on the display. Each one that works here becomes the tag `tool:NAME`.
    tools: []
  # Other MCP servers that jobs may use by name, each with its program and arguments: `{git: [uvx, mcp-server-git]}`.
  tools: {}
  # Directory with one file per secret. For a missing file, the variable FLEET_SECRET_NAME is used.
  secrets-dir: /etc/fleet/secrets
  # With `off`, the programs and tools of jobs have all rights of their user; see docs/operations/sandbox.md.
  sandbox: "on"
  # The folders that jobs may use besides their own: `{inbox: {path: /srv/inbox, write: true, namespaces: [shop]}}`. Without
  # `write`, a folder is read-only. Without `namespaces`, it is for the workflows that belong to no team.
  folders: {}
  # Another user for the processes and tools of jobs, in addition to the sandbox or in its place: a name, or the numbers
  # `USER:GROUP`. It needs the setup in docs/operations/job-user.md. Default: the user of fleetd.
  user: null
  # The most that each shell command, script and container of a job may use, with its children. Processes need a control group
  # that the node may write; without one, their tasks fail.
  limits:
    # Processors, such as 0.5. Default: no limit.
    cpus: null
    # Memory, such as 512M or 2G. Default: three quarters of the memory under the systemd unit, otherwise no limit.
    memory: null
  # Defaults of browser tasks that do not set `headless` or `timeoutSeconds`.
  browser:
    # With false, the browser has a window, and needs a display.
    headless: true
    # Time limit of a call, in milliseconds.
    timeout-ms: 30000
  # Certificates for connections of jobs to servers: HTTP, gRPC, OAuth and message brokers. Changed files are used from the next
  # connection on, without a restart.
  tls:
    # Files with certificate authorities (PEM or DER) to trust in addition to the public ones and the trust store of the system.
    ca-files: []
    # Certificate and private key (PEM) for servers that require a client certificate.
    certificate: null
    key: null
  # Proxy for HTTP calls and files of jobs: `http://HOST:PORT` or `http://USER:PASSWORD@HOST:PORT`. Default: the variables
  # HTTP_PROXY and HTTPS_PROXY. Nodes never use it among themselves.
  proxy: null
  # Hosts to call without the proxy: names (with their subdomains), addresses, networks such as 10.0.0.0/8, or `*`. Default: the
  # variable NO_PROXY. Loopback and link-local addresses are always called directly.
  no-proxy: null

services:
  # The address at which this node offers the published ports of services. Default: that of `node.listen`.
  listen: null
  # The addresses or networks of proxies in front of these ports. Only they can set `X-Forwarded-For` and similar headers.
  trusted-proxies: []
  # The authority that issues certificates for `tls: acme`. By naming one, you accept its terms. Give all nodes the same.
  acme:
    # Such as https://acme-v02.api.letsencrypt.org/directory
    directory: null
    email: null
    # For an authority that requires external account binding: the id of the key, and the HMAC key itself.
    key-id: null
    key: null

store:
  # Below this free disk space, in bytes, the node refuses new work. Below half of it on the leader, running jobs wait.
  # The journal of one job may take half of the space above it.
  reserve-bytes: 268435456
  # Memory for cached pages, in bytes.
  cache-bytes: 67108864

clock:
  # After a start with a clock more than 15 minutes ahead of the site's log, timers and schedules wait this long, unless other
  # voters or the system's time synchronization confirm the time. The leader's value applies. See docs/operations/clocks.md.
  probation-seconds: 300

jobs:
  # Days to keep an ended job with its result, logs and idempotency key; at least 30. Only time in which the site runs counts.
  # The leader's value applies.
  keep-days: 30
  # Most ended jobs to keep. Beyond this number, the oldest are deleted before `keep-days`, but not in their first hour. A
  # request with the idempotency key of a deleted job starts a new job. Default: no limit. The leader's value applies.
  keep-count: null
  # Most unfinished child jobs below one root job, at all levels together. A task that would start another one fails. The value of
  # the node that runs the task applies.
  descendants: 50000

# The files of jobs on this node: screenshots, downloads and reports. Copies from other robots count too. A file beyond a limit
# fails its task.
files:
  # Most files of one job. Files with the same content count once.
  job-count: 1000
  # Most bytes of one job's files.
  job-bytes: 268435456
  # Most disk space for the files of all jobs, in bytes.
  node-bytes: 4294967296
  # Days to keep a file. A workflow can request less with `metadata.fleet.files.keep`.
  keep-days: 30

# Backups that the leader stores. Give every voter the same values. See docs/operations/backup.md.
# With `to`, this section takes precedence over the plan of `fleetctl backup plan set` and the web UI.
backup:
  # An absolute directory, or s3://BUCKET/PREFIX with the AWS_* variables of fleetd. Nodes write backups nowhere else.
  to: null
  # A cron expression, such as "0 2 * * *". Default: no scheduled backups.
  schedule: null
  # The time zone of the schedule.
  zone: UTC
  # Number of good backups to keep. Scheduled and requested backups are counted separately.
  keep: 7
  # With false, the node deletes no archive. Use it if the key may not delete, or if the bucket has a rule of its own.
  delete-old: true
  # File with the passphrase. Keep a copy outside the fleet: nothing can be restored without it.
  passphrase-file: null
  # Without encryption, a backup has no keys, credentials, triggers or secrets.
  encrypt: true
  # Further files of the node that writes the backup: `rules` (those of `alerts.rules`) and `logs`.
  include: []

# Alerts and notifications; see docs/operations/alerts.md. Give all nodes of a site the same values: those of the leader apply.
alerts:
  # Files with further rules in the format of Prometheus. A rule replaces the built-in one with its name.
  rules: []
  # Names of rules to turn off.
  disabled: []
  # Time between two evaluations of the rules, in milliseconds.
  interval-ms: 15000
  # Time without a leader after which a node notifies the receivers, in milliseconds.
  no-leader-ms: 60000
  # Address of the web UI for links in notifications, such as https://fleet.example.com:8000. Default: `node.public-url`.
  link: null
  # Each has a `type` (webhook, slack, email or pagerduty) and its keys, such as
  # { name: team, type: slack, url: "https://hooks.slack.com/services/...", severity: warning }.
  # They apply beside those of `fleetctl alert receiver create` and the web UI.
  receivers: []

actors:
  # Connections between the nodes of a site for live status. Without them, the status of other nodes may lag. Turn them off in
  # networks that limit connections.
  links: true

log:
  # error, warn, info, debug or trace, or directives such as `info,fleet_node=debug`. (--log-level, FLEET_LOG_LEVEL)
  level: info
  # text or json. (--log-format, FLEET_LOG_FORMAT)
  format: text
  # Write a line for each HTTP request, at every level.
  access: false
  # Write a line with the duration of each job, at every level. The leader's value applies.
  performance: false
  # The name of this installation in the lines and traces that `http` and `otlp` receive. Default: none, and `fleet` for OTLP.
  service: null
  # Write lines to a stream of the process: stderr or stdout.
  console: true
  stream: stderr
  # Write application.log, errors.log, audit.log and one log per job. `fleetctl logs` reads them.
  files: true
  # Their folder. The default is `logs` in the data directory.
  dir: null
  # A file is rotated at this size in bytes, and every day.
  file-bytes: 10485760
  # The rotated files of one log take at most the space of this many full files.
  backups: 5
  # Days to keep rotated files and the logs of jobs.
  keep-days: 90
  # Size of all log files and archives in bytes. The oldest ones are deleted first.
  total-bytes: 536870912
  http:
    # A server that receives lines as JSON arrays, such as https://logs.example.com/ingest.
    url: null
    # Headers of its requests, such as Authorization.
    headers: {}
  otlp:
    # An OpenTelemetry collector with OTLP/HTTP, such as http://collector:4318.
    endpoint: null
    # Headers of its requests.
    headers: {}
    # Send it the lines of this node.
    logs: true
    # Send it one trace per job while this node leads. Set it on all voters.
    traces: false

stop:
  # How long a node that stops or restarts waits for running steps, in milliseconds. It then interrupts them. A service manager
  # must wait a minute longer, so raise `TimeoutStopSec` of systemd or `stop_grace_period` of Compose with it.
  grace-ms: 300000
