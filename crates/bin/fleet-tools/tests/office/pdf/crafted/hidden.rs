//! Text that a page hides is left out, and text beside or above a cover stays.

use lopdf::{Dictionary, dictionary, text_string};

use super::{File, TOTAL, annotated, numbers};

const AMOUNT: &str = "BT /F 10 Tf 110 700 Td (900) Tj ET";
const BOX: &str = "105 695 40 20 re";
const PATCH: &str = "40 0 0 20 105 695 cm";

/// A page with the word `Total`, and then `content`.
fn page(content: &str) -> File {
    let mut file = File::new(&format!("{TOTAL} {content}"));
    let opaque = file.stream(dictionary! {"Subtype" => "Image"}, "0");
    let stamp = file.stream(dictionary! {"Subtype" => "Image", "ImageMask" => true}, "0");
    file.resources.set("XObject", dictionary! {"Opaque" => opaque, "Stamp" => stamp});
    let states = dictionary! {
        "Half" => dictionary! {"ca" => 0.5}, "Clear" => dictionary! {"ca" => 0}, "Marker" => dictionary! {"BM" => "Multiply"},
    };
    file.resources.set("ExtGState", states);
    file
}

#[track_caller]
fn assert_all_show(text: &str, contents: &[String]) {
    for content in contents {
        assert_eq!(page(content).text(), text, "{content}");
    }
}

#[test]
fn clipped_text_is_left_out() {
    assert_all_show("Total", &[format!("0 0 20 20 re W n {AMOUNT}"), format!("0 0 m 20 0 l 20 20 l W n {AMOUNT}")]);
    assert_all_show("Total 90", &[format!("105 695 17 20 re W n {AMOUNT}")]);
    let cut = format!("q 105 695 16 20 re W n {AMOUNT} Q");
    assert_all_show("Total 90 12", &[format!("{cut} BT 121.5 700 Td (12) Tj ET")]);
    assert_all_show("Total 900", &[format!("{cut} 121 695 20 20 re W n {AMOUNT}")]);
    let arch = "100 690 m 100 730 150 730 150 690 c";
    let shown = [format!("{BOX} W n {AMOUNT}"), format!("W n {AMOUNT}"), format!("{arch} W n {AMOUNT}")];
    assert_all_show("Total 900", &shown);
}

#[test]
fn invisible_text_counts_only_on_an_image() {
    let scan = format!("q {PATCH} /Opaque Do Q");
    assert_all_show("Total", &[format!("3 Tr {AMOUNT}"), format!("/Clear gs {AMOUNT}")]);
    let shown = [format!("{scan} 3 Tr {AMOUNT}"), format!("3 Tr {AMOUNT} {scan}"), format!("/Clear gs 1 Tr {AMOUNT}")];
    assert_all_show("Total 900", &shown);
}

#[test]
fn text_below_an_opaque_rectangle_or_image_is_left_out() {
    let cover = format!("1 g {BOX} f 0 g");
    assert_all_show("Total", &[format!("{AMOUNT} {cover}"), format!("{AMOUNT} {PATCH} /Opaque Do")]);
    assert_all_show("Total 950", &[format!("{AMOUNT} {cover} {}", AMOUNT.replace("900", "950"))]);
    assert_all_show(
        "Total 900",
        &[
            format!("{cover} {AMOUNT}"),
            format!("{AMOUNT} {cover} {AMOUNT}"),
            format!("{AMOUNT} /Half gs {cover}"),
            format!("{AMOUNT} /Marker gs 1 1 0 rg {BOX} f"),
            format!("{AMOUNT} /Pattern cs /P scn {BOX} f"),
            format!("{AMOUNT} 0 0 20 20 re W n {cover}"),
            format!("{AMOUNT} 0 0 m 595 0 l 595 842 l W n {cover}"),
            format!("{AMOUNT} 105 702 40 1 re f"),
            format!("{AMOUNT} {BOX} 107 697 36 16 re f*"),
            format!("{AMOUNT} {PATCH} /Stamp Do"),
        ],
    );
}

#[test]
fn text_in_the_color_of_its_background_is_left_out() {
    let on_own_color = ["", "0 0 0 1 k", "0.8 0.1 0.1 rg", "/DeviceGray cs 0 sc"];
    assert_all_show("Total", &on_own_color.map(|color| format!("{color} {BOX} f {AMOUNT}")));
    assert_all_show("Total", &[format!("1 g {AMOUNT}"), format!("{BOX} S 1 g {AMOUNT}")]);
    assert_all_show(
        "Total 900",
        &[
            format!("{BOX} f 1 g {AMOUNT}"),
            format!("{BOX} f 1 g 106 696 38 18 re f 0 g {AMOUNT}"),
            format!("{BOX} f /Gradient sh {AMOUNT}"),
            format!("/Spot cs 1 scn {BOX} f 1 g {AMOUNT}"),
            format!("105 702 40 1 re f {AMOUNT}"),
            format!("20 w 100 703 m 200 703 l S 1 g {AMOUNT}"),
            format!("100 703 m 100 723 140 723 140 703 c 140 683 100 683 100 703 c f 1 g {AMOUNT}"),
            format!("q {PATCH} /Opaque Do Q 1 g {AMOUNT}"),
        ],
    );
}

#[test]
fn replacement_stands_only_for_shown_glyphs() {
    let replaced = format!("/Span <</ActualText (nine hundred)>> BDC {AMOUNT} EMC");
    assert_all_show("Total", &[format!("1 g {replaced}"), format!("{replaced} {BOX} f")]);
    assert_all_show("Total 90", &[format!("{replaced} 1 g 121 695 20 20 re f")]);
    assert_all_show("Total nine hundred", &[replaced]);
}

#[test]
fn opaque_fields_and_boxes_hide_printed_text() {
    let text = |mut annotation: Dictionary, picture: Option<&str>| {
        let mut file = page(AMOUNT);
        if let Some(picture) = picture {
            let picture = file.stream(dictionary! {"BBox" => numbers(&[0, 0, 100, 14])}, picture);
            annotation.set("AP", dictionary! {"N" => picture});
        }
        annotated(file, annotation).text()
    };
    let white_box = Some("1 g 0 0 100 14 re f");

    assert_eq!(text(dictionary! {"FT" => "Tx", "V" => text_string("750")}, white_box), "Total 750");
    assert_eq!(text(dictionary! {"FT" => "Tx", "V" => text_string("900")}, white_box), "Total 900");
    assert_eq!(text(dictionary! {"Subtype" => "Square", "IC" => numbers(&[1])}, None), "Total");
    assert_eq!(text(dictionary! {"Subtype" => "Square", "CA" => 0.5}, white_box), "Total 900");
    assert_eq!(text(dictionary! {"Subtype" => "Highlight"}, white_box), "Total 900");
}
