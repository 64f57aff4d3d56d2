//! Text and regular expressions.

use super::check;

#[test]
fn texts_are_joined() {
    check(
        r#"
        ["Concatenate", {"string_1": "a", "string_2": 1, "separator": "-"}, {"result": "a-1"}]
        ["Concatenate", {"string1": true, "string2": "\"\\(1)"}, {"result": "True\"\\(1)"}]
        ["TextJoin", {"items": ["a", 1, false], "separator": "+"}, {"result": "a+1+False"}]
        ["TextJoin", {"items": "alone"}, {"result": "alone"}]
        ["TextJoin", {}, {"result": ""}]
        "#,
    );
}

#[test]
fn templates_follow_str_format() {
    check(
        r#"
        ["FormatString", {"template": "{a} is {b}", "variables": {"a": "it", "b": true}}, {"result": "it is True"}]
        ["FormatString", {"template": "{a[1]} {b.c}", "variables": {"a": [1, 2], "b": {"c": 3}}}, {"result": "2 3"}]
        ["FormatString", {"template": "{a:,.2f}", "variables": {"a": -1234567.891}}, {"result": "-1,234,567.89"}]
        ["FormatString", {"template": "{a:.2f} {a:.0f} {a:.1%}", "variables": {"a": 0.05}}, {"result": "0.05 0 5.0%"}]
        ["FormatString", {"template": "{a:05d}|{a:4}|{b:+}", "variables": {"a": -7, "b": 1}}, {"result": "-0007|  -7|+1"}]
        ["FormatString", {"template": "{a:4}|{a:*^5}|{a:>3.1}", "variables": {"a": "ab"}}, {"result": "ab  |*ab**|  a"}]
        ["FormatString", {"template": "a }} {a}", "variables": "{\"a\": 1}"}, {"result": "a } 1"}]
        ["FormatString", {"template": "{name}"}, "needs the variable `name`"]
        ["FormatString", {"template": "{a:x}", "variables": {"a": 1}}, "the format `x` is not supported"]
        ["FormatString", {"template": "{a:d}", "variables": {"a": 1.5}}, "format 1.5 with `f`"]
        "#,
    );
}

#[test]
fn texts_are_split() {
    check(
        r#"
        ["TextSplit", {"text": " a \t b\nc "}, {"result": ["a", "b", "c"], "count": 3}]
        ["TextSplit", {"text": " a  b  c ", "max_split": 1}, {"result": ["a", "b  c "]}]
        ["TextSplit", {"text": "a b ", "max_split": 2}, {"result": ["a", "b"]}]
        ["TextSplit", {"text": "a.b..c", "separator": "."}, {"result": ["a", "b", "", "c"]}]
        ["TextSplit", {"text": "a,b,c", "separator": ",", "max_split": 1}, {"result": ["a", "b,c"]}]
        ["TextSplit", {"text": "", "separator": ","}, {"result": [""]}]
        ["TextSplit", {"text": "a", "max_split": "all"}, "is not a number"]
        ["TextLines", {"text": "a\r\n\nb\rc\n"}, {"lines": ["a", "", "b", "c"], "count": 4}]
        ["TextLines", {"text": "a\n\nb", "remove_empty": true}, {"lines": ["a", "b"]}]
        ["TextLines", {"mode": "join", "lines": ["a", 1], "line_separator": "crlf"}, {"text": "a\r\n1", "count": 2}]
        ["TextLines", {"mode": "join", "lines": 5}, "is not a list"]
        "#,
    );
}

