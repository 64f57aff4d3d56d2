//! Sets and lists circuit breakers, on the leader.

use fleet_core::{Error, ErrorKind};
use fleet_planner::orders::ALL_SERVICES;
use fleet_planner::{State, World};
use fleet_protocol::pb::v1;
use fleet_service_spec::ServiceName;
use fleet_service_spec::breaker::Rule;
use fleet_site_access::not_found;

use crate::ServicesContext;
use crate::commands::{find, invalid, reaches};
use crate::questions::{Live, Question};

/// Most breakers of a site. They must fit into the ledger.
const BREAKERS_MAX: usize = 100;
/// The failures in a row that open a breaker whose request names no number.
const FAILURES_DEFAULT: u32 = 5;
/// The range of the time for which a breaker stays open, milliseconds.
const OPEN_MS: std::ops::RangeInclusive<u64> = 100..=86_400_000;
const HOST_BYTES_MAX: usize = 100;

/// `HOST` or `HOST:PORT` as requests have it.
fn host(text: &str) -> Result<String, Error> {
    let wrong = || {
        invalid(format!("`{}` is not HOST or HOST:PORT", fleet_core::text::cut(text, HOST_BYTES_MAX).escape_debug()))
    };
    let (name, port) = match text.rsplit_once(':').filter(|_| !text.ends_with(']')) {
        Some((name, port)) => (name, Some(port.parse::<u16>().map_err(|_| wrong())?)),
        None => (text, None),
    };
    let name = url::Host::parse(name).map_err(|_| wrong())?.to_string();
    if name.len() > HOST_BYTES_MAX || name.contains('*') {
        return Err(wrong());
    }
    if name.ends_with(".service") {
        return Err(invalid(format!("`{name}` is a service: give its name instead of a host")));
    }
    Ok(port.map_or(name.clone(), |port| format!("{name}:{port}")))
}

/// Whether a request that is limited to `within` reaches the breaker of `target`.
fn is_reached(within: &[String], target: &str) -> bool {
    within.is_empty() || target.contains('/') && target.parse().is_ok_and(|name| reaches(within, &name))
}

fn target(asked: &v1::SetBreakerRequest, state: &State) -> Result<String, Error> {
    let target = match (asked.service.as_str(), asked.host.as_str()) {
        (ALL_SERVICES, "") => ALL_SERVICES.to_owned(),
        ("", "") => return Err(invalid("give a service or a host")),
        (service, "") => find(state, service, &asked.within)?.name.to_string(),
        ("", name) => host(name)?,
        _ => return Err(invalid("give either a service or a host")),
    };
    match is_reached(&asked.within, &target) {
        true => Ok(target),
        false => {
            Err(Error::new(ErrorKind::PermissionDenied, format!("the breaker for `{target}` is outside your scope")))
        }
    }
}

/// The rule after `asked`; `None` deletes it.
fn changed(asked: &v1::SetBreakerRequest, known: Option<Rule>) -> Result<Option<Rule>, Error> {
    let rule = known.unwrap_or_default();
    Ok(match asked.action.as_str() {
        "open" => Some(Rule { is_open: true, ..rule }),
        "close" => Some(Rule { is_open: false, resets: rule.resets + 1, ..rule }).filter(|rule| rule.failures > 0),
        "set" => {
            let failures = asked.failures.unwrap_or(if rule.failures > 0 { rule.failures } else { FAILURES_DEFAULT });
            let open_ms = asked.open_ms.unwrap_or(rule.open_ms);
            if failures == 0 || !OPEN_MS.contains(&open_ms) {
                return Err(invalid("a breaker opens after at least one failure, and for 100 ms to one day"));
            }
            Some(Rule { failures, open_ms, ..rule })
        }
        "delete" => None,
        _ => return Err(invalid("the action must be open, close, set or delete")),
    })
}

fn info(target: &str, rule: Rule, tripped_on: Vec<String>) -> v1::BreakerInfo {
    let kind = if target == ALL_SERVICES || target.contains('/') { "service" } else { "host" };
    let state = match rule.is_open {
        true => "open",
        false if tripped_on.is_empty() => "closed",
        false => "tripped",
    };
    let Rule { failures, open_ms, .. } = rule;
    v1::BreakerInfo {
        target: target.to_owned(),
        kind: kind.to_owned(),
        state: state.to_owned(),
        failures,
        open_ms,
        tripped_on,
    }
}

