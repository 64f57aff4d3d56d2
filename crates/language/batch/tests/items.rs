//! Data in every format becomes the right items, or is refused with its line and field.

use std::io::{Cursor, Write};

use fleet_batch::{Batch, DateOrder, Entry, Format, Item, Items, Options, Schema, Spelling};
use fleet_core::limits::INPUT_BYTES_MAX;
use fleet_core::{Error, ErrorKind};
use proptest::prelude::{any, prop_assert_eq, proptest};
use serde_json::{Value, json};

fn options() -> Options {
    let spelling = Spelling { format: "FORMAT", encoding: "ENCODING", decimal: "DECIMAL", ..Spelling::default() };
    Options { spelling, ..Options::default() }
}

fn workflow(input: &Value) -> Vec<u8> {
    let document = json!({ "dsl": "1.0.3", "namespace": "a", "name": "b", "version": "1.0.0" });
    json!({ "document": document, "input": input, "do": [{ "keep": { "set": "${ . }" } }] }).to_string().into_bytes()
}

/// `schema` is `null` for a workflow without one.
fn entries(data: &[u8], options: &Options, schema: &Value) -> Result<Vec<Entry>, Error> {
    let input = if schema.is_null() { json!({}) } else { json!({ "schema": { "document": schema } }) };
    let schema = Schema::of_workflow(&workflow(&input)).expect("the schema is valid");
    Items::read(data, options, schema.as_ref())?.collect()
}

/// The input of each item, or a text such as `2: reason` for a bad one.
fn outcomes(data: impl AsRef<[u8]>, options: &Options, schema: &Value) -> Value {
    let outcome =
        |entry: Entry| entry.map_or_else(|bad| format!("{}: {}", bad.line, bad.reason()).into(), |item| item.input);
    let data = data.as_ref();
    let entries = entries(data, options, schema).unwrap_or_else(|error| panic!("{}: {error}", data.escape_ascii()));
    entries.into_iter().map(outcome).collect()
}

fn read(data: impl AsRef<[u8]>) -> Value {
    outcomes(data, &options(), &Value::Null)
}

/// The outcomes for the column `v` with these `cells` and this `schema`. A valid item is reduced to that field.
fn column(cells: &[&str], schema: &Value, options: &Options) -> Vec<Value> {
    let data: String = cells.iter().map(|cell| format!("x;\"{}\"\n", cell.replace('"', "\"\""))).collect();
    let all = outcomes(format!("k;v\n{data}"), options, &json!({ "properties": { "v": schema } }));
    let field = |outcome: &Value| if outcome.is_object() { outcome.get("v").cloned() } else { Some(outcome.clone()) };
    all.as_array().expect("a list").iter().map(|outcome| field(outcome).unwrap_or("omitted".into())).collect()
}

fn cell(text: &str, kind: &str) -> Value {
    column(&[text], &json!({ "type": kind }), &options()).remove(0)
}

fn assert_refused(outcome: &Value, part: &str) {
    assert!(outcome.as_str().is_some_and(|reason| reason.contains(part)), "`{part}` is missing in {outcome}");
}

