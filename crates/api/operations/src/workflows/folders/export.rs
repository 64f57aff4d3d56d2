//! Describes a site as a folder whose plan is empty.
//!
//! A declaration begins with the settings that have no default. It then gets each setting in which its preview differs from the
//! object. So it is short, and the site has confirmed it. No response of a site has a secret, so the folder has none.

use std::collections::BTreeSet;

use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use uuid::Uuid;

use super::catalog::{Catalog, latest_first};
use super::declarations::{self, Declared, Origin};
use super::fields::{self, Fields, TIMINGS, WORKFLOW};
use super::plan::{check_name, scope_of, selected_sites};
use super::previews::{Previewer, refusal};
use super::reading::{Inventory, Present, which_variable};
use super::views::{FieldChange, ObjectId, ObjectKind};
use super::{Folder, invalid};
use crate::calls::Calls;
use crate::output::document;
use crate::workflow_names::without_version;
use crate::workflows;

/// With the times of a schedule, the settings that have no default, or another one at each site.
const ESSENTIAL: [&str; 13] = [
    WORKFLOW,
    "value",
    "zone",
    "input",
    "auth",
    "sender",
    "form",
    "directory",
    "mail",
    "lookBackMs",
    "poll",
    "itemKey",
    "includeExisting",
];
/// One setting can change the default of another.
const ROUNDS_MAX: usize = 4;

#[derive(Default, Deserialize, JsonSchema)]
pub struct Selection {
    /// Name of the folder. The default is the name of the site with a random suffix.
    pub name: Option<String>,
}

/// A site as a folder.
#[derive(Default, JsonSchema, Serialize)]
pub struct ExportedFolder {
    /// The input for `apply`.
    pub folder: Folder,
    /// The objects that a folder cannot describe, each with the reason.
    pub omitted: Vec<String>,
    /// The objects that are not in the folder because of the caller's role or scope.
    pub forbidden: Vec<String>,
}

pub(super) async fn export(calls: Calls, selection: Selection) -> Result<ExportedFolder, Error> {
    let site = selected_sites(&calls, &[]).await?.pop().unwrap_or_default().name;
    let home = calls.clone().at_own_site();
    let mut exported = ExportedFolder::default();
    // Folders with the same name would prune the objects of each other.
    exported.folder.name = selection.name.unwrap_or_else(|| format!("{site:.50}-{:08x}", Uuid::new_v4().as_fields().0));
    check_name(&exported.folder.name)?;
    exported.add_workflows(&home).await?;

    let catalog = Box::pin(Catalog::read(&home, &exported.folder)).await?;
    let previewer = Previewer { calls: &calls, catalog: &catalog };
    let mut inventory = Inventory::read(&calls, "", BTreeSet::new()).await?;
    exported.forbidden.extend(inventory.hidden.iter().map(|kind| format!("all {}s", kind.as_str())));
    let scope = Box::pin(scope_of(&home)).await?;
    if !scope.has_whole_sites() {
        exported.forbidden.push(format!("any objects outside your scope ({scope})"));
    }

    for kind in ObjectKind::ALL {
        let implied = declarations::all(&exported.folder, &catalog, &site)?;
        let missing = implied.keys().filter(|id| id.kind == kind && !inventory.objects.contains_key(*id));
        exported.folder.skip.extend(missing.map(ObjectId::key));

        let ids: Vec<ObjectId> = inventory.objects.keys().filter(|id| id.kind == kind).cloned().collect();
        for id in ids {
            inventory.complete(&calls, &id).await?;
            // The default queue has no time of creation until it gets rules.
            let Some(present) = inventory.objects.get(&id).filter(|one| one.created_ms > 0) else { continue };
            let implied = implied.get(&id);
            if present.origin == Origin::Trigger && implied.is_none() {
                continue;
            }

            match Box::pin(declare(&previewer, &id, present, implied)).await {
                Ok(fields) if fields.is_empty() && implied.is_some() => {}
                Ok(fields) => exported.add(id, fields),
                Err(error) => {
                    match error.kind {
                        ErrorKind::PermissionDenied => exported.forbidden.push(id.to_string()),
                        _ => exported.omitted.push(format!("{id}: {}", refusal(error)?)),
                    }
                    exported.folder.skip.extend(implied.map(|_| id.key()));
                }
            }
        }
    }
    Ok(exported)
}

