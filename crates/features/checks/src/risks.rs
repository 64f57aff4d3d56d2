//! The risky settings and objects of a site. `doctor`, the security report and the production checklist show this one
//! list. Pure.

use fleet_protocol::check::Check;

use crate::listed;

/// The name of the checks.
pub const CHECK: &str = "risky settings";
/// Most objects that a finding names.
const NAMED_MAX: usize = 20;

/// The settings of a node. The default has no risk.
#[derive(Clone, Debug, Default)]
pub struct NodeRisks {
    /// The capabilities of its robot.
    pub capabilities: Vec<String>,
    /// Whether its robot runs programs as another user than the node.
    pub has_robot_user: bool,
    /// Whether the kernel confines the programs of its jobs.
    pub has_sandbox: bool,
    /// What its sandbox lacks.
    pub sandbox_doubt: Option<SandboxDoubt>,
    /// Whether the fleet has other sites.
    pub has_other_sites: bool,
    /// Whether `node.trust-sites` is true, and `sites.admitted` has another site than the first.
    pub obeys_branches: bool,
    /// Whether `sites.trusted` is `*`.
    pub trusts_all: bool,
    /// Whether `sites.admitted` is `*`.
    pub admits_all: bool,
    /// Whether the data directory has `admin.json`.
    pub has_admin_file: bool,
    /// Whether it has the tag `no-vote`.
    pub declines_vote: bool,
    /// Whether it votes although it has the tag `no-vote`.
    pub has_unwanted_vote: bool,
}

/// The objects of a site. The default has no risk.
#[derive(Clone, Debug, Default)]
pub struct SiteRisks {
    /// Whether a valid key or user has a scope.
    pub has_scopes: bool,
    /// The stored secrets that all namespaces may use.
    pub open_secrets: Vec<String>,
    /// The grants to all namespaces.
    pub open_grants: Vec<String>,
    /// The workflows that no site has signed.
    pub workflows: Vec<String>,
    /// The schedules without a principal, including those of triggers.
    pub schedules: Vec<String>,
    /// The unfinished jobs without a principal.
    pub jobs: Vec<String>,
}

/// What the sandbox of a robot lacks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SandboxDoubt {
    /// The machine cannot confine programs for this reason, so the robot offers none.
    Missing(String),
    /// What programs can still do, because the kernel has no rules for it.
    Gaps(String),
}

impl NodeRisks {
    /// A warning for each risk of the node called `node`, or one check with the result `ok`.
    pub fn checks(&self, node: &str) -> Vec<Check> {
        let allowed = |starts: &[&str]| {
            let words = self.capabilities.iter().filter(|word| starts.iter().any(|start| word.starts_with(start)));
            Some(words.map(String::as_str).collect::<Vec<_>>().join(", ")).filter(|words| !words.is_empty())
        };
        let programs = allowed(&["shell", "script:"]).filter(|_| !self.has_robot_user && !self.has_sandbox);
        let may_use = |words: Option<String>, danger: &str| Some(format!("jobs may use {}{danger}", words?));
        let between_sites = |is_set: bool, detail: &str| (is_set && self.has_other_sites).then(|| detail.to_owned());
        let admin_file = "`admin.json` is still in the data directory; whoever reads it controls the fleet";
        let trusts_all = "`sites.trusted` has all sites: the administrator of any site can obtain the secrets here";
        let admits_all = "`sites.admitted` has all sites: any site can run jobs and read data here";
        let trusts_sites = "`node.trust-sites` is true: any site in `sites.admitted` can change jobs, queues, schedules, triggers and nodes here";
        let unwanted_vote = "the node has the tag `no-vote`, but votes, and so holds the site's keys";
        let (programs_danger, programs_step) = self.risk_of_programs();

        let risks = [
            (may_use(programs, programs_danger), programs_step),
            self.risk_of_sandbox(allowed(&["shell", "script:"]).is_some()),
            (
                may_use(allowed(&["container"]).filter(|_| !self.has_sandbox), ", which can mount the node's files"),
                "Allow containers only on nodes whose submitters you trust.",
            ),
            (
                may_use(allowed(&["tool:"]), ", and so reach this machine's files or network"),
                "Limit `robot.allow.tools`, or deny `tool` to namespaces with `fleetctl policy set`.",
            ),
            (
                may_use(allowed(&["secret:*"]), ": every secret of files, variables and Vault"),
                "Name the secrets in `robot.allow.secrets`.",
            ),
            (
                self.has_unwanted_vote.then(|| unwanted_vote.to_owned()),
                "Upgrade all nodes of the site, and add a node without that tag to take over the vote.",
            ),
            (self.has_admin_file.then(|| admin_file.to_owned()), "Move the file to an administrator's machine."),
            (
                between_sites(self.obeys_branches, trusts_sites),
                "Set `node.trust-sites: false`; clients of other sites then need an API key of the first site.",
            ),
            (between_sites(self.trusts_all, trusts_all), "Name the sites in `sites.trusted`."),
            (
                between_sites(self.admits_all, admits_all),
                "Remove `sites.admitted`, and allow single workflows with `fleetctl grant add`.",
            ),
        ];
        checks(risks, "none").into_iter().map(|check| check.at(node)).collect()
    }

