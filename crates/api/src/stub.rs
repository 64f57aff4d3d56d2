//! The generated clients of all services, created the same way over any transport.

use tonic::client::GrpcService;
use tonic::codegen::{Body, Bytes, StdError};

use crate::pb::v1;

/// The client of one service.
pub trait Stub<Transport> {
    /// The client that uses `transport`, for messages of the largest size.
    fn over(transport: Transport) -> Self;
}

macro_rules! stub {
    ($module:ident::$client:ident) => {
        impl<Transport> Stub<Transport> for v1::$module::$client<Transport>
        where
            Transport: GrpcService<tonic::body::Body>,
            Transport::ResponseBody: Body<Data = Bytes> + Send + 'static,
            <Transport::ResponseBody as Body>::Error: Into<StdError> + Send,
        {
            fn over(transport: Transport) -> Self {
                let bytes_max = fleet_core::limits::GRPC_MESSAGE_BYTES_MAX;
                Self::new(transport).max_decoding_message_size(bytes_max).max_encoding_message_size(bytes_max)
            }
        }
    };
}

stub!(admission_client::AdmissionClient);
stub!(backup_client::BackupClient);
stub!(alerts_client::AlertsClient);
stub!(catalog_client::CatalogClient);
stub!(diagnostics_client::DiagnosticsClient);
stub!(fleet_client::FleetClient);
stub!(logs_client::LogsClient);
stub!(monitor_client::MonitorClient);
stub!(maintenance_client::MaintenanceClient);
stub!(outbox_client::OutboxClient);
stub!(secrets_client::SecretsClient);
