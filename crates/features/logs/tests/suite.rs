//! Tests of the files, the search, the remote outputs and the traces, without a node.

#[path = "suite/export.rs"]
mod export;
#[path = "suite/files.rs"]
mod files;
#[path = "suite/search.rs"]
mod search;
#[path = "suite/support.rs"]
mod support;
#[path = "suite/traces.rs"]
mod traces;
