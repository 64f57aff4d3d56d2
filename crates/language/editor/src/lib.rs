//! The decisions of the workflow designer: edits of a file's text, task forms, dry runs and diffs. It has no I/O and no
//! clock.
//!
//! The text is the only model. An edit replaces a few bytes of it, so comments and formatting remain.

pub mod blocks;
pub mod catalog;
mod diff;
pub mod dry_run;
mod edit;
mod error;
mod evaluate;
pub mod form;
mod fragment;
mod layout;
mod outline;
pub mod palette;
pub mod recipes;
mod splice;
pub mod testing;
mod tools;
pub mod trial;

pub use diff::{Change, Line, diff};
pub use edit::{Edit, Edited, Target, apply};
pub use error::Error;
pub use evaluate::evaluate;
pub use fleet_workflow::expr::member_path;
pub use fragment::parse as parse_value;
pub use outline::{OutlinedTask, outline};
