//! The life of one replica: its image, its runs with their checks, its restarts, and its stop.

mod output;

use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use fleet_core::text::cut;
use fleet_core::{Clock, SystemClock};
use fleet_effects::supervised::{Event, Exit, Supervised};
use fleet_service_spec::host::{Failure, Health, Order, ReplicaStatus};
use fleet_service_spec::{Check, ReplicaId};
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

use crate::checks::Trial;
use crate::context::Context;
use crate::images::{self, Image};
use crate::launch::{Launch, Names, Ports};
use crate::storage::Volumes;
use crate::vitals::{Verdict, Vitals, backoff, check_of};
use crate::{folder, lock, logs, volumes};
use output::Output;

/// A replica that has been healthy for this time has no failures any more.
const FORGIVEN_AFTER: Duration = Duration::from_secs(60);
/// The longest pause between two checks during the watch time.
const WATCHED_PAUSE: Duration = Duration::from_secs(1);
const STOP_GRACE: Duration = Duration::from_secs(10);
/// The pause between two looks for volumes that are missing.
const LOCATE_EVERY: Duration = Duration::from_secs(2);
/// Most bytes of a reason, and of the output of a check.
const TEXT_BYTES_MAX: usize = 400;

/// The order for a replica, and the services of its namespace. `None` stops it.
pub(crate) type Duty = Option<(Order, Arc<Names>)>;

/// One replica.
pub(crate) struct Runner {
    context: Arc<Context>,
    id: ReplicaId,
    duty: watch::Receiver<Duty>,
    status: Arc<Mutex<ReplicaStatus>>,
    /// Notified when the status has changed.
    changed: Arc<Notify>,
    output: Output,
    ports: Ports,
    /// The anonymous volumes of its last run.
    anonymous: Volumes,
}

/// How a run has ended.
enum End {
    /// As ordered.
    Stopped,
    /// With its lease, which is no fault of the replica.
    Expired,
    /// By itself, or because of its check.
    Failed(Failure),
}

type Pending<T> = Pin<Box<dyn Future<Output = T> + Send>>;

impl Runner {
    pub(crate) fn new(
        context: Arc<Context>,
        id: ReplicaId,
        duty: watch::Receiver<Duty>,
        (status, changed): (Arc<Mutex<ReplicaStatus>>, Arc<Notify>),
        log: Arc<Mutex<logs::Writer>>,
    ) -> Self {
        Self {
            context,
            id,
            duty,
            status,
            changed,
            output: Output::new(id, log),
            ports: Ports::default(),
            anonymous: Volumes::new(),
        }
    }

    /// Runs it until it must stop, and all its processes have ended.
    pub(crate) async fn run(mut self) {
        while let Some(order) = self.order() {
            let end = if order.has_exited {
                End::Failed(Failure { exit_code: Some(0), ..Failure::default() })
            } else {
                self.attempt().await
            };
            let pause = match end {
                End::Stopped => break,
                End::Expired => Some(Duration::ZERO),
                End::Failed(failure) => self.count(failure, &order),
            };
            let waited = async {
                match pause {
                    Some(pause) => tokio::time::sleep(pause).await,
                    None => std::future::pending().await,
                }
            };
            if unless_stopped(&self.duty, waited).await.is_some() {
                self.update(|status| status.restarts += 1);
            }
        }
        if let Err(error) = folder::remove(&self.context, Some(self.id)) {
            self.output.remark(&format!("Its folder cannot be deleted: {error}"));
        }
    }

    fn order(&self) -> Option<Order> {
        self.duty.borrow().as_ref().map(|(order, _)| order.clone())
    }

