//! One session of a tool server: a task that owns the connection, runs the calls, and enforces the time limits.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::text::cut;
use fleet_effect_api::{EffectContext, EffectReport, Interruption, Lease};
use fleet_workflow::machine::effect::tool::ToolRequest;
use fleet_workflow::machine::event::{ERROR_TEXT_BYTES_MAX, ErrorObject, Outcome};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::connection::{Connection, Connector, Failure};
use super::{lost, result};
use crate::effects::{Stop, while_allowed};
use crate::mcp;
use crate::secrets::Mask;

/// A call for a session.
pub(super) struct Call {
    pub(super) context: EffectContext,
    pub(super) request: ToolRequest,
    pub(super) mask: Mask,
}

type Order = (Call, oneshot::Sender<EffectReport>);

/// The handle of a session. Dropping it ends the session.
#[derive(Debug)]
pub(super) struct Session {
    pub(super) id: String,
    orders: mpsc::Sender<Order>,
    /// Returns why the session has ended.
    task: JoinHandle<String>,
    ended: Option<String>,
}

impl Session {
    /// A session for the server of `request`. Its first call starts the server.
    pub(super) fn start(connector: Arc<Connector>, context: &EffectContext, request: &ToolRequest) -> Self {
        let id = uuid::Uuid::new_v4().simple().to_string();
        let (orders, receiver) = mpsc::channel(1);
        let task = Task {
            id: id.clone(),
            connector,
            connection: None,
            lease: context.lease.clone(),
            idle: Duration::from_millis(request.idle_ms),
            ends_at: Instant::now() + Duration::from_millis(request.total_ms),
            mask: Mask::default(),
        };
        Self { id, orders, task: tokio::spawn(task.run(receiver)), ended: None }
    }

    /// Runs `call` to its end.
    ///
    /// # Errors
    /// Why the session has ended. The call did not run.
    pub(super) async fn call(&mut self, call: Call) -> Result<EffectReport, String> {
        if let Some(why) = &self.ended {
            return Err(why.clone());
        }
        let (reply, report) = oneshot::channel();
        if self.orders.send((call, reply)).await.is_ok()
            && let Ok(report) = report.await
        {
            return Ok(report);
        }
        let why = (&mut self.task).await.unwrap_or_else(|error| format!("the session failed: {error}"));
        Err(self.ended.insert(why).clone())
    }

    /// Ends the session and waits until its processes have exited.
    pub(super) async fn end(self) {
        drop(self.orders);
        if self.ended.is_none() {
            let _ = self.task.await;
        }
    }
}

struct Task {
    id: String,
    connector: Arc<Connector>,
    connection: Option<Connection>,
    lease: Lease,
    idle: Duration,
    ends_at: Instant,
    /// The secrets of all calls so far: a page may show a password that an earlier call has typed.
    mask: Mask,
}

/// The server `desktop` writes these words to its standard error if it cannot clear the clipboard at its end.
const COPY_REMAINS: &str = "copied data may remain on the clipboard";
const NO_LEASE: &str = "the robot has lost its lease";
const PAST_TOTAL: &str = "the session has reached its `total` time limit";

/// `reason` with a warning about the clipboard, within the limit for the text of an error.
fn with_clipboard_warning(reason: &str) -> String {
    let warning = format!("; {COPY_REMAINS}, so clear it or call `desktop.readClipboard`");
    format!("{}{warning}", cut(reason, ERROR_TEXT_BYTES_MAX - warning.len()))
}

impl Task {
    async fn run(mut self, mut orders: mpsc::Receiver<Order>) -> String {
        let mut job_at_desktop = None;
        let why = loop {
            let (call, reply) = match self.next(&mut orders).await {
                Ok(order) => order,
                Err(why) => break why,
            };
            let Some((mut report, end)) = self.call(&call).await else {
                break "the remote server no longer has the session".to_owned();
            };
            if call.request.server == "desktop" && call.request.tool != "notify" {
                let has_released = call.request.tool == "release" && matches!(report.outcome, Ok(Outcome::Ok(_)));
                job_at_desktop = (!has_released).then_some(call.context.job);
            }
            if end.is_some()
                && let Some(connection) = &mut self.connection
            {
                // No process may run when its call is reported as ended.
                connection.kill().await;
                if job_at_desktop.is_some()
                    && connection.is_open()
                    && let Ok(Outcome::Err(error)) = &mut report.outcome
                {
                    error.detail = error.detail.as_deref().map(with_clipboard_warning);
                }
            }
            if let Some(connection) = &mut self.connection {
                connection.report_output(&mut report, &self.mask);
            }
            let _ = reply.send(report);
            if let Some(why) = end {
                break why;
            }
        };
        if let Some(connection) = self.connection.take() {
            let has_started = connection.is_open();
            let may_remain = connection.close(&self.mask).await.is_none_or(|stderr| stderr.contains(COPY_REMAINS));
            if let Some(job) = job_at_desktop.filter(|_| has_started && may_remain) {
                tracing::warn!(%job, "the desktop server did not clean up; {COPY_REMAINS} until the next desktop call");
                return with_clipboard_warning(&why);
            }
        }
        why
    }

