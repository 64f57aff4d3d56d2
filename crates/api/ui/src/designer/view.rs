//! The response to the script: the new state, and the parts of the page that replace the old ones.

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::Error;
use fleet_diagram::Canvas;
use fleet_editor::form::{self, Field};
use fleet_editor::{dry_run, palette};
use fleet_http_server::Base;
use fleet_operations::jobs::views::Job;
use fleet_operations::submission::SUBMIT;
use fleet_operations::workflows::views::Workflow;
use fleet_workflow::{Problem, Severity};
use maud::{Html, html};
use serde::Serialize;
use serde_json::json;

use super::data::{self, Data};
use super::draft::{EditedWorkflow, Origin};
use super::field::Context;
use super::preview::{Preview, Results};
use super::publish::Outcome;
use super::request::{Command, DRY_RUN, Tab};
use super::start::arrivals::Arrivals;
use super::stored::Stored;
use super::{adding, start, summary, task};
use crate::parts::{self, diff, notice, text};
use crate::visit::Visit;

/// Problems that are listed.
const PROBLEMS_MAX: usize = 50;

/// What the fleet has responded.
pub(super) struct Facts {
    pub(super) arrivals: Arrivals,
    pub(super) outcome: Outcome,
    /// The new value of [`Request::data`](super::request::Request::data).
    pub(super) data: String,
    pub(super) job: Result<Data, Error>,
    pub(super) jobs: Vec<Job>,
    pub(super) deployed: Result<Option<Workflow>, Error>,
    /// The new value of [`Request::trials`](super::request::Request::trials).
    pub(super) trials: Vec<String>,
    pub(super) results: Results,
    pub(super) stored: Stored,
}

#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct View {
    source: String,
    pub(super) selected: String,
    /// The first and last line of the selected task.
    lines: Option<[usize; 2]>,
    error_lines: Vec<u32>,
    /// Why the command has changed nothing.
    refusal: Option<String>,
    /// If not, the graph and the form of the last good text remain.
    is_drawn: bool,
    /// Whether the selected job may still change.
    is_following: bool,
    /// Whether the start waits for its first delivery.
    is_listening: bool,
    delivery: String,
    probe: String,
    pub(super) data: String,
    trials: Vec<String>,
    input: String,
    pub(super) samples: String,
    deployed: Option<String>,
    /// The content of elements, by their id.
    parts: BTreeMap<&'static str, String>,
}

impl View {
    /// The view for a script, with the sub-path of `base` in its links. The server adds that only to whole pages.
    pub(super) fn at(self, base: &Base) -> Self {
        let parts = self.parts.into_iter().map(|(id, html)| (id, base.with_links(html))).collect();
        Self { parts, deployed: self.deployed.map(|path| format!("{}{path}", base.prefix())), ..self }
    }

    /// The members that depend only on the text.
    fn of_draft(draft: &EditedWorkflow) -> Self {
        let request = &draft.request;
        let errors = draft.problems.iter().filter(|problem| problem.severity == Severity::Error);
        Self {
            source: request.source.clone(),
            selected: request.selected.clone(),
            lines: draft.selected().map(|task| [task.first_line, task.last_line]),
            error_lines: errors.map(|problem| problem.line).collect(),
            refusal: draft.refusal.as_deref().map(text::capital),
            is_drawn: draft.tasks.is_some(),
            input: request.input.clone(),
            samples: request.samples.clone(),
            probe: request.probe.clone(),
            ..Self::default()
        }
    }

