//! One call at the gate of its connection: it waits for its turn, keeps its place while it sends, and reports a throttled request.

use std::time::Duration;

use fleet_core::{Clock, JobId, Timestamp, site_clock};
use fleet_workflow::machine::event::ErrorObject;
use fleet_workflow::machine::repetition::CONNECTION_BUSY;

use super::line::SENDS_FOR;
use super::{Admission, GateStep, Ticket};
use crate::connections::{ConnectionSource, Opened};
use crate::secrets::unserved;

/// The pause after a throttled request without `Retry-After`. Each further one is twice as long, up to the second value.
const PAUSES: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(64));
/// A task with a timeout keeps a quarter of it for its request, up to this time. Otherwise the request would be cut off, with an
/// unknown outcome.
const MARGIN_MAX: Duration = Duration::from_secs(60);

/// One call at the gate of its connection.
#[derive(Clone)]
pub(crate) struct Passage<'a> {
    source: &'a dyn ConnectionSource,
    job: JobId,
    name: String,
    ticket: Ticket,
    /// When it stops waiting.
    gives_up_at: Timestamp,
    /// Whether it must ask before it sends.
    is_gated: bool,
    /// Whether the gate knows its ticket.
    is_in_line: bool,
    throttles: u32,
}

impl<'a> Passage<'a> {
    /// A call through `opened` that must end by `deadline`. Without one, it may wait for `default_wait_max`.
    pub(crate) fn new(opened: &Opened<'a>, deadline: Option<Timestamp>, default_wait_max: Duration) -> Self {
        let now = site_clock().now();
        let time_left = deadline.map(|deadline| deadline.saturating_since(now));
        let wait_max = time_left.map_or(default_wait_max, |left| left - MARGIN_MAX.min(left / 4));
        Self {
            source: opened.source,
            job: opened.job,
            name: opened.connection.name.clone(),
            ticket: Ticket { since_ms: now.0, number: uuid::Uuid::new_v4().as_u64_pair().1 },
            gives_up_at: now.saturating_add(wait_max),
            is_gated: opened.connection.has_gate,
            is_in_line: false,
            throttles: 0,
        }
    }

    /// Waits until the call may send its next request.
    pub(crate) async fn enter(&mut self) -> Result<(), ErrorObject> {
        while self.is_gated {
            self.is_in_line = true;
            let Ok(admission) = tokio::time::timeout(self.wait_left(), self.tell(GateStep::Enter)).await else {
                return Err(self.busy());
            };
            match admission.map_err(|error| unserved("connection", &self.name, &error))? {
                Admission::Granted => break,
                Admission::Wait(pause) if pause >= self.wait_left() => return Err(self.busy()),
                Admission::Wait(_) => {}
            }
        }
        Ok(())
    }

    /// Runs `request`, and keeps the call's place until it ends.
    pub(crate) async fn stay<T>(&self, request: impl Future<Output = T>) -> T {
        if !self.is_in_line {
            return request.await;
        }
        let renew = async {
            loop {
                tokio::time::sleep(SENDS_FOR / 3).await;
                drop(self.tell(GateStep::Stay).await);
            }
        };
        tokio::select! {
            result = request => result,
            never = renew => never,
        }
    }

    /// The server has throttled the call's request, and may have `asked` for a pause. Returns whether there is time to send it again.
    pub(crate) async fn throttle(&mut self, asked_ms: Option<u64>) -> bool {
        let growing = PAUSES.0.saturating_mul(1 << self.throttles.min(16)).min(PAUSES.1);
        let pause = asked_ms.map(Duration::from_millis).filter(|asked| !asked.is_zero()).unwrap_or(growing);
        self.throttles += 1;
        self.is_in_line = true;

        self.is_gated = matches!(self.tell(GateStep::Throttled(pause)).await, Ok(Admission::Wait(_)));
        let has_time = pause < self.wait_left();
        // Without a leader, the call keeps the pause by itself.
        if has_time && !self.is_gated {
            tokio::time::sleep(pause).await;
        }
        has_time
    }

    /// Frees the call's place. If that fails, the place expires.
    pub(crate) async fn leave(&self) {
        if self.is_in_line {
            drop(self.tell(GateStep::Leave).await);
        }
    }

    async fn tell(&self, step: GateStep) -> Result<Admission, fleet_core::Error> {
        self.source.pass_gate(self.job, &self.name, self.ticket, step).await
    }

    fn wait_left(&self) -> Duration {
        self.gives_up_at.saturating_since(site_clock().now())
    }

    fn busy(&self) -> ErrorObject {
        let detail = format!(
            "the request was not sent, because the connection `{}` is at its limit for longer than the task may wait; \
             give the task a longer `timeout`, or run fewer calls at once",
            self.name
        );
        ErrorObject::standard("communication", 429, CONNECTION_BUSY, detail)
    }
}
