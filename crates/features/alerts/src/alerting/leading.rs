//! The work of the leader in each interval. It writes to the log only if something has changed.

use fleet_core::error::chain;
use fleet_core::limits::DOCUMENTS_MAX;
use fleet_core::{Clock, Error, ErrorKind, SystemClock, site_clock};
use fleet_journal::cloud_event::CloudEvent;
use fleet_model::members::record::NodeRecord;
use fleet_site_access::{documents, nodes};
use metrics::gauge;

use super::receiver_error::ReceiverError;
use super::{Alerting, all};
use crate::alert::{Alert, Transition};
use crate::evaluator::{Evaluator, Input};
use crate::incident::Incident;
use crate::limits::DELETIONS_MAX;
use crate::notice::{Notice, Status};
use crate::rule::ranges;
use crate::series::{NodeReport, Sample};
use crate::settings::AlertSettings;
use crate::silence::Silence;

impl Alerting {
    pub(super) async fn lead(&self, settings: &AlertSettings) {
        let mut is_tidy = settings.receivers.is_empty();
        loop {
            tokio::time::sleep(settings.interval).await;
            let Some(term) = self.site.group().serving_term() else {
                self.memory().evaluator = None;
                gauge!("fleet_alerts_firing").set(0.0);
                continue;
            };
            report(Box::pin(self.evaluate(settings, term)).await, "evaluate the alert rules");
            report(Box::pin(self.escalate()).await, "escalate incidents");
            report(Box::pin(self.notify_approvals(settings)).await, "notify about approvals");
            is_tidy = is_tidy || Box::pin(self.forget_removed_receivers()).await.unwrap_or(false);
        }
    }

    async fn evaluate(&self, settings: &AlertSettings, term: u64) -> Result<(), Error> {
        let metrics: Vec<String> = ranges(&settings.rules).into_keys().collect();
        let nodes = nodes::each(self.site.nodes()?, |node| self.report_of(node, metrics.clone())).await;
        let transitions = {
            let state = self.site.current_reader().await?;
            let (firing, silences) = (all::<Alert>(&state)?, all::<Silence>(&state)?);
            gauge!("fleet_alerts_firing").set(firing.len() as f64);
            let (instant, now) = (SystemClock.boot_now(), site_clock().now());
            let input = Input { rules: &settings.rules, nodes, firing: &firing, silences: &silences, instant, now };
            let mut memory = self.memory();
            // The values of an earlier term have a gap.
            memory.evaluator.take_if(|(known, _)| *known != term);
            memory.evaluator.get_or_insert_with(|| (term, Evaluator::default())).1.evaluate(input)
        };
        for transition in transitions {
            match self.commit_transition(&transition).await {
                Err(error) if is_temporary(&error) => return Err(error),
                result => report(result, "record an alert"),
            }
        }
        Ok(())
    }

    async fn report_of(&self, node: NodeRecord, metrics: Vec<String>) -> NodeReport {
        let is_leader = node.id == self.site.group().node();
        let is_alive = is_leader || self.host.is_alive(node.id);
        let silent = NodeReport { name: node.profile.name, is_leader, is_alive, ..NodeReport::default() };
        match self.samples_of(node.id, metrics).await {
            Ok(response) => {
                let samples = response.samples.into_iter().map(|sample| Sample {
                    metric: sample.metric,
                    labels: sample.labels.into_iter().collect(),
                    value: sample.value,
                });
                NodeReport { is_up: true, is_healthy: response.is_healthy, samples: samples.collect(), ..silent }
            }
            // A node with an older program.
            Err(error) if error.kind == ErrorKind::Unsupported => {
                NodeReport { is_up: true, is_healthy: true, ..silent }
            }
            Err(_) => silent,
        }
    }

