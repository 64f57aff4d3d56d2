//! The tools that observe a page or run a script in it.

use fleet_tool_server::{Failure, FailureKind, without_lone_surrogates};
use fleet_tool_support::joined::Joined;
use serde_json::{Value, json};

use super::arguments::{ElementState, Evaluate, Limit, OnElement, Property, Read, Readiness, Wait};
use super::connection::Problem;
use super::model::{Command, text};
use super::navigation::{check_arrival, check_departure, follow, now};
use super::page::{Page, Place, exception};
use super::selector::{self, Locator};
use super::{output, url};

const FRAME_DEPTH_MAX: usize = 5;
/// The objects of one `evaluate`, which are released together.
const OBJECT_GROUP: &str = "evaluate";

pub(super) fn wait(page: &Page, Joined(target, arguments): OnElement<Wait>) -> Result<Value, Failure> {
    let Wait { state, url, not_path, wait_until, optional } = arguments;
    if not_path.as_ref().is_some_and(|path| !path.starts_with('/') || path.contains('?')) {
        return Err(Failure::invalid("`notPath` must begin with `/` and have no query, such as `/orders/new`"));
    }
    let locator = Locator::new(&target)?;
    if state.is_some() && locator.element.is_none() {
        return Err(Failure::invalid("`state` needs an element; choose one with `selector` or `text`"));
    }
    let readiness = wait_until.or(locator.element.is_none().then_some(Readiness::Load));
    let outcome = page.poll(|| {
        if let Some(path) = &not_path {
            check_departure(page, path)?;
        }
        if url.is_some() || not_path.is_some() || readiness.is_some() {
            check_arrival(page, url.as_deref(), readiness.unwrap_or(Readiness::Commit))?;
        }
        match locator.element {
            Some(_) => check_state(page, &locator, state.unwrap_or_default()),
            None => page.enter(&locator.frames).map(drop),
        }
    });
    match outcome {
        Ok(()) => Ok(json!({"found": true})),
        Err(Problem::Pending(failure)) if failure.kind == FailureKind::Invalid => Err(failure),
        Err(Problem::Pending(_)) if optional == Some(true) => Ok(json!({"found": false})),
        Err(Problem::Pending(failure)) => Err(Failure { kind: FailureKind::Timeout, ..failure }),
        Err(Problem::Final(failure)) => Err(failure),
    }
}

fn check_state(page: &Page, locator: &Locator, state: ElementState) -> Result<(), Problem> {
    let absent = |may_be_hidden: bool| match page.enter(&locator.frames) {
        Ok(place) => page
            .run(&place.scope, "absent", json!({"selector": locator.element, "mayBeHidden": may_be_hidden}))
            .map(drop),
        // The element is gone with its frame.
        Err(Problem::Pending(failure)) if failure.kind == FailureKind::NotFound => Ok(()),
        Err(problem) => Err(problem),
    };
    match state {
        ElementState::Visible => page.find(locator, &["any", "visible"]).map(drop),
        ElementState::Enabled => page.find(locator, &["visible", "enabled"]).map(drop),
        ElementState::Attached => page.find(locator, &["any"]).map(drop),
        ElementState::Hidden => absent(true),
        ElementState::Detached => absent(false),
    }
}

pub(super) fn read(
    page: &Page,
    Joined(target, Read { property, attribute, all, offset, limit }): OnElement<Read>,
) -> Result<Value, Failure> {
    let is_all = all == Some(true);
    let (locator, property) =
        (if is_all { Locator::required(&target) } else { Locator::new(&target) }?, property.unwrap_or_default());
    let options = json!({
        "selector": locator.element, "property": property, "attribute": attribute, "offset": offset, "limit": limit,
    });
    let run = |place: Place, operation| page.run(&place.scope, operation, options.clone());
    let observe = |needs: &[&str]| run(page.find(&locator, needs)?, "read");
    let value = page.poll(|| match (&locator.element, property) {
        _ if is_all => run(page.enter(&locator.frames)?, "readAll"),
        (None, _) => run(page.enter(&locator.frames)?, "readPage"),
        (_, Property::Visible) => match observe(&[]) {
            Err(Problem::Pending(failure)) if failure.kind == FailureKind::NotFound => Ok(false.into()),
            seen => seen,
        },
        (_, Property::Value | Property::Checked) => observe(&["control"]),
        _ => observe(&[]),
    })?;
    Ok(if is_all { value } else { json!({"value": value}) })
}

