//! Opens pages, and waits for the pages that actions open.

use std::time::{Duration, Instant};

use fleet_tool_server::{Failure, FailureKind};
use serde_json::{Value, json};

use super::arguments::{Limit, Open, Readiness};
use super::connection::Problem;
use super::model::{Frame, Model, Navigation, Target, text};
use super::page::{Page, Place, crashed};
use super::{tabs, url};

/// The time for the browser to begin a navigation that a page has requested. It ignores some requests silently.
const REQUEST_LIMIT: Duration = Duration::from_secs(2);

const LOADING: &str = "the page is still loading";

pub(super) fn open(page: &Page, address: Option<&str>, wants_tab: bool, options: &Open) -> Result<Value, Failure> {
    let tab = match page.connection.model(|model| model.current().cloned()) {
        Some(tab) if tab.has_crashed => tabs::replace(page, &tab)?,
        Some(tab) if !wants_tab => tab,
        _ => tabs::activate(page, tabs::create(page)?)?,
    };
    page.connection.model(|model| model.allows_error_status = options.allow_error_status == Some(true));
    let Some(address) = address else { return Ok(json!({"status": null})) };
    let (since, action) = (now(page), format!("cannot open {}", url::without_credentials(address)));
    let response =
        page.command(&tab.session, "Page.navigate", json!({"url": address})).map_err(|problem| match problem {
            // The password in a malformed URL cannot be found, so the message omits the URL.
            Problem::Pending(failure) => Failure::invalid(format!("cannot open `url`: {failure}")),
            Problem::Final(failure) => Failure::new(failure.kind, format!("{action}: {failure}")),
        })?;
    let error = response["errorText"].as_str().filter(|error| !error.is_empty());
    if error == Some("net::ERR_ABORTED") {
        let advice = "it has no page to show; for a file, use `browser.download`";
        return Err(Failure::invalid(format!("{action}: {advice}")));
    }
    // Only a new document has a loader.
    let is_new = response.get("loaderId").is_some();
    let readiness = options.wait_until.unwrap_or_default();
    until_loaded(page, |model| {
        let frame = model.frames.get(&tab.id)?;
        (!is_new || frame.committed_at > since && is_ready(frame, readiness)).then_some(())
    })?;
    let status = page.poll(|| page.run(&page.enter(&[])?.scope, "status", Value::Null))?.as_u64();
    match (status, error) {
        (Some(status @ 400..), _) if options.allow_error_status != Some(true) => Err(status_failure(&action, status)),
        (None, Some(error)) => Err(network_failure(&action, error)),
        _ => Ok(json!({"status": status})),
    }
}

pub(super) fn status_failure(action: &str, status: u64) -> Failure {
    let kind = match status {
        401 | 403 | 407 => FailureKind::Denied,
        404 | 410 => FailureKind::NotFound,
        429 | 502..=504 => FailureKind::Unreachable,
        _ => FailureKind::Failed,
    };
    Failure::new(kind, format!("{action}: the server responded with status {status}"))
}

pub(super) fn network_failure(action: &str, error: &str) -> Failure {
    let is_denied = error.contains("ERR_CERT") || error.contains("AUTH");
    Failure::new(if is_denied { FailureKind::Denied } else { FailureKind::Unreachable }, format!("{action}: {error}"))
}

pub(super) fn back(page: &Page, _: Limit) -> Result<Value, Failure> {
    travel(page, -1, "previous")
}

pub(super) fn forward(page: &Page, _: Limit) -> Result<Value, Failure> {
    travel(page, 1, "next")
}

pub(super) fn reload(page: &Page, _: Limit) -> Result<Value, Failure> {
    load(page, &page.tab()?, "Page.reload", json!({}))
}

fn travel(page: &Page, step: i64, name: &str) -> Result<Value, Failure> {
    let tab = page.tab()?;
    let history = page.poll(|| page.command(&tab.session, "Page.getNavigationHistory", json!({})))?;
    let position = usize::try_from(history["currentIndex"].as_i64().unwrap_or_default() + step).ok();
    let entry = position.and_then(|position| history["entries"].get(position));
    let entry = entry.ok_or_else(|| Failure::new(FailureKind::NotFound, format!("this tab has no {name} page")))?;
    load(page, &tab, "Page.navigateToHistoryEntry", json!({"entryId": entry["id"]}))
}

fn load(page: &Page, tab: &Target, method: &'static str, parameters: Value) -> Result<Value, Failure> {
    let since = now(page);
    page.command(&tab.session, method, parameters)?;
    // An entry of the history may belong to any frame.
    let is_moved = |frame: &Frame| frame.tab == tab.id && frame.moved_at > since;
    until_loaded(page, |model| model.frames.values().any(is_moved).then_some(()))?;
    settle(page, &tab.id, since, Readiness::Load, |_, frame| is_moved(frame))?;
    Ok(json!({}))
}

