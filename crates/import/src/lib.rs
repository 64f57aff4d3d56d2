//! Converts workflow files of CasareRPA and Demon to standard workflows. Pure.
