//! All tables of the state. Their numbers are stored: never change or reuse one.

use fleet_core::{Digest, GroupId, JobId, NodeId, SessionId, Timestamp};

use crate::codec::Record;
use crate::numbered::{Additions, Numbered};
use crate::record::backlog::{Backlog, WaitingStart};
use crate::record::batch::{Batch, BatchRow, RowDigests, RowPlace};
use crate::record::chain::{Chain, ChainLink, RequestReceipt, SentRequest};
use crate::record::graph::{
    Graph, GraphDraft, GraphEvent, GraphPosition, GraphTag, GraphTotals, ItemKey, ItemVersion, MutationText,
};
use crate::record::job::JobNumber;
use crate::record::job_times::JobTimes;
use crate::record::poll::{PollPosition, PollProgress, PolledItem};
use crate::record::queue::NoRetryStatuses;
use crate::record::run::RunMark;
use crate::record::schedule::DroppedTimes;
use crate::record::state_value::{StateReceipt, StateTotals, StateUsage, StateValue};
use crate::record::tree::{Tree, TreeCancellation, TreeMember};
use crate::record::trigger::FileStart;
use crate::record::{
    AccessRow, Approval, Arrival, Audience, AuditLog, AuditRow, AuditSender, Backfill, BlobUse, Cleanup, Content,
    CountedTime, DefinitionUse, DeletedEvent, DocumentCount, DocumentKey, DocumentRow, Draft, Ending, EventLog,
    EventOrigin, EventPlace, FailedAttempt, Job, JobSpec, JournalRecord, KeptEvent, Keyring, Listening, Losses, Move,
    NodeRecord, Origin, Outgoing, Parent, Patience, Peer, Policy, PolicyKey, Queue, QueueCounters, QueueNamespaces,
    Redemption, RemovedSite, Resolution, Schedule, SeenFile, Serial, Share, Site, SiteRecord, StartedTicks,
    Subscription, Terms, TermsUse, Timeline, TokenRecord, Trigger, TrustRow,
};
use crate::{ExcerptMark, StateTable};

