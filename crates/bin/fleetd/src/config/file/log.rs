//! The outputs in the section `log`.

use std::path::PathBuf;
use std::time::Duration;

use fleet_logs::settings::{Console, Limits, Outputs, Target};

use super::Section;

/// Smallest size at which a file is rotated.
const FILE_BYTES_MIN: u64 = 4_096;

pub(super) fn read(log: &mut Section<'_>) -> Outputs {
    let console = match log.strings_of_one("stream", &["stderr", "stdout"]).as_deref() {
        Some("stdout") => Console::Stdout,
        _ => Console::Stderr,
    };
    let mut http = log.section("http");
    let target = read_target(&mut http, "url");
    http.finish();
    let mut otlp = log.section("otlp");
    let collector = read_target(&mut otlp, "endpoint");
    let (has_logs, has_traces) = (otlp.boolean("logs").unwrap_or(true), otlp.boolean("traces").unwrap_or(false));
    if has_traces && collector.is_none() {
        otlp.problems.push("log.otlp.traces: it needs a valid `log.otlp.endpoint`".to_owned());
    }
    otlp.finish();
    Outputs {
        console: if log.boolean("console").unwrap_or(true) { console } else { Console::Off },
        has_files: log.boolean("files").unwrap_or(true),
        dir: log.string("dir").filter(|dir| !dir.is_empty()).map(PathBuf::from),
        limits: read_limits(log),
        has_access: log.boolean("access").unwrap_or(false),
        has_performance: log.boolean("performance").unwrap_or(false),
        service: log.string("service").filter(|name| !name.is_empty()),
        http: target,
        otlp_logs: collector.as_ref().filter(|_| has_logs).map(|collector| collector.for_signal("logs")),
        otlp_traces: collector.filter(|_| has_traces).map(|collector| collector.for_signal("traces")),
    }
}

fn read_limits(log: &mut Section<'_>) -> Limits {
    let default = Limits::default();
    let keep = log.number("keep-days", 1, 36_500).map(|days| Duration::from_secs(days * 24 * 60 * 60));
    let limits = Limits {
        file_bytes: log.number("file-bytes", FILE_BYTES_MIN, 1 << 32).unwrap_or(default.file_bytes),
        backups: log.number("backups", 1, 1_000).unwrap_or(default.backups),
        keep: keep.unwrap_or(default.keep),
        total_bytes: log.number("total-bytes", 1, u64::MAX).unwrap_or(default.total_bytes),
    };
    // Three current files, and one rotated file for readers that follow a log.
    if limits.total_bytes < 4 * limits.file_bytes {
        log.problems.push("log.total-bytes: it must be at least four times `log.file-bytes`".to_owned());
    }
    limits
}

/// The server whose address is in `key`, with its `headers`.
fn read_target(section: &mut Section<'_>, key: &str) -> Option<Target> {
    let mut headers = section.section("headers");
    let names: Vec<String> = headers.left.keys().cloned().collect();
    let headers: Vec<_> = names.into_iter().filter_map(|name| Some((name.clone(), headers.string(&name)?))).collect();
    let url = section.string(key).filter(|url| !url.is_empty())?;
    Target::new(&url, &headers).map_err(|problem| section.problems.push(format!("{}: {problem}", section.path))).ok()
}
