//! A request that may run twice.

use super::shared::Shared;
use crate::clock;
use crate::error::{Error, Phase};
use crate::key::Keys;
use crate::server::{Call, Fault};

const TRIES: u32 = 3;

/// Asks until there is an answer, three times at the most.
pub(crate) async fn again<'a, T>(
    shared: &Shared,
    keys: &Keys,
    at: Phase,
    call: impl Fn() -> Call<'a, T>,
) -> Result<T, Error> {
    let began = clock::now();
    shared.earlier_releases(keys).await;
    let (mut retry, mut may_have_run) = (0, false);
    loop {
        let answer = call().await;
        may_have_run |= answer.as_ref().is_err_and(|fault| fault.may_have_run);
        match answer {
            Ok(reply) => return Ok(reply),
            Err(fault) if fault.is_temporary() && retry + 1 < TRIES => {
                tokio::time::sleep(shared.settings.backoff.delay(retry, &shared.chance)).await;
                retry += 1;
            }
            Err(fault) => {
                let elapsed = clock::now().since(began);
                // One of them may have, whatever is known of the last.
                let fault = Fault { may_have_run, ..fault };
                return Err(Error::from(fault).with_lock(keys.name()).at(
                    at,
                    shared.server.address(),
                    elapsed,
                ));
            }
        }
    }
}
