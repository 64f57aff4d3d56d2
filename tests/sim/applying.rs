//! Applies committed entries to a real store through the production state machine, and reports the effects.

use fleet_core::{Digest, GroupId, NodeId, Timestamp};
use fleet_model::command::{Action, Command};
use fleet_model::fsm::{EntryPosition, Event};
use fleet_model::jobs::record::Job;
use fleet_model::jobs::tables::JOBS;
use fleet_model::moves::command::Moving;
use fleet_model::moves::record::Verdict;
use fleet_model::moves::tables::ARRIVALS;
use fleet_model::{fsm, jobs, moves};
use fleet_store::{Error, StateTransaction, Store};

use crate::bugs::PlantedBug;
use crate::consensus::{Entry, Payload, Place};
use crate::message::AppliedFact;
use crate::{approvals, retries, schedules};

/// A planted bug, and the wall time of the node that has it.
pub(crate) type Planted = Option<(PlantedBug, Timestamp)>;

/// Applies `entries` in one transaction.
pub(crate) fn apply(
    store: &Store,
    group: GroupId,
    node: NodeId,
    entries: Vec<Entry>,
    planted: Planted,
) -> Vec<AppliedFact> {
    let work = store.apply(group, move |state| {
        let last = entries.last().map(|entry| entry.place);
        let facts = entries.into_iter().map(|entry| apply_one(state, node, entry, planted));
        let facts = facts.collect::<Result<Vec<_>, Error>>()?;
        last.map_or(Ok(()), |last| state.put_applied(&applied_to(last)))?;
        Ok(facts)
    });
    work.wait().expect("a store in memory accepts entries")
}

/// The row of the state that records up to which entry it is applied.
pub(crate) fn applied_to((term, index): Place) -> Vec<u8> {
    [term.to_be_bytes(), index.to_be_bytes()].concat()
}

/// Replaces a rule of the state machine before it applies `command`.
fn plant(
    (bug, wall): (PlantedBug, Timestamp),
    state: &mut StateTransaction<'_>,
    command: &mut Command,
) -> Result<(), Error> {
    match (bug, &mut command.action) {
        (PlantedBug::ApplyWithWallClock, _) => command.at = wall,
        (PlantedBug::RecallAtTheSource, Action::Moving(Moving::Recall { job, .. })) => {
            if let Some(moved) = moves::of_job(state, *job)? {
                let (target, number) = (moved.to.group, moved.number);
                command.action = Moving::Settle { target, number, verdict: Verdict::Recalled }.into();
            }
        }
        (PlantedBug::StaleFenceAccepted, Action::Record(records)) => {
            let holder = jobs::job(state, records.job)?.and_then(|job| job.assignment);
            records.fence = holder.map_or(records.fence, |holder| holder.fence);
        }
        (PlantedBug::TickFiredByTwoLeaders, Action::Schedule(command)) => schedules::fire_again(state, command)?,
        (PlantedBug::RetryCountLost, Action::Lead { .. }) => retries::forget_failures(state)?,
        (PlantedBug::DecisionOverwritten, Action::Approval(command)) => approvals::open_again(state, command)?,
        _ => {}
    }
    Ok(())
}

fn apply_one(
    state: &mut StateTransaction<'_>,
    node: NodeId,
    entry: Entry,
    planted: Planted,
) -> Result<AppliedFact, Error> {
    let has = |bug: PlantedBug| planted.is_some_and(|(planted, _)| planted == bug);
    let (term, index) = entry.place;
    let mut fact = AppliedFact {
        node,
        place: entry.place,
        actions: Vec::new(),
        outcomes: Vec::new(),
        events: Vec::new(),
        content: Digest::of(format!("{:?}", entry.payload).as_bytes()).to_string(),
        fingerprint: String::new(),
    };
    if let Payload::Commands(commands) = &entry.payload {
        let mut commands: Vec<Command> = commands.as_ref().clone();
        fact.actions = commands.iter().map(|command| command.action.clone()).collect();
        for command in &mut commands {
            if let Some(planted) = planted {
                plant(planted, state, command)?;
            }
        }
        for applied in fsm::apply(state, EntryPosition { epoch: 1, term, index }, &commands)? {
            fact.outcomes.push(applied.outcome);
            fact.events.extend(applied.events);
        }
        for action in fact.actions.iter().filter(|_| has(PlantedBug::DedupLostOnTransfer)) {
            if let Action::Moving(Moving::Accept(arriving)) = action {
                state.remove(&ARRIVALS, &(arriving.source.group, arriving.number))?;
            }
        }
    }
    for action in fact.actions.iter().filter(|_| has(PlantedBug::AbandonKeepsGeneration)) {
        if let Action::Moving(Moving::Abandon { job, generation }) = action
            && let Some(row) = jobs::job(state, *job)?
        {
            state.put(&JOBS, job, &Job { generation: *generation, ..row })?;
        }
    }
    let mut text = format!("{:?}{:?}", fact.outcomes, fact.events);
    for event in &fact.events {
        if let Event::JobChanged { job, .. } | Event::JournalAppended { job, .. } = event {
            text += &format!("{:?}", jobs::job(state, *job)?);
        }
    }
    fact.fingerprint = Digest::of(text.as_bytes()).to_string();
    Ok(fact)
}
