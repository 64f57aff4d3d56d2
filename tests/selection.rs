//! The arguments of `cargo test`, for the test programs that do not use its harness.

/// The tests that the command line selects.
pub(crate) struct Selection {
    flags: Vec<String>,
    wanted: Vec<String>,
    excluded: Vec<String>,
}

impl Selection {
    /// Reads the arguments of this process.
    pub(crate) fn from_arguments() -> Self {
        let mut selection = Self { flags: Vec::new(), wanted: Vec::new(), excluded: Vec::new() };
        let mut arguments = std::env::args().skip(1);
        while let Some(argument) = arguments.next() {
            match argument.as_str() {
                "--skip" => selection.excluded.extend(arguments.next()),
                "--test-threads" | "--color" | "--format" => drop(arguments.next()),
                flag if flag.starts_with('-') => selection.flags.push(argument),
                _ => selection.wanted.push(argument),
            }
        }
        selection
    }

    /// Whether the test `name` is selected. An ignored test is then only reported, unless [`Self::runs_ignored`].
    pub(crate) fn includes(&self, name: &str, is_ignored: bool) -> bool {
        let matches = |filter: &String| if self.has("--exact") { name == filter } else { name.contains(filter) };
        (is_ignored || !self.has("--ignored"))
            && (self.wanted.is_empty() || self.wanted.iter().any(matches))
            && !self.excluded.iter().any(matches)
    }

    /// Whether the selected tests are printed instead of run.
    pub(crate) fn only_lists(&self) -> bool {
        self.has("--list")
    }

    /// Whether ignored tests run.
    #[allow(dead_code, reason = "the simulation has no ignored test")]
    pub(crate) fn runs_ignored(&self) -> bool {
        self.has("--ignored") || self.has("--include-ignored")
    }

    fn has(&self, flag: &str) -> bool {
        self.flags.iter().any(|given| given == flag)
    }
}
