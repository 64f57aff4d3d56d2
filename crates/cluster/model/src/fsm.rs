//! The state machine of a site's group: it turns commands into rows and events, identically on every node.
//!
//! Pure: it uses no clock, no randomness and no hash-map order. Commands include the time and random values. All
//! conditions are checked here. A refused command changes nothing. The split of commands into entries affects only the
//! fences, which depend on the position in the log.
//!
//! Each node writes all rows itself, during a rolling upgrade with different programs. So texts in rows must never
//! change.
//!
//! The scheduler and the connections to robots decide what to propose; the group commits entries.

pub(crate) mod event;
pub(crate) mod forget;
pub(crate) mod scope;

pub use event::Event;

use fleet_core::Fence;
use fleet_store::{Error, StateTransaction};
use scope::{Halt, Scope};

use crate::command::{Action, Command, Outcome, Refusal};
use crate::events::fsm::{lifecycle, subscriptions};
use crate::events::tables::{EVENT_DEMAND, TASK_EVENT_DEMAND};
use crate::jobs::fsm::{absence, assign, control, deletions, holder, import, release, requests, submit, timer, trees};
use crate::jobs::site as read_site;
use crate::members::fsm::{token, trust};
use crate::moves::command::Moving;
use crate::moves::fsm::{arrivals, mirrors, reports};
use crate::queues::fsm::leases;
use crate::retries::fsm::{continuation, drafts};
use crate::site::tables::SITE;
use crate::sites::fsm::expulsion;
use crate::time::fsm::patience;
use crate::time::tables::TIMELINE;
use crate::time::timeline as read_timeline;
use crate::{
    accounts, approvals, documents, events, graphs, members, moves, queues, schedules, site, sites, state, time,
    triggers,
};

/// The position of a log entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EntryPosition {
    /// Epoch of the group.
    pub epoch: u64,
    /// Term of the leader that proposed the entry.
    pub term: u64,
    /// Index of the entry.
    pub index: u64,
}

/// The outcome and the changes of one command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Applied {
    /// What came of it.
    pub outcome: Outcome,
    /// The changes, in order; empty if there are none.
    pub events: Vec<Event>,
}

/// Applies the commands of the entry at `entry`, in order. An error comes from the store: the transaction must not be
/// committed.
pub fn apply(
    transaction: &mut StateTransaction<'_>,
    entry: EntryPosition,
    commands: &[Command],
) -> Result<Vec<Applied>, Error> {
    let before = read_site(transaction)?;
    let timeline_before = read_timeline(transaction)?;
    let mut scope = Scope::new(transaction, entry, before.clone(), timeline_before);
    let mut applied = Vec::with_capacity(commands.len());
    for (position, command) in (0_u32..).zip(commands) {
        scope.begin(command, Fence::mint(entry.epoch, entry.index, position));
        let applied_one = apply_one(&mut scope, command);
        let outcome = match applied_one.and_then(|outcome| lifecycle::store_events(&mut scope).map(|()| outcome)) {
            Ok(outcome) => outcome,
            Err(Halt::Refused(refusal)) => Outcome::Refused(refusal),
            Err(Halt::Store(error)) => return Err(error),
        };
        applied.push(Applied { outcome, events: scope.take_events() });
    }
    if scope.site != before {
        scope.transaction.put(&SITE, &(), &scope.site)?;
    }
    if let Some(timeline) = scope.timeline.filter(|_| scope.timeline != timeline_before) {
        scope.transaction.put(&TIMELINE, &(), &timeline)?;
    }
    Ok(applied)
}

