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

/// The id of the element that `read` chooses without waiting. The choice must leave no doubt.
#[track_caller]
fn id_of(browser: &mut Browser, mut arguments: Value) -> Value {
    (arguments["attribute"], arguments["timeoutSeconds"]) = ("id".into(), 0.into());
    let mut result = browser.call("read", arguments.clone());
    assert_eq!(result["warnings"], Value::Null, "{arguments}");
    result["value"].take()
}

#[test]
#[ignore = "needs chromium"]
fn whole_texts_win_over_words_and_words_over_fragments() {
    let mut browser = Browser::start();
    let table = invoices(&["INV-100", "INV-10.5", "INV-10-B", "INV-10 copy", "INV-10", "INV-70"]);
    browser.show(&format!(
        "<table><tr><td>{}</table>
        <button>Mark as unpaid</button> <button id=paid>Mark as paid</button> <p>10.50<p>1,10<p id=ten>10 EUR
        <a href=#><b>Delete</b> all</a> <a href=# id=delete>Delete</a> <p><mark>Ann</mark>a<p id=ann>Ann Lee</p>
        <label>Name of the firm <input></label> <label>Name: * <input id=name></label>
        <button>Inboxes</button> <button id=inbox>Inbox<span>3</span></button>
        <button>Print all</button> <button id=print><i aria-hidden=true>printer</i> Print</button>",
        table.replace("</table>", "<tr><td>INV-7<td>Settled</table>")
    ));
    let pay = r#"tr:has-text("INV-10") >> text=Pay"#;
    let result = browser.call("click", json!({"selector": pay, "strict": true}));
    let element = json!({"role": "button", "name": "Pay", "selector": "#INV-10", "row": "INV-10 Pay"});
    assert_eq!((&result["title"], &result["element"]), (&json!("INV-10"), &element));
    let cases = [
        (json!({"role": "button", "name": "Paid"}), "paid"),
        (json!({"css": "p", "text": "10"}), "ten"),
        (json!({"text": "Delete"}), "delete"),
        (json!({"text": "Ann"}), "ann"),
        (json!({"label": "Name"}), "name"),
        (json!({"role": "button", "name": "Inbox", "strict": true}), "inbox"),
        (json!({"role": "button", "name": "Print"}), "print"),
    ];
    for (arguments, id) in cases {
        assert_eq!(id_of(&mut browser, arguments.clone()), id, "{arguments}");
    }
    browser.show(&table.replace("</table>", "<tr><td>INV-7<td>Settled</table>"));
    let settled = json!({"selector": r#"tr:has-text("INV-7") >> text=Pay"#, "timeoutSeconds": 0});
    browser.fails("click", settled, MISSING, "no element matches");
    assert_eq!(browser.text(r#"tr:has-text("INV-7") >> td >> nth=1"#), "Settled");
    assert_eq!(browser.call("read", json!({"selector": pay, "all": true}))["count"], 5);
}

#[test]
#[ignore = "slow: needs chromium"]
fn exact_match_wins_although_it_appears_later() {
    let mut browser = Browser::start();
    browser.show("<button onclick='document.title = id' id=all>Delete all</button>");
    let delete = json!({"role": "button", "name": "Delete"});
    browser
        .evaluate("setTimeout(() => all.after(Object.assign(all.cloneNode(), {id: 'one', innerText: 'Delete'})), 700)");
    assert_eq!(browser.call("click", delete.clone())["title"], "one");
    browser.evaluate("one.remove()");
    let partial = browser.call("click", delete);
    assert_eq!((&partial["title"], &partial["element"]["name"]), (&json!("all"), &json!("Delete all")));
}

#[test]
#[ignore = "needs chromium"]
fn doubtful_match_is_a_warning_or_with_strict_an_error() {
    let mut browser = Browser::start();
    let frames = "<iframe srcdoc='<p>a'></iframe><iframe srcdoc='<p>b'></iframe>";
    browser.show(&format!(
        "<title>none</title>{}<button hidden>Pay</button><a href=#>Unpaid</a>{frames}",
        invoices(&["A", "B"])
    ));
    let list =
        r#"2 elements match `text=Pay` equally well: button "Pay" in "A Pay" at `#A`, button "Pay" in "B Pay" at `#B`"#;
    for tool in ["click", "hover", "read", "wait", "screenshot", "download"] {
        let failure = browser.fails(tool, json!({"text": "Pay", "strict": true, "timeoutSeconds": 0}), INVALID, list);
        assert!(failure.message.contains(r#"title: "none""#), "{}", failure.message);
    }
    let first = browser.call("click", json!({"text": "Pay"}));
    assert_eq!((&first["title"], &first["warnings"]), (&json!("A"), &json!([format!("{list}; the first was used")])));
    assert_eq!(id_of(&mut browser, json!({"text": "Pay", "index": 1, "strict": true})), "B");

    let inside = browser.call("read", json!({"text": "Paid", "timeoutSeconds": 0}));
    assert_eq!(
        inside["warnings"][0],
        r#"`text=Paid` matches only inside a word or number: link "Unpaid" at `body > a`"#
    );
    browser.fails("click", json!({"text": "Paid", "strict": true, "timeoutSeconds": 0}), MISSING, r#"link "Unpaid""#);

    let framed = browser.call("read", json!({"frame": "iframe", "css": "p"}));
    assert!(framed["warnings"][0].to_string().contains("2 elements match `iframe`"), "{framed}");
    browser.fails("read", json!({"frame": "iframe", "strict": true, "timeoutSeconds": 0}), INVALID, "2 elements match");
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
        (r#"p:has-text("a)").a"#, "odd"),
        (r#"tr:has(:text-is("Pay")):has(:text-is("INV-10")) button"#, "INV-10"),
        (r#"tr:has(:text-is("inv-10")):has(:text-is("Pay")) >> text=Pay"#, "inv-10"),
        (r#"tr:has-text("Pay"):has-text("INV-100") button"#, "INV-100"),
        (r#"p:has(i):has-text("a)"):has-text("text-is")"#, "odd"),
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
        <div><label>Code</label><input></div> <label>Code <input id=code></label>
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
    browser.call("click", json!({"role": "button", "name": "Submit order", "strict": true}));
    assert_eq!(browser.call("click", json!({"text": "Submit order", "strict": true}))["title"], "11");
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
        let result = browser.call("click", json!({"role": "button", "name": "Delete", "strict": true}));
        assert_eq!((&result["title"], browser.text("h1")), (&json!("dialog"), json!("Orders")), "{dialog}");
    }
    let slotted = "<template shadowrootmode=open><button><slot></slot></button></template>Delete";
    browser.show(&format!(
        "{page}<div style='position: fixed; inset: 0'></div><div style='position: fixed; inset: 30%'><x-b>{slotted}</x-b></div>"
    ));
    let result = browser.call("hover", json!({"text": "Delete", "strict": true}));
    assert!(result["element"]["selector"].to_string().contains("x-b"), "{result}");
    browser.show(&format!("{page}<dialog open>{content}</dialog>"));
    browser.fails("click", json!({"text": "Delete", "strict": true, "timeoutSeconds": 0}), INVALID, "3 elements match");
}
