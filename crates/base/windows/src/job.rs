//! Job Objects: a process with all its descendants, which cannot leave.
//!
//! Windows kills them when the last handle of their job closes, so also when the process with that handle is killed.

use std::io;
use std::os::windows::io::{AsRawHandle, OwnedHandle};
use std::os::windows::process::CommandExt;
use std::process::{Child, Command};
use std::ptr::{null, null_mut};

use windows_sys::Win32::System::Diagnostics::ToolHelp::{
    CreateToolhelp32Snapshot, TH32CS_SNAPTHREAD, THREADENTRY32, Thread32First, Thread32Next,
};
use windows_sys::Win32::System::JobObjects::{
    AssignProcessToJobObject, CreateJobObjectW, IsProcessInJob, JOB_OBJECT_CPU_RATE_CONTROL_ENABLE,
    JOB_OBJECT_CPU_RATE_CONTROL_HARD_CAP, JOB_OBJECT_LIMIT_DIE_ON_UNHANDLED_EXCEPTION, JOB_OBJECT_LIMIT_JOB_MEMORY,
    JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE, JOBOBJECT_BASIC_ACCOUNTING_INFORMATION, JOBOBJECT_CPU_RATE_CONTROL_INFORMATION,
    JOBOBJECT_CPU_RATE_CONTROL_INFORMATION_0, JOBOBJECT_EXTENDED_LIMIT_INFORMATION, JOBOBJECTINFOCLASS,
    JobObjectBasicAccountingInformation, JobObjectCpuRateControlInformation, JobObjectExtendedLimitInformation,
    QueryInformationJobObject, SetInformationJobObject, TerminateJobObject,
};
pub use windows_sys::Win32::System::Threading::{BELOW_NORMAL_PRIORITY_CLASS, CREATE_NO_WINDOW};
use windows_sys::Win32::System::Threading::{
    CREATE_SUSPENDED, GetCurrentProcess, OpenProcess, OpenThread, PROCESS_QUERY_INFORMATION, ResumeThread,
    THREAD_SUSPEND_RESUME,
};

use crate::{check, own, size};

/// The exit code of killed processes.
const KILLED: u32 = 1;

/// A Job Object. Dropping it kills its processes.
#[derive(Debug)]
pub struct Job(OwnedHandle);

impl Job {
    /// A job without processes and limits.
    pub fn new() -> io::Result<Self> {
        // SAFETY: Both arguments are optional, and nothing else closes the handle.
        let job = Self(unsafe { own(CreateJobObjectW(null(), null())) }?);
        job.limit_memory(0)?;
        Ok(job)
    }

    /// Makes allocations fail once all processes together have `bytes`. 0 means no limit.
    pub fn limit_memory(&self, bytes: u64) -> io::Result<()> {
        let mut limits = JOBOBJECT_EXTENDED_LIMIT_INFORMATION::default();
        // Nobody would close the dialog about a crash.
        let mut flags = JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE | JOB_OBJECT_LIMIT_DIE_ON_UNHANDLED_EXCEPTION;
        if bytes > 0 {
            flags |= JOB_OBJECT_LIMIT_JOB_MEMORY;
            limits.JobMemoryLimit = usize::try_from(bytes).unwrap_or(usize::MAX);
        }
        limits.BasicLimitInformation.LimitFlags = flags;
        self.set(JobObjectExtendedLimitInformation, &limits)
    }

    /// Limits the processes to this share of all processors, in ten-thousandths.
    pub fn limit_processors(&self, share: u32) -> io::Result<()> {
        let limit = JOBOBJECT_CPU_RATE_CONTROL_INFORMATION {
            ControlFlags: JOB_OBJECT_CPU_RATE_CONTROL_ENABLE | JOB_OBJECT_CPU_RATE_CONTROL_HARD_CAP,
            Anonymous: JOBOBJECT_CPU_RATE_CONTROL_INFORMATION_0 { CpuRate: share.clamp(1, 10_000) },
        };
        self.set(JobObjectCpuRateControlInformation, &limit)
    }

