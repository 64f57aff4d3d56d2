//! Confines a thread, and all that it starts, with Landlock (`landlock(7)`). That needs no privilege, and cannot be undone.
//!
//! A rule of Landlock allows a whole tree, and no rule takes a part of it away again. So a system folder that contains files of the
//! node, such as `/etc`, gets one rule for each of its other entries.
//!
//! Landlock also denies the memory, environment and descriptors of all processes outside. Newer kernels have further rules, and
//! [`confinement_gaps`] names those that this one lacks.

use std::os::fd::{AsFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::{fs, io};

use fleet_tool_api::walls::Walls;
use landlock::{
    ABI, Access, AccessFs, BitFlags, LandlockStatus, PathBeneath, Ruleset, RulesetAttr, RulesetCreated,
    RulesetCreatedAttr, RulesetStatus, Scope,
};
use rustix::fs::{CWD, Mode, OFlags};
use rustix::process::geteuid;
use rustix::thread::{CapabilitySet, capabilities, set_capabilities};

use crate::sandbox::{Confinement, OFFICE_SOCKETS};

/// The latest version of Landlock whose rules for files and processes are used.
const VERSION: ABI = ABI::V9;

/// The versions that have added rules, each with what a program can do without them.
const GAPS: [(ABI, &str); 3] = [
    (ABI::V3, "empty files of the node (Linux 6.2 stops that)"),
    (ABI::V6, "send signals to other processes (Linux 6.12 stops that)"),
    (ABI::V9, "use Unix sockets such as those of Docker and of the node's services (Linux 7.1 stops that)"),
];

/// Programs, libraries, settings and fonts.
const SYSTEM_FOLDERS: [&str; 16] = [
    "/bin",
    "/etc",
    "/lib",
    "/lib32",
    "/lib64",
    "/nix/store",
    "/opt",
    "/sbin",
    "/usr",
    "/var/cache/fontconfig",
    "/var/lib/aspell",
    "/var/lib/ca-certificates",
    "/var/lib/ghostscript",
    "/var/lib/libreoffice",
    "/var/lib/texmf",
    "/var/spool/libreoffice",
];
const KERNEL_FOLDERS: [&str; 2] = ["/proc", "/sys"];
const DEVICES: [&str; 6] = ["/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom", "/dev/tty"];
/// The services that look up names and users, keep the system's log, and print.
const SYSTEM_SERVICES: [&str; 6] =
    ["/dev/log", "/run/cups", "/run/nscd", "/run/systemd/resolve", "/run/systemd/userdb", "/var/lib/sss/pipes"];
/// The graphics card and the terminals of a desktop.
const DESKTOP_DEVICES: [&str; 3] = ["/dev/dri", "/dev/ptmx", "/dev/pts"];
const X11_SOCKETS: &str = "/tmp/.X11-unix";
/// Semaphores and shared memory are files here.
const SHARED_MEMORY: &str = "/dev/shm";

/// The folders of the operating system that every program may read.
pub(crate) fn system_folders() -> Vec<PathBuf> {
    let mut folders = SYSTEM_FOLDERS.map(PathBuf::from).to_vec();
    // This link often leads into `/run`, where the file is replaced with each change of the network.
    let resolver = fs::canonicalize("/etc/resolv.conf").ok();
    folders.extend(
        resolver.as_deref().and_then(Path::parent).filter(|folder| folder.iter().count() > 2).map(Path::to_owned),
    );
    folders
}

/// What confined programs can still do on this kernel.
///
/// # Errors
/// Why this machine cannot confine programs at all.
pub fn confinement_gaps() -> io::Result<Vec<&'static str>> {
    let trial = std::thread::Builder::new().spawn(|| Rules::new(BitFlags::EMPTY)?.enforce())?;
    let version = trial.join().map_err(|_| io::Error::other("the trial of the sandbox has panicked"))??;
    Ok(GAPS.into_iter().filter(|(needed, _)| version < *needed).map(|(_, gap)| gap).collect())
}

/// Limits this thread to the files within `walls`. It must end after its work.
pub(crate) fn confine_thread(walls: &Walls) -> io::Result<()> {
    let mut rules = Rules::new(BitFlags::EMPTY)?;
    rules.allow_walls(walls)?;
    rules.enforce().map(drop)
}

/// Confines this process, which must have one thread, for the program that it executes next.
pub(super) fn confine_process(Confinement { walls, desktop, has_office_sockets, .. }: &Confinement) -> io::Result<()> {
    // Desktops also have sockets without a path.
    let scopes = if desktop.is_some() { Scope::Signal.into() } else { Scope::from_all(VERSION) };
    let mut rules = Rules::new(scopes)?;
    rules.allow_walls(walls)?;

    let read = AccessFs::from_read(VERSION);
    let use_file = AccessFs::ReadFile | AccessFs::WriteFile | AccessFs::Truncate;
    rules.allow_each(&KERNEL_FOLDERS, read)?;
    rules.allow_each(&DEVICES, use_file | AccessFs::IoctlDev)?;
    rules.allow_each(&SYSTEM_SERVICES, AccessFs::ResolveUnix.into())?;
    // Without a listing, a program finds only the names that it knows.
    rules.allow_each(&[SHARED_MEMORY], use_file | AccessFs::MakeReg | AccessFs::RemoveFile)?;
    if *has_office_sockets {
        rules.allow_each(&[OFFICE_SOCKETS], AccessFs::MakeSock | AccessFs::RemoveFile)?;
    }

    if let Some(sockets) = desktop {
        rules.allow_each(sockets, AccessFs::ResolveUnix.into())?;
        rules.allow_each(&[X11_SOCKETS], AccessFs::ResolveUnix.into())?;
        rules.allow_each(&DESKTOP_DEVICES, read | use_file | AccessFs::IoctlDev)?;
        // A browser sets up its own sandbox there. Root runs it without one, and could change the kernel's settings.
        if !geteuid().is_root() {
            rules.allow_each(&["/proc"], use_file)?;
        }
    }

    drop_privileges()?;
    rules.enforce().map(drop)
}

