//! The rules by which commands change jobs. `transition` loads and saves a job for all of them.

pub(crate) mod absence;
pub(crate) mod assign;
pub(crate) mod chains;
pub(crate) mod children;
pub(crate) mod cleanup;
pub(crate) mod control;
pub(crate) mod definitions;
pub(crate) mod deletions;
pub(crate) mod holder;
pub(crate) mod import;
pub(crate) mod losses;
pub(crate) mod namespace_index;
pub(crate) mod release;
pub(crate) mod requests;
pub(crate) mod runs;
pub(crate) mod submit;
pub(crate) mod succession;
pub(crate) mod timer;
pub(crate) mod transition;
pub(crate) mod trees;
