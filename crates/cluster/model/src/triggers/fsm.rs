//! Triggers: their settings, their events, and the files and messages that they have reported.
//!
//! If a trigger has a schedule of its own, the entry that stores an event also creates the job, or stores a start that
//! waits. So an accepted request always gets its job, and a refused one can be repeated.
//!
//! Invariant: rows in `SEEN_FILES` belong to an existing trigger, or have a row in `LEFT_FILES`. Commands that fire
//! timers delete the latter, a limited number at a time.

mod files;
mod polling;

use fleet_core::limits::{PURGED_ROWS_PER_ENTRY_MAX, TRIGGERS_MAX};
use fleet_core::{Digest, NodeId};
use fleet_store::{Content, Error, StateRead};

use crate::command::{ManagedObject, Outcome, Refusal};
use crate::events::EVERY_TYPE;
use crate::events::command::Publication;
use crate::events::record::{Awaited, EventOrigin, OriginKind};
use crate::events::tables::EVENT_KEYS;
use crate::fsm::Event;
use crate::fsm::scope::{Halt, Scope};
use crate::schedules::command::ScheduleCommand;
use crate::schedules::record::Schedule;
use crate::triggers::command::TriggerCommand;
use crate::triggers::record::{Trigger, TriggerStats};
use crate::triggers::tables::{FILE_STARTS, LEFT_FILES, SEEN_FILES, TRIGGERS};
use crate::{events, schedules, since, triggers};

/// Applies a command about triggers.
pub(crate) fn apply(scope: &mut Scope<'_, '_>, command: &TriggerCommand) -> Result<Outcome, Halt> {
    match command {
        TriggerCommand::Put { name, trigger, is_new } => put(scope, name, trigger, *is_new),
        TriggerCommand::PutPolling { name, trigger, is_new, definition } => {
            polling::put(scope, name, trigger, *is_new, definition.as_ref())
        }
        TriggerCommand::Poll { name, id, number, step } => {
            let known = load_exact(scope, name, *id)?;
            polling::apply(scope, name, &known, *number, step)
        }
        TriggerCommand::Enable { name, is_enabled } => {
            let known = load(scope, name)?;
            let mut wanted = Trigger { is_disabled: !is_enabled, ..known.clone() };
            if *is_enabled && !known.is_disabled && polling::clear_lasting_error(scope, known.id)? {
                wanted.stats.error.clear();
            }
            change(scope, name, &known, wanted)
        }
        TriggerCommand::Delete { name } => delete(scope, name),
        TriggerCommand::Fire { name, id, publication, input, file, added } => {
            let known = load_exact(scope, name, *id)?;
            let report = file.map(|(node, path, file)| files::Report {
                node,
                path,
                file,
                fingerprint: &added.fingerprint,
                has_copy: added.has_copy,
            });
            fire(scope, name, &known, publication, input.as_ref(), report.as_ref())
        }
        TriggerCommand::ForgetFiles { name, id, node, files: paths } => {
            let known = load_exact(scope, name, *id)?;
            let mut outcome = Outcome::Unchanged;
            for path in paths {
                if files::remove(scope, name, &known, *node, *path)? {
                    outcome = Outcome::Done;
                }
            }
            Ok(outcome)
        }
        TriggerCommand::NoteError { name, id, error } => {
            let known = load_exact(scope, name, *id)?;
            let stats = TriggerStats { error: error.clone(), ..known.stats.clone() };
            change(scope, name, &known, Trigger { stats, ..known.clone() })
        }
        TriggerCommand::Advance { name, id, from, to, event } => {
            let known = load_exact(scope, name, *id)?;
            if known.mail().is_none_or(|mail| Digest::of(mail.cursor.as_bytes()) != *from) {
                return Ok(Outcome::Unchanged);
            }
            let moved = Trigger { source: known.source_at(to), ..known.clone() };
            match event {
                Some((publication, input)) => fire(scope, name, &moved, publication, input.as_ref(), None),
                None => change(scope, name, &known, moved),
            }
        }
    }
}

fn load(scope: &Scope<'_, '_>, name: &str) -> Result<Trigger, Halt> {
    Ok(triggers::trigger(scope.transaction, name)?.ok_or_else(|| ManagedObject::Trigger.unknown(name))?)
}

/// The trigger, unless another one with the same name was created since.
fn load_exact(scope: &Scope<'_, '_>, name: &str, id: u128) -> Result<Trigger, Halt> {
    let known = load(scope, name)?;
    if known.id == id { Ok(known) } else { Err(ManagedObject::Trigger.changed(name).into()) }
}