fn apply_one(scope: &mut Scope<'_, '_>, command: &Command) -> Result<Outcome, Halt> {
    let action = &command.action;
    if scope.site.founding.is_none() && !matches!(action, Action::Found(_) | Action::Lead { .. }) {
        return Err(Refusal::NotFounded.into());
    }
    match action {
        Action::Found(founding) => site::fsm::found(scope, founding),
        Action::Lead { node } => Ok(site::fsm::lead(scope, *node)),
        Action::Submit(submission) => submit::submit(scope, submission),
        Action::Assign { job, attempt, session } => assign::assign(scope, *job, *attempt, *session),
        Action::Record(records) => holder::record(scope, records),
        Action::Stop { job, cause } => control::stop(scope, *job, *cause),
        Action::Release { job, fence, cause } => release::release(scope, *job, *fence, *cause),
        Action::Resume { job } => control::resume(scope, *job),
        Action::Deliver { job, event } => control::deliver(scope, *job, event),
        Action::Send { job, request } => requests::send(scope, *job, request),
        Action::FireTimers => timer::fire(scope),
        Action::PutNode(admission) => members::fsm::put(scope, admission),
        Action::DrainNode { node, deadline } => members::fsm::drain(scope, *node, *deadline),
        Action::UndrainNode { node } => members::fsm::undrain(scope, *node),
        Action::RemoveNode { node } => members::fsm::remove(scope, *node),
        Action::CreateToken(grant) => token::create(scope, grant),
        Action::RedeemToken(redeeming) => token::redeem(scope, redeeming),
        Action::Admit { redeeming, sealing_key } => token::admit(scope, redeeming, sealing_key),
        Action::RevokeToken { token } => token::revoke(scope, *token),
        Action::PutTrust { rows } => trust::put(scope, rows),
        Action::PutKeyring(keyring) => trust::put_keyring(scope, keyring),
        Action::Gate { version } => site::fsm::raise_gate(scope, *version),
        Action::Hold { awaited } => Ok(site::fsm::hold(scope, awaited)),
        Action::Reconciled { node } => Ok(site::fsm::reconciled(scope, *node)),
        Action::EndHold => Ok(site::fsm::end_hold(scope)),
        Action::NoteAbsence { job, fence, absence } => absence::note(scope, *job, *fence, *absence),
        Action::Rebind { job, fence, session } => absence::rebind(scope, *job, *fence, *session),
        Action::ReleaseAbsent { job, fence, number } => absence::release(scope, *job, *fence, *number),
        Action::Forget { before } => forget::forget(scope, *before),
        Action::SubmitAssigned { submission, session } => submit::submit_assigned(scope, submission, *session),
        Action::GrantFounding(grant) => sites::fsm::grant(scope, grant),
        Action::FoundSite(founding) => sites::fsm::found(scope, founding),
        Action::NoteSites { notes } => sites::fsm::note(scope, notes),
        Action::Moving(moving) => apply_moving(scope, moving),
        Action::RenewAuthority { replaces, certificate } => trust::renew_authority(scope, *replaces, certificate),
        Action::RenewSite(renewal) => sites::fsm::renew(scope, renewal),
        Action::RemoveSite(removal) => sites::fsm::remove(scope, removal),
        Action::ExpelSite(site) => expulsion::expel(scope, site),
        Action::Publish(publication) => events::fsm::receive(scope, std::slice::from_ref(&**publication)),
        Action::PublishAll(publications) => events::fsm::receive(scope, publications),
        Action::Attend => lifecycle::attend(scope, &EVENT_DEMAND),
        Action::AttendTasks => lifecycle::attend(scope, &TASK_EVENT_DEMAND),
        Action::Subscribe { site, types } => subscriptions::subscribe(scope, site, types),
        Action::TakeOver(taken) => subscriptions::take_over(scope, taken),
        Action::Continue { submission, length } => continuation::continue_ended(scope, submission, *length),
        Action::Queue(command) => queues::fsm::apply(scope, command),
        Action::Schedule(command) => schedules::fsm::apply(scope, command),
        Action::Trigger(command) => triggers::fsm::apply(scope, command),
        Action::Approval(command) => approvals::fsm::apply(scope, command),
        Action::Access(command) => accounts::fsm::apply(scope, command),
        Action::Lease(command) => leases::apply(scope, command),
        Action::Documents(command) => documents::fsm::apply(scope, command),
        Action::Import(imported) => import::apply(scope, imported),
        Action::Draft(command) => drafts::apply(scope, command),
        Action::Graph(command) => graphs::fsm::apply(scope, command),
        Action::Time(change) => time::fsm::apply(scope, *change, command.at),
        Action::Patience(command) => patience::apply(scope, *command),
        Action::ForgetJobs { before, jobs } => forget::forget_listed(scope, *before, jobs),
        Action::State(command) => state::fsm::apply(scope, command),
        Action::CancelTree { job, is_forced } => trees::cancel(scope, *job, *is_forced),
        Action::DeleteJournal { job } => deletions::delete_journal(scope, *job),
    }
}

/// Applies a command about a move between sites.
fn apply_moving(scope: &mut Scope<'_, '_>, moving: &Moving) -> Result<Outcome, Halt> {
    expulsion::check_sender(scope, moving)?;
    match moving {
        Moving::SubmitTo { submission, to, because } => moves::fsm::submit_to(scope, submission, to, because),
        Moving::Begin { job, generation, to, because } => moves::fsm::begin(scope, *job, *generation, to, because),
        Moving::Settle { target, number, verdict } => moves::fsm::settle(scope, *target, *number, verdict),
        Moving::Recall { job, generation } => moves::fsm::recall(scope, *job, *generation),
        Moving::Abandon { job, generation } => moves::fsm::abandon(scope, *job, *generation),
        Moving::Report(report) => mirrors::apply_report(scope, report),
        Moving::Accept(arriving) => arrivals::accept(scope, arriving),
        Moving::Decide { source, number, verdict } => arrivals::decide(scope, source, *number, verdict),
        Moving::Pass { source, watermark } => arrivals::pass(scope, source, *watermark),
        Moving::StopArrived { source, number, job } => arrivals::stop(scope, *source, *number, *job),
        Moving::Obeyed { target, numbers } => moves::fsm::obeyed(scope, *target, numbers),
        Moving::Acknowledge { source, reports } => reports::acknowledge(scope, *source, reports),
    }
}
