//! Puts symbols that the layout lacks on unused keys.
//!
//! A program looks a key up when it reads the event, not when the key is pressed. So a borrowed key must keep its symbol
//! until the program has read it. The property `_FLEET_LOANS` of the root window lists the borrowed keys, so that the
//! next session can use those of a killed one.

use std::time::Duration;

use fleet_tool_support::deadline::Deadline;
use x11rb::connection::Connection;
use x11rb::protocol::Event;
use x11rb::protocol::xproto::{
    AtomEnum, ChangeWindowAttributesAux, ConnectionExt as _, EventMask, KEY_RELEASE_EVENT, PropMode,
};
use x11rb::wrapper::ConnectionExt as _;

use super::display::Display;
use super::layout::{Layout, NO_SYMBOL};
use crate::seat::problem::{Problem, Step, poll, unless_closed};
use crate::seat::system::{Input, Screen};

/// The time to read keys for a program that answers no ping.
const READING_TIME: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Loans {
    /// The windows that may have unread borrowed keys, each with the end of its [`READING_TIME`].
    readers: Vec<(u32, Deadline)>,
    pings: u32,
}

pub(super) fn read_layout(display: &Display) -> Step<Layout> {
    // Some toolkits ignore the lowest key.
    let (first, last) = (display.connection.setup().min_keycode + 1, display.connection.setup().max_keycode);
    // The server reports the layout of the keyboard that was used last. This event selects ours, and reaches no window.
    display.send(KEY_RELEASE_EVENT, first)?;
    let mapping = display.connection.get_keyboard_mapping(first, last - first + 1)?.reply()?;
    let loans = display.numbers(display.root, display.atoms._FLEET_LOANS)?;
    let loans: Vec<_> = loans.as_chunks::<2>().0.iter().map(|loan| (loan[0] as u8, loan[1])).collect();
    Ok(Layout::new((first..=last).zip(mapping.keysyms.chunks(mapping.keysyms_per_keycode.max(1).into())), &loans))
}

impl Loans {
    /// Notes that `window` has received a borrowed key.
    pub(super) fn note_reader(&mut self, window: u32) {
        self.readers.retain(|(other, _)| *other != window);
        self.readers.push((window, Deadline::after(READING_TIME)));
    }

    /// Gives spare keys new symbols.
    pub(super) fn change(
        &mut self,
        display: &Display,
        layout: &mut Layout,
        changes: &[(u8, u32)],
        deadline: Deadline,
    ) -> Step<()> {
        if changes.is_empty() {
            return Ok(());
        }
        if changes.iter().any(|(key, _)| layout.spare.get(key) != Some(&NO_SYMBOL)) {
            self.await_readers(display, deadline)?;
        }
        layout.spare.extend(changes.iter().copied());
        let loans = layout.spare.iter().filter(|(_, symbol)| **symbol != NO_SYMBOL);
        let loans: Vec<u32> = loans.flat_map(|(key, symbol)| [u32::from(*key), *symbol]).collect();
        display.exclusively(|| {
            let (connection, name) = (&display.connection, display.atoms._FLEET_LOANS);
            connection.change_property32(PropMode::REPLACE, display.root, name, AtomEnum::CARDINAL, &loans)?;
            for &(key, symbol) in changes {
                // A single symbol would be read as a letter in lower case.
                connection.change_keyboard_mapping(1, key, 2, &[symbol, symbol])?;
            }
            Ok(())
        })
    }

    /// Restores the layout.
    pub(super) fn give_back(&mut self, display: &Display) -> Step<()> {
        let mut layout = read_layout(display)?;
        let loans = layout.spare.iter().filter(|(_, symbol)| **symbol != NO_SYMBOL);
        let changes: Vec<_> = loans.map(|(key, _)| (*key, NO_SYMBOL)).collect();
        self.change(display, &mut layout, &changes, Deadline::after(READING_TIME))
    }

    fn await_readers(&mut self, display: &Display, deadline: Deadline) -> Step<()> {
        while let Some(&(window, reading)) = self.readers.last() {
            if !self.ping(display, window, deadline)? {
                std::thread::sleep(reading.remaining());
            }
            self.readers.pop();
        }
        Ok(())
    }

    /// Waits until the program has read all earlier events. Returns false if it knows no pings or has closed the window.
    pub(super) fn ping(&mut self, display: &Display, window: u32, deadline: Deadline) -> Step<bool> {
        self.pings += 1;
        // Programs send their answers to the root window.
        let listen = |mask| {
            let change = ChangeWindowAttributesAux::new().event_mask(mask);
            display.connection.change_window_attributes(display.root, &change).map(drop)
        };
        listen(EventMask::SUBSTRUCTURE_NOTIFY)?;
        let has_answered = exchange_ping(display, window, self.pings, deadline);
        listen(EventMask::NO_EVENT)?;
        display.events().and(has_answered)
    }
}

fn exchange_ping(display: &Display, window: u32, number: u32, deadline: Deadline) -> Step<bool> {
    if unless_closed(display.ask_program(window, display.atoms._NET_WM_PING, number))? != Some(true) {
        return Ok(false);
    }
    let answer = [display.atoms._NET_WM_PING, number, window];
    let is_answer = |event: &Event| matches!(event, Event::ClientMessage(own) if own.data.as_data32()[..3] == answer);
    poll(deadline, || match (display.events()?.iter().any(is_answer), unless_closed(display.area(window))?) {
        (false, Some(_)) => Err(Problem::Pending("the program is not responding".to_owned())),
        (has_answered, _) => Ok(has_answered),
    })
}
