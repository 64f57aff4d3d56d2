//! The result of a check, for all kinds: `doctor`, `node verify`, `/health`, checklists and the findings of reports. Pure.
//!
//! Code decides with a [`Verdict`]. Its word appears only in messages and documents. The crate `checks` has most of the
//! checks themselves.

use std::cmp::Reverse;

use crate::pb::v1;

/// The finding of a report whose totals may lack jobs.
pub const JOB_COUNTS: &str = "job counts";
/// The finding of a report whose figures by workflow lack jobs.
pub const WORKFLOW_FIGURES: &str = "workflow figures";

/// How a check has ended, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// There is no problem.
    Ok,
    /// A person must decide. Only checklists have this verdict.
    Manual,
    /// Something needs attention.
    Warn,
    /// Something does not work.
    Fail,
}

impl Verdict {
    /// Its word in messages and documents.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Manual => "manual",
            Self::Warn => "warn",
            Self::Fail => "fail",
        }
    }

    /// The verdict with this `word`. An unknown word of a later release is a warning, so that it hides no problem.
    pub fn named(word: &str) -> Self {
        [Self::Ok, Self::Manual, Self::Fail].into_iter().find(|known| known.as_str() == word).unwrap_or(Self::Warn)
    }
}

/// The result of a check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Check {
    /// Its name. Programs and checklists select checks by it, so a released name stays.
    pub name: String,
    /// The node that it concerns; empty for the whole site.
    pub node: String,
    /// How it has ended.
    pub verdict: Verdict,
    /// What it has found.
    pub detail: String,
    /// What to do about a problem. The message of a check that is ok omits it.
    pub next_step: String,
}

impl Check {
    /// A check without a node.
    pub fn new(name: &str, verdict: Verdict, detail: impl Into<String>, next_step: &str) -> Self {
        Self { name: name.into(), node: String::new(), verdict, detail: detail.into(), next_step: next_step.into() }
    }

    /// A check that has found no problem.
    pub fn ok(name: &str, detail: impl Into<String>) -> Self {
        Self::new(name, Verdict::Ok, detail, "")
    }

    /// A warning.
    pub fn warn(name: &str, detail: impl Into<String>, next_step: &str) -> Self {
        Self::new(name, Verdict::Warn, detail, next_step)
    }

    /// A failure.
    pub fn fail(name: &str, detail: impl Into<String>, next_step: &str) -> Self {
        Self::new(name, Verdict::Fail, detail, next_step)
    }

    /// A check that warns if `has_problem`, with the same `detail` in both cases.
    pub fn warn_if(has_problem: bool, name: &str, detail: impl Into<String>, next_step: &str) -> Self {
        Self::new(name, if has_problem { Verdict::Warn } else { Verdict::Ok }, detail, next_step)
    }

    /// The same check about `node`.
    #[must_use]
    pub fn at(self, node: &str) -> Self {
        Self { node: node.to_owned(), ..self }
    }

    /// Whether it has found no problem.
    pub fn is_ok(&self) -> bool {
        self.verdict == Verdict::Ok
    }
}

/// The first of the `checks` with the worst verdict.
pub fn worst<'a>(checks: impl IntoIterator<Item = &'a Check>) -> Option<&'a Check> {
    checks.into_iter().min_by_key(|check| Reverse(check.verdict))
}

/// The `checks` as messages.
pub fn messages(checks: impl IntoIterator<Item = Check>) -> Vec<v1::Check> {
    let message = |Check { name, node, verdict, detail, next_step }| {
        let next_step = if verdict == Verdict::Ok { String::new() } else { next_step };
        v1::Check { name, node, result: verdict.as_str().to_owned(), detail, next_step }
    };
    checks.into_iter().map(message).collect()
}

impl From<&v1::Check> for Check {
    fn from(check: &v1::Check) -> Self {
        Self::new(&check.name, Verdict::named(&check.result), &check.detail, &check.next_step).at(&check.node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn released_results_pass_through_unchanged() {
        for (result, next_step) in [("ok", ""), ("manual", "Look."), ("warn", "Wait."), ("fail", "Restart.")] {
            let [name, node, result, detail, next_step] = ["disk", "a", result, "found", next_step].map(str::to_owned);
            let message = v1::Check { name, node, result, detail, next_step };
            assert_eq!(messages([Check::from(&message)]), [message]);
        }
    }

    #[test]
    fn unknown_result_is_a_warning() {
        assert_eq!([Verdict::named("skipped"), Verdict::named("")], [Verdict::Warn; 2]);
    }

    #[test]
    fn only_problems_send_a_next_step() {
        let sent = messages([false, true].map(|has_problem| Check::warn_if(has_problem, "disk", "", "Free space.")));
        assert_eq!([&sent[0].next_step, &sent[1].next_step], ["", "Free space."]);
    }

    #[test]
    fn first_check_with_the_worst_verdict_wins() {
        let checks = [Check::ok("a", ""), Check::warn("b", "", ""), Check::fail("c", "", ""), Check::fail("d", "", "")];
        assert_eq!(worst(&checks), Some(&checks[2]));
        assert_eq!(worst(&checks[..2]), Some(&checks[1]));
        assert_eq!(worst(&checks[..0]), None);
    }
}