/// Writes a trigger, unless it is the same as before.
fn change(scope: &mut Scope<'_, '_>, name: &str, known: &Trigger, wanted: Trigger) -> Result<Outcome, Halt> {
    if wanted == *known {
        return Ok(Outcome::Unchanged);
    }
    scope.transaction.put(&TRIGGERS, &name.to_owned(), &wanted)?;
    scope.emit(Event::TriggersChanged);
    Ok(Outcome::Done)
}

/// Creates a trigger, or replaces the settings of one.
fn put(scope: &mut Scope<'_, '_>, name: &str, wanted: &Trigger, is_new: bool) -> Result<Outcome, Halt> {
    let Some(known) = triggers::trigger(scope.transaction, name)? else {
        if !is_new {
            return Err(ManagedObject::Trigger.unknown(name).into());
        }
        if triggers::all(scope.transaction)?.len() as u64 >= TRIGGERS_MAX {
            return Err(Refusal::TooManyObjects { object: ManagedObject::Trigger, max: TRIGGERS_MAX }.into());
        }
        let (created_at, changed_at) = (scope.now, scope.now);
        let trigger = Trigger { created_at, changed_at, ..wanted.clone() };
        scope.transaction.put(&TRIGGERS, &name.to_owned(), &trigger)?;
        scope.emit(Event::TriggersChanged);
        return Ok(Outcome::Done);
    };
    if is_new && known.id != wanted.id {
        return Err(ManagedObject::Trigger.exists(name).into());
    }
    let trigger = Trigger {
        id: known.id,
        source: wanted.source_at(known.mail().map_or("", |mail| &mail.cursor)),
        is_disabled: known.is_disabled,
        created_at: known.created_at,
        changed_at: known.changed_at,
        stats: known.stats.clone(),
        ..wanted.clone()
    };
    let changed_at = if trigger == known { known.changed_at } else { scope.now };
    change(scope, name, &known, Trigger { changed_at, ..trigger })
}

/// Deletes a trigger, with its schedule. Its files are forgotten later.
fn delete(scope: &mut Scope<'_, '_>, name: &str) -> Result<Outcome, Halt> {
    let known = load(scope, name)?;
    if own_schedule(scope, name, &known)?.is_some() {
        schedules::fsm::apply(scope, &ScheduleCommand::Delete { name: name.to_owned(), only_deployed: false })?;
    }
    let mut after = None;
    while let Some(((id, node, _), _)) = scope.transaction.scan(&SEEN_FILES, &known.id, after.as_ref(), 1)?.pop() {
        scope.transaction.put(&LEFT_FILES, &(id, node), &())?;
        after = Some((id, node, Digest([u8::MAX; 32])));
    }
    polling::delete(scope, &known)?;
    scope.transaction.remove(&TRIGGERS, &name.to_owned())?;
    scope.emit(Event::TriggersChanged);
    Ok(Outcome::Done)
}

/// A node was removed. The files that triggers have reported there are forgotten later.
pub(crate) fn node_removed(scope: &mut Scope<'_, '_>, node: NodeId) -> Result<(), Error> {
    for (_, trigger) in triggers::all(scope.transaction)? {
        let key = (trigger.id, node);
        if !scope.transaction.scan(&SEEN_FILES, &key, None, 1)?.is_empty() {
            scope.transaction.put(&LEFT_FILES, &key, &())?;
        }
    }
    Ok(())
}

/// Forgets a limited number of files of deleted triggers and removed nodes. Returns whether there are more.
pub(crate) fn forget_files(scope: &mut Scope<'_, '_>) -> Result<bool, Error> {
    let Some((left, ())) = scope.transaction.scan(&LEFT_FILES, &(), None, 1)?.pop() else { return Ok(false) };
    if polling::forget_items(scope, left.0)? {
        return Ok(true);
    }
    let rows = scope.transaction.scan(&SEEN_FILES, &left, None, PURGED_ROWS_PER_ENTRY_MAX)?;
    if rows.len() < PURGED_ROWS_PER_ENTRY_MAX {
        scope.transaction.remove(&LEFT_FILES, &left)?;
    }
    for (key @ (trigger, node, path), _) in rows {
        scope.transaction.remove(&SEEN_FILES, &key)?;
        scope.transaction.remove(&FILE_STARTS, &(trigger, path, node))?;
    }
    Ok(!scope.transaction.scan(&LEFT_FILES, &(), None, 1)?.is_empty())
}

/// The schedule that was created with the trigger, unless an operator has deleted or replaced it.
fn own_schedule(scope: &Scope<'_, '_>, name: &str, trigger: &Trigger) -> Result<Option<Schedule>, Halt> {
    let schedule = schedules::schedule(scope.transaction, name)?;
    Ok(schedule.filter(|schedule| trigger.schedule == Some(schedule.id)))
}

