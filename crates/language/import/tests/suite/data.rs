//! The data nodes of CasareRPA. Each case is `[type, config, ports or error]`; expected values are those of Python.

#[path = "data/conversion.rs"]
mod conversion;
#[path = "data/dict.rs"]
mod dict;
#[path = "data/extraction.rs"]
mod extraction;
#[path = "data/graphs.rs"]
mod graphs;
#[path = "data/list.rs"]
mod list;
#[path = "data/number.rs"]
mod number;
#[path = "data/random.rs"]
mod random;
#[path = "data/text.rs"]
mod text;
#[path = "data/time.rs"]
mod time;

use serde_json::Value;

/// Checks cases, one per line. As text they need no deep expansion of `json!`.
fn check(lines: &str) {
    let case = |line: &str| serde_json::from_str::<Value>(line).unwrap_or_else(|error| panic!("{line}: {error}"));
    crate::casare::check(&lines.lines().filter(|line| !line.trim().is_empty()).map(case).collect());
}
