//! The settings of polling triggers. Their source passes the same checks as the workflow of a schedule.

use fleet_core::Error;
use fleet_gateway::ActingClient;
use fleet_model::triggers::record::poll::PollWatch;
use fleet_operations::triggers::Settings;
use fleet_protocol::pb::v1;
use fleet_schedules::{WorkflowSchedule, no_jobs};
use fleet_store::Content;
use fleet_submission::playbooks::take_over_mandate;
use fleet_workflow::expr;
use fleet_workflow::expr::Names;

use super::settings::{DAY_MS, check_every_ms, refused};
use crate::Triggers;

impl Triggers {
    /// Makes the workflow `file` the source of `poll`, and returns its definition. Without a file, the source stays.
    pub(super) async fn admit_source(
        &self,
        client: &ActingClient,
        poll: &mut PollWatch,
        file: Option<Vec<u8>>,
    ) -> Result<Option<Content>, Error> {
        let Some(file) = file else { return take_over_mandate(client, &mut poll.source).map(|()| None) };
        let file = self.submissions.intake.standard(file).await?;
        self.submissions.preferences.check_workflow(&file)?;
        if let Some(site) = WorkflowSchedule::read(&file).await?.site.filter(|site| *site != self.submissions.own_site)
        {
            let error = refused(format!("the workflow of `--poll` belongs to site {site}"));
            return Err(error.with_next_step(format!("Create the trigger there: add `--site {site}`.")));
        }

        let (source, definition) = self.schedules.job_of(client, file).await?;
        poll.source = source;
        Ok(Some(definition))
    }
}

/// The stored form of `settings`, with the source of `known`. [`Triggers::admit_source`] sets a new one.
pub(super) fn stored(settings: &v1::TriggerSettings, known: Option<&PollWatch>) -> Result<PollWatch, Error> {
    if known.is_none() && settings.poll_file.is_none() {
        return Err(refused("a polling trigger needs `--poll`: a workflow that returns a list"));
    }
    if settings.cooldown_ms.is_some_and(|cooldown_ms| cooldown_ms > 0) {
        return Err(refused("a polling trigger has no `--cooldown`; limit the rate of its queue instead"));
    }

    let item_key = settings.item_key.clone().filter(|text| !text.trim().is_empty());
    let item_key = item_key.ok_or_else(|| refused("a polling trigger needs `--item-key`, such as `.id`"))?;
    let names = Names::from(&[]);
    expr::check(&item_key, names)
        .map_err(|problem| refused(format!("`--item-key` is not an expression such as `.id`: {problem}")))?;

    let includes_existing = settings.include_existing.unwrap_or_default();
    if known.is_some_and(|known| known.item_key != item_key || known.includes_existing != includes_existing) {
        return Err(refused(
            "`--item-key` and `--include-existing` cannot change; delete the trigger and create it again",
        ));
    }
    let remember_ms = settings.remember_ms.unwrap_or(Settings::REMEMBER_MS);
    if !(DAY_MS / 24..=3_650 * DAY_MS).contains(&remember_ms) {
        return Err(refused("`--remember` must be from 1 hour to 3650 days"));
    }

    Ok(PollWatch {
        source: known.map_or_else(no_jobs, |known| known.source.clone()),
        item_key,
        check_every_ms: check_every_ms(settings, Settings::POLL_EVERY_MS)?,
        includes_existing,
        remember_ms,
    })
}

pub(super) fn message(poll: &PollWatch, common: v1::TriggerSettings) -> v1::TriggerSettings {
    v1::TriggerSettings {
        source: Some("poll".to_owned()),
        poll: Some(poll.source.workflow.to_string()),
        item_key: Some(poll.item_key.clone()),
        check_every_ms: Some(poll.check_every_ms),
        include_existing: Some(poll.includes_existing),
        remember_ms: Some(poll.remember_ms),
        ..common
    }
}
