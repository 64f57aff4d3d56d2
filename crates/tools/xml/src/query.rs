//! The tool `query`: the results of an XPath as values, or as rows with a further XPath for each field.

use fleet_tool_server::Failure;
use fleet_tool_support::joined::Joined;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::prefixes::{declarations, declaring_name};
use super::source::{self, Input, Source};
use super::syntax::{Place, element_name, escape, start_tag_length};
use super::xpath::{Item, Outcome, XPath};
use super::{EXACT_MAX, bounded, check_size};

const ADVICE: &str = "select less, for example with `[position() <= 1000]`";

#[derive(Clone, Copy, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
enum Format {
    #[default]
    Text,
    Xml,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Query {
    /// The XPath 1.0 expression, such as //item[@id = $id]/price.
    xpath: String,
    /// Makes each match a row: for each field, an XPath that starts at the match. An XPath in a list gives a list.
    fields: Option<Map<String, Value>>,
    /// The values of variables such as $id: texts, numbers or booleans.
    #[serde(default)]
    variables: Map<String, Value>,
    /// Whether to return the text of a match or its XML. Default: text.
    #[serde(default)]
    format: Format,
    /// With true, there must be exactly one match. With false, there may be several in `values`. Default: at most one, or any number of rows.
    single: Option<bool>,
}

struct Field<'a> {
    name: &'a str,
    xpath: XPath<'a>,
    is_list: bool,
}

/// Converts results, and counts their size: every level of a document contains all the text below it.
struct Converter {
    format: Format,
    bytes: usize,
}

pub(super) fn query(Joined(source, query): Joined<Source, Query>) -> Result<Value, Failure> {
    bounded(source.open("query", move |input| query.run(input))?, ADVICE)
}

impl Query {
    fn run(&self, input: &Input<'_>) -> Result<Value, String> {
        let (xpath, root) = (XPath::new(&self.xpath, input, &self.variables)?, input.document.root().into());
        let mut converter = Converter { format: self.format, bytes: 0 };
        let Some(fields) = &self.fields else {
            let values = converter.values(xpath.evaluate(root)?)?;
            self.check_count(values.len())?;
            if values.len() > 1 && self.single.is_none() {
                return Err(format!(
                    "the XPath has {} matches; select one, or set `single: false` and read `values`",
                    values.len()
                ));
            }
            let only = values.first().filter(|_| values.len() == 1);
            return Ok(json!({"values": values, "value": only, "count": values.len()}));
        };
        let fields = fields.iter().map(|(name, value)| self.field(name, value, input));
        let (fields, mut rows) = (fields.collect::<Result<Vec<_>, _>>()?, Vec::new());
        let matches = xpath.select(root)?;
        self.check_count(matches.len())?;
        for (index, item) in matches.into_iter().enumerate() {
            let mut row = Map::new();
            for field in &fields {
                let value = field.value(item, &mut converter);
                let value = value.map_err(|reason| format!("`{}` in row {}: {reason}", field.name, index + 1))?;
                row.insert(field.name.to_owned(), value);
            }
            rows.push(row);
        }
        Ok(json!({"rows": rows, "count": rows.len()}))
    }

    fn check_count(&self, count: usize) -> Result<(), String> {
        if self.single == Some(true) && count != 1 {
            return Err(format!("the XPath has {count} matches, but `single` demands exactly one"));
        }
        Ok(())
    }

    fn field<'a>(&'a self, name: &'a str, value: &'a Value, input: &'a Input<'a>) -> Result<Field<'a>, String> {
        let [Value::String(text)] = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice) else {
            return Err(format!("the field `{name}` must be an XPath, or a list with one XPath"));
        };
        Ok(Field { name, xpath: XPath::new(text, input, &self.variables)?, is_list: value.is_array() })
    }
}

impl<'a> Field<'a> {
    fn value(&self, item: Item<'a>, converter: &mut Converter) -> Result<Value, String> {
        converter.bytes += self.name.len();
        let mut values = converter.values(self.xpath.evaluate(item)?)?;
        match values.len() {
            _ if self.is_list => Ok(values.into()),
            0 | 1 => Ok(values.pop().unwrap_or_default()),
            count => {
                Err(format!("it has {count} matches; put its XPath in a list to get all, or select one with `[1]`"))
            }
        }
    }
}

impl Converter {
    fn values(&mut self, outcome: Outcome<'_>) -> Result<Vec<Value>, String> {
        let value = match outcome {
            Outcome::Nodes(items) => return items.into_iter().map(|item| self.node(item)).collect(),
            Outcome::Text(text) => self.text(text)?,
            Outcome::Boolean(value) => value.into(),
            Outcome::Number(number) if !number.is_finite() => {
                return Err(
                    "the result is not a number; a value is missing, is not like `-12.5`, or is divided by 0".into()
                );
            }
            Outcome::Number(number) if number.fract() == 0.0 && number.abs() <= EXACT_MAX => (number as i64).into(),
            Outcome::Number(number) => number.into(),
        };
        Ok(vec![value])
    }

    fn node(&mut self, item: Item<'_>) -> Result<Value, String> {
        self.text(match self.format {
            Format::Text => item.text(),
            Format::Xml => markup(item)?,
        })
    }

    fn text(&mut self, text: String) -> Result<Value, String> {
        self.bytes += text.len();
        check_size(self.bytes, ADVICE).map(|()| text.into())
    }
}

/// An element as a document of its own, with the namespaces that it inherits.
fn markup(item: Item<'_>) -> Result<String, String> {
    let element = item.element().ok_or("`format: xml` needs elements as matches")?;
    let written = &element.document().input_text()[element.range()];
    let (start, rest) = written.split_at(1 + element_name(element).len());
    let own: Vec<_> = declarations(element).map(|(prefix, _)| prefix).collect();
    let tag = &rest[..start_tag_length(rest)];
    let mut markup = start.to_owned();
    for namespace in element.namespaces().filter(|namespace| !own.contains(&namespace.name())) {
        let name = declaring_name(namespace.name());
        // An element may repeat a declaration of its parent.
        if !tag.split(['"', '\'']).any(|part| part.trim().strip_suffix('=').is_some_and(|key| key.trim() == name)) {
            markup += &format!(" {name}=\"{}\"", escape(namespace.uri(), Place::Attribute)?);
        }
    }
    markup += rest;
    source::parse(&markup).map_err(|reason| format!("the match is not XML on its own: {reason}"))?;
    Ok(markup)
}
