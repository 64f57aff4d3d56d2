//! Tests of the interpreter through its public interface: the behavior of tasks, and that a crash has no effect.

mod addresses;
mod approvals;
mod calls;
mod children;
mod components;
mod confidential;
mod conformance;
mod continuation;
pub(crate) mod driver;
mod events;
mod explain;
mod fixtures;
mod foreign;
mod journals;
mod lifecycle;
mod messages;
mod page;
mod playbooks;
mod replay;
mod retry_after;
mod retrying;
mod scripted;
mod secrets;
mod semantics;
mod tokens;
mod tools;
mod versions;
