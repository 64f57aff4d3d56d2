//! Reads secrets and inserts them into an effect right before it runs.
//!
//! Secrets are not cached, so a changed secret applies to the next effect. [`Mask`] removes the secrets of an effect
//! from its result: a process may print its environment, and a server may repeat a header. It finds a secret only in
//! its original form, as JSON, or encoded for a URL.

mod stream;

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fmt;
use std::fs::File;
use std::io::{self, Read};
use std::path::PathBuf;
use std::sync::Arc;

use fleet_core::error::chain;
use fleet_core::{Error, JobId};
use fleet_workflow::SECRET_WORD;
use fleet_workflow::expr::uri;
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use fleet_workflow::machine::secret::SecretEffect;
use fleet_workflow::text;
use futures_util::future::BoxFuture;
use reqwest::Url;
use serde_json::Value;
pub(crate) use stream::MaskedStream;

/// Largest secret, bytes.
const SECRET_BYTES_MAX: u64 = 64 * 1024;
/// Shorter secrets are not masked: they would match too much other text.
const MASKED_BYTES_MIN: usize = 4;
/// Replaces a secret in a result.
const MASKED: &str = "***";

/// A source of secrets on this machine.
pub trait SecretProvider: fmt::Debug + Send + Sync {
    /// The text of a secret; `None` if this source has no secret of this name.
    ///
    /// # Errors
    /// If the secret exists but cannot be read.
    fn read(&self, name: &str) -> io::Result<Option<String>>;
}

/// A source of secrets on another machine.
pub trait SecretService: fmt::Debug + Send + Sync {
    /// The text of a secret for `job`; `None` if this source has no secret of this name. Jobs show the error.
    fn read<'a>(&'a self, job: JobId, name: &'a str) -> BoxFuture<'a, Result<Option<String>, Error>>;
}

/// Secrets in a directory, each in a file with the secret's name. A byte-order mark and all line breaks at the end of the
/// file do not belong to the secret; everything else does, spaces included.
#[derive(Clone, Debug)]
pub struct SecretFiles {
    /// The directory.
    pub directory: PathBuf,
}

impl SecretProvider for SecretFiles {
    fn read(&self, name: &str) -> io::Result<Option<String>> {
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.');
        if name.starts_with('.') || !name.bytes().all(plain) {
            return Ok(None);
        }
        let file = match File::open(self.directory.join(name)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            file => file?,
        };
        let mut bytes = Vec::new();
        file.take(SECRET_BYTES_MAX + 1).read_to_end(&mut bytes)?;
        if bytes.len() as u64 > SECRET_BYTES_MAX {
            return Err(io::Error::other(format!("the file has more than {SECRET_BYTES_MAX} bytes")));
        }
        let text = text::decode(&bytes)?;
        // Editors and shells add line breaks that are not part of the secret.
        Ok(Some(text.trim_end_matches(['\r', '\n']).to_owned()))
    }
}

/// Secrets in environment variables: `FLEET_SECRET_DB_PASSWORD` contains `db-password`.
#[derive(Clone)]
pub struct SecretVariables(BTreeMap<String, String>);

impl SecretVariables {
    /// Prefix of the variables.
    const PREFIX: &'static str = "FLEET_SECRET_";

    /// The secrets among these variables.
    pub fn among(variables: impl IntoIterator<Item = (OsString, OsString)>) -> Self {
        let secret = |(name, value): (OsString, OsString)| {
            let name = name.into_string().ok()?;
            Some((name.strip_prefix(Self::PREFIX)?.to_owned(), value.into_string().ok()?))
        };
        Self(variables.into_iter().filter_map(secret).collect())
    }
}

impl fmt::Debug for SecretVariables {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_tuple("SecretVariables").field(&self.0.len()).finish()
    }
}

impl SecretProvider for SecretVariables {
    fn read(&self, name: &str) -> io::Result<Option<String>> {
        let name = name.to_ascii_uppercase().replace(|character: char| !character.is_ascii_alphanumeric(), "_");
        Ok(self.0.get(&name).cloned())
    }
}

/// Reads the secrets that effects may use.
#[derive(Clone, Debug)]
pub(crate) struct Secrets {
    providers: Vec<Arc<dyn SecretProvider>>,
    services: Vec<Arc<dyn SecretService>>,
    /// Names of allowed secrets, or `*`.
    allowed: BTreeSet<String>,
}

impl Secrets {
    /// Reads from `providers` and then from `services`, in order of precedence, the secrets that `capabilities` allow.
    pub(crate) fn new(
        providers: Vec<Arc<dyn SecretProvider>>,
        services: Vec<Arc<dyn SecretService>>,
        capabilities: &BTreeSet<String>,
    ) -> Self {
        let names = capabilities.iter().filter_map(|word| word.strip_prefix(SECRET_WORD));
        Self { providers, services, allowed: names.map(str::to_owned).collect() }
    }

