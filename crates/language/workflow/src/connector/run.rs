//! Runs the steps of an operation. Pure: a function of the caller performs each [`Action`].
//!
//! A request is sent again only if the service has refused its token or throttled it, or if it is safe to repeat. A throttled request
//! waits as long as its task has time.

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::media::essence;
use fleet_journal::error::is_type;
use serde_json::{Value, json};

use super::expression::Data;
use super::request::{Pages, Request, RequestStep};
use super::step::Step;
use super::{Connector, MODELS, Operation, is_built_in};
use crate::expr::template::to_text;
use crate::expr::{LARGE_VALUE_BYTES_MAX, Val};
use crate::machine::event::{ErrorObject, ProcessWarning};
use crate::machine::fault;
use crate::machine::schema::Schema;

/// Most requests of one operation, without repetitions.
const REQUESTS_MAX: u32 = 10_000;
/// Most repetitions after a failure of the service.
const FAILED_REPEATS_MAX: u32 = 2;
/// The first pause without `Retry-After`. Each further one is twice as long.
const FIRST_PAUSE_MS: u64 = 1_000;

/// What an operation needs from its robot.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// Send this request. The value is `{status, headers, content}`, for a download also with `size`.
    /// An unknown outcome is a `lost` error.
    Send(Box<Request>),
    /// Replace the file in `saveTo` with the body that has just arrived. The value describes the file.
    Save,
    /// Describe a file.
    Read {
        /// Its path.
        path: String,
        /// Whether the description has the content.
        has_content: bool,
    },
    /// Write a file.
    Write {
        /// Its path.
        path: String,
        /// Its content.
        base64: String,
    },
    /// Wait for these milliseconds. The value is `false` if the task has less time left.
    Pause(u64),
    /// The service has throttled the latest request, perhaps for these milliseconds. All callers of the connection wait.
    /// The value is `false` if the task has too little time left.
    Throttled(Option<u64>),
    /// Replace the access token of the latest request. The value is `false` if it had none.
    RenewToken,
    /// Give the task this warning.
    Warn(ProcessWarning),
}

/// The result of an [`Action`].
#[derive(Clone, Debug, Default)]
pub struct Reply {
    /// Its value.
    pub value: Value,
    /// The error that the status of a response stands for.
    pub status_error: Option<ErrorObject>,
}

impl From<Value> for Reply {
    fn from(value: Value) -> Self {
        Self { value, status_error: None }
    }
}

/// One call of an operation.
pub struct Run<'a> {
    connector: &'a Connector,
    perform: &'a mut dyn FnMut(Action) -> Result<Reply, ErrorObject>,
    data: Data,
    requests: u32,
    /// Whether a request that is not safe to repeat has succeeded.
    has_changed: bool,
    /// Whether a request with `startsOver` has failed in an outage.
    must_start_over: bool,
}

impl<'a> Run<'a> {
    /// A run for a connection with these `settings`.
    pub fn new(
        connector: &'a Connector,
        settings: &BTreeMap<String, String>,
        now_ms: u64,
        perform: &'a mut dyn FnMut(Action) -> Result<Reply, ErrorObject>,
    ) -> Self {
        let data = Data { connection: json!(settings).into(), steps: json!({}).into(), now_ms, ..Data::default() };
        Self { connector, perform, data, requests: 0, has_changed: false, must_start_over: false }
    }

    /// Reads `url`, to find out whether the service accepts the connection.
    ///
    /// # Errors
    /// That of the service.
    pub fn test(mut self, url: &str) -> Result<(), ErrorObject> {
        self.exchange(&RequestStep::get(url))
    }

