//! The tools for windows. A window manager may ignore a request, so each tool waits for the effect.

use fleet_tool_server::files::bounded;
use fleet_tool_support::deadline::Deadline;
use fleet_tool_support::joined::Joined;
use serde_json::{Value, json};

use super::choice::{self, Window};
use super::problem::{Problem, Step, poll, soon};
use super::system::{Activation, Manager, Screen};
use super::{Display, Seat};
use crate::request::{Area, CloseWindow, MoveWindow, Scope, Scoped, SetWindowState, WaitForWindow, WindowState};

/// Waits for the only window that `scope` names.
pub(super) fn choose(display: &Display, scope: &Scope, deadline: Deadline) -> Step<Window> {
    choice::require_window(scope)?;
    poll(deadline, || choice::one(&display.windows()?, scope))
}

pub(super) fn list(display: &Display, scope: &Scope) -> Step<Value> {
    let windows = poll(Deadline::new(scope.timeout_seconds)?, || choice::matching(&display.windows()?, scope))?;
    let Area { width, height, .. } = display.bounds()?;
    Ok(bounded(json!({"windows": windows, "screen": {"width": width, "height": height}}), "give `window`")?)
}

pub(super) fn wait(display: &Display, Joined(WaitForWindow { gone }, scope): &Scoped<WaitForWindow>) -> Step<Value> {
    let deadline = Deadline::new(scope.timeout_seconds)?;
    if *gone != Some(true) {
        return Ok(json!(choose(display, scope, deadline)?));
    }
    choice::require_window(scope)?;
    // An id comes from a window that was open.
    let mut was_shown = scope.window_id.is_some();
    poll(deadline, || match &choice::matching(&display.windows()?, scope)?[..] {
        [] => Ok(absent(json!({}), was_shown)),
        open => {
            was_shown = true;
            Err(Problem::Pending(format!("still open: {}", choice::listed(open))))
        }
    })
}

/// The `result` of a wait for something to disappear, which says whether it `was_shown` during that wait.
pub(super) fn absent(mut result: Value, was_shown: bool) -> Value {
    result["wasShown"] = was_shown.into();
    result
}

pub(super) fn activate(seat: &mut Seat, scope: &Scope) -> Step<Value> {
    let deadline = seat.reserve(scope)?;
    let window = bring_forward(&seat.display, &choose(&seat.display, scope, deadline)?, deadline)?;
    seat.remember(&window)?;
    Ok(json!(window))
}

/// Activates the window that a call names for its input.
pub(super) fn prepare_input(display: &Display, scope: &Scope, deadline: Deadline) -> Step<Window> {
    let window = choose(display, scope, deadline)?;
    poll(soon(deadline), || display.check_no_dialog(&window))?;
    bring_forward(display, &window, deadline)
}

/// Shows and raises a window, and gives it the focus if it accepts one.
pub(super) fn bring_forward(display: &Display, window: &Window, deadline: Deadline) -> Step<Window> {
    let id = window.id;
    let takes_focus = match display.request_activation(window)? {
        Activation::Needless => return Ok(window.clone()),
        activation => activation == Activation::WithFocus,
    };

    let mut last_area = window.area;
    poll(soon(deadline), || {
        let now = display.window(id)?;
        // A window that returns from the task bar may be animated.
        let is_still = std::mem::replace(&mut last_area, now.area) == now.area;
        if is_still && display.is_shown(id)? && (now.active || !takes_focus) {
            return Ok(now);
        }
        let other = display.name_focus()?;
        Err(Problem::Pending(format!(
            "{now} does not become active, and {other} has the focus; close any dialog first"
        )))
    })
}

pub(super) fn place(
    seat: &mut Seat,
    Joined(MoveWindow { x, y, width, height }, scope): &Scoped<MoveWindow>,
) -> Step<Value> {
    if x.or(*y).is_none() && width.or(*height).is_none() || [width, height].contains(&&Some(0)) {
        return Err(Problem::invalid("give `x`, `y`, or a `width` or `height` above 0"));
    }
    let (deadline, display) = (seat.reserve(scope)?, &seat.display);
    let mut window = choose(display, scope, deadline)?;
    if window.maximized || window.minimized {
        window = change_state(display, &window, WindowState::Normal, deadline)?;
    }
    let (id, old) = (window.id, window.area);
    let (x, y) = (x.map_or(old.x, i32::from), y.map_or(old.y, i32::from));
    let wanted = Area { x, y, width: width.unwrap_or(old.width), height: height.unwrap_or(old.height) };
    let [step_x, step_y] = display.request_area(&window, wanted)?;
    poll(soon(deadline), || {
        let now = display.window(id)?;
        let is_near = |real: u16, wanted: u16, step: i32| i32::from(real.abs_diff(wanted)) < step.max(1);
        let has_size = is_near(now.area.width, wanted.width, step_x) && is_near(now.area.height, wanted.height, step_y);
        if has_size && now.area.corner() == wanted.corner() {
            return Ok(json!(now));
        }
        let cause = "the program or the window manager does not allow it";
        Err(Problem::Pending(format!("{now} has {} instead of {wanted}; {cause}", now.area)))
    })
}

pub(super) fn set_state(
    seat: &mut Seat,
    Joined(SetWindowState { state }, scope): &Scoped<SetWindowState>,
) -> Step<Value> {
    let (deadline, display) = (seat.reserve(scope)?, &seat.display);
    Ok(json!(change_state(display, &choose(display, scope, deadline)?, *state, deadline)?))
}

fn change_state(display: &Display, window: &Window, state: WindowState, deadline: Deadline) -> Step<Window> {
    let id = window.id;
    let (minimized, maximized) = (state == WindowState::Minimized, state == WindowState::Maximized);
    if window.minimized && !minimized {
        bring_forward(display, window, deadline)?;
    }
    display.request_state(window, state)?;

    let mut last_area = None;
    poll(soon(deadline), || {
        let now = display.window(id)?;
        let has_state = now.minimized == minimized && (minimized || now.maximized == maximized);
        // The window manager announces the state before it changes the size.
        if has_state && last_area.replace(now.area) == Some(now.area) {
            return Ok(now);
        }
        Err(Problem::Pending(format!(
            "{now} keeps its state; the program or the window manager does not allow another"
        )))
    })
}

pub(super) fn close(seat: &mut Seat, Joined(CloseWindow { force }, scope): &Scoped<CloseWindow>) -> Step<Value> {
    let (deadline, display) = (seat.reserve(scope)?, &seat.display);
    let window = choose(display, scope, deadline)?;
    if *force == Some(true) {
        display.force_close(&window)?;
    } else {
        display.request_close(&window)?;
    }
    // The program may save its work first.
    poll(deadline, || {
        let mut open = display.windows()?;
        if open.iter().all(|other| other.id != window.id) {
            return Ok(json!({}));
        }
        open.retain(|other| display.is_same_program(other.id, window.id));
        let advice = "answer its question, or set `force: true`";
        Err(Problem::Pending(format!("it stays open, and the program shows {}; {advice}", choice::listed(&open))))
    })
}
