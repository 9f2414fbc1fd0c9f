//! The frozen scripts and stored records of each release.
//!
//! A snapshot is a directory named after the version. Its archive has the files of records, and each script exactly as
//! the server received it. Its `SHA1SUMS` file lists the scripts in the format of `sha1sum`. These are also the digests
//! that the release sent with `EVALSHA`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::{fs, io};

use serde_json::Value;

use crate::compat::archive::{self, Files};

/// Each release and the SHA-1 of its `SHA1SUMS` file, oldest first. Entries are only ever added.
const RELEASES: &[(&str, &str)] = &[
    // Commit b7e1294.
    ("0.1.0", "5f565aac8a22d75791fdad219e250475c788cd20"),
    // Commit 8f6d118.
    ("0.2.0", "cc576909a850e807e1a06b04453931b408eb01f3"),
    // Commit a2e7b25d.
    ("0.3.0", "26a32c2986d2a94af5322276017b5f631ea386a0"),
    // Commit 78c4b705.
    ("0.4.0", "0d5e3295871b0456a8a29ad46923240ff126b478"),
    // Commit bf77218b.
    ("0.5.0", "65282c6ac3b56fcfea9563e1b2a29697dd2dc751"),
    // Commit 4f510e07.
    ("0.6.0", "852d86acac94d4ff920788a6c0d4df88f4b79ba2"),
    // Commit be26b0b9.
    ("0.7.0", "fab6d600773147f2a4d69ae803e1193f3a9ef195"),
    // Commit e91d052c. The releases 0.9.0 to 0.13.1 have the same scripts and records.
    ("0.8.0", "6d53958a875d65c4fc344011e6708d60ae35944b"),
    // Commit b83b5d4b.
    ("0.13.2", "22b9763d1c187be0aa37a351836fffce0d847023"),
];

const MANIFEST: &str = "SHA1SUMS";
const ARCHIVE: &str = "snapshot.tar.gz";

/// The files of each release, in the order of `RELEASES`.
static FILES: LazyLock<Vec<Files>> = LazyLock::new(|| {
    let load_release = |(version, digest): &(&str, &str)| {
        load(&root().join(version), digest)
            .unwrap_or_else(|error| panic!("the snapshot of {version} is missing or changed: {error}"))
    };
    RELEASES.iter().map(load_release).collect()
});

/// Script texts by name, such as `take` or `shares/take`.
#[derive(Clone)]
pub(crate) struct Snapshot(pub(crate) BTreeMap<String, String>);

impl Snapshot {
    /// Loads every release, oldest first. Panics if a snapshot is missing or has changed.
    pub(crate) fn all() -> Vec<Self> {
        FILES.iter().map(Self::from_files).collect()
    }

    /// Loads one release and all later ones.
    pub(crate) fn since(version: &str) -> Vec<Self> {
        Self::all().split_off(index_of(version))
    }

    /// Loads one release.
    pub(crate) fn of(version: &str) -> Self {
        Self::from_files(&FILES[index_of(version)])
    }

    fn from_files(files: &Files) -> Self {
        let scripts = files
            .iter()
            .filter_map(|(path, text)| Some((path.strip_suffix(".lua")?.to_owned(), text.clone())));
        Self(scripts.collect())
    }

