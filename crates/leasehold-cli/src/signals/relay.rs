//! The socket through which `cron` passes signals on to its worker.
//!
//! It cannot use `kill`. The kernel merges two pending signals of the same number, so the worker could not tell a
//! signal that `cron` has passed on from one that was sent to both of them.

use std::io;
use std::os::unix::net::UnixDatagram;

use nix::sys::signal::Signal;

use super::received::{Origin, ReceivedSignal};

/// The first byte of a message. The second is the signal's number.
const FORWARDED: u8 = 0;
const GRACE_ENDED: u8 = 1;
const FROM_TERMINAL: u8 = 2;

pub(crate) fn channel() -> io::Result<(Sender, Receiver)> {
    let (sender, receiver) = UnixDatagram::pair()?;
    sender.set_nonblocking(true)?;
    receiver.set_nonblocking(true)?;
    Ok((Sender(sender), Receiver(receiver)))
}

pub(crate) struct Sender(UnixDatagram);

impl Sender {
    /// Passes on a signal that this process has received.
    pub(crate) fn forward(&self, number: i32) {
        self.send(FORWARDED, number);
    }

    /// Passes on a signal that the terminal has sent, and that is meant for all of the job's processes.
    pub(crate) fn forward_from_terminal(&self, number: i32) {
        self.send(FROM_TERMINAL, number);
    }

    /// Asks the worker to send `signal` to its job, because the shutdown grace has passed.
    pub(crate) fn end_grace(&self, signal: Signal) {
        self.send(GRACE_ENDED, signal as i32);
    }

    fn send(&self, kind: u8, number: i32) {
        if let Ok(number) = u8::try_from(number) {
            // This fails only if the worker has exited, or has not read hundreds of earlier signals.
            let _ = self.0.send(&[kind, number]);
        }
    }
}

/// The worker's end, before its runtime has started.
pub(crate) struct Receiver(UnixDatagram);

impl Receiver {
    pub(super) fn listen(self) -> io::Result<Listener> {
        tokio::net::UnixDatagram::from_std(self.0).map(Listener)
    }
}

pub(super) struct Listener(tokio::net::UnixDatagram);

impl Listener {
    /// Waits for the next signal. This is cancel safe.
    pub(super) async fn next(&self) -> io::Result<ReceivedSignal> {
        let mut message = [0; 2];
        self.0.recv(&mut message).await?;
        let [kind, number] = message;
        let origin = match kind {
            GRACE_ENDED => Origin::ShutdownGrace,
            FROM_TERMINAL => Origin::Terminal,
            _ => Origin::Process,
        };
        Ok(ReceivedSignal { number: number.into(), origin })
    }
}
