//! Adds the entries of grants to access lists, and keeps all other entries.
//!
//! Windows copies a folder's entry to each file in it, which takes long and may be interrupted. So a second entry, the receipt,
//! follows on the folder alone, and later calls only look for that.
//!
//! A program may have replaced a part of the path with a link. So a list is changed through a handle whose real path is the given one.

use std::fs::File;
use std::io;
use std::os::windows::fs::OpenOptionsExt;
use std::os::windows::io::AsRawHandle;
use std::path::{Component, Path, PathBuf, Prefix};
use std::ptr::{null, null_mut};

use windows_sys::Win32::Foundation::HANDLE;
use windows_sys::Win32::Security::Authorization::{
    ACCESS_MODE, DENY_ACCESS, EXPLICIT_ACCESS_W, GRANT_ACCESS, GetSecurityInfo, SE_FILE_OBJECT, SE_OBJECT_TYPE,
    SE_WINDOW_OBJECT, SetEntriesInAclW, SetSecurityInfo, TRUSTEE_IS_SID, TRUSTEE_W,
};
use windows_sys::Win32::Security::{
    ACE_FLAGS, ACL, DACL_SECURITY_INFORMATION, GetSecurityDescriptorControl, GetSecurityDescriptorSacl,
    InitializeSecurityDescriptor, LABEL_SECURITY_INFORMATION, NO_INHERITANCE, PROTECTED_DACL_SECURITY_INFORMATION,
    SE_DACL_AUTO_INHERIT_REQ, SE_DACL_AUTO_INHERITED, SE_DACL_PROTECTED, SECURITY_DESCRIPTOR,
    SUB_CONTAINERS_AND_OBJECTS_INHERIT, SetKernelObjectSecurity, SetSecurityDescriptorControl,
    SetSecurityDescriptorDacl, UNPROTECTED_DACL_SECURITY_INFORMATION,
};
use windows_sys::Win32::Storage::FileSystem::{
    DELETE, FILE_APPEND_DATA, FILE_DELETE_CHILD, FILE_FLAG_BACKUP_SEMANTICS, FILE_FLAG_OPEN_REPARSE_POINT,
    FILE_GENERIC_EXECUTE, FILE_GENERIC_READ, FILE_GENERIC_WRITE, FILE_READ_ATTRIBUTES, FILE_READ_DATA, FILE_READ_EA,
    FILE_WRITE_ATTRIBUTES, FILE_WRITE_DATA, FILE_WRITE_EA, GetFinalPathNameByHandleW, GetLongPathNameW, READ_CONTROL,
    SYNCHRONIZE, WRITE_DAC, WRITE_OWNER,
};
use windows_sys::Win32::System::StationsAndDesktops::GetProcessWindowStation;

use super::token::PUBLIC_GROUPS;
use super::{Grant, Identity, Right};
use crate::access::{self, Allocated, EVERYONE, identifier};
use crate::{check, check_code, wide_path};

const READING: u32 = FILE_GENERIC_READ | FILE_GENERIC_EXECUTE;
const WRITING: u32 = READING | FILE_GENERIC_WRITE | DELETE;
/// Node.js examines each folder on the way to a script. This shows nothing of its content.
const EXAMINING: u32 = FILE_READ_ATTRIBUTES | SYNCHRONIZE;
/// The rights that a closed path denies. A folder in it may be open, so examining is not among them.
const USING: u32 = FILE_READ_DATA
    | FILE_READ_EA
    | FILE_WRITE_DATA
    | FILE_APPEND_DATA
    | FILE_WRITE_EA
    | FILE_WRITE_ATTRIBUTES
    | FILE_DELETE_CHILD
    | DELETE
    | WRITE_DAC
    | WRITE_OWNER;
/// What a program needs of its window station to start: reading its attributes and desktops, and its atoms. Not the clipboard.
const JOINING_STATION: u32 = READ_CONTROL | 0x163;
/// The longest path, in units of UTF-16.
const PATH_UNITS_MAX: u32 = 32_768;

