//! Runs a program against a real server and the model, and compares the results.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use proptest::test_runner::TestCaseError;

use super::super::*;
use super::model::{Model, ModelReply, Outcome, Owner, UNSUBSCRIBED};
use super::step::{Program, Step};
use crate::backend::api::{Change, ChangeOp, ChangeReply};
use crate::backend::redis::tests::shared::expire_hold;
use crate::base::key::Kind;
use crate::types::{Busy, ClientHolder, Holder, Seen};

/// Long enough that a hold expires only through a step.
const LONG: Duration = Duration::from_hours(1);
const CLAIM_LONG: Duration = Duration::from_mins(30);
const CALL_TIMEOUT: Duration = Duration::from_secs(60);

/// Replies list individual holds only up to this many.
const MAX_OWNERS: usize = 16;

type CheckResult = Result<(), String>;

fn check_eq<T: PartialEq + Debug>(what: &str, actual: &T, model: &T) -> CheckResult {
    if actual == model {
        Ok(())
    } else {
        Err(format!("{what}: got {actual:?}, but the model expects {model:?}"))
    }
}

/// The server and clients, which are reused for all programs.
pub(super) struct Harness {
    server: TestServer,
    admin: Admin,
    clients: Vec<Client>,
    programs: u32,
}

impl Harness {
    pub(super) async fn start() -> Self {
        // This test flushes the script cache, so it cannot share a server.
        let server = TestServer::dedicated().await;
        let admin = server.admin().await;
        let mut clients = Vec::new();
        for _ in 0..=UNSUBSCRIBED {
            // A renewal would open the push connection.
            let config = NodeConfig { track_changes: false, ..NodeConfig::default() };
            clients.push(Client::connect(server.url(), server.prefix(), config).await.unwrap());
        }
        Self { server, admin, clients, programs: 0 }
    }

    pub(super) async fn run(&mut self, kind: Kind, program: &Program) -> Result<(), TestCaseError> {
        for client in &self.clients[..UNSUBSCRIBED] {
            client.ensure_subscribed().await;
        }
        self.programs += 1;
        let keys = keys(&self.server, &format!("program{}", self.programs)).of_kind(kind);
        let model = Model::new(kind);
        let mut run = Run {
            harness: self,
            keys,
            model,
            tickets: BTreeMap::new(),
            tokens: BTreeMap::new(),
            last_token: 0,
        };
        for (at, step) in program.steps.iter().enumerate() {
            let result = run.step(kind, program, *step).await;
            result.map_err(|text| TestCaseError::fail(format!("step {at}, {step:?}: {text}")))?;
        }
        run.check_snapshot(kind).await.map_err(|text| TestCaseError::fail(format!("at the end: {text}")))
    }
}

struct Run<'a> {
    harness: &'a mut Harness,
    keys: Keys,
    model: Model,
    tickets: BTreeMap<usize, Ticket>,
    tokens: BTreeMap<usize, u64>,
    /// The highest token so far.
    last_token: u64,
}

