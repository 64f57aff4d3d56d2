//! The latest requests to each webhook, for people who look for a fault.
//!
//! Each node collects them and reports them in batches, so a flood of requests causes few writes. The leader keeps the newest
//! ones in one document per webhook. A node that is killed loses its last batch, but no event.

use std::collections::BTreeMap;

use axum::http::StatusCode;
use fleet_core::text::cut;
use fleet_core::{Clock, Error, JobId, site_clock};
use fleet_model::triggers::record::Trigger;
use fleet_protocol::pb::v1;
use fleet_site_access::documents::{Changes, Document};
use fleet_site_access::{Site, documents};
use fleet_store::StateReader;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;

/// Deliveries that are kept for each webhook.
const KEPT_MAX: usize = 20;
/// Refusals among them. Anybody can cause those, so they must not displace all others.
const REFUSALS_MAX: usize = 10;
const REFUSED: &str = "refused";
/// The longest text in a delivery, bytes.
const TEXT_BYTES_MAX: usize = 300;

/// A request; see [`v1::WebhookDelivery`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct Delivery {
    at_ms: u64,
    result: String,
    status: u32,
    reason: String,
    job_id: String,
    id: String,
    event: String,
    nonce: u64,
}

impl Delivery {
    fn new(result: &str) -> Self {
        Self { at_ms: site_clock().now().0, result: result.to_owned(), nonce: rand::random(), ..Self::default() }
    }

    /// A request that became the event `id`. The sender calls its kind `event`.
    pub(super) fn accepted(job: Option<JobId>, id: &str, event: &str) -> Self {
        let job_id = job.map(|job| job.to_string()).unwrap_or_default();
        Self { job_id, id: short(id), event: short(event), ..Self::new("accepted") }
    }

    /// A handshake, or a test of the address.
    pub(super) fn answered() -> Self {
        Self::new("answered")
    }

    pub(super) fn refused(status: StatusCode, reason: &str) -> Self {
        Self { status: status.as_u16().into(), reason: short(reason), ..Self::new(REFUSED) }
    }
}

fn short(text: &str) -> String {
    cut(text, TEXT_BYTES_MAX).replace(char::is_control, " ")
}

impl From<Delivery> for v1::WebhookDelivery {
    fn from(Delivery { at_ms, result, status, reason, job_id, id, event, nonce }: Delivery) -> Self {
        Self { at_ms, result, status, reason, job_id, id, event, nonce }
    }
}

impl From<v1::WebhookDelivery> for Delivery {
    fn from(
        v1::WebhookDelivery { at_ms, result, status, reason, job_id, id, event, nonce }: v1::WebhookDelivery,
    ) -> Self {
        Self { at_ms, result, status, reason, job_id, id, event, nonce }
    }
}

/// Leaves the newest `deliveries`, oldest first. Those of the same millisecond keep their order.
fn keep_newest(deliveries: &mut Vec<v1::WebhookDelivery>) {
    deliveries.sort_by_key(|delivery| delivery.at_ms);
    let is_refused = |delivery: &v1::WebhookDelivery| delivery.result == REFUSED;
    let mut later_refusals = deliveries.iter().filter(|delivery| is_refused(delivery)).count();
    deliveries.retain(|delivery| {
        later_refusals -= usize::from(is_refused(delivery));
        !is_refused(delivery) || later_refusals < REFUSALS_MAX
    });
    deliveries.drain(..deliveries.len().saturating_sub(KEPT_MAX));
}

/// The reports that this node has not sent yet, by the id of the trigger.
#[derive(Default)]
pub(super) struct Unreported {
    reports: Mutex<BTreeMap<Vec<u8>, v1::FireTriggerRequest>>,
    added: Notify,
}

impl Unreported {
    pub(super) fn add(&self, mut report: v1::FireTriggerRequest) {
        let added = std::mem::take(&mut report.deliveries);
        let mut reports = self.reports.lock();
        let deliveries = &mut reports.entry(report.trigger_id.clone()).or_insert(report).deliveries;
        deliveries.extend(added);
        keep_newest(deliveries);
        self.added.notify_one();
    }

