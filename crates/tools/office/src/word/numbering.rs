//! Counts the paragraphs of lists. A document stores no numbers, only the list and the level of each paragraph.
//!
//! Lists with the same definition share their counters, unless a list overrides the start of a level.

use std::collections::{HashMap, HashSet};

use super::styles::{Styles, attribute, setting, switch};
use super::symbols;
use crate::ooxml::xml::Element;

const LEVELS: usize = 9;
/// Word's largest number. Letters and Roman numerals grow with the number.
const NUMBER_MAX: usize = 32_767;
const NUMERALS: [(usize, &str); 13] = [
    (1000, "M"),
    (900, "CM"),
    (500, "D"),
    (400, "CD"),
    (100, "C"),
    (90, "XC"),
    (50, "L"),
    (40, "XL"),
    (10, "X"),
    (9, "IX"),
    (5, "V"),
    (4, "IV"),
    (1, "I"),
];

pub(super) struct Numbering<'a> {
    lists: HashMap<String, List<'a>>,
    /// The last number of each level, by the place of the definition.
    counters: HashMap<usize, [Option<usize>; LEVELS]>,
    /// The lists and levels that have had a paragraph.
    started: HashSet<(String, usize)>,
}

#[derive(Clone, Copy)]
struct List<'a> {
    overrides: &'a Element<'a>,
    definition: &'a Element<'a>,
}

impl<'a> Numbering<'a> {
    pub(super) fn new(root: Option<&'a Element<'a>>) -> Self {
        let entries = root.map_or(&[][..], |root| &root.children);
        let definitions: HashMap<_, _> =
            entries.iter().filter_map(|entry| Some((attribute(entry, "abstractNumId")?, entry))).collect();
        let list = |overrides: &'a Element<'a>| {
            let own = *definitions.get(&setting(overrides, "abstractNumId")?)?;
            let style = setting(own, "numStyleLink");
            let linked =
                style.and_then(|style| entries.iter().find(|it| setting(it, "styleLink").as_ref() == Some(&style)));
            Some((attribute(overrides, "numId")?.into_owned(), List { overrides, definition: linked.unwrap_or(own) }))
        };
        Self { lists: entries.iter().filter_map(list).collect(), counters: HashMap::new(), started: HashSet::new() }
    }

    /// Counts a paragraph, and returns its number or its bullet.
    pub(super) fn label(&mut self, paragraph: &Element, styles: &Styles) -> Option<String> {
        let own = paragraph.child("pPr")?;
        let lineage = styles.lineage(Some(own), "pStyle");
        let inherited = |name: &str| {
            let formats = [own].into_iter().chain(lineage.iter().filter_map(|style| style.child("pPr")));
            formats.filter_map(|format| format.child("numPr")).find_map(|it| setting(it, name)).map(String::from)
        };
        let id = inherited("numId")?;
        let list = *self.lists.get(&id)?;
        let of_style = || {
            let style = setting(own, "pStyle")?;
            (0..LEVELS).find(|depth| list.level(*depth).and_then(|it| setting(it, "pStyle")).as_ref() == Some(&style))
        };
        let depth = inherited("ilvl").and_then(|depth| depth.parse().ok()).or_else(of_style).unwrap_or(0);
        let level = list.level(depth).filter(|_| depth < LEVELS)?;

        let counters = self.counters.entry(list.definition.span.start).or_default();
        if self.started.insert((id, depth)) && list.restart(depth).is_some() {
            counters[depth] = None;
        }
        list.count(counters, depth);

        let mut label = setting(level, "lvlText")?.into_owned();
        if setting(level, "numFmt").as_deref() == Some("bullet") {
            let font = level.child("rPr").and_then(|format| attribute(format.child("rFonts")?, "ascii"));
            return Some(symbols::bullet(font.as_deref().unwrap_or_default(), &label));
        }
        let is_legal = switch(level, "isLgl") == Some(true);
        for (depth, number) in counters.iter().enumerate() {
            let format = list.level(depth).and_then(|level| setting(level, "numFmt")).filter(|_| !is_legal);
            let number = spelled(number.unwrap_or(0).min(NUMBER_MAX), format.as_deref().unwrap_or_default());
            label = label.replacen(&format!("%{}", depth + 1), &number, 1);
        }
        Some(label)
    }
}

impl<'a> List<'a> {
    fn level(self, depth: usize) -> Option<&'a Element<'a>> {
        at_depth(self.overrides, depth).and_then(|it| it.child("lvl")).or_else(|| at_depth(self.definition, depth))
    }

    fn restart(self, depth: usize) -> Option<usize> {
        setting(at_depth(self.overrides, depth)?, "startOverride")?.parse().ok()
    }

    fn number(self, depth: usize, name: &str) -> Option<usize> {
        setting(self.level(depth)?, name)?.parse().ok()
    }

    /// Advances the counter at `depth`, and resets the deeper ones.
    fn count(self, counters: &mut [Option<usize>; LEVELS], depth: usize) {
        for (other, counter) in counters.iter_mut().enumerate() {
            let start = || self.restart(other).or_else(|| self.number(other, "start")).unwrap_or(0);
            if other < depth {
                counter.get_or_insert_with(start);
            } else if other == depth {
                *counter = Some(counter.map_or_else(start, |last| last.saturating_add(1)));
            } else if self.number(other, "lvlRestart").is_none_or(|after| depth < after) {
                *counter = None;
            }
        }
    }
}

fn at_depth<'a>(parent: &'a Element<'a>, depth: usize) -> Option<&'a Element<'a>> {
    parent.children.iter().find(|child| attribute(child, "ilvl").is_some_and(|it| it.parse() == Ok(depth)))
}

fn spelled(number: usize, format: &str) -> String {
    match format {
        "none" => String::new(),
        "decimalZero" => format!("{number:02}"),
        "upperLetter" => letters(number),
        "lowerLetter" => letters(number).to_lowercase(),
        "upperRoman" => roman(number),
        "lowerRoman" => roman(number).to_lowercase(),
        _ => number.to_string(),
    }
}

/// After Z come AA and BB.
fn letters(number: usize) -> String {
    let Some(index) = number.checked_sub(1) else { return String::new() };
    ('A'..='Z').nth(index % 26).map(String::from).unwrap_or_default().repeat(index / 26 + 1)
}

fn roman(mut number: usize) -> String {
    let mut text = String::new();
    for (value, numeral) in NUMERALS {
        text += &numeral.repeat(number / value);
        number %= value;
    }
    text
}
