//! Maintenance: pauses, and the restart and isolation of nodes.
