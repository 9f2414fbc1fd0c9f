//! Runs the async call behind a blocking method.

use crate::base::background;
use crate::guard::scope::Scope;

/// Runs `call` to its end, in the caller's scope.
///
/// In the destructor of a thread-local value, the call runs on another thread, which would otherwise not have that scope.
pub(super) fn block_on<F: Future<Output: Send> + Send>(call: F) -> F::Output {
    background::block_on(Scope::current().around(call))
}