    async fn commit_transition(&self, transition: &Transition) -> Result<(), Error> {
        let (alert, now) = (&transition.alert, site_clock().now());
        let members = transition.event(self.site.name(), now).as_object().cloned().unwrap_or_default();
        let event = CloudEvent::new(members).map_err(|why| Error::new(ErrorKind::Internal, why))?;
        let event = self.node.prepare_event(&event).await.map_err(|error| self.site.node_failed(error))?;
        let mut batch = self.batch().await?;
        match (transition.status, documents::get::<Alert>(&batch.state, &alert.key())?) {
            (Status::Firing, None) => batch.changes.put(&alert.key(), None, alert)?,
            (Status::Resolved, Some(stored)) => batch.changes.delete(&stored),
            // An earlier proposal with an unknown outcome was committed meanwhile.
            _ => return Ok(()),
        }
        batch.changes.publish(event);
        let incidents = all::<Incident>(&batch.state)?;
        let consequences = transition.consequences(&incidents, now);
        if let Some(incident) = &consequences.incident {
            batch.put_incident(&incidents, incident)?;
        }
        batch.notices = consequences.notices;
        batch.commit().await?;
        log(transition);
        Ok(())
    }

    async fn escalate(&self) -> Result<(), Error> {
        let now = site_clock().due_until();
        let late = |incidents: &[Incident]| incidents.iter().find_map(|incident| incident.escalated(now));
        // The first look needs no quorum.
        while self.site.reader().and_then(|state| all(&state)).map(|known| late(&known))?.is_some() {
            let mut batch = self.batch().await?;
            let incidents = all::<Incident>(&batch.state)?;
            let Some(incident) = late(&incidents) else { break };
            batch.put_incident(&incidents, &incident)?;
            batch.notices.push(incident.notice(now));
            batch.commit().await?;
        }
        Ok(())
    }

    /// Deletes the errors and some notifications of receivers that no longer exist. Returns whether none is left.
    pub(crate) async fn forget_removed_receivers(&self) -> Result<bool, Error> {
        let (mut batch, settings) = (self.batch().await?, self.settings());
        let mut orphans = documents::list::<Notice>(&batch.state, None, DOCUMENTS_MAX as usize)?;
        orphans.retain(|notice| settings.receivers.iter().all(|one| notice.name.split('/').next() != Some(&one.name)));
        orphans.iter().take(DELETIONS_MAX).for_each(|notice| batch.changes.delete(notice));
        let mut errors = documents::list::<ReceiverError>(&batch.state, None, DELETIONS_MAX)?;
        errors.retain(|error| settings.receivers.iter().all(|one| one.name != error.name));
        errors.iter().for_each(|error| batch.changes.delete(error));
        batch.commit().await?;
        for notice in orphans.iter().take(DELETIONS_MAX) {
            let receiver = notice.name.split('/').next().unwrap_or_default();
            super::sending::count(receiver, "dropped");
            tracing::warn!(
                receiver,
                id = notice.id,
                title = notice.title,
                "notification of a removed receiver dropped"
            );
        }
        Ok(orphans.len() <= DELETIONS_MAX)
    }
}

pub(super) fn log(Transition { alert, status }: &Transition) {
    match status {
        Status::Resolved => tracing::info!(alert = alert.name(), summary = alert.summary, "alert resolved"),
        _ => tracing::warn!(alert = alert.name(), summary = alert.summary, "alert firing"),
    }
}

/// Whether the site has lost its leader or waits for an upgrade. The next interval tries again.
fn is_temporary(error: &Error) -> bool {
    matches!(error.kind, ErrorKind::Unavailable | ErrorKind::NotLeader | ErrorKind::DeadlineExceeded)
}

pub(super) fn report(result: Result<(), Error>, operation: &str) {
    match result {
        Ok(()) => {}
        Err(error) if is_temporary(&error) => tracing::debug!(error = %chain(&error), "cannot {operation} now"),
        Err(error) => tracing::warn!(error = %chain(&error), "cannot {operation}"),
    }
}
