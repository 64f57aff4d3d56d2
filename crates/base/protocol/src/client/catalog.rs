//! Calls of the catalog service. All are safe to repeat.

use fleet_core::Error;

use crate::client::FleetClient;
use crate::pb::v1;
use crate::pb::v1::catalog_client::CatalogClient;

impl FleetClient {
    /// Adds versions of workflows to the catalog, all or none.
    pub async fn deploy(&self, request: v1::DeployRequest) -> Result<v1::DeployResponse, Error> {
        self.call(CatalogClient::deploy, request).await
    }

    /// Returns versions of workflows in pages.
    pub async fn list_workflows(&self, request: v1::ListWorkflowsRequest) -> Result<v1::ListWorkflowsResponse, Error> {
        self.call(CatalogClient::list_workflows, request).await
    }

    /// Returns one version of a workflow with its file.
    pub async fn get_workflow(&self, request: v1::GetWorkflowRequest) -> Result<v1::Workflow, Error> {
        self.call(CatalogClient::get_workflow, request).await
    }

    /// Deletes one version of a workflow.
    pub async fn delete_workflow(
        &self,
        request: v1::DeleteWorkflowRequest,
    ) -> Result<v1::DeleteWorkflowResponse, Error> {
        self.call(CatalogClient::delete_workflow, request).await
    }
}
