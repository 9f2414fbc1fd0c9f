//! The page of promises names tests that exist.

use std::fs;
use std::path::{Path, PathBuf};

/// All test functions of the workspace, as `cargo test` names them.
fn tests(root: &Path) -> Vec<String> {
    let (mut folders, mut names): (Vec<PathBuf>, _) =
        (vec![root.join("tests"), root.join("crates")], Vec::new());
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|kind| kind == "rs") {
                let module = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
                let text = fs::read_to_string(path).unwrap();
                let marked = text.split("test]\n").skip(1).chain(text.split("test(").skip(1));
                names.extend(marked.filter_map(|rest| {
                    let (_, rest) = rest.split_once("fn ")?;
                    Some(format!("{module}::{}", rest.split_once('(')?.0))
                }));
            }
        }
    }
    names
}

#[test]
fn every_promise_has_a_test_and_every_trap_too_or_waits() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let page = fs::read_to_string(root.join("docs/guarantees.md")).unwrap();
    let names = tests(root);
    let (promises, rest) = page.split_once("## What is not promised").unwrap();
    let rows: Vec<_> = promises.lines().filter(|line| line.starts_with("| ")).skip(1).collect();
    assert!(rows.len() > 20, "{rows:?}");
    for row in rows {
        let last = row.trim_end_matches(" |").rsplit(" | ").next().unwrap();
        let named: Vec<_> = last.split('`').skip(1).step_by(2).collect();
        assert!(!named.is_empty(), "no test: {row}");
        for test in named {
            assert!(names.iter().any(|name| name.contains(test)), "there is no test {test}: {row}");
        }
    }
    let (_, waiting) = rest.split_once("| for | cases | traps |").unwrap();
    let waiting = waiting.lines().filter_map(|row| row.trim_end_matches(" |").rsplit(" | ").next());
    let waiting: Vec<_> = waiting.flat_map(|cell| cell.split(", ")).collect();
    for trap in 1..=35 {
        let tested = names.iter().any(|name| name.contains(&format!("trap_f{trap}_")));
        let waits = waiting.contains(&&*format!("F{trap}")) || rest.contains(&format!("(trap F{trap})"));
        assert!(tested != waits, "trap F{trap}");
    }
}
