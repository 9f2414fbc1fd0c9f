//! Plays a program on a real server and in the model, and compares.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use proptest::test_runner::TestCaseError;

use super::super::*;
use super::model::{Answer, DEAF, Model, Owner, Told};
use super::step::{Program, Step};
use crate::backend::api::{Change, ChangeOp, ChangeReply, Contention, Holder, Subscribers};
use crate::backend::redis::tests::shares::run_out;
use crate::base::key::Kind;

/// So long that nothing runs out but by a step.
const LONG: Duration = Duration::from_secs(3600);
const CLAIM_LONG: Duration = Duration::from_secs(1800);
const PATIENT: Duration = Duration::from_secs(60);

/// Answers name the holds only while there are no more.
const BUSY: usize = 16;

type Agreed = Result<(), String>;

fn same<T: PartialEq + Debug>(what: &str, is: &T, model: &T) -> Agreed {
    if is == model { Ok(()) } else { Err(format!("{what}: {is:?}; the model says {model:?}")) }
}

/// The server and its clients, for one program after the other.
pub(super) struct Stage {
    server: TestServer,
    admin: Admin,
    clients: Vec<Client>,
    programs: u32,
}

impl Stage {
    pub(super) async fn set() -> Self {
        // Others may use a server that is only started, and this one forgets its scripts.
        let server = TestServer::own().await;
        let admin = server.admin().await;
        let mut clients = Vec::new();
        for _ in 0..=DEAF {
            // A renewal would open the push connection.
            let tuning = NodeConfig { watch: false, ..NodeConfig::default() };
            clients.push(Client::connect(server.url(), server.prefix(), tuning).await.unwrap());
        }
        Self { server, admin, clients, programs: 0 }
    }

    pub(super) async fn play(&mut self, kind: Kind, program: &Program) -> Result<(), TestCaseError> {
        for client in &self.clients[..DEAF] {
            client.listen().await;
        }
        self.programs += 1;
        let keys = keys(&self.server, &format!("program{}", self.programs)).of_kind(kind);
        let model = Model::new(kind);
        let mut play =
            Play { stage: self, keys, model, tickets: BTreeMap::new(), tokens: BTreeMap::new(), last: 0 };
        for (at, step) in program.steps.iter().enumerate() {
            let agreed = play.step(kind, program, *step).await;
            agreed.map_err(|text| TestCaseError::fail(format!("step {at}, {step:?}: {text}")))?;
        }
        play.look(kind).await.map_err(|text| TestCaseError::fail(format!("at the end: {text}")))
    }
}

struct Play<'a> {
    stage: &'a mut Stage,
    keys: Keys,
    model: Model,
    tickets: BTreeMap<usize, Ticket>,
    tokens: BTreeMap<usize, u64>,
    /// The highest token so far.
    last: u64,
}

