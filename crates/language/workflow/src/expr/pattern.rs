//! Regular expressions of jq, with an engine that takes linear time and a limited size of compiled patterns.

mod classes;

use std::cell::RefCell;
use std::rc::Rc;

use regex::{Captures, Regex, RegexBuilder};

pub(super) use self::classes::Classes;
use super::arithmetic::{Error, ValR};
use super::meter;
use super::val::Val;

/// Maximum size of a compiled pattern.
const PATTERN_BYTES_MAX: usize = 256 * 1024;
/// The same for one with the classes of all languages, each of which takes about 50 KiB.
const WIDE_PATTERN_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Most patterns that a thread keeps compiled.
const KEPT_MAX: usize = 8;

thread_local! {
    /// The latest patterns with their flags and limits. An expression often applies the same ones to each of many rows.
    static KEPT: RefCell<Vec<(String, usize, Rc<Regex>)>> = const { RefCell::new(Vec::new()) };
}

/// The parts of the text to return.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Parts {
    /// The matches, each an array of its groups.
    Matches,
    /// The text between the matches.
    Between,
    /// Both, in order.
    Both,
}

/// The groups of a match to return.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Groups {
    /// Only those that matched.
    Matched,
    /// All, as in jq. The text of a group that did not match is `null`.
    All,
}

fn text_of(value: &Val) -> Result<&str, Error> {
    value.as_text().ok_or_else(|| Error::typ(value.clone(), "string"))
}

/// A text, and a pattern with jq's flags to search in it.
pub(super) struct Search<'t> {
    pub(super) text: &'t str,
    expression: Rc<Regex>,
    is_global: bool,
    skips_empty: bool,
}

impl<'t> Search<'t> {
    /// Counts the steps of the search.
    pub(super) fn new(value: &'t Val, pattern: &Val, flags: &Val, classes: Classes) -> Result<Self, Error> {
        let text = text_of(value)?;
        let pattern = text_of(pattern)?;
        let flags = if matches!(flags, Val::Null) { "" } else { text_of(flags)? };
        meter::step(64 + (text.len() as u64).saturating_mul(1 + pattern.len() as u64 / 16) / 64)?;

        let needs_wide_classes = classes == Classes::Unicode && pattern.contains("[:") && !text.is_ascii();
        let wide = if needs_wide_classes { classes::widened(pattern) } else { None };
        let expression = match wide {
            Some(wide) => compiled(&wide, flags, WIDE_PATTERN_BYTES_MAX)?,
            None => compiled(pattern, flags, PATTERN_BYTES_MAX)?,
        };
        Ok(Self { text, expression, is_global: flags.contains('g'), skips_empty: flags.contains('n') })
    }

    /// The matches that the flags select. They end early at a limit of the evaluation, which then fails.
    pub(super) fn matches(&self) -> impl Iterator<Item = Captures<'t>> {
        let counted = matches(&self.expression, self.text).take_while(|_| meter::step(1).is_ok());
        let selected = counted.filter(|groups| !(self.skips_empty && groups.get_match().is_empty()));
        selected.take(if self.is_global { usize::MAX } else { 1 })
    }

    /// The object that `capture` returns for a match.
    pub(super) fn named_groups(&self, groups: &Captures<'_>) -> ValR {
        let members = self.expression.capture_names().flatten().map(|name| {
            let text = groups.name(name).map(|group| Val::new_text(group.as_str())).transpose()?;
            Ok((name.into(), text.unwrap_or_default()))
        });
        Ok(Val::object(members.collect::<Result<Vec<_>, Error>>()?)?)
    }
}

/// The `parts` of the text that `search` finds.
pub(super) fn apply(search: &Search<'_>, parts: Parts, groups_wanted: Groups) -> ValR {
    let text = search.text;
    let names: Vec<Option<&str>> = search.expression.capture_names().collect();
    let mut found = Vec::new();
    let mut end = 0;
    let mut characters = Characters { text, byte: 0, index: 0 };
    for groups in search.matches() {
        let whole = groups.get_match();
        if parts != Parts::Matches {
            found.push(Val::new_text(&text[end..whole.start()])?);
            end = whole.end();
        }
        if parts != Parts::Between {
            let start = characters.index_of(whole.start());
            let mut described = Vec::with_capacity(names.len());
            for (index, (group, name)) in groups.iter().zip(&names).enumerate() {
                let is_named = name.is_some() || (groups_wanted == Groups::All && index > 0);
                let name = is_named.then(|| name.map_or(Val::Null, Val::text));
                match group {
                    Some(group) => described.push(describe(group, name, text, whole.start(), start)?),
                    None if groups_wanted == Groups::All => described.push(unmatched(name)?),
                    None => {}
                }
            }
            found.push(Val::array(described)?);
        }
    }
    if parts != Parts::Matches {
        found.push(Val::new_text(&text[end..])?);
    }
    Ok(Val::array(found)?)
}

