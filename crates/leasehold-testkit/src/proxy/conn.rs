//! Forwards one connection through a proxy and applies the faults.

use std::collections::VecDeque;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError};

use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::time::{Instant, sleep, sleep_until};

use super::fault::{Fault, PushFault};
use super::frame::{Frames, strings};
use super::restriction::{Restriction, hide_channels, restore_channels};
use super::shared::Shared;
use crate::admin::Admin;
use crate::user::User;

/// What to do with a reply when it arrives.
enum ReplyAction {
    Forward,
    Discard,
    /// Close the connection instead of forwarding the reply.
    Cut,
    /// Send this frame instead.
    Replace(String),
}

/// Takes the place of a request that the proxy answers itself. Its reply marks the answer's place among the others.
const PING: &[u8] = b"*1\r\n$4\r\nPING\r\n";

/// One entry per outstanding request, in order.
#[derive(Default)]
struct PendingReplies(Mutex<VecDeque<ReplyAction>>);

impl PendingReplies {
    fn push(&self, action: ReplyAction) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push_back(action);
    }

    fn pop(&self) -> ReplyAction {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).pop_front().unwrap_or(ReplyAction::Forward)
    }
}

/// Connects to the server and forwards frames until the server closes the connection or the proxy cuts it.
pub(super) async fn forward(shared: Arc<Shared>, number: usize, client: TcpStream, target: String) {
    let mut cut = shared.cut.subscribe();
    let Ok(server) = TcpStream::connect(&target).await else { return };
    // These fail only on a closed socket, which the next read or write detects.
    let _ = (client.set_nodelay(true), server.set_nodelay(true));
    let (client_reads, client_writes) = client.into_split();
    let (server_reads, server_writes) = server.into_split();
    let pending = PendingReplies::default();
    tokio::select! {
        biased;
        _ = cut.changed() => {}
        () = forward_requests(&shared, &target, number, &pending, client_reads, server_writes) => {}
        () = forward_replies(&shared, number, &pending, server_reads, client_writes) => {}
    }
}

/// Returns when the connection must be cut. If the client disconnects, its earlier requests are still delivered.
async fn forward_requests(
    shared: &Arc<Shared>,
    target: &str,
    conn: usize,
    pending: &PendingReplies,
    from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
) {
    let mut from = Frames::new(from);
    while let Ok(Some(mut frame)) = from.next().await {
        let args = strings(&frame);
        let fault = shared.hooks.fault_for_request(conn, &args);
        let mut action = ReplyAction::Forward;
        if let Some(message) = shared.restrictions.iter().find_map(|restriction| restriction.rejection(&args))
        {
            shared.rejections.fetch_add(1, Ordering::SeqCst);
            frame = PING.to_vec();
            action = ReplyAction::Replace(format!("-{message}\r\n"));
        } else if shared.restrictions.contains(&Restriction::HiddenSubscribers) {
            hide_channels(&args, &mut frame);
        }
        let mut duplicate = false;
        match fault {
            None => {}
            Some(Fault::Lost) => return,
            Some(Fault::ReplyLost) => action = ReplyAction::Cut,
            Some(Fault::ReplySwallowed) => action = ReplyAction::Discard,
            Some(Fault::Delayed(duration)) => sleep(duration).await,
            Some(Fault::Duplicated) => duplicate = true,
            Some(Fault::PrecededBy(command)) => send_separately(target, &shared.admin, &command).await,
            Some(Fault::Answered(reply)) => (frame, action) = (PING.to_vec(), ReplyAction::Replace(reply)),
        }
        pending.push(action);
        if duplicate {
            pending.push(ReplyAction::Discard);
        }
        for _ in 0..=usize::from(duplicate) {
            if to.write_all(&frame).await.is_err() {
                return;
            }
        }
    }
    // Forward the client's EOF. The server sends its remaining replies and closes the connection.
    let _ = to.shutdown().await;
    std::future::pending::<()>().await;
}

/// Sends one command on a new connection and ignores the result.
async fn send_separately<A: AsRef<[u8]>>(target: &str, user: &User, args: &[A]) {
    if let Ok(mut conn) = Admin::connect(target, &user.name, &user.password).await {
        let _ = conn.try_call(args).await;
    }
}

struct DelayedPush {
    due: Instant,
    frame: Vec<u8>,
}

/// Returns when the server closes the connection, or when the connection must be cut.
async fn forward_replies(
    shared: &Arc<Shared>,
    conn: usize,
    pending: &PendingReplies,
    from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
) {
    let mut from = Frames::new(from);
    let mut delayed: Vec<DelayedPush> = Vec::new();
    loop {
        let due = delayed.iter().map(|push| push.due).min();
        let timer = async {
            match due {
                Some(due) => sleep_until(due).await,
                None => std::future::pending().await,
            }
        };
        let mut frame = tokio::select! {
            frame = from.next() => match frame {
                Ok(Some(frame)) => frame,
                _ => return,
            },
            () = timer => {
                let now = Instant::now();
                for push in delayed.extract_if(.., |push| push.due <= now) {
                    send_to_client(&mut to, &push.frame).await;
                }
                continue;
            }
        };
        if shared.restrictions.contains(&Restriction::HiddenSubscribers) {
            restore_channels(&mut frame);
        }
        let Some(payload) = message_payload(&frame) else {
            match pending.pop() {
                ReplyAction::Forward => send_to_client(&mut to, &frame).await,
                ReplyAction::Discard => {}
                ReplyAction::Cut => return,
                ReplyAction::Replace(reply) => send_to_client(&mut to, reply.as_bytes()).await,
            }
            continue;
        };
        match shared.hooks.fault_for_push(conn, &payload) {
            Some(PushFault::Lost) => {}
            Some(PushFault::Delayed(duration)) => {
                delayed.push(DelayedPush { due: Instant::now() + duration, frame });
            }
            None => send_to_client(&mut to, &frame).await,
        }
    }
}

/// Ignores errors, so that the server's remaining replies are still read after the client has disconnected.
async fn send_to_client(to: &mut OwnedWriteHalf, bytes: &[u8]) {
    let _ = to.write_all(bytes).await;
}

/// Returns the payload if the frame is a pub/sub message. A subscription confirmation has the same frame type, but is a
/// reply.
fn message_payload(frame: &[u8]) -> Option<Vec<u8>> {
    let mut parts = if matches!(frame.first(), Some(b'>' | b'*')) { strings(frame) } else { return None };
    (parts.first().is_some_and(|kind| kind == b"message" || kind == b"smessage"))
        .then(|| parts.pop())
        .flatten()
}
