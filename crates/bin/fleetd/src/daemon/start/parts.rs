//! The parts of a node and their construction.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::Request;
use axum::middleware;
use axum::middleware::Next;
use axum::response::Response;
use fleet_accounts::{Auditor, SiteUsers};
use fleet_core::limits::JOB_LOGS_BYTES_MAX;
use fleet_core::timing::Timing;
use fleet_core::{Error, ErrorKind, site_clock};
use fleet_effects::{BaseEnvironment, Capacity, Effects, Functions, Options, Proxies};
use fleet_events::Events;
use fleet_gateway::remote_site::OtherSites;
use fleet_gateway::{Access, Gateway};
use fleet_http_server::ServerFiles;
use fleet_job_runtime::job_files::{FileKeeper, FileLimits};
use fleet_job_runtime::{EffectsPort, InterpreterPort, JobFiles, JobFolders, JobLogs, Workflows};
use fleet_jobs::{ReplicatedUploads, VoterReplicas};
use fleet_listener::{Bounds, ListenerOptions, Services};
use fleet_membership::{Membership, MembershipConfig, Metadata, Profile};
use fleet_model::members;
use fleet_model::members::record::Keyring;
use fleet_node::actor_mesh::Links;
use fleet_node::catalog::{Catalog, SiteCatalogSync};
use fleet_node::decisions::site_rules::{SiteRules, SiteSet};
use fleet_node::ports::{SiteTopic, Sites};
use fleet_node::robot_stream::RobotReport;
use fleet_node::{Node, NodeConfig, NodePorts, SiteGroup};
use fleet_os::private;
use fleet_protocol::tls::CertificateCell;
use fleet_protocol::{PeerDialer, Revocations};
use fleet_replication::{Group, GroupConfig, TimeConfig};
use fleet_secrets::ConnectionKeeper;
use fleet_site_access::keeper::TrustKeeper;
use fleet_site_access::{LinkPort, NetworkPort, Peers, Site, StoreMemory, read_failed, revoked};
use fleet_sites::{Home, SiteLinks};
use fleet_store::Store;
use fleet_triggers::forms::Forms;
use fleet_triggers::watchers::WatchingNode;
use fleet_triggers::{Hooks, Webhooks};
use fleet_trust::api_key::KeyVerifier;
use fleet_trust::audit::AuditLog;
use fleet_trust::caller::{Origin, PeerIdentity, Policy};
use fleet_trust::identity::{DataDir, Identity};
use fleet_trust::verification::FleetTrust;
use fleet_workflow::cloud_event::CloudEvent;
use futures_util::FutureExt;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;

use crate::config::Settings;
use crate::daemon::RunInputs;
use crate::daemon::health::process_status::{HttpRoutes, ProcessStatus};
use crate::daemon::identity::enrollment::Enrolled;
use crate::daemon::start::http_routes::HttpHandlers;
use crate::daemon::start::wal_loss::WalLoss;
use crate::daemon::tasks::seeds;

/// The store's counter that numbers the boots of the data directory.
const BOOT_COUNTER: &str = "boots";
/// Timeout of an HTTP call whose task sets none.
const HTTP_TIMEOUT: Duration = Duration::from_secs(300);
/// Most detached processes.
const DETACHED_MAX: usize = 256;
/// Most actor links waiting to be accepted.
const ACTOR_LINKS_WAITING_MAX: usize = 16;

