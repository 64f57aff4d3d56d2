//! The page that asks the questions of a recipe. Its form changes nothing, and valid answers lead to the designer.
//!
//! Connections belong to a namespace. So the script reads the page again when that changes, or when a dialog has stored one.

use axum::response::{IntoResponse, Redirect, Response};
use fleet_core::{Error, ErrorKind};
use fleet_editor::recipes::{self, Kind, NAME, NAMESPACE, Question, Recipe};
use fleet_operations::secrets::connections;
use fleet_operations::secrets::connections::views::Connection;
use fleet_operations::{Nothing, workflows};
use maud::{Html, html};
use serde_json::{Value, json};

use super::{PATH, RECIPE, complete, icon, steps};
use crate::manage::new_connection;
use crate::page::{Page, respond};
use crate::parts::form::{Filled, Form, OPTIONS};
use crate::parts::{self, notice, schedule, text};
use crate::visit::{SITE, Visit};

/// The name of the form's button.
const OPEN: &str = "open";

/// The form of one recipe.
struct Questions<'a> {
    visit: &'a Visit,
    recipe: Recipe,
    filled: Filled,
    /// Those of all namespaces. `None` if the visitor cannot list them, and must type their names.
    connections: Option<Vec<Connection>>,
}

pub(in crate::designer) async fn page(visit: Visit) -> Response {
    let mut questions = match Box::pin(Questions::read(&visit)).await {
        Ok(questions) => questions,
        Err(error) => return respond(&visit, Err(error)).await,
    };
    if visit.query(OPEN).is_empty() {
        return respond(&visit, Ok(questions.render(None))).await;
    }

    match Box::pin(questions.check()).await {
        Ok(()) => {
            let designer = visit.to("/designer").with(RECIPE, &questions.recipe.name);
            let address = questions.filled.iter().fold(designer, |address, (name, text)| address.with(name, text));
            Redirect::to(&address.to_string()).into_response()
        }
        Err(error) => respond(&visit, Ok(questions.render(Some(&error)).failing(&error))).await,
    }
}

impl<'a> Questions<'a> {
    async fn read(visit: &'a Visit) -> Result<Self, Error> {
        visit.check(&workflows::GET)?;
        let recipe = recipes::find(visit.segment(RECIPE))?;
        let connections = visit.glance(connections::LIST, Nothing {}).await.map(|found| found.connections);
        let own_namespace = visit.caller().await.and_then(|caller| caller.scope.namespaces.first());

        let given: Filled = visit.here().pairs().iter().cloned().collect();
        let mut questions = Self { visit, recipe, filled: Filled::new(), connections };
        for question in &questions.recipe.questions {
            let name = format!("/{}", question.key);
            let default = own_namespace.filter(|_| question.key == NAMESPACE).or(question.default.as_ref());
            let mut answer = given.get(&name).or(default).cloned().unwrap_or_default();

            // The only connection is proposed, but it never replaces one that the visitor has submitted.
            if let Some(names) = questions.choices(question).filter(|names| !names.contains(&answer)) {
                answer = if names.len() == 1 && visit.query(OPEN).is_empty() { names.concat() } else { String::new() };
            }
            questions.filled.insert(name, answer);
        }
        Ok(questions)
    }

    fn answer(&self, key: &str) -> &str {
        self.filled.get(&format!("/{key}")).map_or("", |text| text.trim())
    }

