//! The functions available to expressions: those of jaq without access to the environment, and additional ones.
//!
//! Everything that accesses the machine is removed, such as `env`, `input`, `debug` and the local time zone. An expression
//! is compiled only with the definitions it needs, and most need none.
//!
//! There are four libraries, each built on the one before: that of the first interpreter versions, and those for
//! [`Semantics::jq_functions`], [`Semantics::exact_jq`] and [`Semantics::checked_values`]. The library of a released version never
//! changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

use fleet_semantics::Semantics;
use jaq_core::load::parse::Def;
use jaq_core::native::Fun;

use super::instrument::{Instrument, Origin};
use super::natives::{self, Kind, TICK};
use super::{exact, for_rows};
use crate::dsl::feature::Feature;

/// Definitions and functions of jaq that access the environment or are replaced below.
const REMOVED: [&str; 19] = [
    "stderr",
    "debug",
    "halt",
    "halt_error",
    "env",
    "debug_empty",
    "stderr_empty",
    "strflocaltime",
    "localtime",
    "type",
    "isnan",
    "add",
    "join",
    "from_entries",
    "matches",
    "split_matches",
    "split_",
    "now",
    "input",
];

/// Functions of jq that access the machine. They do not exist here.
const MACHINE: [&str; 15] = [
    "debug",
    "env",
    "get_jq_origin",
    "get_prog_origin",
    "get_search_list",
    "halt",
    "halt_error",
    "input",
    "input_filename",
    "input_line_number",
    "inputs",
    "localtime",
    "modulemeta",
    "stderr",
    "strflocaltime",
];

/// Definitions that replace those of jaq with the same name, and additional ones.
const DEFINITIONS: &str = r#"
def add(f): [f] | add;
def from_entries: reduce (.[] | {
  (if type != "object" then error("cannot use \(.) as an entry")
   elif has("key") then .key elif has("k") then .k elif has("name") then .name
   elif has("Name") then .Name elif has("Key") then .Key else .K end
   | if type == "string" then . elif . == null then "null" else tojson end):
  (if has("value") then .value elif has("v") then .v else .Value end)
}) as $x ({}; . + $x);
def with_entries(f): to_entries | map(f) | from_entries;
def totype(p; e): if p then . else fromjson | if p then . else e end end;
def tonumber: totype(isnumber; error("cannot parse as a number"));
def toboolean: totype(isboolean; error("cannot parse as a boolean"));
def transpose: [range([.[] | length] | max) as $i | [.[][$i]]];
def in(xs): . as $x | xs | has($x);
def inside(xs): . as $x | xs | contains($x);
def index($i): indices($i)[0];
def rindex($i): indices($i)[-1];
def leaf_paths: paths(scalars);
def ascii: [.] | implode;
def dateadd(u; n): . + n;
def @json: tojson;
def @csv: map(if type == "string" then "\"" + (split("\"") | join("\"\"")) + "\"" elif . == null then ""
  elif type == "array" or type == "object" then error("\(type) is not valid in a csv row") else tostring end) | join(",");
def @tsv: map(if . == null then "" elif type == "array" or type == "object" then error("\(type) is not valid in a tsv row")
  else tostring | split("\\") | join("\\\\") | split("\t") | join("\\t") | split("\n") | join("\\n")
  | split("\r") | join("\\r") end) | join("\t");
"#;

/// Definitions for [`Semantics::jq_functions`].
const JQ_DEFINITIONS: &str = include_str!("jq_1_6.jq");

/// Definitions for [`Semantics::exact_jq`].
const EXACT_DEFINITIONS: &str = include_str!("jq_exact.jq");

/// Definitions for [`Semantics::checked_values`].
const VALUE_DEFINITIONS: &str = include_str!("jq_values.jq");

