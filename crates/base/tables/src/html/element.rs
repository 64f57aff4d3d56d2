//! The effect of an HTML element on the text. It follows from the name and the attributes; style sheets are not applied.

use std::borrow::Cow;

use html5gum::StartTag;

/// Types of inputs that do not show their value.
const SILENT_INPUTS: [&str; 6] = ["hidden", "checkbox", "radio", "password", "image", "file"];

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

/// The groups of rows, in the order in which they are shown.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Group {
    Head,
    #[default]
    Body,
    Foot,
}

/// The treatment of white space.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Spacing {
    Collapsed,
    LinesKept,
    Kept,
}

/// An element that a person can use.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Control {
    Password,
    /// A link, a button or another field.
    Other,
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
    /// How many elements are around it.
    pub(super) depth: usize,
    /// The depth of the innermost element that hides it. That may be the element itself.
    hidden_at: Option<usize>,
    /// Whether it lies too deep to be opened, so that its content counts as that of its parent.
    pub(super) is_too_deep: bool,
    pub(super) control: Option<Control>,
    /// Whether it has no content of its own, and so is never open.
    pub(super) is_empty: bool,
    pub(super) column_span: usize,
    pub(super) row_span: usize,
    /// For a numbered list, the number of its first item. For an item, the number that it sets.
    pub(super) number: Option<i64>,
    /// The role that a flex layout gives to its children.
    flex_role: Option<Role>,
    is_grid: bool,
}

impl Role {
    pub(super) fn of(name: &str) -> Self {
        match name {
            "button" | "img" | "input" | "option" | "select" | "textarea" => Self::Box,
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
        let number = |key| integer(&attribute(tag, key)?);
        let span = |key| number(key).and_then(|span| usize::try_from(span).ok()).unwrap_or(1);
        let style = attribute(tag, "style").unwrap_or_default().to_ascii_lowercase();
        let display = property(&style, "display");
        let is_empty = is_empty(&name) || role == Role::Source && tag.self_closing;
        let depth = parent.map_or(0, |parent| parent.depth + 1);
        let hides = role == Role::Source
            // Outlook keeps its settings in `xml`.
            || matches!(name.as_str(), "datalist" | "template" | "xml")
            || display == "none"
            || is_invisible(&style, role)
            || role.is_inline() && is_struck_out(&name, &style)
            || display.is_empty() && attribute(tag, "hidden").is_some();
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
            depth,
            hidden_at: if hides { Some(depth) } else { parent.and_then(|parent| parent.hidden_at) },
            is_too_deep: false,
            control: control(tag),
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

    pub(super) fn is_hidden(&self) -> bool {
        self.hidden_at.is_some()
    }

    /// Whether it would be hidden even if its ancestor at `depth` were shown.
    pub(super) fn is_hidden_within(&self, depth: usize) -> bool {
        self.hidden_at.is_some_and(|hidden_at| hidden_at > depth)
    }

    pub(super) fn hides_itself(&self) -> bool {
        self.hidden_at == Some(self.depth)
    }
}

pub(super) fn attribute<'a>(tag: &'a StartTag<()>, name: &str) -> Option<Cow<'a, str>> {
    tag.attributes.get(name.as_bytes()).map(|value| String::from_utf8_lossy(value))
}

/// The text that an `input` shows.
pub(super) fn shown_value(tag: &StartTag<()>) -> Option<Cow<'_, str>> {
    input_type(tag).filter(|kind| !SILENT_INPUTS.contains(&kind.as_str())).and_then(|_| attribute(tag, "value"))
}

/// `None` for other elements than `input`.
fn input_type(tag: &StartTag<()>) -> Option<String> {
    (tag.name.as_slice() == b"input").then(|| attribute(tag, "type").unwrap_or_default().to_ascii_lowercase())
}

fn control(tag: &StartTag<()>) -> Option<Control> {
    match (tag.name.as_slice(), input_type(tag).as_deref()) {
        (_, Some("hidden")) => None,
        (_, Some("password")) => Some(Control::Password),
        (b"button" | b"input", _) => Some(Control::Other),
        (b"a", _) => attribute(tag, "href").map(|_| Control::Other),
        _ => None,
    }
}

/// A browser ignores whatever follows the digits, as in `2;` or `2px`.
fn integer(text: &str) -> Option<i64> {
    let text = text.trim_start();
    let sign_length = usize::from(text.starts_with(['+', '-']));
    let digit_count = text.bytes().skip(sign_length).take_while(u8::is_ascii_digit).count();
    text[..sign_length + digit_count].parse().ok()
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
    let is_apart = parent.is_some_and(|parent| parent.is_grid) || matches!(property(style, "float"), "left" | "right");
    let unless_flex = if styled == Role::Inline && is_apart { Role::Box } else { styled };
    parent.and_then(|parent| parent.flex_role).unwrap_or(unless_flex)
}

/// Whether the author has withdrawn the text, such as an old price.
fn is_struck_out(name: &str, style: &str) -> bool {
    matches!(name, "del" | "s" | "strike")
        || ["text-decoration", "text-decoration-line"].iter().any(|key| property(style, key) == "line-through")
}

/// Whether `style` hides all content, although it has a place. A size of 0 for the font does not: children often set their own.
/// The parts of a table always count, because the others would take their places.
fn is_invisible(style: &str, role: Role) -> bool {
    let has_height = !role.is_inline() || !matches!(property(style, "display"), "" | "inline");
    let is_zero = |name: &str| property(style, name).trim_end_matches(char::is_alphabetic).parse() == Ok(0.0);
    let is_cut = ["overflow", "overflow-y"].iter().any(|name| property(style, name) == "hidden");
    let is_flat = has_height && is_cut && (is_zero("max-height") || is_zero("height"));
    !role.is_in_table() && (is_zero("opacity") || is_flat)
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
