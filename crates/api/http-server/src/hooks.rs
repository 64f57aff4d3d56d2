//! `/hooks/NAME`: programs start jobs over HTTP.
//!
//! This module checks the caller's location and the number of requests in progress, and writes the response. A [`HookDoor`]
//! decides whether the caller needs a credential, checks the trigger's secret, and creates the event.

pub mod permits;

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::{Path, Request, State};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use fleet_core::limits::{WEBHOOK_BODY_BYTES_MAX, WEBHOOK_WAIT_MAX, WEBHOOKS_IN_PROGRESS_MAX};
use fleet_core::{Error, ErrorKind};
use futures_util::future::BoxFuture;
use serde_json::json;

use self::permits::{Holder, Permits};
use super::base::Base;
use super::body::read_at_most;
use super::cloud_events::Refusal;
use super::nearby::{has_proxy, is_from_job, is_loopback};
use super::response::{body_of, failed, json, status};
use super::routes::{Client, PlainRoutes};

/// The path of webhooks.
const PATH: &str = "/hooks/{name}";

/// Receives the requests of webhooks.
pub trait HookDoor: Send + Sync + 'static {
    /// Checks the caller, creates the event, and waits for the job if the trigger demands it.
    fn call(&self, call: HookCall, body: HookBody) -> BoxFuture<'_, Result<HookResponse, HookRefusal>>;

    /// Records a request to the webhook `name` that was refused before [`Self::call`], because the node is busy.
    fn note_busy(&self, name: &str, refusal: &HookRefusal);
}

/// Marks a request without a credential for webhooks, and has the refusal for it. Only a public webhook accepts it.
#[derive(Clone, Debug)]
pub struct Stranger(pub Arc<Error>);

/// The body of a request. A caller that is refused anyway cannot make the node wait for it.
pub struct HookBody(Body);

impl HookBody {
    /// Receives the bytes.
    ///
    /// # Errors
    /// If they are too many, too slow or incomplete.
    pub async fn read(self) -> Result<Bytes, HookRefusal> {
        let refused = |Refusal { status, message }| HookRefusal::Content { status, message };
        read_at_most(self.0, WEBHOOK_BODY_BYTES_MAX).await.map_err(refused)
    }
}

/// A request to a webhook. It has no `Debug`, which would print secrets.
pub struct HookCall {
    /// Name of the trigger.
    pub name: String,
    /// The method.
    pub method: Method,
    /// The headers.
    pub headers: HeaderMap,
    /// The part of the address after `?`; may be empty.
    pub query: String,
    /// The address before `?`, as the caller knows it.
    pub url: String,
    /// The longest time that the caller waits for the end of the job.
    pub wait: Duration,
    /// Whether the caller is a job without a credential. Only the secret of the trigger gives it a right.
    pub needs_secret: bool,
    /// Set if the caller has no credential for webhooks.
    pub stranger: Option<Stranger>,
}

/// The response to an accepted request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HookResponse {
    /// The event is stored.
    Accepted {
        /// The job that it started, if the trigger has a workflow.
        job: Option<String>,
        /// The place of the event.
        place: u64,
    },
    /// The job has completed.
    Completed {
        /// Its output, JSON.
        output: Vec<u8>,
    },
    /// The job has ended in another way.
    Ended {
        /// The job.
        job: String,
        /// Its state.
        state: String,
    },
    /// The job continues, but the caller does not wait longer.
    Late {
        /// The job.
        job: String,
    },
    /// A response that the workflow has chosen, or that the sender expects.
    Custom {
        /// The HTTP status.
        status: StatusCode,
        /// Its headers.
        headers: HeaderMap,
        /// Its body.
        body: Vec<u8>,
    },
}

/// The reason to refuse a request.
#[derive(Debug)]
pub enum HookRefusal {
    /// The method is not allowed.
    Method {
        /// The allowed methods, separated by commas.
        allowed: String,
    },
    /// The caller's secret is missing or wrong.
    Caller {
        /// The error message.
        message: String,
        /// The authentication scheme.
        scheme: &'static str,
    },
    /// The content of the request is invalid.
    Content {
        /// The HTTP status.
        status: StatusCode,
        /// The error message.
        message: String,
    },
    /// Another error.
    Failed(Error),
}

impl HookRefusal {
    /// The HTTP status.
    pub fn status(&self) -> StatusCode {
        match self {
            Self::Method { .. } => StatusCode::METHOD_NOT_ALLOWED,
            Self::Caller { .. } => StatusCode::UNAUTHORIZED,
            Self::Content { status, .. } => *status,
            Self::Failed(error) => status(error),
        }
    }

