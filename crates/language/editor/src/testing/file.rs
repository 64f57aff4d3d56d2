//! Reads a file of tests. Every problem has its position, and an unknown key or task is one.

use fleet_workflow::dsl::suggest::suggestion;
use fleet_workflow::source::{self, Content, Member, Node, Position, SyntaxError};
use fleet_workflow::{Problem, Severity, Workflow};
use serde_json::{Map, Value};

use super::{Ending, Test};
use crate::dry_run::{Samples, error_type};

/// The time at which a job starts unless its test has `now`: 2026-01-01T00:00:00Z. So every run gives the same result.
const NOW_MS: u64 = 1_767_225_600_000;

/// A file of tests.
#[derive(Clone, Debug)]
pub struct TestFile {
    /// The path of the workflow, relative to the folder of this file.
    pub workflow: String,
    tests: Node,
}

impl TestFile {
    /// Reads the file, YAML or JSON, as far as possible without its workflow.
    ///
    /// # Errors
    /// The first problem.
    pub fn parse(bytes: &[u8]) -> Result<Self, Problem> {
        let syntax = |error: SyntaxError| problem(&error.pointer, error.position, error.message);
        let tree = source::parse(bytes).map_err(syntax)?;
        tree.errors.into_iter().next().map_or(Ok(()), |error| Err(syntax(error)))?;
        let root = Place { node: &tree.root, pointer: String::new() };
        if tree.root.get("document").is_some() {
            return Err(root
                .refuse("this is a workflow; give a file with `workflow` and `tests`, as in `fleetctl test --help`"));
        }
        root.check_keys(&["workflow", "tests"])?;
        Ok(Self {
            workflow: root.required("workflow")?.text()?.to_owned(),
            tests: root.required("tests")?.node.clone(),
        })
    }

    /// The tests, for their `workflow`.
    ///
    /// # Errors
    /// The first problem of each invalid test.
    pub fn tests(&self, workflow: &Workflow) -> Result<Vec<Test>, Vec<Problem>> {
        let place = Place { node: &self.tests, pointer: "/tests".to_owned() };
        let items = match &self.tests.content {
            Content::Array(items) if !items.is_empty() => items,
            _ => return Err(vec![place.refuse("must be a list with at least one test")]),
        };
        let (mut tests, mut problems) = (Vec::new(), Vec::new());
        for (index, node) in items.iter().enumerate() {
            match read_test(&place.inner(&index.to_string(), node), workflow) {
                Ok(test) => tests.push(test),
                Err(problem) => problems.push(problem),
            }
        }
        if problems.is_empty() { Ok(tests) } else { Err(problems) }
    }
}

fn read_test(place: &Place<'_>, workflow: &Workflow) -> Result<Test, Problem> {
    place.check_keys(&["name", "input", "now", "replies", "expect"])?;
    let name = place.required("name")?.text()?.to_owned();
    let mut replies = Samples::default();
    for (task, stated) in by_task(place.optional("replies"), workflow)? {
        replies.state(task, stated.node.to_value(), workflow).map_err(|message| stated.refuse(message))?;
    }
    let checks_nothing = || place.refuse("this test checks nothing; add `expect` with `output`, `error` or `runs`");
    let expect = place.optional("expect").filter(|expect| expect.node.content != Content::Null);
    let expect = expect.ok_or_else(checks_nothing)?;
    expect.check_keys(&["output", "error", "runs"])?;
    let mut runs = Vec::new();
    for (task, count) in by_task(expect.optional("runs"), workflow)? {
        let refuse = || count.refuse("must be the number of runs, such as 0 or 1");
        runs.push((task.to_owned(), count.node.to_value().as_u64().ok_or_else(refuse)?));
    }
    let ending = match (expect.optional("output"), expect.optional("error")) {
        (Some(_), Some(error)) => return Err(error.refuse("a workflow ends with `output` or with `error`; remove one")),
        (Some(output), None) => Ending::Output(output.node.to_value()),
        (None, Some(error)) => Ending::Error(read_error(&error)?),
        (None, None) if runs.is_empty() => return Err(checks_nothing()),
        (None, None) => Ending::Completion,
    };
    let input = place.optional("input").map_or_else(|| Map::new().into(), |input| input.node.to_value());
    let now_ms = place.optional("now").map_or(Ok(NOW_MS), |now| read_time(&now))?;
    Ok(Test { name, input, now_ms, replies, ending, runs })
}

