//! Chooses between the two code pages in which a Windows program may have written a line. Pure.
//!
//! Nothing in the bytes names their code page, so a line that gives words in both is a guess: OEM, the code page of consoles.

/// Parts of trees, frames and progress bars, which would be letters in the ANSI code page.
const DRAWINGS: [&str; 6] = ["├─", "└─", "┌─", "───", "═══", "██"];
/// Symbols that are usual at the start or the end of a word.
const AFFIXES: &str = "°²µªº£€§©®«»¿¡„“”…";

/// The text of a line.
pub(super) struct Reading {
    pub(super) text: String,
    /// Whether the other code page gives another text that is as plausible.
    pub(super) is_guess: bool,
}

/// The more plausible of two readings of one line.
pub(super) fn more_plausible(oem: String, ansi: String) -> Reading {
    if oem == ansi || DRAWINGS.into_iter().any(|part| oem.contains(part)) {
        return Reading { text: oem, is_guess: false };
    }
    let order = oddities(&ansi).cmp(&oddities(&oem));
    Reading { text: if order.is_lt() { ansi } else { oem }, is_guess: order.is_eq() }
}

fn oddities(line: &str) -> usize {
    let signs: Vec<char> = format!(" {line} ").chars().collect();
    signs.windows(3).filter(|near| is_odd(near[0], near[1], near[2])).count()
}

/// Whether `sign` is a symbol in a word, or a letter whose alphabet or case does not fit its word.
fn is_odd(before: char, sign: char, after: char) -> bool {
    if sign.is_ascii() || sign.is_whitespace() || sign == '’' {
        false
    } else if is_letter(sign) {
        let is_latin = sign < '\u{250}';
        let mixes_alphabets = !is_latin && (before.is_ascii_alphabetic() || after.is_ascii_alphabetic());
        mixes_alphabets
            || (before.is_lowercase() && sign.is_uppercase())
            || (sign.is_lowercase() && after.is_uppercase())
    } else if AFFIXES.contains(sign) {
        is_letter(before) && is_letter(after)
    } else {
        is_letter(before) || is_letter(after)
    }
}

fn is_letter(sign: char) -> bool {
    sign.is_alphabetic() && !"µªºⁿ".contains(sign)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ansi_wins_if_it_gives_better_words() {
        for (oem, ansi) in
            [("Gr÷▀e", "Größe"), ("Mⁿller", "Müller"), ("cafΘ", "café"), ("cafÚ", "café"), ("╧ЁштхЄ", "Привет")]
        {
            assert_eq!(more_plausible(oem.to_owned(), ansi.to_owned()).text, ansi);
        }
    }

    #[test]
    fn only_a_tie_of_different_texts_is_a_guess() {
        let is_guess = |(oem, ansi): (&str, &str)| more_plausible(oem.to_owned(), ansi.to_owned()).is_guess;
        assert_eq!([("5 Ç", "5 €"), ("Ísterreich", "Österreich"), ("MoûFr", "Mo–Fr")].map(is_guess), [true; 3]);
        assert_eq!([("Größe", "Gr”áe"), ("cafΘ", "café"), ("日本", "日本"), ("───", "ÄÄÄ")].map(is_guess), [false; 4]);
    }

    #[test]
    fn oem_keeps_its_words_drawings_and_ties() {
        for (oem, ansi) in
            [("Größe", "Gr”áe"), ("├───src", "ÃÄÄÄsrc"), ("│Name│", "³Name³"), ("5 m²", "5 mý"), ("ä", "„")]
        {
            assert_eq!(more_plausible(oem.to_owned(), ansi.to_owned()).text, oem);
        }
    }
}
