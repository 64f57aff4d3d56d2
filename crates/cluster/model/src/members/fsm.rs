//! Nodes of the site: admission, drain and removal.

pub(crate) mod token;
pub(crate) mod trust;

use fleet_core::{NodeId, Timestamp};

use crate::command::{Outcome, Refusal};
use crate::fsm::Event;
use crate::fsm::scope::{Halt, Scope};
use crate::members::command::NodeAdmission;
use crate::members::record::{NodeRecord, NodeStanding};
use crate::members::tables::NODES;
use crate::site::fsm::check_site;
use crate::{members, triggers};

/// A checked admission.
pub(crate) struct Admission {
    record: NodeRecord,
    is_new: bool,
    replaced: Option<NodeRecord>,
}

/// Admits a node, or updates the properties of an admitted node.
pub(crate) fn put(scope: &mut Scope<'_, '_>, admission: &NodeAdmission) -> Result<Outcome, Halt> {
    let checked = check(scope, admission)?;
    admit(scope, checked)
}

/// Checks an admission against the known nodes, without changes.
pub(crate) fn check(scope: &Scope<'_, '_>, admission: &NodeAdmission) -> Result<Admission, Halt> {
    check_site(scope, &admission.profile.site)?;
    let known = members::node(scope.transaction, admission.node)?;
    if known.as_ref().is_some_and(|known| known.standing == NodeStanding::Removed) {
        return Err(Refusal::NodeRemoved(admission.node).into());
    }
    let namesake = members::node_named(scope.transaction, &admission.profile.name)?
        .filter(|namesake| namesake.id != admission.node);
    if let Some(namesake) = &namesake
        && admission.replaces != Some(namesake.id)
    {
        let name = admission.profile.name.clone();
        return Err(Refusal::NameTaken { name, node: namesake.id }.into());
    }
    let record = NodeRecord {
        id: admission.node,
        profile: admission.profile.clone(),
        certificate: admission.certificate.clone().or_else(|| known.as_ref()?.certificate.clone()),
        standing: known.as_ref().map_or(NodeStanding::Active, |known| known.standing),
        joined_at: known.as_ref().map_or(scope.now, |known| known.joined_at),
    };
    Ok(Admission { is_new: known.as_ref() != Some(&record), record, replaced: namesake })
}

/// Carries out a checked admission.
pub(crate) fn admit(scope: &mut Scope<'_, '_>, admission: Admission) -> Result<Outcome, Halt> {
    if let Some(replaced) = admission.replaced {
        expel(scope, replaced)?;
    }
    if !admission.is_new {
        return Ok(Outcome::Unchanged);
    }
    if let Some(certificate) = &admission.record.certificate {
        trust::note_issued(scope, admission.record.id, &certificate.serial)?;
    }
    scope.transaction.put(&NODES, &admission.record.id, &admission.record)?;
    scope.emit(Event::NodeChanged { node: admission.record.id });
    Ok(Outcome::Done)
}

/// Stops assigning jobs to `node`.
pub(crate) fn drain(scope: &mut Scope<'_, '_>, node: NodeId, deadline: Option<Timestamp>) -> Result<Outcome, Halt> {
    set_standing(scope, node, NodeStanding::Draining { deadline })
}

/// Assigns jobs to `node` again.
pub(crate) fn undrain(scope: &mut Scope<'_, '_>, node: NodeId) -> Result<Outcome, Halt> {
    set_standing(scope, node, NodeStanding::Active)
}

fn set_standing(scope: &mut Scope<'_, '_>, node: NodeId, standing: NodeStanding) -> Result<Outcome, Halt> {
    let mut record = members::node(scope.transaction, node)?.ok_or(Refusal::NodeUnknown(node))?;
    if record.standing == NodeStanding::Removed {
        return Err(Refusal::NodeRemoved(node).into());
    }
    if record.standing == standing {
        return Ok(Outcome::Unchanged);
    }
    record.standing = standing;
    scope.transaction.put(&NODES, &node, &record)?;
    scope.emit(Event::NodeChanged { node });
    Ok(Outcome::Done)
}

/// Removes `node` permanently and revokes all its certificates. Its jobs are released when their leases end.
pub(crate) fn remove(scope: &mut Scope<'_, '_>, node: NodeId) -> Result<Outcome, Halt> {
    let record = members::node(scope.transaction, node)?.ok_or(Refusal::NodeUnknown(node))?;
    if record.standing == NodeStanding::Removed {
        return Ok(Outcome::Unchanged);
    }
    expel(scope, record)?;
    Ok(Outcome::Done)
}

fn expel(scope: &mut Scope<'_, '_>, mut record: NodeRecord) -> Result<(), Halt> {
    record.standing = NodeStanding::Removed;
    trust::revoke_issued(scope, record.id)?;
    triggers::fsm::node_removed(scope, record.id)?;
    scope.transaction.put(&NODES, &record.id, &record)?;
    scope.emit(Event::NodeChanged { node: record.id });
    Ok(())
}
