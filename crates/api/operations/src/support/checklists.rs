//! Collects the facts about a site, and checks the items of a checklist against them.

use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use futures_util::future::join4;
use serde_json::{Value, json};

use super::items::{self, CHECKLISTS, Finding, Item, Test};
use super::{Diagnosed, diagnose_nodes, read};
use crate::calls::Calls;

/// The state of the site of the called node.
pub(super) struct Facts {
    pub(super) status: Value,
    pub(super) nodes: Vec<Diagnosed>,
    doctor: Value,
    /// The output of each item's own operation, in the order of the items.
    outputs: Vec<Option<Result<Value, Error>>>,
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
    let (status, doctor) = (read(calls, "status", json!({})), read(calls, "doctor", json!({})));
    let (status, doctor, nodes, outputs) = join4(status, doctor, diagnose_nodes(calls), outputs).await;
    let facts = Facts { status: status?, doctor: doctor?, nodes: nodes?, outputs };
    Ok(items.iter().zip(&facts.outputs).map(|(item, output)| check(item, output.as_ref(), &facts)).collect())
}

fn check(item: &Item, output: Option<&Result<Value, Error>>, facts: &Facts) -> v1::Check {
    let (result, detail) = match (item.test, output) {
        (Test::Doctor(names, fine), _) => facts.of_doctor(names, fine),
        (Test::Setting(keys), _) => facts.of_setting(keys),
        (Test::Facts(test), _) => test(facts),
        (Test::Lists { member, what, .. }, Some(Ok(output))) => match output[member].get(0) {
            Some(_) => ("ok", format!("the site has {what}")),
            None => ("warn", format!("the site lacks {what}")),
        },
        (Test::Lists { .. }, Some(Err(error))) => ("manual", format!("not checked: {}", error.message)),
        (Test::Lists { .. } | Test::Manual, _) => ("manual", "only you can check this".to_owned()),
    };
    let next_step = if result == "ok" { "" } else { item.next_step }.to_owned();
    v1::Check { name: item.name.to_owned(), node: String::new(), result: result.to_owned(), detail, next_step }
}

impl Facts {
    /// The worst of the checks with these `names`.
    fn of_doctor(&self, names: &[&str], fine: &str) -> Finding {
        let checks = self.doctor["checks"].as_array().into_iter().flatten();
        let checks: Vec<&Value> = checks.filter(|check| names.iter().any(|name| check["name"] == *name)).collect();
        let worst = |result| Some((result, *checks.iter().find(|check| check["result"] == result)?));
        let Some((result, check)) = worst("fail").or_else(|| worst("warn")) else { return ("ok", fine.to_owned()) };
        (result, ["node", "name", "detail"].map(|key| check[key].as_str().unwrap_or_default()).join(": "))
    }

    /// All risks that `doctor` has found.
    pub(super) fn risks(&self) -> Finding {
        let checks = self.doctor["checks"].as_array().into_iter().flatten();
        let (fine, risky): (Vec<&Value>, Vec<&Value>) =
            checks.filter(|check| check["name"] == "risky settings").partition(|check| check["result"] == "ok");
        let text = |check: &Value| ["node", "detail"].map(|key| check[key].as_str().unwrap_or_default()).join(": ");
        match (risky.as_slice(), fine.first().copied()) {
            ([], None) => {
                ("manual", "not checked: this is a development fleet, or its nodes are not upgraded".to_owned())
            }
            ([], Some(check)) => ("ok", check["detail"].as_str().unwrap_or_default().to_owned()),
            _ => ("warn", risky.into_iter().map(text).collect::<Vec<_>>().join("; ")),
        }
    }

    /// Whether every node sets one of `keys`, or a key below it.
    fn of_setting(&self, keys: &[&str]) -> Finding {
        let is_set = |entry: &v1::ConfigEntry| {
            keys.iter().any(|key| entry.key.starts_with(key)) && !["null", "[]", "{}"].contains(&entry.value.as_str())
        };
        let verb = if keys.len() > 1 { "are" } else { "is" };
        match self.nodes_without(|node| node.config.iter().flat_map(|config| &config.settings).any(is_set)) {
            Some(nodes) => ("warn", format!("{} {verb} not set on {nodes}", keys.join(" and "))),
            None => ("ok", format!("{} is set", keys.join(" or "))),
        }
    }

    /// The names of the responding nodes that lack a `property`; `None` if all have it.
    pub(super) fn nodes_without(&self, property: impl Fn(&v1::NodeDiagnostics) -> bool) -> Option<String> {
        let lacking = self.nodes.iter().filter(|(_, found)| found.as_ref().is_ok_and(|found| !property(found)));
        let names: Vec<&str> = lacking.map(|(node, _)| node.name.as_str()).collect();
        (!names.is_empty()).then(|| names.join(", "))
    }
}
