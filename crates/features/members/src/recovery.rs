//! The row in the store that makes the daemon found a new group for the site at its next start.

use fleet_core::Error;
use fleet_store::Store;

/// The name of that row.
pub const MARK: &str = "recover";
/// The row's value until the recovery is done.
pub const ASKED: &[u8] = b"asked";
/// The row's value after the recovery, or if no recovery is needed.
pub const DONE: &[u8] = b"done";

/// Requests the recovery, durably.
///
/// # Errors
/// If the store cannot be written.
pub async fn ask(store: &Store) -> Result<(), Error> {
    store
        .put_meta(MARK, ASKED.to_vec())
        .await
        .map_err(|source| Error::new(source.kind(), "mark the site for recovery").with_source(source))
}
