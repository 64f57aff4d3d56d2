//! Decides when a `try` is repeated.
//!
//! Where the DSL leaves it open: `count` is the number of retries, not of attempts. The delay before the n-th retry is
//! constant, n times the delay (linear), or doubled each time (exponential: delay, 2 × delay, 4 × delay …). Jitter is
//! added to it. It is derived from a hash of the job and the path, so a replay gives the same delay.
//!
//! A policy without a limit makes three retries. Without a delay either, it waits 1, 2 and 4 seconds.
//!
//! If the error has an HTTP response that asks for a longer delay (`Retry-After`), that delay replaces the one of the
//! policy, up to [`RETRY_AFTER_MS_MAX`].

use fleet_semantics::Semantics;

use super::super::event::ErrorObject;
use super::super::hash::hash;
use super::super::plan::{Builder, Delay};
use super::super::state::ActivationId;
use super::super::variables::Stage;
use super::super::{Machine, fault};
use crate::dsl::duration::Length;
use crate::dsl::retry::{Backoff, RetryReference};
use crate::expr::Template;

/// A retry policy.
#[derive(Debug)]
pub(in super::super) struct Retry {
    when: Option<Template>,
    except_when: Option<Template>,
    delay: Option<Delay>,
    backoff: Backoff,
    count: Option<u32>,
    pub(super) attempt_duration: Option<Delay>,
    duration: Option<Delay>,
    jitter: Option<(Delay, Delay)>,
}

/// Longest delay that a server can cause.
const RETRY_AFTER_MS_MAX: u64 = 24 * 60 * 60 * 1000;

/// The retries of a policy without a limit, and the first delay if it has none.
const DEFAULT_COUNT: u32 = 3;
const DEFAULT_DELAY: Length = Length { months: 0, milliseconds: 1_000 };

/// Maximum number of doublings, far beyond any time limit.
const DOUBLINGS_MAX: u32 = 32;

pub(super) fn compile(builder: &mut Builder<'_>, pointer: &str, reference: &RetryReference) -> Option<Retry> {
    let workflow = builder.workflow;
    let Some(policy) = workflow.retry_policy(reference) else {
        builder.error(pointer, "the retry policy is not in `use.retries`");
        return None;
    };
    let mut condition = |text: &Option<String>| match text {
        Some(text) => builder.expression(Stage::TaskBody, pointer, text).map(Some),
        None => Some(None),
    };
    let when = condition(&policy.when)?;
    let except_when = condition(&policy.except_when)?;
    let mut delay = |duration: &Option<crate::dsl::duration::Duration>| match duration {
        Some(duration) => builder.delay(Stage::TaskBody, pointer, duration).map(Some),
        None => Some(None),
    };
    let first = delay(&policy.delay)?;
    let attempt_duration = delay(&policy.limit.attempt_duration)?;
    let duration = delay(&policy.limit.duration)?;
    let jitter = match &policy.jitter {
        Some(jitter) => Some((
            builder.delay(Stage::TaskBody, pointer, &jitter.from)?,
            builder.delay(Stage::TaskBody, pointer, &jitter.to)?,
        )),
        None => None,
    };

    let is_unlimited = policy.limit.attempt_count.is_none() && duration.is_none();
    let has_default_count = is_unlimited && Semantics::of(workflow.interpreter).once_means_once;
    let has_default_delay = has_default_count && first.is_none();
    Some(Retry {
        when,
        except_when,
        delay: first.or(has_default_delay.then_some(Delay::Fixed(DEFAULT_DELAY))),
        backoff: policy.backoff.unwrap_or(if has_default_delay { Backoff::Exponential } else { Backoff::Constant }),
        count: policy.limit.attempt_count.or(has_default_count.then_some(DEFAULT_COUNT)),
        attempt_duration,
        duration,
        jitter,
    })
}

/// The delay before the n-th retry (from 1), without jitter.
fn backoff_ms(backoff: Backoff, delay_ms: u64, retry: u32) -> u64 {
    match backoff {
        Backoff::Constant => delay_ms,
        Backoff::Linear => delay_ms.saturating_mul(u64::from(retry)),
        Backoff::Exponential => delay_ms.saturating_mul(1 << retry.saturating_sub(1).min(DOUBLINGS_MAX)),
    }
}

impl Machine {
    /// The time of the next attempt; `None` if there is none.
    pub(super) fn next_attempt_ms(&self, id: ActivationId, retry: &Retry) -> Result<Option<u64>, ErrorObject> {
        let holds = |template: &Option<Template>| match template {
            Some(template) => self.is_met(id, template).map(Some),
            None => Ok(None),
        };
        let Some(trial) = self.trial(id) else { return Ok(None) };
        let number = trial.attempt;
        if holds(&retry.when)? == Some(false)
            || holds(&retry.except_when)? == Some(true)
            || retry.count.is_some_and(|count| number > count)
        {
            return Ok(None);
        }
        let length = |delay: &Option<Delay>| match delay {
            Some(delay) => self.length_ms(id, delay),
            None => Ok(0),
        };
        let response = trial.error.as_ref().and_then(|error| error.response.as_ref());
        let asked_ms = response.and_then(|response| response.retry_after_ms).unwrap_or_default();
        let delay_ms = backoff_ms(retry.backoff, length(&retry.delay)?, number).max(asked_ms.min(RETRY_AFTER_MS_MAX));
        let jitter_ms = match &retry.jitter {
            Some((from, to)) => {
                let from_ms = self.length_ms(id, from)?;
                let to_ms = self.length_ms(id, to)?;
                let range = to_ms
                    .checked_sub(from_ms)
                    .ok_or_else(|| fault::configuration("`from` of the jitter is longer than `to`"))?;
                let path = self.activation(id)?.path.as_str();
                from_ms + hash(&[&self.context.job_id, path, &number.to_string()]) % range.saturating_add(1)
            }
            None => 0,
        };
        let due_ms = self.state.now_ms.saturating_add(delay_ms).saturating_add(jitter_ms);
        let too_late = match &retry.duration {
            Some(_) => due_ms.saturating_sub(trial.first_ms) > length(&retry.duration)?,
            None => false,
        };
        Ok((!too_late).then_some(due_ms))
    }
}

#[cfg(test)]
mod tests {
    use super::backoff_ms;
    use crate::dsl::retry::Backoff;

    #[test]
    fn delays_follow_the_backoff() {
        let delays = |backoff| [1, 2, 3, 4].map(|retry| backoff_ms(backoff, 100, retry));
        assert_eq!(delays(Backoff::Constant), [100, 100, 100, 100]);
        assert_eq!(delays(Backoff::Linear), [100, 200, 300, 400]);
        assert_eq!(delays(Backoff::Exponential), [100, 200, 400, 800]);
        assert_eq!(backoff_ms(Backoff::Exponential, u64::MAX, 90), u64::MAX);
    }
}
