//! The rules for new versions of contracts, on a site in memory.

use fleet_site_fixtures::{assert_refused, site};

use super::*;

const WIDE: &str = r#"{"properties":{"id":{}}}"#;
/// It breaks the users of [`WIDE`].
const NARROW: &str = r#"{"properties":{"id":{}},"required":["id"]}"#;

fn version(name: &str, version: &str, schema: &str) -> v1::PublishContractRequest {
    v1::PublishContractRequest {
        name: name.to_owned(),
        version: version.to_owned(),
        schema: schema.to_owned(),
        ..Default::default()
    }
}

async fn listed(schemas: &Schemas, name: &str, version: &str) -> Result<Vec<String>, Error> {
    let request = v1::ListContractsRequest { name: name.to_owned(), version: version.to_owned() };
    Ok(schemas.list(request).await?.contracts.into_iter().map(|contract| contract.version).collect())
}

#[tokio::test]
async fn invalid_contract_is_refused_with_the_reason() {
    let schemas = Schemas::new(site().await);
    for (request, part) in [
        (version("a/b", "1.0.0", WIDE), "the name `a/b`"),
        (version("order", "1.0", WIDE), "`1.0` is not a version"),
        (version("order", "1.0.0+7", WIDE), "`1.0.0+7` is not a version"),
        (version("order", "1.0.0", "{"), "the schema is not JSON"),
        (version("order", "1.0.0", r#"{"type":7}"#), "the schema is not valid at `/type`"),
        (version("order", "1.0.0", &" ".repeat(65_537)), "the limit is 65536"),
        (v1::PublishContractRequest { description: "x".repeat(513), ..version("order", "1.0.0", WIDE) }, "at most 512"),
    ] {
        assert_refused(schemas.publish(request).await, ErrorKind::InvalidInput, part);
    }
}

#[tokio::test]
async fn breaking_change_needs_a_version_that_announces_it() {
    let schemas = Schemas::new(site().await);
    let rows = [
        ("1.0.0", "1.1.0", NARROW, Some("2.0.0")),
        ("1.0.0", "1.0.1", "", Some("2.0.0")),
        ("1.0.0", "2.0.0", NARROW, None),
        ("0.1.0", "0.1.1", NARROW, Some("0.2.0")),
        ("0.1.0", "0.2.0", NARROW, None),
        ("1.0.0-rc.1", "1.0.0-rc.2", NARROW, None),
    ];
    for (row, (old, new, schema, advised)) in rows.into_iter().enumerate() {
        let name = format!("row{row}");
        schemas.publish(version(&name, old, WIDE)).await.unwrap();
        let mut request = version(&name, new, schema);
        if let Some(advised) = advised {
            let refused = schemas.publish(request.clone()).await;
            let error =
                assert_refused(refused, ErrorKind::FailedPrecondition, &format!("breaks users of version {old}"));
            assert!(error.next_step.unwrap().contains(advised), "{old} to {new}");
            request.is_forced = true;
        }
        let contract = schemas.publish(request).await.unwrap();
        assert_eq!((contract.previous.as_str(), contract.breaking_changes.len()), (old, 1), "{old} to {new}");
    }
}

#[tokio::test]
async fn trial_version_hides_no_change_from_a_release() {
    let schemas = Schemas::new(site().await);
    schemas.publish(version("order", "1.0.0", WIDE)).await.unwrap();
    let trial = v1::PublishContractRequest { is_forced: true, ..version("order", "1.1.0-rc.1", NARROW) };
    schemas.publish(trial).await.unwrap();

    let release = schemas.publish(version("order", "1.1.0", NARROW)).await;
    assert_refused(release, ErrorKind::FailedPrecondition, "breaks users of version 1.0.0");
}

#[tokio::test]
async fn lower_version_must_fit_the_next_release() {
    let schemas = Schemas::new(site().await);
    schemas.publish(version("order", "3.2.0", NARROW)).await.unwrap();
    schemas.publish(version("order", "2.1.0", WIDE)).await.unwrap();

    let between = version("order", "3.1.0", WIDE);
    assert_refused(schemas.publish(between.clone()).await, ErrorKind::FailedPrecondition, "version 3.2.0 would break");
    schemas.publish(v1::PublishContractRequest { is_forced: true, ..between }).await.unwrap();
}

#[tokio::test]
async fn version_never_changes_but_its_request_may_repeat() {
    let schemas = Schemas::new(site().await);
    let request =
        |id: &str, number| v1::PublishContractRequest { request_id: id.to_owned(), ..version("order", number, WIDE) };
    let first = schemas.publish(request("one", "1.0.0")).await.unwrap();
    schemas.publish(request("", "1.1.0")).await.unwrap();

    assert_eq!(schemas.publish(request("one", "1.0.0")).await.unwrap(), first);
    for other in [request("two", "1.0.0"), request("", "1.1.0"), version("order", "1.1.0", NARROW)] {
        assert_refused(schemas.publish(other).await, ErrorKind::Conflict, "already has version");
    }
}

#[tokio::test]
async fn dry_run_and_deletion_leave_no_version() {
    let schemas = Schemas::new(site().await);
    schemas.publish(v1::PublishContractRequest { is_dry_run: true, ..version("order", "1.0.0", WIDE) }).await.unwrap();
    schemas.publish(version("order", "1.1.0", WIDE)).await.unwrap();
    let deletion = v1::DeleteContractRequest { name: "order".to_owned(), version: "1.1.0".to_owned() };
    assert_eq!(schemas.delete(deletion.clone()).await.unwrap().schema, WIDE);

    assert_refused(schemas.delete(deletion).await, ErrorKind::NotFound, "contract `order 1.1.0`");
    assert_refused(listed(&schemas, "order", "").await, ErrorKind::NotFound, "contract `order`");
}

#[tokio::test]
async fn versions_are_listed_by_number_and_latest_is_a_release() {
    let schemas = Schemas::new(site().await);
    let mut numbers: Vec<String> = (0..=PAGE_ROWS).map(|minor| format!("1.{minor}.0")).collect();
    let latest = numbers[PAGE_ROWS].clone();
    numbers.push("2.0.0-rc.1".to_owned());
    for number in &numbers {
        schemas.publish(version("order", number, "")).await.unwrap();
    }
    schemas.publish(version("orders", "9.0.0-rc.1", "")).await.unwrap();

    assert_eq!(listed(&schemas, "order", "").await.unwrap(), numbers);
    assert_eq!(listed(&schemas, "order", "latest").await.unwrap(), [latest]);
    assert_eq!(listed(&schemas, "orders", "latest").await.unwrap(), ["9.0.0-rc.1"], "it has no release");
}
