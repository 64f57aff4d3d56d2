//! How the accented letters and the symbols of Windows-1252 stand in Western European text.
//!
//! Text in another code page has them in other places: Polish `Wałęsa` becomes `Wa³êsa`, and Czech `Kučera` becomes `Kuèera`.

use std::collections::BTreeSet;

/// The letters that occur together in one language.
const ALPHABETS: [&str; 9] =
    ["äöüßé", "äöõüšž", "åæøäöé", "àâçéèêëîïôùûœ", "áéíóúñü", "áâãçéêíóôõú", "áæðéíóöúýþ", "àèéìòù", "àçèéíïòóúü"];
/// Symbols that may stand inside of a word.
const JOINERS: &str = "’‘´–—·…\u{a0}\u{ad}®™°×÷•«»";
/// Other symbols that may precede a word.
const PREFIXES: &str = "“”„€¿¡µ";
/// Capitals that may start the second word of a name such as `DatumÄnderung`.
const INITIALS: &str = "ÁÄÅÆÇÉÍÎÓÖØÚÜ";

/// A character outside of ASCII, and its neighbors.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Context {
    before: char,
    pub(super) character: char,
    after: char,
}

impl Context {
    /// The different contexts in `text`. A value that a table repeats in every row counts once.
    pub(super) fn all(text: &str) -> BTreeSet<Self> {
        let characters: Vec<_> = format!(" {text} ").chars().collect();
        let windows = characters.windows(3).filter(|window| !window[1].is_ascii());
        windows.map(|window| Self { before: window[0], character: window[1], after: window[2] }).collect()
    }

    pub(super) fn is_western_letter(&self) -> bool {
        share_alphabet(&[self.character])
    }

    /// Whether it is a part of a technical name, a unit or an amount. These do not follow the rules of words.
    fn is_technical(&self) -> bool {
        let Self { before, character, after } = *self;
        // Other code pages have consonants in the place of these symbols, so a vowel would follow.
        let precedes_consonant = after.is_ascii_alphabetic() && !is_vowel(after) && lower(after) != 'y';
        match character {
            '£' | '¥' => !is_letter(before) && precedes_consonant,
            '©' => !is_letter(before) && after.is_ascii_uppercase(),
            '²' | '³' => before == 'm' && precedes_consonant,
            // Polish has `ą` in its place, which follows no such letter and precedes no capital.
            '±' => "aeoux".contains(lower(before)) || before.is_lowercase() && after.is_uppercase(),
            // A program that knows only ASCII has changed the case, as in `JosÉ`.
            'É' if before.is_ascii_lowercase() && !is_letter(after) => true,
            'Ø' if after.is_ascii_digit() => before.is_ascii(),
            _ => INITIALS.contains(character) && before.is_ascii_alphabetic() && after.is_ascii_lowercase(),
        }
    }

    /// Whether it occurs in no Western word.
    pub(super) fn is_impossible(&self) -> bool {
        let Self { before, character, after } = *self;
        let is_inside = is_letter(before) && is_letter(after);
        match character {
            _ if self.is_technical() => false,
            'œ' | 'Œ' => is_letter(after) && !"uidsc".contains(lower(after)),
            'š' if is_inside && !is_vowel(before) && !is_vowel(after) && before != 't' => true,
            'ñ' if after.is_ascii_alphabetic() && !is_vowel(after) => true,
            'þ' if is_letter(before) && !is_vowel(after) && !"jrv".contains(after) => true,
            _ if is_letter(character) && is_inside && !before.is_ascii() && !after.is_ascii() => {
                !share_alphabet(&[before, character, after])
            }
            _ if is_letter(character) => {
                let follows_word = before.is_ascii_lowercase() || before.is_ascii_uppercase() && after.is_lowercase();
                character.is_uppercase() && follows_word
            }
            _ if JOINERS.contains(character) => false,
            'º' | 'ª' if before.is_lowercase() && is_vowel(before) => true,
            _ if "„‚‡†ˆ‰‹¤¢¨¯¸¬¦§".contains(character) && is_letter(before) => true,
            _ => is_inside || "£¥ƒ‡¯".contains(character) && is_letter(after),
        }
    }

    /// Whether it is rare in Western words.
    pub(super) fn is_unusual(&self, is_icelandic: bool) -> bool {
        let (before, character, after) = (lower(self.before), lower(self.character), lower(self.after));
        let is_pair = !after.is_ascii() && after != character && !is_punctuation(character) && !is_punctuation(after);
        if is_pair && !share_alphabet(&[character, after]) {
            return true;
        }
        match character {
            _ if self.is_technical() => false,
            'ð' | 'þ' | 'ý' => !is_icelandic,
            'š' | 'ž' | 'ÿ' => true,
            'ñ' => !is_vowel(before) || !is_vowel(after),
            'ã' => is_letter(after) && !"oesi".contains(after),
            'õ' => after != 'e',
            'ç' => is_letter(after) && !"aouàãõ".contains(after),
            'ë' | 'ï' => !is_vowel(before),
            'è' | 'ê' => is_vowel(after) || "aeo".contains(before),
            'æ' => is_vowel(after) && after != 'i' || "aeio".contains(before),
            'ø' => is_vowel(after) && after != 'e' || "aeiou".contains(before),
            'ì' | 'ò' | 'ù' => is_letter(after) || "ae".contains(before),
            'û' => !is_letter(after) || is_vowel(after),
            '¹' | '¼' | '¾' if is_letter(before) => true,
            _ => !is_letter(character) && !is_punctuation(character) && is_letter(after),
        }
    }
}

/// Whether a single Western language has all letters of `text`.
pub(super) fn is_one_language(text: &str) -> bool {
    share_alphabet(&text.chars().filter(|one| !one.is_ascii() && is_letter(*one)).collect::<Vec<_>>())
}

pub(super) fn is_letter(character: char) -> bool {
    character.is_alphabetic() && !"ªºµƒˆ".contains(character)
}

fn is_vowel(character: char) -> bool {
    "aeiouáéíóú".contains(lower(character))
}

fn is_punctuation(character: char) -> bool {
    JOINERS.contains(character) || PREFIXES.contains(character)
}

fn share_alphabet(letters: &[char]) -> bool {
    ALPHABETS.iter().any(|alphabet| letters.iter().all(|letter| alphabet.contains(lower(*letter))))
}

pub(super) fn lower(character: char) -> char {
    character.to_lowercase().next().unwrap_or(character)
}
