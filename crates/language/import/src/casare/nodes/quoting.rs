//! Follows the syntax of a shell script far enough to quote a variable in it, or to add arguments to it.
//!
//! Where shells differ, or where quotes do not protect a value, it refuses.

/// A construct that has begun and not yet ended.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Open {
    Single,
    Double,
    Comment,
    /// `$( )`
    Substitution,
    /// `( )` inside of a substitution.
    Subshell,
    Arithmetic,
    Backticks,
    /// `${ }`
    Parameter,
}

/// A script that is being written.
#[derive(Debug, Default)]
pub(super) struct Script {
    pub(super) text: String,
    open: Vec<Open>,
    /// A construct after which the state is unknown.
    doubt: Option<&'static str>,
    /// The last token was a `\` or a `$`, which would combine with the text after it.
    dangling: Option<char>,
    is_in_word: bool,
    /// Where the current word of the outermost command begins.
    word_start: usize,
    /// The next word is the file of a redirection.
    is_redirected: bool,
    /// The outermost command has its program, so further words are arguments.
    has_program: bool,
}

impl Script {
    pub(super) fn push_text(&mut self, mut rest: &str) {
        while let Some(first) = rest.chars().next() {
            let is_special = !matches!(self.open.last(), Some(Open::Single | Open::Comment));
            let length = match first {
                '\\' if is_special => 1 + rest[1..].chars().next().map_or(0, char::len_utf8),
                _ => ["$((", "$(", "${", "$$", "((", "<<"]
                    .into_iter()
                    .find(|token| is_special && rest.starts_with(token))
                    .map_or(first.len_utf8(), str::len),
            };
            let (token, after) = rest.split_at(length);
            self.dangling = (is_special && matches!(token, "\\" | "$")).then_some(first);
            self.read(token, after);
            self.text.push_str(token);
            rest = after;
        }
    }

    /// Adds `$NAME` so that its value is neither split nor expanded.
    pub(super) fn push_variable(&mut self, variable: &str) -> Result<(), String> {
        let inside = self.open.iter().find_map(|open| match open {
            Open::Arithmetic => Some("in `$(( ))`"),
            Open::Backticks => Some("in backticks"),
            Open::Parameter => Some("in `${ }`"),
            _ => None,
        });
        if let Some(place) = self.doubt.or(inside).or((self.dangling == Some('\\')).then_some("after a backslash")) {
            return Err(format!("a reference {place} cannot be quoted; assign it to a shell variable before"));
        }
        if self.dangling.take().is_some() {
            self.text.insert(self.text.len() - 1, '\\');
        }
        self.is_in_word = true;
        self.text.push_str(&match self.open.last() {
            Some(Open::Double) => format!("{variable}\"\""),
            Some(Open::Single) => format!("'\"{variable}\"'"),
            _ => format!("\"{variable}\""),
        });
        Ok(())
    }

    /// Adds `"$@"`, if the script ends in a command that takes arguments.
    pub(super) fn push_arguments(&mut self) -> Result<(), String> {
        self.end_word();
        let is_complete = self.open.is_empty() && self.doubt.is_none() && self.dangling != Some('\\');
        if !is_complete || !self.has_program || self.is_redirected {
            return Err("with `args`, the command must end with a program or its arguments".to_owned());
        }
        self.text.push_str(" \"$@\"");
        Ok(())
    }

    fn read(&mut self, token: &str, after: &str) {
        let (top, was_in_word) = (self.open.last().copied(), self.is_in_word);
        self.is_in_word = was_in_word || token != "\\\n";
        match (top, token) {
            (Some(Open::Single), "'")
            | (Some(Open::Double), "\"")
            | (Some(Open::Backticks), "`")
            | (Some(Open::Parameter), "}")
            | (Some(Open::Substitution | Open::Arithmetic), ")") => drop(self.open.pop()),
            (Some(Open::Comment), "\n") | (Some(Open::Subshell), ")") => {
                self.open.pop();
                self.separate(token);
            }
            (Some(Open::Single | Open::Comment | Open::Backticks), _) => {}
            (_, "`") => self.open.push(Open::Backticks),
            (_, "$(") => {
                self.open.push(Open::Substitution);
                self.is_in_word = false;
            }
            (_, "${") => self.open.push(Open::Parameter),
            (_, "$") if after.starts_with('[') => self.doubt = Some("after `$[`"),
            (_, "$((") | (None | Some(Open::Substitution | Open::Subshell | Open::Arithmetic), "((") => {
                self.open.extend([Open::Arithmetic; 2]);
            }
            (Some(Open::Double), _) => {}
            (_, "\"") => self.open.push(Open::Double),
            (Some(Open::Parameter | Open::Arithmetic), "'") => self.doubt = Some("after a quote in an expansion"),
            (Some(Open::Arithmetic), "(") => self.open.push(Open::Arithmetic),
            (Some(Open::Parameter | Open::Arithmetic), _) => {}
            (_, "'") => self.open.push(Open::Single),
            (_, "$") if after.starts_with('\'') => self.doubt = Some("after `$'`"),
            (_, "<<") => self.doubt = Some("in or after a here-document"),
            (_, "#") if !was_in_word => self.open.push(Open::Comment),
            // The `)` of a pattern would seem to end the substitution.
            (Some(_), "c") if !was_in_word && after.split(char::is_whitespace).next() == Some("ase") => {
                self.doubt = Some("after `case` in `$( )`");
            }
            (_, " " | "\t" | "\n" | ";" | "&" | "|" | "(" | ")" | "<" | ">") => {
                self.open.extend((top.is_some() && token == "(").then_some(Open::Subshell));
                self.separate(token);
            }
            _ => {}
        }
    }

    /// Reads a token that ends a word.
    fn separate(&mut self, token: &str) {
        self.is_in_word = false;
        if !self.open.is_empty() {
            return;
        }
        self.end_word();
        self.word_start = self.text.len() + token.len();
        match token {
            " " | "\t" => {}
            "<" | ">" => self.is_redirected = true,
            "&" | "|" if self.text.ends_with(['<', '>']) => {}
            _ => (self.has_program, self.is_redirected) = (false, false),
        }
    }

    fn end_word(&mut self) {
        let word = self.text[self.word_start..].replace("\\\n", "");
        if !word.is_empty() && !std::mem::take(&mut self.is_redirected) {
            let is_descriptor = word.chars().all(|character| character.is_ascii_digit());
            self.has_program |= !is_descriptor && !word.contains('=') && word != "!";
        }
    }
}
