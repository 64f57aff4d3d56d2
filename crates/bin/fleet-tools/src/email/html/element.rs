//! The effect of an HTML element on the text. It follows from the name and the attributes; style sheets are not applied.

use html5gum::StartTag;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Role {
    Inline,
    /// Inline, but apart from its neighbors, such as a button.
    Box,
    /// Raised or lowered text, such as the cents of a price.
    Shifted,
    /// Its text is not markup and is never shown.
    Source,
    Break,
    Block,
    Paragraph,
    /// A term or its description.
    Definition,
    List,
    Item,
    Table,
    /// The head, body or foot of a table.
    Rows,
    Row,
    Cell,
}

/// The treatment of white space.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Spacing {
    Collapsed,
    LinesKept,
    Kept,
}

pub(super) struct Element {
    pub(super) name: String,
    pub(super) role: Role,
    pub(super) spacing: Spacing,
    pub(super) is_hidden: bool,
    /// Whether it has no content of its own, and so is never open.
    pub(super) is_empty: bool,
    pub(super) column_span: usize,
    pub(super) row_span: usize,
    /// For a numbered list, the number of its next item. For an item, the number that it sets.
    number: Option<i64>,
    /// Whether its children are boxes in a flex or grid layout.
    has_boxes: bool,
}

impl Role {
    pub(super) fn of(name: &str) -> Self {
        match name {
            "button" | "img" | "input" | "option" | "select" | "textarea" => Self::Box,
            "sub" | "sup" => Self::Shifted,
            "iframe" | "noembed" | "script" | "style" | "title" => Self::Source,
            "br" => Self::Break,
            "address" | "article" | "aside" | "blockquote" | "caption" | "center" | "details" | "div" | "fieldset"
            | "figcaption" | "figure" | "footer" | "form" | "h1" | "h2" | "h3" | "h4" | "h5" | "h6" | "header"
            | "hr" | "legend" | "main" | "nav" | "plaintext" | "pre" | "section" | "summary" | "xmp" => Self::Block,
            "p" => Self::Paragraph,
            "dd" | "dt" => Self::Definition,
            "dl" | "menu" | "ol" | "ul" => Self::List,
            "li" => Self::Item,
            "table" => Self::Table,
            "tbody" | "tfoot" | "thead" => Self::Rows,
            "tr" => Self::Row,
            "td" | "th" => Self::Cell,
            _ => Self::Inline,
        }
    }

    pub(super) fn is_inline(self) -> bool {
        matches!(self, Self::Inline | Self::Box | Self::Shifted | Self::Source)
    }

    pub(super) fn is_in_table(self) -> bool {
        matches!(self, Self::Rows | Self::Row | Self::Cell)
    }
}

impl Element {
    pub(super) fn new(tag: &StartTag<()>, role: Role, parent: Option<&Self>) -> Self {
        let name = String::from_utf8_lossy(&tag.name).into_owned();
        let attribute = |key: &str| tag.attributes.get(key.as_bytes()).map(|value| String::from_utf8_lossy(value));
        let number = |key| attribute(key).and_then(|value| value.trim().parse::<i64>().ok());
        let span = |key| number(key).and_then(|span| usize::try_from(span).ok()).unwrap_or(1).max(1);
        let style = attribute("style").unwrap_or_default().to_ascii_lowercase();
        let display = property(&style, "display");
        let is_box =
            parent.is_some_and(|parent| parent.has_boxes) || matches!(property(&style, "float"), "left" | "right");
        Self {
            role: match (role, display) {
                (Role::Inline, "block" | "flex" | "grid" | "list-item" | "table" | "table-row") => Role::Block,
                (Role::Inline, "inline-block" | "inline-flex" | "table-cell") => Role::Box,
                (Role::Inline, _) if is_box => Role::Box,
                _ => role,
            },
            spacing: match property(&style, "white-space") {
                "normal" | "nowrap" => Spacing::Collapsed,
                "pre-line" => Spacing::LinesKept,
                "pre" | "pre-wrap" | "break-spaces" => Spacing::Kept,
                _ if matches!(name.as_str(), "plaintext" | "pre" | "textarea" | "xmp") => Spacing::Kept,
                _ => parent.map_or(Spacing::Collapsed, |parent| parent.spacing),
            },
            is_hidden: parent.is_some_and(|parent| parent.is_hidden)
                || role == Role::Source
                || name == "template"
                || display == "none"
                || display.is_empty() && attribute("hidden").is_some(),
            is_empty: is_empty(&name) || role == Role::Source && tag.self_closing,
            column_span: span("colspan"),
            row_span: span("rowspan"),
            number: if name == "ol" { number("start").or(Some(1)) } else { number("value").filter(|_| name == "li") },
            has_boxes: matches!(display, "flex" | "grid" | "inline-flex"),
            name,
        }
    }

    /// Counts an item of this list. A list with bullets has no numbers.
    pub(super) fn next_number(&mut self, item: &Self) -> Option<i64> {
        let number = self.number.map(|next| item.number.unwrap_or(next))?;
        self.number = Some(number.saturating_add(1));
        Some(number)
    }
}

/// The head counts as empty, because a browser shows any text in it that is outside its title, styles and scripts.
fn is_empty(name: &str) -> bool {
    const NAMES: [&str; 14] =
        ["area", "base", "br", "col", "embed", "head", "hr", "img", "input", "link", "meta", "source", "track", "wbr"];
    NAMES.contains(&name)
}

/// The first word of a property in a `style` attribute, or an empty text.
fn property<'a>(style: &'a str, name: &str) -> &'a str {
    let mut declarations = style.rsplit(';').filter_map(|declaration| declaration.split_once(':'));
    let value = declarations.find(|(key, _)| key.trim() == name).map_or("", |(_, value)| value);
    value.split('!').next().unwrap_or_default().split_whitespace().next().unwrap_or_default()
}
