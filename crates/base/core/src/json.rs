//! Checks of JSON text that need no parser.

use crate::limits::VALUE_DEPTH_MAX;

/// Whether `json` is nested deeper than a workflow can take it.
pub fn is_too_deep(json: &[u8]) -> bool {
    let mut depth = 0_u32;
    let mut is_in_text = false;
    let mut bytes = json.iter();
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => is_in_text = !is_in_text,
            b'\\' => drop(bytes.next()),
            b'[' | b'{' if !is_in_text && depth == VALUE_DEPTH_MAX => return true,
            b'[' | b'{' if !is_in_text => depth += 1,
            b']' | b'}' if !is_in_text => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    false
}

/// The reason for refusing such a text, which is named by `what`.
pub fn too_deep(what: &str) -> String {
    format!("{what} is nested deeper than {VALUE_DEPTH_MAX} levels")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_brackets_outside_texts_are_levels() {
        let nested = |levels: usize| format!(r#"{}"\\", "\"[{{"{}"#, "[".repeat(levels), "]".repeat(levels));
        assert!(!is_too_deep(nested(100).as_bytes()));
        assert!(is_too_deep(nested(101).as_bytes()));
        assert!(!is_too_deep(format!("[{},{}]", nested(99), nested(99)).as_bytes()));
    }
}
