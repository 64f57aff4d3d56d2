//! Errors raised by the interpreter itself.

use super::event::ErrorObject;

/// An expression failed or returned an invalid value.
pub(crate) fn expression(detail: impl Into<String>) -> ErrorObject {
    ErrorObject::standard("expression", 400, "Expression Error", detail)
}

/// Data does not fit its schema.
pub(crate) fn validation(detail: impl Into<String>) -> ErrorObject {
    ErrorObject::standard("validation", 400, "Validation Error", detail)
}

/// The definition is invalid or cannot be executed.
pub(crate) fn configuration(detail: impl Into<String>) -> ErrorObject {
    ErrorObject::standard("configuration", 400, "Configuration Error", detail)
}

/// An operator must decide whether the task at the pointer `instance` runs again.
pub(super) fn choice(instance: Option<String>, detail: String) -> ErrorObject {
    ErrorObject { instance, title: Some(ErrorObject::CHOICE_TITLE.to_owned()), ..configuration(detail) }
}

/// A timeout expired.
pub(super) fn timeout(detail: impl Into<String>) -> ErrorObject {
    ErrorObject::standard("timeout", 408, "Timeout", detail)
}

/// A limit of the interpreter was exceeded.
pub(crate) fn runtime(detail: impl Into<String>) -> ErrorObject {
    ErrorObject::standard("runtime", 500, "Runtime Error", detail)
}

/// The robot was lost while running an effect that must not run twice.
pub(super) fn lost() -> ErrorObject {
    ErrorObject::standard("lost", 500, "Effect Lost", "the robot died while the effect was in flight")
}

/// A run was cancelled, because a task beside or around it has ended.
pub(super) fn abandoned() -> ErrorObject {
    ErrorObject::standard("lost", 500, "Effect Lost", "the effect was stopped while it was in flight")
}

/// The job was cancelled or has timed out, and may clean up.
pub(super) fn cancelled() -> ErrorObject {
    ErrorObject::cancellation("the job is being stopped")
}
