//! Random workflows whose effects all have different labels, and the changes that an operator makes to them.
//!
//! The system tests use this file too, so it needs only `serde_json`.

use serde_json::{Value, json};

/// The status of calls that always fail, and that a `try` catches.
pub(crate) const CAUGHT: u16 = 418;

/// Random numbers from a seed (SplitMix64).
pub(crate) struct Random(pub(crate) u64);

impl Random {
    pub(crate) fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from((mixed ^ (mixed >> 31)) % bound as u64).expect("it is below the bound")
    }
}

/// How the continued job differs from the failed one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    None,
    /// A call gets a header.
    Corrected,
    Inserted,
    Wrapped,
    RemovedItem,
}

pub(crate) const CHANGES: [Change; 5] =
    [Change::None, Change::Corrected, Change::Inserted, Change::Wrapped, Change::RemovedItem];

/// A workflow and those of its child jobs.
pub(crate) struct Generated {
    pub(crate) main: Value,
    pub(crate) children: Vec<Value>,
    pub(crate) input: Value,
    /// Whether requests contain the time and the label of the last call.
    pub(crate) is_entangled: bool,
    url: String,
    namespace: String,
    names: usize,
}

impl Generated {
    /// Workflows in `namespace` that call `url/LABEL`. A label begins with the name of its task and a dot. A call fails
    /// unless its result is `{"done": LABEL}`.
    pub(crate) fn new(random: &mut Random, url: &str, namespace: &str) -> Self {
        let (url, namespace, is_entangled) = (url.to_owned(), namespace.to_owned(), random.below(2) == 0);
        let input = json!({ "tag": "main", "items": ["a", "b", "c"] });
        let mut all = Self { main: Value::Null, children: Vec::new(), input, is_entangled, url, namespace, names: 0 };
        let mut tasks = all.tasks(random, 3, 0);
        tasks.push(all.named(|all, name| all.call(name, 0)));
        all.main = all.document("main", &tasks);
        all
    }

    fn document(&self, name: &str, tasks: &[Value]) -> Value {
        let document = json!({ "dsl": "1.0.3", "namespace": self.namespace, "name": name, "version": "1.0.0" });
        json!({ "document": document, "do": tasks })
    }

    fn named(&mut self, task: impl FnOnce(&mut Self, &str) -> Value) -> Value {
        self.names += 1;
        let name = format!("t{}", self.names);
        json!({ name.as_str(): task(self, &name) })
    }

    /// An expression for `prefix` and the label of the task `name` inside this number of `loops`.
    fn label(prefix: &str, name: &str, loops: usize) -> String {
        let items: String = (0..loops).map(|depth| format!(" + \"-\" + $item{depth}")).collect();
        format!("${{ \"{prefix}{name}.\" + $workflow.input.tag{items} }}")
    }

    fn call(&self, name: &str, loops: usize) -> Value {
        let endpoint = Self::label(&format!("{}/", self.url), name, loops);
        let mut call = json!({ "call": "http", "with": { "method": "post", "endpoint": endpoint } });
        // A call that counts as done has the result `null`.
        let own = Self::label("", name, loops).replacen("${", "", 1).replacen('}', "", 1);
        call["output"] = json!({ "as": format!("${{ if . == null or .done == ({own}) then . else error(\"foreign result\") end }}") });
        if self.is_entangled {
            call["with"]["body"] = json!({ "at": "${ now }", "id": "${ $workflow.id }", "last": "${ $context.last }" });
            call["export"] = json!({ "as": format!("${{ {{last: ({own})}} }}") });
        }
        call
    }

    fn tasks(&mut self, random: &mut Random, depth: usize, loops: usize) -> Vec<Value> {
        (0..=random.below(2) + depth / 3)
            .map(|_| self.named(|all, name| all.task(random, name, depth, loops)))
            .collect()
    }

