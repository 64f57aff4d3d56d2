//! Pages with large images. A scan is never left out, and other images need no text recognition.

use serde_json::json;
use tempfile::TempDir;

use super::{INVALID, python};
use crate::client::{Client, program};

/// The server finds no program for text recognition.
fn pictures() -> (TempDir, Client) {
    let folder = TempDir::new().expect("a folder");
    python(folder.path(), include_str!("pictures.py"));
    let pdf = Client::start_with("pdf", program().env("PATH", "").current_dir(&folder));
    (folder, pdf)
}

#[test]
#[ignore = "needs Pillow and reportlab"]
fn scans_need_recognition_but_other_images_do_not() {
    let (_folder, mut pdf) = pictures();
    for path in ["footer.pdf", "scan-png.pdf", "scan-jpg.pdf"] {
        let outcome = pdf.outcome("text", json!({"path": path}));
        assert!(outcome.message.contains("page 1 needs text recognition"), "{path}: {outcome:?}");
        pdf.fails("tables", json!({"path": path}), INVALID, "page 1 is a scan");
    }
    for path in ["photo-png.pdf", "photo-jpg.pdf", "logo.pdf"] {
        assert_eq!(pdf.call("text", json!({"path": path}))["text"], "Annex", "{path}");
    }
    assert_eq!(pdf.call("text", json!({"path": "letter.pdf"}))["recognizedPages"], json!([]));
}

#[test]
#[ignore = "needs Pillow and reportlab"]
fn table_on_a_background_is_read_with_its_types() {
    let (_folder, mut pdf) = pictures();
    assert_eq!(pdf.call("tables", json!({"path": "table.pdf"}))["tables"][0]["rows"][1]["Amount"], "2,500");

    let columns = json!([{"name": "amount", "type": "number"}, {"name": "Due", "type": "date"}]);
    let mut arguments = json!({"path": "table.pdf", "columns": columns});
    pdf.fails("tables", arguments.clone(), INVALID, "`decimal`");
    arguments["decimal"] = ".".into();
    pdf.fails("tables", arguments.clone(), INVALID, "`dateOrder`");
    arguments["dateOrder"] = "mdy".into();
    let first = json!({"Item": "Pen", "Due": "2025-03-04", "amount": 1250});
    assert_eq!(pdf.call("tables", arguments.clone())["tables"][0]["rows"][0], first);
    arguments["header"] = false.into();
    pdf.fails("tables", arguments, INVALID, "rows are lists of texts");
}
