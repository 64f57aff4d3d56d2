//! Balances connections: each is joined to one replica until either side ends it.

use std::net::SocketAddr;
use std::sync::Arc;

use fleet_service_spec::Protocol;
use tokio::io::{AsyncWriteExt, copy_bidirectional};
use tokio::net::TcpStream;

use crate::pool::{Pool, Pools, Search};
use crate::target::Usage;

/// Serves the connection of `client`. TCP has no way to say why no replica takes it, so it is reset.
pub(crate) async fn serve(mut stream: TcpStream, client: SocketAddr, pools: &Pools, pool: Arc<Pool>) {
    let (tally, protocol) = (Arc::clone(&pool.tally), pool.protocol);
    if tally.admit().is_ok() {
        let mut search = Search::new(pools, pool);
        while let Some(claim) = search.next().await {
            let Some(mut replica) = search.connect(&claim, Usage::Long).await else { continue };
            claim.succeeded();
            tally.record(true);
            let header =
                stream.local_addr().ok().filter(|_| protocol == Protocol::Proxy).map(|own| header(client, own));
            let is_whole = replica.write_all(header.unwrap_or_default().as_bytes()).await.is_ok()
                && copy_bidirectional(&mut stream, &mut replica).await.is_ok();
            if !is_whole {
                // An orderly end would tell each side that it has received everything.
                [&stream, &replica].into_iter().for_each(reset);
            }
            return;
        }
        tally.record(false);
    }
    reset(&stream);
}

/// Makes the drop of `stream` a reset.
fn reset(stream: &TcpStream) {
    // It fails only for a connection that has ended already.
    let _ = socket2::SockRef::from(stream).set_linger(Some(std::time::Duration::ZERO));
}

/// The line of the PROXY protocol, version 1.
fn header(client: SocketAddr, own: SocketAddr) -> String {
    let family = if client.is_ipv4() { "TCP4" } else { "TCP6" };
    format!("PROXY {family} {} {} {} {}\r\n", client.ip(), own.ip().to_canonical(), client.port(), own.port())
}
