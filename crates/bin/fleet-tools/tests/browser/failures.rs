//! Failures explain themselves, and the session stays usable.

use serde_json::json;

use super::{Browser, program_in};
use crate::client::Client;

const TIMEOUT: &str = "timeout 408";

#[test]
#[ignore = "needs chromium"]
fn failure_has_the_picture_and_text_of_the_page() {
    let mut browser = Browser::start();
    let url = browser.site.add("<title>Shop</title><h1>Closed</h1>for today <input type=password value=secret>");
    browser.call("open", json!({"url": url.replace("//", "//ada:secret@")}));
    let failure = browser.outcome("click", json!({"text": "Buy", "timeoutSeconds": 0.2}));
    let message =
        format!(r#"no element matches `text=Buy` after 0.2 s; page: {url}, title: "Shop", text: "Closed for today""#);
    assert_eq!((failure.error.as_str(), failure.message, failure.has_state), ("runtime 404", message, true));
    assert_eq!(failure.files[0], ("failure.txt".to_owned(), b"Closed\nfor today".to_vec()));
    assert!(failure.files[1].0 == "failure.png" && failure.files[1].1.starts_with(b"\x89PNG"));
    browser.fails("wait", json!({"text": "Closed", "state": "hidden", "timeoutSeconds": 0}), TIMEOUT, "still visible");
    browser.fails(
        "wait",
        json!({"text": "today", "state": "hidden", "timeoutSeconds": 0}),
        TIMEOUT,
        "a similar element",
    );

    let missing = browser.site.url("/missing");
    browser.fails("open", json!({"url": missing}), "runtime 404", "status 404");
    assert_eq!(browser.call("open", json!({"url": missing, "allowErrorStatus": true}))["status"], 404);
    let without_tls = url.replace("http:", "https:");
    browser.fails("open", json!({"url": without_tls}), "communication 503", "ERR_SSL");
    browser.show(&format!("<a href={without_tls}>Link</a>"));
    browser.fails("click", json!({"text": "Link"}), "communication 503", &without_tls);

    let link = browser.site.add("<a href=/account>Account</a>");
    browser.call("open", json!({"url": link}));
    browser.fails("click", json!({"text": "Account"}), "authorization 403", "has opened an error page");
    browser.call("open", json!({"url": link, "allowErrorStatus": true}));
    browser.call("click", json!({"text": "Account"}));
    assert_eq!(browser.call("read", json!({}))["value"], "Sign in first");
}

#[test]
#[ignore = "needs chromium"]
fn unresponsive_page_times_out_and_the_session_continues() {
    let mut browser = Browser::start();
    browser.show("<title>busy</title><button onclick='for (;;);'>Hang</button>");
    // The page is then drawn and at rest, so the click needs only its first attempt.
    browser.call("hover", json!({"text": "Hang"}));
    let failure = browser.fails("click", json!({"text": "Hang", "timeoutSeconds": 3}), TIMEOUT, "was stopped");
    assert_eq!((failure.files.len(), browser.text("button")), (2, json!("Hang")));
    let never = browser.site.url("/never");
    browser.fails("open", json!({"url": never, "timeoutSeconds": 0}), TIMEOUT, r#"title: "busy""#);
    assert_eq!(browser.text("button"), "Hang");
}

#[test]
#[ignore = "needs chromium"]
fn page_that_hangs_again_is_replaced() {
    let mut browser = Browser::start();
    browser.show("<script>document.cookie = 'user=ada; path=/'</script>");
    let script = json!({"script": "setInterval(() => { for (;;); }); for (;;);", "timeoutSeconds": 3});
    browser.fails("evaluate", script, TIMEOUT, "its tab was replaced");
    let account = browser.site.url("/account");
    assert_eq!(browser.call("open", json!({"url": account}))["title"], "Account");
}

#[test]
fn wrong_starts_fail_without_a_browser() {
    let folder = tempfile::tempdir().expect("it is created");
    let mut command = program_in(folder.path());
    let mut client = Client::start_with(
        "browser",
        command.env("FLEET_BROWSER", "sh").env_remove("DISPLAY").env_remove("WAYLAND_DISPLAY"),
    );
    let file = folder.path().join("page.html").display().to_string();
    for url in [
        format!("file://{file}"),
        format!(" FILE:{file}"),
        format!("view-source:file://{file}"),
        file,
        "about:version".to_owned(),
    ] {
        client.fails("open", json!({"url": url}), "validation 400", "local files are not allowed");
    }
    client.fails("open", json!({"timeoutSeconds": -1}), "validation 400", "between 0 and 3600");
    client.fails("open", json!({"headless": false}), "validation 400", "there is no display");
    assert!(!client.fails("open", json!({}), "runtime 500", "it has exited; its last output: ").has_state);
    client.fails("click", json!({"css": "a"}), "lost 500", "no browser is open");
    assert_eq!(client.call("close", json!({}))["closed"], false);
}

#[test]
fn missing_sandbox_names_the_setting() {
    let folder = tempfile::tempdir().expect("it is created");
    // This browser also prints its arguments. As root, they have one `--no-sandbox` in any case.
    let confined = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/browser/confined.sh");
    let message = |setting: &str, part: &str| {
        let mut command = program_in(folder.path());
        command.env("FLEET_BROWSER", confined).env("FLEET_BROWSER_SANDBOX", setting);
        Client::start_with("browser", &mut command).fails("open", json!({}), "runtime 500", part).message
    };
    let [with, without] = ["true", "false"].map(|setting| message(setting, "set FLEET_BROWSER_SANDBOX=false"));
    assert_eq!(without.matches("--no-sandbox").count(), with.matches("--no-sandbox").count() + 1, "{without}");
    message("no", "FLEET_BROWSER_SANDBOX is `no`");
}
