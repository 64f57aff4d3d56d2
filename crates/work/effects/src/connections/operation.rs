//! Runs an operation of a connector.
//!
//! Its expressions may take seconds, so they run on a thread of their own. That thread only asks for actions. The effect's
//! future performs them, so none begins after the lease has ended, and the thread ends when the future is dropped.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::media::essence;
use fleet_core::{Clock, Timestamp, site_clock};
use fleet_workflow::connector::{self, Action, Body, Connector, Reply, Request, Run};
use fleet_workflow::dsl::call::connection::CONNECTION;
use fleet_workflow::machine::effect::tool::ToolRequest;
use fleet_workflow::machine::effect::{HttpFiles, HttpOutput, HttpRequest};
use fleet_workflow::machine::event::{ErrorObject, ProcessWarning};
use serde_json::{Value, json};
use tokio::sync::{mpsc, oneshot};

use super::{Auth, Opened, Passage, Settings, xml};
use crate::effects::reached;
use crate::http::memory::CallMemory;
use crate::http::{Download, HttpClient, Received, Room, request};
use crate::result_size;

const STACK_BYTES: usize = 16 * 1024 * 1024;
const REDIRECTS_MAX: usize = 5;
/// The longest wait for the response to a test without the credential.
const COMPARISON_TIME_MAX: Duration = Duration::from_secs(5);

/// A message of the thread.
enum Progress {
    Asks(Action, oneshot::Sender<Result<Reply, ErrorObject>>),
    Ended(Result<Value, ErrorObject>),
}

/// The robot's side of one call.
pub(crate) struct OperationCall<'a> {
    pub(crate) http: &'a HttpClient,
    pub(crate) opened: Opened<'a>,
    pub(crate) passage: Passage<'a>,
    /// The idempotency key of the step.
    pub(crate) key: String,
    pub(crate) deadline: Timestamp,
    /// Whether the deadline is that of its task. Otherwise the waits at the gate and for memory do not count.
    pub(crate) has_timeout: bool,
    pub(crate) may_use_files: bool,
    pub(crate) interpreter: u32,
    /// The memory of the latest response.
    pub(crate) memory: Arc<CallMemory>,
    /// Whether the latest request had the credential. Only then does the outcome say something about it.
    pub(crate) has_sent_credential: bool,
    /// The first warning about a response.
    pub(crate) warning: Option<ProcessWarning>,
}

/// The thread's side.
struct Work {
    request: ToolRequest,
    kind: String,
    settings: Settings,
    file: Option<String>,
    interpreter: u32,
}