    /// The connections of a type: those of the chosen namespace, and the others.
    fn of_type(&self, kind: &str) -> (Vec<&Connection>, Vec<&Connection>) {
        let fitting = self.connections.iter().flatten().filter(|connection| connection.r#type == kind);
        fitting.partition(|connection| connection.namespace == self.answer(NAMESPACE))
    }

    /// The connections that answer `question`, if it asks for one and their list is known.
    fn choices(&self, question: &Question) -> Option<Vec<String>> {
        let kind = question.connection.as_deref().filter(|_| self.connections.is_some())?;
        Some(self.of_type(kind).0.iter().map(|connection| connection.name.clone()).collect())
    }

    /// Marks all wrong answers at once.
    async fn check(&mut self) -> Result<(), Error> {
        let deployed = self.visit.read(workflows::LIST, workflows::List::default()).await?.workflows;
        let is_taken =
            deployed.iter().any(|one| one.namespace == self.answer(NAMESPACE) && one.name == self.answer(NAME));

        let mut is_valid = true;
        for question in &self.recipe.questions {
            let reason = match question.read(self.answer(&question.key)) {
                Err(reason) => reason.to_string(),
                Ok(_) if is_taken && question.key == NAME => "a workflow has this name; choose another one".to_owned(),
                Ok(_) => continue,
            };
            let error = Error::new(ErrorKind::InvalidInput, format!("{}: {reason}", question.label));
            let schema = self.schema(question);
            Form::new(&schema, "", "").blame(&error, &mut self.filled);
            is_valid = false;
        }

        if !is_valid {
            return Err(Error::new(ErrorKind::InvalidInput, "correct the marked fields"));
        }
        complete(self.visit, self.recipe.clone()).await.map(drop)
    }

    /// The schema of a form that has only `question`.
    fn schema(&self, question: &Question) -> Value {
        let mut field = json!({ "type": "string", "title": question.label, "description": question.hint() });
        if let Some(names) = self.choices(question) {
            field[OPTIONS] = json!(names);
        } else if question.connection.is_some() {
            field["description"] = json!("The list of connections is not available to you now. Type the name.");
        } else if question.kind == Kind::Lines {
            field["format"] = json!("textarea");
        } else if question.kind == Kind::Zone {
            field = json!({ "type": "string", "title": question.label, "x-choices": "zones" });
            field[OPTIONS] = json!(schedule::zones());
        }
        json!({ "type": "object", "required": [question.key], "properties": { question.key.as_str(): field } })
    }

    fn render(&self, error: Option<&Error>) -> Page {
        let recipe = &self.recipe;
        let form = html! {
            form #recipe.fields action={ (PATH) "/" (recipe.name) } data-new {
                @if let Some(error) = error { (notice::error(error, html! {})) }
                @if let Some(site) = self.visit.selected_site() { input type="hidden" name=(SITE) value=(site); }
                @for question in &recipe.questions { (self.field(question)) }
                div.buttons { button.main name=(OPEN) value="true" { "Open in the designer" } }
                p.hint { "Nothing runs until you choose Run or Deploy there." }
            }
        };

        let back = html! { a.button href=(self.visit.to(PATH)) { "All recipes" } };
        let content = html! {
            (parts::heading(&recipe.title, html! {}, back))
            div.columns.recipe { (parts::sheet("Your settings", form)) (parts::sheet("How it works", about(recipe))) }
        };
        Page::new(recipe.title.as_str(), content).with_script("recipes.js")
    }

    fn field(&self, question: &Question) -> Html {
        let schema = self.schema(question);
        let field = Form::new(&schema, "", "").render(&format!("recipe-{}", question.key), &self.filled);
        let Some(kind) = &question.connection else { return field };

        let (own, others) = self.of_type(kind);
        let chosen = own.iter().find(|connection| connection.name == self.answer(&question.key));
        let is_first = own.is_empty() && self.connections.is_some();
        html! {
            div.connection role="group" aria-label={ "Connection: " (question.label) } {
                (field)
                (new_connection::button(self.visit, self.answer(NAMESPACE), kind, "", "New connection"))
                @if is_first {
                    p.hint {
                        "This namespace has no such connection yet."
                        @if let Some(other) = others.first() { " The namespace " code { (other.namespace) } " has one." }
                        @if !self.visit.may(&connections::CREATE) { " Ask an operator to create it." }
                    }
                }
                @if let Some(obstacle) = chosen.and_then(|connection| connection.obstacle()) {
                    p.hint.obstacle {
                        (text::message(&text::capital(&obstacle))) ". "
                        a href=(self.visit.to("/connections")) target="_blank" { "Open the connections" }
                    }
                }
            }
        }
    }
}

fn about(recipe: &Recipe) -> Html {
    html! {
        p { (recipe.summary) }
        ol.recipe-steps {
            @for (number, step) in steps(recipe).into_iter().enumerate() {
                li { (icon(step)) @if number == 0 { (recipe.start.text) } @else { (step.title) } }
            }
        }
        @for warning in &recipe.warnings { p.warning { strong { "Warning: " } (text::message(warning)) } }
        @for note in &recipe.notes { p { (text::message(note)) } }
        p.quiet { "This command writes the workflow and its tests as files:" }
        (parts::copyable(&format!("fleetctl init --recipe {}", recipe.name)))
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn recipe_that_can_repeat_a_row_has_a_warning() {
        let is_warned =
            |name| super::about(&fleet_editor::recipes::find(name).unwrap()).into_string().contains("Warning: ");
        assert_eq!(["import-rows", "invoice-form", "approve-payment"].map(is_warned), [true, true, false]);
    }
}
