//! Runs the built-in functions that jobs on this node call, with the current rights of their principals.
//!
//! A call passes the same checks as a client's call to this node, and gets the same entry in the audit log.

mod state;

use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use fleet_contracts::graph::Code;
use fleet_core::upload::{READ_FUNCTION, Upload};
use fleet_core::{Error, ErrorKind, JobId};
use fleet_operations::graphs::capsule;
use fleet_operations::{AnyOperation, Caller, Calls};
use fleet_protocol::client::until_led;
use fleet_protocol::roles::Rights;
use fleet_protocol::scope::Scope;
use fleet_protocol::status::http_status;
use fleet_semantics::Semantics;
use fleet_site_access::{Site, read_failed};
use fleet_store::record::{Job, JobSpec};
use fleet_store::state::jobs;
use fleet_trust::api_key::KeyVerifier;
use fleet_trust::caller::PeerIdentity;
use fleet_trust::principal::{ActingJob, Mandate, Principal};
use fleet_workflow::dsl::call::approval::{ADDRESS_FUNCTION, UNSENT_FUNCTION};
use fleet_workflow::dsl::call::graph::GRAPH;
use fleet_workflow::dsl::call::state::StateFunction;
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use serde_json::{Map, Value, json};
use tonic::codegen::http::Extensions;

/// Time for this node's state to get a job. The robot may receive it from the leader first.
const ARRIVES_WITHIN: Duration = Duration::from_secs(30);

/// The namespace whose jobs reach the graphs of all tenants. Rituals are in it.
pub(crate) const ALL_TENANTS: &str = "default";
/// What a job may do with the graphs that it reaches.
const GRAPH_ACTIONS: [&str; 4] = ["graph.get", "graph.commit", "graph.tag", "graph.untag"];

/// The built-in functions. A cheap handle.
#[derive(Clone)]
pub struct BuiltInFunctions {
    pub(crate) site: Site,
    pub(crate) keys: KeyVerifier,
    pub(crate) caller: Caller,
    pub(crate) files: crate::files::Files,
    pub(crate) ui_address: Option<String>,
}

impl BuiltInFunctions {
    /// The outcome of a call of `fleet/NAME` by the step of `job` that has the idempotency key `key`.
    pub async fn call(self, job: JobId, key: String, name: String, arguments: Value) -> Outcome {
        let result = match StateFunction::named(&name) {
            Some(function) => self.state(job, key, function, arguments).await,
            None if name == GRAPH => self.graph(job, key, arguments).await,
            None if name == READ_FUNCTION => self.upload(job, &arguments).await,
            None if name == ADDRESS_FUNCTION => Ok(self.address()),
            None if name == UNSENT_FUNCTION => Ok(warn_unsent(job, &arguments)),
            None => self.run(job, &key, &name, arguments).await,
        };
        let outcome = result.as_ref().map_or_else(|error| error.kind.as_str(), |_| "ok");
        metrics::counter!("fleet_function_calls_total", "outcome" => outcome).increment(1);
        result.map_or_else(|error| Outcome::Err(for_workflow(&name, &error)), Outcome::Ok)
    }

    /// The content of the upload with this `reference`, in Base64.
    async fn upload(&self, job: JobId, reference: &Value) -> Result<Value, Error> {
        let upload = reference.as_str().and_then(Upload::parse);
        let upload = upload.ok_or_else(|| Error::new(ErrorKind::InvalidInput, "the reference is not valid"))?;
        until_led(ARRIVES_WITHIN, || self.rows(job)).await?;
        let content = until_led(ARRIVES_WITHIN, || self.files.read_upload(&upload, job)).await?;
        Ok(STANDARD.encode(content).into())
    }

    /// The address for the link in the message of an approval.
    fn address(&self) -> Value {
        let Some(url) = &self.ui_address else {
            return warning("the message has no link; set `node.public-url` on the robots");
        };
        json!({ "url": url.trim_end_matches('/') })
    }

    async fn run(&self, job: JobId, key: &str, name: &str, arguments: Value) -> Result<Value, Error> {
        let operation = AnyOperation::of_function(name)?;
        let mandate = until_led(ARRIVES_WITHIN, || self.mandate(job)).await?;
        let rights = self.keys.rights_of(&mandate.principal).map_err(|error| {
            error.with_next_step("Submit the job again, or deploy or set its schedule again, with a valid credential.")
        })?;
        let acting = ActingJob { job, rights: mandate.limit(rights), principal: mandate.principal };
        operation.call(self.calls_of(acting).of_step(key), given(arguments)?).await
    }