fn read_error(place: &Place<'_>) -> Result<Map<String, Value>, Problem> {
    place.check_keys(&["status", "type", "title", "detail", "task"])?;
    let mut members = Map::new();
    for Member { key, value, .. } in place.members()? {
        let value = if key == "type" { error_type(place.inner(key, value).text()?).into() } else { value.to_value() };
        members.insert(key.clone(), value);
    }
    if members.is_empty() {
        return Err(place.refuse("every error would pass; add `status`, `type`, `title`, `detail` or `task`"));
    }
    Ok(members)
}

fn read_time(place: &Place<'_>) -> Result<u64, Problem> {
    let time = place.text()?.parse::<jiff::Timestamp>().ok().and_then(|time| u64::try_from(time.as_millisecond()).ok());
    time.ok_or_else(|| place.refuse("must be a time such as 2026-12-24T18:00:00Z"))
}

/// The members of an optional object whose keys are the names of tasks.
fn by_task<'a>(place: Option<Place<'a>>, workflow: &Workflow) -> Result<Vec<(&'a str, Place<'a>)>, Problem> {
    let Some(place) = place else { return Ok(Vec::new()) };
    let names: Vec<&str> = workflow.all_tasks().into_iter().map(|task| task.name.as_str()).collect();
    place.check_names(&names, "the workflow has no task")?;
    Ok(place.members()?.iter().map(|member| (member.key.as_str(), place.inner(&member.key, &member.value))).collect())
}

/// A value of the file.
struct Place<'a> {
    node: &'a Node,
    pointer: String,
}

impl<'a> Place<'a> {
    fn inner(&self, segment: &str, node: &'a Node) -> Self {
        Self { node, pointer: source::pointer_join(&self.pointer, segment) }
    }

    fn optional(&self, key: &str) -> Option<Self> {
        self.node.get(key).map(|node| self.inner(key, node))
    }

    fn required(&self, key: &str) -> Result<Self, Problem> {
        self.optional(key).ok_or_else(|| self.refuse(format!("`{key}` is missing")))
    }

    fn text(&self) -> Result<&'a str, Problem> {
        match &self.node.content {
            Content::Text(text) => Ok(text),
            _ => Err(self.refuse(format!("must be a string, not {}", self.node.kind()))),
        }
    }

    fn members(&self) -> Result<&'a [Member], Problem> {
        match &self.node.content {
            Content::Object(members) => Ok(members),
            _ => Err(self.refuse(format!("must be an object, not {}", self.node.kind()))),
        }
    }

    fn check_keys(&self, known: &[&str]) -> Result<(), Problem> {
        self.check_names(known, "unknown key")
    }

    /// Refuses an object with other keys than the `known` ones. The message begins with `start`.
    fn check_names(&self, known: &[&str], start: &str) -> Result<(), Problem> {
        let unknown = self.members()?.iter().find(|member| !known.contains(&member.key.as_str()));
        let Some(Member { key, position, value }) = unknown else { return Ok(()) };
        let hint = match suggestion(key, known.iter().copied()) {
            Some(close) => format!("did you mean `{close}`?"),
            None => format!("use one of {}", known.join(", ")),
        };
        Err(problem(&self.inner(key, value).pointer, *position, format!("{start} `{key}`; {hint}")))
    }

    fn refuse(&self, message: impl Into<String>) -> Problem {
        problem(&self.pointer, self.node.position, message.into())
    }
}

fn problem(pointer: &str, Position { line, column }: Position, message: String) -> Problem {
    Problem { pointer: pointer.to_owned(), line, column, message, severity: Severity::Error, missing_argument: None }
}
