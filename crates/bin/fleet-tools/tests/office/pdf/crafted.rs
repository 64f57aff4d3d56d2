//! `text` with small files, each of which has one peculiarity of real ones.

mod hidden;

use std::fs;

use lopdf::{Dictionary, Document, Object, Stream, dictionary, text_string};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::INVALID;
use crate::client::Outcome;
use crate::office::client;

/// A file with one page. `/F` is Helvetica. An entry `Contents` of `page` follows `content`.
struct File {
    document: Document,
    content: Stream,
    fonts: Dictionary,
    resources: Dictionary,
    page: Dictionary,
    catalog: Dictionary,
}

impl File {
    fn new(content: &str) -> Self {
        Self {
            document: Document::with_version("1.7"),
            content: Stream::new(dictionary! {}, content.into()),
            fonts: dictionary! {"F" => dictionary! {"Subtype" => "Type1", "BaseFont" => "Helvetica"}},
            resources: dictionary! {},
            page: dictionary! {"Type" => "Page", "MediaBox" => numbers(&[0, 0, 595, 842])},
            catalog: dictionary! {"Type" => "Catalog"},
        }
    }

    /// The page shows `string` in the font `/G`.
    fn with_font(font: impl FnOnce(&mut Self) -> Dictionary, string: &str) -> Self {
        let mut file = Self::new(&format!("BT /G 10 Tf 50 700 Td {string} Tj ET"));
        let font = font(&mut file);
        file.fonts.set("G", font);
        file
    }

    fn stream(&mut self, entries: Dictionary, content: &str) -> Object {
        self.document.add_object(Stream::new(entries, content.into())).into()
    }

    fn bytes(self) -> Vec<u8> {
        let Self { mut document, content, fonts, mut resources, mut page, mut catalog } = self;
        let root = document.new_object_id();
        resources.set("Font", fonts);
        let mut parts = vec![Object::from(document.add_object(content))];
        parts.extend(page.remove(b"Contents"));
        page.set("Contents", parts);
        page.set("Parent", root);
        let kids = vec![document.add_object(page).into()];
        document
            .set_object(root, dictionary! {"Type" => "Pages", "Count" => 1, "Kids" => kids, "Resources" => resources});
        catalog.set("Pages", root);
        let catalog = document.add_object(catalog);
        document.trailer.set("Root", catalog);
        document.reference_table.cross_reference_type = lopdf::xref::XrefType::CrossReferenceTable;
        let mut bytes = Vec::new();
        document.save_to(&mut bytes).expect("it is written");
        bytes
    }

    #[track_caller]
    fn text(self) -> Value {
        let outcome = read(&self.bytes());
        assert_eq!((outcome.message.as_str(), outcome.value.get("warnings")), ("", None));
        outcome.value["text"].clone()
    }

    /// Asserts that the file is refused for a character that it does not name in `text`.
    #[track_caller]
    fn assert_unknown_in(self, text: &str) {
        assert_refused(
            &self.bytes(),
            &format!("page 1 does not name a character in `{text}`; read it with `ocr.text`"),
        );
    }

    /// Asserts that only text recognition can read the page.
    #[track_caller]
    fn assert_needs_recognition(self) {
        let folder = TempDir::new().expect("a folder");
        fs::write(folder.path().join("a.pdf"), self.bytes()).expect("it is written");
        client("pdf", folder.path()).fails("tables", json!({"path": "a.pdf"}), INVALID, "fonts name no characters");
    }
}

fn numbers(numbers: &[i64]) -> Object {
    Object::Array(numbers.iter().copied().map(Object::from).collect())
}

fn read(bytes: &[u8]) -> Outcome {
    let folder = TempDir::new().expect("a folder");
    fs::write(folder.path().join("a.pdf"), bytes).expect("it is written");
    client("pdf", folder.path()).outcome("text", json!({"path": "a.pdf"}))
}

#[track_caller]
fn assert_refused(bytes: &[u8], reason: &str) {
    let outcome = read(bytes);
    assert!(outcome.error == INVALID && outcome.message.contains(reason), "{outcome:?}");
}

fn composite(encoding: &str, collection: &str) -> Dictionary {
    let system = dictionary! {"Registry" => text_string("Adobe"), "Ordering" => text_string(collection)};
    let descendants = vec![dictionary! {"CIDSystemInfo" => system}.into()];
    dictionary! {"Subtype" => "Type0", "Encoding" => encoding, "DescendantFonts" => descendants}
}

