//! Keeps an idle machine from sleeping.

use std::io;
use std::os::windows::io::{AsRawHandle, OwnedHandle};

use windows_sys::Win32::System::Power::{PowerCreateRequest, PowerRequestSystemRequired, PowerSetRequest};
use windows_sys::Win32::System::Threading::{POWER_REQUEST_CONTEXT_SIMPLE_STRING, REASON_CONTEXT, REASON_CONTEXT_0};

use crate::{check, own, wide};

/// A request that lasts until its handle is closed. `powercfg /requests` lists it with the `reason`.
pub fn require_system(reason: &str) -> io::Result<OwnedHandle> {
    let mut reason = wide(reason)?;
    let context = REASON_CONTEXT {
        Flags: POWER_REQUEST_CONTEXT_SIMPLE_STRING,
        Reason: REASON_CONTEXT_0 { SimpleReasonString: reason.as_mut_ptr() },
        ..REASON_CONTEXT::default()
    };
    // SAFETY: The context and its text outlive the call, which returns a new handle.
    let request = unsafe { own(PowerCreateRequest(&raw const context)) }?;
    // SAFETY: The handle is that of a request.
    check(unsafe { PowerSetRequest(request.as_raw_handle(), PowerRequestSystemRequired) })?;
    Ok(request)
}
