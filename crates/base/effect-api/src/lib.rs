//! The interface between a robot and its effects: the context in which an effect runs, the lease that bounds it, and
//! its report.
//!
//! Absent on purpose: any way to run an effect. So a robot can use these types without the clients in `fleet-effects`.

mod budget;
mod context;
mod lease;
mod report;
mod stopping;

pub use budget::{Budget, Share};
pub use context::{EffectContext, WorkflowAuthor, Workplace};
pub use lease::{Lease, LeaseKeeper};
pub use report::{EffectReport, Interruption};
pub use stopping::{Grace, Stopper};
