//! The server `ocr`, with the real `tesseract` and with scans that Pillow has drawn.

use std::fs;
use std::process::Command;

use serde_json::{Value, json};
use tempfile::TempDir;

use super::pdf::{INVALID, python, run};
use super::{client, each};
use crate::client::{Client, installed, program};

const INVOICE: &str = "Invoice R-4711 for Smith & Sons\nDescription Quantity Amount\nOffice chair with arms 2 398.00\n\
                       Delivery and setup 7 20.00\nTotal due 418.00";

fn scans() -> (TempDir, Client) {
    let folder = TempDir::new().expect("a folder");
    python(folder.path(), include_str!("scans.py"));
    let ocr = client("ocr", folder.path());
    (folder, ocr)
}

/// Asserts that the last word is the total, which was drawn at 1300 and 427 pixels.
fn assert_total(result: &Value, unit: f64) {
    let total =
        result["words"].as_array().expect("a list").iter().find(|word| word["text"] == "418.00").expect("a total");
    let pixels = |key: &str| total[key].as_f64().expect("a number") / unit;
    assert!((pixels("left") - 1300.0).abs() < 5.0 && (pixels("top") - 427.0).abs() < 5.0, "{total}");
    assert!(total["confidence"].as_u64() > Some(80), "{total}");
}

#[test]
#[ignore = "slow: needs tesseract and Pillow"]
fn turned_scans_keep_labels_with_amounts() {
    let (_folder, mut ocr) = scans();
    for (path, rotation) in [("skewed.png", 0), ("photo.jpg", 90), ("upside-down.bmp", 180), ("sideways.webp", 270)] {
        let result = ocr.call("text", json!({"path": path}));
        assert_eq!(json!([result["text"], result["pages"][0]["rotation"]]), json!([INVOICE, rotation]), "{path}");
    }
    assert_total(&ocr.call("words", json!({"path": "photo.jpg"})), 1.0);
    let area = json!({"left": 1330, "top": 400, "width": 200, "height": 80});
    assert_eq!(ocr.call("text", json!({"path": "upright.png", "area": area}))["text"], "418.00");
    let area = json!({"left": 0, "top": 900, "width": 200, "height": 80});
    ocr.fails("text", json!({"path": "upright.png", "area": area}), INVALID, "outside page 1");
}

#[test]
#[ignore = "needs tesseract, pdftoppm, qpdf and Pillow"]
fn pages_of_tiff_and_pdf_files_are_recognized() {
    let (folder, mut ocr) = scans();
    let result = ocr.call("text", json!({"path": "three.tif", "pages": "2-", "languages": ["deu"]}));
    assert_eq!(
        each(&result["pages"], "text"),
        json!(["", "Größe und Gewicht der Bürostühle\nViele Grüße aus München"])
    );
    assert_eq!(json!([result["pagesWithoutText"], result["pageCount"]]), json!([[2], 3]));
    ocr.fails("text", json!({"path": "three.tif", "pages": 4}), INVALID, "no page 4");

    client("pdf", folder.path()).fails("tables", json!({"path": "two.pdf"}), INVALID, "`ocr.text`");
    let encrypt = ["--encrypt", "sesame", "owner", "256", "--", "two.pdf", "locked.pdf"];
    run(Command::new(installed("qpdf")).args(encrypt).current_dir(&folder));
    let result = ocr.call("words", json!({"path": "locked.pdf", "password": "sesame", "pages": 2}));
    assert_total(&result, 72.0 / 300.0);
    assert_eq!(json!([result["pages"][0]["number"], result["pageCount"]]), json!([2, 2]));
    ocr.fails("text", json!({"path": "locked.pdf"}), "authorization 403", "set `password`");
}

#[test]
#[ignore = "needs tesseract and Pillow"]
fn illegible_and_damaged_scans_are_refused() {
    let (folder, mut ocr) = scans();
    for path in ["mirrored.png", "blurred.png", "short.png", "dusty.png"] {
        ocr.fails("text", json!({"path": path}), INVALID, "not legible");
    }
    for path in ["cut-upright.png", "cut-photo.jpg", "cut-three.tif"] {
        ocr.fails("text", json!({"path": path}), INVALID, "damaged");
    }
    fs::write(folder.path().join("list.png"), format!("{}\n", folder.path().join("upright.png").display())).unwrap();
    ocr.fails("text", json!({"path": "list.png"}), INVALID, "not an image");
    ocr.fails("text", json!({"path": "upright.png", "languages": ["eng", "de"]}), INVALID, "`de` is not installed");
    ocr.fails("text", json!({"path": "upright.png", "minConfidence": 0.8}), INVALID, "percentage");
    ocr.fails("text", json!({"path": "upright.png", "timeoutSeconds": 0.001}), "timeout 408", "timed out");
    let languages = ocr.call("languages", json!({}))["languages"].take();
    assert!(languages.as_array().unwrap().contains(&json!("deu")), "{languages}");
}

