//! `fields` and `fill`. `qpdf` judges the stored values, and Poppler and `tesseract` judge what a person sees.

use std::fs;
use std::path::Path;
use std::process::Command;

use lopdf::{Dictionary, Document, Object, dictionary};
use serde_json::{Map, Value, json};
use tempfile::TempDir;

use super::{INVALID, public_folder, python, run};
use crate::client::{Client, installed};
use crate::office::{client, each, with};

fn form() -> (TempDir, Client) {
    let folder = TempDir::new().expect("a folder");
    python(folder.path(), include_str!("forms.py"));
    let pdf = client("pdf", folder.path());
    (folder, pdf)
}

fn judge(folder: &Path, program: &str, arguments: &[&str]) -> String {
    run(Command::new(installed(program)).args(arguments).env("OMP_THREAD_LIMIT", "1").current_dir(folder))
}

/// The values that `qpdf` finds, after it has checked the file.
fn stored(folder: &Path, path: &str) -> Value {
    judge(folder, "qpdf", &["--check", "--password=sesame", path]);
    let report = judge(folder, "qpdf", &["--json", "--json-key=acroform", "--password=sesame", path]);
    let report: Value = serde_json::from_str(&report).expect("it is JSON");
    let entry = |field: &Value| (field["fullname"].as_str().expect("a name").to_owned(), field["value"].clone());
    report["acroform"]["fields"].as_array().expect("a list").iter().map(entry).collect::<Map<_, _>>().into()
}

fn shown(folder: &Path, path: &str) -> String {
    judge(folder, "pdftotext", &["-layout", path, "-"]).split_whitespace().collect::<Vec<_>>().join(" ")
}

/// The gray pixels of the first page.
fn pixels(folder: &Path, path: &str) -> Vec<u8> {
    judge(folder, "pdftoppm", &["-gray", "-singlefile", "-r", "150", path, "page"]);
    fs::read(folder.join("page.pgm")).expect("an image")
}

#[test]
#[ignore = "needs reportlab, qpdf, Poppler and tesseract"]
fn filled_values_are_stored_and_shown() {
    let (folder, mut pdf) = form();
    let (folder, notes) = (folder.path(), "Please ring twice (side door) and wait\nThanks");
    let fields = pdf.call("fields", json!({"path": "form.pdf"}))["fields"].take();
    let types = ["text", "text", "text", "text", "text", "checkBox", "checkBox", "radio", "choice", "choice"];
    assert_eq!(each(&fields, "type"), json!(types));
    assert_eq!(each(&fields, "value"), json!(["old secret", "", "", "", "F-17", false, true, "small", "DE", ["red"]]));
    assert_eq!(
        json!([fields[0]["label"], fields[1]["required"], fields[3]["maxLength"]]),
        json!(["Full name", true, 5])
    );

    let values = json!({
        "name": "Zoë Müller, 5 €", "city": "Łukasz Москва Αθήνα", "notes": notes, "code": 12345, "agree": true,
        "news": false, "size": "large", "country": "France", "colors": ["green", "blue"],
    });
    for (to, flatten) in [("filled.pdf", false), ("flat.pdf", true)] {
        pdf.call("fill", json!({"path": "form.pdf", "values": values, "to": to, "flatten": flatten}));
        let expected = "Application Zoë Müller, 5 € Łukasz Москва Αθήνα Please ring twice (side door) and wait Thanks \
                        1 2 3 4 5 F-17 France green blue";
        assert_eq!(shown(folder, to), expected, "{to}");
    }
    assert!(!judge(folder, "qpdf", &["--json", "flat.pdf"]).contains("old secret"));
    let expected = json!({
        "name": "u:Zoë Müller, 5 €", "city": "u:Łukasz Москва Αθήνα", "notes": format!("u:{}", notes.replace('\n', "\r")),
        "code": "u:12345", "number": "u:F-17", "agree": "/Yes", "news": "/Off", "size": "/large", "country": "u:FR",
        "colors": ["u:green", "u:blue"],
    });
    assert_eq!((stored(folder, "filled.pdf"), stored(folder, "flat.pdf")), (expected, json!({})));
    let read = with(&values, json!({"code": "12345", "number": "F-17", "country": "FR"}));
    assert_eq!(pdf.call("fields", json!({"path": "filled.pdf"}))["values"], read);

    let (filled, flat) = (pixels(folder, "filled.pdf"), pixels(folder, "flat.pdf"));
    assert_eq!(filled.iter().zip(&flat).filter(|(a, b)| a.abs_diff(**b) > 128).count(), 0);
    let seen = judge(folder, "tesseract", &["page.pgm", "-", "--psm", "11"]);
    assert!(seen.contains("ukasz"), "the embedded glyphs are wrong: {seen}");
    pdf.call("fill", json!({"path": "filled.pdf", "values": {"agree": false}, "to": "filled.pdf"}));
    assert!(pixels(folder, "filled.pdf") != filled, "the tick must be visible");
}

