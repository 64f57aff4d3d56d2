//! The work of every node in each interval: it watches its clock, and notifies without the log if the site has no leader.

use fleet_core::{Clock, Error, ErrorKind, SystemClock, site_clock};
use fleet_site_access::nodes;
use metrics::gauge;

use super::leading::{self, log};
use super::{Alerting, all};
use crate::alert::{Alert, Transition};
use crate::limits::OUTBOX_MAX;
use crate::notice::Status;
use crate::settings::AlertSettings;
use crate::silence::{Silence, Silenced};

impl Alerting {
    pub(super) async fn watch(&self, settings: &AlertSettings) {
        loop {
            leading::report(self.refresh(), "read the stored receivers");
            let jump = self.memory().clock.observe(SystemClock.boot_now(), SystemClock.now());
            gauge!("fleet_clock_jump_seconds").set(jump);
            // A sender that pauses does not see what another leader has stored since.
            settings.receivers.iter().for_each(|receiver| self.export_error(&receiver.name));
            tokio::time::sleep(settings.interval).await;
            Box::pin(self.watch_leader(settings)).await;
        }
    }

    async fn watch_leader(&self, settings: &AlertSettings) {
        let has_leader = self.has_leader().await;
        let (before, current, has_reported) = {
            let mut memory = self.memory();
            let current =
                memory.leader.observe(has_leader, settings.no_leader, SystemClock.boot_now(), site_clock().now());
            (std::mem::replace(&mut memory.no_leader, current.clone()), current, memory.reports_no_leader)
        };
        match (before, current) {
            (_, Some(alert)) if !has_reported && self.must_report(&alert).await.unwrap_or(true) => {
                self.report(settings, &Transition { alert, status: Status::Firing });
            }
            (Some(alert), None) if has_reported => {
                self.report(settings, &Transition { alert, status: Status::Resolved })
            }
            _ => {}
        }
    }

    /// The known leader is only a hint: it may be dead, or have lost its quorum.
    async fn has_leader(&self) -> bool {
        let Some(leader) = self.site.other_leader() else { return self.leads() };
        match self.samples_of(leader, Vec::new()).await {
            Ok(response) => response.is_leader,
            Err(error) => error.kind == ErrorKind::Unsupported,
        }
    }

    /// Of the nodes that reach each other, the one with the lowest id reports, unless another one already has. Nodes that
    /// cannot read the stored receivers come last.
    async fn must_report(&self, alert: &Alert) -> Result<bool, Error> {
        let silences = all::<Silence>(&self.site.reader()?)?;
        if Silenced::at(&silences, site_clock().now()).covers(&alert.labels) {
            return Ok(false);
        }
        let own = (self.own_samples(&[]).lacks_receivers, self.site.group().node());
        let ids: Vec<_> = self.site.nodes()?.into_iter().map(|node| node.id).collect();
        let responses = nodes::each(ids.clone(), |node| self.samples_of(node, Vec::new())).await;
        let mut reachable = ids.into_iter().zip(responses).filter_map(|(node, response)| Some((node, response.ok()?)));
        Ok(reachable
            .all(|(node, other)| own <= (other.lacks_receivers, node) && !other.reports_no_leader && !other.is_leader))
    }

    fn report(&self, settings: &AlertSettings, transition: &Transition) {
        log(transition);
        let (notice, mut memory) = (transition.notice(site_clock().now()), self.memory());
        memory.reports_no_leader = transition.status == Status::Firing;
        for receiver in settings.receivers.iter().filter(|receiver| receiver.wants(&notice)) {
            let waiting = memory.unlogged.entry(receiver.name.clone()).or_default();
            if waiting.len() == OUTBOX_MAX
                && let Some(oldest) = waiting.pop_front()
            {
                tracing::warn!(
                    receiver = receiver.name,
                    title = oldest.title,
                    "notification dropped, because too many are waiting"
                );
            }
            waiting.push_back(notice.clone());
        }
        self.wake.send_replace(());
    }
}
