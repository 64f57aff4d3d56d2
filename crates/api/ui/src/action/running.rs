//! What an action runs and reads. The list of actions hides the types of the operations; the functions here keep them.

use fleet_core::Error;
use fleet_operations::{AnyOperation, Declaration, Operation};
use futures_util::future::BoxFuture;
use maud::Html;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use crate::address::Address;
use crate::parts::form::Filled;
use crate::visit::Visit;

/// What the visitor sees after an action.
pub(crate) enum Outcome {
    /// The page with the button.
    Back,
    /// Another page.
    Opened(Address),
    /// The output itself.
    Shown(Html),
}

/// The operation of an action. A plain [`Operation`] returns to the page with the button.
pub(crate) trait Runs: Sync {
    fn declaration(&self) -> &Declaration;

    /// `filled` has the posted fields, and each text of `input` under the name of its member.
    fn run<'a>(&'a self, visit: &'a Visit, input: Map<String, Value>, filled: &'a Filled) -> Running<'a, Outcome>;
}

type Running<'a, Output> = BoxFuture<'a, Result<Output, Error>>;

/// Runs an operation, and opens the page for its output.
pub(crate) struct Open<Input, Output>(pub(crate) Operation<Input, Output>, pub(crate) fn(&Visit, &Output) -> Address);

/// Runs an operation, and shows its output, such as a secret that is shown once.
pub(crate) struct Show<Input, Output>(
    pub(crate) Operation<Input, Output>,
    pub(crate) fn(&Visit, &Output, &Filled) -> Html,
);

/// Runs an operation whose output decides what follows, such as a warning that no other page has.
pub(crate) struct Decide<Input, Output>(pub(crate) Operation<Input, Output>, pub(crate) fn(&Visit, &Output) -> Outcome);

impl<Input: DeserializeOwned + Send, Output: 'static> Runs for Operation<Input, Output> {
    fn declaration(&self) -> &Declaration {
        self
    }

    fn run<'a>(&'a self, visit: &'a Visit, input: Map<String, Value>, _: &'a Filled) -> Running<'a, Outcome> {
        Box::pin(async move { visit.submit(*self, input).await.map(|_| Outcome::Back) })
    }
}

impl<Input: DeserializeOwned + Send, Output: 'static> Runs for Open<Input, Output> {
    fn declaration(&self) -> &Declaration {
        &self.0
    }

    fn run<'a>(&'a self, visit: &'a Visit, input: Map<String, Value>, _: &'a Filled) -> Running<'a, Outcome> {
        Box::pin(async move { visit.submit(self.0, input).await.map(|output| Outcome::Opened(self.1(visit, &output))) })
    }
}

impl<Input: DeserializeOwned + Send, Output: 'static> Runs for Show<Input, Output> {
    fn declaration(&self) -> &Declaration {
        &self.0
    }

    fn run<'a>(&'a self, visit: &'a Visit, input: Map<String, Value>, filled: &'a Filled) -> Running<'a, Outcome> {
        let show = move |output| Outcome::Shown(self.1(visit, &output, filled));
        Box::pin(async move { visit.submit(self.0, input).await.map(show) })
    }
}

impl<Input: DeserializeOwned + Send, Output: 'static> Runs for Decide<Input, Output> {
    fn declaration(&self) -> &Declaration {
        &self.0
    }

    fn run<'a>(&'a self, visit: &'a Visit, input: Map<String, Value>, _: &'a Filled) -> Running<'a, Outcome> {
        Box::pin(async move { visit.submit(self.0, input).await.map(|output| self.1(visit, &output)) })
    }
}

/// Reads the object that a form changes.
pub(crate) trait Reads: Sync {
    /// The values of the form's fields, for the object that the `fixed` input names.
    fn read<'a>(&'a self, visit: &'a Visit, fixed: &'a Map<String, Value>) -> Running<'a, Value>;
}

/// An operation that reads an object, and a function that finds the values of the fields in its output. That also receives the
/// fixed input of the action.
pub(crate) struct Current<Input, Output>(
    pub(crate) Operation<Input, Output>,
    pub(crate) fn(Output, &Map<String, Value>) -> Value,
);

impl<Input: DeserializeOwned + Send, Output: 'static> Reads for Current<Input, Output> {
    fn read<'a>(&'a self, visit: &'a Visit, fixed: &'a Map<String, Value>) -> Running<'a, Value> {
        Box::pin(async move {
            let (known, mut which) = (&AnyOperation::named(self.0.name)?.input["properties"], fixed.clone());
            which.retain(|name, _| known.get(name).is_some());
            visit.in_time(visit.submit(self.0, which)).await.map(|output| self.1(output, fixed))
        })
    }
}
