//! The routes of the systems that Fleet replaces.
