//! The effect of an HTML element on the text. It follows from the name and the attributes; style sheets are not applied.

use html5gum::StartTag;

use super::table::Group;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Role {
    Inline,
    /// Inline, but apart from its neighbors, such as a button or a price that is struck out.
    Box,
    /// Raised or lowered text, such as the cents of a price.
    Shifted,
    /// Its text is not markup and is never shown.
    Source,
    Break,
    Block,
    Heading,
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
    /// The role of its tag, which decides where the element ends.
    pub(super) role: Role,
    /// The role after its style is applied, which decides the layout.
    pub(super) display: Role,
    /// For a group of rows, its place in the table.
    pub(super) group: Group,
    pub(super) spacing: Spacing,
    pub(super) is_hidden: bool,
    /// Whether it has no content of its own, and so is never open.
    pub(super) is_empty: bool,
    pub(super) column_span: usize,
    pub(super) row_span: usize,
    /// For a numbered list, the number of its next item. For an item, the number that it sets.
    number: Option<i64>,
    /// The role that a flex layout gives to its children.
    flex_role: Option<Role>,
    is_grid: bool,
}

impl Role {
    pub(super) fn of(name: &str) -> Self {
        match name {
            "button" | "img" | "input" | "option" | "select" | "textarea" => Self::Box,
            "del" | "s" | "strike" => Self::Box,
            "sub" | "sup" => Self::Shifted,
            "iframe" | "noembed" | "script" | "style" | "title" => Self::Source,
            "br" => Self::Break,
            "address" | "article" | "aside" | "blockquote" | "caption" | "center" | "details" | "div" | "fieldset"
            | "figcaption" | "figure" | "footer" | "form" | "header" | "hr" | "legend" | "main" | "nav"
            | "plaintext" | "pre" | "section" | "summary" | "xmp" => Self::Block,
            "h1" | "h2" | "h3" | "h4" | "h5" | "h6" => Self::Heading,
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
        let span = |key| number(key).and_then(|span| usize::try_from(span).ok()).unwrap_or(1);
        let style = attribute("style").unwrap_or_default().to_ascii_lowercase();
        let display = property(&style, "display");
        let is_empty = is_empty(&name) || role == Role::Source && tag.self_closing;
        Self {
            role,
            display: if is_empty { role } else { styled_role(role, &style, parent) },
            group: match (name.as_str(), display) {
                ("thead", _) | (_, "table-header-group") => Group::Head,
                ("tfoot", _) | (_, "table-footer-group") => Group::Foot,
                _ => Group::Body,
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
                // Outlook keeps its settings in `xml`.
                || matches!(name.as_str(), "template" | "xml")
                || display == "none"
                || display.is_empty() && attribute("hidden").is_some(),
            is_empty,
            column_span: span("colspan").max(1),
            // Zero stands for all remaining rows.
            row_span: Some(span("rowspan")).filter(|rows| *rows > 0).unwrap_or(usize::MAX),
            number: if name == "ol" { number("start").or(Some(1)) } else { number("value").filter(|_| name == "li") },
            flex_role: matches!(display, "flex" | "inline-flex").then(|| {
                let is_column =
                    ["flex-direction", "flex-flow"].iter().any(|key| property(&style, key).starts_with("column"));
                if is_column { Role::Block } else { Role::Box }
            }),
            is_grid: display == "grid",
            name,
        }
    }

    /// Whether its style, and not its tag, makes it a table, a group of rows or a row.
    pub(super) fn is_styled_as_rows(&self) -> bool {
        self.display != self.role && matches!(self.display, Role::Table | Role::Rows | Role::Row)
    }

    /// Counts an item of this list. A list with bullets has no numbers.
    pub(super) fn next_number(&mut self, item: &Self) -> Option<i64> {
        let number = self.number.map(|next| item.number.unwrap_or(next))?;
        self.number = Some(number.saturating_add(1));
        Some(number)
    }
}

/// The tags of a table keep their roles: mail restyles them for narrow screens, but their columns still have a meaning.
fn styled_role(role: Role, style: &str, parent: Option<&Element>) -> Role {
    if role.is_in_table() || matches!(role, Role::Table | Role::Source) {
        return role;
    }
    let table_part = parent.filter(|parent| parent.is_styled_as_rows()).map(|parent| parent.display);
    let styled = match (property(style, "display"), table_part) {
        ("table", _) => return Role::Table,
        ("table-header-group" | "table-row-group" | "table-footer-group", Some(Role::Table)) => Role::Rows,
        ("table-row", Some(Role::Table | Role::Rows)) => Role::Row,
        ("table-cell", Some(_)) => Role::Cell,
        ("list-item", _) if role == Role::Item => role,
        ("block" | "flex" | "grid" | "list-item" | "table-row", _) => Role::Block,
        ("inline-block", _) if property(style, "width") == "100%" => Role::Block,
        ("inline-block" | "inline-flex" | "inline-table" | "table-cell", _) => Role::Box,
        ("inline", _) if !role.is_inline() => Role::Inline,
        _ => role,
    };
    let is_apart = parent.is_some_and(|parent| parent.is_grid)
        || matches!(property(style, "float"), "left" | "right")
        || ["text-decoration", "text-decoration-line"].iter().any(|key| property(style, key) == "line-through");
    let unless_flex = if styled == Role::Inline && is_apart { Role::Box } else { styled };
    parent.and_then(|parent| parent.flex_role).unwrap_or(unless_flex)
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
