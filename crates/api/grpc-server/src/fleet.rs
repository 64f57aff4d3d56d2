//! The service for clients. Each method either responds on this node or has the leader respond.

mod approvals;
mod batches;
pub(crate) mod bulk;
mod jobs;
mod leases;
mod names;
mod ownerships;
mod pause;
mod playbooks;
mod previews;
mod principals;
mod queue_reasons;
mod queue_teams;
mod queues;
mod requests;
mod retries;
mod rpc;
pub(crate) mod schedules;
mod site_checks;
mod status;
pub(crate) mod team_counts;
mod test_runs;
mod triggers;
mod voters;
mod waiting;
mod withheld;

use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use fleet_accounts::provider::Provider;
use fleet_accounts::users::{self, LogIns};
use fleet_core::{Clock, Digest, Error, ErrorKind, JobId, NodeId, site_clock};
use fleet_http_server::{Base, FactsSource};
use fleet_job_runtime::{Intake, InterpreterPort, JobFiles, JobLogs, Workflows};
use fleet_membership::{Membership, is_small_site};
use fleet_node::actor_mesh::Links;
use fleet_node::catalog::SiteCatalogSync;
use fleet_node::ports::Sites;
use fleet_node::{JobRequest, Node};
use fleet_protocol::check::{Check, messages};
use fleet_protocol::pb::v1;
use fleet_protocol::terms::has_terms;
use fleet_replication::command::Action;
use fleet_site_access::keeper::TrustKeeper;
use fleet_site_access::{Site, not_found, read_failed};
use fleet_sites::SiteLinks;
use fleet_store::StateReader;
use fleet_store::record::{NodeRecord, NodeStanding};
use fleet_store::state::{jobs as state, members, sites};
use fleet_trust::api_key::KeyVerifier;
use fleet_trust::identity::Identity;
use fleet_trust::principal::Requester;
use fleet_trust::sender::Sender;
use futures_util::future::BoxFuture;
use tokio::sync::watch as tokio_watch;

use super::elsewhere::OtherSites;
use super::files::{Files, LocalFiles};
use super::jobs::Jobs;
use super::output::ProcessOutput;
use super::{Events, convert, live, removal};
use crate::Preferences;

/// How long a submit waits for its warnings.
const WARNING_WAIT_MAX: Duration = Duration::from_secs(1);

/// Runs the checks of `doctor`. The argument is true if another node collects the results, and wants only this node's.
pub type RunDoctor = Arc<dyn Fn(bool) -> BoxFuture<'static, Vec<Check>> + Send + Sync>;

/// The service. Each request gets a clone.
#[derive(Clone)]
pub(crate) struct FleetService {
    shared: Arc<Shared>,
    /// The sender of the current request, for methods that can concern playbooks.
    requester: Requester,
    /// The same client, for methods that create jobs or call other sites.
    sender: Sender,
}

impl Deref for FleetService {
    type Target = Shared;

    fn deref(&self) -> &Shared {
        &self.shared
    }
}

/// What all requests use.
pub(crate) struct Shared {
    site: Site,
    node: Node,
    identity: Identity,
    membership: Membership,
    root: Digest,
    keeper: TrustKeeper,
    keys: KeyVerifier,
    pub(crate) intake: Intake,
    jobs: Jobs,
    output: ProcessOutput,
    files: Files,
    links: Option<Links>,
    recent_count: live::RecentCount,
    reserve_bytes: u64,
    events: Events,
    health: Arc<dyn FactsSource>,
    pub(crate) other_sites: SiteLinks,
    catalogs: SiteCatalogSync,
    pub(crate) workflows: Workflows,
    others: OtherSites,
    restart: tokio_watch::Sender<bool>,
    log_ins: LogIns,
    provider: Option<Arc<Provider>>,
    public_url: Option<Base>,
    pub(crate) preferences: Preferences,
    doctor: RunDoctor,
}

