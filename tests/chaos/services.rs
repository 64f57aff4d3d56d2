//! Rollouts while nodes are killed, frozen and cut off.

use std::net::SocketAddr;

use rustix::process::Signal;
use serde_json::{Value, json};

use crate::chaos::plan::{Fault, Victim};
use crate::chaos::testbed::Testbed;
use crate::harness::services::{Load, SERVICE_BOUND, fetch, host_of, is_settled, of_replicas, process, signal, web};
use crate::harness::tool::{Operator, words};
use crate::harness::wait::until;

const PORT: u16 = 8080;

/// An operator at the `nodes`.
fn operator(testbed: &Testbed, nodes: impl Iterator<Item = usize>) -> Operator {
    let endpoints: Vec<String> = nodes.map(|node| testbed.cluster.nodes[node].endpoint()).collect();
    Operator::at(endpoints.join(",")).with_credential(testbed.cluster.credential_file())
}

/// The answers of all processes of replicas whose folder is below `root`.
fn running(root: &str) -> Vec<String> {
    let answer = |entry: std::fs::DirEntry| {
        let variables = std::fs::read_to_string(entry.path().join("environ")).ok().filter(|all| all.contains(root))?;
        variables.split('\0').find_map(|variable| Some(variable.strip_prefix("ANSWER=")?.to_owned()))
    };
    std::fs::read_dir("/proc").expect("it exists").flatten().filter_map(answer).collect()
}

/// Each rollout ends on one version, and the exclusive service never runs twice.
pub(crate) async fn check_that_rollouts_end_on_one_version() {
    let mut testbed = Testbed::new("services", 3, false).await;
    let (admin, root) = (operator(&testbed, 0..3), testbed.cluster.root().display().to_string());
    let lock = testbed.cluster.shared().join("lock");
    let file = |answer: &str| {
        let watched = json!({ "deploy": { "update_config": { "monitor": "1s" } } });
        let alone = json!({ "environment": { "LOCK": lock }, "x-fleet": { "exclusive": true } });
        json!({ "services": { "web": web(answer, PORT, 4, &watched), "alone": process(answer, &alone) } })
    };
    admin.until_services().await;
    admin.deploy_with(&file("v0"), &words("-o json")).await.json(0);
    let addresses: Vec<_> =
        testbed.cluster.nodes.iter().map(|node| SocketAddr::new(node.machine.client_address, PORT)).collect();
    let faults: [fn(Victim) -> Fault; 4] = [Fault::Kill, Fault::Freeze, Fault::CutNode, Fault::Mute];
    for (round, (fault, hits_leader)) in
        faults.into_iter().flat_map(|fault| [(fault, true), (fault, false)]).enumerate()
    {
        let answer = format!("v{}", round + 1);
        let victim = match hits_leader {
            true => testbed.leader_of(&[0, 1, 2]).await,
            false => testbed.cluster.index_of(&of_replicas(&admin.json(&words("service get alone")).await, "node")[0]),
        };
        let others = || (0..3).filter(move |node| *node != victim);
        let (near, load) =
            (operator(&testbed, others()), Load::start(&others().map(|node| addresses[node]).collect::<Vec<_>>()));
        let fault = fault(Victim::Node(victim));
        // The exclusive replica of a victim is still running when its replacement is ordered.
        let deploy = async || near.deploy_with(&file(&answer), &words("--detach -o json")).await.json(0);
        let host = host_of(&testbed.cluster.nodes[victim].data_dir)
            .filter(|_| matches!(fault, Fault::Freeze(_)) && !hits_leader);
        if hits_leader {
            deploy().await;
        }
        host.iter().for_each(|host| signal(host, Signal::STOP));
        testbed.start_faults(std::slice::from_ref(&fault)).await;
        if !hits_leader {
            deploy().await;
        }
        for name in ["web", "alone"] {
            let is_done = |service: &Value| service["version"] == round + 2 && is_settled(service);
            near.until_service(name, &format!("on {answer} despite {fault:?}"), is_done).await;
        }
        host.iter().for_each(|host| signal(host, Signal::CONT));
        testbed.heal().await;
        testbed.wait_for_membership(&[0, 1, 2]).await;
        until("the processes of one version", SERVICE_BOUND, || async {
            Some(running(&root))
                .filter(|all| *all == [answer.as_str(); 5])
                .ok_or_else(|| format!("{:?}", running(&root)))
        })
        .await;
        for address in &addresses {
            until("the new version at each node", SERVICE_BOUND, || async {
                fetch(*address, "/")
                    .await
                    .and_then(|found| if found.starts_with(&format!("{answer} ")) { Ok(()) } else { Err(found) })
            })
            .await;
        }
        let (answers, errors) = load.stop().await;
        eprintln!(
            "{fault:?}: {} answers, {} errors, the first of them {:?}",
            answers.len(),
            errors.len(),
            errors.first()
        );
        assert_eq!(errors, [""; 0], "the other nodes repeat a request that has no response");
        assert_eq!(std::fs::read_to_string(lock.with_extension("twice")).ok(), None, "the exclusive service ran twice");
    }
}
