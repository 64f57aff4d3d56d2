//! The main loop of a host: takes calls, keeps one task for each replica, routes to the healthy ones, and reports.

use std::collections::{BTreeMap, BTreeSet};
use std::net::TcpListener;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fs, io};

use fleet_balancer::Balancer;
use fleet_core::{Clock, SystemClock};
use fleet_effects::supervised::Start;
use fleet_service_spec::host::{Health, Order, Orders, ReplicaStatus, Report, Sample};
use fleet_service_spec::routes::{Backend, Balancing, CONTAINER_NETWORK, Routes, container_address, is_for_containers};
use fleet_service_spec::{ReplicaId, ServiceName};
use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc, oneshot, watch};
use tokio::task::{JoinHandle, JoinSet};

use crate::context::Context;
use crate::entrances::Entrances;
use crate::platform::{self, Lock, UnixListener, UnixStream};
use crate::protocol::{Call, Reply, receive, send};
use crate::replica::{Duty, Runner};
use crate::sampling::Sampler;
use crate::storage::Memory;
use crate::{ProgramError, Settings, folder, images, logs, volumes};

const TICK: Duration = Duration::from_secs(1);
const SAMPLE_EVERY: Duration = Duration::from_secs(2);
/// Ticks between two attempts to remove images and containers whose removal has failed.
const TIDY_EVERY: u64 = 60;
/// The longest wait for the guards of an earlier host.
const TAKEOVER: Duration = Duration::from_secs(60);

/// The longest wait of a host that stops for the requests that it relays to other nodes.
const RELAY_MAX: Duration = Duration::from_secs(10);

/// A call that changes the host, and the way to say that it was applied.
type Applying = (Call, oneshot::Sender<()>);

/// Runs the host of `directory` to its end.
pub(crate) async fn serve(directory: PathBuf, outside_unit: Option<String>) -> io::Result<()> {
    let mut own = Lock::take(&directory)?.ok_or_else(|| io::Error::other("the previous host is still stopping"))?;
    own.sign()?;
    let mut terminated = Box::pin(platform::termination()?);
    let ((sender, mut calls), replies) =
        (mpsc::channel::<Applying>(1), watch::Sender::new(Reply { generation: 0, report: Report::idle(0) }));
    tokio::spawn(accept(platform::listen(&directory)?, sender, replies.subscribe()));
    let Ok(Some((Call::Order(first), applied))) = tokio::time::timeout(TAKEOVER, calls.recv()).await else {
        return Ok(());
    };
    let mut host = Serving::begin(directory, first.0, replies).await?;
    host.outside_unit = outside_unit;
    host.follow(first.1).await;
    let (mut ticks, mut count, changed) = (tokio::time::interval(TICK), 0, Arc::clone(&host.changed));
    let mut applied = Some(applied);
    loop {
        host.refresh();
        if host.is_done() {
            break;
        }
        applied.take().into_iter().for_each(|applied| applied.send(()).unwrap_or_default());
        tokio::select! {
            Some((call, done)) = calls.recv() => {
                match call {
                    Call::Order(new) if host.stopped_at.is_none() => {
                        host.adopt(new.0);
                        host.follow(new.1).await;
                    }
                    Call::Stop => host.stop(),
                    Call::Order(_) | Call::Watch(_) => {}
                }
                applied = Some(done);
            }
            () = changed.notified() => {}
            () = &mut terminated, if host.stopped_at.is_none() => host.stop(),
            _ = ticks.tick() => {
                count += 1;
                host.tick(count % TIDY_EVERY == 0);
                if own.is_orphaned() {
                    host.stop();
                }
            }
        }
    }
    // The node and its `stop` wait for this reply.
    applied.into_iter().for_each(|applied| applied.send(()).unwrap_or_default());
    tokio::time::sleep(Duration::from_millis(50)).await;
    Ok(())
}

async fn accept(listener: UnixListener, calls: mpsc::Sender<Applying>, replies: watch::Receiver<Reply>) {
    loop {
        match listener.accept().await {
            // The node notices a call that has failed.
            Ok((stream, _)) => drop(tokio::spawn(answer(stream, calls.clone(), replies.clone()))),
            Err(_) => tokio::time::sleep(TICK / 10).await,
        }
    }
}

