//! The frozen scripts of each release.
//!
//! A snapshot is a directory named after the version. Its `SHA1SUMS` file lists every script of the release in the
//! format of `sha1sum`. These are also the digests that the release sent with `EVALSHA`. The directory holds each script
//! exactly as the server received it, unless an earlier release has the same bytes.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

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
];

const MANIFEST: &str = "SHA1SUMS";

/// Script texts by name, such as `take` or `shares/take`.
#[derive(Clone)]
pub(crate) struct Snapshot(pub(crate) BTreeMap<String, String>);

impl Snapshot {
    /// Loads every release, oldest first. Panics if a snapshot is missing or has changed.
    pub(crate) fn all() -> Vec<Self> {
        let mut snapshots = Vec::new();
        for (version, digest) in RELEASES {
            let snapshot = Self::load(&root().join(version), digest, &snapshots)
                .unwrap_or_else(|error| panic!("the snapshot of {version} is missing or changed: {error}"));
            snapshots.push(snapshot);
        }
        snapshots
    }

    /// Loads one release and all later ones.
    pub(crate) fn since(version: &str) -> Vec<Self> {
        let index = RELEASES.iter().position(|(listed, _)| *listed == version).unwrap();
        Self::all().split_off(index)
    }

    /// Loads one release.
    pub(crate) fn of(version: &str) -> Self {
        Self::since(version).remove(0)
    }

    /// Loads the snapshot in `dir`, and takes the scripts that it does not store from the `earlier` releases.
    fn load(dir: &Path, digest: &str, earlier: &[Self]) -> io::Result<Self> {
        let manifest = fs::read_to_string(dir.join(MANIFEST))?;
        if sha1(&manifest) != digest {
            return Err(io::Error::other(format!("{MANIFEST} does not match its digest in RELEASES")));
        }
        let known = scripts_by_digest(earlier);
        let mut files = read_scripts(dir)?;
        let mut scripts = BTreeMap::new();
        for line in manifest.lines() {
            let (digest, file) = line.split_once("  ").unwrap();
            let name = file.strip_suffix(".lua").unwrap();
            let text = match known.get(digest) {
                Some(&text) => Some(text.to_owned()),
                None => files.remove(name).filter(|text| sha1(text) == digest),
            };
            let text = text.ok_or_else(|| io::Error::other(format!("{file} is missing or has changed")))?;
            scripts.insert(name.to_owned(), text);
        }
        if let Some(name) = files.keys().next() {
            let message = format!("{name}.lua is not in {MANIFEST}, or an earlier release already stores it");
            return Err(io::Error::other(message));
        }
        Ok(Self(scripts))
    }

    /// Writes the manifest, and the scripts that no `earlier` release has, to a new directory. Returns the digest for
    /// `RELEASES`. Fails if `dir` exists.
    pub(crate) fn save(&self, dir: &Path, earlier: &[Self]) -> io::Result<String> {
        fs::create_dir(dir)?;
        let known = scripts_by_digest(earlier);
        for (name, text) in self.0.iter().filter(|(_, text)| !known.contains_key(&sha1(text))) {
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

fn scripts_by_digest(snapshots: &[Snapshot]) -> BTreeMap<String, &str> {
    let texts = snapshots.iter().flat_map(|snapshot| snapshot.0.values());
    texts.map(|text| (sha1(text), text.as_str())).collect()
}

/// Returns the directory that holds the snapshots.
pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("system/compat")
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

/// Returns the path of a directory that does not exist yet.
fn scratch_dir(test: &str) -> PathBuf {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("snapshot-{test}-{}", std::process::id()));
    if dir.exists() {
        fs::remove_dir_all(&dir).unwrap();
    }
    fs::create_dir_all(dir.parent().unwrap()).unwrap();
    dir
}

/// Saves a copy of the first release and returns its directory and digest.
fn scratch_copy(test: &str) -> (PathBuf, String) {
    let dir = scratch_dir(test);
    let digest = Snapshot::all()[0].save(&dir, &[]).unwrap();
    (dir, digest)
}

#[test]
fn every_snapshot_is_listed_and_intact() {
    let sizes: Vec<_> = Snapshot::all().iter().map(|snapshot| snapshot.0.len()).collect();
    assert_eq!(sizes[..4], [18, 23, 31, 33]);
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
    let error = || Snapshot::load(&dir, &digest, &[]).err().unwrap().to_string();
    let mut snapshot = Snapshot::load(&dir, &digest, &[]).unwrap();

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
    assert!(Snapshot::load(&dir, &digest, &[]).is_err());
}

#[test]
fn script_of_an_earlier_release_is_not_stored_again() {
    let snapshot = |scripts: [(&str, &str); 2]| {
        Snapshot(scripts.map(|(name, text)| (name.to_owned(), text.to_owned())).into())
    };
    let earlier = [snapshot([("pass", "return 1\n"), ("take", "return 2\n")])];
    let later = snapshot([("renamed", "return 1\n"), ("take", "return 3\n")]);
    let dir = scratch_dir("unchanged");
    let digest = later.save(&dir, &earlier).unwrap();
    assert_eq!(read_scripts(&dir).unwrap().into_keys().collect::<Vec<_>>(), ["take"]);
    assert_eq!(Snapshot::load(&dir, &digest, &earlier).unwrap().0, later.0);

    fs::write(dir.join("renamed.lua"), "return 1\n").unwrap();
    let error = Snapshot::load(&dir, &digest, &earlier).err().unwrap();
    assert!(error.to_string().contains("renamed.lua"), "{error}");
    fs::remove_dir_all(&dir).unwrap();
}

#[test]
fn saving_does_not_overwrite_a_snapshot() {
    let (dir, digest) = scratch_copy("overwrite");
    let other = Snapshot([("take".to_owned(), "return 1\n".to_owned())].into());
    assert_eq!(other.save(&dir, &[]).unwrap_err().kind(), io::ErrorKind::AlreadyExists);
    Snapshot::load(&dir, &digest, &[]).unwrap();
    fs::remove_dir_all(&dir).unwrap();
}