/// The row about the site.
pub const SITE: StateTable<(), Site> = StateTable::new(1, "site");
/// The state of each job.
pub const JOBS: StateTable<JobId, Job> = StateTable::new(2, "jobs");
/// The specification of each job.
pub const JOB_SPECS: StateTable<JobId, JobSpec> = StateTable::new(3, "job_specs");
/// The input of each job.
pub const JOB_INPUTS: StateTable<JobId, Content> = StateTable::new(4, "job_inputs");
/// The result of each ended job.
pub const JOB_ENDINGS: StateTable<JobId, Ending> = StateTable::new(5, "job_endings");
/// All jobs by (state, rank, number): the queue and all lists.
pub const JOBS_BY_STATE: StateTable<(u8, u8, u64), JobId> = StateTable::new(6, "jobs_by_state");
/// The records of each job, by position.
pub const JOURNAL: StateTable<(JobId, u32), JournalRecord> = StateTable::new(7, "journal");
/// Events delivered to each job, by position.
pub const INBOX: StateTable<(JobId, u32), Content> = StateTable::new(8, "inbox");
/// Parked jobs with a timer, by due time.
pub const TIMERS: StateTable<(Timestamp, JobId), ()> = StateTable::new(9, "timers");
/// Definitions of workflows.
pub const DEFINITIONS: StateTable<Digest, Content> = StateTable::new(10, "definitions");
/// Number of jobs with each definition.
pub const DEFINITION_USES: StateTable<Digest, DefinitionUse> = StateTable::new(11, "definition_uses");
/// Number of references to each blob.
pub const BLOB_USES: StateTable<Digest, BlobUse> = StateTable::new(12, "blob_uses");
/// The nodes of the site, including removed ones.
pub const NODES: StateTable<NodeId, NodeRecord> = StateTable::new(13, "nodes");
/// Join tokens.
pub const TOKENS: StateTable<u64, TokenRecord> = StateTable::new(14, "tokens");
/// Replies to joining nodes, by the digest of their public key.
pub const REDEMPTIONS: StateTable<Digest, Redemption> = StateTable::new(15, "redemptions");
/// Trust rows, by (kind, name).
pub const TRUST: StateTable<(u8, String), TrustRow> = StateTable::new(16, "trust");
/// The gossip keys.
pub const KEYRING: StateTable<(), Keyring> = StateTable::new(17, "keyring");
/// The other sites of the fleet, by name.
pub const SITES: StateTable<String, SiteRecord> = StateTable::new(18, "sites");
/// Sites that were removed from the fleet, by group.
pub const REMOVED_SITES: StateTable<GroupId, RemovedSite> = StateTable::new(19, "removed_sites");
// Numbers 20 to 29 are reserved for more tables about several sites.
/// Other groups with which jobs were exchanged.
pub const PEERS: StateTable<GroupId, Peer> = StateTable::new(30, "peers");
/// Jobs that were or are being sent to other sites.
pub const MOVES: StateTable<JobId, Move> = StateTable::new(31, "moves");
/// Moves that the target has not answered, by (target, number).
pub const OUTBOX: StateTable<(GroupId, Serial), Outgoing> = StateTable::new(32, "outbox");
/// Moves with an unanswered wish, by (target, number).
pub const WISHES: StateTable<(GroupId, Serial), Outgoing> = StateTable::new(33, "wishes");
/// Jobs at other sites, by (state there, 0, number), for lists.
pub const MIRRORS_BY_STATE: StateTable<(u8, u8, u64), JobId> = StateTable::new(34, "mirrors_by_state");
/// Decisions about received moves, by (source, number).
pub const ARRIVALS: StateTable<(GroupId, Serial), Arrival> = StateTable::new(35, "arrivals");
/// The groups that receive reports about each job.
pub const ORIGINS: StateTable<(JobId, GroupId), Origin> = StateTable::new(36, "origins");
/// Reports that the source has not acknowledged, by (source, number).
pub const REPORTS: StateTable<(GroupId, Serial), Outgoing> = StateTable::new(37, "reports");
/// The range of stored events.
pub const EVENT_LOG: StateTable<(), EventLog> = StateTable::new(40, "event_log");
/// The stored events, by place.
pub const EVENTS: StateTable<u64, KeptEvent> = StateTable::new(41, "events");
/// The stored events, by (type, place).
pub const EVENTS_BY_TYPE: StateTable<(String, u64), ()> = StateTable::new(42, "events_by_type");
/// Places of published events, by the key that identifies repeats.
pub const EVENT_KEYS: StateTable<Digest, EventPlace> = StateTable::new(43, "event_keys");
/// The awaited events of each listening job.
pub const LISTENING: StateTable<JobId, Listening> = StateTable::new(44, "listening");
/// Listening jobs, by (type, newest event when parked, job).
pub const LISTENERS: StateTable<(String, u64, JobId), ()> = StateTable::new(45, "listeners");
/// Types with more listeners than one entry may queue, and the event up to which they must be queued.
pub const WAKING: StateTable<String, EventPlace> = StateTable::new(46, "waking");
/// How long lifecycle events about jobs are stored.
pub const AUDIENCE: StateTable<(), Audience> = StateTable::new(47, "audience");
/// Subscriptions to events of other sites, by site name.
pub const SUBSCRIPTIONS: StateTable<String, Subscription> = StateTable::new(48, "subscriptions");
/// How long robots report tasks.
pub const TASK_AUDIENCE: StateTable<(), Audience> = StateTable::new(49, "task_audience");
/// The parent of each child job.
pub const PARENTS: StateTable<JobId, Parent> = StateTable::new(50, "parents");
/// Children for which a parent waits, by (parent, standing, child).
pub const CHILDREN: StateTable<(JobId, u8, JobId), ()> = StateTable::new(51, "children");
/// Ended parents whose awaited children must still be stopped.
pub const LEFT_ALONE: StateTable<JobId, ()> = StateTable::new(52, "left_alone");
/// The trees with unfinished jobs below their root, and cancelled ones whose root may still start some.
pub const TREES: StateTable<JobId, Numbered<Tree>> = StateTable::new(53, "trees");
/// The tree of each child job.
pub const TREE_MEMBERS: StateTable<JobId, Numbered<TreeMember>> = StateTable::new(54, "tree_members");
/// The unfinished jobs below each root, by (root, place).
pub const UNFINISHED_MEMBERS: StateTable<(JobId, u64), JobId> = StateTable::new(55, "unfinished_members");
/// The trees whose jobs must still be cancelled.
pub const TREE_CANCELLATIONS: StateTable<JobId, Numbered<TreeCancellation>> = StateTable::new(56, "tree_cancellations");
/// The ended jobs whose journal, logs and files were deleted, with the time of that.
pub const DELETED_JOURNALS: StateTable<JobId, Timestamp> = StateTable::new(57, "deleted_journals");
/// The child jobs that deleted journals have named, by (job, [`Mention`](super::children::Mention), child).
pub const DELETED_MENTIONS: StateTable<(JobId, u8, JobId), ()> = StateTable::new(58, "deleted_mentions");
/// Queues, by name.
pub const QUEUES: StateTable<String, Queue> = StateTable::new(60, "queues");
/// Numbers of jobs of each queue except the default one.
pub const QUEUE_COUNTERS: StateTable<String, QueueCounters> = StateTable::new(61, "queue_counters");
/// The terms of jobs that have some.
pub const TERMS: StateTable<JobId, Terms> = StateTable::new(62, "terms");
/// The changing data of these jobs.
pub const TERMS_USES: StateTable<JobId, TermsUse> = StateTable::new(63, "terms_uses");
/// Failed attempts of jobs that ran again, by (job, number from 1).
pub const FAILED_ATTEMPTS: StateTable<(JobId, u32), FailedAttempt> = StateTable::new(64, "failed_attempts");
/// Jobs with terms, by (queue, state, number).
pub const JOBS_BY_QUEUE: StateTable<(String, u8, u64), JobId> = StateTable::new(65, "jobs_by_queue");
/// Jobs with a reference from before command version 18, by (queue, reference).
pub const REFERENCES: StateTable<(String, String), JobId> = StateTable::new(66, "references");
/// Time limits of jobs, by due time.
pub const TIME_LIMITS: StateTable<(Timestamp, JobId), ()> = StateTable::new(67, "time_limits");
/// Decisions of operators about dead-lettered jobs.
pub const RESOLUTIONS: StateTable<JobId, Resolution> = StateTable::new(68, "resolutions");
/// Drafts of the journals of jobs that do not exist yet.
pub const DRAFTS: StateTable<JobId, Draft> = StateTable::new(69, "drafts");
/// Schedules, by name.
pub const SCHEDULES: StateTable<String, Schedule> = StateTable::new(70, "schedules");
/// Schedules with a next tick, by (time, name).
pub const TICKS: StateTable<(Timestamp, String), ()> = StateTable::new(71, "ticks");
/// Jobs of schedules that have not ended, by (schedule, job).
pub const SCHEDULED_JOBS: StateTable<(String, JobId), ()> = StateTable::new(72, "scheduled_jobs");
/// Schedules that wait for events, by (type, name). An empty type stands for all.
pub const EVENT_SCHEDULES: StateTable<(String, String), ()> = StateTable::new(73, "event_schedules");
/// The times for which schedules have started jobs. A retry has the time of the job that it retries.
pub const SCHEDULED_TIMES: StateTable<JobId, Timestamp> = StateTable::new(74, "scheduled_times");
/// The latest backfill of each schedule, by its name.
pub const BACKFILLS: StateTable<String, Backfill> = StateTable::new(75, "backfills");
/// The queues whose jobs hold their key from their start to their end, by name.
pub const KEY_HOLDING_QUEUES: StateTable<String, ()> = StateTable::new(76, "key_holding_queues");
/// The schedules that follow the latest release of their workflow, by name.
pub const FOLLOWING_SCHEDULES: StateTable<String, ()> = StateTable::new(77, "following_schedules");
/// Triggers, by name.
pub const TRIGGERS: StateTable<String, Trigger> = StateTable::new(80, "triggers");
/// Files that triggers have reported, by (id of the trigger, node or zeros, digest of the path).
pub const SEEN_FILES: StateTable<(u128, NodeId, Digest), SeenFile> = StateTable::new(81, "seen_files");
/// Deleted triggers and removed nodes whose files must still be forgotten, as in the keys of these files.
pub const LEFT_FILES: StateTable<(u128, NodeId), ()> = StateTable::new(82, "left_files");
/// The progress of polling triggers, by their ids.
pub const POLLS: StateTable<u128, PollProgress> = StateTable::new(83, "polls");
/// The items that polling triggers remember, by (id of the trigger, digest of the key).
pub const POLLED_ITEMS: StateTable<(u128, Digest), PolledItem> = StateTable::new(84, "polled_items");
/// The position of each polling trigger, by its id.
pub const POLL_POSITIONS: StateTable<u128, Numbered<PollPosition>> = StateTable::new(85, "poll_positions");
/// The starts of reported files, by (trigger, digest of the path, node). Each has a row in [`SEEN_FILES`].
pub const FILE_STARTS: StateTable<(u128, Digest, NodeId), Numbered<FileStart>> = StateTable::new(86, "file_starts");
/// The totals of the waiting starts of each schedule that has some.
pub const BACKLOGS: StateTable<String, Numbered<Backlog>> = StateTable::new(180, "backlogs");
/// The waiting starts, by (id of the schedule, place of the event).
pub const WAITING_STARTS: StateTable<(u128, u64), WaitingStart> = StateTable::new(181, "waiting_starts");
/// The schedules with waiting starts, by the time at which they try the next job.
pub const BACKLOG_TIMES: StateTable<(Timestamp, String), ()> = StateTable::new(182, "backlog_times");
/// Discarded starts that are still stored, by (id of the schedule, place of the last one).
pub const DISCARDED_STARTS: StateTable<(u128, u64), ()> = StateTable::new(183, "discarded_starts");
/// The times for which each schedule has had jobs. A row outlives its schedule.
pub const JOB_TIMES: StateTable<String, Numbered<JobTimes>> = StateTable::new(184, "job_times");
/// Approvals, by id.
pub const APPROVALS: StateTable<JobId, Approval> = StateTable::new(90, "approvals");
/// Open approvals, by number.
pub const OPEN_APPROVALS: StateTable<u64, JobId> = StateTable::new(91, "open_approvals");
/// Open approvals that expire or need a reminder, by due time.
pub const APPROVAL_TIMES: StateTable<(Timestamp, JobId), ()> = StateTable::new(92, "approval_times");
/// Approvals of each job, by (job, approval).
pub const APPROVALS_OF_JOB: StateTable<(JobId, JobId), ()> = StateTable::new(93, "approvals_of_job");
/// API keys, users and roles, by (kind, name).
pub const ACCESS: StateTable<(u8, String), AccessRow> = StateTable::new(100, "access");
/// The audit log, by number.
pub const AUDIT: StateTable<u64, AuditRow> = StateTable::new(101, "audit");
/// The range of the audit log.
pub const AUDIT_LOG: StateTable<(), AuditLog> = StateTable::new(102, "audit_log");
/// The last batch of audit entries that each node has sent.
pub const AUDITED: StateTable<NodeId, AuditSender> = StateTable::new(103, "audited");
/// Policies by namespace and capability.
pub const POLICIES: StateTable<PolicyKey, Policy> = StateTable::new(104, "policies");
/// Documents by kind and name.
pub const DOCUMENTS: StateTable<DocumentKey, DocumentRow> = StateTable::new(110, "documents");
/// Number of documents by kind.
pub const DOCUMENT_COUNTS: StateTable<String, DocumentCount> = StateTable::new(111, "document_counts");
/// The origins of events that jobs emitted or the state machine created, by place.
pub const EVENT_ORIGINS: StateTable<u64, EventOrigin> = StateTable::new(125, "event_origins");
/// Jobs with a reference, by (reference, queue, namespace).
pub const NAMESPACE_REFERENCES: StateTable<(String, String, String), JobId> =
    StateTable::new(126, "namespace_references");
