//! The pages on which people sign in, with a password or at the OpenID provider.
//!
//! No node keeps state for a sign-in. The browser has a secret in a cookie; its digest is state, nonce and PKCE challenge. So
//! only the browser that began a sign-in can finish it.

use axum::Router;
use axum::extract::{Request, State};
use axum::http::header;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use fleet_core::{Error, ErrorKind};
use fleet_http_server::session::{SESSION, cookie, cookie_name, is_same, wanted_page};
use fleet_http_server::{Base, problem, read_body};
use fleet_oauth::challenge;
use fleet_operations::Caller;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use uuid::Uuid;

use crate::page::{Page, escaped};

const CALLBACK: &str = "/auth/callback";
/// The cookie with the secret of a sign-in at the provider.
const VERIFIER: &str = "fleet-sign-in";
const TITLE: &str = "Sign in to Fleet";
const FORM: &str = "<form method=post action=\"/auth/login\">\
    <label>Name<input name=username autocomplete=username autocapitalize=none required autofocus></label>\
    <label>Password<input name=password type=password autocomplete=current-password required></label>\
    <button>Sign in</button></form>";
/// The way into a site without users.
const FIRST_VISIT: &str = "<p><strong>This site has no users yet.</strong> Run <code>fleetctl open</code> on a machine \
    with the fleet's credential. It opens these pages without a password, and you can create users there.</p>\
    <p>Or run <code>fleetctl user create NAME --role admin</code>, and sign in here.</p>";

pub(crate) fn routes(caller: Caller) -> Router {
    Router::new()
        .route("/auth/login", get(form).post(with_password))
        .route("/auth/oidc", get(to_provider))
        .route(CALLBACK, get(from_provider))
        .with_state(caller)
}

/// A new secret with 244 random bits.
pub(crate) fn secret() -> String {
    format!("{}{}", Uuid::new_v4().simple(), Uuid::new_v4().simple())
}

/// The field `name` of a form or query; empty if there is none.
pub(crate) fn field(form: &[u8], name: &str) -> String {
    form_urlencoded::parse(form).find(|(key, _)| key == name).map(|(_, value)| value.into_owned()).unwrap_or_default()
}

/// Sets a cookie, and sends the browser `to` another address.
pub(crate) fn redirect(head: &Parts, (kind, value): (&str, &str), to: &str) -> Response {
    let secure = if Base::of(head).is_encrypted() { "; Secure" } else { "" };
    let cookie = format!("{}={value}; Path=/; HttpOnly; SameSite=Lax{secure}", cookie_name(kind, &head.headers));
    ([(header::SET_COOKIE, cookie.as_str()), (header::CACHE_CONTROL, "no-store")], Redirect::to(to)).into_response()
}

/// A page with `error` above the HTML in `rest`.
pub(crate) fn error_page(error: &Error, rest: &str) -> Response {
    let (message, next_step) = (escaped(&error.message), escaped(error.next_step.as_deref().unwrap_or_default()));
    let page = Page::new(TITLE, &format!("<p role=alert>You are not signed in: {message}. {next_step}</p>{rest}"));
    (problem(error).status(), page).into_response()
}

fn callback(head: &Parts) -> String {
    format!("{}{CALLBACK}", Base::of(head))
}

async fn provider(caller: &Caller, head: &Parts) -> Result<v1::Provider, Error> {
    caller(&head.extensions).fleet(FleetClient::get_provider, v1::GetProviderRequest {}).await
}

/// The ways to sign in. Passwords also work while the provider is not reachable.
async fn choices(caller: &Caller, head: &Parts) -> String {
    match provider(caller, head).await {
        Ok(found) if found.authorization_url.is_empty() && found.has_no_users => format!("{FIRST_VISIT}{FORM}"),
        Ok(found) if found.authorization_url.is_empty() => FORM.to_owned(),
        _ => format!("<p><a href=\"/auth/oidc\">Sign in with the account of your organization</a></p>{FORM}"),
    }
}

async fn form(State(caller): State<Caller>, head: Parts) -> Page {
    Page::new(TITLE, &choices(&caller, &head).await)
}

async fn with_password(State(caller): State<Caller>, request: Request) -> Response {
    let (head, body) = request.into_parts();
    let request = read_body(body).await.map(|form| v1::LogInRequest {
        user: field(&form, "username").trim().to_lowercase(),
        password: field(&form, "password").trim().to_owned(),
        provider: None,
    });
    log_in(&caller, &head, request).await
}

async fn to_provider(State(caller): State<Caller>, head: Parts) -> Response {
    let address = match provider(&caller, &head).await {
        Ok(found) if !found.authorization_url.is_empty() => found.authorization_url,
        Ok(_) => return error_page(&Error::new(ErrorKind::NotFound, "this site has no OpenID provider"), FORM),
        Err(error) => return error_page(&error, FORM),
    };
    let verifier = secret();
    let (digest, back) = (challenge(&verifier), callback(&head));
    let query = form_urlencoded::Serializer::new(String::new())
        .extend_pairs([("redirect_uri", &back), ("state", &digest), ("nonce", &digest), ("code_challenge", &digest)])
        .finish();
    redirect(&head, (VERIFIER, &verifier), &format!("{address}&code_challenge_method=S256&{query}"))
}

async fn from_provider(State(caller): State<Caller>, head: Parts) -> Response {
    let query = |name: &str| field(head.uri.query().unwrap_or_default().as_bytes(), name);
    let verifier = cookie(VERIFIER, &head.headers).filter(|verifier| is_same(&challenge(verifier), &query("state")));
    let request = match (verifier, query("error").as_str()) {
        (None, _) => Err("this browser has not begun this sign-in".to_owned()),
        (Some(verifier), "") => {
            let code =
                v1::ProviderCode { code: query("code"), redirect_uri: callback(&head), verifier: verifier.to_owned() };
            Ok(v1::LogInRequest { provider: Some(code), ..v1::LogInRequest::default() })
        }
        (Some(_), error) => Err(format!("the provider responded with `{error}` {}", query("error_description"))),
    };
    log_in(&caller, &head, request.map_err(|message| Error::new(ErrorKind::Unauthenticated, message))).await
}

async fn log_in(caller: &Caller, head: &Parts, request: Result<v1::LogInRequest, Error>) -> Response {
    let calls = caller(&head.extensions);
    match async { calls.fleet_once(FleetClient::log_in, request?).await }.await {
        Ok(session) => redirect(head, (SESSION, &session.token), &wanted_page(&head.headers)),
        Err(error) => error_page(&error, &choices(caller, head).await),
    }
}
