//! Safe functions for the calls of Windows that the standard library lacks. This is all `unsafe` code for Windows.
//!
//! A function here wraps a few calls, and decides as little as possible. Only `sandbox` has a design of its own.
//! On other systems the crate is empty.

#![cfg(windows)]

pub mod access;
pub mod clock;
pub mod console;
pub mod desktop;
pub mod files;
pub mod job;
pub mod machine;
pub mod power;
pub mod sandbox;
pub mod sign_in;

use std::ffi::OsStr;
use std::io;
use std::os::windows::ffi::OsStrExt;
use std::os::windows::io::{FromRawHandle, OwnedHandle};
use std::path::{Component, Path, Prefix};

use windows_sys::Win32::Foundation::{HANDLE, INVALID_HANDLE_VALUE};
use windows_sys::core::BOOL;

/// The result of a call that returns zero after a failure.
fn check(succeeded: BOOL) -> io::Result<()> {
    if succeeded == 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
}

/// The result of a call that returns its error code.
fn check_code(code: u32) -> io::Result<()> {
    if code == 0 { Ok(()) } else { Err(io::Error::from_raw_os_error(code.cast_signed())) }
}

/// The result of a call that returns a handle.
///
/// # Safety
/// The call has just returned `handle`, and nothing else closes it.
unsafe fn own(handle: HANDLE) -> io::Result<OwnedHandle> {
    if handle.is_null() || handle == INVALID_HANDLE_VALUE {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: The handle is open, and the caller gives it away.
    Ok(unsafe { OwnedHandle::from_raw_handle(handle) })
}

/// `text` in UTF-16, with a final NUL.
fn wide(text: impl AsRef<OsStr>) -> io::Result<Vec<u16>> {
    let mut units: Vec<u16> = text.as_ref().encode_wide().collect();
    if units.contains(&0) {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "the text has a NUL character"));
    }
    units.push(0);
    Ok(units)
}

/// `path` in the form that may have more than 260 characters.
fn wide_path(path: &Path) -> io::Result<Vec<u16>> {
    let absolute = std::path::absolute(path)?;
    let units = wide(&absolute)?;
    let Some(Component::Prefix(prefix)) = absolute.components().next() else { return Ok(units) };

    let (start, rest) = match prefix.kind() {
        Prefix::Disk(_) => (r"\\?\", &units[..]),
        Prefix::UNC(..) => (r"\\?\UNC", &units[1..]),
        _ => return Ok(units),
    };
    Ok(start.encode_utf16().chain(rest.iter().copied()).collect())
}

/// The size of `T`, as the calls take it.
const fn size<T>() -> u32 {
    size_of::<T>() as u32
}