#[test]
fn values_that_are_drawn_first_follow_their_labels() {
    let content =
        "BT /F 10 Tf 120 700 Td (4711) Tj -70 0 Td (Invoice no:) Tj 20 TL 250 0 Td (119.00) ' -100 0 Td (19.00) Tj
        -150 0 Td [(T) 80 (otal) -3000 (100.00)] TJ ET";
    assert_eq!(File::new(content).text(), "Invoice no: 4711\nTotal 100.00 19.00 119.00");
}

#[test]
fn forms_are_drawn_at_their_place_and_hidden_text_is_not() {
    let mut file = File::new(
        "q 2 0 0 2 0 0 cm /Value Do Q BT /F 10 Tf 50 700 Td (Total) Tj 0 900 Td (outside) Tj ET
         /OC /Draft BDC BT 80 700 Td (draft) Tj ET EMC
         /Span <</ActualText (Ltd)>> BDC BT 50 680 Td (xy) Tj ET EMC",
    );
    let form = dictionary! {"Subtype" => "Form", "Matrix" => numbers(&[1, 0, 0, 1, 100, 350])};
    let (form, layer) = (file.stream(form, "BT /F 5 Tf (12.50) Tj ET"), file.document.add_object(dictionary! {}));
    file.resources =
        dictionary! {"XObject" => dictionary! {"Value" => form}, "Properties" => dictionary! {"Draft" => layer}};
    file.catalog.set("OCProperties", dictionary! {"D" => dictionary! {"OFF" => vec![layer.into()]}});
    assert_eq!(file.text(), "Total 12.50\nLtd");
}

#[test]
fn replacement_for_an_indent_is_a_space() {
    let content = "BT /F 10 Tf 50 700 Td (a) Tj /Span <</ActualText <FEFF0007> >> BDC ( ) Tj EMC (b) Tj ET";
    assert_eq!(File::new(content).text(), "a b");
}

#[test]
fn long_replacement_that_is_used_again_and_again_is_refused() {
    let content = format!("BT /F 10 Tf 50 700 Td (Total) Tj ET {}", "/Span /Long BDC EMC ".repeat(25));
    for (character, is_stream) in [("x", false), ("\0", false), ("\0", true)] {
        let mut file = File::new(&content);
        let text = character.repeat(1_000_000);
        let long = if is_stream { file.stream(dictionary! {}, &text) } else { Object::string_literal(text) };
        file.resources.set("Properties", dictionary! {"Long" => dictionary! {"ActualText" => long}});
        assert_refused(&file.bytes(), "too much content");
    }
}

#[test]
fn each_kind_of_encoding_gives_the_right_characters() {
    let simple =
        |name: &str, encoding: Object| dictionary! {"Subtype" => "Type1", "BaseFont" => name, "Encoding" => encoding};
    let differences = vec![0xe9.into(), "eacute".into(), "f_i".into(), "uni0141".into()];
    let cases = [
        (simple("Times-Roman", Object::Null), r"(-5 \351)", "-5 Ø"),
        (simple("Times-Roman", "WinAnsiEncoding".into()), r"(\351 \200)", "é €"),
        (simple("Courier", "MacRomanEncoding".into()), r"(\216)", "é"),
        (simple("Times-Bold", dictionary! {"Differences" => differences}.into()), r"(a\351\352\353)", "aéfiŁ"),
        (simple("Symbol", Object::Null), "(abg)", "αβγ"),
        (simple("SymbolaText", "WinAnsiEncoding".into()), "(abg)", "abg"),
        (simple("ZapfDingbats", Object::Null), "(4)", "✔"),
        (composite("90ms-RKSJ-H", "Japan1"), "<90bf8b818f91 41>", "請求書A"),
        (composite("UniGB-UCS2-V", "GB1"), "<53d17968>", "发票"),
    ];
    for (font, string, text) in cases {
        assert_eq!(File::with_font(|_| font, string).text(), text);
    }
}

