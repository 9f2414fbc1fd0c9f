//! A request that may run twice.

use super::context::Context;
use crate::backend::api::{BackendError, Call};
use crate::base::clock;
use crate::base::key::Keys;
use crate::types::error::{Error, Phase};

const TRIES: u32 = 3;

/// Asks until there is an answer, three times at the most.
pub(crate) async fn again<'a, T>(
    context: &Context,
    keys: &Keys,
    at: Phase,
    call: impl Fn() -> Call<'a, T>,
) -> Result<T, Error> {
    let began = clock::now();
    context.earlier_releases(keys).await;
    let (mut retry, mut may_have_run) = (0, false);
    loop {
        let answer = call().await;
        may_have_run |= answer.as_ref().is_err_and(|fault| fault.may_have_run);
        match answer {
            Ok(reply) => return Ok(reply),
            Err(fault) if fault.is_temporary() && retry + 1 < TRIES => {
                tokio::time::sleep(context.settings.backoff.delay(retry, &context.chance)).await;
                retry += 1;
            }
            Err(fault) => {
                let elapsed = clock::now().since(began);
                // One of them may have, whatever is known of the last.
                let fault = BackendError { may_have_run, ..fault };
                return Err(Error::from(fault).with_lock(keys.name()).at(
                    at,
                    context.backend.address(),
                    elapsed,
                ));
            }
        }
    }
}
