//! Maps errors to gRPC statuses and back, and error kinds to HTTP statuses. The kind itself defines whether a retry can
//! help.
//!
//! Invariants: an error that is sent as a [`Status`] keeps its kind, message, next step, delay, leader hint, job and the
//! mark of a revoked credential. Its causes are not sent.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::text::cut;
use fleet_core::{Error, ErrorKind};
use tonic::codegen::http::HeaderMap;
use tonic::metadata::{MetadataMap, MetadataValue};
use tonic::{Code, Status};

/// The error kind, which is more precise than the gRPC code.
const KIND: &str = "fleet-kind";
/// The next step for the user, UTF-8.
const NEXT_STEP: &str = "fleet-next-step-bin";
/// The next step for a caller without a command line, UTF-8.
const NEXT_STEP_WITHOUT_FLAGS: &str = "fleet-next-step-without-flags-bin";
/// Present if the credential of the caller was revoked.
const REVOKED: &str = "fleet-revoked";
/// Retry delay in milliseconds.
const RETRY_AFTER_MS: &str = "fleet-retry-after-ms";
/// `host:port` of the leader.
const LEADER: &str = "fleet-leader";
/// The id of the job that is in the way.
const JOB: &str = "fleet-job";
/// Parts of the transport's messages about a broken connection.
const TRANSPORT_WORDS: [&str; 3] = ["h2 protocol error", "transport error", "error reading a body from connection"];
/// Maximum size of a message in bytes. It is sent as a header, and both sides limit the size of headers.
const MESSAGE_BYTES_MAX: usize = 16 * 1024;

/// The gRPC code of `kind`.
pub const fn code(kind: ErrorKind) -> Code {
    match kind {
        ErrorKind::InvalidInput => Code::InvalidArgument,
        ErrorKind::NotFound => Code::NotFound,
        ErrorKind::Conflict => Code::AlreadyExists,
        ErrorKind::FailedPrecondition => Code::FailedPrecondition,
        ErrorKind::Unauthenticated => Code::Unauthenticated,
        ErrorKind::PermissionDenied => Code::PermissionDenied,
        ErrorKind::ResourceExhausted => Code::ResourceExhausted,
        ErrorKind::NotLeader | ErrorKind::Unavailable => Code::Unavailable,
        ErrorKind::DeadlineExceeded => Code::DeadlineExceeded,
        ErrorKind::Unsupported => Code::Unimplemented,
        ErrorKind::Internal => Code::Internal,
    }
}

/// The kind of a status without the kind in its metadata. Such a status comes from the transport or another program.
pub const fn kind_of_code(code: Code) -> ErrorKind {
    match code {
        Code::InvalidArgument | Code::OutOfRange => ErrorKind::InvalidInput,
        Code::NotFound => ErrorKind::NotFound,
        Code::AlreadyExists | Code::Aborted => ErrorKind::Conflict,
        Code::FailedPrecondition => ErrorKind::FailedPrecondition,
        Code::Unauthenticated => ErrorKind::Unauthenticated,
        Code::PermissionDenied => ErrorKind::PermissionDenied,
        Code::ResourceExhausted => ErrorKind::ResourceExhausted,
        Code::Unavailable | Code::Cancelled => ErrorKind::Unavailable,
        Code::DeadlineExceeded => ErrorKind::DeadlineExceeded,
        Code::Unimplemented => ErrorKind::Unsupported,
        Code::Ok | Code::Unknown | Code::Internal | Code::DataLoss => ErrorKind::Internal,
    }
}

/// The HTTP status of `kind`.
pub const fn http_status(kind: ErrorKind) -> u16 {
    match kind {
        ErrorKind::InvalidInput => 400,
        ErrorKind::Unauthenticated => 401,
        ErrorKind::PermissionDenied => 403,
        ErrorKind::NotFound => 404,
        ErrorKind::Conflict | ErrorKind::FailedPrecondition => 409,
        ErrorKind::ResourceExhausted => 429,
        ErrorKind::Internal => 500,
        ErrorKind::Unsupported => 501,
        ErrorKind::NotLeader | ErrorKind::Unavailable => 503,
        ErrorKind::DeadlineExceeded => 504,
    }
}

