//! Text that a person does not see has a warning, and text beside or above a cover has none.

use std::fmt::Write;

use lopdf::{Dictionary, dictionary, text_string};

use super::{File, annotated, numbers};

#[test]
fn text_below_an_opaque_box_has_a_warning() {
    let old = "BT /F 10 Tf 50 700 Td (900) Tj ET";
    let cover = "1 g 45 695 40 20 re f 0 g";
    assert_eq!(File::new(&format!("{old} {cover}")).doubtful_text("a filled shape hides"), "900");
    let shortened = format!("{old} {cover} BT /F 10 Tf 50 700 Td (90) Tj ET");
    assert_eq!(File::new(&shortened).doubtful_text("a filled shape hides"), "900");

    for content in [
        format!("{cover} {old}"),
        format!("{old} {cover} {old}"),
        format!("{old} q /Half gs {cover} Q"),
        format!("{old} q 0 0 20 20 re W n {cover} Q"),
        format!("{old} 45 702 40 1 re f"),
        format!("{old} 45 695 40 20 re 47 697 36 16 re f*"),
    ] {
        let mut file = File::new(&content);
        file.resources.set("ExtGState", dictionary! {"Half" => dictionary! {"ca" => 0.5}});
        assert_eq!(file.text(), "900", "{content}");
    }
}

#[test]
fn hidden_sign_of_a_number_has_a_warning() {
    let minus = "BT /F 10 Tf 50 700 Td (-) Tj ET";
    let number = "BT /F 10 Tf 53.33 700 Td (500) Tj ET";
    let cover = "1 g 45 695 40 20 re f 0 g";

    for (content, cause) in [
        (format!("{minus} {number} {cover} {number}"), "a filled shape hides"),
        (format!("{minus} {number} 1 g 50.4 701 2.6 3 re f"), "a filled shape hides"),
        (format!("1 g {minus} 0 g {number}"), "white on white"),
        (format!("45 696 40 20 re S 45 680 40 16 re f 1 g {minus} 0 g {number}"), "white on white"),
        (format!("2 w 45 690 100 25 re S 1 g {minus} 0 g {number}"), "white on white"),
        (format!("45 690 100 25 re 47 692 96 21 re f* 1 g {minus} 0 g {number}"), "white on white"),
        (format!("{minus} 1 g {minus} 0 g {number}"), "white on white"),
        (format!("{minus} {number} 1 g 50 702 3.3 1.6 re f"), "thin lines"),
        (format!("{minus} {number} 45 702.8 m 85 702.8 l S"), "thin lines"),
        (format!("q 3 Tr {minus} Q {number}"), "transparent or clipped"),
        (format!("53 695 40 20 re W n {minus} {number}"), "transparent or clipped"),
        (format!("45 695 8.5 20 re f {minus} {number}"), "color"),
    ] {
        assert_eq!(File::new(&content).doubtful_text(cause), "-500", "{content}");
    }
    for old in ["500-", "500%", "500$", "500-__"] {
        let content = format!("BT /F 10 Tf 53.33 700 Td ({old}) Tj ET {cover} {number}");
        assert_eq!(File::new(&content).doubtful_text("a filled shape hides"), old);
    }
    for (old, patch) in [("5.00", "56 699 2.2 3"), ("--- -5", "63 701 3 3"), ("--- -$5", "63 701 3 3")] {
        let content = format!("BT /F 10 Tf 50 700 Td ({old}) Tj ET 1 g {patch} re f");
        assert_eq!(File::new(&content).doubtful_text("a filled shape hides"), old);
    }
}

#[test]
fn hidden_sign_beside_a_line_or_in_a_word_has_a_warning() {
    for (before, sign, after) in [
        ("..... ", "-", " 500"),
        ("----- ", "-", " 500"),
        ("_____ ", "-", "$ 500"),
        ("-----", "-", "$500"),
        ("..... ", ".", "50"),
        ("(5)", "-", "(3)"),
        ("A", "+++", ""),
        ("a", "_", "b"),
        ("a", ".", "b"),
    ] {
        let content = format!("BT /F 10 Tf 50 700 Td ({before}) Tj 3 Tr ({sign}) Tj 0 Tr ({after}) Tj ET");
        assert_eq!(File::new(&content).doubtful_text("transparent or clipped"), format!("{before}{sign}{after}"));
    }
}

