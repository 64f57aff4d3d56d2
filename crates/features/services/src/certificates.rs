//! The certificates that the leader orders with ACME: one for each host name, kept in an encrypted document, and renewed after
//! two thirds of its life.

mod acme;

use std::collections::BTreeMap;
use std::time::Duration;

use fleet_core::error::chain;
use fleet_core::{Clock, Error, ErrorKind, Timestamp, site_clock};
use fleet_planner::{Service, State, World};
use fleet_service_spec::ServiceName;
use fleet_service_spec::web::acme_name;
use fleet_site_access::cipher::Cipher;
use fleet_site_access::documents::{self, Changes, Document, Stored};
use serde::{Deserialize, Serialize};

pub use self::acme::{AccountBinding, Acme};
use crate::{IncidentEntry, ServicesContext};

/// The pause between two looks for a certificate that is due.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// The first and the longest pause after an order that has failed. Authorities limit the failures per hour.
const PAUSES: (Duration, Duration) = (Duration::from_secs(60), Duration::from_secs(3_600));
/// The longest wait until all nodes respond to challenges.
const SPREAD_MAX: Duration = Duration::from_secs(20);
/// A certificate that was stored this much later than now was stored by a wrong clock, so its age is unknown.
const FUTURE_MAX: Duration = Duration::from_secs(86_400);

/// The certificate of a host name.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Certificate {
    /// The authority that has issued it.
    directory: String,
    lifetime_ms: u64,
    /// Its chain and key as PEM.
    encrypted: String,
}

impl Document for Certificate {
    const KIND: &'static str = "service-certificate";
}

/// Whether `certificate` must be replaced by one from `directory`. Its age counts from the time at which it was stored, so the
/// clock of the site may differ from that of the authority.
fn is_due(certificate: &Stored<Certificate>, directory: &str, now: Timestamp) -> bool {
    let age = now.saturating_since(certificate.changed_at);
    certificate.directory != directory
        || age >= Duration::from_millis(certificate.lifetime_ms) * 2 / 3
        || certificate.changed_at.saturating_since(now) > FUTURE_MAX
}

/// The orders for one host name that have failed in a row.
#[derive(Clone, Debug)]
pub(crate) struct Failed {
    count: u32,
    /// The beginning of the last one.
    at: Timestamp,
    reason: String,
    /// The pause that the authority has asked for.
    asked: Option<Duration>,
}

impl Failed {
    /// Whether it concerns the last deployment of `service`, and not an earlier one.
    fn concerns(&self, service: &Service) -> bool {
        service.history.last().is_some_and(|last| last.started_at <= self.at)
    }

    fn is_recent(&self, now: Timestamp) -> bool {
        let pause = PAUSES.0.saturating_mul(1 << self.count.saturating_sub(1).min(10)).min(PAUSES.1);
        Duration::from_millis(now.0.abs_diff(self.at.0)) < pause.max(self.asked.unwrap_or_default())
    }
}

/// Whether `stored` is older than this number of its `lifetimes`.
fn has_lived(stored: &Stored<Certificate>, lifetimes: u32, now: Timestamp) -> bool {
    now.saturating_since(stored.changed_at) > Duration::from_millis(stored.lifetime_ms) * lifetimes
}

/// The host names of `service` whose certificates come from ACME.
pub(crate) fn hosts_of(state: &State, service: &Service) -> Vec<String> {
    let ports = state.ports_in_use(service).into_iter().filter(|port| port.web.has_acme() && !service.is_removed);
    ports.flat_map(|port| port.hosts).collect()
}

/// For each service, why its last order has `failed`.
pub(crate) fn problems(state: &State, failed: &BTreeMap<String, Failed>) -> BTreeMap<ServiceName, String> {
    let problem = |service: &Service| {
        let spec = state.current_spec(service);
        let of_host = |host| failed.get_key_value(host).filter(|(_, failed)| failed.concerns(service));
        let (host, failed) = spec.acme_hosts().find_map(of_host)?;
        Some((service.name.clone(), format!("it gets no certificate for {host}: {}", failed.reason)))
    };
    state.services.values().filter(|_| !failed.is_empty()).filter_map(problem).collect()
}

