//! The server `xml`. xmllint judges its XPath and the documents that it writes.

mod xpath;

use std::fs;
use std::path::Path;
use std::process::Command;

use fleet_tool_server::files::reserved::{ReservedFolders, VARIABLE};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::{client, with};
use crate::client::{Client, installed, program};

const INVALID: &str = "validation 400";
const UBL: &str = r#"<?xml version="1.0" encoding="UTF-8"?>
<Invoice xmlns="urn:oasis:names:specification:ubl:schema:xsd:Invoice-2"
  xmlns:cac="urn:oasis:names:specification:ubl:schema:xsd:CommonAggregateComponents-2"
  xmlns:cbc="urn:oasis:names:specification:ubl:schema:xsd:CommonBasicComponents-2">
  <cbc:ID>0017</cbc:ID>
  <cac:InvoiceLine>
    <cbc:Note>a</cbc:Note><cbc:Note>b</cbc:Note>
    <cbc:LineExtensionAmount currencyID="EUR">12.50</cbc:LineExtensionAmount>
    <cac:Item><cbc:Name>Nuts &amp; <![CDATA[<bolts>]]></cbc:Name></cac:Item>
  </cac:InvoiceLine>
  <cac:InvoiceLine>
    <cbc:LineExtensionAmount currencyID='EUR'>7.25</cbc:LineExtensionAmount>
    <cac:Item><cbc:Name/></cac:Item>
  </cac:InvoiceLine>
</Invoice>
"#;

fn start() -> (Client, TempDir) {
    let folder = TempDir::new().expect("a folder");
    (client("xml", folder.path()), folder)
}

/// The output of xmllint for `file`, without its last line break.
fn xmllint(arguments: &[&str], file: &Path) -> String {
    let output = Command::new(installed("xmllint")).arg("--nonet").args(arguments).arg(file).output().expect("it runs");
    assert!(output.status.success(), "{arguments:?}: {output:?}");
    let text = String::from_utf8(output.stdout).expect("it is UTF-8");
    text.strip_suffix('\n').unwrap_or(&text).to_owned()
}

