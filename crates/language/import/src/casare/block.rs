//! A list of tasks that is written with labels and jumps. Finishing it replaces them by `then`, where one is needed.

use std::collections::BTreeMap;

use serde_json::{Value, json};

/// A place to jump to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Label {
    /// The tasks of a node.
    Node(usize),
    /// Another place in the same list.
    Local(usize),
    /// The end of the list.
    Exit,
    /// The end of the workflow.
    End,
}

/// A case of a `switch`: its name, its condition unless it is the default, and its target.
pub(super) type Case = (String, Option<Value>, Label);

#[derive(Debug)]
enum Item {
    Jump(Label),
    /// A name, a task, and its cases if it is a `switch`.
    Task(String, Value, Vec<Case>),
}

#[derive(Debug, Default)]
pub(super) struct Block {
    items: Vec<Item>,
    labels: BTreeMap<Label, usize>,
    locals: usize,
}

impl Block {
    /// A new label, to be placed later.
    pub(super) fn label(&mut self) -> Label {
        self.locals += 1;
        Label::Local(self.locals)
    }

    pub(super) fn place(&mut self, label: Label) {
        self.labels.insert(label, self.items.len());
    }

    pub(super) fn jump(&mut self, label: Label) {
        self.items.push(Item::Jump(label));
    }

    pub(super) fn task(&mut self, name: String, task: Value) {
        self.items.push(Item::Task(name, task, Vec::new()));
    }

    /// Adds a `switch` with a default case. `rest` has the other keys of the task.
    pub(super) fn switch(&mut self, name: String, cases: Vec<Case>, rest: Value) {
        self.items.push(Item::Task(name, rest, cases));
    }

    /// The `then` for the job at an item: the first task that it arrives at, `exit` or `end`.
    fn destination(&self, mut index: usize) -> &str {
        loop {
            match self.items.get(index) {
                Some(Item::Task(name, ..)) => return name,
                Some(Item::Jump(Label::End)) => return "end",
                Some(Item::Jump(label)) => index = self.index(*label),
                None => return "exit",
            }
        }
    }

    fn index(&self, label: Label) -> usize {
        self.labels.get(&label).copied().unwrap_or(self.items.len())
    }

    /// The name of the first task that is written at or after an item.
    fn written(&self, index: usize) -> &str {
        let names =
            self.items[index..].iter().map(|item| if let Item::Task(name, ..) = item { name.as_str() } else { "" });
        names.into_iter().find(|name| !name.is_empty()).unwrap_or("exit")
    }

    /// The tasks; at least one.
    pub(super) fn finish(&self) -> Vec<Value> {
        let mut tasks = Vec::new();
        if self.destination(0) != self.written(0) || self.written(0) == "exit" {
            tasks.push(json!({"_skip": {"set": "${ . }", "then": self.destination(0)}}));
        }
        for (index, item) in self.items.iter().enumerate() {
            let Item::Task(name, task, cases) = item else { continue };
            let mut task = task.clone();
            if !cases.is_empty() {
                let rest = std::mem::replace(&mut task, json!({"switch": self.cases(cases)}));
                rest.as_object().into_iter().flatten().for_each(|(key, value)| task[key] = value.clone());
            } else if self.destination(index + 1) != self.written(index + 1) {
                // A task that is skipped ignores its `then`.
                if task.get("if").is_some() {
                    task = json!({"do": [{name: task}]});
                }
                task["then"] = self.destination(index + 1).into();
            }
            tasks.push(json!({name: task}));
        }
        tasks
    }

    fn cases(&self, cases: &[Case]) -> Vec<Value> {
        let case = |(name, when, label): &Case| {
            let then = if *label == Label::End { "end" } else { self.destination(self.index(*label)) };
            when.as_ref()
                .map_or_else(|| json!({name: {"then": then}}), |when| json!({name: {"when": when, "then": then}}))
        };
        cases.iter().map(case).collect()
    }
}