pub(super) fn frames(page: &Page, _: Limit) -> Result<Value, Failure> {
    let frames = page.poll(|| {
        let mut found = Vec::new();
        list_frames(page, &[], &mut found)?;
        Ok(found)
    })?;
    Ok(json!({"frames": frames}))
}

fn list_frames(page: &Page, outer: &[String], found: &mut Vec<Value>) -> Result<(), Problem> {
    let place = page.enter(&selector::frames(Some(&outer.join(" >>> ")))?)?;
    for frame in page.run(&place.scope, "frames", Value::Null)?.as_array().into_iter().flatten() {
        let path = [outer, &[text(&frame["selector"])]].concat();
        let address = url::without_credentials(&text(&frame["url"]));
        found.push(
            json!({"frame": path.join(" >>> "), "name": frame["name"], "url": address, "visible": frame["visible"]}),
        );
        if path.len() < FRAME_DEPTH_MAX {
            list_frames(page, &path, found)?;
        }
    }
    Ok(())
}

pub(super) fn evaluate(page: &Page, Evaluate { script, argument, frame, .. }: Evaluate) -> Result<Value, Failure> {
    let frames = selector::frames(frame.as_deref())?;
    let (place, function) = page.poll(|| {
        let place = page.enter(&frames)?;
        let function = compile(page, &place, &script)?;
        Ok((place, function))
    })?;
    let call = json!({
        "objectId": function,
        "functionDeclaration": "async function (argument) {
            const value = await this(argument);
            return JSON.stringify(typeof value === 'function' ? await value(argument) : value);
        }",
        "arguments": [{"value": argument}],
        "awaitPromise": true,
        "userGesture": true,
    });
    let (session, since) = (&place.scope.session, now(page));
    let response = page.command(session, "Runtime.callFunctionOn", call);
    page.connection.send(Command::new(session, "Runtime.releaseObjectGroup", json!({"objectGroup": OBJECT_GROUP})));
    let response = response?;
    if let Some(error) = exception(&response) {
        return Err(Failure::new(FailureKind::Failed, format!("the script failed: {error}")));
    }
    let json = response["result"]["value"].as_str().unwrap_or("null");
    output::check_size(json.len())?;
    let value: Value = serde_json::from_str(&without_lone_surrogates(json))
        .map_err(|error| Failure::invalid(format!("cannot read the result of the script: {error}")))?;
    follow(page, &place, since, Readiness::Load)?;
    Ok(json!({"value": value}))
}

/// The id of a function with `script` as its expression or body. It belongs to the page's own world, to see its variables.
fn compile(page: &Page, place: &Place, script: &str) -> Result<Value, Problem> {
    let session = &place.scope.session;
    let node =
        json!({"backendNodeId": page.node(&place.scope, "document")?["backendNodeId"], "objectGroup": OBJECT_GROUP});
    let document = page.command(session, "DOM.resolveNode", node)?["object"]["objectId"].take();
    let mut error = String::new();
    for body in [format!("(\n{}\n)", script.trim_end().trim_end_matches(';')), format!("{{\n{script}\n}}")] {
        let declaration = format!("() => async (argument) => {body}");
        let parameters = json!({"objectId": document, "functionDeclaration": declaration});
        let mut response = page.command(session, "Runtime.callFunctionOn", parameters)?;
        match exception(&response) {
            Some(own) => error = own,
            None => return Ok(response["result"]["objectId"].take()),
        }
    }
    Err(Failure::invalid(format!("`script` is not valid JavaScript: {error}")).into())
}
