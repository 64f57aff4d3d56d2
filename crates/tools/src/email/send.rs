//! The tool `send`. If the server rejects one recipient, nobody receives the message.

use std::path::PathBuf;
use std::time::Duration;

use fleet_toolkit::files::disk;
use fleet_toolkit::{Call, Failure, FailureKind};
use lettre::Message;
use lettre::transport::smtp::Error;
use lettre::transport::smtp::authentication::{Credentials, Mechanism};
use lettre::transport::smtp::client::{Certificate, CertificateStore, SmtpConnection, TlsParameters};
use lettre::transport::smtp::extension::ClientId;
use serde_json::{Value, json};

use super::compose::{Draft, compose};
use super::{MESSAGE_BYTES_MAX, OneOrMany, arguments};
use crate::endpoint::{Endpoint, NO_TLS, time_limit};
use crate::isolate::{isolate, timed_out};

const SCHEMES: [(&str, u16); 2] = [("smtp", 587), ("smtps", 465)];

arguments! {
    /// The SMTP server: smtp://HOST:587 or smtps://HOST:465.
    struct SendMessage {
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
}

pub(super) fn send(arguments: SendMessage, call: &Call) -> Result<Value, Failure> {
    let (endpoint, limit) = (Endpoint::new(arguments.login(), &SCHEMES)?, time_limit(arguments.timeout_seconds)?);
    let from = arguments.from.as_ref().or(endpoint.user.as_ref());
    let draft = Draft {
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
    // The library limits each read and write, but not their sum.
    isolate(&endpoint.action(), limit, move || deliver(&endpoint, &message, limit))?;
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

fn deliver(endpoint: &Endpoint, message: &Message, limit: Duration) -> Result<(), Failure> {
    let failed = |error| failure(endpoint, &error, limit);
    let (hello, address) = (ClientId::default(), (endpoint.host.as_str(), endpoint.port));
    let wrapper = (endpoint.scheme == "smtps").then(|| tls(endpoint)).transpose().map_err(failed)?;
    let mut connection =
        SmtpConnection::connect(address, Some(limit), &hello, wrapper.as_ref(), None).map_err(failed)?;
    if wrapper.is_none() && endpoint.uses_tls {
        if !connection.can_starttls() {
            return Err(endpoint.failure(FailureKind::Denied, NO_TLS));
        }
        connection.starttls(&tls(endpoint).map_err(failed)?, &hello).map_err(failed)?;
    }
    if let (Some(user), Some(password)) = (&endpoint.user, &endpoint.password) {
        let credentials = Credentials::new(user.clone(), password.clone());
        connection.auth(&[Mechanism::Plain, Mechanism::Login], &credentials).map_err(|error| {
            match error.is_client() {
                true => endpoint.failure(
                    FailureKind::Denied,
                    "the server offers no login with a password; it may need `tls: true`",
                ),
                false => failed(error),
            }
        })?;
    }
    connection.send(message.envelope(), &message.formatted()).map_err(failed)?;
    // The server has accepted the message, so the result of the goodbye does not matter.
    connection.abort();
    Ok(())
}

fn tls(endpoint: &Endpoint) -> Result<TlsParameters, Error> {
    let authorities = endpoint.authorities();
    let store = if authorities.is_empty() { CertificateStore::WebpkiRoots } else { CertificateStore::None };
    let mut builder = TlsParameters::builder(endpoint.host.clone()).certificate_store(store);
    for authority in authorities {
        builder = builder.add_root_certificate(Certificate::from_der(authority.to_vec())?);
    }
    builder.build_rustls()
}

fn failure(endpoint: &Endpoint, error: &Error, limit: Duration) -> Failure {
    let cause = std::error::Error::source(error).and_then(|cause| cause.downcast_ref::<std::io::Error>());
    let kind = match error.status().map(u16::from) {
        Some(530 | 534 | 535 | 538) => FailureKind::Denied,
        Some(400..500) => FailureKind::Unreachable,
        Some(_) => FailureKind::Invalid,
        None if error.is_client() => FailureKind::Invalid,
        // Unix reports the time limit of a socket as `WouldBlock`.
        None if error.is_timeout() || cause.is_some_and(|cause| cause.kind() == std::io::ErrorKind::WouldBlock) => {
            return timed_out(&endpoint.action(), limit);
        }
        None => return endpoint.broken(error),
    };
    endpoint.failure(kind, &error.to_string())
}
