//! `fleet-tools`: tool servers for browsers, spreadsheets, PDF files, email, databases and desktops.
//!
//! Each server speaks the Model Context Protocol. A robot starts one process for each job and server, or calls this
//! program on another machine over HTTP.