#[test]
fn shape_depends_on_the_arguments_and_not_on_the_data() {
    let (mut xml, _folder) = start();
    let one = json!({"content": r#"<order id="07"><line>1.50</line><note> a </note></order>"#});
    let two = json!({"content": "<order>\n<line>1</line><note/><line unit='kg'>2</line></order>"});
    let mut read = |base: &Value, more| xml.call("read", with(base, more))["value"]["order"].take();
    assert_eq!(read(&one, json!({})), json!({"@id": "07", "line": [{"#text": "1.50"}], "note": [{"#text": " a "}]}));
    let lines = json!([{"#text": "1"}, {"@unit": "kg", "#text": "2"}]);
    assert_eq!(read(&two, json!({"lists": ["line"]})), json!({"line": lines, "note": {"#text": ""}}));
    let plain = json!({"lists": ["line"], "attributes": false});
    assert_eq!(read(&one, plain.clone()), json!({"line": ["1.50"], "note": " a "}));
    assert_eq!(read(&two, plain.clone()), json!({"line": ["1", "2"], "note": ""}));
    let mixed = json!({"content": "<order>Pay <b>now</b>.</order>"});
    assert_eq!(read(&mixed, plain), json!({"#text": "Pay now.", "b": "now"}));
    xml.fails("read", with(&two, json!({"lists": []})), INVALID, "`line` is repeated in line 2");
    xml.fails("read", with(&two, json!({"list": []})), INVALID, "unknown field `list`");
    xml.fails("read", with(&two, json!({"lists": 1})), INVALID, "`lists`: invalid type");
    for (depth, limit) in [(60_000, "50 levels"), (100_000, "65535 levels")] {
        xml.fails("read", json!({"content": "<a>".repeat(depth) + &"</a>".repeat(depth)}), INVALID, limit);
    }
    xml.fails("read", json!({"content": &UBL[..UBL.len() - 12]}), INVALID, "not well-formed");
}

#[test]
fn invoice_lines_become_rows() {
    let (mut xml, _folder) = start();
    let fields = json!({"name": ".//cbc:Name", "amount": "*[@currencyID]", "notes": ["cbc:Note"], "tax": "cbc:Tax"});
    let query = json!({"content": UBL, "xpath": "/Invoice/cac:InvoiceLine"});
    let rows = json!([
        {"name": "Nuts & <bolts>", "amount": "12.50", "notes": ["a", "b"], "tax": null},
        {"name": "", "amount": "7.25", "notes": [], "tax": null},
    ]);
    assert_eq!(xml.call("query", with(&query, json!({"fields": fields}))), json!({"rows": rows, "count": 2}));
    xml.fails("query", with(&query, json!({"fields": {"note": "cbc:Note"}})), INVALID, "row 1: it has 2 matches");
    let mut find = |xpath| {
        xml.call("query", json!({"content": UBL, "xpath": xpath, "single": false, "variables": {"id": "' or '1"}}))
    };
    assert_eq!(find("//cbc:ID"), json!({"values": ["0017"], "value": "0017", "count": 1}));
    let notes = find("//cbc:Note");
    assert_eq!(json!([notes["values"], notes["value"], notes["count"]]), json!([["a", "b"], null, 2]));
    assert_eq!(find("sum(//cbc:LineExtensionAmount)")["value"], 19.75);
    assert_eq!(find("count(//cbc:ID[. = $id])")["value"], 0);
}

#[test]
fn namespaces_never_silently_match_nothing() {
    let (mut xml, _folder) = start();
    let soap = r#"<S:Envelope xmlns:S="urn:soap" xmlns:n="urn:1"><S:Body><n:a>1</n:a><n:a xmlns:n="urn:2">2</n:a>
        <Sum xmlns="urn:3" xmlns:S="urn:soap">3</Sum></S:Body></S:Envelope>"#;
    let query = |xpath| json!({"content": soap, "xpath": xpath, "namespaces": {"soap": "urn:soap", "two": "urn:2"}});
    assert_eq!(
        xml.call("query", with(&query("/soap:Envelope/S:Body/Sum | //two:a"), json!({"single": false})))["values"],
        json!(["2", "3"])
    );
    xml.fails("query", query("//Body"), INVALID, "write `S:Body`");
    xml.fails("query", query("//env:Body"), INVALID, "`env` is unknown");
    xml.fails("query", query("//n:a"), INVALID, "urn:1 and urn:2");
    let part = xml.call("query", with(&query("//Sum"), json!({"format": "xml"})));
    assert_eq!(part["value"], r#"<Sum xmlns:n="urn:1" xmlns="urn:3" xmlns:S="urn:soap">3</Sum>"#);
    let read = |namespaces| json!({"content": soap, "namespaces": namespaces, "lists": [], "attributes": false});
    let value = xml.call("read", read(json!({"soap": "urn:soap", "two": "urn:2"})));
    assert_eq!(value["value"], json!({"soap:Envelope": {"soap:Body": {"n:a": "1", "two:a": "2", "Sum": "3"}}}));
    xml.fails("read", read(json!({})), INVALID, "`n:a` has two namespaces");
    xml.fails("read", read(json!({"S": "urn:other"})), INVALID, "uses `S` for urn:soap");
}

#[test]
fn list_with_a_wrong_prefix_is_refused() {
    let (mut xml, _folder) = start();
    let read = |name| json!({"content": "<a xmlns:p='urn:p'><p:line/><link/><p:link/></a>", "lists": [name]});
    for name in ["line", "q:line"] {
        xml.fails("read", read(name), INVALID, "the key of the element is `p:line`");
    }
    assert_eq!(xml.call("read", read("link"))["value"]["a"]["link"], json!([{"#text": ""}]));
}

#[test]
fn long_number_never_finds_its_neighbor() {
    let (mut xml, _folder) = start();
    let query = |id| json!({"content": "<a id='9007199254740992'/>", "xpath": "a[@id = $id]", "variables": {"id": id}});
    xml.fails("query", query(json!(9_007_199_254_740_993_u64)), INVALID, "give it as a text");
    assert_eq!(xml.call("query", query(json!("9007199254740993")))["count"], 0);
    let literal = json!({"content": "<a id='9007199254740992'/>", "xpath": "a[@id = 9007199254740993]"});
    xml.fails("query", literal, INVALID, "put it in quotes");
    assert_eq!(xml.call("query", json!({"content": "<a>1</a>", "xpath": "a < 99999999999999999"}))["value"], true);
}

#[test]
fn new_text_fits_the_declared_encoding() {
    let (mut xml, folder) = start();
    let file = folder.path().join("a.xml");
    fs::write(&file, "<?xml version='1.0' encoding='ISO-8859-1'?><a/>").unwrap();
    xml.call("set", json!({"path": file, "to": file, "encoding": "utf-8", "values": {"a": "Müller"}}));
    assert_eq!(xml.call("query", json!({"path": file, "xpath": "a"}))["value"], "Müller");
}

#[test]
fn only_an_unknown_prefix_gets_its_advice() {
    let (mut xml, _folder) = start();
    xml.fails("write", json!({"value": {"p:a": 1}}), INVALID, "declare each prefix");
    let failure = xml.fails("write", json!({"value": {"a": {"@xmlns:xml": "urn:a"}}}), INVALID, "not well-formed");
    assert!(!failure.message.contains("declare each prefix"), "{}", failure.message);
}

#[test]
fn nothing_outside_the_document_is_loaded() {
    let (mut xml, folder) = start();
    fs::write(folder.path().join("private.txt"), "private").unwrap();
    fs::write(folder.path().join("a.dtd"), "<!ENTITY e 'private'>").unwrap();
    let query = |text: &str| json!({"content": text, "xpath": "/a"});
    for text in [
        "<!DOCTYPE a [<!ENTITY e SYSTEM 'private.txt'>]><a>&e;</a>",
        "<!DOCTYPE a SYSTEM 'a.dtd'><a b='&e;'/>",
        "<!DOCTYPE a [<!ENTITY % p SYSTEM 'a.dtd'> %p;]><a>&e;</a>",
    ] {
        xml.fails("query", query(text), INVALID, "never loaded");
    }
    assert_eq!(xml.call("query", query("<!DOCTYPE a SYSTEM 'a.dtd' [<!ENTITY e 'x'>]><a>&e;</a>"))["value"], "x");
    xml.fails("query", query("<!DOCTYPE a [<!ATTLIST a unit CDATA 'kg'>]><a/>"), INVALID, "default attributes");
    let wide = format!("<!DOCTYPE a [<!ENTITY e '{}'>]><a>{}</a>", "x".repeat(10_000), "&e;".repeat(1001));
    let levels: String = (1..10).map(|n| format!("<!ENTITY e{n} '{}'>", format!("&e{};", n - 1).repeat(10))).collect();
    for text in [wide, format!("<!DOCTYPE a [<!ENTITY e0 'x'>{levels}]><a>&e9;</a>")] {
        xml.fails("query", query(&text), INVALID, "expand to more than");
    }
}

#[test]
fn folders_of_the_node_are_refused() {
    let folder = TempDir::new().unwrap();
    let (path, reserved) = (folder.path().join("a.xml"), Some(folder.path().to_owned()));
    fs::write(&path, "<a/>").unwrap();
    let folders = json!(ReservedFolders { data: reserved, secrets: None }).to_string();
    let mut xml = Client::start_with("xml", program().env(VARIABLE, folders));
    for (tool, arguments) in [
        ("read", json!({"path": path})),
        ("write", json!({"path": path, "value": {"a": 1}})),
        ("set", json!({"content": "<a/>", "values": {"a": 1}, "to": path})),
    ] {
        xml.fails(tool, arguments, "authorization 403", "data directory");
    }
}

#[test]
#[ignore = "needs xmllint"]
fn encodings_are_read_and_kept() {
    let (mut xml, folder) = start();
    let (original, file) = (folder.path().join("original.xml"), folder.path().join("a.xml"));
    fs::write(&original, "<a><b>Größe €</b><c/></a>").unwrap();
    for encoding in ["UTF-8", "UTF-16", "UTF-16BE", "ISO-8859-1", "ISO-8859-15", "windows-1252", "US-ASCII"] {
        xmllint(&["--encode", encoding, "--output", file.to_str().unwrap()], &original);
        assert_eq!(xml.call("query", json!({"path": file, "xpath": "//b"}))["value"], "Größe €", "{encoding}");
        xml.call("set", json!({"path": file, "to": file, "values": {"//c": "€ 漢"}}));
        assert_eq!(xmllint(&["--xpath", "string(/)"], &file), "Größe €€ 漢", "{encoding}");
    }
    let query = json!({"path": file, "xpath": "a"});
    fs::write(&file, b"<a>\xe4</a>").unwrap();
    xml.fails("query", query.clone(), INVALID, "not valid utf-8");
    assert_eq!(xml.call("query", with(&query, json!({"encoding": "latin1"})))["value"], "ä");
    fs::write(&file, "<?xml version='1.0' encoding='ISO-8859-1'?><a>ä</a>").unwrap();
    xml.fails("query", query.clone(), INVALID, "looks like UTF-8");
    for start in ["\u{feff}", "\n<?xml version='1.0' encoding='utf-16'?>"] {
        fs::write(&file, format!("{start}<a>ä</a>")).unwrap();
        assert_eq!(xml.call("query", query.clone())["value"], "ä");
    }
}

#[test]
#[ignore = "needs xmllint"]
fn written_xml_has_the_given_texts_and_order() {
    let (mut xml, folder) = start();
    let (file, text) = (folder.path().join("a.xml"), " <&>]]> \"'\t\r\n😀 ");
    let mixed = json!({"#content": ["Pay ", {"b": {"i": "now"}}, "."]});
    let root = json!({"@xmlns": "urn:a", "@xmlns:p": "urn:p", "z": text, "p:b": [1e21, true], "no": null, "m": mixed, "@t": text});
    xml.call("write", json!({"path": file, "value": {"r": root}}));
    let judged = |xpath| xmllint(&["--xpath", xpath], &file);
    assert_eq!(judged("concat(/*/@t, /*/*[1])"), text.repeat(2));
    let rest = "concat(count(/*/*), namespace-uri(/*/*[1]), namespace-uri(/*/*[2]), /*/*[2], /*/*[3], /*/*[4])";
    assert_eq!(judged(rest), "4urn:aurn:p1000000000000000000000truePay now.");

    fs::write(&file, UBL).unwrap();
    let (canonical, value) = (xmllint(&["--noblanks", "--c14n"], &file), xml.call("read", json!({"path": file})));
    xml.call("write", json!({"path": file, "value": value["value"]}));
    assert_eq!(xmllint(&["--noblanks", "--c14n"], &file), canonical);

    for (value, cause) in [
        (json!({"a": {"unit price": 1}}), "not a name"),
        (json!({"a": {"@b='1' c": 1}}), "not a name"),
        (json!({"a": {"b": "\u{1}"}}), "`a/b`: XML cannot contain the character U+0001"),
        (json!({"p:a": 1}), "declare each prefix"),
        (json!({"a": [1, 2]}), "exactly one key"),
        (json!({"a": {"b": [[1]]}}), "must be a text"),
        (json!({"a": {"#text": "x", "b": 1}}), "#content"),
    ] {
        xml.fails("write", json!({"path": file, "value": value}), INVALID, cause);
    }
    assert_eq!(xmllint(&["--noblanks", "--c14n"], &file), canonical);
}

#[test]
fn set_changes_only_the_matches() {
    let (mut xml, _folder) = start();
    let values = json!({"//cbc:ID": 18, "//@currencyID": "a'b", "//cbc:Name": "<"});
    let changed = xml.call("set", json!({"content": UBL, "values": values, "all": true}));
    let expected =
        UBL.replace("0017", "18").replace("EUR", "a&apos;b").replace("Nuts &amp; <![CDATA[<bolts>]]>", "&lt;");
    assert_eq!(changed, json!({"content": expected.replace("<cbc:Name/>", "<cbc:Name>&lt;</cbc:Name>"), "count": 5}));
    for (values, cause) in [
        (json!({"//cbc:Name": "x"}), "2 matches"),
        (json!({"//cbc:Tax": "x"}), "no match"),
        (json!({"/Invoice": "x"}), "without child elements"),
        (json!({"//cbc:ID": null}), "must be a text"),
        (json!({"//cbc:ID": 1, "/*/cbc:ID": 2}), "the same match"),
    ] {
        xml.fails("set", json!({"content": UBL, "values": values}), INVALID, cause);
    }
}

#[test]
fn single_demands_exactly_one_match() {
    let folder = TempDir::new().unwrap();
    fs::write(folder.path().join("a.xml"), "<a><t>1</t><t>2</t></a>").unwrap();
    let mut xml = client("xml", folder.path());
    let query = |xpath: &str| json!({"path": "a.xml", "xpath": xpath, "single": true});

    assert_eq!(xml.call("query", query("//t[2]"))["value"], "2");
    xml.fails("query", query("//t"), INVALID, "has 2 matches");
    xml.fails("query", query("//u"), INVALID, "has 0 matches");

    xml.fails("query", json!({"path": "a.xml", "xpath": "//t"}), INVALID, "set `single: false`");
    let list = xml.call("query", json!({"path": "a.xml", "xpath": "//t", "single": false}));
    assert_eq!(json!([list["values"], list["warnings"]]), json!([["1", "2"], null]));
}

#[test]
fn name_in_another_letter_case_is_refused() {
    let (mut xml, _folder) = start();
    for (arguments, cause) in [
        (json!({"xpath": "//invoice"}), "write `Invoice`"),
        (json!({"xpath": "//cac:Item", "fields": {"name": "cbc:name"}}), "write `Name`"),
        (json!({"xpath": "//@currencyId"}), "write `currencyID`"),
        (json!({"xpath": "//Item"}), "only with a prefix"),
    ] {
        xml.fails("query", with(&json!({"content": UBL}), arguments), INVALID, cause);
    }
    assert_eq!(xml.call("query", json!({"content": UBL, "xpath": "//cbc:Missing"}))["count"], 0);
}
