//! Trees of jobs: the number of unfinished jobs below each root, and the cancellation of them all.
//!
//! A cancellation stops the root and the jobs that no parent waits for. Their awaited children then stop as after any other
//! cancellation, so cleanups keep their order. A job that is being stopped may still start a child job, which is cancelled at once.
//!
//! Invariants: an unfinished member has exactly one row in `UNFINISHED_MEMBERS`, and its tree counts it. A tree has a row while it
//! has such a member, or while its cancelled root may still start one.

use std::collections::BTreeSet;

use fleet_core::JobId;
use fleet_core::limits::CHILDREN_PER_ENTRY_MAX;
use fleet_store::numbered::Numbered;
use fleet_store::{Error, StateRead};

use super::transition::Transition;
use super::{cleanup, control};
use crate::command::{Outcome, Refusal};
use crate::fsm::Event;
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::record::tree::{Tree, TreeCancellation, TreeMember};
use crate::jobs::tables::{TREE_CANCELLATIONS, TREE_MEMBERS, TREES, UNFINISHED_MEMBERS};
use crate::jobs::{chains, children, trees};
use crate::{jobs, since};

/// Adds the new job `child` to the tree of its `parent`.
pub(crate) fn join(scope: &mut Scope<'_, '_>, parent: &Transition, child: JobId) -> Result<(), Halt> {
    if scope.site.gate < since::JOB_TREES {
        return Ok(());
    }
    // A child job whose draft does not fit was not accepted.
    let Some(row) = jobs::job(scope.transaction, child)? else { return Ok(()) };

    let above = trees::member(scope.transaction, parent.id)?;
    let parent_cleans_up = jobs::cleanup(scope.transaction, parent.id)?.is_some_and(|cleanup| cleanup.is_journaled);
    let is_of_cleanup = parent_cleans_up || above.as_ref().is_some_and(|above| above.is_of_cleanup);
    let root = trees::root(scope.transaction, parent.id)?;
    scope.transaction.put(&TREE_MEMBERS, &child, &Numbered(TreeMember::new(root, row.number, is_of_cleanup)))?;
    scope.transaction.put(&UNFINISHED_MEMBERS, &(root, row.number), &child)?;

    let mut tree = trees::tree(scope.transaction, root)?;
    tree.unfinished += 1;
    tree.peak = tree.peak.max(tree.unfinished);
    // The retry of a cancelled root may have the id of its tree.
    let is_running_root = parent.job.stop.is_none() && children::parent(scope.transaction, parent.id)?.is_none();
    tree.is_cancelled &= is_of_cleanup || !is_running_root;
    scope.transaction.put(&TREES, &root, &Numbered(tree))?;

    if tree.is_cancelled { cancel_member(scope, child, false) } else { Ok(()) }
}

/// The `successor` takes the place of the job `ending` in its tree.
pub(crate) fn pass_on(scope: &mut Scope<'_, '_>, ending: JobId, successor: JobId) -> Result<(), Error> {
    let Some(member) = trees::member(scope.transaction, ending)? else { return Ok(()) };
    scope.transaction.put(&UNFINISHED_MEMBERS, &(member.root(), member.place), &successor)?;
    scope.transaction.put(&TREE_MEMBERS, &successor, &Numbered(member))
}

/// The child job `id` has ended without a successor.
pub(crate) fn ended(scope: &mut Scope<'_, '_>, id: JobId) -> Result<(), Error> {
    let Some(member) = trees::member(scope.transaction, id)? else { return Ok(()) };
    let root = member.root();
    scope.transaction.remove(&UNFINISHED_MEMBERS, &(root, member.place))?;

    let tree = trees::tree(scope.transaction, root)?;
    save(scope, root, Tree { unfinished: tree.unfinished.saturating_sub(1), ..tree })
}

/// Writes the row of a tree, or removes it if nothing needs it.
fn save(scope: &mut Scope<'_, '_>, root: JobId, tree: Tree) -> Result<(), Error> {
    if tree.unfinished > 0 {
        return scope.transaction.put(&TREES, &root, &Numbered(tree));
    }
    let current = chains::receiver(scope.transaction, root)?;
    if tree.is_cancelled && jobs::job(scope.transaction, current)?.is_some_and(|job| !job.state.is_ended()) {
        return scope.transaction.put(&TREES, &root, &Numbered(Tree { peak: 0, ..tree }));
    }
    scope.transaction.remove(&TREES, &root).map(drop)
}

/// Removes the rows of the expired job `id`. Its tree stays while it has unfinished jobs.
pub(crate) fn forget(scope: &mut Scope<'_, '_>, id: JobId) -> Result<(), Error> {
    scope.transaction.remove(&TREE_MEMBERS, &id)?;
    if trees::tree(scope.transaction, id)?.unfinished == 0 {
        scope.transaction.remove(&TREES, &id)?;
    }
    Ok(())
}

