//! The version of commands that introduced each feature.
//!
//! A site's *gate* is the newest version that all its nodes know. A command is proposed only when the gate has reached its
//! version, and the state machine starts a new behavior only then, so that all nodes write the same rows. A released number
//! never changes. All features of one release share a number.

// Release 0.1.0.

/// All commands of the first release.
pub const BASELINE: u32 = 13;

// Release 0.3.0.

/// Queues, and jobs that run again or continue an ended one.
pub const QUEUES: u32 = 14;
/// Schedules.
pub const SCHEDULES: u32 = 14;
/// Triggers.
pub const TRIGGERS: u32 = 14;
/// Approvals.
pub const APPROVALS: u32 = 14;
/// API keys, users, roles and the audit log.
pub const ACCESS: u32 = 15;
/// Leases of external workers.
pub const WORKERS: u32 = 15;
/// Tool servers and the files of jobs.
pub const TOOLS: u32 = 16;
/// Documents, and the import of backups.
pub const DOCUMENTS: u32 = 17;
/// Pauses of a site.
pub const PAUSES: u32 = 17;

// Release 0.4.0.

/// Queues, references, events and policies that keep teams apart.
pub const TEAMS: u32 = 18;
/// Retries that keep finished steps.
pub const DRAFTS: u32 = 18;
/// Graphs, and the order of the events of a run.
pub const GRAPHS: u32 = 18;
/// Large results and journals, with checkpoints.
pub const LARGE_JOBS: u32 = 18;
/// Backfills, scheduled times, and schedules that follow releases.
pub const BACKFILLS: u32 = 18;
/// The options of webhooks, and mail triggers.
pub const WEBHOOK_OPTIONS: u32 = 18;
/// A job fails if the site that it names declines it.
pub const DECLINED_MOVES: u32 = 18;

// Release 0.5.0.

/// The site's own time, and what depends on it in schedules and events.
pub const TIME: u32 = 19;
/// The patience of a site, and how lost robots count.
pub const PATIENCE: u32 = 19;
/// State between jobs.
pub const STATE: u32 = 19;
/// Requests to jobs, and jobs that continue as new.
pub const LONG_JOBS: u32 = 19;
/// Jobs that clean up after a cancellation.
pub const CLEANUPS: u32 = 19;
/// Batches, and corrections between attempts.
pub const BATCHES: u32 = 19;
/// Statuses without retries, keys for the jobs of schedules, and limits for external workers.
pub const RETRY_RULES: u32 = 19;
/// Polling triggers and public forms.
pub const POLLING_AND_FORMS: u32 = 19;
/// Commits of graphs that neither repeat nor branch.
pub const GUARDED_COMMITS: u32 = 19;

// The next release.

/// All features of release 0.6.0. A feature needs a name of its own here only if other features ask for it.
pub const RELEASE_0_6: u32 = 20;
/// Records and commands with numbered fields: see [`fleet_store::numbered`].
pub const NUMBERED_FIELDS: u32 = 20;
/// Digests of the rows of files, and the cells of a corrected row whose job continues the failed one.
pub const CONTINUED_ROWS: u32 = 20;
/// A disconnected robot keeps a job for its open steps, and a job shows whether its last robot has left it in order.
pub const OPEN_STEPS: u32 = 20;
/// A recalled job is paused, and can be sent again.
pub const PAUSED_RECALLS: u32 = 20;
/// Starts that wait for their schedule, the times that had jobs, and the positions of polls.
pub const WAITING_STARTS: u32 = 20;
/// Definitions of teams, and the grants that share something with them or with other sites.
pub const GRANTS: u32 = 20;
/// The index of jobs by namespace.
pub const NAMESPACE_INDEX: u32 = 20;
/// Trees of jobs, which are counted and cancelled together.
pub const JOB_TREES: u32 = 20;
/// The deletion of the journal of an ended job.
pub const DELETED_JOURNALS: u32 = 20;
