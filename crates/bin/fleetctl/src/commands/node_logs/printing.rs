//! Prints the lines of nodes, and on standard error the nodes and sites whose lines may be missing.

use fleet_core::Error;
use fleet_operations::logs::views::NodeLogLine;
use fleet_operations::output::time;
use fleet_protocol::pb::v1;

use crate::render::{self, Format};

pub(super) struct Printer {
    format: Format,
    /// Whether the names of nodes include their site.
    has_sites: bool,
    /// Width of the longest name so far.
    width: usize,
    /// The notes of the last response, without their numbers.
    said: Vec<String>,
}

impl Printer {
    /// The printer for a search that began with the response `first`.
    pub(super) fn new(format: Format, first: &v1::ListNodeLogsResponse) -> Self {
        let has_sites = first.sources.windows(2).any(|pair| pair[0].site != pair[1].site);
        Self { format, has_sites, width: 0, said: Vec::new() }
    }

    /// Returns whether the reader of the output still reads.
    pub(super) fn print(&mut self, response: &v1::ListNodeLogsResponse) -> Result<bool, Error> {
        let widths = response.sources.iter().map(|source| self.name(&source.site, &source.node).len());
        self.width = widths.fold(self.width, usize::max);
        for line in &response.lines {
            let text = || {
                let (at, level) = (time(line.at_ms).unwrap_or_default(), line.level.to_uppercase());
                let (name, width) = (self.name(&line.site, &line.node), self.width);
                render::one_line(&format!("{at} {name:width$} {level:>5} {}", line.message))
            };
            if !render::item(self.format, &NodeLogLine::from(line), text)? {
                return Ok(false);
            }
        }
        self.note(response.sources.iter().flat_map(|source| self.notes_about(source)).collect());
        Ok(true)
    }

    /// Prints the `notes` that the previous call did not have. Other numbers do not make a note new.
    pub(super) fn note(&mut self, notes: Vec<String>) {
        let without_numbers = |note: &String| {
            let (subject, rest) = note.split_once(':').unwrap_or((note, ""));
            subject.to_owned() + &rest.replace(|character: char| character.is_ascii_digit(), "")
        };
        for note in notes.iter().filter(|note| !self.said.contains(&without_numbers(note))) {
            render::say(&render::one_line(note));
        }
        self.said = notes.iter().map(without_numbers).collect();
    }

    pub(super) fn notes_about(&self, source: &v1::NodeLogSource) -> Vec<String> {
        let name = self.name(&source.site, &source.node);
        match (source.problem.as_str(), source.node.as_str()) {
            ("", _) => source.warnings.iter().map(|warning| format!("Warning of node {name}: {warning}")).collect(),
            (problem, "") => vec![format!("Site {} did not respond: {problem}", source.site)],
            (problem, _) => vec![format!("Node {name} did not respond: {problem}")],
        }
    }

    fn name(&self, site: &str, node: &str) -> String {
        if self.has_sites { format!("{site}/{node}") } else { node.to_owned() }
    }
}
