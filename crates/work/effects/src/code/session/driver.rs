//! The task that owns a process with code. It prepares one call at a time, while the functions of earlier calls keep running.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use fleet_code::{End, FromProcess, Ledger, Package, ToProcess, Turn};
use fleet_core::{Clock, JobId, site_clock};
use fleet_effect_api::{EffectContext, EffectReport, Grace, Interruption, Lease};
use fleet_semantics::Semantics;
use fleet_workflow::machine::effect::code::{CodeRequest, Left, ORDERED_LISTENERS_MAX, Past};
use fleet_workflow::machine::event::{ErrorObject, Notice, Outcome};
use fleet_workflow::machine::secret::confidential_parts;
use fleet_workflow::machine::step_of;
use serde_json::Value;
use tokio::sync::{Semaphore, mpsc, oneshot, watch};
use tokio::time::Instant;

use super::detached::{self, Detached};
use super::{Answer, Call, Order, Reason, Shared, lost};
use crate::guard::protocol::Stream;
use crate::process::{CodeProcess, CodeRole, EffectLog, Processes, Written, broken};
use crate::secrets::Mask;

/// The longest time for which a starting process keeps others from starting. It may be installing libraries.
const START: Duration = Duration::from_secs(2);
/// The age from which a process takes no further job, so that nothing piles up in it. This also limits the age of what its
/// modules have read during their import, such as the date or a token.
const AGE_MAX: Duration = Duration::from_secs(300);
/// After a timeout, the process lives on for its other steps. It is asked at this interval whether they can still run, and is
/// killed if it has not answered by the next time.
const PING_EVERY: Duration = Duration::from_secs(10);

/// A call that has begun.
struct Open {
    reply: oneshot::Sender<Answer>,
    log: EffectLog,
    is_once: bool,
    /// When the function of a step must have ended.
    due: Option<Instant>,
    /// The request to stop, until the function has received it.
    grace: Grace,
    /// Whether the function has received that request.
    is_stopped: bool,
    /// The error with which it has ended since.
    failure: Option<Outcome>,
    /// The secrets that a step has received.
    secrets: Value,
    /// The news of a turn for the callers of its job.
    notices: Vec<Notice>,
    /// The mask of its effect.
    mask: Mask,
}

struct Driver {
    processes: Arc<Processes>,
    starts: Arc<Semaphore>,
    started: Instant,
    /// `None` before the first call.
    process: Option<CodeProcess>,
    /// The job whose workflow function the process runs.
    job: Option<JobId>,
    ledger: Ledger,
    detached: Detached,
    /// The turn, or the step that is being prepared.
    current: Option<Open>,
    /// The steps whose functions run.
    steps: BTreeMap<String, Open>,
    /// The steps that have exceeded their time limits, or have failed after a request to stop. They are answered only when
    /// the process is dead.
    overdue: BTreeMap<String, Open>,
    /// When to ask the process next whether it is blocked, once a step was overdue.
    ping_at: Option<Instant>,
    /// The questions in a row that it has not answered.
    open_pings: u32,
    shared: Arc<Shared>,
    /// Whether the last turn has ended in good order, and the workflow function waits for a result.
    is_waiting: bool,
    /// Whether the process repeats earlier turns, whose output is in the log already.
    is_replaying: bool,
    /// The secrets of all calls so far.
    mask: Mask,
}

/// Serves `orders` until the process ends or `stopped` has a reason. It closes `orders` after the process has exited.
pub(super) async fn run(
    processes: Arc<Processes>,
    starts: Arc<Semaphore>,
    mut orders: mpsc::Receiver<Order>,
    mut stopped: watch::Receiver<Option<Reason>>,
    shared: Arc<Shared>,
) {
    let mut driver = Driver::new(processes, starts, shared);
    let mut served = tokio::select! {
        biased;
        _ = stopped.changed() => Ok(()),
        served = driver.serve(&mut orders) => served,
    };

    // No call is answered while its function may still run.
    let has_lost_lease = driver.process.as_ref().is_some_and(CodeProcess::has_lost_lease);
    let is_at_rest = served.is_ok() && driver.current.is_none() && driver.steps.is_empty() && driver.ping_at.is_none();
    if let Some(process) = &mut driver.process {
        if is_at_rest {
            process.let_exit().await;
        }
        process.kill().await;
    }

    if driver.has_retired() {
        served = Ok(());
        driver.warn_blocked_steps();
    }
    driver.answer_overdue_steps();

    match served {
        Ok(()) => driver.cancel_open_calls(),
        Err(error) => driver.fail_open_calls(&error, has_lost_lease),
    }
}

