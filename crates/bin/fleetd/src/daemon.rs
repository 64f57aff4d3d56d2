//! Starts and stops a node. `run_on` starts the parts in order; they stop in reverse order. [`keep()`] restarts the
//! node in the same process after its store or group failed.

mod health;
mod identity;
mod operations;
mod recovery;
mod sites;
mod start;
mod tasks;

pub use identity::enrollment::{Beginning, Token};
pub use identity::owner::{OwnerRequest, run_for_owner};
pub use recovery::restoring::restore;
pub(crate) use start::parts::check_files;
pub use start::process::Process;
pub use start::restart_loop::keep;
pub use start::signals::{watch_reloads, watch_signals, watch_stdin};
pub use start::tool_servers::with_tools;

use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, ErrorKind, SystemClock};
use fleet_grpc_server::TASK_EVENTS_WAITING_MAX;
use fleet_job_runtime::{EffectsPort, Intake, InterpreterPort, Workflows};
use fleet_listener::{Listener, RunningListener, Runtimes};
use fleet_membership::NodeState;
use fleet_node::catalog::SiteCatalogSync;
use fleet_site_access::keeper::TrustKeeper;
use fleet_site_access::{Site, custody};
use fleet_store::Store;
use fleet_trust::identity::DataDir;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, watch};
use tokio::task::{JoinHandle, JoinSet};

use crate::config::Settings;
use health::facts::NodeFacts;
use health::process_status::{HttpRoutes, ProcessStatus};
use identity::enrollment::Enrolled;
use identity::founding_data::Foundation;
use start::parts::{Outside, Parts};
use tasks::observer::{Load, Observer};

/// Time limit for running calls when the node stops.
const LISTENER_GRACE: Duration = Duration::from_secs(2);
/// The same for a requested restart. The response to `site recover` has no leader, so it first waits two seconds for
/// the audit log.
const REQUESTED_RESTART_GRACE: Duration = Duration::from_secs(4);
/// Time limit for detached processes to exit when the node stops.
const DETACHED_GRACE: Duration = Duration::from_secs(2);

/// Runs a node until it ends, then stops it in order. Client requests run on the caller's runtime, traffic between
/// nodes on `peer`. The store is always closed at the end, so the same file can be opened again.
///
/// # Errors
/// Any failure of the start.
async fn run(
    process: Process,
    beginning: Beginning,
    peer: Handle,
    standing: ProcessStatus,
    stop: watch::Receiver<bool>,
    is_restart: bool,
) -> Result<End, Error> {
    let settings = process.settings.borrow().clone();
    let directory = DataDir::open(&settings.data_dir)?;
    recovery::restoring::check_finished(&directory)?;
    start::parts::check_start(&settings)?;
    let store = start::parts::open_store(&directory, settings.cache_bytes).await?;
    let around = Around { settings, process, directory, peer, standing, store: store.clone(), is_restart };
    let ended = Box::pin(run_on(&around, &beginning, stop)).await;
    around.standing.down("the node stopped");
    store.close();
    match ended {
        // The caller executes the program file again, or ends the process.
        Ok(End::Restart) if around.process.program.is_leaving() => Ok(End::Stopped),
        // Other nodes have taken over its replicas.
        Ok(End::Expelled) => stop_host(&around.settings).await.map(|_| End::Expelled),
        ended => ended,
    }
}

/// Stops the replicas and the balancer of a node that does not run. Returns whether they were running.
///
/// # Errors
/// If the node runs, because it would start them again; if their process does not reply.
pub async fn stop_services(settings: &Settings) -> Result<bool, Error> {
    if !settings.data_dir.is_dir() {
        return Err(Error::new(ErrorKind::NotFound, format!("{} is no data directory", settings.data_dir.display())));
    }
    let _locked = DataDir::open(&settings.data_dir).map_err(|error| {
        error.with_next_step("Stop the node first. To move its replicas instead, run `fleetctl node drain`.")
    })?;
    stop_host(settings).await
}

async fn stop_host(settings: &Settings) -> Result<bool, Error> {
    let stopped = fleet_service_host::Host::of(&settings.data_dir).stop().await;
    stopped.map_err(|source| Error::new(ErrorKind::Unavailable, "stop the process for services").with_source(source))
}