#[test]
fn the_encoding_of_an_embedded_font_counts() {
    // A font in the Compact Font Format with the glyphs `a` and `eacute`. The standard encoding has `Ø` at 0xe9.
    let program = [
        &[1, 0, 4, 1][..],                           // header
        &[0, 1, 1, 1, 2, b'G'],                      // names
        &[0, 1, 1, 1, 7, 164, 15, 169, 16, 173, 17], // offsets of the last three parts, plus 139
        &[0, 0, 0, 0],                               // no strings and subroutines
        &[0, 0, 66, 0, 207],                         // names of the glyphs
        &[0, 2, b'a', 0xe9],                         // their codes
        &[0, 3, 1, 1, 2, 3, 4, 14, 14, 14],          // empty outlines
    ];
    let file = |program: Vec<u8>| {
        let font = |file: &mut File| {
            let program = file.document.add_object(Stream::new(dictionary! {}, program));
            dictionary! {"Subtype" => "Type1", "FontDescriptor" => dictionary! {"FontFile3" => program}}
        };
        File::with_font(font, r"(aa\351)")
    };
    assert_eq!(file(program.concat()).text(), "aaé");
    file(b"unreadable".to_vec()).assert_unknown_in("aa\u{fffd}");
}

#[test]
fn unknown_characters_refuse_the_page() {
    let font = |file: &mut File| {
        let table = "2 beginbfchar <0009> <> <0008> <0000> endbfchar 1 beginbfrange <0001> <0003> <0061> endbfrange";
        let mut font = composite("Identity-H", "Identity");
        font.set("ToUnicode", file.stream(dictionary! {}, table));
        font
    };
    File::with_font(font, "<0001 0002 0007 0003>").assert_unknown_in("ab\u{fffd}c");
    let icon = read(&File::with_font(font, "<0007> Tj 30 0 Td <0001 0002>").bytes()).value;
    assert_eq!(json!([icon["text"], icon["pagesWithUnknownCharacters"]]), json!(["\u{fffd} ab", [1]]));
    assert_eq!(File::with_font(font, "<0001 0002 0009>").text(), "ab");
    File::with_font(font, "<0001 0007 0008>").assert_needs_recognition();
}

#[test]
fn a_deeply_nested_table_does_not_end_the_server() {
    let font = |file: &mut File| {
        let mut font = composite("Identity-H", "Identity");
        let table = file.stream(dictionary! {}, &format!("beginbfchar {}", "<<".repeat(2_000_000)));
        font.set("ToUnicode", table.clone());
        font.set("Encoding", table);
        font
    };
    File::with_font(font, "<0001>").assert_needs_recognition();
}

#[test]
fn fields_show_their_values_beside_their_labels() {
    let mut file =
        File::new("BT /F 10 Tf 20 TL 50 720 Td (Name) ' (Land) ' (Paid) ' (Sent) ' (PIN) ' (Sum) ' (Note) ' ET");
    let mut picture = |text: &str| {
        let form = file
            .stream(dictionary! {"BBox" => numbers(&[0, 0, 100, 14])}, &format!("BT /F 9 Tf 2 4 Td ({text}) Tj ET"));
        dictionary! {"N" => form}
    };
    let options = vec![Object::Array(vec![text_string("de"), text_string("Germany")])];
    let script = dictionary! {"F" => dictionary! {}};
    let fields = [
        dictionary! {"Parent" => dictionary! {"FT" => "Tx", "V" => text_string("Zoë")}, "AP" => picture("outdated")},
        dictionary! {"FT" => "Ch", "V" => text_string("de"), "Opt" => options},
        dictionary! {"FT" => "Btn", "V" => "Yes", "AS" => "Yes"},
        dictionary! {"Parent" => dictionary! {"FT" => "Btn", "V" => "Other"}, "AS" => "Off"},
        dictionary! {"FT" => "Tx", "V" => text_string("1234"), "Ff" => 1 << 13},
        dictionary! {"FT" => "Tx", "V" => text_string("1250"), "AA" => script, "AP" => picture("1,250.00")},
        dictionary! {"Subtype" => "FreeText", "AP" => picture("urgent")},
        dictionary! {"FT" => "Tx", "V" => text_string("hidden"), "F" => 2},
    ];
    let place = |(row, mut field): (i64, Dictionary)| {
        field.set("Rect", numbers(&[77, 696 - 20 * row, 177, 710 - 20 * row]));
        Object::from(field)
    };
    file.page.set("Annots", (0..).zip(fields).map(place).collect::<Vec<_>>());
    assert_eq!(file.text(), "Name Zoë\nLand Germany\nPaid [x]\nSent [ ]\nPIN\nSum 1,250.00\nNote urgent");
}