impl Driver {
    fn new(processes: Arc<Processes>, starts: Arc<Semaphore>, shared: Arc<Shared>) -> Self {
        Self {
            processes,
            starts,
            started: Instant::now(),
            process: None,
            job: None,
            ledger: Ledger::default(),
            detached: Detached::default(),
            current: None,
            steps: BTreeMap::new(),
            overdue: BTreeMap::new(),
            ping_at: None,
            open_pings: 0,
            shared,
            is_waiting: false,
            is_replaying: false,
            mask: Mask::default(),
        }
    }

    /// Serves calls until none follows. An error ends the process, and is the result of all open calls.
    async fn serve(&mut self, orders: &mut mpsc::Receiver<Order>) -> Result<(), ErrorObject> {
        while !self.has_retired() {
            let is_started = self.process.is_some();
            let is_idle = is_started && self.job.is_none();
            let too_old_at = self.started + AGE_MAX;
            tokio::select! {
                biased;
                // A process that has died must not take a call.
                message = self.receive(), if is_started => return Err(unexpected(message?)),
                order = orders.recv() => match order {
                    // Without an answer, the call goes to a new process.
                    Some(_) if self.ping_at.is_some() => {}
                    Some(Order::Call(call, reply)) => Box::pin(self.begin(*call, reply)).await?,
                    Some(Order::Release(reply)) => {
                        let _ = reply.send(self.release().await?);
                    }
                    None => return Ok(()),
                },
                () = tokio::time::sleep_until(too_old_at), if is_idle => return Ok(()),
            }
        }
        Ok(())
    }

    /// Makes the process forget a job that waits. Returns whether it can take another job.
    async fn release(&mut self) -> Result<bool, ErrorObject> {
        // Nothing would notice how the data of released jobs piles up in a container.
        let is_measurable = self.process.as_ref().and_then(CodeProcess::ids).is_some();
        if !self.is_waiting || !is_measurable || !self.is_reusable() {
            return Ok(false);
        }

        self.send(&ToProcess::Release).await?;
        match self.receive().await? {
            FromProcess::Released { has_children: true } => Ok(false),
            FromProcess::Released { has_children: false } => {
                self.become_idle().await;
                Ok(true)
            }
            other => Err(unexpected(other)),
        }
    }

    /// Whether nothing that the robot knows keeps the process from taking another job.
    fn is_reusable(&self) -> bool {
        self.steps.is_empty() && self.ping_at.is_none() && self.started.elapsed() < AGE_MAX
    }

    /// Separates the process from its job. The lease of that job may end at any time now, which must not kill the process.
    async fn become_idle(&mut self) {
        self.job = None;
        self.is_waiting = false;

        if let Some(process) = &mut self.process {
            process.follow(&Lease::unlimited()).await;
            self.shared.memory_bytes.store(process.memory_bytes(), Ordering::Release);
        }
    }

    /// Whether a step is overdue, and the process need not wait for others any more.
    fn has_retired(&self) -> bool {
        self.ping_at.is_some() && (self.steps.is_empty() || self.open_pings > 1)
    }

    /// Explains in the logs of the running steps why their process was killed.
    fn warn_blocked_steps(&mut self) {
        let warning =
            b"warning: a step that was stopped or has timed out blocks this one, so their process is killed\n";
        for open in self.steps.values_mut() {
            open.log.add(Stream::Stderr, warning);
        }
    }

    /// Answers the steps that have waited for the death of the process.
    fn answer_overdue_steps(&mut self) {
        for (name, mut open) in std::mem::take(&mut self.overdue) {
            let detail = format!("step `{name}` took longer than its timeout");
            let timeout = ErrorObject::standard("timeout", 408, "timed out", detail);
            let outcome = open.failure.take().unwrap_or(Outcome::Err(timeout));
            self.answer(open, Answer::Report, Ok(outcome));
        }
    }

    /// Answers the open calls of a process that was killed on purpose.
    fn cancel_open_calls(&mut self) {
        let steps = std::mem::take(&mut self.steps);
        // A step that may run only once has not begun yet. Without an answer, it is sent to a new process.
        let current = self.current.take().filter(|open| !open.is_once);

        for open in steps.into_values().chain(current) {
            self.answer(open, Answer::Killed, Err(Interruption::Cancelled));
        }
    }