/// The parts of a running node. Cheap handles.
#[derive(Clone)]
pub(crate) struct Parts {
    pub(crate) site: Site,
    pub(crate) node: Node,
    pub(crate) membership: Membership,
    pub(crate) identity: Identity,
    pub(crate) trust: TrustKeeper,
    pub(crate) tls: Tls,
    /// The current gossip keys.
    pub(crate) gossip_keys: watch::Sender<Keyring>,
    pub(crate) catalog: Catalog,
    pub(crate) workflows: Workflows,
    /// This site's catalog, combined with those of other sites.
    pub(crate) catalogs: SiteCatalogSync,
    pub(crate) interpreter: InterpreterPort,
    /// The output of processes.
    pub(crate) logs: JobLogs,
    /// The files of jobs on this node.
    pub(crate) files: JobFiles,
    /// The folders of jobs on this robot.
    pub(crate) folders: JobFolders,
    /// The robot and the services share it, so that only one of them refreshes a token.
    pub(crate) connections: ConnectionKeeper,
    /// Passes calls of built-in functions from the robot to the services.
    pub(crate) functions: Functions,
    /// This node's view of the services.
    pub(crate) local_services: Arc<fleet_services::Local>,
    pub(crate) links: Option<Links>,
    /// Whether actor links are enabled.
    pub(crate) links_wanted: bool,
    /// The links to other sites.
    pub(crate) sites: SiteLinks,
    /// The other sites that this one trusts and admits.
    pub(crate) site_rules: SiteRules,
    /// The information that other sites receive about this one.
    pub(crate) home: Arc<dyn Home>,
    pub(crate) reserve_bytes: u64,
    /// The status of the process, as `/health` reports it.
    pub(crate) standing: ProcessStatus,
    /// Set to true to restart the node.
    pub(crate) restart: watch::Sender<bool>,
}

/// The status that this node publishes and receives.
#[derive(Clone)]
pub(crate) struct Tls {
    pub(crate) certificate: CertificateCell,
    pub(crate) trust: FleetTrust,
    pub(crate) revocations: Revocations,
}

impl Parts {
    /// The services on 7000/tcp, and the routes of the HTTP port. Callers on this machine need an API key too, unless this is a
    /// development fleet. The tasks of the features become `tasks`.
    pub(crate) fn services(
        &self,
        inputs: &RunInputs,
        tasks: &mut JoinSet<()>,
    ) -> Result<(Services, HttpRoutes), Error> {
        let settings = &inputs.settings;
        let keys = self.keys();
        let documents = crate::daemon::tasks::documents::of_node(settings)?;
        let mut gateway = Gateway::new(self.site.clone());
        let feed = crate::daemon::features::install(&mut gateway, inputs, self, &keys)?;

        let audit: Arc<dyn AuditLog> = Arc::new(Auditor::start(self.site.clone()));
        let access = Access {
            keys: keys.clone(),
            audit: Arc::clone(&audit),
            sites: Arc::new(self.sites.clone()),
            site_rules: self.site_rules.clone(),
            trusts_sites: settings.trusts_sites,
        };
        let fleet_gateway::Services { client, caller, peer, remote_clients, functions, tasks: of_features } =
            gateway.into_services(access)?;
        *tasks = of_features;
        self.sites.serve(SiteTopic::Client, remote_clients);
        let call = move |job, key, name, arguments| functions.clone().call(job, key, name, arguments).boxed();
        tasks.spawn(self.functions.clone().serve(call));

        let webhooks = Arc::new(Webhooks::new(self.hooks()));
        tasks.spawn(Arc::clone(&webhooks).record_deliveries());
        let uploads = ReplicatedUploads { files: self.files.clone(), voters: VoterReplicas(self.site.clone()) };
        let forms = Arc::new(Forms::new(Arc::clone(&webhooks), Box::new(uploads)));

        let pages = fleet_ui::routes(Arc::clone(&caller), documents, fleet_manual::FILES);
        let handlers = HttpHandlers { caller, feed, webhooks: Arc::clone(&webhooks), forms, audit: Arc::clone(&audit) };
        let current = inputs.process.settings.subscribe();
        let api = super::http_routes::api(&handlers, pages, Arc::new(move || current.borrow().http_rate));
        let http = super::http_routes::all(&handlers, api.clone(), Arc::new(self.standing.clone()));

        let (actors, links) = mpsc::channel(ACTOR_LINKS_WAITING_MAX);
        // The task ends with the listener.
        tokio::spawn(crate::daemon::tasks::actor_mesh::take_over(self.links.clone(), links));

        let stranger = self.stranger();
        let verifier = keys.clone();
        let api = api.fallback(fleet_http_server::unknown_path);
        let local = api.layer(middleware::from_fn(move |request: Request, next: Next| {
            let caller = verifier.caller(&stranger, request.headers());
            identify(caller, request, next)
        }));
        let routes = HttpRoutes {
            // Without `with_state`, each request would build the layers of its handler again.
            local: fleet_http_server::session::with_cookies(local).with_state(()),
            secure: http.clone(),
            keys: keys.clone(),
            webhooks,
        };
        Ok((Services { client, http, peer, actors, keys, audit: Some(audit) }, routes))
    }