    /// The output of the operation `name`.
    ///
    /// # Errors
    /// If the `arguments` do not fit, or a step fails.
    pub fn call(
        mut self,
        name: &str,
        arguments: Value,
        check_size: impl Fn(&Value) -> Result<(), ErrorObject>,
    ) -> Result<Value, ErrorObject> {
        let connector = self.connector;
        let operation = connector.operation(name).ok_or_else(|| {
            let names: Vec<&str> = connector.operations.iter().map(|(name, _)| name.as_str()).collect();
            let known = names.join(", ");
            fault::configuration(format!(
                "the connector `{}` has no operation `{name}`; use one of {known}",
                connector.name
            ))
        })?;

        refuse_null_selectors(&arguments, &operation.input)?;
        self.data.arguments = with_defaults(arguments, &operation.input).into();
        check(&operation.input, &self.data.arguments, &format!("`with` of `{}.{name}`", connector.name))?;

        let output = self.steps_until_settled(operation).map(|output| output.to_json());
        output.and_then(|output| check_size(&output).map(|()| output)).map_err(|error| match self.has_changed {
            // A retry of the task would repeat that change.
            true if !error.is_lost() => lost("the operation has failed after a change at the service", &error),
            _ => error,
        })
    }

    /// Runs the steps, and again from the first one if a request has asked for that.
    fn steps_until_settled(&mut self, operation: &Operation) -> Result<Val, ErrorObject> {
        let mut repeats = 0;
        loop {
            let output = self.steps(operation);
            if !std::mem::take(&mut self.must_start_over)
                || self.has_changed
                || !self.pause_after_failure(&mut repeats)?
            {
                return output;
            }
            self.data.steps = json!({}).into();
        }
    }

    /// Waits before the next of a few `repeats`. Returns false if there is none.
    fn pause_after_failure(&mut self, repeats: &mut u32) -> Result<bool, ErrorObject> {
        let pause = Action::Pause(FIRST_PAUSE_MS << *repeats);
        *repeats += 1;
        Ok(*repeats <= FAILED_REPEATS_MAX && (self.perform)(pause)?.value == true)
    }

    fn steps(&mut self, operation: &Operation) -> Result<Val, ErrorObject> {
        let mut named = Vec::new();
        let mut last = Val::Null;
        for step in &operation.steps {
            if let Some(condition) = &step.condition
                && !self.data.value(condition)?.is_truthy()
            {
                continue;
            }
            last = self.for_each(step)?;
            named.extend(step.name.as_deref().map(|name| (name, last.clone())));
            self.data.steps = Val::from_members(named.iter().cloned());
        }
        operation.output.as_ref().map_or(Ok(last), |output| self.data.value(output))
    }

    fn for_each(&mut self, step: &Step) -> Result<Val, ErrorObject> {
        let Some(each) = &step.each else { return self.step(step) };
        let mut results = Val::from_items([]);
        for item in self.data.list(each, "each")?.unwrap_or_default() {
            self.data.item = item;
            collect(&mut results, self.step(step)?)?;
        }
        self.data.item = Val::Null;
        Ok(results)
    }

    fn step(&mut self, step: &Step) -> Result<Val, ErrorObject> {
        let data = &self.data;
        let action = match step {
            Step { request: Some(request), .. } => return self.request(request),
            Step { file: Some(file), .. } => {
                Action::Read { path: data.text(&file.path, "path")?, has_content: file.content }
            }
            Step { write: Some(file), .. } => {
                Action::Write { path: data.text(&file.path, "path")?, base64: data.text(&file.base64, "base64")? }
            }
            Step { check: Some(rule), .. } => {
                let value = data.value(&rule.value)?;
                return check(&data.value(&rule.schema)?.to_json(), &value, &rule.what).map(|()| value);
            }
            Step { fail: Some(fail), .. } => {
                let slug = fail.slug.as_deref().unwrap_or("validation");
                let message = to_text(&data.value(&fail.message)?);
                return Err(ErrorObject::standard(slug, fail.status.unwrap_or(400), self.title(), message));
            }
            Step { set, .. } => return data.optional(set.as_ref()),
        };
        Ok((self.perform)(action)?.value.into())
    }

    fn title(&self) -> String {
        format!("{} failed", self.connector.name)
    }