#[test]
fn a_dynamic_form_does_not_return_its_placeholder() {
    let mut file = File::new("BT /F 10 Tf 50 700 Td (Please wait) Tj ET");
    file.catalog.set("NeedsRendering", true);
    file.catalog.set("AcroForm", dictionary! {"XFA" => numbers(&[])});
    assert_refused(&file.bytes(), "XFA");
}

#[test]
fn a_damaged_page_is_not_returned_in_part() {
    let start = "BT /F 10 Tf 50 700 Td (Total) Tj\n";
    for rest in ["(12.50 Tj ET", "} (12.50) Tj ET", "9 Td (12.50) Tj", "(12.50) Tx", "(12.50)", "ET /Lost Do"] {
        assert_refused(&File::new(&format!("{start}{rest}")).bytes(), "page 1 is damaged");
    }
    let compressed = |change: fn(&mut Vec<u8>)| {
        let mut file = File::new(&format!("{start}{}", "0 0 m\n".repeat(500)));
        file.content.compress().expect("it is compressed");
        let mut data = file.content.content.clone();
        change(&mut data);
        file.content.set_content(data);
        file
    };
    assert_refused(&compressed(|data| data.truncate(data.len() - 8)).bytes(), "cannot be decompressed");
    assert_refused(&compressed(|data| data[20] ^= 1).bytes(), "page 1 is damaged");
    assert_eq!(compressed(|data| data.truncate(data.len() - 4)).text(), "Total", "only the checksum is missing");
    let change_checksum = |data: &mut Vec<u8>| data.iter_mut().rev().take(2).for_each(|byte| *byte ^= 1);
    assert_refused(&compressed(change_checksum).bytes(), "page 1 is damaged");
}

#[test]
fn flaws_of_the_index_pass_and_a_cut_revision_does_not() {
    let bytes = File::new("BT /F 10 Tf 50 700 Td (Total) Tj ET").bytes();
    let source = String::from_utf8_lossy(&bytes);
    for flawed in [source.replace(" n \n", " n\n").replace(" f \n", " f\n"), format!("{source}\n<html></html>")] {
        assert_eq!(read(flawed.as_bytes()).value["text"], "Total");
    }
    assert_refused(&[&bytes[..], b"\n2 0 obj\n<</Length 99>>stream\nBT"].concat(), "incomplete");
}

const TOTAL: &str = "BT /F 10 Tf 50 700 Td (Total) Tj ET";

/// The text after `merge`.
fn merged(files: Vec<File>) -> Value {
    let folder = TempDir::new().expect("a folder");
    let names: Vec<_> = (0..files.len()).map(|index| format!("{index}.pdf")).collect();
    for (name, file) in names.iter().zip(files) {
        fs::write(folder.path().join(name), file.bytes()).expect("it is written");
    }
    let mut pdf = client("pdf", folder.path());
    pdf.call("merge", json!({"from": names, "to": "all.pdf"}));
    pdf.call("text", json!({"path": "all.pdf"}))["text"].clone()
}

#[test]
fn stated_letter_spacing_does_not_split_numbers() {
    for (spacing, text) in [(2, "42"), (3, "20240017"), (4, "Qty 12"), (7, "Total 1100.00")] {
        assert_eq!(File::new(&format!("BT /F 10 Tf {spacing} Tc 50 700 Td ({text}) Tj ET")).text(), text);
    }
    assert_eq!(File::new("BT /F 10 Tf 30 Tc 50 700 Td (123) Tj ET").text(), "1 2 3");
}

