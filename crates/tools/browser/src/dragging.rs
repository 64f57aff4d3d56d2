//! Drags an element with the mouse.
//!
//! A page either follows the mouse itself, or lets the browser begin HTML drag and drop. The browser would hand the
//! latter to the desktop, so this module intercepts it and continues with drag events.

use std::time::Duration;

use fleet_tool_server::{Failure, FailureKind};
use fleet_tool_support::joined::Joined;
use serde_json::{Value, json};

use super::arguments::{Drag, OnElement, Readiness, Target};
use super::connection::Problem;
use super::input::{Point, begin_action, dispatch, in_tab, press_keys, reach};
use super::keys;
use super::navigation::follow;
use super::page::{Page, Place};
use super::selector::Locator;

/// Pages ignore a shorter movement, which may belong to a click.
const THRESHOLD_PIXELS: f64 = 12.0;
/// Lists that sort their items need to see the way, and not only its end.
const STEPS: u8 = 8;
/// The time for the page to receive a drop, and the time to cancel a drag after the call's limit.
const END_LIMIT: Duration = Duration::from_secs(2);

/// The mouse while its button is down.
struct Gesture<'a> {
    place: &'a Place,
    point: Point,
    /// The dragged data, once HTML drag and drop has begun.
    data: Option<Value>,
}

pub(super) fn drag(page: &Page, Joined(target, Drag { to, by_x, by_y }): OnElement<Drag>) -> Result<Value, Failure> {
    let source = Locator::required(&target)?;
    let (has_target, shift) = (to.is_some(), [by_x, by_y].map(|pixels| f64::from(pixels.unwrap_or_default())));
    let mut result = json!({});
    if has_target {
        let goal = Target { selector: to, frame: target.frame, ..Target::default() };
        let goal = Locator::required(&goal)?;
        // A later search could find the copy that follows the mouse. The target may be hidden until the drag begins.
        page.poll(|| page.run(&page.find(&goal, &[])?.scope, "keepDropTarget", Value::Null))?;
        result["target"] = page.element.take().into();
    } else if by_x.or(by_y).is_none() {
        return Err(Failure::invalid("give `to`, `byX` or `byY`"));
    }
    let (place, start) = reach(page, &source, &["enabled"])?;
    page.run(&place.scope, "watchDrag", Value::Null)?;
    page.connection.model(|model| model.dragged_data = None);
    page.command(&place.tab.session, "Input.setInterceptDrags", json!({"enabled": true}))?;
    let since = begin_action(page);
    let mut gesture = Gesture { place: &place, point: start, data: None };
    let carried = gesture.carry(page, has_target, shift);
    let cleanup = &page.within(END_LIMIT);
    let ended = if carried.is_ok() { gesture.release(cleanup) } else { gesture.cancel(cleanup, start) };
    let reset = dispatch(&cleanup.renewed(), &place, "Input.setInterceptDrags", json!({"enabled": false}));
    carried.and(ended).and(reset)?;
    follow(page, &place, since, Readiness::Load)?;
    Ok(result)
}

impl Gesture<'_> {
    fn carry(&mut self, page: &Page, has_target: bool, [right, down]: Point) -> Result<(), Failure> {
        let (place, [x, y]) = (self.place, self.point);
        self.mouse(page, "mousePressed")?;
        if !has_target {
            return self.travel(page, [x + right, y + down], STEPS);
        }
        self.travel(page, [x + THRESHOLD_PIXELS, y], 2)?;
        let (mut steps, options) = (STEPS, json!({"isShifted": right != 0.0 || down != 0.0}));
        Ok(page.poll(|| {
            let [x, y] = in_tab(page, place, &page.run(&place.scope, "dropPoint", options.clone())?)?;
            self.travel(page, [x + right, y + down], std::mem::replace(&mut steps, 1))?;
            // The last step may have entered the target, which learns the position only from a further movement.
            self.travel(page, self.point, 1)?;
            // Near an edge, the browser or the page scrolls during a drag, and the point is then on something else.
            page.run(&place.scope, "verifyDropPoint", Value::Null).map(drop)
        })?)
    }

    fn travel(&mut self, page: &Page, [end_x, end_y]: Point, steps: u8) -> Result<(), Failure> {
        let [x, y] = self.point;
        for share in (1..=steps).map(|step| f64::from(step) / f64::from(steps)) {
            self.point = [x + (end_x - x) * share, y + (end_y - y) * share];
            if self.data.is_some() {
                self.drag_event(page, "dragOver")?;
            } else {
                self.mouse(page, "mouseMoved")?;
                if page.run(&self.place.scope, "dragState", Value::Null)? == "dragging" {
                    self.data = Some(page.until("the drag has not begun", |model| model.dragged_data.take())?);
                    self.drag_event(page, "dragEnter")?;
                }
            }
            page.await_drawing(&self.place.scope)?;
        }
        Ok(())
    }

    fn release(&self, page: &Page) -> Result<(), Failure> {
        if self.data.is_none() {
            return self.mouse(page, "mouseReleased");
        }
        self.drag_event(page, "drop")?;

        // The browser responds before the page has the event. On a slow machine, that alone can use up the limit.
        let page = &page.renewed();
        let refused = || Problem::pending(FailureKind::Failed, "the target has not accepted the drop");
        Ok(page.poll(|| match page.run(&self.place.scope, "dragState", Value::Null) {
            Ok(state) if state == "dragging" => Err(refused()),
            // The drop may have opened another page.
            Ok(_) | Err(Problem::Pending(_)) => Ok(()),
            Err(problem) => Err(problem),
        })?)
    }

    /// Returns the element to its place, so that no later call finds the button still down.
    fn cancel(&mut self, page: &Page, start: Point) -> Result<(), Failure> {
        if self.data.is_some() {
            return self.drag_event(page, "dragCancel");
        }
        self.point = start;
        self.mouse(page, "mouseMoved")?;
        press_keys(page, self.place, keys::events("Escape")?)?;
        // Without a count, the release is not a click.
        let event = json!({"type": "mouseReleased", "x": start[0], "y": start[1], "button": "left"});
        dispatch(page, self.place, "Input.dispatchMouseEvent", event)
    }

    fn mouse(&self, page: &Page, kind: &str) -> Result<(), Failure> {
        let ([x, y], buttons, count) = (self.point, u8::from(kind != "mouseReleased"), u8::from(kind != "mouseMoved"));
        let event = json!({"type": kind, "x": x, "y": y, "button": "left", "buttons": buttons, "clickCount": count});
        dispatch(page, self.place, "Input.dispatchMouseEvent", event)
    }

    fn drag_event(&self, page: &Page, kind: &str) -> Result<(), Failure> {
        let [x, y] = self.point;
        dispatch(page, self.place, "Input.dispatchDragEvent", json!({"type": kind, "x": x, "y": y, "data": self.data}))
    }
}
