//! The course of a request to a webhook, on the node that receives it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use fleet_core::error::chain;
use fleet_core::{Clock, Digest, Error, ErrorKind, JobId, SystemClock};
use fleet_http_server::HookDoor;
use fleet_http_server::hooks::{HookBody, HookCall, HookRefusal, HookResponse, Stranger};
use fleet_model::jobs::record::JobState;
use fleet_model::triggers::record::{Trigger, Webhook};
use fleet_model::{jobs, triggers};
use fleet_protocol::pb::v1;
use fleet_protocol::status::copy;
use fleet_site_access::read_failed;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::deliveries::{Delivery, Unreported};
use super::request::Accepted;
use super::{Hooks, report_about, request, response, senders};

/// Shortest time between two changes of the last error of a trigger, and between two records of the same refusal.
const NOTED_EVERY: Duration = Duration::from_secs(10);
/// Most such notes in that time.
const NOTED_MAX: usize = 1_000;
/// Shortest time between two reports about deliveries. Anybody can cause them.
const REPORTED_EVERY: Duration = Duration::from_secs(1);
/// The pause after an error while a caller waits for a job.
const ERROR_PAUSE: Duration = Duration::from_millis(200);
/// Why an operator's webhook has refused a stranger.
const NOT_PUBLIC: &str = "the request has no API key for webhooks, and the webhook is not public";

/// Receives requests to webhooks.
pub struct Webhooks {
    pub(crate) hooks: Hooks,
    unreported: Unreported,
    noted: Noted,
}

impl HookDoor for Webhooks {
    fn call(&self, call: HookCall, body: HookBody) -> BoxFuture<'_, Result<HookResponse, HookRefusal>> {
        self.receive(call, body).boxed()
    }

    fn note_busy(&self, name: &str, refusal: &HookRefusal) {
        match self.hooks.site.reader().and_then(|state| triggers::trigger(&state, name).map_err(read_failed)) {
            Ok(Some(trigger)) if trigger.webhook().is_some() => {
                self.record_refusal(&report_about(name, &trigger), refusal.status(), &refusal.message());
            }
            Ok(_) => {}
            Err(error) => tracing::debug!(error = %chain(&error), "a refused delivery was not recorded"),
        }
    }
}

impl Webhooks {
    /// Passes the requests that it accepts to `hooks`.
    pub fn new(hooks: Hooks) -> Self {
        Self { hooks, unreported: Unreported::default(), noted: Noted::default() }
    }

    /// Sends the latest deliveries to the leader, until the task is cancelled.
    pub async fn record_deliveries(self: Arc<Self>) {
        loop {
            for report in self.unreported.take().await {
                match self.hooks.report(&report).await {
                    Ok(_) => {}
                    Err(error) if error.kind.is_retryable() || error.kind == ErrorKind::Conflict => {
                        self.unreported.add(report);
                    }
                    Err(error) => {
                        tracing::debug!(trigger = report.name, error = %chain(&error), "deliveries were not recorded")
                    }
                }
            }
            tokio::time::sleep(REPORTED_EVERY).await;
        }
    }

    async fn receive(&self, call: HookCall, body: HookBody) -> Result<HookResponse, HookRefusal> {
        let state = self.hooks.site.reader()?;
        let trigger = triggers::trigger(&state, &call.name).map_err(read_failed)?;
        let is_restored = jobs::site(&state).map_err(read_failed)?.is_restored();
        drop(state);
        let known = trigger.as_ref().and_then(|trigger| Some((trigger, trigger.webhook()?)));
        // Strangers get the same refusal for all webhooks that they may not call, so that they cannot find out the names.
        let is_open = |(trigger, webhook): (&Trigger, &Webhook)| {
            webhook.options.is_public && (!trigger.is_disabled || is_restored)
        };
        let unwelcome = call.stranger.as_ref().filter(|_| !known.is_some_and(is_open)).map(refusal_of);
        let absent =
            |unwelcome: Option<Error>| unwelcome.unwrap_or_else(|| if is_restored { unreleased() } else { unknown() });
        let Some((trigger, webhook)) = known else { return Err(absent(unwelcome).into()) };
        let about = report_about(&call.name, trigger);
        if trigger.is_disabled {
            let refusal = HookRefusal::from(absent(unwelcome));
            self.record_refusal(&about, refusal.status(), "the webhook is disabled");
            return Err(refusal);
        }
        if let Some(error) = unwelcome {
            let refusal = HookRefusal::from(error);
            self.record_refusal(&about, refusal.status(), NOT_PUBLIC);
            return Err(refusal);
        }
        let result = self.deliver(trigger, webhook, &call, body).await;
        if let Err(refusal) = &result {
            // The request of a job without a valid response is recorded as accepted.
            if !matches!(refusal, HookRefusal::Content { status: StatusCode::INTERNAL_SERVER_ERROR, .. }) {
                self.record_refusal(&about, refusal.status(), &refusal.message());
            }
            if let HookRefusal::Caller { message, .. } | HookRefusal::Content { message, .. } = refusal {
                self.note_error(&about, trigger, message).await;
            }
        }
        result
    }

