//! Converts a submit request into a job that can be accepted. All checks that do not need the state are made here; an
//! invalid file is refused as a whole, with the location of every problem.

mod child;
mod input;
mod queued;
mod targets;

use std::sync::Arc;
use std::time::Duration;

use fleet_core::cache::Cache;
use fleet_core::{Digest, Error, ErrorKind, JobId, SiteName, WorkflowName, json, limits};
use fleet_model::jobs::record::{Authorship, JobSpec};
use fleet_node::JobRequest;
use fleet_node::catalog::FileFacts;
use fleet_protocol::pb::v1;
use fleet_store::Payload;
use fleet_workflow::dsl::document::{FleetSettings, OnDisconnect};
use fleet_workflow::machine::INTERPRETER_VERSION;
use fleet_workflow::validate::{lost_files, secret_hosts};
use fleet_workflow::{Problem, Workflow};
use tokio::sync::Semaphore;

use crate::InterpreterPort;

pub use targets::Targets;

// The workflow language is independent of the other crates, so it has its own limit.
const _: () = assert!(fleet_workflow::source::MAX_DEFINITION_BYTES == limits::DEFINITION_BYTES_MAX);

/// Workflow files from this size on are parsed on a separate thread, because they may delay other requests.
const HEAVY_BYTES: usize = 16 * 1024;
/// Most large files parsed at once; the others wait within their callers' deadlines.
const HEAVY_AT_ONCE: usize = 2;
/// Most problems listed in one message; the others are only counted.
const PROBLEMS_SHOWN_MAX: usize = 20;

/// The result of checking a workflow file.
#[derive(Debug)]
struct Definition {
    name: WorkflowName,
    settings: FleetSettings,
    /// Whether the file has `onDisconnect`. Otherwise the job's queue can set it.
    has_on_disconnect: bool,
    capabilities: Vec<String>,
    /// The oldest interpreter version that can run it. A site whose nodes all have a newer one pins the job to that.
    interpreter: u32,
    /// The definition as stored and run: JSON.
    json: Payload,
    digest: Digest,
    targets: Targets,
    /// Why it cannot be deployed now. An earlier release may have deployed it.
    refusal_to_deploy: Option<String>,
}

/// Checks submit requests for one site, and the workflows that jobs start as child jobs. A cheap handle.
#[derive(Clone)]
pub struct Intake {
    site: SiteName,
    interpreter: InterpreterPort,
    /// Recently checked files, by the digest of their text, so that a file submitted often is checked once.
    kept: Cache<Definition>,
    /// Permits for large files.
    heavy: Arc<Semaphore>,
    /// Permits for checks of inputs.
    checks: Arc<Semaphore>,
}

impl Intake {
    /// Checks workflows for `site`, and compiles them with `interpreter`.
    pub fn new(site: SiteName, interpreter: InterpreterPort) -> Self {
        Self {
            site,
            interpreter,
            kept: Cache::bounded(limits::CACHED_DEFINITIONS_BYTES_MAX),
            heavy: Arc::new(Semaphore::new(HEAVY_AT_ONCE)),
            checks: Arc::new(Semaphore::new(input::CHECKS_AT_ONCE)),
        }
    }

    /// The job that `request` describes. Large files are parsed on separate threads, few at a time: parsing may take a
    /// second and would block this runtime.
    ///
    /// # Errors
    /// `InvalidInput` that lists the problems of the file; `Unsupported` for tasks that this version cannot run.
    pub async fn take(&self, request: v1::SubmitRequest) -> Result<JobRequest, Error> {
        self.heavily(request.workflow.len(), move |intake| intake.read_request(request)).await
    }

    /// The name of the workflow in `file`, with the checks of a submit and those of a deployment.
    ///
    /// # Errors
    /// As [`Self::take`].
    pub async fn check(&self, file: &[u8]) -> Result<WorkflowName, Error> {
        check_file(file)?;
        let file = file.to_vec();
        let known = self.heavily(file.len(), move |intake| intake.definition(&file)).await?;
        match &known.refusal_to_deploy {
            Some(reason) => Err(Error::new(ErrorKind::InvalidInput, reason.clone())),
            None => Ok(known.name.clone()),
        }
    }

    /// The digest of the definition in the file with the digest `of`. `load` reads the file if it was not checked recently.
    /// `None` if there is no such file, or if it is invalid.
    pub(crate) async fn definition_digest(
        &self,
        of: Digest,
        load: impl FnOnce() -> Result<Option<Vec<u8>>, Error>,
    ) -> Result<Option<Digest>, Error> {
        if let Some(known) = self.kept.get(of) {
            return Ok(Some(known.digest));
        }
        let Some(file) = load()?.filter(|file| Digest::of(file) == of) else { return Ok(None) };
        match self.heavily(file.len(), move |intake| intake.definition(&file).map(|known| known.digest)).await {
            Err(error) if matches!(error.kind, ErrorKind::InvalidInput | ErrorKind::Unsupported) => Ok(None),
            digest => digest.map(Some),
        }
    }

