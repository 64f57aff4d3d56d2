//! Writes random expressions by the rules in `tests/jq/grammar.tsv`.
//!
//! Most operands have the type that their operation needs, so that most expressions have a result. A few have any type,
//! because jq and Fleet must also fail for the same operands.

use proptest::prelude::Rng;
use proptest::test_runner::{RngAlgorithm, TestRng};

use super::real_jq::Case;

const GRAMMAR: &str = include_str!("../jq/grammar.tsv");

const INPUTS: [&str; 2] = [
    r#"{"n":17,"zero":0,"price":19.99,"s":"a1 b2, Ccc","yes":true,"a":[4,1,4,9],"o":{"b":{"c":1},"a":[2]},"mixed":[null,"x",1.5,[1],{"a":false}],"rows":[{"k":"b","n":3},{"k":"a","n":5},{"k":"b","n":1}]}"#,
    r#"{"n":-40,"zero":0,"price":0.00005,"s":"Zoë\nb","yes":false,"a":[2],"o":{"z":null},"mixed":[true,"",0],"rows":[{"k":null,"n":0.5},{"k":"1","n":0.5}]}"#,
];

/// The kinds that stand for one value. Each may be replaced by any value.
const VALUE_KINDS: [&str; 6] = ["n", "s", "b", "a", "r", "o"];

struct Generator {
    random: TestRng,
    rules: Vec<(&'static str, &'static str)>,
}

/// The same `seed` always gives the same cases.
pub(super) fn cases(seed: u64, count: usize) -> Vec<Case> {
    let random = TestRng::from_seed(RngAlgorithm::ChaCha, &seed.to_le_bytes().repeat(4));
    let rules = GRAMMAR.lines().filter(|line| !line.starts_with('#')).map(|line| line.split_once('\t').expect(line));
    let mut generator = Generator { random, rules: rules.collect() };

    let case = |number: usize| {
        let kind = ["n", "n", "s", "s", "b", "a", "r", "o", "o", "v", "g"][number % 11];
        let program = format!(". as $d | {}", generator.expand(kind, 1 + number % 3));
        Case { program, input: INPUTS[generator.below(INPUTS.len())].to_owned() }
    };
    (0..count).map(case).collect()
}

impl Generator {
    fn below(&mut self, limit: usize) -> usize {
        self.random.next_u32() as usize % limit
    }

    /// A text of this kind, with at most `depth` levels of recursive rules.
    fn expand(&mut self, kind: &str, depth: usize) -> String {
        let kind = match (kind, depth) {
            ("v", 0) => ["N", "S", "B", "A", "O", "V"][self.below(6)].to_owned(),
            (_, 0) => kind.to_uppercase(),
            _ => kind.to_owned(),
        };
        let texts: Vec<&str> = self.rules.iter().filter(|rule| rule.0 == kind).map(|rule| rule.1).collect();
        let mut parts = texts[self.below(texts.len())].split('«');

        let mut text = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let (inner, rest) = part.split_once('»').expect(part);
            let inner = if VALUE_KINDS.contains(&inner) && self.below(12) == 0 { "v" } else { inner };
            let inner_depth = if self.below(3) == 0 { 0 } else { depth.saturating_sub(1) };
            text.push_str(&self.expand(inner, inner_depth));
            text.push_str(rest);
        }
        text
    }
}
