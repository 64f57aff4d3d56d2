//! Webhooks and watched files. Each node receives requests and the reports of its robot, and sends the events to the leader,
//! which stores them and starts the jobs.
//!
//! Requests to the leader are repeated until it responds. So the id of an event, and not the request, identifies it.

mod auth;
mod firing;
mod request;

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use fleet_core::error::chain;
use fleet_core::{Clock, Error, ErrorKind, JobId, SystemClock};
use fleet_http_server::HookDoor;
use fleet_http_server::hooks::{HookCall, HookRefusal, HookResponse};
use fleet_node::Node;
use fleet_protocol::client::until_led;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::status::error_of;
use fleet_site_access::forward::answer;
use fleet_site_access::{Site, read_failed};
use fleet_store::record::{JobState, Trigger, TriggerSource};
use fleet_store::state::{jobs, triggers};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::time::Instant;
use tonic::{Request, Response};

pub(crate) use firing::{own_schedule, own_strategy};

/// The time that a request waits for a leader.
const LEADER_WAIT_MAX: Duration = Duration::from_secs(5);
/// Shortest time between two records about refused requests of a trigger.
const NOTED_EVERY: Duration = Duration::from_secs(10);
/// The pause after an error while a caller waits for a job.
const ERROR_PAUSE: Duration = Duration::from_millis(200);

/// Receives requests to webhooks and reports about files. A cheap handle.
#[derive(Clone)]
pub struct Hooks {
    site: Site,
    node: Node,
    reserve_bytes: u64,
}

impl Hooks {
    /// For `site`, where `node` watches jobs. The leader refuses events if its disk has less than `reserve_bytes` free.
    pub(crate) fn new(site: Site, node: Node, reserve_bytes: u64) -> Self {
        Self { site, node, reserve_bytes }
    }

    /// Sends a report about a trigger to the leader. Waits a few seconds for a leader.
    ///
    /// # Errors
    /// The leader's error, or `Unavailable` if there is no leader.
    pub async fn report(&self, request: &v1::FireTriggerRequest) -> Result<v1::FireTriggerResponse, Error> {
        until_led(LEADER_WAIT_MAX, || async {
            let here = self.clone();
            let request = Request::new(request.clone());
            let response = answer(&self.site, request, |r| here.fire_here(r), FleetClient::fire_trigger).await;
            response.map(Response::into_inner).map_err(|status| error_of(&status))
        })
        .await
    }

    async fn receive(&self, call: HookCall) -> Result<HookResponse, HookRefusal> {
        // The same for disabled triggers, so that a caller cannot find out their names.
        let unknown = || Error::new(ErrorKind::NotFound, "no webhook has this name");
        let state = self.site.reader()?;
        let trigger = triggers::trigger(&state, &call.name).map_err(read_failed)?;
        let is_restored = jobs::site(&state).map_err(read_failed)?.is_restored();
        drop(state);
        let Some(trigger) = trigger.filter(|trigger| !trigger.is_disabled) else {
            return Err(if is_restored { unreleased() } else { unknown() }.into());
        };
        let TriggerSource::Webhook(webhook) = &trigger.source else { return Err(unknown().into()) };
        let event = match request::accept(&trigger, webhook, &call, SystemClock.now(), JobId::generate()) {
            Ok(event) => event,
            Err(refusal) => {
                self.note(&call.name, &trigger, &refusal).await;
                return Err(refusal);
            }
        };
        // This does not wait for the job: after an error, the caller would not know that its event is stored.
        let about = report_about(&call.name, &trigger);
        let response = self.report(&v1::FireTriggerRequest { event, ..about.clone() }).await?;
        match JobId::from_slice(&response.job_id) {
            Some(job) if webhook.waits && !call.wait.is_zero() => Ok(self.result_of(job, call.wait, &about).await),
            job => Ok(HookResponse::Accepted { job: job.map(|job| job.to_string()), place: response.place }),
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
            match self.report(&report).await {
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

    /// Records why a request was refused, unless that is already the trigger's last error. Anybody can cause refusals, so a trigger
    /// gets few such records.
    async fn note(&self, name: &str, trigger: &Trigger, refusal: &HookRefusal) {
        let (HookRefusal::Caller { message, .. } | HookRefusal::Content { message, .. }) = refusal else { return };
        if trigger.stats.error == *message || !may_note(trigger.id) {
            return;
        }
        let report = v1::FireTriggerRequest { error: Some(message.clone()), ..report_about(name, trigger) };
        if let Err(error) = self.report(&report).await {
            tracing::debug!(trigger = name, error = %chain(&error), "the error of a trigger was not recorded");
        }
    }
}

/// The refusal until a restored site is released. Senders repeat a request after it, but not after a 404.
fn unreleased() -> Error {
    Error::new(ErrorKind::Unavailable, "the site was restored from a backup, and accepts no webhooks until its release")
        .with_retry_after(Duration::from_secs(30))
}

/// Whether this node may record a refusal of the trigger `id` now.
fn may_note(id: u128) -> bool {
    static NOTED: Mutex<BTreeMap<u128, Instant>> = Mutex::new(BTreeMap::new());
    let mut noted = NOTED.lock().unwrap_or_else(PoisonError::into_inner);
    noted.retain(|_, at| at.elapsed() < NOTED_EVERY);
    let is_first = !noted.contains_key(&id);
    if is_first {
        noted.insert(id, Instant::now());
    }
    is_first
}

impl HookDoor for Hooks {
    fn call(&self, call: HookCall) -> BoxFuture<'_, Result<HookResponse, HookRefusal>> {
        self.receive(call).boxed()
    }
}

/// An empty report about the trigger `name`.
pub fn report_about(name: &str, trigger: &Trigger) -> v1::FireTriggerRequest {
    let trigger_id = trigger.id.to_be_bytes().to_vec();
    v1::FireTriggerRequest { name: name.to_owned(), trigger_id, ..v1::FireTriggerRequest::default() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn refusals_are_recorded_rarely() {
        assert!(may_note(1) && !may_note(1) && may_note(2));
        tokio::time::advance(NOTED_EVERY).await;
        assert!(may_note(1));
    }
}
