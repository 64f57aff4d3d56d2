//! Event filters of `listen`: the attributes and data that an event must have, and the values that must be equal in all
//! events.
//!
//! The DSL leaves some details open; `docs/reference/language.md` documents them. A text is a regular expression if it contains a
//! character that only regular expressions use, and it also matches events with exactly this text. An expression
//! receives the attribute as `.` and returns true, false or the expected value. If it fails, so does the
//! task. Without strict evaluation, the event then does not match.

use std::collections::BTreeMap;

use regex::{Regex, RegexBuilder};

use super::event::ErrorObject;
use super::plan::{Builder, optional};
use super::state::ActivationId;
use super::variables::Stage;
use super::{Machine, fault};
use crate::dsl::event::{Correlation as CorrelationDefinition, EventFilter};
use crate::expr::template::to_text;
use crate::expr::{Demand, Scope, Template, Val};

/// A text with one of these characters is a regular expression. The dot is not included, because nearly every event
/// type contains one.
const PATTERN_CHARACTERS: [char; 10] = ['\\', '^', '$', '*', '+', '?', '(', '[', '{', '|'];

/// Maximum size of a compiled pattern.
const PATTERN_BYTES_MAX: usize = 256 * 1024;

/// The correlation keys of a task, with the values that its events have in common.
pub(super) type Keys = BTreeMap<String, String>;

/// A filter.
#[derive(Debug)]
pub(super) struct Filter {
    members: Vec<(String, Wanted)>,
    correlations: Vec<Correlation>,
}

/// The condition for one member of an event.
#[derive(Debug)]
enum Wanted {
    /// It must be equal to this text or match this pattern.
    Text(String, Option<Regex>),
    /// It must be equal to this value or to the result of an expression.
    Value(Template),
}

/// A value that must be equal in all events.
#[derive(Debug)]
struct Correlation {
    key: String,
    from: Template,
    expect: Option<Template>,
}

pub(super) fn compile(builder: &mut Builder<'_>, pointer: &str, definition: &EventFilter) -> Option<Filter> {
    let with = &definition.with;
    let mut members = Vec::new();
    for (name, text) in with.texts() {
        members.push((name.to_owned(), wanted_text(builder, pointer, text)?));
    }
    for (name, value) in with.values() {
        let wanted = match value {
            serde_json::Value::String(text) => wanted_text(builder, pointer, text)?,
            value => Wanted::Value(builder.value(pointer, value)?),
        };
        members.push((name.to_owned(), wanted));
    }
    let correlations =
        definition.correlate.iter().map(|(key, correlation)| correlate(builder, pointer, key, correlation));
    Some(Filter { members, correlations: correlations.collect::<Option<_>>()? })
}

fn wanted_text(builder: &mut Builder<'_>, pointer: &str, text: &str) -> Option<Wanted> {
    if text.contains("${") {
        return builder.text(pointer, text).map(Wanted::Value);
    }
    Some(Wanted::Text(text.to_owned(), pattern(text)))
}

/// Whether a text without expressions is a regular expression. Otherwise only an equal text matches.
pub(crate) fn is_pattern(text: &str) -> bool {
    pattern(text).is_some()
}

/// The regular expression in a text, if it is one.
fn pattern(text: &str) -> Option<Regex> {
    let has_pattern = text.contains(PATTERN_CHARACTERS);
    let build = || RegexBuilder::new(text).size_limit(PATTERN_BYTES_MAX).dfa_size_limit(PATTERN_BYTES_MAX).build();
    has_pattern.then(build)?.ok()
}

fn correlate(
    builder: &mut Builder<'_>,
    pointer: &str,
    key: &str,
    correlation: &CorrelationDefinition,
) -> Option<Correlation> {
    let expect = optional(correlation.expect.as_ref(), |text| builder.text(pointer, text))?;
    Some(Correlation {
        key: key.to_owned(),
        from: builder.expression(Stage::TaskBody, pointer, &correlation.from)?,
        expect,
    })
}

impl Filter {
    /// The type that all matching events have; `None` if there may be several.
    pub(super) fn type_name(&self) -> Option<&str> {
        self.members.iter().find_map(|(name, wanted)| match wanted {
            // No event has an empty type, and callers that search by type treat an empty type as "all types".
            Wanted::Text(text, None) if name == "type" && !text.is_empty() => Some(text.as_str()),
            _ => None,
        })
    }
}

