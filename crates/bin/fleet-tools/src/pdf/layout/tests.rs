//! Pages in a font of size 10 whose glyphs are all 5 wide.

use std::f64::consts::FRAC_PI_2;

use super::{Glyph, text};

fn spaced(text: &str, x: f64, y: f64, spacing: f64) -> Vec<Glyph> {
    let glyph = |(index, character): (usize, char)| {
        let x = x + index as f64 * (5.0 + spacing);
        Glyph { text: character.to_string().into(), x, y, angle: 0.0, width: 5.0, size: 10.0 }
    };
    text.chars().enumerate().map(glyph).collect()
}

fn glyphs(texts: &[(&str, f64, f64)]) -> Vec<Glyph> {
    texts.iter().flat_map(|(text, x, y)| spaced(text, *x, *y, 0.0)).collect()
}

fn page(texts: &[(&str, f64, f64)]) -> String {
    text(glyphs(texts))
}

fn rotated(glyphs: Vec<Glyph>, angle: f64) -> Vec<Glyph> {
    let (sine, cosine) = angle.sin_cos();
    let turn = |glyph: Glyph| Glyph {
        x: glyph.x * cosine - glyph.y * sine,
        y: glyph.x * sine + glyph.y * cosine,
        angle,
        ..glyph
    };
    glyphs.into_iter().map(turn).collect()
}

/// Two columns, drawn row by row.
fn side_by_side(left: &[&str], right: &[&str]) -> Vec<Glyph> {
    let row = |(index, (left, right)): (usize, (&&str, &&str))| {
        let y = -12.0 * index as f64;
        glyphs(&[(left, 0.0, y), (right, 150.0, y)])
    };
    left.iter().zip(right).enumerate().flat_map(row).collect()
}

#[test]
fn the_order_of_drawing_does_not_matter() {
    let mut glyphs = glyphs(&[("No: 47", 0.0, 20.0), ("Total", 0.0, 0.0), ("1.00", 99.0, 0.0), ("19", 121.0, 0.4)]);
    glyphs.retain(|glyph| !glyph.is_space());
    let count = glyphs.len();
    // A stride that is coprime with the count visits every glyph once.
    for stride in (1..count).step_by(2) {
        let shuffled = (0..count).map(|index| glyphs[index * stride % count].clone()).collect();
        assert_eq!(text(shuffled), "No: 47\nTotal 1.00 19", "stride {stride} of {count}");
    }
}

#[test]
fn overlapping_texts_are_not_interleaved() {
    assert_eq!(page(&[("Description", 0.0, 0.0), ("12.50", 42.0, 0.0)]), "Description 12.50");
}

#[test]
fn values_fill_the_gaps_of_a_printed_form() {
    assert_eq!(page(&[("No:      Date:", 0.0, 0.0), ("May", 75.0, 0.0), ("47", 20.0, 0.0)]), "No: 47 Date: May");
    assert_eq!(page(&[("No: ____ Date:", 0.0, 0.0), ("47", 22.0, 1.0)]), "No: ____ 47 Date:");
    assert_eq!(page(&[("M", 0.0, 0.0), ("ller", 10.0, 0.0), ("ü", 5.0, 0.0)]), "Müller");
}

#[test]
fn a_neighbor_does_not_divide_a_label_from_its_value() {
    assert_eq!(page(&[("Road", 0.0, 4.8), ("Date", 99.0, 0.0), ("May", 150.0, -0.5)]), "Road Date May");
    let mut glyphs = glyphs(&[("one", 99.0, 12.0), ("two", 99.0, 0.0)]);
    glyphs.push(Glyph { size: 30.0, ..spaced("T", 0.0, 0.0, 0.0).remove(0) });
    assert_eq!(text(glyphs), "one\nT two");
}

#[test]
fn rotated_text_reads_like_upright_text() {
    let upright = glyphs(&[("4711", 300.0, 20.0), ("Number", 0.0, 20.0), ("Total", 0.0, 8.0)]);
    for angle in [FRAC_PI_2, 2.0 * FRAC_PI_2, -FRAC_PI_2, 0.04, 0.7] {
        assert_eq!(text(rotated(upright.clone(), angle)), "Number 4711\nTotal", "{angle}");
    }
    let stamp = rotated(glyphs(&[("PAID", 20.0, 0.0)]), 0.7);
    assert_eq!(text([stamp, upright].concat()), "Number 4711\nTotal\nPAID");
}

