//! Translates the arguments that choose an element into steps for `find.js`.

use fleet_tool_server::Failure;
use serde::Serialize;

use super::arguments::Target;

const SELECTOR_BYTES_MAX: usize = 10_000;
/// The most `:has()` with texts inside each other.
const NESTING_MAX: usize = 5;
/// The pseudo-classes that compare texts. Browsers do not know them.
const TEXT_CLASSES: [&str; 2] = [":has-text(", ":text-is("];

/// An element, and the nested frames around it.
pub(super) struct Locator {
    pub(super) frames: Vec<Selector>,
    pub(super) element: Option<Selector>,
}

/// Each step searches inside the matches of the previous one.
#[derive(Clone, Serialize)]
pub(super) struct Selector {
    steps: Vec<Step>,
    /// The selector in messages.
    pub(super) description: String,
    /// Whether it names what the call is about, so that the result describes its element.
    #[serde(skip)]
    pub(super) is_subject: bool,
}

/// Conditions that an element must all meet.
#[derive(Clone, Default, PartialEq, Serialize)]
struct Step {
    css: Option<String>,
    xpath: Option<String>,
    role: Option<String>,
    name: Option<Pattern>,
    text: Option<Pattern>,
    label: Option<Pattern>,
    /// Steps that must find something inside the element.
    has: Vec<Step>,
    /// Chooses among the matches of the previous step.
    index: Option<i32>,
}

/// See `Pattern` in `script/matching.js`.
#[derive(Clone, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
enum Pattern {
    Plain(String),
    Whole(String),
    Inner(String),
    /// A regular expression and its flags.
    Expression(String, String),
}

impl Locator {
    /// The element is optional.
    pub(super) fn new(target: &Target) -> Result<Self, Failure> {
        let Target { selector, role, name, text, label, css, xpath, exact, index, frame, .. } = target;
        let given = [
            ("", selector),
            ("role=", role),
            ("name=", name),
            ("text=", text),
            ("label=", label),
            ("", css),
            ("", xpath),
        ];
        let given: Vec<_> = given.iter().filter_map(|(key, value)| Some((key, value.as_ref()?))).collect();
        given.iter().try_for_each(|(_, value)| check(value))?;
        if name.is_some() && role.is_none() {
            return Err(Failure::invalid("`name` needs `role`; for the attribute `name`, use `css: '[name=...]'`"));
        }
        let pattern = |text: &Option<String>| {
            text.clone().map(if *exact == Some(true) { Pattern::Whole } else { Pattern::Plain })
        };
        let (css, xpath, role) = (css.clone(), xpath.clone(), role.clone());
        let [name, text, label] = [name, text, label].map(pattern);
        let mut own = Step { css, xpath, role, name, text, label, ..Step::default() };
        let mut steps = selector.as_deref().map(parse).transpose()?.unwrap_or_default();
        // `selector` with only `text` means the match that has the text, as with `css`.
        if let Some(last) =
            steps.last_mut().filter(|last| given.len() == 2 && last.text.is_none() && last.index.is_none())
        {
            last.text = own.text.take();
        }
        steps.extend((own != Step::default()).then_some(own));
        let element = (!steps.is_empty()).then(|| {
            steps.extend(index.map(|index| Step { index: Some(index), ..Step::default() }));
            let parts = given.iter().map(|(key, value)| format!("{key}{value}"));
            let parts: Vec<_> = parts.chain(index.map(|index| format!("index={index}"))).collect();
            Selector { is_subject: true, ..Selector::new(steps, &parts.join(" ")) }
        });
        Ok(Self { frames: frames(frame.as_deref())?, element })
    }

    pub(super) fn required(target: &Target) -> Result<Self, Failure> {
        Some(Self::new(target)?).filter(|locator| locator.element.is_some()).ok_or_else(missing)
    }

    /// A copy for a search after the action, which must neither fail the call nor change its result.
    pub(super) fn auxiliary(&self) -> Self {
        let element = self.element.clone().map(|element| Selector { is_subject: false, ..element });
        Self { frames: self.frames.clone(), element }
    }
}

