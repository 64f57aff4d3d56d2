//! The checks of scopes for folders. An ownership lets a later `--prune` delete its object, so it needs the same scope as a
//! change of that object.

use fleet_core::{Error, ErrorKind};
use fleet_operations::views::folder::{ObjectId, ObjectKind};
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_trust::caller::PeerIdentity;
use prost::Message;

use super::{Answer, Call};
use crate::elsewhere::message::good;

impl Call {
    pub(super) async fn preview_object(&self) -> Answer {
        self.check_preview(self.request()?).await?;
        self.edited(&self.message, |preview: &mut v1::ObjectPreview| self.hide_sites(preview.history.as_mut())).await
    }

    async fn check_preview(&self, request: v1::PreviewObjectRequest) -> Result<(), Error> {
        let v1::PreviewObjectRequest { name, workflow, queue, schedule, trigger } = request;
        self.require(trigger.is_none() || self.scope.has_whole_sites(), "trigger", &name)?;

        if queue.is_some() {
            self.check_queue_change(v1::PutQueueRequest { name, rules: queue, ..Default::default() })
        } else if schedule.is_some() {
            self.put_schedule(v1::PutScheduleRequest {
                name,
                workflow,
                plan: schedule,
                create: true,
                ..Default::default()
            })
            .await
        } else {
            self.file(&workflow).await.map(drop)
        }
    }

    /// A variable belongs to no queue.
    pub(super) fn own_variable(&self, namespace: String) -> Result<(), Error> {
        self.change_state(&v1::ChangeStateRequest { namespace, ..Default::default() })
    }

    /// Only a caller who may delete an object may decide which folder deletes it.
    pub(super) async fn put_ownership(&self, ownership: &v1::Ownership) -> Result<(), Error> {
        let deletion = match ObjectId::from_key(&ownership.object).map(|id| id.kind) {
            Some(ObjectKind::Variable) => Method::StatePutVariable,
            Some(ObjectKind::Queue) => Method::FleetControlQueue,
            Some(ObjectKind::Workflow) => Method::CatalogDeleteWorkflow,
            Some(ObjectKind::Trigger) => Method::FleetControlTrigger,
            Some(ObjectKind::Schedule) => Method::FleetControlSchedule,
            None => return Err(Error::new(ErrorKind::InvalidInput, "an ownership needs the kind of its object")),
        };
        if let Some(PeerIdentity::Key(holder)) = self.head.extensions.get::<PeerIdentity>()
            && !holder.rights.allow(deletion.rules())
        {
            let message = format!("the role {} does not include {}", holder.rights.role, deletion.rules().action);
            return Err(Error::new(ErrorKind::PermissionDenied, message));
        }
        if self.scope.is_unlimited() { Ok(()) } else { self.ownership(ownership).await }
    }

    async fn ownership(&self, ownership: &v1::Ownership) -> Result<(), Error> {
        let ObjectId { kind, name } =
            ObjectId::from_key(&ownership.object).ok_or_else(|| self.scope.refusal("the object"))?;
        match kind {
            ObjectKind::Variable => self.own_variable(name),
            ObjectKind::Queue => self.own_queue(&name),
            ObjectKind::Workflow => self.own_namespace(&name),
            ObjectKind::Trigger => self.require(self.scope.has_whole_sites(), "trigger", &name),
            // The ownership of a deleted schedule has no effect, so anybody may end it.
            ObjectKind::Schedule => {
                self.require(self.schedule(&name).await? || ownership.folder.is_empty(), "schedule", &name)
            }
        }
    }

    /// All ownerships in the scope, in one page. The name of a next page could be that of a foreign object.
    pub(super) async fn list_ownerships(&self) -> Answer {
        let mut request: v1::ListOwnershipsRequest = self.request()?;
        if !request.edits_of.is_empty() {
            self.ownership(&v1::Ownership { object: request.edits_of.clone(), ..Default::default() }).await?;
            let counted: v1::ListOwnershipsResponse = self.read(Method::FleetListOwnerships, request).await?;
            return Ok(good(&counted.encode_to_vec()));
        }

        let mut visible = v1::ListOwnershipsResponse::default();
        loop {
            let page: v1::ListOwnershipsResponse = self.read(Method::FleetListOwnerships, request).await?;
            for ownership in page.ownerships {
                match self.ownership(&ownership).await {
                    Ok(()) => visible.ownerships.push(ownership),
                    Err(error) if error.kind == ErrorKind::PermissionDenied => {}
                    Err(error) => return Err(error),
                }
            }

            if page.next.is_empty() {
                return Ok(good(&visible.encode_to_vec()));
            }
            request = v1::ListOwnershipsRequest { page: page.next, edits_of: String::new() };
        }
    }
}
