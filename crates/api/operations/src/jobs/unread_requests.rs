//! The note about unread requests at the end of the reason of an ended job.

const BEGINNING: &str = "unread requests: ";

/// `reason` with a note about `count` unread requests, if there are any.
#[must_use]
pub fn added_to(reason: &str, count: u32) -> String {
    match (reason, count) {
        (_, 0) => reason.to_owned(),
        ("", _) => format!("{BEGINNING}{count}"),
        _ => format!("{reason}; {BEGINNING}{count}"),
    }
}

/// The number in the note of `reason`, or 0 without a note. It serves views that show an error instead of the reason.
#[must_use]
pub fn count_in(reason: Option<&str>) -> u32 {
    reason.and_then(|reason| reason.rsplit("; ").next()?.strip_prefix(BEGINNING)?.parse().ok()).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn note_follows_the_reason_and_is_found_again() {
        for (reason, count, expected) in
            [("boom", 0, "boom"), ("", 1, "unread requests: 1"), ("a; b", 2, "a; b; unread requests: 2")]
        {
            assert_eq!(added_to(reason, count), expected);
            assert_eq!(count_in(Some(expected)), count);
        }
    }
}
