//! Checks and clears the clipboard, also on a machine without `xclip`.

use x11rb::protocol::xproto::{AtomEnum, ConnectionExt as _, PropMode};
use x11rb::wrapper::ConnectionExt as _;
use x11rb::{CURRENT_TIME, NONE};

use super::Display;
use crate::platform::clipboard;
use crate::seat::copied::Copied;
use crate::seat::problem::Step;

/// Prefers the text to the count of copies, which also rises when a clipboard manager takes over a person's text.
pub(crate) fn content(display: &Display) -> Copied {
    match owner(display).ok() {
        Some(NONE) => Copied::Nothing,
        owner => match clipboard::read() {
            Ok(text) if !text.is_empty() => Copied::Text(text),
            _ => Copied::Other(display.copy_count().ok().and_then(|count| count.or(owner))),
        },
    }
}

/// Prefers an empty text, because a clipboard manager refills a clipboard that has no owner.
pub(crate) fn clear(display: &Display) -> Step<()> {
    if clipboard::write("").is_err() {
        display.connection.set_selection_owner(NONE, display.atoms.CLIPBOARD, CURRENT_TIME)?.check()?;
    }
    Ok(())
}

/// Whether a job has begun its turn at the display, and has not checked the clipboard at its end.
pub(crate) fn is_turn_open(display: &Display) -> Step<bool> {
    Ok(display.numbers(display.root, display.atoms._FLEET_TURN)? == [1])
}

/// A property of the root window outlives a killed server.
pub(crate) fn set_turn_open(display: &Display, is_open: bool) -> Step<()> {
    let name = display.atoms._FLEET_TURN;
    let value = [u32::from(is_open)];
    display.connection.change_property32(PropMode::REPLACE, display.root, name, AtomEnum::CARDINAL, &value)?.check()?;
    Ok(())
}

fn owner(display: &Display) -> Step<u32> {
    Ok(display.connection.get_selection_owner(display.atoms.CLIPBOARD)?.reply()?.owner)
}