    fn launch<'a>(&'a self, order: &'a Order, names: &'a Names) -> Launch<'a> {
        Launch {
            context: &self.context,
            id: self.id,
            order,
            names,
            ports: &self.ports.numbers,
            anonymous: &self.anonymous,
        }
    }

    fn update(&self, change: impl FnOnce(&mut ReplicaStatus)) {
        let mut status = lock(&self.status);
        let before = status.clone();
        change(&mut status);
        if *status != before {
            self.changed.notify_one();
        }
    }

    fn set(&self, health: Health, detail: &str) {
        self.update(|status| (status.health, status.detail) = (health, cut(detail, TEXT_BYTES_MAX).to_owned()));
    }

    /// Records the end of a run. Returns the pause before the next one, if there is one.
    fn count(&mut self, failure: Failure, order: &Order) -> Option<Duration> {
        let restart = order.spec.restart;
        if failure.exit_code == Some(0) && !restart.after_success {
            self.set(Health::Exited, "");
            return None;
        }
        let failure =
            Failure { reason: cut(&failure.reason, TEXT_BYTES_MAX).to_owned(), log: self.output.tail(), ..failure };
        let failures = lock(&self.status).failures.saturating_add(1);
        let pause = backoff(restart, failures, self.id.0);
        let next = pause.map_or_else(
            || "It does not start again.".to_owned(),
            |pause| format!("It starts again in {} s.", pause.as_secs_f64().round()),
        );
        self.output.remark(&format!("It has failed: {}. {next}", failure.reason));
        self.update(|status| {
            status.health = if pause.is_some() { Health::Unhealthy } else { Health::Failed };
            (status.failures, status.detail, status.failure) = (failures, failure.reason.clone(), Some(failure));
        });
        pause
    }

    /// Prepares one run, and watches it.
    async fn attempt(&mut self) -> End {
        let duty = self.duty.clone();
        let started = match unless_stopped(&duty, self.prepare()).await {
            Some(Ok(image)) => self.start(image).await,
            Some(Err(reason)) => Err(reason),
            None => return End::Stopped,
        };
        let end = match started {
            Ok(Some(run)) => run.watch(self).await,
            Ok(None) => End::Stopped,
            Err(reason) => End::Failed(Failure { reason, ..Failure::default() }),
        };
        self.update(|status| status.process_id = None);
        end
    }

    /// Waits until it can reach its data, and returns its order. From then on it uses the engine that has this data.
    async fn locate_data(&mut self) -> Result<Order, String> {
        loop {
            let order = self.order().ok_or("it was stopped")?;
            match volumes::locate(&self.context, &order).await {
                Ok(context) => {
                    self.context = context;
                    return Ok(order);
                }
                Err(obstacle) => self.set(Health::Pending, &obstacle),
            }
            tokio::time::sleep(LOCATE_EVERY).await;
        }
    }

    /// Finds its data, fetches its image, reserves its ports, and waits until it may start.
    async fn prepare(&mut self) -> Result<Option<Image>, String> {
        let order = self.locate_data().await?;
        let mut image = None;
        if let Some(container) = order.spec.container() {
            self.update(|status| status.detail = format!("fetching {}", container.image));
            image = Some(images::fetch(&self.context, &order.image_key, container).await?);
        }
        image.iter().filter_map(|image| image.remark.as_ref()).for_each(|remark| self.output.remark(remark));
        let declared = order.spec.ports.iter().map(|port| port.target);
        self.ports
            .reserve(declared.chain(image.iter().flat_map(|image| image.declares.ports.clone())), &order.ports)?;
        self.update(|status| status.ports.clone_from(&self.ports.numbers));
        loop {
            let order =
                self.duty.borrow_and_update().as_ref().map(|(order, _)| order.clone()).ok_or("it was stopped")?;
            match &order.obstacle {
                Some(obstacle) => self.set(Health::Pending, obstacle),
                None if !order.may_start => self.set(Health::Prepared, "waiting for the end of the previous replica"),
                None if order.lease_end.is_some_and(|end| end <= SystemClock.boot_now()) => {
                    self.set(Health::Pending, "waiting for the leader, because it is exclusive");
                }
                None => return Ok(image),
            }
            self.duty.changed().await.map_err(|_| "it was stopped")?;
        }
    }

    async fn start(&mut self, image: Option<Image>) -> Result<Option<Run>, String> {
        let Some((order, names)) = self.duty.borrow_and_update().clone() else { return Ok(None) };
        if let Some(image) = &image {
            let paths = volumes::anonymous_paths(&order.spec, image);
            self.anonymous =
                volumes::provide(&self.context, self.id, &order, &paths, |text| self.output.remark(&text)).await?;
            self.update(|status| status.anonymous_volumes = paths);
        }

        let launch = self.launch(&order, &names);
        let check = check_of(&order.spec, image.as_ref().and_then(|image| image.declares.check.clone()));
        let (start, trial) = launch.prepare(image.as_ref(), &check.probe).await?;
        let container = start.container.clone();
        let process =
            self.context.supervisor.start(start).await.map_err(|error| format!("it cannot be started: {error}"))?;
        self.output.begin();
        self.output.remark(&format!("Starting version {}.", order.version));
        self.set(Health::Starting, "");
        let (vitals, began) = (Vitals::new(check.clone()), Instant::now());
        let (healthy_since, watch, last_check, end) = (None, Watch::Running, String::new(), None);
        Ok(Some(Run {
            process,
            container,
            order,
            names,
            check,
            trial,
            vitals,
            began,
            healthy_since,
            watch,
            last_check,
            end,
        }))
    }
}