#[test]
fn hidden_layers_stay_hidden_in_new_files() {
    let file = || {
        let names = ["on", "off", "any", "all", "none", "not"];
        let lines = names.map(|name| format!("/OC /{name} BDC ({name}) ' EMC")).join(" ");
        let mut file = File::new(&format!("BT /F 10 Tf 20 TL 50 700 Td {lines} ET"));
        let [on, off] = [(); 2].map(|()| Object::from(file.document.add_object(dictionary! {"Type" => "OCG"})));
        let both = vec![on.clone(), off.clone()];
        let policy = |policy: &str| dictionary! {"Type" => "OCMD", "OCGs" => both.clone(), "P" => policy};
        let not = dictionary! {"Type" => "OCMD", "VE" => vec![Object::from("Not"), on.clone()]};
        let properties = dictionary! {
            "on" => on.clone(), "off" => off, "not" => not,
            "any" => policy("AnyOn"), "all" => policy("AllOn"), "none" => policy("AllOff"),
        };
        file.resources.set("Properties", properties);
        let settings = dictionary! {"BaseState" => "OFF", "ON" => vec![on]};
        file.catalog.set("OCProperties", dictionary! {"OCGs" => both, "D" => settings});
        file
    };
    assert_eq!(file().text(), "on\nany");
    assert_eq!(merged(vec![file(), file()]), "on\nany\n\non\nany");
}

/// Adds an annotation to the right of [`TOTAL`].
fn annotated(mut file: File, mut annotation: Dictionary) -> File {
    annotation.set("Rect", numbers(&[100, 696, 200, 710]));
    file.page.set("Annots", vec![Object::from(annotation)]);
    file
}

#[test]
fn fields_show_the_same_amounts_in_new_files() {
    let file = |picture: &str, is_outdated: bool| {
        let mut file = File::new(TOTAL);
        let content = format!("BT /F 9 Tf 2 4 Td ({picture}) Tj ET");
        let pictures = dictionary! {"N" => file.stream(dictionary! {"BBox" => numbers(&[0, 0, 100, 14])}, &content)};
        file.catalog.set("AcroForm", dictionary! {"NeedAppearances" => is_outdated});
        let script = dictionary! {"F" => dictionary! {}};
        annotated(file, dictionary! {"FT" => "Tx", "V" => text_string("1250"), "AA" => script, "AP" => pictures})
    };
    assert_eq!(merged(vec![file("0.00", true)]), "Total 1250");
    assert_eq!(merged(vec![file("0.00", true), file("1,250.00", false)]), "Total 1250\n\nTotal 1,250.00");
}

#[test]
fn notes_and_values_appear_exactly_once() {
    let field = |value: Object| dictionary! {"FT" => "Tx", "V" => value};
    let note = dictionary! {"Subtype" => "FreeText", "Contents" => text_string("12")};
    for annotation in [note, field(Object::string_literal(b"\xff\xfe1\x002\x00".to_vec())), field(12.into())] {
        assert_eq!(annotated(File::new(TOTAL), annotation).text(), "Total 12");
    }
    let printed = || File::new(&format!("{TOTAL} BT 102 699 Td (125.50) Tj ET"));
    assert_eq!(annotated(printed(), field(text_string("125.50"))).text(), "Total 125.50");
    assert_eq!(annotated(printed(), field(text_string("25"))).text(), "Total 25 125.50");
}

#[test]
fn value_with_a_damaged_character_is_refused() {
    for value in [&b"\xfe\xff\x001\x002\xd8\x00"[..], b"\xfe\xff\x001\x002\x00", b"\xef\xbb\xbf12\xff"] {
        let field = dictionary! {"FT" => "Tx", "V" => Object::string_literal(value.to_vec())};
        annotated(File::new(TOTAL), field).assert_unknown_in("Total 12\u{fffd}");
    }
}

#[test]
fn text_strings_lose_no_byte() {
    for (value, text) in [(&b"\xad12"[..], "-12"), (b"Zo\xeb\t5\xa0\0", "Zoë 5€")] {
        let field = dictionary! {"FT" => "Tx", "V" => Object::string_literal(value)};
        assert_eq!(annotated(File::new(TOTAL), field).text(), format!("Total {text}"));
    }
    let mut file = File::new(TOTAL);
    let info = file.document.add_object(dictionary! {"Title" => Object::string_literal(&b"1\x9f2"[..])});
    file.document.trailer.set("Info", info);
    let folder = TempDir::new().expect("a folder");
    fs::write(folder.path().join("a.pdf"), file.bytes()).expect("it is written");
    let info = client("pdf", folder.path()).call("info", json!({"path": "a.pdf"}));
    assert_eq!(json!([info["title"], info["author"]]), json!(["1\u{fffd}2", null]));
}

