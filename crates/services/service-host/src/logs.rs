//! The output of a service's replicas on one node: lines of JSON in a few files.
//!
//! A *position* counts the bytes of all files, and each file is named by its first position. So a reader continues with one
//! seek, and notices lines that were deleted before it read them.

use std::fs::{self, File, OpenOptions};
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

use fleet_service_spec::ServiceName;
use fleet_service_spec::host::LogLine;
use serde::{Deserialize, Serialize};

/// A new file begins after this number of bytes.
const FILE_BYTES: u64 = 10 << 20;
/// Files that are kept.
const FILES_MAX: usize = 10;
/// Most bytes of one read. Its result must fit into a message between nodes.
const READ_BYTES_MAX: u64 = 100 << 10;

/// The folder with the logs of all services in the host's `directory`.
pub(crate) fn root(directory: &Path) -> PathBuf {
    directory.join("logs")
}

/// The name of the folder of `service`.
pub(crate) fn folder_name(service: &ServiceName) -> String {
    format!("{}+{}", service.namespace(), service.short())
}

/// The first positions of the files in `folder`, in order.
fn starts(folder: &Path) -> io::Result<Vec<u64>> {
    let entries = match fs::read_dir(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let entries = entries.collect::<io::Result<Vec<_>>>()?;
    let mut starts: Vec<u64> =
        entries.iter().filter_map(|entry| entry.path().file_stem()?.to_str()?.parse().ok()).collect();
    starts.sort_unstable();
    Ok(starts)
}

fn path(folder: &Path, start: u64) -> PathBuf {
    folder.join(format!("{start:020}.jsonl"))
}

/// Appends to the log of one service.
pub(crate) struct Writer {
    folder: PathBuf,
    file_bytes: u64,
    /// The last file, and the bytes in it.
    open: Option<(File, u64)>,
}

impl Writer {
    pub(crate) fn new(directory: &Path, service: &ServiceName) -> Self {
        Self { folder: root(directory).join(folder_name(service)), file_bytes: FILE_BYTES, open: None }
    }

    pub(crate) fn write(&mut self, lines: &[LogLine]) -> io::Result<()> {
        let mut bytes = Vec::new();
        for line in lines {
            serde_json::to_writer(&mut bytes, line)?;
            bytes.push(b'\n');
        }
        // After an error it is opened again.
        let (mut file, length) = match self.open.take() {
            Some((file, length)) if length < self.file_bytes => (file, length),
            _ => self.next_file()?,
        };
        file.write_all(&bytes)?;
        self.open = Some((file, length + bytes.len() as u64));
        Ok(())
    }

    /// The last file, or a new one if that is full or ends in the middle of a line.
    fn next_file(&self) -> io::Result<(File, u64)> {
        fs::create_dir_all(&self.folder)?;
        let starts = starts(&self.folder)?;
        let last = starts.last().copied().unwrap_or(0);
        let open = |start| OpenOptions::new().create(true).read(true).append(true).open(path(&self.folder, start));
        let (mut file, mut end) = (open(last)?, *b"\n");
        let length = file.metadata()?.len();
        if length > 0 {
            file.seek(SeekFrom::End(-1)).and_then(|_| file.read_exact(&mut end))?;
        }
        if length < self.file_bytes && end == *b"\n" {
            return Ok((file, length));
        }
        for old in starts.iter().rev().skip(FILES_MAX - 1) {
            fs::remove_file(path(&self.folder, *old))?;
        }
        Ok((open(last + length)?, 0))
    }
}

/// A part of a log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part {
    /// Its lines, each with its position.
    pub lines: Vec<(u64, LogLine)>,
    /// The position after them.
    pub next: u64,
    /// Whether lines at the requested position were deleted.
    pub has_gap: bool,
    /// Whether more lines follow.
    pub has_more: bool,
}

/// Where a read begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Begin {
    /// At this position.
    At(u64),
    /// This number of lines before the end.
    Last(u32),
}

