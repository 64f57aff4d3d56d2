//! The text of the clipboard. Its lines end with `\r\n` for programs, and with `\n` for workflows.

use std::time::Duration;

use fleet_tool_server::Failure;
use fleet_tool_support::deadline::Deadline;
use fleet_windows::desktop::clipboard::{self as native, Clipboard, clear_abandoned};

use super::{Display, check_desktop};
use crate::TIME_LIMIT;
use crate::seat::copied::Copied;
use crate::seat::problem::{Problem, Step, poll};

/// The longest wait for the clipboard in a job that may never use it.
const CHECK_TIME_MAX: Duration = Duration::from_secs(1);

pub(crate) fn read() -> Result<String, Failure> {
    open()
        .and_then(|clipboard| Ok(clipboard.text()?.replace("\r\n", "\n")))
        .map_err(|problem| problem.into_failure("read the clipboard"))
}

pub(crate) fn write(text: &str) -> Result<(), Failure> {
    if text.contains('\0') {
        return Err(Failure::invalid("`text` has a NUL character, which the clipboard of Windows cannot hold"));
    }
    let written = open().and_then(|clipboard| Ok(clipboard.set_text(&with_windows_breaks(text))?));
    written.map_err(|problem| problem.into_failure("write the clipboard"))
}

/// Clears the clipboard if it still has `text`.
pub(crate) fn withdraw(text: &str) -> Result<(), Failure> {
    let cleared = open().and_then(|clipboard| {
        if clipboard.text().is_ok_and(|current| current == with_windows_breaks(text)) {
            clipboard.set_text("")?;
        }
        Ok(())
    });
    cleared.map_err(|problem| problem.into_failure("clear the clipboard"))
}

/// Clears the text of a killed server, so that the next user of the display cannot paste it.
pub(crate) fn prepare(deadline: Deadline) -> Step<()> {
    let locked = |error| Problem::Pending(format!("another program keeps the clipboard open: {error}"));
    poll(deadline, || clear_abandoned().map_err(locked))
}

pub(crate) fn content(_: &Display) -> Copied {
    if native::is_empty() {
        return Copied::Nothing;
    }

    let text = poll(Deadline::after(CHECK_TIME_MAX), || {
        let clipboard = Clipboard::open().map_err(|error| Problem::Pending(error.to_string()))?;
        Ok(clipboard.text()?)
    });
    text.ok().filter(|text| !text.is_empty()).map_or(Copied::Other(Some(native::change_count())), Copied::Text)
}

pub(crate) fn is_turn_open(_: &Display) -> Step<bool> {
    Ok(native::is_turn_open()?)
}

pub(crate) fn set_turn_open(_: &Display, is_open: bool) -> Step<()> {
    Ok(native::set_turn_open(is_open)?)
}

pub(crate) fn clear(_: &Display) -> Step<()> {
    Ok(open()?.set_text("")?)
}

fn with_windows_breaks(text: &str) -> String {
    text.replace("\r\n", "\n").replace('\n', "\r\n")
}

fn open() -> Step<Clipboard> {
    poll(Deadline::after(TIME_LIMIT), || {
        check_desktop()?;
        let opened = clear_abandoned().and_then(|()| Clipboard::open());
        opened.map_err(|error| Problem::Pending(format!("another program keeps it open: {error}")))
    })
}
