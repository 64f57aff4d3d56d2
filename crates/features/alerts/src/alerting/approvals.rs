//! Notifies about open approvals, once for each level of approvers.

use std::collections::BTreeMap;

use fleet_core::limits::DOCUMENTS_MAX;
use fleet_core::{Clock, Error, JobId, Timestamp, site_clock};
use fleet_model::approvals;
use fleet_model::approvals::record::Approval;
use fleet_site_access::documents::Document;
use fleet_site_access::{documents, read_failed};
use fleet_store::StateReader;
use serde::{Deserialize, Serialize};

use super::Alerting;
use crate::limits::{APPROVALS_MAX, DELETIONS_MAX, TEXT_BYTES_MAX, TITLE_BYTES_MAX};
use crate::notice::{Kind, Notice, Severity};
use crate::settings::AlertSettings;
use crate::text::{bounded, line};

/// Most approvals that notify in one interval, so that they do not delay the rules.
const PER_INTERVAL_MAX: usize = 50;

/// The level about which receivers were notified. It is stored under the id of the approval while that is open.
#[derive(Serialize, Deserialize)]
struct Notified {
    level: u32,
}

impl Document for Notified {
    const KIND: &'static str = "approval-notified";
}

/// The work of one interval.
struct Due {
    new: Vec<(JobId, Approval)>,
    /// The ids of approvals that are no longer open.
    ended: Vec<String>,
}

impl Alerting {
    pub(super) async fn notify_approvals(&self, settings: &AlertSettings) -> Result<(), Error> {
        if !settings.receivers.iter().any(|receiver| receiver.kinds.contains(&Kind::Approval)) {
            return Ok(());
        }
        let Due { new, ended } = due(&self.site.reader()?)?;
        for (id, approval) in new {
            let (mut batch, name) = (self.batch().await?, id.to_string());
            if documents::get::<Notified>(&batch.state, &name)?.is_none_or(|known| known.level != approval.level) {
                batch.put(&name, &Notified { level: approval.level })?;
                batch.notices.push(notice(id, &approval, site_clock().now()));
                batch.commit().await?;
            }
        }
        if !ended.is_empty() {
            let mut batch = self.batch().await?;
            for name in ended {
                batch.delete::<Notified>(&name)?;
            }
            batch.commit().await?;
        }
        Ok(())
    }
}

fn due(state: &StateReader) -> Result<Due, Error> {
    let known = documents::list::<Notified>(state, None, DOCUMENTS_MAX as usize)?;
    let mut known: BTreeMap<String, u32> = known.into_iter().map(|stored| (stored.name, stored.value.level)).collect();
    let mut new = Vec::new();
    for (_, id) in approvals::open(state, None, APPROVALS_MAX).map_err(read_failed)? {
        let Some(approval) = approvals::approval(state, id).map_err(read_failed)? else { continue };
        if known.remove(&id.to_string()) != Some(approval.level) && new.len() < PER_INTERVAL_MAX {
            new.push((id, approval));
        }
    }
    Ok(Due { new, ended: known.into_keys().take(DELETIONS_MAX).collect() })
}

fn notice(id: JobId, approval: &Approval, now: Timestamp) -> Notice {
    let approvers = line(&approval.approvers().join(", "), TITLE_BYTES_MAX);
    let lines = [
        Some(bounded(approval.request.details().0, TEXT_BYTES_MAX)).filter(|text| !text.is_empty()),
        (!approvers.is_empty()).then(|| format!("Approvers: {approvers}")),
        approval.due.map(|due| format!("Due: {due}")),
        Some(format!("Details: fleetctl approval get {id}")),
    ];
    let title = line(&approval.request.title, TITLE_BYTES_MAX);
    Notice {
        key: format!("approval-{id}"),
        text: lines.into_iter().flatten().collect::<Vec<_>>().join("\n"),
        page: format!("/approvals/{id}"),
        ..Notice::new(format!("approval-{id}-{}", approval.level), Kind::Approval, Severity::Info, title, now)
    }
}
