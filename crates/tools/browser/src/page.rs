//! The current tab during one call: commands, scripts and repeated attempts, all within the call's time limit.

use std::cell::RefCell;
use std::path::Path;
use std::rc::Rc;
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use fleet_tool_server::{Failure, FailureKind};
use serde_json::{Value, json};

use super::connection::{Connection, Problem};
use super::model::{Command, Model, Target, text};
use super::script;
use super::selector::{self, Locator, Selector};

/// The time after the limit in which an attempt may still end. It separates a missing element from a page that hangs.
const GRACE: Duration = Duration::from_secs(3);
const PAUSE: Duration = Duration::from_millis(50);

/// The function that runs in pages. User text reaches it only as an argument.
const SCRIPT: &str = concat!(
    "function (operation, argument) {\n",
    include_str!("script/dom.js"),
    include_str!("script/text.js"),
    include_str!("script/matching.js"),
    include_str!("script/labels.js"),
    include_str!("script/names.js"),
    include_str!("script/layers.js"),
    include_str!("find.js"),
    include_str!("choose.js"),
    include_str!("operations.js"),
    // The files of single tools have two scopes of their own, so their names cannot replace others.
    "(() => {\n",
    include_str!("table/cells.js"),
    include_str!("table/parts.js"),
    include_str!("table/viewport.js"),
    include_str!("table/view.js"),
    include_str!("table/surroundings.js"),
    include_str!("table/loading.js"),
    include_str!("table/pager.js"),
    include_str!("table/stitch.js"),
    include_str!("table/watch.js"),
    include_str!("table/columns.js"),
    include_str!("table/wheel.js"),
    include_str!("table/scan.js"),
    include_str!("table/operations.js"),
    "})();\n(() => {\n",
    include_str!("dragging.js"),
    include_str!("scrolling.js"),
    include_str!("snapshot.js"),
    include_str!("submission.js"),
    include_str!("one_time_code/fields.js"),
    include_str!("sign_in/storage.js"),
    "})();\n",
    "return run(operation, argument);\n}"
);
pub(super) static LINKED_SCRIPT: LazyLock<String> = LazyLock::new(|| script::link(SCRIPT));

pub(super) struct Page<'a> {
    pub(super) connection: &'a Connection,
    /// The folder of the browser's downloads.
    pub(super) downloads: &'a Path,
    limit: Duration,
    pub(super) deadline: Instant,
    /// The description of the element that the call's arguments name. The copies with another limit share it.
    pub(super) element: Rc<RefCell<Option<Value>>>,
}

/// The document of one frame. Scripts run in an isolated world, whose built-in functions the page cannot replace.
pub(super) struct Scope {
    pub(super) session: String,
    pub(super) frame: String,
    context: Value,
}

/// A document with the way to it. Each scope remembers the element that it last found.
pub(super) struct Place {
    pub(super) tab: Target,
    /// The documents around it, the outermost first.
    pub(super) outer: Vec<Scope>,
    pub(super) scope: Scope,
}

/// What a call does with its element. A dialog hides an element from an action, but its text can still be read.
#[derive(Clone, Copy, PartialEq)]
enum Purpose {
    Action,
    Observation,
}

impl<'a> Page<'a> {
    pub(super) fn new(connection: &'a Connection, downloads: &'a Path, limit: Duration) -> Self {
        Self { connection, downloads, limit, deadline: Instant::now() + limit, element: Rc::default() }
    }

    /// The same page with a limit that begins now.
    pub(super) fn within(&self, limit: Duration) -> Self {
        Self { element: Rc::clone(&self.element), ..Self::new(self.connection, self.downloads, limit) }
    }

    /// The same page with its whole limit again.
    pub(super) fn renewed(&self) -> Self {
        self.within(self.limit)
    }

    pub(super) fn command(&self, session: &str, method: &'static str, parameters: Value) -> Result<Value, Problem> {
        self.connection.request(Command::new(session, method, parameters), self.deadline + GRACE)
    }

