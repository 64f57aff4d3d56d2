//! A connection to an IMAP server. It reads responses itself, because the library ignores a failed search, fetch or store.

use std::fmt::Debug;
use std::sync::Arc;

use async_imap::imap_proto::{AttributeValue, MailboxDatum, Response, Status};
use async_imap::{Client, Session};
use fleet_tool_server::{Failure, FailureKind};
use rustls_pki_types::ServerName;
use serde_json::Value;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::syntax::{self, Command};
use crate::endpoint::{Endpoint, Executor, Login, NO_TLS, time_limit};
use crate::isolate::timed_out;

const SCHEMES: [(&str, u16); 2] = [("imap", 143), ("imaps", 993)];
const CLOSED: &str = "the server has closed the connection";
/// The domains of Microsoft 365 and Outlook.com, which accept no passwords for IMAP.
const MICROSOFT_DOMAINS: [&str; 3] = [".office365.com", ".office.com", ".outlook.com"];

trait Stream: AsyncRead + AsyncWrite + Unpin + Send + Debug {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send + Debug> Stream for T {}

pub(super) struct Imap {
    endpoint: Endpoint,
    session: Session<Box<dyn Stream>>,
}

/// The parts of a message that a fetch has asked for.
#[derive(Default)]
pub(super) struct Fetched {
    pub(super) flags: Vec<String>,
    pub(super) size: usize,
    pub(super) bytes: Option<Vec<u8>>,
}

/// Logs in and runs `work` within the time limit.
pub(super) fn with_connection(
    login: Login<'_>,
    timeout_seconds: Option<f64>,
    work: impl AsyncFnOnce(&mut Imap) -> Result<Value, Failure>,
) -> Result<Value, Failure> {
    let (endpoint, limit) = (Endpoint::new(login, &SCHEMES)?, time_limit(timeout_seconds)?);
    let action = endpoint.action();
    let outcome = Executor::new()?.run(limit, async {
        let mut imap = Imap::connect(endpoint).await?;
        let result = work(&mut imap).await;
        // The work is done, whether or not the server hears the goodbye.
        drop(imap.session.run_command("LOGOUT").await);
        result
    });
    outcome.unwrap_or_else(|| Err(timed_out(&action, limit)))
}

impl Imap {
    async fn connect(endpoint: Endpoint) -> Result<Self, Failure> {
        let (Some(user), Some(password)) = (&endpoint.user, &endpoint.password) else {
            return Err(endpoint.failure(FailureKind::Invalid, "set `user` and `password`"));
        };
        let broken = |error: std::io::Error| endpoint.broken(&error);
        let rejected = |error, reason| match error {
            async_imap::error::Error::No(text) | async_imap::error::Error::Bad(text)
                if !text.contains("UNAVAILABLE") =>
            {
                endpoint.failure(FailureKind::Denied, reason)
            }
            other => endpoint.broken(&other),
        };
        let stream = TcpStream::connect((endpoint.host.as_str(), endpoint.port)).await.map_err(broken)?;
        let (mut stream, is_wrapped): (Box<dyn Stream>, _) = (Box::new(stream), endpoint.scheme == "imaps");
        if is_wrapped {
            stream = encrypt(&endpoint, stream).await?;
        }
        let mut client = Client::new(stream);
        let greeting = client
            .read_response()
            .await
            .map_err(broken)?
            .ok_or_else(|| endpoint.failure(FailureKind::Unreachable, CLOSED))?;
        let advice = login_advice(&endpoint.host, greeting.parsed());
        if !is_wrapped && endpoint.uses_tls {
            client.run_command_and_check_ok("STARTTLS", None).await.map_err(|error| rejected(error, NO_TLS))?;
            client = Client::new(encrypt(&endpoint, client.into_inner()).await?);
        }
        let session = client.login(user, password).await;
        let session = session.map_err(|(error, _)| rejected(error, advice))?;
        Ok(Self { endpoint, session })
    }

    /// Opens a folder with `EXAMINE`, which changes nothing, or with `SELECT`.
    pub(super) async fn open(&mut self, verb: &str, folder: Option<&str>) -> Result<(), Failure> {
        let opened = self.run(format!("{verb} {}", syntax::folder(folder.unwrap_or("INBOX")))).await;
        opened.map_err(|failure| match failure.kind {
            FailureKind::Failed => Failure { kind: FailureKind::NotFound, ..failure },
            _ => failure,
        })
    }

