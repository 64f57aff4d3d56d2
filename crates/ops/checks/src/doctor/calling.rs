//! Calls many nodes without disturbing them. Each call needs a TLS handshake, and a burst of these delays the voters' heartbeats.

use std::time::Duration;

use fleet_core::{Error, NodeId};
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::rpc::Stub;
use fleet_site_access::Site;
use fleet_site_access::forward::client_of;
use futures_util::future::join_all;

/// The time between the starts of two calls.
const GAP_MAX: Duration = Duration::from_millis(25);

/// The results of `calls`, in their order. They start one after the other, all `within` this time.
pub(super) async fn spread<Call: Future>(calls: Vec<Call>, within: Duration) -> Vec<Call::Output> {
    let gap = GAP_MAX.min(within / calls.len().max(1) as u32);
    let delayed = calls.into_iter().zip(0..).map(|(call, turn)| after(gap * turn, call));
    join_all(delayed).await
}

async fn after<Call: Future>(delay: Duration, call: Call) -> Call::Output {
    tokio::time::sleep(delay).await;
    call.await
}

/// A client of `node`. If either end has no copy of the log, the connection closes with the client, because an open one would
/// wake that node from then on.
pub(super) fn client(site: &Site, node: NodeId) -> Result<FleetClient, Error> {
    let have_copies = site.group().has_copy() && site.group().status().borrow().has_copy(node);
    let peers = site.peers();
    match peers.address(node).filter(|_| !have_copies) {
        Some(address) => peers.dialer().channel(peers.runtime(), &address, node).map(FleetClient::over),
        None => client_of(site, node),
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn calls_start_apart_and_in_time() {
        for (count, last_ms) in [(3, 50), (1_000, 1_998)] {
            let began = Instant::now();
            let calls = (0..count).map(|_| async { began.elapsed().as_millis() }).collect();
            let starts = spread(calls, Duration::from_secs(2)).await;
            assert!(starts.is_sorted_by(|earlier, later| earlier < later));
            assert_eq!(starts.last(), Some(&last_ms));
        }
    }
}
