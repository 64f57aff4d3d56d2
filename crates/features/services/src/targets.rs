//! Lets the HTTP calls of this node's jobs find services by name, and applies the breakers of other hosts to them.

use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

use fleet_core::{Clock, SystemClock};
use fleet_effects::Targets;
use fleet_service_spec::breaker::Breaker;
use fleet_service_spec::routes::local_address;
use fleet_service_spec::{DEFAULT_NAMESPACE, ServiceName};

use crate::Local;

/// The end of the host names of services.
const DOMAIN: &str = ".service";

/// The host name of `service` for workflows.
pub(crate) fn host_of(service: &ServiceName) -> String {
    match service.namespace() {
        DEFAULT_NAMESPACE => format!("{}{DOMAIN}", service.short()),
        namespace => format!("{}.{namespace}{DOMAIN}", service.short()),
    }
}

impl Local {
    /// Applies `work` to the breaker of `host` and `port`, if it has one. One with the port comes first.
    fn with_breaker<T>(&self, host: &str, port: u16, work: impl FnOnce(&str, &mut Breaker) -> T) -> Option<T> {
        let snapshot = self.last_read();
        let rules = &snapshot.state.ledger.breakers;
        if rules.is_empty() {
            return None;
        }
        let (target, rule) = rules.get_key_value(&format!("{host}:{port}")).or_else(|| rules.get_key_value(host))?;
        let mut breakers = self.breakers.lock();
        breakers.retain(|known, _| rules.contains_key(known));
        let breaker = breakers.entry(target.clone()).or_default();
        breaker.follow(*rule);
        Some(work(target, breaker))
    }

    /// The hosts whose breaker has opened by itself on this node.
    pub(crate) fn tripped_hosts(&self) -> Vec<String> {
        let (snapshot, mut breakers) = (self.last_read(), self.breakers.lock());
        let has_tripped = |(target, breaker): (&String, &mut Breaker)| {
            breaker.follow(*snapshot.state.ledger.breakers.get(target)?);
            breaker.has_tripped().then(|| target.clone())
        };
        breakers.iter_mut().filter_map(has_tripped).collect()
    }
}

impl Targets for Local {
    fn service(&self, host: &str) -> Option<SocketAddr> {
        let labels = host.trim_end_matches('.').strip_suffix(DOMAIN)?;
        let snapshot = self.last_read();
        let is_meant = |name: &ServiceName| {
            labels.eq_ignore_ascii_case(&format!("{}.{}", name.short(), name.namespace()))
                || name.namespace() == DEFAULT_NAMESPACE && labels.eq_ignore_ascii_case(name.short())
        };
        let service = snapshot.state.services.values().find(|service| is_meant(&service.name))?;
        Some(local_address(self.site.group().node(), service.number))
    }

    fn admit(&self, host: &str, port: u16) -> Result<(), (String, Duration)> {
        let admit = |target: &str, breaker: &mut Breaker| {
            breaker.admit(SystemClock.boot_now()).map_err(|wait| (target.to_owned(), wait))
        };
        self.with_breaker(host, port, admit).unwrap_or(Ok(()))
    }

    fn record(&self, host: &str, port: u16, has_succeeded: bool) {
        self.with_breaker(host, port, |_, breaker| breaker.record(has_succeeded, SystemClock.boot_now()));
    }
}

impl fmt::Debug for Local {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Local").field(&self.host).finish()
    }
}
