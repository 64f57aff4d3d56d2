//! Compares the desired objects with the present ones, and decides what happens to each. Pure.
//!
//! Invariant: an object is deleted only if its ownership names this folder and the time of the object's creation. So an object
//! is safe if it existed before, or if somebody has deleted it and created it again.

use std::collections::BTreeSet;

use fleet_core::Digest;
use serde_json::{Value, json};

use super::Application;
use super::declarations::Origin;
use super::fields::{self, Fields, WORKFLOW};
use super::previews::{Desired, secret_variable};
use super::reading::{Inventory, Present};
use super::views::{FieldChange, ObjectAction, ObjectChange, ObjectId, ObjectKind};
use crate::workflow_names::without_version;

/// A line of the plan, with all that its execution needs.
pub(super) struct Step {
    pub(super) change: ObjectChange,
    pub(super) desired: Option<Desired>,
    /// When the object was created that the plan has seen.
    pub(super) created_ms: Option<u64>,
    /// For a trigger, the time of the last change before the plan.
    changed_ms: Option<u64>,
    /// The settings that the plan has seen.
    pub(super) seen: Option<Fields>,
}

impl Step {
    pub(super) fn new(site: Option<&str>, object: ObjectId, action: ObjectAction, present: Option<&Present>) -> Self {
        let change =
            ObjectChange { site: site.map(str::to_owned), object, action, fields: Vec::new(), note: None, done: false };
        let seen = present.map(|present| present.fields.clone());
        let changed_ms = present.and_then(|present| present.changed_ms);
        Self { change, desired: None, created_ms: present.map(|present| present.created_ms), changed_ms, seen }
    }

    /// A setting that somebody else has changed since the plan was made, and that this step would overwrite or delete.
    ///
    /// `rewritten` has the settings of a schedule after this run has deployed its workflow. A move to one of the folder's
    /// `workflows` is no edit, because a schedule may follow the latest release.
    pub(super) fn overwritten_edit(
        &self,
        present: &Fields,
        rewritten: Option<&Fields>,
        workflows: &[String],
    ) -> Option<String> {
        let desired = self.desired.as_ref().map(|desired| &desired.fields);
        fields::differences(rewritten.or(self.seen.as_ref())?, present)
            .into_iter()
            .filter(|edit| edit.field != WORKFLOW || !workflows.iter().any(|name| edit.to == *name))
            .map(|edit| edit.field)
            .find(|name| desired.is_none_or(|desired| present.get(name) != desired.get(name)))
    }

    /// Whether this step would overwrite or delete the secret of a trigger that has changed since the plan was made.
    pub(super) fn may_lose_secret(&self, present: &Present) -> bool {
        self.changed_ms != present.changed_ms && self.desired.as_ref().is_none_or(|desired| desired.secret.is_some())
    }

    /// All that this step would replace, delete or write. A secret is left out, because a fingerprint would help to guess it.
    pub(super) fn content(&self) -> Value {
        let digest = |file: &[u8]| Digest::of(file).to_string();
        let written = self.desired.as_ref().map(|one| {
            json!([one.fields, one.is_stopped, one.schedule, digest(&one.file), one.poll_file.as_deref().map(digest)])
        });
        json!([self.seen, self.changed_ms, written])
    }

    /// Whether it only waits until its site has a deployed workflow.
    pub(super) fn is_arrival(&self) -> bool {
        self.change.object.kind == ObjectKind::Workflow && self.change.site.is_some()
    }

    pub(super) fn refuse(&mut self, reason: String) {
        self.change.action = ObjectAction::Refuse;
        self.change.fields.clear();
        self.change.note = Some(reason);
    }
}

/// The steps for the `desired` objects in their order, and then those for objects that have left the folder. An `Err` is the
/// reason why a declaration is invalid.
pub(super) fn compare(
    application: &Application,
    site: Option<&str>,
    desired: Vec<(ObjectId, Result<Desired, String>)>,
    inventory: &Inventory,
) -> Vec<Step> {
    let folder = application.folder.name.as_str();
    let declared: BTreeSet<ObjectId> = desired.iter().map(|(id, _)| id.clone()).collect();
    let mut steps = Vec::new();

    for (id, desired) in desired {
        let present = inventory.objects.get(&id);
        let other_owner = inventory.owner(&id).filter(|owner| *owner != folder && !application.take_over);
        let mut step = Step::new(site, id, ObjectAction::Create, present);
        match desired {
            Ok(desired) => decide(&mut step, desired, present, other_owner),
            Err(reason) => step.refuse(reason),
        }
        steps.push(step);
    }

    // A schedule goes before its queue.
    for (id, present) in inventory.objects.iter().rev() {
        if inventory.owner(id) == Some(folder) && !declared.contains(id) {
            let mut step = Step::new(site, id.clone(), ObjectAction::Delete, Some(present));
            if !application.prune && !application.prune_all {
                step.change.action = ObjectAction::Keep;
                step.change.note = Some("it is no longer in the folder; `--prune` deletes it".to_owned());
            }
            steps.push(step);
        }
    }
    steps
}

