//! The connection to the X server.

use std::sync::atomic::{AtomicU32, Ordering};

use fleet_tool_server::FailureKind;
use fleet_tool_support::deadline::Deadline;
use x11rb::connection::{Connection, RequestConnection};
use x11rb::protocol::Event;
use x11rb::protocol::xfixes::{self, ConnectionExt as _, SelectionEventMask};
use x11rb::protocol::xkb::{self, ConnectionExt as _};
use x11rb::protocol::xproto::{
    AtomEnum, ClientMessageEvent, ConnectionExt as _, CreateWindowAux, EventMask, GrabMode, GrabStatus, WindowClass,
};
use x11rb::protocol::xtest::{self, ConnectionExt as _};
use x11rb::rust_connection::RustConnection;
use x11rb::{CURRENT_TIME, NONE};

use crate::seat::problem::{PAUSE, Problem, Step};

/// The most 32-bit units that are read of a property.
const PROPERTY_UNITS_MAX: u32 = 16_384;

x11rb::atom_manager! {
    pub(super) Atoms: AtomsCookie {
        CLIPBOARD, WM_CHANGE_STATE, WM_DELETE_WINDOW, WM_PROTOCOLS, WM_TAKE_FOCUS,
        _FLEET_INPUT, _FLEET_LOANS, _FLEET_TURN,
        _NET_ACTIVE_WINDOW, _NET_CLIENT_LIST_STACKING, _NET_MOVERESIZE_WINDOW, _NET_SUPPORTING_WM_CHECK,
        _NET_FRAME_EXTENTS, _NET_REQUEST_FRAME_EXTENTS, _NET_SUPPORTED,
        _NET_WM_NAME, _NET_WM_PID, _NET_WM_VISIBLE_NAME, _NET_WM_PING,
        _NET_WM_WINDOW_TYPE, _NET_WM_WINDOW_TYPE_TOOLBAR, _NET_WM_WINDOW_TYPE_UTILITY,
        _NET_WM_STATE, _NET_WM_STATE_HIDDEN, _NET_WM_STATE_MAXIMIZED_HORZ, _NET_WM_STATE_MAXIMIZED_VERT,
    }
}

pub(crate) struct Display {
    pub(super) connection: RustConnection,
    pub(super) screen: usize,
    pub(super) root: u32,
    pub(super) atoms: Atoms,
    /// A window of this session that is never shown.
    pub(super) own: u32,
    /// How often a program has taken the clipboard, if the server tells that.
    copies: Option<AtomicU32>,
}

impl Display {
    pub(crate) fn open() -> Step<Self> {
        let (connection, screen) = RustConnection::connect(None).map_err(|error| {
            Problem::Final(FailureKind::Unreachable, format!("{error}; check DISPLAY and XAUTHORITY of the robot"))
        })?;
        for extension in [xtest::X11_EXTENSION_NAME, xkb::X11_EXTENSION_NAME] {
            if connection.extension_information(extension)?.is_none() {
                return Err(Problem::failed(format!("the X server lacks the extension {extension}; enable it")));
            }
        }
        connection.xkb_use_extension(1, 0)?.reply()?;
        let (root, own) = (connection.setup().roots[screen].root, connection.generate_id()?);
        connection.create_window(0, own, root, 0, 0, 1, 1, 0, WindowClass::INPUT_ONLY, 0, &CreateWindowAux::new())?;
        let atoms = Atoms::new(&connection)?.reply()?;

        let tells_copies = connection.extension_information(xfixes::X11_EXTENSION_NAME)?.is_some();
        if tells_copies {
            connection.xfixes_query_version(1, 0)?.reply()?;
            connection
                .xfixes_select_selection_input(own, atoms.CLIPBOARD, SelectionEventMask::SET_SELECTION_OWNER)?
                .check()?;
        }
        Ok(Self { connection, screen, root, atoms, own, copies: tells_copies.then(AtomicU32::default) })
    }

    /// The number of copies to the clipboard since this connection began, if the server tells them.
    pub(super) fn copy_count(&self) -> Step<Option<u32>> {
        self.events()?;
        Ok(self.copies.as_ref().map(|copies| copies.load(Ordering::Relaxed)))
    }

    /// Waits until all requests are done, and returns the events since the last call.
    pub(super) fn events(&self) -> Step<Vec<Event>> {
        self.connection.get_input_focus()?.reply()?;
        let mut events = Vec::new();
        while let Some(event) = self.connection.poll_for_event()? {
            match event {
                Event::Error(error) => {
                    return Err(Problem::failed(format!("the display has refused a request: {error:?}")));
                }
                Event::XfixesSelectionNotify(_) => {
                    if let Some(copies) = &self.copies {
                        copies.fetch_add(1, Ordering::Relaxed);
                    }
                }
                event => events.push(event),
            }
        }
        Ok(events)
    }

