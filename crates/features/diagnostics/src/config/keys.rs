//! The properties of keys. Each entry is a key, or a section with all its keys.

/// The keys that a reload applies. The part that uses such a key must read it from the current settings of the process.
pub const RELOADABLE: &[&str] = &[
    "alerts",
    "backup",
    "health.cpu",
    "health.disk",
    "health.memory",
    "log.access",
    "log.backups",
    "log.console",
    "log.dir",
    "log.file-bytes",
    "log.files",
    "log.http",
    "log.keep-days",
    "log.level",
    "log.otlp",
    "log.performance",
    "log.stream",
    "log.total-bytes",
    "node.http-rate",
    "robot.allow.secrets",
];

/// The keys that all nodes of a site need with the same value: the behavior would depend on the leader or the called node.
const EQUAL_IN_SITE: &[&str] = &[
    "access",
    "alerts",
    "backup",
    "jobs",
    "node.public-url",
    "node.trust-sites",
    "oidc",
    "schedules",
    "sites",
    "workflows",
];

/// The keys that name a node or its places. A comparison of nodes omits them.
const PER_NODE: &[&str] = &[
    "fleet",
    "health.listen",
    "node.advertise",
    "node.data-dir",
    "node.http",
    "node.listen",
    "node.name",
    "node.site",
];

/// The keys for identity, ports and permissions. See [`Environment`](super::Environment).
pub(super) const PROTECTED: &[&str] = &[
    "access",
    "fleet",
    "health.listen",
    "node",
    "oidc",
    "orchestrator",
    "robot.allow",
    "robot.folders",
    "robot.sandbox",
    "robot.tools",
    "services.listen",
    "sites",
    "vault",
    "viewer",
];

/// Whether a reload applies a change of `key`.
pub fn is_reloadable(key: &str) -> bool {
    is_among(RELOADABLE, key)
}

pub(crate) fn must_be_equal(key: &str) -> bool {
    is_among(EQUAL_IN_SITE, key)
}

pub(crate) fn is_per_node(key: &str) -> bool {
    is_among(PER_NODE, key)
}

pub(super) fn is_among(sections: &[&str], key: &str) -> bool {
    let rests = sections.iter().filter_map(|section| key.strip_prefix(section));
    rests.into_iter().any(|rest| rest.is_empty() || rest.starts_with('.'))
}