/// A workbook with the header `v`, and these numbers below it. The first one has the format `00000`.
fn workbook(numbers: &[&str]) -> Vec<u8> {
    let row =
        |(row, number)| format!(r#"<row r="{row}"><c r="A{row}" s="{}"><v>{number}</v></c></row>"#, u8::from(row == 2));
    let rows: String = (2_u32..).zip(numbers).map(row).collect();
    let formats = r#"<numFmts count="1"><numFmt numFmtId="164" formatCode="00000"/></numFmts>"#;
    let styles = r#"<cellXfs count="2"><xf numFmtId="0"/><xf numFmtId="164" applyNumberFormat="1"/></cellXfs>"#;
    let header = r#"<row r="1"><c r="A1" t="inlineStr"><is><t>v</t></is></c></row>"#;
    let schemas = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
    let link = |kind: &str, target: &str| {
        format!(r#"<Relationships><Relationship Id="r1" Type="{schemas}/{kind}" Target="{target}"/></Relationships>"#)
    };
    let sheets = r#"<sheets><sheet name="Orders" sheetId="1" r:id="r1"/></sheets>"#;
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, content) in [
        ("[Content_Types].xml", "<Types/>".to_owned()),
        ("xl/styles.xml", format!("<styleSheet>{formats}{styles}</styleSheet>")),
        ("_rels/.rels", link("officeDocument", "xl/workbook.xml")),
        ("xl/workbook.xml", format!(r#"<workbook xmlns:r="{schemas}">{sheets}</workbook>"#)),
        ("xl/_rels/workbook.xml.rels", link("worksheet", "worksheets/sheet1.xml")),
        ("xl/worksheets/sheet1.xml", format!("<worksheet><sheetData>{header}{rows}</sheetData></worksheet>")),
    ] {
        archive.start_file(name, zip::write::SimpleFileOptions::default()).expect("it is in memory");
        archive.write_all(content.as_bytes()).expect("it is in memory");
    }
    archive.finish().expect("it is in memory").into_inner()
}

#[test]
fn items_are_read_in_every_format() {
    let lines = "\u{feff}{\"order\": \"7\", \"sum\": \"1,5\"}\r\n\n{\"order\": \"8\", \"sum\": \"é\"}";
    let array = "\n[{\"order\": \"7\", \"sum\": \"1,5\"},\n{\"order\": \"8\", \"sum\": \"é\"},]\n";
    for (data, positions) in [
        (lines.as_bytes().to_vec(), [1, 3]),
        (lines.encode_utf16().flat_map(u16::to_le_bytes).collect(), [1, 3]),
        (lines.replace("\r\n\n", "\r").into_bytes(), [1, 2]),
        (lines.replace('\u{feff}', "# export\n").into_bytes(), [2, 4]),
        (array.into(), [1, 2]),
        (format!("// 99999999999999999999999 orders{array}").into_bytes(), [1, 2]),
        (format!("```json{array}```").into_bytes(), [1, 2]),
        ("- {order: '7', sum: '1,5'}\n- order: '8'\n  sum: é\n".into(), [1, 2]),
        ("order,sum\n7,\"1,5\"\n8,é\n".into(), [2, 3]),
        ("\u{feff}order; sum\r\n7;1,5\r\n\r\n8;é\r\n".into(), [2, 4]),
    ] {
        let item = |line, input| Ok(Item { line, input, ..Item::default() });
        let inputs = [json!({ "order": "7", "sum": "1,5" }), json!({ "order": "8", "sum": "é" })];
        let expected: Vec<Entry> = positions.into_iter().zip(inputs).map(|(line, input)| item(line, input)).collect();
        assert_eq!(entries(&data, &options(), &Value::Null).unwrap(), expected, "{}", data.escape_ascii());
    }
    assert_eq!(read("1\n\"a\"\n"), json!([1, "a"]));
    assert_eq!(
        read("{\n \"id\": 1,\n \"tags\": [\n  \"a\",\n  \"b\"\n ]\n}\n"),
        json!([{ "id": 1, "tags": ["a", "b"] }])
    );
}

#[test]
fn headers_that_resemble_json_are_headers() {
    assert_eq!(read("[Order ID],[Name]\n1,Ada\n"), json!([{ "[Order ID]": "1", "[Name]": "Ada" }]));
    assert_eq!(read("#id\n1\n2\n"), json!([{ "#id": "1" }, { "#id": "2" }]));
    assert_eq!(read("Sum: net,id\n5,1\n"), json!([{ "Sum: net": "5", "id": "1" }]));
    let forced = Options { format: Some(Format::Table), ..options() };
    assert_eq!(outcomes("{a},b\n1,2\n", &forced, &Value::Null), json!([{ "{a}": "1", "b": "2" }]));
}

#[test]
fn quoted_lines_are_strings_or_a_column_by_their_origin() {
    let from = |name| Options { likely_format: Format::of_file(name), ..options() };
    let data = "\"invoice\"\r\n\"A1\"\r\n";
    assert_eq!(outcomes(data, &from("a.CSV"), &Value::Null), json!([{ "invoice": "A1" }]));
    assert_eq!(outcomes(data, &from("a.jsonl"), &Value::Null), json!(["invoice", "A1"]));
    let error = entries(data.as_bytes(), &options(), &Value::Null).unwrap_err();
    assert_eq!(error.next_step.as_deref(), Some("Set `FORMAT` to `json` or `table`."));
    assert_eq!(read("\"a\"\n\"b\"\n"), json!(["a", "b"]));
    assert!(Items::read(b"\"a\"\n\"b\"\n".as_slice(), &options(), None).unwrap().layout().warning.is_some());
}

#[test]
fn lone_header_causes_a_warning() {
    let warning = |data: &str| Items::read(data.as_bytes(), &options(), None).unwrap().layout().warning.clone();
    assert!(warning("id,sum\n").unwrap().contains("no rows"));
    assert_eq!(warning("<table><tr><th>id<th>sum<tr><td>A<td>1<tr hidden><td>B<td>2</table>"), None);
}

#[test]
fn titles_totals_and_repeated_headers_are_no_items() {
    let data = "Orders\n\nid,sum\nA,0.1\nid,sum\nB,0.2\nTotal:,0.3\n";
    assert_eq!(read(data), json!([{ "id": "A", "sum": "0.1" }, { "id": "B", "sum": "0.2" }]));

    let description = Items::read(data.as_bytes(), &options(), None).unwrap().layout().description.clone();
    assert!(description.ends_with("without line 1 (title), line 5 (header), line 7 (total)"), "{description}");
}

#[test]
fn doubtful_row_is_a_bad_item() {
    assert_refused(&read("id,sum\nA,1\nB,2\nTotal:,7\n")[2], "4: the row is labelled as a total");

    let long = format!("id,sum\n{}Total,900\n", format!("{},2\n", "x".repeat(10_000)).repeat(450));
    assert_refused(&read(long)[450], "452: the row is labelled as a total");
}

#[test]
fn bad_items_do_not_hide_the_others() {
    let lines = read("{\"a\": 1}\n{\"a\": }\n{\"a\": 3}\n");
    assert_eq!(lines, json!([{ "a": 1 }, "2: not JSON: expected value at column 7", { "a": 3 }]));
    let (short, long) =
        ("2: the row has 1 value, but the header has 2", "4: the row has 3 values, but the header has 2");
    assert_eq!(read("a,b\n1\n2,3\n4,5,6\n7,8\n"), json!([short, { "a": "2", "b": "3" }, long, { "a": "7", "b": "8" }]));
    assert_refused(&read(json!(["x".repeat(INPUT_BYTES_MAX)]).to_string())[0], "at most 1048576");
}

#[test]
fn unusable_data_is_refused() {
    let long = [b"{}\n\"".as_slice(), &vec![b'x'; 2 * INPUT_BYTES_MAX], b"\""].concat();
    for (data, part) in [
        (b"".as_slice(), "no items"),
        (b" \n\n", "no items"),
        (b"[1, 2", "not valid JSON"),
        (b"[a, b]", "not valid JSON"),
        (b"[1]\n[2]\n", "line 2, column 1"),
        (b"{\n\"a\": [\n\"b\"\n", "not valid JSON"),
        (b"a,b\n1,\"2\n3,4\n", "not closed"),
        (&long, "line 2 is longer"),
        (b"{\"a\": \"caf\xe9\"}\n", "set `ENCODING`"),
    ] {
        let error = entries(data, &options(), &Value::Null).expect_err(part);
        assert!(error.kind == ErrorKind::InvalidInput && error.message.contains(part), "{part} is missing in {error}");
    }
    let latin = Options { encoding: Some("windows-1252".to_owned()), ..options() };
    assert_eq!(outcomes(b"{\"a\": \"caf\xe9\"}\n", &latin, &Value::Null), json!([{ "a": "café" }]));
}

#[test]
fn json_keeps_every_digit_and_member_or_is_refused() {
    let big = "12345678901234567890123";
    assert_refused(&read(format!("{{\"id\":{big}}}"))[0], &format!("1: field `id`: `{big}` has more digits"));
    let list = read(format!(
        "[{{\"a\": \"\\\"{big}\"}}, {{\"a\": [1, {{\"b\": {big}}}]}}, 9007199254740993.5, 1.2345678901234567890123e22, 5]"
    ));
    assert_eq!((&list[0], &list[4]), (&json!({ "a": format!("\"{big}") }), &json!(5)));
    for (index, part) in [(1, "2: field `a.1.b`"), (2, "3: `9007"), (3, "4: `1.23")] {
        assert_refused(&list[index], part);
    }
    assert_refused(&read(format!("- id: 1\n- id: {big}\n"))[1], "2: field `id`");
    assert_refused(&read("{\"a\": 1, \"b\": {\"a\": 2}, \"a\": 3}")[0], "field `a`: the name occurs twice");
    let exact = "[18446744073709551615, -9223372036854775808, 0.10000000000000001, 1.50, 1E+22, 0.0]";
    assert_eq!(read(exact), json!([u64::MAX, i64::MIN, 0.1, 1.5, 1e22, 0.0]));
}

#[test]
fn numbers_are_read_as_each_country_writes_them() {
    for text in ["2854.64", "2854,64", "2,854.64", "2.854,64", "2\u{a0}854,64", "2'854.64", " +2854.640 ", "2.85464E+3"]
    {
        assert_eq!(cell(text, "number"), json!(2854.64), "{text}");
    }
    for (text, number) in [("0.123", 0.123), ("−,5", -0.5), ("1234,567", 1234.567)] {
        assert_eq!(cell(text, "number"), json!(number), "{text}");
    }
    for (text, number) in
        [("0", 0), ("5,00", 5), ("1.234.567", 1_234_567), ("9007199254740993", 9_007_199_254_740_993_i64)]
    {
        assert_eq!(cell(text, "integer"), json!(number), "{text}");
    }
}

#[test]
fn doubtful_numbers_are_refused() {
    for (text, kind, part) in [
        ("1.234", "number", "2: field `v`: `1.234` may have decimals or a separator of thousands; set `DECIMAL`"),
        ("1,234", "number", "DECIMAL"),
        ("1.000", "integer", "DECIMAL"),
        ("01067", "integer", "leading zero"),
        ("-007.5", "number", "leading zero"),
        ("12345678901234567890123", "integer", "more digits"),
        ("1.23457E+11", "integer", "exponent"),
        ("1.5", "integer", "not a whole number"),
    ] {
        assert_refused(&cell(text, kind), part);
    }
    for text in ["1.2.2026", "12,34,5", "5 €", "5%", "NaN", "inf", "-", "5.", "0x10", "1 2", "e5"] {
        assert_refused(&cell(text, "number"), "is not a number");
    }
}

#[test]
fn decimal_mark_comes_from_the_column_or_the_caller() {
    let number = json!({ "type": "number" });
    let first = |cells: &[&str]| column(cells, &number, &options()).remove(0);
    assert_eq!(first(&["1.234", "2.5", "0.75"]), json!(1.234));
    assert_eq!(first(&["1.234", "7.000,50", "1.000.000"]), json!(1234));
    for cells in [["1,234", "2.5", "3"], ["1.234", "2.5", "2,5"], ["1.234", "5.678", "9"]] {
        assert_refused(&first(&cells), "DECIMAL");
    }
    let given = column(&["1.234", "1,234", "2.5"], &number, &Options { decimal: Some(','), ..options() });
    assert_eq!(given[..2], [json!(1234), json!(1.234)]);
    assert_refused(&given[2], "not a number with the decimal mark `,`");
}

#[test]
fn cells_change_only_if_the_schema_rejects_their_text() {
    for (schema, cells, expected) in [
        (json!({ "type": "boolean" }), ["TRUE", "no", "0"], json!([true, false, false])),
        (json!({ "type": "string" }), ["007", "1.234", ""], json!(["007", "1.234", ""])),
        (json!({ "type": ["number", "string"] }), ["007", "5", ""], json!(["007", "5", ""])),
        (json!({ "type": ["integer", "boolean", "null"] }), ["1", "true", " "], json!([1, true, null])),
        (
            json!({ "anyOf": [{ "type": "number" }, { "const": "n/a" }] }),
            ["1.5", "n/a", ""],
            json!([1.5, "n/a", "omitted"]),
        ),
        (json!({ "enum": [1, "2", null] }), ["1", "2", ""], json!([1, "2", null])),
        (json!({ "type": ["array", "object"] }), ["[1]", "{\"a\": 1}", ""], json!([[1], { "a": 1 }, "omitted"])),
    ] {
        assert_eq!(json!(column(&cells, &schema, &options())), expected, "{schema}");
    }
    assert_refused(&cell("maybe", "boolean"), "neither `true` nor `false`");
}

#[test]
fn references_unions_and_conditions_of_a_schema_apply() {
    let convert = |data: &str, schema| outcomes(data, &options(), &schema);
    let linked = json!({
        "$ref": "#/$defs/row",
        "$defs": { "row": { "allOf": [{ "additionalProperties": { "$ref": "#/$defs/sum" } }] }, "sum": { "type": "number" } },
    });
    assert_eq!(convert("a/b,0,c\n1,2.5,3\n", linked), json!([{ "a/b": 1, "0": 2.5, "c": 3 }]));
    let branch =
        |kind, v, n| json!({ "properties": { "kind": { "const": kind }, "v": { "type": v }, "n": { "type": n } } });
    let union = json!({ "oneOf": [branch("a", "number", "string"), branch("b", "string", "integer")] });
    let expected = json!([{ "kind": "a", "v": 1, "n": "2" }, { "kind": "b", "v": "1", "n": 2 }]);
    assert_eq!(convert("kind,v,n\na,1,2\nb,1,2\n", union), expected);
    let condition = json!({
        "properties": { "paid": { "type": "boolean" } },
        "if": { "properties": { "paid": { "const": true } } },
        "then": { "properties": { "sum": { "type": "number" } } },
    });
    let expected = json!([{ "paid": true, "sum": 5 }, { "paid": false, "sum": "5" }]);
    assert_eq!(convert("paid,sum\nyes,5\nno,5\n", condition), expected);
}

#[test]
fn every_violation_has_its_line_and_field() {
    let properties = json!({ "sum": { "type": "number", "minimum": 0 }, "name": { "minLength": 1 } });
    let schema = json!({ "required": ["sum", "name"], "properties": properties });
    let fields = |data: &str| -> Vec<(u64, String)> {
        let refusals = entries(data.as_bytes(), &options(), &schema).unwrap().into_iter().filter_map(Result::err);
        refusals.flat_map(|bad| bad.problems.into_iter().map(move |one| (bad.line, one.field.unwrap()))).collect()
    };
    let mut found = fields("id,sum,name\n1,5,Ada\n2,-1,\n3,,Bo\n4,x,Cy\n");
    found.sort();
    assert_eq!(found, [(3, "name"), (3, "sum"), (4, "sum"), (5, "sum")].map(|(line, field)| (line, field.to_owned())));
    let typed = fields("{\"sum\": \"5\", \"name\": \"Ada\"}\n{\"sum\": 5}\n");
    assert_eq!(typed, [(1, "sum".to_owned()), (2, "name".to_owned())], "text in JSON is not converted");
}

#[test]
fn numbers_of_a_workbook_become_text_unless_rounded() {
    let data = workbook(&["1067", "0.30000000000000004", "1.234", "1.23456789012346E+17", "1001"]);
    let typed = |kind| outcomes(&data, &options(), &json!({ "properties": { "v": { "type": kind } } }));
    let texts = typed("string");
    assert_eq!([&texts[0]["v"], &texts[1]["v"], &texts[2]["v"], &texts[4]["v"]], ["01067", "0.3", "1.234", "1001"]);
    assert_refused(&texts[3], "5: field `v`: the workbook keeps only 15 digits");
    assert_eq!(typed("number")[2], json!({ "v": 1.234 }));
}

#[test]
fn schema_that_cannot_be_read_has_a_reason() {
    let elsewhere = workflow(&json!({ "schema": { "resource": { "endpoint": "https://example.com/a.json" } } }));
    assert!(Schema::of_workflow(&elsewhere).unwrap_err().to_string().contains("another file"));
    assert!(Schema::of_workflow(b"do: 1").unwrap_err().to_string().contains("not valid"));
}

#[test]
fn references_are_present_and_name_one_item() {
    let options = Options { reference_field: Some("id".to_owned()), ..options() };
    let references = |data: &str, schema| -> Vec<Value> {
        let entries = entries(data.as_bytes(), &options, &schema).unwrap().into_iter();
        entries.map(|entry| entry.map_or_else(|bad| bad.reason(), |item| item.reference).into()).collect()
    };
    let rows =
        references("id,sum\n1.50,1\n1.50,1\n1.50,2\n,3\n", json!({ "properties": { "id": { "type": "number" } } }));
    assert_eq!(rows[..2], ["1.50", "1.50"], "an identical row loses nothing");
    assert_refused(&rows[2], "field `id`: line 2 has the same reference, `1.50`, but other values");
    assert_refused(&rows[3], "empty");
    let data = json!([{ "id": "o-1" }, { "id": 7 }, {}, 7, { "id": null }, { "id": [1] }, { "id": "x".repeat(257) }]);
    let values = references(&data.to_string(), Value::Null);
    assert_eq!(values[..2], ["o-1", "7"]);
    for (value, part) in values[2..].iter().zip(["missing", "missing", "empty", "text or a number", "257 bytes"]) {
        assert_refused(value, part);
    }
}

#[test]
#[ignore = "slow: reads a long file"]
fn long_csv_is_read_in_parts_without_a_change() {
    const ROWS: u64 = 850;
    let note = format!("{}\r\n\"{}", "a".repeat(5_000), "b".repeat(5_000));
    let mut data = b"sep=;\r\nid;note\r\n".to_vec();
    (0..ROWS).for_each(|id| data.extend(format!("{id};\"{}\"\r\n", note.replace('"', "\"\"")).bytes()));
    data.extend(b"850;M\xfcller aus K\xf6ln\r\n");
    let western = Options { encoding: Some("windows-1252".to_owned()), ..options() };
    let items: Vec<_> = entries(&data, &western, &Value::Null).unwrap().into_iter().map(Result::unwrap).collect();
    let (last, others) = items.split_last().unwrap();
    assert_eq!((others.len() as u64, last.line, &last.input["note"]), (ROWS, 3 + 2 * ROWS, &json!("Müller aus Köln")));
    for (id, item) in (0..).zip(others) {
        assert!(item.line == 3 + 2 * id && item.input == json!({ "id": id.to_string(), "note": note }), "row {id}");
    }
    data.extend(b"open;\"quote\r\n");
    let error = entries(&data, &western, &Value::Null).unwrap_err();
    assert!(error.message.contains(&(4 + 2 * ROWS).to_string()), "{error}");
}

#[test]
fn requests_are_limited_in_number_and_size() {
    let item = |input: Value| Ok(Item { line: 1, input, ..Item::default() });
    let mut batch = Batch::default();
    let full: Vec<_> = (0..1_001).filter_map(|_| batch.push(item(json!(1)))).map(|items| items.len()).collect();
    assert_eq!(full, [500, 500]);
    assert_eq!(batch.push(item("x".repeat(INPUT_BYTES_MAX).into())).map(|items| items.len()), Some(2));
    assert_eq!(batch.finish(), None);
}

#[test]
fn table_that_resembles_yaml_is_never_read_as_yaml() {
    let from = |name| Options { likely_format: Format::of_file(name), ..options() };
    let table = Options { format: Some(Format::Table), ..options() };
    for options in [options(), from("a.csv")] {
        for data in [
            "Subject: text,id\nRe: hello,1\nFwd: x,2",
            "Account: Name,Amount\n#1,5",
            "Name:,Amount:\n Ann,5",
            "- ,a\n1,2",
        ] {
            assert_eq!(outcomes(data, &options, &Value::Null), outcomes(data, &table, &Value::Null), "{data}");
        }
        for data in ["Subject: text\nRe: hello\n", "- x,a\n- y,b\n"] {
            assert!(entries(data.as_bytes(), &options, &Value::Null).unwrap_err().message.contains("YAML or a table"));
        }
        let list = outcomes("- a: x, y\n  b: u, v\n- a: 1\n", &options, &Value::Null);
        assert_eq!(list, json!([{ "a": "x, y", "b": "u, v" }, { "a": 1 }]));
    }
    for options in [from("a.yaml"), Options { format: Some(Format::Json), ..options() }] {
        assert_eq!(outcomes("id: 1\nname: Ada\n", &options, &Value::Null), json!([{ "id": 1, "name": "Ada" }]));
    }
}

#[test]
fn typing_error_does_not_decide_the_decimal_mark() {
    for (kind, cells) in [
        ("integer", ["1,000", "2,00", "1,00"]),
        ("number", ["1,000", "25,000", "1,00"]),
        ("number", ["1,000", "25,000", "1.000,000"]),
        ("number", ["1,000", "01,5", "02,5"]),
    ] {
        assert_refused(&column(&cells, &json!({ "type": kind }), &options())[0], "DECIMAL");
    }
}

#[test]
fn rounded_number_of_a_workbook_is_refused_for_any_type() {
    let typed = |kind| json!({ "properties": { "v": { "type": kind } } });
    for schema in [Value::Null, typed("integer"), typed("number")] {
        let all = outcomes(workbook(&["12345", "999999999999999", "-1.23456789012345E+18"]), &options(), &schema);
        assert_eq!(all[1]["v"].as_f64(), Some(999_999_999_999_999.0));
        assert_refused(&all[2], "keeps only 15 digits");
    }
}

#[test]
fn branch_is_chosen_by_the_converted_condition() {
    let when = |flag| json!({ "properties": { "paid": { "const": flag } } });
    let (paid, number) =
        (json!({ "paid": { "type": "boolean" } }), json!({ "properties": { "v": { "type": "number" } } }));
    for then in [json!({}), json!({ "required": ["v"], "properties": { "v": { "type": "string" } } })] {
        let schema = json!({ "properties": paid, "if": when(true), "then": then, "else": number });
        let expected = json!([{ "v": "1.10", "paid": true }, { "v": "", "paid": true }, { "v": 1.1, "paid": false }]);
        assert_eq!(outcomes("v;paid\n1.10;true\n;true\n1.10;false\n", &options(), &schema), expected);
    }
}

#[test]
fn anchors_and_tags_of_yaml_hide_no_lost_digits() {
    for value in ["!!int 007", "&n 12345678901234567890123", "&n !!int '007'", "&n # 5\n    007"] {
        assert_refused(&read(format!("- a: {value}\n"))[0], "write it in quotes");
    }
    assert_eq!(read("- a: &n 7\n- a: *n\n- a: !!int '8'\n"), json!([{ "a": 7 }, { "a": 7 }, { "a": 8 }]));
}

#[test]
fn damaged_first_line_does_not_hide_the_others() {
    for first in ["{\"a\": }", "{\"a\": 1", "{\"a\":", "{\"a\": \"x", "{a: 1}"] {
        let all = read(format!("{first}\n{{\"a\": 2}}\n{{\"a\": 3}}\n"));
        assert_refused(&all[0], "1: not JSON");
        assert_eq!([&all[1]["a"], &all[2]["a"]], [2, 3]);
    }
    assert_eq!(read("{\"a\": \"x\ny\"}\n{\"a\": 3}\n")[2], json!({ "a": 3 }));
    let named = Options { likely_format: Format::of_file("a.jsonl"), ..options() };
    let below_message = outcomes("Export started\n{\"a\": 2}\n", &named, &Value::Null);
    assert_refused(&below_message[0], "1: not JSON");
    assert_eq!(below_message[1], json!({ "a": 2 }));
    assert_eq!(outcomes("---\n{\"a\": 2}\n", &named, &Value::Null), json!([{ "a": 2 }]));
    assert_eq!(read("{\"a\":\n{\"b\": 1}\n}\n"), json!([{ "a": { "b": 1 } }]));
    for data in [
        "{\"a\": [\n{\"b\": 1}\n{\"b\": 2}\n]}",
        "{\"a\" 1,\n  {\"b\": 1}\n}",
        "{\"a\": 1,,\n\"b\": [1,\n{\"c\": 2}\n]}",
    ] {
        assert!(entries(data.as_bytes(), &options(), &Value::Null).is_err(), "{data}");
    }
}

#[test]
fn surplus_decimals_are_rounded() {
    for text in ["0.333333333333333333", "1.234567890123456789e+00"] {
        for value in [cell(text, "number"), read(format!("[{text}]"))[0].clone()] {
            assert!((value.as_f64().unwrap() - text.parse::<f64>().unwrap()).abs() < 1e-15, "{text}");
        }
    }
    assert_refused(&cell("1.00000000000000000001", "integer"), "not a whole number");
}

#[test]
fn later_parts_keep_quoted_values_and_the_decimal_mark() {
    let row = format!("\"{}\nsecond\",1.125\n", "x".repeat(20_000));
    let data = format!("k,v\n5\" pipe,2.5\n{}{}", "a,2.5\n".repeat(300), row.repeat(215));
    let all = outcomes(data, &options(), &json!({ "properties": { "v": { "type": "number" } } }));
    let all = all.as_array().unwrap();
    assert_eq!(all.len(), 516);
    assert!(all[301..].iter().all(|item| item["v"] == 1.125));
}

proptest! {
    #[test]
    fn amount_in_any_notation_is_exact_or_refused(thousandths in 0..10_000_000_000_u64, has_comma in any::<bool>(), is_grouped in any::<bool>()) {
        let (decimal, group) = if has_comma { (',', ".") } else { ('.', ",") };
        let digits = (thousandths / 1000).to_string().into_bytes();
        let groups: Vec<_> = digits.rchunks(3).rev().map(String::from_utf8_lossy).collect();
        let text = format!("{}{decimal}{:03}", groups.join(if is_grouped { group } else { "" }), thousandths % 1000);
        let expected = Some(thousandths as f64 / 1000.0);
        let given = column(&[&text], &json!({ "type": "number" }), &Options { decimal: Some(decimal), ..options() });
        prop_assert_eq!(given[0].as_f64(), expected);
        let is_ambiguous = (1_000..1_000_000).contains(&thousandths);
        prop_assert_eq!(cell(&text, "number").as_f64(), expected.filter(|_| !is_ambiguous));
    }
}

#[test]
fn dates_are_converted_or_refused() {
    let date = json!({"type": "string", "format": "date"});
    for schema in [date.clone(), json!({"anyOf": [date, {"type": "null"}]})] {
        let clear = ["2025-03-04", "4.3.2025", "2025/3/4", "13/03/2025", "03/13/2025", "03/03/2025", ""];
        let expected = ["2025-03-04", "2025-03-04", "2025-03-04", "2025-03-13", "2025-03-13", "2025-03-03", ""];
        assert_eq!(column(&clear, &schema, &options()), expected);

        assert_refused(&column(&["04/03/2025"], &schema, &options())[0], "may be 2025-03-04 or 2025-04-03");
        for outcome in column(&["45720", "4.3.25", "30.02.2025", "2025-02-30", "1/2"], &schema, &options()) {
            assert_refused(&outcome, "is not a date");
        }
        for (order, expected) in [(DateOrder::DayFirst, "2025-03-04"), (DateOrder::MonthFirst, "2025-04-03")] {
            let options = Options { date_order: Some(order), ..options() };
            assert_eq!(column(&["04/03/2025"], &schema, &options), [expected]);
        }
    }

    let schema = json!({"properties": {"v": date}});
    assert_refused(&outcomes(workbook(&["45720", "45720"]), &options(), &schema)[1], "date");
    assert_eq!(column(&["none"], &json!({"type": "string", "format": "email"}), &options()), ["none"]);
}

#[test]
fn header_that_differs_in_case_is_explained() {
    let outcomes = outcomes("Invoice,b\nx,y\n", &options(), &json!({"required": ["invoice"]}));
    assert_refused(&outcomes[0], "the header has `Invoice`, which differs only in case");
}

#[test]
fn draft_that_checks_formats_keeps_its_checks() {
    let fields = json!({"mail": {"format": "email"}, "day": {"format": "date"}});
    let schema = json!({"$schema": "http://json-schema.org/draft-07/schema#", "properties": fields});
    let outcomes =
        outcomes("mail,day\nnone,2025-03-04\na@example.test,\na@example.test,4.3.2025\n", &options(), &schema);

    assert_refused(&outcomes[0], "email");
    assert_eq!(outcomes[1], json!({"mail": "a@example.test"}));
    assert_eq!(outcomes[2]["day"], "2025-03-04");
}

#[test]
fn numbers_that_excel_has_converted_are_restored() {
    let saved = |zip: &str, card: &str, probe: &str| {
        let exact = r#""{""zip"":""01067"",""card"":""1234567890123456789""}""#;
        read(
            format!(
                "zip;card;fleet_error;fleet_row;fleet_exact;fleet_probe\r\n{zip};{card};no;a:2;{exact};{probe}\r\n"
            )
            .as_str(),
        )
    };
    assert_eq!(saved("1067", "1234567890123456780", "1"), json!([{ "zip": "01067", "card": "1234567890123456780" }]));
    assert_eq!(saved("10115", "5", "1"), json!([{ "zip": "10115", "card": "5" }]), "corrections stay");
    assert_eq!(saved("1067", "5", "01"), json!([{ "zip": "1067", "card": "5" }]), "an editor converts nothing");
    for rounded in ["1,23457E+18", "1234567890123450000"] {
        assert!(saved("1067", rounded, "1").to_string().contains("has rounded `card`"));
    }
    assert!(read("ï»¿city,fleet_row\nKÃ¶ln,a:2\n").to_string().contains("wrong encoding"));
    assert!(read("id,fleet_row\n1,a:2\n2,a:2\n").to_string().contains("line 2 has the same value"));
}

#[test]
fn download_with_renamed_or_deleted_columns_is_refused() {
    for (data, reason) in [
        ("id,Fleet State,Fleet Row\n1,completed,fleet-row:a:2\n", "renamed to `Fleet Row`"),
        ("id,status,origin\n1,completed,fleet-row:a:2\n", "renamed to `origin`"),
        (r#"{"id": 1, "origin": "fleet-row:a:2"}"#, "renamed to `origin`"),
        ("id,fleet_state,fleet_error\n1,completed,\n", "`fleet_row` is missing"),
        ("id,FLEET_STATE\n1,completed\n", "`fleet_row` is missing"),
        ("id,fleet_result.id\n1,7\n", "`fleet_row` is missing"),
        ("id,Fleet Error,fleet_row\n1,no,fleet-row:a:2\n", "renamed to `Fleet Error`"),
        ("id,fleet_row,fleet_probe\n1,fleet-row:a:2,1\n", "`fleet_exact` is missing"),
        ("id,fleet_row,fleet_exact\n1,fleet-row:a:2,{}\n", "`fleet_probe` is missing"),
    ] {
        let refusal = entries(data.as_bytes(), &options(), &Value::Null).unwrap().remove(0).expect_err(data);
        assert!(refusal.reason().contains(reason), "{data}: {refusal:?}");
        assert_eq!(refusal.cells, None, "{data} must not become a failed row of a new batch");
    }

    assert_eq!(read("id,fleet_state\n1,Ohio\n"), json!([{ "id": "1", "fleet_state": "Ohio" }]));
    assert_eq!(read("id,fleet_state,fleet_row\n1,failed,\n"), json!([{ "id": "1" }]));
}

#[test]
fn reference_with_a_zero_fraction_keeps_its_spelling_and_warns() {
    let options = Options { reference_field: Some("id".to_owned()), ..options() };
    let mut items = Items::read(br#"[{"id": 5.0}, {"id": 6.0}]"#.as_slice(), &options, None).unwrap();
    let references: Vec<String> = items.by_ref().map(|entry| entry.unwrap().unwrap().reference).collect();

    assert_eq!(references, ["5.0", "6.0"]);
    assert!(matches!(items.late_warnings(), [warning] if warning.contains("5.0 differs from 5")));
}
