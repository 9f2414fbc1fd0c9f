//! The output is readable: it has no Rust notation, and its columns are aligned.

use unicode_width::UnicodeWidthStr as _;

use crate::support::{client, execute, inspectable, leasehold};

/// Whether `text` has something like `Name { … }` or `Name(…)`.
fn has_debug_text(text: &str) -> bool {
    text.match_indices(" { ").chain(text.match_indices('(')).any(|(end, _)| {
        let word = text[..end].rsplit(|c: char| !c.is_ascii_alphabetic()).next().unwrap();
        word.starts_with(|c: char| c.is_ascii_uppercase())
    })
}

#[tokio::test]
async fn no_subcommand_prints_debug_text() {
    let server = inspectable().start().await;
    for format in ["text", "json"] {
        let run = async |line: &str| {
            let mut command = leasehold(&server, &["-v", "--log", format]);
            let output = execute(command.args(line.split(' '))).await;
            assert_ne!(output.code, Some(64), "{line}: {output:?}");
            assert!(!has_debug_text(&output.out) && !has_debug_text(&output.err), "{line}: {output:?}");
            output.out.trim().to_owned()
        };
        let hold = run(&format!("renew {}", run("acquire a").await)).await;
        server.admin().await.call(&["SET", &format!("{}foreign", server.prefix()), "value"]).await;
        for line in [
            "run a -w 100ms true",
            "run b --shared true",
            "run c --once-per 1h false",
            "run foreign -n true",
            "show a",
            "show c",
            "wait b",
            "list",
            "jobs",
            "fence show a",
            "doctor",
            "force-release a --seen",
            "force-release foreign --seen",
            &format!("release {hold}"),
        ] {
            run(line).await;
        }
    }
}

#[tokio::test]
async fn columns_stay_aligned_with_wide_characters() {
    let server = inspectable().start().await;
    let client = client(&server).await;
    let mut guards = Vec::new();
    for name in ["plain", "注文の処理", "e\u{301}e\u{301}", "\u{1f512}\u{2764}\u{fe0f}"] {
        guards.push(client.lock(name).unwrap().label("worker").unwrap().acquire().await.unwrap());
    }
    let output = execute(&mut leasehold(&server, &["list"])).await;
    let starts = output.out.lines().filter_map(|line| Some(line.split_once("worker")?.0.width()));
    let starts = starts.collect::<Vec<_>>();
    assert_eq!(starts, [starts[0]; 4], "{}", output.out);
}