#[test]
#[ignore = "needs qpdf, Poppler and the public files"]
fn forms_from_libreoffice_and_latex_are_filled() {
    let folder = TempDir::new().unwrap();
    let (folder, mut pdf) = (folder.path(), client("pdf", folder.path()));
    for (name, text, check_box) in
        [("libreoffice-form.pdf", "First Name", "gdpr"), ("pdflatex-forms.pdf", "Name", "Check")]
    {
        let mut fill = |to: &str, is_on: bool, flatten: bool| {
            let values = json!({text: "Dvořák", check_box: is_on});
            pdf.call(
                "fill",
                json!({"path": public_folder().join(name), "values": values, "to": to, "flatten": flatten}),
            );
            assert!(shown(folder, to).contains("Dvořák"), "{name}");
            pixels(folder, to)
        };
        assert!(fill("off.pdf", false, true) != fill("on.pdf", true, true), "{name}");
        fill("filled.pdf", true, false);
        let values = stored(folder, "filled.pdf");
        assert_eq!(json!([values[text], values[check_box]]), json!(["u:Dvořák", "/Yes"]), "{name}");
    }
}

#[test]
#[ignore = "needs reportlab"]
fn values_that_do_not_fit_are_refused() {
    let (folder, mut pdf) = form();
    let cases = [
        (json!({"Name": "x"}), "no field `Name`"),
        (json!({"code": "123456"}), "at most 5 characters"),
        (json!({"name": "W".repeat(60)}), "too small"),
        (json!({"notes": "line\n".repeat(12)}), "too small"),
        (json!({"name": "a\nb"}), "only one line"),
        (json!({"name": ["a"]}), "one text or number"),
        (json!({"name": "مرحبا"}), "right to left"),
        (json!({"name": "東京", "city": "x"}), "set `font`"),
        (json!({"number": "x"}), "read-only"),
        (json!({"agree": "no"}), "true or false"),
        (json!({"size": "medium"}), "`small`, `large`"),
        (json!({"country": "Spain"}), "`DE`, `FR`"),
    ];
    let base = json!({"path": "form.pdf", "to": "out.pdf", "font": "/usr/share/fonts/truetype/dejavu/DejaVuSans.ttf"});
    for (values, reason) in cases {
        pdf.fails("fill", with(&base, json!({"values": values})), INVALID, reason);
    }
    assert!(!folder.path().join("out.pdf").exists());
    pdf.fails(
        "fill",
        json!({"path": "form.pdf", "to": "./form.pdf", "values": {}, "flatten": true}),
        INVALID,
        "destroy",
    );
}

/// Writes `changed.pdf`, in which `change` has edited the catalog and the settings of the form.
fn change_form(folder: &Path, change: impl FnOnce(&mut Document, &mut Dictionary)) {
    let mut document = Document::load(folder.join("form.pdf")).expect("a PDF file");
    let id = document.catalog().and_then(|catalog| catalog.get(b"AcroForm")?.as_reference()).expect("a form");
    let mut form = document.get_dictionary(id).expect("a form").clone();
    change(&mut document, &mut form);
    document.set_object(id, form);
    document.save(folder.join("changed.pdf")).expect("it is written");
}

#[test]
#[ignore = "needs reportlab and the public files"]
fn values_that_nobody_would_see_are_refused() {
    let (folder, mut pdf) = form();
    change_form(folder.path(), |document, form| {
        let name = form.get(b"Fields").and_then(Object::as_array).unwrap()[0].as_reference().unwrap();
        document.get_dictionary_mut(name).unwrap().set("F", 2);
    });
    let fill = json!({"path": "changed.pdf", "values": {"name": "Zoë"}, "to": "out.pdf"});
    pdf.fails("fill", with(&fill, json!({"flatten": true})), INVALID, "`name` is hidden");
    pdf.call("fill", fill.clone());
    let low = json!({"path": public_folder().join("libreoffice-form.pdf"), "values": {"Last Name": "X"}});
    pdf.fails("fill", with(&fill, low), INVALID, "too low");
}

#[test]
#[ignore = "needs reportlab"]
fn buttons_without_pictures_are_refused() {
    let (folder, mut pdf) = form();
    change_form(folder.path(), |document, _| {
        for widget in document.objects.values_mut().filter_map(|object| object.as_dict_mut().ok()) {
            if widget.remove(b"AP").is_some() {
                widget.set("AS", "Off");
            }
        }
    });
    let fill = json!({"path": "changed.pdf", "values": {}, "to": "out.pdf"});
    pdf.fails("fill", with(&fill, json!({"values": {"size": "Yes"}})), INVALID, "cannot be told apart");
}