    fn task(&mut self, random: &mut Random, name: &str, depth: usize, loops: usize) -> Value {
        let error = |status: u16| json!({ "type": "https://example.com/own", "status": status });
        let inner = depth.saturating_sub(1);
        match random.below(if depth == 0 { 6 } else { 14 }) {
            0..=3 => self.call(name, loops),
            4 => json!({ "call": "approval", "with": { "title": Self::label("", name, loops) } }),
            5 => json!({ "wait": { "milliseconds": 5 } }),
            6 => json!({ "do": self.tasks(random, inner, loops) }),
            7 | 8 => {
                let each = json!({ "each": format!("item{loops}"), "in": "${ $workflow.input.items }" });
                json!({ "for": each, "do": self.tasks(random, inner, loops + 1) })
            }
            9 | 10 => {
                let branches = [self.tasks(random, inner, loops), self.tasks(random, inner, loops)].concat();
                json!({ "fork": { "branches": branches } })
            }
            11 => {
                let mut tasks = self.tasks(random, inner, loops);
                tasks.push(self.named(|all, name| match random.below(2) {
                    0 => json!({ "raise": { "error": error(CAUGHT) } }),
                    _ => all.call(&format!("refused{name}"), loops),
                }));
                let catch = json!({ "errors": { "with": { "status": CAUGHT } }, "do": self.tasks(random, 0, loops) });
                json!({ "try": tasks, "catch": catch })
            }
            12 => {
                let raise = self.named(|_, _| json!({ "raise": { "error": error(599) } }));
                json!({ "try": self.tasks(random, inner, loops), "catch": { "do": [raise] } })
            }
            _ => {
                let tasks = self.tasks(random, inner, 0);
                self.children.push(self.document(name, &tasks));
                let input = json!({ "tag": Self::label("", name, loops), "items": ["x", "y"] });
                json!({ "run": { "workflow": { "namespace": self.namespace, "name": name, "version": "1.0.0", "input": input } } })
            }
        }
    }

    /// The workflow, in version 1.0.1, and the input after `change`.
    pub(crate) fn changed(&self, random: &mut Random, change: Change) -> (Value, Value) {
        let (mut main, mut input, mut places) = (self.main.clone(), self.input.clone(), Vec::new());
        find_tasks(&main["do"], "/do", 0, &mut places);
        main["document"]["version"] = json!("1.0.1");
        if change == Change::Corrected {
            places.retain(|(list, index, _)| body(&self.main.pointer(list).expect("a list")[index])["call"] == "http");
        }
        let (list, index, loops) = places.swap_remove(random.below(places.len()));
        let tasks = main.pointer_mut(&list).and_then(Value::as_array_mut).expect("a list");
        match change {
            Change::None => {}
            Change::Corrected => {
                let task = tasks[index].as_object_mut().and_then(|task| task.values_mut().next()).expect("a task");
                task["with"]["headers"] = json!({ "x-corrected": "yes" });
            }
            Change::Inserted => {
                let mut call = self.call("inserted", loops);
                call.as_object_mut().expect("a task").remove("export");
                tasks.insert(index, json!({ "inserted": call }));
            }
            Change::Wrapped => {
                let catch = json!({ "errors": { "with": { "status": 404 } } });
                tasks[index] = json!({ "wrapper": { "try": [tasks[index].take()], "catch": catch } });
            }
            Change::RemovedItem => drop(input["items"].as_array_mut().expect("a list").remove(random.below(3))),
        }
        (main, input)
    }
}

fn body(task: &Value) -> &Value {
    task.as_object().and_then(|task| task.values().next()).expect("a task")
}

/// Adds every task in the `list` at `pointer` to `places`: the pointer of its list, its index, and the loops around it.
fn find_tasks(list: &Value, pointer: &str, loops: usize, places: &mut Vec<(String, usize, usize)>) {
    for (index, task) in list.as_array().into_iter().flatten().enumerate() {
        places.push((pointer.to_owned(), index, loops));
        let (name, task) = task.as_object().and_then(|task| task.iter().next()).expect("a task");
        // An effect before a `raise` in a handler deals with the error, so that job could not continue.
        for inner in ["/do", "/try", "/fork/branches"] {
            if let Some(list) = task.pointer(inner) {
                let loops = loops + usize::from(task.get("for").is_some());
                find_tasks(list, &format!("{pointer}/{index}/{name}{inner}"), loops, places);
            }
        }
    }
}
