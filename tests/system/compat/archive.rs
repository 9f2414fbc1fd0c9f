//! Packs text files into a `.tar.gz` archive, and unpacks them.

use std::collections::BTreeMap;
use std::io;

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use tar::{Archive, Builder, Header};

/// The text of each file, by relative path.
pub(crate) type Files = BTreeMap<String, String>;

/// The archive is reproducible: its files are sorted, and it has no times or owners.
pub(crate) fn pack(files: &Files) -> io::Result<Vec<u8>> {
    let mut builder = Builder::new(GzEncoder::new(Vec::new(), Compression::best()));
    for (path, text) in files {
        let mut header = Header::new_ustar();
        header.set_size(text.len() as u64);
        header.set_mode(0o644);
        header.set_uid(0);
        header.set_gid(0);
        header.set_mtime(0);
        builder.append_data(&mut header, path, text.as_bytes())?;
    }
    builder.into_inner()?.finish()
}

pub(crate) fn unpack(archive: &[u8]) -> io::Result<Files> {
    let mut files = Files::new();
    for entry in Archive::new(GzDecoder::new(archive)).entries()? {
        let entry = entry?;
        let path = entry.path()?.display().to_string();
        files.insert(path, io::read_to_string(entry)?);
    }
    Ok(files)
}