#[test]
#[ignore = "needs reportlab and qpdf"]
fn protected_forms_stay_protected_or_are_refused() {
    let (folder, mut pdf) = form();
    let folder = folder.path();
    let fill = json!({"path": "changed.pdf", "values": {"name": "Zoë"}, "to": "out.pdf", "password": "sesame"});
    for options in [&["256"][..], &["128", "--use-aes=y"], &["128", "--use-aes=n"]] {
        let start = ["--allow-weak-crypto", "--encrypt", "sesame", "owner"];
        judge(folder, "qpdf", &[&start, options, &["--", "form.pdf", "changed.pdf"]].concat());
        pdf.call("fill", fill.clone());
        assert_eq!(stored(folder, "out.pdf")["name"], "u:Zoë");
        judge(folder, "qpdf", &["--requires-password", "out.pdf"]);

        pdf.call("pages", json!({"path": "changed.pdf", "pages": 1, "to": "page.pdf", "password": "sesame"}));
        pdf.call("split", json!({"path": "changed.pdf", "to": ".", "password": "sesame"}));
        pdf.call("merge", json!({"from": ["form.pdf", "changed.pdf"], "to": "all.pdf", "password": "sesame"}));
        for path in ["page.pdf", "changed-1.pdf", "all.pdf"] {
            judge(folder, "qpdf", &["--requires-password", path]);
            assert!(judge(folder, "pdftotext", &["-upw", "sesame", path, "-"]).contains("Application"), "{path}");
        }
    }
    judge(folder, "qpdf", &["--encrypt", "", "owner", "256", "--modify=none", "--", "form.pdf", "changed.pdf"]);
    pdf.fails("fill", fill.clone(), INVALID, "does not permit");

    change_form(folder, |document, form| {
        let signature = dictionary! {"FT" => "Sig", "T" => Object::string_literal("signature"), "V" => dictionary! {}};
        let fields = form.get_mut(b"Fields").and_then(Object::as_array_mut).unwrap();
        fields.push(document.add_object(signature).into());
    });
    pdf.fails("fill", fill.clone(), INVALID, "it is signed");
    change_form(folder, |_, form| form.set("XFA", Object::Array(Vec::new())));
    pdf.call("fill", fill.clone());
    assert!(!judge(folder, "qpdf", &["--json", "out.pdf"]).contains("/XFA"));
    change_form(folder, |document, form| {
        form.set("XFA", Object::Array(Vec::new()));
        document.catalog_mut().unwrap().set("NeedsRendering", true);
    });
    pdf.fails("fill", fill, INVALID, "dynamic XFA form");
}

#[test]
#[ignore = "needs reportlab"]
fn flattening_leaves_out_fields_for_the_screen() {
    let (folder, mut pdf) = form();
    let fill = json!({"path": "screen.pdf", "to": "a.pdf", "values": {"name": "A"}, "flatten": true});
    pdf.call("fill", fill.clone());
    assert_eq!(shown(folder.path(), "a.pdf"), "A");
    pdf.fails("fill", with(&fill, json!({"values": {"hint": "B"}})), INVALID, "only for the screen");
}

/// Sets an entry of the field with this `index` in `changed.pdf`.
fn change_field(folder: &Path, index: usize, key: &str, value: Object) {
    change_form(folder, |document, form| {
        let field = form.get(b"Fields").and_then(|fields| fields.as_array()?[index].as_reference()).expect("a field");
        document.get_dictionary_mut(field).expect("a field").set(key, value);
    });
}

#[test]
#[ignore = "needs reportlab and qpdf"]
fn calculated_field_needs_a_value() {
    let (folder, mut pdf) = form();
    change_field(folder.path(), 4, "AA", dictionary! {"C" => dictionary! {}}.into());
    let fill = json!({"path": "changed.pdf", "values": {"code": 5}, "to": "out.pdf"});
    pdf.fails("fill", fill.clone(), INVALID, "calculate to `values`: `number`");
    assert!(!folder.path().join("out.pdf").exists());

    pdf.call("fill", with(&fill, json!({"values": {"code": 5, "number": 50}})));
    assert_eq!(stored(folder.path(), "out.pdf")["number"], "u:50");
}

#[test]
#[ignore = "needs reportlab"]
fn different_fields_of_one_name_are_refused() {
    let (folder, mut pdf) = form();
    change_field(folder.path(), 4, "T", Object::string_literal("name"));
    pdf.fails("fields", json!({"path": "changed.pdf"}), INVALID, "several fields are named `name`");
}
