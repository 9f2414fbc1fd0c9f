//! Chooses how many cases the slowest tests run, and how large they are.
//!
//! `cargo test` runs a sample. With the variable `CI`, it runs all cases, and `CI_FULL=1` also adds random ones.

pub(crate) fn is_full_run() -> bool {
    std::env::var("CI_FULL").is_ok_and(|value| value == "1")
}

/// Returns the value for this run: by default, with `CI`, or in the full run.
pub(crate) fn choose<T>(default: T, ci: T, full: T) -> T {
    if is_full_run() {
        full
    } else if std::env::var_os("CI").is_some() {
        ci
    } else {
        default
    }
}

/// Returns all `cases` with `CI` or in the full run, and otherwise one in `step`, starting with the first.
pub(crate) fn sample<T>(cases: impl IntoIterator<Item = T>, step: usize) -> impl Iterator<Item = T> {
    cases.into_iter().step_by(choose(step, 1, 1))
}
