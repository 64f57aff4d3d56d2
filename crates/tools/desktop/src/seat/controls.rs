//! The tools for controls. This module finds and reads controls, and `actions` changes them.
//!
//! Each attempt lists the controls of the window anew, so no call depends on a handle from an earlier one.

mod actions;

use fleet_tool_server::files::bounded;
use fleet_tool_support::deadline::Deadline;
use fleet_tool_support::joined::Joined;
use serde_json::{Value, json};

use super::area::Point;
use super::choice::{self, Window};
use super::problem::{Problem, Step, poll};
use super::system::Screen;
use super::{Seat, arrange, keyboard};
use crate::platform::windows::controls;
use crate::request::controls::{Api, AtControl, ControlRequest, ControlState, Snapshot, Target, WaitForControl};
use crate::request::{Area, Nothing, Scope, Scoped};
use crate::selector::{Control, Selector};

pub(crate) const OPTIONS_MAX: usize = 10_000;
const LIMIT_DEFAULT: usize = 200;

/// A way to the controls of a window. A `position` is one in the last list.
pub(crate) trait Controls {
    /// The tree of the controls, including those that are scrolled out of view.
    fn list(&mut self, window: &Window) -> Step<Vec<Control>>;
    fn read(&self, position: usize) -> Step<Content>;
    /// The options of a list, a combo box or a tab control. `None` if it has none that can be read.
    fn items(&self, position: usize) -> Step<Option<Vec<Item>>>;
    /// Whether `items` has to open the control, which may take the focus.
    fn is_collapsed(&self, _position: usize) -> Step<bool> {
        Ok(false)
    }
    fn select(&self, position: usize, item: usize) -> Step<()>;
    /// Fails if the control has only one selected option at a time.
    fn add_to_selection(&self, position: usize, item: usize) -> Step<()>;
    /// Moves a check box to its next state, or checks a radio button.
    fn toggle(&self, position: usize) -> Step<()>;
    fn focus(&self, position: usize) -> Step<()>;
    fn has_focus(&self, position: usize) -> Step<bool>;
    /// Prepares a field with the focus, so that the key Delete leaves it empty.
    fn select_text(&self, position: usize) -> Step<()>;
    /// Fills a field without keys. `kept` is its whole text, or empty to replace that.
    fn set_text(&self, position: usize, kept: &str, added: &str) -> Step<()>;
    /// Scrolls to a control that is not visible. Returns its new place, if it is visible then.
    fn reveal(&self, _position: usize) -> Step<Option<Area>> {
        Ok(None)
    }
    /// The part of the control to click, if not all of it is suitable.
    fn click_area(&self, _position: usize) -> Step<Option<Area>> {
        Ok(None)
    }
    /// Whether a click at `point` of the screen would reach the control.
    fn is_at(&self, position: usize, point: Point) -> Step<bool>;
}

/// The state of a control.
pub(crate) struct Content {
    /// `None` if it has only a name.
    pub(crate) text: Option<String>,
    /// `None` if it has no such state, or a mixed one.
    pub(crate) checked: Option<bool>,
    pub(crate) is_editable: bool,
    pub(crate) takes_lines: bool,
    /// Whether `set_text` can give it several lines.
    pub(crate) takes_value: bool,
    /// Why the control may show more than it tells, with the next step.
    pub(crate) gap: Option<&'static str>,
}

/// An option of a control.
pub(crate) struct Item {
    pub(crate) text: String,
    pub(crate) is_selected: bool,
}

pub(crate) fn too_many_options() -> Problem {
    Problem::failed(format!("the control has more than {OPTIONS_MAX} options; use the keyboard"))
}

/// The controls of a window at one moment.
struct Tree {
    api: Api,
    source: Box<dyn Controls>,
    window: Window,
    controls: Vec<Control>,
}

/// Returns the name of the action for messages, and its outcome.
pub(super) fn perform(seat: &mut Seat, request: &ControlRequest) -> (&'static str, Step<Value>) {
    match request {
        ControlRequest::Snapshot(arguments) => ("list the controls", snapshot(seat, arguments)),
        ControlRequest::Find(arguments) => ("find the controls", find(seat, arguments)),
        ControlRequest::Wait(arguments) => ("wait for the control", wait(seat, arguments)),
        ControlRequest::Read(arguments) => ("read the control", read(seat, arguments)),
        ControlRequest::Click(arguments) => ("click the control", actions::click(seat, arguments)),
        ControlRequest::Type(arguments) => ("type into the control", actions::type_text(seat, arguments)),
        ControlRequest::Select(arguments) => ("select the option", actions::select(seat, arguments)),
        ControlRequest::Check(arguments) => ("set the control", actions::check(seat, arguments)),
    }
}

