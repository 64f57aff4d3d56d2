//! Events over HTTP: callers without permission, and invalid events.

use fleet_core::ErrorKind::{InvalidInput, NotFound};
use fleet_core::limits::{EVENT_BYTES_MAX, EVENTS_PER_BATCH_MAX, HTTP_BODY_BYTES_MAX};
use fleet_protocol::Credential;
use fleet_protocol::pb::v1;
use fleet_protocol::tls::ClientTls;

use crate::bad_input::fixture::Fixture;
use crate::harness::raw;

/// Name, headers, body, status, and the expected part of the message.
type Row = (&'static str, &'static [(&'static str, &'static str)], Vec<u8>, u16, &'static str);

const STRUCTURED: &[(&str, &str)] = &[("Content-Type", "application/cloudevents+json")];
const BATCH: &[(&str, &str)] = &[("Content-Type", "application/cloudevents-batch+json")];
const GOOD: &str = r#"{"specversion": "1.0", "id": "1", "source": "/bad", "type": "bad"}"#;

pub(crate) async fn check(fixture: &mut Fixture) {
    check_callers(fixture).await;
    check_bodies(fixture).await;
    check_requests(fixture).await;
}

fn verdict(response: Result<(u16, String), String>, status: u16, word: &str) -> Result<(), String> {
    let (found, body) = response?;
    if found == status && body.contains(word) {
        Ok(())
    } else {
        Err(format!("not {status} with `{word}`: {found} {body}"))
    }
}

async fn check_callers(fixture: &mut Fixture) {
    let request = raw::http_request("POST", "/events", STRUCTURED, GOOD.as_bytes());
    let response = raw::tcp(fixture.cluster.nodes[0].http_port, &request).await;
    let response = response.and_then(|response| raw::http_response(&response));
    fixture.record("events: on the plain port", verdict(response, 403, "node.http-events")).await;
    let node =
        ClientTls { certificate: Some(raw::certificate_of_node(&fixture.cluster.nodes[0].data_dir)), ..fixture.tls() };
    let other_fleet = Credential::read(&fixture.other_fleet.credential_file()).expect("the founder wrote it");
    let other_fleet =
        ClientTls { certificate: other_fleet.client_tls().expect("it is sound").certificate, ..fixture.tls() };
    for (name, tls, status, word) in
        [("without a certificate", fixture.tls(), 401, "credential"), ("by a node", node, 403, "may not call /events")]
    {
        let response = raw::http_over_tls(&tls, &fixture.endpoint(), &request).await;
        fixture.record(&format!("events: {name}"), verdict(response, status, word)).await;
    }
    let refused = match raw::http_over_tls(&other_fleet, &fixture.endpoint(), &request).await {
        Err(_) => Ok(()),
        Ok(response) => Err(format!("a stranger gets {response:?}")),
    };
    fixture.record("events: by an operator of another fleet", refused).await;
}

async fn check_bodies(fixture: &mut Fixture) {
    let operator = fixture.credential().client_tls().expect("it is sound");
    let text = |text: &str| text.as_bytes().to_vec();
    let padded = |bytes: usize| format!("{GOOD}{}", " ".repeat(bytes)).into_bytes();
    let many = format!("[{}]", vec![GOOD; EVENTS_PER_BATCH_MAX + 1].join(","));
    let rows: [Row; 12] = [
        ("no event at all", &[], text("hello"), 415, "application/cloudevents+json"),
        ("plain JSON", &[("Content-Type", "application/json")], text(GOOD), 415, "attributes as headers"),
        ("another form", &[("Content-Type", "application/cloudevents+avro")], text("x"), 415, "unknown event format"),
        ("an event cut off", STRUCTURED, text("{\"specversion\": "), 400, "not a JSON object"),
        ("a list for an event", STRUCTURED, text("[]"), 400, "not a JSON object"),
        (
            "an event without a type",
            STRUCTURED,
            text("{\"specversion\": \"1.0\", \"id\": \"1\", \"source\": \"/a\"}"),
            400,
            "`type` is missing",
        ),
        ("an event too large", STRUCTURED, padded(EVENT_BYTES_MAX), 413, "at most"),
        ("a body too large", BATCH, padded(HTTP_BODY_BYTES_MAX), 413, "more than"),
        ("an event for a batch", BATCH, text(GOOD), 400, "not a JSON list"),
        ("a batch too long", BATCH, text(&many), 413, "at most 100"),
        ("a batch with an invalid event", BATCH, text(&format!("[{GOOD}, {{}}]")), 400, "event 1 of the batch"),
        (
            "headers without a source",
            &[("ce-specversion", "1.0"), ("ce-id", "1"), ("ce-type", "a")],
            text(""),
            400,
            "`source` is missing",
        ),
    ];
    for (name, headers, body, status, word) in rows {
        let request = raw::http_request("POST", "/events", headers, &body);
        let response = raw::http_over_tls(&operator, &fixture.endpoint(), &request).await;
        fixture.record(&format!("events: {name}"), verdict(response, status, word)).await;
    }
    for (name, method, path, status) in
        [("another method", "PUT", "/events", 405), ("another path", "POST", "/nothing", 404)]
    {
        let request = raw::http_request(method, path, STRUCTURED, GOOD.as_bytes());
        let response = raw::http_over_tls(&operator, &fixture.endpoint(), &request).await;
        fixture.record(&format!("events: {name}"), verdict(response, status, "")).await;
    }
}

async fn check_requests(fixture: &mut Fixture) {
    let many = v1::ListEventsRequest { types: vec!["a".to_owned(); 65], ..v1::ListEventsRequest::default() };
    let page = v1::ListEventsRequest { limit: 1_001, ..v1::ListEventsRequest::default() };
    for (name, request, word) in [("65 types", many, "at most 64"), ("a page too large", page, "1000")] {
        let response = fixture.operator.list_events(request).await;
        fixture.expect_error(&format!("list events: {name}"), response, InvalidInput, word).await;
    }
    for (name, site, type_name, kind, word) in [
        ("an unknown site", "mars", "a", NotFound, "mars"),
        ("its own site", "default", "a", InvalidInput, "this is already site default"),
        ("an invalid site name", "Mars!", "a", InvalidInput, "not a site name"),
        ("a type without a name", "mars", "", InvalidInput, "1 to 512 bytes"),
    ] {
        let request = v1::SubscribeRequest { site: site.to_owned(), types: vec![type_name.to_owned()] };
        let response = fixture.operator.subscribe(request).await;
        fixture.expect_error(&format!("subscribe: {name}"), response, kind, word).await;
    }
}
