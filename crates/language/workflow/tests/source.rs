//! Parses JSON and YAML: the values, their positions, and the errors.

use fleet_workflow::source::{Position, SyntaxError, parse, portable, read_json};
use serde_json::{Value, json};

fn value(text: &str) -> Value {
    let tree = parse(text.as_bytes()).unwrap_or_else(|error| panic!("{text:?}: {error:?}"));
    assert_eq!(tree.errors, [], "{text:?}");
    tree.root.to_value()
}

fn error(text: &str) -> SyntaxError {
    match parse(text.as_bytes()) {
        Err(error) => error,
        Ok(tree) => tree.errors.into_iter().next().unwrap_or_else(|| panic!("{text:?} is a tree")),
    }
}

#[test]
fn valid_json_is_parsed() {
    for text in [
        r#"{"a": "\ud83d\ude00 \u00e9 \"\\\/\b\f\n\r\t", "b": [true, false, null]}"#,
        "{\t\"a\"\t:\t[\t1\t]\t}\r\n",
        r#"{"a": 18446744073709551615, "b": -9223372036854775808, "c": 1.5e-3, "d": 1.0, "e": 0}"#,
        "[]",
        "{}",
        "\u{feff}{\"a\": 1}",
        "  \n {\"ключ\": \"значение\"}",
    ] {
        let plain: Value = serde_json::from_str(text.trim_start_matches('\u{feff}')).unwrap();
        assert_eq!(value(text), plain, "{text}");
    }
}

#[test]
fn invalid_json_is_reported_with_its_position() {
    for (text, line, column, part) in [
        ("{\"a\": [1,,]}", 1, 11, "expected value"),
        ("{\"a\": [,]}", 1, 8, "expected value"),
        ("{\"a\": 01}", 1, 8, "invalid number"),
        ("{\"a\": .5}", 1, 7, "expected value"),
        ("{\"a\": NaN}", 1, 7, "expected"),
        ("{\"a\": 'b'}", 1, 7, "expected value"),
        ("{\"a\"\n: 1 \"b\": 2}", 2, 5, "expected `,` or `}`"),
        ("{\"a\": \"\n\"}", 1, 8, "control character"),
        ("{\"é\": \"\\x\"}", 1, 9, "invalid escape"),
        ("{\"a\": \"\\ud800\"}", 1, 8, "surrogate"),
        ("{\"a\": 1} x", 1, 10, "trailing characters"),
        ("[1, 2", 1, 5, "EOF"),
        ("{\"a\": 1e999}", 1, 7, "out of range"),
        ("{\"a\": /* no 1}", 1, 14, "EOF"),
        ("{\"a\": “b”}", 1, 7, "typographic quotation mark “; write \""),
        ("{“a”: 1}", 1, 2, "typographic quotation mark “; write \""),
    ] {
        let error = error(text);
        assert_eq!((error.position.line, error.message.contains(part)), (line, true), "{text:?}: {error:?}");
        let near = error.position.column.abs_diff(column);
        assert!(near <= 1, "{text:?}: {error:?}");
    }
}

