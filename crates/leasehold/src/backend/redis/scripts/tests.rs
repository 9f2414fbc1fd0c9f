//! Tests of the assembler and of the Lua sources. `redis/tests` runs the scripts on a server.

use std::fs;
use std::path::Path;

use super::assemble::Library;
use super::{SCRIPTS, Script};

const ENTRY_POINTS: [&str; 4] = ["lock", "shared", "job", "quorum"];

/// Returns the name and content of each file in `directories`.
fn sources(directories: &[&str]) -> Vec<(String, String)> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/backend/redis/scripts");
    let mut sources = Vec::new();
    for directory in directories {
        for entry in fs::read_dir(root.join(directory)).unwrap() {
            let entry = entry.unwrap();
            let name = format!("{directory}/{}", entry.file_name().to_str().unwrap());
            sources.push((name, fs::read_to_string(entry.path()).unwrap()));
        }
    }
    sources
}

/// Also writes the scripts to the directory in `LEASEHOLD_LUA_OUT`, if set, for `luacheck`.
#[test]
fn assembled_scripts_have_no_unknown_includes() {
    let library = Library::load();
    let mut scripts = sources(&ENTRY_POINTS);
    assert_eq!(scripts.len(), 36);
    // Without an entry point, luacheck reports any function that uses a variable of its includer.
    let functions: Vec<_> =
        library.0.keys().copied().filter(|name| !["ISSUE", "RAISE"].contains(name)).collect();
    let all_functions = format!("--@include {}\nreturn {{{}}}", functions.join(" "), functions.join(", "));
    scripts.push(("library.lua".to_owned(), all_functions));
    for (name, source) in scripts {
        let text = library.assemble(&source).unwrap_or_else(|error| panic!("{name}: {error}"));
        assert!(!text.contains("--"), "{name} contains a comment");
        assert!(!text.starts_with("#!"), "{name} has flags, which Redis 6 and Dragonfly reject");
        if let Some(directory) = std::env::var_os("LEASEHOLD_LUA_OUT") {
            fs::create_dir_all(&directory).unwrap();
            fs::write(Path::new(&directory).join(name.replace('/', "_")), text).unwrap();
        }
    }
    assert!(SCRIPTS.lock.acquire.text.contains("'INCR', fence"));
}

#[test]
fn library_has_only_functions_that_are_unique_and_used() {
    let library = Library::load();
    let scripts: String =
        sources(&ENTRY_POINTS).iter().map(|(_, source)| library.assemble(source).unwrap()).collect();
    let mut functions = 0;
    for (name, source) in sources(&["lib"]) {
        for line in source.lines() {
            if line.starts_with("local function ") {
                assert!(scripts.contains(line), "no script includes this function of {name}: {line}");
                functions += 1;
            } else {
                let allowed = ["", "end"].contains(&line) || line.starts_with("  ") || line.starts_with("--");
                assert!(allowed, "{name} has code outside a function: {line}");
            }
        }
    }
    // The other two definitions are the fencing fragments.
    assert_eq!(library.0.len(), functions + 2, "two functions have the same name");
}

const SMALL_LIBRARY: &str = "
-- Mentions unused().
local function outer()
  return inner() + string.unused()
end

local function inner()
  return 1
end

local function lazy()
  --@include inner
  return inner()
end

local function unused()
end
";

fn assemble(source: &str) -> Result<String, String> {
    Library::parse(&[SMALL_LIBRARY]).assemble(source)
}

#[test]
fn include_inserts_callees_first_and_once() {
    assert_eq!(
        assemble("--@include outer inner\n\n-- A comment.\n--@include outer\nreturn outer()").unwrap(),
        "local function inner()\n  return 1\nend\n\
         local function outer()\n  return inner() + string.unused()\nend\n\
         return outer()\n"
    );
}

#[test]
fn include_is_in_scope_until_its_block_ends() {
    let definitions = |source| assemble(source).unwrap().matches("local function inner").count();
    assert_eq!(definitions("if a then\n  --@include inner\nelse\n  --@include inner\nend"), 2);
    assert_eq!(definitions("if a then\n  --@include inner\nend\n--@include outer"), 2);
    assert_eq!(definitions("--@include inner\nif a then\n  --@include outer lazy\nend"), 1);
}

#[test]
fn include_inside_a_function_stays_there() {
    assert_eq!(
        assemble("--@include lazy").unwrap(),
        "local function lazy()\n  local function inner()\n    return 1\n  end\n  return inner()\nend\n"
    );
}

#[test]
fn unknown_include_is_rejected() {
    assert_eq!(assemble("--@include inner missing").unwrap_err(), "unknown include missing");
    let script = Script::new(&Library::load(), "invalid", "--@include missing\nreturn 1");
    assert_eq!(script.text, "return redis.error_reply([[ERR invalid script: unknown include missing]])");
}

/// Lua's own formatting drops digits from 10^14, which would change a token or a timestamp.
#[test]
fn numbers_are_never_formatted_implicitly() {
    // The scripts use these names for numbers, so none of them may be an operand of `..`.
    let numbers = [
        "now",
        "token",
        "deadline",
        "expires",
        "count",
        "rank",
        "remaining",
        "delay",
        "used",
        "first",
        "born",
        "last_ticket",
    ];
    let mut all = sources(&["lib", "lock", "shared", "quorum"]);
    all.push(("ISSUE".to_owned(), leasehold_fencing::lua::ISSUE.to_owned()));
    all.push(("RAISE".to_owned(), leasehold_fencing::lua::RAISE.to_owned()));
    for (name, source) in all {
        for (index, line) in source.lines().enumerate() {
            let location = format!("{name}:{}", index + 1);
            let code = line.split("--").next().unwrap();
            for forbidden in ["tostring", "cjson", "cmsgpack"] {
                assert!(!code.contains(forbidden), "{location} uses {forbidden}");
            }
            if let Some((_, format)) = code.split_once("string.format(") {
                let exact = format.matches("%.0f").count() + format.matches("%s").count();
                assert_eq!(format.matches('%').count(), exact, "{location} has an inexact format: {format}");
            }
            let words: Vec<&str> = code.split_whitespace().collect();
            for pair in words.windows(2) {
                let ([operand, ".."] | ["..", operand]) = pair else { continue };
                let operand = operand.trim_matches(|c: char| !c.is_alphanumeric() && c != '_');
                let variable = operand.trim_start_matches("ctx.").trim_start_matches("record.");
                assert!(!numbers.contains(&variable), "{location} concatenates the number {operand}");
            }
        }
    }
}
