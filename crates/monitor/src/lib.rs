//! Resources and history of a site: samples, reports and slow steps.