/// Inputs of one run of the node.
struct Around {
    /// The settings at the start of the run.
    settings: Settings,
    process: Process,
    directory: DataDir,
    peer: Handle,
    standing: ProcessStatus,
    store: Store,
    /// Whether the node ran in this process before.
    is_restart: bool,
}

async fn run_on(around: &Around, beginning: &Beginning, mut stop: watch::Receiver<bool>) -> Result<End, Error> {
    let Around { settings, directory, peer, standing, store, .. } = around;
    let boot = start::parts::raise_boot_number(store).await?;
    let Some(enrolled) = enroll_unless_stopped(around, beginning, &mut stop).await? else { return Ok(End::Stopped) };
    let identity = enrolled.identity.clone();
    let tls = start::parts::tls(&enrolled, store)?;
    let peers = start::parts::peers(&tls, peer);
    let listener = Listener::bind(settings.listen, start::parts::listener_options(&tls, identity.dev))?;
    let membership = start::parts::start_membership(settings, &identity, store).await?;
    recovery::lost_majority::carry_out(store, identity.group_id, directory).await?;
    let group = start::parts::open_group(&identity, store, &peers, peer, settings.clock_probation).await?;
    let site = Site::new(group, store.clone(), peers.clone(), identity.site.as_str());
    let site_rules = start::parts::site_rules(settings, &identity);
    let catalog = tasks::catalog::open(store, &tls, site_rules.clone()).await?;
    let trust = TrustKeeper::new(identity.node_id, enrolled.sealing_key, tls.trust.validity.clone());
    let interpreter = InterpreterPort::default();
    let workflows = Workflows::new(catalog.clone(), Intake::new(identity.site.clone(), interpreter.clone()));
    let services = fleet_services::Local::open(site.clone(), directory.path())?;
    let effects = start::parts::open_effects(settings, directory, &site, &trust, workflows, services.clone()).await?;
    let (gossip_keys, seeds) = (watch::Sender::new(identity.keyring()), tasks::seeds::configured(settings, beginning));
    let (sites, home) = sites::between_sites::links(&site, &membership, &identity, &tls.trust, seeds);
    let (task_events, told) = mpsc::channel(TASK_EVENTS_WAITING_MAX);
    let other_sites = Arc::new(sites.clone());
    let outside = Outside { site: site.clone(), interpreter, effects: effects.clone(), other_sites, task_events };
    let interpreter = outside.interpreter.clone();
    let node = start::parts::start_node(peer, settings, &identity, boot, outside).await?;
    let answerer = tasks::actor_mesh::answerer(&identity, &site, &node, Arc::clone(&services));
    let links = tasks::actor_mesh::start(settings.actor_links, &identity, &site, answerer, &membership, peer).await;
    let (restart, mut restarts) = watch::channel(false);
    let parts = Parts {
        site,
        node,
        membership,
        catalogs: SiteCatalogSync::new(catalog.clone(), identity.site.clone()),
        identity,
        trust,
        tls,
        gossip_keys,
        catalog,
        interpreter,
        logs: effects.port.logs().clone(),
        files: effects.port.files().clone(),
        functions: effects.functions.clone(),
        local_services: services,
        links,
        links_wanted: settings.actor_links,
        sites,
        site_rules,
        home,
        reserve_bytes: settings.reserve_bytes,
        standing: standing.clone(),
        restart,
    };
    let (running, api, _operations) = serve(&parts, listener, enrolled.foundation.as_ref(), around).await?;
    let ((state, states), (load, loads)) = (watch::channel(NodeState::Starting), watch::channel(Load::default()));
    parts.standing.up(NodeFacts::new(&parts, settings.reserve_bytes, states.clone(), loads), parts.events(), api);
    let mut tasks = background(around, beginning, &parts, observer(&parts, around, states, load));
    tasks.extend([peer.spawn(parts.events().tell(told)), peer.spawn(effects.port.clone().remove_later())]);
    tasks.push(peer.spawn(effects.clone().follow_settings(parts.node.clone(), around.process.settings.subscribe())));
    tasks.push(peer.spawn(tasks::mail_triggers::run(parts.clone(), effects.effects.clone())));
    state.send_replace(NodeState::Running);
    start::welcome::greet(&parts, settings, directory).await;

    let end = wait_for_end(&parts, &mut stop, &mut restarts).await;
    tracing::info!(node = %parts.identity.name, ?end, "stopping");
    state.send_replace(NodeState::Stopping);
    let listener_grace = if *restarts.borrow() { REQUESTED_RESTART_GRACE } else { LISTENER_GRACE };
    stop_all(&parts, &effects.port, running, &tasks, settings.grace, listener_grace).await;
    Ok(end)
}