    /// Verifies the API keys of callers.
    fn keys(&self) -> KeyVerifier {
        let policy = if self.identity.dev { Policy::Development } else { Policy::Certified };
        let users = Arc::new(SiteUsers(self.site.clone()));
        KeyVerifier::new(self.tls.trust.clone(), self.tls.certificate.clone(), users, policy)
    }

    /// A caller on this machine without a credential.
    fn stranger(&self) -> PeerIdentity {
        if self.identity.dev { PeerIdentity::Development } else { PeerIdentity::Anonymous }
    }

    /// What the watchers of files and mailboxes need.
    pub(crate) fn watching_node(&self) -> WatchingNode {
        WatchingNode {
            id: self.identity.node_id,
            name: self.identity.name.clone(),
            site: self.site.clone(),
            membership: self.membership.clone(),
            hooks: self.hooks(),
        }
    }

    /// Receives events from outside.
    pub(crate) fn events(&self) -> Events {
        Events::new(self.site.clone(), self.node.clone(), self.other_sites(), self.reserve_bytes)
    }

    /// Takes the reports of triggers to the leader.
    pub(crate) fn hooks(&self) -> Hooks {
        Hooks::new(self.site.clone(), self.node.clone(), self.reserve_bytes)
    }

    /// Calls other sites for this site's clients.
    pub(crate) fn other_sites(&self) -> OtherSites {
        OtherSites::new(Arc::new(self.sites.clone()))
    }
}

/// Passes `request` on with its `caller` on this machine.
async fn identify(caller: Result<PeerIdentity, Error>, mut request: Request, next: Next) -> Response {
    match caller {
        Ok(caller) => {
            request.extensions_mut().insert(caller);
            let address = Some(std::net::Ipv4Addr::LOCALHOST.into());
            request.extensions_mut().insert(Origin { address, certificate: None });
            fleet_http_server::report_route(request, next).await
        }
        Err(refusal) => fleet_http_server::problem(&refusal),
    }
}

/// Refuses unusable TLS files.
pub(crate) fn check_files(settings: &Settings) -> Result<(), Error> {
    crate::daemon::start::job_rights::check(settings)?;
    if let Some((certificate, key)) = &settings.http_tls {
        ServerFiles::new(certificate.clone(), key.clone())
            .check()
            .map_err(|error| error.with_next_step("Correct the file or `node.http-tls` in fleetd.yaml."))?;
    }
    settings.tls.check().map_err(|source| {
        Error::new(source.kind(), "use the files in `robot.tls`")
            .with_next_step("Correct the file or `robot.tls` in fleetd.yaml.")
            .with_source(source)
    })?;
    if let Some(file) = settings.vault.as_ref().and_then(|vault| vault.ca_file.clone()) {
        let mut tls = settings.tls.clone();
        tls.authorities.push(file);
        tls.check().map_err(|source| {
            Error::new(source.kind(), "use the certificate authority of Vault")
                .with_next_step("Correct the file, `vault.ca-file` in fleetd.yaml, or VAULT_CACERT.")
                .with_source(source)
        })?;
    }
    // Only the address is checked, because the running process may have the port.
    let Some(address) = settings.health.listen else { return Ok(()) };
    std::net::TcpListener::bind((address.ip(), 0)).map(drop).map_err(|source| {
        Error::new(ErrorKind::Conflict, format!("listen for health checks on {address}"))
            .with_next_step("Choose another address with --robot-http or `health.listen`.")
            .with_source(source)
    })
}

