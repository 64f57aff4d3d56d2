//! A task of the converted workflow that later steps can extend.

use serde_json::{Value, json};

/// A task without its name and `then`.
pub(super) struct Task {
    body: Value,
    /// The filters of `output.as`, in order.
    outputs: Vec<String>,
    /// The filters that change `$context`, in order.
    exports: Vec<String>,
}

impl Task {
    pub(super) fn new(body: Value) -> Self {
        Self { body, outputs: Vec::new(), exports: Vec::new() }
    }

    /// A task whose output is its input.
    pub(super) fn pass() -> Self {
        Self::new(json!({ "set": "${ . }" }))
    }

    /// Runs the tasks in order. A single task needs no `do` around it, unless it has a condition: a skipped task
    /// ignores the `then` and the filters that are added later.
    pub(super) fn sequence(mut tasks: Vec<(String, Self)>) -> Self {
        if tasks.len() > 1 || tasks.iter().any(|(_, task)| task.body.get("if").is_some()) {
            return Self::new(json!({ "do": list(tasks) }));
        }
        tasks.pop().map_or_else(Self::pass, |(_, task)| task)
    }

    /// Sets a key of the task. A task that already has the key goes into a `do`.
    pub(super) fn with(self, key: &str, value: Value) -> Self {
        let mut task = match self.body.get(key) {
            Some(_) => Self::new(json!({ "do": list(vec![("run".to_owned(), self)]) })),
            None => self,
        };
        task.body[key] = value;
        task
    }

    /// Applies a further filter to the output.
    pub(super) fn output(mut self, filter: impl Into<String>) -> Self {
        self.outputs.push(filter.into());
        self
    }

    /// Applies a further filter to `$context`.
    pub(super) fn export(mut self, filter: impl Into<String>) -> Self {
        self.exports.push(filter.into());
        self
    }

    pub(super) fn into_value(self) -> Value {
        let mut task = self.body;
        if !self.outputs.is_empty() {
            task["output"] = json!({ "as": format!("${{ {} }}", self.outputs.join(" | ")) });
        }
        if !self.exports.is_empty() {
            task["export"] = json!({ "as": format!("${{ $context | {} }}", self.exports.join(" | ")) });
        }
        task
    }
}

/// A list of tasks in the workflow language.
pub(super) fn list(tasks: Vec<(String, Task)>) -> Value {
    tasks.into_iter().map(|(name, task)| json!({ name: task.into_value() })).collect()
}