impl ServicesContext {
    /// The time at which the certificate for `host` was stored, from this node's copy of the state.
    pub(crate) fn certified_at(&self, host: &str) -> Result<Option<Timestamp>, Error> {
        Ok(documents::get::<Certificate>(&self.site.reader()?, host)?.map(|stored| stored.changed_at))
    }

    /// Its chain and key, on the leader. One that has expired counts as missing, so that no deployment completes with it.
    pub(crate) fn certificate(&self, host: &str) -> Result<Option<String>, Error> {
        let reader = self.site.reader()?;
        let stored = documents::get::<Certificate>(&reader, host)?;
        let Some(stored) = stored.filter(|stored| !has_lived(stored, 1, site_clock().now())) else { return Ok(None) };
        Cipher::of_site(&self.trust, &reader)?.decrypt(&acme_name(host), &[], &stored.encrypted).map(Some)
    }

    /// Orders the certificates that are missing or due, for ever.
    pub(crate) async fn keep_certificates(&self) {
        // The host names in use when the incidents of all others were last ended.
        let mut settled: Option<Vec<String>> = None;
        loop {
            let snapshot = self.local.last_read();
            let mut users: BTreeMap<String, Vec<&Service>> = BTreeMap::new();
            for service in snapshot.state.services.values() {
                hosts_of(&snapshot.state, service)
                    .into_iter()
                    .for_each(|host| users.entry(host).or_default().push(service));
            }
            self.term().failed_orders.retain(|host, _| users.contains_key(host));

            let used: Vec<String> = users.keys().cloned().collect();
            if settled.as_ref() != Some(&used) {
                settled = Box::pin(self.end_certificate_incidents()).await.then_some(used);
            }

            for (host, services) in &users {
                let now = site_clock().now();
                let failed = self.term().failed_orders.get(host).cloned();
                // A new deployment may have corrected the cause.
                let waits = |failed: &Failed| failed.is_recent(now) && services.iter().all(|one| failed.concerns(one));
                if !failed.as_ref().is_some_and(waits) {
                    let outcome = Box::pin(self.renew(host, now)).await;
                    self.record_order(host, outcome, failed, now).await;
                }
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// Ends the incidents about certificates that no service uses. Returns whether that has worked.
    pub(crate) async fn end_certificate_incidents(&self) -> bool {
        let ending = async {
            let entries = self.entries_for_unused()?;
            for entry in entries {
                self.areas.add_to_incident(entry).await?;
            }
            Ok::<(), Error>(())
        };
        ending
            .await
            .inspect_err(|error| tracing::warn!(%error, "incidents about unused certificates stay open"))
            .is_ok()
    }

    /// The last entries for those incidents.
    fn entries_for_unused(&self) -> Result<Vec<IncidentEntry>, Error> {
        let state = &self.local.read()?.state;
        let used: Vec<String> = state.services.values().flat_map(|service| hosts_of(state, service)).collect();

        let stored = documents::list::<Certificate>(&self.site.reader()?, None, usize::MAX)?;
        Ok(stored.iter().filter_map(|one| entry_if_unused(&one.name, &used, site_clock().now())).collect())
    }

    /// Replaces the certificate for `host`, if that is due. Returns whether it did.
    async fn renew(&self, host: &str, now: Timestamp) -> Result<bool, Error> {
        let known = documents::get::<Certificate>(&self.site.reader()?, host)?;
        let directory = self.acme.as_ref().map(|acme| &acme.directory).or(known.as_ref().map(|known| &known.directory));
        let is_fresh = known.as_ref().zip(directory).is_some_and(|(known, directory)| !is_due(known, directory, now));
        if is_fresh || self.is_held()? {
            return Ok(false);
        }
        let acme = self.acme()?;

        let account = acme.account(self).await?;
        self.spread(account.key_thumbprint()).await?;
        let (pem, lifetime) = acme.order(self, &account, host).await?;

        let reader = self.site.reader()?;
        let encrypted = Cipher::of_site(&self.trust, &reader)?.encrypt(&acme_name(host), &[], &pem)?;
        let certificate =
            Certificate { directory: acme.directory.clone(), lifetime_ms: lifetime.as_millis() as u64, encrypted };
        let mut changes = Changes::default();
        changes.put(host, known.as_ref(), &certificate)?;
        // It may be needed again until it expires, and authorities limit the certificates per name.
        for other in documents::list::<Certificate>(&reader, None, usize::MAX)? {
            if other.name != host && has_lived(&other, 2, now) {
                changes.delete(&other);
            }
        }
        drop(reader);
        changes.commit(&self.site).await?;
        tracing::info!(host, "a certificate was issued");
        Ok(true)
    }

    /// The authority in the settings of this node.
    pub(crate) fn acme(&self) -> Result<&Acme, Error> {
        self.acme.as_ref().ok_or_else(|| {
            Error::new(ErrorKind::FailedPrecondition, "the leader has no authority for certificates in `services.acme`")
                .with_next_step(
                    "Set `services.acme.directory` in the fleetd.yaml of all nodes, or use a certificate in secrets.",
                )
        })
    }

    /// Waits until all nodes that report respond to the challenges of the account with this `thumbprint`.
    async fn spread(&self, thumbprint: &str) -> Result<(), Error> {
        let record = |state: &mut State, _: &World| {
            state.ledger.acme_thumbprint = Some(thumbprint.to_owned());
            Ok(())
        };
        self.change("record the account for certificates", record).await?;

        let state = &self.local.read()?.state;
        let has_it = |node: &fleet_planner::Node| {
            node.is_lost() || node.report.as_ref().is_some_and(|report| report.revision >= state.ledger.revision)
        };
        let deadline = tokio::time::Instant::now() + SPREAD_MAX;
        // The authority may never ask a node that lags.
        while !self.world(state)?.nodes.values().all(has_it) && tokio::time::Instant::now() < deadline {
            tokio::time::sleep(LOOK_EVERY / 10).await;
        }
        Ok(())
    }

    /// Remembers the `outcome` of a look at `host`, after earlier orders that had `failed`, and keeps its incident up to date.
    async fn record_order(&self, host: &str, outcome: Result<bool, Error>, failed: Option<Failed>, at: Timestamp) {
        let text = match &outcome {
            Ok(is_new) => {
                // An earlier leader may have opened the incident.
                if self.term().failed_orders.remove(host).is_none() && !is_new {
                    return;
                }
                "It has a new certificate.".to_owned()
            }
            // The next look follows in a moment, or another leader takes over.
            Err(error) if error.kind.is_retryable() => return,
            Err(error) => {
                let reason = chain(error);
                tracing::warn!(host, error = reason, "no certificate was issued");
                let count = failed.map_or(1, |failed| failed.count.saturating_add(1));
                self.term()
                    .failed_orders
                    .insert(host.to_owned(), Failed { count, at, reason: reason.clone(), asked: error.retry_after });
                format!("The order has failed: {reason}")
            }
        };

        let entry = incident_entry(host, at, text, outcome.is_ok());
        // The failure of a first order is that of its deployment.
        if matches!(self.certified_at(host), Ok(Some(_)))
            && let Err(error) = self.areas.add_to_incident(entry).await
        {
            tracing::warn!(%error, host, "the incident about a certificate was not changed");
        }
    }
}

fn incident_entry(host: &str, at: Timestamp, text: String, is_recovery: bool) -> IncidentEntry {
    let title = format!("The certificate for {host} cannot be renewed");
    IncidentEntry { id: format!("{host}/{}", at.0), title, severity: "SEV2", text, is_recovery }
}

/// The entry that ends the incident about `host`, unless that name is `used`. Without an incident, it has no effect.
fn entry_if_unused(host: &str, used: &[String], now: Timestamp) -> Option<IncidentEntry> {
    let is_unused = used.iter().all(|name| name != host);
    is_unused.then(|| incident_entry(host, now, "No service uses it any more.".to_owned(), true))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn incident_ends_when_no_service_uses_its_certificate() {
        let used = ["kept.test".to_owned()];

        let entry = entry_if_unused("gone.test", &used, Timestamp(1)).unwrap();

        assert_eq!(
            (entry.title.as_str(), entry.is_recovery),
            ("The certificate for gone.test cannot be renewed", true)
        );
        assert!(entry_if_unused("kept.test", &used, Timestamp(1)).is_none());
    }
}
