//! Turns a gRPC status into an error of the workflow language. Pure. `docs/guides/calls.md` has the table.

use fleet_workflow::machine::event::ErrorObject;
use tonic::{Code, Status};

/// The error of the call with the name `call` that ended with `status`.
pub(super) fn error(call: &str, status: &Status) -> ErrorObject {
    let (slug, number, name) = match status.code() {
        Code::Unauthenticated => ("authentication", 401, "UNAUTHENTICATED"),
        Code::PermissionDenied => ("authorization", 403, "PERMISSION_DENIED"),
        Code::DeadlineExceeded => ("timeout", 408, "DEADLINE_EXCEEDED"),
        Code::InvalidArgument => ("communication", 400, "INVALID_ARGUMENT"),
        Code::FailedPrecondition => ("communication", 400, "FAILED_PRECONDITION"),
        Code::OutOfRange => ("communication", 400, "OUT_OF_RANGE"),
        Code::NotFound => ("communication", 404, "NOT_FOUND"),
        Code::AlreadyExists => ("communication", 409, "ALREADY_EXISTS"),
        Code::Aborted => ("communication", 409, "ABORTED"),
        Code::ResourceExhausted => ("communication", 429, "RESOURCE_EXHAUSTED"),
        Code::Cancelled => ("communication", 499, "CANCELLED"),
        Code::Unimplemented => ("communication", 501, "UNIMPLEMENTED"),
        Code::Unavailable => ("communication", 503, "UNAVAILABLE"),
        Code::Internal => ("communication", 500, "INTERNAL"),
        Code::DataLoss => ("communication", 500, "DATA_LOSS"),
        // `OK` without a message is also a failure of the server.
        Code::Unknown | Code::Ok => ("communication", 500, "UNKNOWN"),
    };
    ErrorObject::standard(slug, number, name, format!("{call}: {}", status.message()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_decides_type_and_number_of_the_error() {
        for (status, slug, number) in [
            (Status::unauthenticated("who?"), "authentication", 401),
            (Status::permission_denied("who?"), "authorization", 403),
            (Status::deadline_exceeded("who?"), "timeout", 408),
            (Status::not_found("who?"), "communication", 404),
            (Status::unavailable("who?"), "communication", 503),
            (Status::unknown("who?"), "communication", 500),
        ] {
            let error = error("h:1/s/m", &status);
            assert_eq!((error.status, error.type_uri.ends_with(&format!("/{slug}"))), (number, true), "{error:?}");
            assert_eq!(error.detail.as_deref(), Some("h:1/s/m: who?"));
        }
    }
}
