//! Recipes: workflows for common jobs, which a few answers complete. The web UI and `fleetctl init` offer the same ones.
//!
//! A file in `recipes/` has three parts, separated by `---`: the description with its questions, the workflow, and its tests.
//! `<<key>>` stands for an answer, and `<<.key>>` for the jq path of the member that the answer names.
//!
//! In the workflow, a line with a placeholder has the form `field: text`, without quotes. The completed text is quoted as a
//! whole, so an answer never becomes YAML. In the tests, a placeholder is a whole key or value.

mod question;

use std::collections::BTreeMap;

use fleet_core::{Error, ErrorKind};
use fleet_workflow::Severity;
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use self::question::{AnswerError, Kind, Question};
use crate::{fragment, member_path};

/// The key of the question for the workflow's namespace. Every recipe has it.
pub const NAMESPACE: &str = "namespace";
/// The key of the question for the workflow's name. Every recipe has it.
pub const NAME: &str = "name";

/// The name and the file of each recipe.
macro_rules! files {
    ($($name:literal),+ $(,)?) => { [$(($name, include_str!(concat!("../recipes/", $name, ".yaml")))),+] };
}

const FILES: [(&str, &str); 10] = files![
    "morning-report",
    "approve-payment",
    "invoice-form",
    "import-rows",
    "announce-rows",
    "contact-form",
    "urgent-mail",
    "database-report",
    "watch-website",
    "archive-files",
];

/// Texts by the key of their question.
pub type Answers = BTreeMap<String, String>;

/// A recipe.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Recipe {
    /// Its name in commands and addresses.
    #[serde(default)]
    pub name: String,
    /// The job that it does, in a few words.
    pub title: String,
    /// The same in one sentence.
    pub summary: String,
    /// When its jobs start.
    pub start: Start,
    /// The words of its main tasks, such as `email.send`.
    pub tasks: Vec<String>,
    /// Limits to know before deploying it.
    pub notes: Vec<String>,
    /// Unwanted results that its jobs do not report, such as a repeated row.
    #[serde(default)]
    pub warnings: Vec<String>,
    /// Its connections and settings, after [`NAMESPACE`] and [`NAME`].
    pub questions: Vec<Question>,
    #[serde(skip)]
    workflow: String,
    #[serde(skip)]
    tests: String,
}

/// Describes the start that the workflow of a recipe records.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct Start {
    /// The name of an icon of the catalog.
    #[serde(skip_serializing)]
    pub icon: String,
    /// For example "Every morning".
    pub text: String,
}

/// A recipe with its answers.
#[derive(Clone, Debug)]
pub struct Completed {
    /// The file of a valid workflow.
    pub workflow: String,
    /// All answers, with the defaults.
    pub answers: Answers,
    tests: String,
}

/// All recipes, the most common jobs first.
pub fn all() -> Result<Vec<Recipe>, Error> {
    FILES.iter().map(|(name, file)| Recipe::read(name, file)).collect()
}

/// The recipe `name`, or `NotFound`.
pub fn find(name: &str) -> Result<Recipe, Error> {
    let Some((name, file)) = FILES.iter().find(|(other, _)| *other == name) else {
        let next_step = format!("Use one of {}.", FILES.map(|(name, _)| name).join(", "));
        return Err(Error::new(ErrorKind::NotFound, format!("there is no recipe `{name}`")).with_next_step(next_step));
    };
    Recipe::read(name, file)
}

impl Recipe {
    fn read(name: &str, file: &str) -> Result<Self, Error> {
        // Git may check the file out with the line endings of Windows.
        let file = file.replace('\r', "");
        let [description, workflow, tests] = file.split("\n---\n").collect::<Vec<_>>()[..] else {
            return Err(damaged("it needs three parts"));
        };

        let mut recipe: Self =
            serde_json::from_value(fragment::parse(description).map_err(damaged)?).map_err(damaged)?;
        recipe.questions.splice(..0, Question::for_names(name));
        Ok(Self { name: name.to_owned(), workflow: workflow.to_owned(), tests: tests.to_owned(), ..recipe })
    }

