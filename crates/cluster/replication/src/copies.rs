//! Lets most nodes of a large site work without a copy of the log.
//!
//! # The problem
//!
//! Raft sends every entry to every member. In a site of 100 nodes, each step of each job would be written 100 times. So
//! at most seven nodes are normally members: up to five voters, and spare learners. A job then costs the same in a site
//! of any size. But the other nodes still run jobs and accept all requests. They must know who leads, check callers
//! even while they are cut off, and answer questions about jobs that they do not have.
//!
//! # Terms
//!
//! - A *copy* is the log with the whole state. Only members have one. The autopilot chooses them, and replaces a member
//!   that is removed, or down for ten minutes. A node with the tag `no-vote` gets no copy, even in a small site.
//! - An *excerpt* is the part of the state that every other node stores: nodes, keys, policies, queues, schedules,
//!   triggers and the like, but no jobs. Reading a job from it is an error, and not an empty result.
//! - The *mark* of an excerpt has the index of the last log entry that it reflects, and lists the members.
//! - A *sync* is the leader's message to a node without a copy. It says who leads, and may carry an *update*: the rows
//!   of the excerpt that have changed. The node replies with the index of its excerpt.
//!
//! # How a node without a copy works
//!
//! **It receives syncs** ([`syncing`]), every second and soon after each change of the excerpt. A new leader announces
//! itself without waiting for that second, so robots find it before their leases end, and keep their jobs. After three
//! seconds without a sync, a node knows no leader.
//!
//! Every member remembers the last 4,096 changes of rows in the excerpt ([`recent`]), so a new leader can continue with
//! updates. If the leader has forgotten any change that a node lacks, that node gets the whole excerpt in pieces. So
//! does a node that has none, or whose update would exceed 2 MiB.
//!
//! **It reads jobs from the leader** ([`whole_state`]). It runs a query with no rows, notes which rows were missing,
//! fetches them, and runs the query again until none is missing. The leader keeps that state open for 500 ms after each
//! request ([`lending`]). If it responds from another state, the node drops the rows that it has fetched earlier. The
//! read fails as `Unavailable` without a leader, or after 256 round trips.
//!
//! **It polls the leader for the events of jobs** ([`following`]), but only while somebody on the node waits for them.
//! If it may have missed some, its watchers are told to read the state again.
//!
//! **It keeps the specification of a job** that may continue while its robot is cut off ([`held_specs`]).
//!
//! Such a node cannot recover its site, and its gauges about jobs are unknown (NaN). The site's patience multiplies the
//! three seconds and the 500 ms.
//!
//! # A worked case
//!
//! A site has nine nodes: five voters, two learners, and two nodes without a copy. Node 9 has an excerpt at the index
//! 1,000.
//!
//! 1. The entries 1,001 to 1,040 run jobs. Node 9 gets none of them. Its next sync carries only the new mark and the
//!    row with the site's counters.
//! 2. The entry 1,041 changes a queue. The leader sends that row without waiting for the next second, and the mark
//!    becomes 1,041.
//! 3. A client asks node 9 for a job. The node fetches the job's rows from the leader, and responds.
//! 4. A learner is removed, and the autopilot makes node 9 a member. The node refuses the leader's entries, because it
//!    has no jobs to apply them to. The leader sends it a snapshot, and from then on it has a copy.
//!
//! In the other direction, a member that restarts with `no-vote` leaves the membership, and an excerpt replaces its
//! copy. If it becomes a member again, the snapshot brings all jobs, including those from the meantime.
//!
//! # Invariants
//!
//! - Only a committed change of the membership costs a node its copy.
//! - A node that gives up its copy keeps its stored vote and its position in the log, so Raft never sees it go back. It
//!   refuses entries until a snapshot has replaced its excerpt.
//! - A node never goes back to an older state. It ignores a whole excerpt that is older than its copy or excerpt. It
//!   applies an update only if its index is at least the update's start, and below the update's mark.
//! - The result of a query comes from one state, which may be a little old.

pub(crate) mod following;
pub(crate) mod held_specs;
pub(crate) mod holding;
pub(crate) mod lending;
pub(crate) mod recent;
pub(crate) mod syncing;
pub(crate) mod whole_state;

use std::time::Duration;

/// The longest time between two messages of the leader to a node without a copy.
pub const EXCERPT_SYNC_EVERY: Duration = Duration::from_secs(1);
