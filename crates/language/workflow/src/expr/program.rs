//! An expression, compiled once and evaluated many times.

use std::collections::BTreeSet;
use std::fmt;

use fleet_core::text::cut;
use fleet_semantics::Semantics;
use jaq_core::load::lex::{Lexer, StrPart, Token};
use jaq_core::load::parse::{Def, Parser, Term};
use jaq_core::load::{Arena, File, Loader};
use jaq_core::path::{Opt, Part};
use jaq_core::{Compiler, Ctx, Filter, Vars};

use super::error::{EngineFailure, EvaluationError, ExpressionError, Malformation};
use super::instrument::{Instrument, Origin};
use super::interrupt::Interrupt;
use super::library::{self, Library};
use super::meter::{self, Budget, Limit};
use super::natives::Kind;
use super::strict::{self, Demand, Lookups, Mistake};
use super::val::Val;
use super::{Names, ValueRules, rewrite};
use crate::dsl::feature::Feature;
use crate::machine::stack::on_big_stack;

/// Maximum length of an expression in bytes.
pub const EXPRESSION_BYTES_MAX: usize = 16 * 1024;
/// Maximum number of symbols and keywords that may increase the parser's depth.
const OPENINGS_MAX: usize = 1_500;
/// Maximum nesting of brackets.
const BRACKETS_MAX: usize = 200;
/// Up to this depth, parsing and evaluation run on the caller's stack.
const SHALLOW_MAX: usize = 50;
/// Maximum length of the message of an error raised by an expression.
const MESSAGE_BYTES_MAX: usize = 1024;

/// The name of the definition that contains the whole expression.
const MAIN_CODE: &str = "whole_expression__";

type Tokens<'s> = Vec<Token<&'s str>>;

/// Changes the term of an expression before it is compiled.
pub(super) type Reshape = for<'s> fn(Term<&'s str>) -> Term<&'s str>;

/// A compiled expression. Evaluating it returns the first output, or `null` if there is none.
pub struct Program {
    text: String,
    code: Code,
    /// The oldest interpreter version that knows all its functions.
    interpreter: u32,
    /// Whether its budget grows with its data.
    pub(super) takes_large_data: bool,
    /// Whether it has the results of [`Semantics::exact_jq`].
    pub(super) is_exact: bool,
    /// Whether it refuses mistakes.
    pub(super) is_strict: bool,
    /// Whether it only selects a part of a value.
    is_path: bool,
}

enum Code {
    /// A chain of keys on the input or on a variable. It needs no interpreter.
    Keys { variable: Option<String>, keys: Vec<String> },
    /// Any other expression, with the variables it reads in order of their positions, and whether it may need a
    /// separate stack because of its depth.
    Filter { filter: Box<Filter<Kind>>, variables: Vec<String>, deep: bool },
}

impl fmt::Debug for Program {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_tuple("Program").field(&self.text).finish()
    }
}

