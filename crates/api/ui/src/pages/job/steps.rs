//! What the code of a job has asked for. The definition has no steps, but the journal has the request for each. Pure.

use std::collections::HashMap;

use fleet_operations::jobs::views::Task;
use serde_json::Value;

use super::history::Record;
use crate::fields::Fields;

/// The requests of a job's code, by the name of their step. A later attempt replaces those of an earlier one.
pub(super) struct Steps<'a>(HashMap<&'a str, &'a Value>);

/// The request for one step.
#[derive(Clone, Copy)]
pub(super) struct Step<'a>(&'a Value);

impl<'a> Steps<'a> {
    pub(super) fn of(records: &'a [Record]) -> Self {
        let turns = records.iter().filter(|record| record.is_turn());
        let requests = turns.flat_map(|record| record.json.items("/outcome/ok/requests"));
        Self(requests.map(|request| (request.text("name"), request)).collect())
    }

    /// The request for `task`, if that is a step.
    pub(super) fn get(&self, task: &Task) -> Option<Step<'a>> {
        // The task of the workflow function, `/do/0/NAME`, may have the name of a step.
        let is_step = task.task.split('/').nth(4) == Some("steps");
        self.0.get(task.name.as_str()).filter(|_| is_step).copied().map(Step)
    }
}

impl<'a> Step<'a> {
    /// Whether it runs a function of the code.
    pub(super) fn is_function(self) -> bool {
        self.0.text("kind") == "step"
    }

    /// Its kind, with the tool, workflow or event that it names.
    pub(super) fn kind(self) -> String {
        match self.0.text("kind") {
            "step" => "function".to_owned(),
            "call" => format!("tool {}", self.0.text("tool")),
            "child" => format!("child job {}", self.0.text("workflow")),
            "detach" => format!("detached job {}", self.0.text("workflow")),
            "listen" if self.0["requests"] == true => format!("receive {}", self.0.text("type")),
            "approve" => "approval".to_owned(),
            kind @ ("listen" | "emit") => format!("{kind} {}", self.0.text("type")),
            other => other.to_owned(),
        }
    }

    /// The file and the line that ask for it, such as `invoice.py:12`.
    pub(super) fn at(self) -> &'a str {
        self.0.text("at")
    }
}

#[cfg(test)]
mod tests {
    use fleet_operations::jobs::views::JournalRecord;
    use serde_json::json;

    use super::*;

    #[test]
    fn only_turns_describe_steps() {
        let record = |path: &str, request: Value| {
            let outcome = json!({ "ok": { "requests": [request] } });
            let event = json!({ "event": "effectEnded", "path": path, "startedMs": 1, "atMs": 2, "outcome": outcome });
            Record::from(JournalRecord { position: 0, node: None, event, shortened: false })
        };
        let records = [
            record("/do/0/read/~turn-1", json!({ "name": "read", "kind": "call", "tool": "pdf.text", "at": "a.py:3" })),
            record("/do/0/read/~steps/read", json!({ "name": "read", "kind": "sleep" })),
        ];
        let steps = Steps::of(&records);
        let step =
            |pointer: &str| steps.get(&Task { task: pointer.to_owned(), name: "read".to_owned(), ..Task::default() });
        let found = step("/do/0/read/steps/read").unwrap();
        assert_eq!((found.kind().as_str(), found.at()), ("tool pdf.text", "a.py:3"));
        assert!(step("/do/0/read").is_none());
    }
}
