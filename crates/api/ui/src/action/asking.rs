//! Shows the form of an action, and runs the action.

use axum::body::Body;
use axum::response::{IntoResponse, Redirect, Response};
use fleet_core::{Digest, Error, ErrorKind};
use fleet_operations::AnyOperation;
use fleet_protocol::ui::{HOME, is_own_address};
use maud::{Html, html};
use serde_json::{Map, Value, json};

use super::running::Outcome;
use super::{Action, BACK, Reversal, choices, find, fixed, input};
use crate::address::Address;
use crate::fields::plain;
use crate::page::{Page, respond};
use crate::pages::jobs;
use crate::parts::form::{self, Filled, Form};
use crate::parts::{self, notice, text};
use crate::visit::{DONE, SITE, Visit};

/// The field with the texts that a form showed at first. A save must not revert what others have changed since then.
const SHOWN: &str = "shown";
/// The button that shows the form again, and runs nothing.
const PREVIEW: &str = "preview";
/// The field with the settings that the preview describes.
const PREVIEWED: &str = "previewed";

/// The settings in `filled` that determine a preview.
fn settings_of(filled: &Filled) -> String {
    let settings =
        filled.iter().filter(|(name, text)| name.starts_with('/') && !["", "false"].contains(&text.as_str()));
    // A browser sends each line break of a text as two characters.
    let settings = settings.map(|(name, text)| (name, text.replace("\r\n", "\n")));
    Digest::of(format!("{:?}", settings.collect::<Vec<_>>()).as_bytes()).to_string()
}

/// The action of a request.
struct Asked<'a> {
    visit: &'a Visit,
    action: &'static Action,
    operation: &'static AnyOperation,
    fixed: Map<String, Value>,
    /// The schemas of `fields` and `more_fields`.
    schemas: [Value; 2],
    /// Whether the input of a workflow has a field for each of its members.
    has_inputs: bool,
}

impl<'a> Asked<'a> {
    fn of(visit: &'a Visit) -> Result<Self, Error> {
        let action = find(visit.segment("action"))
            .ok_or_else(|| Error::new(ErrorKind::NotFound, "this action does not exist"))?;
        let operation = AnyOperation::named(action.operation().name)?;
        action.check(visit)?;
        let is_fixable = |name: &str| action.fixable.contains(&name) || operation.path.contains(&format!("{{{name}}}"));
        let (fixed, keywords) =
            (input::typed(&operation.input, &fixed(&visit.here()), is_fixable)?, (action.keywords)());
        let schemas = [action.fields, action.more_fields].map(|names| {
            let open: Vec<&str> = names.iter().copied().filter(|name| !fixed.contains_key(*name)).collect();
            input::form_schema(&operation.input, &open, &keywords)
        });
        Ok(Self { visit, action, operation, fixed, schemas, has_inputs: false })
    }

    /// Adds the fleet's choices, for a form with these texts. An existing input may have members that its schema lacks, so
    /// it stays one text.
    async fn with_choices(mut self, filled: &Filled) -> Self {
        let entered = filled.get("/workflow").map_or("", String::as_str);
        let workflow = self.fixed.get("workflow").and_then(Value::as_str).unwrap_or(entered).to_owned();
        let is_typed = filled.get("/input").is_some_and(|text| !text.trim().is_empty());
        for schema in &mut self.schemas {
            Box::pin(choices::offer(self.visit, schema)).await;
            if self.action.current.is_none() && !is_typed {
                self.has_inputs |= Box::pin(choices::ask_for_inputs(self.visit, schema, &workflow)).await;
            }
        }
        self
    }

    fn forms(&self) -> [Form<'_>; 2] {
        self.schemas.each_ref().map(|schema| Form::new(schema, "", ""))
    }

