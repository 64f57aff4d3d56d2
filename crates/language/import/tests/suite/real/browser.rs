//! Nodes for forms, dialogs and cookies, in Chromium.

use serde_json::{Value, json};

use super::{check, run};

const PAGE: &str = "data:text/html,<form id=f onsubmit='document.title = new URLSearchParams(new FormData(this)); return false'>\
    <label>Name <input name=name value=Ms.></label><input name=id type=hidden value=7><input name=key type=password value=k>\
    <select name=size><option value=s>Small<option value=l>Large</select><input class='a>b' name=gift type=checkbox>\
    <input name=pay type=radio value=card checked><input name=pay type=radio value=cash>\
    <button type=button>Cancel</button><button>Send</button></form>";

fn open() -> Value {
    json!(["LaunchBrowser", {"url": PAGE}])
}

#[test]
#[ignore = "needs fleet-tools and Chromium"]
fn form_is_filled_and_submitted() {
    let mapping = json!({"[name=size]": "Large", "[name=gift]": "yes", "[value=cash]": true, "[name=key]": 40_716_543_298.0, " ": "x"});
    let nodes = json!({
        "open": open(),
        "name": ["FormField", {"selector": "[name=name]", "value": "Ada", "clear_first": false}],
        "empty": ["FormField", {"selector": "", "fields_in": "{{name.fields_out}}"}],
        "first": ["FormFiller", {"fields_in": "{{empty.fields_out}}"}],
        "rest": ["FormFiller", {"field_mapping": mapping.to_string(), "auto_submit": true, "wait_between_fields": 5}],
        "sent": ["BrowserEvaluate", {"script": "document.title"}],
    });
    let sent = "name=Ms.Ada&id=7&key=40716543298&size=l&gift=on&pay=cash";
    check(nodes, &json!({"first.form_data": {"[name=name]": "Ada"}, "rest.fields_filled": 4, "sent.result": sent}));
    let missing = json!(["FormFiller", {"field_mapping": {"#none": "x"}, "timeout": 100, "auto_submit": true}]);
    assert!(run(json!({"open": open(), "fill": missing}), "").error().contains("#none"));
}

#[test]
#[ignore = "needs fleet-tools and Chromium"]
fn detected_selectors_lead_to_their_fields() {
    let nodes = json!({
        "open": open(),
        "find": ["DetectForms", {"output_variable": "found"}],
        "radio": ["GetAttribute", {"selector": "{{found.fields[5].selector}}", "attribute": "value"}],
        "button": ["ExtractText", {"selector": "{{find.forms[0].submit_selector}}"}],
    });
    let name = json!({
        "selector": "[name=\"name\"]", "type": "text", "name": "name", "label": "Name", "placeholder": null,
        "required": false, "value": "Ms.", "options": [], "id": null, "autocomplete": null,
    });
    let expected = json!({
        "find.form_count": 1, "find.field_count": 6, "find.forms[0].id": "f", "find.fields[0]": name,
        "find.fields[1].value": "", "find.fields[2].options": ["Small", "Large"], "radio.value": "cash", "button.text": "Send",
    });
    check(nodes, &expected);
}

#[test]
#[ignore = "needs fleet-tools and Chromium"]
fn dialogs_get_the_answer_of_their_node() {
    let page = "data:text/html,<button id=ask onclick='document.title = prompt(`Name?`)'>a</button>\
        <button id=later onclick='setTimeout(() => document.title += confirm(`Sure?`), 200)'>b</button>";
    let (open, accept) = (json!(["LaunchBrowser", {"url": page}]), json!(["BrowserAlertHandle", {"timeout": 500}]));
    let nodes = json!({
        "open": open,
        "ask": ["BrowserAlertHandle", {"trigger_selector": "#ask", "prompt_text": "Ada"}],
        "later": ["BrowserAlertHandle", {"trigger_selector": "#later", "timeout": 600_000}],
        "title": ["BrowserEvaluate", {"script": "document.title"}],
    });
    let expected = json!({"ask.message": "Name?", "later.dialog_type": "confirm", "title.result": "Adatrue"});
    check(nodes, &expected);
    assert!(run(json!({"open": open, "wait": accept}), "").error().starts_with("TimeoutError: no dialog appeared"));
    let nodes = json!({"open": open, "click": ["ClickElement", {"selector": "#ask"}], "too_late": accept});
    assert!(run(nodes, "").error().contains("the page asked a question"));
}

#[test]
#[ignore = "needs fleet-tools and Chromium"]
fn selector_takes_the_first_match_of_a_part() {
    let page = "data:text/html,<div><p>INV-100 (it's open) <b>Pay now</b><p>INV-10 <b>Pay</b></div>";
    let text = |selector: &str| json!(["ExtractText", {"selector": selector}]);
    let nodes = json!({
        "open": ["LaunchBrowser", {"url": page}],
        "first": text("b"),
        "part": text("p:has-text('inv-10') >> text=pay"),
        "marks": text(r#"p:has-text("(it's") b"#),
    });
    check(nodes, &json!({"first.text": "Pay now", "part.text": "Pay now", "marks.text": "Pay now"}));
}

#[test]
#[ignore = "needs fleet-tools and Chromium"]
fn cookies_are_exported_deleted_and_imported() {
    let set = |name: &str| json!(["CookieManagement", {"operation": "set", "cookie_name": name, "cookie_value": 7, "domain": "shop.example"}]);
    let nodes = json!({
        "open": open(), "a": set("a"), "b": set("b"),
        "export": ["CookieManagement", {"operation": "export"}],
        "clear": ["CookieManagement", {"operation": "delete_all"}],
        "import": ["CookieManagement", {"operation": "import", "cookies_json": "{{export.cookies}}"}],
        "delete": ["CookieManagement", {"operation": "delete", "cookie_name": "a"}],
        "empty": ["SetVariable", {"variable_name": "none", "value": ""}],
        "get": ["CookieManagement", {"cookie_name": "{{none}}"}],
    });
    check(
        nodes,
        &json!({"clear.count": 2, "import.count": 2, "get.count": 1, "get.cookie.name": "b", "get.cookie.value": "7"}),
    );
}

#[test]
#[ignore = "needs fleet-tools and Chromium"]
fn scraped_rows_are_all_those_of_the_page() {
    let rows = [["a", "10"], ["b", "20"], ["Total", "30"], ["c", "5"], ["d", "6"], ["Total", "11"]];
    let body = rows.map(|[item, amount]| format!("<tr><td>{item}<td>{amount}")).concat();
    let url = format!("data:text/html,<table><thead><tr><th>item<th>amount<tbody>{body}</table>");
    let nodes = json!({"open": ["LaunchBrowser", {"url": url}], "table": ["TableScraper"]});
    check(nodes, &json!({"table.data": rows.map(|[item, amount]| json!({"item": item, "amount": amount}))}));
}
