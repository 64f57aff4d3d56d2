//! Removes the access token of a subscription from its messages and errors. The secrets of a task are removed from the
//! outcome of every effect, but only the subscription knows this token.

use futures_util::FutureExt;
use futures_util::future::BoxFuture;

use super::received::Received;
use super::{Failure, Subscription};
use crate::secrets::Mask;

/// A subscription whose messages and failures do not contain its token.
pub(super) struct Masked {
    pub(super) subscription: Box<dyn Subscription>,
    /// Removes the token.
    pub(super) token: Mask,
}

impl Subscription for Masked {
    fn next(&mut self) -> BoxFuture<'_, Result<Received, Failure>> {
        async move {
            let next = self.subscription.next().await;
            next.map(|message| message.masked(&self.token)).map_err(|failure| failure.masked(&self.token))
        }
        .boxed()
    }

    fn acknowledge(&mut self) -> BoxFuture<'_, Result<(), Failure>> {
        self.subscription.acknowledge()
    }

    fn take_replacement(&self) -> bool {
        self.token.take_replacement()
    }

    fn end(self: Box<Self>) -> BoxFuture<'static, ()> {
        self.subscription.end()
    }
}
