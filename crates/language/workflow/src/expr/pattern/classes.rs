//! Classes such as `[[:alpha:]]`. In jq they contain the characters of all languages, and in the crate `regex` only ASCII.

/// What jq adds to each class. `ascii` and `xdigit` get nothing.
const BEYOND_ASCII: [(&str, &str); 12] = [
    ("alnum", r"\p{Alphabetic}\p{Nd}"),
    ("alpha", r"\p{Alphabetic}"),
    ("blank", r"\p{Zs}"),
    ("cntrl", r"\p{Cc}"),
    ("digit", r"\p{Nd}"),
    ("graph", r"[^\s\p{Cc}\p{Cn}]"),
    ("lower", r"\p{Lowercase}"),
    ("print", r"\p{Zs}[^\s\p{Cc}\p{Cn}]"),
    ("punct", r"\p{P}"),
    ("space", r"\s"),
    ("upper", r"\p{Uppercase}"),
    ("word", r"\w"),
];

/// The characters of these classes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::expr) enum Classes {
    /// As in jobs of earlier releases.
    Ascii,
    /// As in jq.
    Unicode,
}

/// `pattern` with the classes of jq; `None` if it has no such class.
pub(super) fn widened(pattern: &str) -> Option<String> {
    let mut wide = String::new();
    let mut open_brackets = 0_usize;
    let mut rest = pattern;
    while let Some(first) = rest.chars().next() {
        if open_brackets > 0
            && let Some((class, later)) = leading_class(rest)
        {
            wide.push_str(&class);
            rest = later;
            continue;
        }

        let mut length = first.len_utf8();
        match first {
            '\\' => length += rest[1..].chars().next().map_or(0, char::len_utf8),
            '[' => {
                open_brackets += 1;
                // At the beginning of a list, `]` is an ordinary character.
                length = ["[]", "[^]"].into_iter().find(|start| rest.starts_with(start)).map_or(1, str::len);
            }
            ']' => open_brackets = open_brackets.saturating_sub(1),
            _ => {}
        }
        wide.push_str(&rest[..length]);
        rest = &rest[length..];
    }
    (wide != pattern).then_some(wide)
}

/// The replacement for the class with which `text` begins, and the text after that class.
fn leading_class(text: &str) -> Option<(String, &str)> {
    let inside = text.strip_prefix("[:")?;
    let (negation, inside) = inside.strip_prefix('^').map_or(("", inside), |inside| ("^", inside));
    BEYOND_ASCII.into_iter().find_map(|(name, more)| {
        let later = inside.strip_prefix(name)?.strip_prefix(":]")?;
        Some((format!("[{negation}[:{name}:]{more}]"), later))
    })
}