#[test]
fn yaml_follows_the_core_schema() {
    for (text, expected) in [
        ("a: true", json!({"a": true})),
        ("a: [True, FALSE, tRue]", json!({"a": [true, false, "tRue"]})),
        ("a: [yes, no, on, off, y, n]", json!({"a": ["yes", "no", "on", "off", "y", "n"]})),
        ("on: {any: []}", json!({"on": {"any": []}})),
        ("a: [null, Null, ~, 'null', ]", json!({"a": [null, null, null, "null"]})),
        ("a:\nb: ''", json!({"a": null, "b": ""})),
        ("a: [1, -2, +3, 017, 0o17, 0xFF, 1_000]", json!({"a": [1, -2, 3, 17, 15, 255, "1_000"]})),
        (
            "a: [1.5, .5, 2., 1e3, 1.0.3, 1:30, 12e03, e5, ., +]",
            json!({"a": [1.5, 0.5, 2.0, 1000.0, "1.0.3", "1:30", 12000.0, "e5", ".", "+"]}),
        ),
        ("a: 18446744073709551615", json!({"a": 18_446_744_073_709_551_615_u64})),
        ("a: 2026-01-31", json!({"a": "2026-01-31"})),
        ("a: !!str 5\nb: !!int '7'\nc: ! 5\nd: !!null ''", json!({"a": "5", "b": 7, "c": "5", "d": null})),
        ("a: \"\\u00e9\\t\\x41\"", json!({"a": "é\tA"})),
        ("a: |\n  one\n  two\nb: >-\n  three\n  four", json!({"a": "one\ntwo\n", "b": "three four"})),
        ("5: a\ntrue: b\n~: c", json!({"5": "a", "true": "b", "~": "c"})),
        ("a: &x {b: 1}\nc: *x\nd: [*x, &y 2, *y]", json!({"a": {"b": 1}, "c": {"b": 1}, "d": [{"b": 1}, 2, 2]})),
        ("&k key: 1\nother: *k", json!({"key": 1, "other": "key"})),
        ("{a: b, c}", json!({"a": "b", "c": null})),
        ("--- \na: 1\n...", json!({"a": 1})),
        ("%YAML 1.2\n---\na: 1", json!({"a": 1})),
        ("a: ${ .b | length } # a comment", json!({"a": "${ .b | length }"})),
        ("- 1\n-  - 2\n   - 3", json!([1, [2, 3]])),
    ] {
        assert_eq!(value(text), expected, "{text}");
    }
}

#[test]
fn values_have_line_and_column() {
    let at = |line, column| Position { line, column };
    let yaml = parse("a: 1\nbé:\n  - x\n  -   é: {c: d}\nn:\nm: 'z'\n".as_bytes()).unwrap().root;
    let list = yaml.get("bé").unwrap();
    let fleet_workflow::source::Content::Array(items) = &list.content else { panic!("{list:?}") };
    assert_eq!(yaml.get("a").unwrap().position, at(1, 4));
    assert_eq!(items[0].position, at(3, 5));
    assert_eq!(items[1].get("é").unwrap().position, at(4, 10));
    assert_eq!(items[1].get("é").unwrap().get("c").unwrap().position, at(4, 14));
    assert_eq!(yaml.get("n").unwrap().position, at(5, 1), "an empty value has the position of its key");
    assert_eq!(yaml.get("m").unwrap().position, at(6, 4));
    let json = parse("{\n\t\"é\": {\"b\":\r\n [1, 2]}}".as_bytes()).unwrap().root;
    assert_eq!(json.get("é").unwrap().position, at(2, 7));
    assert_eq!(json.get("é").unwrap().get("b").unwrap().position, at(3, 2));
}

#[test]
fn duplicate_keys_are_reported_and_the_first_is_kept() {
    for text in ["a: {b: 1, c: 2, b: 3, b: 4}\na: 5", r#"{"a": {"b": 1, "c": 2, "b": 3, "b": 4}, "a": 5}"#] {
        let tree = parse(text.as_bytes()).unwrap();
        assert_eq!(tree.root.to_value(), json!({"a": {"b": 1, "c": 2}}));
        let pointers: Vec<&str> = tree.errors.iter().map(|error| error.pointer.as_str()).collect();
        assert_eq!(pointers, ["/a/b", "/a/b", "/a"], "{text}");
    }
}

#[test]
fn unsupported_yaml_is_refused() {
    for (text, pointer, part) in [
        ("a: 1\n---\nb: 2", "", "a second YAML document"),
        ("a: {<<: {b: 1}}", "/a", "merge keys"),
        ("a: [1, !mine 2]", "/a/1", "the YAML tag `!mine` is not supported"),
        ("a: !!binary aGk=", "/a", "the tag"),
        ("a: !!set {b, c}", "/a", "the YAML tag"),
        ("a: !!int x", "/a", "not a valid value for the tag"),
        ("[a]: 1", "", ""),
        ("a: &x [*x]", "/a/0", "inside the value that it refers to"),
        ("a: *x", "/a", "unknown anchor"),
        ("a: [.inf]", "/a/0", "cannot be written in JSON"),
        ("a: .nan", "/a", "cannot be written in JSON"),
        ("a: 1e999", "/a", "out of range"),
        ("a: \"\\ud83d\\ude00\"", "/a", "not valid YAML"),
        ("a: [1", "/a/1", "not valid YAML"),
    ] {
        let error = error(text);
        assert!(error.pointer == pointer && error.message.contains(part), "{text:?}: {error:?}");
    }
}