/// Cancels the tree of `job`. Commands that fire timers cancel the jobs that do not fit into this entry.
pub(crate) fn cancel(scope: &mut Scope<'_, '_>, job: JobId, is_forced: bool) -> Result<Outcome, Halt> {
    Transition::load(scope, job)?;
    let root = trees::root(scope.transaction, job)?;
    let current = chains::receiver(scope.transaction, root)?;
    let has_root = jobs::job(scope.transaction, current)?.is_some();
    // The caller's right to a job covers the jobs below it, but not those above.
    if has_root && children::parent(scope.transaction, job)?.is_some() {
        return Err(Refusal::JobBelowRoot { job, root }.into());
    }

    stop(scope, current, is_forced)?;
    let tree = trees::tree(scope.transaction, root)?;
    save(scope, root, Tree { is_cancelled: true, ..tree })?;

    let was_forced = scope.transaction.get(&TREE_CANCELLATIONS, &root)?.is_some_and(|known| known.0.is_forced);
    cancel_part(scope, root, TreeCancellation { after: 0, is_forced: is_forced || was_forced })?;
    cancel_earlier_trees(scope, root, is_forced)?;
    Ok(Outcome::Done)
}

/// Marks the trees of the jobs that `root` retries as cancelled. It has kept their steps, so their detached jobs work for it.
fn cancel_earlier_trees(scope: &mut Scope<'_, '_>, root: JobId, is_forced: bool) -> Result<(), Error> {
    let mut later = root;
    let mut seen = BTreeSet::from([root]);
    while let Some(earlier) = jobs::spec(scope.transaction, later)?.and_then(|spec| spec.retry_of) {
        later = trees::root(scope.transaction, earlier)?;
        // The retry of a child job does not stand for the tree that this was in.
        if children::parent(scope.transaction, earlier)?.is_some() || !seen.insert(later) {
            break;
        }

        let tree = trees::tree(scope.transaction, later)?;
        if tree.unfinished > 0 {
            save(scope, later, Tree { is_cancelled: true, ..tree })?;
            scope.transaction.put(&TREE_CANCELLATIONS, &later, &Numbered(TreeCancellation { after: 0, is_forced }))?;
            scope.emit(Event::TreeCancelled);
        }
    }
    Ok(())
}

/// Continues the cancellation of one tree. Returns whether more work is left.
pub(crate) fn cancel_more(scope: &mut Scope<'_, '_>) -> Result<bool, Halt> {
    let Some((root, cancellation)) = scope.transaction.scan(&TREE_CANCELLATIONS, &(), None, 1)?.pop() else {
        return Ok(false);
    };
    cancel_part(scope, root, cancellation.0)?;
    Ok(!scope.transaction.scan(&TREE_CANCELLATIONS, &(), None, 1)?.is_empty())
}

fn cancel_part(scope: &mut Scope<'_, '_>, root: JobId, cancellation: TreeCancellation) -> Result<(), Halt> {
    let after = (root, cancellation.after);
    let members = scope.transaction.scan(&UNFINISHED_MEMBERS, &root, Some(&after), CHILDREN_PER_ENTRY_MAX)?;
    match members.last().filter(|_| members.len() == CHILDREN_PER_ENTRY_MAX) {
        Some(((_, place), _)) => {
            let rest = TreeCancellation { after: *place, ..cancellation };
            scope.transaction.put(&TREE_CANCELLATIONS, &root, &Numbered(rest))?;
            scope.emit(Event::TreeCancelled);
        }
        None => drop(scope.transaction.remove(&TREE_CANCELLATIONS, &root)?),
    }
    members.into_iter().try_for_each(|(_, job)| cancel_member(scope, job, cancellation.is_forced))
}

fn cancel_member(scope: &mut Scope<'_, '_>, job: JobId, is_forced: bool) -> Result<(), Halt> {
    let is_awaited = children::parent(scope.transaction, job)?.is_some_and(|parent| parent.awaits);
    let is_of_cleanup = trees::member(scope.transaction, job)?.is_some_and(|member| member.is_of_cleanup);
    if is_forced || !(is_awaited || is_of_cleanup) { stop(scope, job, is_forced) } else { Ok(()) }
}

/// Cancels `job`, unless it has ended.
fn stop(scope: &mut Scope<'_, '_>, job: JobId, is_forced: bool) -> Result<(), Halt> {
    if !is_forced {
        return control::cancel(scope, job);
    }
    match cleanup::force(scope, job) {
        Ok(_) | Err(Halt::Refused(_)) => Ok(()),
        Err(halt) => Err(halt),
    }
}