/// The namespaces to which a queue is limited, by its name.
pub const QUEUE_NAMESPACES: StateTable<String, QueueNamespaces> = StateTable::new(127, "queue_namespaces");
/// The limits of policies for slots and priorities, by namespace and capability.
pub const POLICY_SHARES: StateTable<PolicyKey, Share> = StateTable::new(128, "policy_shares");
/// The steps of all jobs, by position.
pub const RUN_MARKS: StateTable<u64, RunMark> = StateTable::new(129, "run_marks");

/// What all graphs have together.
pub const GRAPH_TOTALS: StateTable<(), GraphTotals> = StateTable::new(130, "graph_totals");
/// Graphs, by name.
pub const GRAPHS: StateTable<String, Graph> = StateTable::new(131, "graphs");
/// Commits and changes of tags, by (graph, position).
pub const GRAPH_EVENTS: StateTable<(u64, u64), GraphEvent> = StateTable::new(132, "graph_events");
/// The graph of each position.
pub const GRAPH_STREAM: StateTable<u64, GraphPosition> = StateTable::new(133, "graph_stream");
/// The positions of commits, by (graph, id).
pub const GRAPH_COMMIT_IDS: StateTable<(u64, Digest), GraphPosition> = StateTable::new(134, "graph_commit_ids");
/// The positions of commits, by (graph, digest of the key of their request).
pub const GRAPH_COMMIT_KEYS: StateTable<(u64, Digest), GraphPosition> = StateTable::new(156, "graph_commit_keys");
/// Mutations, by (graph, position, index).
pub const GRAPH_MUTATIONS: StateTable<(u64, u64, u32), MutationText> = StateTable::new(135, "graph_mutations");
/// The versions of nodes and edges.
pub const GRAPH_ITEMS: StateTable<ItemKey, ItemVersion> = StateTable::new(136, "graph_items");
/// The edges that have touched a node at any commit, by (graph, node, edge).
pub const GRAPH_LINKS: StateTable<(u64, String, String), ()> = StateTable::new(137, "graph_links");
/// Current tags, by (graph, name).
pub const GRAPH_TAGS: StateTable<(u64, String), GraphTag> = StateTable::new(138, "graph_tags");
/// The graph of each position at which a current tag was set.
pub const GRAPH_TAG_STREAM: StateTable<u64, GraphPosition> = StateTable::new(139, "graph_tag_stream");
/// The first parts of the next commit, by number.
pub const GRAPH_DRAFTS: StateTable<u32, GraphDraft> = StateTable::new(140, "graph_drafts");
/// Deleted graphs that still have rows.
pub const DELETED_GRAPHS: StateTable<u64, ()> = StateTable::new(141, "deleted_graphs");