    fn unexpected(&self, why: &str) -> ErrorObject {
        ErrorObject::standard("communication", 502, self.title(), format!("unexpected response: {why}"))
    }

    /// The `error` of an expression that reads a response. Users cannot change the expressions of a built-in connector.
    fn unreadable(&self, error: ErrorObject) -> ErrorObject {
        if is_built_in(&self.connector.name) {
            self.unexpected(error.detail.as_deref().unwrap_or_default())
        } else {
            error
        }
    }

    fn request(&mut self, step: &RequestStep) -> Result<Val, ErrorObject> {
        if let Some(pages) = &step.pages {
            let list = self.pages(step, pages);
            self.data.page = Val::Null;
            return list;
        }
        self.exchange(step)?;
        match &step.output {
            Some(output) => self.data.value(output).map_err(|error| self.unreadable(error)),
            None => Ok(self.data.response.get("content").cloned().unwrap_or_default()),
        }
    }

    fn pages(&mut self, step: &RequestStep, pages: &Pages) -> Result<Val, ErrorObject> {
        let mut room = match self.data.optional(pages.limit.as_ref())?.to_json() {
            Value::Null => u64::MAX,
            limit => limit.as_u64().ok_or_else(|| fault::expression("`limit` must give a whole number"))?,
        };
        let mut items = Val::from_items([]);
        let mut seen = BTreeSet::new();
        let has_more = 'pages: loop {
            self.exchange(step)?;
            let page = self.data.list(&pages.items, "items").map_err(|error| self.unreadable(error))?;
            let page = page.ok_or_else(|| {
                fault::expression("a page has no `items`; if the service omits empty lists, add `// []` to them")
            })?;
            for item in page {
                let Some(left) = room.checked_sub(1) else { break 'pages true };
                room = left;
                collect(&mut items, item)?;
            }

            self.data.page = self.data.value(&pages.next).map_err(|error| self.unreadable(error))?;
            let has_next = self.data.page.is_truthy() && self.data.page.as_text() != Some("");
            if !has_next || room == 0 {
                break has_next;
            }
            if !seen.insert(to_text(&self.data.page)) {
                return Err(fault::runtime("the service has named the same page twice, so the list would never end"));
            }
        };
        Ok(Val::from_members([("items", items), ("more", Val::Bool(has_more))]))
    }

    /// Sends a request until it succeeds or must not be repeated, and sets `$response`.
    fn exchange(&mut self, step: &RequestStep) -> Result<(), ErrorObject> {
        if self.requests == REQUESTS_MAX {
            return Err(fault::runtime(format!("an operation has at most {REQUESTS_MAX} requests; ask for less")));
        }
        let request = step.evaluate(&self.data, self.requests)?;
        self.requests += 1;

        let is_repeatable = step.is_repeatable_with(&self.data)?;
        let mut repeats = 0;
        while let Err(error) = self.attempt_with_renewal(step, &request) {
            let error = classify(error, is_repeatable);
            let asked_ms = error.response.as_ref().and_then(|response| response.retry_after_ms);
            let is_outage =
                is_repeatable && matches!(error.status, 500 | 502..=504 | 529) && is_type(&error, "communication");
            // A model that is overloaded or still loading rarely says for how long.
            let is_overloaded =
                matches!(error.status, 503 | 529) && (asked_ms.is_some() || self.connector.name == MODELS);
            let is_throttled = error.response.is_some() && (error.status == 429 || is_outage && is_overloaded);

            self.must_start_over = is_outage && step.starts_over;
            let goes_on = match is_throttled {
                _ if self.must_start_over => false,
                true => (self.perform)(Action::Throttled(asked_ms))?.value == true,
                false => is_outage && self.pause_after_failure(&mut repeats)?,
            };
            if !goes_on {
                return Err(error);
            }
        }
        self.has_changed |= !is_repeatable;

        self.require_confirmation(step)?;
        match self.status() {
            Some(200..=299) if request.save_to.is_some() => self.save(step),
            Some(200..=299) if !request.is_anonymous => self.refuse_web_page(),
            _ => Ok(()),
        }
    }