/// `error` as a gRPC status, without its causes. They belong in the log of this machine.
pub fn status_of(error: &Error) -> Status {
    let mut metadata = MetadataMap::new();
    metadata.insert(KIND, MetadataValue::from_static(error.kind.as_str()));
    if let Some(next_step) = &error.next_step {
        metadata.insert_bin(NEXT_STEP, MetadataValue::from_bytes(next_step.as_bytes()));
    }
    if let Some(next_step) = error.next_step_without_flags() {
        metadata.insert_bin(NEXT_STEP_WITHOUT_FLAGS, MetadataValue::from_bytes(next_step.as_bytes()));
    }
    if error.is_revoked {
        metadata.insert(REVOKED, MetadataValue::from_static("true"));
    }
    if let Some(delay) = error.retry_after {
        let delay_ms = u64::try_from(delay.as_millis()).unwrap_or(u64::MAX);
        metadata.insert(RETRY_AFTER_MS, MetadataValue::from(delay_ms));
    }
    if let Some(leader) = error.leader_hint.as_deref().and_then(|hint| MetadataValue::try_from(hint).ok()) {
        metadata.insert(LEADER, leader);
    }
    if let Some(job) = error.job.as_ref().and_then(|job| MetadataValue::try_from(job.to_string()).ok()) {
        metadata.insert(JOB, job);
    }
    Status::with_metadata(code(error.kind), bounded(&error.message), metadata)
}

/// `error` as a status that stays in this process. [`error_of`] returns it with the text of its causes.
pub(crate) fn status_with_cause(error: Error) -> Status {
    let mut status = status_of(&error);
    status.set_source(Arc::new(error));
    status
}

/// The error in `status`. The transport on this side may also have created the status.
pub fn error_of(status: &Status) -> Error {
    if let Some(error) = local_error(status) {
        return error;
    }
    if status.code() == Code::Unimplemented && status.message().is_empty() {
        return Error::new(ErrorKind::Unsupported, "the node does not know this request; it may have an older program")
            .with_next_step("Check `fleetctl version --all`, and upgrade fleetd on all nodes.");
    }

    let metadata = status.metadata();
    let kind = text(metadata, KIND).and_then(ErrorKind::from_name).unwrap_or_else(|| kind_of_foreign(status));
    let message = if status.message().is_empty() { status.code().description() } else { status.message() };
    let mut error = Error::new(kind, message);
    error.next_step = unicode_text(metadata, NEXT_STEP);
    if let Some(next_step) = unicode_text(metadata, NEXT_STEP_WITHOUT_FLAGS) {
        error = error.with_next_step_without_flags(next_step);
    }
    // A node of release 0.5.0 tells it only in its message.
    let says_revoked = kind == ErrorKind::Unauthenticated && message.ends_with("was revoked");
    error.is_revoked = metadata.contains_key(REVOKED) || says_revoked;
    error.retry_after =
        text(metadata, RETRY_AFTER_MS).and_then(|delay_ms| delay_ms.parse().ok()).map(Duration::from_millis);
    error.leader_hint = text(metadata, LEADER).map(str::to_owned);
    error.job = text(metadata, JOB).and_then(|job| job.parse().ok()).map(Box::new);
    error
}

/// The status of a failed call, from the `headers` of its response. A successful one has its status after the message.
pub fn failure_in(headers: &HeaderMap) -> Option<Status> {
    Status::from_header_map(headers).filter(|status| status.code() != Code::Ok)
}

/// Whether a Fleet service sent `status`, which proves that the connection works.
pub(crate) fn is_from_fleet(status: &Status) -> bool {
    text(status.metadata(), KIND).is_some()
}

