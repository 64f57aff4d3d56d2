//! Selectors, form fields, the mouse and the keyboard.

use serde_json::json;

use super::Browser;

const INVALID: &str = "validation 400";

#[test]
#[ignore = "needs chromium"]
fn every_form_of_selector_finds_its_element() {
    let mut browser = Browser::start();
    browser.show(
        r#"<button id=hidden hidden>Save</button><button id=as>Save as</button><button id=save><b id=bold>Save</b></button>
        <a id=link href=#>It's "a >> b"</a> <input id=go type=submit value=Go> <div id=icon role=button aria-label=Close>x</div>
        <form><label>E-mail&nbsp;address <input id=mail name=children></label><input id=find placeholder=Search data-testid=q></form>
        <ul><li id=one>Ada <button id=edit1>Edit</button><li id=two>Bob <button id=edit2>Edit</button></ul>
        <div><template shadowrootmode=open><button id=shadow>Inside</button></template></div>
        <script>Array.from = Element.prototype.matches = JSON.stringify = null</script>"#,
    );
    let cases = [
        (json!({"role": "button", "name": "save"}), "save"),
        (json!({"role": "button", "name": "Close", "exact": true}), "icon"),
        (json!({"role": "textbox", "name": "E-mail address"}), "mail"),
        (json!({"text": "Save"}), "bold"),
        (json!({"text": "Go"}), "go"),
        (json!({"label": "e-mail address"}), "mail"),
        (json!({"label": "Search"}), "find"),
        (json!({"css": "li", "text": "Bob Edit"}), "two"),
        (json!({"selector": "li", "text": "Bob Edit"}), "two"),
        (json!({"selector": "#two", "role": "button"}), "edit2"),
        (json!({"css": "li", "index": -1}), "two"),
        (json!({"xpath": "//li[2]/button"}), "edit2"),
        (json!({"selector": "button", "index": 1}), "as"),
        (json!({"selector": "//a"}), "link"),
        (json!({"selector": "xpath=(//li)[1]"}), "one"),
        (json!({"selector": "text=/^It's/"}), "link"),
        (json!({"selector": r#"text="It's \"a >> b\"""#}), "link"),
        (json!({"selector": "text=/^save a/i"}), "as"),
        (json!({"selector": r#"role=button[name="Save"]"#}), "save"),
        (json!({"selector": "li >> nth=1 >> text=Edit"}), "edit2"),
        (json!({"selector": "li:has-text('Bob') button"}), "edit2"),
        (json!({"selector": "input[name=children]"}), "mail"),
        (json!({"selector": "data-testid=q"}), "find"),
        (json!({"selector": "text=Inside"}), "shadow"),
    ];
    for (mut arguments, id) in cases {
        arguments["attribute"] = "id".into();
        assert_eq!(browser.call("read", arguments.clone())["value"], id, "{arguments}");
    }
    let all = browser.call("read", json!({"css": "li", "all": true, "offset": 1}));
    assert_eq!((&all["values"], &all["count"]), (&json!(["Bob Edit"]), &json!(2)));
    assert_eq!(browser.call("read", json!({"css": "#save", "property": "html"}))["value"], r#"<b id="bold">Save</b>"#);
    assert_eq!(browser.call("read", json!({"css": "#none", "property": "visible"}))["value"], false);
    for selector in ["a[", "//a[", "role=button[level=1]", "text=", "a >>"] {
        browser.fails("click", json!({"selector": selector}), INVALID, "not a valid selector");
    }
    browser.fails("click", json!({}), INVALID, "choose an element");
    browser.fails("click", json!({"name": "a"}), INVALID, "needs `role`");
}

#[test]
#[ignore = "needs chromium"]
fn fields_receive_real_input_or_reject_the_value() {
    let mut browser = Browser::start();
    browser.show(
        r#"<input id=name value=old onkeydown="keys += event.isTrusted ? event.key : '?'"><input id=mail type=email value=a>
        <input id=amount type=number><input id=day type=date><input id=pin type=password maxlength=4>
        <textarea></textarea><div id=rich contenteditable>old</div>
        <label>Country <select onchange="keys += '!'"><option value=de>Germany<option value=fr>France</select></label>
        <select id=many multiple><option>1<option>2<option>3</select>
        <input id=terms type=checkbox style=display:none><label for=terms>Terms</label>
        <script>keys = ''</script>"#,
    );
    let cases = [
        (json!({"css": "#name", "value": "Zoë 😀 '\"</script>"}), "Zoë 😀 '\"</script>"),
        (json!({"css": "#name", "value": ""}), ""),
        (json!({"css": "#name", "value": "A+ é", "keyByKey": true}), "A+ é"),
        (json!({"css": "#name", "value": 7, "clear": false}), "A+ é7"),
        (json!({"css": "#mail", "value": "@b", "clear": false}), "a@b"),
        (json!({"css": "#amount", "value": 12.5}), "12.5"),
        (json!({"css": "#day", "value": "2030-12-31"}), "2030-12-31"),
        (json!({"css": "textarea", "value": "a\nb"}), "a\nb"),
        (json!({"css": "#rich", "value": "new"}), "new"),
    ];
    for (arguments, expected) in cases {
        browser.call("type", arguments.clone());
        assert_eq!(browser.text(arguments["css"].as_str().expect("it is text")), expected, "{arguments}");
    }
    browser.call("press", json!({"css": "#mail", "key": "Ctrl+a"}));
    browser.call("press", json!({"key": "Shift+x"}));
    assert_eq!(browser.text("#mail"), "X");
    assert_eq!(browser.call("select", json!({"label": "Country", "value": "france"}))["values"], json!(["fr"]));
    assert_eq!(browser.call("select", json!({"css": "#many", "values": [1, 3]}))["values"], json!(["1", "3"]));
    assert_eq!(browser.evaluate("keys"), "DeleteA+ é!");
    for checked in [true, true, false] {
        browser.call("check", json!({"text": "Terms", "checked": checked}));
        assert_eq!(browser.call("read", json!({"label": "Terms", "property": "checked"}))["value"], checked);
    }
    browser.fails(
        "type",
        json!({"css": "#amount", "value": "1,5 €"}),
        INVALID,
        "`number`, so write a number such as 1234.5",
    );
    browser.fails(
        "type",
        json!({"css": "#day", "value": "31.12.2030"}),
        INVALID,
        "`date`, so write a date such as 2030-12-31",
    );
    let long = browser.fails("type", json!({"css": "#pin", "value": "secret"}), INVALID, "at most 4 characters");
    assert!(!long.message.contains("secret"));
    browser.fails("press", json!({"key": "Hyper+x"}), INVALID, "the key is unknown");
    let missing = json!({"label": "Country", "value": "Spain", "timeoutSeconds": 0});
    browser.fails("select", missing, "runtime 404", r#"no option "Spain" among "Germany", "France""#);
}

#[test]
#[ignore = "needs chromium"]
fn click_waits_until_its_element_is_usable() {
    let mut browser = Browser::start();
    browser.show(
        r#"<style>#menu a {display: none} #menu:hover a {display: inline}</style>
        <div id=menu>Menu <a onclick="log.push('item')">Item</a></div><div style=height:3000px></div>
        <button id=far disabled onclick="log.push(event.isTrusted)" ondblclick="log.push('double')">Far</button>
        <div id=cover style="position: fixed; inset: 0" onclick="log.push('cover')"></div><script>log = []</script>"#,
    );
    browser.fails("click", json!({"text": "Far", "timeoutSeconds": 0.2}), "timeout 408", "`text=Far` is disabled");
    browser.evaluate("far.disabled = false");
    browser.fails(
        "click",
        json!({"text": "Far", "timeoutSeconds": 0.2}),
        "timeout 408",
        r#"covered by <div id="cover">"#,
    );
    browser.evaluate("setTimeout(() => cover.remove(), 300)");
    browser.call("click", json!({"text": "Far", "count": 2}));
    browser.call("wait", json!({"css": "#cover", "state": "detached"}));
    assert_eq!(browser.call("wait", json!({"text": "Item", "optional": true, "timeoutSeconds": 0}))["found"], false);
    browser.call("hover", json!({"css": "#menu"}));
    browser.call("click", json!({"text": "Item"}));
    assert_eq!(browser.evaluate("log"), json!([true, true, "double", "item"]));
}

#[test]
#[ignore = "needs chromium"]
fn scripts_return_json_within_the_size_limit() {
    let mut browser = Browser::start();
    browser.show(r"<p id=p></p><script>const own = 2; p.append('😀a\ud83d'); document.title = '\ud83d'</script>");
    for script in ["own * argument.n;", "({n}) => own * n", "const a = await own; return a * argument.n // comment"] {
        assert_eq!(browser.call("evaluate", json!({"script": script, "argument": {"n": 3}}))["value"], 6, "{script}");
    }
    assert_eq!(browser.evaluate("[new Date(0), p.textContent]"), json!(["1970-01-01T00:00:00.000Z", "😀a\u{FFFD}"]));
    assert_eq!(browser.call("read", json!({"offset": 1, "limit": 2}))["value"], "a\u{FFFD}");
    browser.fails("evaluate", json!({"script": "a b"}), INVALID, "not valid JavaScript");
    browser.fails("evaluate", json!({"script": "JSON.parse('{')"}), "runtime 500", "the script failed: SyntaxError");
    browser.evaluate("p.hidden = true; p.append('x'.repeat(2e6))");
    browser.fails("read", json!({"css": "p"}), INVALID, "`offset` and `limit`");
}
