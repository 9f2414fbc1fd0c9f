//! Retries requests that are safe to run more than once.

use std::time::Duration;

use tracing::debug;

use super::dead_server;
use crate::backend::api::{BackendError, Call};
use crate::base::Keys;
use crate::engine::context::Context;
use crate::types::{Error, Phase};

/// How often a request is attempted before its error is returned to the caller.
const MAX_ATTEMPTS: u32 = 3;

/// Returns how long the attempts of a request take if the server does not reply, without the delays between them.
pub(super) fn time_of_attempts(context: &Context) -> Duration {
    context.settings.command_timeout.saturating_mul(MAX_ATTEMPTS)
}

/// Whether another attempt may follow attempt number `attempt`, counted from zero.
pub(crate) fn may_retry(attempt: u32) -> bool {
    attempt < MAX_ATTEMPTS - 1
}

/// Calls `request` with the attempt number until it succeeds, fails permanently or runs out of attempts. The
/// error's `may_have_run` covers all attempts.
pub(super) async fn retry<T, F: Future<Output = Result<T, BackendError>>>(
    context: &Context,
    keys: &Keys,
    request: impl Fn(u32) -> F,
) -> Result<T, BackendError> {
    retry_while_unknown(context, keys, Duration::ZERO, request).await
}

/// Like [`retry`], but makes further attempts for `persistence` after the first one that may have run.
async fn retry_while_unknown<T, F: Future<Output = Result<T, BackendError>>>(
    context: &Context,
    keys: &Keys,
    persistence: Duration,
    request: impl Fn(u32) -> F,
) -> Result<T, BackendError> {
    let mut attempt = 0;
    let mut unknown_since = None;
    loop {
        let sent = context.now();
        let error = match dead_server::unless_given_up(context, keys, || request(attempt)).await {
            Ok(reply) => return Ok(reply),
            Err(error) => error,
        };
        debug!(lock = keys.name(), fault = %error, attempt, "a request failed");
        // `may_have_run` is false only if the request certainly had no effect.
        unknown_since = unknown_since.or(error.may_have_run.then_some(sent));
        let persists = unknown_since.is_some_and(|since| context.now().since(since) < persistence);
        let is_retried = error.is_temporary() && (may_retry(attempt) || persists);
        if !is_retried || dead_server::ensure_worth_trying(context, keys).is_err() {
            return Err(BackendError { may_have_run: unknown_since.is_some(), ..error });
        }
        dead_server::back_off(context, keys, attempt).await;
        attempt += 1;
    }
}

/// Sends a request, and retries temporary failures. It first waits for this client's background releases of the lock,
/// so that the request does not see a hold that the caller has dropped. `phase` only labels errors.
pub(crate) async fn send_with_retries<'a, T>(
    context: &Context,
    keys: &Keys,
    phase: Phase,
    request: impl Fn() -> Call<'a, T>,
) -> Result<T, Error> {
    send_persistently(context, keys, phase, Duration::ZERO, request).await
}

/// Like [`send_with_retries`], but keeps repeating a request for `persistence` once it may have run.
pub(super) async fn send_persistently<'a, T>(
    context: &Context,
    keys: &Keys,
    phase: Phase,
    persistence: Duration,
    request: impl Fn() -> Call<'a, T>,
) -> Result<T, Error> {
    context.ensure_not_forked()?;
    context.ensure_can_send(keys)?;
    let started = context.now();
    context.earlier_releases(keys).await;
    let result = retry_while_unknown(context, keys, persistence, |_| request()).await;
    result.map_err(|error| context.annotate(error.into(), keys, phase, started))
}