/// Refuses unusable TLS files and an address in use before anything is founded or joined, so a refused start leaves no
/// fleet behind.
pub(crate) fn check_start(settings: &Settings) -> Result<(), Error> {
    check_files(settings)?;
    let refused = |source: std::io::Error| {
        Error::new(ErrorKind::Conflict, format!("listen for gRPC and gossip on {}", settings.listen))
            .with_next_step("Stop the process that uses this address, or choose another with --listen.")
            .with_source(source)
    };
    let tcp = std::net::TcpListener::bind(settings.listen).map_err(refused)?;
    // Port 0 selects any port; the two ports may differ here.
    let address = if settings.listen.port() == 0 { settings.listen } else { tcp.local_addr().map_err(refused)? };
    std::net::UdpSocket::bind(address).map(drop).map_err(refused)
}

/// Opens the node's store on a blocking thread. `accepted_loss` is the value of `--accept-wal-loss`.
pub(crate) async fn open_store(
    directory: &DataDir,
    cache_bytes: u64,
    accepted_loss: Option<String>,
) -> Result<Store, Error> {
    let file = directory.store_file();
    let shown = file.display().to_string();
    let cache_bytes = usize::try_from(cache_bytes).unwrap_or(usize::MAX);
    let failed = |source: Box<dyn std::error::Error + Send + Sync>| {
        Error::new(ErrorKind::Internal, format!("open the store {shown}"))
            .with_next_step("Check the disk and its free space.")
            .with_source(source)
    };
    // The files hold the journals of all jobs and the gossip keys, and copies of them may have any permissions.
    for file in [&file, &file.with_extension("wal")] {
        private::reserve_file(file).map_err(|source| failed(source.into()))?;
    }

    let mut loss = WalLoss::new(directory.load_identity()?.as_ref(), accepted_loss);
    let opening = move || (Store::open_deciding(&file, cache_bytes, |lost| loss.decide(lost)), loss);
    let (opened, loss) = tokio::task::spawn_blocking(opening).await.map_err(|source| failed(source.into()))?;
    opened.map_err(|source| match source {
        fleet_store::Error::NewerSchema { .. } => Error::new(source.kind(), format!("use {shown}"))
            .with_next_step("Install the release that the other nodes run. The data is unchanged.")
            .with_source(source),
        fleet_store::Error::EntriesLost(_) => failed(source.into()).with_next_step(loss.next_step()),
        _ => failed(source.into()),
    })
}

/// The number of this boot of the data directory, stored durably before anything is sent.
pub(crate) async fn raise_boot_number(store: &Store) -> Result<u64, Error> {
    store
        .raise_counter(BOOT_COUNTER)
        .await
        .map_err(|source| Error::new(source.kind(), "store the boot number").with_source(source))
}

pub(crate) fn tls(enrolled: &Enrolled, store: &Store) -> Result<Tls, Error> {
    let root = enrolled.key.root().cloned().ok_or_else(|| {
        Error::new(ErrorKind::Internal, "read the node's certificate: none found")
            .with_next_step("The data directory is damaged. Join again with an empty directory.")
    })?;
    let revocations = Revocations::new();
    // Loaded before the first connection in either direction, so that a restart never admits a removed node.
    let state = store.reader(enrolled.identity.group_id).map_err(read_failed)?;
    let nodes = members::nodes(&state).map_err(read_failed)?;
    revocations.extend(revoked::read(&state, &nodes)?);
    let validity = crate::daemon::identity::last_known_time::load(store, &state, &nodes)?;
    let trust = FleetTrust {
        root,
        own_site: enrolled.identity.site.clone(),
        first_site: enrolled.identity.first_site().clone(),
        revocations: revocations.clone(),
        validity,
    };
    Ok(Tls { certificate: enrolled.key.cell()?, trust, revocations })
}