#[test]
fn other_encodings_are_refused_with_their_position() {
    let latin = parse(b"a: 1\nb: caf\xe9\n").expect_err("not UTF-8");
    assert_eq!(latin.position, Position { line: 2, column: 7 });
    assert!(latin.message.contains("legacy code page such as Windows-1252: save it as UTF-8"), "{latin:?}");
    let binary = parse(b"\xff\xfe\x00\x01").expect_err("no text");
    assert_eq!(binary.message, "the file is neither UTF-8 nor UTF-16 text");
}

/// Each file differs in one way from what a person wanted to save, and means the same.
#[test]
fn files_are_read_as_people_save_them() {
    let utf16 = |text: &str| [b"\xff\xfe".to_vec(), text.encode_utf16().flat_map(u16::to_le_bytes).collect()].concat();
    let (yaml, json) = ("a:\n  b: é\n  c: [1]\n", "{\"a\": {\"b\": \"é\", \"c\": [1]}}");
    for bytes in [
        utf16(yaml),
        utf16(&json.replace(' ', "\r\n")),
        format!("\u{feff}{yaml}").into_bytes(),
        format!("```yaml\n{yaml}```\n").into_bytes(),
        format!("\n```json\n{json}\n```").into_bytes(),
        yaml.replace("  ", "\u{a0}\u{a0}").into_bytes(),
        json.replace(' ', "\u{a0}").into_bytes(),
        json.replace("]}", ",], /* é */ }").into_bytes(),
        format!("// exported\n# by hand\n{json}").into_bytes(),
    ] {
        let text = String::from_utf8_lossy(&bytes);
        let tree = parse(&bytes).unwrap_or_else(|error| panic!("{text}: {error:?}"));
        assert_eq!((&tree.errors, tree.root.to_value()), (&vec![], json!({"a": {"b": "é", "c": [1]}})), "{text}");
        let sent = portable(bytes.clone());
        assert!(!sent.is_ascii() && std::str::from_utf8(&sent).is_ok(), "other versions read it: {text}");
        assert_eq!(parse(&sent).map(|tree| tree.root), Ok(tree.root), "the positions are the same: {text}");
    }
}

#[test]
fn invisible_characters_in_texts_are_kept() {
    for text in ["a: |\n  \u{a0}b\nc: 'd:\u{a0}e'\nf: Note:\u{a0}g\u{a0}", "{\"a\u{a0}\": \"“b”\u{200b} // , ]\"}"]
    {
        assert_eq!(portable(text.as_bytes().to_vec()), text.as_bytes());
        assert!(parse(text.as_bytes()).expect("it is valid").errors.is_empty(), "{text}");
    }
}

#[test]
fn characters_that_only_look_like_syntax_are_named() {
    for (text, line, column, part) in [
        ("a:\n  name:\u{a0}x\n  b: 1", 2, 8, "no-break space after `name:`; write a space"),
        ("a:\n  name:\u{a0}x", 2, 3, "no-break space after `name:`"),
        ("a: {name:\u{a0}x}", 1, 5, "no-break space after `name:`"),
        ("a: 1\nb\u{200b}: 2", 2, 1, "zero-width space after `b`; delete it"),
        ("\u{200b}a: 1", 1, 1, "zero-width space before `a`"),
        ("a: “b: c”", 1, 4, "typographic quotation mark “; write \""),
        ("a: l’été: 1", 1, 9, "mapping values are not allowed"),
        ("Here it is:\n\n```yaml\na: 1\n```", 3, 1, "Markdown code fence"),
        ("a:\n  – b: 1", 2, 3, "typographic list marker –; write -"),
        ("a:\n-\u{a0}b: 1\n  c: 2", 2, 2, "no-break space after `-`"),
    ] {
        let error = error(text);
        let place = Position { line, column };
        assert!(error.position == place && error.message.contains(part), "{text:?}: {error:?}");
    }
}

#[test]
fn json_values_are_read_without_yaml() {
    assert_eq!(read_json("\u{feff}[1, // one\n]".as_bytes()), Ok(json!([1])));
    for text in ["{a: 1}", "a", ""] {
        let error = read_json(text.as_bytes()).expect_err(text);
        assert!(error.message.starts_with("not valid JSON: "), "{error:?}");
    }
}