    /// A gateway or a wrong address may respond with success, too.
    fn require_confirmation(&self, step: &RequestStep) -> Result<(), ErrorObject> {
        let Some(condition) = &step.confirm else { return Ok(()) };
        let Connector { name, title, .. } = self.connector;
        match self.data.value(condition) {
            Ok(verdict) if verdict.is_truthy() => Ok(()),
            Err(error) if !is_built_in(name) => Err(error),
            _ => {
                let service = if title.is_empty() { name } else { title };
                Err(self.unexpected(&format!("it is not from {service}; check the address in the connection")))
            }
        }
    }

    fn status(&self) -> Option<u16> {
        u16::try_from(self.data.response.get("status")?.to_json().as_u64()?).ok()
    }

    /// Keeps the download, whose description becomes the content of `$response`.
    fn save(&mut self, step: &RequestStep) -> Result<(), ErrorObject> {
        let mut response = self.data.response.to_json();
        let is_unchecked = self.connector.error.is_some() && !self.is_accepted(step) && may_hide_error(&response);

        response["content"] = (self.perform)(Action::Save)?.value;
        self.data.response = response.into();
        if is_unchecked {
            (self.perform)(Action::Warn(ProcessWarning::UncheckedDownload))?;
        }
        Ok(())
    }

    fn is_accepted(&self, step: &RequestStep) -> bool {
        self.status().is_some_and(|status| step.accept.contains(&status))
    }

    /// The services of the built-in connectors send no web pages, but a proxy or a wrong address does.
    fn refuse_web_page(&self) -> Result<(), ErrorObject> {
        let Connector { name, title, .. } = self.connector;
        let response = &self.data.response;
        let content_type = response.get("headers").and_then(|headers| headers.get("content-type")?.as_text());
        let is_page = content_type.is_some_and(|value| essence(value) == "text/html")
            && response.get("content").and_then(Val::as_text).is_some_and(|text| text.contains('<'));

        // `llm` checks each reply itself, and has more specific advice.
        if is_page && is_built_in(name) && name != "llm" {
            return Err(
                self.unexpected(&format!("a web page that is not from {title}; check the address in the connection"))
            );
        }
        Ok(())
    }

    /// The robot itself renews a token after the status 401. Only the connector finds a refusal in another response.
    fn attempt_with_renewal(&mut self, step: &RequestStep, request: &Request) -> Result<(), ErrorObject> {
        let Err(error) = self.attempt(step, request) else { return Ok(()) };
        let has_other_status = self.data.response.get("status").is_some_and(|status| status.to_json() != 401);
        if error.status == 401 && has_other_status && (self.perform)(Action::RenewToken)?.value == true {
            return self.attempt(step, request);
        }
        Err(error)
    }

    fn attempt(&mut self, step: &RequestStep, request: &Request) -> Result<(), ErrorObject> {
        let Reply { value, status_error } = (self.perform)(Action::Send(Box::new(request.clone())))?;
        self.data.response = value.into();
        if self.is_accepted(step) {
            return Ok(());
        }

        match (self.data.optional(self.connector.error.as_ref()), status_error) {
            (Ok(found), status_error) if found.is_truthy() => Err(self.found_error(&found, status_error)),
            // A proxy's error page need not have the form that the expression expects.
            (_, Some(error)) => Err(error),
            (Err(error), None) if request.save_to.is_none() => {
                Err(lost("the response is not one of the service", &error))
            }
            (Err(error), None) => Err(lost(
                "nothing was saved, because the connector's `error` fails for the download; \
                 correct it, or add `accept: [200]` to the request",
                &error,
            )),
            (Ok(_), None) => Ok(()),
        }
    }