/// The rules of the node's site for other sites. A development fleet has no credentials, so its sites trust each other.
pub(crate) fn site_rules(settings: &Settings, identity: &Identity) -> SiteRules {
    let first = identity.first_site().clone();
    let default = || if identity.dev { SiteSet::All } else { SiteSet::Only([first.clone()].into()) };
    let trusted = settings.trusted_sites.clone().unwrap_or_else(default);
    let admitted = settings.admitted_sites.clone().unwrap_or_else(default);
    SiteRules { own: identity.site.clone(), first, trusted, admitted }
}

pub(crate) fn peers(tls: &Tls, runtime: &Handle) -> Peers {
    let trust = tls.trust.clone();
    let dialer = PeerDialer::new(trust.root, tls.certificate.clone(), trust.revocations, trust.validity);
    Peers::new(dialer, runtime.clone())
}

pub(crate) fn listener_options(tls: &Tls, dev: bool) -> ListenerOptions {
    ListenerOptions {
        policy: if dev { Policy::Development } else { Policy::Certified },
        certificate: tls.certificate.clone(),
        trust: tls.trust.clone(),
        bounds: Bounds::default(),
    }
}

/// Starts gossip on a blocking thread, because it waits for the store twice.
pub(crate) async fn start_membership(
    settings: &Settings,
    identity: &Identity,
    store: &Store,
) -> Result<Membership, Error> {
    let failed = |source: fleet_membership::Error| Error::new(source.kind(), "start gossip").with_source(source);
    let config = MembershipConfig {
        node: identity.node_id,
        listen: settings.listen,
        advertise: Some(seeds::own_address(&identity.advertise, settings.listen).await),
        seeds: identity.contacts.iter().filter_map(|contact| contact.parse().ok()).collect(),
        keyring: crate::daemon::identity::keyring::ring(identity)?,
        wan_keyring: crate::daemon::identity::keyring::wan_ring(identity),
        profile: Profile::Lan,
        metadata: Metadata {
            name: identity.name.clone(),
            site: identity.site.clone(),
            grpc_address: identity.advertise.clone(),
            ..Metadata::default()
        },
    };
    let memory = Arc::new(StoreMemory::new(store.clone()));
    let started = tokio::task::spawn_blocking(move || Membership::start(config, memory)).await;
    started.map_err(|source| Error::new(ErrorKind::Internal, "start gossip").with_source(source))?.map_err(failed)
}

/// Opens the group on the peer runtime, so that client requests cannot starve it.
pub(crate) async fn open_group(
    identity: &Identity,
    store: &Store,
    peers: &Peers,
    runtime: &Handle,
    probation: Duration,
) -> Result<Group, Error> {
    let config = GroupConfig {
        store: store.clone(),
        group: identity.group_id,
        epoch: identity.epoch,
        timing: Timing::LAN,
        clock: Arc::clone(site_clock()),
        time: TimeConfig { probation, synchronized_time: Some(super::time_synchronization::read) },
        network: Arc::new(NetworkPort::new(peers.clone())),
        apply_commands: fleet_model::fsm::apply,
    };
    let opened = runtime.spawn(Group::open(config)).await;
    let failed = |source: Box<dyn std::error::Error + Send + Sync>| {
        Error::new(ErrorKind::Unavailable, "open the site's group").with_source(source)
    };
    opened.map_err(|source| failed(source.into()))?.map_err(|source| failed(source.into()))
}

/// The parts that run effects.
#[derive(Clone)]
pub(crate) struct OpenedEffects {
    pub(crate) connections: ConnectionKeeper,
    pub(crate) port: EffectsPort,
    /// The effects behind `port`.
    pub(crate) effects: Effects,
    pub(crate) functions: Functions,
    /// Whether all guards of the previous boot have certainly ended.
    guards_gone: bool,
}

