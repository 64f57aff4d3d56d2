//! The integration tests of this crate, in one program.

#[path = "mutation/exceptions.rs"]
mod exceptions;
#[path = "../../../../tests/conformance/kit/mod.rs"]
mod kit;
mod mutation;

mod asyncapi;
mod compile_agreement;
mod conformance_documents;
mod examples;
mod expr_dangers;
mod expr_semantics;
mod fuzz;
mod jq_builtins;
mod jq_corrections;
mod jq_judge;
mod json_schema;
mod machine_suite;
mod mistakes;
mod model;
mod openapi;
mod refusals;
mod robustness;
mod schema_agreement;
mod source;
