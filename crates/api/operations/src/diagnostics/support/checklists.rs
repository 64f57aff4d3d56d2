//! Collects the facts about a site, and checks the items of a checklist against them.

use fleet_core::{Error, ErrorKind};
use fleet_protocol::check::{Check, Verdict, messages, worst};
use fleet_protocol::pb::v1;
use futures_util::future::join4;
use serde_json::Value;

use super::items::{self, CHECKLISTS, Finding, Item, Test};
use super::{Diagnosed, diagnose_nodes, for_part, read};
use crate::Nothing;
use crate::calls::Calls;
use crate::checks::{self, DOCTOR};
use crate::members::status::STATUS;
use crate::shortlist::Shortlist;

/// Checks of `doctor`, each with the check that fails in its place if their part times out.
const REPLACED_BY: [(&str, &str); 3] =
    [("versions", "tcp"), ("log outputs", "configuration"), ("risky settings", "configuration")];

/// The state of the site of the called node.
pub(super) struct Facts {
    pub(super) is_dev: bool,
    pub(super) nodes: Vec<Diagnosed>,
    doctor: Vec<Check>,
}

/// The items of the checklist `name` with their results.
///
/// # Errors
/// `InvalidInput` if there is no such checklist; the error of `status`, `doctor` or `node list`.
pub async fn checklist(calls: Calls, name: &str) -> Result<Vec<v1::Check>, Error> {
    let unknown = || Error::new(ErrorKind::InvalidInput, format!("name: use one of {}", CHECKLISTS.join(", ")));
    let (items, calls) = (items::of(name).ok_or_else(unknown)?, &calls);
    let outputs = async {
        let mut outputs = Vec::new();
        for item in items {
            outputs.push(match item.test {
                Test::Lists { operation, input, .. } => Some(read(calls, operation, input()).await),
                _ => None,
            });
        }
        outputs
    };
    let status = async { STATUS.call(for_part(calls, &STATUS)?, Nothing {}).await };
    let doctor = async { DOCTOR.call(for_part(calls, &DOCTOR)?, Shortlist::default()).await };
    let (status, doctor, nodes, outputs) = join4(status, doctor, diagnose_nodes(calls), outputs).await;
    let typed = |check: checks::views::Check| {
        Check::new(&check.name, Verdict::named(check.result.as_str()), check.detail, "")
            .at(&check.node.unwrap_or_default())
    };
    let facts = Facts { is_dev: status?.dev, doctor: doctor?.checks.into_iter().map(typed).collect(), nodes: nodes? };
    Ok(messages(items.iter().zip(&outputs).map(|(item, output)| check(item, output.as_ref(), &facts))))
}

fn check(item: &Item, output: Option<&Result<Value, Error>>, facts: &Facts) -> Check {
    let (verdict, detail) = match (item.test, output) {
        (Test::Doctor(names, fine), _) => facts.of_doctor(names, fine),
        (Test::Setting(keys), _) => facts.of_setting(keys),
        (Test::Facts(test), _) => test(facts),
        (Test::Lists { member, what, .. }, Some(Ok(output))) => match &output[member] {
            found if found.is_string() || found.get(0).is_some() => (Verdict::Ok, format!("the site has {what}")),
            _ => (Verdict::Warn, format!("the site lacks {what}")),
        },
        (Test::Lists { .. }, Some(Err(error))) => (Verdict::Manual, format!("not checked: {}", error.message)),
        (Test::Lists { .. } | Test::Manual, _) => (Verdict::Manual, "only you can check this".to_owned()),
    };
    Check::new(item.name, verdict, detail, item.next_step)
}

impl Facts {
    /// The worst of the checks with these `names`.
    fn of_doctor(&self, names: &[&str], fine: &str) -> Finding {
        let named: Vec<&Check> = self.doctor.iter().filter(|check| names.contains(&check.name.as_str())).collect();
        match worst(named.iter().copied().filter(|check| !check.is_ok())) {
            Some(check) => (check.verdict, format!("{}: {}: {}", check.node, check.name, check.detail)),
            None if named.is_empty() => {
                (Verdict::Manual, format!("not checked: `doctor` has no result for {}", names.join(", ")))
            }
            None => self.ok_if_whole(names, fine),
        }
    }

    /// Passes with the text `fine`, unless a node has not run one of the checks with these `names`.
    fn ok_if_whole(&self, names: &[&str], fine: &str) -> Finding {
        let replaces = |problem: &Check, name: &str| {
            // One node knows the quorum of the whole site.
            let is_silent = problem.name == "answers" && name != "quorum";
            let has_failed = problem.verdict == Verdict::Fail
                && REPLACED_BY.iter().any(|(own, part)| *own == name && *part == problem.name);
            (is_silent || has_failed)
                && !self.doctor.iter().any(|check| check.node == problem.node && check.name == name)
        };
        match self.doctor.iter().find(|check| !check.is_ok() && names.iter().any(|name| replaces(check, name))) {
            Some(gap) => (Verdict::Manual, format!("not checked on {}: {}", gap.node, gap.detail)),
            None => (Verdict::Ok, fine.to_owned()),
        }
    }

    /// All risks that `doctor` has found.
    pub(super) fn risks(&self) -> Finding {
        let (fine, risky): (Vec<&Check>, Vec<&Check>) =
            self.doctor.iter().filter(|check| check.name == "risky settings").partition(|check| check.is_ok());
        let risky: Vec<String> = risky.iter().map(|check| format!("{}: {}", check.node, check.detail)).collect();
        let unchecked = "not checked: this is a development fleet, or its nodes are not upgraded";
        match fine.first() {
            _ if !risky.is_empty() => (Verdict::Warn, risky.join("; ")),
            Some(check) => self.ok_if_whole(&["risky settings"], &check.detail),
            None => (Verdict::Manual, unchecked.to_owned()),
        }
    }