    pub(super) fn new(visit: &Visit, draft: &EditedWorkflow, facts: Facts) -> Self {
        let request = &draft.request;
        let mut view = Self {
            data: facts.data,
            trials: facts.trials,
            deployed: facts.outcome.deployed,
            is_listening: facts.arrivals.is_listening(),
            delivery: facts.arrivals.delivery.as_ref().map(Job::id).unwrap_or_default().to_owned(),
            ..Self::of_draft(draft)
        };
        let (data, trouble) = match view.run(draft, facts.job, visit.now_ms()) {
            Ok(data) => (data, html! {}),
            Err(reason) => (Data::default(), html! { p.refusal { (text::message(&text::capital(&reason))) } }),
        };
        view.is_following = data.is_unfinished_job() || facts.results.is_running() || facts.arrivals.is_probing();
        let samples = (view.data == DRY_RUN).then_some(view.samples.as_str());
        let preview = Preview::new(draft, &facts.results, samples, visit.now_ms());
        let mut set = |id, markup: Html| drop(view.parts.insert(id, markup.into_string()));
        set("title", title(draft));
        set("problems", problems(&draft.problems));
        set("shown", html! { (data.summary(visit)) (trouble) });
        set("result", html! { (data.result(visit)) (facts.results.failed_item()) (trouble) });
        set("evaluation", evaluation(request.expression.trim(), &preview, visit.now_ms()));
        match (&request.command, &draft.refusal) {
            // The script shows these refusals at their field.
            (None | Some(Command::Field { .. } | Command::Row { .. } | Command::Rename { .. }), _) => {}
            (_, Some(reason)) => {
                set("outcome", notice::warning(text::message(&text::capital(reason)), html! {}, html! {}))
            }
            (_, None) => set("outcome", facts.outcome.notice),
        }
        if let Some(tasks) = &draft.tasks {
            let selected = draft.selected().map(|task| task.pointer.as_str());
            let fields = form::fields(&request.source, &request.selected).unwrap_or_default();
            let context = Context { draft, preview: &preview, visit, stored: &facts.stored, now_ms: visit.now_ms() };
            let face = |task: &str| summary::face(draft, task);
            let canvas = Canvas { start: start::face(draft), face: &face };
            let form = match selected {
                Some(_) => task::form(&context, &fields, visit.may(&SUBMIT)),
                None => start::form(visit, &context, &fields, &facts.arrivals),
            };
            set(
                "picture",
                parts::graph::editable(visit, request.source.as_bytes(), data.marks(tasks), selected, &canvas),
            );
            set("task-form", form);
            set("task-data", html! { (skip(draft, &data)) (preview.render(visit, draft, &facts.results)) });
            set("words", completions(&fields, &preview));
            set("place", adding::places(draft.selected(), &draft.file));
        }
        if request.tab == Tab::Changes {
            set("changes", changes(&request.source, &facts.deployed));
        }
        view.parts.insert("data", data.choices(visit, &view.data, &facts.jobs).into_string());
        view
    }

    /// The selected run. A new dry run takes missing input and samples from the job that was selected before.
    fn run(&mut self, draft: &EditedWorkflow, job: Result<Data, Error>, now_ms: u64) -> Result<Data, String> {
        let mut input = draft.input.clone();
        if let (Some(Command::Run | Command::RunTask), Origin::Example, Ok(example)) =
            (&draft.request.command, draft.origin, &input)
            // A form has its own fields for an example.
            && form::start::kind::of(&draft.file) != "form"
        {
            self.input = format!("{example:#}");
        }
        if matches!(draft.request.command, Some(Command::DryRun)) {
            let none = Data::default();
            let job = job.as_ref().unwrap_or(&none);
            if self.input.trim().is_empty() && !job.run.input.is_null() {
                (self.input, input) = (format!("{:#}", job.run.input), Ok(job.run.input.clone()));
            }
            let known =
                |name: &str| job.task("", name).map(|task| task.output.clone()).filter(|output| !output.is_null());
            let completed =
                draft.workflow.as_ref().and_then(|workflow| dry_run::complete(&self.samples, workflow, &known).ok());
            self.samples = completed.unwrap_or_else(|| self.samples.clone());
            DRY_RUN.clone_into(&mut self.data);
        }
        if self.data == DRY_RUN {
            return Data::of_dry_run(draft, &input?, &self.samples, now_ms);
        }
        let mut data = job.map_err(|error| error.message)?;
        // The reason of a failed job repeats its error.
        data.run.reason.take_if(|_| !data.run.error.is_null());
        Ok(data)
    }

