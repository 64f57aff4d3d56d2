//! The designer.

use crate::page::Routes;

pub(crate) fn routes() -> Routes {
    Routes::new()
}
