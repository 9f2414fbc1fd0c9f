//! Replaces `metrics.rs` without the `metrics` feature: the same functions, doing nothing.
#![allow(clippy::needless_pass_by_value, clippy::unused_self, reason = "the signatures match metrics.rs")]

use std::marker::PhantomData;

use crate::base::clock::Moment;
use crate::base::outcome::LostReason;

#[derive(Debug, Clone, Default)]
pub(crate) struct Class(());

pub(crate) struct AcquireTimer<'a>(PhantomData<&'a Class>);

impl<'a> AcquireTimer<'a> {
    pub(crate) fn begin(_: &'a Class) -> Self {
        Self(PhantomData)
    }

    pub(crate) fn end(self, _: &'static str) {}

    pub(crate) fn forget(self) {}
}

pub(crate) fn waiter_added(_: &Class) {}
pub(crate) fn waiter_removed(_: &Class) {}
pub(crate) fn hold_started(_: &Class) {}
pub(crate) fn hold_ended(_: &Class, _: Moment) {}
pub(crate) fn risk_started(_: &Class) {}
pub(crate) fn risk_ended(_: &Class) {}
pub(crate) fn lost(_: &Class, _: LostReason) {}
pub(crate) fn reissued(_: &Class) {}
pub(crate) fn renewal(_: &'static str) {}
pub(crate) fn renewal_timer(_: Moment) {}
pub(crate) fn script_call(_: &'static str, _: bool) {}
pub(crate) fn reconnected(_: &'static str) {}
