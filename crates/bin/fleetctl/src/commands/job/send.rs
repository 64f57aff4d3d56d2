//! `job send`: a request to a running job.

use std::time::Duration;

use clap::Args;
use fleet_core::{Error, ErrorKind, JobId};
use fleet_operations::input::Text;
use fleet_operations::jobs::requests::{self, Sending};
use fleet_operations::jobs::states::RequestState;
use tokio::time::Instant;

use super::Which;
use crate::error::Failure;
use crate::input::{milliseconds, parse_duration, read_flag};
use crate::render;
use crate::session::Session;

/// Flags of `job send`.
#[derive(Args, Debug)]
pub(crate) struct Flags {
    #[command(flatten)]
    pub(super) which: Which,
    /// The type that the workflow passes to `job.receive`
    #[arg(value_name = "TYPE")]
    type_name: String,
    /// Data of the request: JSON, @FILE, or - for standard input
    #[arg(long)]
    data: Option<String>,
    /// Send only once: a repeated command with the same key gets the same response
    #[arg(long, value_name = "KEY")]
    idempotency_key: Option<String>,
    /// Wait for the response and print it; exit code 1 if the job rejects the request or ends without responding
    #[arg(long)]
    wait: bool,
    /// Stop waiting after this time, such as 30s or 5m, with exit code 4; the request stays
    #[arg(long, requires = "wait", value_parser = parse_duration, value_name = "DURATION")]
    timeout: Option<Duration>,
}

pub(super) async fn run(session: &Session, flags: Flags) -> Result<(), Failure> {
    let key = flags.idempotency_key.filter(|key| !key.is_empty()).unwrap_or_else(|| JobId::generate().to_string());
    let repeat = format!("The job may still get the request. Repeat the command with `--idempotency-key {key}`.");
    let mut sending = Sending {
        job: flags.which.job,
        type_name: flags.type_name,
        data: flags.data.as_deref().map(|data| read_flag("data", "", data)).transpose()?.unwrap_or_default(),
        idempotency_key: Text(key),
        wait: flags.wait,
        timeout_ms: None,
    };

    let began = Instant::now();
    let reply = loop {
        sending.timeout_ms = flags.timeout.map(|timeout| milliseconds(timeout.saturating_sub(began.elapsed())));
        let sent = session.run(requests::SEND, flags.which.site.as_deref(), sending.clone()).await;
        let reply = sent.map_err(|error| {
            if error.next_step.is_none() && error.kind.is_retryable() {
                error.with_next_step(repeat.clone())
            } else {
                error
            }
        })?;
        if !flags.wait {
            return Ok(render::data(session.format, &reply, || reply.state.to_string())?);
        }
        if reply.state != RequestState::Pending {
            break reply;
        }
        if flags.timeout.is_some_and(|timeout| began.elapsed() >= timeout) {
            return Err(Error::new(ErrorKind::DeadlineExceeded, "the job has not responded yet")
                .with_next_step(repeat)
                .into());
        }
    };

    let reason = reply.reason.unwrap_or_default();
    let message = match reply.state {
        RequestState::Responded => return Ok(render::output(session.format, &reply.response)?),
        RequestState::Rejected => format!("the job has rejected the request: {reason}"),
        _ => format!("{reason} (`--idempotency-key {}`)", reply.idempotency_key),
    };
    Err(Error::new(ErrorKind::FailedPrecondition, render::plain(&message)).into())
}
