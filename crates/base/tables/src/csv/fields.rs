//! Splits CSV into fields, as RFC 4180 describes, with any line end and with bare quotes inside of a field.
//!
//! The usual library does not suffice: it cannot skip the space in `a, "b,c"`, and it hides a quote that is not closed.

/// The spaces that belong to the separators instead of the values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Padding {
    None,
    /// As in `a, b`.
    After,
    /// As in `a | b`.
    Around,
}

/// What follows a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    Separator(u8),
    Line(&'static str),
    File,
}

pub(super) struct Field<'a> {
    /// Its text, with quotes and padding.
    pub(super) raw: &'a str,
    pub(super) end: End,
    /// The text between its quotes, if it starts with one.
    quoted: Option<&'a str>,
    /// The rest, without padding. `None` if the quote is not closed.
    bare: Option<&'a str>,
}

/// The fields of a text. An empty line has one empty field.
pub(super) struct Fields<'a> {
    /// `None` after the last field.
    rest: Option<&'a str>,
    /// ASCII characters.
    separators: &'a [u8],
    padding: Padding,
    follows_separator: bool,
}

impl Field<'_> {
    /// Its value; `None` if its quote is not closed.
    pub(super) fn value(&self) -> Option<String> {
        let bare = self.bare?;
        match self.quoted {
            None => Some(bare.to_owned()),
            // The quote that seems to close it opens a field of a later row.
            Some(quoted) if !bare.trim().is_empty() && quoted.contains(['\n', '\r']) => None,
            Some(quoted) => Some(quoted.replace("\"\"", "\"") + bare),
        }
    }

    /// How many line breaks its quotes contain.
    pub(super) fn line_breaks(&self) -> usize {
        self.quoted.map_or(0, |text| text.matches(['\n', '\r']).count() - text.matches("\r\n").count())
    }
}

impl<'a> Fields<'a> {
    pub(super) fn new(text: &'a str, separators: &'a [u8], padding: Padding) -> Self {
        Self { rest: Some(text), separators, padding, follows_separator: false }
    }

    /// Whether a quote after a space, which RFC 4180 takes for text, encloses a value. `inner` follows it. The value must
    /// fill its field, and its later lines must not look like rows.
    fn encloses(&self, inner: &str) -> bool {
        let Some(at) = closing_quote(inner) else { return false };
        let is_separator = |byte: u8| self.separators.contains(&byte);
        let mut later_lines = inner[..at].bytes().skip_while(|byte| !b"\n\r".contains(byte));
        let next = inner[at + 1..].bytes().find(|byte| *byte != b' ');
        next.is_none_or(|byte| is_separator(byte) || b"\n\r".contains(&byte)) && !later_lines.any(is_separator)
    }
}

impl<'a> Iterator for Fields<'a> {
    type Item = Field<'a>;

    fn next(&mut self) -> Option<Field<'a>> {
        let text = self.rest.take()?;
        let is_padded = self.padding == Padding::Around || self.padding == Padding::After && self.follows_separator;
        let start = if is_padded { text.trim_start_matches(' ') } else { text };
        let inner = start.strip_prefix('"');
        let is_text = start.len() < text.len() && inner.is_some_and(|inner| !self.encloses(inner));
        let (quoted, tail) = match inner.filter(|_| !is_text).map(|inner| (inner, closing_quote(inner))) {
            None => (None, start),
            Some((inner, Some(at))) => (Some(&inner[..at]), &inner[at + 1..]),
            Some((inner, None)) => {
                return Some(Field { raw: text, end: End::File, quoted: Some(inner), bare: None });
            }
        };
        let is_end = |byte: u8| byte == b'\n' || byte == b'\r' || self.separators.contains(&byte);
        let (bare, rest) = tail.split_at(tail.bytes().position(is_end).unwrap_or(tail.len()));
        let end = match rest.as_bytes() {
            [] => End::File,
            [b'\r', b'\n', ..] => End::Line("\r\n"),
            [b'\r', ..] => End::Line("\r"),
            [b'\n', ..] => End::Line("\n"),
            [separator, ..] => End::Separator(*separator),
        };
        self.rest = rest.get(if end == End::Line("\r\n") { 2 } else { 1 }..);
        self.follows_separator = matches!(end, End::Separator(_));
        let bare = if self.padding == Padding::Around { bare.trim_end_matches(' ') } else { bare };
        Some(Field { raw: &text[..text.len() - rest.len()], end, quoted, bare: Some(bare) })
    }
}

/// The position of the first quote that is not doubled.
fn closing_quote(text: &str) -> Option<usize> {
    let mut from = 0;
    loop {
        let at = from + text[from..].find('"')?;
        if !text[at + 1..].starts_with('"') {
            return Some(at);
        }
        from = at + 2;
    }
}
