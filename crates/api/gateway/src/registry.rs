//! Collects the methods, functions and tasks of all features while a node starts.

use std::sync::Arc;

use fleet_core::Error;
use fleet_site_access::Site;
use futures_util::FutureExt;
use serde_json::Value;
use tokio::task::JoinSet;

use crate::Handler;
use crate::functions::{Function, FunctionCall, FunctionTable, Wording};
use crate::route::Route;
use crate::router::Table;

/// What the features of a node have registered so far. [`Self::into_services`] serves it.
pub struct Gateway {
    pub(crate) site: Site,
    pub(crate) table: Table,
    pub(crate) functions: FunctionTable,
    pub(crate) tasks: JoinSet<()>,
}

impl Gateway {
    /// The gateway of a node of `site`, without any feature.
    pub fn new(site: Site) -> Self {
        Self { site, table: Table::default(), functions: FunctionTable::default(), tasks: JoinSet::new() }
    }

    /// Begins the list of the methods and functions whose handlers get `feature`.
    pub fn feature<Feature>(&mut self, feature: Arc<Feature>) -> FeatureRoutes<'_, Feature> {
        FeatureRoutes { gateway: self, feature }
    }

    /// Runs `task` beside the requests of clients, until the node stops. A new site has no leader yet.
    pub fn spawn(&mut self, task: impl Future<Output = ()> + Send + 'static) {
        self.tasks.spawn(task);
    }
}

/// Registers the handlers of one feature.
pub struct FeatureRoutes<'a, Feature> {
    gateway: &'a mut Gateway,
    feature: Arc<Feature>,
}

impl<Feature: Send + Sync + 'static> FeatureRoutes<'_, Feature> {
    /// Serves one method.
    pub fn add<In: Send + 'static, Out: Send + 'static>(&mut self, route: Route<Feature, In, Out>) -> &mut Self {
        let (method, entry) = route.into_entry(&self.feature, &self.gateway.site);
        self.gateway.table.add(method, entry);
        self
    }

    /// Serves the built-in functions whose names satisfy `is_named`. A job sees their errors in this `wording`.
    pub fn function(
        &mut self,
        is_named: fn(&str) -> bool,
        handler: impl for<'a> Handler<'a, Feature, FunctionCall, Result<Value, Error>>,
        wording: Wording,
    ) -> &mut Self {
        let function = self.bound(handler, wording);
        self.gateway.functions.named.push((is_named, function));
        self
    }

    /// Serves the built-in functions that no other feature has.
    pub fn other_functions(
        &mut self,
        handler: impl for<'a> Handler<'a, Feature, FunctionCall, Result<Value, Error>>,
        wording: Wording,
    ) -> &mut Self {
        self.gateway.functions.others = Some(self.bound(handler, wording));
        self
    }

    fn bound(
        &self,
        handler: impl for<'a> Handler<'a, Feature, FunctionCall, Result<Value, Error>>,
        wording: Wording,
    ) -> Function {
        let feature = Arc::clone(&self.feature);
        let run = move |call| {
            let feature = Arc::clone(&feature);
            async move { handler(&feature, call).await }.boxed()
        };
        Function { run: Box::new(run), wording }
    }
}