fn decide(step: &mut Step, desired: Desired, present: Option<&Present>, other_owner: Option<&str>) {
    let change = &mut step.change;
    let stopped = fields::stop_word(change.object.kind);
    let is_stopped = desired.is_stopped && change.object.kind != ObjectKind::Workflow;
    if let Some(present) = present {
        let hidden = |field: &String| FieldChange { field: field.clone(), from: Value::Null, to: Value::Null };
        change.fields = fields::differences(&present.fields, &desired.fields);
        change.fields.extend(desired.hidden_changes.iter().map(hidden));
        if is_stopped && !present.is_paused {
            change.fields.push(FieldChange { field: stopped.to_owned(), from: json!(false), to: json!(true) });
        }
        change.action = if change.fields.is_empty() { ObjectAction::Unchanged } else { ObjectAction::Update };
    }

    let pause = match present {
        Some(present) => present.is_paused.then(|| format!("it stays {stopped}")),
        None => creation_note(&desired, is_stopped.then_some(stopped)),
    };
    let foreign = other_owner.map(|owner| format!("folder `{owner}` has created it"));
    change.note = foreign.clone().or(pause).or_else(|| desired.note.clone());

    let foreign = foreign.map(|foreign| format!("{foreign}; change it there, or add `--take-over`"));
    let reason = obstacle(&change.object, &desired, present).or(foreign).filter(|_| change.action.is_change());
    if let Some(reason) = reason {
        step.refuse(reason);
    }
    step.desired = Some(desired);
}

/// What the reader of a plan must know about a new object.
fn creation_note(desired: &Desired, stopped: Option<&str>) -> Option<String> {
    let begins_stopped = stopped.map(|stopped| format!("it is created {stopped}"));
    let repeats = desired.fields.get("includeExisting") == Some(&Value::Bool(true));
    let repeats = repeats.then(|| "it remembers no items yet, so each existing item will start a job".to_owned());
    let notes: Vec<String> = begins_stopped.into_iter().chain(repeats).collect();
    (!notes.is_empty()).then(|| notes.join("; "))
}

/// Why `present` cannot become `desired`.
fn obstacle(id: &ObjectId, desired: &Desired, present: Option<&Present>) -> Option<String> {
    let lacks_secret =
        desired.secret.is_none() && fields::text(&desired.fields, "auth").is_some_and(|auth| auth != "none");
    let runs_another = |present: &Present| {
        fields::text(&present.fields, WORKFLOW).map(without_version)
            != fields::text(&desired.fields, WORKFLOW).map(without_version)
    };

    match present {
        None if lacks_secret => {
            Some(format!("a new webhook needs its secret, in {} or the parameter `secrets`", secret_variable(&id.name)))
        }
        Some(present) if present.origin == Origin::Trigger && desired.origin != Origin::Trigger => {
            Some("it belongs to a trigger that is not in the folder".to_owned())
        }
        Some(present) if desired.origin == Origin::Start && runs_another(present) => {
            Some("it exists for another workflow; give the start another name".to_owned())
        }
        _ => desired.obstacle.clone(),
    }
}

/// The ownerships that end: those of this folder whose objects are gone, and those that it takes away from others.
pub(super) fn released(application: &Application, steps: &[Step], inventory: &Inventory) -> Vec<ObjectId> {
    let is_declared = |id: &ObjectId| steps.iter().any(|step| step.desired.is_some() && step.change.object == *id);
    let ending =
        inventory.ownerships.iter().filter(|(id, ownership)| match ownership.folder == application.folder.name {
            true => inventory.owner(id).is_none(),
            false => application.take_over && is_declared(id),
        });
    ending.map(|(id, _)| id.clone()).collect()
}

#[cfg(test)]
mod tests {
    use fleet_protocol::pb::v1;

    use super::*;

