//! The operators' client against real listeners: credentials, endpoints, hints, interruptions.

use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use fleet_core::{Error, ErrorKind};
use fleet_fixtures::Fleet;
use fleet_protocol::pb::v1;
use fleet_protocol::status::status_of;
use fleet_protocol::{ClientOptions, Credential, FleetConnection};
use fleet_trust::authority::{SigningRequest, to_pem};
use fleet_trust::caller::Policy;
use fleet_trust::node_key::NodeKey;
use futures_util::FutureExt;
use tonic::body::Body;
use tonic::codegen::http::Response;

use crate::tests::support::{Answer, Node, Setup, good, start, stream};

/// The time that an overloaded node needs for a call.
const SLOW_ANSWER: Duration = Duration::from_secs(2);

fn credential(fleet: &Fleet, endpoints: Vec<String>) -> Credential {
    let key = NodeKey::generate().unwrap();
    let request = SigningRequest::parse(&key.signing_request().unwrap()).unwrap();
    let admin_id = uuid::Uuid::now_v7();
    let issued = fleet.authority.issue_admin(&request, admin_id, fleet.now).unwrap();
    Credential {
        version: fleet_protocol::credential::FORMAT_VERSION,
        fleet_id: fleet.authority.fleet(),
        admin_id,
        ca: to_pem(&[fleet.authority.root().clone()]),
        certificate: to_pem(&issued.chain),
        key: key.key_pem(),
        endpoints,
    }
}

fn client(fleet: &Fleet, endpoints: Vec<String>) -> FleetConnection {
    let options = ClientOptions {
        credential: Some(credential(fleet, endpoints)),
        deadline: Duration::from_secs(20),
        ..ClientOptions::default()
    };
    FleetConnection::new(options).unwrap()
}

fn status_answer(node: &str) -> Answer {
    let status = v1::Status { node: node.to_owned(), ..v1::Status::default() };
    Arc::new(move |_| good(&status))
}

/// An address without a listener.
fn dead_address() -> String {
    TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string()
}

async fn ask(client: &FleetConnection) -> Result<String, Error> {
    client.get_status(v1::GetStatusRequest {}).await.map(|status| status.node)
}

#[tokio::test]
async fn a_credential_file_is_all_that_is_needed() {
    let fleet = Fleet::found();
    let node = start(&fleet, Setup { answer: status_answer("alpha"), ..Setup::default() });
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("admin.json");
    credential(&fleet, vec![node.address.to_string()]).write(&path).unwrap();
    let options = ClientOptions { credential: Some(Credential::read(&path).unwrap()), ..ClientOptions::default() };
    assert_eq!(ask(&FleetConnection::new(options).unwrap()).await.unwrap(), "alpha");
}

#[tokio::test]
async fn a_dead_endpoint_is_passed_over() {
    let fleet = Fleet::found();
    let node = start(&fleet, Setup { answer: status_answer("beta"), ..Setup::default() });
    let client = client(&fleet, vec![dead_address(), node.address.to_string()]);
    assert_eq!(ask(&client).await.unwrap(), "beta");
    assert_eq!(ask(&client).await.unwrap(), "beta");
}

/// The error that names the leader's `address`.
fn led_at(address: &str) -> Response<Body> {
    status_of(&Error::new(ErrorKind::NotLeader, "not the leader").with_leader_hint(address)).into_http()
}

#[tokio::test]
async fn a_leader_hint_is_followed_to_a_node_that_the_client_knows() {
    let fleet = Fleet::found();
    let leader = start(&fleet, Setup { answer: status_answer("leader"), ..Setup::default() });
    let hint = leader.address.to_string();
    let endpoint = hint.clone();
    let follower = start(&fleet, Setup { answer: Arc::new(move |_| led_at(&hint)), ..Setup::default() });
    let client = client(&fleet, vec![follower.address.to_string(), dead_address(), endpoint]);
    assert_eq!(ask(&client).await.unwrap(), "leader");
}

#[tokio::test]
async fn unreachable_leader_is_called_through_the_first_node() {
    let fleet = Fleet::found();
    // It accepts connections and sends nothing, so a client that dials it times out.
    let unreachable = TcpListener::bind("127.0.0.1:0").unwrap();
    let hint = unreachable.local_addr().unwrap().to_string();
    let calls = AtomicUsize::new(0);
    let answer: Answer = Arc::new(move |_| match calls.fetch_add(1, Ordering::SeqCst) {
        0 => led_at(&hint),
        _ => good(&v1::Status { node: "follower".to_owned(), ..v1::Status::default() }),
    });
    let follower = start(&fleet, Setup { answer, ..Setup::default() });
    assert_eq!(ask(&client(&fleet, vec![follower.address.to_string()])).await.unwrap(), "follower");
    unreachable.set_nonblocking(true).unwrap();
    assert_eq!(unreachable.accept().unwrap_err().kind(), std::io::ErrorKind::WouldBlock, "the leader was not dialled");
}

