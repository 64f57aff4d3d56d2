//! Compares XPath with xmllint: all axes from all kinds of nodes, all operators on all types, and all functions.

use std::fs;

use serde_json::json;

use super::{INVALID, start, xmllint};

const DOCUMENT: &str = r#"<?xml version="1.0"?>
<!DOCTYPE shop [<!ENTITY firm "M&#252;ller"><!ATTLIST item id ID #IMPLIED>]>
<?style sheet?><shop xmlns:p="urn:p" xml:lang="de-AT"><!--first-->
<item id="a" p:tax="19"><name>Pen &amp; <![CDATA[<ink>]]></name><price>1.5</price><div>4</div></item>
<item id="b" n="2"><name xml:lang="EN"> &firm;  GmbH </name><price>-2</price><?mark here?>tail<p:note>x<b>y</b>z</p:note></item>
<group><item id="c" n="3"><name>😀é</name><price> 10 </price><item id="d"><price>n/a</price></item></item><empty/></group>
</shop><!--last-->"#;

const AXES: &str = "ancestor ancestor-or-self attribute child descendant descendant-or-self following \
    following-sibling parent preceding preceding-sibling self";
const OPERANDS: [&str; 10] = ["//price", "//@n", "//none", "2", "-1.5", "'2'", "''", "true()", "false()", "(0 div 0)"];
const PATHS: &str = "/ ; . ; /* ; //item[1] ; (//item)[1] ; //item[last()] ; (//item)[last()]/.. ; //item[2][@n] ; \
    //item[@n][1] ; //item[price > 1] ; //item[not(item)]//text() ; //price | //name | //@id ; //item[1.5] ; //item[0] ; \
    id('c a')/name ; id(//@id) ; //*[lang('en')] ; //*[lang('de')] ; //*[lang('d')] ; //div[. div 2 = 2] ; \
    //*[* * * > 0] ; //item[position() mod 2 = 0] ; //processing-instruction('mark') ; //comment() ; //@* ; \
    //item [ name / text ( ) ] / child :: price ; (//b/ancestor::*)[1] ; //item/.//price/../@id ; //@xml:lang ; \
    //*[count(*) = 3] ; //*[starts-with(name(), 'p:')] ; //item[string-length(name) = 2] ; //*[.='4' or @id='d']";
const VALUES: &str = "1 + 2 * 3 - 4 div 8 ; 7 mod -3 ; -7 mod 3 ; --3 ; 1 - -1 ; 8 div 2 div 2 ; 1 < 2 < 3 ; 3 > 2 > 1 ; \
    1 = 2 = 0 ; 1 or 0 and 0 ; 1 div 0 ; -1 div 0 ; 0 * -1 ; .5 + 5. ; round(2.5) ; round(-2.5) ; 1 div round(-0.2) ; \
    round(0 div 0) ; floor(-1.5) ; ceiling(-1.5) ; number(' 12 ') ; number('1,5') ; number('+1') ; number('inf') ; \
    number('') ; number(true()) ; sum(//@n) ; sum(//price) ; sum(//none) ; substring('12345', 1.5, 2.6) ; \
    substring('12345', 0, 3) ; substring('12345', 0 div 0, 3) ; substring('12345', -42, 1 div 0) ; \
    substring('12345', -1 div 0, 1 div 0) ; substring(//group//name, 2) ; substring-before('a/b/c', '/') ; \
    substring-after('a/b/c', '/') ; substring-after('abc', '') ; substring-before('abc', 'x') ; contains('a', '') ; \
    translate('--aaé--', 'aéa-', 'AE') ; normalize-space(//item[2]/name) ; normalize-space() ; string-length() ; \
    concat(1, true(), //name) ; boolean('0') ; boolean(0) ; not(//none) ; local-name(//b/..) ; namespace-uri(//b/..) ; \
    name(//item/@*[2]) ; namespace-uri(//item/@*[2]) ; name(//none) ; name(/) ; local-name(//processing-instruction()) ; \
    count(//b/namespace::*) ; //b/namespace::p ; name(//b/namespace::p/..) ; count(//namespace::xml)";

/// A text with the number of nodes in `path`, and the names and values of some.
fn summary(path: &str) -> String {
    let nodes = ["1", "2", "3", "last()"].map(|place| format!("' ', name(({path})[{place}]), '=', ({path})[{place}]"));
    format!("concat(count({path}), {})", nodes.join(", "))
}

fn expressions() -> Vec<String> {
    let mut all: Vec<_> = PATHS.split(" ; ").map(summary).collect();
    all.extend(VALUES.split(" ; ").map(|value| format!("string({value})")));
    for start in ["/self::node()", "//item", "//b", "//name/text()", "//@n", "/shop/comment()"] {
        // libxml2 omits the children of an attribute's element from its following nodes.
        for axis in AXES.split(' ').filter(|axis| (start, *axis) != ("//@n", "following")) {
            let tests = ["node()", "*", "item", "text()", "*[1]", "node()[2]", "*[last()]", "*[position() > 1][1]"];
            all.extend(tests.map(|test| summary(&format!("{start}/{axis}::{test}"))));
        }
    }
    for operator in ["=", "!=", "<", "<=", ">", ">=", "and", "or", "+", "-", "*", "mod"] {
        for left in OPERANDS {
            all.push(format!("concat({})", OPERANDS.map(|right| format!("{left} {operator} {right}")).join(", ' ', ")));
        }
    }
    all
}

#[test]
#[ignore = "needs xmllint"]
fn xpath_agrees_with_xmllint() {
    let (mut xml, folder) = start();
    let file = folder.path().join("shop.xml");
    fs::write(&file, DOCUMENT).unwrap();
    let mut differences = Vec::new();
    for xpath in expressions() {
        let expected = xmllint(&["--noent", "--nocdata", "--xpath", &xpath], &file);
        let found = xml.call("query", json!({"path": file, "xpath": xpath}))["value"].take();
        if found != expected {
            differences.push(format!("{xpath}\n  {found}\n  {expected:?}"));
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[test]
fn wrong_xpath_names_its_mistake() {
    let (mut xml, _folder) = start();
    for (xpath, cause) in [
        ("", "a name is missing"),
        ("//item[", "missing at the end"),
        ("//item]", "an operator is missing before `]`"),
        ("//none[ends-with(., 'x')]", "not a function of XPath 1.0"),
        ("//item/string()", "cannot be a step"),
        ("count()", "number of arguments"),
        ("count(1)", "where a path is needed"),
        ("//item[@id = $id]", "`$id` needs"),
        ("sum(//price)", "not a number"),
        ("'a", "closing '"),
        ("sibling::a", "no axis"),
        (&"(".repeat(5000), "levels of parentheses"),
    ] {
        xml.fails("query", json!({"content": DOCUMENT, "xpath": xpath}), INVALID, cause);
    }
    assert_eq!(xml.call("query", json!({"content": DOCUMENT, "xpath": "-".repeat(9998) + "1"}))["value"], 1);
}
