//! Notes who changes what, for the site's audit log.

use std::sync::Arc;

use fleet_core::limits::{GRPC_MESSAGE_BYTES_MAX, OBJECT_NAME_BYTES_MAX};
use fleet_core::text::cut;
use fleet_core::{Clock, Error, ErrorKind, SystemClock};
use fleet_model::accounts::record::AuditEntry;
use fleet_protocol::methods::Method;
use fleet_protocol::status::{error_of, failure_in, status_of};
use futures_util::future::BoxFuture;
use http_body_util::{BodyExt, Full, Limited};
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tower::Service;

use crate::caller::{Origin, PeerIdentity};
use crate::principal::Principal;
use crate::sender::Sender;

/// Bytes before a message in a gRPC body: a compression flag and the length.
const PREFIX_BYTES: usize = 5;
/// The first byte of a message that begins with a text as field 1.
const TEXT_TAG: u8 = 0x0a;
/// The outcome of a successful call.
pub const OK: &str = "ok";
/// The outcome of a call whose caller has not waited for it.
const UNKNOWN: &str = "unknown";
/// The end of an object that was too long, such as a list of many workflows.
const SHORTENED: &str = "… (shortened)";

/// Receives notes about calls.
pub trait AuditLog: Send + Sync + 'static {
    /// Counts a call that programs make often. The entry with the number of equal calls follows within seconds.
    fn count(&self, entry: AuditEntry);

    /// Stores an entry. Completes when a majority of the site has it, or after a few seconds.
    fn store(&self, entry: AuditEntry) -> BoxFuture<'static, ()>;

    /// Notes that a caller has used the API key with this serial number.
    fn key_used(&self, _serial: &str) {}

    /// Takes no further entries and counts, and completes when it has delivered the others or tried to save them.
    fn close(&self) -> BoxFuture<'static, ()> {
        Box::pin(std::future::ready(()))
    }
}

/// The object of a call whose request does not begin with its name. A service adds it to the extensions of its response.
#[derive(Clone, Debug)]
pub struct Object(pub String);

/// `response` with the `object` for the entry about its call.
pub fn about<T>(mut response: tonic::Response<T>, object: impl FnOnce(&T) -> String) -> tonic::Response<T> {
    let object = Object(object(response.get_ref()));
    response.extensions_mut().insert(object);
    response
}

/// Counts a change that `caller` was not allowed to request.
pub fn refused(log: &Arc<dyn AuditLog>, method: Method, caller: &PeerIdentity, origin: &Origin, refusal: &Error) {
    if method.rules().is_mutating
        && let Some(entry) = Call::new(Arc::clone(log), method, caller, origin).entry.take()
    {
        log.count(AuditEntry { outcome: refusal.kind.as_str().to_owned(), ..entry });
    }
}

/// A call to note. If it is dropped before its end, as by a short deadline, its entry says that the outcome is unknown: the
/// change may have been made.
pub struct Call {
    method: Method,
    /// `None` once the log has it.
    entry: Option<AuditEntry>,
    is_anonymous: bool,
    log: Arc<dyn AuditLog>,
}

impl Call {
    /// A call of `method` by `caller`, for `log`.
    pub fn new(log: Arc<dyn AuditLog>, method: Method, caller: &PeerIdentity, origin: &Origin) -> Self {
        let source = origin.address.map(|address| address.to_string()).unwrap_or_default();
        let name = match caller {
            // The jobs of a workflow are counted together, or their changes of state would displace other entries.
            PeerIdentity::Job(job)
                if method.rules().is_frequent && matches!(job.principal, Principal::Workflow { .. }) =>
            {
                job.principal.to_string()
            }
            _ => caller.to_string(),
        };
        let mut call = Self::by(log, method, name, source);
        call.is_anonymous = *caller == PeerIdentity::Anonymous;
        call
    }

    /// A call for a client that another site has named.
    pub fn of_site(log: Arc<dyn AuditLog>, method: Method, client: &Sender) -> Self {
        Self::by(log, method, client.name.clone(), String::new())
    }

    fn by(log: Arc<dyn AuditLog>, method: Method, caller: String, source: String) -> Self {
        let entry = AuditEntry {
            at: SystemClock.now(),
            caller,
            source,
            action: method.rules().action.to_owned(),
            object: String::new(),
            outcome: String::new(),
            count: 1,
        };
        Self { method, entry: Some(entry), is_anonymous: false, log }
    }

    /// Notes the end of the call. Completes when the log has it, see [`AuditLog::store`].
    pub async fn end(mut self, outcome: &str) {
        if let Some(storing) = self.note(outcome) {
            storing.await;
        }
    }

    fn note(&mut self, outcome: &str) -> Option<BoxFuture<'static, ()>> {
        let mut entry = self.entry.take()?;
        entry.at = SystemClock.now();
        outcome.clone_into(&mut entry.outcome);
        // Anybody can cause refusals of anonymous calls. They must not displace other entries.
        if self.method.rules().is_frequent || self.is_anonymous && outcome != OK {
            self.log.count(entry);
            return None;
        }
        Some(self.log.store(entry))
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        // The log has the entry before this future is polled.
        drop(self.note(UNKNOWN));
    }
}

