//! Why a call brought no answer, and whether the server may have changed.

/// A call that did not end with a reply of its script.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{text}")]
pub(crate) struct BackendError {
    pub(crate) kind: BackendErrorKind,
    /// For people: the server's words, or ours; never a secret.
    pub(crate) text: String,
    /// False only when it is certain that the script did not run.
    pub(crate) may_have_run: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BackendErrorKind {
    /// No connection, or it broke.
    Unavailable,
    /// Connected, and no reply in time.
    TimedOut,
    /// The server is there and refuses for now: LOADING, READONLY, MASTERDOWN, NOREPLICAS, MISCONF,
    /// BUSY, CLUSTERDOWN, TRYAGAIN.
    Refusing,
    /// OOM: nothing was written.
    Full,
    /// NOPERM, NOAUTH, WRONGPASS. The text names the ACL rule that would allow it.
    Denied,
    /// A key of the lock has another type. The text names the key.
    WrongType,
    /// The name is in use by another kind, which the text names: nothing was written.
    OtherKind,
    /// The name holds what is no lock of this library.
    Foreign,
    /// The fence counter cannot be used. The text names it.
    Counter,
    /// Not a server that this library can use as it was asked to: a cluster's node, a Sentinel, no such
    /// database.
    Unfit,
    /// The mark of a store is beyond every clock, and no token was put past it.
    Absurd,
    /// The client was closed.
    Closed,
    /// A reply this release does not understand.
    Protocol,
}

impl BackendError {
    /// The operation is not available on a quorum.
    pub(crate) fn unsupported() -> Self {
        let text = "this operation is not supported on a quorum of servers".to_owned();
        Self { kind: BackendErrorKind::Unfit, text, may_have_run: false }
    }

    /// A reply that does not have the form of its script's.
    pub(crate) fn garbled(call: &str) -> Self {
        Self {
            kind: BackendErrorKind::Protocol,
            text: format!("the reply to {call} was not understood"),
            may_have_run: true,
        }
    }

    /// Whether the same request may succeed later without anybody's doing.
    pub(crate) fn is_temporary(&self) -> bool {
        matches!(
            self.kind,
            BackendErrorKind::Unavailable | BackendErrorKind::TimedOut | BackendErrorKind::Refusing
        )
    }

    /// Whether the server has no memory for a write.
    pub(crate) fn is_full(&self) -> bool {
        self.kind == BackendErrorKind::Full
    }
}