#[test]
fn hidden_text_with_a_replacement_has_a_warning() {
    let text = "BT /F 10 Tf 50 700 Td (900) Tj ET";
    let replaced = |content: &str| format!("/Span <</ActualText (900)>> BDC {content} EMC");
    let cover = "1 g 45 695 40 20 re f";

    for (content, cause) in [
        (replaced(&format!("3 Tr {text}")), "transparent or clipped"),
        (replaced("BT /F 10 Tf 50 700 Td (90) Tj 3 Tr (0) Tj ET"), "transparent or clipped"),
        (replaced(&replaced(&format!("0 0 20 20 re W n {text}"))), "transparent or clipped"),
        (format!("45 695 40 20 re f {}", replaced(text)), "the color of its background"),
        (replaced(&format!("45 695 40 20 re f {text}")), "the color of its background"),
        (replaced(&format!("1 g {text}")), "white on white"),
        (replaced(&format!("{text} {cover}")), "a filled shape hides"),
        (format!("{} 1 g 61 695 20 20 re f", replaced(text)), "a filled shape hides"),
        (format!("{text} /Span <</ActualText ()>> BDC {cover} EMC"), "a filled shape hides"),
    ] {
        assert_eq!(File::new(&content).doubtful_text(cause), "900", "{content}");
    }
    for content in [
        replaced(text),
        format!("{text} {}", replaced("0 0 20 20 re f")),
        format!("/Span <</ActualText ()>> BDC 3 Tr BT /F 10 Tf 50 600 Td (x) Tj ET EMC 0 Tr {text}"),
        format!("/Span <</ActualText ()>> BDC {} {cover} EMC 0 g {text}", replaced(text)),
    ] {
        assert_eq!(File::new(&content).text(), "900", "{content}");
    }
}

/// Content that draws the string `drawn`, and states that it means `text`.
fn replaced(drawn: &str, text: &str) -> String {
    format!("/Span <</ActualText ({text})>> BDC BT /F 10 Tf 50 700 Td ({drawn}) Tj ET EMC")
}

#[test]
fn hidden_glyph_has_the_meaning_of_its_replacement() {
    let cover = "1 g 45 695 40 20 re f 0 g";

    for (content, cause, text) in [
        (format!("{} {cover}", replaced("___", "900")), "a filled shape hides", "900"),
        (format!("{} {cover}", replaced("xxxx", "-900")), "a filled shape hides", "-900"),
        (format!("{} {cover}", replaced(" ", "900")), "a filled shape hides", "900"),
        (format!("1 g {}", replaced("___", "900")), "white on white", "900"),
        (format!("3 Tr {}", replaced("___", "900")), "transparent or clipped", "900"),
        (format!("{} {cover} {}", replaced("x", "1"), replaced("x", "7")), "a filled shape hides", "1 7"),
        (format!("{} 45 702.8 m 85 702.8 l S", replaced("x", "-")), "thin lines", "-"),
        (format!("{} 45 702.8 m 85 702.8 l S", replaced("x ", "- ")), "thin lines", "-"),
    ] {
        assert_eq!(File::new(&content).doubtful_text(cause), text, "{content}");
    }
    for (content, text) in [
        (format!("{} {cover}", replaced("x", "_")), "_"),
        (format!("{} {cover}", replaced("___", "___")), "___"),
        (format!("{} {cover} {}", replaced("xxx", " "), replaced("9", "9")), "9"),
        (format!("{} {cover} {}", replaced("xxx", "900"), replaced("xxx", "900")), "900"),
    ] {
        assert_eq!(File::new(&content).text(), text, "{content}");
    }
    assert_eq!(File::new(&replaced("xy", "900").replace("EMC", "")).text(), "xy");
}

#[test]
fn hidden_glyphs_that_do_not_spell_their_replacement_are_no_fillers() {
    for (drawn, text) in [(" ", "900 EUR"), ("___", "INV_900"), ("xxx", "-")] {
        let content = format!("{} 1 g 45 695 40 20 re f", replaced(drawn, text));
        assert_eq!(File::new(&content).doubtful_text("a filled shape hides"), text, "{content}");
    }
}

