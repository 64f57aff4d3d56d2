//! HTML as mail programs and shops write it, and the text that it shows.

use fleet_tables::html::{TextLimits, to_text};

const LIMITS: TextLimits = TextLimits { bytes_max: 100_000, tokens_max: 2_000_000 };

#[track_caller]
fn check(cases: &[(&str, &str)]) {
    let results = cases.iter().map(|(html, expected)| (html, expected, to_text(html, LIMITS).text));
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
        ("<div style='max-height:0;overflow:hidden'>900</div><p style='opacity:0'>800<p style='height:0'>100", "100"),
        ("<table><tr hidden><td>a<tr><td>b<td style=display:none>c<td>d</table>", "b\td"),
        ("<head><xml><o:PixelsPerInch>96</o:PixelsPerInch></xml></head><body>a", "a"),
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
    assert!(to_text("<table><td colspan=999999999999 rowspan=999999999999>a<td>b", LIMITS).text.len() < 100);
    assert_eq!(
        [3, 2].map(|tokens_max| to_text("a<br>b", TextLimits { tokens_max, ..LIMITS }).is_truncated),
        [false, true]
    );
    assert_eq!(
        [4, 3].map(|bytes_max| to_text("<p>ab cd</p>", TextLimits { bytes_max, ..LIMITS }).is_truncated),
        [false, true]
    );
}

#[test]
fn content_of_a_cell_stays_in_its_line_and_column() {
    let pair = "<table><td>a<td>b</table>";
    check(&[
        ("<table><td><p>Discount<p>Total<td><p>&nbsp;<p>90</table>", "Discount\nTotal\t90"),
        ("<br>x<table><td><br>a<br>b<td><br><br>1</table>", "x\na\nb\t1"),
        ("<table><tr><td>a<td>b<td>c<tr><td><td><td>5<br>EUR</table>", "a\tb\tc\n\t\t5\n\t\tEUR"),
        (&format!("<table><tr><td>{pair}<td>2<tr><td>{pair}<td></table>"), "a b\t2\na b"),
        (&format!("<table><tr><td>1<td>2<tr><td colspan=2>{pair}</table>"), "1\t2\na\tb"),
        ("<table><td><pre>a\tb</pre><td>2</table>", "a b\t2"),
    ]);
}

#[test]
fn rows_and_their_groups_bound_spans() {
    check(&[
        ("<table><tr><td rowspan=2>a<td rowspan=2>b<tr></tr><tr><td>c<td>d</table>", "a\tb\nc\td"),
        ("<table><thead><tr><th rowspan=2>a<th>b<tbody><tr><td>1<td>2</table>", "a\tb\n1\t2"),
        ("<table><tr><td rowspan=0>a<td>1<tr><td>2<tbody><tr><td>b</table>", "a\t1\n\t2\nb"),
        ("<table><tfoot><tr><td>d<tbody><tr><td>b<thead><tr><td>a<thead><tr><td>c</table>", "a\nb\nc\nd"),
    ]);
}

#[test]
fn styles_decide_the_layout_of_any_element() {
    let styled = |display: &str, content: &str| format!("<div style='display:{display}'>{content}</div>");
    let row = |cells: [&str; 3]| styled("table-row", &cells.map(|cell| styled("table-cell", cell)).concat());
    let rows = [row(["a", "b", "c"]), row(["1", "", "3"])];
    check(&[
        (&(styled("inline", "47") + &styled("inline", "11")), "4711"),
        ("<p style='display:inline'>47<p style='display:inline-block'>11", "47 11"),
        (&styled("flex", "<div>Total</div><div>5</div>"), "Total 5"),
        (&styled("flex; flex-direction:column", "<b>1</b><b>2</b>"), "1\n2"),
        (&styled("table", &rows.concat()), "a\tb\tc\n1\t\t3"),
        (&styled("table", &rows.join("x<b>y</b>")), "a\tb\tc\nxy\n1\t\t3"),
        (&format!("<table><td>{}<td>d</table>", rows[0]), "a b c\td"),
        ("<s>100</s><b>80</b> <del>5</del><ins>6</ins> <i style='text-decoration:line-through'>2</i>1", "80 6 1"),
        ("<h1>Title</h2>Total 5", "Title\nTotal 5"),
    ]);
}

#[test]
fn careless_markup_loses_no_text_or_column() {
    check(&[
        ("<head><title>Invoice</head><body>Total 5</body>", "Total 5"),
        ("<title>Invoice<p>Total 5", "Total 5"),
        ("<title>a <b> c</TITLE>d", "d"),
        ("<table><tr><td colspan='2;'>Sum<td>3<tr><td>a<td>b<td>c</table>", "Sum\t\t3\na\tb\tc"),
        ("<table><tr><td rowspan=' +2.0'>a<td colspan=-2>b<td colspan=é>c<tr><td>2</table>", "a\tb\tc\n\t2"),
        ("a<span hidden></br></p></span>b", "ab"),
    ]);
}

#[test]
fn fields_show_their_values() {
    check(&[
        ("<select><option>A<option selected>B<option>C</select><input value=17><input type=hidden value=x>", "B 17"),
        ("<select multiple><option>A<option>B</select>", "A B"),
    ]);
}