/// Gives up the privileges of root, of which several reach past Landlock. Those for the network stay, for `ping` and low ports.
fn drop_privileges() -> io::Result<()> {
    let kept = CapabilitySet::NET_BIND_SERVICE | CapabilitySet::NET_RAW;
    let mut sets = capabilities(None)?;
    sets.effective &= kept;
    sets.permitted &= kept;
    sets.inheritable &= kept;
    Ok(set_capabilities(None, sets)?)
}

/// The rules for one thread. It is denied all that they do not allow.
struct Rules(RulesetCreated);

impl Rules {
    fn new(scopes: BitFlags<Scope>) -> io::Result<Self> {
        let mut ruleset = Ruleset::default().handle_access(AccessFs::from_all(VERSION)).map_err(io::Error::other)?;
        if !scopes.is_empty() {
            ruleset = ruleset.scope(scopes).map_err(io::Error::other)?;
        }
        ruleset.create().map(Self).map_err(io::Error::other)
    }

    fn allow_walls(&mut self, Walls { write, read, system, closed, .. }: &Walls) -> io::Result<()> {
        for path in write {
            self.allow(open(CWD, path, OFlags::NOFOLLOW), AccessFs::from_all(VERSION))?;
        }
        for path in read {
            self.allow(open(CWD, path, OFlags::NOFOLLOW), AccessFs::from_read(VERSION))?;
        }

        let closed: Vec<&Path> = closed.iter().map(PathBuf::as_path).filter(|path| path.exists()).collect();
        for path in system.iter().filter(|path| !closed.iter().any(|closed| path.starts_with(closed))) {
            self.allow_reading_around(path, &closed)?;
        }
        Ok(())
    }

    /// Allows reading `path`, apart from the `closed` paths below it.
    fn allow_reading_around(&mut self, path: &Path, closed: &[&Path]) -> io::Result<()> {
        let read = AccessFs::from_read(VERSION);
        let closed_names: Vec<_> = closed.iter().filter_map(|closed| closed.strip_prefix(path).ok()).collect();
        if closed_names.is_empty() {
            return self.allow(open(CWD, path, OFlags::empty()), read);
        }

        let (Some(folder), Ok(entries)) = (open(CWD, path, OFlags::empty()), fs::read_dir(path)) else { return Ok(()) };
        for entry in entries {
            let entry = entry?;
            let name = PathBuf::from(entry.file_name());
            // A link needs no rule, because that of its target decides.
            if entry.file_type()?.is_symlink() || closed_names.contains(&name.as_path()) {
                continue;
            }
            if closed_names.iter().any(|closed| closed.starts_with(&name)) {
                self.allow_reading_around(&entry.path(), closed)?;
            } else {
                self.allow(open(&folder, &name, OFlags::NOFOLLOW), read)?;
            }
        }
        Ok(())
    }

    fn allow_each(&mut self, paths: &[impl AsRef<Path>], access: BitFlags<AccessFs>) -> io::Result<()> {
        paths.iter().try_for_each(|path| self.allow(open(CWD, path.as_ref(), OFlags::empty()), access))
    }

    fn allow(&mut self, place: Option<OwnedFd>, access: BitFlags<AccessFs>) -> io::Result<()> {
        let Some(place) = place else { return Ok(()) };
        (&mut self.0).add_rule(PathBeneath::new(place, access)).map(drop).map_err(io::Error::other)
    }

    /// Confines this thread, and returns the version of the rules.
    fn enforce(self) -> io::Result<ABI> {
        let status = self.0.restrict_self().map_err(io::Error::other)?;
        match status.landlock {
            LandlockStatus::Available { effective_abi, .. } if status.ruleset != RulesetStatus::NotEnforced => {
                Ok(effective_abi)
            }
            LandlockStatus::NotEnabled => Err(io::Error::other("Landlock is not in the kernel's parameter `lsm`")),
            _ => Err(io::Error::other("the kernel has no Landlock, or the seccomp profile of a container hides it")),
        }
    }
}

/// The handle for a rule. A path that is missing or out of this user's reach gets no rule, and so stays denied.
fn open(folder: impl AsFd, path: &Path, flags: OFlags) -> Option<OwnedFd> {
    rustix::fs::openat(folder, path, flags | OFlags::PATH | OFlags::CLOEXEC, Mode::empty()).ok()
}