fn snapshot(seat: &Seat, Joined(Snapshot { api, offset, limit }, scope): &Scoped<Snapshot>) -> Step<Value> {
    let tree =
        poll(Deadline::new(scope.timeout_seconds)?, || Tree::new(window(seat, scope)?, api.unwrap_or_default()))?;
    let visible = tree.visible(0..tree.controls.len());
    let count = visible.len();
    let start = offset.unwrap_or(0).min(count);
    let end = start.saturating_add(limit.unwrap_or(LIMIT_DEFAULT)).min(count);

    let describe = |position: usize| {
        let mut control = tree.describe(position);
        control["depth"] = tree.controls[position].depth.into();
        control
    };
    let page: Value = visible[start..end].iter().copied().map(describe).collect();
    let result = json!({"controls": page, "count": count, "more": end < count});
    Ok(bounded(tree.result(result), "lower `limit`")?)
}

fn find(seat: &Seat, Joined(target, Joined(_, scope)): &AtControl<Nothing>) -> Step<Value> {
    let selector = selector(target)?;
    let tree = poll(Deadline::new(scope.timeout_seconds)?, || Tree::new(window(seat, scope)?, selector.api))?;

    let found: Vec<Value> =
        selector.matches(&tree.controls).into_iter().map(|position| tree.describe(position)).collect();
    Ok(bounded(tree.result(json!({"count": found.len(), "controls": found})), "give a narrower selector")?)
}

fn wait(
    seat: &Seat,
    Joined(target, Joined(WaitForControl { state }, scope)): &AtControl<WaitForControl>,
) -> Step<Value> {
    let selector = selector(target)?;
    let deadline = Deadline::new(scope.timeout_seconds)?;
    if *state == Some(ControlState::Gone) {
        return wait_until_gone(seat, scope, &selector, deadline);
    }

    poll(deadline, || {
        let tree = Tree::new(window(seat, scope)?, selector.api)?;
        let position =
            if *state == Some(ControlState::Enabled) { tree.enabled(&selector) } else { tree.one_visible(&selector) }?;
        Ok(tree.result_for(position, json!({})))
    })
}

/// The wait stays with the window in which it has seen the control, and ends if that closes.
fn wait_until_gone(seat: &Seat, scope: &Scope, selector: &Selector, deadline: Deadline) -> Step<Value> {
    let mut seen = scope.window_id;
    let mut was_shown = false;
    poll(deadline, || {
        let window = match seen.map(|id| seat.display.windows().map(|all| all.into_iter().find(|own| own.id == id))) {
            None => window(seat, scope)?,
            Some(open) => match open? {
                Some(window) => window,
                None => return Ok(arrange::absent(json!({"api": selector.api, "window": null}), was_shown)),
            },
        };
        seen = Some(window.id);

        let tree = Tree::new(window, selector.api)?;
        let found = tree.visible(selector.matches(&tree.controls));
        if found.is_empty() {
            return Ok(arrange::absent(tree.result(json!({})), was_shown));
        }
        was_shown = true;
        Err(Problem::Pending(format!("still shown: {}", tree.listed(&found))))
    })
}

fn read(seat: &mut Seat, Joined(target, Joined(_, scope)): &AtControl<Nothing>) -> Step<Value> {
    let selector = selector(target)?;
    let result = poll(Deadline::new(scope.timeout_seconds)?, || {
        let tree = Tree::new(window(seat, scope)?, selector.api)?;
        let position = tree.one(&selector)?;
        let control = &tree.controls[position];
        if control.password {
            return Ok(
                tree.result_for(position, json!({"text": null, "checked": null, "options": null, "selected": null}))
            );
        }

        let is_collapsed = tree.source.is_collapsed(position)?;
        if is_collapsed && control.enabled {
            seat.reserve(scope)?;
        }

        let content = tree.source.read(position)?;
        if let Some(gap) = content.gap {
            return Err(Problem::failed(format!("{} does not tell its whole content: {gap}", tree.name(position))));
        }

        let items = if is_collapsed && !control.enabled { None } else { tree.source.items(position)? };
        let texts = |is_wanted: fn(&&Item) -> bool| {
            items.as_ref().map(|items| items.iter().filter(is_wanted).map(|item| item.text.clone()).collect::<Vec<_>>())
        };
        let selected = texts(|item| item.is_selected);
        // The name of such a control is its label, which must not pass for its content.
        let text = match (content.text.as_deref(), control.kind) {
            (Some(text), _) => Some(with_plain_breaks(text)),
            (None, "comboBox" | "list" | "tab") => selected.as_ref().map(|selected| selected.join("\n")),
            (None, "dataGrid" | "document" | "edit" | "progressBar" | "slider" | "spinner" | "table" | "tree") => None,
            (None, "calendar" | "header" | "scrollBar" | "statusBar" | "toolBar") => None,
            (None, "custom" | "pane") if control.name.is_empty() && content.checked.is_none() => None,
            (None, _) => Some(control.name.clone()),
        };
        if text.is_none() {
            let advice = match tree.api {
                Api::Win32 => "try `api: uia`, or use `desktop.readText`",
                Api::Uia => "read a control inside it, or use `desktop.readText`",
            };
            return Err(Problem::failed(format!("{} does not tell its content; {advice}", tree.name(position))));
        }

        let result =
            json!({"text": text, "checked": content.checked, "options": texts(|_| true), "selected": selected});
        Ok(tree.result_for(position, result))
    })?;
    Ok(bounded(result, "let the program save the text to a file")?)
}

