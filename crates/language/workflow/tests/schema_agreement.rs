//! Compares our validator with the published schema of the DSL. Valid documents are mutated, and both must agree on
//! every mutant except for the listed differences. `FLEET_SWF_SCHEMA` is the schema file. `FLEET_TEST_SIZE=ci` checks
//! more than 20,000 mutants, plain `cargo test` a twentieth of them.

use std::collections::BTreeMap;
use std::fs;

use crate::exceptions::{STRICTER, Stricter};
use crate::kit::feature::own_features;
use crate::mutation::{Numbers, Parts, documents, mutate};
use serde_json::Value;

const SEED: u64 = 0x5eed_0001;
/// The number of mutants for each document that covers much of the language, and for each scenario.
const MUTANTS: (usize, usize) = (800, 40);
/// The factor by which plain `cargo test` reduces the number of mutants.
const LESS: usize = 20;

/// The problems that our validator finds.
fn ours(document: &Value) -> Vec<fleet_workflow::Problem> {
    fleet_workflow::parse(document.to_string().as_bytes()).err().unwrap_or_default()
}

fn is_stated(problem: &fleet_workflow::Problem) -> bool {
    let fits = |known: &Stricter| problem.pointer.contains(known.pointer) && problem.message.contains(known.message);
    STRICTER.iter().any(fits)
}

/// A document to mutate.
struct Subject {
    name: String,
    document: Value,
    /// The number of mutants to check.
    mutants: usize,
}

fn subjects() -> Vec<Subject> {
    let less = if matches!(std::env::var("FLEET_TEST_SIZE").as_deref(), Ok("ci" | "long")) { 1 } else { LESS };
    let rich = documents().into_iter().map(|(path, document)| {
        let name = path.display().to_string();
        Subject { name, document, mutants: MUTANTS.0 / less }
    });
    let scenarios = own_features().into_iter().filter(|scenario| scenario.refusal().is_none()).map(|scenario| {
        let tree = fleet_workflow::source::parse(scenario.definition().as_bytes()).expect("a tree");
        Subject { name: scenario.title(), document: tree.root.to_value(), mutants: MUTANTS.1 / less }
    });
    rich.chain(scenarios).collect()
}

#[test]
#[ignore = "needs FLEET_SWF_SCHEMA"]
fn validator_agrees_with_the_published_schema() {
    let path = std::env::var_os("FLEET_SWF_SCHEMA").expect("FLEET_SWF_SCHEMA names the published workflow.yaml");
    let schema = fleet_workflow::source::parse(&fs::read(path).unwrap()).unwrap().root.to_value();
    let schema = jsonschema::options().should_validate_formats(true).build(&schema).unwrap();
    let subjects = subjects();
    let parts = Parts::of(subjects.iter().map(|subject| &subject.document));
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let mut all = Judged::default();
    std::thread::scope(|scope| {
        let (subjects, parts, schema) = (&subjects, &parts, &schema);
        let judge_some = |first: usize| {
            move || {
                subjects
                    .iter()
                    .enumerate()
                    .skip(first)
                    .step_by(threads)
                    .map(|each| judge(each, parts, schema))
                    .collect()
            }
        };
        let running: Vec<_> = (0..threads).map(|first| scope.spawn(judge_some(first))).collect();
        for thread in running {
            let judged: Vec<Judged> = thread.join().expect("no document panics");
            judged.into_iter().for_each(|judged| all.add(judged));
        }
    });
    let Judged { counts, mut differences } = all;
    let all: usize = counts.values().sum();
    println!("{all} mutants, seed {SEED:#x}: {counts:?}");
    differences.sort();
    differences.dedup();
    assert!(differences.is_empty(), "{} differences:\n{}", differences.len(), differences.join("\n"));
    assert!(
        counts["both accept"] * 10 > all && counts["both refuse"] * 5 > all,
        "the mutants are one-sided: {counts:?}"
    );
}

/// Whether the problem is in the arguments of a built-in function. The schema does not describe them.
fn is_of_built_in_function(document: &Value, problem: &fleet_workflow::Problem) -> bool {
    let is_approval = |pointer: &str| document.pointer(pointer).is_some_and(|task| task["call"] == "approval");
    let inside = problem.pointer.match_indices("/with").any(|(end, _)| is_approval(&problem.pointer[..end]));
    inside || problem.message.starts_with("`with` is missing") && is_approval(&problem.pointer)
}

/// The results for some mutants.
#[derive(Default)]
struct Judged {
    counts: BTreeMap<&'static str, usize>,
    differences: Vec<String>,
}

impl Judged {
    fn add(&mut self, other: Self) {
        other.counts.into_iter().for_each(|(verdict, count)| *self.counts.entry(verdict).or_default() += count);
        self.differences.extend(other.differences);
    }
}

/// Checks the mutants of one document. They are the same in every run.
fn judge((index, subject): (usize, &Subject), parts: &Parts, schema: &jsonschema::Validator) -> Judged {
    let Subject { name, document, mutants } = subject;
    assert_eq!(ours(document), [], "{name}");
    assert!(schema.is_valid(document), "{name} is not valid for the schema");
    let mut numbers = Numbers(SEED + index as u64);
    let mut judged = Judged::default();
    for _ in 0..*mutants {
        let mut mutant = document.clone();
        mutate(&mut mutant, parts, &mut numbers);
        let problems = ours(&mutant);
        let is_known =
            |problem: &fleet_workflow::Problem| is_stated(problem) || is_of_built_in_function(&mutant, problem);
        let verdict = match (problems.is_empty(), schema.is_valid(&mutant)) {
            (true, true) => "both accept",
            (false, false) => "both refuse",
            (false, true) if problems.iter().all(is_known) => "only we refuse, as stated",
            (false, true) => {
                let problem = problems.iter().find(|problem| !is_known(problem)).expect("not all are stated");
                judged.differences.push(format!("{name}: only we refuse: {problem}"));
                "different"
            }
            (true, false) => {
                let changed = first_difference(document, &mutant, "");
                judged.differences.push(format!("{name}: only the schema refuses: {changed}"));
                "different"
            }
        };
        *judged.counts.entry(verdict).or_default() += 1;
    }
    judged
}

/// The first difference between a document and its mutant.
fn first_difference(document: &Value, mutant: &Value, at: &str) -> String {
    match (document, mutant) {
        (Value::Object(left), Value::Object(right)) if left.keys().eq(right.keys()) => left
            .iter()
            .find(|(key, value)| right.get(*key) != Some(value))
            .map(|(key, value)| first_difference(value, &right[key], &format!("{at}/{key}")))
            .unwrap_or_default(),
        (Value::Array(left), Value::Array(right)) if left.len() == right.len() => left
            .iter()
            .zip(right)
            .enumerate()
            .find(|(_, (left, right))| left != right)
            .map(|(index, (left, right))| first_difference(left, right, &format!("{at}/{index}")))
            .unwrap_or_default(),
        _ => format!("{at}: {mutant}"),
    }
}
