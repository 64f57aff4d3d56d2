//! Pages in a font of size 10 whose glyphs are all 5 wide.

use std::f64::consts::FRAC_PI_2;

use super::{Glyph, text};

fn spaced(text: &str, x: f64, y: f64, spacing: f64) -> Vec<Glyph> {
    let glyph = |(index, character): (usize, char)| {
        let x = x + index as f64 * (5.0 + spacing);
        Glyph { text: character.to_string().into(), x, y, angle: 0.0, width: 5.0, size: 10.0, is_letter_spaced: false }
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
fn part_of_a_label_in_a_second_color_counts_once() {
    let label = ("Paid 1,234.56 now", 0.0, 0.0);
    for part in [("Paid 1,234.", 0.0, 0.0), ("Paid 1", 0.0, 0.0), ("4.56 now", 45.0, 0.0), ("23", 35.0, 0.0)] {
        assert_eq!(page(&[label, part]), label.0, "{part:?}");
        assert_eq!(page(&[part, label]), label.0, "{part:?} first");
    }
    assert_eq!(page(&[("1200", 0.0, 0.0), ("130", 0.0, 0.0)]), "1200 130");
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

#[test]
fn a_tilted_stamp_does_not_move_straight_rows() {
    let table = glyphs(&[("Net", 0.0, 14.0), ("10.00", 450.0, 14.0), ("Tax", 0.0, 0.0), ("1.90", 450.0, 0.0)]);
    for angle in [0.01, 0.035, -0.05] {
        let stamp = rotated(glyphs(&[("Received and approved by accounts", 0.0, -99.0)]), angle);
        assert_eq!(text([table.clone(), stamp].concat()), "Net 10.00\nTax 1.90\nReceived and approved by accounts");
    }
}

#[test]
fn a_table_in_small_letters_is_not_running_text() {
    let left = [
        "delivery of the spare parts",
        "repair of the control unit.",
        "cleaning of the water pipes",
        "inspection of all the wires",
    ];
    for right in [
        [
            "ordered in May, net 120.00",
            "agreed in June, net 220.00",
            "offered in May, net 320.00",
            "done in August, net 420.00",
        ],
        [
            "per order of the head office",
            "per order of the warehouse",
            "per order of the night shift",
            "per order of the workshop",
        ],
        [
            "ordered by the head office      A",
            "agreed with the warehouse      B",
            "offered to the night shift      C",
            "done within the workshop      D",
        ],
    ] {
        let rows: Vec<_> = left.iter().zip(right).map(|(a, b)| format!("{a} {}", b.replace("      ", " "))).collect();
        assert_eq!(text(side_by_side(&left, &right)), rows.join("\n"));
    }
}

#[test]
fn a_table_of_sentences_is_read_row_by_row() {
    let wrapped = [
        ("We bring the goods to the", "You check them on the same"),
        ("ramp of your main storehouse", "day and report any damage."),
        ("and unload all of them.", ""),
        ("Every defect is repaired in", "The broken part is sent to"),
        ("the first year of its use.", "our factory in the north,"),
        ("", "and you pay for the freight."),
        ("Either party may end this", "Nothing is paid back for a"),
        ("contract at any later time.", "month that has then begun."),
    ];
    let single = [
        ("delivery of the spare parts.", "ordered by the head office."),
        ("repair of the control unit.", "agreed with the warehouse."),
        ("cleaning of the water pipes.", "offered to the night shift."),
        ("inspection of all the wires.", "done within the workshop."),
    ];
    let labels = single.map(|(label, value)| (label.trim_end_matches('.'), value));
    for table in [&wrapped[..], &single, &labels] {
        let (left, right): (Vec<_>, Vec<_>) = table.iter().copied().unzip();
        let rows: Vec<_> = table.iter().map(|(left, right)| format!("{left} {right}").trim().to_owned()).collect();
        assert_eq!(text(side_by_side(&left, &right)), rows.join("\n"));
    }
}

#[test]
fn a_space_within_a_ligature_does_not_split_the_word() {
    assert_eq!(page(&[("Proﬁ", 0.0, 0.0), (" ", 16.0, 0.0), ("t déﬁ now", 20.0, 0.0)]), "Profit défi now");
}

#[test]
fn right_to_left_words_leave_cells_and_numbers_intact() {
    let name: String = "שלום".chars().rev().collect();
    let table = [("Customer", 0.0, 12.0), (&name, 0.0, 0.0), ("2", 99.0, 0.0), ("-150.00", 150.0, 0.0)];
    assert_eq!(page(&table), "Customer\nשלום 2 -150.00");
    for number in ["-120.00", "1 250.00", "-1 250 000,00", "-$5", "17%", "03-1234567"] {
        assert_eq!(page(&[(&format!("{number} {name}"), 0.0, 0.0)]), format!("שלום {number}"));
    }
}

#[test]
fn overlapping_phrases_stay_whole() {
    for x in [42.0, 55.0, 60.0] {
        assert_eq!(
            page(&[("Contract no. 2024 of May", 0.0, 0.0), ("250.00", x, 0.0)]),
            "Contract no. 2024 of May 250.00"
        );
    }
    assert_eq!(page(&[("Total 77.00", 1.5, -1.5), ("Total 77.00", 0.0, 0.0)]), "Total 77.00");
    assert_eq!(page(&[("No: ___ Date:", 0.0, 0.0), ("471100", 22.0, 0.0)]), "No: ___ 471100 Date:");
    assert_eq!(page(&[("By O 2024", 0.0, 0.0), ("c", 16.0, 0.0)]), "By O c 2024");
    let watermark = spaced("COPY", 50.0, -20.0, 0.0).into_iter().map(|glyph| Glyph { size: 60.0, ..glyph }).collect();
    assert_eq!(text([glyphs(&[("Total", 0.0, 0.0), ("1.00", 200.0, 0.0)]), watermark].concat()), "Total 1.00\nCOPY");
}

#[test]
fn letter_spacing_does_not_split_amounts_and_codes() {
    for (word, spacing) in [("1250.00", 2.5), ("INV-20240017", 2.5), ("11", 1.5), ("A1", 1.5)] {
        assert_eq!(text(spaced(word, 0.0, 0.0, spacing)), word);
    }
    assert_eq!(text([spaced("No.", 0.0, 0.0, 0.0), spaced("1234", 18.0, 0.0, 3.0)].concat()), "No. 1 2 3 4");
    assert_eq!(text(spaced("A123", 0.0, 0.0, 3.0)), "A 1 2 3");
}

#[test]
fn a_note_between_two_rows_does_not_join_them() {
    let mut glyphs = glyphs(&[("Net", 0.0, 8.0), ("100", 99.0, 8.0), ("Tax", 0.0, 0.0), ("19", 99.0, 0.0)]);
    glyphs.extend(spaced("note", 200.0, 4.5, 0.0).into_iter().map(|glyph| Glyph { size: 7.0, ..glyph }));
    assert_eq!(text(glyphs), "Net 100 note\nTax 19");
}
