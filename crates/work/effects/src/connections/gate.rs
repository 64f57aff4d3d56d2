//! A connection is one gate for all its callers at a site.
//!
//! Callers that meet a rate limit alone compete for the same permit, and the unlucky ones fail. So they share one line: the source
//! of the connection admits them in the order of their arrival, within its `rate` and `concurrency`. When the server throttles
//! one of them, nobody sends until the stated time.
//!
//! `line` decides who may send, [`Gates`] keeps the lines at the source, and `passage` is the side of a caller. A connection
//! without limits has no line until it is throttled, so its calls cost no further request.
//!
//! The lines are only in memory. A new leader learns of the callers from their next requests, and of a pause from the server.

mod line;
mod passage;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

pub use self::line::Limits;
use self::line::Line;
pub(super) use self::line::read_rate;
pub(crate) use self::passage::Passage;

/// The longest time for which a request to enter waits for its turn. The caller then asks again.
const ANSWERED_WITHIN: Duration = Duration::from_secs(1);

/// The place of a call in a line. Lower ones go first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ticket {
    /// When the call began, milliseconds since the epoch.
    pub since_ms: u64,
    /// Tells calls with the same time apart.
    pub number: u64,
}

/// What a caller tells the gate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GateStep {
    /// It wants to send a request.
    Enter,
    /// Its request still runs.
    Stay,
    /// The server has throttled its request, and asks for this pause.
    Throttled(Duration),
    /// It sends no more requests.
    Leave,
}

/// The answer of the gate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Admission {
    /// The caller may go on.
    Granted,
    /// It must ask again, and waits at least this long in all.
    Wait(Duration),
}

/// The lines of all connections of a source, by name. A cheap handle.
#[derive(Clone, Debug, Default)]
pub struct Gates(Arc<WaitingLines>);

#[derive(Debug, Default)]
struct WaitingLines {
    lines: Mutex<HashMap<String, Line>>,
    changed: Notify,
}

impl Gates {
    /// Whether the callers of the connection `name`, which has these `limits`, must ask before they send.
    pub fn is_closed(&self, name: &str, limits: Limits) -> bool {
        limits != Limits::default() || self.with_line(name, |line, now| !line.is_idle(now))
    }

    /// Takes the `step` of the caller with this `ticket`.
    pub async fn pass(&self, name: &str, limits: Limits, ticket: Ticket, step: GateStep) -> Admission {
        let answer_by = Instant::now() + ANSWERED_WITHIN;
        loop {
            let changed = self.0.changed.notified();
            let admission = self.with_line(name, |line, now| line.take(limits, ticket, step, now));
            // A caller that only goes on waiting changes nothing for the others.
            if admission == Admission::Granted && step != GateStep::Stay {
                self.0.changed.notify_waiters();
            }

            let now = Instant::now();
            let (Admission::Wait(pause), GateStep::Enter, true) = (admission, step, now < answer_by) else {
                return admission;
            };
            let wake_at = if pause.is_zero() { answer_by } else { answer_by.min(now + pause) };
            tokio::select! {
                () = changed => {}
                () = tokio::time::sleep_until(wake_at) => {}
            }
        }
    }

    fn with_line<T>(&self, name: &str, change: impl FnOnce(&mut Line, Instant) -> T) -> T {
        let now = Instant::now();
        let mut lines = self.0.lines.lock();
        let (name, mut line) = lines.remove_entry(name).unwrap_or_else(|| (name.to_owned(), Line::default()));
        line.expire(now);

        let result = change(&mut line, now);
        if !line.is_idle(now) {
            lines.insert(name, line);
        }
        result
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A server takes 10 requests at once, and then one per second. Returns the callers in the order of their accepted requests,
    /// and the number of requests that it has refused.
    async fn announce(callers: u64, limits: Limits) -> (Vec<u64>, u32) {
        let gates = Gates::default();
        let start = Instant::now();
        let server = Mutex::new((Vec::new(), 0));
        let call = async |number: u64| {
            let ticket = Ticket { since_ms: number, number };
            tokio::time::sleep(Duration::from_millis(number)).await;
            loop {
                while gates.is_closed("chat", limits)
                    && gates.pass("chat", limits, ticket, GateStep::Enter).await != Admission::Granted
                {}
                let is_accepted = {
                    let (accepted, refused) = &mut *server.lock();
                    let has_room = (accepted.len() as u64) < 10 + start.elapsed().as_secs();
                    if has_room {
                        accepted.push(number)
                    } else {
                        *refused += 1
                    }
                    has_room
                };
                let step = if is_accepted { GateStep::Leave } else { GateStep::Throttled(Duration::from_secs(1)) };
                gates.pass("chat", limits, ticket, step).await;
                if is_accepted {
                    return;
                }
            }
        };

        futures_util::future::join_all((0..callers).map(call)).await;
        server.into_inner()
    }

    #[tokio::test(start_paused = true)]
    async fn throttled_callers_all_get_through_in_order() {
        let (accepted, refused) = announce(50, Limits::default()).await;

        assert_eq!(accepted, Vec::from_iter(0..50));
        assert!((1..=2 * 40).contains(&refused), "{refused} refusals for 40 waiting callers");
    }

    #[tokio::test(start_paused = true)]
    async fn rate_keeps_callers_below_the_limit_of_the_server() {
        let limits = Limits { interval: read_rate("60/m"), concurrency: None };

        assert_eq!(announce(50, limits).await, (Vec::from_iter(0..50), 0));
    }
}
