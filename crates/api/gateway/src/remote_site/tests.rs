//! Calls between two sites that are connected in memory.

use std::convert::Infallible;
use std::sync::Mutex;
use std::task::{Context, Poll};

use fleet_model::accounts::record::AuditEntry;
use fleet_node::ports::{KnownSites, SiteServer};
use fleet_store::Payload;
use fleet_trust::audit::AuditLog;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::sync::watch;
use tonic::codegen::http::{HeaderValue, Response};
use tower::Service;

use super::calls::call;
use super::message::refusal;
use super::*;

/// Responds with the path and the message, or with an error.
#[derive(Clone, Default)]
struct Inner;

impl Service<Request<Body>> for Inner {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response<Body>, Infallible>>;

    fn poll_ready(&mut self, _context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        async move {
            let path = request.uri().path().to_owned();
            let message = only_message(request.into_body()).await.unwrap();
            if message.as_ref() == b"refuse" {
                let error = Error::new(ErrorKind::Conflict, "conflict").with_next_step("Do otherwise.");
                return Ok(status_of(&error).into_http());
            }
            Ok(good(&[path.as_bytes(), b" ", &message].concat()))
        }
        .boxed()
    }
}

/// A link to the only other site.
struct Link(ClientCalls<Inner>, Mutex<Vec<SiteName>>);

impl Sites for Link {
    fn ask(&self, site: SiteName, topic: SiteTopic, message: Payload) -> BoxFuture<'static, Result<Payload, Error>> {
        assert_eq!(topic, SiteTopic::Client);
        self.1.lock().unwrap().push(site);
        self.0.answer("north".parse().unwrap(), message)
    }

    fn known(&self) -> watch::Receiver<Arc<KnownSites>> {
        watch::channel(Arc::default()).1
    }
}

/// The entries of an audit log.
#[derive(Default)]
struct Notes(Mutex<Vec<AuditEntry>>);

impl AuditLog for Notes {
    fn count(&self, entry: AuditEntry) {
        self.0.lock().unwrap().push(entry);
    }

    fn store(&self, entry: AuditEntry) -> BoxFuture<'static, ()> {
        self.0.lock().unwrap().push(entry);
        std::future::ready(()).boxed()
    }
}

/// The calls of a site that accepts only the key `ann`.
fn calls() -> ClientCalls<Inner> {
    noted_calls(Arc::default())
}

fn noted_calls(notes: Arc<Notes>) -> ClientCalls<Inner> {
    let denied = || Error::new(ErrorKind::PermissionDenied, "no key");
    let verify =
        move |key: Option<&str>| key.filter(|key| *key == "ann").map(|_| PeerIdentity::Development).ok_or_else(denied);
    ClientCalls::new(Inner, Box::new(verify), notes, Box::new(|| unreachable!("all sites are admitted")))
}

#[tokio::test]
async fn changes_for_clients_of_other_sites_are_noted() {
    let notes = Arc::new(Notes::default());
    let calls = noted_calls(Arc::clone(&notes));
    for message in [b"\x01\x0aControlJobx".as_slice(), b"\x01\x08ListJobsx", b"\x02\x0eDecideApproval\0\x03annx"] {
        calls.answer("north".parse().unwrap(), Payload::from(message.to_vec())).await.unwrap();
    }
    let notes = notes.0.lock().unwrap();
    let seen: Vec<_> = notes.iter().map(|entry| (entry.action.as_str(), entry.caller.as_str())).collect();
    let developer = PeerIdentity::Development.to_string();
    assert_eq!(seen, [("job.control", "a client of site north"), ("approval.decide", developer.as_str())]);
}

async fn ask(site: Option<&str>, method: &str, message: &'static [u8]) -> Result<Bytes, Error> {
    let link = Arc::new(Link(calls(), Mutex::default()));
    let rules = SiteRules { own: "north".parse().unwrap(), ..SiteRules::default() };
    let routing = SiteRouting::new(&rules, link);
    let mut request = call(&format!("/fleet.v1.Fleet/{method}"), message).unwrap();
    if let Some(site) = site {
        request.headers_mut().insert(SITE_HEADER, HeaderValue::from_str(site).unwrap());
    }
    let (head, body) = routing.route(request, |request| Inner.call(request)).await.unwrap().into_parts();
    refusal(&head.headers)?;
    only_message(body).await
}