    /// Answers the open calls of a process that has ended with `error`.
    fn fail_open_calls(&mut self, error: &ErrorObject, has_lost_lease: bool) {
        let steps = std::mem::take(&mut self.steps);
        // A running step may have caused the error. The current call then gets no answer, and is sent to a new process.
        let current = self.current.take().filter(|_| steps.is_empty());

        let result = |is_lost: bool| {
            if has_lost_lease {
                return Err(Interruption::LeaseEnded);
            }
            Ok(Outcome::Err(if is_lost { lost(&error.summary()) } else { error.clone() }))
        };
        for open in steps.into_values() {
            // A step that may run only once may have had its effect.
            let is_lost = open.is_once;
            self.answer(open, Answer::Report, result(is_lost));
        }
        if let Some(open) = current {
            self.answer(open, Answer::Report, result(false));
        }
    }

    async fn begin(&mut self, call: Call, reply: oneshot::Sender<Answer>) -> Result<(), ErrorObject> {
        let Call { context, request, mask } = call;
        self.mask.extend(&mask);
        let log = self.processes.begin_log(&context, &self.mask);
        self.current = Some(Open {
            reply,
            log,
            is_once: request.once,
            due: None,
            grace: context.grace.clone(),
            is_stopped: false,
            failure: None,
            secrets: request.secrets.expose().clone(),
            notices: Vec::new(),
            mask,
        });
        self.prepare(&context, &request.past).await?;
        match &request.step {
            Some(name) => self.run_step(&context, &request, name).await,
            None => self.run_turn(&context, &request.past).await,
        }
    }

    /// Brings the process to the end of the job's completed turns.
    async fn prepare(&mut self, context: &EffectContext, past: &Past) -> Result<(), ErrorObject> {
        match &mut self.process {
            // Each job has its own lease.
            Some(process) => process.follow(&context.lease).await,
            None => self.start_process(context, past).await?,
        }

        let previous_job = self.job.replace(context.job);
        if previous_job != Some(context.job) {
            self.ledger = Ledger::default();
            self.detached = Detached::default();
            let workflow = past.program.workflow.as_str();
            let start = &past.start;
            let id = start.id.as_str();
            let site = self.processes.site().to_owned();
            let message = ToProcess::Start {
                workflow,
                id,
                seed: id,
                started_ms: start.started_ms,
                scheduled_ms: start.scheduled_ms,
                site: &site,
                version: &start.version,
                input: &start.input,
                folder: context.workplace.as_ref().map(|workplace| workplace.folder.as_path()),
                enforces_rules: Semantics::of(context.interpreter).enforced_rules_of_code,
            };
            self.send(&message).await?;
        }

        if let Some(message) = self.ledger.catch_up(past) {
            self.is_replaying = true;
            let Turn { requests, end, notices, .. } = self.turn(&message).await?;
            self.is_replaying = false;
            self.ledger.caught_up(past, requests, end)?;
            self.ledger.note_replayed(notices);
        }

        self.ledger.compare(past)
    }

    /// Starts the process, and waits until it has loaded the code.
    async fn start_process(&mut self, context: &EffectContext, past: &Past) -> Result<(), ErrorObject> {
        let permit = Arc::clone(&self.starts).acquire_owned().await;
        let (loading, has_loaded) = oneshot::channel::<()>();
        tokio::spawn(async move {
            // The permit returns when the loading has ended in any way, or has taken too long.
            let _ = tokio::time::timeout(START, has_loaded).await;
            drop(permit);
        });

        let program = &past.program.call;
        let sdk = Package::of(program.language);
        let (files, main) = (&program.files, program.main.as_str());
        let installs = program.image.is_none();
        let load = ToProcess::Load { sdk, files, main, installs, is_walled: installs && context.workplace.is_some() };

        let mut response = self.ask_new_process(context, past, CodeRole::Jobs, &load).await?;
        if matches!(response, FromProcess::NeedsLibraries) {
            let install = ToProcess::Install { sdk, files, main };
            response = self.ask_new_process(context, past, CodeRole::Installer, &install).await?;
            if matches!(response, FromProcess::Installed) {
                response = self.ask_new_process(context, past, CodeRole::Jobs, &load).await?;
            }
        }

        drop(loading);
        if matches!(response, FromProcess::Loaded { .. }) { Ok(()) } else { Err(unexpected(response)) }
    }

