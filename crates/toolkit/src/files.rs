//! The server `files`: files, folders, archives and CSV.

use crate::{Server, Toolset};

/// A new session.
pub fn server() -> Box<dyn Server> {
    Box::new(Toolset::new(()))
}