    /// `file` as the catalog stores it. A file of another system is converted, so that its jobs do not depend on the
    /// version of the converter. An invalid file is returned unchanged.
    ///
    /// # Errors
    /// `InvalidInput` if the file is too large.
    pub async fn standard(&self, file: Vec<u8>) -> Result<Vec<u8>, Error> {
        check_file(&file)?;
        self.heavily(file.len(), move |_| match fleet_import::convert(&file) {
            Some(Ok(converted)) => Ok(converted.yaml().into_bytes()),
            _ => Ok(file),
        })
        .await
    }

    /// Where the workflow in `file` starts jobs.
    ///
    /// # Errors
    /// As [`Self::take`].
    pub async fn targets(&self, file: Vec<u8>) -> Result<Targets, Error> {
        check_file(&file)?;
        self.heavily(file.len(), move |intake| intake.definition(&file).map(|known| known.targets.clone())).await
    }

    /// The problems of a workflow file.
    ///
    /// # Errors
    /// `InvalidInput` if the file is too large.
    pub async fn problems(&self, file: Vec<u8>) -> Result<Vec<Problem>, Error> {
        check_file(&file)?;
        self.heavily(file.len(), move |_| Ok(fleet_import::problems(&file))).await
    }

    /// Runs `work` on a file of `bytes` here, or on a separate thread if the file is large.
    async fn heavily<T: Send + 'static>(
        &self,
        bytes: usize,
        work: impl FnOnce(&Self) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        if bytes < HEAVY_BYTES {
            return work(self);
        }
        let failed = || Error::new(ErrorKind::Internal, "read the workflow file").in_operation("submit");
        let _permit = self.heavy.acquire().await.map_err(|source| failed().with_source(source))?;
        let intake = self.clone();
        let read = tokio::task::spawn_blocking(move || work(&intake)).await;
        read.map_err(|source| failed().with_source(source))?
    }

    fn read_request(&self, request: v1::SubmitRequest) -> Result<JobRequest, Error> {
        check_file(&request.workflow)?;
        check_sizes(&request)?;
        let definition = self.definition(&request.workflow)?;
        self.job(&definition, &request, definition.settings.priority)
    }

    /// The job of `definition` that `request` describes. Without a priority in the request, it has
    /// `default_priority`, or the normal one.
    fn job(
        &self,
        definition: &Definition,
        request: &v1::SubmitRequest,
        default_priority: Option<u8>,
    ) -> Result<JobRequest, Error> {
        let settings = &definition.settings;
        Ok(JobRequest {
            job: self.job_id(request, &definition.name.namespace, settings.site.as_deref())?,
            spec: self.spec(definition, &request.tags)?,
            site: site_of(request, settings.site.as_deref())?,
            priority: priority(request, default_priority)?,
            input: Payload::from(input_of(&request.input)?),
            definition: definition.json.clone(),
        })
    }

    /// The id of the job of `request`, for a workflow of `namespace` that may name a `site`.
    ///
    /// # Errors
    /// `InvalidInput` for a wrong id or site.
    pub fn job_id(&self, request: &v1::SubmitRequest, namespace: &str, site: Option<&str>) -> Result<JobId, Error> {
        if request.idempotency_key.is_empty() {
            return JobId::from_slice(&request.job_id).ok_or_else(|| refused("the job id is not 16 bytes".to_owned()));
        }
        let site = site_of(request, site)?;
        Ok(JobId::from_idempotency_key(site.as_ref().unwrap_or(&self.site), namespace, &request.idempotency_key))
    }

    /// The requirements of a job of `definition`, with the tags in `asked` added.
    fn spec(&self, definition: &Definition, asked: &[String]) -> Result<JobSpec, Error> {
        let settings = &definition.settings;
        let mut spec = JobSpec {
            workflow: definition.name.clone(),
            definition: definition.digest,
            interpreter: definition.interpreter,
            site: self.site.clone(),
            tags: tags(asked, settings)?,
            capabilities: definition.capabilities.clone(),
            lost_max: settings.max_lost.unwrap_or(limits::LOST_MAX_DEFAULT),
            finish_within_ms: finish_within_ms(settings),
            retry_of: None,
            principal: Authorship::not_admitted(),
        };
        spec.set_cleanup_ms(settings.cleanup.map(|cleanup| cleanup.limit_ms));
        Ok(spec)
    }

    fn definition(&self, file: &[u8]) -> Result<Arc<Definition>, Error> {
        let digest = Digest::of(file);
        if let Some(known) = self.kept.get(digest) {
            return Ok(known);
        }
        let definition = Arc::new(self.read(file)?);
        self.kept.keep(digest, definition.json.as_slice().len(), Arc::clone(&definition));
        Ok(definition)
    }

    fn read(&self, file: &[u8]) -> Result<Definition, Error> {
        let workflow = parse(file)?;
        let json = serde_json::to_vec(&workflow.source)
            .map_err(|source| Error::new(ErrorKind::Internal, "write the definition as JSON").with_source(source))?;
        if json.len() > limits::DEFINITION_BYTES_MAX {
            return Err(refused(format!(
                "the workflow has {} bytes as JSON with its aliases expanded, at most {} are allowed",
                json.len(),
                limits::DEFINITION_BYTES_MAX
            )));
        }

        // Robots compile the JSON and not the file, so it must be valid too.
        let compiled = self.interpreter.compile(&json, INTERPRETER_VERSION);
        compiled.map_err(|error| refused(error.detail.unwrap_or_default()))?;

        let document = &workflow.document;
        let name = WorkflowName {
            namespace: document.namespace.clone(),
            name: document.name.clone(),
            version: document.version.clone(),
        };
        let has_on_disconnect = document.metadata.get("fleet").is_some_and(|fleet| fleet.get("onDisconnect").is_some());

        let refusal = workflow.refusal().or_else(|| secret_hosts::refusal(&workflow));
        Ok(Definition {
            name,
            settings: document.fleet.clone(),
            has_on_disconnect,
            capabilities: fleet_workflow::needs(&workflow),
            interpreter: workflow.interpreter,
            digest: Digest::of(&json),
            targets: Targets::of(&workflow),
            refusal_to_deploy: refusal.or_else(|| lost_files::refusal(&workflow)),
            json: Payload::from(json),
        })
    }
}

