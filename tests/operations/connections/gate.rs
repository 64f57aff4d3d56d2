//! The callers of a connection on all nodes share its limits. The server counts them.

use std::sync::{Arc, Mutex};

use axum::Router;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::IntoResponse;
use serde_json::json;
use tokio::sync::Barrier;

use super::{TOKEN, serve, start, store, workflow};
use crate::harness::jobs::until_state;

#[derive(Default)]
struct Seen {
    running: usize,
    most_running: usize,
    refused: usize,
    accepted: Vec<String>,
}

/// Serves requests with `seen`. It refuses the first `refusals`, and answers the others in groups of `together`.
async fn limited_server(seen: &Arc<Mutex<Seen>>, refusals: usize, together: usize) -> String {
    let seen = Arc::clone(seen);
    let group = Arc::new(Barrier::new(together));
    let handle = move |request: Request| async move {
        {
            let mut seen = seen.lock().expect("the lock is whole");
            if seen.refused < refusals {
                seen.refused += 1;
                return (StatusCode::TOO_MANY_REQUESTS, [("retry-after", "1")]).into_response();
            }
            seen.running += 1;
            seen.most_running = seen.most_running.max(seen.running);
            seen.accepted.push(request.uri().path().to_owned());
        }
        group.wait().await;
        seen.lock().expect("the lock is whole").running -= 1;
        StatusCode::OK.into_response()
    };
    serve(Router::new().fallback(handle)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn calls_of_all_robots_keep_the_concurrency_and_outlast_throttling() {
    let (cluster, operator) = start("connection-gate", 3).await;
    for (name, setting, refusals, together) in [("few", " --set concurrency=2", 0, 2), ("busy", "", 9, 1)] {
        let seen = Arc::default();
        let url = limited_server(&seen, refusals, together).await;
        store(&operator, &format!("connection create shop/{name} --type http --set url={url}{setting}"), TOKEN).await;

        let mut jobs = Vec::new();
        for number in 0..3 {
            let with = json!({ "connection": name, "method": "post", "endpoint": format!("/{number}/${{ $item }}") });
            let call = json!([{ "send": { "call": "http", "with": with } }]);
            let each = json!({ "for": { "in": "[1, 2]" }, "do": call, "metadata": { "fleet": { "parallel": 2 } } });
            jobs.push(operator.submit(&workflow(&json!([{ "all": each }]))).await);
        }
        for job in &jobs {
            until_state(&cluster.client(), job, "completed").await;
        }

        let mut seen = seen.lock().unwrap();
        seen.accepted.sort();
        assert_eq!(seen.accepted, ["/0/1", "/0/2", "/1/1", "/1/2", "/2/1", "/2/2"], "{name}");
        assert_eq!(seen.refused, refusals);
        assert!(setting.is_empty() || seen.most_running == 2, "{} ran at once", seen.most_running);
    }
}