    /// The reason, without any secret.
    pub fn message(&self) -> String {
        match self {
            Self::Method { allowed } => format!("this webhook accepts only {allowed}"),
            Self::Caller { message, .. } | Self::Content { message, .. } | Self::Failed(Error { message, .. }) => {
                message.clone()
            }
        }
    }
}

impl From<Error> for HookRefusal {
    fn from(error: Error) -> Self {
        Self::Failed(error)
    }
}

#[derive(Clone)]
struct HookState {
    door: Arc<dyn HookDoor>,
    permits: Arc<Permits>,
}

impl HookState {
    fn new(door: Arc<dyn HookDoor>) -> Self {
        Self { door, permits: Arc::default() }
    }
}

/// The route for secure connections.
pub fn routes(door: Arc<dyn HookDoor>) -> Router {
    Router::new().route(PATH, any(receive)).with_state(HookState::new(door))
}

/// The route on the plain port: only for programs on this machine.
pub fn plain_routes(door: Arc<dyn HookDoor>) -> PlainRoutes {
    let refuse = || async { refuse_stranger("this request comes from another machine") };
    PlainRoutes {
        local: Router::new().route(PATH, any(receive_nearby)).with_state(HookState::new(door)),
        remote: Router::new().route(PATH, any(refuse)),
    }
}

fn refuse_stranger(reason: &str) -> Response {
    let message = format!("this port accepts webhooks only from programs on this machine; {reason}");
    let next_step =
        "Use https: set `node.http-tls`, or name the proxy that encrypts the requests in `node.http-plain-from`.";
    json(StatusCode::FORBIDDEN, &body_of(&message, Some(next_step)))
}

/// Marks a request of a job on the plain port.
#[derive(Clone, Copy)]
struct NeedsSecret;

async fn receive_nearby(shared: State<HookState>, name: Path<String>, mut request: Request) -> Response {
    if is_from_job(request.headers()) {
        request.extensions_mut().insert(NeedsSecret);
    }
    match foreign_origin(request.headers()) {
        Some(reason) => refuse_stranger(reason),
        None => receive(shared, name, request).await,
    }
}

/// The reason to refuse a request over loopback: it may come from a web page in a browser, or through a proxy.
fn foreign_origin(headers: &HeaderMap) -> Option<&'static str> {
    // Browsers send no `Origin` with images and links.
    let is_by_page = headers.get("sec-fetch-site").is_some_and(|site| site != "none");
    if is_by_page || headers.contains_key(header::ORIGIN) {
        return Some("this request comes from a web page");
    }
    if has_proxy(headers) {
        return Some("this request comes through a proxy");
    }
    // A web page can give its own name the address of this machine.
    let is_near = headers.get(header::HOST).is_none_or(|host| host.to_str().is_ok_and(is_loopback));
    (!is_near).then_some("`Host` must be localhost or a loopback address")
}

async fn receive(State(shared): State<HookState>, Path(name): Path<String>, request: Request) -> Response {
    let client = request.extensions().get().map(|Client(address)| *address);
    let holder = request.extensions().get::<Stranger>().map_or(Holder::Known, |_| Holder::Stranger(client));
    let result = match shared.permits.take(holder) {
        Some(_permit) => call(&*shared.door, name, request).await,
        None => {
            let refusal = HookRefusal::from(busy());
            shared.door.note_busy(&name, &refusal);
            Err(refusal)
        }
    };
    let response = respond(result);
    let status = response.status().as_str().to_owned();
    metrics::counter!("fleet_webhook_requests_total", "status" => status).increment(1);
    response
}

fn busy() -> Error {
    let message = format!("start a job: this node already processes {WEBHOOKS_IN_PROGRESS_MAX} or more webhooks");
    Error::new(ErrorKind::ResourceExhausted, message).with_retry_after(Duration::from_secs(1))
}

async fn call(door: &dyn HookDoor, name: String, request: Request) -> Result<HookResponse, HookRefusal> {
    let (mut head, body) = request.into_parts();
    let call = HookCall {
        name,
        url: format!("{}{}", Base::of(&head), head.uri.path()),
        query: head.uri.query().unwrap_or_default().to_owned(),
        wait: longest_wait(&head.headers),
        needs_secret: head.extensions.get::<NeedsSecret>().is_some(),
        stranger: head.extensions.remove(),
        method: head.method,
        headers: head.headers,
    };
    door.call(call, HookBody(body)).await
}

