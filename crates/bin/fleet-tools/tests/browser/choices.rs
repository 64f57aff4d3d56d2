//! Which of several similar elements a tool uses, and what its result says about that.

use serde_json::{Value, json};

use super::Browser;

const INVALID: &str = "validation 400";
const MISSING: &str = "runtime 404";

/// A table with a button in each row. A button's id is the text of its row.
fn invoices(numbers: &[&str]) -> String {
    let row = |number| format!("<tr><td>{number}<td><button id='{number}' onclick='document.title = id'>Pay</button>");
    format!("<table>{}</table>", numbers.iter().map(row).collect::<String>())
}

/// The id of the element that `read` chooses without waiting.
#[track_caller]
fn id_of(browser: &mut Browser, mut arguments: Value) -> Value {
    (arguments["attribute"], arguments["timeoutSeconds"]) = ("id".into(), 0.into());
    browser.call("read", arguments)["value"].take()
}

#[test]
#[ignore = "needs chromium"]
fn whole_text_matches_in_any_case_and_with_marks() {
    let mut browser = Browser::start();
    let table = invoices(&["INV-100", "INV-10.5", "INV-10-B", "INV-10", "INV-70"]);
    browser.show(&format!(
        "<table><tr><td>{}</table>
        <button>Mark as unpaid</button> <button id=paid>Mark as paid</button> <p>10.50<p>1,10<p id=ten>10 EUR</p>
        <a href=#><b>Delete</b> all</a> <a href=# id=delete>Delete</a> <p><mark>Ann</mark>a<p id=ann>Ann<br>Lee</p>
        <label>Name of the firm <input></label> <label>Name: * <input id=name></label>
        <p>Status: <b id=open>Open</b></p> <a href=#>&gt;&gt;</a> <a href=# id=next>&gt;</a> <p id=done>Done.</p>
        <button>Print all</button> <button id=print><i aria-hidden=true>printer</i> Print</button>",
        table.replace("</table>", "<tr><td>INV-7<td>Settled</table>")
    ));
    let pay = r#"tr:has-text("INV-10") >> text=Pay"#;
    let result = browser.call("click", json!({"selector": pay}));
    let element = json!({"role": "button", "name": "Pay", "selector": "#INV-10", "row": "INV-10 Pay"});
    assert_eq!((&result["title"], &result["element"]), (&json!("INV-10"), &element));
    let cases = [
        (json!({"role": "button", "name": "mark  as PAID"}), "paid"),
        (json!({"css": "p", "text": "10 eur"}), "ten"),
        (json!({"text": "Delete"}), "delete"),
        (json!({"text": "Ann"}), "ann"),
        (json!({"label": "Name"}), "name"),
        (json!({"text": "Open"}), "open"),
        (json!({"text": ">"}), "next"),
        (json!({"text": "Done", "strict": false}), "done"),
        (json!({"selector": "text=/unpa|as paid/ >> nth=1"}), "paid"),
        (json!({"role": "button", "name": "Print"}), "print"),
    ];
    for (arguments, id) in cases {
        assert_eq!(id_of(&mut browser, arguments.clone()), id, "{arguments}");
    }
    browser.show(&table.replace("</table>", "<tr><td>INV-7<td>Settled</table>"));
    let settled = json!({"selector": r#"tr:has-text("INV-7") >> text=Pay"#, "timeoutSeconds": 0});
    browser.fails("click", settled, MISSING, "no element matches");
    assert_eq!(browser.text(r#"tr:has-text("INV-7") >> td >> nth=1"#), "Settled");
    assert_eq!(browser.call("read", json!({"selector": pay, "all": true}))["count"], 1);
}

#[test]
#[ignore = "needs chromium"]
fn part_of_a_text_is_missing_and_listed_as_similar() {
    let mut browser = Browser::start();
    let pay = json!({"selector": r#"tr:has-text("INV-10") >> text=Pay"#});
    let cases = [
        ("<a href=#>INV-100</a> <a href=#>INV-101</a>".to_owned(), json!({"text": "INV-10"}), r#"link "INV-101""#),
        (invoices(&["INV-100", "INV-2"]), pay.clone(), r#"in "INV-100 Pay""#),
        (invoices(&["INV-10-B"]), pay, r#"in "INV-10-B Pay""#),
        ("<a href=#>INV-10-B</a>".to_owned(), json!({"text": "INV-10"}), r#"link "INV-10-B""#),
        (
            "<button>Delete all</button>".to_owned(),
            json!({"role": "button", "name": "Delete"}),
            r#"button "Delete all""#,
        ),
        ("<button><b>Delete</b> all</button>".to_owned(), json!({"text": "Delete"}), "similar: "),
        ("<button>Do not approve</button>".to_owned(), json!({"text": "Approve"}), r#"button "Do not approve""#),
        ("<label>Last name <input></label>".to_owned(), json!({"label": "Name"}), r#"textbox "Last name""#),
    ];
    for (page, mut arguments, similar) in cases {
        browser.show(&format!("<title>none</title><body onclick='document.title = 1'>{page}"));
        arguments["timeoutSeconds"] = 0.into();
        let message = browser.fails("click", arguments, MISSING, similar).message;
        assert!(message.contains(r#"title: "none""#), "{message}");
    }
    let spaced = "Not <span style='padding: 2px'>paid</span>";
    for page in ["Not paid", spaced, "Not <b>paid</b>", "<span>Un</span><span>paid</span>", "<i>Paid</i> in part"] {
        browser.show(&format!("<p>{page}</p>"));
        let result = browser.call("wait", json!({"text": "Paid", "optional": true, "timeoutSeconds": 0}));
        assert_eq!(result["found"], false, "{page}");
    }
    browser.fails("click", json!({"role": "button", "name": null}), INVALID, "`name` is null");
    browser.fails("wait", json!({"text": null}), INVALID, "`text` is null");
}

#[test]
#[ignore = "needs chromium"]
fn button_or_link_matches_only_with_its_whole_text() {
    let mut browser = Browser::start();
    let cases = [
        ("<button style='display: flex; gap: 4px'><span>Delete</span> <span>all</span></button>", "Delete all"),
        ("<div><button>Delete<br>all</button></div>", "Delete all"),
        ("<button><span style='margin-right: 4px'>Do not</span><span>delete</span></button>", "Do notdelete"),
        ("<button>Delete <b style='display: inline-block'>3</b></button>", "Delete 3"),
        ("<a href=# role=button><p>Delete</p><p>your account</p></a>", "Delete your account"),
    ];
    let selectors = ["text=Delete", "role=button[name='Delete' i]", "button:has-text('Delete')"];
    for (page, name) in cases {
        browser.show(page);
        let usable = if page.starts_with("<a") { &selectors[..2] } else { &selectors[..] };
        for selector in usable {
            let arguments = json!({"selector": selector, "timeoutSeconds": 0});
            browser.fails("click", arguments, MISSING, &format!(r#"similar: button "{name}""#));
        }
        browser.call("click", json!({"text": name}));
    }

    browser.show(
        "<button style='display: flex'><i aria-hidden=true>bin</i><span id=icon>Delete</span></button>
        <a href=#><h3 id=card>Order 5</h3><p>Open</p></a> <button>&gt; 100</button> <p>-<b>100</b></p>",
    );
    assert_eq!(id_of(&mut browser, json!({"text": "Delete"})), "icon");
    assert_eq!(id_of(&mut browser, json!({"text": "Order 5"})), "card");
    assert_eq!(id_of(&mut browser, json!({"selector": "a:has-text('Order 5') >> h3"})), "card");
    browser.fails("click", json!({"text": "100", "timeoutSeconds": 0}), MISSING, r#"button "> 100""#);
}

#[test]
#[ignore = "needs chromium"]
fn record_has_a_text_only_if_that_is_whole() {
    let mut browser = Browser::start();
    let pay = "<button id=pay>Pay</button>";
    let arguments = |text| json!({"selector": format!(".record:has-text('{text}') >> text=Pay"), "timeoutSeconds": 0});
    let records = |content| {
        [format!("<table><tr class=record><td>{content}<td>{pay}</table>"), format!("<li class=record>{content} {pay}")]
    };
    let others = [
        ("Mary Ann Lee", "Ann Lee"),
        ("<mark>Ann Lee</mark> Smith", "Ann Lee"),
        ("-100", "100"),
        ("<span hidden>100</span>-<b>100</b>", "100"),
    ];
    for (content, text) in others {
        for page in records(content) {
            browser.show(&page);
            browser.fails("click", arguments(text), MISSING, r#"similar: button "Pay" in "#);
        }
    }
    for content in ["ann lee", "<b>Ann</b> Lee", "Ann Lee<br>Paris", "Name: <b>Ann Lee</b>", "7 <a href=#>Ann Lee</a>"]
    {
        for page in records(content) {
            browser.show(&page);
            assert_eq!(id_of(&mut browser, arguments("Ann Lee")), "pay", "{page}");
        }
    }
}

#[test]
#[ignore = "needs chromium"]
fn several_matches_need_an_index() {
    let mut browser = Browser::start();
    let frames = "<iframe srcdoc='<p>a'></iframe><iframe srcdoc='<p>b'></iframe>";
    let list = "<select><option value=1>Lee<option value=2>Lee</select>";
    browser.show(&format!("<title>none</title>{}<button hidden>Pay</button>{frames}{list}", invoices(&["A", "B"])));
    let both = r#"2 elements match `text=Pay`: button "Pay" in "A Pay" at `#A`, button "Pay" in "B Pay" at `#B`"#;
    for tool in ["click", "hover", "read", "screenshot", "download"] {
        let failure = browser.fails(tool, json!({"text": "Pay", "timeoutSeconds": 0}), INVALID, both);
        assert!(failure.message.contains(r#"title: "none""#), "{}", failure.message);
    }
    assert_eq!(id_of(&mut browser, json!({"text": "Pay", "index": 1})), "B");
    browser.fails("read", json!({"frame": "iframe", "timeoutSeconds": 0}), INVALID, "2 elements match");
    browser.fails("select", json!({"css": "select", "value": "Lee"}), INVALID, "has 2 options");

    assert_eq!(browser.call("wait", json!({"text": "Pay", "strict": true}))["found"], true);
    let enabled = json!({"text": "Pay", "state": "enabled", "optional": true, "timeoutSeconds": 0});
    browser.fails("wait", enabled, INVALID, both);
}

#[test]
#[ignore = "needs chromium"]
fn text_is_matches_the_whole_text_anywhere_in_css() {
    let mut browser = Browser::start();
    browser.show(&(invoices(&["INV-100", "inv-10", "INV-10"]) + "<p id=odd class=a><i id=inner>a) :text-is(</i></p>"));
    let cases = [
        (r#"tr:has(td:text-is("INV-10")) button"#, "INV-10"),
        (r#"tr:has(> :text-is('inv-10')) >> text=Pay"#, "inv-10"),
        (r#"td:text-is("INV-10") + td > button"#, "INV-10"),
        (r#"tr:has(td:has-text("INV-100")):has(button) button:text-is("Pay")"#, "INV-100"),
        (r#":text-is("a) :text-is(")"#, "inner"),
        (r#"p:has-text("a) :text-is(").a"#, "odd"),
        (r#"tr:has-text(/v\-100/i) button"#, "INV-100"),
        (r#"tr:has(:text-is("Pay")):has(:text-is("INV-10")) button"#, "INV-10"),
        (r#"tr:has(:text-is("inv-10")):has(:text-is("Pay")) >> text=Pay"#, "inv-10"),
        (r#"tr:has-text("Pay"):has-text("INV-100") button"#, "INV-100"),
        (r#"p:has(i):has-text("a) :text-is("):has-text(/text-is/)"#, "odd"),
    ];
    for (selector, id) in cases {
        assert_eq!(id_of(&mut browser, json!({"selector": selector})), id, "{selector}");
    }
    browser.fails("read", json!({"selector": "td:text-is('INV')", "timeoutSeconds": 0}), MISSING, "no element");
    let both = "tr:has(:text-is('INV-10')):has(:text-is('INV-100'))";
    browser.fails("read", json!({"selector": both, "timeoutSeconds": 0}), MISSING, "no element");
    let nested = format!("{}:text-is('a'){}", ":has(".repeat(1_000), ")".repeat(1_000));
    for selector in ["td:text-is(a)", "td:text-is('a'", "td:text-is('a'), p", "td:not(:text-is('a'))", &nested] {
        browser.fails("read", json!({"selector": selector}), INVALID, "not a valid selector");
    }
}

#[test]
#[ignore = "needs chromium"]
fn label_without_for_names_the_adjacent_field() {
    let mut browser = Browser::start();
    browser.show(
        "<div><label>Wrapped</label><div><input id=wrapped></div></div>
        <div><label>Left</label><input id=left><label for=gone>Right</label><select id=right></select></div>
        <div><input id=floating><label>Floating</label><br><input id=second><label>Second</label></div>
        <div><input type=checkbox id=red><label>Red</label><input type=checkbox id=blue><label>Blue</label></div>
        <table><tr><td><label>Street</label><td><input id=street><tr><th>City:<td><input id=city></table>
        <table><tr><td><label>From</label><td><label>Until</label><tr><td><input id=from><td><input id=until></table>
        <label>Code <input id=code></label>
        <div><label>Status</label><p style='height: 200px'>Open</p><input></div>",
    );
    for label in
        ["Wrapped", "Left", "Right", "Floating", "Second", "Red", "Blue", "Street", "City", "From", "Until", "Code"]
    {
        assert_eq!(id_of(&mut browser, json!({"label": label})), label.to_lowercase());
    }
    assert_eq!(id_of(&mut browser, json!({"role": "textbox", "name": "Street"})), "street");
    let typed = browser.call("type", json!({"text": "Wrapped", "value": "Ada"}));
    assert_eq!(typed["element"], json!({"role": "textbox", "name": "Wrapped", "selector": "#wrapped"}));
    browser.fails("type", json!({"label": "Status", "value": "a", "timeoutSeconds": 0}), MISSING, "no element");
}

#[test]
#[ignore = "needs chromium"]
fn slots_put_their_text_where_it_is_shown() {
    let mut browser = Browser::start();
    let shadow = |content: &str| format!("<template shadowrootmode=open>{content}</template>");
    browser.show(&format!(
        "<x-button onclick='document.title += 1'>{}Submit order</x-button>
        <x-card>{}<span slot=total>42 EUR</span><span slot=none>unused</span></x-card><x-field>{}City</x-field>",
        shadow("<button><slot></slot></button>"),
        shadow("<style>p {}</style><div>Total: <slot name=total></slot> net</div><p><slot name=note>No note</slot><b hidden>x</b></p>"),
        shadow("<label for=city><slot></slot></label><input id=city>"),
    ));
    browser.call("click", json!({"role": "button", "name": "Submit order"}));
    assert_eq!(browser.call("click", json!({"text": "Submit order"}))["title"], "11");
    assert_eq!(browser.text("x-card"), "Total: 42 EUR net\n\nNo note");
    assert_eq!(browser.text("text=42 EUR"), "42 EUR");
    assert_eq!(browser.call("read", json!({}))["value"], "Submit order\nTotal: 42 EUR net\n\nNo note\nCity");
    assert_eq!(id_of(&mut browser, json!({"label": "City"})), "city");
}

#[test]
#[ignore = "needs chromium"]
fn closing_dialog_does_not_receive_a_second_click() {
    let mut browser = Browser::start();
    browser.show(
        "<button onclick=\"document.title += 'page'\">Save</button><dialog id=own>
        <button onclick=\"document.title += 'dialog,'; setTimeout(() => own.close(), 700)\">Save</button></dialog><script>own.showModal()</script>",
    );
    browser.call("click", json!({"text": "Save"}));
    assert_eq!(browser.call("click", json!({"text": "Save"}))["title"], "dialog,page");
}

#[test]
#[ignore = "slow: needs chromium"]
fn element_in_a_modal_dialog_wins_over_its_twin() {
    let mut browser = Browser::start();
    let page = "<h1>Orders</h1><button style='position: fixed; bottom: 0'>Delete</button><p style='height: 2000px'></p><button>Delete</button>";
    let content = "<h1>Sure?</h1><button onclick=\"document.title = 'dialog'\">Delete</button>";
    let dialogs = [
        format!("<dialog id=own>{content}</dialog><script>own.showModal()</script>"),
        format!(
            "<dialog id=top1>{content}</dialog><dialog id=low><button>Delete</button></dialog><script>low.showModal(); top1.showModal()</script>"
        ),
        format!("<div style='position: fixed; inset: 0'><div>{content}</div></div>"),
        format!(
            "<div style='position: fixed; inset: 0'></div><div style='position: fixed; inset: 30%'>{content}</div>"
        ),
    ];
    for dialog in dialogs {
        browser.show(&format!("{page}{dialog}"));
        let result = browser.call("click", json!({"role": "button", "name": "Delete"}));
        assert_eq!((&result["title"], browser.text("h1 >> nth=0")), (&json!("dialog"), json!("Orders")), "{dialog}");
    }
    let slotted = "<template shadowrootmode=open><button><slot></slot></button></template>Delete";
    browser.show(&format!(
        "{page}<div style='position: fixed; inset: 0'></div><div style='position: fixed; inset: 30%'><x-b>{slotted}</x-b></div>"
    ));
    let result = browser.call("hover", json!({"text": "Delete"}));
    assert!(result["element"]["selector"].to_string().contains("x-b"), "{result}");
    browser.show(&format!("{page}<dialog open>{content}</dialog>"));
    browser.fails("click", json!({"text": "Delete", "timeoutSeconds": 0}), INVALID, "3 elements match");
}
