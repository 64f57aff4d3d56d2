//! Pages on which a wrong element looks like the right one: other records, guessed labels, dialogs and plain text.

use serde_json::{Value, json};

use super::Browser;

const MISSING: &str = "runtime 404";
const BACKDROP: &str = "<div style='position: fixed; inset: 0'></div>";

/// The result of a call that does not wait for a better match.
#[track_caller]
fn at_once(browser: &mut Browser, tool: &str, mut arguments: Value) -> Value {
    arguments["timeoutSeconds"] = 0.2.into();
    browser.call(tool, arguments)
}

#[test]
#[ignore = "needs chromium"]
fn box_has_the_label_on_the_side_that_its_line_shows() {
    let mut browser = Browser::start();
    let [read, write] = ["read", "write"].map(|id| format!("<input type=checkbox id={id}>"));
    let clear = [
        format!("<table><tr><td>{read}<td>Read<td>{write}<td>Write</table>"),
        format!("<table><tr><td>Read<td>{read}<td>Write<td>{write}</table>"),
        format!("<label>Rights</label>{read}<label>Read</label>{write}<label>Write</label>"),
        format!("{read}<label>Read</label>{write}<label>Write</label><input>"),
    ];
    for page in clear {
        browser.show(&page);
        let result = browser.call("check", json!({"label": "Write", "strict": true}));
        assert_eq!(result["element"]["selector"], "#write", "{page}");
    }
    browser.show(&format!("<label>Rights</label>{read}<label>Read</label>{write}<label>Write</label><input>"));
    browser.fails("check", json!({"label": "Read", "timeoutSeconds": 0}), MISSING, "no element");
}

#[test]
#[ignore = "needs chromium"]
fn declared_label_wins_over_a_guessed_one() {
    let mut browser = Browser::start();
    browser.show(
        "<table><tr><td>Discount<td><input aria-label=Quantity><tr><td>Customer<td><input></table>
        <label>Discount (%) <input id=discount></label><label>Customer number <input id=number></label>",
    );
    let discount = at_once(&mut browser, "type", json!({"label": "Discount", "value": 5, "strict": true}));
    assert_eq!(discount["element"]["selector"], "#discount");
    let customer = at_once(&mut browser, "type", json!({"label": "Customer", "value": 5}));
    assert_eq!(customer["element"]["selector"], "#number");
    assert!(customer["warnings"][0].to_string().contains("2 elements match"), "{customer}");
}

#[test]
#[ignore = "needs chromium"]
fn other_record_does_not_supply_a_missing_button() {
    let mut browser = Browser::start();
    let pay = "<button>Pay</button>";
    let cases = [
        ("tr", format!("<table><tr><td>Menu<td><table><tr><td>INV-10<td>paid<tr><td>INV-11<td>{pay}</table></table>")),
        ("tr", format!("<table><tr><td>INV-10<td>paid<tr><td>Replaces INV-10<td>{pay}</table>")),
        ("tr", format!("<table><tr><td><span>INV-10</span>0<td>{pay}</table>")),
        ("div", format!("<div><div><p>INV-10<p>paid</div><div><p>INV-100<p>{pay}</div></div>")),
    ];
    let arguments =
        |tag| json!({"selector": format!("{tag}:has-text('INV-10') >> text=Pay"), "strict": true, "timeoutSeconds": 0});
    for (tag, page) in cases {
        browser.show(&page);
        browser.fails("click", arguments(tag), MISSING, "no element matches");
    }
    browser.show(&format!("<div><div>INV-10</div><div>{pay}</div></div>"));
    assert_eq!(browser.call("read", arguments("div"))["value"], "Pay");
}

#[test]
#[ignore = "needs chromium"]
fn dialog_hides_better_matches_but_a_wallpaper_does_not() {
    let mut browser = Browser::start();
    let typing = json!({"label": "Name", "value": "Ada", "strict": true, "timeoutSeconds": 0});
    let page = "<label>Name <input id=page></label>";
    for (position, label, warns) in
        [("fixed", "Name *", false), ("absolute", "Name", false), ("fixed", "Last name", true)]
    {
        browser.show(&format!(
            "{page}{BACKDROP}<div style='position: {position}; top: 99px'><label>{label} <input id=own></label></div>"
        ));
        let result = browser.call("type", typing.clone());
        assert_eq!((&result["element"]["selector"], result["warnings"].is_array()), (&json!("#own"), warns), "{label}");
    }
    browser.show(&format!("{page}{BACKDROP}"));
    browser.fails("type", typing.clone(), "timeout 408", "is behind a dialog");
    let lenient = at_once(&mut browser, "type", json!({"label": "Name", "value": "Ada"}));
    assert!(lenient["warnings"][0].to_string().contains("is behind a dialog"), "{lenient}");
    for level in [-1, 0] {
        browser.show(&format!(
            "<div style='position: fixed; inset: 0; z-index: {level}'></div><main style='position: relative'>{page}</main>
            <input style='position: fixed; bottom: 20px' placeholder=Name>"
        ));
        browser.fails("type", typing.clone(), "validation 400", "2 elements match");
    }
}