#[test]
fn hidden_sign_beside_a_replaced_number_has_a_warning() {
    let span = |drawn: &str, text: &str| format!("/Span <</ActualText ({text})>> BDC ({drawn}) Tj EMC");
    let number = span("xxx", "900");
    for (content, text) in [
        (format!("1 g (-----) Tj 0 g {number}"), "-----900"),
        (format!("{number} 1 g (.) Tj 0 g {number}"), "900.900"),
        (format!(r"1 g (\() Tj 0 g {} 1 g (\)) Tj", span(r"\)x\(", "900")), "(900)"),
        (format!("{} {} 1 g (.) Tj", span("-", "ab"), span("-", "90")), "ab90."),
    ] {
        let file = File::new(&format!("BT /F 10 Tf 50 700 Td {content} ET"));
        assert_eq!(file.doubtful_text("white on white"), text, "{content}");
    }
}

#[test]
fn hidden_line_after_a_replaced_ligature_has_no_warning() {
    let label = "(Sta) Tj /Span <</ActualText (ff)>> BDC (x) Tj EMC";
    for line in ["..........", ":______"] {
        let content = format!("BT /F 10 Tf 50 700 Td {label} ({line}) Tj ET 1 g 69.5 695 60 20 re f");
        assert_eq!(File::new(&content).text(), format!("Staff{line}"));
    }
}

#[test]
fn equal_glyphs_with_another_replacement_do_not_show_a_covered_value() {
    let content = format!("{} 1 g 45 695 40 20 re f 0 g {}", replaced("xxx", "900"), replaced("xxx", "950"));
    assert_eq!(File::new(&content).doubtful_text("a filled shape hides"), "900 950");
}

#[test]
fn thin_line_over_a_dash_that_stands_for_a_minus_has_a_warning() {
    let en_dash = r"\261";
    let content = format!("{} 1 G 49 702.8 m 56 702.8 l S", replaced(&format!("{en_dash}900"), "-900"));
    assert_eq!(File::new(&content).doubtful_text("thin lines"), "-900");
}

#[test]
fn hidden_decimal_point_has_a_warning() {
    let late_point = "BT /F 10 Tf 50 700 Td (5) Tj 8.34 0 Td (00) Tj -2.78 0 Td 1 g (.) Tj ET";
    assert_eq!(File::new(late_point).doubtful_text("white on white"), "5.00");
    let patched = "BT /F 10 Tf 50 700 Td (5.00) Tj ET 1 g 56.1 699.7 1.7 1.7 re f";
    assert_eq!(File::new(patched).doubtful_text("thin lines"), "5.00");
}

#[test]
fn hidden_mark_in_a_box_of_a_form_has_a_warning() {
    for answer in ["[*]", "[+]", "__+__", "[-]", "[/]", "[--]", "(-)__", "__[/]", "[***]"] {
        let content = format!("BT /F 10 Tf 50 700 Td ({answer}) Tj ET 1 g 45 695 40 20 re f");
        assert_eq!(File::new(&content).doubtful_text("a filled shape hides"), answer);
    }
}

#[test]
fn hidden_line_to_write_on_has_no_warning() {
    for line in ["__", "......", ". . . .", "-----", "__/__", ".../...", "(_)_-_", "[ ]", "( )", "|__|__|", ":....."] {
        let text = format!("BT /F 10 Tf 20 700 Td (Sum) Tj 30 0 Td ({line}) Tj ET");
        let shown = File::new(&text).text();
        assert_eq!(File::new(&format!("{text} 1 g 45 695 40 20 re f")).text(), shown);
        assert_eq!(File::new(&format!("0 695 45 20 re W n {text}")).text(), shown);
        assert_eq!(File::new(&text.replace("30 0 Td", "30 0 Td 1 g")).text(), shown);
    }
}

#[test]
fn hidden_line_after_a_currency_sign_has_no_warning() {
    assert_eq!(File::new("BT /F 10 Tf 50 700 Td ($-----) Tj ET 1 g 60 695 40 20 re f").text(), "$-----");
}

#[test]
fn underlined_number_and_white_filler_have_no_warning() {
    assert_eq!(File::new("BT /F 10 Tf 50 700 Td (-5.00) Tj ET 45 699 m 85 699 l S").text(), "-5.00");
    assert_eq!(File::new("BT /F 10 Tf 50 700 Td (Sum) Tj 1 g (.) Tj ET").text(), "Sum.");
}

