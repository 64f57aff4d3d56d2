//! The contracts that the users of a site publish: versions of JSON Schemas, stored as documents.
//!
//! Invariant: a version never changes. A [breaking change](changes) is always reported, and by default it needs a version whose
//! number announces it.

pub mod changes;
mod service;
mod stored;

pub use service::install;
