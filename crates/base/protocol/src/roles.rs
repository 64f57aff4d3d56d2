//! Roles: the actions that the holder of an API key may do. Pure.

use crate::methods::{Access, Method, Rules, Scoping};
use crate::scope::Scope;

/// Actions of developers besides reading.
const DEVELOPER: [&str; 15] = [
    "job.*",
    "workflow.*",
    "service.*",
    "graph.*",
    "state.*",
    "variable.*",
    "folder.*",
    "contract.*",
    "schedule.*",
    "trigger.*",
    "event.*",
    "notification.*",
    "queue.add",
    "outbox.recall",
    "lease.*",
];
/// All actions of programs that feed the fleet or report to it.
const ROBOT: [&str; 8] =
    ["job.submit", "job.get", "job.watch", "queue.add", "event.publish", "trigger.fire", "workflow.get", "lease.*"];

/// Actions with which a caller could get all others. Only the role `admin` has them.
const GRANTING: [&str; 7] =
    ["backup.export", "backup.plan", "key.create", "key.rotate", "role.set", "token.create", "user.set"];

/// Actions that take or return secrets or tokens. A job's journal would keep them.
const WITH_SECRETS: [&str; 4] = ["secret.*", "trigger.set", "folder.*", "lease.*"];

/// Actions that the jobs of an admin may do. They use only the place in the settings of the site, and return no keys.
const ADMIN_JOBS: [&str; 2] = ["backup.create", "backup.verify"];

/// The word among the actions of a role whose holders may run only deployed workflows. It is no action, so it allows nothing.
pub const DEPLOYED_ONLY: &str = "only:deployed";

/// A role that every site has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Reads.
    Viewer,
    /// Also decides approvals.
    Approver,
    /// Submits jobs and events, and reads its jobs.
    Robot,
    /// Reads, deploys workflows, and runs and controls jobs.
    Developer,
    /// Everything but the membership of the fleet.
    Operator,
    /// Everything.
    Admin,
}

impl Role {
    /// Every role.
    pub const ALL: [Self; 6] =
        [Self::Viewer, Self::Approver, Self::Robot, Self::Developer, Self::Operator, Self::Admin];

    /// Its name.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Viewer => "viewer",
            Self::Approver => "approver",
            Self::Robot => "robot",
            Self::Developer => "developer",
            Self::Operator => "operator",
            Self::Admin => "admin",
        }
    }

    /// The role called `name`.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|role| role.as_str() == name)
    }

    /// Whether it includes a method with these `rules`.
    pub fn allows(self, rules: Rules) -> bool {
        let is_one_of = |actions: &[&str]| actions.iter().any(|pattern| covers(pattern, rules.action));
        match (rules.access, self) {
            (Access::Anyone, _) => true,
            (Access::Node, _) => false,
            (_, Self::Admin) => true,
            (Access::Admin, _) => false,
            (_, Self::Operator) => true,
            (_, Self::Robot) => is_one_of(&ROBOT),
            (Access::Read, Self::Viewer | Self::Approver | Self::Developer) => true,
            (Access::Change, Self::Viewer) => false,
            (Access::Change, Self::Approver) => rules.action == "approval.decide",
            (Access::Change, Self::Developer) => is_one_of(&DEVELOPER),
        }
    }

    /// All actions of the role, sorted.
    pub fn actions(self) -> Vec<String> {
        actions(|rules| self.allows(rules))
    }
}

/// What the holder of a key may do.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rights {
    /// Name of the role.
    pub role: String,
    /// The actions of a role that only the site has; empty for a [`Role`].
    pub actions: Vec<String>,
    /// The objects to which the role applies.
    pub scope: Scope,
}

impl Rights {
    /// Whether the scope leaves any use of a method with these `rules`.
    pub fn reach(&self, rules: Rules) -> bool {
        match rules.access {
            Access::Admin => self.scope.is_unlimited(),
            _ => rules.scoping != Scoping::Refused || self.scope.has_whole_sites(),
        }
    }

