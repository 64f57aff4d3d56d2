//! Starts and stops a node. `run_on` starts the parts in order, and gives each to `Started`, which stops them in reverse order,
//! also after a failed start. [`keep()`] restarts the node in the same process after its store or group failed.

mod features;
mod health;
mod identity;
mod recovery;
mod sites;
mod start;
mod tasks;

pub use identity::enrollment::{Beginning, Token};
pub use identity::owner::{OwnerRequest, run_for_owner};
pub use recovery::restoring::restore;
pub use start::job_rights::with_sandbox;
pub(crate) use start::parts::check_files;
pub use start::process::Process;
pub use start::restart_loop::keep;
pub use start::signals::{StopRequests, watch_reloads, watch_signals, watch_stdin};
pub use start::tool_servers::with_tools;

use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, ErrorKind, SystemClock};
use fleet_effects::Reach;
use fleet_events::TASK_EVENTS_WAITING_MAX;
use fleet_job_runtime::{InterpreterPort, JobFolders};
use fleet_listener::{Listener, Runtimes};
use fleet_membership::NodeState;
use fleet_node::catalog::SiteCatalogSync;
use fleet_site_access::keeper::TrustKeeper;
use fleet_site_access::{Peers, Site, custody};
use fleet_store::Store;
use fleet_triggers::watchers;
use fleet_trust::identity::{DataDir, Identity};
use fleet_workflow::cloud_event::CloudEvent;
use health::facts::NodeFacts;
use health::process_status::{HttpRoutes, ProcessStatus};
use health::removal_warning::RemovalWarning;
use identity::founding_data::Foundation;
use start::older_members::OlderMembers;
use start::parts::{Outside, Parts};
use start::started::Started;
use tasks::observer::{Load, Observer};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;

use crate::config::Settings;

/// Time limit for running steps when the node has failed or lost its place in the site, so that it may not deliver their results.
const UNPLANNED_GRACE: Duration = Duration::from_secs(5);
/// The time for the handover of folders, beyond that for running steps. Service managers wait a minute longer than for those.
const HANDOVER_GRACE: Duration = Duration::from_secs(30);
/// Time limit for running calls when the node stops.
const LISTENER_GRACE: Duration = Duration::from_secs(2);
/// The same for a requested restart. The response to `site recover` has no leader, so it first waits two seconds for
/// the audit log.
const REQUESTED_RESTART_GRACE: Duration = Duration::from_secs(4);

