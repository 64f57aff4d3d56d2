//! Decides whether a job gets any secret, before a source is read.

use std::fmt;

use fleet_core::{Error, JobId};
use fleet_effect_api::WorkflowAuthor;
use futures_util::future::BoxFuture;

/// Knows which jobs may use secrets.
pub trait SecretGuard: fmt::Debug + Send + Sync {
    /// Succeeds if `job` may use secrets at all. Jobs show the error.
    fn check(&self, job: JobId) -> BoxFuture<'_, Result<(), Error>>;

    /// Who has written the workflow of `job`.
    fn author(&self, job: JobId) -> BoxFuture<'_, Result<WorkflowAuthor, Error>>;

    /// Succeeds if `job` may use the secret `name`, whichever source has it.
    fn check_secret<'a>(&'a self, job: JobId, name: &'a str) -> BoxFuture<'a, Result<(), Error>>;
}