impl Program {
    /// Compiles an expression without its `${ }`.
    pub fn compile<'a>(text: &str, names: impl Into<Names<'a>>) -> Result<Self, ExpressionError> {
        Self::compile_reshaped(text, names.into(), |term| term)
    }

    /// Compiles what `reshape` makes of an expression.
    pub(super) fn compile_reshaped(text: &str, names: Names<'_>, reshape: Reshape) -> Result<Self, ExpressionError> {
        if text.len() > EXPRESSION_BYTES_MAX {
            return Err(ExpressionError::Malformed(Malformation::TooLong));
        }

        let compile = || contained(|| Self::compile_here(text, names, reshape), |failure| Err(failure.into()));
        if openings(text)? <= SHALLOW_MAX {
            return compile();
        }
        on_big_stack(compile).map_err(|error| no_thread(&error))?
    }

    fn compile_here(text: &str, names: Names<'_>, reshape: Reshape) -> Result<Self, ExpressionError> {
        let is_exact = Semantics::of(names.interpreter).exact_jq;
        // The tokens as written give the better message for an error.
        let mut term = parse(text, |tokens| tokens)?;
        if is_exact && text.contains('%') {
            term = parse(text, rewrite::mark_remainders)?;
        }

        let is_strict = names.rules == ValueRules::Strict;
        let is_path = matches!(term, Term::Path(..));
        let term = reshape(if is_strict { strict::with_checked_conditions(term) } else { term });
        let (code, interpreter) = match keys_of(&term, names.variables) {
            Some(code) => (code, 1),
            None => compile_filter(text, term, names)?,
        };
        let takes_large_data = Semantics::of(names.interpreter).large_data;
        Ok(Self { text: text.to_owned(), code, interpreter, takes_large_data, is_exact, is_strict, is_path })
    }

    /// An expression that contains only the secret at `keys`.
    pub fn of_secret(keys: Vec<String>) -> Self {
        Self {
            text: "$secrets".to_owned(),
            code: Code::Keys { variable: Some("secrets".to_owned()), keys },
            interpreter: 1,
            takes_large_data: false,
            is_exact: false,
            is_strict: false,
            is_path: true,
        }
    }

    /// The name of a secret and the keys to a part of it, if the expression contains nothing else.
    pub fn secret(&self) -> Option<&[String]> {
        match &self.code {
            Code::Keys { variable: Some(name), keys } if name == "secrets" && !keys.is_empty() => Some(keys),
            _ => None,
        }
    }

    /// The oldest interpreter version that knows all functions of the expression.
    pub(crate) fn interpreter(&self) -> u32 {
        self.interpreter
    }

    /// The expression as written in the file.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Evaluates the expression on `input` at the recorded time. `variable` returns the value of each variable. The
    /// steps count towards the budget of the event ([`super::begin_event`]).
    pub fn evaluate(&self, input: &Val, variable: &dyn Fn(&str) -> Val, now_ms: u64) -> Result<Val, EvaluationError> {
        self.evaluate_for(Demand::Any, input, variable, now_ms)
    }

    /// As [`Self::evaluate`], for a place with this `demand`.
    pub(super) fn evaluate_for(
        &self,
        demand: Demand,
        input: &Val,
        variable: &dyn Fn(&str) -> Val,
        now_ms: u64,
    ) -> Result<Val, EvaluationError> {
        let (filter, variables, deep) = match &self.code {
            Code::Keys { variable: name, keys } => {
                let start = name.as_deref().map_or_else(|| input.clone(), variable);
                let value = follow(start.clone(), keys)?;
                // A filter's input is the event, which may lack anything.
                let is_own = name.is_some() || demand != Demand::Expected;
                let is_missing = matches!(value, Val::Null) && is_own && lacks(&start, keys);
                let Some(mistake) = demand.mistake(&value, is_missing).filter(|_| self.is_strict) else {
                    return Ok(value);
                };
                let lookups = Lookups::of(|| drop(follow(start, keys)));
                return Err(EvaluationError::Mistake(strict::explain(&mistake, &lookups, &self.text, input, variable)));
            }
            Code::Filter { filter, variables, deep } => (filter, variables, *deep),
        };

        let values: Vec<Val> = variables.iter().map(|name| variable(name)).collect();
        let data_bytes = values.iter().map(Val::bytes).fold(input.bytes(), u64::saturating_add);
        let budget = if self.takes_large_data { Budget::for_data(data_bytes) } else { Budget::LEAST };
        meter::admit_evaluation(budget).map_err(exceeded)?;
        let evaluation = Evaluation { program: self, filter, input, demand, budget, now_ms };
        let evaluated = on_its_stack(deep, || evaluation.run(values))?;
        meter::add_to_event(evaluated.usage);
        meter::note_rounding(evaluated.has_rounded);
        let Some(mistake) = evaluated.mistake else { return evaluated.result };

        let values: Vec<Val> = variables.iter().map(|name| variable(name)).collect();
        let lookups = on_its_stack(deep, || Lookups::of(|| drop(evaluation.run(values))))?;
        Err(EvaluationError::Mistake(strict::explain(&mistake, &lookups, &self.text, input, variable)))
    }
}

/// One evaluation of a filter.
struct Evaluation<'a> {
    program: &'a Program,
    filter: &'a Filter<Kind>,
    input: &'a Val,
    demand: Demand,
    budget: Budget,
    now_ms: u64,
}

struct Evaluated {
    result: Result<Val, EvaluationError>,
    /// What makes the result invalid, or is the cause of its error.
    mistake: Option<Mistake>,
    usage: meter::Usage,
    has_rounded: bool,
}

