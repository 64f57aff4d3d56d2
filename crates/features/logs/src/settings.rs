//! The settings of the outputs.

use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use reqwest::Url;
use reqwest::header::{HeaderMap, HeaderName, HeaderValue};

const MIB: u64 = 1024 * 1024;

/// The section `log` of `fleetd.yaml`, without level and format.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outputs {
    /// The stream of the process that receives lines.
    pub console: Console,
    /// Whether the node writes log files.
    pub has_files: bool,
    /// Their folder; `None` means `logs` in the data directory.
    pub dir: Option<PathBuf>,
    /// Their limits.
    pub limits: Limits,
    /// Whether each HTTP request has a line.
    pub has_access: bool,
    /// Whether the duration of each job has a line.
    pub has_performance: bool,
    /// The name of the installation, for the remote outputs.
    pub service: Option<String>,
    /// Receives lines as JSON arrays.
    pub http: Option<Target>,
    /// Receives lines with OTLP.
    pub otlp_logs: Option<Target>,
    /// Receives the traces of jobs with OTLP.
    pub otlp_traces: Option<Target>,
}

impl Default for Outputs {
    fn default() -> Self {
        Self {
            console: Console::Stderr,
            has_files: true,
            dir: None,
            limits: Limits::default(),
            has_access: false,
            has_performance: false,
            service: None,
            http: None,
            otlp_logs: None,
            otlp_traces: None,
        }
    }
}

/// A stream of the process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Console {
    /// Standard error.
    Stderr,
    /// Standard output.
    Stdout,
    /// None.
    Off,
}

/// The limits of the log files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Size at which a file is rotated.
    pub file_bytes: u64,
    /// The rotated files of one log take at most the space of this many full files.
    pub backups: u64,
    /// Age at which rotated files and logs of jobs are deleted.
    pub keep: Duration,
    /// Size of all files, including archives.
    pub total_bytes: u64,
}

impl Default for Limits {
    fn default() -> Self {
        Self { file_bytes: 10 * MIB, backups: 5, keep: Duration::from_secs(90 * 24 * 3_600), total_bytes: 512 * MIB }
    }
}

/// Everything that the outputs need to know about a node's settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Setup {
    /// The outputs.
    pub outputs: Outputs,
    /// Whether the files have JSON instead of text.
    pub is_json: bool,
    /// The data directory.
    pub data_dir: PathBuf,
    /// The free space that the store needs.
    pub reserve_bytes: u64,
}

impl Setup {
    /// The folder of the log files.
    pub fn folder(&self) -> PathBuf {
        self.outputs.dir.clone().unwrap_or_else(|| self.data_dir.join("logs"))
    }
}

/// A server that receives lines or traces. Its address and headers may contain secrets, so only its origin is shown.
#[derive(Clone, PartialEq, Eq)]
pub struct Target {
    pub(crate) url: Url,
    pub(crate) headers: HeaderMap,
}

impl Target {
    /// The server at `url`, which receives `headers` with each request.
    ///
    /// # Errors
    /// The problem, without any value.
    pub fn new(url: &str, headers: &[(String, String)]) -> Result<Self, TargetError> {
        let url = Url::parse(url.trim()).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
        let url = url.ok_or(TargetError::NotHttp)?;
        let header = |(name, value): &(String, String)| {
            let invalid = || TargetError::InvalidHeader { name: name.clone() };
            let mut value = HeaderValue::from_bytes(value.trim().as_bytes()).map_err(|_| invalid())?;
            value.set_sensitive(true);
            Ok((HeaderName::from_bytes(name.as_bytes()).map_err(|_| invalid())?, value))
        };
        Ok(Self { url, headers: headers.iter().map(header).collect::<Result<_, TargetError>>()? })
    }

    /// The address of an OTLP collector for `signal`: `logs` or `traces`. This address may be that of either signal.
    #[must_use]
    pub fn for_signal(&self, signal: &str) -> Self {
        let base = self.url.path().trim_end_matches('/').trim_end_matches("/v1/logs").trim_end_matches("/v1/traces");
        let mut target = self.clone();
        target.url.set_path(&format!("{base}/v1/{signal}"));
        target
    }
}

/// Why a [`Target`] cannot be used. It has no address and no value of a header, because those may be secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TargetError {
    /// The address has another form.
    #[error("expected an address that begins with http:// or https://")]
    NotHttp,
    /// A header cannot be sent.
    #[error("the header `{}` has an invalid name or value", .name.escape_debug())]
    InvalidHeader {
        /// The name of the header.
        name: String,
    },
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.url.origin().ascii_serialization())
    }
}

impl fmt::Debug for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