    /// The texts of all fields before the visitor changes them.
    async fn filled(&self) -> Result<Filled, Error> {
        let Some(current) = self.action.current else {
            return Ok(self.forms().iter().flat_map(|form| form.filled(&Value::Null)).collect());
        };
        let current = current.read(self.visit, &self.fixed).await?;
        let mut filled: Filled = self.forms().iter().flat_map(|form| form.filled(&current)).collect();
        filled.insert(SHOWN.to_owned(), json!(filled).to_string());
        Ok(filled)
    }

    /// The input of the operation for a form with these texts.
    async fn input(&self, filled: &Filled) -> Result<Map<String, Value>, Error> {
        let before = match filled.get(SHOWN).and_then(|shown| serde_json::from_str(shown).ok()) {
            _ if self.action.current.is_some() && self.action.preview.is_some() => Filled::new(),
            Some(shown) => shown,
            None => self.filled().await?,
        };
        if !self.has_inputs && filled.keys().any(|name| name.starts_with("/input/")) {
            let error = Error::new(ErrorKind::Unavailable, "cannot read the inputs that the workflow takes");
            return Err(error.with_next_step("Enter the input again."));
        }
        let mut input = self.fixed.clone();
        for (form, names) in self.forms().iter().zip([self.action.fields, self.action.more_fields]) {
            let entered = form.read(filled)?;
            input.extend(input::changes(&form.read_valid(&before), &entered, names));
            // The defaults of a workflow's schema are not those of the operation.
            if self.has_inputs && entered["input"].is_object() {
                input.insert("input".to_owned(), entered["input"].clone());
            }
        }
        (self.action.prepare)(&mut input);
        if let Some((name, _)) = input.iter().find(|(_, value)| value.is_null()) {
            let error = Error::new(ErrorKind::InvalidInput, format!("`{name}` cannot be emptied"));
            return Err(error.with_next_step("Enter another value, or delete the object and create it again."));
        }
        Ok(input)
    }

    /// Runs the action with the posted fields.
    async fn run(&self, filled: &Filled) -> Result<Outcome, Error> {
        let (input, mut sent) = (self.input(filled).await?, filled.clone());
        sent.extend(input.iter().filter_map(|(name, value)| Some((name.clone(), value.as_str()?.to_owned()))));
        self.action.runs.run(self.visit, input, &sent).await
    }

    /// The site and all fixed input.
    fn objects(&self) -> Html {
        let site = self.operation.input["properties"].get(SITE).map_or("", |_| self.visit.query(SITE));
        let mut facts = vec![(text::capital(SITE), text::name(site))];
        for (name, value) in &self.fixed {
            match value {
                Value::Object(members) => {
                    facts.extend(members.iter().map(|(name, value)| (text::capital(name), text::name(&plain(value)))));
                }
                Value::Array(items) if items.len() > 3 => {
                    facts.push((
                        text::capital(name),
                        html! { details { summary { (items.len()) " selected" } (plain(value)) } },
                    ));
                }
                _ => facts.push((text::capital(name), text::name(&plain(value)))),
            }
        }
        parts::facts(facts.iter().map(|(label, value)| (label.as_str(), value.clone())))
    }

    /// The command that does the same. Changes of many jobs have one for each verb.
    fn command(&self) -> Option<String> {
        match self.action.id.strip_prefix("jobs_") {
            Some(verb @ ("resolve" | "discard")) => Some(format!("fleetctl deadletter {verb}")),
            Some(verb) => Some(format!("fleetctl job {verb}")),
            None => self.operation.command(),
        }
    }

