//! Programs, windows, keyboard, mouse and screen, on any window system that implements the traits of `system`.
//!
//! Other programs react to a request later, or not at all. So each tool repeats a check until it sees the effect
//! (`problem`). `area`, `choice`, `copied`, `keys`, `matching`, `phrases` and `ink` are pure.

pub(crate) mod area;
mod arrange;
pub(crate) mod choice;
#[cfg(windows)]
pub(crate) mod controls;
pub(crate) mod copied;
mod ink;
mod keyboard;
pub(crate) mod keys;
mod matching;
mod mouse;
mod phrases;
pub(crate) mod picture;
pub(crate) mod problem;
mod programs;
mod screen;
pub(crate) mod system;

use choice::Window;
use copied::Copied;
use fleet_tool_server::{Failure, FailureKind, Reply};
use fleet_tool_support::deadline::Deadline;
use problem::{Problem, Step, poll};
use programs::Programs;
use serde_json::json;
use system::{Input, Keys, Pressed, Screen};

use super::request::{Request, Scope};
#[cfg(windows)]
use crate::platform::windows::{Display, Keyboard, clipboard};
#[cfg(not(windows))]
use crate::x11::{Display, Keyboard, clipboard};

/// Connects at the first call.
#[derive(Default)]
pub(super) struct Session(Option<Seat>);

/// A connection, and everything that the job has done with it.
struct Seat {
    programs: Programs,
    keyboard: Keyboard,
    /// The main window that receives keys if a call names none.
    current: Option<Window>,
    is_reserved: bool,
    /// Whether the job has pressed keys that copy to the clipboard.
    has_copied: bool,
    /// The content of the clipboard when the job reserved the display.
    earlier_copy: Option<Copied>,
    /// The last field, so that the next job gets the display after the programs have ended.
    display: Display,
}

impl Session {
    /// Whether the job has reserved the display.
    pub(super) fn has_display(&self) -> bool {
        self.0.as_ref().is_some_and(|seat| seat.is_reserved)
    }

    /// Runs `read` when no job uses the display, and reserves it only for that time.
    pub(super) fn between_jobs<T>(
        timeout_seconds: Option<f64>,
        read: fn() -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let deadline = Deadline::new(timeout_seconds)?;
        let display = Display::open().map_err(|problem| problem.into_failure("open the display"))?;
        await_turn(&display, Pressed::Keep, deadline).map_err(|problem| problem.into_failure("reserve the display"))?;
        #[cfg(windows)]
        clipboard::prepare(deadline).map_err(|problem| problem.into_failure("clear the clipboard"))?;
        end_abandoned_turn(&display).map_err(|problem| problem.into_failure("clear the clipboard"))?;
        read()
    }

    pub(super) fn perform(&mut self, request: Request) -> Result<Reply, Failure> {
        let mut seat = match self.0.take() {
            Some(seat) => seat,
            None => Seat::open().map_err(|problem| problem.into_failure("open the display"))?,
        };
        let ends = matches!(request, Request::Release(_));
        let (action, outcome) = seat.perform(request);
        let outcome = outcome.map_err(|problem| problem.into_failure(action));
        if !ends && !outcome.as_ref().is_err_and(|failure| failure.kind == FailureKind::Lost) {
            self.0 = Some(seat);
        }
        outcome
    }
}

impl Seat {
    fn open() -> Step<Self> {
        let display = Display::open()?;
        Ok(Self {
            programs: Programs::default(),
            keyboard: Keyboard::default(),
            current: None,
            is_reserved: false,
            has_copied: false,
            earlier_copy: None,
            display,
        })
    }