#[test]
fn texts_are_changed() {
    check(
        r#"
        ["TextReplace", {"text": "a.b.c", "old_value": ".", "new_value": "\\1"}, {"result": "a\\1b\\1c", "replacements": 2}]
        ["TextReplace", {"text": "aaa", "old_value": "a", "new_value": "b", "count": 2}, {"result": "bba", "replacements": 2}]
        ["TextReplace", {"text": "A.a.ab", "old_value": "a.", "new_value": "\\n", "ignore_case": true}, {"result": "\\n\\nab"}]
        ["TextReplace", {"text": "a1", "old_value": "(\\d)", "new_value": "<\\1>", "use_regex": true}, {"result": "a<1>"}]
        ["TextReplace", {"text": "a", "old_value": "(", "use_regex": true}, "unclosed group"]
        ["TextTrim", {"text": "\u00a0 a b\n"}, {"result": "a b"}]
        ["TextTrim", {"text": "]-a-]", "characters": "-]", "mode": "left"}, {"result": "a-]"}]
        ["TextTrim", {"text": "ééaé", "characters": "é", "mode": "right"}, {"result": "ééa"}]
        ["TextTrim", {"text": "xx", "characters": "x"}, {"result": ""}]
        ["TextTrim", {"mode": "middle"}, "`mode` cannot be `middle`"]
        ["TextPad", {"text": 7, "length": 3, "fill_char": "0"}, {"result": "007"}]
        ["TextPad", {"text": "é", "length": 3, "mode": "right", "fill_char": "ab"}, {"result": "é  "}]
        ["TextPad", {"text": "ab", "length": 5, "mode": "center", "fill_char": "*"}, {"result": "**ab*"}]
        ["TextPad", {"text": "a", "length": 4, "mode": "center", "fill_char": "*"}, {"result": "*a**"}]
        ["TextPad", {"text": "abcd", "length": 3, "mode": "center"}, {"result": "abcd"}]
        ["TextPad", {"length": "wide"}, "is not a number"]
        ["TextReverse", {"text": "añ😀"}, {"result": "😀ña"}]
        ["TextSubstring", {"text": "häßlich", "start": 1, "end": -4}, {"result": "äß", "length": 2}]
        ["TextSubstring", {"text": "abc", "start": -2, "end": ""}, {"result": "bc"}]
        ["TextSubstring", {"text": "abc", "start": 5, "end": 9}, {"result": ""}]
        ["TextSubstring", {"text": "abc", "end": "last"}, "is not a number"]
        "#,
    );
}

#[test]
fn case_changes_beyond_ascii() {
    check(
        r#"
        ["TextCase", {"text": "Straße ÿ ışık łódź привет", "case": "upper"}, {"result": "STRASSE Ÿ IŞIK ŁÓDŹ ПРИВЕТ"}]
        ["TextCase", {"text": "ÄÖÜ × ŽĞ ЁЖ ΟΔΌΣ VIỆT"}, {"result": "äöü × žğ ёж οδός việt"}]
        ["TextCase", {"text": "éCOLE d'été 2nd", "case": "title"}, {"result": "École D'Été 2Nd"}]
        ["TextCase", {"text": "éCOLE Été", "case": "capitalize"}, {"result": "École été"}]
        ["TextCase", {"text": "éCole", "case": "swapcase"}, {"result": "ÉcOLE"}]
        ["TextCase", {"case": "camel"}, "`case` cannot be `camel`"]
        "#,
    );
}

#[test]
fn texts_are_searched_and_counted() {
    check(
        r#"
        ["TextContains", {"text": "éaaaa", "search": "aa"}, {"contains": true, "position": 1, "count": 2}]
        ["TextContains", {"text": "Ärger", "search": "är"}, {"contains": false, "position": -1, "count": 0}]
        ["TextContains", {"text": "Ärger", "search": "äR", "case_sensitive": false}, {"contains": true, "position": 0}]
        ["TextStartsWith", {"text": "Report", "prefix": "re"}, {"result": false}]
        ["TextStartsWith", {"text": "Report", "prefix": "rE", "case_sensitive": "false"}, {"result": true}]
        ["TextEndsWith", {"text": "a.PDF", "suffix": ".pdf", "case_sensitive": false}, {"result": true}]
        ["TextEndsWith", {"text": "a.pdf.exe", "suffix": ".pdf"}, {"result": false}]
        ["TextCount", {"text": "é 😀"}, {"count": 3}]
        ["TextCount", {"text": "é 😀", "exclude_whitespace": true}, {"count": 2}]
        ["TextCount", {"text": " one  two ", "mode": "words"}, {"count": 2}]
        ["TextCount", {"text": "", "mode": "lines"}, {"count": 0}]
        ["TextCount", {"mode": "pages"}, "cannot be `pages`"]
        "#,
    );
}