/// The identity of this node; `None` if a stop was requested first. A later start repeats a join with the same keys.
async fn enroll_unless_stopped(
    around: &Around,
    beginning: &Beginning,
    stop: &mut watch::Receiver<bool>,
) -> Result<Option<Enrolled>, Error> {
    let Around { settings, directory, store, is_restart, .. } = around;
    tokio::select! {
        biased;
        _ = stop.wait_for(|stop| *stop) => Ok(None),
        enrolled = identity::enrollment::enroll(settings, beginning, directory, store.node_id(), *is_restart) => enrolled.map(Some),
    }
}

/// Starts to serve other nodes, and founds the site if that is this node's task. Returns the HTTP API for the plain port, and
/// the tasks of the operations.
async fn serve(
    parts: &Parts,
    listener: Listener,
    foundation: Option<&Foundation>,
    around: &Around,
) -> Result<(RunningListener, HttpRoutes, JoinSet<()>), Error> {
    let runtimes = Runtimes { client: Handle::current(), peer: around.peer.clone() };
    let serving = async {
        let mut operations = operations::start(around, parts)?;
        let (services, api) = parts.services(around, operations.services.routes(), &mut operations.tasks)?;
        let running = listener.start(services, &runtimes)?;
        identity::first_entries::found_site(parts, foundation, &around.settings).await?;
        Ok((running, api, operations.tasks))
    };
    // Actors outlive their handle.
    serving.await.inspect_err(|_: &Error| parts.node.abandon())
}

/// Waits for an event that ends the node's run.
async fn wait_for_end(parts: &Parts, stop: &mut watch::Receiver<bool>, restarts: &mut watch::Receiver<bool>) -> End {
    let mut failed = parts.node.failed();
    let (mut status, mut epochs) = (parts.site.group().status(), parts.site.group().status());
    tokio::select! {
        biased;
        _ = stop.wait_for(|stop| *stop) => return End::Stopped,
        () = identity::removal::noticed(parts) => return End::Expelled,
        _ = restarts.wait_for(|restart| *restart) => return End::Restart,
        _ = status.wait_for(fleet_replication::Status::is_stopped) => return End::Restart,
        _ = epochs.wait_for(|status| status.superseded_by.is_some()) => {}
        _ = failed.wait_for(|failed| *failed) => {
            let is_stopped = parts.site.group().status().borrow().is_stopped();
            return after_failure(parts.site.store().is_poisoned() || is_stopped);
        }
    }
    let later = epochs.borrow().superseded_by;
    if let Some(epoch) = later {
        tracing::warn!(epoch, "the site was recovered on another node: rejoining it");
        if let Err(error) = recovery::rejoin::mark(parts.site.store(), epoch).await {
            // The next start finds the cause again, and also the later epoch.
            tracing::warn!(%error, "the later epoch was not stored");
        }
    }
    End::Restart
}

/// The consequence of an actor that failed too often. If the store or the group is gone, that is the cause, and a
/// restart within the process repairs it.
fn after_failure(is_ground_gone: bool) -> End {
    if is_ground_gone { End::Restart } else { End::GaveUp }
}

/// The reason why a node's run ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    /// A stop was requested.
    Stopped,
    /// The node must restart in this process.
    Restart,
    /// Its actors fail repeatedly.
    GaveUp,
    /// It was removed from the fleet.
    Expelled,
}

fn observer(parts: &Parts, around: &Around, state: watch::Receiver<NodeState>, load: watch::Sender<Load>) -> Observer {
    Observer {
        site: parts.site.clone(),
        node: parts.node.clone(),
        membership: parts.membership.clone(),
        identity: parts.identity.clone(),
        profile: identity::first_entries::profile(&parts.identity, &around.settings),
        settings: around.process.settings.subscribe(),
        revocations: parts.tls.revocations.clone(),
        sites: parts.sites.clone(),
        state,
        load,
    }
}

