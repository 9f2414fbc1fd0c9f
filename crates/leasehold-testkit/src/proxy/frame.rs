//! Splits a RESP2 or RESP3 stream into frames.

use std::io;

use tokio::io::{AsyncRead, AsyncReadExt};

/// Reads a stream one frame at a time.
pub(super) struct Frames<R> {
    from: R,
    bytes: Vec<u8>,
}

impl<R: AsyncRead + Unpin> Frames<R> {
    pub(super) const fn new(from: R) -> Self {
        Self { from, bytes: Vec::new() }
    }

    /// Returns the raw bytes of the next frame, or `None` at EOF. Cancel safe.
    pub(super) async fn next(&mut self) -> io::Result<Option<Vec<u8>>> {
        loop {
            if let Some(length) = frame_length(&self.bytes) {
                return Ok(Some(self.bytes.drain(..length).collect()));
            }
            self.bytes.reserve(16 * 1024);
            if self.from.read_buf(&mut self.bytes).await? == 0 {
                return Ok(None);
            }
        }
    }
}

/// Returns the length of the first frame, or `None` if it is incomplete. An inline command is one line.
fn frame_length(bytes: &[u8]) -> Option<usize> {
    let mut offset = 0;
    let mut remaining = 1;
    while remaining > 0 {
        let (line, next) = line(bytes, offset)?;
        offset = next;
        remaining -= 1;
        match line.first() {
            Some(b'*' | b'~' | b'>') => remaining += size(line).unwrap_or(0),
            Some(b'%') => remaining += 2 * size(line).unwrap_or(0),
            // An attribute is followed by the value that it annotates.
            Some(b'|') => remaining += 2 * size(line).unwrap_or(0) + 1,
            Some(b'$' | b'!' | b'=') => offset += size(line).map_or(0, |length| length + 2),
            _ => {}
        }
    }
    (offset <= bytes.len()).then_some(offset)
}

/// Returns the bulk strings of a frame in order, at any depth, or the arguments of an inline command.
pub(super) fn strings(frame: &[u8]) -> Vec<Vec<u8>> {
    let mut strings = Vec::new();
    let mut offset = 0;
    while let Some((line, next)) = line(frame, offset) {
        offset = next;
        match line.first() {
            Some(b'$' | b'=') => {
                let Some(length) = size(line) else { continue };
                strings.extend(frame.get(offset..offset + length).map(<[u8]>::to_vec));
                offset += length + 2;
            }
            // An inline command: no RESP type marker is a letter.
            Some(letter) if letter.is_ascii_alphabetic() => {
                strings.extend(line.split(|byte| *byte == b' ').map(<[u8]>::to_vec));
            }
            _ => {}
        }
    }
    strings
}

/// Returns the line that starts at `offset`, and the offset of the next line.
fn line(bytes: &[u8], offset: usize) -> Option<(&[u8], usize)> {
    let rest = bytes.get(offset..)?;
    let length = rest.windows(2).position(|pair| pair == b"\r\n")?;
    Some((&rest[..length], offset + length + 2))
}

/// Parses the length after the type marker. Returns `None` for a RESP2 null.
fn size(line: &[u8]) -> Option<usize> {
    std::str::from_utf8(&line[1..]).ok()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// No prefix of a frame counts as complete, and bytes after the frame are not included.
    #[test]
    fn finds_frame_boundaries() {
        let frames: [&[u8]; 12] = [
            b"+OK\r\n",
            b"-ERR no\r\n",
            b":42\r\n",
            b"$-1\r\n",
            b"*-1\r\n",
            b"$5\r\na\r\nbc\r\n",
            b"*0\r\n",
            b"*3\r\n$1\r\na\r\n:1\r\n*2\r\n+x\r\n$0\r\n\r\n",
            b"%2\r\n+a\r\n:1\r\n+b\r\n*1\r\n_\r\n",
            b"|1\r\n+ttl\r\n:9\r\n$1\r\nv\r\n",
            b">3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$4\r\n\r\n\r\n\r\n",
            b"HELLO 3 AUTH user word\r\n",
        ];
        for frame in frames {
            for end in 0..frame.len() {
                assert_eq!(frame_length(&frame[..end]), None, "{:?}", String::from_utf8_lossy(&frame[..end]));
            }
            let more = [frame, b"*1\r\n"].concat();
            assert_eq!(frame_length(&more), Some(frame.len()), "{:?}", String::from_utf8_lossy(frame));
        }
    }

    #[test]
    fn extracts_strings_from_resp_and_inline_frames() {
        let parse = |frame: &[u8]| -> Vec<String> {
            strings(frame).into_iter().map(|bytes| String::from_utf8(bytes).unwrap()).collect()
        };
        assert_eq!(parse(b"*2\r\n$3\r\nGET\r\n$4\r\na\r\nb\r\n"), ["GET", "a\r\nb"]);
        assert_eq!(parse(b"HELLO 3\r\n"), ["HELLO", "3"]);
        assert_eq!(parse(b">3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$0\r\n\r\n"), ["message", "c", ""]);
    }
}