#[test]
fn regular_expressions_have_python_syntax() {
    check(
        r#"
        ["RegexMatch", {"text": "a1 b", "pattern": "([a-z])(\\d)?"}, {"all_matches": ["a1", "b"], "groups": ["a", "1"]}]
        ["RegexMatch", {"text": "b", "pattern": "(a)?b"}, {"first_match": "b", "groups": [null], "match_count": 1}]
        ["RegexMatch", {"text": "a", "pattern": "x"}, {"match_found": false, "first_match": "", "groups": []}]
        ["RegexMatch", {"text": "a\nB", "pattern": "^b", "multiline": true, "ignore_case": true}, {"first_match": "B"}]
        ["RegexMatch", {"text": "a\nb", "pattern": "a.b", "dotall": true}, {"match_found": true}]
        ["RegexMatch", {"text": "to jo@x.io", "pattern": "[\\w.-]+@[\\w.-]+\\.\\w+"}, {"first_match": "jo@x.io"}]
        ["RegexMatch", {"text": "a", "pattern": "a(?=b)"}, "look-around"]
        ["RegexMatch", {"text": "a"}, "`pattern` is missing"]
        ["RegexReplace", {"text": "a=1", "pattern": "(?P<k>.)=(.)", "replacement": "\\2\\t\\g<k>$1"}, {"result": "1\ta$1"}]
        ["RegexReplace", {"text": "éaaa", "pattern": "a", "replacement": "[\\g<0>]", "max_count": 2}, {"result": "é[a][a]a"}]
        ["RegexReplace", {"text": "b b", "pattern": "(a)?b", "replacement": "<\\1>"}, {"result": "<> <>", "count": 2}]
        ["RegexReplace", {"text": "a1", "pattern": "\\d"}, {"result": "a", "count": 1}]
        ["RegexReplace", {"text": "a", "pattern": "a", "replacement": "\\3"}, "no group 3"]
        ["TextExtract", {"text": "a1 b2", "pattern": "[a-z](\\d)"}, {"match": "a1", "groups": ["1"], "found": true}]
        ["TextExtract", {"text": "a1 b2", "pattern": ".(\\d)", "all_matches": true}, {"groups": [["1"], ["2"]]}]
        ["TextExtract", {"text": "a", "pattern": "\\d"}, {"match": "", "found": false}]
        ["TextExtract", {"pattern": "(a)\\1"}, "backreferences"]
        "#,
    );
}

#[test]
fn super_node_selects_a_text_node() {
    check(
        r#"
        ["TextSuper", {"text": "abc", "search": "c"}, {"position": 2}]
        ["TextSuper", {"action": "Starts With", "text": "abc", "prefix": "a"}, {"result": true}]
        ["TextSuper", {"action": "Extract (Regex)", "text": "a12", "pattern": "\\d+"}, {"match": "12"}]
        ["TextSuper", {"action": "Case", "text": "a", "case_transform": "upper", "pad_mode": "left"}, {"result": "A"}]
        ["TextSuper", {"action": "Trim", "text": "-a-", "trim_mode": "left", "trim_characters": "-"}, {"result": "a-"}]
        ["TextSuper", {"action": "Replace", "text": "aa", "search": "", "old_value": "a", "replace_count": 1}, {"result": "a"}]
        ["TextSuper", {"action": "Count", "text": "a b", "count_mode": "words"}, {"count": 2}]
        ["TextSuper", {"action": "Shout"}, "`action` cannot be `shout`"]
        "#,
    );
}
