//! The tools for the keyboard.

use std::time::Duration;

use fleet_tool_server::FailureKind;
use fleet_tool_support::deadline::Deadline;
use fleet_tool_support::joined::Joined;
use serde_json::{Value, json};

use super::choice::{self, Window};
use super::problem::{Problem, Step, poll, soon};
use super::system::{Input, Keys, Screen, Stroke};
use super::{Display, Seat, arrange, keys};
use crate::request::{Press, Scope, Scoped, Type};

const TYPING_TIME_MAX: Duration = Duration::from_secs(240);
const PRESSES_MAX: u16 = 1000;
/// The pause after a line. Programs check a field shortly after its last change, and the file dialog of GTK ignores Enter
/// until then.
const LINE_PAUSE: Duration = Duration::from_millis(300);
/// The longest wait for a program to read the last key of a call.
const LAST_KEY_TIME: Duration = Duration::from_secs(2);

/// The keys of one call.
pub(super) struct Strokes {
    /// The modifiers for each of `symbols`.
    held: Vec<u32>,
    symbols: Vec<u32>,
    delay: Duration,
    is_text: bool,
}

impl Strokes {
    pub(super) fn of_text(text: &str, delay_seconds: Option<f64>) -> Step<Self> {
        let symbols = keys::of_text(text)?;
        let delay = Duration::try_from_secs_f64(delay_seconds.unwrap_or(0.0));
        let delay = delay.map_err(|_| Problem::invalid("`delaySeconds` must not be negative"))?;
        let strokes = Self { held: Vec::new(), symbols, delay, is_text: true };
        if strokes.pauses() >= TYPING_TIME_MAX {
            let advice = "lower `delaySeconds`, or paste the text from the clipboard";
            return Err(Problem::invalid(format!("it would take more than {} s; {advice}", TYPING_TIME_MAX.as_secs())));
        }
        Ok(strokes)
    }

    pub(super) fn of_key(key: &str, count: Option<u16>) -> Step<Self> {
        let (held, symbol) = keys::of_combination(key)?;
        let count @ 1..=PRESSES_MAX = count.unwrap_or(1) else {
            return Err(Problem::invalid(format!("`count` must be between 1 and {PRESSES_MAX}")));
        };
        Ok(Self { held, symbols: vec![symbol; count.into()], delay: Duration::ZERO, is_text: false })
    }

    /// Whether the key at `position` is the last character of a line.
    fn ends_line(&self, position: usize) -> bool {
        let is_break = |position: usize| self.symbols.get(position).is_none_or(|symbol| *symbol == keys::ENTER);
        self.is_text && !is_break(position) && is_break(position + 1)
    }

    fn pauses(&self) -> Duration {
        let pause = |position| self.delay.saturating_add(LINE_PAUSE * u32::from(self.ends_line(position)));
        (0..self.symbols.len()).map(pause).fold(Duration::ZERO, Duration::saturating_add)
    }
}

pub(super) fn type_text(
    seat: &mut Seat,
    Joined(Type { text, delay_seconds, any_window }, scope): &Scoped<Type>,
) -> Step<Value> {
    send(seat, scope, *any_window, &Strokes::of_text(&text.written(), *delay_seconds)?)
}

pub(super) fn press(seat: &mut Seat, Joined(Press { key, count, any_window }, scope): &Scoped<Press>) -> Step<Value> {
    send(seat, scope, *any_window, &Strokes::of_key(key, *count)?)
}

fn send(seat: &mut Seat, scope: &Scope, any_window: Option<bool>, strokes: &Strokes) -> Step<Value> {
    let is_free = any_window == Some(true);
    if is_free && choice::names_window(scope) {
        return Err(Problem::invalid("give either a window or `anyWindow`"));
    }
    let deadline = seat.reserve(scope)?;
    let window = if is_free { free_receiver(&seat.display)? } else { Some(receiver(seat, scope, deadline)?) };
    seat.has_copied |= strokes.symbols.iter().any(|symbol| keys::is_copy(&strokes.held, *symbol));
    send_to(seat, window.as_ref(), is_free, strokes, deadline, &|| Ok(()))?;
    Ok(json!({"window": window}))
}

