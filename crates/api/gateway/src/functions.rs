//! Runs the built-in functions that jobs on this node call. Each function belongs to a feature.
//!
//! A function calls methods in the name of its job. Such a call passes the same checks as a client's call to this node, and gets
//! the same entry in the audit log.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, ErrorKind, JobId};
use fleet_model::jobs;
use fleet_model::jobs::record::{Job, JobSpec};
use fleet_operations::{Caller, Calls};
use fleet_protocol::status::http_status;
use fleet_site_access::{Site, read_failed};
use fleet_trust::caller::PeerIdentity;
use fleet_trust::principal::ActingJob;
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use futures_util::future::BoxFuture;
use serde_json::{Map, Value};
use tonic::codegen::http::Extensions;

/// Time for this node's state to get a job. The robot may receive it from the leader first.
pub const ARRIVES_WITHIN: Duration = Duration::from_secs(30);

/// Returns the title and the detail that a job sees for an error of the function with the given name.
pub type Wording = fn(&str, &Error) -> (String, String);

/// The usual [`Wording`]: the kind is the title, and the detail begins with `fleet/NAME`.
pub fn usual_wording(name: &str, error: &Error) -> (String, String) {
    (error.kind.as_str().to_owned(), format!("fleet/{name}: {error}"))
}

/// A call of a built-in function by a step of a job.
pub struct FunctionCall {
    /// The job.
    pub job: JobId,
    /// The idempotency key of its step.
    pub key: String,
    /// The name of the function.
    pub name: String,
    /// The value of `with`.
    pub arguments: Value,
    functions: BuiltInFunctions,
}

impl FunctionCall {
    /// The row and the specification of the job.
    ///
    /// # Errors
    /// `Unavailable` if the state of this node does not have the job yet.
    pub async fn rows(&self) -> Result<(Job, JobSpec), Error> {
        let state = self.functions.site.whole_state()?;
        let rows = state.read(|state| {
            let row = jobs::job(state, self.job).map_err(read_failed)?;
            Ok(row.zip(jobs::spec(state, self.job).map_err(read_failed)?))
        });

        let behind = || Error::new(ErrorKind::Unavailable, "this node has not received the job from the leader");
        rows.await?.ok_or_else(behind)
    }

    /// The calls that the job makes with the rights of `acting`.
    pub fn calls_of(&self, acting: ActingJob) -> Calls {
        let mut extensions = Extensions::new();
        extensions.insert(PeerIdentity::Job(Arc::new(acting)));
        (self.functions.caller)(&extensions)
    }
}

/// The `arguments` that have a value. An expression for an input that the job does not have leaves the default.
///
/// # Errors
/// `InvalidInput` if they are no object.
pub fn given(arguments: Value) -> Result<Map<String, Value>, Error> {
    let Value::Object(mut arguments) = arguments else {
        return Err(Error::new(ErrorKind::InvalidInput, "`with` must be an object"));
    };
    arguments.retain(|_, value| !value.is_null());
    Ok(arguments)
}

/// A function that is bound to its feature.
pub(crate) struct Function {
    pub(crate) run: Box<dyn Fn(FunctionCall) -> BoxFuture<'static, Result<Value, Error>> + Send + Sync>,
    pub(crate) wording: Wording,
}

/// Whether a function has the given name.
type IsNamed = fn(&str) -> bool;

/// The functions that the features have registered.
#[derive(Default)]
pub(crate) struct FunctionTable {
    pub(crate) named: Vec<(IsNamed, Function)>,
    pub(crate) others: Option<Function>,
}

/// The built-in functions. A cheap handle.
#[derive(Clone)]
pub struct BuiltInFunctions {
    table: Arc<FunctionTable>,
    site: Site,
    caller: Caller,
}

impl BuiltInFunctions {
    pub(crate) fn new(table: FunctionTable, site: Site, caller: Caller) -> Self {
        Self { table: Arc::new(table), site, caller }
    }

    /// The outcome of a call of `fleet/NAME` by the step of `job` that has the idempotency key `key`.
    pub async fn call(self, job: JobId, key: String, name: String, arguments: Value) -> Outcome {
        let table = Arc::clone(&self.table);
        let named = table.named.iter().find(|(is_named, _)| is_named(&name)).map(|(_, function)| function);
        let function = named.or(table.others.as_ref());

        let call = FunctionCall { job, key, name: name.clone(), arguments, functions: self };
        let result = match function {
            Some(function) => (function.run)(call).await,
            None => Err(Error::new(ErrorKind::Unsupported, "this node has no such function")),
        };

        let outcome = result.as_ref().map_or_else(|error| error.kind.as_str(), |_| "ok");
        metrics::counter!("fleet_function_calls_total", "outcome" => outcome).increment(1);

        let wording = function.map_or(usual_wording as Wording, |function| function.wording);
        result.map_or_else(|error| Outcome::Err(for_workflow(wording, &name, &error)), Outcome::Ok)
    }
}

/// `error` as a standard error of the language.
fn for_workflow(wording: Wording, name: &str, error: &Error) -> ErrorObject {
    let slug = match error.kind {
        ErrorKind::InvalidInput => "validation",
        ErrorKind::Unauthenticated => "authentication",
        ErrorKind::PermissionDenied => "authorization",
        ErrorKind::DeadlineExceeded => "timeout",
        ErrorKind::Unavailable | ErrorKind::NotLeader | ErrorKind::ResourceExhausted => "communication",
        ErrorKind::Unsupported => "configuration",
        ErrorKind::NotFound | ErrorKind::Conflict | ErrorKind::FailedPrecondition | ErrorKind::Internal => "runtime",
    };

    let (title, detail) = wording(name, error);
    let next_step = error.next_step.as_ref().map(|step| format!(". {step}")).unwrap_or_default();
    ErrorObject::standard(slug, http_status(error.kind), &title, format!("{detail}{next_step}"))
}