impl Selector {
    pub(super) fn parse(text: &str) -> Result<Self, Failure> {
        Ok(Self::new(parse(text)?, text.trim()))
    }

    fn new(steps: Vec<Step>, description: &str) -> Self {
        Self { steps, description: format!("`{description}`"), is_subject: false }
    }
}

/// The failure of a call that names no element.
pub(super) fn missing() -> Failure {
    Failure::invalid("choose an element with `selector`, `role`, `text`, `label`, `css` or `xpath`")
}

/// The selectors of nested frames.
pub(super) fn frames(text: Option<&str>) -> Result<Vec<Selector>, Failure> {
    let text = text.filter(|text| !text.trim().is_empty());
    text.into_iter().flat_map(|text| split(text, ">>>")).map(Selector::parse).collect()
}

fn check(text: &str) -> Result<(), Failure> {
    match text.trim().len() {
        1..=SELECTOR_BYTES_MAX => Ok(()),
        _ => Err(Failure::invalid(format!("a selector must have 1 to {SELECTOR_BYTES_MAX} bytes"))),
    }
}

fn parse(text: &str) -> Result<Vec<Step>, Failure> {
    check(text)?;
    let mut steps = Vec::new();
    for part in split(text, ">>").into_iter().map(str::trim) {
        let invalid = || Failure::invalid(format!("`{text}` is not a valid selector"));
        let (engine, body) = part.split_once('=').map_or(("", part), |(engine, body)| (engine.trim(), body.trim()));
        let mut step = Step::default();
        match engine {
            _ if body.is_empty() => return Err(invalid()),
            "text" => step.text = Some(pattern(body)),
            "label" | "placeholder" => step.label = Some(pattern(body)),
            "xpath" => step.xpath = Some(body.to_owned()),
            "role" => step = role(body).ok_or_else(invalid)?,
            "nth" => step.index = Some(body.parse().map_err(|_| invalid())?),
            "id" | "name" | "data-testid" | "data-test-id" | "data-test" => {
                let value = unquoted(body).unwrap_or_else(|| body.to_owned());
                step.css = Some(format!("[{engine}=\"{}\"]", value.replace('\\', "\\\\").replace('"', "\\\"")));
            }
            _ if ["/", "(", "./", ".."].iter().any(|start| part.starts_with(start)) => {
                step.xpath = Some(part.to_owned())
            }
            _ if unquoted(part).is_some() => step.text = Some(pattern(part)),
            _ => {
                steps.extend(css(if engine == "css" { body } else { part }, 0).ok_or_else(invalid)?);
                continue;
            }
        }
        steps.push(step);
    }
    Ok(steps)
}

/// CSS with `:has-text("...")` and `:text-is("...")`, also inside `:has()`. Each of them ends a step.
fn css(mut text: &str, depth: usize) -> Option<Vec<Step>> {
    let (mut steps, mut scope) = (Vec::new(), if depth == 0 { "" } else { ":scope " });
    while let Some((before, class, argument, after)) = text_class(text) {
        let own = format!("{scope}{before}");
        let any = if own.is_empty() || own.ends_with([' ', '>', '+', '~']) { "*" } else { "" };
        let mut step = Step { css: Some(own + any), ..Step::default() };
        match class {
            ":has-text(" => step.text = Some(unquoted(argument).map(Pattern::Inner).or_else(|| expression(argument))?),
            ":text-is(" => step.text = Some(Pattern::Whole(unquoted(argument)?)),
            _ if depth < NESTING_MAX => step.has = css(argument, depth + 1)?,
            _ => return None,
        }
        if class == ":text-is(" && step.css.as_deref() == Some("*") {
            // As with `text=`, this means the innermost element.
            step.css = None;
        }
        steps.push(step);
        (text, scope) = (after, ":scope");
    }
    // A list would lose the conditions before its comma.
    if !steps.is_empty() && text.trim_start().starts_with(',') {
        return None;
    }
    steps.extend((!text.is_empty()).then(|| Step { css: Some(format!("{scope}{text}")), ..Step::default() }));
    Some(steps)
}

