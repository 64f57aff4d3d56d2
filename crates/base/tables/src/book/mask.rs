//! Number formats that show a number as a code, such as `00000`, `000-0000` and `"INV-"0000`.

use std::cmp::Ordering;

use crate::value::INTEGER_MAX;

/// A number format: its sections, which `;` separates.
pub(super) struct Mask(Vec<Section>);

#[derive(Default)]
struct Section {
    /// A comparison such as `<=99999`.
    condition: Option<String>,
    places: Vec<Place>,
    /// The number of places before the first symbol that is neither a digit nor text.
    plain_places: Option<usize>,
}

#[derive(Clone, Copy, PartialEq)]
enum Place {
    /// A digit, or a zero if the number is too short.
    Zero,
    /// A digit, or nothing.
    Optional,
    Text(char),
}

impl Mask {
    /// `None` if the format shows no leading zeros.
    pub(super) fn of_codes(code: &str) -> Option<Self> {
        let (mut sections, mut section, mut characters) = (Vec::new(), Section::default(), code.chars());
        while let Some(character) = characters.next() {
            let places = &mut section.places;
            match character {
                ';' => sections.push(std::mem::take(&mut section)),
                '0' => places.push(Place::Zero),
                '#' => places.push(Place::Optional),
                '\\' => places.extend(characters.next().map(Place::Text)),
                '"' => places.extend(characters.by_ref().take_while(|one| *one != '"').map(Place::Text)),
                '-' | ' ' | '(' | ')' | '+' | ':' => places.push(Place::Text(character)),
                // They leave room for the next character, or fill the cell with it.
                '_' | '*' => _ = characters.next(),
                '[' => section.add_bracket(characters.by_ref().take_while(|one| *one != ']').collect()),
                _ => _ = section.plain_places.get_or_insert(places.len()),
            }
        }
        sections.push(section);
        sections.iter().any(Section::has_leading_zeros).then_some(Self(sections))
    }

    /// The code that it shows for `number`. A negative number or a fraction is no code, and would lose a part of its value.
    pub(super) fn apply(&self, number: f64) -> Option<String> {
        let is_whole = number.fract() == 0.0 && (0.0..=INTEGER_MAX as f64).contains(&number);
        let section = self.0.iter().find(|section| section.is_for(number) != Some(false))?;
        let is_code = is_whole && section.is_for(number).is_some() && section.has_leading_zeros();
        is_code.then(|| section.code(number)).flatten()
    }
}

impl Section {
    /// Adds a condition, or a currency with a language. Colors change no text.
    fn add_bracket(&mut self, content: String) {
        if let Some(currency) = content.strip_prefix('$') {
            self.places.extend(currency.chars().take_while(|one| *one != '-').map(Place::Text));
        } else if content.starts_with(['<', '=', '>']) {
            self.condition = Some(content);
        }
    }

    /// `None` if its condition is malformed.
    fn is_for(&self, number: f64) -> Option<bool> {
        let Some(condition) = &self.condition else { return Some(true) };
        let limit = condition.trim_start_matches(['<', '=', '>']).trim().parse().ok()?;
        Some(condition.contains(match number.total_cmp(&limit) {
            Ordering::Less => '<',
            Ordering::Equal => '=',
            Ordering::Greater => '>',
        }))
    }

    fn has_leading_zeros(&self) -> bool {
        let plain = &self.places[..self.plain_places.unwrap_or(self.places.len())];
        let mut digits = plain.iter().filter(|place| place.is_digit());
        digits.next() == Some(&Place::Zero) && digits.next().is_some()
    }

    fn code(&self, number: f64) -> Option<String> {
        if self.plain_places.is_some() {
            return None;
        }
        let (mut digits, mut reversed) = ((number as u64).to_string(), Vec::new());
        let first = self.places.iter().position(|place| place.is_digit())?;
        for (index, place) in self.places.iter().enumerate().rev() {
            match place {
                Place::Zero => reversed.push(digits.pop().unwrap_or('0')),
                Place::Optional => reversed.extend(digits.pop()),
                Place::Text(character) => reversed.push(*character),
            }
            if index == first {
                reversed.extend(digits.chars().rev());
            }
        }
        Some(reversed.into_iter().rev().collect())
    }
}

impl Place {
    fn is_digit(self) -> bool {
        !matches!(self, Self::Text(_))
    }
}
