//! Connects a quorum, and implements the backend trait for it.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use tokio::sync::mpsc;
use tracing::debug;

use super::error::no_majority;
use super::member::Member;
use super::state::QuorumState;
use super::votes::Votes;
use super::{acquire, inspect, release, renew, silence};
use crate::backend::api::{
    Acquire, AcquireReply, Admit, Backend, BackendError, Call, Capabilities, Claim, Delivery, Describe, Mode,
    Ownership, Page, Position, Priority, RaiseToken, Release, ReleaseReply, Renew, Reply, RequestStop,
    Result, ScanStep, ShardStatus, Target, Timeout, Voter,
};
use crate::backend::redis::{Connector, Endpoint};
use crate::base::{Keys, Moment};
use crate::types::{Inspection, Seen};

/// How long `close` waits for background releases, which are retried at least once a second.
const CLEANUP_GRACE: Duration = Duration::from_secs(2);

/// The shortest delay between attempts to reach a server for the first time.
const MIN_CONNECT_DELAY: Duration = Duration::from_millis(20);

pub(crate) struct Quorum {
    state: Arc<QuorumState>,
    /// The addresses of all servers.
    address: String,
}

impl Quorum {
    /// Connects to a majority of the servers. Attempts to reach the others continue in the background.
    pub(crate) async fn connect(
        mut endpoints: Vec<Endpoint>,
        connector: &Connector,
        settle: Duration,
    ) -> Result<Arc<dyn Backend>> {
        let mut connector = connector.clone();
        // Only a majority can decide that a hold is lost, so one server's invalidation is of no use.
        connector.config.track_changes = false;
        connector.config.is_in_quorum = true;
        endpoints.sort_by(|a, b| a.address().cmp(b.address()));
        let addresses: Vec<_> = endpoints.iter().map(Endpoint::address).collect();
        let members = addresses
            .iter()
            .map(|address| Member::new(address, connector.background.clock().clone()))
            .collect();
        let state = Arc::new(QuorumState::new(members, connector, settle));
        // Dropping it, also on an error or a cancellation, stops the tasks.
        let quorum = Self { state: state.clone(), address: addresses.join(", ") };

        let (report, mut first_attempts) = mpsc::unbounded_channel();
        for (server, endpoint) in endpoints.into_iter().enumerate() {
            state.connector.background.spawn(connect_member(state.clone(), server, endpoint, report.clone()));
        }
        drop(report);
        // After this time, servers that hang are waited for only if the majority needs them.
        let mut deadline = std::pin::pin!(tokio::time::sleep(state.connector.config.connect_timeout));
        let mut connected = 0;
        let mut failures = Votes::default();
        loop {
            tokio::select! {
                biased;
                attempt = first_attempts.recv() => match attempt {
                    Some((_, Ok(()))) => connected += 1,
                    Some((server, Err(error))) => failures.record_error(server, error),
                    None => break,
                },
                () = &mut deadline, if connected >= state.majority => break,
            }
        }
        if connected < state.majority {
            return Err(no_majority(&state.members, &failures).without_effect());
        }
        // With too long a prefix, there is no such key, and no lock either.
        if let Ok(probe_key) = state.probe_key() {
            state.connector.background.spawn(silence::run(state.clone(), probe_key));
        }
        Ok(Arc::new(quorum))
    }

    /// Returns the server whose window admits the quorum's calls, which is normally the leader. If each server admitted
    /// calls, they would choose different ones under overload, and no call would get a majority.
    fn admitting_server(&self, keys: &Keys) -> Option<&Arc<dyn Voter>> {
        let timeout = self.state.connector.config.command_timeout;
        self.backends(self.state.available()).find(|backend| backend.ready(keys, timeout).is_none())
    }

    fn backends(&self, servers: impl IntoIterator<Item = usize>) -> impl Iterator<Item = &Arc<dyn Voter>> {
        servers.into_iter().filter_map(|server| self.state.members[server].backend())
    }
}

/// Connects to one server, retrying until it succeeds or the quorum is closed. Reports the first attempt's result.
async fn connect_member(
    quorum: Arc<QuorumState>,
    server: usize,
    endpoint: Endpoint,
    report: mpsc::UnboundedSender<(usize, Result<()>)>,
) {
    let member = &quorum.members[server];
    let connector = &quorum.connector;
    let attempts = async {
        let mut report = Some(report);
        let mut redial = connector.redial();
        loop {
            let started = tokio::time::Instant::now();
            let result = connector.connect(&endpoint).await.map(|node| member.note_connected(node));
            if let Some(report) = report.take() {
                let _ = report.send((server, result.clone()));
            }
            let Err(error) = result else { return };
            debug!(server = member.address, %error, "cannot connect to a server of the quorum yet");
            let delay = redial.failed(&error, started).max(MIN_CONNECT_DELAY);
            member.note_connect_failure(error);
            tokio::time::sleep(delay).await;
        }
    };
    quorum.closed.run_until_cancelled(attempts).await;
    if let Some(backend) = member.backend().filter(|_| quorum.closed.is_cancelled()) {
        backend.close(Duration::ZERO).await;
    }
}