/// The time in `Prefer: wait=SECONDS` (RFC 7240), or the longest possible one.
fn longest_wait(headers: &HeaderMap) -> Duration {
    let values = headers.get_all("prefer").iter().filter_map(|value| value.to_str().ok());
    let mut preferences = values.flat_map(|value| value.split([',', ';']));
    let wait = preferences.find_map(|preference| {
        let (name, seconds) = preference.split_once('=')?;
        let seconds = seconds.trim().trim_matches('"').parse().ok()?;
        name.trim().eq_ignore_ascii_case("wait").then(|| Duration::from_secs(seconds))
    });
    wait.map_or(WEBHOOK_WAIT_MAX, |wait| wait.min(WEBHOOK_WAIT_MAX))
}

fn respond(result: Result<HookResponse, HookRefusal>) -> Response {
    match result {
        Ok(HookResponse::Accepted { job, place }) => {
            json(StatusCode::ACCEPTED, &json!({ "jobId": job, "place": place }))
        }
        Ok(HookResponse::Completed { output }) => {
            (StatusCode::OK, [(header::CONTENT_TYPE, "application/json")], output).into_response()
        }
        Ok(HookResponse::Ended { job, state }) => {
            let message = format!("job {job} did not complete: {state}");
            json(StatusCode::INTERNAL_SERVER_ERROR, &json!({ "error": message, "nextStep": null, "jobId": job }))
        }
        Ok(HookResponse::Late { job }) => {
            let message = format!("job {job} has not ended yet; it continues");
            json(StatusCode::GATEWAY_TIMEOUT, &json!({ "error": message, "nextStep": null, "jobId": job }))
        }
        Ok(HookResponse::Custom { status, headers, body }) => {
            // The web UI has the same origin. So a page that a workflow has written gets no scripts and no session.
            let guards = [(header::CONTENT_SECURITY_POLICY, "sandbox"), (header::X_CONTENT_TYPE_OPTIONS, "nosniff")];
            (status, headers, guards, Body::from(body)).into_response()
        }
        Err(refusal) => {
            let response = json(refusal.status(), &body_of(&refusal.message(), None));
            match refusal {
                HookRefusal::Method { allowed } => with_header(response, header::ALLOW, &allowed),
                HookRefusal::Caller { scheme, .. } => with_header(response, header::WWW_AUTHENTICATE, scheme),
                HookRefusal::Content { .. } => response,
                HookRefusal::Failed(error) => failed(&error),
            }
        }
    }
}

fn with_header(mut response: Response, name: header::HeaderName, value: &str) -> Response {
    if let Ok(value) = HeaderValue::from_bytes(value.as_bytes()) {
        response.headers_mut().insert(name, value);
    }
    response
}

#[cfg(test)]
mod tests {
    use axum::body::to_bytes;
    use parking_lot::Mutex;

    use super::*;

    /// Accepts each request, and responds with the size of its body as the place.
    #[derive(Default)]
    struct Door {
        /// The webhooks for which the node was too busy.
        busy: Mutex<Vec<String>>,
    }

    impl HookDoor for Door {
        fn call(&self, call: HookCall, body: HookBody) -> BoxFuture<'_, Result<HookResponse, HookRefusal>> {
            Box::pin(async move {
                Ok(HookResponse::Accepted { job: Some(call.name), place: body.read().await?.len() as u64 })
            })
        }