/// Waits until `probe` returns a value. A crash of the page ends the wait.
fn until_loaded<T>(page: &Page, mut probe: impl FnMut(&Model) -> Option<T>) -> Result<T, Failure> {
    page.until(LOADING, |model| match model.current() {
        Some(tab) if tab.has_crashed => Some(Err(crashed())),
        _ => probe(model).map(Ok),
    })?
}

/// The model's clock.
pub(super) fn now(page: &Page) -> u64 {
    page.connection.model(|model| model.clock)
}

/// Waits for the pages that an action at `place` has opened since a time. Returns whether there is a new document.
pub(super) fn follow(page: &Page, place: &Place, since: u64, readiness: Readiness) -> Result<bool, Failure> {
    page.yield_to(&place.scope)?;
    // Other frames, such as advertisements, load independently of the action.
    let is_own = |id: &str| place.outer.iter().chain([&place.scope]).any(|scope| scope.frame == id);
    settle(page, &place.tab.id, since, readiness, |id, frame| {
        frame.tab == place.tab.id && frame.moved_at > since && (is_own(id) || frame.targeted_at > since)
    })
}

fn settle(
    page: &Page,
    tab: &str,
    since: u64,
    readiness: Readiness,
    is_watched: impl Fn(&str, &Frame) -> bool,
) -> Result<bool, Failure> {
    let any = |model: &Model, test: &dyn Fn(&Frame) -> bool| {
        model.frames.iter().any(|(id, frame)| is_watched(id, frame) && test(frame))
    };
    let has_begun = |model: &mut Model| (!any(model, &|frame| frame.navigation == Navigation::Requested)).then_some(());
    page.connection.wait(page.deadline.min(Instant::now() + REQUEST_LIMIT), has_begun)?;
    let is_busy = |frame: &Frame| {
        frame.navigation == Navigation::Started || frame.committed_at > since && frame.stage < readiness
    };
    let (is_new, unreachable) = until_loaded(page, |model| {
        let main = model.frames.get(tab).filter(|frame| frame.committed_at > since);
        let unreachable = main.and_then(|frame| frame.unreachable_url.clone());
        (!any(model, &is_busy)).then(|| (any(model, &|frame| frame.committed_at > since), unreachable))
    })?;
    if let Some(address) = unreachable {
        return Err(network_failure("cannot open the page", &url::without_credentials(&address)));
    }
    check_status(page, tab, since)?;
    Ok(is_new)
}

/// Fails if the tab has opened an error page since a time.
fn check_status(page: &Page, tab: &str, since: u64) -> Result<(), Failure> {
    let needs_check = page.connection.model(|model| {
        let is_new = model.frames.get(tab).is_some_and(|frame| frame.committed_at > since);
        is_new && model.current_tab == tab && !model.allows_error_status
    });
    if !needs_check {
        return Ok(());
    }

    match page.enter(&[]).and_then(|place| page.run(&place.scope, "status", Value::Null)).map(|status| status.as_u64())
    {
        Ok(Some(status @ 400..)) => Err(status_failure(
            "the action has opened an error page (to accept it, give `allowErrorStatus` to `open`)",
            status,
        )),
        // The page may already be on its way to another one.
        Ok(_) | Err(Problem::Pending(_)) => Ok(()),
        Err(Problem::Final(failure)) => Err(failure),
    }
}

/// Succeeds if the current tab has reached `readiness` at an address that contains `pattern`.
pub(super) fn check_arrival(page: &Page, pattern: Option<&str>, readiness: Readiness) -> Result<(), Problem> {
    let tab = page.tab()?;
    if let Some(pattern) = pattern
        && !url::contains(&text(&tabs::describe(page, &tab)?["url"]), pattern)
    {
        return Err(Problem::pending(FailureKind::Timeout, format!("the URL does not contain `{pattern}`")));
    }
    match page.connection.model(|model| model.frames.get(&tab.id).is_some_and(|frame| is_ready(frame, readiness))) {
        true => Ok(()),
        false => Err(Problem::pending(FailureKind::Timeout, LOADING)),
    }
}

/// Succeeds if the current tab is not at `path`.
pub(super) fn check_departure(page: &Page, path: &str) -> Result<(), Problem> {
    match url::has_path(&text(&tabs::describe(page, &page.tab()?)?["url"]), path) {
        true => Err(Problem::pending(FailureKind::Timeout, format!("the page is still at `{path}`"))),
        false => Ok(()),
    }
}

fn is_ready(frame: &Frame, readiness: Readiness) -> bool {
    frame.navigation != Navigation::Started && frame.stage >= readiness
}
