//! Reads and writes the local storage of origins.
//!
//! Only a document of an origin can reach its storage. So a tab visits each origin, and gets an empty page from this
//! program: the site need not be reachable, and cannot redirect the tab or change the storage.

use std::collections::BTreeMap;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use fleet_tool_server::Failure;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::arguments::Readiness;
use crate::model::{Command, Target, text};
use crate::navigation::now;
use crate::page::Page;
use crate::tabs;

/// Without an icon, the browser would ask the site for one.
const EMPTY_PAGE: &str = r#"<link rel="icon" href="data:,">"#;
/// The time to close the additional tab, also after the call's limit.
const CLEANUP_LIMIT: Duration = Duration::from_secs(5);

/// The entries of one origin. They stay JSON texts, because JavaScript allows strings that Rust does not.
#[derive(Default, Deserialize, Serialize)]
pub(super) struct Storage {
    local: Option<String>,
    session: Option<String>,
}

/// The origins that have entries.
type Origins = BTreeMap<String, Storage>;

/// The local storage of `origins`, and the session storage of the current page.
pub(super) fn collect(page: &Page, origins: &[String]) -> Result<Origins, Failure> {
    let (current, mut collection) = (page.tab()?, Origins::new());
    let own = run(page, "readStorage", &json!({"area": "sessionStorage"}))?;
    if let Some(entries) = own["entries"].as_str() {
        collection.entry(text(&own["origin"])).or_default().session = Some(entries.to_owned());
    }
    let tab = tabs::activate(page, tabs::create(page)?)?;
    let read = intercept(page, &tab)
        .and_then(|()| origins.iter().try_for_each(|own| add_local(&mut collection, page, &tab, own)));
    let page = &page.within(CLEANUP_LIMIT);
    tabs::remove(page, &tab)?;
    tabs::activate(page, current)?;
    read.map(|()| collection)
}

fn add_local(collection: &mut Origins, page: &Page, tab: &Target, origin: &str) -> Result<(), Failure> {
    let page = &page.renewed();
    visit(page, tab, origin)?;
    // The browser may have replaced `http` with `https`.
    let own = run(page, "readStorage", &json!({"area": "localStorage"}))?;
    if let Some(entries) = own["entries"].as_str() {
        collection.entry(text(&own["origin"])).or_default().local = Some(entries.to_owned());
    }
    Ok(())
}

/// Uses the current tab, because session storage belongs to a tab. It is empty again afterwards.
pub(super) fn restore(page: &Page, origins: &Origins) -> Result<(), Failure> {
    if origins.is_empty() {
        return Ok(());
    }
    let tab = page.tab()?;
    intercept(page, &tab)?;
    for (origin, storage) in origins {
        let page = &page.renewed();
        visit(page, &tab, origin)?;
        run(page, "writeStorage", &json!(storage))?;
    }
    let page = &page.renewed();
    page.command(&tab.session, "Fetch.disable", json!({}))?;
    page.command(&tab.session, "Network.setBypassServiceWorker", json!({"bypass": false}))?;
    let since = now(page);
    page.command(&tab.session, "Page.navigate", json!({"url": "about:blank"}))?;
    until_loaded(page, &tab, since)?;
    Ok(page.poll(|| page.command(&tab.session, "Page.resetNavigationHistory", json!({}))).map(drop)?)
}

fn intercept(page: &Page, tab: &Target) -> Result<(), Failure> {
    page.command(&tab.session, "Network.setBypassServiceWorker", json!({"bypass": true}))?;
    page.command(&tab.session, "Fetch.enable", json!({"patterns": [{"resourceType": "Document"}]}))?;
    Ok(())
}

fn visit(page: &Page, tab: &Target, origin: &str) -> Result<(), Failure> {
    page.connection.model(|model| model.paused_response = None);
    let since = now(page);
    page.connection.send(Command::new(&tab.session, "Page.navigate", json!({"url": origin})));
    let request =
        page.until(&format!("the storage of {origin} has not opened"), |model| model.paused_response.take())?;
    let response = json!({
        "requestId": request["requestId"],
        "responseCode": 200,
        "responseHeaders": [{"name": "Content-Type", "value": "text/html"}],
        "body": STANDARD.encode(EMPTY_PAGE),
    });
    page.command(&tab.session, "Fetch.fulfillRequest", response)?;
    until_loaded(page, tab, since)
}

fn until_loaded(page: &Page, tab: &Target, since: u64) -> Result<(), Failure> {
    page.until("an empty page is still loading", |model| {
        model.frames.get(&tab.id).filter(|frame| frame.committed_at > since && frame.stage >= Readiness::Load).map(drop)
    })
}

fn run(page: &Page, operation: &str, argument: &Value) -> Result<Value, Failure> {
    Ok(page.poll(|| page.run(&page.enter(&[])?.scope, operation, argument.clone()))?)
}