    /// The next call, or why the session ends before it.
    async fn next(&mut self, orders: &mut mpsc::Receiver<Order>) -> Result<Order, String> {
        let exited = async {
            match &mut self.connection {
                Some(connection) => connection.exited(&self.mask).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            order = orders.recv() => order.ok_or_else(|| "the job has left the robot".to_owned()),
            why = exited => Err(why),
            () = self.lease.ended() => Err(NO_LEASE.to_owned()),
            () = tokio::time::sleep(self.idle) => Err("the session has reached its `idle` time limit".to_owned()),
            () = tokio::time::sleep_until(self.ends_at) => Err(PAST_TOTAL.to_owned()),
        }
    }

    /// The report of `call`, and why the session must end with it. `None` if a remote server does not know the session.
    async fn call(&mut self, call: &Call) -> Option<(EffectReport, Option<String>)> {
        self.mask = std::mem::take(&mut self.mask).reporting_to(&call.mask);
        self.mask.extend(&call.mask);
        let (context, request) = (&call.context, &call.request);
        let name = format!("{}.{}", request.server, request.tool);
        let exchange = async {
            let connection = match &mut self.connection {
                Some(connection) => connection,
                absent => absent.insert(self.connector.connect(context, request).await.map_err(Failure::Error)?),
            };
            connection.call(context, request, &self.mask).await
        };
        let exchange = tokio::time::timeout_at(self.ends_at, exchange);
        let broken = |error: ErrorObject| EffectReport::of(Outcome::Err(error));
        let (mut report, end) = match while_allowed(context.clone(), context.deadline, exchange).await {
            Ok(Ok(Ok(response))) => {
                // Decoding and hashing large files would block this runtime.
                let (request, id, mask) = (request.clone(), self.id.clone(), self.mask.clone());
                let report = tokio::task::spawn_blocking(move || result::report(&request, &id, response, &mask)).await;
                let report = report.unwrap_or_else(|error| broken(mcp::failed(&name, &error.to_string())));
                let is_lost = matches!(&report.outcome, Ok(Outcome::Err(error)) if error.is_lost());
                (report, is_lost.then(|| format!("`{name}` has reported the loss of its state")))
            }
            // A server that was not reached keeps its session, so another attempt can continue it.
            Ok(Ok(Err(Failure::Error(error)))) => {
                let is_open = self.connection.as_ref().is_some_and(Connection::is_open);
                (broken(error), (!is_open).then(|| "the server did not start".to_owned()))
            }
            Ok(Ok(Err(Failure::Gone(why)))) => {
                let error = match request.session {
                    Some(_) => lost(&format!("`{name}` did not complete, because {why}")),
                    None => mcp::failed(&name, &why),
                };
                (broken(error), Some(why))
            }
            Ok(Ok(Err(Failure::Unknown))) => return None,
            Ok(Ok(Err(Failure::LeaseEnded))) => {
                (EffectReport::interrupted(Interruption::LeaseEnded), Some(NO_LEASE.to_owned()))
            }
            Ok(Err(_)) => (broken(lost(&format!("`{name}` was stopped: {PAST_TOTAL}"))), Some(PAST_TOTAL.to_owned())),
            Err(stop) => {
                let how = if stop == Stop::Deadline { "timed out" } else { "was cancelled" };
                (stop.report(), Some(format!("the server was stopped when `{name}` {how}")))
            }
        };
        if let Ok(outcome) = &mut report.outcome {
            self.mask.outcome(outcome);
            if let Outcome::Err(error) = outcome {
                *error = std::mem::take(error).bounded();
            }
        }
        Some((report, end))
    }
}
