//! Decides whether a job has left text on the clipboard. Pure.
//!
//! Any click may copy text, so the clipboard is compared with its content from before the job.

/// The content of the clipboard.
#[derive(PartialEq, Eq)]
pub(crate) enum Copied {
    /// Empty if the clipboard has no text.
    Text(String),
    /// The content cannot be read. X11 still names the window that owns it.
    Unreadable { owner: Option<u32> },
}

impl Copied {
    /// Whether this may be text that was copied after the `earlier` content.
    pub(super) fn is_new_since(&self, earlier: &Self) -> bool {
        self != earlier && !matches!(self, Self::Text(text) if text.is_empty())
    }
}
