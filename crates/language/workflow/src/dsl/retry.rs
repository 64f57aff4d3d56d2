//! Retry policies.

use super::duration::{self, Duration};
use super::fields::Fields;
use super::reader::{Component, Place, Reader};
use super::value::{expression, integer};

/// A retry policy defined in place, or its name.
#[derive(Clone, Debug, PartialEq)]
pub enum RetryReference {
    /// Defined in place.
    Inline(RetryPolicy),
    /// The name of a policy in `use.retries`.
    Named(String),
}

/// When and how often to retry.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RetryPolicy {
    /// Expression that must be true.
    pub when: Option<String>,
    /// Expression that must not be true.
    pub except_when: Option<String>,
    /// Delay between two attempts.
    pub delay: Option<Duration>,
    /// How the delay grows; constant if absent.
    pub backoff: Option<Backoff>,
    /// When to stop retrying.
    pub limit: RetryLimit,
    /// Random time added to the delay.
    pub jitter: Option<Jitter>,
}

/// How the delay grows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Backoff {
    /// The delay stays the same.
    Constant,
    /// The delay grows by the same amount each time.
    Linear,
    /// The delay doubles each time.
    Exponential,
}

/// When to stop retrying.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RetryLimit {
    /// Maximum number of retries (`attempt.count`).
    pub attempt_count: Option<u32>,
    /// Maximum duration of one attempt (`attempt.duration`).
    pub attempt_duration: Option<Duration>,
    /// Maximum duration of all attempts together.
    pub duration: Option<Duration>,
}

/// Range of the random time added to the delay.
#[derive(Clone, Debug, PartialEq)]
pub struct Jitter {
    /// Minimum.
    pub from: Duration,
    /// Maximum.
    pub to: Duration,
}

/// Reads a policy defined in place, or its name.
pub(super) fn read_reference(place: &Place<'_>, reader: &mut Reader) -> Option<RetryReference> {
    if let Some(name) = place.as_text() {
        reader.reference(Component::Retry, place, name);
        return Some(RetryReference::Named(name.to_owned()));
    }
    read_policy(place, reader).map(RetryReference::Inline)
}

pub(super) fn read_policy(place: &Place<'_>, reader: &mut Reader) -> Option<RetryPolicy> {
    let what = "a retry policy";
    let mut fields = Fields::open(place, what, reader)?;
    let policy = RetryPolicy {
        when: fields.optional("when", reader, expression),
        except_when: fields.optional("exceptWhen", reader, expression),
        delay: fields.optional("delay", reader, duration::read),
        backoff: fields.optional("backoff", reader, read_backoff),
        limit: fields.optional("limit", reader, read_limit).unwrap_or_default(),
        jitter: fields.optional("jitter", reader, read_jitter),
    };
    fields.finish(what, reader);
    Some(policy)
}

fn read_backoff(place: &Place<'_>, reader: &mut Reader) -> Option<Backoff> {
    let what = "a backoff";
    let mut fields = Fields::open(place, what, reader)?;
    let chosen = fields.exactly_one(&["constant", "linear", "exponential"], what, reader);
    fields.finish(what, reader);
    let (key, settings) = chosen?;
    Fields::open(&settings, "the settings of a backoff", reader)?.finish("the settings of a backoff", reader);
    Some(match key {
        "constant" => Backoff::Constant,
        "linear" => Backoff::Linear,
        _ => Backoff::Exponential,
    })
}

fn read_limit(place: &Place<'_>, reader: &mut Reader) -> Option<RetryLimit> {
    let what = "a retry limit";
    let mut fields = Fields::open(place, what, reader)?;
    let attempt = fields.optional("attempt", reader, read_attempt);
    let duration = fields.optional("duration", reader, duration::read);
    fields.finish(what, reader);
    let (attempt_count, attempt_duration) = attempt.unwrap_or_default();
    Some(RetryLimit { attempt_count, attempt_duration, duration })
}

fn read_attempt(place: &Place<'_>, reader: &mut Reader) -> Option<(Option<u32>, Option<Duration>)> {
    let what = "the limit of attempts";
    let mut fields = Fields::open(place, what, reader)?;
    let count = fields
        .optional("count", reader, |place, reader| integer(place, reader, 0, i64::from(u32::MAX)))
        .and_then(|count| u32::try_from(count).ok());
    let duration = fields.optional("duration", reader, duration::read);
    fields.finish(what, reader);
    Some((count, duration))
}

fn read_jitter(place: &Place<'_>, reader: &mut Reader) -> Option<Jitter> {
    let what = "a jitter";
    let mut fields = Fields::open(place, what, reader)?;
    let from = fields.required("from", reader, duration::read);
    let to = fields.required("to", reader, duration::read);
    fields.finish(what, reader);
    let (from, to) = (from?, to?);
    if let (Duration::Fixed(least), Duration::Fixed(most)) = (&from, &to)
        && (least.months, least.milliseconds) > (most.months, most.milliseconds)
    {
        reader.problem(place, "`from` of a jitter must not be longer than `to`");
    }
    Some(Jitter { from, to })
}
