//! The server `word`, with small documents as XML and with those of python-docx and LibreOffice.

use std::collections::BTreeMap;
use std::fs;

use serde_json::{Value, json};
use tempfile::TempDir;

use super::client;
use super::libreoffice::LibreOffice;
use super::xlsx::{LINKS, Xlsx};
use crate::client::Client;

const BODY: &str = "word/document.xml";
const TYPES: &str = "[Content_Types].xml";
const INVALID: &str = "validation 400";
/// A text box and a footnote, as a flat OpenDocument text.
const FRAMES: &str = r#"<?xml version="1.0"?><office:document xmlns:office="urn:oasis:names:tc:opendocument:xmlns:office:1.0"
 xmlns:text="urn:oasis:names:tc:opendocument:xmlns:text:1.0" xmlns:draw="urn:oasis:names:tc:opendocument:xmlns:drawing:1.0"
 xmlns:svg="urn:oasis:names:tc:opendocument:xmlns:svg-compatible:1.0" office:mimetype="application/vnd.oasis.opendocument.text">
<office:body><office:text><text:p>Body {{a}}<text:note text:note-class="footnote"><text:note-body><text:p>Note {{b}}</text:p>
</text:note-body></text:note><draw:frame text:anchor-type="char" svg:width="5cm" svg:height="2cm"><draw:text-box>
<text:p>Box {{c}}</text:p></draw:text-box></draw:frame></text:p></office:text></office:body></office:document>"#;

/// The file `in.docx`, and a server in its folder.
struct Template {
    folder: TempDir,
    server: Client,
}

