//! The fields of requests that a leader of the previous release would drop, so that it would do something else than the caller
//! asked. Pure.
//!
//! Fields that programs add to ordinary requests are not listed, because these requests must work during an upgrade.

use std::any::Any;

use fleet_protocol::pb::v1;
use fleet_store::since;

/// A field of a request that is newer than the floor.
pub(crate) struct NewField {
    /// Whether a request sets it.
    is_set: fn(&dyn Any) -> bool,
    /// The version of commands that introduced it.
    pub(crate) version: u32,
    /// What a program with that version can do, for the refusal.
    pub(crate) can: &'static str,
}

const NEW_FIELDS: &[NewField] = &[
    NewField {
        is_set: |message| {
            message.downcast_ref().is_some_and(|request: &v1::PutScheduleRequest| request.paused)
                || message
                    .downcast_ref()
                    .is_some_and(|request: &v1::PutTriggerRequest| request.disabled || request.schedule_paused)
        },
        version: since::WAITING_STARTS,
        can: "create paused schedules and disabled triggers",
    },
    NewField {
        is_set: |message| message.downcast_ref().is_some_and(|request: &v1::RecallRequest| request.resend),
        version: since::PAUSED_RECALLS,
        can: "send recalled jobs again",
    },
    NewField {
        is_set: |message| {
            message.downcast_ref().is_some_and(|request: &v1::ControlJobRequest| {
                matches!(request.action(), v1::JobAction::CancelTree | v1::JobAction::ForceCancelTree)
            })
        },
        version: since::JOB_TREES,
        can: "cancel trees of jobs",
    },
];

/// The newest of the fields that `message` sets.
pub(crate) fn newest_in(message: &dyn Any) -> Option<&'static NewField> {
    NEW_FIELDS.iter().filter(|field| (field.is_set)(message)).max_by_key(|field| field.version)
}
