//! The forms of lines, and searches in the files.

use std::fs;
use std::io::Write;

use fleet_core::{JobId, Timestamp};
use fleet_logs::files::{Folder, Log, Query};
use fleet_logs::{Entry, Level, Line};
use fleet_protocol::node_logs::merge;
use fleet_protocol::pb::v1;
use regex::Regex;

use crate::support::{DAY, Disk, append, line, now, numbers, texts};

#[test]
fn text_and_json_are_read_alike_and_never_in_part() {
    let job = JobId::generate();
    let mut line = Line { at: Timestamp(1_000), level: Level::Warn, target: "a::b".to_owned(), ..Line::default() };
    line.message = "two\nlines: \u{1b}[2J ä".to_owned();
    line.fields.extend([("job".to_owned(), job.to_string().into()), ("error".to_owned(), "no \"x\"".into())]);
    let text = format!(r#"two\nlines: \u{{1b}}[2J ä job={job} error="no \"x\"""#);
    assert_eq!(line.encode(7, false), format!("1970-01-01T00:00:01.000Z  WARN a::b: {text} [7]"));
    let expected = Entry { position: 77, at: line.at, level: line.level, target: line.target.clone(), text };
    assert_eq!(expected.job(), Some(job));
    for encoded in [line.encode(77, false), line.encode(77, true)] {
        assert_eq!(Entry::parse(&encoded).as_ref(), Some(&expected));
        assert_eq!(Entry::parse(&format!("\u{feff}{encoded}\r")).as_ref(), Some(&expected));
        for (end, _) in encoded.char_indices() {
            assert_eq!(Entry::parse(&encoded[..end]), None, "{}", &encoded[..end]);
        }
    }
}

#[test]
fn conditions_select_lines_in_files_of_both_forms() {
    let mut disk = Disk::new();
    let old = Line { at: now().saturating_sub(DAY), level: Level::Warn, message: "old".to_owned(), ..Line::default() };
    disk.open().append(Log::Application, &[line(Level::Warn, "Disk full"), old.into()], now()).unwrap();
    // A crash has left a part of a line.
    fs::File::options().append(true).open(disk.path("application.log")).unwrap().write_all(b"2026-\xff").unwrap();
    disk.setup.is_json = true;
    disk.open().append(Log::Application, &[line(Level::Info, "Disk ok"), line(Level::Debug, "x")], now()).unwrap();
    let all = Query { limit: 9, ..Query::default() };
    for (query, expected) in [
        (all.clone(), &["Disk full", "old", "Disk ok", "x"][..]),
        (Query { level: Level::from_word("WARNING").unwrap(), ..all.clone() }, &["Disk full", "old"]),
        (Query { pattern: Regex::new("^Disk").ok(), ..all.clone() }, &["Disk full", "Disk ok"]),
        (Query { since: now().saturating_sub(DAY / 2), ..all.clone() }, &["Disk full", "Disk ok", "x"]),
        (Query { limit: 2, ..all.clone() }, &["Disk ok", "x"]),
        (Query { job: Some(JobId::generate()), ..all.clone() }, &[]),
    ] {
        let found = disk.search(&query);
        assert_eq!(texts(&found), expected, "{query:?}");
        assert_eq!(found.has_more, query.limit == 2);
    }
}

#[test]
fn follower_gets_each_line_once_while_files_rotate() {
    const LINES: u32 = 6_000;
    let mut disk = Disk::new();
    disk.setup.outputs.limits.backups = 1_000;
    let mut query = Query { limit: 300, wants_first: true, ..Query::default() };
    let mut read = Vec::new();
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| {
            // A restart with a clock that was set back.
            for (start, at) in [(0, now()), (LINES / 2, Timestamp(1))] {
                let mut folder = Folder::open(disk.setup.clone(), at).unwrap();
                (start..start + LINES / 2).step_by(10).for_each(|first| append(&mut folder, first..first + 10));
            }
        });
        loop {
            let (is_written, found) = (writer.is_finished(), disk.search(&query));
            assert_eq!(found.warning, None);
            read.extend(texts(&found));
            query.after = Some(found.position);
            if is_written && !found.has_more {
                break;
            }
        }
    });
    assert!(disk.names("application.log.").len() > 50);
    assert!(read == numbers(0..LINES), "{} lines were read", read.len());
}

#[test]
fn slow_follower_is_warned_of_deleted_lines() {
    let disk = Disk::new();
    let mut folder = disk.open();
    append(&mut folder, 0..1);
    let after = Some(disk.search(&Query { limit: 1, ..Query::default() }).position);
    append(&mut folder, 1..1_000);
    let found = disk.search(&Query { after, limit: 1_000, wants_first: true, ..Query::default() });
    assert!(found.warning.is_some_and(|warning| warning.contains("may be missing")));
}

#[test]
fn merged_response_is_bounded_and_skips_no_position() {
    let part = |node: &str, times: [u64; 2]| v1::ListNodeLogsResponse {
        lines: times.map(|at_ms| v1::NodeLogLine { at_ms, message: "x".repeat(450_000), ..Default::default() }).into(),
        sources: vec![v1::NodeLogSource { node: node.to_owned(), position: Some(9), ..Default::default() }],
        has_more: false,
    };
    let merged = |follow, limit| {
        let request = v1::ListNodeLogsRequest { follow, limit, ..Default::default() };
        let all = merge(&request, vec![part("a", [1, 4]), part("b", [2, 5]), part("c", [3, 6])]);
        assert!(all.has_more);
        let times: Vec<_> = all.lines.iter().map(|line| line.at_ms).collect();
        (times, all.sources.iter().filter_map(|source| source.position).count())
    };
    assert_eq!(merged(false, 3), (vec![4, 5, 6], 3));
    assert_eq!(merged(false, 9), (vec![3, 4, 5, 6], 3));
    assert_eq!(merged(true, 9), (vec![1, 2, 4, 5], 2));
}