/// What the workflow in `file` declares; `None` if it is invalid. This may take long.
pub fn describe(file: &[u8]) -> Option<FileFacts> {
    let workflow = fleet_import::parse_without_advice(file).ok()?.workflow;
    let is_guarded = |word: &String| {
        word.starts_with(fleet_workflow::SECRET_WORD) || word == fleet_workflow::dsl::call::state::STATE
    };
    let has_guarded_data = fleet_workflow::needs(&workflow).iter().any(is_guarded);
    let document = &workflow.document;
    let (namespace, name, version) = (document.namespace.clone(), document.name.clone(), document.version.clone());
    let targets = Targets::of(&workflow);
    let needs_trust = has_guarded_data || targets.uses_graphs || !targets.functions.is_empty();
    Some(FileFacts { name: WorkflowName { namespace, name, version }, needs_trust })
}

fn refused(message: String) -> Error {
    Error::new(ErrorKind::InvalidInput, message).in_operation("submit")
}

fn check_file(file: &[u8]) -> Result<(), Error> {
    check_size("the workflow file", file.len(), limits::WORKFLOW_FILE_BYTES_MAX)
}

fn check_sizes(request: &v1::SubmitRequest) -> Result<(), Error> {
    check_size("the input", request.input.len(), limits::INPUT_BYTES_MAX)?;
    check_size("the idempotency key", request.idempotency_key.len(), limits::IDEMPOTENCY_KEY_BYTES_MAX)?;
    check_size("the reference", request.reference.len(), limits::REFERENCE_BYTES_MAX)
}

fn check_size(what: &str, length: usize, bound: usize) -> Result<(), Error> {
    if length > bound {
        return Err(refused(format!("{what} has {length} bytes, at most {bound} are allowed")));
    }
    Ok(())
}

fn parse(file: &[u8]) -> Result<Workflow, Error> {
    let workflow = fleet_import::parse_without_advice(file).map_err(|problems| refused(in_words(&problems)))?.workflow;
    let unsupported = fleet_workflow::unsupported(&workflow);
    if unsupported.is_empty() {
        return Ok(workflow);
    }
    Err(Error::new(ErrorKind::Unsupported, in_words(&unsupported))
        .in_operation("submit")
        .with_next_step("Run `fleetctl validate` to list the unsupported parts."))
}

fn in_words(problems: &[Problem]) -> String {
    let mut lines: Vec<String> = problems.iter().take(PROBLEMS_SHOWN_MAX).map(ToString::to_string).collect();
    if problems.len() > PROBLEMS_SHOWN_MAX {
        lines.push(format!("and {} more", problems.len() - PROBLEMS_SHOWN_MAX));
    }
    lines.join("\n  ")
}

