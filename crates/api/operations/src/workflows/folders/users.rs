//! Keeps a plan from deleting a workflow that an object or a parent still names.
//!
//! All sites share it, so the unselected ones count too.

use std::collections::BTreeSet;

use fleet_core::{Error, ErrorKind};

use super::catalog::{Catalog, latest_first};
use super::comparison::Step;
use super::fields::{self, Fields, WORKFLOW};
use super::located;
use super::plan::{Plan, scope_of, selected_sites};
use super::reading::Inventory;
use super::views::{ObjectAction, ObjectId, ObjectKind};
use crate::submission::Source;
use crate::workflow_names::without_version;
use crate::workflows;

/// The child of a parent whose code chooses its children while it runs.
const ANY_CHILD: &str = "*";

/// The calls of the parents that can still start after a plan.
#[derive(Default)]
struct Children {
    /// Each parent with each workflow that it calls.
    pairs: Vec<(String, String)>,
    /// The parents that the caller may not inspect.
    unread: Vec<String>,
}

impl Children {
    /// Adds the parents that may call any workflow to the note of a deletion. A refusal would prevent all pruning.
    fn note_possible_parents(&self, step: &mut Step) {
        let open = self.pairs.iter().filter(|(_, child)| child == ANY_CHILD);
        let parents: Vec<&str> = open.map(|(parent, _)| parent.as_str()).collect();
        if parents.is_empty() || !deletes_workflow(step) {
            return;
        }

        let mut notes = Vec::from_iter(step.change.note.take());
        notes.push(format!(
            "these workflows do not list their `children`, and may still call it: {}",
            parents.join(", ")
        ));
        step.change.note = Some(notes.join("; "));
    }
}

pub(super) fn deletes_workflow(step: &Step) -> bool {
    step.change.action == ObjectAction::Delete && step.change.object.kind == ObjectKind::Workflow
}

/// Names the `hidden` kinds of objects at `site` that can use a workflow.
fn hidden_users(site: &str, hidden: &[ObjectKind]) -> Vec<String> {
    let users = hidden.iter().filter(|kind| **kind != ObjectKind::Variable);
    users.map(|kind| format!("the {}s at site {site}", kind.as_str())).collect()
}

/// An object with the name of its site and its settings.
type SiteObject = (String, ObjectId, Fields);