    /// Whether every node sets one of `keys`, or a key below it.
    fn of_setting(&self, keys: &[&str]) -> Finding {
        let is_set = |entry: &v1::ConfigEntry| {
            keys.iter().any(|key| entry.key.starts_with(key)) && !["null", "[]", "{}"].contains(&entry.value.as_str())
        };
        let verb = if keys.len() > 1 { "are" } else { "is" };
        match self.nodes_without(|node| node.config.iter().flat_map(|config| &config.settings).any(is_set)) {
            Some(nodes) => {
                self.problem_of_nodes(Verdict::Warn, &format!("{} {verb} not set on {nodes}", keys.join(" and ")))
            }
            None => {
                self.ok_if_all_respond(self.numbers_of(keys).unwrap_or_else(|| format!("{} is set", keys.join(" or "))))
            }
        }
    }

    /// Passes with the text `fine`, unless the diagnostics of a node are missing.
    pub(super) fn ok_if_all_respond(&self, fine: String) -> Finding {
        self.unchecked_nodes().map_or((Verdict::Ok, fine), |gap| (Verdict::Manual, gap))
    }

    /// The finding about a `problem`, which nodes without diagnostics may have too.
    pub(super) fn problem_of_nodes(&self, verdict: Verdict, problem: &str) -> Finding {
        (verdict, self.unchecked_nodes().map_or_else(|| problem.to_owned(), |gap| format!("{problem}; {gap}")))
    }

    fn unchecked_nodes(&self) -> Option<String> {
        let unchecked = self.nodes.iter().filter(|(_, found)| found.is_err());
        let names: Vec<&str> = unchecked.map(|(node, _)| node.name.as_str()).collect();
        (!names.is_empty()).then(|| format!("not checked on {}, whose diagnostics cannot be read", names.join(", ")))
    }

    /// The values of a single key on the nodes, if it is a number.
    fn numbers_of(&self, keys: &[&str]) -> Option<String> {
        let [key] = keys else { return None };
        let nodes = self.nodes.iter().filter_map(|(_, found)| found.as_ref().ok()?.config.as_ref());
        let entries = nodes.flat_map(|config| &config.settings).filter(|entry| entry.key == *key);
        let shown = |entry: &v1::ConfigEntry| {
            let number = entry.value.trim_matches('"').parse::<u64>().ok()?;
            Some(if entry.origin == "default" { format!("{number} (the default)") } else { number.to_string() })
        };
        let values: std::collections::BTreeSet<String> = entries.filter_map(shown).collect();
        (!values.is_empty()).then(|| format!("{key} is {}", Vec::from_iter(values).join(" or ")))
    }

    /// The names of the responding nodes that lack a `property`; `None` if all have it.
    pub(super) fn nodes_without(&self, property: impl Fn(&v1::NodeDiagnostics) -> bool) -> Option<String> {
        let lacking = self.nodes.iter().filter(|(_, found)| found.as_ref().is_ok_and(|found| !property(found)));
        let names: Vec<&str> = lacking.map(|(node, _)| node.name.as_str()).collect();
        (!names.is_empty()).then(|| names.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn item_does_not_pass_on_partial_results() {
        let verdicts = |late: &str| {
            let mut doctor =
                Vec::from(["sh", "versions", "risky settings", "quorum"].map(|name| Check::ok(name, "").at("a")));
            doctor.push(Check::fail(late, "timed out", "").at("b"));
            let facts = Facts { is_dev: false, nodes: Vec::new(), doctor };
            [facts.of_doctor(&["sh", "versions"], "").0, facts.risks().0, facts.of_doctor(&["quorum"], "").0]
        };

        assert_eq!(verdicts("answers"), [Verdict::Manual, Verdict::Manual, Verdict::Ok]);
        assert_eq!(verdicts("tcp"), [Verdict::Manual, Verdict::Ok, Verdict::Ok]);
        assert_eq!(verdicts("configuration"), [Verdict::Ok, Verdict::Manual, Verdict::Ok]);
        assert_eq!(verdicts("disk sync"), [Verdict::Ok; 3]);
    }

    #[test]
    fn item_passes_only_if_its_check_has_run() {
        let facts = Facts { is_dev: false, nodes: Vec::new(), doctor: vec![Check::ok("quorum", "3 of 3")] };
        assert_eq!(facts.of_doctor(&["quorum", "hold"], "fine"), (Verdict::Ok, "fine".to_owned()));
        assert_eq!(facts.of_doctor(&["log outputs"], "fine").0, Verdict::Manual);
    }

    #[test]
    fn items_name_a_node_without_diagnostics() {
        let node = |name: &str| v1::Node { name: name.to_owned(), ..v1::Node::default() };
        let down = (node("b"), Err(Error::new(ErrorKind::Unavailable, "no response")));
        let mut facts = Facts { is_dev: false, nodes: vec![down], doctor: Vec::new() };
        let gap = "not checked on b, whose diagnostics cannot be read";

        for name in ["requirements", "health", "TLS", "log aggregation", "rate limit"] {
            let item = CHECKLISTS.into_iter().filter_map(items::of).flatten().find(|item| item.name == name).unwrap();
            let found = check(item, None, &facts);
            assert_eq!((found.verdict, found.detail.as_str()), (Verdict::Manual, gap), "{name}");
        }

        facts.nodes.push((node("a"), Ok(v1::NodeDiagnostics::default())));
        assert_eq!(facts.of_setting(&["key"]), (Verdict::Warn, format!("key is not set on a; {gap}")));
    }
}
