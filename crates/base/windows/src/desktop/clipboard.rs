//! The text of the clipboard.
//!
//! The text may be a secret. So it stays out of the history of Windows, and has a mark that names its writer. Another process
//! can then remove it after the writer was killed.

use std::io;
use std::os::windows::io::OwnedHandle;
use std::ptr::{null, null_mut};
use std::sync::OnceLock;

use windows_sys::Win32::Foundation::{GlobalFree, HWND};
use windows_sys::Win32::System::DataExchange::{
    CloseClipboard, CountClipboardFormats, EmptyClipboard, GetClipboardData, GetClipboardSequenceNumber,
    GlobalAddAtomW, GlobalDeleteAtom, GlobalFindAtomW, IsClipboardFormatAvailable, OpenClipboard,
    RegisterClipboardFormatW, SetClipboardData,
};
use windows_sys::Win32::System::Memory::{GMEM_MOVEABLE, GlobalAlloc, GlobalLock, GlobalSize, GlobalUnlock};
use windows_sys::Win32::System::Threading::{CreateEventW, EVENT_MODIFY_STATE, OpenEventW};
use windows_sys::Win32::UI::WindowsAndMessaging::{CreateWindowExW, DestroyWindow, HWND_MESSAGE};

use super::terminated;
use crate::{check, own, wide};

/// `CF_UNICODETEXT`
const TEXT: u32 = 13;
/// The format of the mark. Its text is the name of an event that exists as long as the writer.
const MARK: &str = "Fleet writer";
/// Windows neither records nor uploads content that has this format.
const NO_HISTORY: &str = "ExcludeClipboardContentFromMonitorProcessing";
/// The name of a global atom. Like the clipboard, it belongs to the window station and outlives a killed process.
const TURN: &str = "Fleet turn";

fn format_named(name: &str) -> io::Result<u32> {
    // SAFETY: The name ends with NUL.
    let format = unsafe { RegisterClipboardFormatW(wide(name)?.as_ptr()) };
    check((format != 0).into()).map(|()| format)
}

fn own_mark() -> io::Result<String> {
    static EVENT: OnceLock<OwnedHandle> = OnceLock::new();
    let name = format!("fleet-clipboard-{}", std::process::id());
    // SAFETY: The name ends with NUL, and nothing else closes the new handle.
    let event = unsafe { own(CreateEventW(null(), 0, 0, wide(&name)?.as_ptr())) }?;
    EVENT.get_or_init(|| event);
    Ok(name)
}

/// Empties the clipboard if a process of Fleet has written its text, and has ended since.
pub fn clear_abandoned() -> io::Result<()> {
    let format = format_named(MARK)?;
    // SAFETY: The call has no pointers.
    if unsafe { IsClipboardFormatAvailable(format) } == 0 {
        return Ok(());
    }

    let clipboard = Clipboard::open()?;
    let mark = clipboard.read(format)?;
    // SAFETY: The name ends with NUL, and nothing else closes the new handle.
    let event = unsafe { own(OpenEventW(EVENT_MODIFY_STATE, 0, wide(&mark)?.as_ptr())) };
    let has_ended = !mark.is_empty() && event.is_err_and(|error| error.kind() == io::ErrorKind::NotFound);
    if has_ended { clipboard.set_text("") } else { Ok(()) }
}

/// Whether the clipboard has no content of any format.
#[must_use]
pub fn is_empty() -> bool {
    // SAFETY: The call has no pointers.
    unsafe { CountClipboardFormats() == 0 }
}

/// A number that changes with the content.
#[must_use]
pub fn change_count() -> u32 {
    // SAFETY: The call has no pointers.
    unsafe { GetClipboardSequenceNumber() }
}

/// Whether a job has begun its turn at the display, and has not checked the clipboard at its end.
pub fn is_turn_open() -> io::Result<bool> {
    Ok(turn_atom()? != 0)
}

/// Sets the result of [`is_turn_open`] for all processes.
pub fn set_turn_open(is_open: bool) -> io::Result<()> {
    let atom = turn_atom()?;
    if is_open && atom == 0 {
        // SAFETY: The name ends with NUL.
        check(unsafe { GlobalAddAtomW(wide(TURN)?.as_ptr()) }.into())?;
    } else if !is_open && atom != 0 {
        // SAFETY: The call has no pointers.
        unsafe { GlobalDeleteAtom(atom) };
    }
    Ok(())
}

fn turn_atom() -> io::Result<u16> {
    // SAFETY: The name ends with NUL.
    Ok(unsafe { GlobalFindAtomW(wide(TURN)?.as_ptr()) })
}

/// The open clipboard. No other program can use it until this is dropped.
pub struct Clipboard {
    /// Only a window can own new content. The content outlives it.
    owner: HWND,
}

impl Clipboard {
    /// Fails while another program has it open.
    pub fn open() -> io::Result<Self> {
        let class = wide("STATIC")?;
        // SAFETY: The name ends with NUL, and the other pointers are optional.
        let owner = unsafe {
            CreateWindowExW(0, class.as_ptr(), null(), 0, 0, 0, 0, 0, HWND_MESSAGE, null_mut(), null_mut(), null())
        };
        check((!owner.is_null()).into())?;

        let clipboard = Self { owner };
        // SAFETY: The call has no pointers.
        check(unsafe { OpenClipboard(owner) })?;
        Ok(clipboard)
    }

    /// Its text, which is empty if it has none.
    pub fn text(&self) -> io::Result<String> {
        self.read(TEXT)
    }

    fn read(&self, format: u32) -> io::Result<String> {
        // SAFETY: The memory has the stated size while it is locked and the clipboard is open.
        unsafe {
            if IsClipboardFormatAvailable(format) == 0 {
                return Ok(String::new());
            }
            let memory = GetClipboardData(format);
            check((!memory.is_null()).into())?;
            let units = GlobalLock(memory);
            check((!units.is_null()).into())?;

            let text = terminated(std::slice::from_raw_parts(units.cast(), GlobalSize(memory) / 2));
            GlobalUnlock(memory);
            Ok(text)
        }
    }

    /// Replaces all content. An empty text leaves none.
    pub fn set_text(&self, text: &str) -> io::Result<()> {
        // SAFETY: The call has no pointers.
        check(unsafe { EmptyClipboard() })?;
        if text.is_empty() {
            return Ok(());
        }
        self.add(format_named(MARK)?, &own_mark()?)?;
        self.add(format_named(NO_HISTORY)?, "1")?;
        self.add(TEXT, text)
    }

    fn add(&self, format: u32, text: &str) -> io::Result<()> {
        let units = wide(text)?;
        // SAFETY: The new memory has room for the units. It belongs to Windows once the clipboard has taken it.
        unsafe {
            let memory = GlobalAlloc(GMEM_MOVEABLE, units.len() * 2);
            check((!memory.is_null()).into())?;

            let target = GlobalLock(memory);
            let outcome = check((!target.is_null()).into()).and_then(|()| {
                target.cast::<u16>().copy_from_nonoverlapping(units.as_ptr(), units.len());
                GlobalUnlock(memory);
                check((!SetClipboardData(format, memory).is_null()).into())
            });
            if outcome.is_err() {
                GlobalFree(memory);
            }
            outcome
        }
    }
}

impl Drop for Clipboard {
    fn drop(&mut self) {
        // SAFETY: The window belongs to this thread. Closing fails harmlessly if the clipboard was not opened.
        unsafe {
            CloseClipboard();
            DestroyWindow(self.owner);
        }
    }
}