#[test]
fn letter_spacing_does_not_split_words() {
    for spacing in [-0.8, 1.5, 4.0] {
        assert_eq!(text(spaced("BILL TO 2024", 0.0, 0.0, spacing)), "BILL TO 2024", "{spacing}");
        assert_eq!(text(spaced("INVOICE", 0.0, 0.0, spacing)), "INVOICE", "{spacing}");
    }
    assert_eq!(text(spaced("1234", 0.0, 0.0, 3.0)), "1 2 3 4");
    assert_eq!(text(spaced("A....7", 0.0, 0.0, 1.7)), "A . . . . 7");
}

#[test]
fn glyphs_that_are_doubled_for_bold_count_once() {
    assert_eq!(page(&[("Bill 100", 0.0, 0.0), ("Bill 100", 0.3, 0.2)]), "Bill 100");
    let twice = |glyph: Glyph| [Glyph { x: glyph.x + 0.3, ..glyph.clone() }, glyph];
    assert_eq!(text(glyphs(&[("Bill 100", 0.0, 0.0)]).into_iter().flat_map(twice).collect()), "Bill 100");
}

#[test]
fn accents_and_ligatures_become_plain_letters() {
    assert_eq!(page(&[("oﬃce caf´", 0.0, 0.0), ("e na¨", 40.0, 0.0), ("ıve", 60.0, 0.0)]), "office café naïve");
    assert_eq!(page(&[("d´or", 0.0, 0.0)]), "d´or");
}

#[test]
fn a_footnote_does_not_change_a_number() {
    assert_eq!(page(&[("750", 0.0, 0.0), ("1", 15.0, 4.0), ("m", 50.0, 0.0), ("2", 55.0, 4.0)]), "750 1 m2");
}

#[test]
fn right_to_left_text_is_in_logical_order() {
    let visual = |text: &str| text.chars().rev().collect::<String>();
    let (total, date) = (visual("סכום כולל:"), visual("تاريخ"));
    let lines = [("1,250.00", 0.0, 24.0), (&total, 99.0, 24.0), ("2024-01-05", 0.0, 12.0), (&date, 55.0, 12.0)];
    assert_eq!(page(&lines), "סכום כולל: 1,250.00\nتاريخ 2024-01-05");
    assert_eq!(page(&[(&total, 99.0, 12.0), ("30.00", 0.0, 0.0), ("3", 99.0, 0.0)]), "סכום כולל:\n3 30.00");
    assert_eq!(page(&[(&format!("Customer {} Ltd", visual("שלום")), 0.0, 0.0)]), "Customer שלום Ltd");
    for brackets in [visual("אב (גד)"), visual("אב )גד(")] {
        assert_eq!(page(&[(&brackets, 0.0, 0.0)]), "אב (גד)");
    }
}

#[test]
fn running_text_is_read_column_by_column() {
    let left = [
        "The goods remain ours until",
        "you have paid the invoice in",
        "full, and you must store all",
        "of them in a dry and locked",
        "room.",
    ];
    let right = [
        "Complaints must reach us in",
        "writing within ten working",
        "days after the delivery, or",
        "else the goods count as",
        "accepted.",
    ];
    let pair = glyphs(&[("Total", 0.0, 14.0), ("119.00", 150.0, 14.0)]);
    let expected = [&["Total 119.00"][..], &left, &right].concat().join("\n");
    assert_eq!(text([side_by_side(&left, &right), pair].concat()), expected);
}

#[test]
fn long_labels_stay_with_long_values() {
    for (label, value) in [
        ("Place of the next delivery", "Warehouse at the harbor"),
        ("place of the next delivery:", "warehouse at the harbor"),
    ] {
        assert_eq!(text(side_by_side(&[label; 6], &[value; 6])), vec![format!("{label} {value}"); 6].join("\n"));
    }
}
