//! The state between jobs.
//!
//! Invariants: a request changes its key at most once, because its receipt is stored with the change. Only the counted time
//! deletes values and receipts.

use fleet_core::Timestamp;
use fleet_store::{Error, StateRead};

use crate::command::{Outcome, Refusal};
use crate::fsm::scope::{Halt, Scope};
use crate::retries::fsm::continuation::{can_repeat_steps, first_job};
use crate::state::command::{StateCommand, StateEdit};
use crate::state::record::{
    KEYS_MAX, NAMESPACE_BYTES_MAX, NAMESPACES_MAX, RECEIPTS_MAX, SITE_BYTES_MAX, StateExpiry, StateReceipt, StateUsage,
    StateValue,
};
use crate::state::tables::{
    STATE_EXPIRIES, STATE_RECEIPT_TIMES, STATE_RECEIPTS, STATE_TOTALS, STATE_USAGE, STATE_VALUES,
};
use crate::time::record::SetBack;

/// The shortest life of a receipt, milliseconds.
const RECEIPT_KEPT_MS: u64 = 3_600_000;
/// The time after which a receipt that a job still needs is checked again, milliseconds.
const RECEIPT_EXTENDED_MS: u64 = 24 * RECEIPT_KEPT_MS;
/// Each change deletes more old rows than it adds, so that a busy site keeps up.
const PURGED_PER_CHANGE: usize = 4;
/// Most values whose end follows a correction backwards, which must not stall the log. Later ones end by the counted time.
const MOVED_EXPIRIES_MAX: usize = 10_000;
/// From this size on, a floating-point number lacks whole digits.
const EXACT_FLOAT_MAX: f64 = 9_007_199_254_740_992.0;

/// A namespace and a key.
type Name = (String, String);

pub(crate) fn apply(scope: &mut Scope<'_, '_>, command: &StateCommand) -> Result<Outcome, Halt> {
    if scope.transaction.get(&STATE_RECEIPTS, &command.request)?.is_some() {
        return Ok(Outcome::Unchanged);
    }

    let timeline = scope.timeline.unwrap_or_default();
    let name = (command.namespace.clone(), command.key.clone());
    let stored = scope.transaction.get(&STATE_VALUES, &name)?;
    let live = stored.as_ref().filter(|value| value.is_live(timeline, scope.now));
    let is_met = command.if_version.is_none_or(|version| version == live.map_or(0, |value| value.version));
    let wanted = if is_met { edited(scope, command, live)? } else { live.cloned() };
    check_room(scope, &name, stored.as_ref(), wanted.as_ref())?;

    let is_changed = wanted.as_ref() != live;
    if is_changed {
        write(scope, &name, wanted.as_ref())?;
    }

    let is_sum = is_changed && matches!(command.edit, StateEdit::Add(_));
    let receipt = StateReceipt {
        namespace: command.namespace.clone(),
        job: command.job.map(|job| first_job(scope, job)).transpose()?,
        is_changed,
        version: wanted.as_ref().map_or(0, |value| value.version),
        sum: wanted.filter(|_| is_sum).map(|value| value.json),
    };
    scope.transaction.put(&STATE_RECEIPTS, &command.request, &receipt)?;
    scope.transaction.put(&STATE_RECEIPT_TIMES, &(timeline.counted_ms + RECEIPT_KEPT_MS, command.request), &())?;
    change_usage(scope, &command.namespace, |usage| usage.receipts += 1)?;

    purge(scope, PURGED_PER_CHANGE)?;
    Ok(Outcome::Done)
}

/// The value that `command` makes of the `live` one.
fn edited(
    scope: &Scope<'_, '_>,
    command: &StateCommand,
    live: Option<&StateValue>,
) -> Result<Option<StateValue>, Halt> {
    let timeline = scope.timeline.unwrap_or_default();
    let asked_expiry = command.expires_in_ms.map(|lifetime_ms| StateExpiry {
        at: Timestamp(scope.now.0.saturating_add(lifetime_ms)),
        counted_ms: timeline.counted_ms.saturating_add(lifetime_ms),
        is_guessed: timeline.guessed_since.is_some(),
    });
    let (json, expiry) = match &command.edit {
        StateEdit::Set(json) => (json.clone(), asked_expiry),
        StateEdit::Add(amount) => {
            let sum = sum(live.map_or("0", |value| &value.json), amount);
            let sum = sum.ok_or_else(|| Refusal::NotSummable(command.key.clone()))?;
            (sum, live.map_or(asked_expiry, |value| value.expiry))
        }
        StateEdit::Delete => return Ok(None),
    };

    let version = scope.transaction.get(&STATE_TOTALS, &())?.unwrap_or_default().version + 1;
    Ok(Some(StateValue { json, version, changed_at: scope.now, expiry }))
}

/// The sum of two JSON texts. `None` if one is no number, or if whole digits would be lost.
fn sum(value: &str, amount: &str) -> Option<String> {
    if let (Ok(value), Ok(amount)) = (value.parse::<i64>(), amount.parse::<i64>()) {
        return value.checked_add(amount).map(|sum| sum.to_string());
    }

    let value: f64 = value.parse().ok()?;
    let amount: f64 = amount.parse().ok()?;
    let sum = value + amount;
    [value, amount, sum].iter().all(|number| number.abs() < EXACT_FLOAT_MAX).then(|| sum.to_string())
}

fn bytes_of((_, key): &Name, value: Option<&StateValue>) -> u64 {
    value.map_or(0, |value| (key.len() + value.json.len()) as u64)
}

