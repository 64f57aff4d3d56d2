//! All objects that a folder declares for a site: in its sections, and in its workflow files. Pure.

use std::collections::BTreeMap;

use fleet_core::Error;
use fleet_protocol::variables::check_variable_count;
use serde_json::json;

use super::catalog::Catalog;
use super::fields::{self, Fields, WORKFLOW};
use super::views::{ObjectId, ObjectKind};
use super::{Folder, invalid};
use crate::workflow_names::without_version;
use crate::workflows::start::NO_RETRY_STATUSES;

/// What brings an object into being.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Origin {
    /// Its own operation.
    #[default]
    Plain,
    /// The same, for the `start` in a workflow file.
    Start,
    /// The deployment of a workflow with a `schedule`.
    Deployment,
    /// The creation of the trigger with the same name as this schedule.
    Trigger,
}

#[derive(Clone, Default)]
pub(super) struct Declared {
    pub(super) fields: Fields,
    pub(super) origin: Origin,
    /// Whether a section of the folder has it.
    pub(super) is_listed: bool,
}

/// The declarations of `folder` for `site`. The settings in a section replace those from a workflow file.
pub(super) fn all(folder: &Folder, catalog: &Catalog, site: &str) -> Result<BTreeMap<ObjectId, Declared>, Error> {
    let mut all = of_workflows(folder, catalog, site)?;
    for (namespace, values) in &folder.variables {
        check_variable_count(namespace, values.len())?;
        let named =
            values.iter().map(|(name, value)| (format!("{namespace}/{name}"), fields::of(json!({ "value": value }))));
        add_section(&mut all, ObjectKind::Variable, &named.collect());
    }
    add_section(&mut all, ObjectKind::Queue, &folder.queues);
    add_section(&mut all, ObjectKind::Trigger, &folder.triggers);

    for (id, mut schedule) in all.clone().into_iter().filter(|(id, _)| id.kind == ObjectKind::Trigger) {
        schedule.fields.retain(|name, _| name == WORKFLOW || name == "file");
        if schedule.fields.is_empty() {
            continue;
        }
        let is_of_trigger =
            |name: &String| name == WORKFLOW || name == "file" || fields::TIMINGS.contains(&name.as_str());
        if folder.schedules.get(&id.name).is_some_and(|listed| listed.keys().any(is_of_trigger)) {
            return Err(invalid(format!(
                "schedule `{}` belongs to the trigger with that name, so it takes no workflow and no times",
                id.name
            )));
        }
        // The type of the events does not matter for its other settings.
        schedule.fields.insert("on".to_owned(), json!("trigger"));
        all.insert(
            ObjectKind::Schedule.named(id.name),
            Declared { origin: Origin::Trigger, is_listed: false, ..schedule },
        );
    }
    add_section(&mut all, ObjectKind::Schedule, &folder.schedules);
    Ok(all)
}

fn add_section(all: &mut BTreeMap<ObjectId, Declared>, kind: ObjectKind, section: &BTreeMap<String, Fields>) {
    for (name, fields) in section {
        let declared = all.entry(kind.named(name)).or_default();
        declared.fields.extend(fields.clone());
        declared.is_listed = true;
    }
}

fn of_workflows(folder: &Folder, catalog: &Catalog, site: &str) -> Result<BTreeMap<ObjectId, Declared>, Error> {
    let mut all = BTreeMap::new();
    for workflow in catalog.latest() {
        let name = without_version(&workflow.name);
        let mut fields = fields::of(json!({ WORKFLOW: name }));

        // A new version creates its schedule in any case.
        let schedule = ObjectKind::Schedule.named(name);
        if workflow.schedule_site.as_deref() == Some(site)
            && (workflow.is_new || !folder.skip.contains(&schedule.key()))
        {
            all.insert(schedule, Declared { fields: fields.clone(), origin: Origin::Deployment, is_listed: false });
        }

        let Some(start) = workflow.start.as_ref().filter(|start| start.site.as_ref().is_none_or(|own| own == site))
        else {
            continue;
        };
        let kind = if start.is_queue() { ObjectKind::Queue } else { ObjectKind::Trigger };
        let id = kind.named(&start.name);
        if folder.skip.contains(&id.key()) {
            continue;
        }
        if kind == ObjectKind::Trigger {
            fields.extend(fields::of(json!(start.trigger_settings()?)));
            fields.extend(fields::of(json!({ "poll": start.source })));
        } else {
            fields.insert("noRetryStatuses".to_owned(), json!(NO_RETRY_STATUSES));
        }
        if all.insert(id.clone(), Declared { fields, origin: Origin::Start, is_listed: false }).is_some() {
            return Err(invalid(format!("{name} and another workflow both start with {id}")));
        }
    }
    Ok(all)
}