/// The result of `work`, or `None` as soon as the replica must stop.
async fn unless_stopped<T>(duty: &watch::Receiver<Duty>, work: impl Future<Output = T>) -> Option<T> {
    let mut duty = duty.clone();
    tokio::select! {
        biased;
        () = async { drop(duty.wait_for(Option::is_none).await) } => None,
        result = work => Some(result),
    }
}

/// One run of a replica.
struct Run {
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
    async fn watch(mut self, runner: &mut Runner) -> End {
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
                (result, process_id) = &mut checking, if was_running => {
                    runner.update(|status| status.process_id = status.process_id.or(process_id));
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

    /// The next check after its pause, with the id of a container's process if that is still unknown.
    fn next_check(&mut self, runner: &Runner) -> Pending<(Result<(), String>, Option<i32>)> {
        let (context, trial, mut pause) =
            (Arc::clone(&runner.context), self.trial.clone(), self.vitals.pause(self.began.elapsed()));
        // A new version must not outlast its watch time between two checks.
        let watch_time = Duration::from_millis(self.order.spec.update.watch_ms);
        if let Some(since) = self.healthy_since.filter(|_| self.watch != Watch::Passed && !watch_time.is_zero()) {
            let left = watch_time.saturating_sub(since.elapsed());
            pause = pause.min(WATCHED_PAUSE).min(if left.is_zero() { WATCHED_PAUSE } else { left });
            self.watch = if left <= pause { Watch::Ending } else { Watch::Running };
        }
        let unknown = self.container.clone().filter(|_| lock(&runner.status).process_id.is_none());
        let timeout = Duration::from_millis(self.check.timeout_ms);
        Box::pin(async move {
            tokio::time::sleep(pause).await;
            let result = trial.run(&context, timeout).await;
            let Some(name) = unknown.filter(|_| result.is_ok()) else { return (result, None) };
            let text = context.engine(&["inspect", "--format", "{{.State.Pid}}", &name]).await.unwrap_or_default();
            match text.trim().parse().ok().filter(|id| *id > 0) {
                Some(id) => (result, Some(id)),
                // The client of the engine runs long before its container does.
                None => (Err("its container does not run".to_owned()), None),
            }
        })
    }

    fn judge(&mut self, result: Result<(), String>, runner: &mut Runner) {
        let has_passed = result.is_ok();
        let verdict = self.vitals.judge(has_passed, self.began.elapsed());
        self.last_check = cut(&result.err().unwrap_or_default(), TEXT_BYTES_MAX).to_owned();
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
            runner
                .launch(&order, &names)
                .write_hosts()
                .err()
                .into_iter()
                .for_each(|problem| runner.output.remark(&problem));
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
