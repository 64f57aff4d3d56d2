//! Receives the browser on this machine after a sign-in at a provider (RFC 8252).

use axum::Router;
use axum::http::Uri;
use axum::routing::get;
use fleet_core::{Error, ErrorKind};
use fleet_oauth::{Denial, answer_browser};
use tokio::net::TcpListener;
use tokio::sync::mpsc;

/// The code with which the browser returns to `listener`. Requests without the `state` of this sign-in are ignored.
///
/// # Errors
/// If the provider or the person has refused.
pub async fn receive_code(listener: TcpListener, state: String) -> Result<String, Error> {
    let (sender, mut returns) = mpsc::channel(1);
    let page = move |uri: Uri| async move {
        let query = form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes()).into_owned();
        answer_browser(query, &state, |code| sender.try_send(code).is_ok())
    };
    // The task ends with the program, so the browser still gets its page.
    tokio::spawn(axum::serve(listener, Router::new().route("/", get(page))).into_future());

    let ended = || Error::new(ErrorKind::Internal, "wait for the browser");
    returns.recv().await.ok_or_else(ended)?.map_err(|Denial { error, description }| {
        let reason =
            [description.as_str(), error.as_str()].into_iter().find(|text| !text.is_empty()).unwrap_or("no reason");
        Error::new(ErrorKind::PermissionDenied, format!("the provider has refused the sign-in: {reason:?}"))
    })
}