    /// See [`Command::probe`].
    pub(super) fn probe(&self, session: &str) -> Result<(), Problem> {
        self.connection.request(Command::probe(session), self.deadline + GRACE).map(drop)
    }

    pub(super) fn browser_command(&self, method: &'static str, parameters: Value) -> Result<Value, Problem> {
        self.command("", method, parameters)
    }

    /// A command to the browser about the context that has the tabs.
    pub(super) fn context_command(&self, method: &'static str, parameters: Value) -> Result<Value, Problem> {
        self.browser_command(method, self.connection.model(|model| model.in_context(parameters)))
    }

    /// Repeats `attempt` while it is pending, at least once.
    pub(super) fn poll<T>(&self, mut attempt: impl FnMut() -> Result<T, Problem>) -> Result<T, Problem> {
        loop {
            match attempt() {
                Err(Problem::Pending(failure)) if Instant::now() >= self.deadline => {
                    return Err(Problem::Pending(self.expired(failure.kind, &failure.message)));
                }
                Err(Problem::Pending(_)) => self.pause(),
                result => return result,
            }
        }
    }

    /// Waits between two attempts.
    pub(super) fn pause(&self) {
        std::thread::sleep(PAUSE);
    }

    /// Waits for events until `probe` returns a value. `state` describes the situation until then.
    pub(super) fn until<T>(&self, state: &str, probe: impl FnMut(&mut Model) -> Option<T>) -> Result<T, Failure> {
        self.connection.wait(self.deadline, probe)?.ok_or_else(|| self.expired(FailureKind::Timeout, state))
    }

    fn expired(&self, kind: FailureKind, state: &str) -> Failure {
        // Waiting longer is no advice for a wrong argument.
        if kind == FailureKind::Invalid {
            return Failure::invalid(state);
        }
        Failure::new(kind, format!("{state} after {} s", self.limit.as_secs_f64()))
    }

    pub(super) fn tab(&self) -> Result<Target, Failure> {
        match self.connection.model(|model| model.current().cloned()) {
            Some(tab) if tab.has_crashed => Err(crashed()),
            Some(tab) => Ok(tab),
            None => Err(Failure::new(FailureKind::Lost, "all tabs are closed; start again with `browser.open`")),
        }
    }

    /// The document inside these nested frames.
    pub(super) fn enter(&self, frames: &[Selector]) -> Result<Place, Problem> {
        let tab = self.tab()?;
        let mut place = Place { scope: self.scope(&tab.session, &tab.id)?, outer: Vec::new(), tab };
        for selector in frames {
            self.choose(&place.scope, selector, Purpose::Observation, &["frame"])?;
            let frame = text(&self.node(&place.scope, "globalThis.chosen")?["frameId"]);
            let own = self.connection.model(|model| model.target(&frame).map(|target| target.session.clone()));
            let inner = self.scope(own.as_ref().unwrap_or(&place.scope.session), &frame)?;
            place.outer.push(std::mem::replace(&mut place.scope, inner));
        }
        Ok(place)
    }

    /// Finds an element that meets `needs`, which `operations.js` defines.
    pub(super) fn find(&self, locator: &Locator, needs: &[&str]) -> Result<Place, Problem> {
        self.find_for(Purpose::Observation, locator, needs)
    }

    /// Like [`Self::find`], for an element that receives input.
    pub(super) fn find_for_action(&self, locator: &Locator, needs: &[&str]) -> Result<Place, Problem> {
        self.find_for(Purpose::Action, locator, needs)
    }

    fn find_for(&self, purpose: Purpose, locator: &Locator, needs: &[&str]) -> Result<Place, Problem> {
        let place = self.enter(&locator.frames)?;
        let selector = locator.element.as_ref().ok_or_else(selector::missing)?;
        let description = self.choose(&place.scope, selector, purpose, needs)?;
        if selector.is_subject {
            self.element.replace(Some(description));
        }
        Ok(place)
    }

    /// Makes the only match the element of `scope`, and returns its description.
    fn choose(&self, scope: &Scope, selector: &Selector, purpose: Purpose, needs: &[&str]) -> Result<Value, Problem> {
        self.run(scope, "find", json!({"selector": selector, "isAction": purpose == Purpose::Action, "needs": needs}))
    }

