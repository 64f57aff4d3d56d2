//! Chooses between the two code pages in which a Windows program may have written a line. Pure.
//!
//! Nothing in the bytes names their code page, so each choice is a guess. A tie goes to OEM, the code page of consoles.

/// Parts of trees, frames and progress bars, which would be letters in the ANSI code page.
const DRAWINGS: [&str; 6] = ["├─", "└─", "┌─", "───", "═══", "██"];
/// Symbols that are usual at the start or the end of a word.
const AFFIXES: &str = "°²µªº£€§©®«»¿¡„“”…";

/// The more plausible of two readings of one line.
pub(super) fn more_plausible(oem: String, ansi: String) -> String {
    let is_drawing = DRAWINGS.into_iter().any(|part| oem.contains(part));
    if !is_drawing && oddities(&ansi) < oddities(&oem) { ansi } else { oem }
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
        mixes_alphabets || (before.is_lowercase() && sign.is_uppercase())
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
        for (oem, ansi) in [
            ("STRA▀E", "STRAßE"),
            ("Gr÷▀e", "Größe"),
            ("Mⁿller", "Müller"),
            ("cafΘ", "café"),
            ("cafÚ", "café"),
            ("╧ЁштхЄ", "Привет"),
        ] {
            assert_eq!(more_plausible(oem.to_owned(), ansi.to_owned()), ansi);
        }
    }

    #[test]
    fn oem_keeps_its_words_drawings_and_ties() {
        for (oem, ansi) in [
            ("Größe", "Gr”áe"),
            ("├───src", "ÃÄÄÄsrc"),
            ("│Name│", "³Name³"),
            ("5 m²", "5 mý"),
            ("ä", "„"),
            ("кВт", "Є‚в"),
        ] {
            assert_eq!(more_plausible(oem.to_owned(), ansi.to_owned()), oem);
        }
    }
}
