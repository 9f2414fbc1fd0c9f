//! Connecting to one server: URLs, authentication, permissions, outages and reconnects.

mod client_name;
mod login;
mod permissions;
mod reconnect;
mod support;
mod unresponsive;
mod url;
