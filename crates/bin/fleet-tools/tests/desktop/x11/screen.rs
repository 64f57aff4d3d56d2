//! Screenshots, and the search for images and texts.

use serde_json::{Value, json};

use super::{Desk, FAILED, INVALID, TIMEOUT, terminal};

const FONT: &str = "-fa DejaVuSansMono -fs 10 -b 0 -bw 0";

fn centers(result: &Value) -> Vec<[i64; 2]> {
    let center = |found: &Value| ["x", "y"].map(|axis| found[axis].as_i64().expect("it is a number"));
    result["matches"].as_array().expect("it is a list").iter().map(center).collect()
}

#[test]
#[ignore = "needs Xvfb, openbox, xterm, tesseract and Python's Pillow"]
fn image_is_found_only_where_every_pixel_matches() {
    let desk = Desk::with_openbox();
    let mut client = desk.client();
    let [left, _, right] = [("left", 100, 1), ("middle", 700, 7), ("right", 1500, 1)].map(|(title, x, number)| {
        let options = format!("{FONT} -bg #f0c810 -geometry 30x5+{x}+800");
        let window = terminal(&mut client, title, &options, &format!("echo Order {number}; cat"));
        client.call("wait", json!({"window": title, "text": "Order", "partial": true}));
        window
    });
    let area = json!({"x": 0, "y": 0, "width": 80, "height": 16});
    let shot = client.outcome("screenshot", json!({"window": "left", "area": area, "path": "order.png"}));
    assert_eq!(shot.files, [("order.png".to_owned(), std::fs::read(desk.path("order.png")).expect("it exists"))]);
    let script = "import sys; sys.path.insert(0, sys.argv[1]); from PIL import Image; i = Image.open('order.png'); \
        print(i.size, i.getpixel((79, 0))); i.point(lambda v: v + 9).quantize().save('other.png')";
    let packages = std::env::var("FLEET_OFFICE_DIR").expect("`target/test-tools.env` is loaded");
    let judge = desk.prepare(std::process::Command::new("python3")).args(["-c", script, &packages]).output();
    assert_eq!(String::from_utf8_lossy(&judge.expect("it runs").stdout), "(80, 16) (240, 200, 16)\n");

    let places = [&left, &right].map(|window| desk.geometry(window)).map(|[x, y, ..]| [x + 40, y + 8]);
    assert_eq!(centers(&client.call("find", json!({"image": "order.png"}))), places);
    assert_eq!(centers(&client.call("find", json!({"image": "other.png"}))), places);
    assert!(centers(&client.call("find", json!({"image": "other.png", "tolerance": 4}))).is_empty());
    assert_eq!(centers(&client.call("wait", json!({"image": "order.png", "window": "right"}))), [[40, 8]]);
    client.fails("click", json!({"image": "order.png"}), FAILED, &format!("2 places match: ({}, ", places[0][0]));
    assert_eq!(client.call("click", json!({"image": "order.png", "index": 1}))["window"]["title"], "right");
    assert!(desk.run("xdotool getmouselocation").starts_with(&format!("x:{} y:{} ", places[1][0], places[1][1])));

    let gone = json!({"image": "order.png", "window": "left", "gone": true, "timeoutSeconds": 0.5});
    client.fails("wait", gone.clone(), TIMEOUT, "still shown at (40, 8)");
    client.call("moveWindow", json!({"window": "right", "x": 90, "y": 790}));
    client.fails("wait", gone, TIMEOUT, "covers `left`");
    client.fails("screenshot", json!({"window": "left", "timeoutSeconds": 0.2}), TIMEOUT, "covers `left`");
    client.call("screenshot", json!({"area": area, "path": "empty.png"}));
    client.fails("find", json!({"image": "empty.png"}), INVALID, "would match an empty area");
    client.fails("find", json!({"image": "ready"}), INVALID, "not a valid PNG file");
    client.fails("screenshot", json!({"area": {"x": 1900, "y": 0, "width": 21, "height": 5}}), INVALID, "1920 x 1080");
}

#[test]
#[ignore = "needs Xvfb, openbox, xterm and tesseract"]
fn text_is_read_on_light_and_dark_backgrounds() {
    let desk = Desk::with_openbox();
    let mut client = desk.client();
    let options = |colors: &str, x: u32| format!("{FONT} {colors} -geometry 40x6+{x}+300");
    let script = r"printf '\033[?25l\n Invoice 2931 is open\n Total: 1,284.75 EUR\n'; cat";
    terminal(&mut client, "light", &options("-bg white -fg black", 100), script);
    let script = r"printf '\033[?25l\n Invoices\n\n \033[44m  Send invoice  \033[0m\n'; cat";
    let dark = terminal(&mut client, "dark", &options("-bg #202020 -fg gray90", 900), script);
    client.call("wait", json!({"window": "light", "text": "total"}));
    let read = client.call("readText", json!({"window": "light"}));
    assert_eq!(read["text"], "Invoice 2931 is open\nTotal: 1,284.75 EUR");
    client.call("wait", json!({"window": "dark", "text": "Invoices"}));
    client.fails("click", json!({"text": "invoice", "partial": true}), FAILED, "2 places match");
    let clicked = client.call("click", json!({"text": "Send invoice"}));
    let [x, y, width, height] = desk.geometry(&dark);
    let cell = |axis: &str, start: i64, size: i64| (clicked[axis].as_i64().expect("it is a number") - start) / size;
    assert!((8..=9).contains(&cell("x", x, width / 40)) && cell("y", y, height / 6) == 3, "{clicked}");
    assert!(centers(&client.call("find", json!({"window": "light", "text": 293}))).is_empty());
    client.fails("readText", json!({"window": "light", "language": "xyz"}), INVALID, "`xyz` is not installed");
}
