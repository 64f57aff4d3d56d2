//! Feature files: scenarios of steps, in the format of the language's own conformance kit.
//!
//! Our extensions: a block may follow its step on the same line, and a workflow may be given as its tasks and
//! additional members. Tags before a scenario restrict where it can run.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Map, Value, json};

/// The specification does not define the behavior that this scenario tests; `docs/reference/language.md` has the decision.
pub(crate) const SILENT: &str = "@silent";
/// The scenario takes too long or reads events of other jobs, so it runs only in process.
pub(crate) const IN_PROCESS: &str = "@in-process";

/// The tags of scenarios that run a script.
const SCRIPTS: [&str; 2] = ["@python", "@node"];

/// One step: its words and its block of text.
#[derive(Clone, Debug)]
pub(crate) struct Step {
    /// Without `Given`, `When`, `Then`, `And` or `But`; with a colon at the end if a block follows.
    pub(crate) words: String,
    /// The block.
    pub(crate) block: Option<String>,
}

/// One scenario.
#[derive(Clone, Debug)]
pub(crate) struct Scenario {
    /// The name of its file, without the extension.
    pub(crate) topic: String,
    /// Its title.
    pub(crate) name: String,
    /// Its tags, each with a leading `@`.
    pub(crate) tags: Vec<String>,
    /// Its steps in order.
    pub(crate) steps: Vec<Step>,
}

/// The scenarios of all feature files of a folder, in the order of the files' names.
pub(crate) fn read_folder(folder: &Path) -> Vec<Scenario> {
    let entries = fs::read_dir(folder).unwrap_or_else(|error| panic!("cannot list {}: {error}", folder.display()));
    let mut files: Vec<PathBuf> = entries.map(|entry| entry.expect("a readable entry").path()).collect();
    files.retain(|file| file.extension().is_some_and(|extension| extension == "feature"));
    files.sort();
    let read_file = |file: PathBuf| {
        let topic = file.file_stem().expect("a file has a name").to_string_lossy().into_owned();
        read(&topic, &fs::read_to_string(&file).expect("features are text"))
    };
    files.into_iter().flat_map(read_file).collect()
}

/// Our own features.
pub(crate) fn own_features() -> Vec<Scenario> {
    let own = Path::new(env!("CARGO_MANIFEST_DIR"));
    let root = own.ancestors().find(|folder| folder.join("tests/conformance/features").exists());
    read_folder(&root.expect("the features lie in the root package").join("tests/conformance/features"))
}

/// Reads a feature file.
pub(crate) fn read(topic: &str, feature: &str) -> Vec<Scenario> {
    let mut scenarios: Vec<Scenario> = Vec::new();
    let mut tags: Vec<String> = Vec::new();
    let mut lines = feature.lines();
    while let Some(line) = lines.next() {
        let text = line.trim();
        if text.starts_with('@') {
            tags.extend(text.split_whitespace().map(str::to_owned));
        } else if let Some(name) = text.strip_prefix("Scenario:") {
            let (topic, name, tags) = (topic.to_owned(), name.trim().to_owned(), std::mem::take(&mut tags));
            scenarios.push(Scenario { topic, name, tags, steps: Vec::new() });
        } else if let Some(scenario) = scenarios.last_mut() {
            if text.starts_with("\"\"\"") {
                let indent = line.len() - line.trim_start().len();
                let body = lines.by_ref().take_while(|line| !line.trim().starts_with("\"\"\""));
                let body: Vec<&str> = body.map(|line| line.get(indent..).unwrap_or("")).collect();
                if let Some(step) = scenario.steps.last_mut() {
                    step.block = Some(body.join("\n"));
                }
            } else if let Some((_, words)) = text.split_once(' ').filter(|(word, _)| is_keyword(word)) {
                scenario.steps.push(read_step(words));
            }
        }
    }
    scenarios
}

fn is_keyword(word: &str) -> bool {
    ["Given", "When", "Then", "And", "But"].contains(&word)
}

fn read_step(words: &str) -> Step {
    let words = words.strip_prefix("given ").unwrap_or(words).trim();
    match words.split_once(": ") {
        Some((words, block)) => Step { words: format!("{words}:"), block: Some(block.trim().to_owned()) },
        None => Step { words: words.to_owned(), block: None },
    }
}