    pub(super) fn part(&self, id: &str) -> Html {
        Html::from_already_escaped(self.parts.get(id).cloned().unwrap_or_default())
    }
}

/// Why the selected run has skipped the selected task.
fn skip(draft: &EditedWorkflow, data: &Data) -> Html {
    let reason = draft.selected().and_then(|task| data.task(&task.pointer, &task.name)?.skipped.as_ref());
    html! { @if let Some(reason) = reason { p { "Skipped: " (text::message(reason)) } } }
}

fn evaluation(expression: &str, preview: &Preview, now_ms: u64) -> Html {
    html! {
        @match Some(expression).filter(|text| !text.is_empty()).map(|text| preview.value_of(text, now_ms)) {
            None => {},
            Some(None) => p.hint { "The data for this expression is not known here." },
            Some(Some((Ok(result), warnings))) => { (data::value("Result", &result)) (warnings) },
            Some(Some((Err(error), _))) => p.refusal { (text::message(&text::capital(&error))) },
        }
    }
}

/// The words that the source offers, as JSON: keys of the selected task, values of `call`, and paths.
fn completions(fields: &[Field], preview: &Preview) -> Html {
    let entries = [palette::entries(), palette::tools()].concat();
    let own =
        fields.iter().flat_map(|field| field.pointer.split('/')).filter(|key| key.starts_with(char::is_alphabetic));
    let keys: BTreeSet<&str> = own.chain(entries.iter().map(|entry| entry.kind)).collect();
    let calls: Vec<&str> = entries.iter().filter(|entry| entry.kind == "call").map(|entry| entry.word).collect();
    html! { (json!({ "keys": keys, "calls": calls, "paths": preview.paths() })) }
}

fn title(draft: &EditedWorkflow) -> Html {
    let errors = draft.problems.iter().filter(|problem| problem.severity == Severity::Error).count();
    html! {
        h1 { @if let Some(name) = &draft.name { (text::name(&format!("{name}:{}", name.version))) } @else { "Designer" } }
        @let warnings = draft.problems.iter().filter(|problem| problem.severity == Severity::Warning).count();
        @let is_empty = draft.tasks.as_ref().is_some_and(Vec::is_empty);
        @let tone = if is_empty { "pending" } else if errors > 0 { "faulted" } else if warnings > 0 { "waiting" } else { "completed" };
        span #validity role="status" class={ "state " (tone) } {
            @if is_empty { "no tasks yet" } @else if errors > 0 { (text::count(errors, "error")) }
            @else if warnings > 0 { (text::count(warnings, "warning")) } @else { "valid" }
        }
    }
}

fn problems(problems: &[Problem]) -> Html {
    html! {
        @for problem in problems.iter().take(PROBLEMS_MAX) {
            @let (tone, word) = match problem.severity {
                Severity::Error => ("faulted", "Error"),
                Severity::Warning => ("waiting", "Warning"),
                Severity::Note => ("pending", "Note"),
            };
            button type="button" data-line=(problem.line) data-column=(problem.column) data-tone=(tone) data-message=(text::short(&problem.message, 200)) {
                span class={ "state " (tone) } { (word) " in line " (problem.line) } " " (text::message(&problem.message))
            }
        }
        @if problems.len() > PROBLEMS_MAX { p.quiet { "And " (problems.len() - PROBLEMS_MAX) " more." } }
    }
}

fn changes(source: &str, deployed: &Result<Option<Workflow>, Error>) -> Html {
    match deployed {
        Ok(None) => notice::empty("No version is deployed", "Deploy the workflow to run it by its name.", html! {}),
        Ok(Some(deployed)) => html! {
            p { "Compared with the deployed " (text::name(&deployed.workflow)) }
            (diff::diff(deployed.file.as_deref().unwrap_or_default(), source))
        },
        Err(error) => notice::error(error, html! {}),
    }
}
