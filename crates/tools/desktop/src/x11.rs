//! The window system X11.
//!
//! Input is checked and sent while the X server serves no other client, so no window can come between.

pub(crate) mod clipboard;
mod display;
mod input;
mod keyboard;
mod layout;
mod loans;
mod manager;
mod windows;

pub(crate) use display::Display;
use fleet_tool_server::FailureKind;
pub(crate) use keyboard::Keyboard;
use x11rb::errors::{ConnectionError, ReplyError, ReplyOrIdError};
use x11rb::protocol::ErrorKind;

use crate::seat::problem::Problem;

impl From<ConnectionError> for Problem {
    fn from(error: ConnectionError) -> Self {
        Self::Final(FailureKind::Lost, format!("the connection to the display has failed: {error}"))
    }
}

impl From<ReplyError> for Problem {
    fn from(error: ReplyError) -> Self {
        ReplyOrIdError::from(error).into()
    }
}

impl From<ReplyOrIdError> for Problem {
    fn from(error: ReplyOrIdError) -> Self {
        match error {
            ReplyOrIdError::ConnectionError(error) => error.into(),
            ReplyOrIdError::X11Error(error) if matches!(error.error_kind, ErrorKind::Window | ErrorKind::Drawable) => {
                Self::Pending("the window has closed".to_owned())
            }
            other => Self::failed(format!("the display has refused a request: {other}")),
        }
    }
}
