//! Reads the objects of a site, and which folders have created them.

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use serde_json::json;

use super::declarations::Origin;
use super::fields::{self, Fields};
use super::views::{ObjectId, ObjectKind};
use crate::calls::Calls;
use crate::output::time_ms;
use crate::queues::views::Queue;
use crate::schedules::views::Schedule;
use crate::state::variables;
use crate::state::variables::views::Variable;
use crate::triggers::views::Trigger;
use crate::workflows::start::if_present;
use crate::workflows::views::Workflow;
use crate::{Nothing, queues, schedules, triggers, workflows};

/// An object that exists.
#[derive(Clone, Default)]
pub(super) struct Present {
    pub(super) fields: Fields,
    pub(super) created_ms: u64,
    /// When a trigger was last changed. Nothing else shows that it has a new secret.
    pub(super) changed_ms: Option<u64>,
    pub(super) origin: Origin,
    pub(super) is_paused: bool,
}

impl Present {
    fn new(fields: Fields, created_at: &Option<String>) -> Self {
        Self { fields, created_ms: time_ms(created_at).unwrap_or_default(), ..Self::default() }
    }

    fn variable(variable: &Variable) -> Self {
        Self::new(fields::of(json!({ "value": variable.value })), &variable.created_at)
    }

    fn queue(queue: &Queue) -> Self {
        Self { is_paused: queue.paused, ..Self::new(fields::of(json!(queue.rules)), &queue.created_at) }
    }

    pub(super) fn workflow(workflow: &Workflow) -> Self {
        Self::new(fields::of(json!({ "digest": workflow.digest, "trusted": workflow.trusted })), &workflow.deployed_at)
    }

    fn trigger(trigger: &Trigger) -> Self {
        Self {
            is_paused: !trigger.enabled,
            changed_ms: time_ms(&trigger.changed_at),
            ..Self::new(fields::of_trigger(trigger), &trigger.created_at)
        }
    }

    fn schedule(schedule: &Schedule) -> Self {
        let origin = match schedule {
            Schedule { of_trigger: true, .. } => Origin::Trigger,
            Schedule { deployed: true, .. } => Origin::Deployment,
            _ => Origin::Plain,
        };
        let fields = fields::of_schedule(schedule.workflow.as_deref(), &schedule.plan, schedule.of_trigger);
        Self { origin, is_paused: schedule.paused, ..Self::new(fields, &schedule.created_at) }
    }
}

/// The objects of a site or of the catalog.
#[derive(Default)]
pub(super) struct Inventory {
    pub(super) objects: BTreeMap<ObjectId, Present>,
    pub(super) ownerships: BTreeMap<ObjectId, v1::Ownership>,
    /// The kinds that the caller may not list.
    pub(super) hidden: Vec<ObjectKind>,
}

impl Inventory {
    /// Reads all objects of a site. The caller must be allowed to list the `needed` kinds, and those that `folder` has created.
    pub(super) async fn read(calls: &Calls, folder: &str, mut needed: BTreeSet<ObjectKind>) -> Result<Self, Error> {
        let mut inventory = Self { ownerships: ownerships(calls).await?, ..Self::default() };
        inventory.ownerships.retain(|id, _| id.kind != ObjectKind::Workflow);
        needed.extend(inventory.ownerships.iter().filter(|(_, one)| one.folder == folder).map(|(id, _)| id.kind));

        for kind in ObjectKind::ALL {
            match list(calls, kind).await {
                Err(error) if error.kind == ErrorKind::PermissionDenied && !needed.contains(&kind) => {
                    inventory.hidden.push(kind)
                }
                listed => inventory.objects.extend(listed?.into_iter().map(|(name, one)| (kind.named(name), one))),
            }
        }
        Ok(inventory)
    }

    /// Adds the input of the schedule `id`, which a list omits.
    pub(super) async fn complete(&mut self, calls: &Calls, id: &ObjectId) -> Result<(), Error> {
        if id.kind == ObjectKind::Schedule && self.objects.remove(id).is_some() {
            self.objects.extend(find(calls, id).await?.map(|present| (id.clone(), present)));
        }
        Ok(())
    }