#[tokio::test]
async fn calls_are_answered_at_the_named_site() {
    for site in [None, Some("north"), Some("south")] {
        assert_eq!(ask(site, "ListJobs", b"x").await.unwrap(), "/fleet.v1.Fleet/ListJobs x", "{site:?}");
    }
    assert_eq!(ask(None, "CreateToken", b"x").await.unwrap(), "/fleet.v1.Fleet/CreateToken x");
    let error = ask(Some("south"), "ListJobs", b"refuse").await.unwrap_err();
    assert_eq!((error.kind, error.next_step.as_deref()), (ErrorKind::Conflict, Some("Do otherwise.")));
    assert_eq!(ask(Some("no site"), "ListJobs", b"x").await.unwrap_err().kind, ErrorKind::InvalidInput);
}

#[tokio::test]
async fn watches_do_not_cross_the_link() {
    let calls = calls();
    let asked = calls.answer("north".parse().unwrap(), Payload::from(b"\x01\x08WatchJobx".to_vec())).await;
    assert_eq!(asked.unwrap_err().kind, ErrorKind::Unsupported);
}

#[tokio::test]
async fn forbidden_calls_are_refused_at_both_sites() {
    for method in ["CreateToken", "RemoveNode", "Submit", ""] {
        assert_eq!(ask(Some("south"), method, b"x").await.unwrap_err().kind, ErrorKind::Unsupported, "{method}");
    }
    // The error has the reason and the next step.
    let trust = ask(Some("south"), "RemoveNode", b"x").await.unwrap_err();
    assert!(trust.message.contains("that site's membership"), "{trust}");
    assert!(trust.next_step.is_some_and(|next| next.contains("--endpoint")));
    let calls = calls();
    let asked = |message: &'static [u8]| calls.answer("north".parse().unwrap(), Payload::from(message.to_vec()));
    assert_eq!(asked(b"\x01\x0bCreateTokenx").await.unwrap_err().kind, ErrorKind::Unsupported);
    assert_eq!(asked(b"\x04\x08ListJobsx").await.unwrap_err().kind, ErrorKind::Unsupported);
    for cut in [
        &b""[..],
        b"\x01",
        b"\x01\x09ListJobs",
        b"\x03\x00\x09{}",
        b"\x03\x00\x02{}",
        b"\x03\x00\x01{\x01\x08ListJobsx",
    ] {
        assert_eq!(asked(cut).await.unwrap_err().kind, ErrorKind::InvalidInput, "{cut:?}");
    }
}

#[tokio::test]
async fn decisions_need_the_key_of_their_author() {
    let calls = calls();
    let asked = |message: &'static [u8]| calls.answer("north".parse().unwrap(), Payload::from(message.to_vec()));
    for (message, is_accepted) in [
        (b"\x02\x0eDecideApproval\0\0x".as_slice(), false),
        (b"\x02\x0eDecideApproval\0\x03bobx", false),
        (b"\x02\x0eDecideApproval\0\x03annx", true),
    ] {
        let refusal = asked(message).await.err().map(|error| error.kind);
        assert_eq!(refusal, (!is_accepted).then_some(ErrorKind::PermissionDenied));
    }
    for cut in [b"\x02\x0eDecideApproval".as_slice(), b"\x02\x0eDecideApproval\0\x09ann", b"\x01\x0eDecideApprovalx"] {
        assert_eq!(asked(cut).await.unwrap_err().kind, ErrorKind::InvalidInput, "{cut:?}");
    }
    let refused = ask(Some("south"), "DecideApproval", b"x").await.unwrap_err();
    assert_eq!(refused.kind, ErrorKind::PermissionDenied, "the caller has no key");
}
