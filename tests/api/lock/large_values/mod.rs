//! Large foreign values at a lock's name or side keys do not increase the server's work.

mod name;
mod old_acl;
mod side_keys;
mod support;