/// The values that jobs share, by (namespace, key).
pub const STATE_VALUES: StateTable<(String, String), StateValue> = StateTable::new(142, "state_values");
/// Those that expire, by (counted time of their deletion, namespace, key).
pub const STATE_EXPIRIES: StateTable<(u64, String, String), ()> = StateTable::new(143, "state_expiries");
/// The results of their changes, by request.
pub const STATE_RECEIPTS: StateTable<Digest, StateReceipt> = StateTable::new(144, "state_receipts");
/// The same requests, by the counted time at which their receipts may be deleted.
pub const STATE_RECEIPT_TIMES: StateTable<(u64, Digest), ()> = StateTable::new(145, "state_receipt_times");
/// The numbers of values and receipts, by namespace.
pub const STATE_USAGE: StateTable<String, StateUsage> = StateTable::new(146, "state_usage");
/// What the values of all namespaces have together.
pub const STATE_TOTALS: StateTable<(), StateTotals> = StateTable::new(147, "state_totals");
/// For each job that continues an ended one, the first job of that chain. They share their idempotency keys.
pub const FIRST_JOBS: StateTable<JobId, JobId> = StateTable::new(148, "first_jobs");
/// The same pairs, by (first job, continuing job).
pub const CONTINUING_JOBS: StateTable<(JobId, JobId), ()> = StateTable::new(149, "continuing_jobs");

