//! A web site with the form of the example. It records the contacts that it receives, and can delay one page.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use axum::Router;
use axum::extract::{Query, State};
use axum::response::Html;
use axum::routing::get;
use tokio::task::JoinHandle;

use crate::harness::jobs::JOB_BOUND;
use crate::harness::wait;

const FORM: &str = include_str!("../../docs/examples/robots/form.html");

#[derive(Default)]
struct Visits {
    /// How often the form was loaded or sent.
    count: usize,
    /// The visit that gets no response.
    hangs_at: Option<usize>,
    saved: Vec<String>,
}

pub(super) struct Site {
    pub(super) url: String,
    visits: Arc<Mutex<Visits>>,
    server: JoinHandle<()>,
}

impl Site {
    /// The visit with the number `hangs_at`, from 1, gets no response.
    pub(super) async fn start(hangs_at: Option<usize>) -> Self {
        let visits = Arc::new(Mutex::new(Visits { hangs_at, ..Visits::default() }));
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
        let url = format!("http://{}/form", listener.local_addr().expect("it is bound"));
        let routes = Router::new().route("/form", get(form)).with_state(Arc::clone(&visits));
        let server = tokio::spawn(async move { axum::serve(listener, routes).await.expect("it serves") });
        Self { url, visits, server }
    }

    /// `name email country` of each contact.
    pub(super) fn saved(&self) -> Vec<String> {
        self.visits.lock().expect("no panic").saved.clone()
    }

    pub(super) async fn until_hanging(&self) {
        wait::until("the delayed visit", JOB_BOUND, || async {
            let visits = self.visits.lock().expect("no panic");
            if Some(visits.count) >= visits.hangs_at { Ok(()) } else { Err(format!("{} visits", visits.count)) }
        })
        .await;
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        self.server.abort();
    }
}

async fn form(
    State(visits): State<Arc<Mutex<Visits>>>,
    Query(sent): Query<BTreeMap<String, String>>,
) -> Html<&'static str> {
    let hangs = {
        let mut visits = visits.lock().expect("no panic");
        visits.count += 1;
        if !sent.is_empty() {
            visits.saved.push(["name", "email", "country"].map(|field| sent[field].as_str()).join(" "));
        }
        visits.hangs_at == Some(visits.count)
    };
    if hangs {
        std::future::pending::<()>().await;
    }
    Html(FORM)
}
