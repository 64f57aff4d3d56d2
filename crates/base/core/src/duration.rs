//! Reads the durations that people write in flags, forms, parameters, workflows and alert rules. Pure.
//!
//! A day has 24 hours. Months and years have no fixed length, and are refused. So is a number without a unit, because
//! its meaning depends on the caller.

use std::time::Duration;

use jiff::{Span, SpanRelativeTo};

/// The units of Prometheus, milliseconds.
const UNITS: [(&str, u64); 6] =
    [("ms", 1), ("s", 1_000), ("m", 60_000), ("h", 3_600_000), ("d", 86_400_000), ("w", 604_800_000)];

/// A duration such as `30s`, `1h 30m`, `1.5 hours`, `7d` or `PT30S`.
///
/// # Errors
/// A hint for the person who wrote `text`.
pub fn parse(text: &str) -> Result<Duration, &'static str> {
    if has_unclear_comma(text) {
        return Err("a comma in a number is ambiguous; write 1440 without a separator, and 1.5 with a point");
    }
    match text.parse::<Span>().and_then(|span| span.to_duration(SpanRelativeTo::days_are_24_hours())) {
        Ok(signed) => Duration::try_from(signed).map_err(|_| "a duration cannot be negative"),
        Err(_) => sum(text.trim()).ok_or("use a duration such as 500ms, 30s, 5m, 1h30m or 7d"),
    }
}

/// Whether `text` has a comma before exactly three digits, which may separate thousands or begin a fraction. ISO 8601 defines it
/// as the latter.
pub fn has_unclear_comma(text: &str) -> bool {
    let is_iso = text.trim_start_matches(['+', '-']).starts_with(['P', 'p']);
    let has_three_digits = |rest: &str| rest.bytes().take_while(u8::is_ascii_digit).count() == 3;
    // A clock time has no thousands.
    !is_iso && !text.contains(':') && text.split(',').skip(1).any(has_three_digits)
}

/// Adds whole numbers with units in any order, such as `30m1h`. jiff refuses these, but stored alert rules may have them.
fn sum(mut rest: &str) -> Option<Duration> {
    let mut total = 0_u64;
    loop {
        let (digits, after) = rest.split_at(rest.find(|sign: char| !sign.is_ascii_digit())?);
        let (after, length) = UNITS.into_iter().find_map(|(unit, length)| Some((after.strip_prefix(unit)?, length)))?;
        total = total.checked_add(digits.parse::<u64>().ok()?.checked_mul(length)?)?;
        rest = after.trim_start();
        if matches!(rest, "" | "0") {
            return Some(Duration::from_millis(total));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spellings_of_all_callers_are_accepted() {
        for (text, ms) in [
            // Flags and parameters.
            ("500ms", 500),
            ("1.5s", 1_500),
            ("+90s", 90_000),
            ("007s", 7_000),
            ("1h30m", 5_400_000),
            ("1w 1d 2h", 698_400_000),
            ("2 hours, 30 minutes", 9_000_000),
            ("01:30:00", 5_400_000),
            ("PT2S", 2_000),
            ("PT1,5S", 1_500),
            ("1,5h", 5_400_000),
            ("P1DT1H", 90_000_000),
            // Forms.
            ("0 ms", 0),
            ("2 min", 120_000),
            ("2 d", 172_800_000),
            ("pt5m", 300_000),
            // Alert rules.
            ("0s", 0),
            (" 5m\n", 300_000),
            ("30m1h", 5_400_000),
            ("1m 1m", 120_000),
            ("1ms1m", 60_001),
            ("5m0", 300_000),
            ("4294967295h", 4_294_967_295 * 3_600_000),
        ] {
            assert_eq!(parse(text), Ok(Duration::from_millis(ms)), "{text}");
        }
    }

    #[test]
    fn other_texts_get_a_hint() {
        for text in ["", "0", "7", "s", "soon", "1mo", "1y", "1M", "5m3", "2026-12-24", "99999999999999999w"] {
            assert!(parse(text).expect_err(text).contains("such as"), "{text}");
        }
        for text in ["1,440 min", "1h 1,000s"] {
            assert!(parse(text).expect_err(text).contains("comma"), "{text}");
        }
        for text in ["-3s", "3s ago", "-PT3S"] {
            assert_eq!(parse(text), Err("a duration cannot be negative"), "{text}");
        }
    }
}