    /// Returns the name of the action for messages, and its outcome.
    fn perform(&mut self, request: Request) -> (&'static str, Step<Reply>) {
        let display = &self.display;
        let (action, outcome) = match request {
            Request::Start(start) => ("start the program", programs::start(self, start)),
            Request::Stop(stop) => ("stop the program", self.programs.stop(stop.process_id)),
            Request::Reserve(scope) => ("reserve the display", self.reserve(&scope).map(|_| json!({}))),
            Request::Release(_) => {
                self.clear_copy();
                ("release the display", Ok(json!({})))
            }
            Request::Windows(filter) => ("list the windows", arrange::list(display, &filter)),
            Request::WaitForWindow(wait) => ("wait for the window", arrange::wait(display, &wait)),
            Request::ActivateWindow(scope) => ("activate the window", arrange::activate(self, &scope)),
            Request::MoveWindow(change) => ("move the window", arrange::place(self, &change)),
            Request::SetWindowState(change) => ("set the state of the window", arrange::set_state(self, &change)),
            Request::CloseWindow(close) => ("close the window", arrange::close(self, &close)),
            Request::Type(input) => ("type the text", keyboard::type_text(self, &input)),
            Request::Press(input) => ("press the key", keyboard::press(self, &input)),
            Request::Click(input) => ("click", mouse::click(self, &input)),
            Request::MoveMouse(input) => ("move the mouse", mouse::hover(self, &input)),
            Request::Drag(input) => ("drag", mouse::drag(self, &input)),
            Request::Scroll(input) => ("scroll", mouse::scroll(self, &input)),
            Request::MousePosition(_) => ("find the mouse", display.pointer().map(|[x, y]| json!({"x": x, "y": y}))),
            Request::Screenshot(shot) => return ("take the screenshot", screen::screenshot(display, shot)),
            Request::Find(find) => ("search the screen", screen::find(display, &find)),
            Request::Wait(wait) => ("wait for the screen", screen::wait(display, &wait)),
            Request::ReadText(read) => ("read the screen", screen::read_text(display, &read)),
            #[cfg(windows)]
            Request::Control(request) => controls::perform(self, &request),
            #[cfg(not(windows))]
            Request::Control(_) => ("use the control", Err(Problem::failed(crate::platform::NO_CONTROLS))),
        };
        (action, outcome.map(Reply::from))
    }

    /// Waits until no other job uses the display. Returns the time limit of the call.
    fn reserve(&mut self, scope: &Scope) -> Step<Deadline> {
        let deadline = Deadline::new(scope.timeout_seconds)?;
        if !self.is_reserved {
            await_turn(&self.display, Pressed::Release, deadline)?;
            #[cfg(windows)]
            clipboard::prepare(deadline)?;
            end_abandoned_turn(&self.display)?;
            clipboard::set_turn_open(&self.display, true)?;
            self.earlier_copy = Some(clipboard::content(&self.display));
            self.is_reserved = true;
        }
        Ok(deadline)
    }

    /// Keeps what the job has copied from the next job. What a person had copied before the job stays.
    fn clear_copy(&mut self) {
        let Some(earlier) = self.earlier_copy.take() else { return };
        let has_copied = self.has_copied || clipboard::content(&self.display).is_new_since(&earlier);
        if end_turn(&self.display, has_copied).is_err() {
            crate::report_remaining_copy();
        }
    }

    /// Makes `window`, or the owner of this dialog, the receiver of later keys.
    fn remember(&mut self, window: &Window) -> Step<()> {
        self.current = Some(choice::main_window(&self.display.windows()?, window).clone());
        Ok(())
    }
}

fn await_turn(display: &Display, pressed: Pressed, deadline: Deadline) -> Step<()> {
    let advice = "raise `timeoutSeconds`, or let that job call `desktop.release`";
    let taken = || Problem::Pending(format!("another job uses the display; {advice}"));
    poll(deadline, || display.try_reserve(pressed)?.then_some(()).ok_or_else(taken))
}

/// After a failure, the turn stays open, so the next desktop call clears the clipboard.
fn end_turn(display: &Display, has_copied: bool) -> Step<()> {
    if has_copied {
        clipboard::clear(display)?;
    }
    clipboard::set_turn_open(display, false)
}

/// Clears the clipboard after a killed server. A person may have copied something since, so that is logged.
fn end_abandoned_turn(display: &Display) -> Step<()> {
    if !clipboard::is_turn_open(display)? {
        return Ok(());
    }

    let has_content = clipboard::content(display) != Copied::Nothing;
    end_turn(display, has_content)?;
    if has_content {
        crate::log("the clipboard was cleared, because an interrupted job may have left its data there");
    }
    Ok(())
}

impl Drop for Seat {
    fn drop(&mut self) {
        if self.is_reserved {
            // If this fails, the next session finds the keys on the list of loans.
            let _failed = self.keyboard.restore(&self.display);
            self.clear_copy();
        }
    }
}