#[test]
fn text_below_a_curve_or_a_marker_has_a_warning() {
    let file = |shape: &str| {
        let mut file = File::new(&format!("BT /F 10 Tf 50 700 Td (900) Tj ET {shape}"));
        file.resources.set("ExtGState", dictionary! {"Half" => dictionary! {"CA" => 0.5}});
        file
    };

    for shape in [
        "40 703 m 40 723 80 723 80 703 c 80 683 40 683 40 703 c f",
        "12 w 45 702 m 85 704 l S",
        "45 695 40 20 re 45 595 40 20 re f",
        "45 695 m 85 695 l 85 710 l 85 713 83 715 80 715 c 45 715 l h W n 45 695 40 20 re f",
    ] {
        assert_eq!(file(shape).doubtful_text("a filled shape hides"), "900", "{shape}");
    }
    for shape in [
        "3 w 45 695 40 20 re S",
        "/Half gs 12 w 45 702 m 85 704 l S",
        "0 0 m 595 0 l 595 842 l f",
        "0 0 m 595 0 l 595 842 l W n 45 695 40 20 re f",
    ] {
        assert_eq!(file(shape).text(), "900", "{shape}");
    }
}

#[test]
fn text_below_a_drawn_annotation_has_a_warning() {
    let file = |subtype: &str| {
        let mut file = File::new("BT /F 10 Tf 110 700 Td (900) Tj ET");
        let picture = file.stream(dictionary! {"BBox" => numbers(&[0, 0, 100, 14])}, "12 w 0 7 m 100 7 l S");
        annotated(file, dictionary! {"Subtype" => subtype, "AP" => dictionary! {"N" => picture}})
    };

    assert_eq!(file("Ink").doubtful_text("a filled shape hides"), "900");
    assert_eq!(file("Highlight").text(), "900");
}

#[test]
fn white_text_on_bare_paper_has_a_warning() {
    let white = "1 g BT /F 10 Tf 50 700 Td (900) Tj ET";
    assert_eq!(File::new(white).doubtful_text("white on white"), "900");
    assert_eq!(File::new(&format!("0 g 45 695 40 20 re f {white}")).text(), "900");
    let clipped_background = format!("q 0 0 20 20 re W n 0 0 595 842 re f Q {white}");
    assert_eq!(File::new(&clipped_background).doubtful_text("white on white"), "900");
}

#[test]
fn transparent_or_clipped_text_has_a_warning_except_on_a_scan() {
    let text = "BT /F 10 Tf 50 700 Td (900) Tj ET";
    let scan = "q 595 0 0 842 0 0 cm /Scan Do Q";
    let file = |content: &str| {
        let mut file = File::new(content);
        let image = file.stream(dictionary! {"Subtype" => "Image"}, "0");
        file.resources.set("XObject", dictionary! {"Scan" => image});
        file.resources.set("ExtGState", dictionary! {"Clear" => dictionary! {"ca" => 0}});
        file
    };

    for hiding in ["3 Tr", "/Clear gs", "0 0 20 20 re W n", "45 695 17 20 re W n", "0 0 m 595 0 l 595 842 l W n"] {
        assert_eq!(file(&format!("{hiding} {text}")).doubtful_text("transparent or clipped"), "900");
        assert_eq!(file(&format!("q {hiding} {text} Q {text}")).text(), "900");
    }
    for content in [
        format!("{scan} 3 Tr {text}"),
        format!("3 Tr {text} {scan}"),
        format!("/Clear gs 1 Tr {text}"),
        format!("45 695 40 20 re W n {text}"),
        format!("W n {text}"),
    ] {
        assert_eq!(file(&content).text(), "900", "{content}");
    }
}

