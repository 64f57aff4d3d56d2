//! Selectors for controls, and their matches in the tree of a window. Everything here is pure.
//!
//! A tree is a list in which each control is followed by those inside it, which have a greater `depth`.

use std::fmt;

use crate::request::controls::{Api, Target};
use crate::request::{Area, Text};

/// The control types of UI Automation, in the order of their numbers.
#[rustfmt::skip]
pub(crate) const TYPES: [&str; 41] = [
    "button", "calendar", "checkBox", "comboBox", "edit", "hyperlink", "image", "listItem", "list", "menu", "menuBar",
    "menuItem", "progressBar", "radioButton", "scrollBar", "slider", "spinner", "statusBar", "tab", "tabItem", "text",
    "toolBar", "toolTip", "tree", "treeItem", "custom", "group", "thumb", "dataGrid", "dataItem", "document",
    "splitButton", "window", "pane", "header", "headerItem", "table", "titleBar", "separator", "semanticZoom", "appBar",
];
/// A longer name is content, and does not belong into a selector.
const NAME_BYTES_MAX: usize = 100;

/// A control of a window.
pub(crate) struct Control {
    pub(crate) name: String,
    /// One of [`TYPES`].
    pub(crate) kind: &'static str,
    pub(crate) class: String,
    pub(crate) id: String,
    /// Its place on the screen.
    pub(crate) area: Area,
    /// False if it is hidden or scrolled out of view.
    pub(crate) visible: bool,
    pub(crate) enabled: bool,
    pub(crate) password: bool,
    /// The number of controls around it.
    pub(crate) depth: usize,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum SelectorError {
    #[error("give `selector`, or `name`, `type`, `class` or `id`; `desktop.snapshot` lists the controls")]
    Missing,
    #[error("give either `selector`, or `name`, `type`, `class`, `id` and `index`")]
    Both,
    #[error("`selector` has a mistake at `{0:.40}`; write terms such as `type=button name=\"Replace All\" index=0`")]
    Syntax(String),
    #[error("`selector` has `{0}` twice")]
    Repeated(String),
    #[error("each part of `selector` needs `name`, `type`, `class` or `id`")]
    EmptyPart,
    #[error("there is no type `{0:.40}`; use one of {types}", types = TYPES.join(", "))]
    UnknownType(String),
    #[error("`api` differs from that in `selector`; remove one of them")]
    OtherApi,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Selector {
    pub(crate) api: Api,
    /// Each part searches inside the matches of the one before it.
    parts: Vec<Part>,
    /// Whether static text matches only if nothing else does.
    prefers_fields: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Part {
    kind: Option<&'static str>,
    name: Option<String>,
    id: Option<String>,
    class: Option<String>,
    index: Option<usize>,
}

impl Selector {
    pub(crate) fn new(target: &Target) -> Result<Self, SelectorError> {
        let part = Part {
            kind: target.kind.as_deref().map(known_type).transpose()?,
            name: target.name.as_ref().map(Text::written),
            id: target.id.as_ref().map(Text::written),
            class: target.class.clone(),
            index: target.index,
        };

        let (api, parts) = match &target.selector {
            Some(_) if part != Part::default() => return Err(SelectorError::Both),
            Some(text) => parse(text)?,
            None if part.is_empty() => return Err(SelectorError::Missing),
            None => (None, vec![part]),
        };
        if api.zip(target.api).is_some_and(|(written, given)| written != given) {
            return Err(SelectorError::OtherApi);
        }
        Ok(Self { api: api.or(target.api).unwrap_or_default(), parts, prefers_fields: false })
    }

    /// Prefers a field to its label, which has the same name. `index` still counts both, as in the other tools.
    pub(crate) fn for_input(self) -> Self {
        Self { prefers_fields: true, ..self }
    }

    /// A short selector whose only match in `tree` is the control at `position`.
    pub(crate) fn of(tree: &[Control], position: usize, api: Api) -> Self {
        let control = &tree[position];
        let given = |text: &String| Some(text.clone()).filter(|text| !text.is_empty() && text.len() <= NAME_BYTES_MAX);
        let typed = Part { kind: Some(control.kind), ..Part::default() };
        let numbered = Part { id: given(&control.id), ..typed.clone() };
        let named = Part { name: given(&control.name), ..typed.clone() };
        let both = Part { id: given(&control.id), ..named.clone() };
        let whole = Part { class: given(&control.class), ..both.clone() };

        // A type alone would also match the next such control that the program shows.
        let is_unique =
            |part: &Part| *part != typed && (0..tree.len()).filter(|&other| part.fits(tree, other)).count() == 1;
        let part = [numbered, named, both, whole.clone()].into_iter().find(is_unique).unwrap_or_else(|| Part {
            index: Some((0..position).filter(|&other| whole.fits(tree, other)).count()),
            ..whole
        });
        Self { api, parts: vec![part], prefers_fields: false }
    }

    /// The positions of all matches in `tree`, in its order.
    pub(crate) fn matches(&self, tree: &[Control]) -> Vec<usize> {
        let mut is_searched = vec![true; tree.len()];
        let mut found = Vec::new();
        for part in &self.parts {
            found = (0..tree.len()).filter(|&position| is_searched[position] && part.fits(tree, position)).collect();
            if let Some(index) = part.index {
                found = found.get(index).copied().into_iter().collect();
            }

            is_searched.fill(false);
            for &outer in &found {
                let inside = tree[outer + 1..].iter().take_while(|inner| inner.depth > tree[outer].depth).count();
                is_searched[outer + 1..][..inside].fill(true);
            }
        }

        let is_field = |position: &usize| tree[*position].kind != "text";
        if self.prefers_fields && found.iter().any(is_field) {
            found.retain(is_field);
        }
        found
    }

    /// The positions of the controls whose names contain the wanted one.
    pub(crate) fn similar(&self, tree: &[Control]) -> Vec<usize> {
        let Some(wanted) = self.parts.last().and_then(|part| part.name.as_deref()).map(comparable) else {
            return Vec::new();
        };
        (0..tree.len())
            .filter(|&position| !wanted.is_empty() && comparable(&tree[position].name).contains(&wanted))
            .collect()
    }
}

impl Part {
    fn is_empty(&self) -> bool {
        *self == Self { index: self.index, ..Self::default() }
    }

    fn fits(&self, tree: &[Control], position: usize) -> bool {
        let control = &tree[position];
        // Without the type, an inherited name would match both a combo box and its field.
        let own_name = || if self.kind == Some("edit") { field_name(tree, position) } else { control.name.as_str() };
        self.kind.is_none_or(|kind| kind == control.kind)
            && self.id.as_ref().is_none_or(|id| *id == control.id)
            && self.class.as_ref().is_none_or(|class| class.eq_ignore_ascii_case(&control.class))
            && self.name.as_ref().is_none_or(|name| comparable(name) == comparable(own_name()))
    }
}

impl fmt::Display for Selector {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let write = |part: &Part| {
            let values = [
                ("type", part.kind.map(str::to_owned)),
                ("name", part.name.clone()),
                ("id", part.id.clone()),
                ("class", part.class.clone()),
                ("index", part.index.map(|index| index.to_string())),
            ];
            let terms = values.into_iter().filter_map(|(key, value)| Some(format!("{key}={}", quoted(&value?))));
            terms.collect::<Vec<_>>().join(" ")
        };

        let api = if self.api == Api::Uia { "api=uia " } else { "" };
        write!(formatter, "{api}{}", self.parts.iter().map(write).collect::<Vec<_>>().join(" >> "))
    }
}

/// A field without a name inherits that of the combo box around it, which may be inside another one.
fn field_name(tree: &[Control], position: usize) -> &str {
    let mut named = &tree[position];
    while named.name.is_empty() {
        match tree[..position].iter().rfind(|outer| outer.depth < named.depth) {
            Some(outer) if outer.kind == "comboBox" => named = outer,
            _ => break,
        }
    }
    &named.name
}

/// The name without its case, its spacing and the marks of a label. A name such as `*` keeps its mark.
fn comparable(name: &str) -> String {
    let spaced = name.split_whitespace().collect::<Vec<_>>().join(" ").to_lowercase();
    match spaced.trim_end_matches([' ', ':', '*']) {
        "" => spaced,
        bare => bare.to_owned(),
    }
}

fn known_type(name: &str) -> Result<&'static str, SelectorError> {
    let known = TYPES.into_iter().find(|known| known.eq_ignore_ascii_case(name));
    known.ok_or_else(|| SelectorError::UnknownType(name.to_owned()))
}

fn quoted(value: &str) -> String {
    let is_plain = !value.is_empty() && value.chars().all(|own| own.is_alphanumeric() || "_-.#".contains(own));
    if is_plain { value.to_owned() } else { serde_json::Value::from(value).to_string() }
}

fn parse(text: &str) -> Result<(Option<Api>, Vec<Part>), SelectorError> {
    let mut api = None;
    let mut parts = Vec::new();
    let mut part = Part::default();
    let mut rest = text.trim();
    while !rest.is_empty() {
        if let Some(after) = rest.strip_prefix(">>") {
            parts.push(std::mem::take(&mut part));
            rest = after.trim_start();
            continue;
        }

        let mistake = || SelectorError::Syntax(rest.to_owned());
        let (key, value, after) = term(rest).ok_or_else(mistake)?;
        let is_repeated = match (key, value.as_str()) {
            ("api", "win32") => api.replace(Api::Win32).is_some(),
            ("api", "uia") => api.replace(Api::Uia).is_some(),
            ("type", name) => part.kind.replace(known_type(name)?).is_some(),
            ("index", number) => part.index.replace(number.parse().map_err(|_| mistake())?).is_some(),
            ("name", _) => part.name.replace(value).is_some(),
            ("id", _) => part.id.replace(value).is_some(),
            ("class", _) => part.class.replace(value).is_some(),
            _ => return Err(mistake()),
        };
        if is_repeated {
            return Err(SelectorError::Repeated(key.to_owned()));
        }
        rest = after.trim_start();
    }

    parts.push(part);
    if parts.iter().any(Part::is_empty) { Err(SelectorError::EmptyPart) } else { Ok((api, parts)) }
}

/// The key and the value of the first term, and the text after it.
fn term(text: &str) -> Option<(&str, String, &str)> {
    let (key, rest) = text.split_once('=')?;
    if rest.starts_with('"') {
        let mut values = serde_json::Deserializer::from_str(rest).into_iter::<String>();
        let value = values.next()?.ok()?;
        return Some((key, value, &rest[values.byte_offset()..]));
    }

    let (value, after) = rest.split_at(rest.find(char::is_whitespace).unwrap_or(rest.len()));
    (!value.is_empty() && !value.contains(">>")).then(|| (key, value.to_owned(), after))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tree() -> Vec<Control> {
        let control = |(depth, kind, name, id): (usize, &'static str, &str, &str)| Control {
            name: name.to_owned(),
            kind,
            class: "Standard".to_owned(),
            id: id.to_owned(),
            area: Area { x: 0, y: 0, width: 1, height: 1 },
            visible: true,
            enabled: true,
            password: false,
            depth,
        };
        let rows = [
            (0, "group", "Billing", ""),
            (1, "text", "City:", ""),
            (1, "edit", "City:", "city"),
            (0, "group", "Delivery", ""),
            (1, "pane", "", ""),
            (2, "edit", "City:", "city"),
            (0, "button", "Save", "1"),
            (0, "button", "Save all", "2"),
            (0, "button", "say \"a\" >> b=c\\\n", ""),
            (0, "button", "", ""),
            (0, "button", "", ""),
            (0, "text", "ÄRGER", ""),
            (0, "comboBox", "File name:", ""),
            (1, "comboBox", "", ""),
            (2, "edit", "", ""),
            (0, "edit", "", ""),
        ];
        rows.into_iter().map(control).collect()
    }

    fn read(text: &str) -> Result<Selector, SelectorError> {
        Selector::new(&Target { selector: Some(text.to_owned()), ..Target::default() })
    }

    #[test]
    fn selector_finds_all_matches_and_no_part_of_a_name() {
        let cases: [(&str, &[usize]); 12] = [
            ("name=save", &[6]),
            ("name=Sav", &[]),
            ("name=\" save ALL \"", &[7]),
            ("name=ärger", &[11]),
            ("name=city", &[1, 2, 5]),
            ("type=EDIT name=city class=standard", &[2, 5]),
            ("id=City", &[]),
            ("id=city index=1", &[5]),
            ("id=city index=2", &[]),
            ("name=Delivery >> type=edit", &[5]),
            ("type=group index=0 >> type=edit", &[2]),
            ("type=group >> type=button", &[]),
        ];
        for (text, expected) in cases {
            assert_eq!(read(text).unwrap().matches(&tree()), expected, "{text}");
        }
    }

    #[test]
    fn written_selector_of_each_control_finds_only_that_control() {
        let tree = tree();
        for position in 0..tree.len() {
            for api in [Api::Win32, Api::Uia] {
                let text = Selector::of(&tree, position, api).to_string();
                let selector = read(&text).unwrap();
                assert_eq!((selector.matches(&tree), selector.api), (vec![position], api), "{text}");
            }
        }
        assert_eq!(Selector::of(&tree, 6, Api::Win32).to_string(), "type=button id=1");
        assert_eq!(Selector::of(&tree, 3, Api::Uia).to_string(), "api=uia type=group name=Delivery");
    }

    #[test]
    fn mistakes_are_refused() {
        let syntax = |rest: &str| SelectorError::Syntax(rest.to_owned());
        let cases = [
            ("Save", syntax("Save")),
            ("name=Save all", syntax("all")),
            ("name=\"Save", syntax("name=\"Save")),
            ("name=a>>id=1", syntax("name=a>>id=1")),
            ("title=Save", syntax("title=Save")),
            ("id=1 index=-1", syntax("index=-1")),
            ("id=1 id=2", SelectorError::Repeated("id".to_owned())),
            ("type=field", SelectorError::UnknownType("field".to_owned())),
            ("", SelectorError::EmptyPart),
            ("index=0", SelectorError::EmptyPart),
            ("id=1 >>", SelectorError::EmptyPart),
        ];
        for (text, expected) in cases {
            assert_eq!(read(text), Err(expected), "{text}");
        }

        let written = || Target { selector: Some("api=uia id=1".to_owned()), ..Target::default() };
        assert_eq!(Selector::new(&Target { index: Some(0), ..written() }), Err(SelectorError::Both));
        assert_eq!(Selector::new(&Target { api: Some(Api::Win32), ..written() }), Err(SelectorError::OtherApi));
        assert_eq!(Selector::new(&Target::default()), Err(SelectorError::Missing));
    }

    #[test]
    fn field_inherits_the_name_of_its_combo_box() {
        assert_eq!(read(r#"type=edit name="File name""#).unwrap().matches(&tree()), [14]);
        assert_eq!(read(r#"name="File name""#).unwrap().matches(&tree()), [12]);
    }

    #[test]
    fn input_prefers_a_field_to_its_label() {
        let found = |text: &str| read(text).unwrap().for_input().matches(&tree());
        assert_eq!(found("name=city"), [2, 5]);
        assert_eq!(found("name=city index=1"), [2]);
        assert_eq!(found("name=ärger"), [11]);
    }
}