/// The page shows `string` in Helvetica with this table from codes to Unicode.
fn with_table(entries: Dictionary, table: &str, string: &str) -> File {
    let font = |file: &mut File| {
        dictionary! {"Subtype" => "Type1", "BaseFont" => "Helvetica", "ToUnicode" => file.stream(entries, table)}
    };
    File::with_font(font, string)
}

#[test]
fn a_flawed_entry_does_not_discard_the_table_of_a_font() {
    let table = "2 beginbfchar <20> /space <31> <0039> endbfchar
        2 beginbfrange <41> <43> [<0416> <20AC>] <61> <62> <0078> endbfrange";
    assert_eq!(with_table(dictionary! {}, table, "(AB 1ab)").text(), "Ж€ 9xy");
}

#[test]
fn a_damaged_table_of_a_font_is_not_trusted() {
    let tables = [
        "no table at all",
        "1 beginbfchar <31> 57 endbfchar endcmap",
        "2 beginbfchar <41> <0041> <31> endbfchar",
        "2 beginbfrange <41> <42> <0041> <3x> <32> [<0039>] endbfrange",
        "2 beginbfrange <41> <42> <0041> <32> <31> <0039> endbfrange",
        "1 beginbfchar <41> <0041> endbfchar 1 beginbfchar <31> <00",
    ];
    for table in tables {
        with_table(dictionary! {}, table, "(1)").assert_needs_recognition();
    }
    with_table(dictionary! {"Filter" => "FlateDecode"}, "damaged", "(A1)").assert_needs_recognition();
    assert_eq!(with_table(dictionary! {}, "begincmap endcmap", "(A1)").text(), "A1", "an empty table is valid");
}

#[test]
fn later_entries_of_a_font_table_replace_earlier_ones() {
    let table = "1 beginbfrange <41> <5a> <0061> endbfrange
        2 beginbfchar <42> <0031> % a comment
        <44> (2) endbfchar 1 beginbfrange <43> <43> [<00660069>] endbfrange";
    assert_eq!(with_table(dictionary! {}, table, "(ABCDEZ)").text(), "a1fi2ez");
}

#[test]
fn bitmap_glyphs_are_read_unless_they_are_renumbered() {
    let file = |prefix: &str, first: u8, string: &str| {
        let names = (first..=u8::MAX).map(|code| Object::from(format!("{prefix}{code}")));
        let encoding = dictionary! {"Differences" => [first.into()].into_iter().chain(names).collect::<Vec<_>>()};
        File::with_font(|_| dictionary! {"Subtype" => "Type3", "Encoding" => encoding}, string)
    };
    for prefix in ["", "a"] {
        assert_eq!(file(prefix, b' ', "(Total 12)").text(), "Total 12");
        file(prefix, b' ', r"(Caf\351)").assert_unknown_in("Caf\u{fffd}");
        file(prefix, 0, "(Total 12)").assert_needs_recognition();
    }
}

#[test]
fn flaws_that_lose_no_text_pass() {
    assert_eq!(File::new(&format!("{TOTAL} 0")).text(), "Total");
    assert_refused(&File::new(&format!("{TOTAL} BT 50")).bytes(), "page 1 is damaged");
    let attached = "q 1 0 0 1 0 -99 cm BT/F 10 Tf 50 700 Td(below)TjETQBT/F 10 Tf 50 700 Td(above)TjET";
    assert_eq!(File::new(attached).text(), "above\nbelow");
    let with_part = |part: Object| {
        let mut file = File::new(TOTAL);
        file.page.set("Contents", part);
        file
    };
    assert_eq!(with_part(Object::Null).text(), "Total");
    assert_refused(&with_part(Object::Reference((99, 0))).bytes(), "its content is missing");
    // One block that is stored without compression, and then a checksum of zero or a flush.
    let length = TOTAL.len() as u8;
    for (is_last, end) in [(1, &[0, 0, 0, 0][..]), (0, &[0, 0, 0, 0xff, 0xff][..])] {
        let data = [&[0x78, 1, is_last, length, 0, !length, 0xff][..], TOTAL.as_bytes(), end].concat();
        let file = File { content: Stream::new(dictionary! {"Filter" => "FlateDecode"}, data), ..File::new("") };
        assert_eq!(file.text(), "Total");
    }
}