/// The site's record of time.
pub const TIMELINE: StateTable<(), Timeline> = StateTable::new(150, "timeline");
/// The marks from which the ages of rows follow.
pub const COUNTED_TIME: StateTable<(), CountedTime> = StateTable::new(151, "counted_time");
/// The times for which each schedule has started jobs, by its name.
pub const STARTED_TICKS: StateTable<String, StartedTicks> = StateTable::new(152, "started_ticks");
/// The site's patience.
pub const PATIENCE: StateTable<(), Patience> = StateTable::new(153, "patience");
/// The lost robots of jobs.
pub const LOSSES: StateTable<JobId, Losses> = StateTable::new(154, "losses");
/// The latest session that a robot has opened after it lost one, by node.
pub const REOPENED_SESSIONS: StateTable<NodeId, SessionId> = StateTable::new(155, "reopened_sessions");
/// The times that the cancellation of its latest backfill has dropped, by the name of the schedule.
pub const DROPPED_TIMES: StateTable<String, DroppedTimes> = StateTable::new(157, "dropped_times");
/// The latest deleted event, by the group of its type.
pub const DELETED_EVENTS: StateTable<u64, DeletedEvent> = StateTable::new(158, "deleted_events");
/// Has a row only on a node that keeps an excerpt instead of the whole state.
pub const EXCERPT: StateTable<(), ExcerptMark> = StateTable::new(159, "excerpt");
/// The files that were added to queues.
pub const BATCHES: StateTable<JobId, Batch> = StateTable::new(160, "batches");
/// Those of each queue, by the time of their creation.
pub const BATCHES_BY_QUEUE: StateTable<(String, Timestamp, JobId), ()> = StateTable::new(161, "batches_by_queue");
/// Those without a stored job, by the time of their creation. Only they can expire.
pub const JOBLESS_BATCHES: StateTable<(Timestamp, JobId), ()> = StateTable::new(162, "jobless_batches");
/// The rows of each batch, by line.
pub const BATCH_ROWS: StateTable<(JobId, u64), BatchRow> = StateTable::new(163, "batch_rows");
/// The digests of the rows of each batch, by the first line of the request that brought them.
pub const ROW_DIGESTS: StateTable<(JobId, u64), Numbered<RowDigests>> = StateTable::new(185, "row_digests");
/// Jobs by (namespace, number), also those at other sites.
pub const JOBS_BY_NAMESPACE: StateTable<(String, u64), JobId> = StateTable::new(186, "jobs_by_namespace");
/// The number of the last job before that index began. A site that has always had the index has no row.
pub const LAST_UNINDEXED_JOB: StateTable<(), JobNumber> = StateTable::new(187, "last_unindexed_job");
/// The row that a job runs.
pub const ROWS_OF_JOBS: StateTable<JobId, RowPlace> = StateTable::new(164, "rows_of_jobs");
/// The statuses that a queue does not retry.
pub const NO_RETRY_STATUSES: StateTable<String, NoRetryStatuses> = StateTable::new(165, "no_retry_statuses");
/// The jobs that clean up.
pub const CLEANUPS: StateTable<JobId, Cleanup> = StateTable::new(166, "cleanups");
/// Those whose cleanup has no result yet, by the end of its time limit.
pub const CLEANUP_TIMES: StateTable<(Timestamp, JobId), ()> = StateTable::new(167, "cleanup_times");
/// Chains of jobs, by their first job.
pub const CHAINS: StateTable<JobId, Chain> = StateTable::new(168, "chains");
/// The place of each job that has a chain.
pub const CHAIN_LINKS: StateTable<JobId, ChainLink> = StateTable::new(169, "chain_links");
/// The events that jobs have read before they continued as new, by (chain, place).
pub const CONSUMED_EVENTS: StateTable<(JobId, u64), ()> = StateTable::new(170, "consumed_events");
/// The position of the latest request. It counts for all jobs, because a retry keeps the positions in its journal.
pub const LAST_REQUEST: StateTable<(), EventPlace> = StateTable::new(171, "last_request");
/// Unread requests, by (chain, position).
pub const OPEN_REQUESTS: StateTable<(JobId, u64), SentRequest> = StateTable::new(172, "open_requests");
/// The receipts of all requests, by (chain, id).
pub const REQUEST_RECEIPTS: StateTable<(JobId, Digest), RequestReceipt> = StateTable::new(173, "request_receipts");
/// The requests that each job has read, by (job, id).
pub const TAKEN_REQUESTS: StateTable<(JobId, Digest), ()> = StateTable::new(174, "taken_requests");
/// The journal's event with the latest state that the workflow of a job has set.
pub const WORKFLOW_STATES: StateTable<JobId, Content> = StateTable::new(175, "workflow_states");

