//! Compares the working tree with the last release. One driver program is built against each, and the two run
//! alternately.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::process::Command;

use crate::measure::{Failure, Ratio, Results, Target, start_server};

/// The commit of release 0.1.0.
const RELEASE: &str = "b7e12943ee6788b9aa900fe9208e8a473d568bc2";
const ROUNDS: usize = 41;

const THREAD_SWITCH: &str = "the background thread reads the grant and then wakes the waiter's thread";

/// The driver's argument, the row's label, and the known cause of a miss.
const FIGURES: [(&str, &str, &str); 3] = [
    ("pair", "acquire and release vs 0.1.0, 1 task", ""),
    ("1", "hand-over gap vs 0.1.0, 1 ms hold", THREAD_SWITCH),
    ("5", "hand-over gap vs 0.1.0, 5 ms hold", THREAD_SWITCH),
];

pub(crate) async fn measure(results: &mut Results) -> Result<(), Failure> {
    if results.quick {
        results.missing("the comparison", "a quick run does not build the release");
        return Ok(());
    }
    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").canonicalize()?;
    let work = repository.join("target/release-bench");
    let released = work.join("sources");
    fs::create_dir_all(&released)?;
    run(Command::new("git")
        .args(["archive", RELEASE, "--output"])
        .arg(work.join("sources.tar"))
        .current_dir(&repository))
    .await?;
    run(Command::new("tar").args(["-xf", "../sources.tar"]).current_dir(&released)).await?;
    let drivers = [build(&work, "current", &repository).await?, build(&work, "released", &released).await?];

    let server = start_server(results).await;
    for (figure, row, cause) in FIGURES {
        let mut ratio = Ratio::default();
        for round in 0..ROUNDS {
            let mut times = [Duration::ZERO; 2];
            for driver in [round % 2, 1 - round % 2] {
                let output =
                    run(Command::new(&drivers[driver]).args([&server.url(), server.prefix(), figure]))
                        .await?;
                times[driver] = Duration::from_nanos(output.trim().parse()?);
            }
            ratio.record(times[0], times[1]);
        }
        ratio.report(results, row, Target::AtMost(1.1, cause));
    }
    Ok(())
}

/// Builds the driver against the library in `sources`, with default features and the working tree's lock file.
async fn build(work: &Path, name: &str, sources: &Path) -> Result<PathBuf, Failure> {
    let (package, benches) = (work.join(name), Path::new(env!("CARGO_MANIFEST_DIR")));
    fs::create_dir_all(package.join("src"))?;
    fs::copy(benches.join("release_driver.rs"), package.join("src/main.rs"))?;
    fs::copy(benches.join("../Cargo.lock"), package.join("Cargo.lock"))?;
    let manifest = format!(
        "[package]\nname = '{name}'\nedition = '2024'\n[workspace]\n[dependencies]\n\
         leasehold = {{ path = '{}' }}\ntokio = {{ version = '1', features = ['macros', 'rt'] }}\n",
        sources.join("crates/leasehold").display()
    );
    fs::write(package.join("Cargo.toml"), manifest)?;
    run(Command::new("cargo").args(["build", "--release", "--target-dir"]).arg(work).current_dir(&package))
        .await?;
    Ok(work.join("release").join(name))
}

/// Runs a command to its end and returns its standard output.
async fn run(command: &mut Command) -> Result<String, Failure> {
    let output = command.kill_on_drop(true).output().await?;
    if !output.status.success() {
        let program = command.as_std().get_program().display();
        return Err(format!("{program} failed: {}", String::from_utf8_lossy(&output.stderr)).into());
    }
    Ok(String::from_utf8(output.stdout)?)
}
