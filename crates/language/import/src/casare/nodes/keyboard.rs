//! Nodes for the keyboard: calls of the tool server `desktop`. As in CasareRPA, the keys go to any window with the focus.
//!
//! Only the text in the file names keys, as in `{Ctrl}s`. The value of a reference or a port is always typed as text.

use serde_json::{Value, json};

use super::tool::Tool;
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::reference::{self, Piece};
use crate::casare::step::{NodeType, Outcome, Step};
use crate::casare::task;

pub(super) const TYPES: &[NodeType] = &[("SendKeysNode", send_keys), ("SendHotKeyNode", send_hotkey)];

/// CasareRPA pastes a longer text, so its braces are text.
const KEYS_CHARACTERS_MAX: usize = 100;

/// Each name of the tools, followed by its other names in CasareRPA. The modifiers come first.
const NAMES: &str = "Control ctrl,Shift,Alt,Meta win windows,Enter return,Tab,Escape esc,Space,Backspace back,Delete del,\
    Insert ins,Home,End,PageUp prior,PageDown next,ArrowLeft left,ArrowUp up,ArrowRight right,ArrowDown down,Menu apps,\
    PrintScreen snapshot,Pause";
const MODIFIER_COUNT: usize = 4;

enum Stroke {
    Text(Vec<Expr>),
    /// A key with its modifiers, and how often it is pressed.
    Key(String, u32),
}

/// Collects strokes. A modifier is held for the next key.
#[derive(Default)]
struct Strokes {
    all: Vec<Stroke>,
    held: Vec<&'static str>,
}

impl Strokes {
    fn text(&mut self, text: Expr) {
        match self.all.last_mut() {
            Some(Stroke::Text(parts)) => parts.push(text),
            _ => self.all.push(Stroke::Text(vec![text])),
        }
    }

    fn press(&mut self, key: &str, count: u32) {
        let keys: Vec<&str> = self.held.drain(..).chain([key]).collect();
        self.all.push(Stroke::Key(keys.join("+"), count));
    }

    /// Adds one character, or the key with a name.
    fn key(&mut self, name: &str, count: u32) -> Result<(), String> {
        let is_named = |names: &&str| names.split(' ').any(|own| own.eq_ignore_ascii_case(name));
        let found = NAMES.split(',').enumerate().find(|(_, names)| is_named(names));
        let is_function = |number: &str| number.parse().is_ok_and(|number: u8| (1..=24).contains(&number));
        match found.and_then(|(position, names)| Some((position, names.split(' ').next()?))) {
            Some((..MODIFIER_COUNT, modifier)) => self.held.push(modifier),
            Some((_, key)) => self.press(key, count),
            None if name.strip_prefix(['f', 'F']).is_some_and(is_function) => self.press(&name.to_uppercase(), count),
            None if name.chars().count() != 1 => return Err(format!("`{name}` is not the name of a key")),
            None if self.held.is_empty() && count == 1 => self.text(name.into()),
            None => self.press(if name == " " { "Space" } else { name }, count),
        }
        Ok(())
    }

    /// Adds a text with keys in braces: `{Tab}`, `{Tab 3}`, and `{{}` or `{}}` for a brace.
    fn parse(&mut self, mut text: &str) -> Result<(), String> {
        while let Some(first) = text.chars().next() {
            if first == '(' && !self.held.is_empty() {
                return Err("a modifier for a group of keys is not supported; repeat it before each key".to_owned());
            }
            let (name, rest) = text.split_at(first.len_utf8());
            if first != '{' {
                self.key(name, 1)?;
                text = rest;
                continue;
            }
            let end =
                rest.match_indices('}').map(|(at, _)| at).find(|at| *at > 0).ok_or("a `{` in `keys` is not closed")?;
            let counted = rest[..end].split_once(' ').and_then(|(name, count)| Some((name, count.parse().ok()?)));
            let (name, count) = counted.unwrap_or((&rest[..end], 1));
            self.key(name, count)?;
            text = &rest[end + 1..];
        }
        Ok(())
    }

    /// Presses the modifiers that no key follows.
    fn release(&mut self) {
        if let Some(last) = self.held.pop() {
            self.press(last, 1);
        }
    }

    /// The step with the calls. It is never retried, because a part of its keys may have arrived.
    fn step(mut self, node: &Node<'_>, pause_seconds: f64) -> Step {
        self.release();
        let call = |stroke| match stroke {
            Stroke::Key(key, count) => Tool::new(node, "desktop.press").set("key", key).set("count", count),
            Stroke::Text(parts) => {
                let tool = Tool::new(node, "desktop.type").set("text", reference::concatenate(parts));
                tool.pass("delaySeconds", "interval", Expr::number)
            }
        };
        let calls = self.all.into_iter().map(|stroke| call(stroke).set("anyWindow", true).task());
        let mut tasks: Vec<Value> =
            (1..).zip(calls).map(|(number, call)| json!({format!("keys_{number}"): call})).collect();
        tasks.extend((pause_seconds > 0.0).then(|| json!({"pause": {"wait": task::duration(&pause_seconds.into())}})));
        Step::task(json!({"do": tasks}))
    }
}

fn send_keys(node: &Node<'_>) -> Outcome {
    for name in ["with_ctrl", "with_shift", "with_alt"] {
        if node.is_set(name, false)? {
            return Err(format!("`{name}` is not supported; write the modifier before the key, as in `{{Ctrl}}s`"));
        }
    }
    let (keys, mut strokes) = (node.required("keys")?.text(), Strokes::default());
    if node.is_set("clear_first", false)? {
        strokes.parse("{Ctrl}a{Delete}")?;
    }
    let written = node.raw("keys").and_then(Value::as_str).filter(|_| node.connected("keys").is_none());
    match written.filter(|text| !text.contains('\n') && text.chars().count() <= KEYS_CHARACTERS_MAX) {
        None => strokes.text(keys.clone()),
        Some(text) => {
            for piece in reference::split(text, node.scope) {
                match piece {
                    Piece::Text(text) => strokes.parse(text)?,
                    Piece::Value(value) if strokes.held.is_empty() => strokes.text(value),
                    Piece::Value(_) => return Err("the key after a modifier must not be a reference".to_owned()),
                }
            }
        }
    }
    if node.is_set("press_enter_after", false)? {
        strokes.release();
        strokes.press("Enter", 1);
    }
    Ok(strokes.step(node, 0.0).port("keys_sent", keys.pipe("length")))
}

fn send_hotkey(node: &Node<'_>) -> Outcome {
    let keys = match node.choice("keys", "")? {
        keys if keys.is_empty() => format!("{},{}", node.choice("modifier", "none")?, node.choice("key", "Enter")?),
        keys => keys,
    };
    let mut names: Vec<&str> = keys.split(',').map(str::trim).filter(|name| *name != "none").collect();
    // The modifiers apply wherever they stand.
    names.sort_by_key(|name| !["ctrl", "control", "shift", "alt", "win", "windows"].contains(name));
    let mut strokes = Strokes::default();
    names.into_iter().try_for_each(|name| strokes.key(name, 1))?;
    Ok(strokes.step(node, node.amount("wait_time", 0.0)?))
}