impl Record for Chain {
    const NAME: &'static str = "chain of jobs";
}

impl Record for ChainLink {
    const NAME: &'static str = "place in a chain";
}

impl Record for SentRequest {
    const NAME: &'static str = "request to a job";
}

impl Record for RequestReceipt {
    const NAME: &'static str = "receipt of a request";
}

impl Record for StateValue {
    const NAME: &'static str = "value of a key";
}

impl Record for StateReceipt {
    const NAME: &'static str = "receipt of a change";
}

impl Record for StateUsage {
    const NAME: &'static str = "state of a namespace";
}

impl Record for StateTotals {
    const NAME: &'static str = "totals of values";
}

impl Record for PollProgress {
    const NAME: &'static str = "progress of a polling trigger";
}

impl Record for PolledItem {
    const NAME: &'static str = "polled item";
}

impl Record for DeletedEvent {
    const NAME: &'static str = "deleted event";
}

impl Record for DroppedTimes {
    const NAME: &'static str = "dropped times";
}

impl Record for Timeline {
    const NAME: &'static str = "timeline";
}

impl Record for CountedTime {
    const NAME: &'static str = "counted time";
}

impl Record for StartedTicks {
    const NAME: &'static str = "started ticks";
}

impl Record for Patience {
    const NAME: &'static str = "patience";
}

