//! Translates the arguments that choose an element into steps for `find.js`.

use fleet_tool_server::Failure;
use serde::Serialize;

use super::arguments::Target;

const SELECTOR_BYTES_MAX: usize = 10_000;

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
    description: String,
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
    /// Chooses among the matches of the previous step.
    index: Option<i32>,
}

#[derive(Clone, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
enum Pattern {
    Part(String),
    Whole(String),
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
        let pattern =
            |text: &Option<String>| text.clone().map(if *exact == Some(true) { Pattern::Whole } else { Pattern::Part });
        let (css, xpath, role) = (css.clone(), xpath.clone(), role.clone());
        let mut own =
            Step { css, xpath, role, name: pattern(name), text: pattern(text), label: pattern(label), index: None };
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
            Selector { steps, description: format!("`{}`", parts.join(" ")) }
        });
        Ok(Self { frames: frames(frame.as_deref())?, element })
    }

    pub(super) fn required(target: &Target) -> Result<Self, Failure> {
        let missing =
            || Failure::invalid("choose an element with `selector`, `role`, `text`, `label`, `css` or `xpath`");
        Some(Self::new(target)?).filter(|locator| locator.element.is_some()).ok_or_else(missing)
    }
}

impl Selector {
    pub(super) fn parse(text: &str) -> Result<Self, Failure> {
        Ok(Self { steps: parse(text)?, description: format!("`{}`", text.trim()) })
    }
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
            _ => step = css(if engine == "css" { body } else { part }, &mut steps),
        }
        steps.push(step);
    }
    Ok(steps)
}

/// CSS with `:has-text("...")`. Returns the last step, and adds earlier ones to `steps`.
fn css(text: &str, steps: &mut Vec<Step>) -> Step {
    let plain = |css: &str| Step { css: Some(css.to_owned()), ..Step::default() };
    let Some((before, rest)) = text.split_once(":has-text(") else { return plain(text) };
    let wanted = split(rest, ")")[0];
    let (Some(part), Some(after)) = (unquoted(wanted.trim()), rest.get(wanted.len() + 1..)) else { return plain(text) };
    let any = if before.is_empty() || before.ends_with([' ', '>']) { "*" } else { "" };
    let step = Step { text: Some(Pattern::Part(part)), ..plain(&format!("{before}{any}")) };
    if after.is_empty() {
        step
    } else if after.starts_with([' ', '>']) {
        steps.push(step);
        css(&format!(":scope{after}"), steps)
    } else {
        // The browser reports that it does not know this selector.
        plain(text)
    }
}

/// `button` or `button[name="Save"]`.
fn role(body: &str) -> Option<Step> {
    let (role, name) = match body.split_once('[') {
        None => (body, None),
        Some((role, rest)) => {
            let [attribute, ""] = split(rest, "]")[..] else { return None };
            let name = attribute.trim().strip_prefix("name")?.trim_start().strip_prefix('=')?.trim();
            let part = name.strip_suffix('i').and_then(|name| unquoted(name.trim_end())).map(Pattern::Part);
            (role, Some(part.unwrap_or_else(|| pattern(name))))
        }
    };
    Some(Step { role: Some(role.trim().to_owned()), name, ..Step::default() })
}

/// Quoted text matches as a whole, `/.../` is a regular expression, and other text matches as a part.
fn pattern(body: &str) -> Pattern {
    match (unquoted(body), body.strip_prefix('/').and_then(|rest| rest.rsplit_once('/'))) {
        (Some(text), _) => Pattern::Whole(text),
        (_, Some((source, flags))) if flags.chars().all(|flag| "imsu".contains(flag)) => {
            Pattern::Expression(source.to_owned(), flags.to_owned())
        }
        _ => Pattern::Part(body.to_owned()),
    }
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

/// Splits at separators outside of quotes. An apostrophe inside a word is not a quote.
fn split<'a>(text: &'a str, separator: &str) -> Vec<&'a str> {
    let (mut parts, mut start, mut quote, mut previous) = (Vec::new(), 0, None, ' ');
    for (position, character) in text.char_indices() {
        let is_escaped = previous == '\\';
        match quote {
            _ if is_escaped || position < start => {}
            Some(own) => quote = quote.filter(|_| character != own),
            None if ['"', '\''].contains(&character) && !previous.is_alphanumeric() => quote = Some(character),
            None if text[position..].starts_with(separator) => {
                parts.push(&text[start..position]);
                start = position + separator.len();
            }
            None => {}
        }
        previous = if is_escaped { ' ' } else { character };
    }
    parts.push(&text[start..]);
    parts
}
