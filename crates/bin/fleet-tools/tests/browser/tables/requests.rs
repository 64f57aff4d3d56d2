//! Tables whose rows come from a request, on pages that show no sign of loading.

use serde_json::{Value, json};

use super::{Browser, numbers};

/// A table with the row 0. `load` replaces it, after requests that together outlast every wait without a sign.
const PAGE: &str = "<!doctype html><table><thead><tr><th>N<th>M<tbody id=rows><tr><td>0<td></table><script>
    async function load(html = '') {
      for (const number of [1, 2, 3, 4]) await (await fetch('/slow/0?' + number)).text();
      rows.innerHTML = html + '<tr><td>1<td><tr><td>2<td>';
    }
    </script>";

#[track_caller]
fn check(browser: &mut Browser, expected: &str) {
    let table = browser.call("table", json!({}));
    assert_eq!((numbers(&table).as_str(), &table["more"], &table["warnings"]), (expected, &json!(false), &Value::Null));
}

#[test]
#[ignore = "slow: waits for rows; needs chromium"]
fn open_requests_are_awaited() {
    let mut browser = Browser::start();
    browser.show(&format!("{PAGE}<button onclick='load()'>Search</button>"));
    browser.call("click", json!({"text": "Search"}));
    check(&mut browser, "12");

    browser.show(&format!("{PAGE}<input oninput='setTimeout(load, 500)'>"));
    browser.call("type", json!({"css": "input", "value": "Ada"}));
    check(&mut browser, "12");

    let endless = "<style>td { height: 200vh }</style><script>onscroll = () => { onscroll = null; load(rows.innerHTML) }</script>";
    browser.show(&format!("{PAGE}{endless}"));
    assert_eq!(numbers(&browser.call("table", json!({"timeoutSeconds": 9}))), "012");
}

#[test]
#[ignore = "needs chromium"]
fn request_that_stays_open_fails_unless_it_is_ignored() {
    let mut browser = Browser::start();
    browser.show(&format!("{PAGE}<script>fetch('/never')</script>"));
    browser.fails("table", json!({"timeoutSeconds": 1}), "timeout 408", "`waitForRequests: false`");
    assert_eq!(numbers(&browser.call("table", json!({"waitForRequests": false}))), "0");
    // The request ends with its document. A response counts even if no script reads it.
    browser.show(&format!("{PAGE}<script>fetch('/uncached'); fetch('/missing')</script>"));
    check(&mut browser, "0");
}
