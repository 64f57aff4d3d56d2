//! The revival of a site whose certificates expired more than a year ago.
//!
//! Nodes refuse such certificates, so that the forgotten disk of a robot is no key forever. The owner of a voter lifts this
//! limit for a while with `fleetd revive`. That voter then renews the certificates of all members that call it, with or without
//! a leader. Removed nodes stay out. A file in the data directory has the end of the revival, so it survives restarts.

use std::path::Path;

use fleet_core::{Error, ErrorKind, Timestamp};
use fleet_trust::identity::write_secret;
use serde::{Deserialize, Serialize};

const FILE: &str = "revival.json";

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Revival {
    until_ms: u64,
}

/// Stores that the node in `data_dir` revives its site until `end`.
///
/// # Errors
/// `Internal` if the directory cannot be written.
pub(crate) fn save(data_dir: &Path, end: Timestamp) -> Result<(), Error> {
    let failed = || Error::new(ErrorKind::Internal, format!("write {}", data_dir.join(FILE).display()));
    let text = serde_json::to_vec(&Revival { until_ms: end.0 }).map_err(|source| failed().with_source(source))?;
    write_secret(data_dir, FILE, &text).map_err(|source| failed().with_source(source))
}

/// The end of the latest revival by the node in `data_dir`, if there was one.
///
/// # Errors
/// `Internal` if the file exists and cannot be read.
pub(crate) fn load(data_dir: &Path) -> Result<Option<Timestamp>, Error> {
    let file = data_dir.join(FILE);
    let failed = || Error::new(ErrorKind::Internal, format!("read {}", file.display()));
    let text = match std::fs::read(&file) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
        read => read.map_err(|source| failed().with_source(source))?,
    };

    let revival: Revival = serde_json::from_slice(&text).map_err(|source| failed().with_source(source))?;
    Ok(Some(Timestamp(revival.until_ms)))
}
