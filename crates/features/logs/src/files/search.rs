//! Searches the log files of this node.
//!
//! Invariant: searches that each continue after the position of the previous one return every line once, or warn.

use std::collections::VecDeque;
use std::io;
use std::path::Path;
use std::time::Duration;

use fleet_core::{Clock, JobId, SystemClock, Timestamp};
use regex::Regex;

use super::Log;
use super::reader::Reader;
use crate::{Entry, Level};

/// Bytes that one search reads. A log with the default limits is smaller.
const READ_BYTES_MAX: u64 = 128 * 1024 * 1024;
/// Time that one search reads. A slow node then returns what it has found, before its caller gives up.
const READ_TIME_MAX: Duration = Duration::from_millis(2_500);
/// Text in the result of one node.
const FOUND_BYTES_MAX: usize = 1024 * 1024;
/// File systems may round the time of a change down by this much.
const ROUNDED: Duration = Duration::from_secs(2);

/// The lines to find.
#[derive(Clone, Debug, Default)]
pub struct Query {
    /// Search the log of this job instead of the node's log.
    pub job: Option<JobId>,
    /// The lowest level.
    pub level: Level,
    /// The earliest time.
    pub since: Timestamp,
    /// Must match the target or the text.
    pub pattern: Option<Regex>,
    /// Only lines after this position.
    pub after: Option<u64>,
    /// Maximum number of lines.
    pub limit: usize,
    /// Whether to return the first matches instead of the last ones.
    pub wants_first: bool,
}

/// The result of a search.
#[derive(Debug, Default)]
pub struct Found {
    /// The lines, the oldest first.
    pub entries: VecDeque<Entry>,
    /// The position after which the next search continues.
    pub position: u64,
    /// Whether more lines match than the result has.
    pub has_more: bool,
    /// Why lines may be missing.
    pub warning: Option<String>,
}

impl Query {
    fn log(&self) -> Log {
        match (self.job, self.level) {
            (Some(job), _) => Log::Job(job),
            // It has few lines, so it is faster to read and reaches further back.
            (None, Level::Error) => Log::Errors,
            (None, _) => Log::Application,
        }
    }

    fn matches(&self, entry: &Entry) -> bool {
        let has_pattern = |pattern: &Regex| pattern.is_match(&entry.text) || pattern.is_match(&entry.target);
        entry.level >= self.level && entry.at >= self.since && self.pattern.as_ref().is_none_or(has_pattern)
    }
}

/// Searches the files in `folder`. Blocks on the disk.
///
/// # Errors
/// If a file exists but cannot be read.
pub fn search(folder: &Path, query: &Query) -> io::Result<Found> {
    let after = query.after.unwrap_or_default();
    let began = SystemClock.boot_now();
    let mut reader = Reader::open(folder, query.log())?;
    let (mut found, mut bytes) = (Found { position: after, ..Found::default() }, 0);
    loop {
        let Some(entry) = reader.next_entry()? else {
            if after > 0 && found.position > after {
                found.warning = Some("lines may be missing: a file was deleted before it was read".to_owned());
            }
            break;
        };
        found.position = found.position.max(entry.position);
        // The times of single lines are no reason to stop, because the clock may have jumped.
        if entry.position <= after || reader.modified().is_some_and(|at| at.saturating_add(ROUNDED) < query.since) {
            break;
        }
        if reader.bytes > READ_BYTES_MAX || SystemClock.boot_now().saturating_since(began) > READ_TIME_MAX {
            found.warning = Some(format!("the log is too long: lines before {} were not searched", entry.at));
            break;
        }
        if !query.matches(&entry) {
            continue;
        }
        bytes += entry.text.len();
        found.entries.push_front(entry);
        while found.entries.len() > query.limit || bytes > FOUND_BYTES_MAX && found.entries.len() > 1 {
            let omitted = if query.wants_first { found.entries.pop_back() } else { found.entries.pop_front() };
            bytes -= omitted.map_or(0, |entry| entry.text.len());
            found.has_more = true;
        }
        if found.has_more && !query.wants_first {
            break;
        }
    }
    if found.has_more && query.wants_first {
        found.position = found.entries.back().map_or(after, |entry| entry.position);
    }
    Ok(found)
}
