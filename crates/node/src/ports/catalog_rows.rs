//! Storage of the node's catalog replica as a port: the store's file, or a simulated disk.

use fleet_core::{Error, NodeId};
use fleet_store::{CatalogChange, CatalogEntry, CatalogKey, Store};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;

/// The stored rows of a node's catalog.
pub trait CatalogRows: Send + Sync + 'static {
    /// The node.
    fn node(&self) -> NodeId;
    /// Calls `visit` for every entry.
    fn each(&self, visit: &mut dyn FnMut(CatalogKey, CatalogEntry)) -> Result<(), Error>;
    /// The entry under `key`.
    fn entry(&self, key: &CatalogKey) -> Result<Option<CatalogEntry>, Error>;
    /// Writes `change` atomically. Completes when it is on the disk.
    fn write(&self, change: CatalogChange) -> BoxFuture<'static, Result<(), Error>>;
}

impl CatalogRows for Store {
    fn node(&self) -> NodeId {
        self.node_id()
    }

    fn each(&self, visit: &mut dyn FnMut(CatalogKey, CatalogEntry)) -> Result<(), Error> {
        self.each_catalog_entry(visit).map_err(failed("read the catalog"))
    }

    fn entry(&self, key: &CatalogKey) -> Result<Option<CatalogEntry>, Error> {
        self.catalog_entry(key).map_err(failed("read a catalog entry"))
    }

    fn write(&self, change: CatalogChange) -> BoxFuture<'static, Result<(), Error>> {
        let pending = self.change_catalog(change);
        async move { pending.await.map_err(failed("write to the catalog")) }.boxed()
    }
}

fn failed(operation: &'static str) -> impl Fn(fleet_store::Error) -> Error {
    move |source| Error::new(source.kind(), operation).with_source(source)
}
