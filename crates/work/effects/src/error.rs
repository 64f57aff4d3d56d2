//! Failures outside of any job. A failure of an effect is its outcome.

use std::io;
use std::path::PathBuf;

use fleet_core::ErrorKind;

/// Effects cannot be set up.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The HTTP client could not be built.
    #[error("build the http client")]
    HttpClient(#[source] reqwest::Error),
    /// The TLS settings of the HTTP client are invalid.
    #[error("set up tls for the http client")]
    Tls(#[source] rustls::Error),
    /// A configured certificate authority is not a certificate.
    #[error("read the extra certificate authority {position}")]
    Authority {
        /// Its position in the configuration, from 0.
        position: usize,
        /// The reason.
        #[source]
        source: rustls::Error,
    },
    /// A file with certificates or a key is not usable.
    #[error("read {} for TLS connections", path.display())]
    TlsFile {
        /// The file.
        path: PathBuf,
        /// The reason.
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// Jobs cannot run as the configured user.
    #[error("run jobs as the user `{name}`: {reason}")]
    User {
        /// The user in the configuration.
        name: String,
        /// The reason.
        reason: String,
    },
    /// The lock that guards hold could not be opened or taken.
    #[error("lock {}", path.display())]
    GuardLock {
        /// The lock file.
        path: PathBuf,
        /// The reason.
        #[source]
        source: io::Error,
    },
    /// Guards of an earlier run still hold the lock.
    #[error("guards of an earlier run still hold {}", path.display())]
    GuardsRemain {
        /// The lock file.
        path: PathBuf,
    },
}

impl Error {
    /// The kind of this error.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::HttpClient(_) | Self::Tls(_) | Self::GuardLock { .. } => ErrorKind::Internal,
            Self::Authority { .. } | Self::TlsFile { .. } | Self::User { .. } => ErrorKind::InvalidInput,
            Self::GuardsRemain { .. } => ErrorKind::DeadlineExceeded,
        }
    }
}