    async fn form(&self, filled: &Filled, error: Option<&Error>) -> Page {
        let count = jobs::matching(self.visit, self.action.id, self.fixed.get("filter")).await;
        let (visit, action, [fields, more]) = (self.visit, self.action, self.forms());
        let preview = match action.preview {
            Some(preview) => Some(preview(visit, self.input(filled).await).await),
            None => None,
        };
        let previewed = settings_of(filled);
        let (here, mut filled) = (visit.here(), filled.clone());
        if self.has_inputs && filled.contains_key(PREVIEW) {
            filled = fields.filled(&Value::Null).into_iter().chain(filled).collect();
        }
        let is_at_field = error.is_some_and(|error| fields.blame(error, &mut filled));
        let is_at_more = !is_at_field && error.is_some_and(|error| more.blame(error, &mut filled));
        let general = error.filter(|_| !is_at_field && !is_at_more);
        let is_open = is_at_more || general.is_some() || (preview.is_some() && filled.contains_key(PREVIEW));
        let follows_workflow = action.current.is_none() && action.fields.contains(&"input");
        let consequence = if let Reversal::Final(consequence) = action.reversal { Some(consequence) } else { None };
        let content = html! {
            form.ask method="post" action=(here) data-new[action.current.is_none()] data-follows-workflow[follows_workflow] {
                (visit.token_field())
                @if let Some(shown) = filled.get(SHOWN) { input type="hidden" name=(SHOWN) value=(shown); }
                h1 { (action.title) }
                @if let Some(error) = general { (notice::error(error, html! {})) }
                (self.objects())
                (count)
                @if let Some(consequence) = consequence { p { (text::message(consequence)) " " strong { "This is final." } } }
                (fields.render("ask", &filled))
                @if !action.more_fields.is_empty() {
                    details open[is_open] { summary { "More settings" } (more.render("ask-more", &filled)) }
                }
                @if let Some(preview) = &preview { input type="hidden" name=(PREVIEWED) value=(previewed); (preview) }
                div.buttons {
                    button.main.danger[consequence.is_some() && preview.is_none()] { (action.title) }
                    @if preview.is_some() { button name=(PREVIEW) value="true" { "Update the preview" } }
                    a.button href=(back(visit)) data-close { "Back" }
                }
                @if let Some(command) = self.command() { p.hint { "On the command line: " code { (command) } } }
            }
        };
        let page = Page::new(action.title, content);
        error.into_iter().fold(page, Page::failing)
    }
}

/// The page with the button.
pub(crate) fn back(visit: &Visit) -> Address {
    Address::new(Some(visit.query(BACK)).filter(|back| is_own_address(back)).unwrap_or(HOME))
}

pub(super) async fn ask(visit: Visit) -> Response {
    let page = async {
        let asked = Asked::of(&visit)?.with_choices(&Filled::new()).await;
        Ok(asked.form(&asked.filled().await?, None).await)
    };
    respond(&visit, page.await).await
}

pub(super) async fn run(visit: Visit, body: Body) -> Response {
    let (asked, filled) =
        match async { Ok((Asked::of(&visit)?, form::posted(&fleet_http_server::read_body(body).await?))) }.await {
            Ok(read) => read,
            Err(error) => return respond(&visit, Err(error)).await,
        };
    let asked = asked.with_choices(&filled).await;
    if filled.contains_key(PREVIEW) {
        return respond(&visit, Ok(asked.form(&filled, None).await)).await;
    }
    if filled.get(PREVIEWED).is_some_and(|previewed| *previewed != settings_of(&filled)) {
        let error = Error::new(ErrorKind::FailedPrecondition, "nothing has run, because the settings have changed")
            .with_next_step("Check the new preview, and confirm it.");
        return respond(&visit, Ok(asked.form(&filled, Some(&error)).await)).await;
    }
    let action = asked.action;
    let next = match asked.run(&filled).await {
        Err(error) => return respond(&visit, Ok(asked.form(&filled, Some(&error)).await)).await,
        Ok(Outcome::Shown(output)) => {
            let content = html! {
                div.ask { h1 { (action.done) } (output) div.buttons { a.button href=(back(&visit)) { "Back" } } }
            };
            return respond(&visit, Ok(Page::new(action.done, content))).await;
        }
        Ok(Outcome::Opened(address)) => address,
        Ok(Outcome::Back) => back(&visit),
    };
    let here = visit.here();
    let done = fixed(&here).into_iter().fold(Address::new(action.id), |done, (name, value)| done.and(name, value));
    Redirect::to(&next.with(DONE, done).to_string()).into_response()
}