    /// The error that the connector has `found` in a response: a message, or `{message, status, retryAfter}`.
    fn found_error(&self, found: &Val, status_error: Option<ErrorObject>) -> ErrorObject {
        let number = |key: &str| found.get(key)?.to_json().as_f64();
        let status = number("status").map(|status| status as u16).or(status_error.as_ref().map(|error| error.status));
        let message = to_text(found.get("message").unwrap_or(found));

        let mut response = status_error.and_then(|error| error.response).unwrap_or_default();
        response.retry_after_ms =
            number("retryAfter").map(|seconds| (seconds * 1_000.0) as u64).or(response.retry_after_ms);
        let error = ErrorObject::standard("communication", status.unwrap_or(400), self.title(), message);
        ErrorObject { response: Some(response), ..error }
    }
}

/// Whether `response` lacks the content of its download, which has a format that services use for their errors.
fn may_hide_error(response: &Value) -> bool {
    let media_type = essence(response["headers"]["content-type"].as_str().unwrap_or("text/plain"));
    let lacks_content = response["size"] != 0 && (response["content"].is_null() || response["content"] == "");
    lacks_content && ["json", "xml", "html", "plain"].into_iter().any(|format| media_type.ends_with(format))
}

/// Gives the type `lost` to exactly those errors after which a repetition could do harm.
fn classify(error: ErrorObject, is_repeatable: bool) -> ErrorObject {
    // A service that breaks down or points to another page, or a gateway that gives up, does not say whether the work was done.
    let is_in_doubt = error.is_lost() || error.response.is_some() && matches!(error.status, 302 | 303 | 500..);
    match (is_in_doubt, is_repeatable) {
        (true, false) => lost("the service may have done the work; check that before a retry", &error),
        (true, true) => {
            let slug = if error.status == 408 { "timeout" } else { "communication" };
            ErrorObject { type_uri: format!("{}{slug}", ErrorObject::TYPE_BASE), ..error }
        }
        (false, _) => error,
    }
}

fn lost(reason: &str, cause: &ErrorObject) -> ErrorObject {
    let detail = format!("{reason}: {}", cause.detail.as_deref().unwrap_or_default());
    ErrorObject { response: cause.response.clone(), ..ErrorObject::standard("lost", 500, "outcome not known", detail) }
}

fn collect(list: &mut Val, item: Val) -> Result<(), ErrorObject> {
    list.push(item);
    match list.bytes() > LARGE_VALUE_BYTES_MAX {
        true => Err(fault::runtime("the list is too large for the result of a task; set a limit or a filter")),
        false => Ok(()),
    }
}

fn check(schema: &Value, value: &Val, what: &str) -> Result<(), ErrorObject> {
    let schema = Schema::compile_form(schema).map_err(fault::configuration)?;
    schema.check(value).map_err(|why| fault::validation(format!("{what} does not fit: {why}")))
}

/// Missing data must not widen a search or select another target. The schema of `omitIfNull` lists the arguments that would.
fn refuse_null_selectors(arguments: &Value, schema: &Value) -> Result<(), ErrorObject> {
    let selectors = schema["properties"]["omitIfNull"]["items"]["enum"].as_array().into_iter().flatten();
    let refused = selectors
        .filter(|&name| !arguments["omitIfNull"].as_array().is_some_and(|omitted| omitted.contains(name)))
        .filter_map(Value::as_str)
        .find(|&name| arguments.get(name).is_some_and(Value::is_null));

    let Some(name) = refused else { return Ok(()) };
    Err(fault::validation(format!(
        "`{name}` is null, but it selects what the call works on; give it a value, or list it in `omitIfNull`"
    )))
}

/// The `arguments` that are not `null`, and the defaults of the others.
fn with_defaults(mut arguments: Value, schema: &Value) -> Value {
    let Some(given) = arguments.as_object_mut() else { return arguments };
    given.retain(|_, value| !value.is_null());
    for (name, property) in schema["properties"].as_object().into_iter().flatten() {
        if let Some(default) = property.get("default") {
            given.entry(name).or_insert_with(|| default.clone());
        }
    }
    arguments
}
