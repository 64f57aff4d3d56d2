//! Several sites in one fleet: the registry founds each one once, and each has its own group, leader and robots and
//! works without the others.

use std::time::Duration;

use fleet_core::{ErrorKind, JobId};
use fleet_protocol::chain::{Chain, Issuer};
use fleet_protocol::pb::peer::peer_client::PeerClient;
use fleet_protocol::pb::peer::{GetKeyringRequest, RenewCertificateRequest};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient as FleetStub;
use fleet_protocol::tls::{ALPN_PEER, ClientTls, Trust};
use fleet_protocol::{CertificateFacts, FleetConnection};
use rustls_pki_types::CertificateDer;

use crate::harness::cluster::Cluster;
use crate::harness::history::History;
use crate::harness::jobs::{JOB_BOUND, until_job};
use crate::harness::recorder::Recorder;
use crate::harness::{raw, wait, workflows};

/// Time limit for a joiner to give up; it tries for 15 s.
const REFUSAL_BOUND: Duration = Duration::from_secs(40);
const PLANT: &[&str] = &["--site", "plant"];

/// Adds `count` nodes of site `plant`; the first one founds it.
async fn grow_plant(cluster: &mut Cluster, count: usize) -> Vec<usize> {
    let mut plant = Vec::new();
    for _ in 0..count {
        plant.push(cluster.add_node(PLANT).await);
    }
    plant
}

/// Runs a job of two calls through one of these nodes. It must complete with one request for each call.
async fn run_job(cluster: &Cluster, nodes: &[usize], recorder: &Recorder, prefix: &str) -> v1::Job {
    let client = cluster.client_of(nodes);
    let mut history = History::default();
    let (job, _) = history.submit_calls(&client, recorder, prefix, 2, 20).await;
    assert_eq!(history.accepted(), 1, "submit {prefix}");
    let ended = until_job(&client, job, "ended", |job| job.ended_ms > 0).await;
    assert_eq!(ended.state, "completed", "{prefix}: {ended:?}");
    for step in workflows::steps(prefix, 2) {
        assert_eq!(recorder.of_step(&step).len(), 1, "{step}");
    }
    ended
}

async fn names(client: &FleetConnection) -> Vec<String> {
    let nodes = client.list_nodes(v1::ListNodesRequest {}).await.expect("it responds").nodes;
    nodes.into_iter().map(|node| node.name).collect()
}

async fn sites(client: &FleetConnection) -> Vec<v1::Site> {
    client.list_sites(v1::ListSitesRequest {}).await.expect("it responds").sites
}

/// Starts the node at `index` with `seeds`, waits until it gives up joining, and returns its exit code and log.
async fn refused(cluster: &mut Cluster, index: usize, seeds: &[usize]) -> (Option<i32>, String) {
    cluster.start_node_with_seeds(index, seeds);
    let code = cluster.nodes[index].exit_code(REFUSAL_BOUND).await;
    (code, cluster.nodes[index].log())
}