/// The tasks besides the actors. Their owner, [`run_on`], ends them. The panic hook reports a task that panics.
fn background(around: &Around, beginning: &Beginning, parts: &Parts, observer: Observer) -> Vec<JoinHandle<()>> {
    let places = tasks::seeds::places(&parts.identity, &around.settings, beginning);
    // Seeds of a later site usually belong to the first one, whose nodes cannot read this site's gossip.
    let contacts = if parts.identity.keeps_registry() { places.clone() } else { parts.identity.contacts.clone() };
    let (settings, identity) = (around.settings.clone(), parts.identity.clone());
    let mut tasks = vec![
        around.peer.spawn(observer.run()),
        around.peer.spawn(identity::renewal::run(parts.clone(), around.directory.path().to_owned())),
        around.peer.spawn(identity::last_known_time::run(parts.site.clone(), parts.tls.trust.validity.clone())),
        around.peer.spawn(identity::keyring::run(parts.clone(), around.directory.path().to_owned())),
        around.peer.spawn(tasks::catalog::keep(parts.clone())),
        around.peer.spawn(tasks::catalog::obey(parts.clone())),
        around.peer.spawn(tasks::catalog::revoke(parts.clone())),
        around.peer.spawn(sites::removed_sites::run(parts.clone())),
        around.peer.spawn(fleet_grpc_server::end_rotated(parts.site.clone())),
        around.peer.spawn(custody::run(parts.site.clone(), parts.trust.clone())),
        around.peer.spawn(tasks::seeds::search(parts.site.clone(), parts.membership.clone(), contacts, places.clone())),
        around.peer.spawn(tasks::own_address::watch(settings, identity, places, parts.restart.clone())),
        around.peer.spawn(fleet_sites::run(parts.sites.clone(), parts.site.peers().clone())),
        around.peer.spawn(sites::between_sites::gossip(
            parts.site.clone(),
            parts.membership.clone(),
            parts.sites.clone(),
            Arc::clone(&parts.home),
        )),
        around.peer.spawn(fleet_grpc_server::copy_output(parts.site.clone(), parts.logs.clone())),
        tokio::spawn(fleet_grpc_server::delete_old_files(parts.site.clone(), parts.files.clone())),
        around.peer.spawn(parts.events().take_over(Arc::new(parts.sites.clone()))),
        around.peer.spawn(tasks::file_triggers::run(parts.clone(), around.settings.clone())),
        tokio::spawn(start::store_version::follow_gate(parts.site.clone())),
        tokio::spawn(health::job_counts::run(parts.site.clone())),
    ];
    tasks.extend(sites::topics::start(parts, &around.peer));
    tasks
}

/// Stops everything that [`run_on`] started, in reverse order.
async fn stop_all(
    parts: &Parts,
    effects: &EffectsPort,
    running: RunningListener,
    tasks: &[JoinHandle<()>],
    grace: Duration,
    listener_grace: Duration,
) {
    // Without a store no running job can write its journal, so it ends with its lease.
    let grace = if parts.site.store().is_poisoned() { Duration::ZERO } else { grace };
    stop_work(parts, effects, grace).await;
    running.shutdown(listener_grace).await;
    parts.membership.leave().await;
    tasks.iter().for_each(JoinHandle::abort);
    parts.site.group().shutdown().await;
    tracing::info!(node = %parts.identity.name, "stopped");
}

/// Ends the jobs, then the detached processes, then the links. The guard of a process that does not exit in time ends
/// it with the lease.
async fn stop_work(parts: &Parts, effects: &EffectsPort, grace: Duration) {
    parts.node.stop(grace).await;
    if tokio::time::timeout(DETACHED_GRACE, effects.end_all()).await.is_err() {
        tracing::warn!("detached processes did not exit in time: their guards end them");
    }
    tasks::actor_mesh::stop(parts.links.as_ref()).await;
    sites::between_sites::stop(&parts.sites).await;
}

/// The machine's clock, for certificates and for the catalog, which all sites share.
fn clock() -> Arc<SystemClock> {
    Arc::new(SystemClock)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_restarts_when_actors_fail_without_a_store() {
        assert_eq!(after_failure(true), End::Restart);
        assert_eq!(after_failure(false), End::GaveUp);
    }
}