impl Record for Cleanup {
    const NAME: &'static str = "cleanup of a job";
}

impl Record for Losses {
    const NAME: &'static str = "losses of a job";
}

impl Record for SessionId {
    const NAME: &'static str = "session";
}

impl Record for RunMark {
    const NAME: &'static str = "step of a job";
}

impl Record for GraphTotals {
    const NAME: &'static str = "totals of graphs";
}

impl Record for Graph {
    const NAME: &'static str = "graph";
}

impl Record for GraphEvent {
    const NAME: &'static str = "event of a graph";
}

impl Record for GraphPosition {
    const NAME: &'static str = "position in a graph";
}

impl Record for MutationText {
    const NAME: &'static str = "mutation";
}

impl Record for ItemVersion {
    const NAME: &'static str = "version of a node or edge";
}

impl Record for GraphTag {
    const NAME: &'static str = "tag of a graph";
}

impl Record for GraphDraft {
    const NAME: &'static str = "draft of a commit";
}

impl Record for Site {
    const NAME: &'static str = "site";
}

impl Record for DocumentRow {
    const NAME: &'static str = "document";
}

impl Record for DocumentCount {
    const NAME: &'static str = "count of documents";
}

impl Record for Policy {
    const NAME: &'static str = "policy";
}

impl Record for Job {
    const NAME: &'static str = "job";
}

impl Record for JobSpec {
    const NAME: &'static str = "job spec";
}

impl Record for Content {
    const NAME: &'static str = "content";
}

impl Record for Ending {
    const NAME: &'static str = "ending";
}

impl Record for JobNumber {
    const NAME: &'static str = "number of a job";
}

impl Record for JobId {
    const NAME: &'static str = "job id";
}

impl Record for Draft {
    const NAME: &'static str = "draft";
}

impl Record for JournalRecord {
    const NAME: &'static str = "journal record";
}

impl Record for DefinitionUse {
    const NAME: &'static str = "definition use";
}

impl Record for BlobUse {
    const NAME: &'static str = "blob use";
}

impl Record for NodeRecord {
    const NAME: &'static str = "node";
}

impl Record for TokenRecord {
    const NAME: &'static str = "token";
}

impl Record for Redemption {
    const NAME: &'static str = "redemption";
}

impl Record for TrustRow {
    const NAME: &'static str = "trust";
}

