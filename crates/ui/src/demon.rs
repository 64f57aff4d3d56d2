//! The workflow viewer and the form renderer at the addresses of Demon.

use crate::page::Routes;

pub(crate) fn routes() -> Routes {
    Routes::new()
}