async fn answer(
    mut stream: UnixStream,
    calls: mpsc::Sender<Applying>,
    mut replies: watch::Receiver<Reply>,
) -> io::Result<()> {
    match receive(&mut stream).await? {
        Call::Watch(seen) => drop(tokio::time::timeout(TICK, replies.wait_for(|reply| reply.generation != seen)).await),
        call => {
            let (done, applied) = oneshot::channel();
            calls.send((call, done)).await.map_err(|_| io::Error::other("the host ends"))?;
            applied.await.map_err(io::Error::other)?;
        }
    }
    let reply = replies.borrow().clone();
    send(&mut stream, &reply).await
}

/// A replica's task.
struct Running {
    service: ServiceName,
    duty: watch::Sender<Duty>,
    status: Arc<Mutex<ReplicaStatus>>,
    /// Closed when the task has ended.
    ended: oneshot::Receiver<()>,
}

/// The state of a host.
struct Serving {
    context: Arc<Context>,
    orders: Orders,
    replicas: BTreeMap<ReplicaId, Running>,
    logs: BTreeMap<ServiceName, Arc<Mutex<logs::Writer>>>,
    balancer: Balancer,
    entrances: Entrances,
    /// See [`Report::outside_unit`].
    outside_unit: Option<String>,
    /// The routes that the balancer has.
    routes: Routes,
    /// Why the addresses of services in containers are not on this machine.
    network_problem: Option<String>,
    /// Why the record of the volumes does not match the orders.
    storage_problem: Option<String>,
    changed: Arc<Notify>,
    replies: watch::Sender<Reply>,
    /// The first processes of the replicas, and their latest samples.
    roots: watch::Sender<BTreeMap<ReplicaId, i32>>,
    samples: watch::Receiver<BTreeMap<ReplicaId, Sample>>,
    tidying: Option<JoinHandle<()>>,
    /// Whether the orders have changed since images, volumes and logs were last tidied.
    is_untidy: bool,
    /// The beginning of its stop.
    stopped_at: Option<Instant>,
    _tasks: JoinSet<()>,
}

impl Serving {
    async fn begin(directory: PathBuf, settings: Settings, replies: watch::Sender<Reply>) -> io::Result<Self> {
        let (context, changed) = (Arc::new(Context::new(&directory, settings)), Arc::new(Notify::new()));
        context.supervisor.take_over(TAKEOVER).await?;
        // A folder that stays is deleted when its replica starts, or reported then.
        let _ = folder::remove(&context, None);
        let (roots, sampled, mut tasks) = (watch::Sender::default(), watch::Sender::default(), JoinSet::new());
        let samples = sampled.subscribe();
        tasks.spawn(sample(roots.subscribe(), sampled));
        let entrances = Entrances::default();
        Ok(Self {
            balancer: Balancer::new(context.settings.shares_ports, entrances.tls.subscribe(), Arc::clone(&changed)),
            entrances,
            outside_unit: None,
            context,
            orders: Orders::default(),
            replicas: BTreeMap::new(),
            logs: BTreeMap::new(),
            routes: Routes::default(),
            network_problem: None,
            storage_problem: None,
            changed,
            replies,
            roots,
            samples,
            tidying: None,
            is_untidy: true,
            stopped_at: None,
            _tasks: tasks,
        })
    }

    fn adopt(&mut self, settings: Settings) {
        if settings != self.context.settings {
            self.context = Arc::new(Context::new(&self.context.directory, settings));
        }
    }

    async fn follow(&mut self, orders: Orders) {
        let has_containers = |orders: &Orders| orders.replicas.values().any(|order| order.spec.container().is_some());
        if has_containers(&orders) && !has_containers(&self.orders) {
            self.network_problem = self.add_network().await.err().map(|error| error.to_string());
        }
        self.is_untidy |= orders.kept_images != self.orders.kept_images;
        self.orders = orders;
        self.note_left_places();
    }

    /// Records which anonymous volumes are free. Without that record, a successor would begin with empty ones.
    fn note_left_places(&mut self) {
        let noted = Memory::change(&self.context.directory, |memory| memory.follow(&self.orders));
        self.storage_problem = noted.err().map(|error| error.to_string());
    }

    /// Makes the addresses of services in containers local addresses of this machine.
    async fn add_network(&self) -> Result<(), NoRoute> {
        if TcpListener::bind((container_address(1), 0)).is_ok() {
            return Ok(());
        }
        let command = ["ip", "route", "replace", "local", CONTAINER_NETWORK, "dev", "lo"].map(str::to_owned).to_vec();
        let line = command.join(" ");
        let environment = vec![("PATH".to_owned(), "/usr/sbin:/usr/bin:/sbin:/bin".to_owned())];
        // It needs the rights of the node, not those of the replicas.
        let context = Context::new(&self.context.directory, Settings { user: None, ..self.context.settings.clone() });
        let added = context.run(Start { command, environment, ..Start::default() }).await;
        added.map(drop).map_err(|cause| NoRoute { line, cause })
    }