impl Plan {
    pub(super) async fn protect_used_workflows(&mut self, catalog: &Catalog) -> Result<(), Error> {
        if !self.sites.iter().any(|site| site.steps.iter().any(deletes_workflow)) {
            return Ok(());
        }

        let (objects, mut unread) = Box::pin(self.remaining_objects()).await?;
        let running =
            objects.iter().flat_map(|(.., fields)| [WORKFLOW, "poll"].map(|setting| fields::text(fields, setting)));
        let running = running.flatten().map(str::to_owned).collect();
        let children = self.children(catalog, running).await?;
        unread.extend(children.unread.iter().map(|parent| format!("workflow {parent}")));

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
            let parent = children
                .pairs
                .iter()
                .find(|(_, child)| child == name || (!is_revert && child == without_version(name)));

            if let Some((parent, _)) = parent {
                step.refuse(format!("it has left the folder, but workflow {parent} still calls it"));
            } else if let Some((site, user, _)) = user {
                step.refuse(format!("it has left the folder, but {user} at site {site} still uses it"));
            } else if !unread.is_empty() {
                step.change.action = if is_revert { ObjectAction::Delete } else { ObjectAction::Keep };
                step.change.note =
                    Some(format!("these could not be read, and may still use it: {}", unread.join(", ")));
            }
            children.note_possible_parents(step);
        }
        Ok(())
    }

    /// The objects of all sites after the run, and the names of what could not be read.
    async fn remaining_objects(&self) -> Result<(Vec<SiteObject>, Vec<String>), Error> {
        let mut hidden: Vec<String> = Vec::new();
        let mut objects = Vec::new();
        let mut unread = Vec::new();
        for site in selected_sites(&self.calls, &["*".to_owned()]).await? {
            let remaining = match self.sites.iter().find(|selected| selected.view.name == site.name) {
                Some(selected) => {
                    hidden.extend(hidden_users(&site.name, &selected.hidden));
                    selected.is_reached().then(|| selected.remaining.clone())
                }
                None => {
                    let calls = self.calls.clone().at_site(&site.name)?;
                    match Inventory::read(&calls, "", BTreeSet::from([ObjectKind::Queue, ObjectKind::Schedule])).await {
                        Ok(read) => {
                            hidden.extend(hidden_users(&site.name, &read.hidden));
                            Some(read.objects.into_iter().map(|(id, one)| (id, one.fields)).collect())
                        }
                        Err(error) if error.kind == ErrorKind::Internal => return Err(error),
                        Err(_) => None,
                    }
                }
            };
            unread.extend(remaining.is_none().then(|| format!("site {}", site.name)));
            objects.extend(remaining.into_iter().flatten().map(|(id, fields)| (site.name.clone(), id, fields)));
        }

        // A team can never list triggers, so it could never prune. It gets the warning about its scope instead.
        if !hidden.is_empty() && Box::pin(scope_of(&self.calls)).await?.has_whole_sites() {
            unread.extend(hidden);
        }
        Ok((objects, unread))
    }

    /// The parents are the latest versions, the `running` ones, and the versions that those call.
    async fn children(&self, catalog: &Catalog, mut running: Vec<String>) -> Result<Children, Error> {
        let mut remaining: BTreeSet<String> = catalog.inventory.objects.keys().map(|id| id.name.clone()).collect();
        for step in self.sites.iter().flat_map(|site| &site.steps) {
            if deletes_workflow(step) {
                remaining.remove(&step.change.object.name);
            } else if step.change.object.kind == ObjectKind::Workflow {
                remaining.insert(step.change.object.name.clone());
            }
        }
        let mut latest: Vec<String> = remaining.iter().cloned().collect();
        latest.sort_by(|one, other| latest_first(one, other));
        latest.dedup_by(|one, other| without_version(one) == without_version(other));
        running.extend(latest);

        let mut found = Children::default();
        while let Some(parent) = running.pop() {
            if !remaining.remove(&parent) {
                continue;
            }
            let children = match catalog.find(&parent) {
                Some(workflow) => workflow.children.clone(),
                None => match self.deployed_children(&parent).await {
                    Ok(children) => children,
                    Err(error) if error.kind == ErrorKind::PermissionDenied => {
                        found.unread.push(parent);
                        continue;
                    }
                    Err(error) => return Err(located(error, &format!("find the workflows that {parent} calls"))),
                },
            };
            found.pairs.extend(children.iter().map(|child| (parent.clone(), child.clone())));
            running.extend(children);
        }
        Ok(found)
    }

    async fn deployed_children(&self, parent: &str) -> Result<Vec<String>, Error> {
        let file = Source::deployed(parent.to_owned()).required(&self.calls).await?;
        match workflows::preview(&self.calls, file).await {
            // A file that the site no longer accepts starts no jobs.
            Err(error) if error.kind == ErrorKind::InvalidInput => Ok(Vec::new()),
            preview => Ok(preview?.children),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hidden_triggers_may_use_a_workflow_but_variables_cannot() {
        assert_eq!(hidden_users("a", &[ObjectKind::Variable, ObjectKind::Trigger]), ["the triggers at site a"]);
    }

    #[test]
    fn deletion_names_the_parents_that_may_call_any_workflow() {
        let noted = "earlier; these workflows do not list their `children`, and may still call it: a/parent:1.0.0";
        for (child, action, expected) in [
            ("*", ObjectAction::Delete, noted),
            ("*", ObjectAction::Refuse, "earlier"),
            ("a/other", ObjectAction::Delete, "earlier"),
        ] {
            let children =
                Children { pairs: vec![("a/parent:1.0.0".to_owned(), child.to_owned())], unread: Vec::new() };
            let mut step = Step::new(None, ObjectKind::Workflow.named("a/child:1.0.0"), action, None);
            step.change.note = Some("earlier".to_owned());

            children.note_possible_parents(&mut step);
            assert_eq!((step.change.action, step.change.note.as_deref()), (action, Some(expected)));
        }
    }
}