/// The matches of `expression` in `text`. In jq, `$` also matches before a final line break.
fn matches<'t>(expression: &Regex, text: &'t str) -> impl Iterator<Item = Captures<'t>> {
    let has_end = expression.as_str().replace("\\$", "").contains('$');
    let shorter = text.strip_suffix('\n').filter(|_| has_end && meter::is_exact());
    // Of two matches with the same start, a lazy pattern takes the shorter one.
    let is_lazy = ["*?", "+?"].iter().any(|lazy| expression.as_str().contains(lazy));
    let mut whole = expression.captures_iter(text).peekable();
    let mut before_break = shorter.into_iter().flat_map(|text| expression.captures_iter(text)).peekable();
    let place = |groups: &Captures<'_>| groups.get(0).map_or(0..0, |all| all.range());

    let mut free_from = 0;
    std::iter::from_fn(move || {
        while before_break.next_if(|groups| place(groups).start < free_from).is_some() {}
        while whole.next_if(|groups| place(groups).start < free_from).is_some() {}
        let next_start = whole.peek().map_or(usize::MAX, |groups| place(groups).start);
        let is_first =
            |groups: &Captures<'_>| place(groups).start < next_start || is_lazy && place(groups).start == next_start;
        let found = before_break.next_if(is_first).or_else(|| whole.next())?;
        free_from = place(&found).end.max(place(&found).start + 1);
        Some(found)
    })
}

/// Whether [`Search`] accepts the pattern and its flags.
pub(super) fn is_valid(pattern: &str, flags: &str) -> bool {
    compiled(pattern, flags, PATTERN_BYTES_MAX).is_ok()
}

fn compiled(pattern: &str, flags: &str, bytes_max: usize) -> Result<Rc<Regex>, Error> {
    KEPT.with_borrow_mut(|kept| {
        let wanted = (flags, bytes_max, pattern);
        if let Some((.., known)) =
            kept.iter().find(|(flags, limit, known)| (flags.as_str(), *limit, known.as_str()) == wanted)
        {
            return Ok(Rc::clone(known));
        }
        let new = Rc::new(compile(pattern, flags, bytes_max)?);
        kept.truncate(KEPT_MAX - 1);
        kept.insert(0, (flags.to_owned(), bytes_max, Rc::clone(&new)));
        Ok(new)
    })
}

fn compile(pattern: &str, flags: &str, bytes_max: usize) -> Result<Regex, Error> {
    if let Some(flag) = flags.chars().find(|flag| !"gnimslxp".contains(*flag)) {
        return Err(Error::str(format_args!("`{flag}` is not a flag of regular expressions")));
    }
    let has = |flag| flags.contains(flag);
    RegexBuilder::new(pattern)
        .case_insensitive(has('i'))
        .multi_line(has('m') || has('p'))
        .dot_matches_new_line(has('s') || has('p'))
        .swap_greed(has('l'))
        .ignore_whitespace(has('x'))
        .size_limit(bytes_max)
        .dfa_size_limit(bytes_max)
        .build()
        .map_err(|error| Error::str(format_args!("invalid regular expression: {error}")))
}

/// Converts increasing byte offsets to character offsets.
struct Characters<'a> {
    text: &'a str,
    byte: usize,
    index: usize,
}

impl Characters<'_> {
    fn index_of(&mut self, byte: usize) -> usize {
        self.index += self.text[self.byte..byte].chars().count();
        self.byte = byte;
        self.index
    }
}

fn describe(
    group: regex::Match<'_>,
    name: Option<Val>,
    text: &str,
    whole_start: usize,
    whole_index: usize,
) -> Result<Val, Error> {
    meter::step(1 + group.len() as u64 / 64)?;
    let offset = if group.start() >= whole_start {
        whole_index + text[whole_start..group.start()].chars().count()
    } else {
        whole_index
    };
    let mut members = vec![
        ("offset".into(), Val::from(offset)),
        ("length".into(), Val::from(group.as_str().chars().count())),
        ("string".into(), Val::new_text(group.as_str())?),
    ];
    members.extend(name.map(|name| ("name".into(), name)));
    Ok(Val::object(members)?)
}

/// A group that did not take part in the match.
fn unmatched(name: Option<Val>) -> Result<Val, Error> {
    meter::step(1)?;
    let members = [("offset", Val::Int(-1)), ("length", Val::Int(0)), ("string", Val::Null)];
    let members = members.into_iter().chain(name.map(|name| ("name", name)));
    Ok(Val::object(members.map(|(key, value)| (key.into(), value)))?)
}