impl Drop for Quorum {
    fn drop(&mut self) {
        self.state.closed.cancel();
    }
}

#[async_trait]
impl Backend for Quorum {
    async fn acquire(&self, request: Acquire<'_>, timeout: Duration) -> Result<Reply<AcquireReply>> {
        match request.mode {
            Mode::Try if request.share.is_hold() => acquire::try_acquire(&self.state, request, timeout).await,
            Mode::Try | Mode::Wait(_) => acquire::enqueue(&self.state, request, timeout).await,
        }
    }

    async fn claim(&self, request: Claim<'_>, timeout: Timeout) -> Result<Reply<Ownership>> {
        acquire::claim(&self.state, request, timeout).await
    }

    async fn renew(&self, batch: &[Renew], timeout: Timeout) -> Result<Vec<Result<Ownership>>> {
        let round_trip = batch.first().map(|hold| self.status(&hold.keys).round_trip).unwrap_or_default();
        Ok(renew::renew(&self.state, batch, timeout, round_trip).await)
    }

    async fn release(&self, request: Release<'_>, timeout: Duration) -> Result<Reply<ReleaseReply>> {
        match request.target {
            Target::Own(owner) => release::release(&self.state, request, owner, timeout).await,
            Target::Waiter(owner) => release::leave_queue(&self.state, request, owner, timeout).await,
            Target::Inspected { owner, .. } => {
                release::force_release(&self.state, request.keys, owner, timeout).await
            }
            Target::Foreign { .. } => Err(BackendError::unsupported()),
        }
    }

    async fn raise_token(&self, request: RaiseToken<'_>, timeout: Duration) -> Result<Reply<Ownership>> {
        renew::raise_token(&self.state, request, timeout).await
    }

    async fn inspect(&self, keys: &Keys, timeout: Duration) -> Result<Seen> {
        inspect::inspect(&self.state, keys, timeout).await
    }

    async fn age_of_majority_hold(&self, keys: &Keys, timeout: Duration) -> Result<Option<Duration>> {
        inspect::age_of_majority_hold(&self.state, keys, timeout).await
    }

    async fn request_stop(&self, request: RequestStop<'_>, timeout: Duration) -> Result<bool> {
        release::request_stop(&self.state, request, timeout).await
    }

    async fn describe(&self, request: Describe<'_>, timeout: Duration) -> Result<Inspection> {
        inspect::describe(&self.state, request, timeout).await
    }

    async fn servers(&self) -> Result<Vec<(String, Position)>> {
        Ok(self.state.members.iter().map(|member| (member.address.clone(), Position::default())).collect())
    }

    async fn scan(&self, step: ScanStep<'_>, timeout: Duration) -> Result<Page> {
        let member = self.state.members.iter().find(|member| member.address == step.server);
        let member = member.ok_or_else(BackendError::unsupported)?;
        member.backend().ok_or_else(|| member.unavailable())?.scan(step, timeout).await
    }

    async fn probe(&self, keys: &Keys, timeout: Duration) -> Result<()> {
        inspect::probe(&self.state, keys, timeout).await
    }

    /// A quorum is ready when a majority is.
    fn ready<'a>(&'a self, keys: &'a Keys, timeout: Duration) -> Option<Call<'a, ()>> {
        let QuorumState { members, majority, .. } = &*self.state;
        let mut ready = 0;
        let mut reconnecting = FuturesUnordered::new();
        for (server, member) in members.iter().enumerate() {
            match member.backend().map(|backend| backend.ready(keys, timeout)) {
                Some(None) => ready += 1,
                Some(Some(call)) => reconnecting.push(async move { (server, call.await) }),
                None => {}
            }
        }
        if ready >= *majority {
            return None;
        }
        Some(Box::pin(async move {
            let mut failures = Votes::default();
            while ready < *majority {
                match reconnecting.next().await {
                    Some((_, Ok(()))) => ready += 1,
                    Some((server, Err(error))) => failures.record_error(server, error),
                    None => return Err(no_majority(members, &failures).without_effect()),
                }
            }
            Ok(())
        }))
    }

