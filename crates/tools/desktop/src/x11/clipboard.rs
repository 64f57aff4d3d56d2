//! Checks and clears the clipboard, also on a machine without `xclip`.

use x11rb::protocol::xproto::ConnectionExt as _;
use x11rb::{CURRENT_TIME, NONE};

use super::Display;
use crate::platform::clipboard;
use crate::seat::copied::Copied;
use crate::seat::problem::Step;

pub(crate) fn content(display: &Display) -> Copied {
    match owner(display).ok() {
        Some(NONE) => Copied::Text(String::new()),
        owner => clipboard::read().map_or(Copied::Unreadable { owner }, Copied::Text),
    }
}

/// Prefers an empty text, because a clipboard manager refills a clipboard that has no owner.
pub(crate) fn clear(display: &Display) -> Step<()> {
    if clipboard::write("").is_err() {
        display.connection.set_selection_owner(NONE, display.atoms.CLIPBOARD, CURRENT_TIME)?.check()?;
    }
    Ok(())
}

fn owner(display: &Display) -> Step<u32> {
    Ok(display.connection.get_selection_owner(display.atoms.CLIPBOARD)?.reply()?.owner)
}