    /// Queues the press or release of a key or button.
    pub(super) fn send(&self, event: u8, code: u8) -> Step<()> {
        self.connection.xtest_fake_input(event, code, CURRENT_TIME, NONE, 0, 0, 0)?;
        Ok(())
    }

    pub(super) fn pressed_keys(&self) -> Step<Vec<u8>> {
        let bits = self.connection.query_keymap()?.reply()?.keys;
        Ok((0..=u8::MAX).filter(|key| bits[usize::from(key / 8)] & (1 << (key % 8)) != 0).collect())
    }

    /// Whether a program receives all keys, as a menu or a screen lock does.
    ///
    /// A grab for a hidden window always fails, so it has no effect. But the server first reports another grab.
    pub(super) fn is_keyboard_grabbed(&self) -> Step<bool> {
        let grab = self.connection.grab_keyboard(false, self.own, CURRENT_TIME, GrabMode::ASYNC, GrabMode::ASYNC)?;
        Ok(grab.reply()?.status == GrabStatus::ALREADY_GRABBED)
    }

    /// As [`Self::is_keyboard_grabbed`], for the mouse.
    pub(super) fn is_pointer_grabbed(&self) -> Step<bool> {
        let (mask, mode) = (EventMask::NO_EVENT, GrabMode::ASYNC);
        let grab = self.connection.grab_pointer(false, self.own, mask, mode, mode, NONE, NONE, CURRENT_TIME)?;
        Ok(grab.reply()?.status == GrabStatus::ALREADY_GRABBED)
    }

    /// A property that consists of numbers, windows or atoms. It is empty if it is missing.
    pub(super) fn numbers(&self, window: u32, name: impl Into<u32>) -> Step<Vec<u32>> {
        let property =
            self.connection.get_property(false, window, name.into(), AtomEnum::ANY, 0, PROPERTY_UNITS_MAX)?;
        Ok(property.reply()?.value32().into_iter().flatten().collect())
    }

    /// A property that is text in UTF-8 or Latin-1. Programs do not declare the encoding reliably.
    pub(super) fn text(&self, window: u32, name: impl Into<u32>) -> Step<String> {
        let property =
            self.connection.get_property(false, window, name.into(), AtomEnum::ANY, 0, PROPERTY_UNITS_MAX)?;
        let latin = |error: std::string::FromUtf8Error| error.into_bytes().into_iter().map(char::from).collect();
        Ok(String::from_utf8(property.reply()?.value).unwrap_or_else(latin))
    }

    /// Sends a request about `window` to the window manager.
    pub(super) fn ask_manager(&self, window: u32, request: u32, data: [u32; 5]) -> Step<()> {
        let mask = EventMask::SUBSTRUCTURE_REDIRECT | EventMask::SUBSTRUCTURE_NOTIFY;
        Ok(self
            .connection
            .send_event(false, self.root, mask, ClientMessageEvent::new(32, window, request, data))?
            .check()?)
    }

    /// Waits until the window manager has handled all earlier events, if it can tell, but at most until `deadline`.
    pub(super) fn await_manager(&self, deadline: Deadline) -> Step<()> {
        let (question, answer) = (self.atoms._NET_REQUEST_FRAME_EXTENTS, self.atoms._NET_FRAME_EXTENTS);
        if !self.has_manager()? || !self.numbers(self.root, self.atoms._NET_SUPPORTED)?.contains(&question) {
            return Ok(());
        }
        self.connection.delete_property(self.own, answer)?;
        self.ask_manager(self.own, question, [0; 5])?;
        while self.numbers(self.own, answer)?.is_empty() && !deadline.remaining().is_zero() {
            std::thread::sleep(PAUSE);
        }
        Ok(())
    }

    /// Sends a message to the program of `window`. Returns false if the program does not know the protocol.
    pub(super) fn ask_program(&self, window: u32, protocol: u32, stamp: u32) -> Step<bool> {
        if !self.numbers(window, self.atoms.WM_PROTOCOLS)?.contains(&protocol) {
            return Ok(false);
        }
        let message = ClientMessageEvent::new(32, window, self.atoms.WM_PROTOCOLS, [protocol, stamp, window, 0, 0]);
        self.connection.send_event(false, window, EventMask::NO_EVENT, message)?.check()?;
        Ok(true)
    }
}
