//! The tool `send`. If the server rejects one recipient, nobody receives the message.

use std::path::PathBuf;
use std::sync::Arc;

use fleet_smtp::{Encryption, Error, Login, Server, Step, Submission};
use fleet_tool_server::files::disk;
use fleet_tool_server::{Call, Failure, FailureKind};
use fleet_tool_support::endpoint::{Endpoint, Executor, NO_TLS, time_limit};
use fleet_tool_support::isolate::timed_out;
use fleet_tool_support::joined::Joined;
use lettre::Message;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::account::Account;
use super::compose::{OutgoingMail, compose};
use super::connection::WithSmtp;
use super::{MESSAGE_BYTES_MAX, OneOrMany};

const SCHEMES: [(&str, u16); 2] = [("smtp", 587), ("smtps", 465)];

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct SendMessage {
    /// The sender, such as Ada <ada@example.com>. Default: the user.
    from: Option<String>,
    /// The recipients, as a list or separated by commas.
    #[serde(default)]
    to: OneOrMany<String>,
    /// The recipients of copies.
    #[serde(default)]
    cc: OneOrMany<String>,
    /// The recipients that the others do not see.
    #[serde(default)]
    bcc: OneOrMany<String>,
    /// The address for replies.
    #[serde(default)]
    reply_to: OneOrMany<String>,
    /// The `messageId` of the message that this one answers.
    in_reply_to: Option<String>,
    /// The subject.
    #[serde(default)]
    subject: String,
    /// The content as plain text.
    text: Option<String>,
    /// The content as HTML.
    html: Option<String>,
    /// The paths of the files to attach.
    #[serde(default)]
    attachments: OneOrMany<PathBuf>,
}

pub(super) fn send(Joined(connection, arguments): WithSmtp<SendMessage>, call: &Call) -> Result<Value, Failure> {
    let account = connection.account(&SCHEMES)?;
    let endpoint = &account.endpoint;
    let from = arguments.from.as_ref().or(endpoint.user.as_ref());
    let draft = OutgoingMail {
        from: from.ok_or_else(|| Failure::invalid("cannot send the message: it has no sender; set `from`"))?,
        to: arguments.to.as_slice(),
        cc: arguments.cc.as_slice(),
        bcc: arguments.bcc.as_slice(),
        reply_to: arguments.reply_to.as_slice(),
        in_reply_to: arguments.in_reply_to.as_deref(),
        subject: &arguments.subject,
        text: arguments.text.as_deref(),
        html: arguments.html.as_deref(),
        attachments: read_attachments(arguments.attachments.as_slice())?,
    };
    let key = call.idempotency_key.clone().unwrap_or_else(|| uuid::Uuid::new_v4().to_string());
    let (message, id) =
        compose(draft, &key).map_err(|reason| Failure::invalid(format!("cannot send the message: {reason}")))?;
    let recipients: Vec<_> = message.envelope().to().iter().map(ToString::to_string).collect();
    let limit = time_limit(connection.timeout_seconds)?;
    let outcome = Executor::new()?.run(limit, deliver(&account, &message));
    outcome.unwrap_or_else(|| Err(timed_out(&endpoint.action(), limit)))?;
    Ok(json!({"messageId": id, "recipients": recipients}))
}

fn read_attachments(paths: &[PathBuf]) -> Result<Vec<(String, Vec<u8>)>, Failure> {
    let mut room = MESSAGE_BYTES_MAX;
    let read = |path: &PathBuf| {
        let bytes = disk::read(path, room)?;
        room -= bytes.len();
        Ok((disk::name(path), bytes))
    };
    paths.iter().map(read).collect()
}

/// Connects and logs in, with `token` if there is one.
async fn begin(account: &Account, token: Option<&str>, message: &Message) -> Result<Submission, Failure> {
    let endpoint = &account.endpoint;
    let encryption = match (endpoint.scheme.as_str(), endpoint.uses_tls) {
        ("smtps", _) => Encryption::Implicit(Arc::new(endpoint.tls_config()?)),
        (_, true) => Encryption::StartTls(Arc::new(endpoint.tls_config()?)),
        (_, false) => Encryption::None,
    };
    let login = endpoint.user.as_deref().and_then(|user| match token {
        Some(token) => Some(Login::Token { user, token }),
        None => Some(Login::Password { user, password: endpoint.password.as_deref()? }),
    });
    let server = Server { host: &endpoint.host, port: endpoint.port, encryption, login };
    Submission::begin(&server, message).await.map_err(|error| match &error {
        Error::Refused(Step::Login, reply) if token.is_some() && reply.is_permanent() => {
            account.token_refused(&format!("{} {}", reply.code, reply.text))
        }
        _ => failure(endpoint, &error, &error.to_string()),
    })
}

async fn deliver(account: &Account, message: &Message) -> Result<(), Failure> {
    let endpoint = &account.endpoint;
    let mut submission = account.log_in(async |token| begin(account, token, message).await).await?;
    for address in message.envelope().to() {
        if let Err(error) = submission.add_recipient(address).await {
            submission.cancel().await;
            return Err(failure(endpoint, &error, &format!("{address}: {error}")));
        }
    }
    submission.finish().await.map_err(|error| failure(endpoint, &error, &error.to_string()))
}

/// The failure for `error`, with the text `reason` if the server has replied.
fn failure(endpoint: &Endpoint, error: &Error, reason: &str) -> Failure {
    let kind = match error {
        Error::Connection(error) => return endpoint.broken(error),
        Error::NoTls => return endpoint.failure(FailureKind::Denied, NO_TLS),
        Error::NotSmtp => FailureKind::Unreachable,
        Error::Refused(_, reply) if !reply.is_permanent() => FailureKind::Unreachable,
        Error::Refused(_, reply) if matches!(reply.code, 530 | 534 | 535 | 538) => FailureKind::Denied,
        Error::Refused(Step::Login, _) | Error::NoPasswordLogin | Error::NoTokenLogin => FailureKind::Denied,
        Error::Refused(..) | Error::Lacks(_) => FailureKind::Invalid,
    };
    endpoint.failure(kind, reason)
}