/// Runs a node until it ends, then stops it in order. Client requests run on the caller's runtime, traffic between
/// nodes on `peer`. All parts are stopped and the store is closed at the end, so the same ports and files can be opened again.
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
    let store = start::parts::open_store(&directory, settings.cache_bytes, settings.accepted_wal_loss.clone()).await?;
    let inputs = RunInputs { settings, process, directory, peer, standing, store: store.clone(), is_restart };

    let mut started = Started::default();
    let ended = Box::pin(run_on(&inputs, &mut started, &beginning, stop)).await;
    // A part that fails because of the store reports only that the store is closed.
    let ended = ended.map_err(|error| store.failure().map_or(error, store_failed));
    started.stop(&inputs.standing, LISTENER_GRACE).await;
    store.close();

    match ended {
        // The caller executes the program file again, or ends the process.
        Ok(End::Restart | End::Failed(_)) if inputs.process.program.is_leaving() => Ok(End::Stopped),
        // Other nodes have taken over its replicas.
        Ok(End::Expelled) => stop_host(&inputs.settings).await.map(|_| End::Expelled),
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
struct RunInputs {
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

async fn run_on(
    inputs: &RunInputs,
    started: &mut Started,
    beginning: &Beginning,
    mut stop: watch::Receiver<bool>,
) -> Result<End, Error> {
    let RunInputs { settings, directory, peer, standing, store, .. } = inputs;
    let boot = start::parts::raise_boot_number(store).await?;
    // A later start repeats a join with the same keys.
    let enrolling = identity::enrollment::enroll(settings, beginning, directory, store.node_id(), inputs.is_restart);
    let Some(enrolled) = unless_stopped(Box::pin(enrolling), &mut stop).await? else { return Ok(End::Stopped) };
    let identity = enrolled.identity.clone();
    let tls = start::parts::tls(&enrolled, store)?;
    let peers = start::parts::peers(&tls, peer);
    let older = OlderMembers::new(store, &peers, &identity, &enrolled.introduced);
    let waiting = older.wait_until_stopped(standing);
    let Some(()) = unless_stopped(waiting, &mut stop).await? else { return Ok(End::Stopped) };
    let listener = Listener::bind(settings.listen, start::parts::listener_options(&tls, identity.dev))?;
    let membership = start::parts::start_membership(settings, &identity, store).await?;
    started.membership = Some(membership.clone());
    let site = open_site(inputs, started, &identity, &peers).await?;
    let catalog = tasks::catalog::open(store, &tls, start::parts::site_rules(settings, &identity)).await?;
    let trust = TrustKeeper::new(identity.node_id, enrolled.sealing_key, tls.trust.validity.clone());
    let interpreter = InterpreterPort::default();
    let workflows = tasks::catalog::workflows(&catalog, &site, &identity, &membership, &interpreter);
    let services = fleet_services::Local::open(site.clone(), directory.path())?;
    let effects = start::parts::open_effects(settings, directory, &site, &trust, &workflows, services.clone()).await?;
    started.effects = Some(effects.port.clone());
    let seeds = tasks::seeds::configured(settings, beginning);
    let (sites, home) = sites::between_sites::links(&site, &membership, &identity, &tls, settings, seeds);
    started.sites = Some(sites.clone());
    let (task_events, told) = mpsc::channel(TASK_EVENTS_WAITING_MAX);
    let other_sites = Arc::new(sites.clone());
    let outside = Outside { site: site.clone(), interpreter, effects: effects.clone(), other_sites, task_events };
    let interpreter = outside.interpreter.clone();
    let node = start::parts::start_node(peer, settings, &identity, boot, outside).await?;
    started.node = Some(node.clone());
    let answerer = tasks::actor_mesh::answerer(&identity, &site, &node, Arc::clone(&services));
    let links = tasks::actor_mesh::start(settings.actor_links, &identity, &site, answerer, &membership, peer).await;
    started.links.clone_from(&links);
    let parts = Parts {
        site,
        node,
        membership,
        catalogs: SiteCatalogSync::new(catalog.clone(), identity.site.clone()),
        site_rules: start::parts::site_rules(settings, &identity),
        gossip_keys: watch::Sender::new(identity.keyring()),
        identity,
        trust,
        tls,
        catalog,
        workflows,
        interpreter,
        logs: effects.port.logs().clone(),
        files: effects.port.files().clone(),
        folders: effects.port.folders().clone(),
        connections: effects.connections.clone(),
        functions: effects.functions.clone(),
        local_services: services,
        links,
        links_wanted: settings.actor_links,
        sites,
        home,
        reserve_bytes: settings.reserve_bytes,
        standing: standing.clone(),
        restart: watch::Sender::new(false),
    };
    let api = serve(&parts, started, listener, enrolled.foundation.as_ref(), inputs).await?;
    spawn_followers(inputs, started, &parts, effects, told, older);
    Ok(work(inputs, started, beginning, &parts, api, &mut stop).await)
}

/// Starts the tasks that follow the events of tasks, older members, the files of jobs, mail, and the settings of the robot.
fn spawn_followers(
    inputs: &RunInputs,
    started: &mut Started,
    parts: &Parts,
    effects: start::parts::OpenedEffects,
    told: mpsc::Receiver<CloudEvent>,
    older: OlderMembers,
) {
    let RunInputs { peer, process, .. } = inputs;
    let reloads = process.settings.subscribe();

    started.tasks.push(peer.spawn(parts.events().tell(told)));
    started.tasks.push(peer.spawn(older.watch(parts.restart.clone())));
    started.tasks.push(peer.spawn(effects.port.clone().remove_later()));
    started.tasks.push(peer.spawn(watchers::mail_triggers::run(parts.watching_node(), effects.effects.clone())));
    started.tasks.push(peer.spawn(start::capabilities::follow(effects.effects, parts.node.clone(), reloads)));
}

/// Opens this node's part of the site's group, after any recovery that was asked for.
async fn open_site(
    inputs: &RunInputs,
    started: &mut Started,
    identity: &Identity,
    peers: &Peers,
) -> Result<Site, Error> {
    let RunInputs { settings, directory, peer, store, .. } = inputs;
    recovery::lost_majority::carry_out(store, identity.group_id, directory).await?;
    let group = start::parts::open_group(identity, store, peers, peer, settings.clock_probation).await?;
    started.group = Some(group.clone());
    group.keep_reserve(settings.reserve_bytes);
    Ok(Site::new(group, store.clone(), peers.clone(), identity.site.as_str()))
}

/// Runs the started node until an event ends it, then drains and stops it.
async fn work(
    inputs: &RunInputs,
    started: &mut Started,
    beginning: &Beginning,
    parts: &Parts,
    api: HttpRoutes,
    stop: &mut watch::Receiver<bool>,
) -> End {
    let RunInputs { settings, directory, store, .. } = inputs;
    let (state, states) = watch::channel(NodeState::Starting);
    let (load, loads) = watch::channel(Load::default());
    let removal = RemovalWarning::new(parts.sites.clone());
    let facts = NodeFacts::new(parts, settings.reserve_bytes, states.clone(), loads, removal.clone());
    parts.standing.up(facts, parts.events(), api);
    started.tasks.push(inputs.peer.spawn(removal.follow_leader(parts.site.clone(), parts.membership.clone())));
    started.tasks.extend(background(inputs, beginning, parts, observer(parts, inputs, states, load)));
    state.send_replace(NodeState::Running);
    start::welcome::greet(parts, settings, directory).await;

    let end = wait_for_end(parts, stop).await;
    tracing::info!(node = %parts.identity.name, end = %end.name(), "stopping");
    state.send_replace(NodeState::Stopping);

    let is_restart_requested = *parts.restart.borrow();
    let grace = match end {
        // Without a store no running job can write its journal.
        _ if store.is_poisoned() => Duration::ZERO,
        End::Stopped => settings.grace,
        End::Restart if is_restart_requested => settings.grace,
        End::Restart | End::Failed(_) | End::GaveUp | End::Expelled => settings.grace.min(UNPLANNED_GRACE),
    };
    let grace_ends = tokio::time::Instant::now() + grace + HANDOVER_GRACE;
    let mut hurry = inputs.process.stop_requests.hurry.subscribe();
    started.finish_steps(grace, hurry.clone()).await;
    if matches!(end, End::Stopped) {
        let handover = tokio::time::timeout_at(grace_ends, fleet_jobs::hand_over(&parts.site, &parts.files));
        tokio::select! {
            handed = handover => if handed.is_err() {
                tracing::warn!("`stop.grace-ms` has ended before the handover of folders, so some jobs need this node");
            },
            _ = hurry.wait_for(|is_hurried| *is_hurried) => {}
        }
    }

    let listener_grace = if is_restart_requested { REQUESTED_RESTART_GRACE } else { LISTENER_GRACE };
    started.stop(&inputs.standing, listener_grace).await;
    tracing::info!(node = %parts.identity.name, "stopped");
    end
}

/// The result of a `step` of the start; `None` if a stop was requested first.
async fn unless_stopped<T>(
    step: impl Future<Output = Result<T, Error>>,
    stop: &mut watch::Receiver<bool>,
) -> Result<Option<T>, Error> {
    tokio::select! {
        biased;
        _ = stop.wait_for(|stop| *stop) => Ok(None),
        result = step => result.map(Some),
    }
}

/// Starts to serve other nodes, and founds the site if that is this node's task. Returns the HTTP API for the plain port.
async fn serve(
    parts: &Parts,
    started: &mut Started,
    listener: Listener,
    foundation: Option<&Foundation>,
    inputs: &RunInputs,
) -> Result<HttpRoutes, Error> {
    let runtimes = Runtimes { client: Handle::current(), peer: inputs.peer.clone() };
    let (services, api) = parts.services(inputs, &mut started.operations)?;
    started.audit.clone_from(&services.audit);
    started.listener = Some(listener.start(services, &runtimes)?);
    identity::first_entries::found_site(parts, foundation, &inputs.settings).await?;
    Ok(api)
}

/// Waits for an event that ends the node's run.
async fn wait_for_end(parts: &Parts, stop: &mut watch::Receiver<bool>) -> End {
    let store = parts.site.store();
    let mut restarts = parts.restart.subscribe();
    let mut failed = parts.node.failed();
    let (mut status, mut epochs) = (parts.site.group().status(), parts.site.group().status());
    tokio::select! {
        biased;
        _ = stop.wait_for(|stop| *stop) => return End::Stopped,
        () = identity::removal::noticed(parts) => return End::Expelled,
        _ = restarts.wait_for(|restart| *restart) => return End::Restart,
        Err(cause) = store.failed() => return End::Failed(store_failed(cause)),
        _ = status.wait_for(fleet_replication::Status::is_stopped) => return after_failure(store.failure(), true),
        _ = epochs.wait_for(|status| status.superseded_by.is_some()) => {}
        _ = failed.wait_for(|failed| *failed) => {
            let is_stopped = parts.site.group().status().borrow().is_stopped();
            return after_failure(store.failure(), is_stopped);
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

/// The consequence of a group that stopped, or of an actor that failed too often. If the store or the group is gone, that
/// is the cause, and a restart within the process may repair it.
fn after_failure(store_failure: Option<fleet_store::Error>, has_group_stopped: bool) -> End {
    match store_failure {
        Some(cause) => End::Failed(store_failed(cause)),
        None if has_group_stopped => End::Failed(Error::new(ErrorKind::Internal, "the site's group stopped")),
        None => End::GaveUp,
    }
}

fn store_failed(cause: fleet_store::Error) -> Error {
    Error::new(ErrorKind::Internal, "the store failed")
        .with_next_step("Check the disk and its free space.")
        .with_source(cause)
}

/// The reason why a node's run ended.
#[derive(Debug)]
enum End {
    /// A stop was requested.
    Stopped,
    /// A restart in this process was requested, or the node has a new address or epoch.
    Restart,
    /// Its store or group failed. A restart in this process may repair that.
    Failed(Error),
    /// Its actors fail repeatedly.
    GaveUp,
    /// It was removed from the fleet.
    Expelled,
}

impl End {
    fn name(&self) -> &'static str {
        match self {
            Self::Stopped => "Stopped",
            Self::Restart => "Restart",
            Self::Failed(_) => "Failed",
            Self::GaveUp => "GaveUp",
            Self::Expelled => "Expelled",
        }
    }
}

fn observer(
    parts: &Parts,
    inputs: &RunInputs,
    state: watch::Receiver<NodeState>,
    load: watch::Sender<Load>,
) -> Observer {
    Observer {
        site: parts.site.clone(),
        node: parts.node.clone(),
        membership: parts.membership.clone(),
        identity: parts.identity.clone(),
        profile: identity::first_entries::profile(&parts.identity, &inputs.settings),
        settings: inputs.process.settings.subscribe(),
        revocations: parts.tls.revocations.clone(),
        sites: parts.sites.clone(),
        state,
        load,
    }
}

/// The tasks besides the actors. Their owner, [`Started`], ends them. The panic hook reports a task that panics.
fn background(inputs: &RunInputs, beginning: &Beginning, parts: &Parts, observer: Observer) -> Vec<JoinHandle<()>> {
    let places = tasks::seeds::places(&parts.identity, &inputs.settings, beginning);
    // Seeds of a later site usually belong to the first one, whose nodes cannot read this site's gossip.
    let contacts = if parts.identity.keeps_registry() { places.clone() } else { parts.identity.contacts.clone() };
    let (settings, identity) = (inputs.settings.clone(), parts.identity.clone());
    let mut tasks = vec![
        inputs.peer.spawn(observer.run()),
        inputs.peer.spawn(identity::renewal::run(parts.clone(), inputs.directory.path().to_owned())),
        inputs.peer.spawn(identity::last_known_time::run(parts.site.clone(), parts.tls.trust.validity.clone())),
        inputs.peer.spawn(identity::keyring::run(parts.clone(), inputs.directory.path().to_owned())),
        inputs.peer.spawn(tasks::catalog::keep(parts.clone())),
        inputs.peer.spawn(tasks::catalog::obey(parts.clone())),
        inputs.peer.spawn(tasks::catalog::revoke(parts.clone())),
        inputs.peer.spawn(sites::removed_sites::run(parts.clone())),
        inputs.peer.spawn(fleet_accounts::end_rotated(parts.site.clone())),
        inputs.peer.spawn(custody::run(parts.site.clone(), parts.trust.clone())),
        inputs.peer.spawn(fleet_site_access::standby::run(parts.site.clone(), parts.membership.clone())),
        inputs.peer.spawn(tasks::seeds::search(parts.site.clone(), parts.membership.clone(), contacts, places.clone())),
        inputs.peer.spawn(tasks::own_address::watch(settings, identity, places, parts.restart.clone())),
        inputs.peer.spawn(fleet_sites::run(parts.sites.clone(), parts.site.peers().clone())),
        inputs.peer.spawn(sites::between_sites::gossip(
            parts.site.clone(),
            parts.membership.clone(),
            parts.sites.clone(),
            Arc::clone(&parts.home),
        )),
        inputs.peer.spawn(fleet_jobs::copy_output(parts.site.clone(), parts.logs.clone())),
        tokio::spawn(fleet_jobs::delete_old_files(parts.site.clone(), parts.files.clone(), parts.folders.clone())),
        tokio::spawn(fleet_jobs::hand_over_while_drained(parts.site.clone(), parts.files.clone())),
        tokio::spawn(fleet_jobs::free_deleted_jobs(parts.site.clone(), parts.files.clone(), parts.logs.clone())),
        inputs.peer.spawn(parts.events().take_over()),
        inputs.peer.spawn(watch_files(parts.watching_node(), inputs.settings.clone(), parts.folders.clone())),
        tokio::spawn(start::store_version::follow_gate(parts.site.clone())),
        tokio::spawn(health::job_counts::run(parts.site.clone())),
    ];
    tasks.extend(sites::topics::start(parts, &inputs.peer));
    tasks
}

/// Watches the directories of the file triggers that select this robot.
async fn watch_files(node: watchers::WatchingNode, settings: Settings, folders: JobFolders) {
    match start::job_rights::reserved_folders(&settings) {
        Ok(reserved) => {
            let reach =
                settings.allow.sandbox.map_or(Reach::Outside(reserved), |sandbox| Reach::Within(sandbox.named_walls()));
            watchers::file_triggers::run(node, settings.tags, reach, folders).await;
        }
        Err(error) => {
            tracing::error!(error = %fleet_core::error::chain(&error), "cannot watch directories for file triggers")
        }
    }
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
        assert!(matches!(after_failure(Some(fleet_store::Error::Panicked), false), End::Failed(_)));
        assert!(matches!(after_failure(None, true), End::Failed(_)));
        assert!(matches!(after_failure(None, false), End::GaveUp));
    }
}