/// Enters `grant` for a token with the `restricting` identifiers.
pub(super) fn enter(grant: &Grant, restricting: &[String]) -> io::Result<()> {
    let (Err(error), Right::Write | Right::Nothing) = (enter_if_needed(grant, restricting), grant.right) else {
        // Without its entry a path stays denied, unless all users may read it.
        return Ok(());
    };
    let verb = if grant.right == Right::Write { "open" } else { "close" };
    let advice = match error.kind() {
        io::ErrorKind::NotFound => return Ok(()),
        io::ErrorKind::PermissionDenied => "; give the node's account full control of it",
        _ => "",
    };
    Err(io::Error::new(error.kind(), format!("the sandbox cannot {verb} {}: {error}{advice}", grant.path.display())))
}

fn enter_if_needed(Grant { path, right, identity }: &Grant, restricting: &[String]) -> io::Result<()> {
    let Some(expected) = local_spelling(path)? else { return Ok(()) };
    let file = match open(path, READ_CONTROL) {
        // A token has no right that its account lacks.
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied && *right == Right::Nothing => return Ok(()),
        file => file?,
    };
    let allowed = List::of_file(&file)?.allowed()?;
    let is_needed = match right {
        Right::Write | Right::Read => true,
        Right::Run => !allowed.iter().any(|account| PUBLIC_GROUPS.contains(&account.as_str())),
        Right::Nothing => allowed.iter().any(|account| restricting.contains(account)),
    };
    if !is_needed || allowed.contains(&identity.receipt().0) {
        return Ok(());
    }

    let file = open(path, READ_CONTROL | WRITE_DAC | if *right == Right::Write { WRITE_OWNER } else { 0 })?;
    let metadata = file.metadata()?;
    if metadata.is_symlink() || real_path_of(&file)?.to_lowercase() != expected.to_lowercase() {
        return Err(io::Error::other("its path has a link"));
    }
    let list = List::of_file(&file)?;
    if list.entries.is_null() {
        let is_closing = *right == Right::Nothing;
        return if is_closing { Err(io::Error::other("it has no access list")) } else { Ok(()) };
    }

    let inheritance = if metadata.is_dir() { SUB_CONTAINERS_AND_OBJECTS_INHERIT } else { NO_INHERITANCE };
    let (mode, rights) = match right {
        Right::Write => (GRANT_ACCESS, WRITING),
        Right::Read | Right::Run => (GRANT_ACCESS, READING),
        Right::Nothing => (DENY_ACCESS, USING),
    };
    list.spread(&list.with(identity, mode, rights, inheritance)?)?;
    if *right == Right::Write {
        label_as_low(&file, metadata.is_dir())?;
    }
    if *right != Right::Nothing {
        // Most programs work without this.
        path.ancestors().skip(1).for_each(|folder| drop(let_examine(folder)));
    }
    List::of_file(&file)?.allow_here(&identity.receipt(), SYNCHRONIZE)
}

fn let_examine(folder: &Path) -> io::Result<()> {
    let file = open(folder, READ_CONTROL | WRITE_DAC)?;
    let list = List::of_file(&file)?;
    let is_public = list.allowed()?.iter().any(|account| PUBLIC_GROUPS.contains(&account.as_str()));
    if is_public { Ok(()) } else { list.allow_here(&Identity::common(), EXAMINING) }
}

/// Lets restricted tokens use the window station of this process. That of a service is open only to its account.
pub(super) fn open_window_station() -> io::Result<()> {
    // SAFETY: The call has no arguments, and its handle stays open.
    let station = unsafe { GetProcessWindowStation() };
    List::of(station, SE_WINDOW_OBJECT)?.allow_here(&Identity::common(), JOINING_STATION)
}

/// Lets the low integrity level write to `file` and to all in it, as far as the access list allows that.
fn label_as_low(file: &File, is_folder: bool) -> io::Result<()> {
    let descriptor = access::parse_descriptor(if is_folder { "S:(ML;OICI;NW;;;LW)" } else { "S:(ML;;NW;;;LW)" })?;
    let mut label = null_mut();
    let mut is_present = 0;
    let mut is_default = 0;
    // SAFETY: The handle is open. The label is a part of the descriptor, which outlives both calls.
    unsafe {
        check(GetSecurityDescriptorSacl(descriptor.0, &raw mut is_present, &raw mut label, &raw mut is_default))?;
        let part = LABEL_SECURITY_INFORMATION;
        check_code(SetSecurityInfo(file.as_raw_handle(), SE_FILE_OBJECT, part, null_mut(), null_mut(), null(), label))
    }
}