#[test]
fn text_below_an_image_or_a_mask_has_a_warning() {
    let text = "BT /F 10 Tf 50 700 Td (900) Tj ET";
    let patch = "q 40 0 0 20 45 695 cm /Opaque Do Q";
    let file = |content: &str| {
        let mut file = File::new(content);
        let opaque = file.stream(dictionary! {"Subtype" => "Image"}, "0");
        let stamp = file.stream(dictionary! {"Subtype" => "Image", "ImageMask" => true}, "0");
        file.resources.set("XObject", dictionary! {"Opaque" => opaque, "Stamp" => stamp});
        let masked = dictionary! {"SMask" => dictionary! {"S" => "Luminosity"}};
        file.resources.set("ExtGState", dictionary! {"Faint" => dictionary! {"ca" => 0.3}, "Masked" => masked});
        file
    };

    assert_eq!(file(&format!("{text} {patch}")).doubtful_text("an image hides"), "900");
    assert_eq!(file(&format!("/Masked gs {text}")).doubtful_text("transparent or clipped"), "900");
    for cover in [
        "40 0 0 20 45 695 cm /Stamp Do",
        "40 2 -1 20 45 695 cm /Opaque Do",
        "595 0 0 842 0 0 cm /Opaque Do",
        "/Masked gs 45 695 40 20 re f",
    ] {
        assert_eq!(file(&format!("{text} {cover}")).doubtful_text("lies over"), "900", "{cover}");
    }
    for content in [
        format!("{patch} {text}"),
        format!("3 Tr {text} {patch}"),
        format!("{text} 0 0 m 20 0 l 20 20 l W n 595 0 0 842 0 0 cm /Opaque Do"),
        format!("{text} 40 0 0 20 45 600 cm /Stamp Do"),
        format!("{text} /Faint gs 595 0 0 842 0 0 cm /Opaque Do"),
    ] {
        assert_eq!(file(&content).text(), "900", "{content}");
    }
}

#[test]
fn text_below_a_pattern_or_a_clipped_shape_has_a_warning() {
    let text = "BT /F 10 Tf 50 700 Td (900) Tj ET";
    let file = |content: &str| {
        let mut file = File::new(content);
        let states = dictionary! {"Faint" => dictionary! {"ca" => 0.3}, "Marker" => dictionary! {"BM" => "Multiply"}};
        file.resources.set("ExtGState", states);
        file
    };

    for cover in [
        "/Pattern cs /P scn 45 695 40 20 re f",
        "/Marker gs 45 695 40 20 re f",
        "45 695 40 20 re W n /Gradient sh",
        "30 690 m 110 690 l 30 740 l W n /Gradient sh",
        "30 690 m 110 690 l 30 740 l W n 0 0 595 842 re f",
    ] {
        assert_eq!(file(&format!("{text} {cover}")).doubtful_text("lies over"), "900", "{cover}");
    }
    for content in [
        format!("/Gradient sh {text}"),
        format!("{text} /Pattern cs /P scn 0 0 m 595 0 l 595 842 l f"),
        format!("{text} 0 0 m 595 0 l 595 842 l W n /Gradient sh"),
        format!("{text} 0 0 595 842 re 45 695 40 20 re W* n /Gradient sh"),
        format!("{text} /Faint gs /Gradient sh"),
        format!("{text} /Marker gs /Gradient sh"),
        format!("{text} /Marker gs /Pattern cs /P scn 45 695 40 20 re f"),
        format!("{text} /Marker gs 1 1 0 rg 45 695 40 20 re f"),
        format!("7 Tr {text} /Gradient sh"),
    ] {
        assert_eq!(file(&content).text(), "900", "{content}");
    }
}

#[test]
fn text_below_many_thin_lines_has_a_warning() {
    let text = "BT /F 10 Tf 50 700 Td (900) Tj ET";
    let repeated = |step: usize, part: fn(usize) -> String| {
        (45..75).step_by(step).fold(String::new(), |mut parts, x| {
            write!(parts, "{} ", part(x)).expect("a string takes any text");
            parts
        })
    };
    let stroke = |x| format!("{x} 695 m {x} 712 l S");

    let zigzag = format!("1.5 w 45 695 m {}S", repeated(1, |x| format!("{x} {} l", 695 + x % 2 * 17)));
    for lines in [repeated(1, stroke), repeated(1, |x| format!("{x} 695 1 17 re f")), zigzag] {
        assert_eq!(File::new(&format!("{text} {lines}")).doubtful_text("thin lines"), "900", "{lines}");
    }
    for content in [
        format!("{} {text}", repeated(1, stroke)),
        format!("{text} {}", repeated(4, stroke)),
        format!("{text} 1.9 w {}", repeated(1, |_| "45 703 m 75 703 l S".to_owned())),
        format!("{text} 0 0 20 20 re W n {}", repeated(1, stroke)),
    ] {
        assert_eq!(File::new(&content).text(), "900", "{content}");
    }
    assert_eq!(File::new("BT /F 8 Tf 50 700 Td (ill) Tj ET 1.5 w 52.6 690 m 52.6 720 l S").text(), "ill");
}

