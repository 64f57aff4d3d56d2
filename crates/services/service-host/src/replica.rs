//! The life of one replica: its image, its runs with their checks, its restarts, and its stop.

mod output;
mod run;

use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::text::cut;
use fleet_core::{Clock, SystemClock};
use fleet_service_spec::ReplicaId;
use fleet_service_spec::host::{Failure, Health, Order, ReplicaStatus};
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use crate::context::Context;
use crate::images::{self, Image, ImageError};
use crate::launch::{Launch, LaunchError, Names};
use crate::ports::{NoFreePort, Ports};
use crate::storage::Volumes;
use crate::vitals::{backoff, check_of};
use crate::volumes::VolumeError;
use crate::{StorageError, folder, locations, logs, volumes};
use output::Output;
use run::Run;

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
    /// The address of its running container.
    address: Option<IpAddr>,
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
            address: None,
            anonymous: Volumes::new(),
        }
    }

    /// Runs it until it must stop, and all its processes have ended.
    pub(crate) async fn run(mut self) {
        while let Some(order) = self.order() {
            if order.has_failed {
                self.stay_failed().await;
                break;
            }

            let end = if order.has_exited {
                End::Failed(Failure { exit_code: Some(0), ..Failure::default() })
            } else {
                Box::pin(self.attempt()).await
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

    /// Reports that an earlier host has given it up, until it must stop.
    async fn stay_failed(&mut self) {
        let reason = "its last attempt failed before its host restarted";
        self.output.remark(&format!("It does not start again: {reason}."));
        self.update(|status| {
            status.failures = 1;
            status.failure = Some(Failure { reason: reason.to_owned(), ..Failure::default() });
        });
        self.set(Health::Failed, reason);

        unless_stopped(&self.duty, std::future::pending::<()>()).await;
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
            ports: &self.ports,
            address: self.address,
            anonymous: &self.anonymous,
        }
    }

    fn rewrite_hosts(&mut self, order: &Order, names: &Names) {
        if let Err(problem) = self.launch(order, names).write_hosts() {
            self.output.remark(&problem.to_string());
        }
    }

    fn update(&self, change: impl FnOnce(&mut ReplicaStatus)) {
        let mut status = self.status.lock();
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
            self.update(|status| (status.failures, status.is_failing) = (0, false));
            self.set(Health::Exited, "");
            return None;
        }
        let failure =
            Failure { reason: cut(&failure.reason, TEXT_BYTES_MAX).to_owned(), log: self.output.tail(), ..failure };
        let failures = self.status.lock().failures.saturating_add(1);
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
            Some(Err(error)) => Err(error),
            None => return End::Stopped,
        };
        let end = match started {
            Ok(Some(run)) => run.watch(self).await,
            Ok(None) => End::Stopped,
            Err(error) => End::Failed(Failure { reason: error.to_string(), ..Failure::default() }),
        };
        self.address = None;
        self.update(|status| {
            status.process_id = None;
            status.open_port = None;
            status.unpublished_udp_port = None;
            status.locations.clear();
        });
        end
    }

    /// Waits until it can reach its data, and returns its order. From then on it uses the engine that has this data.
    async fn locate_data(&mut self) -> Result<Order, StartError> {
        loop {
            let order = self.order().ok_or(StartError::Stopped)?;
            match volumes::locate(&self.context, &order).await {
                Ok(context) => {
                    self.context = context;
                    return Ok(order);
                }
                Err(obstacle) => self.set(Health::Pending, &obstacle.to_string()),
            }
            tokio::time::sleep(LOCATE_EVERY).await;
        }
    }

    /// Fetches its image, and reserves its ports.
    async fn equip(&mut self, order: &Order) -> Result<Option<Image>, StartError> {
        let mut image = None;
        if let Some(container) = order.spec.container() {
            self.update(|status| status.detail = format!("fetching {}", container.image));
            image = Some(images::fetch(&self.context, order, container).await?);
            volumes::check_drivers(&self.context, order).await?;
        }
        image.iter().filter_map(|image| image.remark.as_ref()).for_each(|remark| self.output.remark(remark));

        let of_image = image.iter().flat_map(|image| image.declares.ports.clone());
        self.ports.reserve(order.spec.targets().into_iter().chain(of_image), &order.ports)?;
        self.update(|status| {
            status.ports.clone_from(&self.ports.numbers);
            status.is_container = image.is_some();
            status.image = image.as_ref().map(|image| image.declares.identity.clone());
        });
        Ok(image)
    }

    /// Finds its data, fetches its image, reserves its ports, and waits until it may start.
    async fn prepare(&mut self) -> Result<Option<Image>, StartError> {
        let order = self.locate_data().await?;
        let mut image = self.equip(&order).await?;
        let mut fetched_for = order.image;
        loop {
            let order =
                self.duty.borrow_and_update().as_ref().map(|(order, _)| order.clone()).ok_or(StartError::Stopped)?;
            if order.image != fetched_for
                && image.as_ref().zip(order.image.as_ref()).is_some_and(|(own, wanted)| !own.meets(wanted))
            {
                image = self.equip(&order).await?;
                fetched_for = order.image;
                continue;
            }
            match &order.obstacle {
                Some(obstacle) => self.set(Health::Pending, obstacle),
                None if order.awaits_image => self.set(Health::Pending, "waiting for the leader to record its image"),
                None if !order.may_start => self.set(Health::Prepared, "waiting for its turn to start"),
                None if order.lease_end.is_some_and(|end| end <= SystemClock.boot_now()) => {
                    self.set(Health::Pending, "waiting for the leader, because it is exclusive");
                }
                None => return Ok(image),
            }
            self.duty.changed().await.map_err(|_| StartError::Stopped)?;
        }
    }

    async fn start(&mut self, image: Option<Image>) -> Result<Option<Run>, StartError> {
        let Some((order, names)) = self.duty.borrow_and_update().clone() else { return Ok(None) };
        // This is the first access to its folders, so a share that hangs blocks neither the host nor a stop.
        let spec = Arc::clone(&order.spec);
        let locating = tokio::task::spawn_blocking(move || locations::find(&spec));
        let Some(located) = unless_stopped(&self.duty, locating).await else { return Ok(None) };
        let located = located.unwrap_or_else(|error| Err(error.into()));

        if let Some(image) = &image {
            let paths = volumes::anonymous_paths(&order.spec, image);
            self.anonymous =
                volumes::provide(&self.context, self.id, &order, &paths, |text| self.output.remark(&text)).await?;
            self.update(|status| status.anonymous_volumes = paths);
        }

        let launch = self.launch(&order, &names);
        let check = check_of(&order.spec, image.as_ref().and_then(|image| image.declares.check.clone()));
        let (start, trial) = launch.prepare(image.as_ref(), &check.probe).await?;
        if image.is_none() {
            volumes::record_use(&self.context, &order)?;
        }
        // The preparation has a better error for a missing folder.
        let written = located.map_err(StartError::Locations)?;
        self.update(|status| status.locations = written);

        let container = start.container.clone();
        let process = self.context.supervisor.start(start).await.map_err(StartError::Guard)?;
        self.output.begin();
        self.output.remark(&format!("Starting version {}.", order.version));
        self.set(Health::Starting, "");
        Ok(Some(Run::new(process, container, (order, names), check, trial)))
    }
}

/// Why a run does not begin.
#[derive(Debug, thiserror::Error)]
enum StartError {
    #[error("it was stopped")]
    Stopped,
    #[error(transparent)]
    Image(#[from] ImageError),
    #[error(transparent)]
    Volume(#[from] VolumeError),
    #[error(transparent)]
    Storage(#[from] StorageError),
    #[error(transparent)]
    Port(#[from] NoFreePort),
    #[error(transparent)]
    Launch(#[from] LaunchError),
    #[error("its folders cannot be located: {0}")]
    Locations(io::Error),
    #[error("it cannot be started: {0}")]
    Guard(io::Error),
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