impl Evaluation<'_> {
    /// Runs on this thread, with these `values` of the variables.
    fn run(&self, values: Vec<Val>) -> Evaluated {
        let Program { is_exact, is_strict, is_path, .. } = *self.program;
        meter::begin(self.now_ms, self.budget, is_exact);
        let failed = |failure| (Err(EvaluationError::Engine(failure)), meter::Usage::default());
        let work = || contained(|| run(self.filter, self.input, values), failed);
        let ((result, usage), noted) = strict::watching(is_strict, work);

        let has_stopped = meter::reached() == Some(Limit::Mistake);
        let mistake = match &result {
            Ok(value) => {
                let is_missing = is_path && self.demand == Demand::Parameter && matches!(value, Val::Null);
                self.demand.mistake(value, is_missing).filter(|_| is_strict)
            }
            Err(error) => {
                // An error of jaq is only a text.
                let is_arithmetic =
                    matches!(error, EvaluationError::Raised(text) if text.starts_with("cannot calculate"));
                noted.filter(|_| has_stopped || is_arithmetic)
            }
        };
        if has_stopped {
            // Otherwise all values would count as equal until the next evaluation.
            meter::begin(self.now_ms, self.budget, is_exact);
        }
        Evaluated { result, mistake, usage, has_rounded: meter::take_rounding() }
    }
}

/// Runs `work` here, or on a separate stack if its expression is `deep`.
fn on_its_stack<T: Send>(deep: bool, work: impl FnOnce() -> T + Send) -> Result<T, EngineFailure> {
    if !deep {
        return Ok(work());
    }
    let signal = Interrupt::of_thread();
    on_big_stack(|| signal.watch(work)).map_err(|error| no_thread(&error))
}

/// Whether one of `keys` is missing on the way from `value`.
fn lacks(value: &Val, keys: &[String]) -> bool {
    keys.iter().try_fold(value, |value, key| value.get(key)).is_none()
}

fn no_thread(error: &std::io::Error) -> EngineFailure {
    EngineFailure::NoThread(error.to_string())
}

/// The message has the budget of this thread, so it is written at once.
fn exceeded(limit: Limit) -> EvaluationError {
    EvaluationError::Limit(limit.to_string())
}

/// Runs `work` and converts a panic of the engine to an error. A single bad expression must not stop the robot, and it
/// fails in the same way on a replay.
fn contained<T>(work: impl FnOnce() -> T, failed: impl FnOnce(EngineFailure) -> T) -> T {
    std::panic::catch_unwind(std::panic::AssertUnwindSafe(work)).unwrap_or_else(|_| failed(EngineFailure::Panic))
}

/// The first output of a filter, and what it has used of its budget.
fn run(filter: &Filter<Kind>, input: &Val, values: Vec<Val>) -> (Result<Val, EvaluationError>, meter::Usage) {
    let context = Ctx::<Kind>::new(&filter.lut, Vars::new(values));
    let mut outputs = filter.id.run((context, input.clone()));
    let mut first = outputs.next();
    if strict::is_strict() && matches!(first, Some(Ok(_))) {
        match outputs.next() {
            Some(Ok(_)) => drop(strict::refuse(Mistake::SeveralResults)),
            Some(failure) => first = Some(failure),
            None => {}
        }
    }
    let result = match (meter::reached(), first) {
        (Some(limit), _) => Err(exceeded(limit)),
        (None, None) => Ok(Val::Null),
        (None, Some(Ok(value))) if value.bytes() > meter::budget().result_bytes => Err(exceeded(Limit::ResultSize)),
        (None, Some(Ok(value))) => Ok(value),
        (None, Some(Err(exception))) => Err(EvaluationError::Raised(match exception.get_err() {
            Ok(error) => message_of(error),
            Err(_) => "the expression breaks out of itself".to_owned(),
        })),
    };
    (result, meter::usage())
}

/// An upper bound for the parser's depth on a text. Computing it needs no stack.
fn openings(text: &str) -> Result<usize, ExpressionError> {
    let (mut openings, mut brackets, mut deepest) = (0, 0_usize, 0);
    for byte in text.bytes() {
        match byte {
            b'(' | b'[' | b'{' => brackets += 1,
            b')' | b']' | b'}' => brackets = brackets.saturating_sub(1),
            b'-' | b'|' | b'/' | b'=' | b',' | b'+' => openings += 1,
            _ => {}
        }
        deepest = deepest.max(brackets);
    }
    let words = text.split(|character: char| !character.is_alphanumeric() && character != '_');
    let prefixes = ["try", "if", "elif", "def", "label", "reduce", "foreach", "as", "and", "or"];
    openings += words.filter(|word| prefixes.contains(word)).count();
    if deepest > BRACKETS_MAX || openings > OPENINGS_MAX {
        return Err(super::instrument::too_deep());
    }
    Ok(openings + deepest)
}