/// The first pseudo-class that needs a text comparison: the CSS before it, its name, its argument and the CSS after it.
fn text_class(text: &str) -> Option<(&str, &str, &str, &str)> {
    let (mut depth, mut opening) = (0_usize, 0);
    for (position, character) in unquoted_characters(text) {
        match (character, depth) {
            ('(', 0) => (depth, opening) = (1, position + 1),
            ('(', _) => depth += 1,
            (')', 1) => {
                depth = 0;
                let (head, argument) = (&text[..opening], text[opening..position].trim());
                let has_text = TEXT_CLASSES.iter().any(|class| split(argument, class).len() > 1);
                let mut classes = TEXT_CLASSES.into_iter().chain(has_text.then_some(":has("));
                if let Some((before, class)) = classes.find_map(|class| Some((head.strip_suffix(class)?, class))) {
                    return Some((before, class, argument, &text[position + 1..]));
                }
            }
            (')', _) => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    None
}

/// `button` or `button[name="Save"]`.
fn role(body: &str) -> Option<Step> {
    let (role, name) = match body.split_once('[') {
        None => (body, None),
        Some((role, rest)) => {
            let [attribute, ""] = split(rest, "]")[..] else { return None };
            let name = attribute.trim().strip_prefix("name")?.trim_start().strip_prefix('=')?.trim();
            let plain = name.strip_suffix('i').and_then(|name| unquoted(name.trim_end())).map(Pattern::Plain);
            (role, Some(plain.unwrap_or_else(|| pattern(name))))
        }
    };
    Some(Step { role: Some(role.trim().to_owned()), name, ..Step::default() })
}

/// Quoted text matches exactly, and `/.../` is a regular expression.
fn pattern(body: &str) -> Pattern {
    unquoted(body).map(Pattern::Whole).or_else(|| expression(body)).unwrap_or_else(|| Pattern::Plain(body.to_owned()))
}

fn expression(body: &str) -> Option<Pattern> {
    let (source, flags) = body.strip_prefix('/')?.rsplit_once('/')?;
    flags.chars().all(|flag| "imsu".contains(flag)).then(|| Pattern::Expression(source.to_owned(), flags.to_owned()))
}

fn unquoted(text: &str) -> Option<String> {
    let quote = text.chars().next().filter(|first| ['"', '\''].contains(first))?;
    let mut characters = text[1..].strip_suffix(quote)?.chars();
    let mut result = String::new();
    while let Some(character) = characters.next() {
        result.push(if character == '\\' { characters.next()? } else { character });
    }
    Some(result)
}

/// Splits at separators outside of quotes.
fn split<'a>(text: &'a str, separator: &str) -> Vec<&'a str> {
    let (mut parts, mut start) = (Vec::new(), 0);
    for (position, _) in unquoted_characters(text) {
        if position >= start && text[position..].starts_with(separator) {
            parts.push(&text[start..position]);
            start = position + separator.len();
        }
    }
    parts.push(&text[start..]);
    parts
}

/// The characters that are neither quoted nor escaped, with their positions. An apostrophe inside a word is not a quote.
fn unquoted_characters(text: &str) -> impl Iterator<Item = (usize, char)> {
    let (mut quote, mut previous) = (None, ' ');
    text.char_indices().filter(move |&(_, character)| {
        let (is_escaped, was_quoted) = (previous == '\\', quote.is_some());
        match quote {
            _ if is_escaped => {}
            Some(own) => quote = quote.filter(|_| character != own),
            None if ['"', '\''].contains(&character) && !previous.is_alphanumeric() => quote = Some(character),
            None => {}
        }
        previous = if is_escaped { ' ' } else { character };
        !is_escaped && !was_quoted && quote.is_none()
    })
}
