//! The subcommands that observe locks and jobs: `list`, `jobs`, `show`, `wait`, `watch` and `top`.

mod holder;
mod job;
mod jobs;
mod list;
mod poller;
mod prometheus;
mod row;
mod show;
mod success;
mod top;
mod watch;

pub(crate) use job::who;
pub(crate) use jobs::jobs;
pub(crate) use list::list;
pub(crate) use row::Row;
pub(crate) use show::{show, wait};
pub(crate) use success::Success;
pub(crate) use top::top;
pub(crate) use watch::watch;