    async fn deliver(
        &self,
        trigger: &Trigger,
        webhook: &Webhook,
        call: &HookCall,
        body: HookBody,
    ) -> Result<HookResponse, HookRefusal> {
        let (body, about) = (body.read().await?, report_about(&call.name, trigger));
        let (event, id, name) =
            match request::accept(trigger, webhook, (call, &body), SystemClock.now(), JobId::generate())? {
                Accepted::Event { json, id, name } => (json, id, name),
                Accepted::Handshake(response) => {
                    self.record(&about, Delivery::answered());
                    return Ok(response);
                }
            };
        // This does not wait for the job: after an error, the caller would not know that its event is stored.
        let fired = self.hooks.report(&v1::FireTriggerRequest { event, ..about.clone() }).await?;
        let job = JobId::from_slice(&fired.job_id);
        self.record(&about, Delivery::accepted(job, &id, &name));
        let Some(job) = job.filter(|_| webhook.waits && !call.wait.is_zero()) else {
            let accepted = HookResponse::Accepted { job: job.map(|job| job.to_string()), place: fired.place };
            return Ok(webhook.options.sender.and_then(|sender| senders::receipt(sender, call)).unwrap_or(accepted));
        };
        match self.result_of(job, call.wait, &about).await {
            HookResponse::Completed { output } if webhook.options.has_custom_response => response::of_output(&output)
                .map_err(|reason| HookRefusal::Content {
                    status: StatusCode::INTERNAL_SERVER_ERROR,
                    message: format!("job {job} has completed, but its output is no response: {reason}"),
                }),
            response => Ok(response),
        }
    }

    /// Waits for the end of `job`, also while the leader changes. `about` is an empty report about its trigger.
    async fn result_of(&self, job: JobId, wait: Duration, about: &v1::FireTriggerRequest) -> HookResponse {
        let until = Instant::now() + wait;
        loop {
            let left = until.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return HookResponse::Late { job: job.to_string() };
            }
            // The leader waits only a few seconds. If the job has not ended by then, the response has no state.
            let wait_ms = u64::try_from(left.as_millis()).unwrap_or(u64::MAX);
            let report = v1::FireTriggerRequest { job_id: job.as_bytes().to_vec(), wait_ms, ..about.clone() };
            match self.hooks.report(&report).await {
                Ok(response) if response.state.is_empty() => {}
                Ok(response) if response.state == JobState::Completed.as_str() => {
                    return HookResponse::Completed { output: response.output };
                }
                Ok(response) => return HookResponse::Ended { job: job.to_string(), state: response.state },
                Err(error) => {
                    tracing::debug!(%job, error = %chain(&error), "cannot wait for the job of a webhook");
                    if !error.kind.is_retryable() {
                        return HookResponse::Late { job: job.to_string() };
                    }
                    tokio::time::sleep(ERROR_PAUSE.min(left)).await;
                }
            }
        }
    }

    pub(crate) fn record(&self, about: &v1::FireTriggerRequest, delivery: Delivery) {
        self.unreported.add(v1::FireTriggerRequest { deliveries: vec![delivery.into()], ..about.clone() });
    }

    pub(crate) fn record_refusal(&self, about: &v1::FireTriggerRequest, status: StatusCode, reason: &str) {
        if self.noted.allows(&[about.trigger_id.as_slice(), reason.as_bytes()].concat()) {
            self.record(about, Delivery::refused(status, reason));
        }
    }

    /// Makes a fault of the request the last error of the trigger. Anybody can cause refusals, so a trigger gets few such changes.
    pub(crate) async fn note_error(&self, about: &v1::FireTriggerRequest, trigger: &Trigger, message: &str) {
        if trigger.stats.error == message || !self.noted.allows(&about.trigger_id) {
            return;
        }
        let report = v1::FireTriggerRequest { error: Some(message.to_owned()), ..about.clone() };
        if let Err(error) = self.hooks.report(&report).await {
            tracing::debug!(trigger = about.name, error = %chain(&error), "the error of a trigger was not recorded");
        }
    }
}

fn refusal_of(Stranger(refusal): &Stranger) -> Error {
    copy(refusal).with_next_step(
        "Send an API key as `Authorization: Bearer KEY`. If the sender cannot do that, run \
         `fleetctl trigger set NAME --public`; then the secret of the webhook is enough.",
    )
}

/// The refusal for a disabled webhook too.
fn unknown() -> Error {
    Error::new(ErrorKind::NotFound, "no webhook has this name")
}

/// The refusal until a restored site is released. Senders repeat a request after it, but not after a 404.
fn unreleased() -> Error {
    Error::new(ErrorKind::Unavailable, "the site was restored from a backup, and accepts no webhooks until its release")
        .with_retry_after(Duration::from_secs(30))
}

/// The times of recent notes, by the digest of their subject.
#[derive(Default)]
struct Noted(Mutex<BTreeMap<Digest, Instant>>);

impl Noted {
    /// Whether a note about `subject` may be written now.
    fn allows(&self, subject: &[u8]) -> bool {
        let (mut noted, subject) = (self.0.lock(), Digest::of(subject));
        noted.retain(|_, at| at.elapsed() < NOTED_EVERY);
        let is_allowed = noted.len() < NOTED_MAX && !noted.contains_key(&subject);
        if is_allowed {
            noted.insert(subject, Instant::now());
        }
        is_allowed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn refusals_are_recorded_rarely() {
        let noted = Noted::default();
        assert!(noted.allows(b"a") && !noted.allows(b"a") && noted.allows(b"b"));
        tokio::time::advance(NOTED_EVERY).await;
        assert!(noted.allows(b"a"));
    }
}