        fn note_busy(&self, name: &str, _: &HookRefusal) {
            self.busy.lock().push(name.to_owned());
        }
    }

    fn headers(pairs: &[(&'static str, &'static str)]) -> HeaderMap {
        pairs.iter().map(|(name, value)| (name.parse().expect("a name"), HeaderValue::from_static(value))).collect()
    }

    async fn text(response: Response) -> String {
        let body = to_bytes(response.into_body(), WEBHOOK_BODY_BYTES_MAX).await.expect("a body");
        String::from_utf8(body.to_vec()).expect("UTF-8")
    }

    #[test]
    fn only_programs_on_this_machine_are_local() {
        for host in ["localhost", "LOCALHOST:8000", "127.0.0.1:8000", "127.8.8.8", "[::1]:8000"] {
            assert_eq!(foreign_origin(&headers(&[("host", host)])), None, "{host}");
        }
        assert_eq!(foreign_origin(&HeaderMap::new()), None);
        for (name, value) in [
            ("host", "fleet.example.com"),
            ("host", "192.168.0.7:8000"),
            ("host", "localhost.example.com"),
            ("host", "a b"),
            ("origin", "http://localhost:8000"),
            ("origin", "null"),
            ("sec-fetch-site", "cross-site"),
            ("x-forwarded-for", "127.0.0.1"),
            ("x-forwarded-proto", "https"),
            ("via", "1.1 proxy"),
        ] {
            let headers = headers(&[("accept", "*/*"), (name, value)]);
            assert!(foreign_origin(&headers).is_some(), "{name}: {value}");
        }
    }

    #[test]
    fn caller_limits_the_wait() {
        for (value, expected) in [
            ("wait=5", 5),
            ("respond-async, Wait = 7", 7),
            ("wait=\"3\"; x", 3),
            ("wait=0", 0),
            ("wait=9999", WEBHOOK_WAIT_MAX.as_secs()),
            ("wait=soon", WEBHOOK_WAIT_MAX.as_secs()),
            ("reply", WEBHOOK_WAIT_MAX.as_secs()),
        ] {
            assert_eq!(longest_wait(&headers(&[("prefer", value)])).as_secs(), expected, "{value}");
        }
        assert_eq!(longest_wait(&HeaderMap::new()), WEBHOOK_WAIT_MAX);
    }

    #[tokio::test]
    async fn each_result_has_its_status_and_headers() {
        let job = || "j".to_owned();
        let full = Error::new(ErrorKind::ResourceExhausted, "full").with_retry_after(Duration::from_secs(7));
        type Case = (Result<HookResponse, HookRefusal>, u16, Option<(&'static str, &'static str)>, &'static str);
        let page =
            HookResponse::Custom { status: StatusCode::CREATED, headers: HeaderMap::new(), body: b"<p>".to_vec() };
        let cases: [Case; 10] = [
            (Ok(page), 201, Some(("content-security-policy", "sandbox")), "<p>"),
            (Ok(HookResponse::Accepted { job: Some(job()), place: 3 }), 202, None, r#"{"jobId":"j","place":3}"#),
            (Ok(HookResponse::Accepted { job: None, place: 3 }), 202, None, r#"{"jobId":null,"place":3}"#),
            (Ok(HookResponse::Completed { output: b"[1]".to_vec() }), 200, None, "[1]"),
            (Ok(HookResponse::Ended { job: job(), state: "failed".to_owned() }), 500, None, "failed"),
            (Ok(HookResponse::Late { job: job() }), 504, None, r#""jobId":"j""#),
            (Err(HookRefusal::Method { allowed: "POST, PUT".to_owned() }), 405, Some(("allow", "POST, PUT")), "PUT"),
            (
                Err(HookRefusal::Caller { message: "wrong".to_owned(), scheme: "Basic" }),
                401,
                Some(("www-authenticate", "Basic")),
                "wrong",
            ),
            (
                Err(HookRefusal::Content { status: StatusCode::BAD_REQUEST, message: "no JSON".to_owned() }),
                400,
                None,
                "no JSON",
            ),
            (Err(full.into()), 429, Some(("retry-after", "7")), "full"),
        ];
        for (result, status, header, part) in cases {
            let response = respond(result);
            assert_eq!(response.status().as_u16(), status, "{part}");
            if let Some((name, value)) = header {
                assert_eq!(response.headers()[name], value, "{part}");
            }
            let body = text(response).await;
            assert!(body.contains(part), "{part} is missing in {body}");
        }
    }

    #[tokio::test]
    async fn excess_and_large_requests_are_refused() {
        let door = Arc::new(Door::default());
        let shared = HookState::new(Arc::<Door>::clone(&door));
        let post = |bytes: usize| {
            let request = axum::http::Request::post("/hooks/a").body(Body::from(vec![b'x'; bytes])).expect("a request");
            receive(State(shared.clone()), Path("a".to_owned()), request)
        };
        assert_eq!(text(post(WEBHOOK_BODY_BYTES_MAX).await).await, r#"{"jobId":"a","place":1048576}"#);
        assert_eq!(post(WEBHOOK_BODY_BYTES_MAX + 1).await.status(), StatusCode::PAYLOAD_TOO_LARGE);
        let all: Vec<_> = std::iter::from_fn(|| shared.permits.take(Holder::Known)).collect();
        let refused = post(1).await;
        assert_eq!(
            (refused.status().as_u16(), &refused.headers()["retry-after"]),
            (429, &HeaderValue::from_static("1"))
        );
        drop(all);
        assert_eq!(post(1).await.status(), StatusCode::ACCEPTED);
        assert_eq!(*door.busy.lock(), ["a"]);
    }
}