impl Run<'_> {
    async fn step(&mut self, kind: Kind, program: &Program, step: Step) -> CheckResult {
        let shared = kind != Kind::Lock;
        match step {
            Step::Acquire { client, share_seed, waits } => {
                let id = self.harness.clients[client].new_owner();
                let share = program.share(kind, client, share_seed);
                self.model.owners.push(Owner { id, client, share });
                self.acquire(self.model.owners.len() - 1, waits, None).await
            }
            Step::RepeatAcquire { owner: idx, waits, ticket } => {
                let Some(idx) = self.model.pick(idx) else { return Ok(()) };
                let ticket = self.tickets.get(&idx).copied().filter(|_| ticket && waits);
                self.acquire(idx, waits, ticket).await
            }
            Step::Claim(idx) => self.extend(idx, true).await,
            Step::Renew(idx) => self.extend(idx, false).await,
            Step::Release { owner: idx, tombstone } => {
                let may_cancel = idx.is_multiple_of(4);
                let idx = if may_cancel { self.model.pick(idx / 4) } else { self.model.pick_holder(idx / 4) };
                let Some(idx) = idx else { return Ok(()) };
                let outcome = self.model.release_or_cancel(idx, tombstone);
                let Owner { id, client, .. } = self.model.owners[idx];
                self.release(client, Target::Own(id), tombstone, &outcome).await?;
                self.check_pushes(client, &outcome, None).await
            }
            Step::Evict { by, owner: idx, seen } => {
                let Some(idx) = self.model.pick_holder(idx) else { return Ok(()) };
                let token = self.tokens.get(&idx).copied().unwrap_or(1);
                let held = self.model.hold(idx).is_some();
                let outcome = self.model.evict(idx, by, seen);
                let owner = self.model.owners[idx].id.to_string();
                let target = Target::Inspected { owner: &owner, token: token + u64::from(!seen) };
                self.release(by, target, false, &outcome).await?;
                self.check_pushes(by, &outcome, (held && seen).then_some((idx, token))).await
            }
            Step::ChangeShare { owner: idx, share_seed } if shared => {
                let Some(idx) = self.model.pick_holder(idx) else { return Ok(()) };
                let Owner { id, client, .. } = self.model.owners[idx];
                let share = program.share(kind, client, share_seed);
                let outcome = self.model.change_share(idx, share);
                let nth = self.harness.clients[client].new_owner().count;
                self.change(client, id, ChangeOp::Share(share, nth), &outcome).await
            }
            Step::Resize(size) if kind == Kind::Semaphore => {
                let outcome = self.model.resize(size, 0);
                let resizer = self.harness.clients[0].new_owner();
                self.change(0, resizer, ChangeOp::Resize(size), &outcome).await
            }
            Step::Expire(idx) => {
                let Some(hold) = self.model.pick(idx).and_then(|idx| self.model.hold(idx)) else {
                    return Ok(());
                };
                let idx = hold.owner;
                self.model.expire_hold(idx);
                let admin = &mut self.harness.admin;
                let name = self.keys.name();
                if shared {
                    expire_hold(admin, &self.keys, self.model.owners[idx].id).await;
                    return Ok(());
                }
                admin_call(admin, &["PEXPIRE", name, "1"]).await;
                eventually("the hold expires", CALL_TIMEOUT, async || {
                    admin_call(admin, &["EXISTS", name]).await.int() == 0
                })
                .await;
                Ok(())
            }
            Step::DeleteKey(key) => {
                self.model.delete_key(key);
                let keys = &self.keys;
                let all = [
                    keys.name().to_owned(),
                    keys.fence().concat(),
                    keys.queue().concat(),
                    keys.waiters().concat(),
                    keys.size().concat(),
                ];
                admin_call(&mut self.harness.admin, &["DEL", &all[key]]).await;
                Ok(())
            }
            Step::Flush => {
                admin_call(&mut self.harness.admin, &["SCRIPT", "FLUSH"]).await;
                Ok(())
            }
            Step::Inspect => self.check_snapshot(kind).await,
            Step::ChangeShare { .. } | Step::Resize(_) => Ok(()),
        }
    }

    async fn acquire(&mut self, idx: usize, waits: bool, ticket: Option<Ticket>) -> CheckResult {
        let Owner { id, client, share } = self.model.owners[idx];
        if self.model.holds.len() + self.model.queue.len() == MAX_OWNERS {
            return Ok(());
        }
        let outcome = self.model.acquire(idx, waits, ticket.map(|ticket| ticket.0));
        self.forget_tokens(&outcome);
        let mode = if waits { Mode::Wait(ticket) } else { Mode::Try };
        let lease = LONG;
        let claim = CLAIM_LONG;
        let check_max = LONG;
        let request = Acquire {
            share,
            lease,
            claim_lease: claim,
            max_recheck_delay: check_max,
            ..acquire_request(&self.keys, id, mode)
        };
        let reply =
            self.harness.clients[client].server.acquire(request, CALL_TIMEOUT).await.map_err(describe)?;
        let mut contention = None;
        let mut new_ticket = None;
        let actual = match reply.body {
            AcquireReply::Free { .. } => unreachable!("every owner of the model asks for a hold"),
            AcquireReply::OwnerEnded => ModelReply::OwnerEnded,
            AcquireReply::Held { token, remaining, unclaimed, .. } => {
                if outcome.granted.contains(&idx) {
                    check_eq("remaining time", &remaining, if unclaimed { &CLAIM_LONG } else { &LONG })?;
                }
                self.check_token(idx, token)?;
                ModelReply::Held { unclaimed }
            }
            AcquireReply::Busy(seen) => {
                contention = Some(seen);
                ModelReply::Busy
            }
            AcquireReply::Queued { ticket, position, requeued, subscribers, contention: seen, .. } => {
                check_eq("subscribers", &subscribers, &Some(u64::from(client != UNSUBSCRIBED)))?;
                contention = Some(seen);
                new_ticket = Some(ticket);
                ModelReply::Queued { position: usize::try_from(position).unwrap(), requeued }
            }
            AcquireReply::QueueFull(_) => return Err("no limit was set".to_owned()),
        };
        check_eq("the reply", &actual, &outcome.reply)?;
        if let Some(seen) = contention {
            self.check_holder(&seen)?;
        }
        if let Some(ticket) = new_ticket {
            check_eq("the ticket is in order", &self.model.record_ticket(idx, ticket.0), &true)?;
            self.tickets.insert(idx, ticket);
        }
        self.check_reported(&reply.grants, &outcome)?;
        self.check_pushes(client, &outcome, None).await
    }

    async fn extend(&mut self, idx: usize, claims: bool) -> CheckResult {
        let Some(idx) = self.model.pick_holder(idx) else { return Ok(()) };
        let Owner { id: owner, client, .. } = self.model.owners[idx];
        let server = &self.harness.clients[client].server;
        let actual = if claims {
            let claim = Claim { keys: &self.keys, owner, lease: LONG, fixed: false, holder_info: "wclaimed" };
            server.claim(claim, CALL_TIMEOUT.into()).await.map_err(describe)?.body
        } else {
            let batch =
                [Renew { keys: self.keys.clone(), owner, lease: LONG, records_lease: false, track: true }];
            server.renew(&batch, CALL_TIMEOUT.into()).await.map_err(describe)?.remove(0).map_err(describe)?
        };
        if let Ownership::Held { token, .. } = actual {
            self.check_token(idx, token)?;
        }
        check_eq(
            "ownership",
            &ModelReply::Ownership(matches!(actual, Ownership::Held { .. })),
            &self.model.extend(idx, claims),
        )
    }

    async fn release(
        &mut self,
        by: usize,
        target: Target<'_>,
        tombstone: bool,
        outcome: &Outcome,
    ) -> CheckResult {
        self.forget_tokens(outcome);
        let request = Release {
            keys: &self.keys,
            target,
            tombstone: tombstone.then_some(LONG),
            min_hold: Duration::ZERO,
        };
        let reply = self.harness.clients[by].server.release(request, CALL_TIMEOUT).await.map_err(describe)?;
        let actual = match reply.body {
            ReleaseReply::Released {
                broken_key: None,
                min_hold_remaining: Duration::ZERO,
                has_foreign_fields: false,
            } => ModelReply::Released,
            ReleaseReply::NotHeld { queued, already_released: before, found } => {
                ModelReply::NotHeld { queued, before, other: found == Found::Other }
            }
            other @ ReleaseReply::Released { .. } => return Err(format!("{other:?}")),
        };
        check_eq("the reply", &actual, &outcome.reply)?;
        self.check_reported(&reply.grants, outcome)
    }

    async fn change(&mut self, by: usize, owner: OwnerId, what: ChangeOp, outcome: &Outcome) -> CheckResult {
        self.forget_tokens(outcome);
        let change = Change { keys: &self.keys, owner, op: what };
        let reply = self.harness.clients[by].server.change(change, CALL_TIMEOUT).await.map_err(describe)?;
        let actual = match reply.body {
            ChangeReply::Applied(_) => ModelReply::Changed,
            ChangeReply::Busy => ModelReply::TooMuch,
            ChangeReply::NotHeld => ModelReply::ShareNotHeld,
        };
        check_eq("the reply", &actual, &outcome.reply)?;
        self.check_reported(&reply.grants, outcome)?;
        self.check_pushes(by, outcome, None).await
    }

    /// Checks that the reply names a current holder if there is one.
    fn check_holder(&self, seen: &Busy) -> CheckResult {
        let reported = match &seen.holder {
            None => None,
            Some(Holder::Client(ClientHolder { owner, token, .. })) => Some((owner.clone(), *token)),
            Some(other) => return Err(format!("unexpected holder: {other:?}")),
        };
        let holds = self.model.holds.iter().any(|hold| {
            let owner = self.model.owners[hold.owner].id.to_string();
            let token = self.tokens.get(&hold.owner);
            reported
                .as_ref()
                .is_some_and(|reported| reported.0 == owner && token.is_none_or(|token| reported.1 == *token))
        });
        check_eq("the reply names a current holder", &holds, &!self.model.holds.is_empty())
    }

    /// Forgets the tokens of newly granted owners, which get new ones.
    fn forget_tokens(&mut self, outcome: &Outcome) {
        self.tokens.retain(|idx, _| !outcome.granted.contains(idx));
    }

    fn check_token(&mut self, idx: usize, token: u64) -> CheckResult {
        check_eq("the token", &token, self.tokens.entry(idx).or_insert(token))
    }

    fn owner_index(&self, grant: &Grant) -> Result<usize, String> {
        let idx = self.model.owners.iter().position(|owner| owner.id == grant.owner);
        idx.filter(|_| grant.lock == self.keys.name() && grant.kind == self.keys.kind())
            .ok_or_else(|| format!("grant for an unknown owner: {grant:?}"))
    }

    fn check_reported(&mut self, grants: &[Grant], outcome: &Outcome) -> CheckResult {
        let mut reported = BTreeSet::new();
        for grant in grants {
            let idx = self.owner_index(grant)?;
            self.check_token(idx, grant.token)?;
            reported.insert(idx);
        }
        check_eq("holds reported in the reply", &reported, &outcome.reported)
    }

    /// Checks that each client receives one message with all its grants, and any eviction notice. All new tokens are
    /// known by then, so this also checks that they increase.
    async fn check_pushes(
        &mut self,
        caller: usize,
        outcome: &Outcome,
        evicted: Option<(usize, u64)>,
    ) -> CheckResult {
        for client in 0..UNSUBSCRIBED {
            let of = |idx: &usize| self.model.owners[*idx].client == client;
            let granted: Vec<usize> =
                outcome.granted.iter().copied().filter(|idx| client != caller && of(idx)).collect();
            let evicted = evicted.filter(|(idx, _)| of(idx));
            if granted.is_empty() && evicted.is_none() {
                continue;
            }
            let mut messages = Vec::new();
            let mut eviction = None;
            for push in self.harness.drain_pushes(client, self.keys.name()).await {
                match push {
                    Push::Grants(grants) => {
                        let mut all = Vec::new();
                        for grant in &grants {
                            let idx = self.owner_index(grant)?;
                            self.check_token(idx, grant.token)?;
                            all.push(idx);
                        }
                        messages.push(all);
                    }
                    Push::Evicted { owner, token, .. } => eviction = Some((owner, token)),
                    other => return Err(format!("unexpected push: {other:?}")),
                }
            }
            let expected = if granted.is_empty() { vec![] } else { vec![granted] };
            check_eq("messages", &messages, &expected)?;
            check_eq("evicted", &eviction, &evicted.map(|(idx, token)| (self.model.owners[idx].id, token)))?;
        }
        for idx in &outcome.granted {
            let token = self.tokens.get(idx).copied().unwrap_or(0);
            if token <= self.last_token {
                return Err(format!("owner {idx} has token {token}, which is not above {}", self.last_token));
            }
            self.last_token = token;
        }
        Ok(())
    }

    async fn check_snapshot(&mut self, kind: Kind) -> CheckResult {
        let server = &self.harness.clients[0].server;
        let waiters = self.model.queue.len() as u64;
        let mut holds: Vec<(String, u64, u64)> = Vec::new();
        if kind == Kind::Lock {
            let seen = server.inspect(&self.keys, CALL_TIMEOUT).await.map_err(describe)?;
            let queued = match seen {
                Seen::Free { waiters } => waiters,
                Seen::Held(hold) => {
                    holds.push((hold.holder.owner, hold.holder.token, 1));
                    hold.waiters
                }
                other => return Err(format!("unexpected record: {other:?}")),
            };
            check_eq("waiters", &queued, &waiters)?;
        } else {
            let seen = server.inspect_shared(&self.keys, CALL_TIMEOUT).await.map_err(describe)?;
            check_eq("in use", &seen.used, &self.model.used())?;
            check_eq("waiters", &seen.waiters, &waiters)?;
            check_eq("size", &seen.size, &self.model.stored_size)?;
            holds.extend(
                seen.holds.into_iter().map(|hold| (hold.holder.owner, hold.holder.token, hold.share)),
            );
        }
        let model = self.model.holds.iter().map(|hold| {
            let token = self.tokens.get(&hold.owner).copied().unwrap_or(0);
            (self.model.owners[hold.owner].id.to_string(), token, hold.count)
        });
        let mut model: Vec<_> = model.collect();
        holds.sort();
        model.sort();
        check_eq("holds", &holds, &model)
    }
}