/// The parts of the service.
pub struct FleetServiceParts {
    /// The site's group.
    pub site: Site,
    /// The node's actors.
    pub node: Node,
    /// The node's identity.
    pub identity: Identity,
    /// The site's membership.
    pub membership: Membership,
    /// SHA-256 of the fleet's root certificate.
    pub root: Digest,
    /// Compiles definitions.
    pub interpreter: InterpreterPort,
    /// The output of processes.
    pub logs: JobLogs,
    /// The files of jobs on this node.
    pub files: JobFiles,
    /// Links to other nodes' actors, if they could be started.
    pub links: Option<Links>,
    /// Free space below which new work is refused, bytes.
    pub reserve_bytes: u64,
    /// The facts for `/health`.
    pub health: Arc<dyn FactsSource>,
    /// Links to other sites, and their last reports.
    pub other_sites: SiteLinks,
    /// The comparison of the catalog with those of other sites.
    pub catalogs: SiteCatalogSync,
    /// Resolves the names of workflows.
    pub workflows: Workflows,
    /// Set to true to restart the node.
    pub restart: tokio_watch::Sender<bool>,
    /// The OpenID provider, if the settings name one.
    pub provider: Option<Arc<Provider>>,
    /// The address under which other machines reach the site, if the settings name one.
    pub public_url: Option<Base>,
    /// Limits and defaults of requests.
    pub preferences: Preferences,
    /// The checks of `doctor`.
    pub doctor: RunDoctor,
}

impl FleetService {
    /// Serves with `parts`. `keeper` has the key of the site's authority.
    pub(crate) fn new(parts: FleetServiceParts, keeper: TrustKeeper, keys: KeyVerifier) -> Self {
        let FleetServiceParts {
            site,
            node,
            identity,
            membership,
            root,
            interpreter,
            logs,
            files,
            links,
            reserve_bytes,
            health,
            other_sites,
            catalogs,
            workflows,
            restart,
            provider,
            public_url,
            preferences,
            doctor,
        } = parts;
        let jobs = Jobs::new(site.clone(), interpreter.clone());
        let intake = Intake::new(identity.site.clone(), interpreter);
        let output = ProcessOutput::new(site.clone(), membership.clone(), logs);
        let files = Files::new(site.clone(), membership.clone(), LocalFiles::new(files));
        let events = Events::new(site.clone(), node.clone(), reserve_bytes);
        let shared = Shared {
            recent_count: live::RecentCount::default(),
            site,
            node,
            identity,
            membership,
            root,
            keeper,
            keys,
            intake,
            jobs,
            output,
            files,
            links,
            reserve_bytes,
            events,
            health,
            others: OtherSites::new(Arc::new(other_sites.clone())),
            other_sites,
            catalogs,
            workflows,
            restart,
            log_ins: LogIns::default(),
            provider,
            public_url,
            preferences,
            doctor,
        };
        Self::without_sender(Arc::new(shared))
    }

    fn without_sender(shared: Arc<Shared>) -> Self {
        Self { shared, requester: Requester::Unknown, sender: Sender::default() }
    }

    async fn submit_here(self, mut request: v1::SubmitRequest) -> Result<v1::SubmitResponse, Error> {
        self.check_reserve()?;
        if !request.deployed.is_empty() {
            request.workflow = Box::pin(self.file_for(&request)).await?;
        }
        self.preferences.check_workflow(&request.workflow)?;
        if has_terms(&request) || self.has_default_rules(&request).await? {
            // Boxed, because its future is large and most jobs do not need it.
            return Box::pin(self.submit_with_terms(request)).await;
        }
        let mut request = self.intake.take(request).await?;
        self.admit(&mut request).await?;
        let warnings = self.warnings(&request).await?;
        let job = self.node.submit(request).await.map_err(|error| self.site.node_failed(error))?;
        Ok(v1::SubmitResponse { job_id: job.as_bytes().to_vec(), warnings, ..Default::default() })
    }

