//! Logs of a node: files with rotation, outputs, traces, and the search across nodes.