/// Passes `request` to `inner`, which is ready, and returns the response when the log has the entry about the `call`.
///
/// # Errors
/// Those of `inner`.
pub async fn noted<S>(mut call: Call, mut inner: S, request: Request<Body>) -> Result<Response<Body>, S::Error>
where
    S: Service<Request<Body>, Response = Response<Body>>,
{
    let request = if call.method.rules().is_frequent || !call.method.names_object() {
        request
    } else {
        let (head, body) = request.into_parts();
        match Limited::new(body, PREFIX_BYTES + GRPC_MESSAGE_BYTES_MAX).collect().await {
            Ok(body) => {
                let bytes = body.to_bytes();
                if let Some(entry) = &mut call.entry {
                    entry.object = first_text(&bytes).unwrap_or_default();
                    call.method.action_of(bytes.get(PREFIX_BYTES..).unwrap_or_default()).clone_into(&mut entry.action);
                }
                Request::from_parts(head, Body::new(Full::new(bytes)))
            }
            Err(source) => {
                let error = Error::new(ErrorKind::InvalidInput, "read the message of a call").with_source(source);
                call.end(error.kind.as_str()).await;
                return Ok(status_of(&error).into_http());
            }
        }
    };
    let response = inner.call(request).await?;
    if let (Some(entry), Some(Object(object))) = (&mut call.entry, response.extensions().get()) {
        entry.object = shortened(object).replace(char::is_control, " ");
    }
    call.end(outcome(&response)).await;
    Ok(response)
}

fn shortened(object: &str) -> String {
    if object.len() <= OBJECT_NAME_BYTES_MAX {
        return object.to_owned();
    }
    format!("{}{SHORTENED}", cut(object, OBJECT_NAME_BYTES_MAX - SHORTENED.len()))
}

/// `ok`, or the kind of the error.
fn outcome(response: &Response<Body>) -> &'static str {
    failure_in(response.headers()).map_or(OK, |status| error_of(&status).kind.as_str())
}

/// Field 1 of the message in a gRPC body, if it is a short text.
fn first_text(body: &[u8]) -> Option<String> {
    let (tag, rest) = body.get(PREFIX_BYTES..)?.split_first()?;
    let (length, rest) = rest.split_first()?;
    // A length of several bytes is at least 128; its first byte has the highest bit.
    let (length, rest) = match (*length, rest) {
        (short @ 0..0x80, rest) => (usize::from(short), rest),
        (low, [high @ 0..0x80, rest @ ..]) => (usize::from(low & 0x7f) | usize::from(*high) << 7, rest),
        _ => return None,
    };
    let text = std::str::from_utf8(rest.get(..length)?).ok()?;
    let is_name = *tag == TEXT_TAG && length <= OBJECT_NAME_BYTES_MAX && !text.contains(char::is_control);
    is_name.then(|| text.to_owned())
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;

    /// The entries that were stored, and those that were counted.
    #[derive(Default)]
    struct Notes(Mutex<[Vec<AuditEntry>; 2]>);

    impl AuditLog for Notes {
        fn count(&self, entry: AuditEntry) {
            self.0.lock().expect("no thread has failed")[1].push(entry);
        }

        fn store(&self, entry: AuditEntry) -> BoxFuture<'static, ()> {
            self.0.lock().expect("no thread has failed")[0].push(entry);
            Box::pin(std::future::pending())
        }
    }

    #[test]
    fn abandoned_call_is_noted_and_refusals_of_strangers_are_counted() {
        let notes = Arc::new(Notes::default());
        let call = |method, caller: &PeerIdentity| Call::new(notes.clone(), method, caller, &Origin::default());
        drop(call(Method::FleetControlJob, &PeerIdentity::Development));
        drop(call(Method::FleetLogIn, &PeerIdentity::Anonymous));
        let [stored, counted] = &*notes.0.lock().expect("no thread has failed");
        let view = |entries: &[AuditEntry]| -> Vec<_> {
            entries.iter().map(|entry| (entry.action.clone(), entry.outcome.clone())).collect()
        };
        assert_eq!(view(stored), [("job.control".to_owned(), UNKNOWN.to_owned())]);
        assert_eq!(view(counted), [("user.login".to_owned(), UNKNOWN.to_owned())]);
    }

    #[test]
    fn long_object_says_that_it_is_shortened() {
        let longest = "x".repeat(OBJECT_NAME_BYTES_MAX);
        assert_eq!(shortened(&longest), longest);
        let list = shortened(&"ä".repeat(OBJECT_NAME_BYTES_MAX));
        assert!(list.len() <= OBJECT_NAME_BYTES_MAX && list.ends_with("ä… (shortened)"), "{list}");
    }

    #[test]
    fn no_entry_has_a_join_token() {
        assert!(!Method::AdmissionJoin.names_object() && Method::FleetRevokeToken.names_object());
    }

    fn message(bytes: &[u8]) -> Vec<u8> {
        [&[0; PREFIX_BYTES], bytes].concat()
    }

    #[test]
    fn name_of_the_object_is_the_first_text() {
        assert_eq!(first_text(&message(b"\x0a\x02ab\x12\x01c")).as_deref(), Some("ab"));
        let long = "x".repeat(200);
        let encoded = [b"\x0a\xc8\x01".as_slice(), long.as_bytes()].concat();
        assert_eq!(first_text(&message(&encoded)), Some(long));
        for other in [b"".as_slice(), b"\x0a", b"\x0a\x05ab", b"\x12\x02ab", b"\x0a\x02a\n", b"\x0a\xff\xff\x01"] {
            assert_eq!(first_text(&message(other)), None, "{other:?}");
        }
    }
}
