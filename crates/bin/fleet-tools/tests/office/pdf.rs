//! The server `pdf`, with files from LibreOffice and broken ones.

mod crafted;
mod forms;
mod judged;
mod omitted;
mod pictures;
mod tables;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use lopdf::{Document, Object, Stream, dictionary};
use serde_json::json;
use tempfile::TempDir;

use super::libreoffice::LibreOffice;
use super::{client, each};
use crate::client::installed;

pub(super) const INVALID: &str = "validation 400";
const ENCRYPTED: &str = r#"pdf:writer_pdf_Export:{"EncryptFile":{"type":"boolean","value":"true"},
    "DocumentOpenPassword":{"type":"string","value":"sesame"},
    "RestrictPermissions":{"type":"boolean","value":"true"},"PermissionPassword":{"type":"string","value":"owner"}}"#;

pub(super) fn run(command: &mut Command) -> String {
    let output = command.output().expect("it starts");
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).expect("it is UTF-8")
}

/// Runs a script that writes files into `folder`.
pub(super) fn python(folder: &Path, script: &str) {
    let packages = std::env::var_os("FLEET_OFFICE_DIR").expect("FLEET_OFFICE_DIR is set; run .ci/install");
    run(Command::new(installed("python3")).args(["-c", script]).env("PYTHONPATH", packages).current_dir(folder));
}

/// Prints a web page with Chromium, to a PDF file beside it.
fn print_page(page: &Path) {
    let mut chromium = Command::new(installed("chromium-headless-shell"));
    chromium.args([
        "--no-sandbox",
        "--no-pdf-header-footer",
        "--no-proxy-server",
        "--host-resolver-rules=MAP * ~NOTFOUND",
    ]);
    chromium.args(["--user-data-dir=profile", &format!("--print-to-pdf={}", page.with_extension("pdf").display())]);
    run(chromium.arg(format!("file://{}", page.display())).current_dir(page.parent().expect("a folder")));
}

fn public_folder() -> PathBuf {
    PathBuf::from(std::env::var_os("FLEET_PUBLIC_FILES").expect("FLEET_PUBLIC_FILES is set")).join("pdf")
}

#[test]
#[ignore = "needs LibreOffice"]
fn pages_keep_their_text_through_split_and_merge() {
    let office = LibreOffice::new();
    let page = |text| format!(r#"<p style="page-break-before: always">{text}</p>"#);
    let html = format!(
        r##"<html><head><meta charset="utf-8"><title>Größe</title></head><body><p><a href="#end">Invoice 17</a></p>{}{}"##,
        page("office: 12,50 €"),
        page(r#"<a name="end">Zoë</a>"#)
    );
    fs::write(office.path().join("a.html"), html).expect("it is written");
    office.convert(&["a.html"], "pdf:writer_pdf_Export", ".");
    office.convert(&["a.html"], ENCRYPTED, "locked");
    let mut pdf = client("pdf", office.path());
    let info = pdf.call("info", json!({"path": "a.pdf"}));
    assert_eq!(json!([info["pageCount"], info["title"], info["encrypted"]]), json!([3, "Größe", false]));
    assert_eq!(pdf.call("text", json!({"path": "a.pdf", "pages": "2-"}))["text"], "office: 12,50 €\n\nZoë");
    pdf.fails("text", json!({"path": "a.pdf", "pages": "1,4"}), INVALID, "no page 4");

    let parts = pdf.call("split", json!({"path": "a.pdf", "to": "parts", "every": 2}));
    assert_eq!(parts["files"], json!(["parts/a-1.pdf", "parts/a-2.pdf"]));
    pdf.call("pages", json!({"path": "locked/a.pdf", "password": "sesame", "pages": 1, "to": "first.pdf"}));
    let from = ["parts/a-2.pdf", "parts/a-1.pdf", "first.pdf"];
    pdf.call("merge", json!({"from": from, "password": "sesame", "to": "all.pdf"}));
    let pages = &pdf.call("text", json!({"path": "all.pdf", "password": "sesame"}))["pages"];
    assert_eq!(each(pages, "text"), json!(["Zoë", "Invoice 17", "office: 12,50 €", "Invoice 17"]));
    pdf.call("pages", json!({"path": "a.pdf", "pages": 1, "to": "open.pdf"}));
    let first = Document::load(office.path().join("open.pdf")).expect("a PDF file");
    let is_page = |object: &&Object| matches!(object.type_name(), Ok(b"Page"));
    assert_eq!(first.objects.values().filter(is_page).count(), 1, "a link must not bring its target along");

    pdf.fails("text", json!({"path": "locked/a.pdf"}), "authorization 403", "set `password`");
    pdf.fails("text", json!({"path": "locked/a.pdf", "password": "owner"}), "authorization 403", "wrong");
    pdf.fails("info", json!({"path": "a.html"}), INVALID, "not a PDF file");
    let bytes = fs::read(office.path().join("a.pdf")).expect("a file");
    fs::write(office.path().join("cut.pdf"), &bytes[..bytes.len() / 2]).expect("it is written");
    pdf.fails("text", json!({"path": "cut.pdf"}), INVALID, "incomplete");
}

/// Writes a file with one page, which inherits its size. The form `/Loop` draws itself.
fn write_page(path: &Path, content: &str) {
    let mut document = Document::with_version("1.4");
    let (root, form) = (document.new_object_id(), document.new_object_id());
    document.set_object(form, Stream::new(dictionary! {"Subtype" => "Form"}, b"/Loop Do".into()));
    let content = document.add_object(Stream::new(dictionary! {}, content.into()));
    let resources = dictionary! {"XObject" => dictionary! {"Loop" => form}};
    let page = dictionary! {"Type" => "Page", "Parent" => root, "Contents" => content, "Resources" => resources};
    let (kids, size) = (vec![document.add_object(page).into()], [0, 0, 595, 842].map(Object::from).to_vec());
    document.set_object(root, dictionary! {"Type" => "Pages", "Count" => 1, "Kids" => kids, "MediaBox" => size});
    let catalog = document.add_object(dictionary! {"Type" => "Catalog", "Pages" => root});
    document.trailer.set("Root", catalog);
    document.save(path).expect("it is written");
}

#[test]
fn broken_and_textless_pages_fail_with_a_hint() {
    let folder = TempDir::new().expect("a folder");
    let mut pdf = client("pdf", folder.path());
    for content in ["BT /Missing 12 Tf (a) Tj ET", "/Loop Do"] {
        write_page(&folder.path().join("broken.pdf"), content);
        pdf.fails("text", json!({"path": "broken.pdf"}), INVALID, "page 1 is damaged");
    }
    write_page(&folder.path().join("scan.pdf"), "0 0 9 9 re f");
    pdf.call("pages", json!({"path": "scan.pdf", "pages": [1, 1], "to": "twice.pdf"}));
    pdf.fails("text", json!({"path": "twice.pdf"}), INVALID, "show no text");
}