#[tokio::test]
async fn full_node_is_called_again_after_its_delay() {
    let fleet = Fleet::found();
    let calls = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&calls);
    let answer: Answer = Arc::new(move |_| {
        if counted.fetch_add(1, Ordering::SeqCst) < 2 {
            let full = Error::new(ErrorKind::ResourceExhausted, "full").with_retry_after(Duration::from_millis(5));
            return status_of(&full).into_http();
        }
        good(&v1::Status { node: "gamma".to_owned(), ..v1::Status::default() })
    });
    let node = start(&fleet, Setup { answer, ..Setup::default() });
    assert_eq!(ask(&client(&fleet, vec![node.address.to_string()])).await.unwrap(), "gamma");
    assert_eq!(calls.load(Ordering::SeqCst), 3);
}

/// Responds a number of times like a site without a leader.
fn leaderless(times: usize) -> Answer {
    let calls = AtomicUsize::new(0);
    Arc::new(move |_| {
        if calls.fetch_add(1, Ordering::SeqCst) < times {
            return status_of(&Error::new(ErrorKind::Unavailable, "site default has no leader")).into_http();
        }
        good(&v1::Status { node: "delta".to_owned(), ..v1::Status::default() })
    })
}

#[tokio::test]
async fn leaderless_node_is_called_again_on_the_same_connection() {
    assert_eq!(connections_for(3).await, 1);
}

#[tokio::test]
async fn new_connection_to_one_endpoint_may_reach_another_node() {
    assert_eq!(connections_for(4).await, 2);
}

/// The number of connections that a client with one endpoint opens until it succeeds, after this many refusals.
async fn connections_for(refusals: usize) -> usize {
    let fleet = Fleet::found();
    let node = start(&fleet, Setup { answer: leaderless(refusals), ..Setup::default() });
    let (door, connections) =
        (tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap(), Arc::new(AtomicUsize::new(0)));
    let (endpoint, counted) = (door.local_addr().unwrap().to_string(), Arc::clone(&connections));
    // Ends with the test's runtime.
    tokio::spawn(async move {
        while let Ok((mut near, _)) = door.accept().await {
            counted.fetch_add(1, Ordering::SeqCst);
            let mut far = tokio::net::TcpStream::connect(node.address).await.unwrap();
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut near, &mut far).await });
        }
    });
    assert_eq!(ask(&client(&fleet, vec![endpoint])).await.unwrap(), "delta");
    connections.load(Ordering::SeqCst)
}

#[tokio::test]
async fn error_of_a_node_wins_over_unreachable_endpoints() {
    let fleet = Fleet::found();
    let node = start(&fleet, Setup { answer: leaderless(usize::MAX), ..Setup::default() });
    let dead = dead_address();
    let options = ClientOptions {
        credential: Some(credential(&fleet, vec![node.address.to_string(), dead.clone()])),
        deadline: Duration::from_millis(400),
        ..ClientOptions::default()
    };
    let refusal = ask(&FleetConnection::new(options).unwrap()).await.unwrap_err();
    assert!(!refusal.message.contains(&dead), "{refusal}");
}

#[tokio::test]
async fn what_is_wrong_is_not_sent_again() {
    let fleet = Fleet::found();
    let calls = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&calls);
    let answer: Answer = Arc::new(move |_| {
        counted.fetch_add(1, Ordering::SeqCst);
        let refusal = Error::new(ErrorKind::InvalidInput, "line 3: unknown key").with_next_step("Remove it.");
        status_of(&refusal).into_http()
    });
    let node = start(&fleet, Setup { answer, ..Setup::default() });
    let refusal = ask(&client(&fleet, vec![node.address.to_string()])).await.unwrap_err();
    assert_eq!((refusal.kind, refusal.message.as_str()), (ErrorKind::InvalidInput, "line 3: unknown key"));
    assert_eq!(refusal.next_step.as_deref(), Some("Remove it."));
    assert_eq!(calls.load(Ordering::SeqCst), 1);
}

#[tokio::test]
async fn an_unreachable_fleet_is_unavailable_within_the_deadline() {
    let fleet = Fleet::found();
    let options = ClientOptions {
        credential: Some(credential(&fleet, vec![dead_address()])),
        deadline: Duration::from_millis(400),
        ..ClientOptions::default()
    };
    let started = std::time::Instant::now();
    let refusal = ask(&FleetConnection::new(options).unwrap()).await.unwrap_err();
    assert_eq!(refusal.kind, ErrorKind::Unavailable);
    assert!(started.elapsed() < Duration::from_secs(60));
}

