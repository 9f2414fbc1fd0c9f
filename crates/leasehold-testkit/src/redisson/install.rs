//! Downloads a Redisson jar and compiles the Java peer against it.

use std::ffi::OsString;
use std::fs::{self, File};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::error::Error;
use crate::source::target_dir;

const POM: &str = include_str!("pom.xml");
const PEER: &str = include_str!("Peer.java");

/// Options that make a short-lived JVM start with less CPU time.
pub(super) const JVM_OPTIONS: [&str; 3] = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData"];

/// Fails if a program that the peer needs is not on the path.
pub(super) fn check_programs() -> Result<(), Error> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let is_missing = |program: &&str| !std::env::split_paths(&path).any(|dir| dir.join(program).is_file());
    match ["java", "javac", "mvn"].into_iter().find(is_missing) {
        Some(program) => {
            Err(Error::new(format!("{program} is not installed; install JDK 25 or later and Maven")))
        }
        None => Ok(()),
    }
}

/// Returns the class path of the peer for this version of Redisson.
pub(super) fn class_path(version: &str) -> io::Result<OsString> {
    let dir = target_dir().join("leasehold-testkit").join(format!("redisson-{version}"));
    fs::create_dir_all(&dir)?;
    // Several test processes may get here at once.
    let lock = File::create(dir.join("lock"))?;
    lock.lock()?;

    let repository = dir.join("repository");
    let downloaded = dir.join("downloaded");
    if !downloaded.exists() {
        fs::write(dir.join("pom.xml"), POM)?;
        let mut maven = Command::new("mvn");
        maven.args(["--quiet", "--batch-mode", "--update-snapshots", "--strict-checksums", "validate"]);
        maven.arg(format!("-Dredisson.version={version}"));
        maven.arg(format!("-Dmaven.repo.local={}", repository.display()));
        let options = std::env::var("MAVEN_OPTS").unwrap_or_else(|_| JVM_OPTIONS.join(" "));
        run(maven.env("MAVEN_OPTS", options).current_dir(&dir))?;
        fs::write(downloaded, "")?;
    }

    let mut hasher = DefaultHasher::new();
    PEER.hash(&mut hasher);
    let classes = dir.join(format!("classes-{:x}", hasher.finish()));
    let mut entries = vec![classes.clone()];
    add_jars(&repository, &mut entries)?;
    let class_path = std::env::join_paths(entries).map_err(io::Error::other)?;
    if !classes.join("Peer.class").exists() {
        fs::create_dir_all(&classes)?;
        fs::write(dir.join("Peer.java"), PEER)?;
        let mut javac = Command::new("javac");
        javac.args(JVM_OPTIONS.map(|option| format!("-J{option}")));
        javac
            .args(["--release", "25", "-proc:none", "-Xlint:all", "-Werror", "Peer.java", "-d"])
            .arg(classes);
        run(javac.arg("-cp").arg(&class_path).current_dir(&dir))?;
    }
    Ok(class_path)
}

fn add_jars(dir: &Path, jars: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        if path.is_dir() {
            add_jars(&path, jars)?;
        } else if path.extension().is_some_and(|extension| extension == "jar") {
            jars.push(path);
        }
    }
    Ok(())
}

fn run(command: &mut Command) -> io::Result<()> {
    let output = command.stdin(Stdio::null()).output()?;
    if output.status.success() {
        return Ok(());
    }
    let text = [output.stdout, output.stderr].concat();
    let program = command.get_program().display();
    Err(io::Error::other(format!("{program} failed: {}", String::from_utf8_lossy(&text))))
}
