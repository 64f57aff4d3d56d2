//! The replicas behind one route, and the choice among them.

use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use fleet_core::{Clock, SystemClock};
use fleet_service_spec::breaker::{Breaker, Rule};
use fleet_service_spec::routes::{Route, Traffic};
use fleet_service_spec::{Protocol, ReplicaId, ServiceName};
use tokio::net::TcpStream;
use tokio::sync::watch;

use crate::lock;
use crate::target::{Claim, Target, Usage};

/// The time for which a request waits if no replica takes it. A crashed replica is usually back sooner.
const PATIENCE: Duration = Duration::from_secs(1);
/// The same if a connection was neither accepted nor refused. Linux drops it while the queue of a busy replica is full.
const BUSY_PATIENCE: Duration = Duration::from_secs(10);
/// The pause between two looks during that time.
const LOOK_EVERY: Duration = Duration::from_millis(10);

/// The pools at one address, as they change.
pub(crate) type Pools = watch::Receiver<Vec<Arc<Pool>>>;

/// The targets of one route.
pub(crate) struct Pool {
    pub(crate) service: ServiceName,
    pub(crate) protocol: Protocol,
    hosts: Vec<String>,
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
}

impl Tally {
    pub(crate) fn follow(&self, rule: Rule) {
        lock(&self.breaker).follow(rule);
        self.has_breaker.store(rule.is_open || rule.failures > 0, Ordering::Relaxed);
    }

    /// Counts a request. The error is the time for which the breaker refuses it.
    pub(crate) fn admit(&self) -> Result<(), Duration> {
        self.requests.fetch_add(1, Ordering::Relaxed);
        if !self.has_breaker.load(Ordering::Relaxed) {
            return Ok(());
        }
        let admitted = lock(&self.breaker).admit(SystemClock.boot_now());
        self.failures.fetch_add(u64::from(admitted.is_err()), Ordering::Relaxed);
        admitted
    }

    pub(crate) fn record(&self, has_succeeded: bool) {
        if !has_succeeded {
            self.failures.fetch_add(1, Ordering::Relaxed);
        }
        if self.has_breaker.load(Ordering::Relaxed) {
            lock(&self.breaker).record(has_succeeded, SystemClock.boot_now());
        }
    }

    pub(crate) fn has_tripped(&self) -> bool {
        lock(&self.breaker).has_tripped()
    }

    pub(crate) fn traffic(&self) -> Traffic {
        Traffic { requests: self.requests.load(Ordering::Relaxed), failures: self.failures.load(Ordering::Relaxed) }
    }
}

impl Pool {
    pub(crate) fn new(route: &Route, targets: Vec<Arc<Target>>, tally: Arc<Tally>) -> Self {
        Self { service: route.service.clone(), protocol: route.protocol, hosts: route.hosts.clone(), targets, tally }
    }

    /// The pool for `host`: the one with that name, else one with a matching `*.name`, else one without names.
    pub(crate) fn of(pools: &Pools, host: &str) -> Option<Arc<Self>> {
        let rank = |pool: &Self| {
            let covers = |pattern: &String| {
                let suffix = pattern.strip_prefix('*')?;
                let end = host.get(host.len().checked_sub(suffix.len())?..)?;
                end.eq_ignore_ascii_case(suffix).then_some(suffix.len())
            };
            let exact = pool.hosts.iter().any(|name| name.eq_ignore_ascii_case(host)).then_some(usize::MAX);
            exact.or_else(|| pool.hosts.iter().filter_map(covers).max()).or(pool.hosts.is_empty().then_some(0))
        };
        let pools = pools.borrow();
        pools
            .iter()
            .filter_map(|pool| Some((rank(pool)?, pool)))
            .max_by_key(|(rank, _)| *rank)
            .map(|(_, pool)| Arc::clone(pool))
    }

    /// Whether it has no replica.
    pub(crate) fn is_empty(&self) -> bool {
        self.targets.is_empty()
    }

    /// Claims the least busy target that was not `tried`. An ejected one is the last resort.
    fn claim(&self, tried: &[ReplicaId]) -> Option<Claim> {
        let first = self.tally.turn.fetch_add(1, Ordering::Relaxed).checked_rem(self.targets.len())?;
        let (before, after) = self.targets.split_at(first);
        let untried = after.iter().chain(before).filter(|target| !tried.contains(&target.backend.replica));
        untried.min_by_key(|target| (target.is_ejected(), target.open()))?.claim()
    }

    /// Counts a response with a status from 500. If all replicas fail, the cause is elsewhere, so at most half are ejected.
    pub(crate) fn blame(&self, target: &Target) {
        target
            .failed(|| 2 * (self.targets.iter().filter(|other| other.is_ejected()).count() + 1) <= self.targets.len());
    }
}

/// The search of one request for a replica that takes it.
pub(crate) struct Search<'a> {
    pools: &'a Pools,
    /// The pool, as of the last look.
    pub(crate) pool: Arc<Pool>,
    tried: Vec<ReplicaId>,
    /// The time at which it had first tried all replicas.
    waits_since: Option<Instant>,
    patience: Duration,
}

impl<'a> Search<'a> {
    pub(crate) fn new(pools: &'a Pools, pool: Arc<Pool>) -> Self {
        Self { pools, pool, tried: Vec::new(), waits_since: None, patience: PATIENCE }
    }

    /// Connects to `claim`, or passes over it.
    pub(crate) async fn connect(&mut self, claim: &Claim, usage: Usage) -> Option<TcpStream> {
        let failed = |error: &io::Error| {
            if error.kind() == io::ErrorKind::TimedOut {
                self.patience = BUSY_PATIENCE;
            }
            self.pass_over(claim);
        };
        claim.connect(usage).await.inspect_err(failed).ok()
    }

    /// Notes that `claim` did not take the request.
    pub(crate) fn pass_over(&mut self, claim: &Claim) {
        self.tried.push(claim.backend.replica);
    }

    /// The next replica to try.
    pub(crate) async fn next(&mut self) -> Option<Claim> {
        loop {
            if let Some(claim) = self.pool.claim(&self.tried) {
                return Some(claim);
            }
            let latest = self.pools.borrow().iter().find(|pool| pool.service == self.pool.service).cloned()?;
            if !Arc::ptr_eq(&std::mem::replace(&mut self.pool, latest), &self.pool) {
                continue;
            }
            if self.waits_since.get_or_insert_with(Instant::now).elapsed() >= self.patience {
                return None;
            }
            tokio::time::sleep(LOOK_EVERY).await;
            self.tried.clear();
        }
    }
}
