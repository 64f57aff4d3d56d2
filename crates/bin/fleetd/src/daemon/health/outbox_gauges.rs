//! The gauges of data waiting for other sites, read from the state on each scrape.

use fleet_core::{GroupId, SiteName, Timestamp};
use fleet_model::moves::record::Peer;
use fleet_model::{jobs, moves, sites};
use fleet_store::{Content, Error, StateRead};
use metrics::{describe_gauge, gauge};

/// Most rows counted per kind and site: a scrape must stay cheap while a site is disconnected for days.
const COUNTED_MAX: usize = 10_000;
/// Most jobs whose input sizes are added; the total is extrapolated from them.
const MEASURED_MAX: usize = 256;

/// The data waiting for one other site.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Waiting {
    /// Jobs without a response, up to [`COUNTED_MAX`].
    pub(crate) jobs: usize,
    /// Estimated size of their inputs, bytes.
    pub(crate) bytes: f64,
    /// Creation time of the oldest.
    pub(crate) since: Option<Timestamp>,
    /// Reports without an acknowledgement, up to [`COUNTED_MAX`].
    pub(crate) reports: usize,
}

impl Waiting {
    /// The data waiting for `peer`.
    pub(crate) fn read(state: &impl StateRead, peer: GroupId) -> Result<Self, Error> {
        let rows = moves::outbox(state, peer, None, COUNTED_MAX)?;
        let measured = rows.iter().take(MEASURED_MAX);
        let mut bytes = 0;
        for (_, job) in measured.clone() {
            bytes += jobs::input(state, *job)?.map_or(0, |input| match input {
                Content::Inline(payload) => payload.as_slice().len() as u64,
                Content::Blob { length, .. } => length,
            });
        }
        let since = match rows.first() {
            Some((_, job)) => moves::of_job(state, *job)?.map(|moved| moved.since),
            None => None,
        };
        let share = rows.len() as f64 / measured.len().max(1) as f64;
        let reports = moves::reports(state, peer, None, COUNTED_MAX)?.len();
        Ok(Self { jobs: rows.len(), bytes: bytes as f64 * share, since, reports })
    }
}

/// The data waiting for every current site of the fleet that exchanged jobs with this one.
pub(crate) fn read(state: &impl StateRead) -> Result<Vec<(SiteName, Waiting)>, Error> {
    let mut all = Vec::new();
    for (group, Peer { site, .. }) in moves::peers(state)? {
        if sites::removed(state, group)?.is_none() {
            all.push((site, Waiting::read(state, group)?));
        }
    }
    Ok(all)
}

/// Sets the gauges of the sites in `all`.
pub(crate) fn set(all: Vec<(SiteName, Waiting)>, now: Timestamp) {
    describe_gauge!("fleet_outbox_jobs", "Jobs that wait for the other site");
    describe_gauge!("fleet_outbox_bytes", "Estimated bytes of their inputs");
    describe_gauge!("fleet_outbox_oldest_seconds", "Waiting time of the oldest job");
    describe_gauge!("fleet_reports_waiting", "Jobs of the other site with a newer state than it knows");
    for (site, waiting) in all {
        let site = site.to_string();
        let age_ms = waiting.since.map_or(0, |since| now.0.saturating_sub(since.0));
        gauge!("fleet_outbox_jobs", "site" => site.clone()).set(waiting.jobs as f64);
        gauge!("fleet_outbox_bytes", "site" => site.clone()).set(waiting.bytes);
        gauge!("fleet_outbox_oldest_seconds", "site" => site.clone()).set(age_ms as f64 / 1_000.0);
        gauge!("fleet_reports_waiting", "site" => site).set(waiting.reports as f64);
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::JobId;
    use fleet_model::jobs::tables::JOB_INPUTS;
    use fleet_model::moves::record::{Move, Outgoing, PeerSite, Serial};
    use fleet_model::moves::tables::{MOVES, OUTBOX, PEERS, REPORTS};
    use fleet_model::sites::record::{RemovedSite, Sweep};
    use fleet_model::sites::tables::REMOVED_SITES;
    use fleet_store::Store;

    use super::*;

    #[test]
    fn waiting_data_has_count_size_and_age_of_the_oldest() {
        let (own, peer) = (GroupId::from_bytes([1; 16]), GroupId::from_bytes([2; 16]));
        let store = Store::in_memory().unwrap();
        let fill = store.apply(own, move |state| {
            for number in 1..=2 * MEASURED_MAX as u64 {
                let (job, serial) = (JobId::from_bytes(u128::from(number).to_be_bytes()), Serial { epoch: 1, number });
                let to = PeerSite { group: peer, site: "there".parse().unwrap() };
                let since = Timestamp(1_000 + number);
                state.put(
                    &MOVES,
                    &job,
                    &Move { to, number: serial, generation: 1, since, wish: None, mirror: None },
                )?;
                state.put(&OUTBOX, &(peer, serial), &Outgoing { job })?;
                state.put(&JOB_INPUTS, &job, &Content::inline(vec![b'1'; 10]))?;
            }
            state.put(&REPORTS, &(peer, Serial { epoch: 1, number: 1 }), &Outgoing { job: JobId::from_bytes([9; 16]) })
        });
        fill.wait().unwrap();
        let reader = store.reader(own).unwrap();
        let jobs = 2 * MEASURED_MAX;
        let waiting = Waiting { jobs, bytes: 10.0 * jobs as f64, since: Some(Timestamp(1_001)), reports: 1 };
        assert_eq!(Waiting::read(&reader, peer).unwrap(), waiting);
        assert_eq!(Waiting::read(&reader, GroupId::from_bytes([3; 16])).unwrap(), Waiting::default());
    }

    #[test]
    fn removed_site_has_no_gauges_and_its_successor_has_own() {
        let [own, since, before] = [1, 2, 3].map(|byte| GroupId::from_bytes([byte; 16]));
        let store = Store::in_memory().unwrap();
        let shown = || {
            let recorder = metrics_exporter_prometheus::PrometheusBuilder::new().build_recorder();
            let waiting = read(&store.reader(own).unwrap()).unwrap();
            metrics::with_local_recorder(&recorder, || set(waiting, Timestamp(1)));
            recorder.handle().render()
        };
        let site: SiteName = "there".parse().unwrap();
        let (peer, job) = (Peer::new(site.clone()), Outgoing { job: JobId::default() });
        let fill = store.apply(own, move |state| {
            state.put(&PEERS, &before, &peer)?;
            state.put(&PEERS, &since, &peer)?;
            state.put(&REPORTS, &(before, Serial::default()), &job)
        });
        fill.wait().unwrap();
        assert!(shown().contains("fleet_reports_waiting{site=\"there\"} 1"), "{}", shown());
        let remove = store.apply(own, move |state| {
            state.put(&REMOVED_SITES, &before, &RemovedSite { site, at: Timestamp(1), sweep: Sweep::Over })
        });
        remove.wait().unwrap();
        assert!(shown().contains("fleet_reports_waiting{site=\"there\"} 0"), "no data waits for it: {}", shown());
    }
}
