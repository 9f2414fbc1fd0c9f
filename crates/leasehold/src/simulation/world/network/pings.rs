//! The pings from each Sentinel to its primary. They are computed instead of sent, so that an idle world has no events.

use leasehold_model::{Mode, Monitored, Server};

use super::{Host, Network};

impl Network {
    fn monitored_by(&self, index: usize) -> Option<&Monitored> {
        match self.machines[index].server.as_ref().map(Server::mode) {
            Some(Mode::Sentinel(monitored)) => monitored.as_ref(),
            _ => None,
        }
    }

    /// Notes whether the pings of a Sentinel are answered now. Does nothing for another server.
    pub(super) fn follow_pings(&mut self, sentinel: usize) {
        let Some(monitored) = self.monitored_by(sentinel) else { return };
        let primary = self.machine_at(&monitored.primary);
        let is_answered = self.machines[primary].server.is_some()
            && !self.machines[primary].is_frozen
            && !self.is_cut(Host::Server(sentinel), Host::Server(primary));
        let now = self.now();
        let since = &mut self.machines[sentinel].pings_fail_since;
        *since = if is_answered { None } else { since.or(Some(now)) };
    }

    /// Tells a Sentinel how old its last reply to a ping is.
    pub(super) fn report_pings(&mut self, sentinel: usize) {
        let Some(mut monitored) = self.monitored_by(sentinel).cloned() else { return };
        let now = self.now();
        let answered_until = self.machines[sentinel].pings_fail_since.unwrap_or(now);
        let [now, answered_until] =
            [now, answered_until].map(|time| u64::try_from(time.as_millis()).unwrap());
        // Each Sentinel pings at other times.
        let phase = u64::try_from(sentinel).unwrap() * 350;
        monitored.last_ping_reply =
            now - answered_until + (answered_until + phase) % Monitored::PING_INTERVAL;
        self.with_server(sentinel, |server| server.set_mode(Mode::Sentinel(Some(monitored))));
    }
}
