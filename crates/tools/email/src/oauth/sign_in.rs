//! `fleet-tools sign-in`: a person signs in with a browser, and the command prints the account with a refresh token.
//!
//! It uses a redirect to loopback with PKCE (RFC 8252), because Google does not allow the device flow for mail.

use std::path::PathBuf;
use std::time::Duration;

use axum::Router;
use axum::http::Uri;
use axum::routing::get;
use clap::Args;
use fleet_oauth::{Denial, Exchange, answer_browser, challenge};
use fleet_tool_server::files::disk;
use fleet_tool_server::{Failure, FailureKind};
use fleet_tool_support::endpoint::{Endpoint, Executor, Login};
use fleet_tool_support::isolate::timed_out;
use fleet_tool_support::note;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use url::{Url, form_urlencoded};
use uuid::Uuid;

use super::exchange::Client;
use super::provider::explain;
use super::{OAuth, Provider};
use crate::account::Account;
use crate::imap::{Imap, SCHEMES};

const TIME_LIMIT: Duration = Duration::from_secs(600);
const SECRET_BYTES_MAX: usize = 4096;

/// The options of `fleet-tools sign-in`.
#[derive(Args)]
pub struct Options {
    /// The IMAP server, such as imaps://imap.gmail.com or imaps://outlook.office365.com
    server: String,
    /// Address of the mailbox
    #[arg(long, value_name = "ADDRESS")]
    user: String,
    /// Id of the application that is registered at the provider
    #[arg(long, value_name = "ID")]
    client_id: String,
    /// File with the secret of the application, if it has one
    #[arg(long, value_name = "FILE")]
    client_secret_file: Option<PathBuf>,
    /// Microsoft: id of the directory [default: common]
    #[arg(long, value_name = "ID")]
    tenant: Option<String>,
    /// Folder on the robots that keeps renewed tokens
    #[arg(long, value_name = "FOLDER")]
    token_folder: Option<String>,
    /// Other providers: address of the sign-in page
    #[arg(long, value_name = "URL", requires_all = ["token_url", "scope"])]
    sign_in_url: Option<Url>,
    /// Other providers: address that issues tokens
    #[arg(long, value_name = "URL")]
    token_url: Option<String>,
    /// Permissions to ask for, separated by spaces [default: those for mail]
    #[arg(long)]
    scope: Option<String>,
    /// Port to which the browser returns [default: a free one]
    #[arg(long, default_value_t = 0, hide_default_value = true)]
    port: u16,
}

/// The arguments of the account, after a login with them has succeeded.
pub fn run(options: &Options) -> Result<Value, Failure> {
    let login = Login { url: &options.server, user: Some(&options.user), password: None, tls: None, ca_file: None };
    let endpoint = Endpoint::new(login, &SCHEMES)?;
    let (provider, tenant) = (Provider::of(&endpoint.host), options.tenant.as_deref());
    let page = options.sign_in_url.clone().or_else(|| provider.sign_in_url(tenant)?.parse().ok());
    let Some((page, scope)) = page.zip(options.scope.as_deref().or(provider.person_scope())) else {
        return Err(Failure::invalid("this provider needs `--sign-in-url`, `--token-url` and `--scope`"));
    };
    let secret = options.client_secret_file.as_deref().map(|path| disk::read(path, SECRET_BYTES_MAX)).transpose()?;
    let secret = secret.map(|bytes| String::from_utf8_lossy(&bytes).trim_start_matches('\u{feff}').trim().to_owned());
    let url = options.token_url.clone().map_or_else(|| provider.token_url(tenant, true), Ok);
    let client = url.and_then(|url| Client::new(&url, options.client_id.clone(), secret)).map_err(Failure::invalid)?;
    let signed_in = Executor::new()?.run(TIME_LIMIT, async {
        let failed = |error| Failure::io(format!("listen on port {}", options.port), &error);
        let listener = TcpListener::bind(("127.0.0.1", options.port)).await.map_err(failed)?;
        // Microsoft's portal accepts plain HTTP only with the name.
        let host = if provider == Provider::Microsoft { "localhost" } else { "127.0.0.1" };
        let back = format!("http://{host}:{}", listener.local_addr().map_err(failed)?.port());
        let [state, verifier] = [(); 2].map(|()| format!("{}{}", Uuid::new_v4().simple(), Uuid::new_v4().simple()));
        let mut page = page;
        page.query_pairs_mut()
            .extend_pairs([("response_type", "code"), ("client_id", &client.id), ("redirect_uri", &back)])
            .extend_pairs([("scope", scope), ("state", &state), ("code_challenge_method", "S256")])
            .append_pair("code_challenge", &challenge(&verifier));
        note(&format!("Open this address in a browser on this machine, and sign in:\n{page}"));
        let code = receive_code(listener, state).await?;
        let issued = client.exchange(&endpoint, Exchange::of_code(&code, &back, &verifier)).await?;
        let missing = "the provider has issued no refresh token; add `offline_access` to `--scope`";
        let refresh_token = issued.refresh_token.ok_or_else(|| Failure::new(FailureKind::Denied, missing))?;
        let oauth = OAuth { access_token: Some(issued.access_token), ..OAuth::default() };
        Imap::connect(&Account::new(login, Some(&oauth), &SCHEMES)?).await?;
        Ok(refresh_token)
    });
    let refresh_token = signed_in.unwrap_or_else(|| Err(timed_out("sign in", TIME_LIMIT)))?;
    let mut oauth = json!({
        "clientId": client.id, "clientSecret": client.secret, "refreshToken": refresh_token, "tenant": tenant,
        "tokenUrl": options.token_url, "tokenFolder": options.token_folder,
    });
    if let Some(members) = oauth.as_object_mut() {
        members.retain(|_, value| !value.is_null());
    }
    Ok(json!({"server": options.server, "user": options.user, "oauth": oauth}))
}

/// The code with which the browser returns. Requests without the `state` of this sign-in are ignored.
async fn receive_code(listener: TcpListener, state: String) -> Result<String, Failure> {
    let (sender, mut returns) = mpsc::channel(1);
    let page = move |uri: Uri| async move {
        let query = form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes()).into_owned();
        answer_browser(query, &state, |code| sender.try_send(code).is_ok())
    };
    // The task ends with the runtime, so the browser still gets its page.
    tokio::spawn(axum::serve(listener, Router::new().route("/", get(page))).into_future());
    let ended = || Failure::new(FailureKind::Unreachable, "cannot wait for the browser");
    returns.recv().await.ok_or_else(ended)?.map_err(|Denial { error, description }| {
        Failure::new(FailureKind::Denied, format!("cannot sign in: {}", explain(&error, &description)))
    })
}