impl Template {
    /// A template with `body`, whose elements get Word's prefix.
    fn new(body: &str) -> Self {
        let body = body.replace('<', "<w:").replace("<w:/", "</w:").replace("w:wp:", "wp:").replace("w:w14:", "w14:");
        let spaces =
            r#"xmlns:w="http://schemas.openxmlformats.org/wordprocessingml/2006/main" xmlns:wp="wp" xmlns:w14="w14""#;
        let content_type = "application/vnd.openxmlformats-officedocument.wordprocessingml.template.main+xml";
        let link = format!(r#"<Relationship Id="a" Type="{LINKS}/officeDocument" Target="{BODY}"/>"#);
        let parts = BTreeMap::from([
            (
                TYPES.to_owned(),
                format!(r#"<Types><Override PartName="/{BODY}" ContentType="{content_type}"/></Types>"#),
            ),
            ("_rels/.rels".to_owned(), format!("<Relationships>{link}</Relationships>")),
            (BODY.to_owned(), format!("<w:document {spaces}><w:body>{body}</w:body></w:document>")),
        ]);
        let folder = TempDir::new().expect("a folder");
        Xlsx(parts).save(&folder.path().join("in.docx"));
        Self { server: client("word", folder.path()), folder }
    }

    /// The text and the parts of the filled document.
    #[track_caller]
    fn fill(&mut self, values: Value) -> (Value, Xlsx) {
        self.server.call("fill", json!({"path": "in.docx", "to": "out.docx", "values": values}));
        let text = self.server.call("read", json!({"path": "out.docx"}))["text"].take();
        (text, Xlsx::load(&self.folder.path().join("out.docx")))
    }

    #[track_caller]
    fn refuses(&mut self, values: Value, cause: &str) {
        self.server.fails("fill", json!({"path": "in.docx", "to": "out.docx", "values": values}), INVALID, cause);
        assert!(!self.folder.path().join("out.docx").exists());
    }
}

/// Paragraphs whose runs are separated by `|`.
fn paragraphs(texts: &[&str]) -> String {
    texts
        .iter()
        .map(|text| format!("<p><r><t>{}</t></r></p>", text.replace('|', "</t></r><proofErr/><r><t>")))
        .collect()
}

fn table(rows: &[&[&str]]) -> String {
    let row = |cells: &&[&str]| {
        format!("<tr>{}</tr>", cells.iter().map(|it| format!("<tc>{}</tc>", paragraphs(&[it]))).collect::<String>())
    };
    format!("<tbl>{}</tbl>", rows.iter().map(row).collect::<String>())
}

#[test]
fn placeholder_is_found_wherever_runs_split_it() {
    let text = "ä{{a}} + {{ b.c }}ö";
    let splits: Vec<_> = text.char_indices().map(|(at, _)| format!("{}|{}", &text[..at], &text[at..])).collect();
    let letters = text.chars().map(String::from).collect::<Vec<_>>().join("|");
    let texts: Vec<_> = splits.iter().chain([&letters]).map(String::as_str).collect();
    let (filled, _) = Template::new(&paragraphs(&texts)).fill(json!({"a": 1.5, "b": {"c": true}}));
    assert_eq!(filled, vec!["ä1.5 + trueö"; texts.len()].join("\n"));
}

#[test]
fn values_stay_text() {
    let values = json!({"a": "{{b}} </w:t>&amp;\r\n\tx ", "b": "", "No. of days": 3});
    let (text, file) = Template::new(&paragraphs(&["{{a}}{{b}}{{No. of days}}"])).fill(values);
    assert_eq!(text, "{{b}} </w:t>&amp;\n\tx 3");
    file.assert_has(BODY, &["<w:br/>", "<w:tab/>"]);
    file.assert_has(TYPES, &["document.main+xml"]);
}

#[test]
fn sections_repeat_text_paragraphs_and_rows() {
    let rows = table(&[
        &["{{#groups}}", ""],
        &["{{name}}", "{{unit}}"],
        &["{{#items}}-", "{{.}}{{/items}}"],
        &["{{/groups}}", ""],
    ]);
    let text =
        paragraphs(&["{{#groups}}", "{{name}}:{{#items}} |{{.}}{{/items}}{{^items}} none{{/items}}", "{{/groups}}"]);
    let mut template = Template::new(&(text + &rows));
    let groups = json!([{"name": "a", "items": [1, 2]}, {"name": "b", "items": []}]);
    assert_eq!(template.fill(json!({"groups": groups, "unit": "kg"})).0, "a: 1 2\nb: none\na\tkg\n-\t1\n-\t2\nb\tkg");
    let found = template.server.call("placeholders", json!({"path": "in.docx"}))["placeholders"].take();
    assert_eq!(super::each(&found, "name"), json!(["groups", "name", "items", ".", "unit"]));
    assert_eq!(found[2], json!({"name": "items", "kind": "section", "within": ["groups"]}));
}

#[test]
fn removed_and_copied_elements_leave_a_valid_document() {
    let cell = format!("<tbl><tr><tc>{}</tc></tr></tbl>", paragraphs(&["{{#no}}", "x", "{{/no}}"]));
    let (_, file) = Template::new(&(cell + &table(&[&["{{#no}}a", "{{/no}}"]]))).fill(json!({"no": false}));
    file.assert_has(BODY, &["<w:body><w:tbl><w:tr><w:tc><w:p/></w:tc></w:tr></w:tbl></w:body>"]);
    let marked = r#"<p><bookmarkStart w:id="1"/><r><drawing><wp:docPr id="1"/></drawing></r></p>"#;
    let body = paragraphs(&["{{#a}}"]) + marked + &paragraphs(&["{{/a}}"]);
    let (_, file) = Template::new(&body).fill(json!({"a": [1, 2]}));
    let count = |part: &str| file.part(BODY).matches(part).count();
    assert_eq!([count("bookmarkStart"), count("<wp:docPr"), count(r#"<wp:docPr id="1""#)], [1, 2, 1]);
}

#[test]
fn formats_of_newer_versions_are_no_content() {
    let body =
        paragraphs(&["{{#a}}", "{{.}}", "{{/a}}"]) + &table(&[&["{{#a}}", ""], &["-", "{{.}}"], &["{{/a}}", ""]]);
    let body = body.replace("<p>", "<p><pPr><rPr><w14:ligatures/></rPr></pPr>");
    assert_eq!(Template::new(&body).fill(json!({"a": [1, 2]})).0, "1\n2\n-\t1\n-\t2");
}

#[test]
fn documents_that_need_too_much_memory_are_refused() {
    let cell = r#"<tc><tcPr><gridSpan w:val="1000"/></tcPr></tc>"#;
    for (body, cause) in [
        (format!("<tbl><tr>{cell}{cell}</tr></tbl>"), "wrong number of columns"),
        (format!("<tbl>{}</tbl>", format!("<tr>{cell}</tr>").repeat(5001)), "more than 5000000 cells"),
        (" ".repeat(64 << 20), "has more than 67108864 bytes"),
    ] {
        Template::new(&body).server.fails("read", json!({"path": "in.docx"}), INVALID, cause);
    }
}

#[test]
fn wrong_values_are_refused() {
    let mut template = Template::new(&paragraphs(&["{{#rows}}{{name}}{{/rows}}"]));
    template.refuses(json!({}), "`{{#rows}}` has no value");
    template.refuses(json!({"name": "x", "rows": [{"name": "a"}, {}]}), "`{{name}}` has no value in item 2 of `rows`");
    template.refuses(json!({"rows": [{"name": null}]}), "`{{name}}` in item 1 of `rows`: the value is null");
    template.refuses(json!({"rows": [{"name": [1]}]}), "the value is a list");
    template.refuses(json!({"rows": [{"name": "\u{1}"}]}), "U+0001");
    for (to, cause) in [("./in.docx", "the template itself"), ("out.pdf", "end `to` with `.docx`")] {
        template.server.fails("fill", json!({"path": "in.docx", "to": to, "values": {}}), INVALID, cause);
    }
    Xlsx::new(&[]).save(&template.folder.path().join("in.docx"));
    template.refuses(json!({}), "not a Word document");
    fs::write(template.folder.path().join("in.docx"), "<html>").unwrap();
    template.refuses(json!({}), "not in the docx format");
}

#[test]
fn wrong_templates_are_refused() {
    let note = paragraphs(&["{{#a}}"]) + "<p><r><footnoteReference/></r></p>" + &paragraphs(&["{{/a}}"]);
    for (body, cause) in [
        (paragraphs(&["{{a} x"]), "`{{a} x` has an incomplete placeholder"),
        (paragraphs(&["{a}}"]), "incomplete placeholder"),
        (paragraphs(&["{{}}"]), "incomplete placeholder"),
        (paragraphs(&["{% if a %}"]), "`{% if a %}` is not supported"),
        (paragraphs(&["{{r a}}"]), "has the syntax of Jinja"),
        (paragraphs(&["{{#a}}"]), "`{{#a}}` has no partner"),
        (table(&[&["{{#a}}"]]) + &paragraphs(&["{{/a}}"]), "has no partner"),
        (paragraphs(&["{{#a}}{{/b}}"]), "`{{#a}}` is followed by `{{/b}}`"),
        (paragraphs(&["x {{#a}}", "{{/a}}"]), "a paragraph of its own"),
        (table(&[&["{{#a}}x", "{{/a}}", "{{#a}}", "{{/a}}"]]), "another section ends"),
        ("<p><ins><r><t>{{a}}</t></r></ins></p>".to_owned(), "tracked changes"),
        ("<p><r><instrText>HYPERLINK {{a}}</instrText></r></p>".to_owned(), "`{{a}}` is in a field code"),
        ("<p><r><rPr><rPrChange/></rPr><t>{{a}}</t></r></p>".to_owned(), "tracked changes"),
        (note, "has a footnote"),
        (paragraphs(&["{a} ${a}"]), "it has no placeholders"),
        (paragraphs(&["{{a}}"]) + r#"<p><fldSimple w:instr=" MERGEFIELD b "/></p>"#, "field `MERGEFIELD b`"),
        ("<p><r><instrText>merge</instrText><instrText>field b</instrText></r></p>".to_owned(), "field `mergefield b`"),
        (
            format!("<sdt><sdtPr><showingPlcHdr/></sdtPr><sdtContent>{}</sdtContent></sdt>", paragraphs(&["{{a}}"])),
            "shows its prompt",
        ),
    ] {
        Template::new(&body).refuses(json!({"a": 1, "b": 1}), cause);
    }
}

#[test]
fn read_accepts_changes_and_keeps_columns_in_place() {
    let changed =
        "<p><pPr><tabs><tab/></tabs></pPr><del><r><delText>old</delText></r></del><ins><r><t>new</t></r></ins></p>";
    let wide = format!(r#"<tc><tcPr><gridSpan w:val="2"/></tcPr>{}</tc>"#, paragraphs(&["a", "b"]));
    let body = format!("{changed}<tbl><tr>{wide}<tc>{}</tc></tr></tbl>", table(&[&["c"]]));
    let content = Template::new(&body).server.call("read", json!({"path": "in.docx"}));
    assert_eq!(content["text"], "new\na b\t\tc");
    assert_eq!(content["tables"], json!([[["a\nb", "", "c"]], [["c"]]]));
}

#[test]
fn read_shows_symbols_and_marks_equations() {
    for (run, text) in [
        (r#"<r><sym w:font="Wingdings" w:char="F0FE"/><sym w:font="Symbol" w:char="F0B3"/></r>"#, "☑≥"),
        (r#"<r><rPr><rFonts w:ascii="Symbol"/></rPr><t>mW~</t></r>"#, "μΩ∼"),
        (r#"<r><sym w:font="Webdings" w:char="F021"/></r>"#, "[symbol]"),
        ("<r><fldChar><ffData><checkBox><checked/></checkBox></ffData></fldChar></r>", "☒"),
        ("<oMath><r><t>x</t></r></oMath>", "[equation]"),
        ("<del><r><sym/></r></del>", ""),
    ] {
        let content = Template::new(&format!("<p>{run}</p>")).server.call("read", json!({"path": "in.docx"}));
        assert_eq!(content["text"], text);
    }
}

#[test]
fn fields_that_depend_on_the_text_are_marked() {
    let code = "<instrText> T</instrText><instrText>OC</instrText>";
    let contents = format!(r#"<r><fldChar w:fldCharType="begin"/>{code}<fldChar w:fldCharType="end"/></r>"#);
    let body = format!(r#"<p>{contents}<fldSimple w:instr="REF a"/><fldSimple w:instr="PAGE"/></p>"#);
    let (_, file) = Template::new(&(body + &paragraphs(&["{{a}}"]))).fill(json!({"a": 1}));
    file.assert_has(BODY, &[r#""begin" w:dirty="true""#, r#""REF a" w:dirty="true""#, r#""PAGE"/>"#]);
}

#[test]
#[ignore = "slow: needs python-docx and LibreOffice"]
fn read_numbers_clauses_as_libreoffice_does() {
    let office = LibreOffice::new();
    office.python("documents.py", &["clauses", "clauses.docx"]);
    let content = client("word", office.path()).call("read", json!({"path": "clauses.docx"}));
    let lines: Vec<_> = content["text"].as_str().unwrap().lines().collect();
    assert_eq!(lines[..3], ["Price 100", "1. Pay", "2. Deliver"]);

    office.convert(&["clauses.docx"], "txt:Text", "shown");
    let shown = fs::read_to_string(office.path().join("shown/clauses.txt")).unwrap();
    assert_eq!(lines[1..], shown.lines().skip(1).map(str::trim).collect::<Vec<_>>());
}

#[test]
#[ignore = "slow: needs python-docx and LibreOffice"]
fn other_programs_read_a_filled_invoice() {
    let office = LibreOffice::new();
    office.python("documents.py", &["create", "invoice.docx"]);
    office.convert(&["invoice.docx"], "docx", "saved");
    let items = json!([{"name": "Bolts", "price": "12.50"}, {"name": "Nuts", "price": 3}]);
    let customer = json!({"name": "Ada <&> Co", "address": "Main St\nLondon"});
    let values =
        json!({"customer": customer, "notes": ["a", "b"], "paid": false, "items": items, "currency": "€", "number": 7});
    let lines = ["Dear Ada <&> Co,", "Note: a", "Note: b", "Please pay."];
    let table = json!([["Item", "Price"], ["Bolts", "12.50 €"], ["Nuts", "3 €"]]);
    let expected = json!({
        "paragraphs": lines, "bold": ["Ada <&> Co"], "bullets": 2, "table": table, "header": "Invoice 7", "footer": "Main St\nLondon",
    });
    let mut word = client("word", office.path());
    for path in ["saved/invoice.docx", "invoice.docx"] {
        word.call("fill", json!({"path": path, "to": "out.docx", "values": values}));
        assert_eq!(
            serde_json::from_str::<Value>(&office.python("documents.py", &["show", "out.docx"])).unwrap(),
            expected
        );
        let content = word.call("read", json!({"path": "out.docx"}));
        assert_eq!((&content["tables"][0], &content["headers"]), (&table, &json!(["Invoice 7"])));
    }
    office.convert(&["out.docx"], "txt:Text", "shown");
    let shown = fs::read_to_string(office.path().join("shown/out.txt")).unwrap();
    assert!(lines.iter().chain(&["12.50 €", "Nuts"]).all(|line| shown.contains(line)), "{shown}");
}

#[test]
#[ignore = "slow: needs LibreOffice"]
fn text_boxes_and_footnotes_are_filled() {
    let office = LibreOffice::new();
    fs::write(office.path().join("frames.fodt"), FRAMES).unwrap();
    office.convert(&["frames.fodt"], "docx", ".");
    let mut word = client("word", office.path());
    word.call("fill", json!({"path": "frames.docx", "to": "out.docx", "values": {"a": 1, "b": 2, "c": 3}}));
    let content = word.call("read", json!({"path": "out.docx"}));
    assert_eq!((&content["text"], &content["notes"]), (&json!("Body 1\nBox 3"), &json!(["Note 2"])));
    office.convert(&["out.docx"], "fodt", "shown");
    let shown = fs::read_to_string(office.path().join("shown/out.fodt")).unwrap();
    assert!(["Body 1", "Note 2", "Box 3"].iter().all(|text| shown.contains(text)) && !shown.contains("{{"), "{shown}");
}

#[test]
fn false_and_zero_hide_a_section_also_as_texts() {
    let body = paragraphs(&["{{#late}}late{{/late}}{{^late}}paid{{/late}}"]);
    let mut template = Template::new(&body);
    for value in [json!("FALSE"), json!("false"), json!("0"), json!("0,00 €"), json!(" "), json!(0), json!(0.0)] {
        assert_eq!(template.fill(json!({"late": value})).0, "paid", "{value}");
    }
    for value in [json!("TRUE"), json!("yes"), json!("0.5"), json!("Nora"), json!(2)] {
        assert_eq!(template.fill(json!({"late": value})).0, "late", "{value}");
    }
    Template::new(&body).refuses(json!({"late": "No"}), "`No` may mean false or be a value");
}

#[test]
fn missing_value_names_its_other_spelling() {
    Template::new(&paragraphs(&["{{Amount}}"])).refuses(json!({"amount": 1}), "but `amount` has one");
    Template::new(&paragraphs(&["{{a.Name}}"])).refuses(json!({"a": {"name": 1}}), "but `a.name` has one");
}
