//! One address of the balancer: accepts connections, and serves each with the protocol of its routes.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use fleet_service_spec::Protocol;
use fleet_service_spec::routes::is_for_containers;
use socket2::{Domain, Socket, Type};
use tokio::net::TcpListener;
use tokio::sync::{Semaphore, watch};
use tokio::task::AbortHandle;

use crate::pool::{Pool, Pools};
use crate::{http, tcp};

/// Most connections at one address. Further ones wait in the backlog.
const CONNECTIONS_MAX: usize = 16_384;
const BACKLOG: i32 = 4_096;
/// The pause after a failed `accept`, which usually means that no file descriptor is free.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// An open address. Dropping it closes the port; requests that have begun continue.
pub(crate) struct Listening {
    pools: watch::Sender<Vec<Arc<Pool>>>,
    accepting: AbortHandle,
}

impl Listening {
    /// Listens at `address`. Unless it `may_share` the port, that fails if any socket has it.
    pub(crate) fn start(address: SocketAddr, may_share: bool, pools: Vec<Pool>) -> io::Result<Self> {
        // A published port and the address of a service in containers can have the same number, which needs `SO_REUSEPORT`.
        // That option would also share the port with another fleet, so a plain socket goes first.
        if !may_share && !is_for_containers(address) {
            bind(address, false)?;
        }
        let socket = bind(address, true)?;
        socket.listen(BACKLOG)?;
        let listener = TcpListener::from_std(socket.into())?;
        let (sender, receiver) = watch::channel(pools.into_iter().map(Arc::new).collect());
        Ok(Self { pools: sender, accepting: tokio::spawn(accept(listener, receiver)).abort_handle() })
    }

    pub(crate) fn set(&self, pools: Vec<Pool>) {
        self.pools.send_replace(pools.into_iter().map(Arc::new).collect());
    }
}

impl Drop for Listening {
    fn drop(&mut self) {
        self.accepting.abort();
        self.pools.send_replace(Vec::new());
    }
}

fn bind(address: SocketAddr, shares: bool) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
    socket.set_reuse_address(true)?;
    socket.set_reuse_port(shares)?;
    // Connections inherit both. Without probes, that of a vanished client would keep its replica busy for ever.
    socket.set_tcp_nodelay(true)?;
    socket.set_keepalive(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into()).map(|()| socket)
}

async fn accept(listener: TcpListener, pools: Pools) {
    let permits = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    while let Ok(permit) = Arc::clone(&permits).acquire_owned().await {
        let Ok((stream, client)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let Some(first) = pools.borrow().first().cloned() else { continue };
        let (pools, client) = (pools.clone(), SocketAddr::new(client.ip().to_canonical(), client.port()));
        tokio::spawn(async move {
            match first.protocol {
                Protocol::Http => Box::pin(http::serve(stream, client, pools)).await,
                Protocol::Tcp | Protocol::Proxy => tcp::serve(stream, client, &pools, first).await,
            }
            drop(permit);
        });
    }
}