impl Record for Keyring {
    const NAME: &'static str = "keyring";
}

impl Record for SiteRecord {
    const NAME: &'static str = "other site";
}

impl Record for RemovedSite {
    const NAME: &'static str = "removed site";
}

impl Record for Peer {
    const NAME: &'static str = "peer";
}

impl Record for Move {
    const NAME: &'static str = "move";
}

impl Record for Outgoing {
    const NAME: &'static str = "outgoing";
}

impl Record for Arrival {
    const NAME: &'static str = "arrival";
}

impl Record for Origin {
    const NAME: &'static str = "origin";
}

impl Record for EventLog {
    const NAME: &'static str = "event log";
}

impl Record for KeptEvent {
    const NAME: &'static str = "event";
}

impl Record for EventOrigin {
    const NAME: &'static str = "origin of an event";
}

impl Record for QueueNamespaces {
    const NAME: &'static str = "namespaces of a queue";
}

impl Record for Share {
    const NAME: &'static str = "share of a policy";
}

impl Record for EventPlace {
    const NAME: &'static str = "event's place";
}

impl Record for Listening {
    const NAME: &'static str = "listening";
}

impl Record for Parent {
    const NAME: &'static str = "parent of a job";
}

impl Record for Numbered<Tree> {
    const NAME: &'static str = "tree of jobs";
}

impl Record for Numbered<TreeMember> {
    const NAME: &'static str = "member of a tree";
}

impl Record for Numbered<TreeCancellation> {
    const NAME: &'static str = "cancellation of a tree";
}

impl Record for Audience {
    const NAME: &'static str = "audience";
}

impl Record for Subscription {
    const NAME: &'static str = "subscription";
}

impl Record for Queue {
    const NAME: &'static str = "queue";

    fn swap_additions(&mut self, additions: &mut Additions) {
        crate::numbered::Extensible::swap_additions(&mut self.rules, additions);
    }
}

impl Record for QueueCounters {
    const NAME: &'static str = "counters of a queue";
}

impl Record for Terms {
    const NAME: &'static str = "terms of a job";
}

impl Record for TermsUse {
    const NAME: &'static str = "use of a job's terms";
}

impl Record for FailedAttempt {
    const NAME: &'static str = "failed attempt";
}

impl Record for Resolution {
    const NAME: &'static str = "resolution";
}

impl Record for Timestamp {
    const NAME: &'static str = "time";
}

impl Record for Backfill {
    const NAME: &'static str = "backfill";
}

impl Record for Schedule {
    const NAME: &'static str = "schedule";
}

impl Record for Trigger {
    const NAME: &'static str = "trigger";
}

impl Record for Numbered<Backlog> {
    const NAME: &'static str = "backlog";
}

impl Record for WaitingStart {
    const NAME: &'static str = "waiting start";
}

impl Record for Numbered<RowDigests> {
    const NAME: &'static str = "digests of rows";
}

impl Record for Numbered<JobTimes> {
    const NAME: &'static str = "times with jobs";
}

impl Record for Numbered<PollPosition> {
    const NAME: &'static str = "position of a poll";
}

impl Record for Numbered<FileStart> {
    const NAME: &'static str = "start of a file";
}

impl Record for SeenFile {
    const NAME: &'static str = "seen file";
}

impl Record for Approval {
    const NAME: &'static str = "approval";
}

impl Record for AccessRow {
    const NAME: &'static str = "access";
}

impl Record for AuditRow {
    const NAME: &'static str = "audit entry";
}

impl Record for AuditLog {
    const NAME: &'static str = "audit log";
}

impl Record for AuditSender {
    const NAME: &'static str = "sender of audit entries";
}

impl Record for Batch {
    const NAME: &'static str = "batch";

    fn swap_additions(&mut self, additions: &mut Additions) {
        crate::numbered::Extensible::swap_additions(&mut self.file, additions);
    }
}

impl Record for BatchRow {
    const NAME: &'static str = "row of a batch";
}

impl Record for RowPlace {
    const NAME: &'static str = "place of a row";
}

impl Record for NoRetryStatuses {
    const NAME: &'static str = "statuses without retries";
}