    /// Replaces the process with a new one for `role`, and returns its response to `message`.
    async fn ask_new_process(
        &mut self,
        context: &EffectContext,
        past: &Past,
        role: CodeRole,
        message: &ToProcess<'_>,
    ) -> Result<FromProcess, ErrorObject> {
        if let Some(earlier) = &mut self.process {
            earlier.kill().await;
        }

        let program = &past.program.call;
        let job = context.workplace.as_deref().map(|workplace| (workplace, role));
        let lease = context.lease.clone();
        let process =
            self.processes.start_code(program.language, program.image.as_deref(), &context.node_name, lease, job);
        self.process = Some(process.await?);

        self.send(message).await?;
        self.receive().await
    }

    async fn run_step(
        &mut self,
        context: &EffectContext,
        request: &CodeRequest,
        name: &str,
    ) -> Result<(), ErrorObject> {
        // The start of the process may have taken long.
        if !context.lease.is_live() {
            if let Some(open) = self.current.take() {
                self.answer(open, Answer::Report, Err(Interruption::LeaseEnded));
            }
            return Ok(());
        }

        if let Some(open) = self.current.take_if(|open| open.grace.end().is_some()) {
            self.answer(open, Answer::Report, Ok(Outcome::Err(ErrorObject::interrupted())));
            return Ok(());
        }

        let due = request.limit_ms.map(|limit_ms| Instant::now() + Duration::from_millis(limit_ms));
        if let Some(open) = self.current.take() {
            self.steps.insert(name.to_owned(), Open { due, ..open });
        }

        let key = &step_key(context);
        let secrets = request.secrets.expose();
        self.send(&ToProcess::Run { name, key, attempt: request.attempt, secrets }).await
    }

    async fn run_turn(&mut self, context: &EffectContext, past: &Past) -> Result<(), ErrorObject> {
        self.is_waiting = false;
        let message = self.ledger.advance(past);
        let turn = self.turn(&message).await?;
        let semantics = Semantics::of(context.interpreter);
        if !semantics.long_code_jobs && turn.is_of_long_job() {
            let detail = "only a job that has started after the upgrade of all nodes can set a state, receive requests, \
                          detach a child job or continue as new";
            return Err(ErrorObject::standard("configuration", 400, "upgrade needed", detail));
        }

        let Turn { requests, end, mut left, has_children, has_started_programs, notices, unread } = turn;
        if !semantics.left_steps {
            if end.is_none() && left.values().any(|how| *how == Left::Cancelled) {
                let detail = "only a job that has started after the upgrade of all nodes can cancel a step";
                return Err(ErrorObject::standard("configuration", 400, "step not cancelled", detail));
            }
            left.clear();
        }

        if self.ledger.report_disorder(past, &requests) {
            let warning = format!(
                "warning: over {ORDERED_LISTENERS_MAX} steps listen at once, so events or requests may arrive out of order\n"
            );
            self.log(None, Stream::Stderr, warning.as_bytes());
        }
        for name in self.ledger.children_in_doubt(past, &left) {
            let note = format!("note: cancelling the child job `{name}`; if it completes first, its work stays\n");
            self.log(None, Stream::Stderr, note.as_bytes());
        }
        if self.detached.may_be_overtaken_by(&requests) {
            self.warn_about_detached_processes(has_started_programs).await;
        }

        let has_ended = end.is_some();
        let completes = unread.is_none() && matches!(end, Some(End(Ok(_))));
        let outcome = self.ledger.turn(past, requests, &left, end, unread);
        self.warn_about_failed_compensations(past);
        let overtaken = if completes { self.ledger.overtaken_listeners(past, &left) } else { Vec::new() };
        if let [first, others @ ..] = overtaken.as_slice() {
            let more = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
            let warning = format!(
                "warning: the job completes after a request, and may leave events unread for `{first}`{more}\n"
            );
            self.log(None, Stream::Stderr, warning.as_bytes());
        }

        let has_succeeded = matches!(outcome, Outcome::Ok(_));
        self.is_waiting = has_succeeded && !has_ended;
        let is_free = has_succeeded && has_ended && !has_children && self.is_reusable();
        if is_free {
            self.become_idle().await;
        }
        if let Some(open) = self.current.take() {
            let open = Open { notices: self.ledger.with_replayed(notices), ..open };
            self.answer(open, if is_free { Answer::Completed } else { Answer::Report }, Ok(outcome));
        }
        Ok(())
    }