impl Harness {
    /// Returns the pushes about `name` that a client has received so far. A marker message ends the list.
    async fn drain_pushes(&mut self, client: usize, name: &str) -> Vec<Push> {
        let client = &mut self.clients[client];
        let channel = client.channel(&self.server);
        let last = format!("r {}:0 0 0 0 4 last", client.id);
        admin_call(&mut self.admin, &["PUBLISH", &channel, &last]).await;
        let mut drain_pushes = Vec::new();
        loop {
            let push = tokio::time::timeout(CALL_TIMEOUT, client.pushes.recv()).await;
            match push.expect("the marker message did not arrive").expect("the push channel closed") {
                Push::RecheckAfter { lock, .. } if lock == "last" => return drain_pushes,
                // Pushes left over from a failed program are about another name.
                Push::Grants(grants) if grants.iter().all(|grant| grant.lock != name) => {}
                Push::Evicted { lock, .. } if lock != name => {}
                // The model covers neither the invalidation of tracked keys, nor the recheck after an expired grant.
                Push::Missed | Push::Changed(_) | Push::RecheckAfter { remaining: Duration::ZERO, .. } => {}
                push => drain_pushes.push(push),
            }
        }
    }
}

#[expect(clippy::needless_pass_by_value, reason = "for map_err")]
fn describe(error: BackendError) -> String {
    format!("{:?}: {error}", error.kind)
}
