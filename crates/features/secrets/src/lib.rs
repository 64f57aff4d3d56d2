//! The secrets and connections that a site stores, and the secrets in HashiCorp Vault.
//!
//! The site's state has only encrypted values. The leader decrypts one for each effect, and only for the robot that holds the
//! job or watches the mailbox. Nothing is cached, so the next effect uses a changed value.
//!
//! Invariant: no client receives a value, and no error or log contains one.

mod connections;
mod guard;
mod keeper;
mod robots;
pub mod rules;
mod service;
mod stored;
mod user;
pub mod vault;

pub use connections::{ConnectionKeeper, TokenClient};
pub use guard::AuthorGuard;
pub use keeper::SecretKeeper;
pub use robots::LocalSecrets;
pub use service::install;
pub use stored::StoredSecrets;
pub use user::SecretUser;

use fleet_core::Error;

/// Counts a robot's request to `source`.
fn count_read(source: &'static str, value: &Result<Option<String>, Error>) {
    let result = match value {
        Ok(Some(_)) => "ok",
        Ok(None) => "not_found",
        Err(error) => error.kind.as_str(),
    };
    metrics::counter!("fleet_secret_reads_total", "source" => source, "result" => result).increment(1);
}
