//! Keeps a plan from deleting a workflow that an object still names. All sites share it, so the unselected ones count too.

use std::collections::BTreeSet;

use fleet_core::{Error, ErrorKind};

use super::catalog::Catalog;
use super::comparison::Step;
use super::fields::{self, WORKFLOW};
use super::plan::{Plan, selected_sites};
use super::reading::Inventory;
use crate::views::folder::{ObjectAction, ObjectKind};
use crate::workflows::without_version;

fn deletes_workflow(step: &Step) -> bool {
    step.change.action == ObjectAction::Delete && step.change.object.kind == ObjectKind::Workflow
}

impl Plan {
    pub(super) async fn protect_used_workflows(&mut self, catalog: &Catalog) -> Result<(), Error> {
        if !self.sites.iter().any(|site| site.steps.iter().any(deletes_workflow)) {
            return Ok(());
        }

        let mut objects = Vec::new();
        let mut unread = Vec::new();
        for site in selected_sites(&self.calls, &["*".to_owned()]).await? {
            let remaining = match self.sites.iter().find(|selected| selected.view.name == site.name) {
                Some(selected) => selected.is_reached().then(|| selected.remaining.clone()),
                None => {
                    let calls = self.calls.clone().at_site(&site.name)?;
                    match Inventory::read(&calls, "", BTreeSet::from([ObjectKind::Queue, ObjectKind::Schedule])).await {
                        Ok(read) => Some(read.objects.into_iter().map(|(id, one)| (id, one.fields)).collect()),
                        Err(error) if error.kind == ErrorKind::Internal => return Err(error),
                        Err(_) => None,
                    }
                }
            };
            unread.extend(remaining.is_none().then(|| site.name.clone()));
            objects.extend(remaining.into_iter().flatten().map(|(id, fields)| (site.name.clone(), id, fields)));
        }

        for step in self.sites.iter_mut().flat_map(|site| &mut site.steps).filter(|step| deletes_workflow(step)) {
            let name = step.change.object.name.as_str();
            // After a revert, only a queue can depend on the version: schedules and triggers have a copy.
            let is_revert = catalog.find(without_version(name)).is_some();
            let user = objects.iter().find(|(_, id, fields)| {
                [WORKFLOW, "poll"].into_iter().filter_map(|setting| fields::text(fields, setting)).any(|used| {
                    match is_revert {
                        true => id.kind == ObjectKind::Queue && used == name,
                        false => without_version(used) == without_version(name),
                    }
                })
            });

            if let Some((site, user, _)) = user {
                step.refuse(format!("it has left the folder, but {user} at site {site} still uses it"));
            } else if !unread.is_empty() {
                step.change.action = if is_revert { ObjectAction::Delete } else { ObjectAction::Keep };
                step.change.note =
                    Some(format!("these sites could not be read, and may still use it: {}", unread.join(", ")));
            }
        }
        Ok(())
    }
}