    /// Writes the scripts and the files of `records` to a new directory. Returns the digest for `RELEASES`. Fails if
    /// `dir` exists.
    pub(crate) fn save(&self, dir: &Path, records: Files) -> io::Result<String> {
        let mut files = records;
        files.extend(self.0.iter().map(|(name, text)| (format!("{name}.lua"), text.clone())));
        let manifest = self.manifest();
        fs::create_dir(dir)?;
        fs::write(dir.join(ARCHIVE), archive::pack(&files)?)?;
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

/// Parses a file of records of a release. Panics if it is missing or does not match `digest`.
pub(crate) fn load_records(version: &str, file: &str, digest: &str) -> Value {
    let text = FILES[index_of(version)].get(file).unwrap_or_else(|| panic!("{file} of {version} is missing"));
    assert_eq!(sha1(text), digest, "{file} of {version} has changed");
    serde_json::from_str(text).unwrap()
}

fn index_of(version: &str) -> usize {
    RELEASES.iter().position(|(listed, _)| *listed == version).unwrap()
}

/// Unpacks the archive in `dir`, and checks that it has exactly the scripts of the manifest.
fn load(dir: &Path, digest: &str) -> io::Result<Files> {
    let manifest = fs::read_to_string(dir.join(MANIFEST))?;
    if sha1(&manifest) != digest {
        return Err(io::Error::other(format!("{MANIFEST} does not match its digest in RELEASES")));
    }
    let files = archive::unpack(&fs::read(dir.join(ARCHIVE))?)?;
    let actual = Snapshot::from_files(&files).manifest();
    let [listed, found] = [&manifest, &actual].map(|text| text.lines().collect::<BTreeSet<_>>());
    if let Some(line) = listed.symmetric_difference(&found).next() {
        return Err(io::Error::other(format!("{ARCHIVE} and {MANIFEST} differ in this script: {line}")));
    }
    Ok(files)
}

/// Returns the directory that holds the snapshots.
pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("system/compat")
}

pub(crate) fn sha1(text: &str) -> String {
    sha1_smol::Sha1::from(text).digest().to_string()
}

fn example(scripts: &[(&str, &str)]) -> Snapshot {
    Snapshot(scripts.iter().map(|&(name, text)| (name.to_owned(), text.to_owned())).collect())
}

/// Saves a snapshot to a scratch directory. Returns the directory and the digest.
fn save_to_scratch(name: &str, snapshot: &Snapshot) -> (PathBuf, String) {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("snapshot-{name}-{}", std::process::id()));
    if dir.exists() {
        fs::remove_dir_all(&dir).unwrap();
    }
    fs::create_dir_all(dir.parent().unwrap()).unwrap();
    let digest = snapshot.save(&dir, Files::new()).unwrap();
    (dir, digest)
}

#[test]
fn every_snapshot_is_listed_and_intact() {
    let sizes: Vec<_> = Snapshot::all().iter().map(|snapshot| snapshot.0.len()).collect();
    assert_eq!(sizes[..8], [18, 23, 31, 33, 33, 35, 39, 35]);
    for entry in fs::read_dir(root()).unwrap() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        if name.starts_with(|first: char| first.is_ascii_digit()) {
            assert!(RELEASES.iter().any(|(version, _)| *version == name), "add {name} to RELEASES");
        }
    }
}

#[test]
fn changed_or_incomplete_snapshot_is_rejected() {
    let take = ("take", "return 1\n");
    let pass = ("shares/pass", "return 2\n");
    let (dir, digest) = save_to_scratch("original", &example(&[take, pass]));
    let manifest = fs::read(dir.join(MANIFEST)).unwrap();
    load(&dir, &digest).unwrap();
    fs::remove_dir_all(&dir).unwrap();
    assert!(load(&dir, &digest).is_err());

    for (changed, file) in [
        (example(&[take, pass, ("extra", "return 3\n")]), "extra.lua"),
        (example(&[take]), "shares/pass.lua"),
        (example(&[take, ("shares/pass", "return 3\n")]), "shares/pass.lua"),
    ] {
        let (dir, _) = save_to_scratch("changed", &changed);
        let error = || load(&dir, &digest).unwrap_err().to_string();
        // A manifest that matches the archive does not hide the change.
        assert!(error().contains("RELEASES"), "{}", error());
        fs::write(dir.join(MANIFEST), &manifest).unwrap();
        assert!(error().contains(file), "{}", error());
        fs::remove_dir_all(&dir).unwrap();
    }
}

#[test]
fn saving_does_not_overwrite_a_snapshot() {
    let (dir, digest) = save_to_scratch("overwrite", &example(&[("take", "return 1\n")]));
    let error = example(&[("take", "return 2\n")]).save(&dir, Files::new()).unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::AlreadyExists);
    load(&dir, &digest).unwrap();
    fs::remove_dir_all(&dir).unwrap();
}
