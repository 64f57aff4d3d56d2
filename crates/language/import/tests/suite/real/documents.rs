//! Nodes for XML and Word. CasareRPA uses Python's ElementTree, so that library judges the XML nodes.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::json;

use super::{check, run};
use crate::casare::python;

const ORDER: &str = r#"<?xml version="1.0"?>
<order id="7" xmlns:t="urn:tax"> head <!-- note -->more
  <item id="a" t:rate="19"><name>Pen &amp; <![CDATA[<ink>]]></name><price>1.50</price></item>tail
  <note/>
  <item id="b-1"><name xml:lang="de">Füller</name><t:code>X</t:code></item>
  <extra xmlns="urn:other"><name>hidden</name></extra>
</order>"#;

#[test]
#[ignore = "needs fleet-tools"]
fn paths_find_the_elements_that_element_tree_finds() {
    let paths = [
        ".",
        "*",
        "item",
        "./item/name",
        ".//name",
        ".//{urn:other}name",
        ".//{*}name",
        "{urn:other}*",
        "item[2]/*",
        "item[last()]",
        "item[@id='b-1']",
        "item[{urn:tax}code]",
        "item[price='1.50']",
        ".//name[.='Füller']/..",
        "none",
    ];
    let judge = "import xml.etree.ElementTree as tree
root = tree.fromstring(data[0])
result = [[dict(tag=e.tag, text=e.text or '', attrib=e.attrib, tail=e.tail or '') for e in root.findall(p)] for p in data[1]]";
    let found = python(judge, &json!([ORDER, paths]));
    let (mut nodes, mut expected) = (json!({"parse": ["ParseXML", {"xml_string": ORDER}]}), json!({}));
    for (index, path) in paths.iter().enumerate() {
        nodes[format!("q{index}")] = json!(["XPathQuery", {"xpath": path}]);
        expected[format!("q{index}.results")] = found[index].clone();
    }
    check(nodes, &expected);
}

#[test]
#[ignore = "needs fleet-tools"]
fn xml_nodes_give_elements_attributes_and_json() {
    let nodes = json!({
        "parse": ["ParseXML", {"xml_string": ORDER}],
        "second": ["GetXMLElement", {"tag_name": "item", "index": 1}],
        "third": ["GetXMLElement", {"tag_name": "item", "index": 2}],
        "id": ["GetXMLAttribute", {"attribute_name": "id"}],
        "rate": ["GetXMLAttribute", {"xpath": "item", "attribute_name": "{urn:tax}rate"}],
        "none": ["GetXMLAttribute", {"xpath": "nothing", "attribute_name": "id"}],
        "all": ["XMLToJson", {"xml_string": ORDER}],
        "bare": ["XMLToJson", {"xml_string": "<a x='1'><b y='2'> 1 </b></a>", "include_attributes": false}],
    });
    let name = json!({"@attributes": {"{http://www.w3.org/XML/1998/namespace}lang": "de"}, "#text": "Füller"});
    let items = json!([
        {"@attributes": {"id": "a", "{urn:tax}rate": "19"}, "name": "Pen & <ink>", "price": "1.50"},
        {"@attributes": {"id": "b-1"}, "name": name, "{urn:tax}code": "X"},
    ]);
    let order = json!({
        "@attributes": {"id": "7"}, "#text": "head more", "item": items, "note": "",
        "{urn:other}extra": {"{urn:other}name": "hidden"},
    });
    let expected = json!({
        "parse.root_tag": "order", "parse.root_text": " head more\n  ", "parse.child_count": 4,
        "second.attributes": {"id": "b-1"}, "second.child_count": 2, "second.found": true, "third.found": false,
        "id.value": "7", "rate.value": "19", "none.found": false, "all.json_data": {"order": order},
        "bare.json_string": "{\n  \"a\": {\n    \"b\": \"1\"\n  }\n}",
    });
    check(nodes, &expected);
    assert!(run(json!({"parse": ["ParseXML", {"xml_string": "<a><b></a>"}]}), "").result.is_err());
}

