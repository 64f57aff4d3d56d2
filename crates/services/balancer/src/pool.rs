//! The replicas behind one route, and the choice among them.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use fleet_core::{Clock, SystemClock};
use fleet_service_spec::breaker::{Breaker, Rule};
use fleet_service_spec::routes::{Route, Traffic};
use fleet_service_spec::web::host_closeness;
use fleet_service_spec::{Protocol, ReplicaId, ServiceName};
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::rules::Rules;
use crate::stream::{Stream, Usage};
use crate::target::{Claim, Target};

/// The time for which a request waits if no replica takes it. A crashed replica is usually back sooner.
const REPLICA_WAIT_MAX: Duration = Duration::from_secs(1);
/// The same if a connection was neither accepted nor refused. Linux drops it while the queue of a busy replica is full.
const BUSY_REPLICA_WAIT_MAX: Duration = Duration::from_secs(10);
/// The pause between two looks during that time.
const LOOK_EVERY: Duration = Duration::from_millis(10);

/// The pools at one address, as they change.
pub(crate) type Pools = watch::Receiver<Vec<Arc<Pool>>>;

/// The targets of one route.
pub(crate) struct Pool {
    pub(crate) service: ServiceName,
    pub(crate) protocol: Protocol,
    pub(crate) hosts: Vec<String>,
    pub(crate) rules: Rules,
    is_outgoing: bool,
    targets: Vec<Arc<Target>>,
    pub(crate) tally: Arc<Tally>,
}

/// What the routes of one service share.
#[derive(Default)]
pub(crate) struct Tally {
    requests: AtomicU64,
    failures: AtomicU64,
    /// Rotates among replicas with equally many requests.
    turn: AtomicUsize,
    /// Spares most services the lock.
    has_breaker: AtomicBool,
    breaker: Mutex<Breaker>,
    /// The last client in a private network whose headers about an earlier client were removed, and the time.
    pub(crate) untrusted_proxy: Mutex<Option<(IpAddr, Instant)>>,
}

impl Tally {
    pub(crate) fn follow(&self, rule: Rule) {
        self.breaker.lock().follow(rule);
        self.has_breaker.store(rule.is_open || rule.failures > 0, Ordering::Relaxed);
    }

    /// Counts a request. The error is the time for which the breaker refuses it.
    pub(crate) fn admit(&self) -> Result<(), Duration> {
        self.requests.fetch_add(1, Ordering::Relaxed);
        if !self.has_breaker.load(Ordering::Relaxed) {
            return Ok(());
        }
        let admitted = self.breaker.lock().admit(SystemClock.boot_now());
        self.failures.fetch_add(u64::from(admitted.is_err()), Ordering::Relaxed);
        admitted
    }

    pub(crate) fn record(&self, has_succeeded: bool) {
        if !has_succeeded {
            self.failures.fetch_add(1, Ordering::Relaxed);
        }
        if self.has_breaker.load(Ordering::Relaxed) {
            self.breaker.lock().record(has_succeeded, SystemClock.boot_now());
        }
    }

    pub(crate) fn has_tripped(&self) -> bool {
        self.breaker.lock().has_tripped()
    }

    pub(crate) fn traffic(&self) -> Traffic {
        Traffic { requests: self.requests.load(Ordering::Relaxed), failures: self.failures.load(Ordering::Relaxed) }
    }
}

impl Pool {
    pub(crate) fn new(route: &Route, rules: Rules, targets: Vec<Arc<Target>>, tally: Arc<Tally>) -> Self {
        let Route { service, protocol, hosts, .. } = route;
        Self {
            service: service.clone(),
            protocol: *protocol,
            hosts: hosts.clone(),
            rules,
            is_outgoing: route.is_outgoing,
            targets,
            tally,
        }
    }

