//! HTML as mail programs and shops write it, and the text that it shows.

use super::{TOKENS_MAX, to_text};

#[track_caller]
fn check(cases: &[(&str, &str)]) {
    let results = cases.iter().map(|(html, expected)| (html, expected, to_text(html).text));
    let wrong: Vec<_> = results.filter(|(_, expected, text)| text != *expected).collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn blocks_are_lines_and_white_space_collapses() {
    check(&[
        ("<div>Order 17</div><div>Qty 5</div>", "Order 17\nQty 5"),
        ("a<h1>b</h1>c<hr>d<p>e<p>f</p>g", "a\nb\nc\nd\ne\nf\ng"),
        (" a \r\n\t<b> b </b> <i>c</i>d <br> e<br/><br>f</br>g", "a b cd\ne\n\nf\ng"),
        ("<div>a<br></div><div><br></div><div>b</div>", "a\n\nb"),
        ("<p>a<o:p></o:p></p><p><o:p>&nbsp;</o:p></p><p>b</p>", "a\n\nb"),
        ("a<pre>\r\n b  c\r\n\r\n\td</pre>e  f", "a\n b  c\n\n\td\ne f"),
        ("<div style='white-space: pre-line'>a  b\n c</div>", "a b\nc"),
        ("<b><div>a</b>b</div>c", "ab\nc"),
        ("<span style='display:block'>1</span>2<span style='display:inline-block'>3</span>4", "1\n2 3 4"),
        ("<div style='display:flex'><span>Qty</span><span>5</span></div>", "Qty 5"),
        ("19<sup>90</sup> on the 1<sup>st</sup>", "19 90 on the 1st"),
    ]);
}

#[test]
fn entities_are_decoded_once() {
    check(&[
        ("&auml;&#228;&#xE4;&euro;&#128; &amp;lt; &lt;b&gt; AT&T &copy 1 < 2", "äää€€ &lt; <b> AT&T © 1 < 2"),
        ("5&nbsp;&nbsp;kg In&shy;voice 47&#8203;11", "5  kg Invoice 4711"),
    ]);
}

#[test]
fn hidden_content_is_left_out() {
    check(&[
        ("<!doctype html><head><title>t</title><style>a>b{}</style><meta charset=utf-8><body>a", "a"),
        ("a<script>if (1<2) x='<p>b</p>'</script><template><p>c</p></template>d", "ad"),
        ("<!--[if mso]><table><tr><td>a<![endif]--><![if !mso]>b<![endif]>", "b"),
        ("<div style='color:red; DISPLAY: none!important'><div>a</div>b</div>c<p hidden>d<p>e", "c\ne"),
        ("<table><tr hidden><td>a<tr><td>b<td style=display:none>c<td>d</table>", "b\td"),
        ("<title/>a <noscript><b>b</b></noscript><img hidden>c", "a bc"),
    ]);
}

#[test]
fn list_items_have_markers() {
    check(&[
        (
            "<ul><li>a<li><p>b</p><ol start=3><li>c<li value=7>d<li>e</ol><li></ul>f",
            "- a\n- b\n  3. c\n  7. d\n  8. e\nf",
        ),
        ("<dl><dt>a<dd>b<dt>c</dl>", "a\nb\nc"),
    ]);
}

#[test]
fn cells_keep_their_columns() {
    check(&[
        ("a<table><caption>b</caption><thead><tr><th>c<th>d<tbody><tr><td>1<td>2</table>e", "a\nb\nc\td\n1\t2\ne"),
        ("<table><tr>\n<td>\n<p>4711</p>\n</td>\n<td><div>2</div></td></tr></table>", "4711\t2"),
        ("<table><tr><td>a<td>&nbsp;<td>c<tr><td><td><td>3</table>", "a\t\tc\n\t\t3"),
        ("<table><tr><td rowspan=2>a<td>b<td>c<tr><td>2<td>3<tr><td colspan=2>Sum<td>4", "a\tb\tc\n\t2\t3\nSum\t\t4"),
        ("<table><tr><td>1<td>Desk<br>oak<td>9.90</table>", "1\tDesk\t9.90\n\toak"),
        ("<table><tr><td>No:<br>Date:<td>17<br>May</table>", "No:\t17\nDate:\tMay"),
        ("<div><table><td>a</div><td>b</table></div>", "a\tb"),
        ("<tr><td>1</td><td>2</td></tr><tr><td>3</td></tr>", "1 2\n3"),
    ]);
}

#[test]
fn layout_tables_add_nothing() {
    let items = "<table><tr><td>a<td>1<tr><td>b<td>2</table>";
    check(&[
        (
            &format!("<table><tr><td>&nbsp;<td><table><tr><td><h1>Order</h1>{items}</table><td></table>"),
            "Order\na\t1\nb\t2",
        ),
        (&format!("<table><tr><td>Menu<td>{items}</table>"), "Menu\na\t1\nb\t2"),
        ("<table><tr><td><table><tr><td>Total</table><td><table><tr><td>5</table></table>", "Total\t5"),
    ]);
}

#[test]
fn deep_and_long_documents_are_bounded() {
    let table = "<style>x</style><table><tr><td>1</td><td>2</td></tr></table>";
    check(&[
        (&("<font>".repeat(2000) + table), "1\t2"),
        (&("<div>".repeat(2000) + table), "1\n2"),
        (&("<table><tr><td>".repeat(2000) + "a"), "a"),
    ]);
    assert!(to_text("<table><td colspan=999999999999 rowspan=999999999999>a<td>b").text.len() < 100);
    assert!(!to_text(table).is_truncated && to_text(&"<br>".repeat(TOKENS_MAX + 1)).is_truncated);
}
