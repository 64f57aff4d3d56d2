//! The tools that use the mouse and the keyboard. They repeat the search for an element, but never the action.

use fleet_tool_server::files::reserved::{self, Extent};
use fleet_tool_server::{Failure, FailureKind};
use fleet_tool_support::joined::Joined;
use serde_json::{Value, json};

use super::arguments::{Button, Check, Click, Nothing, OnElement, Press, Readiness, Select, Text, Upload};
use super::connection::Problem;
use super::keys;
use super::navigation::follow;
use super::page::{Page, Place};
use super::selector::Locator;
use super::submission::follow_input;

/// Coordinates in a viewport.
pub(super) type Point = [f64; 2];

pub(super) fn click(
    page: &Page,
    Joined(target, Click { button, count, wait_until }): OnElement<Click>,
) -> Result<Value, Failure> {
    let count @ 1..=3 = count.unwrap_or(1) else { return Err(Failure::invalid("`count` must be 1, 2 or 3")) };
    let (place, point) = reach(page, &Locator::required(&target)?, &["enabled"])?;
    let since = begin_action(page);
    let input = || press_button(page, &place, point, button.unwrap_or_default(), count);
    follow_input(page, &place, since, wait_until.unwrap_or_default(), input)?;
    Ok(json!({}))
}

/// A plain click. Returns whether it has opened a new document.
pub(super) fn click_on(page: &Page, locator: &Locator) -> Result<bool, Failure> {
    let (place, point) = reach(page, locator, &["enabled"])?;
    let since = begin_action(page);
    follow_input(page, &place, since, Readiness::Load, || press_button(page, &place, point, Button::Left, 1))
}

pub(super) fn hover(page: &Page, Joined(target, Nothing {}): OnElement<Nothing>) -> Result<Value, Failure> {
    reach(page, &Locator::required(&target)?, &[])?;
    Ok(json!({}))
}

pub(super) fn check(page: &Page, Joined(target, Check { checked }): OnElement<Check>) -> Result<Value, Failure> {
    let (locator, wanted) = (Locator::required(&target)?, json!({"checked": checked.unwrap_or(true)}));
    let differs = |locator: &Locator| {
        let place = page.find_for_action(locator, &["control", "checkable"])?;
        Ok(page.run(&place.scope, "differs", wanted.clone())? == true)
    };
    if !page.poll(|| differs(&locator))? {
        return Ok(wanted);
    }
    let (place, point) = reach(page, &locator, &["control", "checkable", "enabled"])?;
    let since = begin_action(page);
    press_button(page, &place, point, Button::Left, 1)?;
    if !follow(page, &place, since, Readiness::Load)? {
        // The page may have drawn the checkbox again. Only then does another search follow, which could find its twin.
        let still_differs = || match page.run(&place.scope, "differs", wanted.clone()) {
            Err(Problem::Pending(_)) => differs(&locator.auxiliary()),
            own => Ok(own? == true),
        };
        page.poll(|| match still_differs() {
            Ok(true) => Err(Problem::pending(FailureKind::Failed, "the click has not changed the checkbox")),
            // The page may remove a checkbox when it is checked.
            Ok(false) | Err(Problem::Pending(_)) => Ok(()),
            Err(problem) => Err(problem),
        })?;
    }
    Ok(wanted)
}

pub(super) fn press(page: &Page, Joined(target, Press { key }): OnElement<Press>) -> Result<Value, Failure> {
    let (locator, events) = (Locator::new(&target)?, keys::events(&key)?);
    let place = page.poll(|| {
        if locator.element.is_none() {
            return page.enter(&locator.frames);
        }
        let place = page.find_for_action(&locator, &["control", "visible", "enabled"])?;
        page.run(&place.scope, "focus", Value::Null)?;
        Ok(place)
    })?;
    let since = begin_action(page);
    follow_input(page, &place, since, Readiness::Load, || press_keys(page, &place, events))?;
    Ok(json!({}))
}

pub(super) fn select(
    page: &Page,
    Joined(target, Select { value, values, position }): OnElement<Select>,
) -> Result<Value, Failure> {
    if [value.is_some(), values.is_some(), position.is_some()].into_iter().filter(|&is_given| is_given).count() != 1 {
        return Err(Failure::invalid("give one of `value`, `values` and `position`"));
    }
    let values: Vec<_> = value.into_iter().chain(values.into_iter().flatten()).map(Text::into_string).collect();
    let locator = Locator::required(&target)?;
    let (place, since, chosen) = page.poll(|| {
        let place = page.find_for_action(&locator, &["control", "select", "visible", "enabled"])?;
        let since = begin_action(page);
        let chosen = page.run(&place.scope, "select", json!({"values": values, "position": position}))?;
        Ok((place, since, chosen))
    })?;
    follow(page, &place, since, Readiness::Load)?;
    Ok(json!({"values": chosen}))
}