/// A client of `node` whose normal time limits are shorter than [`SLOW_ANSWER`].
async fn hurried_client(fleet: &Fleet, node: &Node) -> FleetConnection {
    let options = ClientOptions {
        credential: Some(credential(fleet, vec![node.address.to_string()])),
        deadline: SLOW_ANSWER / 2,
        try_timeout: SLOW_ANSWER / 4,
        ..ClientOptions::default()
    };
    let client = FleetConnection::new(options).unwrap();
    // On a busy machine, the connection may need longer than these limits.
    let connecting = async { while client.list_sites(v1::ListSitesRequest {}).await.is_err() {} };
    tokio::time::timeout(Duration::from_secs(60), connecting).await.expect("the node responds");
    client
}

/// A node that needs [`SLOW_ANSWER`] for every call except `ListSites`.
fn overloaded(fleet: &Fleet) -> Node {
    let answer: Answer = Arc::new(|request| {
        let delay = if request.uri().path().ends_with("/ListSites") { Duration::ZERO } else { SLOW_ANSWER };
        let body = async move {
            tokio::time::sleep(delay).await;
            http_body_util::BodyStream::new(good(&()).into_body())
        };
        good(&()).map(|_| Body::new(http_body_util::StreamBody::new(body.flatten_stream())))
    });
    start(fleet, Setup { answer, ..Setup::default() })
}

#[tokio::test]
async fn patient_read_waits_for_an_overloaded_node() {
    let fleet = Fleet::found();
    let node = overloaded(&fleet);
    let client = hurried_client(&fleet, &node).await.with_read_extension(Duration::from_secs(60));

    client.list_nodes(v1::ListNodesRequest {}).await.unwrap();
}

#[tokio::test]
async fn patient_read_waits_for_a_slow_handshake() {
    let fleet = Fleet::found();
    let node = start(&fleet, Setup { policy: Policy::Development, answer: status_answer("slow"), ..Setup::default() });
    let door = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoints = vec![door.local_addr().unwrap().to_string()];
    let target = node.address;
    let forwarding = tokio::spawn(async move {
        while let Ok((mut near, _)) = door.accept().await {
            tokio::spawn(async move {
                tokio::time::sleep(SLOW_ANSWER).await;
                let mut far = tokio::net::TcpStream::connect(target).await?;
                tokio::io::copy_bidirectional(&mut near, &mut far).await
            });
        }
    });

    let options = ClientOptions { endpoints, deadline: SLOW_ANSWER / 2, ..ClientOptions::default() };
    let client = FleetConnection::new(options).unwrap();
    assert_eq!(ask(&client).await.unwrap_err().kind, ErrorKind::Unavailable);
    assert_eq!(ask(&client.with_read_extension(Duration::from_secs(60))).await.unwrap(), "slow");
    forwarding.abort();
}

#[tokio::test]
async fn only_a_change_that_timed_out_may_still_take_effect() {
    let fleet = Fleet::found();
    let node = overloaded(&fleet);

    let reader = hurried_client(&fleet, &node).await;
    let read = reader.list_nodes(v1::ListNodesRequest {}).await.unwrap_err();
    assert_eq!((read.kind, read.next_step), (ErrorKind::DeadlineExceeded, None));

    let writer = hurried_client(&fleet, &node).await.with_read_extension(Duration::from_secs(60));
    let change = writer.create_token(v1::CreateTokenRequest::default()).await.unwrap_err();
    assert_eq!(change.kind, ErrorKind::DeadlineExceeded);
    assert!(change.next_step.unwrap().contains("may still take effect"));
}

#[tokio::test]
async fn only_a_local_development_fleet_needs_no_credential() {
    let fleet = Fleet::found();
    let dev = Setup { policy: Policy::Development, answer: status_answer("dev"), ..Setup::default() };
    let dev = start(&fleet, dev);
    let closed = start(&fleet, Setup { answer: status_answer("closed"), ..Setup::default() });
    let bare = |endpoint: String| {
        FleetConnection::new(ClientOptions { endpoints: vec![endpoint], ..ClientOptions::default() }).unwrap()
    };
    assert_eq!(ask(&bare(dev.address.to_string())).await.unwrap(), "dev");
    for endpoint in [closed.address.to_string(), "192.0.2.1:7000".to_owned()] {
        let refusal = ask(&bare(endpoint.clone())).await.unwrap_err();
        assert_eq!(refusal.kind.exit_code(), 5, "{endpoint}: {refusal}");
        assert!(refusal.next_step.unwrap().contains("admin.json"), "{endpoint}");
    }
}