    /// The reasons to expect that `job` fails.
    async fn warnings(&self, job: &JobRequest) -> Result<Vec<String>, Error> {
        // The job checks its input itself, so a slow check must not delay it.
        let problem = match self.intake.input_problem(&job.definition, &job.input, WARNING_WAIT_MAX).await {
            Err(error) if error.kind == ErrorKind::Unavailable => None,
            checked => checked?,
        };
        let warning = |problem| format!("the job will fail, because its input does not match the schema: {problem}");
        Ok(problem.map(warning).into_iter().collect())
    }

    async fn log_in_here(&self, request: v1::LogInRequest) -> Result<v1::LogInResponse, Error> {
        match (&request.provider, &self.provider) {
            (None, _) => self.log_ins.log_in(&self.site, &self.keeper, request, self.preferences.session).await,
            (Some(code), Some(provider)) => {
                users::admit(&self.site, &self.keeper, provider.person(code).await?, self.preferences.session).await
            }
            (Some(_), None) => Err(Error::new(ErrorKind::Unauthenticated, "the site's leader has no OpenID provider")
                .with_next_step("Add the section `oidc` to the settings of every node of the site.")),
        }
    }

    async fn provider_here(&self) -> Result<v1::Provider, Error> {
        let plain = v1::Provider { has_no_users: users::are_absent(&self.site)?, ..v1::Provider::default() };
        let Some(provider) = &self.provider else { return Ok(plain) };
        Ok(v1::Provider { authorization_url: provider.authorization_url().await?, ..plain })
    }

    fn check_reserve(&self) -> Result<(), Error> {
        fleet_site_access::check_reserve(&self.site, self.reserve_bytes)
    }

    fn record(&self, name: &str) -> Result<NodeRecord, Error> {
        let nodes = self.site.nodes()?;
        nodes
            .into_iter()
            .find(|node| node.profile.name == name || node.id.to_string() == name)
            .ok_or_else(|| not_found("node", name))
    }

    /// The job as in a list. `None` if it does not exist.
    pub(crate) fn job_item(&self, state: &StateReader, job: JobId) -> Result<Option<v1::Job>, Error> {
        match self.jobs.item(state, job) {
            Err(error) if error.kind == ErrorKind::NotFound => Ok(None),
            item => item.map(Some),
        }
    }

    /// The nodes, with their busy slots from gossip.
    pub(crate) fn nodes(&self) -> Result<Vec<v1::Node>, Error> {
        let (view, status) = (self.membership.current_view(), self.site.group().status().borrow().clone());
        let mut nodes: Vec<v1::Node> =
            self.site.nodes()?.iter().map(|record| convert::node(record, &view, &status)).collect();
        nodes.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(nodes)
    }

    /// The nodes, with their current busy slots, or else those from gossip.
    async fn live_nodes(&self, may_ask_leader: bool) -> Result<Vec<v1::Node>, Error> {
        let mut nodes = self.nodes()?;
        let is_large_site = self.is_large_site()?;
        let mut busy = if is_large_site { self.busy_at_leader(may_ask_leader).await? } else { live::BusySlots::new() };
        if let Some(links) = self.links.as_ref().filter(|_| busy.is_empty()) {
            busy = live::reported_by_nodes(links, self.identity.node_id).await;
        }

        for node in &mut nodes {
            let known = NodeId::from_slice(&node.node_id).and_then(|id| busy.get(&id));
            live::show(node, known.copied(), is_large_site);
        }
        Ok(nodes)
    }

    /// A node for live clients. `None` if it was removed.
    pub(crate) async fn node_item(&self, node: NodeId) -> Result<Option<v1::Node>, Error> {
        let record = members::node(&self.site.reader()?, node).map_err(read_failed)?;
        let Some(record) = record.filter(|record| record.standing != NodeStanding::Removed) else { return Ok(None) };

        let is_large_site = self.is_large_site()?;
        let busy = if is_large_site { self.recent_count.get(node, self.busy_at_leader(true)).await? } else { None };
        let mut item = convert::node(&record, &self.membership.current_view(), &self.site.group().status().borrow());
        live::show(&mut item, busy, is_large_site);
        Ok(Some(item))
    }

