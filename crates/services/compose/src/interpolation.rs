//! Replaces `$NAME` and `${NAME}` as Compose does, with defaults (`:-`), requirements (`:?`) and alternatives (`:+`).

/// Most levels of defaults within defaults.
const DEPTH_MAX: usize = 16;

type Lookup<'a> = &'a mut dyn FnMut(&str) -> Option<String>;

/// `text` with the values that `lookup` gives. The names that have neither a value nor a default are added to `unset`.
pub(crate) fn interpolate(text: &str, lookup: Lookup<'_>, unset: &mut Vec<String>) -> Result<String, String> {
    expand(text, lookup, unset, DEPTH_MAX)
}

fn name_length(text: &str) -> usize {
    let length = text.find(|sign: char| !sign.is_ascii_alphanumeric() && sign != '_').unwrap_or(text.len());
    if text.starts_with(|first: char| first.is_ascii_digit()) { 0 } else { length }
}

fn expand(text: &str, lookup: Lookup<'_>, unset: &mut Vec<String>, depth: usize) -> Result<String, String> {
    let (mut result, mut rest) = (String::new(), text);
    while let Some((before, after)) = rest.split_once('$') {
        result.push_str(before);
        let (expression, next) = match after.strip_prefix('{') {
            Some(inner) => braced(inner).ok_or("`${` lacks its `}`; write `$$` for a dollar sign")?,
            None => after.split_at(name_length(after)),
        };
        if expression.is_empty() && !after.starts_with('{') {
            result.push('$');
            rest = after.strip_prefix('$').unwrap_or(after);
        } else {
            result.push_str(&evaluate(
                expression,
                lookup,
                unset,
                depth.checked_sub(1).ok_or("variables are nested too deeply")?,
            )?);
            rest = next;
        }
    }
    Ok(result + rest)
}

/// The text up to the brace that closes the one before `inner`, and the text after it.
fn braced(inner: &str) -> Option<(&str, &str)> {
    let mut open = 1;
    let (end, _) = inner.char_indices().find(|(_, sign)| {
        open += i32::from(*sign == '{') - i32::from(*sign == '}');
        open == 0
    })?;
    Some((&inner[..end], &inner[end + 1..]))
}

fn evaluate(expression: &str, lookup: Lookup<'_>, unset: &mut Vec<String>, depth: usize) -> Result<String, String> {
    let invalid = || format!("`${{{expression}}}` is not valid; write `$$` for a dollar sign");
    let (name, modifier) = expression.split_at(name_length(expression));
    if name.is_empty() {
        return Err(invalid());
    }
    // With a colon, an empty value counts as none.
    let value = lookup(name).filter(|value| !(modifier.starts_with(':') && value.is_empty()));
    let operation = modifier.strip_prefix(':').filter(|rest| !rest.is_empty()).unwrap_or(modifier);
    match (operation.split_at_checked(1), value) {
        (None, value) if operation.is_empty() => Ok(value.unwrap_or_else(|| {
            unset.push(name.to_owned());
            String::new()
        })),
        (Some(("-" | "?", _)), Some(value)) => Ok(value),
        (Some(("-", other)), None) | (Some(("+", other)), Some(_)) => expand(other, lookup, unset, depth),
        (Some(("+", _)), None) => Ok(String::new()),
        (Some(("?", message)), None) => {
            Err(format!("the variable `{name}` must be set. {message}").trim_end().to_owned())
        }
        _ => Err(invalid()),
    }
}