    /// The effect with its secrets, and the mask for its result.
    pub(crate) async fn open(&self, job: JobId, sealed: &SecretEffect) -> Result<(Effect, Mask), ErrorObject> {
        let mut names = sealed.names().into_iter();
        if let Some(name) = names.find(|name| !self.allowed.contains(*name) && !self.allowed.contains("*")) {
            let detail = format!(
                "jobs on this robot may not use the secret `{name}`: add it to `robot.allow.secrets` in the node's \
                 fleetd.yaml and restart it"
            );
            return Err(refused("secret not allowed", detail));
        }
        let mut values = BTreeMap::new();
        for name in sealed.names() {
            let text = self.read(job, name).await?;
            // If the text is a JSON object, that is the secret.
            let object = serde_json::from_str(&text).ok().filter(Value::is_object);
            values.insert(name.to_owned(), object.unwrap_or(Value::String(text)));
        }
        let confidential: Vec<Value> =
            values.iter().flat_map(|(name, secret)| sealed.confidential(name, secret)).collect();
        Ok((sealed.fill(|name| values.get(name))?, Mask::of(confidential.iter())))
    }

    /// The text of a secret, from the first source that has it.
    async fn read(&self, job: JobId, name: &str) -> Result<String, ErrorObject> {
        let (providers, wanted) = (self.providers.clone(), name.to_owned());
        let read = move || providers.iter().find_map(|provider| provider.read(&wanted).transpose()).transpose();
        let local = tokio::task::spawn_blocking(read).await.unwrap_or_else(|error| Err(io::Error::other(error)));
        let unreadable = |error| refused("secret not read", format!("cannot read the secret `{name}`: {error}"));
        if let Some(text) = local.map_err(unreadable)? {
            return Ok(text);
        }
        for service in &self.services {
            if let Some(text) = service.read(job, name).await.map_err(|error| not_served(name, &error))? {
                return Ok(text);
            }
        }
        let store =
            if self.services.is_empty() { String::new() } else { format!("run `fleetctl secret set {name}`, or ") };
        let detail =
            format!("this robot has no secret `{name}`: {store}add a file of this name to its `robot.secrets-dir`");
        Err(refused("secret not known", detail))
    }
}

/// The error of an effect for a failed service. An outage is a `communication` error, so that retry policies apply.
pub(crate) fn not_served(name: &str, error: &Error) -> ErrorObject {
    let next_step = error.next_step.as_ref().map(|step| format!(". {step}")).unwrap_or_default();
    let detail = format!("cannot read the secret `{name}`: {}{next_step}", chain(error));
    if error.kind.is_retryable() {
        ErrorObject::standard("communication", 503, "secret not available", detail)
    } else {
        refused("secret not read", detail)
    }
}

fn refused(title: &str, detail: String) -> ErrorObject {
    ErrorObject::standard("authorization", 403, title, detail)
}

/// `text` as a value of a URI template, in a query, in a form and in a path. Each encodes other characters.
fn url_forms(text: &str) -> Vec<String> {
    let mut forms = vec![String::new()];
    uri::encode(text, &mut forms[0]);
    if forms[0] != text
        && let Ok(mut url) = Url::parse("http://host")
    {
        url.set_query(Some(text));
        forms.extend(url.query().map(str::to_owned));
        url.query_pairs_mut().clear().append_key_only(text);
        forms.extend(url.query().map(str::to_owned));
        url.set_path(text);
        forms.push(url.path().trim_start_matches('/').to_owned());
    }
    forms
}

/// Removes secrets from results. Apply it before a result is cut or encoded, because that could hide a secret from it.
#[derive(Clone, Default)]
pub(crate) struct Mask(Vec<String>);

