//! The files that exceed the limits. Pure.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::path::PathBuf;

use fleet_core::Timestamp;

use super::{Kind, LogFile};
use crate::settings::Limits;

/// Files of jobs on one node.
const JOB_FILES_MAX: usize = 10_000;
/// Disk space that a file needs at least.
const BLOCK_BYTES: u64 = 4_096;

/// The paths of the `files` to delete. Current files always stay, and archives have no age limit.
pub fn expired(mut files: Vec<LogFile>, limits: &Limits, now: Timestamp) -> Vec<PathBuf> {
    let space = |file: &LogFile| file.bytes.max(BLOCK_BYTES);
    let mut expired = Vec::new();
    // The numbers give the order of rotated files even if the clock was set back.
    let number = |file: &LogFile| if let Kind::Rotated(_, number) = file.kind { number } else { 0 };
    files.sort_by_key(|file| Reverse((number(file), file.modified)));
    let (mut rotated_bytes, mut jobs) = (BTreeMap::new(), 0);
    files.retain(|file| {
        let is_recent = now.saturating_since(file.modified) <= limits.keep;
        let stays = match file.kind {
            Kind::Current | Kind::Archive => true,
            Kind::Rotated(log, _) => {
                let bytes = rotated_bytes.entry(log).or_insert(0);
                *bytes += space(file);
                is_recent && *bytes <= limits.backups.saturating_mul(limits.file_bytes)
            }
            Kind::Job => {
                jobs += 1;
                is_recent && jobs <= JOB_FILES_MAX
            }
        };
        if !stays {
            expired.push(file.path.clone());
        }
        stays
    });
    files.sort_by_key(|file| (file.kind != Kind::Current, Reverse(file.modified)));
    let mut total = 0;
    for file in files {
        total += space(&file);
        if total > limits.total_bytes && file.kind != Kind::Current {
            expired.push(file.path);
        }
    }
    expired
}
