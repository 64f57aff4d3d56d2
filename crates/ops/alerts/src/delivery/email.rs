//! Sends a notification over SMTP.

use fleet_core::Digest;
use lettre::message::SinglePart;
use lettre::transport::smtp::Error;
use lettre::transport::smtp::authentication::Credentials;
use lettre::{Message, SmtpTransport, Transport};
use tokio::sync::oneshot;

use super::{Failure, Letter, TIMEOUT};
use crate::settings::Email;

/// The replies that reject the content of a message.
const ABOUT_MESSAGE: [u16; 2] = [552, 554];

pub(super) async fn send(email: &Email, letter: &Letter<'_>) -> Result<(), Failure> {
    // The same in each attempt, so that mail programs can drop a repeat.
    let id = format!("<{}@fleet>", Digest::of(letter.id().as_bytes()).to_string().replace(':', "."));
    let builder = Message::builder().message_id(Some(id)).from(email.from.clone()).subject(letter.subject());
    let builder = email.to.iter().cloned().fold(builder, lettre::message::MessageBuilder::to);
    let message = builder.singlepart(SinglePart::plain(letter.email()));
    let message = message.map_err(|_| Failure::new("the message cannot be written"))?;
    let (email, (done, result)) = (email.clone(), oneshot::channel());
    // The client blocks. Unlike a blocking task, a thread does not delay the end of the process.
    let thread = std::thread::Builder::new().name("email".to_owned());
    drop(thread.spawn(move || done.send(transmit(&email, &message).map_err(|error| explain(&error)))));
    result.await.unwrap_or_else(|_| Err(Failure::new("the node cannot start a thread")))
}

fn transmit(email: &Email, message: &Message) -> Result<(), Error> {
    let host = email.url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let mut builder = match (email.url.scheme(), email.uses_tls) {
        ("smtps", _) => SmtpTransport::relay(host)?,
        (_, true) => SmtpTransport::starttls_relay(host)?,
        (_, false) => SmtpTransport::builder_dangerous(host),
    };
    if let Some(port) = email.url.port() {
        builder = builder.port(port);
    }
    if let Some((user, password)) = email.login.clone() {
        builder = builder.credentials(Credentials::new(user, password));
    }
    builder.timeout(Some(TIMEOUT)).build().send(message).map(drop)
}

fn explain(error: &Error) -> Failure {
    match error.status().map(u16::from) {
        Some(code) => {
            Failure { is_final: ABOUT_MESSAGE.contains(&code), ..Failure::new(format!("it responded with {code}")) }
        }
        None => Failure::of_connection(error, error.is_timeout()),
    }
}
