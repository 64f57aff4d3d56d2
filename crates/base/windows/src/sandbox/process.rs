//! Creates a process with a restricted token, which the standard library cannot do.
//!
//! It gets a desktop of its own. The windows of the user's desktop are not for it, and that of a service would not let it start.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::io;
use std::os::windows::ffi::OsStrExt;
use std::os::windows::io::{AsRawHandle, BorrowedHandle, OwnedHandle};
use std::ptr::{null, null_mut};

use windows_sys::Win32::Foundation::{GENERIC_ALL, HANDLE, WAIT_FAILED};
use windows_sys::Win32::System::StationsAndDesktops::{CloseDesktop, CreateDesktopW, HDESK};
use windows_sys::Win32::System::Threading::{
    CREATE_SUSPENDED, CREATE_UNICODE_ENVIRONMENT, CreateProcessAsUserW, DeleteProcThreadAttributeList,
    EXTENDED_STARTUPINFO_PRESENT, GetExitCodeProcess, INFINITE, InitializeProcThreadAttributeList,
    LPPROC_THREAD_ATTRIBUTE_LIST, PROC_THREAD_ATTRIBUTE_HANDLE_LIST, PROCESS_INFORMATION, ResumeThread,
    STARTF_USESTDHANDLES, STARTUPINFOEXW, TerminateProcess, UpdateProcThreadAttribute, WaitForSingleObject,
};

use super::{Launch, Token, entries};
use crate::job::Job;
use crate::{access, check, console, own, size, wide};

const QUOTE: u16 = b'"' as u16;
const BACKSLASH: u16 = b'\\' as u16;

/// A process with a restricted token.
#[derive(Debug)]
pub struct Process {
    handle: OwnedHandle,
    id: u32,
    _desktop: Desktop,
}

impl Process {
    /// Starts the program of `launch`, which must be an executable. It belongs to `job` before its first instruction.
    pub(super) fn start(token: &Token, job: &Job, launch: &Launch<'_>) -> io::Result<Self> {
        let program = wide(launch.program)?;
        let mut line = command_line(launch)?;
        let environment = environment_block(launch.environment)?;
        let work_dir = launch.work_dir.map(wide).transpose()?;
        let mut desktop = Desktop::new(token)?;
        let mut inherited = Inherited::only(launch.streams)?;

        let mut startup = STARTUPINFOEXW { lpAttributeList: inherited.attributes(), ..Default::default() };
        let basics = &mut startup.StartupInfo;
        basics.cb = size::<STARTUPINFOEXW>();
        basics.lpDesktop = desktop.name.as_mut_ptr();
        basics.dwFlags = STARTF_USESTDHANDLES;
        [basics.hStdInput, basics.hStdOutput, basics.hStdError] = *inherited.streams;

        let mut created = PROCESS_INFORMATION::default();
        // SAFETY: All texts end with NUL and outlive the call, like the list of handles. Nothing else closes the new handles.
        let (handle, thread) = unsafe {
            check(CreateProcessAsUserW(
                token.handle.as_raw_handle(),
                program.as_ptr(),
                line.as_mut_ptr(),
                null(),
                null(),
                1,
                launch.flags | CREATE_SUSPENDED | CREATE_UNICODE_ENVIRONMENT | EXTENDED_STARTUPINFO_PRESENT,
                environment.as_ptr().cast(),
                work_dir.as_ref().map_or(null(), Vec::as_ptr),
                (&raw const startup).cast(),
                &raw mut created,
            ))?;
            (own(created.hProcess)?, own(created.hThread)?)
        };

        // SAFETY: The handle is open.
        let resume = || check((unsafe { ResumeThread(thread.as_raw_handle()) } != u32::MAX).into());
        if let Err(error) = job.add(&handle).and_then(|()| resume()) {
            // SAFETY: The handle is open.
            unsafe { TerminateProcess(handle.as_raw_handle(), 1) };
            return Err(error);
        }
        Ok(Self { handle, id: created.dwProcessId, _desktop: desktop })
    }

    /// Its id.
    pub fn id(&self) -> u32 {
        self.id
    }

    /// Blocks until it has exited, and returns its exit code.
    pub fn wait(&self) -> io::Result<i32> {
        self.wait_at_most(INFINITE)
    }

    /// The same, but fails with `TimedOut` after `milliseconds`.
    pub(super) fn wait_at_most(&self, milliseconds: u32) -> io::Result<i32> {
        // SAFETY: The handle is open.
        match unsafe { WaitForSingleObject(self.handle.as_raw_handle(), milliseconds) } {
            0 => {}
            WAIT_FAILED => return Err(io::Error::last_os_error()),
            _ => return Err(io::ErrorKind::TimedOut.into()),
        }
        let mut code = 0;
        // SAFETY: The handle is open, and the call writes one number.
        check(unsafe { GetExitCodeProcess(self.handle.as_raw_handle(), &raw mut code) })?;
        Ok(code.cast_signed())
    }
}

