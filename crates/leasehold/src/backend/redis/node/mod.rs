//! The backend for one server.

pub(super) mod backend;
pub(super) mod batch;
pub(super) mod connector;
pub(super) mod state;
pub(super) mod subscriber;
pub(super) mod subscription;
pub(super) mod supervise;
pub(super) mod tracking;
