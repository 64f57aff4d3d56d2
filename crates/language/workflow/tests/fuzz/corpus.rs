//! Stores inputs and searches for new ones.
//!
//! The search needs no instrumented code. An input counts as new if its messages or results, without names and numbers,
//! have not occurred before. Such an input is mutated further in the same run; with `FLEET_KEEP_CORPUS=1` it is also
//! added to the file.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use fleet_workflow::machine::on_big_stack;
use proptest::collection::vec;
use proptest::prelude::{ProptestConfig, any};
use proptest::sample::Index;
use proptest::test_runner::{RngAlgorithm, TestCaseError, TestError, TestRng, TestRunner};

/// A change of an input: its position, the number of bytes to remove, and the piece to insert.
pub(crate) type Edit = (Index, u8, Index);

/// A subject of fuzzing.
pub(crate) struct Target {
    /// The name of its file in `tests/corpus`.
    pub(crate) name: &'static str,
    /// Initial inputs, in addition to the stored ones.
    pub(crate) first: Vec<String>,
    /// Mutates an input.
    pub(crate) change: fn(&str, &[Edit]) -> String,
    /// Runs an input. Returns its result in general terms, or an error if the result is wrong.
    pub(crate) judge: fn(&str) -> Result<String, String>,
}

/// Maximum length of a stored input in bytes.
const KEPT_BYTES_MAX: usize = 3_000;
/// Maximum number of stored inputs per target.
const KEPT_MAX: usize = 150;
const CASES_A_ROUND: u32 = 64;
const SEED: u64 = 0x5eed_0003;

fn file(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/corpus").join(format!("{name}.jsonl"))
}

fn size<T>(small: T, ci: T, long: T) -> T {
    match std::env::var("FLEET_TEST_SIZE").as_deref() {
        Ok("ci") => ci,
        Ok("long") => long,
        _ => small,
    }
}

/// The seed. Regular runs always use the same one, long runs a new one.
#[expect(clippy::disallowed_methods, reason = "a long run uses new random input")]
fn seed() -> u64 {
    let given = std::env::var("FLEET_SEED").ok().map(|text| text.parse().expect("FLEET_SEED is a number"));
    let fresh = || std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).expect("after 1970").as_secs();
    given.unwrap_or_else(|| size(SEED, SEED, fresh()))
}

impl Target {
    /// Replays the stored inputs, then searches for more within the time for this test size.
    pub(crate) fn fuzz(self) {
        on_big_stack(|| self.search()).expect("a thread can be started");
    }

    #[expect(clippy::disallowed_methods, reason = "fuzzing has a time limit")]
    fn search(&self) {
        let kept = self.kept();
        let mut known = BTreeSet::new();
        for input in kept.iter().chain(&self.first) {
            let verdict = (self.judge)(input).unwrap_or_else(|why| panic!("{}: {why}\n{input}", self.name));
            known.insert(verdict);
        }
        let (count, seed) = (kept.len(), seed());
        let mut inputs = [kept, self.first.clone()].concat();
        let deadline = Instant::now() + size(Duration::from_secs(2), Duration::from_secs(18), Duration::from_secs(600));
        let mut rounds: u64 = 0;
        while Instant::now() < deadline {
            inputs.extend(self.round(seed.wrapping_add(rounds), &inputs, &mut known));
            rounds += 1;
        }
        let cases = rounds * u64::from(CASES_A_ROUND);
        println!("{}: {cases} inputs, {} with new results, {count} kept, seed {seed}", self.name, inputs.len() - count);
        if std::env::var_os("FLEET_KEEP_CORPUS").is_some() {
            self.keep(&inputs);
        }
    }

    /// Tries some inputs and returns those with new results.
    fn round(&self, seed: u64, inputs: &[String], known: &mut BTreeSet<String>) -> Vec<String> {
        let mut random = [0; 32];
        random[..8].copy_from_slice(&seed.to_le_bytes());
        let config = ProptestConfig { cases: CASES_A_ROUND, failure_persistence: None, ..ProptestConfig::default() };
        let mut runner = TestRunner::new_with_rng(config, TestRng::from_seed(RngAlgorithm::ChaCha, &random));
        let (found, known) = (RefCell::new(Vec::new()), RefCell::new(known));
        let make = |(start, edits): &(Index, Vec<Edit>)| (self.change)(&inputs[start.index(inputs.len())], edits);
        let strategy = (any::<Index>(), vec((any::<Index>(), 0_u8..12, any::<Index>()), 1..6));
        let ended = runner.run(&strategy, |choice| {
            let input = make(&choice);
            let verdict = (self.judge)(&input).map_err(TestCaseError::fail)?;
            if known.borrow_mut().insert(verdict) {
                found.borrow_mut().push(input);
            }
            Ok(())
        });
        match ended {
            Ok(()) => found.into_inner(),
            Err(TestError::Fail(why, choice)) => panic!("{}: {why}\nof this input:\n{}", self.name, make(&choice)),
            Err(TestError::Abort(why)) => panic!("{}: {why}", self.name),
        }
    }

    fn kept(&self) -> Vec<String> {
        let text = fs::read_to_string(file(self.name)).unwrap_or_default();
        text.lines().map(|line| serde_json::from_str(line).expect("each line is a JSON string")).collect()
    }

    /// Stores short inputs, each with a result that none of the previous ones has.
    fn keep(&self, inputs: &[String]) {
        let mut known = BTreeSet::new();
        let mut sorted: Vec<&String> = inputs.iter().filter(|input| input.len() <= KEPT_BYTES_MAX).collect();
        sorted.sort_by_key(|input| (input.len(), *input));
        sorted.retain(|input| (self.judge)(input).is_ok_and(|verdict| known.insert(verdict)));
        // If there are too many, keep some of each length.
        let every = sorted.len().div_ceil(KEPT_MAX).max(1);
        let lines =
            sorted.into_iter().step_by(every).map(|input| serde_json::to_string(input).expect("text is JSON") + "\n");
        let path = file(self.name);
        fs::create_dir_all(path.parent().expect("it is in a folder")).expect("the folder can be made");
        fs::write(path, lines.collect::<String>()).expect("the file can be written");
    }
}

/// Replaces parts of a text.
pub(crate) fn splice(text: &str, edits: &[Edit], pieces: &[&str]) -> String {
    let mut text = text.to_owned();
    for (place, removed, piece) in edits {
        let places: Vec<usize> = text.char_indices().map(|(index, _)| index).chain([text.len()]).collect();
        let start = place.index(places.len());
        let end = (start + usize::from(*removed)).min(places.len() - 1);
        text.replace_range(places[start]..places[end], pieces[piece.index(pieces.len())]);
    }
    text
}

/// Removes names and numbers from a message.
pub(crate) fn in_general(message: &str) -> String {
    let mut general = String::new();
    for (index, part) in message.split('`').enumerate() {
        general.push_str(if index % 2 == 0 { part } else { "`" });
    }
    let plain = |character: char| !character.is_ascii_digit();
    general.chars().filter(|character| plain(*character)).take(100).collect()
}
