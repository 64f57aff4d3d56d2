//! Operating system interfaces: sessions, Unix sockets, locks, modes of files. Linux only.

use std::ffi::OsStr;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::fd::{AsFd, AsRawFd};
use std::os::linux::net::SocketAddrExt;
pub(crate) use std::os::unix::fs::symlink;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use fleet_effects::kernel::Kernel;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
pub(crate) use tokio::net::{UnixListener, UnixStream};
use tokio::signal::unix::{SignalKind, signal};

use crate::unit::Rights;

/// A folder in memory that every machine has.
pub(crate) const SHARED_MEMORY: &str = "/dev/shm";
/// The `RuntimeDirectory` of `fleet-services.service`.
const UNIT_MEMORY: &str = "/run/fleet-replicas";
const SOCKET: &str = "host.sock";
const LOCK: &str = "host.pid";

/// The folders whose files stay in memory, the most private first. Programs in the sandbox can open the files of the last one,
/// if they learn their names.
pub(crate) fn folders_in_memory() -> impl Iterator<Item = PathBuf> {
    let of_user = format!("/run/user/{}", rustix::process::geteuid().as_raw());
    [UNIT_MEMORY.into(), of_user.into(), SHARED_MEMORY.into()].into_iter()
}

/// Starts a host. It is this executable, even if its file was replaced.
pub(crate) fn start_host(arguments: &[&OsStr], errors: File) -> io::Result<tokio::process::Child> {
    let mut command = tokio::process::Command::new("/proc/self/exe");
    command.arg0("fleet-services").args(arguments).env_clear().current_dir("/");
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(errors).spawn()
}

/// Whether this process belongs to the unit `fleetd.service`.
pub(crate) fn is_in_node_unit() -> bool {
    let kernel = Kernel::of_machine();
    let groups = kernel.control_groups();
    // A job of that node may run a fleet of its own.
    std::env::var_os("INVOCATION_ID").is_some() && groups.split(['/', '\n']).any(|part| part == "fleetd.service")
}

/// The rights of this process.
pub(crate) fn rights() -> io::Result<Rights> {
    let groups = rustix::process::getgroups()?.into_iter().chain([rustix::process::getegid()]);
    Ok(Rights {
        user: rustix::process::geteuid().as_raw(),
        groups: groups.map(|group| group.as_raw()).collect(),
        capabilities: rustix::thread::capabilities(None)?.effective.bits(),
    })
}

/// The listening socket that systemd passes as standard input.
pub(crate) fn listener_on_input() -> io::Result<std::os::unix::net::UnixListener> {
    let listener = std::os::unix::net::UnixListener::from(io::stdin().as_fd().try_clone_to_owned()?);
    listener.set_nonblocking(false).map(|()| listener)
}

/// Leaves the session of the node, so that no signal for it arrives here.
pub(crate) fn detach() -> io::Result<()> {
    Ok(rustix::process::setsid().map(drop)?)
}

/// Names this process for `ps`, and allows as many connections as possible.
pub(crate) fn prepare_host() -> io::Result<()> {
    rustix::thread::set_name(c"fleet-services")?;
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    // Replicas inherit the limit, and some programs loop over all possible descriptors.
    let current = Some(maximum.unwrap_or(u64::MAX).min(1 << 16));
    Ok(setrlimit(Resource::Nofile, Rlimit { current, maximum })?)
}

/// Completes at `SIGTERM`.
pub(crate) fn termination() -> io::Result<impl Future<Output = ()>> {
    let mut signals = signal(SignalKind::terminate())?;
    Ok(async move {
        signals.recv().await;
    })
}

/// The address of the socket in an open directory. Its real path may be longer than an address can be.
fn socket_in(directory: &File) -> PathBuf {
    PathBuf::from(format!("/proc/self/fd/{}/{SOCKET}", directory.as_raw_fd()))
}

/// Listens in `directory`, whose [`Lock`] this process holds.
pub(crate) fn listen(directory: &Path) -> io::Result<UnixListener> {
    let _ = fs::remove_file(directory.join(SOCKET));
    UnixListener::bind(socket_in(&File::open(directory)?))
}

/// Connects to the host in `directory`; `None` if none listens.
pub(crate) async fn connect(directory: &Path) -> io::Result<Option<UnixStream>> {
    let connected = async { UnixStream::connect(socket_in(&File::open(directory)?)).await };
    match connected.await {
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused) => Ok(None),
        connected => connected.map(Some),
    }
}

/// The right to be the host of a directory. Its file has the id of that process.
pub(crate) struct Lock(File, PathBuf);

impl Lock {
    /// Takes it; `None` if another process has it.
    pub(crate) fn take(directory: &Path) -> io::Result<Option<Self>> {
        let path = directory.join(LOCK);
        let file = OpenOptions::new().create(true).truncate(false).write(true).open(&path)?;
        match file.try_lock() {
            Ok(()) => Ok(Some(Self(file, path))),
            Err(fs::TryLockError::WouldBlock) => Ok(None),
            Err(fs::TryLockError::Error(error)) => Err(error),
        }
    }

    pub(crate) fn sign(&mut self) -> io::Result<()> {
        self.0.set_len(0)?;
        writeln!(self.0, "{}", std::process::id())
    }

    /// Whether its file was deleted or moved. No node can reach this host then.
    pub(crate) fn is_orphaned(&self) -> bool {
        match (fs::metadata(&self.1), self.0.metadata()) {
            (Ok(named), Ok(own)) => named.ino() != own.ino(),
            (Err(error), _) => error.kind() == io::ErrorKind::NotFound,
            (Ok(_), Err(_)) => false,
        }
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        // Another process may get this id.
        let _ = self.0.set_len(0);
    }
}

/// Keeps all hosts of this machine from giving `port` to another replica, also while its replica does not listen.
pub(crate) fn reserve(port: u16) -> io::Result<Reservation> {
    let name = std::os::unix::net::SocketAddr::from_abstract_name(format!("fleet-port-{port}"))?;
    std::os::unix::net::UnixDatagram::bind_addr(&name)
}

/// See [`reserve`].
pub(crate) type Reservation = std::os::unix::net::UnixDatagram;

/// Writes a file that every user of a container can read. Its folder keeps the users of the machine out.
pub(crate) fn write_readable(path: &Path, content: &str, is_program: bool) -> io::Result<()> {
    fs::write(path, content)?;
    fs::set_permissions(path, fs::Permissions::from_mode(if is_program { 0o755 } else { 0o644 }))
}

/// Replaces the lines of a file that is being read. It is never empty or shorter in between.
pub(crate) fn overwrite_lines(path: &Path, lines: &str) -> io::Result<()> {
    let Ok(mut file) = OpenOptions::new().write(true).open(path) else { return write_readable(path, lines, false) };
    let length = file.metadata()?.len() as usize;
    file.write_all([lines, &"\n".repeat(length.saturating_sub(lines.len()))].concat().as_bytes())
}