#[test]
fn text_below_a_form_field_has_a_warning() {
    let file = |printed: &str, picture: &str, look: Dictionary| {
        let mut file = File::new(&format!("BT /F 10 Tf 110 700 Td ({printed}) Tj ET"));
        let mut field = dictionary! {"Subtype" => "Widget", "FT" => "Tx", "V" => text_string("750"), "MK" => look};
        if !picture.is_empty() {
            field.set(
                "AP",
                dictionary! {"N" => file.stream(dictionary! {"BBox" => numbers(&[0, 0, 100, 14])}, picture)},
            );
        }
        annotated(file, field)
    };
    let white_box = "1 g 0 0 100 14 re f";
    let white_background = || dictionary! {"BG" => numbers(&[1])};

    for covered in [file("900", white_box, dictionary! {}), file("900", "", white_background())] {
        let text = covered.doubtful_text("a form field lies over").to_string();
        assert!(text.contains("900") && text.contains("750"), "{text}");
    }
    assert_eq!(file("750", white_box, white_background()).text(), "750");
    for uncovered in [file("......", white_box, white_background()), file("EUR", "0 0 100 14 re S", white_background())]
    {
        assert!(uncovered.text().to_string().contains("750"));
    }
}

#[test]
fn text_on_its_own_color_has_a_warning() {
    let text = "BT /F 10 Tf 50 700 Td (900) Tj ET";
    let backdrop = "45 695 40 20 re f";

    for colors in ["", "0 0 0 1 k", "0.8 0.1 0.1 rg", "/RGB cs 0 0 1 sc", "/DeviceGray cs 0 sc"] {
        let file = File::new(&format!("{colors} {backdrop} {text}"));
        assert_eq!(file.doubtful_text("the color of its background"), "900", "{colors}");
    }
    for backdrop in ["20 w 40 703 m 200 703 l S", "50.2 695 5.2 20 re f", "0.06 g 45 695 40 20 re f 0 g"] {
        let file = File::new(&format!("{backdrop} {text}"));
        assert_eq!(file.doubtful_text("the color of its background"), "900", "{backdrop}");
    }
    for content in [
        format!("0.9 g {backdrop} 0 g {text}"),
        format!("{backdrop} 1 g 46 696 38 18 re f 0 g {text}"),
        format!("45 695 40 20 re 46 696 38 18 re f* {text}"),
        format!("{backdrop} /Gradient sh {text}"),
        format!("{backdrop} {text} 1 g {text}"),
        format!("/Spot cs 1 scn {backdrop} 1 g {text}"),
        format!("45 702 40 1 re f {text}"),
        format!("1 g 0 0 595 842 re f 20 w 40 703 m 200 703 l S {text}"),
        format!("1 g 0 0 595 842 re f 0.2 g 45 702.5 40 1 re f 1 g {text}"),
        format!("1 g 0 0 595 842 re f /Span <</ActualText (band)>> BDC 0 g {backdrop} EMC 1 g {text}"),
    ] {
        assert_eq!(File::new(&content).text(), "900", "{content}");
    }
}

#[test]
fn text_below_markup_without_a_picture_has_a_warning() {
    let file = |markup: Dictionary| annotated(File::new("BT /F 10 Tf 110 700 Td (900) Tj ET"), markup);
    let ink = |width: i64| {
        dictionary! {"Subtype" => "Ink", "BS" => dictionary! {"W" => width}, "InkList" => vec![numbers(&[100, 703, 200, 703])]}
    };

    for markup in [
        ink(12),
        dictionary! {"Subtype" => "Square", "IC" => numbers(&[1])},
        dictionary! {"Subtype" => "Highlight", "C" => numbers(&[0, 0, 0])},
    ] {
        assert_eq!(file(markup).doubtful_text("a filled shape hides"), "900");
    }
    for markup in [
        ink(1),
        dictionary! {"Subtype" => "Square", "C" => numbers(&[0])},
        dictionary! {"Subtype" => "Highlight", "C" => numbers(&[1, 1, 0])},
    ] {
        assert_eq!(file(markup).text(), "900");
    }
}
