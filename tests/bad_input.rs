//! Guarantee 10, end to end: malformed files, inputs, requests, packets, certificates, tokens and credentials against a
//! real node, one row each. Each row must get its own clear error and leave the fleet unchanged.
//!
//! `crates/language/workflow/tests/refused` has the documents that the language refuses. Here it is enough that each kind of
//! refusal reaches the sender.

mod certificates;
mod credentials;
mod events;
mod files;
mod fixture;
mod flags;
mod joining;
mod packets;
mod requests;
mod wire;

use fixture::Fixture;

/// Fewer rows mean that a table was not run.
const ROWS_MIN: usize = 60;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_bad_input_gets_its_own_error() {
    let mut fixture = Fixture::build().await;
    files::check(&mut fixture).await;
    flags::check(&mut fixture).await;
    credentials::check(&mut fixture).await;
    requests::check(&mut fixture).await;
    joining::check(&mut fixture).await;
    certificates::check(&mut fixture).await;
    wire::check(&mut fixture).await;
    events::check(&mut fixture).await;
    packets::check(&mut fixture).await;
    let rows = fixture.finish().await;
    assert!(rows >= ROWS_MIN, "only {rows} rows");
}