    /// Waits for reports, and removes them.
    pub(super) async fn take(&self) -> Vec<v1::FireTriggerRequest> {
        self.added.notified().await;
        std::mem::take(&mut *self.reports.lock()).into_values().collect()
    }
}

/// The stored deliveries of a webhook. The document has its name.
#[derive(Serialize, Deserialize)]
struct Log {
    /// The id of the trigger. A later one with the same name does not inherit the deliveries.
    trigger: String,
    /// Oldest first.
    deliveries: Vec<Delivery>,
}

impl Document for Log {
    const KIND: &'static str = "deliveries";
}

impl Log {
    /// The deliveries in `known` if they belong to `trigger`, and the `added` ones.
    fn merged(known: Option<&Self>, trigger: u128, added: Vec<v1::WebhookDelivery>) -> Self {
        let trigger = format!("{trigger:032x}");
        let known = known.filter(|known| known.trigger == trigger).map(|known| known.deliveries.as_slice());
        let known = known.unwrap_or_default();
        let added = added.into_iter().filter(|added| known.iter().all(|known| known.nonce != added.nonce));
        let mut all = known.iter().cloned().map(Into::into).chain(added).collect();
        keep_newest(&mut all);
        Self { trigger, deliveries: all.into_iter().map(Into::into).collect() }
    }
}

/// The deliveries of the trigger `name`, newest first.
pub fn latest(state: &StateReader, name: &str, trigger: &Trigger) -> Result<Vec<v1::WebhookDelivery>, Error> {
    let log = Log::merged(documents::get::<Log>(state, name)?.as_deref(), trigger.id, Vec::new());
    Ok(log.deliveries.into_iter().rev().map(Into::into).collect())
}

/// Stores `added` deliveries, on the leader. Fails with `Conflict` if the report of another node came first.
pub(super) async fn store(
    site: &Site,
    name: &str,
    trigger: u128,
    added: Vec<v1::WebhookDelivery>,
) -> Result<(), Error> {
    let (known, mut changes) = (documents::get::<Log>(&site.reader()?, name)?, Changes::default());
    changes.put(name, known.as_ref(), &Log::merged(known.as_deref(), trigger, added))?;
    changes.commit(site).await
}

/// Deletes the deliveries of the trigger `name`, on the leader.
pub async fn delete(site: &Site, name: &str) -> Result<(), Error> {
    let (known, mut changes) = (documents::get::<Log>(&site.reader()?, name)?, Changes::default());
    if let Some(known) = &known {
        changes.delete(known);
    }
    changes.commit(site).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newest_deliveries_of_the_same_trigger_stay_once() {
        let at = |times: &[u64]| {
            times
                .iter()
                .map(|at_ms| v1::WebhookDelivery { at_ms: *at_ms, nonce: *at_ms, ..Default::default() })
                .collect()
        };
        let times = |log: &Log| log.deliveries.iter().map(|delivery| delivery.at_ms).collect::<Vec<_>>();
        let first = Log::merged(None, 1, at(&[1, 3]));
        assert_eq!(times(&Log::merged(Some(&first), 1, at(&[2, 3]))), [1, 2, 3]);
        assert_eq!(times(&Log::merged(Some(&first), 2, at(&[2]))), [2]);
        let flood: Vec<u64> = (4..100).collect();
        assert_eq!(times(&Log::merged(Some(&first), 1, at(&flood))), flood[flood.len() - KEPT_MAX..]);
        let refusals = flood.iter().map(|_| Delivery::refused(StatusCode::UNAUTHORIZED, "no").into()).collect();
        let kept = times(&Log::merged(Some(&first), 1, refusals));
        assert_eq!((&kept[..2], kept.len()), ([1, 3].as_slice(), 2 + REFUSALS_MAX));
    }
}
