//! The settings that a new schedule would have.

use fleet_core::{Clock, Error, site_clock};
use fleet_node::decisions::schedules::next_tick;
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;
use fleet_store::record::Content;
use fleet_store::state::schedules;

use super::{WorkflowSchedule, check_has_tick, check_name, input, plan};
use crate::fleet::FleetService;
use crate::fleet::previews::hidden_change;

impl FleetService {
    pub(in crate::fleet) async fn preview_schedule(
        &self,
        name: &str,
        file: Vec<u8>,
        asked: v1::SchedulePlan,
    ) -> Result<v1::ObjectPreview, Error> {
        check_name(name)?;
        let (spec, of_file) = self.local_workflow(file.clone()).await?;
        let settings = plan::in_zone(plan::merged(of_file.settings.clone(), asked), self.preferences.zone.as_deref());
        let settings = plan::for_periods(settings, of_file.reads_time);
        settings.input.as_deref().map(input::checked).transpose()?;
        let wanted = plan::stored(&settings, spec, Content::inline("{}"))?;

        // The times of an existing schedule may have passed.
        let known = schedules::schedule(&self.site.current_reader().await?, name).map_err(read_failed)?;
        if known.as_ref().is_none_or(|known| !known.plan.has_same_ticks(&wanted)) {
            let now = site_clock().now();
            check_has_tick(&wanted, next_tick(&wanted, now, now)?)?;
        }
        let checked = self.check_file_input(&file, &WorkflowSchedule { settings: settings.clone(), ..of_file }).await;
        checked.map_err(|error| error.with_next_step("Give the schedule a matching `input`."))?;

        let v1::SchedulePlan { input, follow_latest, .. } = settings;
        let known = known.as_ref().map(|known| &known.plan.spec);
        Ok(v1::ObjectPreview {
            workflow: wanted.spec.workflow.to_string(),
            schedule: Some(v1::SchedulePlan { input, follow_latest, ..plan::message(&wanted) }),
            hidden_changes: Vec::from_iter(hidden_change("workflow", known, &wanted.spec)),
            ..v1::ObjectPreview::default()
        })
    }
}