/// The access list of an open object. It must not outlive the handle.
struct List {
    object: HANDLE,
    /// A part of the descriptor. Null if the object has no list, and so is open to all.
    entries: *mut ACL,
    /// The flags that tell how the list inherits.
    control: u16,
    _descriptor: Allocated,
}

impl List {
    fn of_file(file: &File) -> io::Result<Self> {
        Self::of(file.as_raw_handle(), SE_FILE_OBJECT)
    }

    fn of(object: HANDLE, kind: SE_OBJECT_TYPE) -> io::Result<Self> {
        let mut entries = null_mut();
        let mut descriptor = Allocated(null_mut());
        let mut control = 0;
        let mut revision = 0;
        // SAFETY: Windows checks the handle. The first call writes the two pointers, and the second one the two numbers.
        unsafe {
            check_code(GetSecurityInfo(
                object,
                kind,
                DACL_SECURITY_INFORMATION,
                null_mut(),
                null_mut(),
                &raw mut entries,
                null_mut(),
                &raw mut descriptor.0,
            ))?;
            check(GetSecurityDescriptorControl(descriptor.0, &raw mut control, &raw mut revision))?;
        }
        Ok(Self { object, entries, control, _descriptor: descriptor })
    }

    fn allowed(&self) -> io::Result<Vec<String>> {
        // SAFETY: The entries are valid while the descriptor exists.
        if self.entries.is_null() { Ok(vec![EVERYONE.to_owned()]) } else { unsafe { access::allowed_by(self.entries) } }
    }

    /// A copy of the entries with one more.
    fn with(&self, who: &Identity, mode: ACCESS_MODE, rights: u32, inheritance: ACE_FLAGS) -> io::Result<Allocated> {
        let who = identifier(&who.0)?;
        let entry = EXPLICIT_ACCESS_W {
            grfAccessPermissions: rights,
            grfAccessMode: mode,
            grfInheritance: inheritance,
            Trustee: TRUSTEE_W { TrusteeForm: TRUSTEE_IS_SID, ptstrName: who.0.cast(), ..Default::default() },
        };
        let mut entries = null_mut();
        // SAFETY: The identifier and the old entries outlive the call, which allocates the new ones.
        check_code(unsafe { SetEntriesInAclW(1, &entry, self.entries, &raw mut entries) })?;
        Ok(Allocated(entries.cast()))
    }

    /// Gives `entries` to the file or folder, and to all that inherits from it.
    fn spread(&self, entries: &Allocated) -> io::Result<()> {
        let inherits = self.control & SE_DACL_PROTECTED == 0;
        let protection =
            if inherits { UNPROTECTED_DACL_SECURITY_INFORMATION } else { PROTECTED_DACL_SECURITY_INFORMATION };
        let parts = DACL_SECURITY_INFORMATION | protection;
        // SAFETY: Windows checks the handle, and the entries outlive the call.
        check_code(unsafe {
            SetSecurityInfo(self.object, SE_FILE_OBJECT, parts, null_mut(), null_mut(), entries.0.cast(), null())
        })
    }

    /// Gives `who` the `rights` to the object alone, unless it has an entry. This does not visit the content of a folder.
    fn allow_here(&self, who: &Identity, rights: u32) -> io::Result<()> {
        if self.entries.is_null() || self.allowed()?.contains(&who.0) {
            return Ok(());
        }
        let entries = self.with(who, GRANT_ACCESS, rights, NO_INHERITANCE)?;
        // Without the request, Windows would forget that the list inherits automatically.
        let request = if self.control & SE_DACL_AUTO_INHERITED == 0 { 0 } else { SE_DACL_AUTO_INHERIT_REQ };
        let flags = self.control & (SE_DACL_AUTO_INHERITED | SE_DACL_PROTECTED) | request;

        let mut descriptor = SECURITY_DESCRIPTOR::default();
        let descriptor = (&raw mut descriptor).cast();
        // SAFETY: Windows checks the handle. The descriptor and its entries outlive all calls.
        unsafe {
            check(InitializeSecurityDescriptor(descriptor, 1))?;
            check(SetSecurityDescriptorDacl(descriptor, 1, entries.0.cast(), 0))?;
            check(SetSecurityDescriptorControl(descriptor, flags, flags))?;
            check(SetKernelObjectSecurity(self.object, DACL_SECURITY_INFORMATION, descriptor))
        }
    }
}