/// A definition and the functions it calls.
struct Definition {
    code: Def<&'static str>,
    calls: BTreeSet<(&'static str, usize)>,
    recursive: bool,
}

/// The functions of an interpreter version.
pub(super) struct Library {
    interpreter: u32,
    definitions: BTreeMap<Signature, Definition>,
    functions: BTreeSet<Signature>,
}

/// The name of a function and the number of its parameters.
type Signature = (&'static str, usize);

/// Whether jq has a function with this name that accesses the machine.
pub(super) fn reads_machine(name: &str) -> bool {
    MACHINE.contains(&name)
}

fn all_functions(interpreter: u32) -> impl Iterator<Item = Fun<Kind>> {
    let kept = |function: &Fun<Kind>| !REMOVED.contains(&function.0);
    let renamed = move |(name, arguments, native): Fun<Kind>| {
        (if Semantics::of(interpreter).exact_jq { exact::name_of(name) } else { name }, arguments, native)
    };
    let theirs = jaq_core::funs().chain(jaq_std::funs()).filter(kept).map(renamed);
    natives::functions(interpreter).into_iter().chain(theirs)
}

impl Library {
    /// The library of an interpreter version.
    pub(super) fn of(interpreter: u32) -> &'static Self {
        static FIRST: OnceLock<Library> = OnceLock::new();
        static JQ: OnceLock<Library> = OnceLock::new();
        static EXACT: OnceLock<Library> = OnceLock::new();
        static VALUES: OnceLock<Library> = OnceLock::new();

        let semantics = Semantics::of(interpreter);
        if semantics.checked_values {
            VALUES.get_or_init(|| Self::exact(Feature::Values, &[EXACT_DEFINITIONS, VALUE_DEFINITIONS]))
        } else if semantics.exact_jq {
            EXACT.get_or_init(|| Self::exact(Feature::ExactJqFunctions, &[EXACT_DEFINITIONS]))
        } else if semantics.jq_functions {
            JQ.get_or_init(|| Self::new(Feature::JqFunctions.interpreter(), &[DEFINITIONS, JQ_DEFINITIONS]))
        } else {
            FIRST.get_or_init(|| Self::new(1, &[DEFINITIONS]))
        }
    }

    fn exact(feature: Feature, ours: &[&'static str]) -> Self {
        let mut library = Self::new(feature.interpreter(), &[DEFINITIONS, JQ_DEFINITIONS]);
        library.prefer(exact::functions());

        let definitions = ours.iter().filter_map(|text| jaq_core::load::parse(text, |parser| parser.defs()));
        definitions.flatten().for_each(|definition| library.define(definition, true));
        if Semantics::of(feature.interpreter()).checked_values {
            library.prefer(for_rows::functions());
        }
        library
    }

    /// Removes the definitions that would hide these `functions` in Rust.
    fn prefer(&mut self, functions: impl IntoIterator<Item = Fun<Kind>>) {
        for (name, arguments, _) in functions {
            self.definitions.remove(&(name, arguments.len()));
        }
    }

    fn new(interpreter: u32, ours: &[&'static str]) -> Self {
        let kept = |definition: &Def<&'static str>| !REMOVED.contains(&definition.name);
        let ours = ours.iter().copied().filter_map(|text| jaq_core::load::parse(text, |parser| parser.defs()));
        let all = jaq_core::defs().chain(jaq_std::defs()).filter(kept).chain(ours.flatten());

        let functions = all_functions(interpreter).map(|(name, arguments, _)| (name, arguments.len())).collect();
        let mut library = Self { interpreter, definitions: BTreeMap::new(), functions };
        all.for_each(|definition| library.define(definition, false));
        library
    }

    /// Adds or replaces a definition. `is_exact` says whether it is written for jq's rules and not for those of jaq.
    fn define(&mut self, definition: Def<&'static str>, is_exact: bool) {
        let mut instrument = Instrument::new(Origin::Library, is_exact);
        let signature = (definition.name, definition.args.len());
        if let Ok(code) = instrument.definition(definition) {
            let Instrument { called: calls, recursive, .. } = instrument;
            self.definitions.insert(signature, Definition { code, calls, recursive });
        }
    }

    fn signatures(&self) -> impl Iterator<Item = &Signature> {
        self.definitions.keys().chain(&self.functions)
    }

    /// Whether a function with this name and arity exists.
    pub(super) fn knows(&self, signature: (&str, usize)) -> bool {
        self.definitions.contains_key(&signature) || self.functions.contains(&signature)
    }

    /// The arities defined for a name.
    pub(super) fn arities(&self, name: &str) -> BTreeSet<usize> {
        self.signatures().filter(|(known, _)| *known == name).map(|(_, arity)| *arity).collect()
    }

    /// All functions as `name/arity`, sorted.
    pub(super) fn names(&self) -> BTreeSet<String> {
        let is_public = |(name, _): &&Signature| !name.starts_with('@') && !name.ends_with('_') && *name != TICK;
        self.signatures().filter(is_public).map(|(name, arity)| format!("{name}/{arity}")).collect()
    }

    /// The definitions and functions needed by a program that calls these functions.
    pub(super) fn needed(&self, called: &BTreeSet<(&str, usize)>) -> Needed {
        let mut needed = Needed { definitions: Vec::new(), functions: Vec::new(), recursive: false };
        let mut names = BTreeSet::from([(TICK, 0)]);
        called.iter().for_each(|signature| self.add(*signature, &mut names, &mut needed));
        let is_needed = |(name, arguments, _): &Fun<Kind>| names.contains(&(*name, arguments.len()));
        // Most expressions call nothing, and jaq creates all of its functions on each request.
        needed.functions = match names.len() {
            1 => vec![natives::counting()],
            _ => all_functions(self.interpreter).filter(is_needed).collect(),
        };
        needed
    }

    /// Adds a definition after those that it calls, because a definition can only call earlier ones.
    fn add<'a>(&'a self, signature: (&'a str, usize), names: &mut BTreeSet<(&'a str, usize)>, needed: &mut Needed) {
        if !names.insert(signature) {
            return;
        }
        let Some(definition) = self.definitions.get(&signature) else { return };
        definition.calls.iter().for_each(|call| self.add(*call, names, needed));
        needed.definitions.push(definition.code.clone());
        needed.recursive |= definition.recursive;
    }
}

/// The definitions and functions needed to compile a program.
pub(super) struct Needed {
    pub(super) definitions: Vec<Def<&'static str>>,
    pub(super) functions: Vec<Fun<Kind>>,
    /// Whether one of the definitions is recursive.
    pub(super) recursive: bool,
}