/// The input as stored: exactly as submitted, or `{}`.
fn input_of(input: &[u8]) -> Result<Vec<u8>, Error> {
    if input.is_empty() {
        return Ok(b"{}".to_vec());
    }
    serde_json::from_slice::<serde::de::IgnoredAny>(input)
        .map_err(|error| refused(format!("the input is not JSON: {error}")))?;
    if json::is_too_deep(input) {
        return Err(refused(json::too_deep("the input")));
    }
    Ok(input.to_vec())
}

/// The site that `request` names, or else its workflow.
fn site_of(request: &v1::SubmitRequest, of_workflow: Option<&str>) -> Result<Option<SiteName>, Error> {
    let asked = if request.site.is_empty() { of_workflow } else { Some(request.site.as_str()) };
    asked.map(|asked| asked.parse::<SiteName>().map_err(|error| refused(error.to_string()))).transpose()
}

/// Time that a disconnected robot may continue the job; the language limits it to a day.
fn finish_within_ms(settings: &FleetSettings) -> Option<u64> {
    let within = settings.finish_within_seconds.map(|seconds| Duration::from_secs(u64::from(seconds)));
    let within = within.unwrap_or(limits::FINISH_WITHIN_DEFAULT).as_millis();
    (settings.on_disconnect == OnDisconnect::Finish).then(|| u64::try_from(within).unwrap_or(u64::MAX))
}

fn tags(asked: &[String], settings: &FleetSettings) -> Result<Vec<String>, Error> {
    let mut tags: Vec<String> = asked.iter().chain(&settings.tags).cloned().collect();
    tags.sort();
    tags.dedup();
    if tags.len() > limits::TAGS_MAX {
        return Err(refused(format!("{} tags are too many, the limit is {}", tags.len(), limits::TAGS_MAX)));
    }
    match tags.iter().find(|tag| tag.is_empty() || tag.len() > limits::TAG_BYTES_MAX) {
        Some(tag) => Err(refused(format!("tag `{tag}` must have 1 to {} bytes", limits::TAG_BYTES_MAX))),
        None => Ok(tags),
    }
}

