//! Number formats that show a number as a code, such as `00000`, `000-0000` and `"INV-"0000`.

use crate::value::INTEGER_MAX;

/// A format that consists of digits and text, and whose first digit is a zero.
pub(super) struct Mask(Vec<Place>);

#[derive(Clone, Copy, PartialEq)]
enum Place {
    /// A digit, or a zero if the number is too short.
    Zero,
    /// A digit, or nothing.
    Optional,
    Text(char),
}

impl Mask {
    /// The mask for positive numbers in a format, if it is one.
    pub(super) fn parse(code: &str) -> Option<Self> {
        let (mut places, mut characters) = (Vec::new(), code.chars());
        while let Some(character) = characters.next() {
            match character {
                ';' => break,
                '0' => places.push(Place::Zero),
                '#' => places.push(Place::Optional),
                '\\' => places.push(Place::Text(characters.next()?)),
                '"' => places.extend(characters.by_ref().take_while(|one| *one != '"').map(Place::Text)),
                '-' | ' ' | '(' | ')' | '+' => places.push(Place::Text(character)),
                // It leaves room for the next character.
                '_' => _ = characters.next(),
                _ => return None,
            }
        }
        let mut digits = places.iter().filter(|place| place.is_digit());
        (digits.next() == Some(&Place::Zero) && digits.next().is_some()).then_some(Self(places))
    }

    /// The text for `number`. A negative number or a fraction is no code, and would lose a part of its value.
    pub(super) fn apply(&self, number: f64) -> Option<String> {
        if number.fract() != 0.0 || !(0.0..=INTEGER_MAX as f64).contains(&number) {
            return None;
        }
        let (mut digits, mut reversed) = ((number as u64).to_string(), Vec::new());
        let first = self.0.iter().position(|place| place.is_digit())?;
        for (index, place) in self.0.iter().enumerate().rev() {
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
