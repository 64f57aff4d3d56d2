//! The settings that a new trigger would have, and whether the existing one can get them.

use fleet_core::Error;
use fleet_model::triggers;
use fleet_model::triggers::record::{Trigger, TriggerSource};
use fleet_protocol::pb::v1;
use fleet_schedules::hidden_change;
use fleet_site_access::read_failed;

use super::{check_without_workflow, form, settings};
use crate::{Triggers, own_schedule};

impl Triggers {
    /// The trigger `name` as the site would store it for the workflow `file` and the settings `asked`.
    pub async fn preview(
        &self,
        name: &str,
        file: Vec<u8>,
        asked: v1::TriggerSettings,
    ) -> Result<v1::ObjectPreview, Error> {
        settings::check_name(name)?;
        let reader = self.site.current_reader().await?;
        let known = triggers::trigger(&reader, name).map_err(read_failed)?;
        let mut preview = v1::ObjectPreview::default();

        let secret = asked.secret.clone().or_else(|| stand_in_secret(&asked));
        let mut wanted = settings::stored(0, name, None, &v1::TriggerSettings { secret, ..asked.clone() })?;
        if let (TriggerSource::Poll(poll), Some(source)) = (&mut wanted.source, asked.poll_file) {
            poll.source = self.schedules.local_workflow(source).await?.0;
            let known = known.as_ref().and_then(Trigger::poll).map(|known| &known.source);
            preview.hidden_changes.extend(hidden_change("poll", known, &poll.source));
        }

        let complete = settings::message(&wanted);
        let mut schedule = None;
        if let Some(known) = &known {
            let sender = complete.sender.clone().or_else(|| complete.auth.as_ref().map(|_| "none".to_owned()));
            let changed = |secret: Option<String>| {
                let changes = v1::TriggerSettings { secret, sender: sender.clone(), ..complete.clone() };
                settings::stored(0, name, Some(known), &changes).map(|trigger| trigger.source)
            };
            if Some(changed(asked.secret)?) != changed(None).ok() {
                preview.hidden_changes.push("secret".to_owned());
            }
            schedule = own_schedule(&reader, name, known)?;
        }

        if !file.is_empty() {
            if wanted.form().is_some() {
                form::check_workflow(file.clone()).await?;
            }
            let (spec, _) = self.schedules.local_workflow(file).await?;
            preview.hidden_changes.extend(hidden_change(
                "workflow",
                schedule.as_ref().map(|one| &one.plan.spec),
                &spec,
            ));
            preview.workflow = spec.workflow.to_string();
        } else if schedule.is_some() {
            return Err(settings::refused("a trigger cannot lose its workflow; create another trigger"));
        } else {
            check_without_workflow(&wanted)?;
        }
        Ok(v1::ObjectPreview { trigger: Some(complete), ..preview })
    }
}

/// A secret of the form that the webhook needs, so that its other settings can be checked without the real one.
fn stand_in_secret(asked: &v1::TriggerSettings) -> Option<String> {
    match (asked.sender(), asked.auth()) {
        ("" | "none", "" | "none") => None,
        (_, "basic") => Some("user:password".to_owned()),
        _ => Some(format!("whsec_{}", "A".repeat(32))),
    }
}
