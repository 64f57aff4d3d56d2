//! The reasons for which the text of a page is refused.

use std::fmt;

/// Why a page has no reliable text.
#[derive(Clone, Copy, Debug)]
pub(super) enum Unreadable {
    Damaged(&'static str),
    TooComplex,
}

impl fmt::Display for Unreadable {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Damaged(cause) => write!(formatter, "is damaged ({cause})"),
            Self::TooComplex => formatter.write_str("has too much content"),
        }
    }
}
