//! Decides whether a job has left something on the clipboard. Pure.
//!
//! Any click may copy something, so the clipboard is compared with its content from before the job.

/// The content of the clipboard.
#[derive(PartialEq, Eq)]
pub(crate) enum Copied {
    Nothing,
    Text(String),
    /// An image, files, or something unreadable. The number is the count of changes, or the owner on an X server without XFIXES.
    Other(Option<u32>),
}

impl Copied {
    /// Whether this may have been copied after the `earlier` content.
    pub(super) fn is_new_since(&self, earlier: &Self) -> bool {
        match self {
            Self::Nothing => false,
            Self::Other(None) => true,
            _ => self != earlier,
        }
    }
}
