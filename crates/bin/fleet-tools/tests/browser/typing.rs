//! `type` fails if a field loses the text, and accepts fields that format it.

use serde_json::json;

use super::Browser;

const INVALID: &str = "validation 400";

#[test]
#[ignore = "needs chromium"]
fn field_that_loses_the_text_fails_before_the_last_key() {
    let mut browser = Browser::start();
    browser.show(
        r#"<title>open</title><form onsubmit="document.title = 'sent'; return false"><button>Send</button>
        <input id=phone oninput="if (/\D/.test(value)) value = ''"><input id=amount oninput="value = value.replace(/\D/g, '')">
        <input id=fixed value=old oninput="queueMicrotask(() => value = 'old')"><input id=day type=date oninput="value = ''">
        <input id=pin type=password oninput="value = value.slice(0, 4)"></form>"#,
    );
    let cases = [
        ("#phone", "+49 30 123", "it is empty"),
        ("#amount", "12.5", "it has another text"),
        ("#amount", "7,5", "it has another text"),
        ("#fixed", "new", "it has its earlier text"),
        ("#fixed", "ol", "it has its earlier text"),
        ("#fixed", "", "it has its earlier text"),
        ("#day", "2030-12-31", "it is empty"),
        ("#pin", "secret", "it has another text"),
    ];
    for (css, value, state) in cases {
        let arguments = json!({"css": css, "value": value, "press": "Enter", "timeoutSeconds": 0});
        let message = browser.fails("type", arguments, INVALID, state).message;
        assert!(message.contains(r#"title: "open""#) && !message.contains("secr"), "{message}");
    }
    browser.fails(
        "type",
        json!({"css": "#amount", "value": 1.125, "timeoutSeconds": 0}),
        INVALID,
        "separator of thousands",
    );
    let unverified = json!({"css": "#phone", "value": "+49", "verify": false, "press": "Enter"});
    assert_eq!(browser.call("type", unverified)["title"], "sent");
}

#[test]
#[ignore = "needs chromium"]
fn field_may_format_the_text_but_not_change_it() {
    let mut browser = Browser::start();
    browser.show(
        r#"<input id=iban oninput="value = value.toUpperCase().replace(/(\w{4})(?=\w)/g, '$1 ')">
        <input id=amount oninput="value = Number(value).toLocaleString('de', {minimumFractionDigits: 2})">
        <input id=late oninput="const own = value; value = ''; setTimeout(() => value = own, 100)">
        <input id=phone oninput="value = '+49 ' + value"><input id=replaced oninput="this.replaceWith(cloneNode())">
        <div><input id=code oninput="nextSibling.focus()"><input oninput="nextSibling.focus()"><input></div>
        <div><input id=tags oninput="if (value.endsWith(',')) { this.before(value); value = '' }"></div>
        <div style="height: 0; overflow: hidden"><textarea id=editor oninput="value = ''"></textarea></div>
        <input id=zip oninput="value = '10115'; setSelectionRange(3, 5)"><input id=first><input>
        <input id=city oninput="value = 'New ' + value"><input id=plain><input id=number type=number step=any>"#,
    );
    let kept = [
        json!({"css": "#iban", "value": "de8937040044"}),
        json!({"css": "#amount", "value": 1234.5}),
        json!({"css": "#plain", "value": "2.375"}),
        json!({"css": "#plain", "value": 0.375}),
        json!({"css": "#number", "value": 2.375}),
        json!({"css": "#late", "value": "Ada"}),
        json!({"css": "#replaced", "value": "Ada"}),
        json!({"css": "#code", "value": "123", "keyByKey": true}),
    ];
    for arguments in kept {
        browser.call("type", arguments);
    }
    let changed = [
        json!({"css": "#city", "value": "York"}),
        json!({"css": "#phone", "value": "30123"}),
        json!({"css": "#zip", "value": 101}),
        json!({"css": "#tags", "value": "red,blue", "keyByKey": true}),
        json!({"css": "#editor", "value": "print(1)"}),
        json!({"css": "#first", "value": "Ada\tLee", "keyByKey": true}),
    ];
    for mut arguments in changed {
        arguments["timeoutSeconds"] = 0.into();
        browser.fails("type", arguments, INVALID, "`verify: false`");
    }
    assert_eq!([browser.text("#iban"), browser.text("#amount")], ["DE89 3704 0044", "1.234,50"]);
}

#[test]
#[ignore = "needs chromium"]
fn field_that_listens_to_keys_gets_the_text() {
    let mut browser = Browser::start();
    browser.show(
        r#"<input id=inserted onkeyup="dataset.kept = value" onblur="value = dataset.kept ?? ''">
        <input id=keyed onkeydown="return event.keyCode >= 48">"#,
    );
    browser.call("type", json!({"css": "#inserted", "value": "-1,5"}));
    browser.call("type", json!({"css": "#keyed", "value": "-1,5", "keyByKey": true}));
    assert_eq!([browser.text("#inserted"), browser.text("#keyed")], ["-1,5"; 2]);
}

#[test]
#[ignore = "needs chromium"]
fn field_is_verified_again_after_tab_or_enter() {
    let mut browser = Browser::start();
    browser.show(
        r#"<input id=whole onchange="value = parseInt(value)"><input id=cleared onblur="value = ''">
        <input id=price onblur="value = Number(value).toFixed(2)"><input id=chat onchange="value = ''"><input>"#,
    );
    let typing = |css, value, key| json!({"css": css, "value": value, "press": key, "timeoutSeconds": 0});
    browser.fails("type", typing("#whole", "12.50", "Tab"), INVALID, "after Tab: it has another text");
    browser.fails("type", typing("#whole", "13.50", "Enter"), INVALID, "after Enter: it has another text");
    browser.fails("type", typing("#cleared", "Ada", "Tab"), INVALID, "after Tab: it is empty");
    browser.call("type", typing("#price", "12.5", "Tab"));
    browser.call("type", typing("#chat", "Hello", "Enter"));
    assert_eq!([browser.text("#price"), browser.text("#chat")], ["12.50", ""]);
}