/// The kind of a status that no Fleet service created. If a connection breaks during a response, the transport reports
/// an unknown or internal error. A node may forward such a status without its cause, so only the message identifies it.
fn kind_of_foreign(status: &Status) -> ErrorKind {
    let is_unspecific = matches!(status.code(), Code::Unknown | Code::Internal);
    let is_broken = TRANSPORT_WORDS.iter().any(|words| status.message().contains(words));
    if is_unspecific && is_broken { ErrorKind::Unavailable } else { kind_of_code(status.code()) }
}

/// A copy of `error` without its cause. Needed where the error is shared and cannot be moved.
pub fn copy(error: &Error) -> Error {
    let mut copy = Error::new(error.kind, error.message.clone());
    copy.next_step.clone_from(&error.next_step);
    copy.retry_after = error.retry_after;
    copy.leader_hint.clone_from(&error.leader_hint);
    copy.job.clone_from(&error.job);
    copy.is_revoked = error.is_revoked;
    match error.next_step_without_flags() {
        Some(next_step) => copy.with_next_step_without_flags(next_step),
        None => copy,
    }
}

/// A Fleet error, or a timeout on this side, among the causes of `status`.
fn local_error(status: &Status) -> Option<Error> {
    let mut cause = std::error::Error::source(status);
    while let Some(error) = cause {
        if let Some(ours) = error.downcast_ref::<Error>() {
            return Some(with_cause_text(ours));
        }
        if error.is::<tonic::TimeoutExpired>() {
            return Some(Error::new(ErrorKind::DeadlineExceeded, "the request timed out"));
        }
        cause = error.source();
    }
    None
}

/// A copy of `error` with the text of its cause. An I/O error also keeps its kind, and a TLS error stays one.
fn with_cause_text(error: &Error) -> Error {
    let copied = copy(error);
    let Some(source) = std::error::Error::source(error) else { return copied };
    if let Some(tls) = source.downcast_ref::<rustls::Error>() {
        return copied.with_source(tls.clone());
    }
    let text = fleet_core::error::chain(source);
    match source.downcast_ref::<io::Error>() {
        Some(cause) => copied.with_source(io::Error::new(cause.kind(), text)),
        None => copied.with_source(text),
    }
}

fn text<'a>(metadata: &'a MetadataMap, key: &str) -> Option<&'a str> {
    metadata.get(key).and_then(|value| value.to_str().ok())
}

fn unicode_text(metadata: &MetadataMap, key: &str) -> Option<String> {
    let bytes = metadata.get_bin(key)?.to_bytes().ok()?;
    String::from_utf8(bytes.to_vec()).ok()
}