    /// A quorum is down while fewer than a majority of its servers are up.
    fn downtime(&self, keys: &Keys) -> Option<Duration> {
        let of_member =
            |member: &Member| member.backend().map_or(Some(Duration::MAX), |it| it.downtime(keys));
        let mut downtimes: Vec<_> = self.state.members.iter().map(of_member).collect();
        downtimes.sort_unstable();
        downtimes[self.state.majority - 1]
    }

    fn hurry_reconnects(&self) {
        self.backends(self.state.all()).for_each(|backend| backend.hurry_reconnects());
    }

    fn try_admit(&self, keys: &Keys, priority: Priority) -> bool {
        self.admitting_server(keys).is_none_or(|backend| backend.try_admit(keys, priority))
    }

    async fn admit(&self, request: Admit<'_>) -> Result<()> {
        let mut result = Ok(());
        // A server that has stopped replying is no longer ready, so the next attempt waits for another one.
        for _ in self.state.all() {
            let Some(backend) = self.admitting_server(request.keys) else { break };
            result = backend.admit(request).await;
            if result.is_ok() {
                break;
            }
        }
        result
    }

    /// Subscribes on the first server that accepts, because that server will be the leader.
    fn subscribe<'a>(&'a self, keys: &'a Keys, timeout: Duration) -> Option<Call<'a, ()>> {
        if self.backends(self.state.available()).any(|backend| backend.subscribe(keys, timeout).is_none()) {
            return None;
        }
        Some(Box::pin(async move {
            let mut failures = Votes::default();
            for server in self.state.available() {
                match acquire::subscribe_on(&self.state, server, keys, timeout).await {
                    Ok(()) => return Ok(()),
                    Err(error) => failures.record_error(server, error),
                }
            }
            Err(no_majority(&self.state.members, &failures).without_effect())
        }))
    }

    fn next_reply_due(&self, keys: &Keys) -> Option<Moment> {
        let mut times: Vec<_> =
            self.backends(self.state.all()).map(|backend| backend.next_reply_due(keys)).collect();
        times.sort_unstable();
        times.into_iter().nth_back(self.state.majority - 1)?
    }

    fn status(&self, keys: &Keys) -> ShardStatus {
        let mut all: Vec<_> = self.backends(self.state.all()).map(|backend| backend.status(keys)).collect();
        all.sort_unstable_by_key(|status| status.round_trip);
        // A server that has never been the leader has no subscription yet, and reports `Push`.
        let mut available = self.backends(self.state.available());
        let delivery = if available.all(|backend| backend.status(keys).delivery == Delivery::Push) {
            Delivery::Push
        } else if all.iter().any(|status| status.delivery == Delivery::Subscribing) {
            Delivery::Subscribing
        } else {
            Delivery::Polling
        };
        ShardStatus {
            delivery,
            tracks_changes: false,
            run_id: None,
            run_id_since: Moment::default(),
            first_pause_end: Moment::default(),
            has_restarted: false,
            replicas: None,
            needs_no_ack: true,
            is_ack_overdue: false,
            // A reply from one server says nothing about a majority.
            answered_at: None,
            overloaded_at: all.iter().filter_map(|status| status.overloaded_at).max(),
            // The time in which a majority replies.
            round_trip: all
                .iter()
                .take(self.state.majority)
                .map(|status| status.round_trip)
                .max()
                .unwrap_or_default(),
            can_mix_hash_tags: all.iter().all(|status| status.can_mix_hash_tags),
        }
    }

    fn note_vanished_hold(&self, keys: &Keys) {
        self.backends(self.state.available()).for_each(|backend| backend.note_vanished_hold(keys));
    }

    fn capabilities(&self) -> Capabilities {
        Capabilities {
            lost_holds_need_release: true,
            is_quorum: true,
            ack_timeout: None,
            spare_servers: self.state.members.len() - self.state.majority,
        }
    }

    fn address(&self) -> &str {
        &self.address
    }

    async fn close(&self, timeout: Duration) {
        // Without a majority, the client has waited for the releases already.
        let is_down = self.state.probe_key().is_ok_and(|keys| self.downtime(&keys).is_some());
        if !timeout.is_zero() && !is_down {
            // Otherwise a slow server would keep a hold for its lease, or a queue entry for a minute.
            let _ = tokio::time::timeout(CLEANUP_GRACE, self.state.cleanups.closed()).await;
        }
        self.state.closed.cancel();
        join_all(self.backends(self.state.all()).map(|backend| backend.close(timeout))).await;
    }
}
