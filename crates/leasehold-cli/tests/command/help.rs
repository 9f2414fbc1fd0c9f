//! Help text, shell completions and manual pages.

use std::path::Path;
use std::process::Stdio;

use tokio::process::Command;

use crate::support::{execute, temp_dir, unconfigured};

const COMMANDS: [&[&str]; 24] = [
    &[],
    &["run"],
    &["cron"],
    &["jobs"],
    &["retry"],
    &["pause"],
    &["resume"],
    &["check"],
    &["list"],
    &["show"],
    &["wait"],
    &["watch"],
    &["top"],
    &["acquire"],
    &["renew"],
    &["release"],
    &["stop"],
    &["force-release"],
    &["fence"],
    &["fence", "show"],
    &["fence", "raise"],
    &["doctor"],
    &["completions"],
    &["man"],
];

/// Required arguments, and members of required groups.
const WITHOUT_DEFAULT: [&str; 5] = ["<", "[COMMAND]", "--at-least", "--if-holder", "--if-token"];

#[tokio::test]
async fn short_help_has_one_line_per_option_and_long_help_gives_every_default() {
    for command in COMMANDS {
        for flag in ["--help", "-h"] {
            let help = execute(unconfigured(command).arg(flag)).await;
            assert_eq!((help.code, &*help.err), (Some(0), ""), "{command:?}");
            for line in help.out.lines() {
                assert!(line.chars().count() <= 100, "{command:?}: {line:?}");
            }
            // An option consists of its first line and the more deeply indented lines below it.
            let mut options: Vec<String> = Vec::new();
            for line in help.out.lines() {
                let text = line.trim_start();
                match line.len() - text.len() {
                    2 | 6 if text.starts_with(['-', '[', '<']) => options.push(text.to_owned()),
                    0 if !text.is_empty() => options.push(String::new()),
                    _ => options.last_mut().into_iter().for_each(|option| option.extend([" ", text])),
                }
            }
            if flag == "-h" {
                let wrapped = help.out.lines().filter(|line| line.starts_with("       "));
                assert_eq!(wrapped.collect::<Vec<_>>(), [""; 0], "{command:?}: each entry has one line");
                continue;
            }
            for option in options.iter().filter(|option| !option.is_empty()) {
                let takes_value = option.split("  ").next().is_some_and(|flags| flags.contains(['<', '[']));
                let needs_none = WITHOUT_DEFAULT.iter().any(|name| option.starts_with(name));
                assert!(!takes_value || needs_none || option.contains("[default: "), "{command:?}: {option}");
            }
        }
    }
}

#[tokio::test]
async fn the_help_and_the_manual_page_of_run_list_the_exit_codes() {
    let help = execute(&mut unconfigured(&["run", "--help"])).await.out;
    let dir = temp_dir("man-exit-codes");
    execute(unconfigured(&["man"]).arg(&dir)).await;
    for text in [help, std::fs::read_to_string(dir.join("leasehold-run.1")).unwrap()] {
        let (_, table) = text.split_once("Exit codes:").unwrap();
        for code in [0, 64, 69, 73, 74, 75, 76, 77, 78, 124, 125, 126, 127, 128] {
            assert_eq!(table.matches(&format!("\n  {code} ")).count(), 1, "{code}: {table}");
        }
    }
}

/// Returns the names in the "Commands" section of `help`.
fn subcommands(help: &str) -> Vec<&str> {
    let section = help.lines().skip_while(|line| *line != "Commands:").skip(1);
    let entries = section.take_while(|line| !line.is_empty()).filter(|line| !line.starts_with("   "));
    entries.filter_map(|line| line.split_whitespace().next()).filter(|name| *name != "help").collect()
}

/// Returns the shell lines of the examples, if those come before every other section of `help`.
fn examples(help: &str) -> Vec<&str> {
    let mut lines = help.lines().skip_while(|line| !line.starts_with("Usage: ")).skip(2);
    if !matches!(lines.next(), Some("Example:" | "Examples:")) {
        return Vec::new();
    }
    let section = lines.take_while(|line| line.is_empty() || line.starts_with(' ')).map(str::trim);
    section.filter(|line| !line.is_empty() && !line.starts_with('#')).collect()
}