impl OperationCall<'_> {
    /// The output of `CONNECTOR.OPERATION` or `connection.test`.
    pub(crate) async fn run(&mut self, request: &ToolRequest) -> Result<Value, ErrorObject> {
        let connection = &mut self.opened.connection;
        let is_test = request.server == CONNECTION && request.tool == "test";
        let tests_login = is_test && connection.settings.auth() != Auth::None;
        if !is_test {
            connection.require_type(&request.server)?;
        } else if connection.settings.get("test").is_none() && connection.settings.auth().has_tokens() {
            return self.opened.renew().await.map(|()| Value::Null);
        }
        let work = Work {
            request: request.clone(),
            kind: connection.kind.clone(),
            settings: connection.settings.clone(),
            file: connection.connector.take(),
            interpreter: self.interpreter,
        };

        let (sender, mut progress) = mpsc::channel(1);
        let thread = std::thread::Builder::new().name("connector".to_owned()).stack_size(STACK_BYTES);
        // Nobody waits for the end of a cancelled call.
        let run = move || drop(sender.blocking_send(Progress::Ended(work.run(&sender))));
        thread.spawn(run).map_err(|error| broken(format!("cannot start a thread: {error}")))?;

        let mut download = None;
        let mut login = None;
        while let Some(message) = progress.recv().await {
            match message {
                Progress::Asks(Action::Send(sent), reply) if tests_login => {
                    let result = self.perform(Action::Send(sent.clone()), &mut download).await;
                    login = result.as_ref().ok().map(|response| (sent, response.value.clone()));
                    drop(reply.send(result));
                }
                Progress::Asks(action, reply) => drop(reply.send(self.perform(action, &mut download).await)),
                Progress::Ended(result) => {
                    if let Some((sent, response)) = login.filter(|_| result.is_ok()) {
                        return Box::pin(self.verify_login(*sent, &response)).await;
                    }
                    return result;
                }
            }
        }
        Err(broken("its thread has ended without a result"))
    }

    /// The output of a test whose `request`, a GET, has got `response`. A gateway or a public path accepts any credential,
    /// so the output has a warning unless the server treats one request without it differently.
    async fn verify_login(&mut self, mut request: Request, response: &Value) -> Result<Value, ErrorObject> {
        let mut authorized = http_request(&request);
        self.opened.connection.authorize(&mut authorized)?;
        let without_secret: &str = authorized.uri.public();
        without_secret.clone_into(&mut request.url);
        request.is_anonymous = true;
        request.number += 1;

        let time_limit = COMPARISON_TIME_MAX.min(self.deadline.saturating_since(site_clock().now()) / 2);
        let anonymous = tokio::time::timeout(time_limit, self.send(&request)).await;
        if matches!(anonymous, Ok(Ok(received)) if needs_login(response, &received.reply.value)) {
            return Ok(Value::Null);
        }

        // A connection whose secret was refused must keep that state.
        self.has_sent_credential = false;
        let text = "the secret is not verified, because the server has not refused a request without it";
        Ok(json!({ "warnings": [text], "warningDetails": [{ "kind": "unconfirmed", "text": text, "place": null }] }))
    }

    /// Every action but [`Action::Save`] discards the `download` of the previous one.
    async fn perform(&mut self, action: Action, download: &mut Option<Box<Download>>) -> Result<Reply, ErrorObject> {
        let accepted = download.take().filter(|_| matches!(action, Action::Save));
        let deadline = self.deadline;
        let time_left = deadline.saturating_since(site_clock().now());
        // A call that kept its memory could wait at the gate for another one that waits for this memory.
        if matches!(action, Action::Send(_) | Action::Pause(_) | Action::Throttled(_)) {
            self.memory = self.memory.for_next_response();
        }
        match action {
            Action::Pause(ms) if Duration::from_millis(ms) >= time_left => Ok(json!(false).into()),
            Action::Pause(ms) => {
                tokio::time::sleep(Duration::from_millis(ms)).await;
                Ok(json!(true).into())
            }
            Action::Throttled(asked_ms) => {
                let has_time = self.passage.throttle(asked_ms).await;
                self.restore_time(time_left);
                Ok(json!(has_time).into())
            }
            Action::RenewToken if !self.has_sent_credential || !self.opened.connection.settings.auth().has_tokens() => {
                Ok(json!(false).into())
            }
            Action::Warn(warning) => {
                self.warning = self.warning.or(Some(warning));
                Ok(Reply::default())
            }
            _ if time_left.is_zero() => Err(late("timeout")),
            Action::RenewToken => tokio::select! {
                renewed = self.opened.renew() => renewed.map(|()| Reply::from(json!(true))),
                () = reached(Some(deadline)) => Err(late("timeout")),
            },
            Action::Send(request) => {
                self.passage.enter().await?;
                self.restore_time(time_left);
                let deadline = self.deadline;
                let passage = self.passage.clone();
                let has_timeout = self.has_timeout;
                let memory = Arc::clone(&self.memory);
                let received = tokio::select! {
                    received = passage.stay(Box::pin(self.follow(*request))) => received?,
                    () = reached(Some(deadline)), if has_timeout => return Err(late("lost")),
                    () = memory.elapsed(time_left), if !has_timeout => return Err(late("lost")),
                };
                if !has_timeout {
                    self.deadline = deadline.saturating_add(memory.waited());
                }
                *download = received.download;
                self.warning = self.warning.or(received.warning);
                Ok(received.reply)
            }
            Action::Save => {
                let accepted = accepted.ok_or_else(|| broken("there is no download to save"))?;
                accepted.keep().await.map(Reply::from)
            }
            Action::Read { path, has_content } => {
                self.check_files()?;
                self.http.describe_file(&path, has_content).await.map(Reply::from)
            }
            Action::Write { path, base64 } => {
                self.check_files()?;
                self.http.write_file(&path, base64).await.map(Reply::from)
            }
        }
    }

    /// Gives a call without a timeout the `time_left` that it had before it waited at the gate.
    fn restore_time(&mut self, time_left: Duration) {
        if !self.has_timeout {
            self.deadline = site_clock().now().saturating_add(time_left);
        }
    }

    fn check_files(&self) -> Result<(), ErrorObject> {
        let detail =
            "the operation needs the robot's files: add `files` to the workflow's `tools`, and to `robot.allow.tools`";
        self.may_use_files
            .then_some(())
            .ok_or_else(|| ErrorObject::standard("authorization", 403, "files not allowed", detail))
    }

    /// Sends `request`. A download follows redirects, and leaves the credential behind at another host.
    async fn follow(&mut self, mut request: Request) -> Result<Received, ErrorObject> {
        let follows = request.method == "GET" && (request.is_anonymous || request.save_to.is_some());
        for _ in 0..=REDIRECTS_MAX {
            self.has_sent_credential = !request.is_anonymous;
            let mut sent = self.send(&request).await?;
            if !request.is_anonymous
                && sent.reply.status_error.as_ref().is_some_and(|error| self.opened.needs_renewal(error))
            {
                self.opened.renew().await?;
                sent = self.send(&request).await?;
            }

            if sent.download.is_some() && request.saves_any_content {
                sent.reply.value["content"] = Value::Null;
            }
            let Some(target) = sent.target.take().filter(|_| follows) else { return Ok(sent) };
            if !self.opened.connection.owns(&target) {
                request.is_anonymous = true;
                request.headers.clear();
            }
            request.url = target.into();
            request.query.clear();
        }
        Err(broken(format!("the service has redirected a request more than {REDIRECTS_MAX} times")))
    }

    /// The response to one request.
    async fn send(&self, request: &Request) -> Result<Received, ErrorObject> {
        let mut http = http_request(request);
        if !http.files.is_empty() {
            self.check_files()?;
        }
        if !request.is_anonymous {
            self.opened.connection.authorize(&mut http)?;
        }
        // A service that knows idempotency keys would answer all requests of the step like the first.
        let key = if request.number == 0 { self.key.clone() } else { format!("{}-{}", self.key, request.number) };
        let credential = self.opened.connection.mask().reporting_to(self.opened.mask);
        let room = Room { bytes_max: result_size::bytes_max(self.interpreter), memory: Some(&self.memory) };
        self.http.send_for_connector(&key, &http, &request.body, room, self.opened.mask, &credential).await
    }
}

