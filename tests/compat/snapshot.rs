//! The frozen scripts of each release.
//!
//! A snapshot is a directory named after the version. It holds each script exactly as the server received it, and
//! a `SHA1SUMS` file in the format of `sha1sum`. These are also the digests that the release sent with `EVALSHA`.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// Each release and the SHA-1 of its `SHA1SUMS` file. Entries are only ever added.
const RELEASES: [(&str, &str); 3] = [
    // Commit b7e1294.
    ("0.1.0", "5f565aac8a22d75791fdad219e250475c788cd20"),
    // Commit 8f6d118.
    ("0.2.0", "cc576909a850e807e1a06b04453931b408eb01f3"),
    // Commit a2e7b25d.
    ("0.3.0", "26a32c2986d2a94af5322276017b5f631ea386a0"),
];

const MANIFEST: &str = "SHA1SUMS";

/// Script texts by name, such as `take` or `shares/take`.
#[derive(Clone)]
pub(crate) struct Snapshot(pub(crate) BTreeMap<String, String>);

impl Snapshot {
    /// Loads every release. Panics if a snapshot is missing or has changed.
    pub(crate) fn all() -> Vec<Self> {
        RELEASES.map(|(version, _)| Self::of(version)).into()
    }

    /// Loads one release. Panics if its snapshot is missing or has changed.
    pub(crate) fn of(version: &str) -> Self {
        let (_, digest) = RELEASES.iter().find(|(listed, _)| *listed == version).unwrap();
        Self::load(&root().join(version), digest)
            .unwrap_or_else(|error| panic!("the snapshot of {version} is missing or changed: {error}"))
    }

    fn load(dir: &Path, digest: &str) -> io::Result<Self> {
        let manifest = fs::read_to_string(dir.join(MANIFEST))?;
        if sha1(&manifest) != digest {
            return Err(io::Error::other(format!("{MANIFEST} does not match its digest in RELEASES")));
        }
        let snapshot = Self(read_scripts(dir)?);
        let actual = snapshot.manifest();
        for (these, those) in [(&manifest, &actual), (&actual, &manifest)] {
            if let Some(line) = these.lines().find(|line| !those.lines().any(|other| other == *line)) {
                return Err(io::Error::other(format!("the scripts and {MANIFEST} differ at: {line}")));
            }
        }
        Ok(snapshot)
    }

    /// Writes the snapshot to a new directory and returns its digest for `RELEASES`. Fails if `dir` exists.
    pub(crate) fn save(&self, dir: &Path) -> io::Result<String> {
        fs::create_dir(dir)?;
        for (name, text) in &self.0 {
            let path = dir.join(format!("{name}.lua"));
            fs::create_dir_all(path.parent().unwrap())?;
            fs::write(path, text)?;
        }
        let manifest = self.manifest();
        fs::write(dir.join(MANIFEST), &manifest)?;
        Ok(sha1(&manifest))
    }

    fn manifest(&self) -> String {
        let mut manifest = String::new();
        for (name, text) in &self.0 {
            writeln!(manifest, "{}  {name}.lua", sha1(text)).unwrap();
        }
        manifest
    }
}

/// Returns the directory that holds the snapshots.
pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("compat")
}

pub(crate) fn sha1(text: &str) -> String {
    sha1_smol::Sha1::from(text).digest().to_string()
}

/// Reads all Lua files below `dir`, by relative path without the extension.
pub(crate) fn read_scripts(dir: &Path) -> io::Result<BTreeMap<String, String>> {
    let mut scripts = BTreeMap::new();
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        let name = path.file_name().unwrap().to_str().unwrap();
        if path.is_dir() {
            let nested = read_scripts(&path)?;
            scripts.extend(nested.into_iter().map(|(script, text)| (format!("{name}/{script}"), text)));
        } else if let Some(name) = name.strip_suffix(".lua") {
            scripts.insert(name.to_owned(), fs::read_to_string(&path)?);
        }
    }
    Ok(scripts)
}

/// Saves a copy of the first release and returns its directory and digest.
fn scratch_copy(test: &str) -> (PathBuf, String) {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("snapshot-{test}-{}", std::process::id()));
    if dir.exists() {
        fs::remove_dir_all(&dir).unwrap();
    }
    fs::create_dir_all(dir.parent().unwrap()).unwrap();
    let digest = Snapshot::all()[0].save(&dir).unwrap();
    (dir, digest)
}

#[test]
fn every_snapshot_is_listed_and_intact() {
    let sizes: Vec<_> = Snapshot::all().iter().map(|snapshot| snapshot.0.len()).collect();
    assert_eq!(sizes[..3], [18, 23, 31]);
    for entry in fs::read_dir(root()).unwrap() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        if name.starts_with(|first: char| first.is_ascii_digit()) {
            assert!(RELEASES.iter().any(|(version, _)| *version == name), "add {name} to RELEASES");
        }
    }
}

#[test]
fn changed_or_incomplete_snapshot_is_rejected() {
    let (dir, digest) = scratch_copy("changed");
    let error = || Snapshot::load(&dir, &digest).err().unwrap().to_string();
    let mut snapshot = Snapshot::load(&dir, &digest).unwrap();

    fs::write(dir.join("extra.lua"), "return 1\n").unwrap();
    assert!(error().contains("extra.lua"));
    fs::remove_file(dir.join("extra.lua")).unwrap();

    fs::remove_file(dir.join("shares/pass.lua")).unwrap();
    assert!(error().contains("shares/pass.lua"));
    fs::write(dir.join("shares/pass.lua"), "return 1\n").unwrap();
    assert!(error().contains("shares/pass.lua"));

    // Updating the manifest to match does not hide the change.
    snapshot.0.insert("shares/pass".to_owned(), "return 1\n".to_owned());
    fs::write(dir.join(MANIFEST), snapshot.manifest()).unwrap();
    assert!(error().contains("RELEASES"));

    fs::remove_dir_all(&dir).unwrap();
    assert!(Snapshot::load(&dir, &digest).is_err());
}

#[test]
fn saving_does_not_overwrite_a_snapshot() {
    let (dir, digest) = scratch_copy("overwrite");
    let other = Snapshot([("take".to_owned(), "return 1\n".to_owned())].into());
    assert_eq!(other.save(&dir).unwrap_err().kind(), io::ErrorKind::AlreadyExists);
    Snapshot::load(&dir, &digest).unwrap();
    fs::remove_dir_all(&dir).unwrap();
}
