//! The robot's side of the protocol for workflows as code, and the packages for Python and TypeScript that are its other side.
//! `docs/internals/code.md` describes it.
//!
//! Absent on purpose: I/O. `fleet-effects` starts the processes and carries the messages.

mod definition;
mod ledger;
mod message;
mod package;

pub use definition::{Description, MissingNamespace, definition};
pub use ledger::Ledger;
pub use message::{End, FromProcess, MESSAGE_MARK, Packed, ProcessError, Progress, Stream, ToProcess, Turn};
pub use package::{Package, language_of};
