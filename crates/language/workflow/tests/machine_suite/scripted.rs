//! External services for scenarios that run in process: converts the replies of [`Outside`] to effect results, inserts
//! secrets, and runs real processes.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::Write;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use fleet_workflow::machine::INTERPRETER_VERSION;
use fleet_workflow::machine::effect::{
    Authentication, Effect, HttpOutput, HttpRequest, ProcessRequest, ProcessReturn, Program, ResourceRequest,
    ScriptLanguage, ScriptSource, TokenRequest, TokenSource,
};
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use serde_json::{Value, json};

use crate::kit::outside::{Answer, Asked, Outside};

/// The number of scripts written so far. Each has its own file.
static SCRIPTS: AtomicU32 = AtomicU32::new(0);

/// Shorter secrets are not masked in results.
const MASKED_BYTES_MIN: usize = 4;

/// The external services of one scenario. Their state remains when an effect is repeated.
pub(crate) struct World {
    secrets: BTreeMap<String, Value>,
    outside: RefCell<Outside>,
    processes: RefCell<BTreeMap<String, Outcome>>,
}

/// The duration of an effect in milliseconds: zero unless its address specifies one.
pub(crate) fn takes_ms(effect: &Effect) -> u64 {
    match effect {
        Effect::Http(request) => {
            let told = request.uri.public().split("/slow/").nth(1).and_then(|ms| ms.parse().ok());
            told.unwrap_or(0)
        }
        _ => 0,
    }
}

impl World {
    pub(crate) fn new(secrets: Vec<(String, Value)>) -> Self {
        Self { secrets: secrets.into_iter().collect(), outside: RefCell::default(), processes: RefCell::default() }
    }

    /// The paths that were requested.
    pub(crate) fn paths(&self) -> Vec<String> {
        self.outside.borrow().paths()
    }

    /// The result of an effect.
    pub(crate) fn answer(&self, effect: &Effect, key: &str) -> Outcome {
        let answered = match effect {
            Effect::Http(request) => self.call(request, key),
            Effect::Resource(request) => self.read(request, key),
            Effect::Process(request) => {
                let known = self.processes.borrow().get(key).cloned();
                let outcome = known.unwrap_or_else(|| self.run(request, key));
                self.processes.borrow_mut().insert(key.to_owned(), outcome.clone());
                return outcome;
            }
            Effect::Secret(sealed) => match sealed.fill(|name| self.secrets.get(name)) {
                Ok(effect) => return self.masked(self.answer(&effect, key)),
                Err(error) => Err(error),
            },
            other => panic!("not used by any scenario: {other:?}"),
        };
        answered.map_or_else(Outcome::Err, Outcome::Ok)
    }

    /// Masks secrets in a result, as a robot does.
    fn masked(&self, outcome: Outcome) -> Outcome {
        let mut text = serde_json::to_string(&outcome).expect("an outcome is JSON");
        let mut left: Vec<&Value> = self.secrets.values().collect();
        while let Some(value) = left.pop() {
            match value {
                Value::String(secret) if secret.len() >= MASKED_BYTES_MIN => {
                    text = text.replace(secret.as_str(), "***")
                }
                Value::Object(members) => left.extend(members.values()),
                _ => {}
            }
        }
        serde_json::from_str(&text).expect("it is still an outcome")
    }

