//! The tool `send`. If the server rejects one recipient, nobody receives the message.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::PathBuf;

use fleet_tool_server::files::disk;
use fleet_tool_server::{Call, Failure, FailureKind};
use lettre::Message;
use lettre::transport::smtp::Error;
use lettre::transport::smtp::authentication::{Credentials, Mechanism};
use lettre::transport::smtp::client::{Certificate, CertificateStore, SmtpConnection, TlsParameters};
use lettre::transport::smtp::commands::{Data, Mail, Rcpt};
use lettre::transport::smtp::extension::{ClientId, Extension, MailBodyParameter, MailParameter};
use serde_json::{Value, json};

use super::compose::{Draft, compose};
use super::{MESSAGE_BYTES_MAX, OneOrMany, arguments};
use crate::deadline::Deadline;
use crate::endpoint::{Endpoint, NO_TLS};
use crate::isolate::isolate;

const SCHEMES: [(&str, u16); 2] = [("smtp", 587), ("smtps", 465)];
/// How much of a message is sent between two checks of the time limit.
const PART_BYTES: usize = 16 << 10;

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
    let endpoint = Endpoint::new(arguments.login(), &SCHEMES)?;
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
    let deadline = Deadline::new(arguments.timeout_seconds)?;
    // The library limits each read and write, but not their sum. The thread outlives a timeout, so it checks the deadline
    // before each step, and closes the connection when it returns.
    isolate(&endpoint.action(), deadline.limit(), move || {
        deliver(connect(&endpoint, deadline)?, &endpoint, &message, deadline)
    })?;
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

fn connect(endpoint: &Endpoint, deadline: Deadline) -> Result<SmtpConnection, Failure> {
    let failed = |error| failure(endpoint, &error, deadline);
    let (hello, address) = (ClientId::default(), (endpoint.host.as_str(), endpoint.port));
    let wrapper = (endpoint.scheme == "smtps").then(|| tls(endpoint)).transpose().map_err(failed)?;
    let mut connection =
        SmtpConnection::connect(address, Some(deadline.limit()), &hello, wrapper.as_ref(), None).map_err(failed)?;
    if wrapper.is_none() && endpoint.uses_tls {
        if !connection.can_starttls() {
            return Err(endpoint.failure(FailureKind::Denied, NO_TLS));
        }
        in_time(&mut connection, endpoint, deadline)?
            .starttls(&tls(endpoint).map_err(failed)?, &hello)
            .map_err(failed)?;
    }
    if let (Some(user), Some(password)) = (&endpoint.user, &endpoint.password) {
        let credentials = Credentials::new(user.clone(), password.clone());
        in_time(&mut connection, endpoint, deadline)?
            .auth(&[Mechanism::Plain, Mechanism::Login], &credentials)
            .map_err(|error| match error.is_client() {
                true => endpoint.failure(
                    FailureKind::Denied,
                    "the server offers no login with a password; it may need `tls: true`",
                ),
                false => failed(error),
            })?;
    }
    Ok(connection)
}

fn deliver(
    mut connection: SmtpConnection,
    endpoint: &Endpoint,
    message: &Message,
    deadline: Deadline,
) -> Result<(), Failure> {
    let (envelope, content) = (message.envelope(), message.formatted());
    let failed = |error| failure(endpoint, &error, deadline);
    let is_international = envelope.to().iter().chain(envelope.from()).any(|address| !address.to_string().is_ascii());
    let needs = [
        (is_international, Extension::SmtpUtfEight, MailParameter::SmtpUtfEight),
        (!content.is_ascii(), Extension::EightBitMime, MailParameter::Body(MailBodyParameter::EightBitMime)),
    ];
    let mut parameters = Vec::new();
    for (_, extension, parameter) in needs.into_iter().filter(|(is_needed, ..)| *is_needed) {
        if !connection.server_info().supports_feature(extension) {
            let reason = format!("the server lacks {extension}, which the message needs; use addresses in ASCII");
            return Err(endpoint.failure(FailureKind::Invalid, &reason));
        }
        parameters.push(parameter);
    }
    let sender = Mail::new(envelope.from().cloned(), parameters).to_string();
    let recipients = envelope.to().iter().map(|address| Rcpt::new(address.clone(), Vec::new()).to_string());
    for command in [sender].into_iter().chain(recipients).chain([Data.to_string()]) {
        in_time(&mut connection, endpoint, deadline)?.command(command).map_err(failed)?;
    }
    // When the parts end, the library completes the message. Only unwinding stops it, and the server then discards them.
    let parts = content.chunks(PART_BYTES).chain([&[][..]]).inspect(|_| {
        if deadline.remaining().is_zero() {
            resume_unwind(Box::new(()));
        }
    });
    let sending = in_time(&mut connection, endpoint, deadline)?;
    let sent = catch_unwind(AssertUnwindSafe(|| sending.message_iter(parts)));
    sent.map_err(|_| deadline.passed(&endpoint.action()))?.map_err(failed)?;
    // The server has accepted the message, so a slow goodbye must not cause a timeout.
    if connection.set_timeout(Some(deadline.remaining() / 2)).is_ok() {
        connection.abort();
    }
    Ok(())
}

/// The connection, with the remaining time as the limit of its next step.
fn in_time<'a>(
    connection: &'a mut SmtpConnection,
    endpoint: &Endpoint,
    deadline: Deadline,
) -> Result<&'a mut SmtpConnection, Failure> {
    let remaining = deadline.remaining();
    if remaining.is_zero() {
        return Err(deadline.passed(&endpoint.action()));
    }
    connection.set_timeout(Some(remaining)).map_err(|error| endpoint.broken(&error))?;
    Ok(connection)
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

fn failure(endpoint: &Endpoint, error: &Error, deadline: Deadline) -> Failure {
    let cause = std::error::Error::source(error).and_then(|cause| cause.downcast_ref::<std::io::Error>());
    let kind = match error.status().map(u16::from) {
        Some(530 | 534 | 535 | 538) => FailureKind::Denied,
        Some(400..500) => FailureKind::Unreachable,
        Some(_) => FailureKind::Invalid,
        None if error.is_client() => FailureKind::Invalid,
        // Unix reports the time limit of a socket as `WouldBlock`.
        None if error.is_timeout() || cause.is_some_and(|cause| cause.kind() == std::io::ErrorKind::WouldBlock) => {
            return deadline.passed(&endpoint.action());
        }
        None => return endpoint.broken(error),
    };
    endpoint.failure(kind, &error.to_string())
}