#[test]
#[ignore = "needs tesseract and Pillow"]
fn smudged_amount_on_a_legible_page_is_uncertain() {
    let (_folder, mut ocr) = scans();
    assert_eq!(ocr.call("text", json!({"path": "upright.png"}))["uncertainWords"], json!([]));
    for tool in ["text", "words"] {
        let result = ocr.call(tool, json!({"path": "smudged.png"}));
        assert_eq!(result["uncertainWords"][0]["page"], 1, "{result}");
    }
}

#[test]
#[ignore = "needs tesseract and Pillow"]
fn column_of_single_digits_is_not_lost() {
    let (_folder, mut ocr) = scans();
    let text = ocr.call("text", json!({"path": "receipt.png"}))["text"].take();
    assert_eq!(text, "Item Qty Price\nChair 1 9.00\nDesk 7 80.00\nLamp 0 0.00\nTotal 89.00");
}

#[test]
#[ignore = "needs tesseract, pdftoppm and reportlab"]
fn short_columns_and_single_digits_are_not_lost() {
    let folder = TempDir::new().unwrap();
    python(folder.path(), include_str!("pdf/letter.py"));
    let draw = ["-r", "200", "-gray", "-png", "-singlefile", "letter.pdf", "letter"];
    run(Command::new(installed("pdftoppm")).args(draw).current_dir(&folder));
    let result = client("ocr", folder.path()).call("text", json!({"path": "letter.png"}));
    for line in ["Invoice no: R-4711\n", "Customer: 90210\n", "\n3 Cable 12 3.20 38.40 €\n"] {
        assert!(result["text"].as_str().unwrap().contains(line), "{result}");
    }
}

#[test]
fn ocr_is_not_offered_without_tesseract() {
    let mut ocr = Client::start_with("ocr", program().env("PATH", ""));
    assert_eq!(ocr.request("tools/list", json!({}))["tools"], json!([]));
}

#[test]
#[ignore = "needs tesseract, pdftoppm, Pillow and reportlab"]
fn pdf_pages_keep_their_own_text_and_scans_are_read() {
    let (folder, mut ocr) = scans();
    let mut pdf = client("pdf", folder.path());
    let expected = json!(["Empfänger Müller DE00", format!("{INVOICE}\nScanned l0O1"), ""]);
    let result = pdf.call("text", json!({"path": "mixed.pdf", "pages": [1, 2, 4]}));
    assert_eq!(each(&result["pages"], "text"), expected);
    assert_eq!(json!([result["recognizedPages"], result["pagesWithoutText"]]), json!([[2], [4]]));
    let area = json!({"left": 300, "top": 100, "width": 80, "height": 15});
    assert_eq!(pdf.call("words", json!({"path": "mixed.pdf", "pages": 2, "area": area}))["words"][0]["text"], "418.00");

    let pages = ocr.call("text", json!({"path": "mixed.pdf", "pages": [1, 3]}))["pages"].take();
    assert_eq!(pages[0]["text"], expected[0]);
    let text = pages[1]["text"].as_str().unwrap();
    assert!(text.starts_with("Receipt l0O1\n") && text.ends_with("89.00"), "{text}");
    let recognized = ocr.call("text", json!({"path": "mixed.pdf", "pages": 1, "ignoreText": true, "minConfidence": 0}));
    assert!(recognized["confidence"].as_f64() < Some(100.0), "{recognized}");
}

#[test]
#[ignore = "needs Pillow and reportlab"]
fn scanned_page_is_an_error_without_tesseract() {
    let (folder, _) = scans();
    let mut pdf = Client::start_with("pdf", program().env("PATH", "").current_dir(&folder));
    let outcome = pdf.outcome("text", json!({"path": "mixed.pdf"}));
    assert!(outcome.message.contains("page 2 needs text recognition"), "{outcome:?}");
    assert_eq!(pdf.call("text", json!({"path": "mixed.pdf", "pages": 1}))["text"], "Empfänger Müller DE00");
}