#[tokio::test]
async fn the_certificates_of_another_fleet_are_named_as_such() {
    let fleet = Fleet::found();
    let foreign = Fleet::found();
    let node = start(&fleet, Setup { answer: status_answer("alpha"), ..Setup::default() });
    let refusal = ask(&client(&foreign, vec![node.address.to_string()])).await.unwrap_err();
    assert_eq!(refusal.kind, ErrorKind::Unauthenticated);
    assert!(refusal.message.contains("another fleet"), "{refusal}");
}

#[tokio::test]
async fn a_node_that_comes_back_is_found_again() {
    let fleet = Fleet::found();
    let first = start(&fleet, Setup { answer: status_answer("one"), ..Setup::default() });
    let second = start(&fleet, Setup { answer: status_answer("two"), ..Setup::default() });
    let client = client(&fleet, vec![first.address.to_string(), second.address.to_string()]);
    assert_eq!(ask(&client).await.unwrap(), "one");
    first.listener.shutdown(Duration::ZERO).await;
    assert_eq!(ask(&client).await.unwrap(), "two");
}

fn change(state: &str) -> v1::JobChange {
    v1::JobChange { job: Some(v1::Job { state: state.to_owned(), ..v1::Job::default() }), tasks: Vec::new() }
}

/// Responds to the first watch with `first`, and to others with the remaining changes of the job.
fn interrupted(first: Vec<v1::JobChange>, end: Option<Error>) -> (Answer, Arc<AtomicUsize>) {
    let calls = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&calls);
    let answer: Answer = Arc::new(move |_| {
        if counted.fetch_add(1, Ordering::SeqCst) == 0 {
            stream(&first, end.as_ref())
        } else {
            stream(&[change("running"), change("completed")], None)
        }
    });
    (answer, calls)
}

async fn states(client: &FleetConnection) -> Result<Vec<String>, Error> {
    let mut watch =
        client.watch_job(v1::WatchJobRequest { job: "j".to_owned(), ..v1::WatchJobRequest::default() }).await?;
    let mut states = Vec::new();
    while let Some(change) = watch.next().await? {
        states.push(change.job.unwrap_or_default().state);
    }
    Ok(states)
}

#[tokio::test]
async fn a_watch_goes_on_after_its_stream_broke() {
    let fleet = Fleet::found();
    for end in [None, Some(Error::new(ErrorKind::Unavailable, "stopping"))] {
        let (answer, calls) = interrupted(vec![change("queued"), change("running")], end);
        let node = start(&fleet, Setup { answer, ..Setup::default() });
        let seen = states(&client(&fleet, vec![node.address.to_string()])).await.unwrap();
        assert_eq!(seen, ["queued", "running", "completed"], "each change once");
        assert_eq!(calls.load(Ordering::SeqCst), 2);
    }
}

#[tokio::test]
async fn watch_ends_with_its_job_or_an_error() {
    let fleet = Fleet::found();
    let (answer, calls) = interrupted(vec![change("queued"), change("failed"), change("more")], None);
    let node = start(&fleet, Setup { answer, ..Setup::default() });
    let seen = states(&client(&fleet, vec![node.address.to_string()])).await.unwrap();
    assert_eq!(seen, ["queued", "failed"]);
    assert_eq!(calls.load(Ordering::SeqCst), 1);
    let (answer, calls) = interrupted(vec![], Some(Error::new(ErrorKind::NotFound, "no such job")));
    let node = start(&fleet, Setup { answer, ..Setup::default() });
    let refusal = states(&client(&fleet, vec![node.address.to_string()])).await.unwrap_err();
    assert_eq!(refusal.kind, ErrorKind::NotFound);
    assert_eq!(calls.load(Ordering::SeqCst), 1);
}

#[tokio::test]
async fn a_token_is_not_made_twice_when_the_outcome_is_unknown() {
    let fleet = Fleet::found();
    let calls = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&calls);
    let answer: Answer = Arc::new(move |_| {
        counted.fetch_add(1, Ordering::SeqCst);
        status_of(&Error::new(ErrorKind::Unavailable, "lost the leader")).into_http()
    });
    let node = start(&fleet, Setup { answer, ..Setup::default() });
    let client = client(&fleet, vec![node.address.to_string()]);
    let refusal = client.create_token(v1::CreateTokenRequest::default()).await.unwrap_err();
    assert_eq!(refusal.kind, ErrorKind::Unavailable);
    assert_eq!(calls.load(Ordering::SeqCst), 1);
}