/// Parses a YAML value.
///
/// # Panics
/// If the text is not valid.
pub(crate) fn yaml(block: &str) -> Value {
    // The value gets a key, because a file that begins with a bracket would be read as JSON.
    let indented: String = block.lines().map(|line| format!("  {line}\n")).collect();
    let tree = fleet_workflow::source::parse(format!("value:\n{indented}").as_bytes());
    let tree = tree.unwrap_or_else(|error| panic!("{error:?}\n{block}"));
    assert!(tree.errors.is_empty(), "{:?}\n{block}", tree.errors);
    tree.root.get("value").map(fleet_workflow::source::Node::to_value).unwrap_or_default()
}

impl Scenario {
    /// Topic and title, for messages.
    pub(crate) fn title(&self) -> String {
        format!("{}: {}", self.topic, self.name)
    }

    /// Whether it has this tag.
    pub(crate) fn has(&self, tag: &str) -> bool {
        self.tags.iter().any(|known| known == tag)
    }

    /// Whether it runs a script, which needs python3 or node.
    pub(crate) fn needs_a_program(&self) -> bool {
        SCRIPTS.iter().any(|tag| self.has(tag))
    }

    /// The block of the first step that begins with these words.
    fn block(&self, words: &str) -> Option<&str> {
        self.steps.iter().find(|step| step.words.starts_with(words))?.block.as_deref()
    }

    /// Its workflow file: as given, or composed of its tasks and additional members.
    pub(crate) fn definition(&self) -> String {
        if let Some(whole) = self.block("a workflow with definition") {
            return whole.to_owned();
        }
        let tasks =
            self.block("a workflow with the tasks").unwrap_or_else(|| panic!("{} has no workflow", self.title()));
        let mut definition = Map::new();
        let mut head = json!({"dsl": "1.0.3", "namespace": "conformance", "name": "scenario", "version": "1.0.0"});
        let members = self.block("the workflow has");
        if members.into_iter().chain([tasks]).any(|text| text.contains("shell:") || text.contains("script:")) {
            // The scenario must also pass if its robot is killed during the command.
            head["metadata"] = json!({"fleet": {"onLost": "retry"}});
        }
        definition.insert("document".to_owned(), head);
        if let Some(Value::Object(members)) = members.map(yaml) {
            definition.extend(members);
        }
        definition.insert("do".to_owned(), yaml(tasks));
        Value::Object(definition).to_string()
    }

    /// The input; an empty object by default.
    pub(crate) fn input(&self) -> Value {
        self.block("the workflow input is").map_or_else(|| json!({}), yaml)
    }

    /// The secrets of the robots, by name.
    pub(crate) fn secrets(&self) -> Vec<(String, Value)> {
        let given = self.steps.iter().filter(|step| step.words.starts_with("the robots have the secret "));
        let secret = |step: &Step| {
            let name = step.words.split('\'').nth(1).expect("a secret has a name").to_owned();
            (name, yaml(step.block.as_deref().expect("a secret has a value")))
        };
        given.map(secret).collect()
    }

    /// The events to publish after the job was accepted, in order. Attributes that the scenario omits are generated.
    pub(crate) fn events(&self) -> Vec<Value> {
        let Some(Value::Array(events)) = self.block("these events come").map(yaml) else { return Vec::new() };
        let whole = |(number, event): (usize, Value)| {
            let mut whole = json!({"specversion": "1.0", "id": number.to_string(), "source": "https://acme.test"});
            let members = event.as_object().expect("an event is an object").clone();
            whole.as_object_mut().expect("it is one").extend(members);
            whole
        };
        (1..).zip(events).map(whole).collect()
    }

    /// Words that the refusal of the definition must contain; `None` if the definition is valid.
    pub(crate) fn refusal(&self) -> Option<Vec<&str>> {
        let step = self.steps.iter().find(|step| step.words.starts_with("the definition should be refused"))?;
        Some(step.quoted())
    }

    /// The steps that check the run.
    pub(crate) fn checks(&self) -> &[Step] {
        let executed = self.steps.iter().position(|step| step.words.starts_with("the workflow is executed"));
        let executed = executed.unwrap_or_else(|| panic!("{} is never executed", self.title()));
        let checks = &self.steps[executed + 1..];
        assert!(!checks.is_empty(), "{} has no assertions", self.title());
        checks
    }
}

impl Step {
    /// Its quoted parts.
    pub(crate) fn quoted(&self) -> Vec<&str> {
        self.words.split('\'').skip(1).step_by(2).collect()
    }
}
