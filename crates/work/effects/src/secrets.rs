//! Reads secrets and inserts them into an effect right before it runs.
//!
//! Secrets are not cached, so a changed secret applies to the next effect. [`Mask`] removes the secrets of an effect
//! from its result: a process may print its environment, and a server may repeat a header.

mod code_pages;
mod mask;
mod stream;
mod wrapped;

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
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::ErrorObject;
use fleet_workflow::machine::secret::{SecretEffect, confidential_parts};
use fleet_workflow::text;
use futures_util::future::BoxFuture;
pub(crate) use mask::Mask;
use parking_lot::RwLock;
use serde_json::{Map, Value};
pub(crate) use stream::MaskedStream;

/// Largest secret, bytes.
const SECRET_BYTES_MAX: u64 = 64 * 1024;

/// The warning for the secret `name` if its `text` could appear unnoticed in a rare code page.
pub fn masking_warning(name: &str, text: &str) -> Option<String> {
    let object = serde_json::from_str(text).ok().filter(Value::is_object);
    let secrets = Map::from_iter([(name.to_owned(), object.unwrap_or_else(|| Value::from(text)))]);
    let parts = confidential_parts(&Value::Object(secrets), &[vec![name.to_owned()]]);

    parts.iter().filter_map(Value::as_str).any(code_pages::is_unrecognizable).then(|| {
        format!(
            "masking can miss `{name}` in output that uses a rare code page; give each of its values at least 8 ASCII \
             letters or digits, or make programs write UTF-8"
        )
    })
}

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
pub struct SecretVariables {
    prefix: &'static str,
    values: BTreeMap<String, OsString>,
}

impl SecretVariables {
    /// The secrets among these variables.
    pub fn among(variables: impl IntoIterator<Item = (OsString, OsString)>) -> Self {
        Self::with_prefix("FLEET_SECRET_", variables)
    }

    pub(crate) fn with_prefix(prefix: &'static str, variables: impl IntoIterator<Item = (OsString, OsString)>) -> Self {
        let named = variables.into_iter().filter_map(|(name, value)| Some((name.into_string().ok()?, value)));
        Self { prefix, values: named.filter(|(name, _)| name.starts_with(prefix)).collect() }
    }

    /// The variable for `name`.
    pub(crate) fn variable(&self, name: &str) -> String {
        let name = name.to_ascii_uppercase().replace(|character: char| !character.is_ascii_alphanumeric(), "_");
        format!("{}{name}", self.prefix)
    }
}

impl fmt::Debug for SecretVariables {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_tuple("SecretVariables").field(&self.values.len()).finish()
    }
}

impl SecretProvider for SecretVariables {
    fn read(&self, name: &str) -> io::Result<Option<String>> {
        let variable = self.variable(name);
        let not_text = |_| io::Error::other(format!("the variable {variable} is not UTF-8 text"));
        self.values.get(&variable).map(|value| value.clone().into_string().map_err(not_text)).transpose()
    }
}

/// The secrets that the jobs of a robot may use: names, or `*`.
#[derive(Clone, Debug)]
pub struct AllowedSecrets(BTreeSet<String>);

impl AllowedSecrets {
    /// The secrets that these `capabilities` of a robot allow.
    pub fn among<'a>(capabilities: impl IntoIterator<Item = &'a String>) -> Self {
        Self(capabilities.into_iter().filter_map(|word| word.strip_prefix(SECRET_WORD)).map(str::to_owned).collect())
    }

    /// Whether the secret `name` is one of them.
    pub fn has(&self, name: &str) -> bool {
        self.0.contains(name) || self.0.contains("*")
    }
}

/// Reads the secrets that effects may use.
#[derive(Debug)]
pub(crate) struct Secrets {
    providers: Vec<Arc<dyn SecretProvider>>,
    services: Vec<Arc<dyn SecretService>>,
    allowed: RwLock<AllowedSecrets>,
}

impl Secrets {
    /// Reads from `providers` and then from `services`, in order of precedence, the secrets that `capabilities` allow.
    pub(crate) fn new(
        providers: Vec<Arc<dyn SecretProvider>>,
        services: Vec<Arc<dyn SecretService>>,
        capabilities: &BTreeSet<String>,
    ) -> Self {
        Self { providers, services, allowed: RwLock::new(AllowedSecrets::among(capabilities)) }
    }

    pub(crate) fn allow(&self, allowed: AllowedSecrets) {
        *self.allowed.write() = allowed;
    }

    fn is_allowed(&self, name: &str) -> bool {
        self.allowed.read().has(name)
    }

    /// Refuses a secret that this robot may not use.
    fn check_allowed(&self, name: &str) -> Result<(), ErrorObject> {
        if self.is_allowed(name) {
            return Ok(());
        }
        let detail = format!(
            "jobs on this robot may not use the secret `{name}`: add it to `robot.allow.secrets` in the node's \
             fleetd.yaml and run `fleetctl config reload`"
        );
        Err(refused("secret not allowed", detail))
    }

    /// The members of the secret `name`, which must be a JSON object.
    pub(crate) async fn object(&self, job: JobId, name: &str) -> Result<Map<String, Value>, ErrorObject> {
        self.check_allowed(name)?;
        let wrong = |_| refused("secret not read", format!("the secret `{name}` is not a JSON object"));
        serde_json::from_str(&self.read(job, name).await?).map_err(wrong)
    }

    /// The effect with its secrets, and the mask for its result.
    pub(crate) async fn open(&self, job: JobId, sealed: &SecretEffect) -> Result<(Effect, Mask), ErrorObject> {
        let connection = sealed.connection.as_ref().map(|connection| connection.name.as_str());
        sealed.names().into_iter().chain(connection).try_for_each(|name| self.check_allowed(name))?;
        let mut values = BTreeMap::new();
        for name in sealed.names() {
            let text = self.read(job, name).await?;
            // If the text is a JSON object, that is the secret.
            let object = serde_json::from_str(&text).ok().filter(Value::is_object);
            values.insert(name.to_owned(), object.unwrap_or(Value::String(text)));
        }
        let confidential = sealed.confidential(|name| values.get(name));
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
            if let Some(text) = service.read(job, name).await.map_err(|error| unserved("secret", name, &error))? {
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
pub(crate) fn unserved(noun: &str, name: &str, error: &Error) -> ErrorObject {
    let next_step = error.next_step.as_ref().map(|step| format!(". {step}")).unwrap_or_default();
    let detail = format!("cannot read the {noun} `{name}`: {}{next_step}", chain(error));
    if error.kind.is_retryable() {
        ErrorObject::standard("communication", 503, format!("{noun} not available"), detail)
    } else {
        refused(&format!("{noun} not read"), detail)
    }
}

fn refused(title: &str, detail: String) -> ErrorObject {
    ErrorObject::standard("authorization", 403, title, detail)
}

#[cfg(test)]
mod tests {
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
    #[cfg(unix)]
    fn variable_that_is_not_unicode_is_an_error() {
        let latin = std::os::unix::ffi::OsStringExt::from_vec(b"p\xe4ss".to_vec());
        let variables = SecretVariables::among([("FLEET_SECRET_DB".into(), latin)]);
        assert!(variables.read("db").is_err(), "another source must not answer in its place");
    }
}