/// Refuses to replace `stored` by `wanted` if that exceeds a limit.
fn check_room(
    scope: &Scope<'_, '_>,
    name: &Name,
    stored: Option<&StateValue>,
    wanted: Option<&StateValue>,
) -> Result<(), Halt> {
    let usage = scope.transaction.get(&STATE_USAGE, &name.0)?;
    let other_namespaces = match usage {
        Some(_) => 0,
        None => scope.transaction.scan(&STATE_USAGE, &(), None, NAMESPACES_MAX)?.len(),
    };
    let usage = usage.unwrap_or_default();
    let totals = scope.transaction.get(&STATE_TOTALS, &())?.unwrap_or_default();
    let added_bytes = bytes_of(name, wanted).saturating_sub(bytes_of(name, stored));

    let limits = [
        (usage.keys + u64::from(stored.is_none() && wanted.is_some()), KEYS_MAX, "keys per namespace"),
        (usage.bytes + added_bytes, NAMESPACE_BYTES_MAX, "bytes per namespace"),
        (totals.bytes + added_bytes, SITE_BYTES_MAX, "bytes per site"),
        (
            usage.receipts + 1,
            RECEIPTS_MAX,
            "changes per namespace in an hour, with those of jobs that have not completed,",
        ),
        (other_namespaces as u64 + 1, NAMESPACES_MAX as u64, "namespaces"),
    ];
    match limits.into_iter().find(|(needed, max, _)| needed > max) {
        Some((_, max, unit)) => Err(Refusal::StateFull { max, unit: unit.to_owned() }.into()),
        None => Ok(()),
    }
}

/// Replaces or deletes a value, with its index and its counts.
fn write(scope: &mut Scope<'_, '_>, name: &Name, wanted: Option<&StateValue>) -> Result<(), Error> {
    let expiry_row = |value: &StateValue| Some((value.expiry?.certain_ms(), name.0.clone(), name.1.clone()));
    let stored = scope.transaction.take(&STATE_VALUES, name)?;
    if let Some(row) = stored.as_ref().and_then(expiry_row) {
        scope.transaction.remove(&STATE_EXPIRIES, &row)?;
    }
    if let Some(row) = wanted.and_then(expiry_row) {
        scope.transaction.put(&STATE_EXPIRIES, &row, &())?;
    }

    let mut totals = scope.transaction.get(&STATE_TOTALS, &())?.unwrap_or_default();
    if let Some(value) = wanted {
        scope.transaction.put(&STATE_VALUES, name, value)?;
        totals.version = value.version;
    }

    let resized = |bytes: u64| bytes + bytes_of(name, wanted) - bytes_of(name, stored.as_ref());
    totals.bytes = resized(totals.bytes);
    scope.transaction.put(&STATE_TOTALS, &(), &totals)?;
    change_usage(scope, &name.0, |usage| {
        usage.bytes = resized(usage.bytes);
        usage.keys = usage.keys + u64::from(wanted.is_some()) - u64::from(stored.is_some());
    })
}

fn change_usage(
    scope: &mut Scope<'_, '_>,
    namespace: &String,
    change: impl FnOnce(&mut StateUsage),
) -> Result<(), Error> {
    let mut usage = scope.transaction.take(&STATE_USAGE, namespace)?.unwrap_or_default();
    change(&mut usage);
    if usage == StateUsage::default() {
        return Ok(());
    }
    scope.transaction.put(&STATE_USAGE, namespace, &usage)
}

/// Moves the earliest ends of values with a correction backwards, before the timeline changes.
pub(crate) fn move_expiries(scope: &mut Scope<'_, '_>, set_back: SetBack) -> Result<(), Error> {
    let timeline = scope.timeline.unwrap_or_default();
    for ((_, namespace, key), ()) in scope.transaction.scan(&STATE_EXPIRIES, &(), None, MOVED_EXPIRIES_MAX)? {
        let name = (namespace, key);
        let Some(value) = scope.transaction.get(&STATE_VALUES, &name)? else { continue };

        let expiry = value.expiry_after(set_back, timeline);
        if expiry != value.expiry {
            scope.transaction.put(&STATE_VALUES, &name, &StateValue { expiry, ..value })?;
        }
    }
    Ok(())
}

/// Deletes at most `limit` expired values, and as many receipts that nobody needs.
pub(crate) fn purge(scope: &mut Scope<'_, '_>, limit: usize) -> Result<(), Error> {
    let counted_ms = scope.timeline.unwrap_or_default().counted_ms;
    for ((due_ms, namespace, key), ()) in scope.transaction.scan(&STATE_EXPIRIES, &(), None, limit)? {
        if due_ms > counted_ms {
            break;
        }
        write(scope, &(namespace, key), None)?;
    }

    for ((due_ms, request), ()) in scope.transaction.scan(&STATE_RECEIPT_TIMES, &(), None, limit)? {
        if due_ms > counted_ms {
            break;
        }
        scope.transaction.remove(&STATE_RECEIPT_TIMES, &(due_ms, request))?;
        let Some(receipt) = scope.transaction.get(&STATE_RECEIPTS, &request)? else { continue };

        if receipt.job.map_or(Ok(false), |job| can_repeat_steps(scope, job))? {
            scope.transaction.put(&STATE_RECEIPT_TIMES, &(counted_ms + RECEIPT_EXTENDED_MS, request), &())?;
        } else {
            scope.transaction.remove(&STATE_RECEIPTS, &request)?;
            change_usage(scope, &receipt.namespace, |usage| usage.receipts -= 1)?;
        }
    }
    Ok(())
}