/// A desktop that only one token may use.
#[derive(Debug)]
struct Desktop {
    handle: HDESK,
    name: Vec<u16>,
}

// SAFETY: Every thread of a process may close its handle of a desktop.
unsafe impl Send for Desktop {}

impl Desktop {
    fn new(token: &Token) -> io::Result<Self> {
        // The station of a user is open already, and the trial shows whether programs can start.
        let _ = entries::open_window_station();

        let name = wide(format!("Fleet-{}", token.own.0))?;
        let descriptor = access::parse_descriptor(&format!("{}S:(ML;;NW;;;LW)", token.private_list()?))?;
        let attributes = access::attributes(&descriptor);
        // SAFETY: The name ends with NUL, and the descriptor outlives the call.
        let handle = unsafe { CreateDesktopW(name.as_ptr(), null(), null(), 0, GENERIC_ALL, &attributes) };
        check((!handle.is_null()).into()).map(|()| Self { handle, name })
    }
}

impl Drop for Desktop {
    fn drop(&mut self) {
        // SAFETY: The handle is open, and nothing uses it any more.
        unsafe { CloseDesktop(self.handle) };
    }
}

/// The list of the only handles that a process inherits. Any other would keep the rights with which it was opened.
struct Inherited {
    attributes: Vec<usize>,
    /// The attributes point to these.
    streams: Box<[HANDLE; 3]>,
    _copies: [OwnedHandle; 3],
}

impl Inherited {
    fn only([input, output, error]: [BorrowedHandle<'_>; 3]) -> io::Result<Self> {
        // The list must not have a handle twice.
        let copies = [input.try_clone_to_owned()?, output.try_clone_to_owned()?, error.try_clone_to_owned()?];
        copies.iter().try_for_each(|copy| console::pass_to_children(copy).map(drop))?;
        let streams = Box::new(copies.each_ref().map(AsRawHandle::as_raw_handle));

        let mut bytes = 0;
        // SAFETY: Without a buffer, the call fails and writes the size that it needs.
        unsafe { InitializeProcThreadAttributeList(null_mut(), 1, 0, &raw mut bytes) };
        let mut attributes = vec![0_usize; bytes.div_ceil(size_of::<usize>())];
        // SAFETY: The buffer has that size.
        check(unsafe { InitializeProcThreadAttributeList(attributes.as_mut_ptr().cast(), 1, 0, &raw mut bytes) })?;

        let mut list = Self { attributes, streams, _copies: copies };
        let kind = PROC_THREAD_ATTRIBUTE_HANDLE_LIST as usize;
        let bytes = size_of::<[HANDLE; 3]>();
        // SAFETY: The attributes are initialized. The handles have the stated size, and stay at their address as long.
        check(unsafe {
            UpdateProcThreadAttribute(
                list.attributes(),
                0,
                kind,
                list.streams.as_ptr().cast(),
                bytes,
                null_mut(),
                null(),
            )
        })?;
        Ok(list)
    }

    fn attributes(&mut self) -> LPPROC_THREAD_ATTRIBUTE_LIST {
        self.attributes.as_mut_ptr().cast()
    }
}

impl Drop for Inherited {
    fn drop(&mut self) {
        // SAFETY: The attributes are initialized, and nothing uses them any more.
        unsafe { DeleteProcThreadAttributeList(self.attributes()) };
    }
}

/// The line from which a program in Rust reads exactly the arguments of `launch`.
fn command_line(launch: &Launch<'_>) -> io::Result<Vec<u16>> {
    let mut line = Vec::new();
    for word in [launch.program.as_os_str()].into_iter().chain(launch.arguments.iter().map(AsRef::as_ref)) {
        if !line.is_empty() {
            line.push(b' '.into());
        }
        line.push(QUOTE);
        // Backslashes are special only before a quote.
        let mut backslashes = 0;
        for unit in wide(word)? {
            match unit {
                0 => line.extend(std::iter::repeat_n(BACKSLASH, backslashes).chain([QUOTE])),
                QUOTE => line.extend(std::iter::repeat_n(BACKSLASH, backslashes + 1).chain([QUOTE])),
                _ => line.push(unit),
            }
            backslashes = if unit == BACKSLASH { backslashes + 1 } else { 0 };
        }
    }
    line.push(0);
    Ok(line)
}

/// `variables` in the order of their names, whose case does not matter. A later one replaces an earlier one.
fn environment_block(variables: &[(String, String)]) -> io::Result<Vec<u16>> {
    let key = |name: &str| OsStr::new(&name.to_uppercase()).encode_wide().collect::<Vec<_>>();
    let sorted: BTreeMap<_, _> = variables.iter().map(|(name, value)| (key(name), format!("{name}={value}"))).collect();

    let mut block = Vec::new();
    for variable in sorted.values() {
        block.extend(wide(variable)?);
    }
    // Even an empty block ends with two.
    block.extend([0, 0]);
    Ok(block)
}