    /// Stops all replicas, but keeps their images and logs.
    fn stop(&mut self) {
        self.stopped_at.get_or_insert_with(Instant::now);
        self.orders = Orders { revision: self.orders.revision, ..Orders::default() };
    }

    fn is_done(&self) -> bool {
        let is_tidy = !self.is_untidy && self.tidying.as_ref().is_none_or(JoinHandle::is_finished);
        let has_relayed = |since: Instant| since.elapsed() >= RELAY_MAX || self.balancer.state().draining.is_empty();
        self.replicas.is_empty() && self.stopped_at.map_or(is_tidy && !self.orders.has_work(), has_relayed)
    }

    /// Applies the orders to the replicas, their health to the routes, and both to the report.
    fn refresh(&mut self) {
        self.replicas.retain(|_, running| running.ended.try_recv() == Err(oneshot::error::TryRecvError::Empty));
        let statuses: BTreeMap<_, _> =
            self.replicas.iter().map(|(id, running)| (*id, running.status.lock().clone())).collect();
        let destinations = self.entrances.follow(&self.orders, &self.context.settings, &statuses);

        let mut routes = self.orders.routes.clone();
        let reachable = |backend: Backend| {
            if !self.orders.replicas.contains_key(&backend.replica) {
                return Some(backend);
            }
            statuses.get(&backend.replica).filter(|status| status.health == Health::Healthy)?;
            let (_, port) = backend.address.rsplit_once(':')?;
            destinations.get(&(backend.replica, port.parse().ok()?)).cloned()
        };
        for route in routes.listeners.values_mut().flatten() {
            route.backends = route.backends.drain(..).filter_map(reachable).collect();
        }
        if routes != self.routes {
            self.balancer.set(&routes);
            self.routes = routes;
        }
        self.direct();
        self.report();
    }

    /// Tells each replica its duty.
    fn direct(&mut self) {
        let leaving = self.replicas.iter().filter(|(id, _)| !self.orders.replicas.contains_key(id));
        let leaving: BTreeSet<ServiceName> = leaving.map(|(_, running)| running.service.clone()).collect();
        for (id, order) in &self.orders.replicas {
            let running = self.replicas.entry(*id).or_insert_with(|| {
                let log = self.logs.entry(order.service.clone());
                let log = log.or_insert_with(|| {
                    Arc::new(Mutex::new(logs::Writer::new(&self.context.directory, &order.service)))
                });
                let duty = watch::Sender::new(Some((Order { may_start: false, ..order.clone() }, Arc::default())));
                let (status, changed, (alive, ended)) = (Arc::default(), Arc::clone(&self.changed), oneshot::channel());
                let runner = Runner::new(
                    Arc::clone(&self.context),
                    *id,
                    duty.subscribe(),
                    (Arc::clone(&status), Arc::clone(&changed)),
                    Arc::clone(log),
                );
                tokio::spawn(async move {
                    Box::pin(runner.run()).await;
                    drop(alive);
                    changed.notify_one();
                });
                Running { service: order.service.clone(), duty, status, ended }
            });
            let mut order = order.clone();
            // The leader has forgotten a replica on a node that was lost, but that replica may still have the volume.
            order.may_start &=
                !((order.storage.stops_first || order.spec.stops_first()) && leaving.contains(&order.service));
            if order.storage.stops_first && order.spec.container().is_some() {
                order.obstacle = order.obstacle.or_else(|| self.storage_problem.clone());
            }
            let names = Arc::new(self.orders.names.get(order.service.namespace()).cloned().unwrap_or_default());
            running.duty.send_if_modified(|duty| replace(duty, Some((order, names))));
        }
        for (_, running) in self.replicas.iter().filter(|(id, _)| !self.orders.replicas.contains_key(id)) {
            running.duty.send_if_modified(|duty| replace(duty, None));
        }
    }