pub(crate) async fn open_effects(
    settings: &Settings,
    directory: &DataDir,
    site: &Site,
    trust: &TrustKeeper,
    workflows: &Workflows,
    targets: Arc<dyn fleet_effects::Targets>,
) -> Result<OpenedEffects, Error> {
    let guard_dir = directory.path().join("guards");
    private::create_dir(&guard_dir)
        .map_err(|source| Error::new(ErrorKind::Internal, "create the guard directory").with_source(source))?;
    let gone = fleet_effects::guard::wait_until_gone(&guard_dir, Timing::LAN.robot_lease).await;
    let logs = JobLogs::open(directory.path(), JOB_LOGS_BYTES_MAX)
        .map_err(|source| Error::new(ErrorKind::Internal, "open the job logs").with_source(source))?;
    let workflows = workflows.clone();
    let functions = Functions::default();
    let capacity = Capacity::of_machine();
    let connections = crate::daemon::features::secrets::connections(settings, site, trust)?;
    let effects = Effects::new(Options {
        site: site.name().to_owned(),
        http_timeout: HTTP_TIMEOUT,
        allowed: settings.allow.checked_words().into_iter().collect(),
        allowed_hosts: settings.allow.http.clone(),
        nearby_files: settings.dev,
        // A development fleet gives every caller all rights.
        marks_requests: !settings.dev,
        sandbox: settings.allow.sandbox.clone(),
        reserved: crate::daemon::start::job_rights::reserved_folders(settings)?,
        browser: settings.browser,
        user: crate::daemon::start::job_rights::user(settings)?,
        secrets: crate::daemon::features::secrets::local_sources(settings),
        secret_services: crate::daemon::features::secrets::sources(settings, site, trust)?,
        connections: Some(Arc::new(connections.clone())),
        secret_guard: Some(crate::daemon::features::secrets::guard(site, workflows.clone())),
        extra_authorities_pem: Vec::new(),
        tls: settings.tls.clone(),
        proxies: proxies(settings),
        environment: BaseEnvironment::of_this_process(),
        engine_variables: fleet_effects::engine_variables(std::env::vars_os()),
        work_dir: None,
        guard_dir: Some(guard_dir),
        detached_max: DETACHED_MAX,
        limits: settings.limits,
        capacity: Capacity { programs: settings.programs.unwrap_or(capacity.programs), ..capacity },
        targets: Some(targets),
        output: Some(Arc::new(logs.clone())),
        tools: settings.allow.servers.clone(),
        functions: Some(functions.clone()),
    })
    .map_err(|source| Error::new(ErrorKind::Internal, "prepare to run effects").with_source(source))?;
    if gone.is_ok() {
        effects.remove_left().await;
    }
    let port = effects_port(settings, directory, site, effects.clone(), logs, workflows)?;
    Ok(OpenedEffects { port, effects, functions, connections, guards_gone: gone.is_ok() })
}

/// The port that runs `effects` and stores their output, their files and the folders of their jobs.
fn effects_port(
    settings: &Settings,
    directory: &DataDir,
    site: &Site,
    effects: Effects,
    logs: JobLogs,
    workflows: Workflows,
) -> Result<EffectsPort, Error> {
    let files = open_files(settings, directory)?;
    let voters = Arc::new(VoterReplicas(site.clone()));

    let root = crate::daemon::start::job_rights::jobs_folder(settings)?;
    // This fails for a folder of another user, who could read the files of jobs.
    let create = || private::create_dir(&root).and_then(|()| private::restrict_dir(&root));
    effects.as_job(None, create).map_err(|source| {
        Error::new(ErrorKind::Internal, format!("create {} for the folders of jobs", root.display()))
            .with_source(source)
    })?;

    let folders = JobFolders::new(root, site.group().node(), effects.clone(), files.clone(), voters.clone());
    Ok(EffectsPort::new(effects, logs, FileKeeper::new(files, voters), folders, workflows))
}

fn open_files(settings: &Settings, directory: &DataDir) -> Result<JobFiles, Error> {
    let limits = FileLimits { reserve_bytes: settings.reserve_bytes, ..settings.files };
    let disk = directory.path().to_owned();
    JobFiles::open(directory.path(), limits, move || fleet_os::disk::space(&disk).ok().map(|space| space.free))
        .map_err(|source| Error::new(ErrorKind::Internal, "open the files of jobs").with_source(source))
}