    async fn warn_about_detached_processes(&mut self, has_started_programs: bool) {
        let ids = self.process.as_ref().and_then(CodeProcess::ids);
        let found = detached::list(ids).await;
        if let Some(warning) = self.detached.warning(found, has_started_programs, !self.steps.is_empty()) {
            self.log(None, Stream::Stderr, warning.as_bytes());
        }
    }

    /// The workflow may catch the error of its saga and complete, so the log must name what was not undone.
    fn warn_about_failed_compensations(&mut self, past: &Past) {
        let Some(open) = &mut self.current else { return };
        for name in self.ledger.steps_not_undone(past) {
            let warning = format!(
                "warning: the compensation of step `{name}` has failed; undo that step yourself, \
                 because another run would repeat it\n"
            );
            open.log.add(Stream::Stderr, warning.as_bytes());
        }
    }

    async fn turn(&mut self, advance: &ToProcess<'_>) -> Result<Turn, ErrorObject> {
        self.send(advance).await?;
        match self.receive().await? {
            FromProcess::Turn(turn) => Ok(turn),
            other => Err(unexpected(other)),
        }
    }

    async fn send(&mut self, message: &ToProcess<'_>) -> Result<(), ErrorObject> {
        self.process.as_mut().ok_or_else(not_started)?.send(message).await
    }

    /// The next message that is neither output nor the result of a step. Cancel safe.
    async fn receive(&mut self) -> Result<FromProcess, ErrorObject> {
        loop {
            if self.has_retired() {
                return Err(broken("a step has timed out".to_owned()));
            }
            let shared = Arc::clone(&self.shared);
            let written = tokio::select! {
                biased;
                () = shared.interrupted.notified() => {
                    self.stop_next_step().await?;
                    continue;
                }
                written = self.next() => written?,
            };
            let message = match written {
                None => continue,
                Some(Written::Message(message)) => *message,
                Some(Written::Output(stream, bytes)) => {
                    self.log(None, stream, &bytes);
                    continue;
                }
            };
            match message {
                FromProcess::Log { step: None, .. } if self.is_replaying => {}
                FromProcess::Pong => self.open_pings = 0,
                FromProcess::Progress(mut progress) => {
                    self.mask.text(&mut progress.message);
                    if let Some(open) = self.steps.get_mut(&progress.step) {
                        open.log.set_progress(progress);
                    }
                }
                FromProcess::Log { step, stream, text } => self.log(step.as_deref(), stream.into(), text.as_bytes()),
                FromProcess::Ran { name, read, end: End(end) } => {
                    // An overdue function that has returned has had its effect, so its result counts.
                    let open = self.steps.remove(&name).or_else(|| self.overdue.remove(&name));
                    let open = open.ok_or_else(|| broken(format!("step `{name}` was not running")))?;
                    let mut outcome = end.map_or_else(|error| Outcome::Err(error.raised()), Outcome::Ok);
                    // Other secrets are not masked in a result, because that would change data that equals a part of them.
                    Mask::of(confidential_parts(&open.secrets, &read).iter())
                        .reporting_to(&open.mask)
                        .outcome(&mut outcome);
                    self.end_step(name, open, outcome);
                }
                other => return Ok(other),
            }
        }
    }

    /// Handles the end of a step's function.
    fn end_step(&mut self, name: String, mut open: Open, outcome: Outcome) {
        if matches!(outcome, Outcome::Err(_)) {
            self.detached.note_failed_step();
        }

        if open.is_stopped && matches!(outcome, Outcome::Err(_)) {
            // Its threads or callbacks may still run, and a compensation must not overtake them.
            self.overdue.insert(name, Open { failure: Some(outcome), ..open });
            self.shared.is_retiring.store(true, Ordering::Release);
            self.ping_at.get_or_insert_with(Instant::now);
            return;
        }

        if open.is_stopped {
            let warning = format!(
                "warning: step `{name}` has returned after the request to stop, so it counts as complete; \
                 raise an error if its work is unfinished\n"
            );
            open.log.add(Stream::Stderr, warning.as_bytes());
        }
        self.answer(open, Answer::Report, Ok(outcome));
    }