/// Runs `example` in a shell. The configuration file is missing, so the command exits before it connects.
async fn assert_parses(example: &str, home: &Path) {
    let binary = Path::new(env!("CARGO_BIN_EXE_leasehold"));
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", example]).env_clear().current_dir(home);
    shell.env("PATH", binary.parent().unwrap()).env("HOME", home);
    shell.env("LEASEHOLD_CONFIG", home.join("missing.toml"));
    shell.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let output = execute(&mut shell).await;
    // The parser's errors start with "error:". Only a command that has been parsed logs under its own name.
    assert!(output.code == Some(0) || output.err.starts_with("leasehold: "), "{example}: {output:?}");
}

#[tokio::test]
async fn every_help_starts_with_examples_that_the_parser_accepts() {
    let home = temp_dir("examples");
    for command in COMMANDS {
        let long = execute(unconfigured(command).arg("--help")).await.out;
        let short = execute(unconfigured(command).arg("-h")).await.out;
        assert!(!examples(&long).is_empty(), "{command:?}: {long}");
        assert_eq!(examples(&short), examples(&long), "{command:?}");
        for example in examples(&long) {
            assert!(example.contains(&format!("leasehold {}", command.join(" "))), "{command:?}: {example}");
            assert_parses(example, &home).await;
        }
        for name in subcommands(&long) {
            let subcommand = [command, &[name]].concat();
            assert!(COMMANDS.contains(&&*subcommand), "{subcommand:?} is missing from COMMANDS");
        }
    }
}

#[tokio::test]
async fn only_the_top_level_help_describes_the_server_options_and_the_formats() {
    for command in COMMANDS {
        let is_top_level = command.is_empty();
        let help = execute(unconfigured(&["help"]).args(command)).await.out;
        for text in ["--url <URL>", "--password-file <FILE>", "--log <FORMAT>", "byte order mark"] {
            assert_eq!(help.contains(text), is_top_level, "{command:?}: {text}");
        }
        if is_top_level {
            assert!(help.find("Commands:").unwrap() < help.find("byte order mark").unwrap(), "{help}");
        } else {
            assert!(help.contains("`leasehold --help`"), "{command:?}: {help}");
        }
    }
}

#[tokio::test]
async fn a_subcommand_accepts_and_completes_the_server_options() {
    let config = temp_dir("global-options").join("missing.toml");
    let option = format!("--config={}", config.display());
    for position in 0..=3 {
        let mut arguments = vec!["fence", "show", "a"];
        arguments.insert(position, &option);
        let output = execute(&mut unconfigured(&arguments)).await;
        assert!(output.code == Some(78) && output.err.contains("missing.toml"), "{arguments:?}: {output:?}");
    }
    let script = execute(&mut unconfigured(&["completions", "fish"])).await.out;
    assert!(script.lines().any(|line| line.contains("subcommand resume") && line.contains("-l url")));
}

#[tokio::test]
async fn generates_completions_and_manual_pages() {
    for shell in ["bash", "zsh", "fish", "elvish", "powershell"] {
        let script = execute(&mut unconfigured(&["completions", shell])).await;
        assert!(script.code == Some(0) && script.out.contains("force-release"), "{shell}: {script:?}");
    }
    let dir = temp_dir("man").join("share/man1");
    assert_eq!(execute(unconfigured(&["man"]).arg(&dir)).await.code, Some(0));
    for page in ["leasehold.1", "leasehold-run.1", "leasehold-fence-raise.1"] {
        let text = std::fs::read_to_string(dir.join(page)).unwrap();
        assert!(text.contains(".TH") && text.contains("\nExample"), "{page}: {text}");
        assert!(!text.contains('\x1b'), "{page} has a terminal's escape sequence");
        for shared in [".SH SERVER", "byte order mark"] {
            assert_eq!(text.contains(shared), page == "leasehold.1", "{page}: {shared}");
        }
    }
    assert_eq!(execute(&mut unconfigured(&["man", "/dev/null/man1"])).await.code, Some(64));
}