impl Play<'_> {
    async fn step(&mut self, kind: Kind, program: &Program, step: Step) -> Agreed {
        let shared = kind != Kind::Lock;
        match step {
            Step::Come { client, wish, waits } => {
                let (id, share) = (self.stage.clients[client].owner(), program.share(kind, client, wish));
                self.model.owners.push(Owner { id, client, share });
                self.take(self.model.owners.len() - 1, waits, None).await
            }
            Step::Again { who, waits, ticket } => {
                let Some(who) = self.model.pick(who) else { return Ok(()) };
                let ticket = self.tickets.get(&who).copied().filter(|_| ticket && waits);
                self.take(who, waits, ticket).await
            }
            Step::Claim(who) => self.lengthen(who, true).await,
            Step::Renew(who) => self.lengthen(who, false).await,
            Step::Release { who, buried } => {
                let leaves = who.is_multiple_of(4);
                let who = if leaves { self.model.pick(who / 4) } else { self.model.pick_holder(who / 4) };
                let Some(who) = who else { return Ok(()) };
                let told = self.model.pass(who, buried);
                let Owner { id, client, .. } = self.model.owners[who];
                self.pass(client, Target::Own(id), buried, &told).await?;
                self.pushed(client, &told, None).await
            }
            Step::Evict { by, who, seen } => {
                let Some(who) = self.model.pick_holder(who) else { return Ok(()) };
                let token = self.tokens.get(&who).copied().unwrap_or(1);
                let held = self.model.hold(who).is_some();
                let told = self.model.evict(who, by, seen);
                let owner = self.model.owners[who].id.to_string();
                let target = Target::Seen { owner: &owner, token: token + u64::from(!seen) };
                self.pass(by, target, false, &told).await?;
                self.pushed(by, &told, (held && seen).then_some((who, token))).await
            }
            Step::Reshare { who, wish } if shared => {
                let Some(who) = self.model.pick_holder(who) else { return Ok(()) };
                let Owner { id, client, .. } = self.model.owners[who];
                let share = program.share(kind, client, wish);
                let told = self.model.reshare(who, share);
                let nth = self.stage.clients[client].owner().count;
                self.change(client, id, ChangeOp::Share(share, nth), &told).await
            }
            Step::Resize(size) if kind == Kind::Semaphore => {
                let told = self.model.resize(size, 0);
                let boss = self.stage.clients[0].owner();
                self.change(0, boss, ChangeOp::Size(size), &told).await
            }
            Step::RunOut(who) => {
                let Some(hold) = self.model.pick(who).and_then(|who| self.model.hold(who)) else {
                    return Ok(());
                };
                let who = hold.who;
                self.model.run_out(who);
                let (admin, name) = (&mut self.stage.admin, self.keys.name());
                if shared {
                    run_out(admin, &self.keys, self.model.owners[who].id).await;
                    return Ok(());
                }
                ask(admin, &["PEXPIRE", name, "1"]).await;
                eventually("it ends", PATIENT, async || ask(admin, &["EXISTS", name]).await.int() == 0).await;
                Ok(())
            }
            Step::Lose(key) => {
                self.model.lose(key);
                let keys = &self.keys;
                let all = [
                    keys.name().to_owned(),
                    keys.fence().concat(),
                    keys.queue().concat(),
                    keys.waiters().concat(),
                    keys.size().concat(),
                ];
                ask(&mut self.stage.admin, &["DEL", &all[key]]).await;
                Ok(())
            }
            Step::Flush => {
                ask(&mut self.stage.admin, &["SCRIPT", "FLUSH"]).await;
                Ok(())
            }
            Step::Look => self.look(kind).await,
            Step::Reshare { .. } | Step::Resize(_) => Ok(()),
        }
    }

    async fn take(&mut self, who: usize, waits: bool, ticket: Option<Ticket>) -> Agreed {
        let Owner { id, client, share } = self.model.owners[who];
        if self.model.holds.len() + self.model.queue.len() == BUSY {
            return Ok(());
        }
        let told = self.model.take(who, waits, ticket.map(|ticket| ticket.0));
        self.forget(&told);
        let mode = if waits { Mode::Wait(ticket) } else { Mode::Try };
        let (lease, claim, check_max) = (LONG, CLAIM_LONG, LONG);
        let take = Acquire { share, lease, claim, check_max, ..asks(&self.keys, id, mode) };
        let reply = self.stage.clients[client].server.acquire(take, PATIENT).await.map_err(text)?;
        let (mut stands, mut placed) = (None, None);
        let answer = match reply.body {
            AcquireReply::Void => Answer::Void,
            AcquireReply::Held { token, remaining, unclaimed } => {
                if told.given.contains(&who) {
                    same("what is left", &remaining, if unclaimed { &CLAIM_LONG } else { &LONG })?;
                }
                self.learn(who, token)?;
                Answer::Held { unclaimed }
            }
            AcquireReply::Busy(seen) => {
                stands = Some(seen);
                Answer::Busy
            }
            AcquireReply::Queued { ticket, place, missing, subscribers, seen } => {
                same("subscribers", &subscribers, &Subscribers::Count(u64::from(client != DEAF)))?;
                (stands, placed) = (Some(seen), Some(ticket));
                Answer::Queued { place: usize::try_from(place).unwrap(), missing }
            }
            AcquireReply::Full(_) => return Err("no limit was set".to_owned()),
        };
        same("the answer", &answer, &told.answer)?;
        if let Some(seen) = stands {
            self.stands_in_the_way(&seen)?;
        }
        if let Some(ticket) = placed {
            same("the ticket is behind all others", &self.model.placed(who, ticket.0), &true)?;
            self.tickets.insert(who, ticket);
        }
        self.named(&reply.grants, &told)?;
        self.pushed(client, &told, None).await
    }

    async fn lengthen(&mut self, who: usize, claims: bool) -> Agreed {
        let Some(who) = self.model.pick_holder(who) else { return Ok(()) };
        let Owner { id: owner, client, .. } = self.model.owners[who];
        let server = &self.stage.clients[client].server;
        let answer = if claims {
            let claim = Claim { keys: &self.keys, owner, lease: LONG, fixed: false, who: "wclaimed" };
            server.claim(claim, PATIENT.into()).await.map_err(text)?.body
        } else {
            let batch = [Renew { keys: self.keys.clone(), owner, lease: LONG, watch: true }];
            server.renew(&batch, PATIENT.into()).await.map_err(text)?.remove(0).map_err(text)?
        };
        if let Ownership::Yes { token, .. } = answer {
            self.learn(who, token)?;
        }
        same(
            "ours",
            &Answer::Ownership(matches!(answer, Ownership::Yes { .. })),
            &self.model.lengthen(who, claims),
        )
    }

    async fn pass(&mut self, by: usize, target: Target<'_>, buried: bool, told: &Told) -> Agreed {
        self.forget(told);
        let pass =
            Release { keys: &self.keys, target, tombstone: buried.then_some(LONG), min_hold: Duration::ZERO };
        let reply = self.stage.clients[by].server.release(pass, PATIENT).await.map_err(text)?;
        let answer = match reply.body {
            ReleaseReply::Released { broken: None, rest: Duration::ZERO } => Answer::Released,
            ReleaseReply::NotHeld { queued, before, found } => {
                Answer::NotHeld { queued, before, other: found == Found::Other }
            }
            other @ ReleaseReply::Released { .. } => return Err(format!("{other:?}")),
        };
        same("the answer", &answer, &told.answer)?;
        self.named(&reply.grants, told)
    }

    async fn change(&mut self, by: usize, owner: OwnerId, what: ChangeOp, told: &Told) -> Agreed {
        self.forget(told);
        let change = Change { keys: &self.keys, owner, what };
        let reply = self.stage.clients[by].server.change(change, PATIENT).await.map_err(text)?;
        let answer = match reply.body {
            ChangeReply::Yes(_) => Answer::ChangeReply,
            ChangeReply::Busy => Answer::TooMuch,
            ChangeReply::Gone => Answer::Gone,
        };
        same("the answer", &answer, &told.answer)?;
        self.named(&reply.grants, told)?;
        self.pushed(by, told, None).await
    }

    /// Somebody who holds, if anybody does.
    fn stands_in_the_way(&self, seen: &Contention) -> Agreed {
        let named = match &seen.holder {
            None => None,
            Some(Holder::Ours { owner, token, .. }) => Some((owner.clone(), *token)),
            Some(other) => return Err(format!("{other:?} stands in the way")),
        };
        let holds = self.model.holds.iter().any(|hold| {
            let (owner, token) = (self.model.owners[hold.who].id.to_string(), self.tokens.get(&hold.who));
            named
                .as_ref()
                .is_some_and(|named| named.0 == owner && token.is_none_or(|token| named.1 == *token))
        });
        same("somebody who holds stands in the way", &holds, &!self.model.holds.is_empty())
    }

    /// Whoever is given something gets a new token.
    fn forget(&mut self, told: &Told) {
        self.tokens.retain(|who, _| !told.given.contains(who));
    }

    fn learn(&mut self, who: usize, token: u64) -> Agreed {
        same("the token", &token, self.tokens.entry(who).or_insert(token))
    }

    fn who(&self, grant: &Grant) -> Result<usize, String> {
        let who = self.model.owners.iter().position(|owner| owner.id == grant.owner);
        who.filter(|_| grant.lock == self.keys.name() && grant.kind == self.keys.kind())
            .ok_or_else(|| format!("nobody's: {grant:?}"))
    }

    fn named(&mut self, grants: &[Grant], told: &Told) -> Agreed {
        let mut named = BTreeSet::new();
        for grant in grants {
            let who = self.who(grant)?;
            self.learn(who, grant.token)?;
            named.insert(who);
        }
        same("holds that the answer mentions", &named, &told.named)
    }

    /// What each client is pushed: one message for all that it is given, and a notice of an eviction. Then
    /// everybody's token is known.
    async fn pushed(&mut self, caller: usize, told: &Told, evicted: Option<(usize, u64)>) -> Agreed {
        for client in 0..DEAF {
            let of = |who: &usize| self.model.owners[*who].client == client;
            let given: Vec<usize> =
                told.given.iter().copied().filter(|who| client != caller && of(who)).collect();
            let evicted = evicted.filter(|(who, _)| of(who));
            if given.is_empty() && evicted.is_none() {
                continue;
            }
            let (mut messages, mut gone) = (Vec::new(), None);
            for push in self.stage.heard(client, self.keys.name()).await {
                match push {
                    Push::Grants(grants) => {
                        let mut all = Vec::new();
                        for grant in &grants {
                            let who = self.who(grant)?;
                            self.learn(who, grant.token)?;
                            all.push(who);
                        }
                        messages.push(all);
                    }
                    Push::Evicted { owner, token, .. } => gone = Some((owner, token)),
                    other => return Err(format!("pushed: {other:?}")),
                }
            }
            let expected = if given.is_empty() { vec![] } else { vec![given] };
            same("messages", &messages, &expected)?;
            same("evicted", &gone, &evicted.map(|(who, token)| (self.model.owners[who].id, token)))?;
        }
        for who in &told.given {
            let token = self.tokens.get(who).copied().unwrap_or(0);
            if token <= self.last {
                return Err(format!("{who} has the token {token}, behind {}", self.last));
            }
            self.last = token;
        }
        Ok(())
    }

    async fn look(&mut self, kind: Kind) -> Agreed {
        let server = &self.stage.clients[0].server;
        let waiters = self.model.queue.len() as u64;
        let mut holds: Vec<(String, u64, u64)> = Vec::new();
        if kind == Kind::Lock {
            let seen = server.inspect(&self.keys, PATIENT).await.map_err(text)?;
            same("waiters", &seen.waiters, &waiters)?;
            if let Some(Holder::Ours { owner, token, .. }) = seen.holder {
                holds.push((owner, token, 1));
            }
        } else {
            let seen = server.inspect_shared(&self.keys, PATIENT).await.map_err(text)?;
            same("in use", &seen.used, &self.model.used())?;
            same("waiters", &seen.waiters, &waiters)?;
            same("size", &seen.set, &self.model.set)?;
            for hold in seen.holds {
                if let Holder::Ours { owner, token, .. } = hold.holder {
                    holds.push((owner, token, hold.share));
                }
            }
        }
        let model = self.model.holds.iter().map(|hold| {
            let token = self.tokens.get(&hold.who).copied().unwrap_or(0);
            (self.model.owners[hold.who].id.to_string(), token, hold.count)
        });
        let mut model: Vec<_> = model.collect();
        holds.sort();
        model.sort();
        same("holds", &holds, &model)
    }
}

impl Stage {
    /// What was pushed to a client about a name, up to now: a message of ours is the last.
    async fn heard(&mut self, client: usize, name: &str) -> Vec<Push> {
        let client = &mut self.clients[client];
        let channel = client.channel(&self.server);
        let last = format!("r {}:0 0 0 0 4 last", client.id);
        ask(&mut self.admin, &["PUBLISH", &channel, &last]).await;
        let mut heard = Vec::new();
        loop {
            let push = tokio::time::timeout(PATIENT, client.pushes.recv()).await;
            match push.expect("the last message").expect("an open channel") {
                Push::Resting { lock, .. } if lock == "last" => return heard,
                // What a failed program has left behind is about another name.
                Push::Grants(grants) if grants.iter().all(|grant| grant.lock != name) => {}
                Push::Evicted { lock, .. } if lock != name => {}
                // What was renewed is changed by whoever forces it, or flushes.
                Push::Missed | Push::Changed(_) => {}
                push => heard.push(push),
            }
        }
    }
}

#[expect(clippy::needless_pass_by_value, reason = "for map_err")]
fn text(fault: BackendError) -> String {
    format!("{:?}: {fault}", fault.kind)
}
