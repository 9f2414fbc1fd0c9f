//! How a client reaches its server: as whom, by which way, and what happens when it cannot.

mod come_back;
mod denied;
mod identity;
mod login;
mod no_answer;
mod support;
mod url;
