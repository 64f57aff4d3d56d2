//! Workflows as code: the two packages, and one set of scenarios that runs in Python and in TypeScript on real nodes.
//!
//! `code/workflows` has each workflow file in both languages. Their steps report to a recorder outside the fleet.

/// Makes the tests `SCENARIO::python` and `SCENARIO::typescript` from a function that takes the language.
macro_rules! in_each_language {
    (#[$ignored:meta] $scenario:ident) => {
        mod $scenario {
            use crate::code::language::Language;

            #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
            #[$ignored]
            async fn python() {
                super::$scenario(Language::Python).await;
            }

            #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
            #[$ignored]
            async fn typescript() {
                super::$scenario(Language::TypeScript).await;
            }
        }
    };
}

mod archives;
mod cleanup;
mod continuing;
mod failures;
mod fleet;
mod guides;
mod integration;
mod kills;
mod language;
mod libraries;
mod long_jobs;
mod packages;
mod processes;
pub(crate) mod programs;
mod projects;
mod races;
mod samples;
mod versions;
mod wording;
