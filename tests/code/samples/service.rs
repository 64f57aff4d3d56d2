//! The service that the samples call. It reports each request to the recorder, and holds the response until its release.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Router;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::routing::post;
use fleet_fixtures::Json;
use serde_json::Value;
use tokio::net::TcpListener;
use tokio::sync::watch;

use super::script::Effect;
use crate::harness::recorder::{Recorder, Request};
use crate::harness::tool::send;

pub(super) struct Service {
    pub(super) url: String,
    recorder: Recorder,
    effects: Vec<Effect>,
    released: watch::Sender<BTreeSet<String>>,
}

impl Service {
    /// Serves `effects` until the runtime of the test ends.
    pub(super) async fn start(recorder: Recorder, effects: Vec<Effect>) -> Arc<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
        let url = format!("http://{}", listener.local_addr().expect("it is bound"));
        let service = Arc::new(Self { url, recorder, effects, released: watch::Sender::new(BTreeSet::new()) });

        let routes = Router::new().route("/{path}", post(respond)).with_state(Arc::clone(&service));
        tokio::spawn(axum::serve(listener, routes).into_future());
        service
    }

    pub(super) fn requests(&self, effect: &Effect) -> Vec<Request> {
        self.recorder.of_step(&self.name(&effect.path, &effect.body))
    }

    pub(super) fn release(&self, effect: &Effect) {
        self.released.send_modify(|names| {
            names.insert(self.name(&effect.path, &effect.body));
        });
    }

    /// Checks that only the expected effects were requested, and that each has one key of its own.
    pub(super) fn judge(&self) {
        let requests = self.recorder.requests();
        let expected: BTreeSet<_> = self.effects.iter().map(|effect| self.name(&effect.path, &effect.body)).collect();
        let seen: BTreeSet<_> = requests.iter().map(|request| request.step.clone()).collect();
        assert_eq!(seen, expected);

        let pairs: BTreeSet<_> = requests.iter().map(|request| (&request.step, &request.key)).collect();
        let keys: BTreeSet<_> = requests.iter().map(|request| &request.key).filter(|key| !key.is_empty()).collect();
        assert_eq!([pairs.len(), keys.len()], [self.effects.len(); 2], "{pairs:#?}");
    }

    fn position(&self, path: &str, body: &Value) -> Option<usize> {
        self.effects.iter().position(|effect| effect.path == path && effect.body == *body)
    }

    /// The name of a request in the recorder.
    fn name(&self, path: &str, body: &Value) -> String {
        self.position(path, body).map_or_else(|| format!("{path}-unexpected"), |position| format!("{path}-{position}"))
    }

    async fn record(&self, name: &str, key: &str) {
        let port = url::Url::parse(&self.recorder.url()).expect("it is an address").port().expect("it has a port");
        let (status, body) = send(port, "POST", &format!("/{name}"), &[("idempotency-key", key)], "").await;
        assert_eq!(status, 200, "{body}");
    }
}

async fn respond(
    State(service): State<Arc<Service>>,
    Path(path): Path<String>,
    headers: HeaderMap,
    Json(body): Json<Value>,
) -> Result<Json<Value>, StatusCode> {
    let name = service.name(&path, &body);
    let key = headers.get("idempotency-key").and_then(|key| key.to_str().ok()).unwrap_or_default();
    service.record(&name, key).await;

    let effect = &service.effects[service.position(&path, &body).ok_or(StatusCode::NOT_FOUND)?];
    if service.requests(effect).len() <= effect.outages {
        return Err(StatusCode::SERVICE_UNAVAILABLE);
    }

    let mut released = service.released.subscribe();
    drop(released.wait_for(|names| effect.is_immediate || names.contains(&name)).await.expect("the sender lives"));
    if effect.is_refused { Err(StatusCode::UNPROCESSABLE_ENTITY) } else { Ok(Json(effect.reply.clone())) }
}
