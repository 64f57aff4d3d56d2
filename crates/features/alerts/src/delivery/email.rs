//! Sends a notification over SMTP, to those recipients that the server accepts and that do not have it yet.

use std::time::Duration;

use fleet_core::Digest;
use fleet_smtp::{Encryption, Error, Reply, Server, Step, Submission};
use lettre::message::{MessageBuilder, SinglePart};
use lettre::{Address, Message};

use super::{Failure, Fault, Letter, Network, TIMED_OUT};
use crate::limits::TITLE_BYTES_MAX;
use crate::settings::Email;
use crate::text::line;

/// The time limit of each step of a submission. Servers may delay their greeting and each refusal on purpose.
const TIMEOUT: Duration = Duration::from_secs(40);

/// The recipients that a server has refused, with its replies.
type Refusals<'a> = Vec<(&'a Address, Reply)>;

pub(super) async fn send(network: &dyn Network, email: &Email, letter: &Letter<'_>) -> Result<(), Failure> {
    let (server, message) = (server(network, email)?, compose(email, letter)?);
    let (all, earlier) = (email.to.iter().map(|mailbox| &mailbox.email), &letter.notice.reached);
    let pending: Vec<&Address> = all.clone().filter(|address| !earlier.contains(&address.to_string())).collect();
    if pending.is_empty() {
        return Ok(());
    }
    let refusals = submit(&server, &message, &pending).await?;
    if refusals.is_empty() {
        return Ok(());
    }
    let named: Vec<_> = refusals.iter().map(|(address, reply)| format!("{address} ({})", reply.codes())).collect();
    let reason = line(&format!("it refused {}", named.join(", ")), TITLE_BYTES_MAX);
    let is_reached = |address: &&Address| refusals.iter().all(|(refused, _)| refused != address);
    let reached: Vec<String> = all.filter(is_reached).map(Address::to_string).collect();
    // A server that relays nothing for this client refuses every recipient.
    if reached.is_empty() {
        return Err(Failure::new(reason));
    }
    let is_final = refusals.iter().all(|(_, reply)| reply.is_permanent());
    Err(Failure { reason, fault: Fault::Recipients { reached, is_final } })
}

fn server<'a>(network: &dyn Network, email: &'a Email) -> Result<Server<'a>, Failure> {
    let settings = || network.tls_settings().map_err(|_| Failure::of_tls_files());
    let (encryption, default_port) = match (email.url.scheme(), email.uses_tls) {
        ("smtps", _) => (Encryption::Implicit(settings()?), 465),
        (_, true) => (Encryption::StartTls(settings()?), 587),
        (_, false) => (Encryption::None, 25),
    };
    Ok(Server {
        host: email.url.host_str().unwrap_or_default().trim_matches(['[', ']']),
        port: email.url.port().unwrap_or(default_port),
        encryption,
        login: email.login.as_ref().map(|(user, password)| fleet_smtp::Login::Password { user, password }),
    })
}

fn compose(email: &Email, letter: &Letter<'_>) -> Result<Message, Failure> {
    // The same in each attempt, so that mail programs can drop a repeat.
    let id = format!("<{}@fleet>", Digest::of(letter.id().as_bytes()).to_string().replace(':', "."));
    let builder = Message::builder().message_id(Some(id)).from(email.from.clone()).subject(letter.subject());
    let builder = email.to.iter().cloned().fold(builder, MessageBuilder::to);
    builder.singlepart(SinglePart::plain(letter.email())).map_err(|_| Failure::new("the message cannot be written"))
}

async fn submit<'a>(server: &Server<'_>, message: &Message, to: &[&'a Address]) -> Result<Refusals<'a>, Failure> {
    let failed = |error: Error| explain(&error);
    let mut submission = in_time(Submission::begin(server, message)).await?.map_err(failed)?;
    let mut refusals = Vec::new();
    for address in to {
        match in_time(submission.add_recipient(address)).await? {
            Err(Error::Refused(_, reply)) => refusals.push((*address, reply)),
            other => other.map_err(failed)?,
        }
    }
    if refusals.len() < to.len() {
        in_time(submission.finish()).await?.map_err(failed)?;
    } else {
        in_time(submission.cancel()).await?;
    }
    Ok(refusals)
}

async fn in_time<T>(step: impl Future<Output = T>) -> Result<T, Failure> {
    tokio::time::timeout(TIMEOUT, step).await.map_err(|_| Failure::new(TIMED_OUT))
}

fn explain(error: &Error) -> Failure {
    match error {
        Error::Connection(error) => Failure::of_connection(error),
        Error::NoTls => Failure::new("it does not offer STARTTLS; `tls: false` allows that"),
        Error::NotSmtp | Error::NoPasswordLogin | Error::NoTokenLogin | Error::Lacks(_) => {
            Failure::new(error.to_string())
        }
        Error::Refused(step, reply) => {
            let usual = (*step == Step::Login && reply.is_permanent()).then_some("check `user` and `password`");
            let advice = reply.advice().or(usual).map(|advice| format!("; {advice}")).unwrap_or_default();
            let reason = format!("it refused {step} ({}){advice}", reply.codes());
            // The replies with advice are known to be about the settings.
            if *step == Step::Content && reply.is_permanent() && advice.is_empty() {
                Failure { reason, fault: Fault::Message }
            } else {
                Failure::new(reason)
            }
        }
    }
}