    #[test]
    fn edit_since_the_plan_is_not_overwritten() {
        let seen = Present { fields: fields::of(json!({"workflow": "a/b:1", "everyMs": 1})), ..Present::default() };
        let wanted = fields::of(json!({"workflow": "a/b:2", "everyMs": 2}));
        let mut step = Step::new(None, ObjectKind::Schedule.named("a/b"), ObjectAction::Update, Some(&seen));
        step.desired = Some(Desired { fields: wanted, ..Desired::default() });

        for (present, expected) in [
            (json!({"workflow": "a/b:1", "everyMs": 1}), None),
            (json!({"workflow": "a/b:1", "everyMs": 2}), None),
            (json!({"workflow": "a/b:2", "everyMs": 1}), None),
            (json!({"workflow": "a/b:2", "everyMs": 3}), Some("everyMs")),
            (json!({"workflow": "a/b:1", "everyMs": 3}), Some("everyMs")),
            (json!({"workflow": "a/b:1"}), Some("everyMs")),
            (json!({"workflow": "a/b:1", "everyMs": 1, "queue": "night"}), Some("queue")),
            (json!({"workflow": "a/b:3", "everyMs": 1}), Some("workflow")),
        ] {
            let present = fields::of(present);
            assert_eq!(
                step.overwritten_edit(&present, None, &["a/b:2".to_owned()]).as_deref(),
                expected,
                "{present:?}"
            );
            assert_eq!(step.overwritten_edit(&present, Some(&present), &[]), None, "{present:?}");
        }
    }

    #[test]
    fn secret_that_was_set_since_the_plan_is_not_overwritten() {
        let trigger = |changed_ms: u64| Present { changed_ms: Some(changed_ms), ..Present::default() };
        let update = |changed_ms: u64, secret: Option<&str>| Step {
            desired: Some(Desired { secret: secret.map(str::to_owned), ..Desired::default() }),
            ..Step::new(None, ObjectKind::Trigger.named("hook"), ObjectAction::Update, Some(&trigger(changed_ms)))
        };

        assert!(update(1, Some("new")).may_lose_secret(&trigger(2)));
        assert!(!update(1, Some("new")).may_lose_secret(&trigger(1)));
        assert!(!update(1, None).may_lose_secret(&trigger(2)));
        assert_ne!(update(1, Some("new")).content(), update(2, Some("new")).content());
    }

    #[test]
    fn consent_covers_the_content_of_new_and_deleted_objects() {
        let value = |number: u32| fields::of(json!({ "value": number }));
        let id = || ObjectKind::Variable.named("a/b");
        let deletion = |number: u32| {
            let present = Present { fields: value(number), ..Present::default() };
            Step::new(None, id(), ObjectAction::Delete, Some(&present))
        };
        let creation = |number: u32| Step {
            desired: Some(Desired { fields: value(number), ..Desired::default() }),
            ..Step::new(None, id(), ObjectAction::Create, None)
        };

        assert_ne!(creation(1).content(), creation(2).content());
        assert_ne!(deletion(1).content(), deletion(2).content());
        assert_eq!(deletion(1).overwritten_edit(&value(1), None, &[]), None);
        assert_eq!(deletion(1).overwritten_edit(&value(2), None, &[]).as_deref(), Some("value"));
    }

    #[test]
    fn only_the_object_that_the_folder_created_is_deleted() {
        let mut inventory = Inventory::default();
        for (name, folder, created_ms) in [("own", "shop", 7), ("recreated", "shop", 6), ("foreign", "bank", 7)] {
            let ownership = v1::Ownership { object: String::new(), folder: folder.to_owned(), created_ms };
            inventory.ownerships.insert(ObjectKind::Queue.named(name), ownership);
        }
        for name in ["own", "recreated", "foreign", "manual"] {
            inventory.objects.insert(ObjectKind::Queue.named(name), Present { created_ms: 7, ..Present::default() });
        }
        let mut application = Application { prune: true, take_over: true, ..Application::default() };
        application.folder.name = "shop".to_owned();

        let steps = compare(&application, None, Vec::new(), &inventory);

        let changes: Vec<_> = steps.iter().map(|step| &step.change).collect();
        let expected =
            r#"[{"site":null,"kind":"queue","name":"own","action":"delete","fields":[],"note":null,"done":false}]"#;
        assert_eq!(serde_json::to_string(&changes).unwrap(), expected);
        assert_eq!(released(&application, &steps, &inventory), [ObjectKind::Queue.named("recreated")]);
    }
}
