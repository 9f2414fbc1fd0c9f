//! Connecting to one server: URLs, authentication, permissions, outages and reconnects.

mod addresses;
mod certificates;
mod client_name;
mod credentials;
mod login;
mod permissions;
mod reconnect;
mod renewed_certificate;
mod storms;
mod support;
mod twemproxy;
mod unresponsive;
mod url;