fn bounded(message: &str) -> String {
    if message.len() <= MESSAGE_BYTES_MAX {
        return message.to_owned();
    }
    let start = cut(message, MESSAGE_BYTES_MAX);
    format!("{start} (cut; {} more bytes)", message.len() - start.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_method_advises_an_upgrade() {
        let error = error_of(&Status::unimplemented(""));
        assert_eq!(error.kind, ErrorKind::Unsupported);
        assert!(error.next_step.is_some_and(|step| step.contains("upgrade fleetd")));
        assert_eq!(error_of(&Status::unimplemented("no Ruby")).message, "no Ruby");
    }

    #[test]
    fn revocation_is_recognized_when_a_channel_reconnects() {
        let alert = rustls::Error::AlertReceived(rustls::AlertDescription::CertificateRevoked);
        let status = Status::from_error(Box::new(crate::tls::error_of_tls("a:7000", &alert)));
        assert!(crate::tls::is_revoked_here(&error_of(&status)));
    }

    fn full(kind: ErrorKind) -> Error {
        Error::new(kind, "submit job ä: naïve \u{1F600}\nsecond line")
            .with_next_step("Run `fleetctl doctor`, größer denken.")
            .with_retry_after(Duration::from_millis(1_250))
            .with_leader_hint("10.0.0.7:7000")
    }

    #[test]
    fn every_kind_survives_the_wire() {
        for kind in ErrorKind::ALL {
            for error in [full(kind), Error::new(kind, "plain")] {
                let headers = status_of(&error).into_http::<()>().into_parts().0.headers;
                let status = Status::from_header_map(&headers).unwrap();
                assert_eq!(status.code(), code(kind));
                let back = error_of(&status);
                assert_eq!(back.kind, kind);
                assert_eq!(back.message, error.message);
                assert_eq!(back.next_step, error.next_step);
                assert_eq!(back.retry_after, error.retry_after);
                assert_eq!(back.leader_hint, error.leader_hint);
            }
        }
    }

    #[test]
    fn broken_connection_is_unavailable() {
        let message = "h2 protocol error: error reading a body from connection";
        for code in [Code::Unknown, Code::Internal] {
            assert_eq!(error_of(&Status::new(code, message)).kind, ErrorKind::Unavailable);
            assert_eq!(error_of(&Status::new(code, "it panicked")).kind, ErrorKind::Internal);
        }
        let ours = status_of(&Error::new(ErrorKind::Internal, message));
        assert_eq!(error_of(&ours).kind, ErrorKind::Internal, "its metadata has the kind");
    }

    #[test]
    fn status_without_metadata_gets_a_kind_from_its_code() {
        for kind in ErrorKind::ALL {
            let read = error_of(&Status::new(code(kind), "x")).kind;
            let expected = if kind == ErrorKind::NotLeader { ErrorKind::Unavailable } else { kind };
            assert_eq!(read, expected);
        }
        for code in (0..=16).map(Code::from_i32).filter(|code| *code != Code::Unimplemented) {
            assert_eq!(error_of(&Status::new(code, "")).message, code.description());
        }
    }

    #[test]
    fn http_statuses_and_exit_codes_agree() {
        for kind in ErrorKind::ALL {
            let (status, exit) = (http_status(kind), kind.exit_code());
            match exit {
                5 => assert!([401, 403].contains(&status), "{kind}"),
                4 => assert!([429, 503, 504].contains(&status), "{kind}"),
                3 => assert_eq!(status, 404),
                2 => assert!([400, 501].contains(&status), "{kind}"),
                _ => assert!([409, 500].contains(&status), "{kind}"),
            }
        }
    }

    #[test]
    fn long_message_is_cut_between_characters() {
        let error = Error::new(ErrorKind::InvalidInput, "é".repeat(MESSAGE_BYTES_MAX));
        let message = status_of(&error).message().to_owned();
        assert!(message.len() < MESSAGE_BYTES_MAX + 64);
        assert!(message.ends_with("more bytes)"), "{}", &message[message.len() - 40..]);
    }

    #[derive(Debug, thiserror::Error)]
    #[error("transport error")]
    struct Transport(#[source] Error);

    #[test]
    fn fleet_error_inside_a_transport_error_is_found() {
        let ours = Error::new(ErrorKind::Unauthenticated, "verify the node").with_next_step("Copy the credential.");
        let read = error_of(&Status::from_error(Box::new(Transport(ours))));
        assert_eq!((read.kind, read.message.as_str()), (ErrorKind::Unauthenticated, "verify the node"));
        assert_eq!(read.next_step.as_deref(), Some("Copy the credential."));
    }

    #[test]
    fn revocation_and_step_without_flags_reach_the_caller() {
        let sent = Error::new(ErrorKind::Unauthenticated, "no entry")
            .with_next_step("Use `--endpoint`.")
            .with_next_step_without_flags("Call another node.")
            .revoked();
        for received in [error_of(&status_of(&sent)), copy(&sent)] {
            assert!(received.is_revoked);
            assert_eq!(received.next_step_without_flags(), Some("Call another node."));
        }
    }

    #[test]
    fn previous_release_tells_a_revocation_in_its_message() {
        assert!(error_of(&Status::unauthenticated("the API key was revoked")).is_revoked);
        assert!(!error_of(&Status::unauthenticated("the API key has expired")).is_revoked);
    }
}
