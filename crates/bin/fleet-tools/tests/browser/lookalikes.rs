//! Pages on which a wrong element looks like the right one: other records, guessed labels, dialogs and plain text.

use serde_json::json;

use super::Browser;

const INVALID: &str = "validation 400";
const MISSING: &str = "runtime 404";
const BACKDROP: &str = "<div style='position: fixed; inset: 0'></div>";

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
        let result = browser.call("check", json!({"label": "Write"}));
        assert_eq!(result["element"]["selector"], "#write", "{page}");
    }
    browser.show(&format!("<label>Rights</label>{read}<label>Read</label>{write}<label>Write</label><input>"));
    browser.fails("check", json!({"label": "Read", "timeoutSeconds": 0}), MISSING, "no element");
}

#[test]
#[ignore = "needs chromium"]
fn adjacent_label_counts_like_a_declared_one() {
    let mut browser = Browser::start();
    browser.show(
        "<table><tr><td>Discount<td><input aria-label=Quantity><tr><td>Customer<td><input></table>
        <label>Discount: <input id=discount></label><label>Customer <input></label>",
    );
    let discount = browser.call("type", json!({"label": "Discount", "value": 5}));
    assert_eq!(discount["element"]["selector"], "#discount");
    browser.fails("type", json!({"label": "Customer", "value": 5, "timeoutSeconds": 0}), INVALID, "2 elements match");
}

#[test]
#[ignore = "needs chromium"]
fn other_record_does_not_supply_a_missing_button() {
    let mut browser = Browser::start();
    let pay = "<button>Pay</button>";
    let cases = [
        ("tr", format!("<table><tr><td>Menu<td><table><tr><td>INV-10<td>paid<tr><td>INV-11<td>{pay}</table></table>")),
        ("tr", format!("<table><tr><td><span>INV-10</span>0<td>{pay}</table>")),
        ("div", format!("<div><div><p>INV-10<p>paid</div><div><p>INV-100<p>{pay}</div></div>")),
        ("div", format!("<div><div>INV-10 paid</div><section>INV-11 {pay}</section></div>")),
        ("div", format!("<div><div class=paid><div>INV-10</div></div><div class=open>INV-11 {pay}</div></div>")),
    ];
    let arguments = |tag| json!({"selector": format!("{tag}:has-text('INV-10') >> text=Pay"), "timeoutSeconds": 0});
    for (tag, page) in cases {
        browser.show(&page);
        browser.fails("click", arguments(tag), MISSING, "no element matches");
    }
    browser.show(&format!("<table><tr><td>INV-10<td>paid<tr><td>Replaces INV-10<td>{pay}</table>"));
    browser.fails("click", arguments("tr"), MISSING, r#"similar: button "Pay" in "Replaces INV-10 Pay""#);
    browser.show(&format!("<table><tr><td>INV-10<td>paid<tr><td>INV-11<td>INV-10<td>{pay}</table>"));
    browser.fails("click", arguments("tr"), INVALID, "2 elements match the container");

    browser.show(&format!("<div><div class=card><div>INV-10</div><div>{pay}</div></div></div>"));
    browser.fails("click", arguments("div"), MISSING, "name the record");
    for selector in [".card:has-text('INV-10') >> text=Pay", "div:has-text('INV-10').card >> text=Pay"] {
        assert_eq!(browser.text(selector), "Pay");
    }
}

#[test]
#[ignore = "needs chromium"]
fn dialog_hides_a_field_but_a_wallpaper_does_not() {
    let mut browser = Browser::start();
    let typing = json!({"label": "Name", "value": "Ada", "timeoutSeconds": 0});
    let page = "<label>Name <input id=page></label>";
    for (position, label) in [("fixed", "Name *"), ("absolute", "Name")] {
        browser.show(&format!(
            "{page}{BACKDROP}<div style='position: {position}; top: 99px'><label>{label} <input id=own></label></div>"
        ));
        assert_eq!(browser.call("type", typing.clone())["element"]["selector"], "#own", "{label}");
    }
    browser.show(&format!("{page}{BACKDROP}<label style='position: fixed; top: 99px'>Last name <input></label>"));
    browser.fails("type", typing.clone(), "timeout 408", "is behind a dialog");
    for level in [-1, 0] {
        browser.show(&format!(
            "<div style='position: fixed; inset: 0; z-index: {level}'></div><main style='position: relative'>{page}</main>
            <input style='position: fixed; bottom: 20px' placeholder=Name>"
        ));
        browser.fails("type", typing.clone(), INVALID, "2 elements match");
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
        let result = browser.call("type", json!({"label": "Name", "value": "Ada"}));
        assert_eq!(result["element"]["selector"], expected, "{content}");
    }
}