#[test]
#[ignore = "needs chromium"]
fn click_prefers_a_button_to_a_partial_plain_text() {
    let mut browser = Browser::start();
    browser.show(
        "<p><b>Export:</b> 20 rows<p>Next step<br>Submit<p><span id=delete>Delete</span> <span>now</span></p>
        <button id=export>Export CSV</button><button id=submit>Submit order</button><button>Delete all</button>",
    );
    for text in ["export", "submit", "delete"] {
        let result = at_once(&mut browser, "hover", json!({"text": text, "strict": true}));
        assert_eq!(result["element"]["selector"], format!("#{text}"));
    }
}

#[test]
#[ignore = "needs chromium"]
fn component_does_not_change_the_text_around_it() {
    let mut browser = Browser::start();
    let contents = [
        "<table><tr><th>Debit<th>Credit<th>\n<tr> <td>10<td><td>@<tr><td><td>20<td>@<tr><td><td>30<td>a</table>",
        "<div style='text-transform: capitalize'>it's in progress @</div>",
        "<details><summary>Total 5 @</summary>Old total 9<p>Older</details>",
        "a <br><br> b @",
        "a<svg style='display: block'>\n<path/>\n</svg>@",
    ];
    for content in contents {
        let [plain, composed] = ["<span>x</span>", "<x-a><template shadowrootmode=open>x</template></x-a>"]
            .map(|part| content.replace('@', part));
        browser.show(&format!("<div id=plain>{plain}</div><div id=composed>{composed}</div>"));
        assert_eq!(browser.text("#composed"), browser.evaluate("plain.innerText"), "{content}");
    }
}

#[test]
#[ignore = "slow: needs chromium"]
fn short_message_counts_although_it_matches_in_part() {
    let mut browser = Browser::start();
    browser.show(
        "<button onclick=\"note.append('Created INV-2031'); setTimeout(() => note.innerText = '', 1900)\">Save</button>
        <p id=note></p>",
    );
    for (tool, member, expected) in [("wait", "found", json!(true)), ("read", "value", json!("Created INV-2031"))] {
        browser.call("click", json!({"text": "Save"}));
        assert_eq!(browser.call(tool, json!({"text": "Created INV", "timeoutSeconds": 5}))[member], expected);
    }
}

#[test]
#[ignore = "needs chromium"]
fn neighbor_of_the_same_build_may_be_another_record() {
    let mut browser = Browser::start();
    let selector = "div:has-text('INV-10') >> text=Pay";
    let strict = json!({"selector": selector, "strict": true, "timeoutSeconds": 0});
    let doubtful = [
        "<div><p>INV-10<p>paid</div><div><p>INV-11<p><button>Pay</button></div>",
        "<div class='card paid'><div>INV-10</div></div><div class=card><div>INV-11</div><button>Pay</button></div>",
        "<div>INV-10 paid</div><div>INV-11 <button>Pay</button></div>",
    ];
    for records in doubtful {
        browser.show(&format!("<div>{records}</div>"));
        browser.fails("click", strict.clone(), MISSING, "may be another record");
        let lenient = at_once(&mut browser, "read", json!({"selector": selector}));
        assert!(lenient["warnings"][0].to_string().contains("may be another record"), "{lenient}");
    }
    let clear = [
        "<div class=head>INV-10</div><div class=body>12 EUR <button>Pay</button></div>",
        "<div><a href=#>INV-10</a></div><div><a href=#>Pay</a></div>",
        "<div>INV-10</div><div>12 EUR</div><div><button>Edit</button><button>Pay</button></div>",
        "<div>INV-10 <button>Pay</button></div><div>INV-11 <button>Pay</button></div>",
    ];
    for parts in clear {
        browser.show(&format!("<div>{parts}</div>"));
        assert_eq!(browser.call("read", strict.clone())["warnings"], Value::Null, "{parts}");
    }
}

#[test]
#[ignore = "needs chromium"]
fn dialog_without_a_backdrop_wins_only_with_a_whole_text() {
    let mut browser = Browser::start();
    let cases = [
        ("inset: 30%", "<label>Name * <input id=own></label>", "#own"),
        ("right: 0", "<label>Name <input id=own></label><script>own.focus()</script>", "#own"),
        ("inset: 30%", "<label>Name of the cookie <input></label>", "#page"),
        ("inset: 30%", "We use cookies", "#page"),
    ];
    for (place, content, expected) in cases {
        browser.show(&format!(
            "<label>Name <input id=page></label><div aria-modal=true style='position: fixed; {place}'>{content}</div>"
        ));
        let result = at_once(&mut browser, "type", json!({"label": "Name", "value": "Ada", "strict": true}));
        assert_eq!(result["element"]["selector"], expected, "{content}");
    }
}
