//! Turns an unpacked state into that of a new group with one voter, in which nothing starts.
//!
//! Invariant: all nodes of the backup are removed, so their certificates are void and they cannot write to the new group.

use fleet_core::limits::SCHEDULES_MAX;
use fleet_core::{Clock, Digest, Error, FleetId, SystemClock};
use fleet_model::command::{Action, Command};
use fleet_model::documents::command::{DocumentChange, DocumentCommand};
use fleet_model::jobs::command::ReleaseCause;
use fleet_model::jobs::record::CommandId;
use fleet_model::jobs::tables::JOB_SPECS;
use fleet_model::members::tables::KEYRING;
use fleet_model::schedules::command::ScheduleCommand;
use fleet_model::schedules::tables::SCHEDULES;
use fleet_model::site::record::Founding;
use fleet_model::site::tables::SITE;
use fleet_model::triggers::command::TriggerCommand;
use fleet_model::triggers::record::TriggerSource;
use fleet_model::triggers::tables::TRIGGERS;
use fleet_model::{jobs, members, schedules, triggers};
use fleet_site_access::documents;
use fleet_site_access::documents::Document;
use fleet_store::{StateRead, StateReader, StateTransaction};
use uuid::Uuid;

use crate::Unpacked;
use crate::archive::damaged;
use crate::integrity::each_job;
use crate::release::Restore;
use crate::unpack::unstored;

/// The lost site may have been recovered after the backup. The new epoch, and with it each fence, must be higher still.
const EPOCHS_SKIPPED: u64 = 100;

/// The result.
#[derive(Clone, Copy, Debug)]
pub struct Refounded {
    /// The epoch of the new group.
    pub epoch: u64,
    /// Number of paused schedules.
    pub schedules: usize,
    /// Number of paused triggers.
    pub triggers: usize,
}

impl Unpacked {
    /// Founds the site's group again as a part of `fleet`. It is held, and its schedules and triggers are paused.
    ///
    /// # Errors
    /// If the state is damaged or the store fails.
    pub async fn refound(&self, fleet: FleetId) -> Result<Refounded, Error> {
        let (actions, restore) = self.actions(&self.state()?)?;
        let founding = Founding { fleet, ..self.manifest.founding.clone() };
        let is_new_fleet = fleet != self.manifest.founding.fleet;
        let restored_at = restore.restored_at;
        let changed = self.store.apply(self.group(), move |state| {
            if is_new_fleet {
                remove_principals(state)?;
            }
            triggers::bequeath_files(state)?;
            schedules::doubt_job_times(state, restored_at)?;
            // The node writes new gossip keys at its first start, which old nodes do not have.
            state.remove(&KEYRING, &())?;
            let site = fleet_model::site::record::Site { founding: Some(founding), ..jobs::site(state)? };
            state.put(&SITE, &(), &site)
        });
        changed.await.map_err(unstored)?;
        let epoch = self.manifest.epoch.saturating_add(EPOCHS_SKIPPED);
        let commands = actions.into_iter().map(command).collect();
        fleet_replication::restore(&self.store, self.group(), epoch, commands).await.map_err(damaged)?;
        Ok(Refounded { epoch, schedules: restore.schedules.len(), triggers: restore.triggers.len() })
    }

    fn actions(&self, state: &StateReader) -> Result<(Vec<Action>, Restore), Error> {
        // A backup of a site that was not released yet has the names from the earlier restore.
        let mut restore = documents::get::<Restore>(state, Restore::NAME)?.map(|known| known.value).unwrap_or_default();
        (restore.backup_at, restore.restored_at) = (self.manifest.created_at, SystemClock.now());
        let mut actions = vec![Action::Hold { awaited: Vec::new() }];
        let limit = usize::try_from(SCHEDULES_MAX).unwrap_or(usize::MAX);
        for (name, schedule) in schedules::list(state, None, limit).map_err(damaged)? {
            if !schedule.is_paused {
                restore.schedules.push(name.clone());
                actions.push(Action::Schedule(Box::new(ScheduleCommand::pause(name))));
            }
        }
        for (name, trigger) in triggers::all(state).map_err(damaged)? {
            if !trigger.is_disabled {
                restore.triggers.push(name.clone());
                actions.push(Action::Trigger(Box::new(TriggerCommand::Enable { name, is_enabled: false })));
            }
        }
        each_job(state, |job, row| {
            let cause = ReleaseCause::Gone;
            actions.extend(row.assignment.map(|held| Action::Release { job, fence: held.fence, cause }));
            Ok(())
        })?;
        actions.extend(members::nodes(state).map_err(damaged)?.iter().map(|node| Action::RemoveNode { node: node.id }));
        let known = fleet_model::documents::row(state, Restore::KIND, Restore::NAME).map_err(damaged)?;
        let change = DocumentChange {
            key: (Restore::KIND.to_owned(), Restore::NAME.to_owned()),
            replaces: known.map(|row| Digest::of(row.value.as_slice())),
            value: Some(serde_json::to_vec(&restore).map_err(unstored)?.into()),
        };
        actions.push(Action::Documents(Box::new(DocumentCommand { changes: vec![change], events: Vec::new() })));
        Ok((actions, restore))
    }
}

/// A new fleet does not know which keys and users of the old one were revoked. So no playbook keeps their rights.
fn remove_principals(state: &mut StateTransaction<'_>) -> Result<(), fleet_store::Error> {
    let mut after = None;
    while let Some((job, mut spec)) = state.scan(&JOB_SPECS, &(), after.as_ref(), 1)?.pop() {
        if spec.mandate().is_some() {
            spec.set_mandate(None);
            state.put(&JOB_SPECS, &job, &spec)?;
        }
        after = Some(job);
    }
    let mut after = None;
    while let Some((name, mut schedule)) = state.scan(&SCHEDULES, &(), after.as_ref(), 1)?.pop() {
        schedule.plan.spec.set_mandate(None);
        state.put(&SCHEDULES, &name, &schedule)?;
        after = Some(name);
    }
    for (name, mut trigger) in triggers::all(state)? {
        if let TriggerSource::Poll(poll) = &mut trigger.source {
            poll.source.set_mandate(None);
            state.put(&TRIGGERS, &name, &trigger)?;
        }
    }
    Ok(())
}

pub(crate) fn command(action: Action) -> Command {
    Command { id: CommandId(Uuid::new_v4().as_u128()), at: SystemClock.now(), action }
}
