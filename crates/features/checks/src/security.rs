//! The findings of `report security`. Pure.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use fleet_core::{ErrorKind, Timestamp};
use fleet_model::accounts::record::AuditEntry;
use fleet_model::members::record::NodeRecord;
use fleet_protocol::check::Check;
use fleet_protocol::pb::v1;
use fleet_protocol::roles::Role;
use fleet_protocol::scope::Scope;
use fleet_site_access::NO_VOTE_TAG;

use crate::risks;
use crate::risks::{NodeRisks, SiteRisks};

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
/// The age from which a key should be replaced.
const KEY_AGE_DAYS_MAX: u64 = 90;
/// A key that was not used for this time is probably not needed.
const KEY_UNUSED_DAYS_MAX: u64 = 30;
/// The time before an expiry in which it is reported.
const EXPIRY_DAYS_MIN: u64 = 14;
/// The time in which refused calls are reported.
const REFUSED_DAYS: u64 = 7;
/// Most findings of one topic.
const FINDINGS_MAX: usize = 50;

/// The facts about a site.
#[derive(Debug, Default)]
pub struct Facts {
    /// Whether it belongs to a development fleet.
    pub is_dev: bool,
    /// Its API keys, and the certificates of operators.
    pub keys: Vec<v1::Key>,
    /// Its users.
    pub users: Vec<v1::User>,
    /// Its nodes.
    pub nodes: Vec<NodeRecord>,
    /// Their health.
    pub health: Vec<v1::NodeHealth>,
    /// The latest entries of its audit log.
    pub audit: Vec<AuditEntry>,
    /// Its risky objects.
    pub risks: SiteRisks,
    /// The time of the report.
    pub now: Timestamp,
}

impl Facts {
    /// The findings, warnings first.
    pub fn findings(&self) -> Vec<Check> {
        let topics = [
            ("key age", self.old_keys(), format!("no key is older than {KEY_AGE_DAYS_MAX} days or unused")),
            ("expiry", self.expiring(), format!("no key or certificate expires within {EXPIRY_DAYS_MIN} days")),
            ("encryption", self.unencrypted(), "all HTTP addresses have TLS or are local".to_owned()),
            ("permissions", self.broad(), "no API key or user has broad permissions".to_owned()),
            ("refused calls", self.refused(), format!("no call was refused in {REFUSED_DAYS} days")),
        ];
        let mut findings = Vec::new();
        for (name, mut problems, all_well) in topics {
            if problems.is_empty() {
                problems.push(Check::ok(name, all_well));
            } else if problems.len() > FINDINGS_MAX {
                let more = problems.drain(FINDINGS_MAX..).count();
                problems.push(problem(format!("{more} more"), ""));
            }
            findings.extend(problems.into_iter().map(|check| Check { name: name.to_owned(), ..check }));
        }
        findings.extend(self.node_risks().chain(self.risks.checks(true)));
        findings.sort_by_key(Check::is_ok);
        findings
    }

    /// The risks that each node has reported. For a node that has not, the site knows only its capabilities.
    fn node_risks(&self) -> impl Iterator<Item = Check> {
        self.nodes.iter().map(|node| &node.profile).flat_map(|profile| {
            if let Some(health) = self.health.iter().find(|node| node.node == profile.name && !node.risks.is_empty()) {
                return health.risks.iter().map(Check::from).collect();
            }
            let declines_vote = profile.tags.iter().any(|tag| tag == NO_VOTE_TAG);
            let known = NodeRisks { capabilities: profile.capabilities.clone(), declines_vote, ..NodeRisks::default() };
            let mut checks = known.checks(&profile.name);
            checks.retain(|check| !check.is_ok());
            let unchecked = Check::warn(risks::CHECK, "its settings were not checked", "Start or upgrade its fleetd.");
            checks.push(unchecked.at(&profile.name));
            checks
        })
    }

    fn valid_keys(&self) -> impl Iterator<Item = &v1::Key> {
        self.keys.iter().filter(|key| key.state == "valid")
    }

    fn days_since(&self, at_ms: u64) -> u64 {
        self.now.0.saturating_sub(at_ms) / DAY_MS
    }