    fn report(&self) {
        let gateway = self.entrances.gateway_port();
        let status = |running: &Running| ReplicaStatus { gateway, ..running.status.lock().clone() };
        let replicas: BTreeMap<_, _> = self.replicas.iter().map(|(id, running)| (*id, status(running))).collect();
        self.roots.send_replace(replicas.iter().filter_map(|(id, status)| Some((*id, status.process_id?))).collect());
        let mut balancing = self.balancer.state();
        for (address, (_, problem)) in &mut balancing.unbound {
            if let Some(cause) = self.network_problem.as_ref().filter(|_| is_for_containers(*address)) {
                problem.clone_from(cause);
            }
        }
        if let Some(problem) = &self.entrances.problem {
            balancing.unusable.extend(self.replicas.values().map(|one| (one.service.clone(), problem.clone())));
        }
        let report = Report {
            revision: self.orders.revision,
            replicas,
            samples: self.samples.borrow().clone(),
            balancing,
            is_current: true,
            outside_unit: self.outside_unit.clone(),
        };
        self.replies.send_if_modified(|reply| {
            let essence = |report: &Report| {
                let Balancing { draining, unbound, lacking, unusable, .. } = report.balancing.clone();
                (report.revision, draining, unbound, lacking, unusable)
            };
            let is_new = essence(&report) != essence(&reply.report) || report.replicas != reply.report.replicas;
            *reply = Reply { generation: reply.generation + u64::from(is_new), report };
            is_new
        });
    }

    /// Retries the addresses that were taken, and removes what no service needs any more.
    fn tick(&mut self, is_due: bool) {
        if self.storage_problem.is_some() && self.stopped_at.is_none() {
            self.note_left_places();
        }
        if !self.balancer.state().unbound.is_empty() {
            self.balancer.set(&self.routes);
        }
        let is_busy = self.tidying.as_ref().is_some_and(|task| !task.is_finished());
        let is_settled = self.replicas.keys().all(|id| self.orders.replicas.contains_key(id));
        if self.stopped_at.is_some() || is_busy || !is_settled || !(self.is_untidy || is_due) {
            return;
        }
        let named =
            self.orders.names.iter().flat_map(|(namespace, names)| names.keys().map(move |name| (namespace, name)));
        let mut kept: BTreeSet<ServiceName> =
            named.filter_map(|(namespace, name)| ServiceName::new(namespace, name).ok()).collect();
        kept.extend(self.replicas.values().map(|running| running.service.clone()));
        self.logs.retain(|service, _| kept.contains(service));
        for entry in fs::read_dir(logs::root(&self.context.directory)).into_iter().flatten().flatten() {
            if kept.iter().all(|service| entry.file_name() != *logs::folder_name(service)) {
                // The next attempt comes in a minute.
                let _ = fs::remove_dir_all(entry.path());
            }
        }
        let (context, unused) = (Arc::clone(&self.context), images::unused(&self.context, &self.orders.kept_images));
        // Each start of a container reports a record that cannot be read.
        let memory = Memory::read(&self.context.directory).unwrap_or_default();
        let ended = volumes::ended(&memory, &self.orders);
        self.is_untidy = false;
        self.tidying = Some(tokio::spawn(async move {
            context.supervisor.remove_due(SystemClock.now()).await;
            // The next attempt comes in a minute.
            let _ = volumes::prune(&context, memory, ended).await;
            images::prune(&context, unused).await;
        }));
    }
}

/// Sets `place`, and returns whether that changed it.
fn replace<T: PartialEq>(place: &mut T, value: T) -> bool {
    std::mem::replace(place, value) != *place
}

/// Samples the replicas with these `roots` for ever.
async fn sample(roots: watch::Receiver<BTreeMap<ReplicaId, i32>>, samples: watch::Sender<BTreeMap<ReplicaId, Sample>>) {
    let mut sampler = Sampler::default();
    loop {
        tokio::time::sleep(SAMPLE_EVERY).await;
        let roots = roots.borrow().clone();
        let measure = move || (if roots.is_empty() { BTreeMap::new() } else { sampler.sample(&roots) }, sampler);
        // A panic is already in the host's file of errors. The load is then unknown until the next sample.
        let (measured, next) = tokio::task::spawn_blocking(measure).await.unwrap_or_default();
        samples.send_replace(measured);
        sampler = next;
    }
}

/// The route to the addresses of services in containers cannot be added.
#[derive(Debug, thiserror::Error)]
#[error("needs `{line}` as root ({cause})")]
struct NoRoute {
    /// The command that adds it.
    line: String,
    /// How that has failed.
    cause: ProgramError,
}