impl Work {
    fn run(self, robot: &mpsc::Sender<Progress>) -> Result<Value, ErrorObject> {
        let mut perform = |action: Action| {
            let is_download = matches!(&action, Action::Send(request) if request.save_to.is_some());
            let (sender, reply) = oneshot::channel();
            robot.blocking_send(Progress::Asks(action, sender)).map_err(|_| broken("the call was cancelled"))?;
            let result = reply.blocking_recv().map_err(|_| broken("the call was cancelled"))?;
            result.and_then(|reply| with_parsed_xml(reply, is_download))
        };

        let own = self.file.as_ref().map(|file| Connector::read(file.as_bytes())).transpose().map_err(broken)?;
        let mut plain = Connector::default();
        plain.name.clone_from(&self.kind);
        let connector = own.as_ref().or_else(|| connector::built_in(&self.kind)).unwrap_or(&plain);

        let run = Run::new(connector, &self.settings.0, site_clock().now().0, &mut perform);
        if self.request.server != CONNECTION {
            let check_size = |output: &Value| result_size::check(output, self.interpreter);
            return run.call(&self.request.tool, self.request.arguments.expose().clone(), check_size);
        }
        let url = self.settings.get("test").ok_or_else(|| broken("the connection has no setting `test`"))?;
        run.test(url).map(|()| Value::Null)
    }
}