    /// Whether the role includes a method with these `rules`.
    pub fn allow(&self, rules: Rules) -> bool {
        match rules.access {
            Access::Anyone => true,
            Access::Node => false,
            _ if self.actions.is_empty() => Role::from_name(&self.role).is_some_and(|role| role.allows(rules)),
            _ => {
                let mut permitting = rules.also_for.iter().chain([&rules.action]);
                permitting.any(|action| self.actions.iter().any(|pattern| covers(pattern, action)))
            }
        }
    }
}

/// The actions in `pattern`, such as `job.submit` or `job.*`; empty if there are none.
pub fn matching(pattern: &str) -> Vec<String> {
    actions(|rules| !matches!(rules.access, Access::Anyone | Access::Node) && covers(pattern, rules.action))
}

/// Whether a job may ever call a method with these `rules`. A job has no proof of its principal but the word of a node, so
/// it gets no method for which that is not enough.
pub fn is_for_jobs(rules: Rules) -> bool {
    let has_secrets = WITH_SECRETS.iter().any(|pattern| covers(pattern, rules.action));
    let is_harmless = matches!(rules.access, Access::Read | Access::Change) || ADMIN_JOBS.contains(&rules.action);
    is_harmless && !rules.is_proven && !has_secrets
}

/// The first action in `pattern` that only the role `admin` can have.
pub fn granting(pattern: &str) -> Option<&'static str> {
    GRANTING.into_iter().find(|action| covers(pattern, action))
}

fn actions(is_included: impl Fn(Rules) -> bool) -> Vec<String> {
    let rules = Method::ALL.iter().map(|method| method.rules());
    let mut actions: Vec<String> =
        rules.filter(|rules| is_included(*rules)).map(|rules| rules.action.to_owned()).collect();
    actions.sort();
    actions.dedup();
    actions
}

fn covers(pattern: &str, action: &str) -> bool {
    match pattern.strip_suffix(".*") {
        Some(object) => action.split_once('.').is_some_and(|(of, _)| of == object),
        None => pattern == action,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_role_has_its_actions() {
        for (role, allowed, refused) in [
            (Role::Viewer, "job.list", "job.submit"),
            (Role::Approver, "approval.decide", "job.control"),
            (Role::Robot, "queue.add", "job.list"),
            (Role::Developer, "workflow.deploy", "queue.set"),
            (Role::Operator, "node.drain", "token.create"),
            (Role::Admin, "token.create", "peer.work"),
        ] {
            let actions = role.actions();
            assert!(actions.iter().any(|action| action == allowed), "{role:?} may do {allowed}");
            assert!(!actions.iter().any(|action| action == refused), "{role:?} may not do {refused}");
            assert_eq!(Role::from_name(role.as_str()), Some(role));
            let rights = Rights { role: role.as_str().to_owned(), ..Rights::default() };
            for method in Method::ALL {
                assert_eq!(rights.allow(method.rules()), role.allows(method.rules()), "{role:?} {method:?}");
            }
        }
        for pattern in DEVELOPER.iter().chain(&ROBOT) {
            assert!(!matching(pattern).is_empty(), "{pattern} is no action");
        }
    }

    #[test]
    fn roles_of_a_site_have_exactly_their_actions() {
        let rights = Rights {
            role: "cleaner".to_owned(),
            actions: vec!["queue.*".to_owned(), "job.list".to_owned()],
            ..Rights::default()
        };
        let allowed: Vec<&str> = Method::ALL
            .iter()
            .map(|method| method.rules())
            .filter(|rules| rights.allow(*rules) && rules.access != Access::Anyone)
            .map(|rules| rules.action)
            .collect();
        assert_eq!(
            allowed,
            ["job.list", "queue.set", "queue.list", "queue.control", "queue.add", "queue.add", "job.list", "job.list"]
        );
        assert_eq!(matching("job.fly"), Vec::<String>::new());
        assert_eq!(matching("peer.*"), Vec::<String>::new(), "calls between nodes");
        let unknown = Rights { role: "king".to_owned(), ..Rights::default() };
        assert!(!unknown.allow(Method::FleetListJobs.rules()));
    }
}