/// Adds a node for `site` with `token`, but does not start it.
fn prepare_at(cluster: &mut Cluster, site: &str, token: Option<String>) -> usize {
    let index = cluster.prepare_node(token);
    cluster.nodes[index].extra_arguments = vec!["--site".to_owned(), site.to_owned()];
    index
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_token_founds_a_site_and_admits_its_nodes() {
    let mut cluster = Cluster::start_secured("site-token", 1, 4).await;
    let recorder = Recorder::start().await;
    let token = cluster.token_for("plant", 3).await;
    let of_default = cluster.token(5).await;

    let wrong = prepare_at(&mut cluster, "plant", Some(of_default));
    let (code, log) = refused(&mut cluster, wrong, &[0]).await;
    assert_eq!(code, Some(5), "{log}");
    assert!(log.contains("is for site default"), "{log}");
    cluster.nodes[wrong].extra_arguments.clear();
    cluster.nodes[wrong].token = Some(token.clone());
    let (code, log) = refused(&mut cluster, wrong, &[0]).await;
    assert_eq!(code, Some(5), "{log}");
    assert!(log.contains("is for site plant"), "{log}");

    let founder = wrong;
    cluster.nodes[founder].extra_arguments = PLANT.iter().map(|argument| (*argument).to_owned()).collect();
    cluster.start_node_with_seeds(founder, &[0]);
    cluster.wait_until_serving(founder).await;
    // One node joins through the first site, which redirects it, the other one through its own site.
    let mut plant = vec![founder];
    for seed in [0, founder] {
        let index = prepare_at(&mut cluster, "plant", Some(token.clone()));
        cluster.start_node_with_seeds(index, &[seed]);
        cluster.wait_until_serving(index).await;
        plant.push(index);
    }
    cluster.wait_for_voters_at(&plant, 3).await;
    let late = prepare_at(&mut cluster, "plant", Some(token));
    let (code, log) = refused(&mut cluster, late, &[0]).await;
    assert_eq!(code, Some(5), "{log}");
    assert!(log.contains("is used up"), "{log}");

    // The fleet's operator may also manage the plant.
    run_job(&cluster, &plant, &recorder, "secured").await;
    let request = v1::CreateTokenRequest { site: "plant".to_owned(), ..v1::CreateTokenRequest::default() };
    let own =
        cluster.client_of(&plant).create_token(request.clone()).await.expect("the plant creates its own tokens").token;
    let refusal = cluster.client_of(&[0]).create_token(request).await.expect_err("the registry no longer creates them");
    assert_eq!(refusal.kind, ErrorKind::FailedPrecondition);
    cluster.nodes[late].token = Some(own);
    cluster.start_node_with_seeds(late, &[founder]);
    cluster.wait_until_serving(late).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_founders_share_one_site() {
    let mut cluster = Cluster::start("site-race", 1, 4).await;
    let recorder = Recorder::start().await;
    let racers: Vec<usize> = (0..3).map(|_| prepare_at(&mut cluster, "plant", None)).collect();
    for racer in &racers {
        cluster.start_node_with_seeds(*racer, &[0]);
    }
    for racer in &racers {
        cluster.wait_until_serving(*racer).await;
    }
    cluster.wait_for_voters_at(&racers, 3).await;
    let at_first = run_job(&cluster, &[0], &recorder, "first").await;
    assert_eq!((at_first.site.as_str(), at_first.node.as_str()), ("default", "node-1"));
    let at_plant = run_job(&cluster, &racers[1..2], &recorder, "plant").await;
    assert_eq!(at_plant.site, "plant");
    assert_ne!(at_plant.node, "node-1");

    assert_eq!(names(&cluster.client_of(&[0])).await, ["node-1"]);
    let groups =
        |sites: &[v1::Site]| sites.iter().map(|site| (site.name.clone(), site.group_id.clone())).collect::<Vec<_>>();
    let recorded = groups(&sites(&cluster.client_of(&[0])).await);
    assert_eq!(recorded.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>(), ["default", "plant"]);
    assert_ne!(recorded[0].1, recorded[1].1, "each site has its own group");
    for racer in &racers {
        let client = cluster.client_of(&[*racer]);
        wait::until(&format!("node {racer} to know both groups"), JOB_BOUND, || async {
            let seen = sites(&client).await;
            let is_at_plant = seen.iter().any(|site| site.own && site.name == "plant");
            if is_at_plant && groups(&seen) == recorded { Ok(()) } else { Err(format!("{seen:?}")) }
        })
        .await;
        let mut members = names(&client).await;
        members.sort();
        assert_eq!(members, ["node-2", "node-3", "node-4"]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: restarts a site"]
async fn disconnected_site_admits_nodes_and_restarts() {
    let mut cluster = Cluster::start("site-alone", 1, 4).await;
    let recorder = Recorder::start().await;
    let mut plant = grow_plant(&mut cluster, 2).await;
    run_job(&cluster, &plant, &recorder, "before").await;
    cluster.nodes[0].kill();

    // Both joiners give up after 15 s, so they try at the same time.
    let (third, stray) = (prepare_at(&mut cluster, "shop", None), prepare_at(&mut cluster, "shop", None));
    cluster.start_node_with_seeds(stray, &[0]);
    let (code, log) = refused(&mut cluster, third, &plant.clone()).await;
    assert_eq!(code, Some(4), "{log}");
    assert!(log.contains("registry"), "{log}");
    let code = cluster.nodes[stray].exit_code(REFUSAL_BOUND).await;
    assert_eq!(code, Some(4), "no seed responds: {}", cluster.nodes[stray].log());

    cluster.nodes[third].extra_arguments = PLANT.iter().map(|argument| (*argument).to_owned()).collect();
    cluster.start_node_with_seeds(third, &plant);
    cluster.wait_until_serving(third).await;
    plant.push(third);
    cluster.wait_for_voters_at(&plant, 3).await;
    run_job(&cluster, &plant, &recorder, "alone").await;
    renew_certificate(&cluster, plant[0]).await;

    for index in &plant {
        cluster.nodes[*index].kill();
    }
    for index in &plant {
        // The first site is down, but its node remains among the seeds.
        cluster.start_node(*index);
    }
    for index in &plant {
        cluster.wait_until_serving(*index).await;
    }
    run_job(&cluster, &plant, &recorder, "rebooted").await;
    renew_certificate(&cluster, plant[1]).await;

    cluster.start_node(0);
    cluster.wait_until_serving(0).await;
    run_job(&cluster, &[0], &recorder, "healed").await;
}

/// Requests the next certificate of the node at `index`, as the node itself does after ten days. The site's authority
/// must sign it.
async fn renew_certificate(cluster: &Cluster, index: usize) {
    let node = &cluster.nodes[index];
    let certificate = raw::certificate_of_node(&node.data_dir);
    let own = certificate.facts().expect("it has a certificate");
    let tls = ClientTls { certificate: Some(certificate), ..ClientTls::new(Trust::Shown) };
    let channel = raw::channel(&tls, ALPN_PEER, &node.endpoint()).await.expect("a node talks to itself");
    let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
    let csr = rcgen::CertificateParams::default().serialize_request(&key).expect("a request").der().to_vec();
    let answer = wait::until("the next certificate", JOB_BOUND, || {
        let (mut client, csr) = (PeerClient::new(channel.clone()), csr.clone());
        async move {
            let request = RenewCertificateRequest { csr, sealing_key: Vec::new() };
            client.renew_certificate(request).await.map_err(|status| status.to_string())
        }
    })
    .await;
    let chain: Vec<CertificateDer<'static>> =
        answer.into_inner().certificates.into_iter().map(CertificateDer::from).collect();
    let root = chain.last().expect("a chain ends with the root");
    let issuer = Chain::read(&chain[0], &chain[1..], root).expect("it is a chain").voucher.issuer;
    assert_eq!(issuer, Issuer::Site("plant".parse().expect("a name")));
    let next = CertificateFacts::read(&chain[0]).expect("it is a node's");
    assert_eq!(next.name, own.name);
    assert_ne!(next.serial, own.serial);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_may_not_call_methods_for_nodes_of_another_site() {
    let mut cluster = Cluster::start("site-foreign", 1, 4).await;
    let plant = grow_plant(&mut cluster, 1).await;
    for (of, at) in [(plant[0], 0), (0, plant[0])] {
        let certificate = raw::certificate_of_node(&cluster.nodes[of].data_dir);
        let tls = ClientTls { certificate: Some(certificate), ..ClientTls::new(Trust::Shown) };
        let channel = raw::channel(&tls, ALPN_PEER, &cluster.nodes[at].endpoint()).await.expect("it is of the fleet");
        let keyring = PeerClient::new(channel.clone()).get_keyring(GetKeyringRequest {}).await;
        assert_eq!(keyring.expect_err("not its site's").code(), tonic::Code::PermissionDenied);
        let submit = FleetStub::new(channel).submit(v1::SubmitRequest::default()).await;
        assert_eq!(submit.expect_err("not its site's").code(), tonic::Code::PermissionDenied);
    }
    // A client that names a site gets a response about that site.
    let unknown = cluster.client_of(&plant).at_site("mars").expect("a name").list_nodes(v1::ListNodesRequest {}).await;
    assert_eq!(unknown.expect_err("there is none").kind, ErrorKind::NotFound);
    let own = cluster.client_of(&plant).at_site("plant").expect("a name");
    wait::until("the founder to be noted in its own group", JOB_BOUND, || async {
        let names = names(&own).await;
        if names == ["node-2"] { Ok(()) } else { Err(format!("{names:?}")) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for a lost voter"]
async fn site_of_two_nodes_needs_its_voter_or_a_recovery() {
    let mut cluster = Cluster::start("site-two", 1, 4).await;
    let recorder = Recorder::start().await;
    let plant = grow_plant(&mut cluster, 2).await;
    let (voter, other) = (plant[0], plant[1]);
    run_job(&cluster, &[other], &recorder, "both").await;
    let own = |client: FleetConnection| async move { sites(&client).await.into_iter().find(|site| site.own) };
    let seen = own(cluster.client_of(&[voter])).await.expect("its own");
    assert_eq!((seen.voters, seen.learners), (vec!["node-2".to_owned()], vec!["node-3".to_owned()]));

    cluster.nodes[other].kill();
    run_job(&cluster, &[voter], &recorder, "voter").await;
    cluster.start_node(other);
    cluster.wait_until_serving(other).await;
    cluster.nodes[voter].kill();
    let job_id = JobId::generate().as_bytes().to_vec();
    let request = v1::SubmitRequest { job_id, workflow: workflows::set_only(), ..v1::SubmitRequest::default() };
    let refusal = cluster.client_of(&[other]).submit(request).await.expect_err("the only voter is down");
    assert!(refusal.kind.is_retryable(), "{refusal}");
    cluster.start_node(voter);
    cluster.wait_until_serving(voter).await;
    run_job(&cluster, &[other], &recorder, "again").await;

    cluster.nodes[voter].kill();
    cluster.wipe(voter);
    let last = cluster.patient_client_of(other);
    let recovered = wait::until("the recovery to be accepted", JOB_BOUND, || {
        let last = last.clone();
        let request = v1::RecoverSiteRequest { site: "plant".to_owned(), accept_loss: true, release_hold: false };
        async move { last.recover_site(request).await.map_err(|error| error.to_string()) }
    })
    .await;
    assert!(recovered.recovered, "{recovered:?}");
    let request = v1::RecoverSiteRequest { site: "plant".to_owned(), accept_loss: false, release_hold: true };
    wait::until("the hold to end", JOB_BOUND, || {
        let (last, request) = (last.clone(), request.clone());
        async move { last.recover_site(request).await.map_err(|error| error.to_string()) }
    })
    .await;
    run_job(&cluster, &[other], &recorder, "recovered").await;
    renew_certificate(&cluster, other).await;
}
