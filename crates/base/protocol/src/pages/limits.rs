//! The size limit of a response. It is well below the limit of a message, so that any job can be displayed.

/// The size after which a response ends and names the start of the next page. It is half of a message's limit, because the
/// last item is never cut.
pub const PAGE_BYTES_MAX: usize = 2 * 1024 * 1024;

/// Largest number of items per page.
pub const PAGE_ITEMS_MAX: u32 = 1_000;

/// Why a request names no page.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PageError {
    /// It asks for too many of these items.
    #[error("a page has at most {PAGE_ITEMS_MAX} {0}")]
    TooLong(&'static str),
    /// No response has given this name to a page.
    #[error("`{0}` is not a page")]
    Unknown(String),
}

/// The message, for callers that only show it.
impl From<PageError> for String {
    fn from(error: PageError) -> Self {
        error.to_string()
    }
}

/// The number of items on a page for a request with this number. 0 means `default`.
///
/// # Errors
/// If the requested number exceeds the limit.
pub fn page_items(asked: u32, default: u32, what: &'static str) -> Result<usize, PageError> {
    let items = if asked == 0 { default } else { asked };
    if items > PAGE_ITEMS_MAX {
        return Err(PageError::TooLong(what));
    }
    Ok(items as usize)
}

/// The number after which the requested `page` begins. `None` for the first page, whose name is empty.
///
/// # Errors
/// If `page` is not the name of a page.
pub fn page_start(page: &str) -> Result<Option<u64>, PageError> {
    match page {
        "" => Ok(None),
        page => page.parse().map(Some).map_err(|_| PageError::Unknown(page.to_owned())),
    }
}

/// The name of the page that begins after the number `last`. Empty if there is no further page.
pub fn page_name(last: Option<u64>) -> String {
    last.map(|last| last.to_string()).unwrap_or_default()
}

/// The remaining size of a response.
#[derive(Debug)]
pub struct Room {
    used: usize,
}

impl Room {
    /// For a response that already has `used` bytes.
    pub fn beside(used: usize) -> Self {
        Self { used }
    }

    /// Adds `bytes`, unless the response is not empty and would exceed the limit.
    pub fn takes(&mut self, bytes: usize) -> bool {
        let fits = self.used == 0 || self.used.saturating_add(bytes) <= PAGE_BYTES_MAX;
        if fits {
            self.used = self.used.saturating_add(bytes);
        }
        fits
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn page_is_limited_but_always_has_an_item() {
        let mut room = Room::beside(0);
        assert!(room.takes(PAGE_BYTES_MAX + 1), "the first item always fits");
        assert!(!room.takes(1));
        let mut room = Room::beside(PAGE_BYTES_MAX - 1);
        assert!(room.takes(1) && !room.takes(1));
        assert!(!Room::beside(PAGE_BYTES_MAX).takes(1), "`used` counts toward the limit");
    }
}
