//! The fields of requests that a leader of the previous release would drop, so that it would do something else than the caller
//! asked. Pure.
//!
//! Fields that programs add to ordinary requests are not listed, because these requests must work during an upgrade.

use std::any::Any;

/// A field of a request that is newer than the floor.
pub(crate) struct NewField {
    /// Whether a request sets it.
    is_set: fn(&dyn Any) -> bool,
    /// The version of commands that introduced it.
    pub(crate) version: u32,
    /// What a program with that version can do, for the refusal.
    pub(crate) can: &'static str,
}

/// No request has gained such a field since the previous release.
const NEW_FIELDS: &[NewField] = &[];

/// The newest of the fields that `message` sets.
pub(crate) fn newest_in(message: &dyn Any) -> Option<&'static NewField> {
    NEW_FIELDS.iter().filter(|field| (field.is_set)(message)).max_by_key(|field| field.version)
}
