//! Scrolling and dragging.

use serde_json::{Value, json};

use super::Browser;

const HTML_DRAG: &str = r#"<p draggable=true ondragstart="event.dataTransfer.setData('text', 'card 7')">Card</p>
    <p id=closed>Closed</p><p id=hidden hidden>Hidden</p><div style="height: 2000px"></div>
    <p id=done ondragover="event.preventDefault()" ondrop="this.append(event.dataTransfer.getData('text'))">Done: </p>"#;

#[test]
#[ignore = "needs chromium"]
fn page_and_its_areas_scroll() {
    let mut browser = Browser::start();
    let area = "<div id=area style='height: 100px; overflow: auto' onscroll='document.title = scrollTop'>
        <p style='height: 500px; margin: 0'>Terms</p></div>";
    browser.show(&format!(
        "<!doctype html><style>html {{ scroll-behavior: smooth }} body {{ margin: 0 }}</style>{area}
        <div style='height: 2880px; width: 2000px'></div><div style='height: 20px'>End</div>"
    ));
    let mut scroll = |arguments| {
        let result = browser.call("scroll", arguments);
        Value::from_iter(["x", "y", "moved", "atBottom", "title"].map(|member| result[member].clone()))
    };
    assert_eq!(scroll(json!({"byX": 30, "byY": 300})), json!([30, 300, true, false, ""]));
    assert_eq!(scroll(json!({"to": "left"})), json!([0, 300, true, false, ""]));
    assert_eq!(scroll(json!({"text": "End"})), json!([0, 2_200, true, true, ""]));
    assert_eq!(scroll(json!({"to": "bottom"})), json!([0, 2_200, false, true, ""]));
    assert_eq!(scroll(json!({"text": "Terms", "to": "bottom"})), json!([0, 400, true, true, "400"]));
    browser.show(&area.replace("100px", "480px"));
    assert_eq!(browser.call("scroll", json!({"to": "bottom"}))["title"], "20");
    browser.fails("scroll", json!({"to": "top", "byY": 1}), "validation 400", "not both");

    let long = "<div style='height: 3000px'></div>";
    let locked = format!("<!doctype html><body style='overflow: hidden'>{long}");
    let list = "id=list style='position: fixed; inset: 20%; overflow: auto'";
    for page in [format!("{locked}<div {list}>{long}</div>"), format!("{long}<div aria-modal=true {list}>{long}</div>")]
    {
        browser.show(&page);
        browser.call("scroll", json!({"byY": 70}));
        assert_eq!(browser.evaluate("[scrollY, list.scrollTop]"), json!([0, 70]), "{page}");
    }
    browser.show(&locked);
    browser.fails("scroll", json!({"to": "bottom", "timeoutSeconds": 0}), "timeout 408", "does not allow scrolling");
    browser.show("<iframe style='width: 90vw; height: 90vh'></iframe>");
    browser.fails("scroll", json!({"to": "bottom"}), "validation 400", "name it in `frame`");
    browser.show(&format!(
        "<main style='height: 99px; overflow: auto; display: flex; flex-direction: column-reverse'><div>{long}</div>"
    ));
    for (edge, expected) in [("top", false), ("bottom", true)] {
        assert_eq!(browser.call("scroll", json!({"css": "main", "to": edge}))["atBottom"], expected);
    }
}

#[test]
#[ignore = "needs chromium"]
fn html_drag_reaches_only_a_target_that_accepts_it() {
    let mut browser = Browser::start();
    browser.show(HTML_DRAG);
    browser.fails("drag", json!({"text": "Card", "to": "#closed"}), "runtime 500", "has not accepted the drop");
    browser.fails("drag", json!({"text": "Card", "to": "#hidden", "timeoutSeconds": 0}), "timeout 408", "not visible");
    let result = browser.call("drag", json!({"text": "Card", "to": "text=Done"}));
    assert_eq!([&result["element"]["name"], &result["target"]["name"]], ["Card", "Done:"]);
    assert_eq!(browser.text("#done"), "Done: card 7");
    browser.evaluate("addEventListener('dragstart', () => onscroll = () => { onscroll = null; scrollBy(0, -90) })");
    browser.call("drag", json!({"text": "Card", "to": "#done"}));
    assert_eq!(browser.text("#done"), "Done: card 7card 7", "the page has scrolled during the drag");
    let panel = "<aside ondragover='return false' style='position: fixed; inset: 50px 0 0'>Trash</aside>";
    browser.show(&format!("{HTML_DRAG}{panel}"));
    let covered = json!({"text": "Card", "to": "#done", "timeoutSeconds": 2});
    browser.fails("drag", covered, "timeout 408", r#"covered by aside "Trash""#);
    let inner = browser.site.add_foreign(HTML_DRAG);
    browser.show(&format!("<iframe src={inner} style='margin: 90px'></iframe>"));
    browser.call("drag", json!({"frame": "iframe", "text": "Card", "to": "#done"}));
    assert_eq!(browser.call("read", json!({"frame": "iframe", "css": "#done"}))["value"], "Done: card 7");
}

#[test]
#[ignore = "needs chromium"]
fn mouse_drag_moves_items_and_sliders() {
    let mut browser = Browser::start();
    browser.show(
        r#"<input type=range value=50 style="width: 200px"><p id=bin>Bin</p><p id=hidden hidden>Hidden</p>
        <p onpointerdown="window.moves = 0; return false">Item</p><script>
        onpointermove = (event) => window.moves += event.buttons;
        onpointerup = (event) => document.title = `${moves > 3} ${event.target.textContent}`;</script>"#,
    );
    assert_eq!(browser.call("drag", json!({"text": "Item", "to": "#bin"}))["title"], "true Bin");
    let unreachable = json!({"text": "Item", "to": "#hidden", "timeoutSeconds": 0});
    browser.fails("drag", unreachable, "timeout 408", r#" Item", text"#);
    browser.call("drag", json!({"role": "slider", "byX": 46}));
    assert_eq!(browser.text("input"), "75");
}