    /// Starts `command` with these creation `flags`. It belongs to this job before its first instruction.
    pub fn start(&self, command: &mut Command, flags: u32) -> io::Result<Child> {
        let mut child = command.creation_flags(flags | CREATE_SUSPENDED).spawn()?;
        match self.add(&child).and_then(|()| resume(child.id())) {
            Ok(()) => Ok(child),
            Err(error) => child.kill().and(Err(error)),
        }
    }

    /// Makes `process` a member.
    pub(crate) fn add(&self, process: &impl AsRawHandle) -> io::Result<()> {
        // SAFETY: Both handles are open.
        check(unsafe { AssignProcessToJobObject(self.0.as_raw_handle(), process.as_raw_handle()) })
    }

    /// Makes this process a member for the rest of its life, so that no later child outlives it.
    pub fn enter(self) -> io::Result<()> {
        // SAFETY: Both handles are open.
        check(unsafe { AssignProcessToJobObject(self.0.as_raw_handle(), GetCurrentProcess()) })?;
        std::mem::forget(self);
        Ok(())
    }

    /// Whether the process `id` is a member. One that has exited or may not be examined is none.
    pub fn contains(&self, id: u32) -> bool {
        let mut is_member = 0;
        // Wine does not accept the limited right to ask.
        // SAFETY: Nothing else closes the new handle, and the second call writes one number.
        unsafe {
            let Ok(process) = own(OpenProcess(PROCESS_QUERY_INFORMATION, 0, id)) else { return false };
            IsProcessInJob(process.as_raw_handle(), self.0.as_raw_handle(), &raw mut is_member) != 0 && is_member != 0
        }
    }

    /// Whether all processes have exited.
    pub fn is_empty(&self) -> io::Result<bool> {
        let mut facts = JOBOBJECT_BASIC_ACCOUNTING_INFORMATION::default();
        let class = JobObjectBasicAccountingInformation;
        let bytes = size::<JOBOBJECT_BASIC_ACCOUNTING_INFORMATION>();
        // SAFETY: The structure has the stated size.
        check(unsafe {
            QueryInformationJobObject(self.0.as_raw_handle(), class, (&raw mut facts).cast(), bytes, null_mut())
        })?;
        Ok(facts.ActiveProcesses == 0)
    }

    /// Kills all processes. They take a moment to exit.
    pub fn kill(&self) -> io::Result<()> {
        // SAFETY: The handle is open.
        check(unsafe { TerminateJobObject(self.0.as_raw_handle(), KILLED) })
    }

    fn set<T>(&self, class: JOBOBJECTINFOCLASS, value: &T) -> io::Result<()> {
        // SAFETY: The value has the stated size, and neither class has pointers.
        check(unsafe {
            SetInformationJobObject(self.0.as_raw_handle(), class, (&raw const *value).cast(), size::<T>())
        })
    }
}

/// Lets a process run that was created suspended. The standard library does not give away the handle of its thread.
fn resume(process: u32) -> io::Result<()> {
    let mut entry = THREADENTRY32 { dwSize: size::<THREADENTRY32>(), ..Default::default() };
    let mut has_resumed = false;
    // SAFETY: Nothing else closes the new handles, and the entry states its size.
    unsafe {
        let threads = own(CreateToolhelp32Snapshot(TH32CS_SNAPTHREAD, 0))?;
        let mut has_entry = Thread32First(threads.as_raw_handle(), &raw mut entry) != 0;
        while has_entry {
            // A virus scanner may have added a thread, which may refuse.
            if entry.th32OwnerProcessID == process
                && let Ok(thread) = own(OpenThread(THREAD_SUSPEND_RESUME, 0, entry.th32ThreadID))
            {
                has_resumed |= ResumeThread(thread.as_raw_handle()) == 1;
            }
            has_entry = Thread32Next(threads.as_raw_handle(), &raw mut entry) != 0;
        }
    }
    if has_resumed { Ok(()) } else { Err(io::Error::other("the new process cannot be resumed")) }
}