    fn old_keys(&self) -> Vec<Check> {
        let check = |key: &v1::Key| {
            let (age, unused) = (self.days_since(key.created_ms), self.days_since(key.used_ms.max(key.created_ms)));
            // The use of certificates is not recorded.
            if key.kind == "key" && unused > KEY_UNUSED_DAYS_MAX {
                return Some(about_key(key, &format!("was not used at this site for {unused} days"), "revoke"));
            }
            (age > KEY_AGE_DAYS_MAX).then(|| about_key(key, &format!("is {age} days old"), "rotate"))
        };
        self.valid_keys().filter_map(check).collect()
    }

    fn expiring(&self) -> Vec<Check> {
        let is_soon = |at_ms: u64| at_ms < self.now.0 + EXPIRY_DAYS_MIN * DAY_MS;
        let keys = self.valid_keys().filter(|key| is_soon(key.expires_ms));
        let keys = keys.map(|key| about_key(key, &format!("expires at {}", Timestamp(key.expires_ms)), "rotate"));
        let nodes = self.nodes.iter().filter_map(|node| {
            let end =
                node.certificate.as_ref().map(|certificate| certificate.not_after).filter(|end| is_soon(end.0))?;
            let next_step = "Nodes renew their certificates. Run `fleetctl doctor` to see why this one did not.";
            Some(problem(format!("the node's certificate is valid until {end}"), next_step).at(&node.profile.name))
        });
        keys.chain(nodes).collect()
    }

    fn unencrypted(&self) -> Vec<Check> {
        let mut problems = Vec::new();
        for node in &self.health {
            let mut add = |detail, next_step: &str| problems.push(problem(detail, next_step).at(&node.node));
            if matches!(node.status.as_str(), "down" | "unknown") {
                add("its addresses were not checked".to_owned(), "Run `fleetctl health --all`.");
            }
            for address in &node.unencrypted_addresses {
                add(format!("{address} has no TLS"), "Set `node.http-tls`, or listen on 127.0.0.1.");
            }
        }
        problems
    }

    fn broad(&self) -> Vec<Check> {
        let mut problems = Vec::new();
        let mut add = |detail: &str, next_step: &str| problems.push(problem(detail.to_owned(), next_step));
        if self.is_dev {
            add("this development fleet needs no credentials", "Start nodes for production without `--dev`.");
        }
        let is_broad = |role: &str, scope: &Option<v1::Scope>| {
            role == Role::Admin.as_str() && Scope::from(scope.clone()).is_unlimited()
        };
        for key in self.valid_keys().filter(|key| key.kind == "key" && is_broad(&key.role, &key.scope)) {
            add(&format!("key `{}` may do everything", key.name), "Replace it by a key with a smaller role or scope.");
        }
        for user in self.users.iter().filter(|user| !user.disabled && is_broad(&user.role, &user.scope)) {
            add(&format!("user `{}` may do everything", user.name), "Check that this person needs the role `admin`.");
        }
        problems
    }

    fn refused(&self) -> Vec<Check> {
        let refusals = [ErrorKind::Unauthenticated, ErrorKind::PermissionDenied].map(ErrorKind::as_str);
        let mut counts = BTreeMap::new();
        for entry in &self.audit {
            if refusals.contains(&entry.outcome.as_str()) && self.days_since(entry.at.0) < REFUSED_DAYS {
                *counts.entry((&entry.caller, &entry.source, &entry.action)).or_insert(0) += u64::from(entry.count);
            }
        }
        let mut counts: Vec<_> = counts.into_iter().collect();
        counts.sort_by_key(|(_, count)| Reverse(*count));
        let problems = counts.into_iter().map(|((caller, source, action), count)| {
            let from = if source.is_empty() { String::new() } else { format!(" from {source}") };
            problem(format!("{count} × {action} by `{caller}`{from}"), "Run `fleetctl audit list`.")
        });
        problems.collect()
    }
}

/// A warning that receives its name from its topic.
fn problem(detail: String, next_step: &str) -> Check {
    Check::warn("", detail, next_step)
}

fn about_key(key: &v1::Key, finding: &str, verb: &str) -> Check {
    problem(format!("{} `{}` {finding}", key.kind, key.name), &format!("Run `fleetctl key {verb} {}`.", key.key_id))
}

#[cfg(test)]
mod tests;
