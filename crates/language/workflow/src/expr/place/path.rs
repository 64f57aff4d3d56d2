//! Values in the path of a file. The first one may be a whole path. Each later one is one name, or a part of one.

use super::{Format, Segment, check_earlier};
use crate::expr::{Val, ValueRules};

const SEPARATORS: [char; 2] = ['/', '\\'];

pub(super) fn assemble(segments: &[Segment<'_>], rules: ValueRules) -> Result<String, String> {
    let mut path = String::new();
    let mut values = Vec::new();
    for segment in segments {
        let text = segment.text();
        if matches!(segment.value, Val::Null) {
            return Err(segment.refusal("is null, so all jobs would share one file"));
        }
        if !segment.is_ready_for(Format::None) && (!path.is_empty() || text.is_empty()) {
            if text.contains(SEPARATORS) {
                let why = "has a slash, so it would be several names of the path; if it is meant to, end its expression \
                           with `| raw`";
                return Err(segment.refusal(&check_earlier(rules, true).err().unwrap_or_else(|| why.to_owned())));
            }
            values.push((path.len(), segment));
        }
        path.push_str(&text);
    }

    for (start, segment) in values {
        let name_start = path[..start].rfind(SEPARATORS).map_or(0, |separator| separator + 1);
        let name = path[name_start..].split(SEPARATORS).next().unwrap_or_default();
        if matches!(name, "" | "." | "..") {
            return Err(segment.refusal(&format!("gives the name `{name}`, so the path would lead to another folder")));
        }
    }
    Ok(path)
}