impl Mask {
    /// A mask for all parts of these secrets, in all forms in which effects send them.
    pub(crate) fn of<'a>(secrets: impl Iterator<Item = &'a Value>) -> Self {
        let mut texts = Vec::new();
        let mut left: Vec<&Value> = secrets.collect();
        while let Some(value) = left.pop() {
            match value {
                Value::String(text) => {
                    let json = value.to_string();
                    texts.extend([text.clone(), json[1..json.len() - 1].to_owned()]);
                    texts.extend(url_forms(text));
                }
                Value::Number(number) => texts.push(number.to_string()),
                Value::Array(items) => left.extend(items),
                Value::Object(members) => left.extend(members.values()),
                _ => {}
            }
        }
        texts.retain(|text| text.len() >= MASKED_BYTES_MIN);
        let mut mask = Self::default();
        mask.extend(&Self(texts));
        mask
    }

    /// Adds the secrets of `other`.
    pub(crate) fn extend(&mut self, other: &Self) {
        self.0.extend_from_slice(&other.0);
        // The longest first, because one secret may contain another.
        self.0.sort_by(|one, other| other.len().cmp(&one.len()).then_with(|| one.cmp(other)));
        self.0.dedup();
    }

    /// The length of the longest secret, bytes.
    pub(crate) fn longest(&self) -> usize {
        self.0.first().map_or(0, String::len)
    }

    /// Removes the secrets from an outcome.
    pub(crate) fn outcome(&self, outcome: &mut Outcome) {
        match outcome {
            Outcome::Ok(value) => self.value(value),
            Outcome::Err(error) => {
                [&mut error.title, &mut error.detail].into_iter().flatten().for_each(|text| self.text(text));
            }
        }
    }

    fn value(&self, value: &mut Value) {
        match value {
            Value::String(text) => self.text(text),
            Value::Number(number) if self.0.contains(&number.to_string()) => *value = Value::from(MASKED),
            Value::Array(items) => items.iter_mut().for_each(|item| self.value(item)),
            Value::Object(members) => members.values_mut().for_each(|member| self.value(member)),
            _ => {}
        }
    }

    /// Removes the secrets from a text.
    pub(crate) fn text(&self, text: &mut String) {
        for secret in &self.0 {
            if text.contains(secret.as_str()) {
                *text = text.replace(secret.as_str(), MASKED);
            }
        }
    }

    /// Removes the secrets from bytes, which may be binary.
    pub(crate) fn bytes(&self, bytes: &mut Vec<u8>) {
        for secret in self.0.iter().map(String::as_bytes) {
            let mut masked = Vec::new();
            let mut rest = bytes.as_slice();
            while let Some(start) = rest.windows(secret.len()).position(|part| part == secret) {
                masked.extend_from_slice(&rest[..start]);
                masked.extend_from_slice(MASKED.as_bytes());
                rest = &rest[start + secret.len()..];
            }
            if !masked.is_empty() {
                masked.extend_from_slice(rest);
                *bytes = masked;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn secret_file_is_read_without_its_final_line_breaks() {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("key"), "a b\r\n").unwrap();
        std::fs::write(directory.path().join("large"), vec![b'x'; 70_000]).unwrap();
        let files = SecretFiles { directory: directory.path().join(".") };
        assert_eq!(files.read("key").unwrap().as_deref(), Some("a b"));
        let saved = |text: &str| text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>();
        std::fs::write(directory.path().join("powershell"), saved("\u{feff} pä ss \r\n")).unwrap();
        assert_eq!(files.read("powershell").unwrap().as_deref(), Some(" pä ss "));
        std::fs::write(directory.path().join("latin"), b"p\xe4ss\n").unwrap();
        let refused = files.read("latin").unwrap_err().to_string();
        assert!(refused.contains("save it as UTF-8") && !refused.contains("ss "), "{refused}");
        for name in ["other", "../key", "./key", ".", "a/b", ""] {
            assert!(!matches!(files.read(name), Ok(Some(_))), "{name}");
        }
        assert!(files.read("large").is_err());
    }

    #[test]
    fn secret_name_finds_its_variable() {
        let variables = [("FLEET_SECRET_DB_PASSWORD", "p"), ("OTHER", "x")];
        let variables = SecretVariables::among(variables.map(|(name, value)| (name.into(), value.into())));
        assert_eq!(variables.read("db-password").unwrap().as_deref(), Some("p"));
        assert_eq!(variables.read("OTHER").unwrap(), None);
        assert_eq!(format!("{variables:?}"), "SecretVariables(1)", "no value is shown");
    }

    #[test]
    fn mask_removes_secrets_from_values_and_bytes() {
        let mask = Mask::of([json!({"user": "bob", "password": "hunter2"}), json!("hunter2-long")].iter());
        let mut outcome = Outcome::Ok(json!({"echo": ["x hunter2-long hunter2", "bob"]}));
        mask.outcome(&mut outcome);
        assert_eq!(outcome, Outcome::Ok(json!({"echo": ["x *** ***", "bob"]})));
        let mut bytes = b"\xffhunter2hunter2.".to_vec();
        mask.bytes(&mut bytes);
        assert_eq!(bytes, b"\xff******.");
    }

    #[test]
    fn mask_finds_secrets_that_were_sent_as_json() {
        let secret = json!({"password": "a\"b\nc", "pin": 123_456});
        let mut outcome = Outcome::Ok(json!({"text": secret.to_string(), "parsed": secret, "other": 1_234_567}));
        Mask::of([secret].iter()).outcome(&mut outcome);
        let text = r#"{"password":"***","pin":***}"#;
        let parsed = json!({"password": "***", "pin": "***"});
        assert_eq!(outcome, Outcome::Ok(json!({"text": text, "parsed": parsed, "other": 1_234_567})));
    }
}
