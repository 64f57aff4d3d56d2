//! The catalog: data shared by the whole fleet. Each node holds a replica and may write to it, even while disconnected.
//! Connected replicas converge.
//!
//! # Why replicas converge without losing data
//!
//! - **Total order.** All writes of a key are ordered by stamp, then by digest, and every node computes the same order.
//!   A replica keeps the greatest entry it received. So its content depends only on the set of received writes, not on
//!   their order or number. Two replicas that exchanged everything are equal.
//! - **Replicas only grow.** A lesser entry never replaces a greater one, and a deletion is also an entry. So an
//!   acknowledged write, or a later one, exists as long as one disk that stored it is left.
//! - **No per-node bookkeeping.** No replica records which node has received which entry. So a restored disk, a wiped
//!   machine and a removed node need no special handling: the next comparison brings an outdated replica up to date and
//!   distributes the entries that only it has.
//! - **Known entries count before clocks.** A write is stamped later than the entry that its writer knew, whatever its
//!   clock shows. Clocks only order concurrent writes. An entry stamped more than ten minutes ahead is deferred until
//!   its time. A write that replaces such an entry increments a correction counter, which is compared before the time.
//! - **Only old deletions are removed** ([`fleet_core::limits::CATALOG_DELETION_RETENTION`]), after any node that still
//!   has the deleted entry has lost its access to the fleet; if there are too many, the oldest. A replica that removed
//!   a deletion does not accept it again, so differing clocks do no harm.
//!
//! One exception: a site keeps the workflows that it trusts when an untrusted site replaces or deletes them (`trust`). The
//! replicas of these sites then differ in those entries.
//!
//! Decisions are pure: `replica` computes changes, `exchange` the messages between two replicas. `handle` applies
//! changes to the store, `comparison` compares with another replica step by step, `driver` syncs the nodes of a site,
//! `site_sync` the sites. `freshness` compares on request.

mod adoption;
mod comparison;
mod driver;
mod exchange;
mod freshness;
mod handle;
#[cfg(test)]
mod handle_tests;
mod held_back;
mod message;
mod replica;
mod row;
mod signatures;
mod site_sync;
mod sums;
mod trust;
#[cfg(test)]
mod trust_tests;

pub use comparison::{Comparison, ComparisonStep};
pub use driver::{CatalogPeers, SyncPolicy, run};
pub use freshness::{CatalogWitnesses, Freshness};
pub use handle::{Catalog, Deployed, WorkflowRow, latest, order, versions};
pub use held_back::HeldChange;
pub use row::{NoSignatureVerifier, SignatureVerifier, signed_bytes};
pub use site_sync::SiteCatalogSync;
pub use trust::{CatalogTrust, DeploymentKeys, FileFacts};