    /// What the sandbox lacks, if that matters, and the next step.
    fn risk_of_sandbox(&self, runs_programs: bool) -> (Option<String>, &'static str) {
        match &self.sandbox_doubt {
            Some(SandboxDoubt::Missing(reason)) => (
                Some(format!("the robot runs no commands, scripts or code, because it has no sandbox: {reason}")),
                "Set `robot.user` on Linux, or `robot.sandbox: off` if all workflows may have the node's rights.",
            ),
            Some(SandboxDoubt::Gaps(gaps)) if runs_programs && self.is_windows() => (
                Some(format!("on Windows, programs in the sandbox can still {gaps}")),
                "Give teams that must not trust each other separate robots, or limit `robot.allow` to what its jobs need.",
            ),
            Some(SandboxDoubt::Gaps(gaps)) if runs_programs && !self.has_robot_user => (
                Some(format!("on this kernel, programs in the sandbox can still {gaps}")),
                "Upgrade Linux, or set `robot.user`.",
            ),
            _ => (None, ""),
        }
    }

    fn is_windows(&self) -> bool {
        self.capabilities.iter().any(|word| word == "platform:windows")
    }

    /// The danger of programs that run as the node's user, and the next step. Windows has no `robot.user`.
    fn risk_of_programs(&self) -> (&'static str, &'static str) {
        let same_account = " under the node's account, so they can read the node's keys";
        match (self.is_windows(), self.declines_vote) {
            (true, true) => (same_account, "Limit `robot.allow` to what its jobs need."),
            (true, false) => {
                (same_account, "Give the node the tag `no-vote`, or limit `robot.allow` to what its jobs need.")
            }
            (false, _) => (
                " without a sandbox or `robot.user`, so they can read the node's keys",
                "Remove `robot.sandbox: off`, set `robot.user`, or limit `robot.allow` to what its jobs need.",
            ),
        }
    }
}

impl SiteRisks {
    /// A warning for each risk, or one check with the result `ok`. Only checks `with_names` name the objects.
    pub fn checks(&self, with_names: bool) -> Vec<Check> {
        let finding = |what: &str, names: &[String]| match names.len() {
            0 => None,
            _ if with_names => Some(format!("{what}: {}", listed(names, NAMED_MAX))),
            count => Some(format!("{what}: {count}; `fleetctl report security` names them")),
        };
        let risks = [
            (
                finding("secrets for all namespaces, although keys or users have scopes", &self.open_secrets)
                    .filter(|_| self.has_scopes),
                "Store them again with `fleetctl secret set NAME --namespace NAMESPACE`.",
            ),
            (
                finding("grants to all namespaces, although keys or users have scopes", &self.open_grants)
                    .filter(|_| self.has_scopes),
                "Give each team what it needs with `fleetctl grant add`, then delete these with `fleetctl grant delete`.",
            ),
            (
                finding("workflows without an author, which get secrets at every site", &self.workflows),
                "Review them, then deploy them again at the first site or delete them.",
            ),
            (
                finding("schedules and triggers without a principal, whose jobs get secrets", &self.schedules),
                "Review them, then give each its workflow again with `fleetctl schedule set` or `trigger set`.",
            ),
            (
                finding("unfinished jobs without a principal, which get secrets", &self.jobs),
                "Review them with `fleetctl job get`, and cancel those that you do not trust.",
            ),
        ];
        checks(risks, "none among the site's secrets, workflows, schedules and jobs")
    }
}

/// The `risks` that have a finding, each with its next step; otherwise one check with the text `fine`.
fn checks<const COUNT: usize>(risks: [(Option<String>, &str); COUNT], fine: &str) -> Vec<Check> {
    let found: Vec<_> =
        risks.into_iter().filter_map(|(detail, step)| Some(Check::warn(CHECK, detail?, step))).collect();
    if found.is_empty() { vec![Check::ok(CHECK, fine)] } else { found }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn vote_despite_the_tag_is_a_risk() {
        for has_unwanted_vote in [false, true] {
            let checks = NodeRisks { has_unwanted_vote, ..NodeRisks::default() }.checks("desk");
            assert_eq!(checks[0].detail.contains("`no-vote`"), has_unwanted_vote);
        }
    }

    #[test]
    fn advice_fits_a_windows_node() {
        for declines_vote in [false, true] {
            let capabilities = vec!["platform:windows".to_owned(), "shell:windows".to_owned()];
            let node = NodeRisks { capabilities, declines_vote, ..NodeRisks::default() };
            assert!(node.checks("desk")[0].detail.contains("under the node's account"));
            assert_ne!(node.risk_of_programs().1.contains("`no-vote`"), declines_vote);
        }
    }
}