impl ServicesContext {
    pub(crate) async fn set_breaker(&self, asked: v1::SetBreakerRequest) -> Result<v1::BreakerInfo, Error> {
        let set = |state: &mut State, _: &World| {
            let target = target(&asked, state)?;
            let breakers = &mut state.ledger.breakers;
            let known = breakers.remove(&target);
            let is_all_open = breakers.get(ALL_SERVICES).is_some_and(|all| all.is_open);
            if asked.action == "close" && target.contains('/') && is_all_open {
                return Err(Error::new(ErrorKind::FailedPrecondition, "the breaker for all services is open")
                    .with_next_step("Close it with `fleetctl breaker close --all`."));
            }
            if asked.action == "delete" && known.is_none() {
                return Err(not_found("breaker", &target).with_next_step("Run `fleetctl breaker list`."));
            }
            // The breaker for all services counts for one that has none of its own, so that is what a person closes.
            if asked.action == "close" && known.is_none() && target.contains('/') {
                breakers.entry(ALL_SERVICES.to_owned()).and_modify(|all| all.resets += 1);
            }
            let rule = changed(&asked, known)?;
            breakers.extend(rule.map(|rule| (target.clone(), rule)));
            if breakers.len() > BREAKERS_MAX {
                return Err(Error::new(
                    ErrorKind::FailedPrecondition,
                    format!("a site has at most {BREAKERS_MAX} breakers"),
                ));
            }
            let info = info(&target, rule.unwrap_or_default(), Vec::new());
            Ok(if asked.action == "delete" { v1::BreakerInfo { state: "deleted".to_owned(), ..info } } else { info })
        };
        let info = self.command("change a breaker", set).await?;
        self.await_nodes().await?;
        Ok(info)
    }

    /// Waits a moment until the live nodes follow the current revision, so that the next request meets the changed breaker.
    async fn await_nodes(&self) -> Result<(), Error> {
        let revision = self.local.read()?.state.ledger.revision;
        let follows = |node| async move {
            while self.ask::<Live>(node, &Question::Live).await.is_ok_and(|live| live.revision < revision) {
                tokio::time::sleep(std::time::Duration::from_millis(10)).await;
            }
        };
        let all = fleet_site_access::nodes::each(self.live_nodes()?.into_iter().map(|(id, _)| id).collect(), follows);
        let _late = tokio::time::timeout(std::time::Duration::from_secs(2), all).await;
        Ok(())
    }

    fn live_nodes(&self) -> Result<Vec<(fleet_core::NodeId, String)>, Error> {
        let nodes = self.site.nodes()?.into_iter().filter(|node| self.areas.is_alive(node.id));
        Ok(nodes.map(|node| (node.id, node.profile.name)).collect())
    }

    pub(crate) async fn list_breakers(
        &self,
        asked: v1::ListBreakersRequest,
    ) -> Result<v1::ListBreakersResponse, Error> {
        let snapshot = self.confirmed().await?;
        let rules = &snapshot.state.ledger.breakers;
        let ask = |(id, name)| async move { Some((name, self.ask::<Live>(id, &Question::Live).await.ok()?)) };
        let nodes = if rules.is_empty() { Vec::new() } else { self.live_nodes()? };
        let nodes: Vec<(String, Live)> =
            fleet_site_access::nodes::each(nodes, ask).await.into_iter().flatten().collect();
        let view = |(target, rule): (&String, &Rule)| {
            let is_own = |service: &ServiceName| match rules.contains_key(service.as_str()) {
                true => service.as_str() == target,
                false => target == ALL_SERVICES,
            };
            let has_tripped =
                |live: &Live| live.tripped_hosts.contains(target) || live.balancing.tripped.iter().any(is_own);
            info(
                target,
                *rule,
                nodes.iter().filter(|(_, live)| has_tripped(live)).map(|(name, _)| name.clone()).collect(),
            )
        };
        let breakers = rules.iter().filter(|(target, _)| is_reached(&asked.within, target)).map(view).collect();
        Ok(v1::ListBreakersResponse { breakers })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_is_written_as_requests_have_it() {
        for (text, expected) in
            [("API.Example.com", "api.example.com"), ("[::0:1]:8443", "[::1]:8443"), ("[::1]", "[::1]")]
        {
            assert_eq!(host(text).unwrap(), expected);
        }
        for text in ["https://example.com", "example.com/api", "*.example.com", "example.com:http", "web.service"] {
            assert!(host(text).is_err(), "{text}");
        }
    }
}
