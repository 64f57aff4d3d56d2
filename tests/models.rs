//! The connector `llm`, against a mock and against llama.cpp. The cases are the Python files in `tests/models`, and run in a
//! network namespace that has only loopback.

use std::process::Command;

use crate::connectors::run_isolated;
use crate::harness::tool::Output;
use crate::operator::manual::follow_with;

#[test]
#[ignore = "slow: runs many jobs; needs root and the packages of .ci/install"]
fn operations_agree_with_the_types_of_openai() {
    run_isolated("tests/models", &["test_mock"]);
}

#[test]
#[ignore = "needs root and the packages of .ci/install"]
fn operations_follow_the_rules_of_each_provider() {
    run_isolated("tests/models", &["test_providers", "test_ollama"]);
}

#[test]
#[ignore = "slow: needs root and micromamba, and installs llama.cpp and a model"]
fn operations_work_with_llama_cpp() {
    let installation = Output::from(Command::new("tests/models/install").output().expect("bash can be started"));
    assert_eq!(installation.code, Some(0), "{}\n{}", installation.stdout, installation.stderr);

    run_isolated("tests/models", &["test_llama"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn guide_to_language_models_works_as_printed() {
    let programs = std::env::var("PATH").expect("it is set");
    follow_with("manual-models", "docs/guides/language-models.md", &programs).await;
}