/// Stores an event, and starts its job if the command has an `input` for it.
fn fire(
    scope: &mut Scope<'_, '_>,
    name: &str,
    known: &Trigger,
    publication: &Publication,
    input: Option<&Content>,
    file: Option<&files::Report<'_>>,
) -> Result<Outcome, Halt> {
    let Publication { type_name, key, content } = publication;
    if let Some(file) = file
        && let Some(outcome) = file.repeat(scope, name, known)?
    {
        return Ok(outcome);
    }
    if let Some(place) = scope.transaction.get(&EVENT_KEYS, key)? {
        return Ok(Outcome::Published { place });
    }
    if known.is_disabled {
        return Err(Refusal::TriggerDisabled(name.to_owned()).into());
    }
    let wait_ms = known.cooldown_left_ms(scope.now);
    if wait_ms > 0 {
        return Err(Refusal::TriggerCooling { name: name.to_owned(), wait_ms }.into());
    }
    if scope.site.gate >= since::WAITING_STARTS {
        check_accepted(scope, name, known)?;
    }
    let starts = match input {
        Some(input) => Some((ready_schedule(scope, name, known)?, input.clone())),
        None => None,
    };

    let place = events::fsm::keep(scope, type_name, Some(*key), content)?;
    // The error of a poll concerns its whole list, so only the end of a poll replaces it.
    let error = if known.poll().is_some() { known.stats.error.clone() } else { String::new() };
    let stats = TriggerStats { fired: known.stats.fired + 1, last_at: Some(scope.now), error };
    scope.transaction.put(&TRIGGERS, &name.to_owned(), &Trigger { stats, ..known.clone() })?;
    let has_copy = file.is_some_and(|file| file.has_copy);
    if let Some((schedule, input)) = starts {
        let job = known.job_of_event(schedule.id, *key, place.0, has_copy);
        schedules::fsm::start_for_events(scope, name, &schedule, place, &[(place, input)], |_| job)?;
    }
    if let Some(file) = file {
        file.remember(scope, name, known, known.schedule.filter(|_| !has_copy).map(|_| place))?;
    }
    Ok(Outcome::Published { place })
}

/// Refuses an event that would get neither a job nor a waiting start. A trigger with a workflow never falls back to plain events.
fn check_accepted(scope: &Scope<'_, '_>, name: &str, known: &Trigger) -> Result<(), Halt> {
    let schedule = own_schedule(scope, name, known)?;
    let namespace = schedule.as_ref().map(|own| own.plan.spec.workflow.namespace.clone()).unwrap_or_default();
    let origin = EventOrigin { kind: OriginKind::Trigger, name: name.to_owned(), namespace };
    schedules::fsm::backlog::check_readers(scope, &known.event_type, &origin)?;
    if known.schedule.is_none() {
        return Ok(());
    }

    let changed = || ManagedObject::Schedule.changed(name);
    let schedule = schedule.ok_or_else(changed)?;
    let types = schedule.awaited_types(scope.site.gate);
    let is_awaited = types.iter().any(|awaited| *awaited == known.event_type || awaited == EVERY_TYPE);
    if !is_awaited || !schedule.plan.is_open(scope.now) {
        return Err(changed().into());
    }
    if known.can_wait() {
        return Ok(());
    }

    let has_obstacle = schedules::obstacle(scope.transaction, name, &schedule, scope.now)?.is_some();
    if has_obstacle || schedules::backlog(scope.transaction, name)?.is_some() {
        return Err(changed().into());
    }
    Ok(schedules::fsm::check_room(scope, 1)?)
}

/// The trigger's schedule, if it can take the next event now: it waits for this type only and has read all earlier events.
/// Before starts could wait, the site also needed room for the job.
fn ready_schedule(scope: &Scope<'_, '_>, name: &str, known: &Trigger) -> Result<Schedule, Halt> {
    let changed = || ManagedObject::Schedule.changed(name);
    let schedule = own_schedule(scope, name, known)?.ok_or_else(changed)?;
    let awaited = Awaited { type_name: known.event_type.clone(), read: schedule.read };
    let is_awaited = schedule.awaited_types(scope.site.gate) == [known.event_type.as_str()];
    if !schedule.plan.is_open(scope.now) || !is_awaited || events::has_come(scope.transaction, &awaited)? {
        return Err(changed().into());
    }
    if scope.site.gate < since::WAITING_STARTS {
        schedules::fsm::check_room(scope, 1)?;
    }
    Ok(schedule)
}
