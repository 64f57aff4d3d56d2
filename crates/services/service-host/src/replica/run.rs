//! One run of a replica, from the start of its process to its end: its checks, its watch time, and its stop.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::text::cut;
use fleet_core::{Clock, SystemClock};
use fleet_effects::supervised::{Event, Exit, Supervised};
use fleet_service_spec::Check;
use fleet_service_spec::host::{Failure, Health, Order};
use tokio::time::Instant;

use super::{Duty, End, Runner, TEXT_BYTES_MAX};
use crate::checks::{self, CheckError, Findings, Trial};
use crate::launch::Names;
use crate::udp;
use crate::vitals::{Verdict, Vitals};

/// A replica that has been healthy for this time has no failures any more.
const FORGIVEN_AFTER: Duration = Duration::from_secs(60);
/// The longest pause between two checks during the watch time.
const WATCHED_PAUSE: Duration = Duration::from_secs(1);
const STOP_GRACE: Duration = Duration::from_secs(10);

type Pending<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// One run of a replica.
pub(super) struct Run {
    process: Supervised,
    container: Option<String>,
    order: Order,
    names: Arc<Names>,
    check: Check,
    trial: Trial,
    vitals: Vitals,
    began: Instant,
    healthy_since: Option<Instant>,
    watch: Watch,
    /// The output of the last check, if it has failed.
    last_check: String,
    /// Why it is being stopped.
    end: Option<End>,
}

/// The watch time of a replica that has become healthy.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Watch {
    Running,
    /// The next check begins after its end. One that began earlier would not notice a replica that hangs.
    Ending,
    Passed,
}

impl Run {
    /// The run of `process`, which has just started with `order`. `container` is the name of its container.
    pub(super) fn new(
        process: Supervised,
        container: Option<String>,
        (order, names): (Order, Arc<Names>),
        check: Check,
        trial: Trial,
    ) -> Self {
        Self {
            process,
            container,
            order,
            names,
            vitals: Vitals::new(check.clone()),
            check,
            trial,
            began: Instant::now(),
            healthy_since: None,
            watch: Watch::Running,
            last_check: String::new(),
            end: None,
        }
    }

    pub(super) async fn watch(mut self, runner: &mut Runner) -> End {
        let mut checking = self.next_check(runner);
        let mut stopping: Pending<()> = Box::pin(std::future::pending());
        let mut has_duty = true;
        loop {
            let was_running = self.end.is_none();
            tokio::select! {
                event = self.process.next() => match event {
                    Event::Started(id) if self.container.is_none() => runner.update(|status| status.process_id = Some(id)),
                    Event::Started(_) => {}
                    Event::Output(texts) => runner.output.add(texts),
                    Event::Ended(exit) => return self.ended(exit, runner),
                },
                changed = runner.duty.changed(), if has_duty => {
                    let duty = runner.duty.borrow_and_update().clone().filter(|_| changed.is_ok());
                    has_duty = duty.is_some();
                    self.follow(duty, runner).await;
                }
                (result, findings) = &mut checking, if was_running => {
                    self.note(findings, runner);
                    self.judge(result, runner);
                    checking = self.next_check(runner);
                }
                () = &mut stopping => {
                    runner.output.remark("It did not stop in time, and is killed.");
                    self.process.kill().await;
                    stopping = Box::pin(std::future::pending());
                }
            }
            if was_running && self.end.is_some() {
                checking = Box::pin(std::future::pending());
                stopping = self.ask_to_stop(runner).await;
            }
        }
    }

    /// The next check after its pause, with what is still unknown about the run.
    fn next_check(&mut self, runner: &Runner) -> Pending<(Result<(), CheckError>, Findings)> {
        let (context, trial, mut pause) =
            (Arc::clone(&runner.context), self.trial.clone(), self.vitals.pause(self.began.elapsed()));
        // A new version must not outlast its watch time between two checks.
        let watch_time = Duration::from_millis(self.order.spec.update.watch_ms);
        if let Some(since) = self.healthy_since.filter(|_| self.watch != Watch::Passed && !watch_time.is_zero()) {
            let left = watch_time.saturating_sub(since.elapsed());
            pause = pause.min(WATCHED_PAUSE).min(if left.is_zero() { WATCHED_PAUSE } else { left });
            self.watch = if left <= pause { Watch::Ending } else { Watch::Running };
        }
        let known_process = runner.status.lock().process_id;
        let unknown = self.container.clone().filter(|_| known_process.is_none());
        let spec = Arc::clone(&self.order.spec);
        let timeout = Duration::from_millis(self.check.timeout_ms);
        let is_new_process = self.container.is_none() && self.healthy_since.is_none();
        let ports: Vec<u16> = runner.ports.numbers.values().copied().filter(|_| is_new_process).collect();
        Box::pin(async move {
            tokio::time::sleep(pause).await;
            let mut findings = Findings::default();
            if let Some(name) = unknown {
                findings.container = checks::inspect_container(&context, &name).await;
                if findings.container.is_none() {
                    return (Err(CheckError::NoContainer), findings);
                }
            }

            let result = trial.run(&context, timeout).await;
            if result.is_ok() {
                findings.open_port = checks::open_port(&context.settings.host, &ports).await;
            }
            let process_id = known_process.or(findings.container.map(|(id, _)| id));
            if let Some((process_id, container)) = process_id.zip(spec.container()) {
                findings.unpublished_udp_port = udp::unpublished_port(process_id, &container.options).await;
            }
            (result, findings)
        })
    }

