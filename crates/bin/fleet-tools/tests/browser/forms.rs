//! Input fails if the browser refuses to submit its form, but not if the page only asks whether fields are valid.

use serde_json::json;

use super::Browser;

const INVALID: &str = "validation 400";
const FORM: &str = "<title>open</title><form onsubmit=\"document.title = 'sent'; return false\">";

#[test]
#[ignore = "needs chromium"]
fn form_that_the_browser_refuses_fails_the_action() {
    let mut browser = Browser::start();
    browser.show(&format!(
        "{FORM}<label>Address <input id=address required></label>
        <label>Seats <input id=seats type=number max=6></label><button><b>Order</b></button></form>"
    ));
    let message = browser.evaluate("address.validationMessage");
    browser.fails(
        "click",
        json!({"text": "Order"}),
        INVALID,
        &format!(r#"textbox "Address" at `#address`: {message}"#),
    );
    browser.fails("press", json!({"key": "Enter"}), INVALID, "has not submitted the form");
    browser.call("type", json!({"label": "Address", "value": "Main Street"}));
    browser.fails("type", json!({"label": "Seats", "value": 9, "press": "Enter"}), INVALID, r#"spinbutton "Seats""#);
    browser.call("type", json!({"label": "Seats", "value": 6}));
    assert_eq!(browser.call("click", json!({"text": "Order"}))["title"], "sent");

    browser.show(&format!("<div><template shadowrootmode=open>{FORM}<input type=email></form></template></div>"));
    let typing = json!({"css": "input", "value": "secret", "press": "Enter"});
    let failure = browser.fails("type", typing, INVALID, "no valid `email`");
    assert!(!failure.message.contains("secret"), "{}", failure.message);
}

#[test]
#[ignore = "needs chromium"]
fn check_of_the_page_itself_does_not_fail_the_action() {
    let mut browser = Browser::start();
    let buttons = [
        "type=button onclick='form.checkValidity()'",
        "onclick='form.checkValidity(); return false'",
        "formnovalidate onclick='form.checkValidity()'",
        "onclick='form.hidden = true'",
    ];
    for button in buttons {
        browser.show(&format!("{FORM}<input required><button {button}>Go</button></form>"));
        assert_eq!(browser.call("click", json!({"text": "Go"}))["element"]["name"], "Go", "{button}");
    }
    browser.show(&format!("{FORM}<input required><button onclick='form.reset()'>Go</button></form>"));
    browser.call("type", json!({"css": "input", "value": "Ada", "press": "Enter"}));
    assert_eq!(browser.text("input"), "");
}