    /// Of the `pools` that match `host` and `path`, the one with the closest host name, and then with the longest path.
    pub(crate) fn of<'a>(pools: &'a [Arc<Self>], host: &str, path: &str) -> Option<&'a Arc<Self>> {
        let rank = |pool: &Self| {
            let paths = &pool.rules.web.paths;
            let of_path = paths.iter().filter_map(|rule| rule.closeness(path)).max().or(paths.is_empty().then_some(0));
            // During a rollout, both versions of a service may have the same route.
            let can_serve = match pool.rules.web.redirect {
                Some(_) => pool.rules.certificate(host).is_some(),
                None => !pool.is_empty(),
            };
            Some((host_closeness(&pool.hosts, host)?, of_path?, can_serve, !pool.is_outgoing))
        };
        let matching = pools.iter().filter_map(|pool| Some((rank(pool)?, pool)));
        matching.max_by_key(|(rank, _)| *rank).map(|(_, pool)| pool)
    }

    /// The one of `pools` that has taken its place. A rollout may have changed the host names of the only one.
    fn successor(&self, pools: &[Arc<Self>]) -> Option<Arc<Self>> {
        let web = &self.rules.web;
        let is_alike = |other: &&Arc<Self>| {
            other.service == self.service
                && other.rules.web.paths == web.paths
                && other.rules.web.redirect.is_none()
                && (other.rules.web.users.is_none() || other.rules.web.users == web.users)
        };
        pools.iter().filter(is_alike).max_by_key(|other| other.hosts == self.hosts).cloned()
    }

    /// Whether it has no replica.
    pub(crate) fn is_empty(&self) -> bool {
        self.targets.is_empty()
    }

    /// Claims a target that was not `tried`: the `preferred` one, or else the least busy. An ejected one is the last resort.
    fn claim(&self, tried: &[ReplicaId], preferred: Option<ReplicaId>) -> Option<Claim> {
        let first = self.tally.turn.fetch_add(1, Ordering::Relaxed).checked_rem(self.targets.len())?;
        let (before, after) = self.targets.split_at(first);
        let untried = after.iter().chain(before).filter(|target| !tried.contains(&target.backend.replica));
        untried
            .min_by_key(|target| (target.is_ejected(), Some(target.backend.replica) != preferred, target.open()))?
            .claim()
    }

    /// Counts a response with a status from 500. If all replicas fail, the cause is elsewhere, so at most half are ejected.
    pub(crate) fn blame(&self, target: &Target) {
        target.count_response(false);
        target
            .failed(|| 2 * (self.targets.iter().filter(|other| other.is_ejected()).count() + 1) <= self.targets.len());
    }
}

/// The search of one request for a replica that takes it.
pub(crate) struct Search<'a> {
    pools: &'a Pools,
    /// The pool, as of the last look.
    pub(crate) pool: Arc<Pool>,
    /// The replica that the client has had before.
    preferred: Option<ReplicaId>,
    /// The replica that has responded.
    pub(crate) responder: Option<ReplicaId>,
    tried: Vec<ReplicaId>,
    /// The time at which it had first tried all replicas.
    waits_since: Option<Instant>,
    wait_max: Duration,
}

impl<'a> Search<'a> {
    pub(crate) fn new(pools: &'a Pools, pool: Arc<Pool>, preferred: Option<ReplicaId>) -> Self {
        Self {
            pools,
            pool,
            preferred,
            responder: None,
            tried: Vec::new(),
            waits_since: None,
            wait_max: REPLICA_WAIT_MAX,
        }
    }

    /// Connects to `claim`, or passes over it.
    pub(crate) async fn connect(&mut self, claim: &Claim, usage: Usage) -> Option<Box<dyn Stream>> {
        let failed = |error: &io::Error| {
            if error.kind() == io::ErrorKind::TimedOut {
                self.pass_over_node(claim);
            }
            self.pass_over(claim);
        };
        claim.connect(usage).await.inspect_err(failed).ok()
    }

    /// Notes that `claim` did not take the request.
    pub(crate) fn pass_over(&mut self, claim: &Claim) {
        self.tried.push(claim.backend.replica);
    }

    /// Notes that the node of `claim` is too slow. Its other replicas would take as long.
    pub(crate) fn pass_over_node(&mut self, claim: &Claim) {
        self.wait_max = BUSY_REPLICA_WAIT_MAX;
        let neighbors = self.pool.targets.iter().filter(|other| claim.node().is_some() && other.node() == claim.node());
        self.tried.extend(neighbors.map(|other| other.backend.replica));
    }

    /// Whether `claim` is behind a gateway, and another replica is not behind the same one.
    pub(crate) fn can_avoid_gateway(&self, claim: &Claim) -> bool {
        claim.node().is_some() && self.pool.targets.iter().any(|other| other.node() != claim.node())
    }

    /// The next replica to try.
    pub(crate) async fn next(&mut self) -> Option<Claim> {
        loop {
            if let Some(claim) = self.pool.claim(&self.tried, self.preferred) {
                return Some(claim);
            }
            let latest = self.pool.successor(&self.pools.borrow())?;
            if !Arc::ptr_eq(&std::mem::replace(&mut self.pool, latest), &self.pool) {
                continue;
            }
            if self.waits_since.get_or_insert_with(Instant::now).elapsed() >= self.wait_max {
                return None;
            }
            tokio::time::sleep(LOOK_EVERY).await;
            self.tried.clear();
        }
    }
}