    fn note(&self, findings: Findings, runner: &mut Runner) {
        runner.update(|status| {
            status.open_port = status.open_port.or(findings.open_port);
            status.unpublished_udp_port = findings.unpublished_udp_port;
        });
        if let Some((process_id, address)) = findings.container {
            runner.address = address;
            runner.update(|status| status.process_id = Some(process_id));
            runner.rewrite_hosts(&self.order, &self.names);
        }
    }

    fn judge(&mut self, result: Result<(), CheckError>, runner: &mut Runner) {
        let has_passed = result.is_ok();
        runner.update(|status| status.is_failing = !has_passed);
        let verdict = self.vitals.judge(has_passed, self.began.elapsed());
        let problem = result.err().map(|error| error.to_string()).unwrap_or_default();
        self.last_check = cut(&problem, TEXT_BYTES_MAX).to_owned();
        let reason = match verdict {
            Verdict::Is(health) => {
                self.healthy_since = self.healthy_since.or(Some(Instant::now())).filter(|_| health == Health::Healthy);
                self.watch = match self.watch {
                    _ if self.healthy_since.is_none() => Watch::Running,
                    Watch::Ending if has_passed => Watch::Passed,
                    watch => watch,
                };
                runner.update(|status| status.has_held = self.watch == Watch::Passed);
                if self.healthy_since.is_some_and(|since| since.elapsed() >= FORGIVEN_AFTER) {
                    runner.update(|status| status.failures = 0);
                }
                return runner.set(health, &self.last_check);
            }
            Verdict::TimedOut => {
                format!("it did not pass its check within {:?}", Duration::from_millis(self.check.start_ms))
            }
            Verdict::Dead => format!("it failed its check {} times in a row", self.check.retries.saturating_mul(2)),
        };
        runner.set(Health::Unhealthy, &self.last_check);
        let (is_timeout, check) = (verdict == Verdict::TimedOut, self.last_check.clone());
        self.end = Some(End::Failed(Failure { reason, is_timeout, check, ..Failure::default() }));
    }

    async fn follow(&mut self, duty: Duty, runner: &mut Runner) {
        let Some((order, names)) = duty else {
            self.end = Some(End::Stopped);
            return;
        };
        if let Some(end) = order.lease_end.filter(|end| Some(*end) != self.order.lease_end) {
            self.process.renew(end).await;
        }
        if names != self.names {
            runner.rewrite_hosts(&order, &names);
        }
        (self.order, self.names) = (order, names);
    }

    /// Sends the stop signal. The result completes when the time for stopping is over.
    async fn ask_to_stop(&mut self, runner: &mut Runner) -> Pending<()> {
        let grace = self.order.spec.stop_grace_ms.map_or(STOP_GRACE, Duration::from_millis);
        runner.output.remark("Stopping.");
        let Some(name) = self.container.clone() else {
            self.process.signal(self.order.spec.stop_signal.as_deref().unwrap_or("SIGTERM")).await;
            return Box::pin(tokio::time::sleep(grace));
        };
        // The engine knows the stop signal of the image. It would kill the container later than this host does.
        let (context, seconds) = (Arc::clone(&runner.context), (grace.as_secs() + 5).to_string());
        Box::pin(async move {
            let asked = async {
                // It fails while the container is being created.
                while context.engine(&["stop", "-t", &seconds, &name]).await.is_err() {
                    tokio::time::sleep(Duration::from_millis(200)).await;
                }
                // Its guard now removes it, which the grace does not limit.
                tokio::time::sleep(grace).await;
            };
            let _late = tokio::time::timeout(grace, asked).await;
        })
    }

    fn ended(self, exit: Exit, runner: &mut Runner) -> End {
        runner.output.finish();
        if let Some(end) = self.end {
            return end;
        }
        if exit.code.is_none() && self.order.lease_end.is_some_and(|end| end <= SystemClock.boot_now()) {
            runner.output.remark(&format!("It has ended: {}.", exit.reason));
            return End::Expired;
        }
        let is_limited = self.container.is_some() && self.order.spec.limits.memory_bytes > 0;
        let hint = if is_limited && exit.code == Some(137) {
            ", probably because it exceeded its limit of memory"
        } else {
            ""
        };
        End::Failed(Failure {
            reason: exit.reason + hint,
            exit_code: exit.code,
            check: self.last_check,
            ..Failure::default()
        })
    }
}
