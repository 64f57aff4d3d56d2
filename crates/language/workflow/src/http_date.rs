//! Dates in HTTP headers (RFC 9110 §5.6.7).

use jiff::fmt::strtime;
use jiff::tz::TimeZone;

/// The three formats that a recipient must accept, the preferred one first.
const FORMATS: [&str; 3] = ["%a, %d %b %Y %H:%M:%S GMT", "%A, %d-%b-%y %H:%M:%S GMT", "%a %b %e %H:%M:%S %Y"];

/// The time that `text` names, milliseconds since the epoch; 0 for earlier times.
pub fn parse(text: &str) -> Option<u64> {
    let civil = FORMATS.iter().find_map(|format| strtime::parse(format, text.trim()).ok()?.to_datetime().ok())?;
    let time = civil.to_zoned_datetime(TimeZone::UTC).ok()?.timestamp();
    Some(u64::try_from(time.as_millisecond()).unwrap_or_default())
}

/// The delay in the header `Retry-After` with this `text`, milliseconds. `date` is the header `Date` of its response.
pub fn retry_after_ms(text: &str, date: Option<&str>, received_ms: u64) -> Option<u64> {
    // The standard has no fractions, but some servers send them.
    let (whole, fraction) = text.trim().split_once('.').unwrap_or((text.trim(), ""));
    if let Ok(seconds) = whole.parse::<u64>()
        && fraction.bytes().all(|byte| byte.is_ascii_digit())
    {
        let rounding = u64::from(fraction.bytes().any(|digit| digit != b'0'));
        return Some(seconds.saturating_add(rounding).saturating_mul(1000));
    }
    // The clock of the server may differ from that of this machine.
    Some(parse(text)?.saturating_sub(date.and_then(parse).unwrap_or(received_ms)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_three_formats_are_read() {
        for text in ["Sun, 06 Nov 1994 08:49:37 GMT", "Sunday, 06-Nov-94 08:49:37 GMT", "Sun Nov  6 08:49:37 1994"] {
            assert_eq!(parse(text), Some(784_111_777_000), "{text}");
        }
        for text in ["", "120", "Sun, 06 Nov 1994 08:49:37 +0100", "Sun, 36 Nov 1994 08:49:37 GMT"] {
            assert_eq!(parse(text), None, "{text}");
        }
        assert_eq!(parse("Wed, 01 Jan 1969 00:00:00 GMT"), Some(0));
    }
}
