//! Printing to PDF, judged by Poppler.

use std::path::Path;
use std::process::Command;

use serde_json::json;

use super::Browser;
use crate::client::installed;

fn output(program: &str, file: &Path, rest: &[&str]) -> String {
    let output = Command::new(installed(program)).arg(file).args(rest).output().expect("it runs");
    String::from_utf8_lossy(&output.stdout).split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
#[ignore = "needs chromium and poppler-utils"]
fn printed_page_has_its_text_and_paper() {
    let mut browser = Browser::start();
    let file = browser.folder.path().join("out/page.pdf");
    browser.show(
        "<style>@media print { nav { display: none } } p { break-after: page }</style>
        <nav>Menu</nav><p>Rechnung für März</p><p>Second</p><div>Total: 12,50 €</div>",
    );
    let kept = browser.outcome("pdf", json!({"fileName": "invoice"}));
    assert!(kept.files[0].0 == "invoice.pdf" && kept.files[0].1.starts_with(b"%PDF"));
    assert!(browser.outcome("pdf", json!({"path": "out/"})).files.is_empty());
    let named = browser.call("pdf", json!({"path": "out/", "fileName": "invoice"}));
    assert!(named["name"] == "invoice.pdf" && file.with_file_name("invoice.pdf").exists(), "{named}");
    assert_eq!(output("pdftotext", &file, &["-"]), "Rechnung für März Second Total: 12,50 €");
    let info = output("pdfinfo", &file, &[]);
    assert!(info.contains("Pages: 3") && info.contains("(A4)"), "{info}");
    browser.call("pdf", json!({"path": file, "paper": "letter", "landscape": true, "pages": "2"}));
    for (arguments, part) in [
        (json!({"path": file, "pages": "7"}), "pages that exist"),
        (json!({"path": file, "pages": "first"}), "like `1-3, 5`"),
        (json!({"path": file, "scale": 80}), "between 0.1 and 2"),
        (json!({"path": "page.png"}), "end it with `.pdf`"),
    ] {
        browser.fails("pdf", arguments, "validation 400", part);
    }
    assert_eq!(output("pdftotext", &file, &["-"]), "Second");
    assert!(output("pdfinfo", &file, &[]).contains("792 x 612"));
    browser.show("<style>@page { size: 4in 2in }</style>Label");
    browser.call("pdf", json!({"path": file}));
    assert!(output("pdfinfo", &file, &[]).contains("288 x 144"));
}
