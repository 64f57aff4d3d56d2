//! Spreads the calls of many nodes over time. Each call needs a TLS handshake, and a burst of these delays the voters' heartbeats.

use std::time::Duration;

use fleet_core::{Error, NodeId};
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::rpc::Stub;
use fleet_site_access::Site;
use fleet_site_access::forward::client_of;
use futures_util::{StreamExt, stream};
use tokio::time::Instant;

/// The time between the starts of two calls.
const GAP_MAX: Duration = Duration::from_millis(100);
/// Nodes that are called concurrently.
const CALLS_AT_ONCE_MAX: usize = 64;

/// The results of `calls`, in their order. They start one after the other, all `within` this time unless many are slow.
pub(super) async fn spread<Call: Future>(calls: Vec<Call>, within: Duration) -> Vec<Call::Output> {
    let gap = GAP_MAX.min(within / calls.len().max(1) as u32);
    let began = Instant::now();
    let delayed: Vec<_> =
        calls.into_iter().zip(0..).map(|(call, turn)| in_turn(began + gap * turn, turn, call)).collect();

    // Unordered, so that a node that does not respond holds only its own place.
    let mut results: Vec<_> = stream::iter(delayed).buffer_unordered(CALLS_AT_ONCE_MAX).collect().await;
    results.sort_by_key(|(turn, _)| *turn);
    results.into_iter().map(|(_, result)| result).collect()
}

async fn in_turn<Call: Future>(start: Instant, turn: u32, call: Call) -> (u32, Call::Output) {
    tokio::time::sleep_until(start).await;
    (turn, call.await)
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
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn calls_start_apart_and_in_time() {
        for (count, last_ms) in [(3, 200), (1_000, 1_998)] {
            let began = Instant::now();
            let calls = (0..count).map(|_| async { began.elapsed().as_millis() }).collect();
            let starts = spread(calls, Duration::from_secs(2)).await;
            assert!(starts.is_sorted_by(|earlier, later| earlier < later));
            assert_eq!(starts.last(), Some(&last_ms));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn slow_calls_do_not_pile_up() {
        let began = Instant::now();
        let slow = |_| async {
            let start = began.elapsed();
            tokio::time::sleep(Duration::from_secs(4)).await;
            start
        };
        let starts = spread((0..200).map(slow).collect(), Duration::from_secs(2)).await;
        assert_eq!(starts.iter().filter(|start| start.as_secs() < 4).count(), CALLS_AT_ONCE_MAX);
    }
}