/// The proxies in the settings, otherwise those in the environment of this process.
pub(crate) fn proxies(settings: &Settings) -> Proxies {
    let environment = Proxies::among(std::env::vars_os());
    let proxies = Proxies {
        http: settings.proxy.clone().or(environment.http),
        https: settings.proxy.clone().or(environment.https),
        exceptions: settings.no_proxy.clone().unwrap_or(environment.exceptions),
    };
    if proxies.http.is_some() || proxies.https.is_some() {
        tracing::info!(http = ?proxies.http, https = ?proxies.https, "jobs make HTTP calls through a proxy");
    }
    proxies
}

/// The actors' connections to other parts.
pub(crate) struct Outside {
    pub(crate) site: Site,
    pub(crate) interpreter: InterpreterPort,
    pub(crate) effects: OpenedEffects,
    pub(crate) other_sites: Arc<dyn Sites>,
    /// Receives the robot's task events.
    pub(crate) task_events: mpsc::Sender<CloudEvent>,
}

/// Starts the actors on the peer runtime, so that client requests never delay a heartbeat.
pub(crate) async fn start_node(
    runtime: &Handle,
    settings: &Settings,
    identity: &Identity,
    boot: u64,
    outside: Outside,
) -> Result<Node, Error> {
    let Outside { site, interpreter, effects, other_sites, task_events } = outside;
    let clock = Arc::clone(site_clock());
    let config = NodeConfig {
        node: identity.node_id,
        boot,
        timing: Timing::LAN,
        robot: RobotReport {
            node_name: identity.name.clone(),
            slots: settings.slots,
            tags: sorted(&settings.tags),
            capabilities: super::capabilities::of_robot(settings, false),
            is_draining: false,
        },
        guards_gone: effects.guards_gone,
        ended_jobs_kept: settings.ended_jobs_kept,
        ended_jobs_max: settings.ended_jobs_max,
        descendants_max: settings.descendants_max,
        interpreter_threads: interpreter_threads(),
    };
    let group = {
        let _context = runtime.enter();
        SiteGroup::new(site.group().clone(), clock.clone(), site.store().clone(), settings.reserve_bytes)
    };
    let ports = NodePorts {
        clock,
        group: Arc::new(group),
        effects: Arc::new(effects.port),
        robot_link: Arc::new(LinkPort::new(site.peers().clone())),
        interpreter: Arc::new(interpreter),
        sites: other_sites,
        own_journal: Arc::new(site.store().clone()),
        task_events,
    };
    let failed = || Error::new(ErrorKind::Internal, "start the node's actors");
    let started = runtime.spawn(Node::start(config, ports)).await;
    started
        .map_err(|source| failed().with_source(source))?
        .map_err(|source| Error::new(source.kind(), "start the node's actors").with_source(source))
}

/// Threads with a large stack for interpreters: one per core, at most four.
fn interpreter_threads() -> usize {
    std::thread::available_parallelism().map_or(1, |cores| cores.get().min(4))
}

fn sorted(words: &[String]) -> Vec<String> {
    let mut words = words.to_vec();
    words.sort();
    words.dedup();
    words
}

/// The credential in the data directory.
pub(crate) const ADMIN_FILE: &str = "admin.json";

/// Path of the first admin's credential.
pub(crate) fn admin_file(directory: &DataDir) -> PathBuf {
    directory.path().join(ADMIN_FILE)
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[tokio::test]
    async fn only_the_owner_can_read_the_store() {
        let root = tempfile::tempdir().unwrap();
        let directory = DataDir::open(root.path()).unwrap();
        for _ in 0..2 {
            open_store(&directory, 1 << 20, None).await.unwrap().close();
            let file = std::fs::metadata(directory.store_file()).unwrap();
            assert_eq!(file.permissions().mode() & 0o777, 0o600);
            std::fs::set_permissions(directory.store_file(), std::fs::Permissions::from_mode(0o644)).unwrap();
        }
    }
}
