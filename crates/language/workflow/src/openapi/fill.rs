//! Replaces each `{name}` in an address by its value. Inserted values are not scanned again, so they may contain
//! braces.

/// Maximum length of an address in bytes. A short document can repeat a long value many times.
const ADDRESS_BYTES_MAX: usize = 64 * 1024;

/// An address with its values is above the limit.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("its address would have more than {ADDRESS_BYTES_MAX} bytes")]
pub struct AddressTooLong;

/// Replaces each known `{name}` in an address by its `value`.
///
/// # Errors
/// If the address would be too long. It never allocates more than the limit.
pub(crate) fn fill<'a>(address: &str, value: impl Fn(&str) -> Option<&'a str>) -> Result<String, AddressTooLong> {
    let mut filled = String::new();
    let mut put = |part: &str| {
        if filled.len() + part.len() > ADDRESS_BYTES_MAX {
            return Err(AddressTooLong);
        }
        filled.push_str(part);
        Ok(())
    };
    let mut rest = address;
    while let Some(start) = rest.find('{') {
        let (before, place) = rest.split_at(start);
        put(before)?;
        let end = place[1..].find(['{', '}']).map_or(place.len(), |length| length + 1);
        let known = value(&place[1..end]).filter(|_| place[end..].starts_with('}'));
        let next = if known.is_some() { end + 1 } else { end };
        put(known.unwrap_or(&place[..next]))?;
        rest = &place[next..];
    }
    put(rest)?;
    Ok(filled)
}