    /// Nodes that are down count too, because gossip keeps their last figure.
    fn is_large_site(&self) -> Result<bool, Error> {
        let roster = self.site.roster()?;
        Ok(!is_small_site(roster.nodes.iter().filter(|node| node.standing != NodeStanding::Removed).count()))
    }

    /// The leader's count. It is empty without a response.
    async fn busy_at_leader(&self, may_ask_leader: bool) -> Result<live::BusySlots, Error> {
        match self.site.other_leader().filter(|_| may_ask_leader) {
            Some(leader) => Ok(live::counted_by(&self.site, leader).await),
            None => Ok(live::counted_here(&self.node, &self.site.roster()?.nodes).await),
        }
    }

    async fn checks(&self, local_only: bool) -> Vec<v1::Check> {
        let mut checks = (self.doctor)(local_only).await;
        checks.extend(pause::check(&self.site, &self.identity.name).filter(|_| !local_only));
        if !local_only {
            checks.extend(site_checks::all(&self.site, &self.identity.name));
        }
        messages(checks)
    }

    async fn drain_here(self, request: v1::DrainNodeRequest) -> Result<v1::Node, Error> {
        let record = self.record(&request.node)?;
        if !request.drain {
            self.node.undrain(record.id).await.map_err(|error| self.site.node_failed(error))?;
        } else if record.standing != NodeStanding::ISOLATED {
            let at = |ms| site_clock().now().saturating_add(std::time::Duration::from_millis(ms));
            let deadline = request.deadline_ms.map(at);
            self.node.drain(record.id, deadline).await.map_err(|error| self.site.node_failed(error))?;
        }

        let status = self.site.group().status().borrow().clone();
        let mut node = convert::node(&self.record(&request.node)?, &self.membership.current_view(), &status);
        let busy = live::counted_here(&self.node, std::slice::from_ref(&record)).await;
        live::show(&mut node, busy.get(&record.id).copied(), self.is_large_site()?);
        Ok(node)
    }

    async fn remove_here(self, request: v1::RemoveNodeRequest) -> Result<v1::RemoveNodeResponse, Error> {
        let record = self.record(&request.node)?;
        if record.id == self.identity.node_id {
            return Err(Error::new(
                ErrorKind::FailedPrecondition,
                format!("cannot remove node {}: it leads the site", request.node),
            )
            .with_next_step(
                "If the site has three or more nodes, stop this node first. The next leader can remove it.",
            ));
        }
        let _alone = self.site.removing().await;
        removal::check(&self.site, record.id, &format!("cannot remove node {}", request.node)).await?;
        self.site.propose(Action::RemoveNode { node: record.id }).await?;
        Ok(v1::RemoveNodeResponse {})
    }

    fn site_here(&self) -> Result<v1::Site, Error> {
        let reader = self.site.reader()?;
        let held = state::site(&reader).map_err(read_failed)?.hold.is_some();
        Ok(convert::site(self.site.name(), self.site.group(), &self.site.nodes()?, held))
    }

    /// Every known site, by name.
    fn sites_here(&self) -> Result<Vec<v1::Site>, Error> {
        let state = self.site.reader()?;
        let mut all = self.other_sites_here(&state)?;
        all.push(self.site_here()?);
        for (group, removed) in sites::all_removed(&state).map_err(read_failed)? {
            // If the name is in use again, it means the new site.
            if !all.iter().any(|site| site.name == removed.site.as_str()) {
                all.push(convert::removed_site(&removed.site, group));
            }
        }
        all.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(all)
    }

    /// Every other known site, by name.
    fn other_sites_here(&self, state: &StateReader) -> Result<Vec<v1::Site>, Error> {
        let heard = self.other_sites.known().borrow().clone();
        let noted = sites::sites(state).map_err(read_failed)?;
        let unreached = self.other_sites.unreached();
        let listed = noted
            .iter()
            .map(|(name, record)| convert::other_site(name, record, heard.get(name), unreached.contains(name)));
        Ok(listed.collect())
    }
}
