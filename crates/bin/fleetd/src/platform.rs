//! Functions that depend on the operating system. The modules of both systems have the same items.

#[cfg(windows)]
mod installation;
#[cfg(unix)]
mod no_installation;
#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

#[cfg(unix)]
use unix as system;
#[cfg(windows)]
use windows as system;

#[cfg(windows)]
pub(crate) use installation::{install, supervise, uninstall};
#[cfg(unix)]
pub(crate) use no_installation::{install, supervise, uninstall};
pub(crate) use system::{
    DATA_DIR_IN_HOME, ReloadRequests, is_root, other_owner, reload_requests, settings_dir, system_data_dir,
    termination, user_name,
};