pub(super) fn upload(page: &Page, Joined(target, Upload { path, paths }): OnElement<Upload>) -> Result<Value, Failure> {
    let files = path.iter().chain(paths.iter().flatten()).map(|path| readable(path)).collect::<Result<Vec<_>, _>>()?;
    if files.is_empty() {
        return Err(Failure::invalid("give `path` or `paths`"));
    }
    let locator = Locator::required(&target)?;
    // Pages often hide the field, so it need not be visible.
    let (place, field) = page.poll(|| {
        let place = page.find_for_action(&locator, &["control", "enabled"])?;
        let Value::Bool(allows_several) = page.run(&place.scope, "fileField", Value::Null)? else {
            return Ok((place, None));
        };
        let node = page.node(&place.scope, "globalThis.chosen")?["backendNodeId"].take();
        let session = place.scope.session.clone();
        Ok((place, Some((session, node, allows_several))))
    })?;
    let (session, node, allows_several) = match field {
        Some(field) => field,
        None => {
            page.connection.model(|model| model.file_chooser = None);
            click_on(page, &locator)?;
            page.until("the element has not asked for a file", |model| model.file_chooser.take())?
        }
    };
    if files.len() > 1 && !allows_several {
        return Err(Failure::invalid("the field allows only one file"));
    }
    let since = begin_action(page);
    page.command(&session, "DOM.setFileInputFiles", json!({"backendNodeId": node, "files": files}))?;
    follow(page, &place, since, Readiness::Load)?;
    Ok(json!({"count": files.len()}))
}

/// Records that an action begins now, and returns the model's clock.
pub(super) fn begin_action(page: &Page) -> u64 {
    page.connection.model(|model| {
        model.acted_at = model.clock;
        model.clock
    })
}

/// The absolute path of a file. The browser would accept a missing one and send it as empty.
fn readable(path: &std::path::Path) -> Result<String, Failure> {
    reserved::check("upload", path, Extent::Entry)?;
    let failed = |error| Failure::io(format!("upload `{}`", path.display()), &error);
    if !path.metadata().map_err(failed)?.is_file() {
        return Err(Failure::invalid(format!("cannot upload `{}`: it is not a file", path.display())));
    }
    std::fs::File::open(path).map_err(failed)?;
    Ok(std::path::absolute(path).map_err(failed)?.display().to_string())
}

/// Moves the mouse to an element, once it is visible, uncovered and at rest.
pub(super) fn reach(page: &Page, locator: &Locator, needs: &[&str]) -> Result<(Place, Point), Problem> {
    page.poll(|| {
        let place = page.find_for_action(locator, needs)?;
        let is_nested = !place.outer.is_empty();
        let [x, y] = in_tab(page, &place, &page.run(&place.scope, "aim", json!({"isNested": is_nested}))?)?;
        page.command(&place.tab.session, "Input.dispatchMouseEvent", json!({"type": "mouseMoved", "x": x, "y": y}))?;
        let [new_x, new_y] = in_tab(page, &place, &page.run(&place.scope, "hit", Value::Null)?)?;
        if (new_x - x).hypot(new_y - y) > 1.0 {
            return Err(Problem::pending(FailureKind::Timeout, "the element is still moving"));
        }
        Ok((place, [x, y]))
    })
}

/// Translates a point in the viewport of a frame into the viewport of its tab.
pub(super) fn in_tab(page: &Page, place: &Place, point: &Value) -> Result<Point, Problem> {
    let number = |list: &Value, position: usize| list[position].as_f64().unwrap_or_default();
    place.outer.iter().rev().try_fold([number(point, 0), number(point, 1)], |[x, y], scope| {
        let origin = page.run(scope, "origin", Value::Null)?;
        Ok([number(&origin, 0) + x * number(&origin, 2), number(&origin, 1) + y * number(&origin, 2)])
    })
}

fn press_button(page: &Page, place: &Place, [x, y]: Point, button: Button, count: u8) -> Result<(), Failure> {
    for (click, kind) in (1..=count).flat_map(|click| [(click, "mousePressed"), (click, "mouseReleased")]) {
        let event = json!({"type": kind, "x": x, "y": y, "button": button, "clickCount": click});
        dispatch(page, place, "Input.dispatchMouseEvent", event)?;
    }
    Ok(())
}

pub(super) fn press_keys(page: &Page, place: &Place, events: Vec<Value>) -> Result<(), Failure> {
    events.into_iter().try_for_each(|event| dispatch(page, place, "Input.dispatchKeyEvent", event))
}

pub(super) fn dispatch(page: &Page, place: &Place, method: &'static str, event: Value) -> Result<(), Failure> {
    match page.command(&place.tab.session, method, event) {
        // The event may close its own tab. `follow` reports a crash.
        Err(Problem::Pending(_)) if page.connection.model(|model| !model.is_alive(&place.tab.session)) => Ok(()),
        result => Ok(result.map(drop)?),
    }
}