    fn send(&self, key: &str, method: &str, uri: &str, headers: BTreeMap<String, String>, body: String) -> Answer {
        let (_, rest) = uri.split_once("://").expect("an absolute URI");
        let (place, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (host, path) = place.split_once('/').unwrap_or((place, ""));
        let (host, path, query) = (host.to_owned(), format!("/{path}"), query.to_owned());
        let asked = Asked { key: key.to_owned(), method: method.to_owned(), host, path, query, headers, body };
        self.outside.borrow_mut().ask(asked)
    }

    fn authorization(&self, authentication: Option<&Authentication>, key: &str) -> Option<String> {
        Some(match authentication? {
            Authentication::Basic { username, password } => {
                format!("Basic {}", STANDARD.encode(format!("{}:{}", username.expose(), password.expose())))
            }
            Authentication::Bearer { token } => format!("Bearer {}", token.expose()),
            Authentication::Digest { username, .. } => format!("Digest username=\"{}\"", username.expose()),
            Authentication::Token(request) => format!("Bearer {}", self.token(request, key)),
        })
    }

    fn token(&self, request: &TokenRequest, key: &str) -> String {
        let request = request.settled().expect("settings that can be used");
        let endpoint = match &request.source {
            TokenSource::Endpoint(endpoint) => endpoint.clone(),
            TokenSource::Authority(authority) => {
                let uri = format!("{authority}/.well-known/openid-configuration");
                let configuration = self.send(key, "GET", &uri, BTreeMap::new(), String::new()).body;
                let configuration: Value = serde_json::from_str(&configuration).expect("JSON");
                configuration["token_endpoint"].as_str().expect("an address").to_owned()
            }
            TokenSource::Settings { .. } => panic!("they are settled"),
        };
        let fields: Vec<String> =
            request.fields.expose().iter().map(|(name, value)| format!("{name}={value}")).collect();
        let answer = self.send(key, "POST", &endpoint, BTreeMap::new(), fields.join("&"));
        let answer: Value = serde_json::from_str(&answer.body).expect("JSON");
        answer["access_token"].as_str().expect("a token").to_owned()
    }

    fn call(&self, request: &HttpRequest, key: &str) -> Result<Value, ErrorObject> {
        let mut headers: BTreeMap<String, String> =
            request.headers.expose().iter().map(|(name, value)| (name.to_lowercase(), value.clone())).collect();
        if let Some(authorization) = self.authorization(request.authentication.as_ref(), key) {
            headers.insert("authorization".to_owned(), authorization);
        }
        let (body, content_type) = match request.body.expose() {
            None => (String::new(), None),
            Some(Value::String(text)) => (text.clone(), Some("text/plain; charset=utf-8")),
            Some(other) => (other.to_string(), Some("application/json")),
        };
        if let Some(content_type) = content_type {
            headers.entry("content-type".to_owned()).or_insert_with(|| content_type.to_owned());
        }
        let mut uri = request.uri.expose().to_string();
        for (name, value) in request.query.expose() {
            uri.push(if uri.contains('?') { '&' } else { '?' });
            uri.push_str(&format!("{name}={value}"));
        }
        let mut answer = self.send(key, &request.method, &uri, headers.clone(), body);
        while let Some((_, target)) = answer.header.clone().filter(|(name, _)| request.redirect && *name == "location")
        {
            answer = self.send(key, "GET", &target, BTreeMap::new(), String::new());
        }
        shape(request, &uri, &answer)
    }

    fn read(&self, request: &ResourceRequest, key: &str) -> Result<Value, ErrorObject> {
        let file = self.file(request.uri.expose(), request.authentication.as_ref(), key)?;
        request.part.of(file.as_bytes(), request.uri.expose(), INTERPRETER_VERSION).map(|(part, _)| part)
    }

    fn file(&self, uri: &str, authentication: Option<&Authentication>, key: &str) -> Result<String, ErrorObject> {
        let authorization = self.authorization(authentication, key).map(|value| ("authorization".to_owned(), value));
        let answer = self.send(key, "GET", uri, authorization.into_iter().collect(), String::new());
        check_status(uri, &answer, false).map(|()| answer.body)
    }

    /// Runs a process like a robot, but without its guard. A process that the task does not wait for is not started.
    fn run(&self, request: &ProcessRequest, key: &str) -> Outcome {
        if !request.awaits {
            return Outcome::Ok(Value::Null);
        }
        let mut script_file = None;
        let mut command = match &request.program {
            Program::Shell { command, .. } => {
                let mut shell = Command::new("/bin/sh");
                shell.args(["-c", command, "sh"]);
                shell
            }
            Program::Script { language, source } => {
                let code = match source {
                    ScriptSource::Code(code) => code.clone(),
                    ScriptSource::Uri { uri, authentication } => {
                        match self.file(uri.expose(), authentication.as_ref(), key) {
                            Ok(code) => code,
                            Err(error) => return Outcome::Err(error),
                        }
                    }
                };
                let (program, extension) = match language {
                    ScriptLanguage::Python => ("python3", "py"),
                    ScriptLanguage::Js => ("node", "js"),
                };
                let number = SCRIPTS.fetch_add(1, Ordering::Relaxed);
                let file = format!("fleet-script-{}-{number}.{extension}", std::process::id());
                let file = std::env::temp_dir().join(file);
                std::fs::write(&file, code).expect("the temporary directory is writable");
                let mut script = Command::new(program);
                script.arg(&file);
                script_file = Some(file);
                script
            }
            Program::WindowsShell { command, .. } => panic!("`{command}` needs Windows"),
            Program::Container(container) => panic!("no container of {} can run here", container.image),
        };
        command.args(request.arguments.expose()).env_clear().env("PATH", std::env::var_os("PATH").unwrap_or_default());
        command.env("HOME", "/").envs(request.environment.expose().iter().map(|(name, value)| (name, value)));
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().expect("the program can be started");
        let stdin = request.stdin.expose().clone().unwrap_or_default();
        // The program may end without reading its input.
        let _ = child.stdin.take().expect("it is piped").write_all(stdin.as_bytes());
        let output = child.wait_with_output().expect("the process is ours");
        if let Some(file) = script_file {
            std::fs::remove_file(file).expect("the file is ours");
        }
        returned(request.returns, &output)
    }
}

fn returned(returns: ProcessReturn, output: &std::process::Output) -> Outcome {
    let code = output.status.code().unwrap_or(-1);
    let (stdout, stderr) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    if code != 0 && !matches!(returns, ProcessReturn::Code | ProcessReturn::All) {
        let detail = format!("exit code {code}: {}", stderr.trim());
        return Outcome::Err(ErrorObject::standard("runtime", 500, "process failed", detail));
    }
    Outcome::Ok(match returns {
        ProcessReturn::Stdout => json!(stdout),
        ProcessReturn::Stderr => json!(stderr),
        ProcessReturn::Code => json!(code),
        ProcessReturn::All => json!({"code": code, "stdout": stdout, "stderr": stderr}),
        ProcessReturn::None => Value::Null,
    })
}

fn check_status(uri: &str, answer: &Answer, redirect: bool) -> Result<(), ErrorObject> {
    let end = if redirect { 400 } else { 300 };
    if (200..end).contains(&answer.status) {
        return Ok(());
    }
    let detail = format!("{uri} answered {}: {}", answer.status, answer.body);
    Err(ErrorObject::standard("communication", answer.status, "HTTP Error", detail))
}

fn shape(request: &HttpRequest, uri: &str, answer: &Answer) -> Result<Value, ErrorObject> {
    check_status(uri, answer, request.redirect)?;
    let content = match answer.content_type {
        "application/json" => serde_json::from_str(&answer.body).expect("it says that it is JSON"),
        "" if answer.body.is_empty() => Value::Null,
        _ => json!(answer.body),
    };
    Ok(match request.output {
        HttpOutput::Content => content,
        HttpOutput::Raw => json!(STANDARD.encode(&answer.body)),
        HttpOutput::Response => json!({
            "request": {"method": request.method, "uri": uri, "headers": {}},
            "headers": {"content-type": answer.content_type},
            "statusCode": answer.status,
            "content": content,
        }),
    })
}
