//! The limits that several crates share. A caller that exceeds one gets `resource_exhausted` or `invalid_input`.

use std::time::Duration;

const KIB: usize = 1024;
const MIB: usize = 1024 * KIB;

/// Largest workflow file accepted, bytes.
pub const WORKFLOW_FILE_BYTES_MAX: usize = MIB;
/// Largest stored definition, bytes of JSON with the file's aliases expanded.
pub const DEFINITION_BYTES_MAX: usize = 2 * MIB;
/// Most definitions in each definition cache of a node.
pub const CACHED_DEFINITIONS_MAX: usize = 256;
/// Most bytes of JSON in each definition cache of a node.
pub const CACHED_DEFINITIONS_BYTES_MAX: usize = 16 * MIB;
/// Most memory for a node's compiled definitions, estimated bytes.
pub const COMPILED_BYTES_MAX: usize = 64 * MIB;
/// Largest job input, bytes of JSON.
pub const INPUT_BYTES_MAX: usize = MIB;
/// Largest job output, bytes of JSON.
pub const OUTPUT_BYTES_MAX: usize = MIB;
/// Largest result of one effect, bytes of JSON.
pub const EFFECT_RESULT_BYTES_MAX: usize = 32 * MIB;
/// The same for jobs without `Semantics::large_data`, and for protocols other than plain HTTP and tools.
pub const EARLY_RESULT_BYTES_MAX: usize = MIB;
/// Most values in the JSON of one result. Each takes about 250 bytes of memory, however short its text is.
pub const EFFECT_RESULT_VALUES_MAX: usize = 2_000_000;
/// Deepest nesting of arrays and objects in a value that a workflow receives or creates.
pub const VALUE_DEPTH_MAX: u32 = 100;
/// Largest event, bytes of JSON.
pub const EVENT_BYTES_MAX: usize = 64 * KIB;
/// Most events in one publish call. They share one log entry, except for contents stored as blobs.
pub const EVENTS_PER_BATCH_MAX: usize = 100;
/// How long a site keeps an event for jobs that start to listen later.
pub const EVENT_RETENTION: Duration = Duration::from_secs(24 * 60 * 60);
/// Most bytes of events that a site keeps; the oldest are deleted first.
pub const EVENTS_BYTES_MAX: u64 = 256 * MIB as u64;
/// Most old events deleted to make room for a new one: the largest event can need the space of this many small ones.
pub const EVENTS_EVICTED_PER_EVENT_MAX: usize = 256;
/// Most parked jobs queued in one log entry for an event of one type; further entries queue the rest.
pub const LISTENERS_PER_ENTRY_MAX: usize = 1_000;
/// Most event types by which a parked job is indexed; a job that waits for more is queued by every event.
pub const LISTENED_TYPES_MAX: usize = 64;
/// Timeout of a request to a message broker.
pub const MESSAGE_SERVER_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a robot keeps a subscription open while its job does not read from it.
pub const SUBSCRIPTION_IDLE_MAX: Duration = Duration::from_secs(60);
/// Most idle subscriptions that a robot keeps open.
pub const IDLE_SUBSCRIPTIONS_MAX: usize = 1_024;
/// Longest chain of jobs started by `run: workflow`; stops a workflow that runs itself.
pub const CHILD_DEPTH_MAX: u32 = 16;
/// Most unfinished jobs below one root job, unless the settings say otherwise.
pub const DESCENDANTS_MAX_DEFAULT: u64 = 50_000;
/// Most bytes of a child job's definition and input together; they share one message.
pub const CHILD_BYTES_MAX: usize = 5 * MIB / 2;
/// Most child jobs cancelled in one log entry after their parent ended.
pub const CHILDREN_PER_ENTRY_MAX: usize = 1_000;
/// Largest external file of a workflow, such as an OpenAPI document, bytes.
pub const RESOURCE_BYTES_MAX: usize = 32 * MIB;
/// Timeout for reading an external file.
pub const RESOURCE_TIMEOUT: Duration = Duration::from_secs(30);
/// Largest description of a gRPC service, bytes of all files together.
pub const PROTO_BYTES_MAX: usize = MIB;
/// Most files in the description of a gRPC service.
pub const PROTO_FILES_MAX: usize = 64;
/// Most messages that a call reads from a stream.
pub const CALL_MESSAGES_MAX: usize = 10_000;
/// Largest journal of one job, bytes.
pub const JOURNAL_BYTES_MAX: u64 = 2_048 * MIB as u64;
/// The same for jobs without `Semantics::large_data`.
pub const EARLY_JOURNAL_BYTES_MAX: u64 = 64 * MIB as u64;
/// Most bytes of a job's records that a disconnected robot stores on its own disk.
pub const OWN_JOURNAL_BYTES_MAX: u64 = 64 * MIB as u64;
/// Most bytes of records after which `job journal` names its next page.
pub const JOURNAL_PAGE_BYTES_MAX: usize = 64 * MIB;
/// Largest journal of a job that an operator can continue, bytes. The plan has all its results in memory.
pub const CONTINUED_JOURNAL_BYTES_MAX: u64 = 128 * MIB as u64;
/// Most journal records that a retried job keeps; they are copied in one log entry.
pub const CONTINUED_RECORDS_MAX: usize = 2_000;
/// Most queued jobs of a site.
pub const QUEUE_JOBS_MAX: u64 = 1_000_000;
/// Most jobs of a site that wait to move to other sites.
pub const OUTBOX_JOBS_MAX: u64 = 100_000;
/// Most moves, reports and requests in one courier batch.
pub const COURIER_BATCH_ITEMS_MAX: usize = 512;
/// Largest courier batch, bytes, unless a single item is larger.
pub const COURIER_BATCH_BYTES_MAX: usize = 256 * KIB;
/// Most bytes of incomplete blobs from other sites.
pub const INCOMING_BLOB_BYTES_MAX: usize = 16 * MIB;
/// Most settled arrivals deleted in one log entry.
pub const PURGED_ARRIVALS_PER_ENTRY_MAX: usize = 2_000;
/// Largest message between actors on two nodes, bytes.
pub const ACTOR_MESSAGE_BYTES_MAX: usize = 256 * KIB;
/// Largest log entry, bytes; a batch of commands ends before this size.
pub const ENTRY_BYTES_MAX: usize = 128 * KIB;
/// Contents larger than this many bytes are stored as blobs, not in the log.
pub const INLINE_BYTES_MAX: usize = 32 * KIB;
/// Chunk of a streamed snapshot or blob, bytes.
pub const CHUNK_BYTES: usize = 128 * KIB;
/// Largest gRPC message accepted, bytes.
pub const GRPC_MESSAGE_BYTES_MAX: usize = 4 * MIB;
/// Largest message between two nodes of a site, bytes: one record with the largest result, beside the content of other messages.
pub const PEER_MESSAGE_BYTES_MAX: usize = EFFECT_RESULT_BYTES_MAX + GRPC_MESSAGE_BYTES_MAX;
/// Most client and peer connections of one node. A leader has several for each node of its site, and a hub one for each site.
pub const CONNECTIONS_MAX: usize = 16_384;
/// How many of these may belong to clients.
pub const CLIENT_CONNECTIONS_MAX: usize = 768;
/// Most connections of the HTTP listener, including those of live clients; further ones wait until one closes.
pub const HTTP_CONNECTIONS_MAX: usize = 6_000;
/// Requests to the HTTP API per minute for each caller with a credential, unless the settings say otherwise.
pub const HTTP_REQUESTS_PER_MINUTE: u32 = 60_000;
/// Timeout for reading a request's headers, including the idle time before it.
pub const HTTP_HEADER_TIMEOUT: Duration = Duration::from_secs(30);
/// Largest body of an HTTP request, bytes: the size of one log entry.
pub const HTTP_BODY_BYTES_MAX: usize = ENTRY_BYTES_MAX;
/// Timeout for reading a request's body.
pub const HTTP_BODY_TIMEOUT: Duration = Duration::from_secs(30);
/// Longest lifetime of an HTTP connection; clients reconnect afterwards.
pub const HTTP_CONNECTION_LIFE_MAX: Duration = Duration::from_secs(600);
/// Most concurrent TLS handshakes, counted separately from connections.
pub const HANDSHAKES_PENDING_MAX: usize = 256;
/// Timeout of a TLS handshake.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// Most timers fired in one log entry.
pub const TIMERS_PER_ENTRY_MAX: usize = 1_000;
/// Default minimum retention of an ended job with its result and idempotency key.
pub const ENDED_JOB_RETENTION: Duration = Duration::from_secs(30 * 24 * 60 * 60);
/// Most dead letters of a site. Beyond this number, the oldest open ones expire like other ended jobs.
pub const DEAD_LETTERS_MAX: u64 = 100_000;
/// The number of dead letters from which the site warns of that limit.
pub const DEAD_LETTERS_WARNING: u64 = DEAD_LETTERS_MAX / 5 * 4;
/// Most ended jobs deleted in one log entry.
pub const PURGED_JOBS_PER_ENTRY_MAX: usize = 100;
/// Most rows of one kind deleted in one log entry.
pub const PURGED_ROWS_PER_ENTRY_MAX: usize = 2_000;
/// Wall-clock limit of the interpreter for one journal event; the job fails after it. The interpreter's deterministic
/// step budget ends much earlier unless the machine hangs.
pub const INTERPRETER_TIMEOUT: Duration = Duration::from_secs(30);
/// Most interpreter threads of a node that may hang and be replaced.
pub const INTERPRETER_THREADS_STUCK_MAX: usize = 8;
/// How long a disconnected robot may continue a job with `onDisconnect: finish` that sets no time.
pub const FINISH_WITHIN_DEFAULT: Duration = Duration::from_secs(60 * 60);
/// How long a disconnected robot keeps any other job for a step that does not run again when it is lost. Leaders and robots
/// must agree on it, so a change needs a new version of commands.
pub const OPEN_STEPS_WITHIN: Duration = Duration::from_secs(5 * 60);
/// How many robots a job may lose before it is dead-lettered.
pub const LOST_MAX_DEFAULT: u32 = 5;
/// Captured stdout or stderr of one process, bytes.
pub const PROCESS_OUTPUT_BYTES_MAX: usize = MIB;
/// Tail of stdout or stderr kept in the journal for each effect, bytes.
pub const LOG_TAIL_BYTES_MAX: usize = 64 * KIB;
/// Most bytes of complete job output on one robot's disk; the oldest is deleted first.
pub const JOB_LOGS_BYTES_MAX: u64 = 512 * MIB as u64;
/// Most bytes of output that one node stores for processes of other robots; the oldest is deleted first.
pub const JOB_LOG_COPIES_BYTES_MAX: u64 = 64 * MIB as u64;
/// Most bytes of output that a node stores for a job while its processes run.
pub const LIVE_OUTPUT_BYTES_MAX: usize = 4 * MIB;
/// Most bytes of live output that a robot stores in one second.
pub const LIVE_OUTPUT_BYTES_PER_SECOND_MAX: usize = 2 * MIB;
/// Stands in live output for the text beyond that rate.
pub const OUTPUT_OMITTED: &str = "\n[some output is missing here]\n";
/// Most pieces of output, at most 16 KiB each, that wait for a robot's disk.
pub const LIVE_OUTPUT_WAITING_MAX: usize = 512;
/// Most copies of other robots' output, about 1 MiB each, that wait for a node's disk.
pub const LIVE_OUTPUT_COPIES_WAITING_MAX: usize = 16;
/// Most ended processes whose complete output a robot writes to its disk concurrently.
pub const JOB_LOG_WRITES_MAX: usize = 16;
/// Largest file of a job, bytes.
pub const JOB_FILE_BYTES_MAX: usize = 32 * MIB;
/// Most bytes of a job's file in one message. A slow link between sites must transfer them within a call's deadline.
pub const JOB_FILE_PART_BYTES_MAX: usize = 256 * KIB;
/// Most copies of other robots' files that a node receives concurrently. Further ones wait.
pub const JOB_FILE_COPIES_AT_ONCE_MAX: usize = 4;
/// Most files of one job on a node, unless its settings differ.
pub const JOB_FILES_DEFAULT: u64 = 1_000;
/// Most bytes of one job's files on a node, unless its settings differ.
pub const JOB_FILES_BYTES_DEFAULT: u64 = 256 * MIB as u64;
/// Most disk space for the files of all jobs on a node, bytes, unless its settings differ.
pub const NODE_FILES_BYTES_DEFAULT: u64 = 4_096 * MIB as u64;
/// Longest retention of a job's file on a node, unless its settings differ.
pub const JOB_FILES_KEEP_DEFAULT: Duration = Duration::from_secs(30 * 24 * 60 * 60);
/// A node rejects new jobs while its store has less free space than this, bytes.
pub const STORE_RESERVE_BYTES: u64 = 256 * MIB as u64;
/// Highest priority; the lowest is 0.
pub const PRIORITY_MAX: u8 = 20;
/// Priority of a job that sets none.
pub const PRIORITY_NORMAL: u8 = 10;
/// Longest idempotency key, bytes.
pub const IDEMPOTENCY_KEY_BYTES_MAX: usize = 256;
/// Most tags of a node or a job.
pub const TAGS_MAX: usize = 64;
/// Longest tag or node name, bytes.
pub const TAG_BYTES_MAX: usize = 63;
/// Longest `host:port` of a node, bytes: the longest DNS name and a port.
pub const ADDRESS_BYTES_MAX: usize = 253 + 6;
/// Most slots of one robot.
pub const SLOTS_MAX: u32 = 4_096;
/// Most catalog entries; a node rejects new ones beyond it.
pub const CATALOG_ENTRIES_MAX: usize = 100_000;
/// Most stored bytes of catalog entries; a node rejects new ones beyond it.
pub const CATALOG_BYTES_MAX: u64 = 256 * MIB as u64;
/// Largest stored catalog entry, bytes: a compressed workflow file and its key.
pub const CATALOG_ENTRY_BYTES_MAX: usize = MIB + 64 * KIB;
/// How far a catalog entry's timestamp may be ahead of a node's wall clock; later entries are deferred.
pub const CATALOG_CLOCK_AHEAD_MAX: Duration = Duration::from_secs(10 * 60);
/// How long the catalog keeps a deletion. This is longer than a node or site that still has the deleted entry can be
/// away: a site's authority is valid for five years.
pub const CATALOG_DELETION_RETENTION: Duration = Duration::from_secs(2_000 * 86_400);
/// Most deletions in the catalog; the oldest are removed first.
pub const CATALOG_DELETIONS_MAX: usize = 100_000;
/// Size of a catalog message over a link between sites, bytes; a single larger entry is still sent.
pub const CATALOG_FRAME_BYTES: usize = 16 * KIB;
/// Most known addresses of another site's nodes.
pub const SITE_CONTACTS_MAX: usize = 16;
/// Most queues of a site.
pub const QUEUES_MAX: u64 = 1_000;
/// Most schedules of a site.
pub const SCHEDULES_MAX: u64 = 10_000;
/// Most triggers of a site.
pub const TRIGGERS_MAX: u64 = 1_000;
/// Most files in a directory that a trigger watches, and most reported files of each robot.
pub const TRIGGER_FILES_MAX: usize = 10_000;
/// The default time for which a file must stay the same before its trigger fires, milliseconds.
pub const TRIGGER_STABLE_MS: u64 = 2_000;
/// Largest body of a request to a webhook, bytes.
pub const WEBHOOK_BODY_BYTES_MAX: usize = MIB;
/// Most requests to webhooks that each HTTP port of a node processes at the same time; further ones are refused. Callers with and
/// without a credential are counted separately.
pub const WEBHOOKS_IN_PROGRESS_MAX: usize = 64;
/// Longest time that a request of a client waits for the end of a job.
pub const JOB_WAIT_MAX: Duration = Duration::from_secs(60);
/// Longest time that a webhook waits for the end of its job.
pub const WEBHOOK_WAIT_MAX: Duration = Duration::from_secs(60);
/// Longest name of a queue, schedule or trigger, bytes. A schedule can have the name of its workflow.
pub const OBJECT_NAME_BYTES_MAX: usize = 255;
/// Longest reference or key of a job, bytes.
pub const REFERENCE_BYTES_MAX: usize = 256;
/// Most attempts of a job after its first one.
pub const RETRIES_MAX: u32 = 100;
/// Most jobs of schedules that run at the same time, unless an operator changes the queue `schedules`. Also the most jobs
/// of one schedule that have not ended.
pub const SCHEDULED_JOBS_MAX: u64 = 100;
/// The queue of schedules that name none. The first such schedule creates it, with a limit for running jobs.
pub const SCHEDULES_QUEUE: &str = "schedules";
/// With this many waiting starts, a schedule refuses the senders of its events.
pub const WAITING_STARTS_MAX: u64 = 100_000;
/// The same for the size of their inputs, bytes.
pub const WAITING_STARTS_BYTES_MAX: u64 = 256 * MIB as u64;
/// Most times in one backfill of a schedule.
pub const BACKFILL_TIMES_MAX: usize = 1_000;
/// Occurrences that a schedule remembers.
pub const OCCURRENCES_KEPT_MAX: usize = 20;
/// Most approvals that end or get a reminder in one log entry.
pub const APPROVALS_PER_ENTRY_MAX: usize = 100;
/// Most time limits of jobs enforced in one log entry.
pub const TIME_LIMITS_PER_ENTRY_MAX: usize = 1_000;
/// Largest data of an approval's form, bytes of JSON.
pub const FORM_DATA_BYTES_MAX: usize = 256 * KIB;
/// Most API keys of a site, also of its users, and of its roles.
pub const ACCESS_ROWS_MAX: usize = 10_000;
/// Most documents of one kind in a site, such as secrets or incidents.
pub const DOCUMENTS_MAX: u32 = 10_000;
/// Most bytes of a document. It must fit into one log entry.
pub const DOCUMENT_BYTES_MAX: usize = 96 * KIB;
/// Policies of a site.
pub const POLICIES_MAX: usize = 256;
/// Namespaces that one policy counts in a period. Jobs of further ones wait for the next period.
pub const POLICY_NAMESPACES_MAX: usize = 1_000;
/// Most entries of a site's audit log; the oldest are deleted first.
pub const AUDIT_ENTRIES_MAX: u64 = 500_000;

/// The longest lease of an external worker.
pub const WORKER_LEASE_MAX: Duration = Duration::from_secs(3_600);