/// Opens a file, a folder or a link itself. These rights disturb no other program.
fn open(path: &Path, rights: u32) -> io::Result<File> {
    let flags = FILE_FLAG_BACKUP_SEMANTICS | FILE_FLAG_OPEN_REPARSE_POINT;
    File::options().access_mode(rights | FILE_READ_ATTRIBUTES).custom_flags(flags).open(path)
}

/// What [`real_path_of`] returns if `path` has no link. `None` for a path on a share.
fn local_spelling(path: &Path) -> io::Result<Option<String>> {
    let is_on_disk = |path: &Path| match path.components().next() {
        Some(Component::Prefix(prefix)) => !matches!(prefix.kind(), Prefix::UNC(..) | Prefix::VerbatimUNC(..)),
        _ => true,
    };
    if !is_on_disk(path) {
        return Ok(None);
    }
    // A drive may stand for a share, or for a folder.
    let drive = path.ancestors().last().unwrap_or(path).canonicalize()?;
    if !is_on_disk(&drive) {
        return Ok(None);
    }

    let short = wide_path(path)?;
    // SAFETY: The path ends with NUL, and the buffer has the stated size.
    let long = text_from(|buffer| unsafe { GetLongPathNameW(short.as_ptr(), buffer, PATH_UNITS_MAX) });
    let long = long.map_or_else(|_| path.to_owned(), PathBuf::from);
    let names = long.components().filter(|part| matches!(part, Component::Normal(_)));
    Ok(Some(names.fold(drive, |folder, name| folder.join(name)).to_string_lossy().into_owned()))
}

fn real_path_of(file: &File) -> io::Result<String> {
    // SAFETY: The handle is open, and the buffer has the stated size.
    text_from(|buffer| unsafe { GetFinalPathNameByHandleW(file.as_raw_handle(), buffer, PATH_UNITS_MAX, 0) })
}

/// The path that `call` writes to a buffer of [`PATH_UNITS_MAX`]. It returns the length, or zero.
fn text_from(call: impl FnOnce(*mut u16) -> u32) -> io::Result<String> {
    let mut units = vec![0; PATH_UNITS_MAX as usize];
    let length = call(units.as_mut_ptr());
    check((length > 0).into())?;
    units.truncate(length as usize);
    Ok(String::from_utf16_lossy(&units))
}

#[cfg(test)]
mod tests {
    use windows_sys::Win32::Security::Authorization::SE_KERNEL_OBJECT;
    use windows_sys::Win32::System::Threading::CreateEventW;

    use super::*;

    /// Wine keeps the access list of an event, but not that of a file.
    #[test]
    fn entry_is_added_once_and_the_others_stay() {
        let descriptor = access::parse_descriptor("D:P(A;;GA;;;SY)(A;;GA;;;BU)").unwrap();
        // SAFETY: The descriptor outlives the call, and nothing else closes the handle.
        let event = unsafe { crate::own(CreateEventW(&access::attributes(&descriptor), 0, 0, null())) }.unwrap();
        let list = || List::of(event.as_raw_handle(), SE_KERNEL_OBJECT).unwrap();

        for _ in 0..2 {
            list().allow_here(&Identity::of(1 << 96 | 7), SYNCHRONIZE).unwrap();
            let mut allowed = list().allowed().unwrap();
            allowed.sort();
            assert_eq!(allowed, ["S-1-0-1179403589-1-0-0-7", "S-1-5-18", "S-1-5-32-545"]);
        }
    }
}