/// The message of an error: its text, or its value as JSON.
fn message_of(error: jaq_core::Error<Val>) -> String {
    let value = error.into_val();
    match value.as_text() {
        Some(text) => cut(text, MESSAGE_BYTES_MAX).to_owned(),
        None => value.to_string(),
    }
}

fn follow(mut value: Val, keys: &[String]) -> Result<Val, EvaluationError> {
    for key in keys {
        value = match value {
            Val::Null => return Ok(Val::Null),
            Val::Obj(_) => value.member(key),
            other => {
                let message = format!("cannot index {other} with {}", Val::text(key.as_str()));
                return Err(EvaluationError::Raised(message));
            }
        };
    }
    Ok(value)
}

/// Parses the tokens of `text` after `prepare` has changed them.
fn parse<'s>(text: &'s str, prepare: fn(Tokens<'s>) -> Tokens<'s>) -> Result<Term<&'s str>, ExpressionError> {
    let failed = |expected: &str, found: &str| {
        let end = text.len() - found.len().min(text.len());
        let start = (found.as_ptr() as usize).checked_sub(text.as_ptr() as usize);
        let offset = start.filter(|offset| *offset <= text.len()).unwrap_or(end);
        ExpressionError::Malformed(Malformation::Syntax {
            offset,
            expected: expected.to_owned(),
            excerpt: cut(text.get(offset..).unwrap_or_default(), 20).to_owned(),
            correction: correction(text, offset),
        })
    };
    let tokens = Lexer::new(text).lex().map(prepare).map_err(|errors| match errors.first() {
        Some((expected, found)) => failed(expected.as_str(), found),
        None => ExpressionError::Malformed(Malformation::Unreadable),
    })?;
    Parser::new(&tokens).parse(|parser| parser.term()).map_err(|errors| match errors.first() {
        Some((expected, found)) => failed(expected.as_str(), found.map_or(&text[text.len()..], |token| token.as_str())),
        None => ExpressionError::Malformed(Malformation::Unreadable),
    })
}

/// Symbols of other languages and the way to write them in jq.
const FOREIGN_SYMBOLS: [(&str, &str); 7] = [
    ("&&", "`and`"),
    ("||", "`or`"),
    ("===", "`==`"),
    ("!==", "`!=`"),
    ("??", "`//`"),
    ("!", "`| not` after the condition"),
    ("'", "double quotes"),
];

/// How to write what another language has at `offset`, or just before it, in jq; empty if it is not known.
fn correction(text: &str, offset: usize) -> String {
    let is_symbol = |character: char| "&|=!?'".contains(character);
    let (before, after) = text.split_at_checked(offset).unwrap_or((text, ""));
    if after.starts_with('.') && before.ends_with('$') {
        return "; write `.` instead of `$.`".to_owned();
    }
    if after.starts_with(['.', '$']) && before.trim() == "{" {
        return "; write `${ }` with single braces".to_owned();
    }
    let before = if after.starts_with(is_symbol) { before } else { before.trim_end() };
    let start = before.trim_end_matches(is_symbol).len();
    let symbols = text[start..].split(|character: char| !is_symbol(character)).next();
    let known = FOREIGN_SYMBOLS.iter().find(|(foreign, _)| symbols == Some(*foreign));
    known.map_or_else(String::new, |(foreign, jq)| format!("; write {jq} instead of `{foreign}`"))
}

/// The term of an expression, bare or in `${ }`, unless it is invalid or too deep for the caller's stack.
pub(super) fn shallow_term(text: &str) -> Option<Term<&str>> {
    let text = super::expression_body(text).unwrap_or(text);
    openings(text).ok().filter(|openings| *openings <= SHALLOW_MAX).and_then(|_| parse(text, |tokens| tokens).ok())
}

/// What `examine` finds in the term of an expression, bare or in `${ }`. A deep one gets a separate stack.
///
/// `None` where [`Program::compile`] reports an error.
pub(super) fn inspect<'s, T: Send>(text: &'s str, examine: impl FnOnce(&Term<&'s str>) -> T + Send) -> Option<T> {
    let text = super::expression_body(text).unwrap_or(text);
    if text.len() > EXPRESSION_BYTES_MAX {
        return None;
    }

    let work = move || parse(text, |tokens| tokens).ok().as_ref().map(examine);
    if openings(text).ok()? <= SHALLOW_MAX { work() } else { on_big_stack(work).ok()? }
}