impl Machine {
    /// Matches `event` against a filter and returns the updated correlation keys; `None` if it does not match.
    pub(super) fn fits(
        &self,
        id: ActivationId,
        filter: &Filter,
        event: &Val,
        keys: &Keys,
    ) -> Result<Option<Keys>, ErrorObject> {
        if !self.is_strict() {
            let members: Vec<_> = filter.members.iter().collect();
            let has_members = self.has_members(id, &members, event).unwrap_or(false);
            return Ok(has_members.then(|| self.correlated(id, filter, event, keys.clone()).ok()).flatten().flatten());
        }

        // No expression may fail for an event that a literal or a correlation excludes.
        let is_literal =
            |(_, wanted): &&(String, Wanted)| matches!(wanted, Wanted::Text(..) | Wanted::Value(Template::Literal(_)));
        let (literals, expressions): (Vec<_>, Vec<_>) = filter.members.iter().partition(is_literal);
        if !self.has_members(id, &literals, event)? {
            return Ok(None);
        }
        let Some(keys) = self.correlated(id, filter, event, keys.clone())? else { return Ok(None) };
        Ok(self.has_members(id, &expressions, event)?.then_some(keys))
    }

    fn has_members(&self, id: ActivationId, members: &[&(String, Wanted)], event: &Val) -> Result<bool, ErrorObject> {
        for (name, wanted) in members {
            if !self.is_wanted(id, wanted, event.get(name))? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn correlated(
        &self,
        id: ActivationId,
        filter: &Filter,
        event: &Val,
        mut keys: Keys,
    ) -> Result<Option<Keys>, ErrorObject> {
        for correlation in &filter.correlations {
            let found = match self.evaluate_on(id, &correlation.from, event)? {
                Val::Null => return Ok(None),
                found => to_text(&found),
            };
            let expected = match (&correlation.expect, keys.get(&correlation.key)) {
                (Some(expect), _) => Some(self.evaluate_text(id, expect)?),
                (None, known) => known.cloned(),
            };
            if expected.is_some_and(|expected| expected != found) {
                return Ok(None);
            }
            keys.insert(correlation.key.clone(), found);
        }
        Ok(Some(keys))
    }

    fn is_wanted(&self, id: ActivationId, wanted: &Wanted, found: Option<&Val>) -> Result<bool, ErrorObject> {
        Ok(match (wanted, found) {
            (Wanted::Text(text, pattern), Some(Val::Str(found))) => {
                **found == **text || pattern.as_ref().is_some_and(|pattern| pattern.is_match(found))
            }
            (Wanted::Text(..), _) | (Wanted::Value(Template::Literal(_)), None) => false,
            (Wanted::Value(Template::Literal(value)), Some(found)) => has_all(found, value),
            (Wanted::Value(template), found) => {
                let found = found.cloned().unwrap_or_default();
                // A missing member would match every event that lacks this attribute.
                let evaluate = |scope: &Scope<'_>| template.evaluate_for(Demand::Expected, &found, scope);
                match self.with_scope(Some(id), None, evaluate).map_err(fault::expression)? {
                    Val::Bool(fits) => fits,
                    value => has_all(&found, &value),
                }
            }
        })
    }
}

/// Whether `found` is equal to `wanted`. Objects may have additional members.
fn has_all(found: &Val, wanted: &Val) -> bool {
    match wanted.as_members() {
        Some(mut members) => {
            found.as_members().is_some()
                && members.all(|(key, wanted)| found.get(key).is_some_and(|found| has_all(found, wanted)))
        }
        None => found.is_same(wanted),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_texts_with_pattern_characters_are_patterns() {
        for plain in ["com.example.order-paid.v1", "https://shop.example/a", "order paid"] {
            assert!(pattern(plain).is_none(), "{plain}");
        }
        assert!(pattern("com\\.example\\..*").is_some_and(|pattern| pattern.is_match("com.example.a")));
        assert!(pattern("^order\\.(paid|sent)$").is_some_and(|pattern| !pattern.is_match("order.paid.v1")));
        assert!(pattern("a(b").is_none(), "what is no pattern is a plain text");
    }

    #[test]
    fn only_a_literal_type_limits_a_filter_to_one_type() {
        let type_name = |text: &str| {
            let members = vec![("type".to_owned(), Wanted::Text(text.to_owned(), pattern(text)))];
            Filter { members, correlations: Vec::new() }.type_name().map(str::to_owned)
        };
        assert_eq!(type_name("order.paid").as_deref(), Some("order.paid"));
        assert_eq!((type_name(""), type_name("^order")), (None, None));
    }

    #[test]
    fn objects_may_have_additional_members() {
        let val = |text: &str| Val::from(&serde_json::from_str::<serde_json::Value>(text).expect("JSON"));
        let found = val(r#"{"a": {"b": 1, "c": [1, 2]}, "d": null}"#);
        for (wanted, expected) in
            [("{}", true), (r#"{"a": {"b": 1.0}}"#, true), (r#"{"a": {"c": [1]}}"#, false), (r#"{"e": null}"#, false)]
        {
            assert_eq!(has_all(&found, &val(wanted)), expected, "{wanted}");
        }
        assert!(!has_all(&val("[]"), &val("{}")));
    }
}