/// Sends keys to the active `window`, each after `check` has passed.
pub(super) fn send_to(
    seat: &mut Seat,
    window: Option<&Window>,
    is_free: bool,
    strokes: &Strokes,
    deadline: Deadline,
    check: &dyn Fn() -> Step<()>,
) -> Step<()> {
    let mut sent = 0;
    match strike_all(seat, window, is_free, strokes, deadline, check, &mut sent) {
        Err(Problem::Final(kind, reason)) => {
            Err(Problem::Final(kind, format!("{reason} ({sent} of {} keys were sent)", strokes.symbols.len())))
        }
        outcome => outcome,
    }
}

/// The window with the focus, unless the menu of another program takes its keys.
fn free_receiver(display: &Display) -> Step<Option<Window>> {
    let Some(window) = display.windows()?.into_iter().find(|window| window.active) else { return Ok(None) };
    Ok((!display.diverts_keys(&window)?).then_some(window))
}

/// The window that the call names, or else the job's current window or its dialog.
fn receiver(seat: &mut Seat, scope: &Scope, deadline: Deadline) -> Step<Window> {
    let display = &seat.display;
    if choice::names_window(scope) {
        let window = arrange::prepare_input(display, scope, deadline)?;
        seat.remember(&window)?;
        return Ok(window);
    }
    let Some(current) = &seat.current else {
        return Err(Problem::invalid("the job has not used a window yet; give `window`, or set `anyWindow: true`"));
    };
    poll(soon(deadline), || {
        let windows = display.windows()?;
        match active_part(display, &windows, current) {
            Some(window) => Ok(window.clone()),
            None => Err(Problem::Pending(format!(
                "{} has the focus instead of {current}; give `window`",
                display.name_focus()?
            ))),
        }
    })
}

/// The active window, if it is `current` or one of its dialogs.
pub(super) fn active_part<'a>(display: &Display, windows: &'a [Window], current: &Window) -> Option<&'a Window> {
    // The system gives the ids of a program that has ended to the next one.
    let belongs = |window: &Window| {
        // The owner of a dialog may be a hidden window that stands for the whole program.
        let main = choice::main_window(windows, window);
        let is_dialog = main.id == current.id || main.owner.is_some() && display.is_same_program(main.id, current.id);
        window.process_id == current.process_id && (window.id == current.id || is_dialog)
    };
    windows.iter().find(|window| window.active && belongs(window))
}

fn strike_all(
    Seat { display, keyboard, .. }: &mut Seat,
    window: Option<&Window>,
    is_free: bool,
    strokes @ Strokes { held, symbols, delay, is_text }: &Strokes,
    deadline: Deadline,
    check: &dyn Fn() -> Step<()>,
    sent: &mut usize,
) -> Step<()> {
    keyboard.begin(display)?;
    let typing = Deadline::after(TYPING_TIME_MAX);
    let time_limit = deadline.remaining();
    while *sent < symbols.len() {
        let count = keyboard.prepare(display, &symbols[*sent..], Deadline::after(time_limit))?;
        for &symbol in &symbols[*sent..][..count] {
            if typing.remaining().is_zero() {
                return Err(Problem::failed(format!("typing takes more than {} s", TYPING_TIME_MAX.as_secs())));
            }
            let stroke = Stroke { held, symbol, is_text: *is_text, window, is_free };
            poll(soon(Deadline::after(time_limit)), || check().and_then(|()| keyboard.strike(display, &stroke)))?;
            *sent += 1;
            if strokes.ends_line(*sent - 1) {
                window
                    .map(|window| keyboard.await_program(display, window, Deadline::after(time_limit)))
                    .transpose()?;
                std::thread::sleep(LINE_PAUSE);
            }
            std::thread::sleep(*delay);
        }
    }
    // The next task may read the clipboard. But the last key may also start long work, which is no failure.
    match window.map(|window| keyboard.await_program(display, window, Deadline::after(LAST_KEY_TIME))).transpose() {
        Ok(_) | Err(Problem::Final(FailureKind::Timeout, _)) => Ok(()),
        Err(problem) => Err(problem),
    }
}