/// The keys of `.a.b`, `$x.a` or `.`, if the term contains nothing else.
fn keys_of(term: &Term<&str>, variables: &[&str]) -> Option<Code> {
    let (head, parts) = match term {
        Term::Path(head, path) => (&**head, path.0.as_slice()),
        head => (head, &[][..]),
    };
    let variable = match head {
        Term::Id => None,
        Term::Var(name) => {
            let name = name.strip_prefix('$')?;
            Some(variables.iter().find(|known| **known == name)?.to_string())
        }
        _ => return None,
    };
    let key = |(part, opt): &(Part<Term<&str>>, Opt)| match (part, opt) {
        (Part::Index(Term::Str(None, text)), Opt::Essential) => match text.as_slice() {
            [StrPart::Str(key)] => Some((*key).to_owned()),
            _ => None,
        },
        _ => None,
    };
    Some(Code::Keys { variable, keys: parts.iter().map(key).collect::<Option<_>>()? })
}

/// Compiles a filter. Also returns the oldest interpreter version that knows its functions.
fn compile_filter<'s>(text: &'s str, term: Term<&'s str>, names: Names<'s>) -> Result<(Code, u32), ExpressionError> {
    let (variables, library) = (names.variables, Library::of(names.interpreter));
    let origin = if names.rules == ValueRules::Strict { Origin::StrictAuthor } else { Origin::Author };
    let mut instrument = Instrument::new(origin, Semantics::of(names.interpreter).exact_jq);
    let (body, height) = instrument.term(term)?;
    let Instrument { called, variables: read, .. } = instrument;
    for (name, arity) in &called {
        if !library.knows((name, *arity)) {
            return Err(unknown_function(library, name, *arity));
        }
    }
    let read: Vec<&'s str> = variables.iter().copied().filter(|name| mentions(&read, name)).collect();
    let globals: Vec<String> = read.iter().map(|name| format!("${name}")).collect();
    let library::Needed { definitions, functions, recursive } = library.needed(&called);
    let arena = Arena::default();
    let whole = Def { name: MAIN_CODE, args: Vec::new(), body };
    let modules = Loader::new(definitions.into_iter().chain([whole]))
        .load(&arena, File { code: MAIN_CODE, path: () })
        .map_err(|_| ExpressionError::NotLoaded(cut(text, 80).to_owned()))?;
    let filter = Compiler::default()
        .with_funs(functions)
        .with_global_vars(globals.iter().map(String::as_str))
        .compile(modules)
        .map_err(|errors| describe(errors, variables))?;
    let variables = read.into_iter().map(str::to_owned).collect();
    let knows_all = |version: &u32| {
        called.iter().all(|call| rewrite::FUNCTIONS.contains(&call.0) || Library::of(*version).knows(*call))
    };
    let earlier = [1, Feature::JqFunctions.interpreter(), Feature::ExactJqFunctions.interpreter()];
    let interpreter = earlier.into_iter().find(knows_all).unwrap_or(Feature::Values.interpreter());
    let deep = recursive || height > SHALLOW_MAX;
    Ok((Code::Filter { filter: Box::new(filter), variables, deep }, interpreter))
}

fn mentions(read: &BTreeSet<&str>, name: &str) -> bool {
    read.iter().any(|variable| variable.strip_prefix('$') == Some(name))
}

fn unknown_function(library: &Library, name: &str, arity: usize) -> ExpressionError {
    let known = library.arities(name);
    if library::reads_machine(name) {
        return ExpressionError::MachineFunction(name.to_owned());
    }
    if known.is_empty() {
        return ExpressionError::UnknownFunction(name.to_owned());
    }
    ExpressionError::ArgumentCount { function: name.to_owned(), expected: known.into_iter().collect(), given: arity }
}

fn describe(errors: jaq_core::compile::Errors<&str, ()>, variables: &[&str]) -> ExpressionError {
    let undefined = errors.into_iter().flat_map(|(_, undefined)| undefined).next();
    match undefined {
        Some((name, jaq_core::compile::Undefined::Var)) => {
            let known = variables.iter().map(|name| format!("${name}")).collect();
            ExpressionError::UnknownVariable { name: name.to_owned(), known }
        }
        Some((name, kind)) => ExpressionError::Undefined { what: kind.as_str(), name: name.to_owned() },
        None => ExpressionError::NotCompiled,
    }
}