/// Reads the log of `service` in the host's `directory`. Blocks.
///
/// # Errors
/// If a file cannot be read.
pub fn read(directory: &Path, service: &ServiceName, begin: Begin) -> io::Result<Part> {
    let folder = root(directory).join(folder_name(service));
    let starts = starts(&folder)?;
    let (Some(&first), Some(&last)) = (starts.first(), starts.last()) else { return Ok(Part::default()) };
    let end = last + fs::metadata(path(&folder, last))?.len();
    let wanted = match begin {
        // The log of a service that was removed and deployed again begins anew.
        Begin::At(position) if position > end => 0,
        Begin::At(position) => position,
        Begin::Last(count) => position_of_last(&folder, &starts, count)?,
    };
    let mut part = Part { next: wanted.max(first), has_gap: wanted < first, ..Part::default() };
    let start = starts.iter().copied().rfind(|start| *start <= part.next).unwrap_or(first);
    let mut file = File::open(path(&folder, start))?;
    file.seek(SeekFrom::Start(part.next - start))?;
    let (mut reader, mut line, limit) = (BufReader::new(file), Vec::new(), part.next + READ_BYTES_MAX);
    // The writer may be in the middle of the last line. In an earlier file, it never finished it.
    while part.next < limit && reader.read_until(b'\n', &mut line)? > 0 && (line.ends_with(b"\n") || start != last) {
        match serde_json::from_slice(&line) {
            Ok(parsed) => part.lines.push((part.next, parsed)),
            Err(_) => part.has_gap = true,
        }
        part.next += line.len() as u64;
        line.clear();
    }
    part.has_more = part.next < end && (part.next >= limit || start != last);
    Ok(part)
}

/// The position of the line `count` before the end.
fn position_of_last(folder: &Path, starts: &[u64], count: u32) -> io::Result<u64> {
    // The line break before that line is one more.
    let mut left = u64::from(count) + 1;
    for start in starts.iter().rev() {
        let mut file = File::open(path(folder, *start))?;
        let mut end = file.metadata()?.len();
        while end > 0 {
            let from = end.saturating_sub(READ_BYTES_MAX);
            let mut bytes = vec![0; (end - from) as usize];
            file.seek(SeekFrom::Start(from)).and_then(|_| file.read_exact(&mut bytes))?;
            for (offset, _) in bytes.iter().enumerate().rev().filter(|(_, byte)| **byte == b'\n') {
                left -= 1;
                if left == 0 {
                    return Ok(start + from + offset as u64 + 1);
                }
            }
            end = from;
        }
    }
    Ok(starts.first().copied().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use fleet_core::Timestamp;
    use fleet_service_spec::ReplicaId;

    use super::*;

    fn all(directory: &Path, service: &ServiceName, mut begin: Begin) -> (Vec<u64>, bool) {
        let (mut numbers, mut has_gap) = (Vec::new(), false);
        loop {
            let part = read(directory, service, begin).unwrap();
            numbers.extend(part.lines.iter().map(|(_, line)| line.text.parse::<u64>().unwrap()));
            (has_gap, begin) = (has_gap || part.has_gap, Begin::At(part.next));
            if !part.has_more {
                return (numbers, has_gap);
            }
        }
    }

    #[test]
    fn reader_continues_across_files_and_notices_deleted_lines() {
        let (directory, service) = (tempfile::tempdir().unwrap(), "web".parse().unwrap());
        let mut writer = Writer { file_bytes: 200, ..Writer::new(directory.path(), &service) };
        let mut write = |numbers: std::ops::Range<u64>| {
            for number in numbers {
                let line = LogLine {
                    at: Timestamp(1),
                    replica: ReplicaId(1),
                    stream: "stdout".into(),
                    text: number.to_string(),
                };
                writer.write(&[line]).unwrap();
            }
        };
        write(0..20);
        assert_eq!(all(directory.path(), &service, Begin::At(0)), ((0..20).collect(), false));
        for count in [0, 1, 4, 7, 20, 50] {
            let expected = (20_u64.saturating_sub(count.into())..20).collect();
            assert_eq!(all(directory.path(), &service, Begin::Last(count)), (expected, false), "{count}");
        }
        write(20..100);
        assert_eq!(all(directory.path(), &service, Begin::At(0)), ((60..100).collect(), true));
    }
}
