//! Refuses the values whose place Fleet cannot tell, so that it could not keep them from becoming code.

use serde_json::Value;

use crate::dsl::Workflow;
use crate::dsl::call::Call;
use crate::dsl::reader::{Form, FoundExpression, Reader};
use crate::dsl::task::TaskKind;
use crate::expr::place::{Format, Place, shape_of, shell};
use crate::expr::template::{Part, split, split_command, split_script};
use crate::expr::{Names, expression_body};
use crate::machine::variables;
use crate::source::{Node, pointer_join};

/// Ends of the pointers of addresses.
const ADDRESSES: [&str; 2] = ["/endpoint", "/endpoint/uri"];
/// The same for the files of an HTTP call.
const PATHS: [&str; 2] = ["/fleet/saveTo", "/fleet/sendFile"];

pub(super) fn check(root: &Node, workflow: &Workflow, expressions: &[FoundExpression], reader: &mut Reader) {
    let all_locals: Vec<String> = reader.all_locals.iter().cloned().collect();
    for found in expressions {
        let variables = variables::names(found.stage, if found.in_component { &all_locals } else { &found.locals });
        let names = Names::from(variables.as_slice());
        let mistake = match found.form {
            Form::Command => split_command(&found.text, names).ok().and_then(|parts| in_command(&parts)),
            Form::Script => split_script(&found.text, names).ok().and_then(|parts| in_script(&parts)),
            Form::Text if ADDRESSES.iter().any(|end| found.pointer.ends_with(end)) => {
                in_text(&found.text, Place::Address)
            }
            Form::Text if PATHS.iter().any(|end| found.pointer.ends_with(end)) => in_text(&found.text, Place::Path),
            Form::Text | Form::Expression => None,
        };
        if let Some(message) = mistake {
            reader.refuse(found.pointer.clone(), found.position, message);
        }
    }

    for task in workflow.all_tasks() {
        let TaskKind::Call(Call::Tool(call)) = &task.kind else { continue };
        for (name, value) in &call.arguments {
            let Some((text, place)) = value.as_str().zip(call.place_of(name, workflow)) else { continue };
            if let Some(message) = in_text(text, place) {
                let pointer = pointer_join(&pointer_join(&task.pointer, "with"), name);
                let position = root.at(&pointer).unwrap_or(root).position;
                reader.refuse(pointer, position, message);
            }
        }
    }
}

fn bodies<'a>(parts: &[Part<'a>]) -> impl Iterator<Item = &'a str> {
    parts.iter().filter_map(|part| if let Part::Expression(body) = part { Some(*body) } else { None })
}

fn in_command(parts: &[Part<'_>]) -> Option<String> {
    let [Part::Expression(body)] = parts else {
        return shell::unplaced(parts).map(|body| format!("`${{ {body} }}` {}", shell::UNKNOWN_POSITION));
    };
    let shape = shape_of(body);
    (!shape.has_literals && !matches!(shape.format, Format::Raw | Format::Sh)).then(|| {
        format!(
            "the result of `{body}` would run as a command; write the command as text with a `${{ }}` for each value, or \
             end the expression with `| raw` if it gives code of your own"
        )
    })
}

fn in_script(parts: &[Part<'_>]) -> Option<String> {
    let body = bodies(parts).find(|body| shape_of(body).format != Format::Raw)?;
    let argument = Value::from(format!("${{ {body} }}"));
    Some(format!(
        "a script takes no expression, because its value could become code; write `arguments: [{argument}]` beside `code`, \
         and read `sys.argv[1]` or `process.argv[2]`"
    ))
}

fn in_text(text: &str, place: Place) -> Option<String> {
    let whole = expression_body(text);
    let parts = whole.map_or_else(|| split(text, &|_| true).ok(), |body| Some(vec![Part::Expression(body)]))?;
    match place {
        Place::Address | Place::Path => {
            let &Part::Expression(base) = parts.first()? else { return None };
            shape_of(base).hides_joins.then(|| {
                "Fleet cannot see which parts of this address or path are values, so it cannot encode them; write each in its own \
                 `${ }`, as in `${ .base }/orders/${ .id }`, or end the expression with `| raw`"
                    .to_owned()
            })
        }
        Place::Markup => {
            let is_unescaped = |body: &&str| {
                let shape = shape_of(body);
                shape.format == Format::PartlyHtml && !shape.has_literals
            };
            bodies(&parts).find(is_unescaped).map(|body| {
                format!(
                    "`{body}` builds markup, so Fleet cannot escape its values; write each as in `(.name | @html)`, or end \
                     the expression with `| raw`"
                )
            })
        }
        Place::Code => {
            let is_pasted = |body: &&str| {
                let shape = shape_of(body);
                (whole.is_none() || shape.joins) && !matches!(shape.format, Format::Raw | Format::Number)
            };
            bodies(&parts).find(is_pasted).map(|body| {
                format!(
                    "the value of `{body}` could become code here; pass it in `parameters` of a query or in `argument` of a \
                     script, or end the expression with `| raw` if it gives code of your own"
                )
            })
        }
        Place::Json | Place::Form | Place::Plain => None,
    }
}
