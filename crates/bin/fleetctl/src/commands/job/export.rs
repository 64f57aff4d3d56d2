//! `job export`: writes jobs with input, output and error as JSON Lines.
//!
//! The file appears when it is complete. Until then its data is in `FILE.part`, which has only whole pages, so that an
//! interrupted export can continue.

use std::fs::{File, OpenOptions};
use std::io::Write;
use std::path::PathBuf;

use clap::Args;
use flate2::Compression;
use flate2::write::GzEncoder;
use fleet_core::{Error, ErrorKind};
use fleet_operations::input::Text;
use fleet_operations::jobs::views::Job;
use fleet_operations::jobs::{self, Page};
use tokio::time::Instant;

use super::listing::Conditions;
use crate::commands::workflow::{not_written, part_of};
use crate::error::{Failure, internal};
use crate::input::STDIN;
use crate::session::Session;
use crate::{progress, render};

/// Jobs per request. A response ends earlier if they are large.
const JOBS_PER_PAGE: u32 = 500;

/// Flags of `job export`.
#[derive(Args, Debug)]
pub(crate) struct Flags {
    /// File to write; `-` writes to standard output. A name that ends with `.gz` is compressed
    #[arg(default_value = STDIN, value_name = "FILE")]
    file: String,
    /// Compress the output with gzip, whatever the name of the file
    #[arg(long)]
    gzip: bool,
    /// The conditions
    #[command(flatten)]
    conditions: Conditions,
    /// Continue an interrupted export with this page, as its error message says
    #[arg(long, value_name = "NEXT")]
    page: Option<String>,
    /// Site to export [default: the site of the endpoint]
    #[arg(long)]
    site: Option<String>,
}

pub(super) async fn run(session: &Session, flags: Flags) -> Result<(), Failure> {
    let calls = session.calls_at(flags.site.as_deref(), false)?;
    let is_compressed = flags.gzip || flags.file.ends_with(".gz");
    let continues = flags.page.is_some();
    let page = Text(flags.page.unwrap_or_default());
    let mut input = Page { contents: true, page, ..Page::latest(flags.conditions.to_list()?, JOBS_PER_PAGE) };
    let mut target = Target::open(&flags.file, continues)?;
    let (start, mut count) = (Instant::now(), 0);
    loop {
        let label = format!("exported {count} jobs");
        let page = progress::during_since(&label, start, jobs::LIST.call(calls.clone(), input.clone())).await;
        let written = page.and_then(|page| Ok((target.write(&lines(&page.jobs, is_compressed)?)?, page)));
        let (has_reader, page) = written.map_err(|error| interrupted(error, &input.page.0))?;
        count += page.jobs.len();
        let Some(next) = page.next.filter(|_| has_reader) else { break };
        input.page = Text(next);
    }
    target.finish()?;
    render::say(&format!("Exported {count} jobs."));
    Ok(())
}

/// Adds to `error` how to continue with `page`, if a part was exported.
fn interrupted(error: Error, page: &str) -> Error {
    if page.is_empty() {
        return error;
    }
    error.with_next_step(format!("To continue the export, run the same command with `--page {page}`."))
}

/// One JSON object per line. Compressed pages can be joined.
fn lines(jobs: &[Job], is_compressed: bool) -> Result<Vec<u8>, Error> {
    let mut text = Vec::new();
    for job in jobs {
        let line = serde_json::to_string(job)
            .map_err(|source| Error::new(ErrorKind::Internal, "write JSON").with_source(source))?;
        text.extend(render::escaped(&line).bytes().chain(*b"\n"));
    }
    if !is_compressed {
        return Ok(text);
    }
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(&text).and_then(|()| encoder.finish()).map_err(|source| internal("compress jobs", source))
}

/// Where an export goes.
enum Target {
    Stdout,
    File { file: PathBuf, part: PathBuf, open: File, length: u64 },
}

impl Target {
    /// Opens `file`. With `continues`, the part from the earlier export must exist.
    fn open(file: &str, continues: bool) -> Result<Self, Error> {
        if file == STDIN {
            return Ok(Self::Stdout);
        }
        let file = PathBuf::from(file);
        let part = part_of(&file);
        let opened = if continues { OpenOptions::new().append(true).open(&part) } else { File::create(&part) };
        let open = opened.map_err(|source| not_written(&part, source))?;
        let length = open.metadata().map_err(|source| not_written(&part, source))?.len();
        Ok(Self::File { file, part, open, length })
    }

    /// Writes a whole page or nothing. Returns whether someone still reads the output.
    fn write(&mut self, bytes: &[u8]) -> Result<bool, Error> {
        match self {
            Self::Stdout => render::write_bytes(bytes),
            Self::File { part, open, length, .. } => {
                if let Err(source) = open.write_all(bytes) {
                    // The error of the write is reported. If this fails too, the next export starts again.
                    let _ = OpenOptions::new().write(true).open(&*part).and_then(|file| file.set_len(*length));
                    return Err(not_written(part, source));
                }
                *length += bytes.len() as u64;
                Ok(true)
            }
        }
    }

    /// Gives the file its name.
    fn finish(self) -> Result<(), Error> {
        let Self::File { file, part, open, .. } = self else { return Ok(()) };
        open.sync_all().and_then(|()| fleet_os::disk::rename(&part, &file)).map_err(|source| not_written(&file, source))
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read;
    use std::path::Path;

    use flate2::read::MultiGzDecoder;
    use serde_json::Value;

    use super::*;

    fn job(queue: &str) -> Job {
        Job { queue: Some(queue.to_owned()), input: serde_json::json!({"a": 1}), ..Job::default() }
    }

    #[test]
    fn interrupted_export_continues_in_one_compressed_file() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("jobs.jsonl.gz").display().to_string();
        assert!(Target::open(&file, true).is_err(), "there is nothing to continue");
        let mut first = Target::open(&file, false).unwrap();
        assert!(first.write(&lines(&[job("a"), job("b")], true).unwrap()).unwrap());
        drop(first);
        assert!(!Path::new(&file).exists(), "an incomplete export has another name");
        let mut rest = Target::open(&file, true).unwrap();
        rest.write(&lines(&[], true).unwrap()).unwrap();
        rest.write(&lines(&[job("c")], true).unwrap()).unwrap();
        rest.finish().unwrap();
        let mut text = String::new();
        MultiGzDecoder::new(File::open(&file).unwrap()).read_to_string(&mut text).unwrap();
        let jobs: Vec<Value> = text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        let queues: Vec<&Value> = jobs.iter().map(|job| &job["queue"]).collect();
        assert_eq!(queues, ["a", "b", "c"]);
        assert_eq!(jobs[0]["input"], serde_json::json!({"a": 1}));
        assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 1, "no part is left");
    }

    #[test]
    fn error_after_the_first_page_names_the_next_one() {
        let error = || Error::new(ErrorKind::Unavailable, "no leader");
        assert_eq!(interrupted(error(), "").next_step, None);
        assert!(interrupted(error(), "17").next_step.unwrap().contains("`--page 17`"));
    }
}
