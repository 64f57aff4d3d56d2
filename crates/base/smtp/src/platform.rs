//! Functions that depend on the operating system (Unix).

/// The host's name; empty if it has none.
pub(crate) fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}
