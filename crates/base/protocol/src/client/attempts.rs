//! The attempts of one call: connects to nodes and waits between attempts, as [`Retries`] decides.

use std::io;
use std::sync::atomic::Ordering;
use std::time::Duration;

use fleet_core::{Error, ErrorKind};
use tokio::time::Instant;
use tonic::Status;
use tonic::transport::Channel;

use super::retry::{Failure, Next, Reach, Retries};
use super::{EndpointPool, FleetConnection, floor};
use crate::connect::{CONNECT_TIMEOUT, needs_credential};
use crate::methods::Method;
use crate::status::{error_of, is_from_fleet};

/// The attempts of one call.
pub(super) struct Attempts<'a> {
    shared: &'a EndpointPool,
    retries: Retries,
    deadline: Instant,
    try_timeout: Duration,
    is_mutating: bool,
    /// The deadline after an attempt has timed out. `None` if that changes no time limit.
    extended_deadline: Option<Instant>,
    /// The node of the next attempt.
    address: String,
    /// The last error from a node. It is more useful than a timeout while connecting to the next one.
    last_reply: Option<Error>,
}

impl<'a> Attempts<'a> {
    pub(super) fn new(client: &'a FleetConnection, method: Method) -> Result<Self, Error> {
        let shared = &*client.shared;
        let position = shared.preferred.load(Ordering::Relaxed);
        let retries = Retries::new(shared.endpoints.clone(), position, method, client.refused_max);
        let address =
            retries.first().ok_or_else(|| Error::new(ErrorKind::InvalidInput, "the client has no endpoint"))?;
        let (deadline, try_timeout) = (Instant::now() + client.deadline, client.try_timeout);
        let is_mutating = method.rules().is_mutating;
        let may_extend = !is_mutating && !client.read_extension.is_zero();
        let extended_deadline = deadline.checked_add(client.read_extension).filter(|_| may_extend);
        Ok(Self { shared, retries, deadline, try_timeout, is_mutating, extended_deadline, address, last_reply: None })
    }

    /// Connects for the next attempt. Returns the channel and the time that the attempt has.
    pub(super) async fn connect(&mut self) -> Result<(Channel, Duration), Error> {
        loop {
            let (started, timeout) = (Instant::now(), self.time_left().min(self.try_timeout));
            let is_extended = self.extended_deadline == Some(self.deadline);
            let connect_timeout = if is_extended { timeout } else { timeout.min(CONNECT_TIMEOUT) };
            match self.shared.channel(&self.address, connect_timeout).await {
                Ok(Some(channel)) => return Ok((channel, timeout.saturating_sub(started.elapsed()))),
                Ok(None) => self.wait_for_next(Reach::BelowFloor, floor::refusal(&self.address)).await?,
                Err(error) => {
                    let cause = io_cause(&error);
                    if cause == Some(io::ErrorKind::TimedOut) {
                        self.extend_deadline();
                    }
                    let is_refused = cause == Some(io::ErrorKind::ConnectionRefused);
                    self.wait_for_next(if is_refused { Reach::Refused } else { Reach::NotSent }, error).await?;
                }
            }
        }
    }

    pub(super) fn succeeded(&self) {
        self.shared.failures.store(0, Ordering::Relaxed);
        self.shared.preferred.store(self.retries.position(), Ordering::Relaxed);
    }

    /// Notes that the sent attempt failed, and waits for the next. Returns the error of the call if no attempt follows.
    pub(super) async fn failed(&mut self, status: Status) -> Result<(), Error> {
        let error = error_of(&status);
        let is_temporary = matches!(error.kind, ErrorKind::Unavailable | ErrorKind::DeadlineExceeded);
        if is_temporary && (!is_from_fleet(&status) || self.shared.should_reconnect()) {
            self.shared.forget(&self.address);
        }
        if error.kind == ErrorKind::DeadlineExceeded {
            self.extend_deadline();
        }
        self.wait_for_next(Reach::Sent, error).await
    }

    /// Extends the time limits of a read, because a node is there but slow.
    fn extend_deadline(&mut self) {
        let Some(extended) = self.extended_deadline else { return };
        self.deadline = extended;

        // Short attempts would only add to the load of the node, which begins its work again for each.
        let endpoints = u32::try_from(self.shared.endpoints.len()).unwrap_or(u32::MAX).max(1);
        self.try_timeout = self.try_timeout.max(self.time_left() / endpoints);
    }

    async fn wait_for_next(&mut self, reach: Reach, error: Error) -> Result<(), Error> {
        let failure =
            Failure { kind: error.kind, reach, retry_after: error.retry_after, leader_hint: error.leader_hint.clone() };
        let left = self.time_left();
        match self.retries.after(&failure, left, rand::random()) {
            Next::Try { address: next, after } if !left.is_zero() => {
                tracing::debug!(address = self.address, next, ?after, error = %error, "call failed, trying again");
                if matches!(reach, Reach::Sent | Reach::BelowFloor) {
                    self.last_reply = Some(error);
                }
                self.address = next;
                tokio::time::sleep(after).await;
                Ok(())
            }
            Next::Try { .. } | Next::GiveUp => {
                let was_out_of_reach = reach != Reach::Sent && error.kind.is_retryable();
                let error = self.last_reply.take().filter(|_| was_out_of_reach).unwrap_or(error);
                Err(self.explained(error))
            }
        }
    }

    fn time_left(&self) -> Duration {
        self.deadline.saturating_duration_since(Instant::now())
    }

    /// `error`, with a next step if the missing credential is its reason, or if the result of a change is unknown.
    fn explained(&self, error: Error) -> Error {
        if error.kind == ErrorKind::Unauthenticated && !self.shared.has_credential && error.next_step.is_none() {
            return needs_credential(&self.address).with_source(error);
        }
        if error.kind == ErrorKind::DeadlineExceeded && self.is_mutating && error.next_step.is_none() {
            return error.with_next_step("The request may still take effect. Check its result before you repeat it.");
        }
        error
    }
}

/// The reason of the operating system, or of the handshake, why a connection failed.
fn io_cause(error: &Error) -> Option<io::ErrorKind> {
    std::error::Error::source(error)?.downcast_ref::<io::Error>().map(io::Error::kind)
}