fn selector(target: &Target) -> Step<Selector> {
    Selector::new(target).map_err(|error| Problem::invalid(error.to_string()))
}

/// The window that the call names, or else the job's current window or its active dialog.
fn window(seat: &Seat, scope: &Scope) -> Step<Window> {
    let windows = seat.display.windows()?;
    if choice::names_window(scope) {
        return choice::one(&windows, scope);
    }

    let current = seat.current.as_ref();
    let current = current.ok_or_else(|| Problem::invalid("the job has not used a window yet; give `window`"))?;
    let active = keyboard::active_part(&seat.display, &windows, current);
    let same = || windows.iter().find(|window| (window.id, window.process_id) == (current.id, current.process_id));
    active.or_else(same).cloned().ok_or_else(|| Problem::failed(format!("{current} has closed; give `window`")))
}

fn with_plain_breaks(text: &str) -> String {
    text.replace("\r\n", "\n").replace('\r', "\n")
}

impl Tree {
    fn new(window: Window, api: Api) -> Step<Self> {
        if window.minimized {
            return Err(Problem::Pending(format!("{window} is minimized; call `desktop.activateWindow`")));
        }
        let mut source = controls(api)?;
        Ok(Self { api, controls: source.list(&window)?, source, window })
    }

    /// The position of the only match.
    fn one(&self, selector: &Selector) -> Step<usize> {
        match &selector.matches(&self.controls)[..] {
            [position] => Ok(*position),
            [] => {
                let other = if self.api == Api::Win32 { ", and `api: uia` may find more" } else { "" };
                let count = self.visible(0..self.controls.len()).len();
                let advice = format!("`desktop.snapshot` lists its {count} controls{other}");
                let similar = match &selector.similar(&self.controls)[..] {
                    [] => String::new(),
                    similar => format!(" (similar: {})", self.listed(similar)),
                };
                Err(Problem::Pending(format!("no control matches `{selector}` in {}{similar}; {advice}", self.window)))
            }
            found => Err(Problem::failed(format!(
                "{} controls match `{selector}`: {}; use one of these selectors, or give `index`",
                found.len(),
                self.listed(found)
            ))),
        }
    }

    /// The position of the only visible match.
    fn one_visible(&self, selector: &Selector) -> Step<usize> {
        let found = selector.matches(&self.controls);
        match self.visible(found.iter().copied())[..] {
            [position] => Ok(position),
            [] if !found.is_empty() => Err(self.out_of_view(found[0])),
            _ => self.one(selector),
        }
    }

    fn visible(&self, positions: impl IntoIterator<Item = usize>) -> Vec<usize> {
        positions.into_iter().filter(|position| self.controls[*position].visible).collect()
    }

    /// Scrolls to a control. It keeps this tree, because scrolling may load rows and so change the meaning of `index`.
    fn reveal(&mut self, position: usize, deadline: Deadline) -> Step<()> {
        if !self.controls[position].visible {
            let area = poll(deadline, || self.source.reveal(position)?.ok_or_else(|| self.out_of_view(position)))?;
            self.controls[position].area = area;
            self.controls[position].visible = true;
        }
        Ok(())
    }

    fn out_of_view(&self, position: usize) -> Problem {
        Problem::Pending(format!("{} is hidden or out of view; scroll to it", self.name(position)))
    }

    /// The position of the only match, once it accepts input.
    fn enabled(&self, selector: &Selector) -> Step<usize> {
        let position = self.one(selector)?;
        if !self.controls[position].enabled {
            return Err(Problem::Pending(format!("{} is disabled", self.name(position))));
        }
        Ok(position)
    }

    /// Names a control in a message.
    fn name(&self, position: usize) -> String {
        format!("`{}`", Selector::of(&self.controls, position, self.api))
    }

    fn listed(&self, positions: &[usize]) -> String {
        choice::listed(&positions.iter().map(|position| self.name(*position)).collect::<Vec<_>>())
    }

    fn describe(&self, position: usize) -> Value {
        let Control { name, kind, class, id, area, visible, enabled, password, .. } = &self.controls[position];
        let Area { x, y, width, height } = area.shifted(self.window.area.corner().map(|edge| -edge));
        json!({
            "selector": Selector::of(&self.controls, position, self.api).to_string(),
            "name": name, "type": kind, "class": class, "id": id,
            "x": x, "y": y, "width": width, "height": height,
            "visible": visible, "enabled": enabled, "password": password,
        })
    }

    fn result(&self, mut result: Value) -> Value {
        result["api"] = json!(self.api);
        result["window"] = json!(self.window);
        result
    }

    fn result_for(&self, position: usize, mut result: Value) -> Value {
        result["control"] = self.describe(position);
        self.result(result)
    }
}
