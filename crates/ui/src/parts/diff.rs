//! The differences between two versions of a file.

use maud::{Markup, html};

pub(crate) fn diff(old: &str, new: &str) -> Markup {
    html! { pre { (old) } pre { (new) } }
}