    /// Asks one function whose grace period has begun to stop. The end of that period becomes its time limit.
    async fn stop_next_step(&mut self) -> Result<(), ErrorObject> {
        let asked = self.steps.iter_mut().find_map(|(name, open)| Some((open.grace.end()?, name.clone(), open)));
        let Some((end, name, open)) = asked else { return Ok(()) };
        let due = Instant::now() + end.saturating_since(site_clock().now());
        open.due = Some(open.due.map_or(due, |own| own.min(due)));
        open.grace = Grace::NEVER;
        open.is_stopped = true;

        // One notification may stand for several steps.
        self.shared.interrupted.notify_one();
        self.send(&ToProcess::Stop { name: &name }).await
    }

    /// The next thing that the process writes. `None` if a step has exceeded its time limit first, and the process lives on.
    async fn next(&mut self) -> Result<Option<Written>, ErrorObject> {
        let written = self.process.as_mut().ok_or_else(not_started)?.next(&self.mask);
        let due = self.steps.values().filter_map(|open| open.due).chain(self.ping_at).min();
        let Some(due) = due else { return written.await.map(Some) };
        let mut output = None;
        if let Ok(written) = tokio::time::timeout_at(due, written).await {
            let written = written?;
            let is_output = match &written {
                Written::Output(..) => true,
                Written::Message(message) => matches!(**message, FromProcess::Log { .. } | FromProcess::Progress(_)),
            };
            // Endless output must not extend the limit.
            if !is_output || Instant::now() < due {
                return Ok(Some(written));
            }
            output = Some(written);
        }

        let now = Instant::now().max(due);
        let steps = std::mem::take(&mut self.steps).into_iter();
        let (overdue, running): (BTreeMap<_, _>, _) =
            steps.partition(|(_, open)| open.due.is_some_and(|own| own <= now));
        self.steps = running;
        self.overdue.extend(overdue);
        self.shared.is_retiring.store(true, Ordering::Release);
        if self.ping_at.is_none_or(|at| at <= now) && !self.steps.is_empty() {
            self.open_pings += 1;
            self.ping_at = Some(now + PING_EVERY);
            self.send(&ToProcess::Ping).await?;
        }
        self.ping_at.get_or_insert(now);
        Ok(output)
    }

    /// Adds output to the log of `step`. Output without a running step belongs to any open call.
    fn log(&mut self, step: Option<&str>, stream: Stream, bytes: &[u8]) {
        let open = match step.filter(|step| self.steps.contains_key(*step)) {
            Some(step) => self.steps.get_mut(step),
            None => self.current.as_mut().or(self.steps.values_mut().next()),
        };
        open.into_iter().for_each(|open| open.log.add(stream, bytes));
    }

    /// Errors and output lose all secrets that the process has ever received.
    fn answer(&self, open: Open, kind: fn(EffectReport) -> Answer, mut outcome: Result<Outcome, Interruption>) {
        if let Ok(failed @ Outcome::Err(_)) = &mut outcome {
            self.mask.outcome(failed);
        }
        if let Ok(Outcome::Err(error)) = &mut outcome {
            *error = std::mem::take(error).bounded();
        }
        let report = outcome.map_or_else(EffectReport::interrupted, EffectReport::of);
        let report = EffectReport { notices: open.notices, ..report };
        let _ = open.reply.send(kind(open.log.finish(report, &self.mask)));
    }
}

impl From<fleet_code::Stream> for Stream {
    fn from(stream: fleet_code::Stream) -> Self {
        match stream {
            fleet_code::Stream::Stdout => Self::Stdout,
            fleet_code::Stream::Stderr => Self::Stderr,
        }
    }
}

/// The idempotency key of a step. All its attempts have the same, because an exception may follow the effect.
fn step_key(context: &EffectContext) -> String {
    let mut context = context.clone();
    for path in std::iter::once(&mut context.path).chain(context.inherited.as_mut().map(|key| &mut key.path)) {
        if let Some(step) = step_of(path) {
            *path = step;
        }
    }
    context.idempotency_key()
}

/// The error for a message that is not the expected response.
pub(in crate::code) fn unexpected(message: FromProcess) -> ErrorObject {
    match message {
        FromProcess::Failed { error } => error.unprepared(),
        _ => broken("the code has sent a message that nobody has asked for".to_owned()),
    }
}

fn not_started() -> ErrorObject {
    broken("the process has not started".to_owned())
}
