//! The workflow language: typed model, validation, expressions, and a pure interpreter that can be replayed.
//!
//! It has no clock, randomness, I/O, async code, store or network. The interpreter never blocks: it returns a command,
//! or the events it is waiting for, and its caller waits.

pub mod asyncapi;
pub mod connector;
pub mod consumption;
pub mod dsl;
pub mod explain;
pub mod expr;
pub mod hosts;
pub mod http_date;
pub mod json_text;
pub mod lists;
pub mod machine;
pub mod openapi;
pub mod platform;
#[cfg(test)]
mod platform_tests;
pub mod problem;
pub mod source;
pub mod validate;

pub use dsl::Workflow;
pub use fleet_core::text;
pub use fleet_journal::{cloud_event, without_nulls};
pub use problem::{MissingArgument, Problem, Severity};
pub use validate::{
    ANY_HOST_WORD, FILE_WORD, FOLDER_WORD, GRAPH_WORD, Parsed, SECRET_WORD, needs, parse, parse_definition,
    parse_without_advice, unsupported,
};
