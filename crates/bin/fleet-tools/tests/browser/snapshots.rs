//! The entries of a snapshot choose their elements in other tools.

use serde_json::{Value, json};

use super::Browser;

/// The elements with an entry have `data-n`, in the order of the entries.
const PAGE: &str = r#"<h1 data-n=0>Invoices</h1><button hidden>Pay</button>
    <table data-n=1><tr><td>INV-10<td><button data-n=2>Pay</button><tr><td>INV-11<td><button data-n=3>Pay</button></table>
    <button data-n=4>PAY</button><button data-n=5><i aria-hidden=true>print</i> Print "all" >> now</button>
    <form data-n=6><label>Password <input data-n=7 type=password value=hunter2 required></label>
    <label>Revealed <input data-n=8 value=hunter2></label><textarea data-n=9>hunter2</textarea>
    <div><label>Name</label> <input data-n=10></div><input data-n=11 aria-label="Name of the firm" disabled>
    <label><input data-n=12 type=checkbox checked style="display: none">Remember</label>
    <select data-n=13 aria-label=Land><option>Peru<option>Chad</select></form>
    <div data-n=14 contenteditable>hunter2</div>
    <div><template shadowrootmode=open><button data-n=15>Pay</button></template></div><button data-n=16>Pay</button>"#;

#[test]
#[ignore = "needs chromium"]
fn each_entry_finds_its_element_and_has_no_content() {
    let mut browser = Browser::start();
    let inner = browser.site.add_foreign("<a data-n=17 href=/>Help</a>");
    browser.show(&format!("{PAGE}<iframe id=help src={inner}></iframe><iframe hidden src={inner}></iframe>"));
    let snapshot = browser.call("snapshot", json!({}));
    assert!(snapshot["count"] == 18 && !snapshot.to_string().contains("hunter2"), "{snapshot}");
    let entries = snapshot["elements"].as_array().unwrap();
    for (number, entry) in entries.iter().enumerate() {
        let mut arguments = json!({"attribute": "data-n"});
        for member in ["role", "name", "exact", "index", "frame"] {
            arguments[member] = entry[member].clone();
        }
        if entry["name"].is_null() {
            arguments.as_object_mut().unwrap().remove("name");
        }
        let found = browser.call("read", arguments);
        assert_eq!((&found["value"], &found["warnings"]), (&json!(number.to_string()), &Value::Null), "{entry}");
    }
    let expected = json!([
        {"role": "button", "name": "Pay", "exact": true, "index": 2, "row": "INV-11 Pay"},
        {"role": "textbox", "name": "Password", "type": "password", "filled": true, "required": true},
        {"role": "checkbox", "name": "Remember", "checked": true},
        {"role": "combobox", "name": "Land", "options": ["Peru", "Chad"]},
        {"role": "link", "name": "Help", "frame": "iframe[id=\"help\"]"},
    ]);
    assert_eq!(json!([3, 7, 12, 13, 17].map(|number| &entries[number])), expected);
    let part = browser.call("snapshot", json!({"css": "table", "offset": 1, "limit": 1}));
    assert_eq!([&part["elements"], &part["count"], &part["more"]], [&json!([entries[2]]), &json!(3), &json!(true)]);

    let editor = "<div contenteditable>hunter2</div>";
    browser.show(&format!(
        "<table><tr><td>Key <i hidden>old</i><td>{editor}<td><button>Copy</button></table>
        <div role=combobox>{editor}</div><p role=spinbutton>hunter2</p>"
    ));
    let snapshot = browser.call("snapshot", json!({}));
    assert!(snapshot["elements"][2]["row"] == "Key Copy" && !snapshot.to_string().contains("hunter2"), "{snapshot}");
}