    pub(super) async fn has_capability(&mut self, name: &str) -> Result<bool, Failure> {
        let capabilities = self.session.capabilities().await.map_err(|error| self.endpoint.broken(&error))?;
        Ok(capabilities.has_str(name))
    }

    /// The UIDs that a `UID SEARCH` returns, oldest first.
    pub(super) async fn search(&mut self, command: &Command) -> Result<Vec<u32>, Failure> {
        let mut uids = Vec::new();
        self.exchange(command, |response| {
            if let Response::MailboxData(MailboxDatum::Search(found)) = response {
                uids.extend_from_slice(found);
            }
        })
        .await?;
        uids.sort_unstable();
        Ok(uids)
    }

    pub(super) async fn fetch(&mut self, uid: u32, items: &str) -> Result<Fetched, Failure> {
        let mut fetched = Fetched::default();
        self.exchange(&Command::new(format!("UID FETCH {uid} ({items})")), |response| {
            // The server also reports changes that other clients make to other messages.
            if let Response::Fetch(_, attributes) = response
                && attributes.contains(&AttributeValue::Uid(uid))
            {
                attributes.iter().for_each(|attribute| fetched.add(attribute));
            }
        })
        .await?;
        Ok(fetched)
    }

    pub(super) async fn run(&mut self, words: String) -> Result<(), Failure> {
        self.exchange(&Command::new(words), |_| ()).await
    }

    /// Sends a command and passes its responses to `visit`. If the server rejects it, the failure is `Failed`.
    async fn exchange(&mut self, command: &Command, mut visit: impl FnMut(&Response<'_>)) -> Result<(), Failure> {
        let Self { endpoint, session } = self;
        session.run_command(&command.first).await.map_err(|error| endpoint.broken(&error))?;
        let mut continuations = command.continuations.iter();
        while let Some(response) = session.read_response().await.map_err(|error| endpoint.broken(&error))? {
            match response.parsed() {
                Response::Done { status: Status::Ok, .. } => return Ok(()),
                Response::Done { outcome, .. } => {
                    let reason = outcome.information.as_deref().unwrap_or("the server has rejected a command");
                    return Err(endpoint.failure(FailureKind::Failed, reason));
                }
                Response::Continue(_) => {
                    let line = continuations.next().map_or("", String::as_str);
                    session.run_command_untagged(line).await.map_err(|error| endpoint.broken(&error))?;
                }
                other => visit(other),
            }
        }
        Err(endpoint.failure(FailureKind::Unreachable, CLOSED))
    }
}

impl Fetched {
    fn add(&mut self, attribute: &AttributeValue<'_>) {
        match attribute {
            AttributeValue::Flags(flags) => self.flags = flags.iter().map(|flag| flag.to_lowercase()).collect(),
            AttributeValue::Rfc822Size(size) => self.size = *size as usize,
            AttributeValue::BodySection { data, .. } => self.bytes = data.as_deref().map(<[u8]>::to_vec),
            _ => {}
        }
    }
}

/// The reason for a rejected login. Microsoft's reply is the same as for a wrong password, and its servers greet like an
/// Exchange server of a company, which may accept passwords.
fn login_advice(host: &str, greeting: &Response<'_>) -> &'static str {
    let text = match greeting {
        Response::Data { outcome, .. } => outcome.information.as_deref().unwrap_or_default(),
        _ => "",
    };
    if MICROSOFT_DOMAINS.iter().any(|domain| host.to_lowercase().ends_with(domain)) {
        "the login failed: this mailbox needs OAuth, which the tool lacks; Microsoft accepts no password or app password"
    } else if text.contains("Microsoft Exchange") {
        "the login failed: a mailbox at Microsoft 365 needs OAuth, which the tool lacks; for another Exchange server, \
         check `user`, `password` and `tls`"
    } else {
        "the login failed; check `user`, `password` and `tls`"
    }
}

async fn encrypt(endpoint: &Endpoint, stream: Box<dyn Stream>) -> Result<Box<dyn Stream>, Failure> {
    let name = ServerName::try_from(endpoint.host.clone()).map_err(|error| endpoint.broken(&error))?;
    let stream = TlsConnector::from(Arc::new(endpoint.tls_config()?)).connect(name, stream).await;
    Ok(Box::new(stream.map_err(|error| endpoint.broken(&error))?))
}
