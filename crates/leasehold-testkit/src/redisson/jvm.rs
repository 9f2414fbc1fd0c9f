//! The Java process, and the line protocol that `Peer.java` describes.

use std::collections::HashMap;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::process::{ChildStdin, Command, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use tokio::sync::oneshot;

use super::install;
use crate::notice::skip_missing;
use crate::wait::scale_timeout;

/// Ends a test that would otherwise hang.
const TIMEOUT: Duration = Duration::from_secs(120);

/// A release of Redisson.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Jar {
    /// Redisson 3.45.1.
    V3,
    /// Redisson 4.9.0.
    V4,
}

impl Jar {
    /// Returns the full version number.
    #[must_use]
    pub const fn version(self) -> &'static str {
        match self {
            Self::V3 => "3.45.1",
            Self::V4 => "4.9.0",
        }
    }
}

/// The result of a call, or the exception that it threw.
type Reply = Result<String, String>;

/// The unanswered requests by their ID, or `None` once the process has exited.
type Pending = Arc<Mutex<Option<HashMap<u64, oneshot::Sender<Reply>>>>>;

/// A Java process with one jar. It exits with this process, when its standard input ends.
#[derive(Debug)]
pub struct Jvm {
    pub(super) jar: Jar,
    input: Mutex<ChildStdin>,
    pending: Pending,
    next_id: AtomicU64,
}

impl Jvm {
    /// Returns the process for `jar`, and blocks while the first call installs and starts it. Without Java or Maven,
    /// prints a notice and returns `None`.
    ///
    /// # Panics
    /// If the download or the compilation fails, or if the test would be skipped while `LEASEHOLD_REQUIRE_ALL` is set.
    #[must_use]
    pub fn get(jar: Jar) -> Option<&'static Self> {
        static STARTED: [OnceLock<io::Result<Jvm>>; 2] = [const { OnceLock::new() }; 2];
        if let Err(cause) = install::check_programs() {
            skip_missing(&format!("Redisson cannot run: {cause}"));
            return None;
        }
        match STARTED[jar as usize].get_or_init(|| Self::start(jar)) {
            Ok(jvm) => Some(jvm),
            Err(error) => panic!("cannot start Redisson {}: {error}", jar.version()),
        }
    }

    fn start(jar: Jar) -> io::Result<Self> {
        let mut java = Command::new("java");
        // Redisson has no logger here, and would warn about it.
        java.arg("-Dslf4j.internal.verbosity=ERROR");
        java.args(install::JVM_OPTIONS).arg("-cp").arg(install::class_path(jar.version())?).arg("Peer");
        let mut child = java.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let (input, output) = child.stdin.take().zip(child.stdout.take()).ok_or(io::ErrorKind::BrokenPipe)?;
        let pending = Arc::new(Mutex::new(Some(HashMap::new())));
        let jvm =
            Self { jar, input: Mutex::new(input), pending: pending.clone(), next_id: AtomicU64::new(0) };
        std::thread::spawn(move || {
            for line in BufReader::new(output).lines().map_while(Result::ok) {
                deliver(&pending, &line);
            }
            pending.lock().unwrap_or_else(PoisonError::into_inner).take();
            child.wait()
        });
        Ok(jvm)
    }

    /// Returns a new ID for a request, a thread or a client.
    pub(super) fn next_id(&self) -> u64 {
        self.next_id.fetch_add(1, Ordering::Relaxed)
    }

    /// Sends a request at once, and returns a future for its reply.
    pub(super) fn call(
        &self,
        thread: u64,
        client: u64,
        fields: &[&str],
    ) -> impl Future<Output = Reply> + use<> {
        let id = self.next_id();
        let (sender, receiver) = oneshot::channel();
        if let Some(pending) = &mut *self.pending.lock().unwrap_or_else(PoisonError::into_inner) {
            pending.insert(id, sender);
        }
        let request = format!("{id}\t{thread}\t{client}\t{}\n", fields.join("\t"));
        // If the process has exited, the receiver reports it.
        let _ = self.input.lock().unwrap_or_else(PoisonError::into_inner).write_all(request.as_bytes());
        let operation = fields.first().copied().unwrap_or_default().to_owned();
        async move {
            match tokio::time::timeout(scale_timeout(TIMEOUT), receiver).await {
                Ok(Ok(reply)) => reply,
                Ok(Err(_)) => panic!("the Java process exited during {operation}"),
                Err(elapsed) => panic!("{operation} did not return in Java: {elapsed}"),
            }
        }
    }
}

/// Passes a reply to its caller, who may have stopped waiting. Other lines are the JVM's own warnings.
fn deliver(pending: &Pending, line: &str) {
    let mut fields = line.splitn(3, '\t');
    let Some(id) = fields.next().and_then(|id| id.parse().ok()) else { return };
    let is_ok = fields.next() == Some("ok");
    let text = fields.next().unwrap_or_default().to_owned();
    let mut pending = pending.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(sender) = pending.as_mut().and_then(|pending| pending.remove(&id)) {
        let _ = sender.send(if is_ok { Ok(text) } else { Err(text) });
    }
}