fn priority(request: &v1::SubmitRequest, default: Option<u8>) -> Result<u8, Error> {
    let asked = request.priority.unwrap_or_else(|| u32::from(default.unwrap_or(limits::PRIORITY_NORMAL)));
    u8::try_from(asked)
        .ok()
        .filter(|priority| *priority <= limits::PRIORITY_MAX)
        .ok_or_else(|| refused(format!("priority {asked} is not 0 to {}", limits::PRIORITY_MAX)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(workflow: &str) -> v1::SubmitRequest {
        v1::SubmitRequest {
            job_id: JobId::generate().as_bytes().to_vec(),
            workflow: workflow.as_bytes().to_vec(),
            ..v1::SubmitRequest::default()
        }
    }

    fn take(request: v1::SubmitRequest) -> Result<JobRequest, Error> {
        Intake::new(SiteName::default(), InterpreterPort::default()).read_request(request)
    }

    const GOOD: &str = "document: {dsl: '1.0.3', namespace: a, name: b, version: '1.0.0', \
                        metadata: {fleet: {priority: 15, tags: [gpu]}}}\ndo: [{s: {set: {x: 1}}}]";

    #[test]
    fn valid_file_becomes_a_job() {
        let job =
            take(v1::SubmitRequest { tags: vec!["arm".to_owned()], ..request(GOOD) }).expect("the request is valid");
        assert_eq!(job.spec.workflow.to_string(), "a/b:1.0.0");
        assert_eq!(job.spec.tags, ["arm", "gpu"]);
        assert_eq!((job.priority, job.input.as_slice()), (15, b"{}".as_slice()));
    }

    #[test]
    fn input_that_no_job_could_take_is_refused() {
        let nested = |levels: usize| v1::SubmitRequest {
            input: format!("{}{}", "[".repeat(levels), "]".repeat(levels)).into_bytes(),
            ..request(GOOD)
        };
        take(nested(100)).expect("it is within the limit");
        for levels in [101, 127, 100_000] {
            let refusal = take(nested(levels)).expect_err("it is too deep");
            assert!(refusal.message.contains("deeper than 100 levels"), "{refusal}");
        }
    }

    #[tokio::test]
    async fn workflow_whose_input_chooses_the_host_of_a_secret_is_not_deployed() {
        let file = "document: {dsl: '1.0.3', namespace: a, name: b, version: '1.0.0'}\nuse: {secrets: [bank]}\n\
                    do: [{s: {call: http, with: {method: post, endpoint: '${ .url }', body: '${ $secrets.bank }'}}}]";
        let intake = Intake::new(SiteName::default(), InterpreterPort::default());
        let refusal = intake.check(file.as_bytes()).await.expect_err("it names no host");
        assert!(refusal.message.contains("names no host"), "{refusal}");
        assert!(describe(file.as_bytes()).is_some(), "an earlier release may have deployed it");
    }

    #[test]
    fn idempotency_key_names_one_job_per_target_site() {
        let keyed =
            |site: &str| v1::SubmitRequest { site: site.to_owned(), idempotency_key: "k".to_owned(), ..request(GOOD) };
        let job = take(keyed("plant")).expect("the request is valid");
        let plant: SiteName = "plant".parse().unwrap();
        assert_eq!(job.site.as_ref(), Some(&plant));
        let there =
            Intake::new(plant, InterpreterPort::default()).read_request(keyed("")).expect("the request is valid");
        assert_eq!((job.job, &there.site), (there.job, &None));
        assert_ne!(job.job, take(keyed("")).expect("the request is valid").job);
    }

    #[test]
    fn disconnected_job_may_finish_within_its_limit_or_an_hour() {
        let finish = |settings: &str| take(request(&GOOD.replace("priority: 15", settings))).map(|job| job.spec);
        let within = |settings: &str| finish(settings).expect(settings).finish_within_ms;
        assert_eq!(within("onDisconnect: finish, finishWithinSeconds: 90"), Some(90_000));
        assert_eq!(within("onDisconnect: finish"), Some(3_600_000));
        assert_eq!(within("onDisconnect: stop"), None);
        for settings in ["onDisconnect: finish, finishWithinSeconds: 86401", "finishWithinSeconds: 5"] {
            assert_eq!(finish(settings).expect_err(settings).kind, ErrorKind::InvalidInput);
        }
    }

    /// A file whose aliases make `count` copies of 100,000 bytes.
    fn expanding(count: usize) -> String {
        let head = "document: {dsl: '1.0.3', namespace: a, name: b, version: '1.0.0'}\ndo:\n- s:\n    set:\n";
        let copies: String = (1..count).map(|number| format!("      c{number}: *text\n")).collect();
        format!("{head}      c0: &text {}\n{copies}", "x".repeat(100_000))
    }

    #[test]
    fn definition_may_exceed_its_file_within_a_limit() {
        let job = take(request(&expanding(20))).expect("a file of 100 kB may expand to 2 MB");
        assert!(job.definition.as_slice().len() > limits::WORKFLOW_FILE_BYTES_MAX);
        let interpreter = InterpreterPort::default();
        interpreter
            .compile(job.definition.as_slice(), job.spec.interpreter)
            .expect("the robot can run what was accepted");
        let error = take(request(&expanding(22))).expect_err("it is too large");
        assert_eq!(error.kind, ErrorKind::InvalidInput);
        assert!(error.message.contains("as JSON with its aliases expanded, at most 2097152"), "{error}");
    }

    #[test]
    fn bad_requests_are_refused_with_a_reason() {
        let ruby = "document: {dsl: '1.0.3', namespace: a, name: b, version: '1.0.0'}\n\
                      do: [{c: {run: {script: {language: ruby, code: x}}}}]";
        let cases = [
            (request("nonsense"), ErrorKind::InvalidInput, "submit"),
            (request(ruby), ErrorKind::Unsupported, "ruby"),
            (v1::SubmitRequest { input: b"{".to_vec(), ..request(GOOD) }, ErrorKind::InvalidInput, "not JSON"),
            (v1::SubmitRequest { priority: Some(21), ..request(GOOD) }, ErrorKind::InvalidInput, "priority 21"),
            (v1::SubmitRequest { job_id: vec![1], ..request(GOOD) }, ErrorKind::InvalidInput, "16 bytes"),
            (v1::SubmitRequest { site: "Other".to_owned(), ..request(GOOD) }, ErrorKind::InvalidInput, "site name"),
            (v1::SubmitRequest { tags: vec![String::new()], ..request(GOOD) }, ErrorKind::InvalidInput, "tag"),
            (
                v1::SubmitRequest { input: vec![b' '; limits::INPUT_BYTES_MAX + 1], ..request(GOOD) },
                ErrorKind::InvalidInput,
                "at most",
            ),
        ];
        for (request, kind, part) in cases {
            let error = take(request).expect_err(part);
            assert_eq!(error.kind, kind, "{error}");
            assert!(error.message.contains(part), "{part} is missing in {error}");
        }
    }
}