/// Whether the `anonymous` response is of another kind than the `authorized` one. Values, such as times, may always differ.
fn needs_login(authorized: &Value, anonymous: &Value) -> bool {
    if authorized["status"] != anonymous["status"] {
        return !matches!(anonymous["status"].as_u64(), Some(408 | 429 | 500..));
    }
    match (&authorized["content"], &anonymous["content"]) {
        (Value::Object(own), Value::Object(other)) => {
            own.len() != other.len() || own.keys().any(|key| !other.contains_key(key))
        }
        (own, other) => std::mem::discriminant(own) != std::mem::discriminant(other),
    }
}

fn with_parsed_xml(mut reply: Reply, is_download: bool) -> Result<Reply, ErrorObject> {
    let is_xml = reply.value["headers"]["content-type"].as_str().is_some_and(|value| essence(value).ends_with("xml"));
    let Some(text) = reply.value["content"].as_str().filter(|text| is_xml && !text.is_empty()) else {
        return Ok(reply);
    };
    match xml::to_value(text) {
        Ok(content) => reply.value["content"] = content,
        Err(_) if is_download || reply.status_error.is_some() => {}
        Err(why) => {
            return Err(ErrorObject::standard("lost", 500, "invalid response", format!("its XML is damaged: {why}")));
        }
    }
    Ok(reply)
}

fn http_request(request: &Request) -> HttpRequest {
    let (text, content_type, file) = match &request.body {
        Body::Empty => (None, None, None),
        Body::Json(value) => (Some(value.to_string()), Some("application/json; charset=utf-8"), None),
        Body::Text(text) => (Some(text.clone()), None, None),
        Body::Form(fields) => (Some(request::form(fields)), Some("application/x-www-form-urlencoded"), None),
        Body::File(path) => (None, None, Some(path.clone())),
        Body::Upload(upload) => (None, None, Some(upload.path.clone())),
    };
    let mut headers = request.headers.clone();
    if !headers.iter().any(|(name, _)| name.eq_ignore_ascii_case("content-type")) {
        headers.extend(content_type.map(|value| ("content-type".to_owned(), value.to_owned())));
    }
    HttpRequest {
        method: request.method.clone(),
        uri: request.url.clone().into(),
        headers: headers.into(),
        query: request.query.clone().into(),
        body: text.map(Value::from).into(),
        output: HttpOutput::Response,
        redirect: false,
        authentication: None,
        files: HttpFiles { send: file, save: request.save_to.clone() },
    }
}

fn late(slug: &str) -> ErrorObject {
    ErrorObject::standard(slug, 408, "timed out", "the task's time limit has passed")
}

fn broken(detail: impl ToString) -> ErrorObject {
    ErrorObject::standard("runtime", 500, "connector failed", detail.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_another_kind_of_response_verifies_a_login() {
        let authorized = json!({"status": 200, "content": {"ok": true, "time": 1}});
        for (status, content, expected) in [
            (401, Value::Null, true),
            (200, json!({"ok": false, "error": "not_authed"}), true),
            (200, json!("Sign in"), true),
            (200, json!({"ok": true, "time": 2}), false),
            (429, Value::Null, false),
            (503, Value::Null, false),
        ] {
            let anonymous = json!({"status": status, "content": content});
            assert_eq!(needs_login(&authorized, &anonymous), expected, "{anonymous}");
        }
    }
}