    /// Runs `call: graph`. The job reaches the tenant that has the name of its namespace.
    async fn graph(&self, job: JobId, key: String, arguments: Value) -> Result<Value, Error> {
        let (_, spec) = until_led(ARRIVES_WITHIN, || self.rows(job)).await?;
        let namespaces = Vec::from_iter(Some(spec.workflow.namespace.clone()).filter(|name| name != ALL_TENANTS));
        let actions = GRAPH_ACTIONS.map(str::to_owned).into();
        let rights = Rights { role: GRAPH.to_owned(), actions, scope: Scope { namespaces, ..Scope::default() } };
        let acting = ActingJob { job, rights, principal: Principal::Workflow { name: spec.workflow.to_string() } };
        // An expression for a missing value must not mean the newest commit.
        if arguments.get("commitId").is_some_and(Value::is_null) {
            return Err(Error::new(ErrorKind::InvalidInput, "`commitId` is null; leave it out for the newest commit"));
        }
        let call = fleet_operations::parse(given(arguments)?.into())?;
        let key = Some(key).filter(|_| Semantics::of(spec.interpreter).linear_commits);
        let shows_warnings = key.is_some();
        let capsule::Reply { mut data, warnings } = capsule::run(self.calls_of(acting), call, key).await?;
        if let Some(members) = data.as_object_mut().filter(|_| shows_warnings && !warnings.is_empty()) {
            members.insert("warnings".to_owned(), warnings.into());
        }
        Ok(data)
    }

    fn calls_of(&self, acting: ActingJob) -> Calls {
        let mut extensions = Extensions::new();
        extensions.insert(PeerIdentity::Job(Arc::new(acting)));
        (self.caller)(&extensions)
    }

    async fn rows(&self, job: JobId) -> Result<(Job, JobSpec), Error> {
        let state = self.site.whole_state()?;
        let rows = state.read(|state| {
            let row = jobs::job(state, job).map_err(read_failed)?;
            Ok(row.zip(jobs::spec(state, job).map_err(read_failed)?))
        });
        let behind = || Error::new(ErrorKind::Unavailable, "this node has not received the job from the leader");
        rows.await?.ok_or_else(behind)
    }

    async fn mandate(&self, job: JobId) -> Result<Mandate, Error> {
        let (row, spec) = self.rows(job).await?;
        // Another site could name any principal.
        mandate_of(&spec)?.filter(|_| row.generation == 0).ok_or_else(|| {
            Error::new(ErrorKind::PermissionDenied, "the job has no principal: it is a child job or from another site")
                .with_next_step("Submit the playbook at this site as an operator. A playbook can use `fleet/submit`.")
        })
    }
}

/// Reports that a message about an approval of `job` was not sent.
fn warn_unsent(job: JobId, arguments: &Value) -> Value {
    let reason = arguments["reason"].as_str().unwrap_or_default();
    tracing::warn!(%job, reason, "approvers were not notified");
    warning(&format!("approvers were not notified, because {reason}"))
}

/// A result that gives its task the warning `text`.
fn warning(text: &str) -> Value {
    json!({ "warningDetails": [{ "kind": "incomplete", "text": text }] })
}

/// The `arguments` that have a value. An expression for an input that the job does not have leaves the default.
fn given(arguments: Value) -> Result<Map<String, Value>, Error> {
    let Value::Object(mut arguments) = arguments else {
        return Err(Error::new(ErrorKind::InvalidInput, "`with` must be an object"));
    };
    arguments.retain(|_, value| !value.is_null());
    Ok(arguments)
}

/// The mandate of the job or schedule with `spec`, if it has one.
pub(crate) fn mandate_of(spec: &JobSpec) -> Result<Option<Mandate>, Error> {
    let read = spec.mandate().map(serde_json::from_str).transpose();
    read.map_err(|source| Error::new(ErrorKind::Internal, "read the principal of a playbook").with_source(source))
}

/// `error` as a standard error of the language. Its title is the kind, or the code of a graph.
fn for_workflow(name: &str, error: &Error) -> ErrorObject {
    let slug = match error.kind {
        ErrorKind::InvalidInput => "validation",
        ErrorKind::Unauthenticated => "authentication",
        ErrorKind::PermissionDenied => "authorization",
        ErrorKind::DeadlineExceeded => "timeout",
        ErrorKind::Unavailable | ErrorKind::NotLeader | ErrorKind::ResourceExhausted => "communication",
        ErrorKind::Unsupported => "configuration",
        ErrorKind::NotFound | ErrorKind::Conflict | ErrorKind::FailedPrecondition | ErrorKind::Internal => "runtime",
    };
    let next_step = error.next_step.as_ref().map(|step| format!(". {step}")).unwrap_or_default();
    let (title, detail) = match (name, Code::split(error)) {
        (GRAPH, (code, message)) => (code, format!("{GRAPH}: {message}{next_step}")),
        (READ_FUNCTION, _) => ("upload not readable".to_owned(), format!("{error}{next_step}")),
        _ if StateFunction::named(name).is_some() => {
            (error.kind.as_str().to_owned(), format!("{name}: {error}{next_step}"))
        }
        _ => (error.kind.as_str().to_owned(), format!("fleet/{name}: {error}{next_step}")),
    };
    ErrorObject::standard(slug, http_status(error.kind), &title, detail)
}