    /// The folder that has created the object which now has this name.
    pub(super) fn owner(&self, id: &ObjectId) -> Option<&str> {
        let ownership = self.ownerships.get(id)?;
        (ownership.created_ms == self.objects.get(id)?.created_ms).then_some(ownership.folder.as_str())
    }
}

pub(super) async fn ownerships(calls: &Calls) -> Result<BTreeMap<ObjectId, v1::Ownership>, Error> {
    let mut all = BTreeMap::new();
    let mut page = String::new();
    loop {
        let request = v1::ListOwnershipsRequest { page, edits_of: String::new() };
        let found = calls.fleet(FleetClient::list_ownerships, request).await?;
        all.extend(found.ownerships.into_iter().filter_map(|one| Some((ObjectId::from_key(&one.object)?, one))));
        if found.next.is_empty() {
            return Ok(all);
        }
        page = found.next;
    }
}

async fn list(calls: &Calls, kind: ObjectKind) -> Result<Vec<(String, Present)>, Error> {
    let mut all = Vec::new();
    match kind {
        // They belong to the catalog.
        ObjectKind::Workflow => {}
        ObjectKind::Variable => {
            let found = variables::LIST.call(calls.clone(), variables::Selection::default()).await?.variables;
            all.extend(found.iter().map(|one| (format!("{}/{}", one.namespace, one.name), Present::variable(one))));
        }
        ObjectKind::Queue => {
            let found = queues::LIST.call(calls.clone().with_shared_counts(), Nothing {}).await?.queues;
            all.extend(found.iter().map(|one| (one.name.clone(), Present::queue(one))));
        }
        ObjectKind::Trigger => {
            let found = triggers::LIST.call(calls.clone(), Nothing {}).await?.triggers;
            all.extend(found.iter().map(|one| (one.name.clone(), Present::trigger(one))));
        }
        ObjectKind::Schedule => {
            let mut next = Some(String::new());
            while let Some(page) = next {
                let found = schedules::LIST.call(calls.clone(), schedules::Page { limit: 0, page }).await?;
                all.extend(found.schedules.iter().map(|one| (one.name.clone(), Present::schedule(one))));
                next = found.next;
            }
        }
    }
    Ok(all)
}

pub(super) async fn find(calls: &Calls, id: &ObjectId) -> Result<Option<Present>, Error> {
    let calls = calls.clone();
    let name = id.name.clone();
    if_present(match id.kind {
        ObjectKind::Variable => {
            variables::GET.call(calls, which_variable(&name)).await.map(|one| Present::variable(&one))
        }
        ObjectKind::Queue => queues::GET
            .call(calls.with_shared_counts(), queues::Which { queue: name })
            .await
            .map(|one| Present::queue(&one)),
        ObjectKind::Workflow => {
            workflows::GET.call(calls, which_workflow(&name)).await.map(|one| Present::workflow(&one))
        }
        ObjectKind::Trigger => {
            triggers::GET.call(calls, triggers::Which { trigger: name }).await.map(|one| Present::trigger(&one))
        }
        ObjectKind::Schedule => {
            schedules::GET.call(calls, schedules::Which { schedule: name }).await.map(|one| Present::schedule(&one))
        }
    })
}

pub(super) fn which_variable(name: &str) -> variables::Which {
    let (namespace, name) = name.split_once('/').unwrap_or_default();
    variables::Which { namespace: namespace.to_owned(), name: name.to_owned() }
}

pub(super) fn which_workflow(name: &str) -> workflows::Which {
    let (namespace, rest) = name.split_once('/').unwrap_or_default();
    let (name, version) = rest.split_once(':').unwrap_or_default();
    workflows::Which { namespace: namespace.to_owned(), name: name.to_owned(), version: version.to_owned() }
}