    /// The question `key`, or `InvalidInput`.
    pub fn question(&self, key: &str) -> Result<&Question, Error> {
        self.questions.iter().find(|question| question.key == key).ok_or_else(|| {
            let keys: Vec<&str> = self.questions.iter().map(|question| question.key.as_str()).collect();
            invalid(format!("the recipe has no setting `{key}`; use one of {}", keys.join(", ")))
        })
    }

    /// Writes the workflow and its tests. A question that `given` lacks gets its default.
    ///
    /// # Errors
    /// `InvalidInput` for a missing or wrong answer.
    pub fn complete(&self, given: &Answers) -> Result<Completed, Error> {
        let mut answers = Answers::new();
        for question in &self.questions {
            let text = given.get(&question.key).or(question.default.as_ref()).map_or("", String::as_str);
            let answer = question.read(text).map_err(|reason| invalid(format!("`{}`: {reason}", question.key)))?;
            answers.insert(question.key.clone(), answer);
        }

        let lines = self.workflow.lines().map(|line| complete_line(line, &answers));
        let workflow = lines.collect::<Result<Vec<_>, _>>()?.join("\n") + "\n";
        if let Err(problems) = fleet_workflow::parse(workflow.as_bytes()) {
            let errors = problems.iter().filter(|problem| problem.severity == Severity::Error);
            let reasons: Vec<String> = errors.map(|error| format!("{}: {}", error.pointer, error.message)).collect();
            return Err(invalid(format!("these answers give an invalid workflow: {}", reasons.join("; "))));
        }

        let tests = substitute(&self.tests, &answers, quoted)?;
        Ok(Completed { workflow, answers, tests })
    }
}

impl Completed {
    /// The file for `fleetctl test`, which lies beside `workflow_file`.
    pub fn test_file(&self, workflow_file: &str) -> String {
        let comment = "# These tests call nothing. A reply has the main fields of the real result.";
        format!("{comment}\nworkflow: {}\n{}", quoted(workflow_file), self.tests)
    }

    /// The replies of the first test, as the samples of a dry run.
    pub fn samples(&self) -> Result<String, Error> {
        let file = fragment::parse(&self.tests).map_err(damaged)?;
        let replies = file["tests"][0]["replies"].as_object().into_iter().flatten();
        let lines: Vec<String> = replies.map(|(task, reply)| format!("{task}: {reply}")).collect();
        Ok(lines.join("\n"))
    }
}

fn complete_line(line: &str, answers: &Answers) -> Result<String, Error> {
    let Some((field, text)) = line.split_once(": ").filter(|_| line.contains("<<")) else {
        return Ok(line.to_owned());
    };

    let yaml = fragment::string(&substitute(text, answers, str::to_owned)?);
    let columns = field.len() - field.trim_start().len() + 2;
    Ok(format!("{field}: {}", fragment::indent(&yaml, columns, "\n")))
}

/// Replaces the placeholders in one pass, so an answer that looks like one stays as it is.
fn substitute(template: &str, answers: &Answers, write: fn(&str) -> String) -> Result<String, Error> {
    let mut pieces = template.split("<<");
    let mut text = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let (key, rest) = piece.split_once(">>").ok_or_else(|| damaged("a placeholder is not closed"))?;
        let answer = answers.get(key.trim_start_matches('.')).ok_or_else(|| damaged(format!("`{key}` is unknown")))?;
        text.push_str(&if key.starts_with('.') { member_path("", answer) } else { write(answer) });
        text.push_str(rest);
    }
    Ok(text)
}

fn quoted(text: &str) -> String {
    Value::from(text).to_string()
}

fn invalid(message: String) -> Error {
    Error::new(ErrorKind::InvalidInput, message)
}

fn damaged(reason: impl std::fmt::Display) -> Error {
    Error::new(ErrorKind::Internal, format!("a built-in recipe is damaged: {reason}"))
}
