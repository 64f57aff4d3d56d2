//! Reads the quotes of a command for `sh`, to tell the position of each value in it. It builds no tree, and accepts any text.

use std::collections::VecDeque;

/// Stands for a value in the text that is scanned.
const VALUE: u8 = b'_';

/// The position of a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Position {
    /// Outside of quotes.
    Word,
    DoubleQuotes,
    SingleQuotes,
    /// In a here-document with expansions.
    Document,
    /// In one without, which this line ends.
    QuotedDocument(String),
    Arithmetic,
    Comment,
    Unknown,
}

/// A part of the command that is open.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Context {
    /// Commands: the whole text, or those in parentheses. A `case` has parentheses that close nothing.
    Commands {
        open_cases: usize,
    },
    DoubleQuotes,
    SingleQuotes,
    Comment,
    /// With this number of open parentheses.
    Arithmetic(usize),
    Document(Document),
    /// A part with rules of its own, until this text.
    Other(&'static str),
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Document {
    end: String,
    is_quoted: bool,
    strips_tabs: bool,
}

struct Scanner {
    text: Vec<u8>,
    at: usize,
    /// The innermost one is last.
    open: Vec<Context>,
    /// The here-documents that begin after this line.
    announced: VecDeque<Document>,
}

/// The position of each value. `pieces` has the literals of a command, and `None` for each value.
pub(super) fn positions<'a>(pieces: impl Iterator<Item = Option<&'a str>>) -> Vec<Position> {
    let mut text = Vec::new();
    let mut values = Vec::new();
    for piece in pieces {
        values.extend(piece.is_none().then_some(text.len()));
        text.extend_from_slice(piece.map_or(&[VALUE], str::as_bytes));
    }

    let open = vec![Context::Commands { open_cases: 0 }];
    let mut scanner = Scanner { text, at: 0, open, announced: VecDeque::new() };
    let position_at = |offset: usize| {
        while scanner.at < offset {
            scanner.step();
        }
        // Otherwise it is a part of a longer token.
        if scanner.at == offset { scanner.position() } else { Position::Unknown }
    };
    values.into_iter().map(position_at).collect()
}

impl Scanner {
    fn position(&self) -> Position {
        match self.open.last() {
            _ if self.open.iter().any(|context| matches!(context, Context::Other(_))) => Position::Unknown,
            Some(Context::Commands { .. }) => Position::Word,
            Some(Context::DoubleQuotes) => Position::DoubleQuotes,
            Some(Context::SingleQuotes) => Position::SingleQuotes,
            Some(Context::Comment) => Position::Comment,
            Some(Context::Arithmetic(_)) => Position::Arithmetic,
            Some(Context::Document(Document { end, is_quoted: true, .. })) => Position::QuotedDocument(end.clone()),
            Some(Context::Document(_)) => Position::Document,
            Some(Context::Other(_)) | None => Position::Unknown,
        }
    }

    /// Passes `token` if it comes next.
    fn take(&mut self, token: &str) -> bool {
        let is_next = self.text[self.at..].starts_with(token.as_bytes());
        self.at += if is_next { token.len() } else { 0 };
        is_next
    }

    /// Passes `token` and opens `context`, if it comes next.
    fn opens(&mut self, token: &str, context: Context) -> bool {
        let is_next = self.take(token);
        self.open.extend(is_next.then_some(context));
        is_next
    }

    /// Passes `token` and closes the innermost context, if it comes next.
    fn closes(&mut self, token: &str) -> bool {
        self.take(token) && self.open.pop().is_some()
    }

    /// Passes one token.
    fn step(&mut self) {
        let is_token = match self.open.last().cloned() {
            Some(Context::Commands { open_cases }) => self.in_commands(open_cases),
            Some(Context::DoubleQuotes) => self.closes("\"") || self.expansion(),
            Some(Context::SingleQuotes) => self.closes("'"),
            // The line break is a token of the commands around it.
            Some(Context::Comment) => self.text[self.at] == b'\n' && self.open.pop().is_some(),
            Some(Context::Arithmetic(depth)) => self.in_arithmetic(depth),
            Some(Context::Document(document)) => self.ends(&document) || !document.is_quoted && self.expansion(),
            Some(Context::Other(end @ ("'" | "`"))) => self.closes(end) || self.escape(),
            Some(Context::Other(end)) => {
                self.closes(end) || self.opens("\"", Context::DoubleQuotes) || self.expansion()
            }
            None => false,
        };
        self.at += usize::from(!is_token);
    }

