//! A common interface to every store, with both fenced and unfenced access.

use std::fmt::Write as _;

use leasehold_fencing::FencedStore;

/// A store that can also be accessed without the fence, to show that a test detects lost writes.
pub trait TestStore: FencedStore {
    /// Reads the value, bypassing the fence.
    async fn read_unfenced(&self, resource: &str) -> Option<Vec<u8>>;

    /// Replaces the value, bypassing the fence.
    async fn write_unfenced(&self, resource: &str, value: &[u8]);
}

/// Hex-encodes a resource name. No database folds or trims the result, so tests see only how the fence
/// treats names.
pub fn key(resource: &str) -> String {
    resource.bytes().fold(String::new(), |mut hex, byte| {
        let _infallible = write!(hex, "{byte:02x}");
        hex
    })
}
