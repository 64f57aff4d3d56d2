//! Diagnostics: the configuration of nodes, checklists and support bundles.