    /// Runs an operation of `operations.js`.
    pub(super) fn run(&self, scope: &Scope, operation: &str, argument: Value) -> Result<Value, Problem> {
        let parameters = json!({
            "functionDeclaration": *LINKED_SCRIPT,
            "executionContextId": scope.context,
            "arguments": [{"value": operation}, {"value": argument}],
            "returnByValue": true,
        });
        let mut response = self.command(&scope.session, "Runtime.callFunctionOn", parameters)?;
        if let Some(error) = exception(&response) {
            return Err(Problem::pending(FailureKind::Failed, format!("cannot inspect the page: {error}")));
        }
        let result = &mut response["result"]["value"];
        let message = text(&result["message"]);
        match result["problem"].as_str() {
            Some("missing") => Err(Problem::pending(FailureKind::NotFound, message)),
            // A page may show its old and its new content for a moment.
            Some("ambiguous") => Err(Problem::pending(FailureKind::Invalid, message)),
            Some("waiting") => Err(Problem::pending(FailureKind::Timeout, message)),
            Some(_) => Err(Failure::invalid(message).into()),
            None => Ok(result["value"].take()),
        }
    }

    /// The browser's description of the node that a constant `expression` returns.
    pub(super) fn node(&self, scope: &Scope, expression: &'static str) -> Result<Value, Problem> {
        let parameters = json!({"expression": expression, "contextId": scope.context});
        let object =
            json!({"objectId": self.command(&scope.session, "Runtime.evaluate", parameters)?["result"]["objectId"]});
        let described = self.command(&scope.session, "DOM.describeNode", object.clone());
        self.connection.send(Command::new(&scope.session, "Runtime.releaseObject", object));
        Ok(described?["node"].take())
    }

    /// Ends an action: notes its element, and lets the document run its queued tasks, such as the submission of a form.
    pub(super) fn yield_to(&self, scope: &Scope) -> Result<(), Failure> {
        // Unlike a timer, a task also runs in a sandboxed frame without scripts.
        let expression = "globalThis.actedOn = globalThis.chosen, globalThis.actedAt = performance.now(), \
                          scheduler.postTask(() => {}, {priority: 'background'})";
        self.await_promise(scope, expression)
    }

    /// Waits until the document is drawn again, because it learns of scrolling only then. A hidden one is never drawn.
    pub(super) fn await_drawing(&self, scope: &Scope) -> Result<(), Failure> {
        let expression = "new Promise((done) => { requestAnimationFrame(() => requestAnimationFrame(done)); \
                          scheduler.postTask(done, {delay: 500}); })";
        self.await_promise(scope, expression)
    }

    /// The wait also ends if the document is gone.
    fn await_promise(&self, scope: &Scope, expression: &'static str) -> Result<(), Failure> {
        let parameters = json!({"expression": expression, "contextId": scope.context, "awaitPromise": true});
        match self.command(&scope.session, "Runtime.evaluate", parameters) {
            Ok(_) | Err(Problem::Pending(_)) => Ok(()),
            Err(Problem::Final(failure)) => Err(failure),
        }
    }

    fn scope(&self, session: &str, frame: &str) -> Result<Scope, Problem> {
        let mut world =
            self.command(session, "Page.createIsolatedWorld", json!({"frameId": frame, "worldName": "fleet"}))?;
        Ok(Scope { session: session.to_owned(), frame: frame.to_owned(), context: world["executionContextId"].take() })
    }
}

pub(super) fn crashed() -> Failure {
    Failure::new(FailureKind::Lost, "the page has crashed; start again with `browser.open`")
}

/// The first line of the exception in the response to a script.
pub(super) fn exception(response: &Value) -> Option<String> {
    let details = response.get("exceptionDetails")?;
    let texts = [&details["exception"]["description"], &details["exception"]["value"], &details["text"]];
    let first = texts.into_iter().find_map(Value::as_str).unwrap_or_default();
    Some(first.lines().next().unwrap_or_default().chars().take(1_000).collect())
}
