//! A service of Restate whose jobs make a number of durable HTTP calls. The arguments are its own address, and the URL to call.

use std::error::Error;

use restate_sdk::prelude::*;
use tokio::net::TcpSocket;

struct Bench {
    client: reqwest::Client,
    url: String,
}

#[service]
impl Bench {
    #[handler]
    async fn steps(&self, context: Context<'_>, count: u32) -> HandlerResult<String> {
        for _ in 0..count {
            context.run(|| self.call()).await?;
        }
        Ok("completed".to_owned())
    }
}

impl Bench {
    async fn call(&self) -> HandlerResult<String> {
        let response = self.client.post(&self.url).send().await?;
        Ok(response.error_for_status()?.text().await?)
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments = std::env::args().skip(1);
    let (address, url) = arguments.next().zip(arguments.next()).ok_or("usage: restate-steps ADDRESS URL")?;
    let socket = TcpSocket::new_v4()?;
    // Nagle's algorithm would delay each step of a lone client by 40 ms, and make the comparison unfair.
    socket.set_nodelay(true)?;
    socket.bind(address.parse()?)?;
    let service = Bench { client: reqwest::Client::builder().no_proxy().build()?, url };
    HttpServer::new(Endpoint::builder().bind(service).build()).serve(socket.listen(1_024)?).await;
    Ok(())
}