#[test]
#[ignore = "needs fleet-tools"]
fn written_xml_is_read_by_element_tree() {
    let folder = tempfile::tempdir().expect("a folder");
    let [first, second] = ["first.xml", "new/second.xml"].map(|name| folder.path().join(name));
    let data = json!({"@attributes": {"id": 7}, "line": [{"#text": "ü<", "n": 1}, [true]], "note": null});
    let nodes = json!({
        "make": ["JsonToXML", {"json_data": data, "root_tag": "order", "pretty_print": false}],
        "write": ["WriteXMLFile", {"file_path": first, "xml_string": "{{make.xml_string}}", "encoding": "latin-1"}],
        "read": ["ReadXMLFile", {"file_path": first, "encoding": "latin-1"}],
        "copy": ["WriteXMLFile", {"file_path": second, "xml_string": "{{read.xml_string}}"}],
        "count": ["XPathQuery", {"xpath": "line"}],
        "list": ["JsonToXML", {"json_data": "[1, 2]"}],
    });
    let list = "<?xml version=\"1.0\" ?>\n<root>\n  <item>1</item>\n  <item>2</item>\n</root>";
    check(nodes, &json!({"read.root_tag": "order", "count.first_text": "ü<", "list.xml_string": list}));
    let judge = "import xml.etree.ElementTree as tree\nresult = tree.tostring(tree.parse(data).getroot(), 'unicode')";
    let expected = r#"<order id="7"><line>ü&lt;<n>1</n></line><line><item>True</item></line><note /></order>"#;
    assert_eq!([first, second].map(|path| python(judge, &json!(path))), [expected; 2]);
}

#[test]
#[ignore = "needs fleet-tools"]
fn xml_with_many_records_becomes_json() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("large.xml");
    let records: String = (0..300).map(|id| format!("<r id='{id}'><a>{id}</a><b>x</b></r>")).collect();
    fs::write(&path, format!("<all>{records}</all>")).expect("a file");
    let nodes = json!({
        "read": ["ReadXMLFile", {"file_path": path}],
        "all": ["XMLToJson", {"xml_string": "{{read.xml_string}}"}],
        "find": ["XPathQuery", {"xpath": "r"}],
    });
    check(nodes, &json!({"all.json_data.all.r[299].a": "299", "find.count": 300}));
}

/// Lets LibreOffice save a text in `folder`, as the file `note` of this format.
fn write_note(folder: &Path, text: &str, format: &str) {
    fs::write(folder.join("note.txt"), text).expect("a file");
    let profile = format!("-env:UserInstallation=file://{}/profile", folder.display());
    let mut command = Command::new("soffice");
    command.args([&profile, "--headless", "--convert-to", format, "note.txt"]).current_dir(folder);
    assert!(command.output().expect("LibreOffice").status.success());
}

#[test]
#[ignore = "needs fleet-tools and LibreOffice"]
fn word_nodes_read_a_document() {
    let folder = tempfile::tempdir().expect("a folder");
    write_note(folder.path(), "Dear Ada\nThank you\n", "docx");
    let open = |name: &str| json!(["WordOpen", {"file_path": folder.path().join(name)}]);
    let nodes = json!({"open": open("note.docx"), "get": ["WordGetText"], "close": ["WordClose", {"save": true}]});
    check(nodes, &json!({"get.text": "Dear Ada\rThank you\r", "get.word_count": 6}));
    assert!(run(json!({"open": open("missing.docx")}), "").result.is_err());
}

#[test]
#[ignore = "needs fleet-tools"]
fn tail_ends_at_a_comment_and_empty_xml_fails() {
    let parse = json!(["ParseXML", {"xml_string": "<r><a/>x<!--c-->y</r>"}]);
    check(json!({"parse": parse, "find": ["XPathQuery", {"xpath": "a"}]}), &json!({"find.results[0].tail": "x"}));
    let find = json!(["XPathQuery", {"xpath": "a", "xml_string": "{{parse.root_text}}"}]);
    assert!(run(json!({"parse": parse, "find": find}), "").result.is_err());
}

#[test]
#[ignore = "needs fleet-tools and LibreOffice"]
fn pages_of_a_split_file_follow_the_pattern() {
    let folder = tempfile::tempdir().expect("a folder");
    write_note(folder.path(), "One\n\x0cTwo", "pdf");

    let [whole, parts] = ["note.pdf", "parts"].map(|name| folder.path().join(name));
    let nodes = json!({
        "split": ["SplitPDF", {"input_file": whole, "output_dir": parts}],
        "read": ["ReadPDFText", {"file_path": parts.join("page_2.pdf")}],
    });
    check(nodes, &json!({"split.page_count": 2, "read.text": "Two"}));
}