    fn escape(&mut self) -> bool {
        let is_next = self.take("\\");
        self.at += usize::from(is_next);
        is_next
    }

    /// Passes the beginning of anything that is expanded also between double quotes.
    fn expansion(&mut self) -> bool {
        self.escape()
            || self.opens("$((", Context::Arithmetic(0))
            || self.opens("$(", Context::Commands { open_cases: 0 })
            || self.opens("${", Context::Other("}"))
            || self.opens("`", Context::Other("`"))
            || ["$_", "$#", "$$"].into_iter().any(|parameter| self.take(parameter))
    }

    fn in_commands(&mut self, open_cases: usize) -> bool {
        let begins_word = self.at == 0 || b" \t\n;&|(".contains(&self.text[self.at - 1]);
        if begins_word && (self.opens("#", Context::Comment) || self.opens("[[ ", Context::Other(" ]]"))) {
            return true;
        }
        if begins_word && let Some(change) = self.case_word() {
            self.open.pop();
            self.open.push(Context::Commands { open_cases: open_cases.saturating_add_signed(change) });
            return true;
        }
        if self.take("\n") {
            self.open.extend(self.announced.pop_front().map(Context::Document));
            return true;
        }

        self.opens("$'", Context::Other("'"))
            || self.opens("'", Context::SingleQuotes)
            || self.opens("\"", Context::DoubleQuotes)
            || self.expansion()
            || self.opens("((", Context::Arithmetic(0))
            || self.opens("(", Context::Commands { open_cases: 0 })
            || open_cases == 0 && self.open.len() > 1 && self.closes(")")
            || self.take("<<<")
            || self.announces_document()
    }

    /// Passes the keyword that opens or closes a `case`, and returns the change in their number.
    fn case_word(&mut self) -> Option<isize> {
        let before = self.text[..self.at].trim_ascii_end();
        let is_after_break = self.text[before.len()..self.at].contains(&b'\n');
        let begins_command = before.last().is_none_or(|last| b";&|({".contains(last))
            || is_after_break
            || ["do", "then", "else"].iter().any(|keyword| before.ends_with(keyword.as_bytes()));
        [("case ", 1), ("esac", -1)]
            .into_iter()
            .find(|(word, _)| begins_command && self.take(word))
            .map(|(_, change)| change)
    }

    fn in_arithmetic(&mut self, depth: usize) -> bool {
        if depth == 0 && self.closes("))") {
            return true;
        }
        let depth = match self.text[self.at] {
            b'(' => depth + 1,
            b')' => depth.saturating_sub(1),
            _ => return self.expansion(),
        };
        self.open.pop();
        self.open.push(Context::Arithmetic(depth));
        false
    }

    /// Passes `<<` and the word after it.
    fn announces_document(&mut self) -> bool {
        if !self.take("<<") {
            return false;
        }
        let strips_tabs = self.take("-");
        while self.take(" ") || self.take("\t") {}

        let mut end = Vec::new();
        let mut quote = None;
        let mut is_quoted = false;
        while let Some(&byte) = self.text.get(self.at).filter(|byte| quote.is_some() || !b" \t\n;&|()<>".contains(byte))
        {
            self.at += 1;
            match byte {
                _ if quote == Some(byte) => quote = None,
                b'\'' | b'"' | b'\\' if quote.is_none() => {
                    quote = Some(byte).filter(|byte| *byte != b'\\');
                    is_quoted = true;
                }
                _ => end.push(byte),
            }
        }
        self.announced.push_back(Document { end: String::from_utf8_lossy(&end).into_owned(), is_quoted, strips_tabs });
        true
    }

    /// Passes the last line of `document`, if it comes next. Its line break begins the next document, if there is one.
    fn ends(&mut self, document: &Document) -> bool {
        if self.text[self.at - 1] != b'\n' {
            return false;
        }
        let line = self.text[self.at..].split(|byte| *byte == b'\n').next().unwrap_or_default();
        let tabs = if document.strips_tabs { line.iter().take_while(|byte| **byte == b'\t').count() } else { 0 };
        let is_last = line[tabs..] == *document.end.as_bytes();
        self.at += if is_last { line.len() } else { 0 };
        is_last && self.open.pop().is_some()
    }
}
