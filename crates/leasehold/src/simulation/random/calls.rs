//! The kinds of call in the workload, and how often each is made.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Call {
    AskToStop,
    Barrier,
    BesideUnpolledFuture,
    Burst,
    HandOff,
    Latch,
    Lead,
    Lock,
    MultiLock,
    Number,
    Observe,
    Permits,
    ReadOrWrite,
    Rush,
    Slot,
    Work,
}

impl Call {
    /// Chooses the kind that a run favours. A burst or a rush is never chosen, because each consists of many calls.
    pub(super) fn favourite(rng: &mut fastrand::Rng) -> Self {
        let kinds = [
            Self::AskToStop,
            Self::Barrier,
            Self::BesideUnpolledFuture,
            Self::HandOff,
            Self::Latch,
            Self::Lead,
            Self::MultiLock,
            Self::Number,
            Self::Observe,
            Self::Permits,
            Self::ReadOrWrite,
            Self::Slot,
        ];
        rng.choice(kinds).unwrap()
    }

    /// Chooses the next call. Nine of ten are the `favourite`, so that rare calls also meet rare faults.
    pub(super) fn next(favourite: Option<Self>, rng: &mut fastrand::Rng) -> Self {
        if let Some(favourite) = favourite
            && rng.u8(..10) > 0
        {
            return favourite;
        }
        match rng.u8(..25) {
            0 => Self::Observe,
            1 | 2 => Self::ReadOrWrite,
            3 | 4 => Self::Permits,
            5 => Self::MultiLock,
            6 => Self::Lead,
            7 => Self::Slot,
            8 => Self::Latch,
            9 => Self::Barrier,
            10 => Self::HandOff,
            11 if rng.u8(..4) == 0 => Self::Burst,
            11 if rng.bool() => Self::Rush,
            12 | 13 => Self::Number,
            14 | 15 => Self::AskToStop,
            16 => Self::BesideUnpolledFuture,
            20.. => Self::Work,
            _ => Self::Lock,
        }
    }
}