impl ExportedFolder {
    async fn add_workflows(&mut self, calls: &Calls) -> Result<(), Error> {
        let mut all = workflows::LIST
            .call(calls.clone(), workflows::List { with_files: true, ..Default::default() })
            .await?
            .workflows;
        all.sort_by(|one, other| latest_first(&one.workflow, &other.workflow));

        let mut named = BTreeSet::new();
        for one in all {
            if !one.trusted {
                self.omitted.push(format!("workflow {}: no trusted site has deployed it", one.workflow));
                continue;
            }
            let name = without_version(&one.workflow);
            let version = if named.insert(name.to_owned()) { String::new() } else { format!("@{}", one.version) };
            let text = one.file.unwrap_or_default();
            let extension = if serde_json::from_str::<Value>(&text).is_ok() { "json" } else { "yaml" };
            self.folder.workflows.insert(format!("workflows/{name}{version}.{extension}"), text);
        }
        Ok(())
    }

    fn add(&mut self, id: ObjectId, fields: Fields) {
        let section = match id.kind {
            ObjectKind::Queue => &mut self.folder.queues,
            ObjectKind::Trigger => &mut self.folder.triggers,
            ObjectKind::Schedule => &mut self.folder.schedules,
            ObjectKind::Variable | ObjectKind::Workflow => {
                let which = which_variable(&id.name);
                self.folder
                    .variables
                    .entry(which.namespace)
                    .or_default()
                    .insert(which.name, json!(fields.get("value")));
                return;
            }
        };
        section.insert(id.name, fields);
    }
}

/// The settings that the folder must list for `present`, in addition to those that are `implied`.
async fn declare(
    previewer: &Previewer<'_>,
    id: &ObjectId,
    present: &Present,
    implied: Option<&Declared>,
) -> Result<Fields, Error> {
    let mut listed = present.fields.clone();
    listed.retain(|name, _| {
        implied.is_none() && (ESSENTIAL.contains(&name.as_str()) || TIMINGS.contains(&name.as_str()))
    });
    // Without a version, the object gets the next version that the folder brings.
    for (_, value) in listed
        .iter_mut()
        .filter(|(name, _)| id.kind != ObjectKind::Queue && [WORKFLOW, "poll"].contains(&name.as_str()))
    {
        let name = without_version(value.as_str().unwrap_or_default()).to_owned();
        if previewer.catalog.find(&name).is_some_and(|latest| *value == latest.name) {
            *value = name.into();
        }
    }

    let mut has_own_definition = false;
    for _ in 0..ROUNDS_MAX {
        let is_unknown = fields::text(&listed, WORKFLOW).is_some_and(|name| !previewer.catalog.has(name));
        if has_own_definition || (is_unknown && id.kind != ObjectKind::Queue) {
            listed.insert(WORKFLOW.to_owned(), definition(previewer.calls, &id.name).await?);
        }
        let mut declared = implied.cloned().unwrap_or_default();
        declared.fields.extend(listed.clone());

        let desired = Box::pin(previewer.desired(id, &declared, None)).await?;
        if desired.hidden_changes.iter().any(|setting| setting == "poll") {
            return Err(invalid("it polls another definition than the deployed one"));
        }
        let changes = fields::differences(&desired.fields, &present.fields);
        has_own_definition = !desired.hidden_changes.is_empty();
        if changes.is_empty() && !has_own_definition {
            listed.extend(present.is_paused.then(|| (fields::stop_word(id.kind).to_owned(), Value::Bool(true))));
            return Ok(listed);
        }

        for FieldChange { field, from, to } in changes {
            let value = if to.is_null() { fields::removal(id.kind, &field, &from) } else { Some(to) };
            listed.extend(value.map(|value| (field, value)));
        }
    }
    Err(invalid("no declaration gives its settings"))
}

/// The workflow of a schedule or trigger that was created from a file.
async fn definition(calls: &Calls, name: &str) -> Result<Value, Error> {
    let request = v1::ListSchedulesRequest { name: name.to_owned(), definition: true, ..Default::default() };
    let definition = document(&calls.fleet(FleetClient::list_schedules, request).await?.definition);
    Some(definition)
        .filter(Value::is_object)
        .ok_or_else(|| Error::new(ErrorKind::NotFound, "the site does not show its workflow"))
}
