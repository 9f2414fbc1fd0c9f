use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};

use super::*;

#[tokio::test]
async fn sleep_ends_soon_after_a_suspend() {
    let hour = Duration::from_secs(3_600);
    let reads = AtomicU32::new(0);
    let clock = || Moment::default() + hour * reads.fetch_add(1, Ordering::Relaxed);
    let slept = tokio::time::timeout(hour / 60, sleep_by(Moment::default() + hour, clock));
    assert!(slept.await.is_ok());
}

/// Returns the path and text of each file below `src/<folder>`.
fn sources(folder: &str) -> Vec<(PathBuf, String)> {
    let mut folders = vec![Path::new(env!("CARGO_MANIFEST_DIR")).join("src").join(folder)];
    let mut files = Vec::new();
    while let Some(folder) = folders.pop() {
        for entry in folder.read_dir().unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else {
                files.push((path.clone(), std::fs::read_to_string(path).unwrap()));
            }
        }
    }
    assert!(!files.is_empty());
    files
}

#[test]
fn only_the_check_of_a_slot_reads_the_wall_clock() {
    for (path, text) in sources("").into_iter().filter(|(path, _)| !path.ends_with("base/clock.rs")) {
        // Split in two so that this file does not match.
        assert!(!text.contains(concat!("SystemTime", "::now")), "{}", path.display());
        let reads = text.contains(concat!(".wall", "_time()"));
        assert_eq!(reads, path.ends_with("jobs/open_slot.rs"), "{}", path.display());
    }
}

#[test]
fn the_engine_and_the_layers_above_read_only_the_clients_clock() {
    for (path, text) in ["engine", "guard", "primitives", "blocking"].into_iter().flat_map(sources) {
        let is_test = path.parent().unwrap().ends_with("tests") || path.ends_with("tests.rs");
        let reads_global = text.contains("clock::now") || text.contains("clock::sleep_until");
        assert!(is_test || !reads_global, "{} must use `Context::now` or `Context::clock`", path.display());
    }
}
