//! Takes pictures of the viewport, the whole page or one element.

use std::io::Cursor;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use fleet_tool_server::files::media_type;
use fleet_tool_server::{Failure, FailureKind, Reply};
use serde_json::{Value, json};

use super::arguments::Screenshot;
use super::connection::Problem;
use super::input::in_tab;
use super::model::Target;
use super::output::Destination;
use super::page::Page;
use super::selector::Locator;

/// The browser cannot draw a longer side.
const PIXELS_MAX: f64 = 16_384.0;

pub(super) fn take(
    page: &Page,
    Screenshot { target, full_page, file_name, path }: Screenshot,
) -> Result<Reply, Failure> {
    let (locator, mut destination) = (Locator::new(&target)?, Destination::new(path, file_name, "screenshot.png"));
    let format = match media_type(destination.name.as_ref()) {
        "image/jpeg" => "jpeg",
        "image/png" => "png",
        _ => {
            destination.name.push_str(".png");
            "png"
        }
    };
    let image = page.poll(|| {
        let (tab, mut options) = (page.tab()?, json!({"format": format}));
        if locator.element.is_some() || full_page == Some(true) {
            options["clip"] = area(page, &tab, &locator)?;
            options["captureBeyondViewport"] = true.into();
        }
        capture(page, &tab, options)
    })?;
    destination.store(Cursor::new(image), true)
}

pub(super) fn capture(page: &Page, tab: &Target, options: Value) -> Result<Vec<u8>, Problem> {
    // A tab behind a popup is not drawn.
    page.browser_command("Target.activateTarget", json!({"targetId": tab.id}))?;
    let response = page.command(&tab.session, "Page.captureScreenshot", options)?;
    let image = response["data"].as_str().and_then(|data| STANDARD.decode(data).ok());
    image.ok_or_else(|| Problem::pending(FailureKind::Failed, "the browser has not returned an image"))
}

/// The area of the element, or of the whole page, in the coordinates of the page.
fn area(page: &Page, tab: &Target, locator: &Locator) -> Result<Value, Problem> {
    let mut corners = None;
    if locator.element.is_some() {
        let place = page.find(locator, &["visible"])?;
        let own = page.run(&place.scope, "corners", Value::Null)?;
        corners = Some((in_tab(page, &place, &own[0])?, in_tab(page, &place, &own[1])?));
    }
    let metrics = page.command(&tab.session, "Page.getLayoutMetrics", json!({}))?;
    let pair = |group: &str, keys: [&str; 2]| keys.map(|key| metrics[group][key].as_f64().unwrap_or_default());
    let ([x, y], [width, height]) = match corners {
        None => ([0.0, 0.0], pair("cssContentSize", ["width", "height"])),
        Some(([left, top], [right, bottom])) => {
            let [scroll_x, scroll_y] = pair("cssVisualViewport", ["pageX", "pageY"]);
            ([left + scroll_x, top + scroll_y], [right - left, bottom - top])
        }
    };
    let [width, height] = [width, height].map(|pixels| pixels.clamp(1.0, PIXELS_MAX));
    Ok(json!({"x": x, "y": y, "width": width, "height": height, "scale": 1}))
}
