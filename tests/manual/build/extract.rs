//! Finds the Rust examples in a file.

use std::fs;
use std::path::Path;

use crate::Result;
use crate::blocks::{Block, blocks};
use crate::spawn::WRAPPER;

/// The pages whose `ignore` examples need other dependencies. `tests/libraries` and `tests/switching` compile them,
/// except for the [`container_tests`].
const PAGES_WITH_OWN_CHECK: [&str; 6] = [
    "docs/reference/actix-web.md",
    "docs/reference/monitoring.md",
    "docs/reference/sql.md",
    "docs/reference/switching.md",
    "docs/reference/testcontainers.md",
    "docs/reference/tokens.md",
];

pub(crate) struct Example {
    pub(crate) line: usize,
    pub(crate) code: String,
    /// The example is a whole program of the manual, and no doctest runs it.
    pub(crate) is_program: bool,
}

/// Returns the examples in the file `source`, which is relative to `root`.
pub(crate) fn examples(root: &Path, source: &str) -> Result<Vec<Example>> {
    let path = root.join(source);
    match path.extension().and_then(|extension| extension.to_str()) {
        Some("md") => code_blocks(source, fs::read_to_string(&path)?.lines()),
        Some("rs") if source.starts_with("docs/") => {
            let code = fs::read_to_string(&path)?;
            // A test cannot be spawned. `tests/system` runs such a file instead.
            if code.contains("#[tokio::test") {
                return Ok(Vec::new());
            }
            let is_program = code.contains("fn start()") || code.contains("fn main()");
            Ok(vec![Example { line: 1, code, is_program }])
        }
        Some("rs") => {
            // The examples include a file of their own package.
            let package = format!("{:?}", root.join("crates/leasehold-fencing").display().to_string());
            let text = fs::read_to_string(&path)?.replace("env!(\"CARGO_MANIFEST_DIR\")", &package);
            code_blocks(source, text.lines().map(doc_comment))
        }
        _ => Ok(Vec::new()),
    }
}

/// Returns the tests of "Testing with Redis", marked as ignored.
pub(crate) fn container_tests(root: &Path) -> Result<String> {
    let page = fs::read_to_string(root.join("docs/reference/testcontainers.md"))?;
    let tests = blocks(page.lines()).into_iter().filter(|block| block.tags.contains(&"ignore"));
    let code = tests.flat_map(|block| block.lines).collect::<Vec<_>>().join("\n");
    Ok(code.replace("#[tokio::test", "#[ignore = \"needs Docker\"] #[tokio::test"))
}

/// Returns the text of a doc comment, or an empty string for any other line.
fn doc_comment(line: &str) -> &str {
    let line = line.trim_start();
    line.strip_prefix("///").or_else(|| line.strip_prefix("//!")).unwrap_or_default()
}

fn code_blocks<'a>(source: &str, lines: impl Iterator<Item = &'a str>) -> Result<Vec<Example>> {
    let mut examples = Vec::new();
    for Block { line, tags, lines } in blocks(lines) {
        let code = lines.into_iter().map(str::trim_start).map(reveal).collect::<Vec<_>>().join("\n");
        if tags.contains(&"ignore") && !PAGES_WITH_OWN_CHECK.contains(&source) {
            return Err(format!("{source}:{line}: nothing compiles this `ignore` example").into());
        }
        // As in rustdoc, a block without a language is Rust.
        if tags.iter().all(|tag| matches!(*tag, "" | "rust" | "no_run" | "should_panic")) {
            let is_program = tags.contains(&"no_run") && !source.contains("/src/");
            examples.push(Example { line, code, is_program });
        }
    }
    Ok(examples)
}

/// Turns a line that rustdoc hides into code, and marks the async function that it starts as a wrapper.
fn reveal(line: &str) -> String {
    match line.strip_prefix("# ") {
        Some(hidden) if hidden.starts_with("async fn ") => format!("#[{WRAPPER}] {hidden}"),
        Some(hidden) => hidden.to_owned(),
        None if line == "#" => String::new(),
        None => line.to_owned(),
    }
}
